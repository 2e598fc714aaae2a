//! Automatic reloading of small files that are rotated at runtime: certificates, keys and tokens.
//!
//! [`Reread`] checks its files when its value is requested, and rebuilds the value if they have changed.
//! Invalid content is logged, and the previous value stays in use. Files are compared by content, so they can
//! be overwritten, renamed, or swapped through a symlink, as the kubelet does with a mounted Secret. There is
//! no background watcher, because a new file is not needed until it is used.

use parking_lot::{Mutex, RwLock};
use std::fmt::{self, Display};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The check interval. A revoked token or a renewed certificate takes effect within seconds.
pub const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// A file could not be read.
#[derive(Debug, thiserror::Error)]
#[error("failed to read {}: {source}", path.display())]
pub struct FileError {
    /// The file.
    pub path: PathBuf,
    /// The I/O error.
    pub source: io::Error,
}

/// The contents of the files, in order.
type Contents = Vec<Vec<u8>>;

type Make<T> = dyn Fn(&[Vec<u8>]) -> Result<T, String> + Send + Sync;

/// A value built from files and reloaded when they change.
pub struct Reread<T> {
    paths: Vec<PathBuf>,
    check_interval: Duration,
    make: Box<Make<T>>,
    good: RwLock<Arc<T>>,
    last_check: Mutex<FileCheck>,
}

/// The result of the last check.
struct FileCheck {
    at: Instant,
    /// The contents, if they could be read.
    tried: Option<Contents>,
    /// The reason why those contents are not in use.
    problem: Option<String>,
}

impl<T> Reread<T> {
    /// Loads the files. They are then rechecked on access, at most once per `check_interval`.
    ///
    /// # Errors
    /// Fails if a file cannot be read or `make` fails.
    pub fn open<E, F>(paths: Vec<PathBuf>, check_interval: Duration, make: F) -> Result<Self, E>
    where
        E: From<FileError> + Display,
        F: Fn(&[Vec<u8>]) -> Result<T, E> + Send + Sync + 'static,
    {
        let at = Instant::now();
        let contents = read(&paths)?;
        let good = RwLock::new(Arc::new(make(&contents)?));
        let make = Box::new(move |contents: &[Vec<u8>]| make(contents).map_err(|error| error.to_string()));
        Ok(Self {
            paths,
            check_interval,
            make,
            good,
            last_check: Mutex::new(FileCheck { at, tried: Some(contents), problem: None }),
        })
    }

    /// Returns the current value. While another caller is checking the files, returns the previous value
    /// without waiting.
    pub fn current(&self) -> Arc<T> {
        if let Some(mut last_check) = self.last_check.try_lock() {
            self.reload_if_changed(&mut last_check);
        }
        self.good.read().clone()
    }

    /// Returns the error if the current file contents could not be loaded.
    pub fn problem(&self) -> Option<String> {
        let mut last_check = self.last_check.lock();
        self.reload_if_changed(&mut last_check);
        last_check.problem.clone()
    }

    fn reload_if_changed(&self, last_check: &mut FileCheck) {
        if last_check.at.elapsed() < self.check_interval {
            return;
        }
        let mut made = self.make_if_new(last_check);
        if matches!(made, Some(Err(_))) {
            // The files may have been read between two writes, so try once more.
            made = self.make_if_new(last_check).or(made);
        }
        last_check.at = Instant::now();
        let files =
            || self.paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ");
        match made {
            None => {}
            Some(Ok(new)) => {
                *self.good.write() = Arc::new(new);
                if last_check.problem.take().is_some() {
                    tracing::warn!(files = files(), "reloaded files after an earlier failure");
                } else {
                    tracing::info!(files = files(), "reloaded changed files");
                }
            }
            Some(Err(reason)) => {
                if last_check.problem.as_ref() != Some(&reason) {
                    tracing::warn!(
                        files = files(),
                        reason,
                        "failed to reload changed files; keeping the previous contents"
                    );
                }
                last_check.problem = Some(reason);
            }
        }
    }

    /// Returns `None` if the contents are unchanged since the last check.
    fn make_if_new(&self, last_check: &mut FileCheck) -> Option<Result<T, String>> {
        match read(&self.paths) {
            Ok(contents) if last_check.tried.as_ref() == Some(&contents) => None,
            Ok(contents) => {
                let made = (self.make)(&contents);
                last_check.tried = Some(contents);
                Some(made)
            }
            Err(error) => {
                last_check.tried = None;
                Some(Err(error.to_string()))
            }
        }
    }
}

impl<T> fmt::Debug for Reread<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The contents may be secret.
        f.debug_struct("Reread").field("paths", &self.paths).finish_non_exhaustive()
    }
}

fn read(paths: &[PathBuf]) -> Result<Contents, FileError> {
    paths
        .iter()
        .map(|path| std::fs::read(path).map_err(|source| FileError { path: path.clone(), source }))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[derive(Debug, thiserror::Error)]
    enum Bad {
        #[error(transparent)]
        File(#[from] FileError),
        #[error("{0:?} are no numbers")]
        Content(String),
    }

    /// Sums the numbers in the files.
    fn sum(contents: &[Vec<u8>]) -> Result<i64, Bad> {
        let text = contents
            .iter()
            .map(|bytes| String::from_utf8_lossy(bytes).into_owned())
            .collect::<Vec<_>>()
            .join(" ");
        text.split_whitespace().map(str::parse::<i64>).sum::<Result<_, _>>().map_err(|_| Bad::Content(text))
    }

    fn open(dir: &tempfile::TempDir, check_interval: Duration) -> Reread<i64> {
        let paths = vec![dir.path().join("a"), dir.path().join("b")];
        paths.iter().for_each(|path| fs::write(path, "1").expect("write"));
        Reread::open(paths, check_interval, sum).expect("two numbers")
    }

    #[test]
    fn changed_file_is_reloaded_and_invalid_one_ignored() {
        let dir = tempfile::tempdir().expect("a directory");
        let sum = open(&dir, Duration::ZERO);
        assert_eq!((*sum.current(), sum.problem()), (2, None));
        fs::write(dir.path().join("b"), "4").expect("write");
        assert_eq!(*sum.current(), 5);
        fs::write(dir.path().join("b"), "four").expect("write");
        assert_eq!(*sum.current(), 5, "the last good state stays");
        assert!(sum.problem().is_some_and(|problem| problem.contains("four")));
        fs::remove_file(dir.path().join("b")).expect("remove");
        assert_eq!(*sum.current(), 5);
        assert!(sum.problem().is_some_and(|problem| problem.starts_with("failed to read ")));
        fs::write(dir.path().join("b"), "4").expect("write");
        assert_eq!((*sum.current(), sum.problem()), (5, None), "what comes back as it was is no trouble");
    }

    #[test]
    fn file_checks_are_rate_limited() {
        let dir = tempfile::tempdir().expect("a directory");
        let sum = open(&dir, Duration::from_secs(3_600));
        fs::write(dir.path().join("a"), "7").expect("write");
        assert_eq!(*sum.current(), 2);
    }

    #[test]
    fn invalid_initial_file_is_an_error() {
        let missing = Reread::open(vec!["/nowhere/at all".into()], POLL_INTERVAL, sum)
            .expect_err("there is no such file");
        assert!(matches!(missing, Bad::File(FileError { path, .. }) if path.starts_with("/nowhere")));
    }
}
