//! A small blocking file system trait, so that the WAL and the directory store can run on a real disk and, in
//! tests, on a slow disk or one that loses unsynced writes in a crash.
//!
//! Not handled here: async (callers choose their threads), checksums, and retries other than a short wait for
//! a free file descriptor.

mod delayed;
mod lock;
mod lossy;
mod page_cache;
mod real;
mod rng;

pub use delayed::{DelaySwitch, DelayedDisk, SyncDelay};
pub use lock::{DirLock, LockError, lock_dir, lock_dir_to_read};
pub use lossy::{DiskCounts, DiskFault, DiskFaultKind, LossyDisk};
pub use page_cache::PageCacheReader;
pub use real::RealDisk;

use rustix::io::Errno;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Whether an open failed because the process or the system ran out of file descriptors. Such a failure
/// changes nothing on disk.
#[must_use]
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    let code = error.raw_os_error();
    code == Some(Errno::MFILE.raw_os_error()) || code == Some(Errno::NFILE.raw_os_error())
}

/// A disk. All paths are absolute or relative to the process, as with `std::fs`.
///
/// Implementations and callers must follow this contract:
/// - bytes written are durable only after `sync_data` or `sync_all` of their file returned `Ok`;
/// - a new name, a rename or an unlink is durable only after `sync_dir` of its directory returned `Ok`;
/// - after any sync returns `Err`, the on-disk state is unknown, and the caller must not retry the sync and
///   continue. The exception is an error for which [`is_out_of_descriptors`] is true: the directory was not
///   opened, so no sync was attempted and it may be retried.
pub trait Disk: Send + Sync + 'static {
    /// Creates a directory and its parents; each new name still needs `sync_dir` of its parent.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Opens a file that must exist, for reading and writing.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens an existing file for reading. Defaults to [`Disk::open`].
    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path)
    }
    /// Opens an existing file for reads that never wait for the device. The open and each read fail with
    /// `WouldBlock` instead.
    ///
    /// Either may fail with `Unsupported`, which is the default, so that a simulated disk sees all reads
    /// through [`Disk::open_read`].
    fn open_nonblocking(&self, _path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Creates a file that must not exist, for reading and writing.
    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Renames, replacing any existing file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Renames; fails with `AlreadyExists` and changes nothing when `to` exists.
    fn rename_no_replace(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Makes the names in a directory durable.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// The names in a directory, sorted.
    fn list_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>>;
    /// The names in a directory, in any order. Faster than [`Disk::list_dir`], because it reads no file
    /// metadata.
    fn list_names(&self, path: &Path) -> io::Result<Vec<String>> {
        Ok(self.list_dir(path)?.into_iter().map(|entry| entry.name).collect())
    }
    /// Returns the metadata for a path, or `NotFound`.
    fn stat(&self, path: &Path) -> io::Result<DirEntry>;
}

/// An open file. Offsets and lengths are bytes.
pub trait DiskFile: Send + Sync {
    /// Writes all of `bytes` at `offset`, growing the file.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Reads up to `buffer.len()` bytes at `offset`; 0 at the end.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Makes the file's bytes and length durable.
    fn sync_data(&self) -> io::Result<()>;
    /// Truncates or extends the file.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// The file's length.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file was deleted or replaced since it was opened. Only the files of
    /// [`Disk::open_nonblocking`] need to know.
    fn is_unlinked(&self) -> bool {
        false
    }
    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        self.len().map(|len| len == 0)
    }
    /// Reads exactly `len` bytes at `offset`.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file is too short.
    fn read_exact_at(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; len];
        let mut filled = 0;
        while filled < len {
            match self.read_at(&mut bytes[filled..], offset + filled as u64)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => filled += read,
            }
        }
        Ok(bytes)
    }
}

/// A directory entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DirEntry {
    /// The name, without its directory.
    pub name: String,
    /// Whether it is a directory.
    pub is_dir: bool,
    /// File size in bytes.
    pub len: u64,
    /// When it was last written, in milliseconds since the Unix epoch.
    pub modified_ms: i64,
}

/// Creates a directory and its parents, and makes every component of the path durable.
///
/// Skips existing ancestors that this process has no permission to open, because their creator was
/// responsible for syncing them.
///
/// # Errors
/// The first failure of `create_dir_all` or of a `sync_dir`.
pub fn create_dir_durable(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let stood_before: Vec<bool> =
        path.ancestors().map(|ancestor| is_root(ancestor) || disk.stat(ancestor).is_ok()).collect();
    disk.create_dir_all(path)?;
    for (ancestor, stood) in path.ancestors().zip(stood_before) {
        // The parent of a relative path's first component is the working directory.
        let ancestor = if ancestor.as_os_str().is_empty() { Path::new(".") } else { ancestor };
        match disk.sync_dir(ancestor) {
            Err(error) if stood && error.kind() == io::ErrorKind::PermissionDenied => {}
            other => other?,
        }
    }
    Ok(())
}

fn is_root(path: &Path) -> bool {
    path.as_os_str().is_empty() || path.parent().is_none()
}
