//! Divides the memory limit between components. Pure.

use crate::{CacheConfig, IndexerConfig, Role, Roles};
use MemoryConsumer::{Cache, DiskCache, GpuLoads, GpuTable, Live, Pool};
use siltstone_jobs::seal::SealConfig;
use siltstone_runtime::memory::MemoryUse;

/// Reserved for the binary, its threads and connections, the manifest, and the built-in model.
const RESERVED_BYTES: u64 = 80 << 20;

/// With less memory, a process does not work and may be killed.
const LIMIT_BYTES_MIN: u64 = 128 << 20;

/// One part in this many is reserved for the allocator: fragmentation, and memory not yet returned to the
/// system.
const SLACK: u64 = 8;

/// A consumer of memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum MemoryConsumer {
    /// A use of the memory pool.
    Pool(MemoryUse),
    /// Rows that are not sealed yet. The cache uses what they leave free.
    Live,
    /// The cache of segment pages, columns, chunks and vectors.
    Cache,
    /// Blocks being written to the disk cache, and its index.
    DiskCache,
    /// The vectors of a GPU worker, if it has the CPU backend.
    GpuTable,
    /// Vectors on their way to a GPU worker's table.
    GpuLoads,
}

/// Each consumer, its share, and the roles that need it.
const SHARES: [(MemoryConsumer, u64, &[Role]); 15] = [
    (Pool(MemoryUse::Bodies), 4, &[Role::Ingest]),
    (Pool(MemoryUse::Writes), 14, &[Role::Ingest]),
    (Pool(MemoryUse::HeldWrites), 1, &[Role::Ingest]),
    (Pool(MemoryUse::Lookups), 2, &[Role::Ingest]),
    (Pool(MemoryUse::Streams), 3, &[Role::Search]),
    (Pool(MemoryUse::Exports), 3, &[Role::Search]),
    (Pool(MemoryUse::Results), 7, &[Role::Search]),
    (Pool(MemoryUse::Leaves), 6, &[Role::Search]),
    (Pool(MemoryUse::Jobs), 13, &[Role::Build, Role::Embed]),
    (Live, 10, &[Role::Ingest, Role::Build, Role::Search, Role::Embed]),
    (Cache, 8, &[Role::Ingest, Role::Build, Role::Search, Role::Embed, Role::Gpu]),
    (Cache, 23, &[Role::Search]),
    (DiskCache, 6, &[Role::Build, Role::Search, Role::Embed]),
    (GpuTable, 24, &[Role::Gpu]),
    (GpuLoads, 8, &[Role::Gpu]),
];

/// The memory shares for a set of roles.
struct Shares {
    roles: Roles,
    bytes: u64,
    sum: u64,
}

impl Shares {
    fn new(roles: Roles, limit_bytes: u64) -> Self {
        let bytes = (limit_bytes - limit_bytes / SLACK).saturating_sub(RESERVED_BYTES).max(limit_bytes / 4);
        let mut shares = Self { roles, bytes, sum: 0 };
        shares.sum = SHARES
            .iter()
            .filter(|(_, _, of)| shares.are_here(of))
            .map(|(_, share, _)| share)
            .sum::<u64>()
            .max(1);
        shares
    }

    fn are_here(&self, roles: &[Role]) -> bool {
        roles.iter().any(|role| self.roles.has(*role))
    }

    fn of(&self, wanted: MemoryConsumer) -> u64 {
        let share = SHARES
            .iter()
            .filter(|(other, _, of)| *other == wanted && self.are_here(of))
            .map(|(_, share, _)| share)
            .sum::<u64>();
        self.bytes / self.sum * share
    }
}

/// Lowers the limits of everything that grows, so that a process with these roles stays within `limit_bytes`.
/// With ample memory the other limits are unchanged, and the cache and the queries share the remainder.
pub(crate) fn fit(config: &mut IndexerConfig, roles: Roles, limit_bytes: u64) {
    let shares = Shares::new(roles, limit_bytes.max(LIMIT_BYTES_MIN));
    let IndexerConfig {
        memory,
        requests,
        ingest,
        seal,
        merge,
        rewrite,
        index,
        embed,
        view,
        live,
        cache,
        gpu,
        ..
    } = config;
    for purpose in MemoryUse::ALL {
        lower(&mut memory[purpose], shares.of(Pool(purpose)).max(SHARE_BYTES_MIN));
    }
    lower(&mut memory[MemoryUse::Lookups], LOOKUP_BYTES_AMPLE);

    // A request takes three times its size while it is parsed, and others must still fit alongside the
    // largest.
    let writes = shares.of(Pool(MemoryUse::Writes));
    lower(&mut requests.message_bytes_max, (writes / 4).max(MESSAGE_BYTES_MIN));
    lower(&mut ingest.writer.flush_bytes, writes / 22);

    let live_share = live.bytes_max.min(shares.of(Live));
    lower(&mut ingest.writer.chunks.open_bytes_max, live_share);
    // Queries and jobs decode a chunk as a whole.
    lower(&mut ingest.writer.chunks.bytes_max, (shares.bytes / 32).max(CHUNK_BYTES_MIN));
    lower(&mut cache.transfer_bytes_max, shares.of(DiskCache) * 4 / 5);
    lower(&mut cache.files_max, shares.of(DiskCache) / 5 / CACHE_FILE_BYTES);

    // Sealing, rewriting and indexing run concurrently.
    let building = shares.of(Pool(MemoryUse::Jobs)) / 3;
    if building < BUILDING_BYTES_MAX {
        lower(&mut seal.body_bytes_max, building / SealConfig::COPIES);
        lower(&mut seal.body_bytes_min, building / SealConfig::COPIES / 2);
        lower(&mut rewrite.bytes_max, building);
        let input = building / merge.fan_in.max(2) as u64;
        lower(&mut merge.pack_bytes_max, input / 3);
        lower(&mut merge.segment_bytes_max, input / 4);
        lower(&mut embed.commit_patterns_max, building / VECTOR_BYTES);
    }
    // Indexing gets what the other two do not need.
    let building = building.min(BUILDING_BYTES_MAX);
    lower(&mut index.bytes_max, shares.of(Pool(MemoryUse::Jobs)) - 2 * building);
    memory[MemoryUse::Seals] = building;
    lower(&mut memory[MemoryUse::Jobs], (building + index.bytes_max).max(SHARE_BYTES_MIN));

    lower(&mut gpu.table_bytes_max, shares.of(GpuTable));
    lower(&mut gpu.loading_bytes_max, shares.of(GpuLoads));

    let mut cached = shares.of(Cache) + live_share;
    let of_gpu = shares.of(GpuTable) + shares.of(GpuLoads);
    let spare = shares.bytes.saturating_sub(memory.total() + cache_bytes(cache) + cached + of_gpu);
    if roles.has(Role::Search) {
        // The cache and the queries share what the others leave unused.
        let more = (spare / 6).min(QUERY_BYTES_AMPLE.saturating_sub(memory[MemoryUse::Results]));
        memory[MemoryUse::Results] += more;
        memory[MemoryUse::Leaves] += more;
        cached += spare - 2 * more;
    }
    // A sealing backlog borrows from the cache, because its rows would otherwise be decoded again.
    lower(&mut live.bytes_max, (cached / 5 * 4).max(live_share));
    // A size that differs from the default was chosen deliberately, and is only lowered.
    let is_default = view.cache_bytes_max == IndexerConfig::default().view.cache_bytes_max;
    view.cache_bytes_max = if is_default { cached } else { cached.min(view.cache_bytes_max) };
    // A response is in memory both as entries and as bytes.
    lower(&mut view.result_bytes_max, memory[MemoryUse::Results] * 9 / 20);
}

/// The memory that the disk cache may use.
const fn cache_bytes(cache: &CacheConfig) -> u64 {
    cache.transfer_bytes_max + cache.files_max as u64 * CACHE_FILE_BYTES
}

/// Memory per disk cache file: its object key, checksums and index entry.
const CACHE_FILE_BYTES: u64 = 384;

/// Requests of this size are always accepted, however little memory there is, because collectors send them.
const MESSAGE_BYTES_MIN: u64 = 8 << 20;

/// The share of a use whose role is absent.
const SHARE_BYTES_MIN: u64 = 1 << 20;

/// Chunks may be this large however little memory there is.
const CHUNK_BYTES_MIN: u64 = 4 << 20;

/// More memory would not make id lookups faster.
const LOOKUP_BYTES_AMPLE: u64 = 256 << 20;

/// A 768-dimensional vector and its graph node.
const VECTOR_BYTES: u64 = 4 << 10;

/// Queries that have this much memory for results get none of what other components leave unused.
const QUERY_BYTES_AMPLE: u64 = 1_600 << 20;

/// With this much memory, a job's default limits need no lowering.
const BUILDING_BYTES_MAX: u64 = 512 << 20;

/// Lowers a setting, but never to zero, so that every component can still make progress.
fn lower<T>(setting: &mut T, to: u64)
where
    T: Copy + Ord + TryFrom<u64> + From<u8>,
{
    if let Ok(to) = T::try_from(to) {
        *setting = (*setting).min(to.max(T::from(1)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_search::view::ViewConfig;

    fn fitted(roles: &str, bytes: u64) -> IndexerConfig {
        let mut config = IndexerConfig::default();
        fit(&mut config, roles.parse().expect("roles"), bytes);
        config
    }

    /// Returns the peak memory of all caches and in-flight data.
    fn sum(config: &IndexerConfig) -> u64 {
        config.memory.total()
            + config.view.cache_bytes_max.max(config.live.bytes_max)
            + cache_bytes(&config.cache)
            + config.gpu.table_bytes_max
            + config.gpu.loading_bytes_max
    }

    #[test]
    fn memory_budgets_sum_below_the_limit() {
        for mib in [256, 384, 512, 1 << 10, 2 << 10, 4 << 10, 8 << 10, 64 << 10] {
            for roles in ["ingest,build,search,embed", "ingest", "search", "build,embed", "gpu", "search,gpu"]
            {
                let taken = sum(&fitted(roles, mib << 20)) + RESERVED_BYTES;
                assert!(taken <= mib << 20, "{roles} on {mib} MiB may take {} MiB", taken >> 20);
            }
        }
    }

    #[test]
    fn on_a_large_machine_only_the_cache_and_the_memory_for_queries_grow() {
        let (config, default) = (fitted("ingest,build,search,embed", 24 << 30), IndexerConfig::default());
        let ViewConfig { result_bytes_max, cache_bytes_max, .. } = default.view;
        assert!(config.view.cache_bytes_max > 2 * cache_bytes_max, "{}", config.view.cache_bytes_max);
        let view = ViewConfig { result_bytes_max, cache_bytes_max, ..config.view };
        assert_eq!(
            format!("{:?}", IndexerConfig { view, memory: default.memory, gpu: default.gpu, ..config }),
            format!("{default:?}")
        );
        assert!(config.memory[MemoryUse::Results] >= QUERY_BYTES_AMPLE);
    }

    #[test]
    fn absent_roles_leave_their_memory_to_others() {
        let (all, search) = (fitted("ingest,build,search,embed", 512 << 20), fitted("search", 512 << 20));
        assert!(search.view.cache_bytes_max > all.view.cache_bytes_max);
        assert!(search.memory[MemoryUse::Leaves] > all.memory[MemoryUse::Leaves]);
    }
}
