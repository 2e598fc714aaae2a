use super::*;
use siltstone_disk::{Disk, LossyDisk, RealDisk};
use siltstone_store::{CountingStore, FaultEffect, FaultRule, FaultyStore, MemoryStore, StoreMetrics};
use std::path::PathBuf;
use std::time::Duration;

const BLOCK: u64 = 160 << 10;
/// The disk space of a block with its checksums.
const FILE: u64 = BLOCK + (4 << 10);
const STORE: StoreIdentity = StoreIdentity(7);
const PART: Range<u64> = 1_000..1_000 + 9 * BLOCK + 77;

struct CachedObject {
    cache: DiskCache,
    store: Arc<FaultyStore>,
    metrics: Arc<StoreMetrics>,
    key: ObjectKey,
    object: Bytes,
    directory: CacheDirectory,
    _temporary: tempfile::TempDir,
}

fn select_all(blocks: &[CacheBlock]) -> Vec<bool> {
    vec![true; blocks.len()]
}

impl CachedObject {
    async fn new(disk: impl Disk, blocks_max: u64) -> Self {
        let (metrics, temporary) = (Arc::new(StoreMetrics::default()), tempfile::tempdir().unwrap());
        let store = Arc::new(FaultyStore::new(Arc::new(CountingStore::new(
            Arc::new(MemoryStore::new()),
            metrics.clone(),
        ))));
        let object: Bytes = (0..(PART.end + 500) as u32 / 4).flat_map(u32::to_le_bytes).collect();
        let key = ObjectKey::parse("object").unwrap();
        store.put(&key, object.clone()).await.unwrap();
        let directory = CacheDirectory { disk: Arc::new(disk), path: temporary.path().join("cache") };
        let config =
            CacheConfig { bytes_max: blocks_max * FILE, block_bytes: BLOCK, ..CacheConfig::default() };
        let cache = DiskCache::load(config, directory.clone(), store.clone(), STORE, select_all).await;
        Self { cache, store, metrics, key, object, directory, _temporary: temporary }
    }

    /// Reads a range, compares it with the object, and waits for the cache files. Returns the number of store
    /// requests.
    async fn read(&self, wanted: Range<u64>) -> u64 {
        let before = self.requests();
        let bytes = self.cache.read(&self.key, &PART, wanted.clone()).await.unwrap();
        assert!(bytes == self.object[wanted.start as usize..wanted.end as usize], "the bytes of {wanted:?}");
        self.wait_for_writes().await;
        self.requests() - before
    }

    /// Like `read`, but with `read_exact_range`. Returns the number of bytes fetched.
    async fn read_exact(&self, wanted: Range<u64>) -> u64 {
        let before = self.metrics.of(StoreOperation::GetRange).bytes;
        let bytes = self.cache.read_exact_range(&self.key, &PART, wanted.clone()).await.unwrap();
        assert!(bytes == self.object[wanted.start as usize..wanted.end as usize], "the bytes of {wanted:?}");
        self.wait_for_writes().await;
        self.metrics.of(StoreOperation::GetRange).bytes - before
    }

    async fn wait_for_writes(&self) {
        while !self.cache.inner.transfers.lock().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// Replaces the cache as a new process would. Requires paused time, which advances only after the
    /// background deletions.
    async fn restart(&mut self, identity: StoreIdentity, tune: impl FnOnce(&mut CacheConfig)) {
        let mut config = self.cache.inner.config;
        tune(&mut config);
        self.cache =
            DiskCache::load(config, self.directory.clone(), self.store.clone(), identity, select_all).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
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
async fn ranges_match_store_and_blocks_are_fetched_once() {
    let cached = CachedObject::new(RealDisk, 100).await;
    let edge = PART.end - 2 * BLOCK;
    let cuts = [
        PART.start,
        PART.start + 76,
        PART.start + 77,
        edge - 1,
        edge,
        edge + 1,
        edge + (64 << 10),
        edge + 70_000,
        PART.end - 1,
        PART.end,
    ];
    for (index, start) in cuts.iter().enumerate().rev() {
        for end in &cuts[index + 1..] {
            cached.read(*start..*end).await;
        }
    }
    assert_eq!(
        (cached.requests(), cached.metrics.of(StoreOperation::GetRange).bytes),
        (10, PART.end - PART.start)
    );
    for outside in [0..2_000, PART.end - 1..PART.end + 1, edge..edge] {
        assert_eq!(cached.read(outside).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_readers_share_one_fetch_despite_cancellation() {
    let cached = CachedObject::new(RealDisk, 100).await;
    cached.store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(60))));
    assert!(tokio::time::timeout(Duration::from_millis(10), cached.touch(0)).await.is_err());
    futures::future::join_all((1..50).map(|len| cached.read(PART.end - len..PART.end))).await;
    assert_eq!(cached.requests(), 1);
}

#[tokio::test]
async fn store_failure_is_returned_and_not_cached() {
    let cached = CachedObject::new(RealDisk, 100).await;
    for effect in [FaultEffect::Fail(StoreFault::NotFound), FaultEffect::Cut(5)] {
        cached.store.inject(FaultRule::new(effect));
        assert!(cached.cache.read(&cached.key, &PART, PART.end - 9..PART.end).await.is_err());
        cached.store.heal();
    }
    assert_eq!((cached.touch(0).await, cached.touch(0).await), (1, 0));
}

#[tokio::test]
async fn cache_is_bounded_and_evicts_least_recently_used() {
    let cached = CachedObject::new(RealDisk, 4).await;
    cached.touch(0).await;
    for block in 1..9 {
        assert_eq!((cached.touch(block).await, cached.touch(0).await), (1, 0));
        assert!(cached.files().iter().map(|(_, len)| len).sum::<u64>() <= 4 * FILE);
    }
    assert_eq!(cached.read(PART).await, 1, "what is too large passes by");
    assert_eq!((cached.touch(8).await, cached.touch(1).await), (0, 1));
}

#[tokio::test]
async fn damaged_swapped_and_deleted_files_are_fetched_again() {
    let cached = CachedObject::new(RealDisk, 100).await;
    cached.read(PART).await;
    let files: Vec<_> =
        cached.files().into_iter().filter(|(_, len)| *len > BLOCK).map(|(path, _)| path).collect();
    let mut flipped = std::fs::read(&files[0]).unwrap();
    flipped[150_000] ^= 1;
    std::fs::write(&files[0], flipped).unwrap();
    RealDisk.open(&files[1]).unwrap().set_len(BLOCK - 1).unwrap();
    std::fs::rename(&files[2], &files[3]).unwrap();
    assert_eq!(
        (cached.read(PART).await, cached.read(PART).await, cached.cache.inner.files.counts().failures),
        (4, 0, 4)
    );
    std::fs::remove_dir_all(&cached.directory.path).unwrap();
    assert_eq!((cached.read(PART).await, cached.read(PART).await, cached.files().len()), (10, 0, 10));
}

#[tokio::test]
async fn unverified_read_returns_exactly_its_range_while_the_block_is_cached() {
    let cached = CachedObject::new(RealDisk, 4).await;
    let wanted = PART.end - 900..PART.end - 100;
    let read = async || cached.cache.read_unverified(&cached.key, &PART, &wanted).await;
    assert_eq!(read().await, None);
    cached.read(wanted.clone()).await;
    assert_eq!(read().await.unwrap(), cached.object[wanted.start as usize..wanted.end as usize]);
    cached.cache.inner.files.blocks().iter().for_each(|block| cached.cache.inner.files.remove(block));
    assert_eq!((read().await, cached.requests()), (None, 1));
}

#[tokio::test(start_paused = true)]
async fn full_disk_is_bypassed_and_later_reused() {
    let disk = LossyDisk::new();
    let cached = CachedObject::new(disk.clone(), 100).await;
    for block in 0..3 {
        cached.touch(block).await;
    }
    disk.set_space_left(Some(0));
    cached.touch(3).await;
    let before = cached.metrics.of(StoreOperation::GetRange).bytes;
    assert_eq!((cached.touch(3).await, cached.touch(2).await, cached.files().len()), (1, 0, 1));
    assert_eq!(
        cached.metrics.of(StoreOperation::GetRange).bytes - before,
        1,
        "no block is fetched that could not be kept"
    );
    disk.set_space_left(Some(2 * BLOCK));
    tokio::time::sleep(files::WRITE_PAUSE).await;
    assert_eq!((cached.touch(3).await, cached.touch(3).await), (1, 0));
}

#[tokio::test]
async fn failing_disk_does_not_change_returned_bytes() {
    // Permissions would not stop a test that runs as root; a file in the directory's place does.
    let cached = CachedObject::new(RealDisk, 100).await;
    std::fs::write(&cached.directory.path, b"").unwrap();
    assert_eq!(
        (cached.read(PART).await, cached.read(PART).await, cached.cache.inner.files.counts().bytes),
        (10, 10, 0)
    );

    let disk = LossyDisk::new();
    let cached = CachedObject::new(disk.clone(), 100).await;
    cached.read(PART).await;
    disk.power_off();
    assert_eq!((cached.read(PART).await, cached.read(PART).await), (10, 10));
}

#[tokio::test(start_paused = true)]
async fn blocks_survive_a_restart_unless_their_files_are_torn_or_corrupt() {
    let mut cached = CachedObject::new(RealDisk, 100).await;
    cached.read(PART).await;
    let bytes = cached.cache.inner.files.counts().bytes;
    cached.restart(STORE, |_| ()).await;
    assert_eq!((cached.read(PART).await, cached.cache.inner.files.counts().bytes), (0, bytes));

    let files: Vec<_> = cached.files().into_iter().filter(|(_, len)| *len > BLOCK).collect();
    for ((path, _), len) in files.iter().zip([0, 5, BLOCK, BLOCK + 5]) {
        RealDisk.open(path).unwrap().set_len(len).unwrap();
    }
    std::fs::write(&files[4].0, vec![0; files[4].1 as usize]).unwrap();
    std::fs::copy(&files[5].0, &files[6].0).unwrap();
    cached.restart(STORE, |_| ()).await;
    assert_eq!((cached.read(PART).await, cached.read(PART).await, cached.files().len()), (6, 0, 10));
}

#[tokio::test(start_paused = true)]
async fn startup_removes_only_legacy_and_foreign_store_files() {
    let mut cached = CachedObject::new(RealDisk, 100).await;
    cached.read(PART).await;
    let other = cached.directory.path.join("notes.block");
    std::fs::write(&other, b"x").unwrap();
    std::fs::write(cached.directory.path.join("17.block"), b"legacy").unwrap();
    cached.object = cached.object.iter().map(|byte| !byte).collect();
    cached.store.put(&cached.key, cached.object.clone()).await.unwrap();
    cached.restart(StoreIdentity(8), |_| ()).await;
    assert_eq!((cached.files(), cached.cache.inner.files.counts().bytes), (vec![(other, 1)], 0));
    assert_eq!(cached.read(PART).await, 10);
}

#[tokio::test(start_paused = true)]
async fn a_start_removes_blocks_that_the_manifest_does_not_reference() {
    let mut cached = CachedObject::new(RealDisk, 100).await;
    cached.restart(StoreIdentity::of(&*cached.store, &Manifest::default()).await, |_| ()).await;
    cached.read(PART).await;
    cached.cache = DiskCache::open(
        cached.cache.inner.config,
        cached.directory.clone(),
        cached.store.clone(),
        Manifest::default(),
    )
    .await;
    assert_eq!(cached.read(PART).await, 10);
}

#[tokio::test]
async fn the_identity_depends_on_the_location_the_incarnation_and_the_restore() {
    use siltstone_core::Incarnation;
    use siltstone_format::manifest::IncarnationHistory;
    use siltstone_store::{PrefixStore, paths::ObjectPath};

    let store = Arc::new(MemoryStore::new());
    let manifest = |id, number| Manifest {
        incarnation: Incarnation(id),
        lives: IncarnationHistory::new(number, &[]).unwrap(),
        ..Manifest::default()
    };
    let of = async |id, number| StoreIdentity::of(&*store, &manifest(id, number)).await;
    assert_eq!(of(1, 0).await, of(1, 0).await);
    assert_ne!(of(1, 0).await, of(2, 0).await);
    assert_ne!(
        of(1, 0).await,
        StoreIdentity::of(&PrefixStore::new(store.clone(), "other").unwrap(), &manifest(1, 0)).await
    );
    assert_ne!(of(2, 1).await, of(2, 1).await, "the owner object is unreadable");
    let owner = ObjectPath::Owner { incarnation: Incarnation(2) }.key();
    store.put(&owner, Bytes::from_static(b"claimant 1")).await.unwrap();
    let first = of(2, 1).await;
    assert_eq!(first, of(2, 1).await);
    store.put(&owner, Bytes::from_static(b"claimant 2")).await.unwrap();
    assert_ne!(first, of(2, 1).await);
}

#[tokio::test(start_paused = true)]
async fn a_start_with_lower_limits_retains_the_newest_blocks() {
    let mut cached = CachedObject::new(RealDisk, 100).await;
    for block in 0..9 {
        cached.touch(block).await;
    }
    cached.restart(STORE, |config| config.bytes_max = 5 * FILE).await;
    assert_eq!((cached.files().len(), cached.touch(4).await, cached.touch(8).await), (5, 0, 0));
    cached.restart(STORE, |config| config.files_max = 2).await;
    assert_eq!((cached.files().len(), cached.touch(7).await, cached.touch(8).await), (2, 0, 0));
    cached.restart(STORE, |config| config.bytes_max = 0).await;
    assert_eq!(cached.files(), []);
}

#[tokio::test(start_paused = true)]
async fn a_scan_does_not_evict_reused_blocks_and_a_new_working_set_does() {
    let cached = CachedObject::new(RealDisk, 4).await;
    let reuse = async |blocks: Range<u64>| {
        for block in blocks {
            cached.touch(block).await;
            tokio::time::sleep(index::REUSE_AFTER).await;
            assert_eq!(cached.touch(block).await, 0);
        }
    };
    reuse(0..2).await;
    for block in (2..9).chain(2..9) {
        assert_eq!(
            (cached.touch(block).await, cached.touch(block).await, cached.touch(block).await),
            (1, 0, 0)
        );
        tokio::time::sleep(index::REUSE_AFTER).await;
    }
    assert_eq!((cached.touch(0).await, cached.touch(1).await), (0, 0));
    reuse(2..6).await;
    assert_eq!(
        (cached.touch(3).await, cached.touch(4).await, cached.touch(5).await, cached.touch(0).await),
        (0, 0, 0, 1)
    );
}

#[tokio::test(start_paused = true)]
async fn hundreds_of_small_ranges_take_one_round_trip() {
    let mut cached = CachedObject::new(LossyDisk::new(), 1_000).await;
    cached.restart(STORE, |config| config.transfer_bytes_max = 30 << 20).await;
    cached.store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(60))));
    let started = Instant::now();
    futures::future::try_join_all(
        (0..512).map(|start| cached.cache.get_range(&cached.key, start..start + 50_000)),
    )
    .await
    .unwrap();
    assert!(started.elapsed() < Duration::from_millis(120), "{:?}", started.elapsed());
    cached.wait_for_writes().await;
    assert_eq!((cached.requests(), cached.files().len()), (512, 512));
}

#[tokio::test(start_paused = true)]
async fn an_exact_range_uses_covering_blocks_but_never_fetches_them() {
    let cached = CachedObject::new(RealDisk, 100).await;
    let edge = PART.end - BLOCK;
    assert_eq!(
        (cached.read_exact(edge + 10..edge + 30).await, cached.read_exact(edge + 10..edge + 30).await),
        (20, 0)
    );
    cached.touch(0).await;
    assert_eq!(cached.read_exact(edge + 20_000..edge + 40_000).await, 0);
    assert_eq!(cached.read_exact(edge - 5..edge + 5).await, 10, "only one of two blocks is cached");
    cached.store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(60))));
    assert!(cached.cache.prefetch(&cached.key, &PART, &(edge - 1..edge)));
    assert_eq!(cached.read_exact(edge - 7..edge + 7).await, BLOCK, "only the prefetch reads from the store");
    assert_eq!((cached.read_exact(0..10).await, cached.read_exact(edge..edge).await), (10, 0));
}

#[tokio::test]
async fn neighbouring_small_parts_share_a_request() {
    let cached = CachedObject::new(RealDisk, 100).await;
    let small = [3_500..4_500, 1_000..2_000, 2_000..3_000, 1_000..2_000, 90_000..91_000];
    let large = 91_000..91_000 + BLOCK;
    for _ in 0..2 {
        let parts = small.iter().chain([&large]).map(|part| (cached.key.clone(), part.clone()));
        cached.cache.fetch_small_parts(parts);
        for part in &small {
            let bytes = cached.cache.read_exact_range(&cached.key, part, part.start + 1..part.end).await;
            assert_eq!(bytes.unwrap(), cached.object[part.start as usize + 1..part.end as usize]);
        }
        cached.wait_for_writes().await;
        let fetched = cached.metrics.of(StoreOperation::GetRange);
        assert_eq!((fetched.requests, fetched.bytes, cached.files().len()), (2, 4_500, 4));
    }
}
