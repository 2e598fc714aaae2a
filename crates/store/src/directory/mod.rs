//! An object store backed by a directory on a [`Disk`].
//!
//! A put writes a temporary file in the object's directory, syncs it, renames it and syncs the directory, so
//! an object is either complete and durable or absent. Several processes may share the directory. Opening it
//! removes all temporary files, because those left by a crash are indistinguishable from those of a put in
//! progress; such a put starts over.
//!
//! A range that is in the page cache is read on the caller's thread, and all other I/O runs on blocking
//! threads. Files that are read by range stay open until they are deleted or replaced, also by another
//! process.
//!
//! Not handled here: locking, content checksums, and removing empty directories.

mod layout;
mod walk;

use crate::error::{StoreError, StoreFault, StoreOperation};
use crate::key::{ObjectKey, check_prefix};
use crate::memory::check_range;
use crate::object_store::{ListPage, ObjectStore};
use async_trait::async_trait;
use bytes::Bytes;
use layout::DirectoryLayout;
use parking_lot::Mutex;
use siltstone_disk::{Disk, DiskFile, PageCacheReader, is_out_of_descriptors};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The list page size, as in S3. A page ends with the first directory that fills it.
const PAGE_OBJECTS: usize = 1_000;

/// Maximum number of times a put writes its temporary file. Each process that opens the directory in the
/// meantime may cost one attempt.
const PUT_ATTEMPTS_MAX: u32 = 8;

/// A store in a directory.
pub struct DirectoryStore {
    inner: Arc<Inner>,
}

struct Inner {
    disk: Arc<dyn Disk>,
    places: DirectoryLayout,
    page_cache: PageCacheReader<ObjectKey>,
    /// The counter for temporary file names. It starts at a random value, because with equal names two
    /// processes would rename each other's data.
    temporaries: AtomicU64,
    /// The first sync error, if any. After it the on-disk state is unknown, and a later successful sync
    /// proves nothing.
    stopped: Mutex<Option<String>>,
}

impl DirectoryStore {
    /// Opens a directory, creating it if missing, and removes temporary files left by earlier processes.
    ///
    /// # Errors
    /// `AccessDenied`, `Full`, or `Invalid` if the path is a file.
    pub async fn open(disk: Arc<dyn Disk>, root: &Path) -> Result<Self, StoreError> {
        let root = root.to_owned();
        blocking(StoreOperation::Open, root.display().to_string(), move || {
            let place = root.display().to_string();
            let open = || -> io::Result<DirectoryLayout> {
                let places = DirectoryLayout::open(&*disk, root)?;
                walk::remove_temporaries(&*disk, &places)?;
                Ok(places)
            };
            let places = open().map_err(|error| StoreFault::from_io(&error, &place))?;
            // Do not use the caller's seed or the process id, which may be equal across processes.
            let temporaries = AtomicU64::new(RandomState::new().hash_one(()));
            Ok(Self {
                inner: Arc::new(Inner {
                    disk,
                    places,
                    page_cache: PageCacheReader::default(),
                    temporaries,
                    stopped: Mutex::new(None),
                }),
            })
        })
        .await
    }

    async fn on<T, F>(&self, operation: StoreOperation, key: &str, work: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnOnce(&Inner) -> Result<T, StoreFault> + Send + 'static,
    {
        let inner = Arc::clone(&self.inner);
        blocking(operation, key.to_owned(), move || {
            // An idle indexer still gets here, through its health probes.
            inner.page_cache.close_expired();
            work(&inner)
        })
        .await
    }
}

/// Runs file I/O on a blocking thread.
async fn blocking<T, F>(operation: StoreOperation, key: String, work: F) -> Result<T, StoreError>
where
    T: Send + 'static,
    F: FnOnce() -> Result<T, StoreFault> + Send + 'static,
{
    let fault = match tokio::task::spawn_blocking(work).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(fault)) => fault,
        Err(error) => StoreFault::Other { detail: format!("the file I/O task failed: {error}") },
    };
    Err(StoreError { operation, key, fault })
}

impl Inner {
    /// Converts an I/O error, distinguishing a missing object from a missing root, which indicates an
    /// unmounted volume.
    fn fault(&self, error: &io::Error) -> StoreFault {
        let missing = matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory
        );
        if missing {
            return match self.disk.stat(self.places.root()) {
                Ok(root) if root.is_dir => StoreFault::NotFound,
                _ => StoreFault::Unreachable {
                    place: self.places.name(),
                    detail: "the directory no longer exists; is its volume mounted?".to_owned(),
                },
            };
        }
        StoreFault::from_io(error, &self.places.name())
    }

    fn write(&self, key: &ObjectKey, bytes: &[u8], replace: bool) -> Result<(), StoreFault> {
        self.check_stopped()?;
        let to = self.places.file(key);
        let directory = self.places.directory(key);
        self.ensure_directory(&directory)?;
        if !replace && self.disk.stat(&to).is_ok() {
            return Err(self.taken(&directory));
        }
        if let Err(error) = self.fill_and_rename(&directory, &to, bytes, replace) {
            return Err(match self.fault(&error) {
                StoreFault::AlreadyExists if !replace => self.taken(&directory),
                // The only thing that can be missing during a put is a directory that this process has
                // already seen.
                StoreFault::NotFound => StoreFault::Other {
                    detail: format!(
                        "{}: {error}; is another process removing files from it?",
                        directory.display()
                    ),
                },
                fault => fault,
            });
        }
        self.page_cache.close(key);
        self.sync_directory(&directory)
    }

    /// Writes the bytes to a temporary file and renames it into place, starting over if the temporary file is
    /// removed in the meantime.
    fn fill_and_rename(&self, directory: &Path, to: &Path, bytes: &[u8], replace: bool) -> io::Result<()> {
        let mut attempts = 1;
        loop {
            let temporary =
                directory.join(walk::temporary_name(self.temporaries.fetch_add(1, Ordering::Relaxed)));
            let rename = |()| {
                if replace {
                    self.disk.rename(&temporary, to)
                } else {
                    self.disk.rename_no_replace(&temporary, to)
                }
            };
            let Err(error) = self.fill(&temporary, bytes).and_then(rename) else { return Ok(()) };
            // Best effort: a leftover file is never listed and is removed at the next open.
            let _ = self.disk.remove_file(&temporary);
            if error.kind() != io::ErrorKind::NotFound || attempts == PUT_ATTEMPTS_MAX {
                return Err(error);
            }
            attempts += 1;
        }
    }

    /// Reports that the key exists. Callers rely on that, so sync the directory first: the object's creator
    /// may have died before its own sync.
    fn taken(&self, directory: &Path) -> StoreFault {
        self.sync_directory(directory).err().unwrap_or(StoreFault::AlreadyExists)
    }

    /// Writes and syncs a new file. After a failed sync the file is discarded, never synced again.
    fn fill(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let file = self.disk.create_new(path)?;
        file.write_all_at(bytes, 0)?;
        file.sync_data()
    }

    fn ensure_directory(&self, directory: &Path) -> Result<(), StoreFault> {
        self.places.ensure(&*self.disk, directory).map_err(|error| match error {
            layout::EnsureError::Create(error) => self.fault(&error),
            layout::EnsureError::Sync(error) => self.stop(&error),
        })
    }

    fn sync_directory(&self, directory: &Path) -> Result<(), StoreFault> {
        self.disk.sync_dir(directory).map_err(|error| self.stop(&error))
    }

    /// Disables writes, because unknown directory entries may have been lost. If the directory could not even
    /// be opened, no sync was attempted: only that put fails, and a retry syncs it.
    fn stop(&self, error: &io::Error) -> StoreFault {
        if was_not_opened(error) {
            return match self.fault(error) {
                StoreFault::NotFound => StoreFault::Unreachable {
                    place: self.places.name(),
                    detail: "one of its directories no longer exists".to_owned(),
                },
                fault => fault,
            };
        }
        let detail = self.stopped.lock().get_or_insert_with(|| error.to_string()).clone();
        StoreFault::Stopped { place: self.places.name(), detail }
    }

    fn check_stopped(&self) -> Result<(), StoreFault> {
        match &*self.stopped.lock() {
            Some(detail) => Err(StoreFault::Stopped { place: self.places.name(), detail: detail.clone() }),
            None => Ok(()),
        }
    }

    fn open_file(&self, key: &ObjectKey) -> Result<(Arc<dyn DiskFile>, u64), StoreFault> {
        let file = self.disk.open_read(&self.places.file(key)).map_err(|error| self.fault(&error))?;
        let size = file.len().map_err(|error| self.fault(&error))?;
        Ok((file, size))
    }

    /// Reads a range if it is in the page cache. A complete read proves that the range is valid, so the
    /// file's size is not needed.
    fn try_read(&self, key: &ObjectKey, range: &Range<u64>) -> Option<Bytes> {
        let len = range.end.checked_sub(range.start).filter(|len| *len > 0)?;
        self.page_cache
            .try_read_kept(&*self.disk, key, || Some(self.places.file(key)), range.start, len)
            .map(Bytes::from)
    }

    /// Reads a range of the file, or all of it if no range is given.
    fn read(&self, key: &ObjectKey, range: Option<&Range<u64>>) -> Result<Bytes, StoreFault> {
        let (file, size) = self.open_file(key)?;
        let wanted = check_range(range.unwrap_or(&(0..size)), size)?;
        match file.read_exact_at(wanted.start as u64, wanted.len()) {
            Ok(bytes) => Ok(Bytes::from(bytes)),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                let got =
                    file.len().unwrap_or(0).saturating_sub(wanted.start as u64).min(wanted.len() as u64);
                Err(StoreFault::ShortRead { want: wanted.len() as u64, got })
            }
            Err(error) => Err(self.fault(&error)),
        }
    }

    fn delete(&self, key: &ObjectKey) -> Result<(), StoreFault> {
        self.check_stopped()?;
        let removed = self.disk.remove_file(&self.places.file(key));
        self.page_cache.close(key);
        match removed {
            Ok(()) => self.sync_directory(&self.places.directory(key)),
            Err(error) => match self.fault(&error) {
                StoreFault::NotFound => Ok(()),
                fault => Err(fault),
            },
        }
    }
}

/// Whether a directory sync failed before it started. These errors come from opening the directory, never
/// from `fsync(2)` itself.
fn was_not_opened(error: &io::Error) -> bool {
    let kinds = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory, io::ErrorKind::PermissionDenied];
    is_out_of_descriptors(error) || kinds.contains(&error.kind())
}

#[async_trait]
impl ObjectStore for DirectoryStore {
    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        let to = key.clone();
        self.on(StoreOperation::Put, key.as_str(), move |inner| inner.write(&to, &bytes, true)).await
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        let to = key.clone();
        self.on(StoreOperation::PutIfAbsent, key.as_str(), move |inner| inner.write(&to, &bytes, false)).await
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        let from = key.clone();
        self.on(StoreOperation::Get, key.as_str(), move |inner| inner.read(&from, None)).await
    }

    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        // Otherwise, a task whose reads all complete immediately would never yield.
        tokio::task::coop::consume_budget().await;
        self.inner.page_cache.close_if_unlinked(key);
        if let Some(bytes) = self.inner.try_read(key, &range) {
            return Ok(bytes);
        }
        let from = key.clone();
        self.on(StoreOperation::GetRange, key.as_str(), move |inner| inner.read(&from, Some(&range))).await
    }

    fn try_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Option<Bytes> {
        self.inner.try_read(key, &range)
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        let from = key.clone();
        self.on(StoreOperation::Head, key.as_str(), move |inner| {
            match inner.disk.stat(&inner.places.file(&from)) {
                Ok(entry) if entry.is_dir => Err(StoreFault::NotFound),
                Ok(entry) => Ok(entry.len),
                Err(error) => Err(inner.fault(&error)),
            }
        })
        .await
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        let (under, after) = (prefix.to_owned(), after.cloned());
        self.on(StoreOperation::List, prefix, move |inner| {
            check_prefix(&under).map_err(|error| StoreFault::Invalid { detail: error.to_string() })?;
            let page = walk::list(&*inner.disk, &inner.places, &under, after.as_ref(), PAGE_OBJECTS);
            page.map_err(|error| inner.fault(&error))
        })
        .await
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let gone = key.clone();
        self.on(StoreOperation::Delete, key.as_str(), move |inner| inner.delete(&gone)).await
    }

    fn place(&self) -> String {
        self.inner.places.name()
    }
}

#[cfg(test)]
#[path = "../directory_test.rs"]
mod tests;
