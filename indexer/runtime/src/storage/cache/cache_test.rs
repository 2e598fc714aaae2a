use super::*;
use siltstone_disk::{Disk, LossyDisk, RealDisk};
use siltstone_store::{CountingStore, FaultEffect, FaultRule, FaultyStore, MemoryStore, StoreMetrics};
use std::path::PathBuf;
use std::time::Duration;

const BLOCK: u64 = 160 << 10;
const PART: Range<u64> = 1_000..1_000 + 9 * BLOCK + 77;

struct Bed {
    cache: DiskCache,
    store: Arc<FaultyStore>,
    metrics: Arc<StoreMetrics>,
    key: ObjectKey,
    object: Bytes,
    directory: CacheDirectory,
    _temporary: tempfile::TempDir,
}

impl Bed {
    async fn new(disk: impl Disk, blocks_max: u64) -> Self {
        let (metrics, temporary) = (Arc::new(StoreMetrics::default()), tempfile::tempdir().unwrap());
        let store = Arc::new(FaultyStore::new(Arc::new(CountingStore::new(Arc::new(MemoryStore::new()), metrics.clone()))));
        let object: Bytes = (0..(PART.end + 500) as u32 / 4).flat_map(u32::to_le_bytes).collect();
        let key = ObjectKey::parse("object").unwrap();
        store.put(&key, object.clone()).await.unwrap();
        let directory = CacheDirectory { disk: Arc::new(disk), path: temporary.path().join("cache") };
        let config = CacheConfig { bytes_max: blocks_max * BLOCK, block_bytes: BLOCK, ..CacheConfig::default() };
        let cache = DiskCache::open(config, directory.clone(), store.clone()).await;
        Self { cache, store, metrics, key, object, directory, _temporary: temporary }
    }

    /// Reads a range, compares it with the object, and waits for the cache files. Returns the number of store requests.
    async fn read(&self, wanted: Range<u64>) -> u64 {
        let before = self.requests();
        let bytes = self.cache.read(&self.key, &PART, wanted.clone()).await.unwrap();
        assert!(bytes == self.object[wanted.start as usize..wanted.end as usize], "the bytes of {wanted:?}");
        while !self.cache.inner.transfers.lock().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        self.requests() - before
    }

    /// Reads a byte of a block, counted from the end.
    async fn touch(&self, block: u64) -> u64 {
        self.read(PART.end - block * BLOCK - 1..PART.end - block * BLOCK).await
    }

    fn requests(&self) -> u64 {
        self.metrics.of(StoreOperation::GetRange).requests
    }

    fn files(&self) -> Vec<(PathBuf, u64)> {
        let CacheDirectory { disk, path } = &self.directory;
        disk.list_dir(path).unwrap().into_iter().map(|entry| (path.join(entry.name), entry.len)).collect()
    }
}

#[tokio::test]
async fn any_range_has_the_bytes_of_the_store_and_each_block_is_fetched_once() {
    let bed = Bed::new(RealDisk, 100).await;
    let edge = PART.end - 2 * BLOCK;
    let cuts = [PART.start, PART.start + 76, PART.start + 77, edge - 1, edge, edge + 1, edge + (64 << 10), edge + 70_000, PART.end - 1, PART.end];
    for (index, start) in cuts.iter().enumerate().rev() {
        for end in &cuts[index + 1..] {
            bed.read(*start..*end).await;
        }
    }
    assert_eq!((bed.requests(), bed.metrics.of(StoreOperation::GetRange).bytes), (10, PART.end - PART.start));
    for outside in [0..2_000, PART.end - 1..PART.end + 1, edge..edge] {
        assert_eq!(bed.read(outside).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn all_who_ask_at_once_share_one_read_even_if_the_first_hangs_up() {
    let bed = Bed::new(RealDisk, 100).await;
    bed.store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(60))));
    assert!(tokio::time::timeout(Duration::from_millis(10), bed.touch(0)).await.is_err());
    futures::future::join_all((1..50).map(|len| bed.read(PART.end - len..PART.end))).await;
    assert_eq!(bed.requests(), 1);
}

#[tokio::test]
async fn a_failure_of_the_store_is_told_and_not_kept() {
    let bed = Bed::new(RealDisk, 100).await;
    for effect in [FaultEffect::Fail(StoreFault::NotFound), FaultEffect::Cut(5)] {
        bed.store.inject(FaultRule::new(effect));
        assert!(bed.cache.read(&bed.key, &PART, PART.end - 9..PART.end).await.is_err());
        bed.store.heal();
    }
    assert_eq!((bed.touch(0).await, bed.touch(0).await), (1, 0));
}

#[tokio::test]
async fn files_stay_within_the_bound_and_the_least_recently_used_go() {
    let bed = Bed::new(RealDisk, 4).await;
    bed.touch(0).await;
    for block in 1..9 {
        assert_eq!((bed.touch(block).await, bed.touch(0).await), (1, 0));
        assert!(bed.files().iter().map(|(_, len)| len).sum::<u64>() <= 4 * BLOCK);
    }
    assert_eq!(bed.read(PART).await, 1, "what is too large passes by");
    assert_eq!((bed.touch(8).await, bed.touch(1).await), (0, 1));
}

#[tokio::test]
async fn damaged_swapped_and_deleted_files_are_fetched_again() {
    let bed = Bed::new(RealDisk, 100).await;
    bed.read(PART).await;
    let files: Vec<_> = bed.files().into_iter().filter(|(_, len)| *len == BLOCK).map(|(path, _)| path).collect();
    let mut flipped = std::fs::read(&files[0]).unwrap();
    flipped[150_000] ^= 1;
    std::fs::write(&files[0], flipped).unwrap();
    RealDisk.open(&files[1]).unwrap().set_len(BLOCK - 1).unwrap();
    std::fs::rename(&files[2], &files[3]).unwrap();
    assert_eq!((bed.read(PART).await, bed.read(PART).await, bed.cache.inner.files.counts().failures), (4, 0, 4));
    std::fs::remove_dir_all(&bed.directory.path).unwrap();
    assert_eq!((bed.read(PART).await, bed.read(PART).await, bed.files().len()), (10, 0, 10));
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_is_passed_by_and_later_takes_new_blocks_for_old_ones() {
    let disk = LossyDisk::new();
    let bed = Bed::new(disk.clone(), 100).await;
    for block in 0..3 {
        bed.touch(block).await;
    }
    disk.set_space_left(Some(0));
    bed.touch(3).await;
    let before = bed.metrics.of(StoreOperation::GetRange).bytes;
    assert_eq!((bed.touch(3).await, bed.touch(2).await, bed.files().len()), (1, 0, 1));
    assert_eq!(bed.metrics.of(StoreOperation::GetRange).bytes - before, 1, "no block is fetched that could not be kept");
    disk.set_space_left(Some(2 * BLOCK));
    tokio::time::sleep(files::WRITE_PAUSE).await;
    assert_eq!((bed.touch(3).await, bed.touch(3).await), (1, 0));
}

#[tokio::test]
async fn a_disk_that_refuses_writes_or_everything_changes_no_byte() {
    // Permissions would not stop a test that runs as root; a file in the directory's place does.
    let bed = Bed::new(RealDisk, 100).await;
    std::fs::write(&bed.directory.path, b"").unwrap();
    assert_eq!((bed.read(PART).await, bed.read(PART).await, bed.cache.inner.files.counts().bytes), (10, 10, 0));

    let disk = LossyDisk::new();
    let bed = Bed::new(disk.clone(), 100).await;
    bed.read(PART).await;
    disk.power_off();
    assert_eq!((bed.read(PART).await, bed.read(PART).await), (10, 10));
}

#[tokio::test(start_paused = true)]
async fn a_start_removes_the_blocks_of_an_earlier_process_and_nothing_else() {
    let bed = Bed::new(RealDisk, 100).await;
    bed.read(PART).await;
    let other = bed.directory.path.join("notes");
    std::fs::write(&other, b"x").unwrap();
    DiskCache::open(CacheConfig::default(), bed.directory.clone(), bed.store.clone()).await;
    // Paused time moves only once no blocking task runs.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(bed.files(), [(other, 1)]);
}
