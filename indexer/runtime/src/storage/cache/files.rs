//! The files of the disk cache, one per block, with LRU eviction.
//!
//! Names and checksums are held in memory, so nothing on disk is trusted and nothing needs a sync. No lock is held during disk I/O.

use super::block::CacheBlock;
use bytes::Bytes;
use lru::LruCache;
use parking_lot::Mutex;
use siltstone_disk::Disk;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Each page of a block has a checksum, so that a small read need not read the whole block.
const PAGE_BYTES: usize = 64 << 10;

/// The allocation unit of typical file systems.
const ALLOCATION_BYTES: u64 = 4 << 10;

/// How long writes are suspended after a write fails.
pub(super) const WRITE_PAUSE: Duration = Duration::from_secs(10);

/// Only files with this suffix are ever removed.
const SUFFIX: &str = ".block";

/// The location of the disk cache.
#[derive(Clone)]
pub struct CacheDirectory {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// A directory used only by this process. It is created whenever it is missing.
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

#[derive(Clone)]
struct BlockFile {
    /// The number in its file name. Never reused.
    number: u64,
    checksums: Arc<[u32]>,
}

struct State {
    files: LruCache<CacheBlock, BlockFile>,
    counts: FileCounts,
    next_number: u64,
    write_failed_at: Option<Instant>,
    /// The numbers and sizes of files that are waiting to be removed. Their bytes still count toward the limit.
    unremoved: Vec<(u64, u64)>,
}

/// The cached blocks on disk. Reads, writes and removals are blocking.
pub(super) struct BlockFiles {
    directory: CacheDirectory,
    bytes_max: u64,
    files_max: usize,
    state: Mutex<State>,
}

impl BlockFiles {
    pub(super) fn new(directory: CacheDirectory, bytes_max: u64, files_max: usize) -> Self {
        let state =
            State { files: LruCache::unbounded(), counts: FileCounts::default(), next_number: 0, write_failed_at: None, unremoved: Vec::new() };
        Self { directory, bytes_max, files_max, state: Mutex::new(state) }
    }

    pub(super) fn counts(&self) -> FileCounts {
        self.state.lock().counts
    }

    pub(super) fn contains(&self, block: &CacheBlock) -> bool {
        self.state.lock().files.contains(block)
    }

    pub(super) fn blocks(&self) -> Vec<CacheBlock> {
        self.state.lock().files.iter().map(|(block, _)| block.clone()).collect()
    }

    pub(super) fn takes_writes(&self) -> bool {
        self.state.lock().write_failed_at.is_none_or(|at| at.elapsed() >= WRITE_PAUSE)
    }

    /// Reads a range of a block if it is cached and intact. A corrupt block is removed.
    pub(super) fn read(&self, block: &CacheBlock, within: Range<usize>) -> Option<Bytes> {
        let file = self.state.lock().files.get(block)?.clone();
        let error = match self.read_pages(&file, block.len() as usize, within) {
            Ok(bytes) => return Some(bytes),
            Err(error) => error,
        };
        // A concurrent eviction is not a failure.
        if self.state.lock().files.peek(block).is_some_and(|known| known.number == file.number) {
            self.note_failure("read", &error);
            self.remove(block);
        }
        None
    }

    fn read_pages(&self, file: &BlockFile, len: usize, within: Range<usize>) -> io::Result<Bytes> {
        let first_page = within.start / PAGE_BYTES;
        let (start, end) = (first_page * PAGE_BYTES, within.end.next_multiple_of(PAGE_BYTES).min(len));
        let bytes = self.directory.disk.open_read(&self.path(file.number))?.read_exact_at(start as u64, end - start)?;
        if checksums(&bytes).zip(&file.checksums[first_page..]).any(|(found, expected)| found != *expected) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a checksum does not match"));
        }
        Ok(Bytes::from(bytes).slice(within.start - start..within.end - start))
    }

    /// Stores a block that is not cached yet. Disk errors are only logged and counted.
    pub(super) fn write(&self, block: CacheBlock, bytes: &[u8]) {
        let Some(number) = self.reserve(allocated_bytes(&block)) else { return };
        let CacheDirectory { disk, path } = &self.directory;
        match disk.create_dir_all(path).and_then(|()| disk.create_new(&self.path(number))?.write_all_at(bytes, 0)) {
            Ok(()) => {
                let file = BlockFile { number, checksums: checksums(bytes).collect() };
                self.state.lock().files.put(block, file);
            }
            Err(error) => {
                self.state.lock().write_failed_at = Some(Instant::now());
                self.note_failure("write", &error);
                self.delete(number, allocated_bytes(&block));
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
            if state.counts.bytes + bytes <= self.bytes_max && state.files.len() < self.files_max {
                state.counts.bytes += bytes;
                state.next_number = state.next_number.wrapping_add(1);
                return Some(state.next_number);
            }
            drop(state);
            if !self.evict() {
                return None;
            }
        }
    }

    /// Evicts the least recently used block and returns whether that freed space.
    fn evict(&self) -> bool {
        let Some((block, file)) = self.state.lock().files.pop_lru() else { return false };
        self.state.lock().counts.evictions += 1;
        self.delete(file.number, allocated_bytes(&block))
    }

    pub(super) fn remove(&self, block: &CacheBlock) {
        let Some(file) = self.state.lock().files.pop(block) else { return };
        self.delete(file.number, allocated_bytes(block));
    }

    /// Marks the files of an earlier process for removal. Must come before the first write.
    pub(super) fn find_leftovers(&self) {
        for entry in self.directory.disk.list_dir(&self.directory.path).unwrap_or_default() {
            if let Some(number) = entry.name.strip_suffix(SUFFIX).and_then(|number| number.parse::<u64>().ok()) {
                let mut state = self.state.lock();
                state.counts.bytes += entry.len;
                state.next_number = state.next_number.max(number);
                state.unremoved.push((number, entry.len));
            }
        }
    }

    /// Removes the files of an earlier process and those whose removal failed before.
    pub(super) fn remove_unused(&self) {
        let unremoved = std::mem::take(&mut self.state.lock().unremoved);
        for (number, bytes) in unremoved {
            self.delete(number, bytes);
        }
    }

    /// Deletes a file and returns whether it is gone.
    fn delete(&self, number: u64, bytes: u64) -> bool {
        let (disk, path) = (&self.directory.disk, self.path(number));
        // A read-only disk also fails to remove a file that does not exist.
        let is_missing = || disk.stat(&path).is_err_and(|error| matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory));
        match disk.remove_file(&path) {
            Err(error) if !is_missing() => {
                self.note_failure("remove", &error);
                let mut state = self.state.lock();
                state.unremoved.push((number, bytes));
                state.write_failed_at = Some(Instant::now());
                false
            }
            _ => {
                self.state.lock().counts.bytes -= bytes;
                true
            }
        }
    }

    /// Counts a failure and logs at exponentially growing intervals, because a broken disk fails for every file.
    fn note_failure(&self, operation: &str, error: &io::Error) {
        let mut state = self.state.lock();
        state.counts.failures += 1;
        let failures = state.counts.failures;
        drop(state);
        if failures.is_power_of_two() {
            let directory = self.directory.path.display();
            tracing::warn!(operation, %error, %directory, failures, "disk cache file operation failed; reading from the object store instead");
        }
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.path.join(format!("{number}{SUFFIX}"))
    }
}

fn checksums(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.chunks(PAGE_BYTES).map(crc32c::crc32c)
}

const fn allocated_bytes(block: &CacheBlock) -> u64 {
    block.len().next_multiple_of(ALLOCATION_BYTES)
}
