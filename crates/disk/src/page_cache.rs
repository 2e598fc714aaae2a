//! Reads from the operating system's page cache without blocking.
//!
//! Handing a small read to a blocking thread costs more CPU time than the read. An async caller therefore
//! tries these reads first, on its own thread. Not handled here: errors. The caller repeats a failed attempt
//! as a blocking read, which reports them.

use crate::{Disk, DiskFile};
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use rustix::process::{Resource, getrlimit};
use std::hash::Hash;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Copying more than this would occupy an async worker thread for over a millisecond.
const READ_BYTES_MAX: u64 = 4 << 20;

/// A file is closed after this long, because it keeps its space if another process deletes it.
const OPEN_MAX: Duration = Duration::from_secs(10);

/// The number of files that stay open: 64 GiB of cache blocks, or else 1/N of the process's descriptors.
const FILES_MAX: u64 = 1 << 15;
const DESCRIPTORS_SHARE: u64 = 8;

/// Attempts nonblocking reads on one file system. `K` identifies a file.
pub struct PageCacheReader<K> {
    /// Stops further attempts. On a network file system even the open may block, and only the read reports
    /// the lack of support.
    is_unsupported: AtomicBool,
    /// Opening and closing a file costs twice as much as a small read.
    open: Cache<K, (Arc<dyn DiskFile>, Instant)>,
    swept_at: Mutex<Instant>,
}

impl<K: Eq + Hash> Default for PageCacheReader<K> {
    fn default() -> Self {
        let descriptors = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        Self {
            is_unsupported: AtomicBool::new(false),
            open: Cache::new((descriptors / DESCRIPTORS_SHARE).min(FILES_MAX) as usize),
            swept_at: Mutex::new(Instant::now()),
        }
    }
}

impl<K: Clone + Eq + Hash> PageCacheReader<K> {
    /// Opens a file and calls `read`, which reads about `bytes` bytes. Returns `None` if that would block, or
    /// on any error.
    pub fn try_read<T>(
        &self,
        disk: &dyn Disk,
        path: &Path,
        bytes: u64,
        read: impl FnOnce(&dyn DiskFile) -> io::Result<T>,
    ) -> Option<T> {
        self.attempt(bytes, || read(&*disk.open_nonblocking(path)?))
    }

    /// Like [`try_read`](Self::try_read), but keeps the file open. `path` is called only to open it. A
    /// file that another process has deleted or replaced may still be read for a few seconds.
    pub fn try_read_kept(
        &self,
        disk: &dyn Disk,
        key: &K,
        path: impl FnOnce() -> Option<PathBuf>,
        offset: u64,
        bytes: u64,
    ) -> Option<Vec<u8>> {
        self.attempt(bytes, || {
            let kept = self.open.get(key);
            let file = match kept.filter(|(_, opened_at)| opened_at.elapsed() < OPEN_MAX) {
                Some((file, _)) => file,
                None => {
                    let file = disk.open_nonblocking(&path().ok_or(io::ErrorKind::NotFound)?)?;
                    self.open.insert(key.clone(), (Arc::clone(&file), Instant::now()));
                    file
                }
            };
            file.read_exact_at(offset, bytes as usize)
        })
    }

    fn attempt<T>(&self, bytes: u64, read: impl FnOnce() -> io::Result<T>) -> Option<T> {
        if bytes > READ_BYTES_MAX || self.is_unsupported.load(Ordering::Relaxed) {
            return None;
        }
        let result = read();
        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Unsupported) {
            self.is_unsupported.store(true, Ordering::Relaxed);
        }
        result.ok()
    }

    /// Closes a file that was deleted or replaced, which releases its space.
    pub fn close(&self, key: &K) {
        self.open.remove(key);
    }

    /// Closes a file if another process has deleted or replaced it. This takes a system call.
    pub fn close_if_unlinked(&self, key: &K) {
        if self.open.get(key).is_some_and(|(file, _)| file.is_unlinked()) {
            self.close(key);
        }
    }

    /// Closes the files that would be opened again anyway, so that deleted ones release their space. Cheap
    /// unless it is due.
    pub fn close_expired(&self) {
        if let Some(mut swept_at) = self.swept_at.try_lock().filter(|at| at.elapsed() >= OPEN_MAX) {
            *swept_at = Instant::now();
            self.open.retain(|_, (_, opened_at)| opened_at.elapsed() < OPEN_MAX);
        }
    }
}

/// Requires Linux 5.12.
#[cfg(target_os = "linux")]
pub(crate) mod linux {
    use crate::DiskFile;
    use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, fstat, openat2};
    use rustix::io::{Errno, ReadWriteFlags, preadv2};
    use std::fs::File;
    use std::io::{self, IoSliceMut};
    use std::path::Path;
    use std::sync::Arc;

    pub(crate) fn open(path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        match openat2(
            CWD,
            path,
            OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK,
            Mode::empty(),
            ResolveFlags::CACHED,
        ) {
            Ok(descriptor) => Ok(Arc::new(NonblockingFile(descriptor.into()))),
            // An older kernel, or a seccomp filter.
            Err(Errno::INVAL | Errno::NOSYS | Errno::PERM) => Err(io::ErrorKind::Unsupported.into()),
            Err(error) => Err(error.into()),
        }
    }

    struct NonblockingFile(File);

    impl DiskFile for NonblockingFile {
        fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
            // The kernel would interpret `u64::MAX` as the current file position.
            i64::try_from(offset).map_err(|_| io::ErrorKind::InvalidInput)?;
            match preadv2(&self.0, &mut [IoSliceMut::new(buffer)], offset, ReadWriteFlags::NOWAIT) {
                // A directory also rejects the flag, which does not mean that the file system does.
                Err(Errno::OPNOTSUPP) if self.0.metadata()?.is_dir() => {
                    Err(io::ErrorKind::IsADirectory.into())
                }
                Err(Errno::OPNOTSUPP | Errno::NOSYS) => Err(io::ErrorKind::Unsupported.into()),
                result => Ok(result?),
            }
        }

        fn len(&self) -> io::Result<u64> {
            Ok(self.0.metadata()?.len())
        }

        fn is_unlinked(&self) -> bool {
            fstat(&self.0).map_or(true, |status| status.st_nlink == 0)
        }

        fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
            Err(Errno::BADF.into())
        }

        fn sync_data(&self) -> io::Result<()> {
            Err(Errno::BADF.into())
        }

        fn set_len(&self, _len: u64) -> io::Result<()> {
            Err(Errno::BADF.into())
        }
    }
}
