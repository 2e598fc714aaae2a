//! The files of the disk cache, one for each block; the least recently used go first.
//!
//! Names and checksums are kept in memory, so nothing on the disk is believed and nothing needs a sync. No lock is held while the disk works.

use super::block::Block;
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

/// File systems give space in such units.
const ALLOCATION_BYTES: u64 = 4 << 10;

/// After a write has failed, none is tried for so long.
pub(super) const WRITE_PAUSE: Duration = Duration::from_secs(10);

/// Only files whose names end so are ever removed.
const SUFFIX: &str = ".block";

/// Where the disk cache lies.
#[derive(Clone)]
pub struct CacheDirectory {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// A directory of this process alone. It is made whenever it is missing.
    pub path: PathBuf,
}

/// What the files take, and what has happened to them.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct FileCounts {
    /// With those of files that are being written.
    pub(super) bytes: u64,
    pub(super) evictions: u64,
    pub(super) failures: u64,
}

#[derive(Clone)]
struct BlockFile {
    /// Its name; never used twice.
    number: u64,
    checksums: Arc<[u32]>,
}

struct State {
    files: LruCache<Block, BlockFile>,
    counts: FileCounts,
    next_number: u64,
    write_failed_at: Option<Instant>,
    /// Numbers of files that are yet to be removed, with their bytes, which still count.
    unremoved: Vec<(u64, u64)>,
}

/// Blocks on a disk. Reading, writing and removing block.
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

    pub(super) fn contains(&self, block: &Block) -> bool {
        self.state.lock().files.contains(block)
    }

    pub(super) fn blocks(&self) -> Vec<Block> {
        self.state.lock().files.iter().map(|(block, _)| block.clone()).collect()
    }

    pub(super) fn takes_writes(&self) -> bool {
        self.state.lock().write_failed_at.is_none_or(|at| at.elapsed() >= WRITE_PAUSE)
    }

    /// Some bytes of a block, if it is here and whole. A damaged one is removed.
    pub(super) fn read(&self, block: &Block, within: Range<usize>) -> Option<Bytes> {
        let file = self.state.lock().files.get(block)?.clone();
        let error = match self.read_pages(&file, block.len() as usize, within) {
            Ok(bytes) => return Some(bytes),
            Err(error) => error,
        };
        // One that was evicted meanwhile is no failure.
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

    /// Keeps a block that is not here, if the disk takes it.
    pub(super) fn write(&self, block: Block, bytes: &[u8]) {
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
                // Else a disk that is smaller than the bound would keep its first blocks for ever.
                if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                    let kept_bytes = self.counts().bytes.saturating_sub(2 * block.len());
                    while self.counts().bytes > kept_bytes && self.evict() {}
                }
            }
        }
    }

    /// Makes room for a file before it is written, so that the bound holds at every moment. Its number.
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

    /// Whether it made room.
    fn evict(&self) -> bool {
        let Some((block, file)) = self.state.lock().files.pop_lru() else { return false };
        self.state.lock().counts.evictions += 1;
        self.delete(file.number, allocated_bytes(&block))
    }

    pub(super) fn remove(&self, block: &Block) {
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

    /// Removes what an earlier process left, and what the disk would not remove before.
    pub(super) fn remove_unused(&self) {
        let unremoved = std::mem::take(&mut self.state.lock().unremoved);
        for (number, bytes) in unremoved {
            self.delete(number, bytes);
        }
    }

    /// Whether the file is gone.
    fn delete(&self, number: u64, bytes: u64) -> bool {
        let (disk, path) = (&self.directory.disk, self.path(number));
        // A read-only disk also refuses to remove what it does not have.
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

    /// A broken disk fails for every file, so the log tells of ever fewer.
    fn note_failure(&self, operation: &str, error: &io::Error) {
        let mut state = self.state.lock();
        state.counts.failures += 1;
        let failures = state.counts.failures;
        drop(state);
        if failures.is_power_of_two() {
            let directory = self.directory.path.display();
            tracing::warn!(operation, %error, %directory, failures, "a file of the disk cache failed: the object store is read instead");
        }
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.path.join(format!("{number}{SUFFIX}"))
    }
}

fn checksums(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.chunks(PAGE_BYTES).map(crc32c::crc32c)
}

const fn allocated_bytes(block: &Block) -> u64 {
    block.len().next_multiple_of(ALLOCATION_BYTES)
}
