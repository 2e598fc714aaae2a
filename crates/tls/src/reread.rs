//! Small files that others renew while the program runs: certificates, keys, tokens.
//!
//! [`Reread`] looks at its files when it is asked for what they mean, and makes that anew when they have changed. What can't be used is told in the
//! log, and what was read before goes on being used. Files are compared by what they hold: whoever renews them may write, rename, or turn a link, as
//! kubelet does with a mounted Secret. What is deliberately not here: a task that watches. Nobody needs a new file before somebody asks for it.

use parking_lot::{Mutex, RwLock};
use std::fmt::{self, Display};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Often enough that a token that was taken back, or a certificate that was renewed, counts within seconds.
pub const LOOK_EVERY: Duration = Duration::from_secs(2);

/// A file is not read.
#[derive(Debug, thiserror::Error)]
#[error("read {}: {source}", path.display())]
pub struct FileError {
    /// The file.
    pub path: PathBuf,
    /// What the system said.
    pub source: io::Error,
}

/// What the files hold, in their order.
type Contents = Vec<Vec<u8>>;

type Make<T> = dyn Fn(&[Vec<u8>]) -> Result<T, String> + Send + Sync;

/// What some files mean, as they are now.
pub struct Reread<T> {
    paths: Vec<PathBuf>,
    look_every: Duration,
    make: Box<Make<T>>,
    good: RwLock<Arc<T>>,
    look: Mutex<Look>,
}

/// The last look at the files.
struct Look {
    at: Instant,
    /// What they held, if they were read.
    tried: Option<Contents>,
    /// Why that is not used.
    trouble: Option<String>,
}

impl<T> Reread<T> {
    /// Reads the files for the first time. From then on they are looked at when somebody asks, though no more often than `look_every`.
    ///
    /// # Errors
    /// What `make` says, or that a file is not read.
    pub fn open<E, F>(paths: Vec<PathBuf>, look_every: Duration, make: F) -> Result<Self, E>
    where
        E: From<FileError> + Display,
        F: Fn(&[Vec<u8>]) -> Result<T, E> + Send + Sync + 'static,
    {
        let at = Instant::now();
        let contents = read(&paths)?;
        let good = RwLock::new(Arc::new(make(&contents)?));
        let make = Box::new(move |contents: &[Vec<u8>]| make(contents).map_err(|error| error.to_string()));
        Ok(Self { paths, look_every, make, good, look: Mutex::new(Look { at, tried: Some(contents), trouble: None }) })
    }

    /// What the files mean. Whoever asks while another looks at them gets what was read before.
    pub fn current(&self) -> Arc<T> {
        if let Some(mut look) = self.look.try_lock() {
            self.look_at(&mut look);
        }
        self.good.read().clone()
    }

    /// Why the files as they are now are not used, if they are not.
    pub fn trouble(&self) -> Option<String> {
        let mut look = self.look.lock();
        self.look_at(&mut look);
        look.trouble.clone()
    }

    fn look_at(&self, look: &mut Look) {
        if look.at.elapsed() < self.look_every {
            return;
        }
        let mut made = self.make_if_new(look);
        if matches!(made, Some(Err(_))) {
            // They may have been caught between two writes.
            made = self.make_if_new(look).or(made);
        }
        look.at = Instant::now();
        let files = || self.paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ");
        match made {
            None => {}
            Some(Ok(new)) => {
                *self.good.write() = Arc::new(new);
                if look.trouble.take().is_some() {
                    tracing::warn!(files = files(), "files that could not be used can be, and are");
                } else {
                    tracing::info!(files = files(), "files have changed, and are used as they are now");
                }
            }
            Some(Err(reason)) => {
                if look.trouble.as_ref() != Some(&reason) {
                    tracing::warn!(files = files(), reason, "files have changed and can't be used: what they held before goes on being used");
                }
                look.trouble = Some(reason);
            }
        }
    }

    /// None where they hold what they held at the last look.
    fn make_if_new(&self, look: &mut Look) -> Option<Result<T, String>> {
        match read(&self.paths) {
            Ok(contents) if look.tried.as_ref() == Some(&contents) => None,
            Ok(contents) => {
                let made = (self.make)(&contents);
                look.tried = Some(contents);
                Some(made)
            }
            Err(error) => {
                look.tried = None;
                Some(Err(error.to_string()))
            }
        }
    }
}

impl<T> fmt::Debug for Reread<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // What they hold may be secret.
        f.debug_struct("Reread").field("paths", &self.paths).finish_non_exhaustive()
    }
}

fn read(paths: &[PathBuf]) -> Result<Contents, FileError> {
    paths.iter().map(|path| std::fs::read(path).map_err(|source| FileError { path: path.clone(), source })).collect()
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

    /// The sum of the numbers that the files hold.
    fn sum(contents: &[Vec<u8>]) -> Result<i64, Bad> {
        let text = contents.iter().map(|bytes| String::from_utf8_lossy(bytes).into_owned()).collect::<Vec<_>>().join(" ");
        text.split_whitespace().map(str::parse::<i64>).sum::<Result<_, _>>().map_err(|_| Bad::Content(text))
    }

    fn open(dir: &tempfile::TempDir, look_every: Duration) -> Reread<i64> {
        let paths = vec![dir.path().join("a"), dir.path().join("b")];
        paths.iter().for_each(|path| fs::write(path, "1").expect("write"));
        Reread::open(paths, look_every, sum).expect("two numbers")
    }

    #[test]
    fn a_file_that_changes_counts_and_a_broken_one_does_not() {
        let dir = tempfile::tempdir().expect("a directory");
        let sum = open(&dir, Duration::ZERO);
        assert_eq!((*sum.current(), sum.trouble()), (2, None));
        fs::write(dir.path().join("b"), "4").expect("write");
        assert_eq!(*sum.current(), 5);
        fs::write(dir.path().join("b"), "four").expect("write");
        assert_eq!(*sum.current(), 5, "the last good state stays");
        assert!(sum.trouble().is_some_and(|trouble| trouble.contains("four")));
        fs::remove_file(dir.path().join("b")).expect("remove");
        assert_eq!(*sum.current(), 5);
        assert!(sum.trouble().is_some_and(|trouble| trouble.starts_with("read ")));
        fs::write(dir.path().join("b"), "4").expect("write");
        assert_eq!((*sum.current(), sum.trouble()), (5, None), "what comes back as it was is no trouble");
    }

    #[test]
    fn files_are_not_looked_at_all_the_time() {
        let dir = tempfile::tempdir().expect("a directory");
        let sum = open(&dir, Duration::from_secs(3_600));
        fs::write(dir.path().join("a"), "7").expect("write");
        assert_eq!(*sum.current(), 2);
    }

    #[test]
    fn what_can_not_be_used_at_first_is_an_error() {
        let missing = Reread::open(vec!["/nowhere/at all".into()], LOOK_EVERY, sum).expect_err("there is no such file");
        assert!(matches!(missing, Bad::File(FileError { path, .. }) if path.starts_with("/nowhere")));
    }
}
