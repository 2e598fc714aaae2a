//! The files of the disk cache, one per block.
//!
//! No lock is held during disk I/O. Not handled here: the file format (`layout`) and the eviction order
//! (`index`).

use super::block::CacheBlock;
use super::identity::StoreIdentity;
use super::index::BlockIndex;
use super::layout::{self, CacheFileName, allocated_bytes};
use bytes::Bytes;
use parking_lot::Mutex;
use siltstone_core::SharedSort;
use siltstone_disk::{Disk, PageCacheReader};
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long writes are suspended after a write fails.
pub(super) const WRITE_PAUSE: Duration = Duration::from_secs(10);

/// The location of the disk cache.
#[derive(Clone)]
pub struct CacheDirectory {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// A directory used by one process at a time. It is created whenever it is missing.
    pub path: PathBuf,
}

/// Disk usage and event counts.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct FileCounts {
    /// Includes files that are being written.
    pub(super) bytes: u64,
    pub(super) evictions: u64,
    pub(super) failures: u64,
}

/// A file that is not in the index. Its bytes count toward the limit until it is deleted.
struct UnusedFile {
    name: String,
    bytes: u64,
}

struct State {
    index: BlockIndex,
    counts: FileCounts,
    last_number: u64,
    write_failed_at: Option<Instant>,
    /// Files that are waiting to be deleted.
    unused: Vec<UnusedFile>,
    /// Files whose deletion failed. Each sweep retries them.
    undeleted: Vec<UnusedFile>,
}

/// The cached blocks on disk. Reads, writes and removals are blocking, except for the `try_` methods.
pub(super) struct BlockFiles {
    directory: CacheDirectory,
    store: StoreIdentity,
    bytes_max: u64,
    files_max: usize,
    page_cache: PageCacheReader<CacheBlock>,
    state: Mutex<State>,
}

impl BlockFiles {
    pub(super) fn new(
        directory: CacheDirectory,
        store: StoreIdentity,
        bytes_max: u64,
        files_max: usize,
    ) -> Self {
        let (index, counts) = (BlockIndex::new(bytes_max, files_max), FileCounts::default());
        let state = State {
            index,
            counts,
            last_number: 0,
            write_failed_at: None,
            unused: Vec::new(),
            undeleted: Vec::new(),
        };
        Self {
            directory,
            store,
            bytes_max,
            files_max,
            page_cache: PageCacheReader::default(),
            state: Mutex::new(state),
        }
    }

    /// Indexes the files of an earlier process without opening them. Must come before the first write.
    ///
    /// `select` filters the files of this store, and the newest that fit within the limits are retained. The
    /// other cache files are left to `remove_unused`. Files with unknown names are ignored.
    pub(super) fn load(&self, select: impl FnOnce(&[CacheBlock]) -> Vec<bool>) {
        let CacheDirectory { disk, path } = &self.directory;
        let (mut found, mut unused) = (Vec::new(), Vec::new());
        for name in disk.list_names(path).unwrap_or_default() {
            match CacheFileName::parse(&name) {
                Some(file) if file.store == self.store => found.push((file.number, file.block)),
                Some(file) => unused.push(UnusedFile { name, bytes: allocated_bytes(&file.block) }),
                None if layout::is_legacy(&name) => unused.push(UnusedFile {
                    bytes: disk.stat(&path.join(&name)).map_or(0, |file| file.len),
                    name,
                }),
                None => {}
            }
        }
        found.shared_sort_by_key(|(number, _)| *number);
        let (numbers, blocks): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        let selected = select(&blocks);
        let mut state = self.state.lock();
        state.last_number = numbers.last().copied().unwrap_or(0);
        for ((number, block), is_selected) in numbers.into_iter().zip(blocks).zip(selected) {
            if !is_selected {
                unused.push(self.unused(number, &block));
                continue;
            }
            match state.index.remove(&block) {
                Some(older) => unused.push(self.unused(older, &block)),
                None => state.counts.bytes += allocated_bytes(&block),
            }
            state.index.insert(block, number, None);
        }
        while (state.counts.bytes > self.bytes_max || state.index.len() > self.files_max)
            && let Some((block, number)) = state.index.pop()
        {
            state.counts.bytes -= allocated_bytes(&block);
            unused.push(self.unused(number, &block));
        }
        state.counts.bytes += unused.iter().map(|file| file.bytes).sum::<u64>();
        state.unused = unused;
    }

    pub(super) fn counts(&self) -> FileCounts {
        self.state.lock().counts
    }

    pub(super) fn contains(&self, block: &CacheBlock) -> bool {
        self.state.lock().index.peek(block).is_some()
    }

    pub(super) fn blocks(&self) -> Vec<CacheBlock> {
        self.state.lock().index.blocks()
    }

    pub(super) fn takes_writes(&self) -> bool {
        self.state.lock().write_failed_at.is_none_or(|at| at.elapsed() >= WRITE_PAUSE)
    }

    /// Reads a range of a block if it is intact and in the page cache.
    pub(super) fn try_read(&self, block: &CacheBlock, within: &Range<usize>) -> Option<Bytes> {
        let number = self.state.lock().index.touch(block, Instant::now())?;
        let (CacheDirectory { disk, path }, name) =
            (&self.directory, CacheFileName::format(self.store, number, block));
        self.page_cache.try_read(&**disk, &path.join(&name), within.len() as u64, |file| {
            layout::read(file, &name, block.len() as usize, within)
        })
    }

    /// Like `try_read`, but reads exactly the range and does not verify it. While the file is open, this
    /// takes no lock of the cache and does not count toward the block's eviction order.
    pub(super) fn try_read_unverified(&self, block: &CacheBlock, within: &Range<u64>) -> Option<Bytes> {
        let path = || Some(self.path(self.state.lock().index.touch(block, Instant::now())?, block));
        let bytes = within.end - within.start;
        self.page_cache
            .try_read_kept(&*self.directory.disk, block, path, within.start, bytes)
            .map(Bytes::from)
    }

    /// The blocking form of `try_read_unverified`.
    pub(super) fn read_unverified(&self, block: &CacheBlock, within: &Range<u64>) -> Option<Bytes> {
        let number = self.state.lock().index.touch(block, Instant::now())?;
        let file = self.directory.disk.open_read(&self.path(number, block)).ok()?;
        file.read_exact_at(within.start, (within.end - within.start) as usize).ok().map(Bytes::from)
    }

    fn path(&self, number: u64, block: &CacheBlock) -> PathBuf {
        self.directory.path.join(CacheFileName::format(self.store, number, block))
    }

    /// Reads a range of a block if it is cached and intact, after `try_read` has counted the read. A corrupt
    /// block is removed.
    pub(super) fn read(&self, block: &CacheBlock, within: &Range<usize>) -> Option<Bytes> {
        let number = self.state.lock().index.peek(block)?;
        let (CacheDirectory { disk, path }, name) =
            (&self.directory, CacheFileName::format(self.store, number, block));
        let error = match disk
            .open_read(&path.join(&name))
            .and_then(|file| layout::read(&*file, &name, block.len() as usize, within))
        {
            Ok(bytes) => return Some(bytes),
            Err(error) => error,
        };
        // A concurrent eviction is not a failure.
        if self.state.lock().index.peek(block) == Some(number) {
            self.note_failure("read", &error);
            self.remove(block);
        }
        None
    }

    /// Stores a block that is not cached yet. `first_read` is `None` for a prefetch. Disk errors are only
    /// logged and counted.
    pub(super) fn write(&self, block: CacheBlock, bytes: &[u8], first_read: Option<Instant>) {
        let Some(number) = self.reserve(allocated_bytes(&block)) else { return };
        let (CacheDirectory { disk, path }, name) =
            (&self.directory, CacheFileName::format(self.store, number, &block));
        let create = || disk.create_new(&path.join(&name));
        let file = create().or_else(|error| match error.kind() {
            io::ErrorKind::NotFound => disk.create_dir_all(path).and_then(|()| create()),
            _ => Err(error),
        });
        match file.and_then(|file| layout::write(&*file, &name, bytes)) {
            Ok(()) => self.state.lock().index.insert(block, number, first_read),
            Err(error) => {
                self.state.lock().write_failed_at = Some(Instant::now());
                self.note_failure("write", &error);
                self.delete(self.unused(number, &block));
                // Otherwise, a disk smaller than the limit would retain its first blocks forever.
                if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                    let kept_bytes = self.counts().bytes.saturating_sub(2 * block.len());
                    while self.counts().bytes > kept_bytes && self.evict() {}
                }
            }
        }
    }

    /// Reserves space before a file is written, so that the limit always holds. Returns the file's number.
    fn reserve(&self, bytes: u64) -> Option<u64> {
        loop {
            let mut state = self.state.lock();
            if state.counts.bytes + bytes <= self.bytes_max && state.index.len() < self.files_max {
                state.counts.bytes += bytes;
                state.last_number = state.last_number.wrapping_add(1);
                return Some(state.last_number);
            }
            drop(state);
            if !self.evict() {
                return None;
            }
        }
    }

    /// Deletes an unused file, or else evicts a block. Returns whether that freed space.
    fn evict(&self) -> bool {
        let mut state = self.state.lock();
        let file = state.unused.pop().or_else(|| {
            let (block, number) = state.index.pop()?;
            state.counts.evictions += 1;
            Some(self.unused(number, &block))
        });
        drop(state);
        file.is_some_and(|file| self.delete(file))
    }

    pub(super) fn remove(&self, block: &CacheBlock) {
        let Some(number) = self.state.lock().index.remove(block) else { return };
        self.delete(self.unused(number, block));
    }

    /// Deletes the files that `load` did not retain and those whose deletion failed before.
    pub(super) fn remove_unused(&self) {
        self.page_cache.close_expired();
        let undeleted = std::mem::take(&mut self.state.lock().undeleted);
        // One at a time, so that a concurrent write deletes the remaining ones instead of evicting blocks.
        for file in std::iter::from_fn(|| self.state.lock().unused.pop()).chain(undeleted) {
            self.delete(file);
        }
    }

    /// Closes a file that has left the index, because an open one would keep its space.
    fn unused(&self, number: u64, block: &CacheBlock) -> UnusedFile {
        self.page_cache.close(block);
        UnusedFile { name: CacheFileName::format(self.store, number, block), bytes: allocated_bytes(block) }
    }

    /// Deletes a file and returns whether it is gone.
    fn delete(&self, file: UnusedFile) -> bool {
        let (disk, path) = (&self.directory.disk, self.directory.path.join(&file.name));
        // A read-only disk also fails to remove a file that does not exist.
        let is_missing = || {
            disk.stat(&path).is_err_and(|error| {
                matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
            })
        };
        match disk.remove_file(&path) {
            Err(error) if !is_missing() => {
                self.note_failure("remove", &error);
                let mut state = self.state.lock();
                state.undeleted.push(file);
                state.write_failed_at = Some(Instant::now());
                false
            }
            _ => {
                self.state.lock().counts.bytes -= file.bytes;
                true
            }
        }
    }

    /// Counts a failure and logs at exponentially growing intervals, because a broken disk fails for every
    /// file.
    fn note_failure(&self, operation: &str, error: &io::Error) {
        let mut state = self.state.lock();
        state.counts.failures += 1;
        let failures = state.counts.failures;
        drop(state);
        if failures.is_power_of_two() {
            let directory = self.directory.path.display();
            tracing::warn!(operation, %error, %directory, failures,
                "disk cache file operation failed; reading from the object store instead");
        }
    }
}
