//! The memory pool of a process. Everything that allocates in proportion to a request or to data reserves
//! from it first.
//!
//! Each use has a share that it can always reserve, whatever the others hold, so writes never wait for
//! queries. While the pool has room, a use can borrow as much again. If the total then exceeds the pool, the
//! cache and then the live tier shrink by the excess. Not handled here: deriving the shares from the memory
//! limit (`siltstone-node`).

use crate::read::{CACHE_STEP_BYTES, LiveRows, MemoryCache, MemoryUsage};
use parking_lot::Mutex;
use std::ops::{Index, IndexMut};
use std::sync::Arc;
use tokio::sync::Notify;

/// What memory is reserved for.
///
/// Work that holds a reservation waits only for uses that are listed later, so reservations cannot deadlock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MemoryUse {
    /// Request bodies, until they are decoded.
    Bodies,
    /// Decoded write requests, until they are committed.
    Writes,
    /// Write requests that a rate limit holds. This keeps them from using up the share of writes.
    HeldWrites,
    /// The leaves in which writes look up ids.
    Lookups,
    /// The addresses and connection buffers of open exports.
    Streams,
    /// The rows that exports are encoding.
    Exports,
    /// The entries and intermediate results of queries.
    Results,
    /// The segments and live rows that queries are searching.
    Leaves,
    /// Rows that are being sealed. Sealing frees memory, so it never waits for other jobs.
    Seals,
    /// Other packs, segments and indexes under construction.
    Jobs,
}

impl MemoryUse {
    pub const ALL: [Self; USES] = [
        Self::Bodies,
        Self::Writes,
        Self::HeldWrites,
        Self::Lookups,
        Self::Streams,
        Self::Exports,
        Self::Results,
        Self::Leaves,
        Self::Seals,
        Self::Jobs,
    ];

    /// The name in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Bodies => "bodies",
            Self::Writes => "writes",
            Self::HeldWrites => "held_writes",
            Self::Lookups => "lookups",
            Self::Streams => "streams",
            Self::Exports => "exports",
            Self::Results => "results",
            Self::Leaves => "queries",
            Self::Seals => "seals",
            Self::Jobs => "jobs",
        }
    }
}

const USES: usize = 10;

/// A number of bytes for each use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemoryShares([u64; USES]);

impl Default for MemoryShares {
    /// Only writes are limited, because more requests in flight would not make them faster.
    fn default() -> Self {
        let mut shares = Self([u64::MAX; USES]);
        shares[MemoryUse::Bodies] = 256 << 20;
        shares[MemoryUse::Writes] = 512 << 20;
        shares[MemoryUse::HeldWrites] = 16 << 20;
        shares
    }
}

impl MemoryShares {
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.into_iter().fold(0, u64::saturating_add)
    }
}

impl Index<MemoryUse> for MemoryShares {
    type Output = u64;

    fn index(&self, purpose: MemoryUse) -> &u64 {
        &self.0[purpose as usize]
    }
}

impl IndexMut<MemoryUse> for MemoryShares {
    fn index_mut(&mut self, purpose: MemoryUse) -> &mut u64 {
        &mut self.0[purpose as usize]
    }
}

/// The memory pool.
pub struct MemoryPool {
    shares: MemoryShares,
    cache: Arc<MemoryCache>,
    live: Arc<LiveRows>,
    /// The budget of the cache and the live tier together.
    cache_bytes: u64,
    state: Mutex<State>,
    /// Reservations of one use wait in order of arrival, so that small ones cannot starve a large one.
    queues: [tokio::sync::Mutex<()>; USES],
    released: Notify,
}

struct State {
    held: MemoryShares,
    /// The bytes that the cache has given up.
    overdraft: u64,
}

impl MemoryPool {
    #[must_use]
    pub fn new(shares: MemoryShares, cache: Arc<MemoryCache>, live: Arc<LiveRows>) -> Arc<Self> {
        let cache_bytes = cache.capacity();
        live.charge_to(cache.clone());
        let state = Mutex::new(State { held: MemoryShares([0; USES]), overdraft: 0 });
        Arc::new(Self {
            shares,
            cache,
            live,
            cache_bytes,
            state,
            queues: Default::default(),
            released: Notify::new(),
        })
    }

    /// Creates a pool that has nothing to evict.
    #[must_use]
    pub fn without_caches(shares: MemoryShares) -> Arc<Self> {
        Self::new(shares, Arc::new(MemoryCache::new(0)), Arc::new(LiveRows::new(0)))
    }

    /// The bytes that a use can always reserve.
    #[must_use]
    pub fn share(&self, purpose: MemoryUse) -> u64 {
        self.shares[purpose]
    }

    /// The bytes that a use holds, and the most that it can reserve by borrowing.
    #[must_use]
    pub fn held(&self, purpose: MemoryUse) -> MemoryUsage {
        MemoryUsage::of(self.state.lock().held[purpose], self.shares[purpose].saturating_mul(2))
    }

    /// The largest reservation that stays within the memory limit, by borrowing or by emptying the cache.
    #[must_use]
    pub fn single_bytes_max(&self, purpose: MemoryUse) -> u64 {
        let evictable = self.cache_bytes.saturating_sub(self.cache.set_aside_bytes());
        self.shares[purpose].saturating_add(self.shares[purpose].max(evictable))
    }

    /// Whether a reservation of this use is waiting.
    #[must_use]
    pub fn is_contended(&self, purpose: MemoryUse) -> bool {
        self.queues[purpose as usize].try_lock().is_err()
    }

    /// Creates an empty reservation.
    #[must_use]
    pub fn reservation(self: &Arc<Self>, purpose: MemoryUse) -> Reservation {
        Reservation { pool: Arc::clone(self), purpose, bytes: 0 }
    }

    /// Waits for memory.
    pub async fn reserve(self: &Arc<Self>, purpose: MemoryUse, bytes: u64) -> Reservation {
        let mut reservation = self.reservation(purpose);
        reservation.grow(bytes).await;
        reservation
    }

    /// Reserves memory if it is available now.
    #[must_use]
    pub fn try_reserve(self: &Arc<Self>, purpose: MemoryUse, bytes: u64) -> Option<Reservation> {
        let mut reservation = self.reservation(purpose);
        reservation.try_grow(bytes).then_some(reservation)
    }

    fn set_held(&self, state: &mut State, purpose: MemoryUse, bytes: u64) {
        state.held[purpose] = bytes;
        let excess = state.held.total().saturating_sub(self.shares.total());
        let overdraft = excess.checked_next_multiple_of(CACHE_STEP_BYTES).unwrap_or(excess);
        if overdraft != state.overdraft {
            self.cache.give_up(std::mem::replace(&mut state.overdraft, overdraft), overdraft);
            self.live.update_charge();
        }
    }
}

/// Reserved memory, released on drop.
pub struct Reservation {
    pool: Arc<MemoryPool>,
    purpose: MemoryUse,
    bytes: u64,
}

impl Reservation {
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds bytes if they are available now. The only reservation of its use always grows, so that oversized
    /// work runs alone instead of never. Callers limit the size of such work.
    pub fn try_grow(&mut self, bytes: u64) -> bool {
        let (pool, mut state) = (&self.pool, self.pool.state.lock());
        let (held, share) = (state.held[self.purpose], pool.shares[self.purpose]);
        let wanted = held.saturating_add(bytes);
        let can_borrow = || {
            wanted <= share.saturating_mul(2)
                && state.held.total().saturating_add(bytes) <= pool.shares.total()
        };
        let fits = wanted <= share || held == self.bytes || can_borrow();
        if fits {
            pool.set_held(&mut state, self.purpose, wanted);
            self.bytes += wanted - held;
        }
        fits
    }

    /// Waits until it can add bytes.
    pub async fn grow(&mut self, bytes: u64) {
        let pool = Arc::clone(&self.pool);
        let _turn = pool.queues[self.purpose as usize].lock().await;
        loop {
            // Register before checking, so that a later release wakes us.
            let released = pool.released.notified();
            if self.try_grow(bytes) {
                return;
            }
            released.await;
        }
    }

    /// Sets the size, even if the memory is not available. For shrinking, and for memory that is bounded
    /// otherwise.
    pub fn resize(&mut self, bytes: u64) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes != before {
            let mut state = self.pool.state.lock();
            let held = state.held[self.purpose].saturating_sub(before).saturating_add(bytes);
            self.pool.set_held(&mut state, self.purpose, held);
        }
        if bytes < before {
            self.pool.released.notify_waiters();
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::MemoryUse::{Jobs, Leaves, Results, Writes};
    use super::*;
    use futures::FutureExt;
    use siltstone_core::BatchId;
    use siltstone_format::Rows;

    const SHARE: u64 = 10 << 20;
    const CACHE_BYTES: u64 = 100 << 20;

    /// Writes, leaves and results have equal shares, and the other uses none.
    fn pool() -> Arc<MemoryPool> {
        let mut shares = MemoryShares([0; USES]);
        [Writes, Leaves, Results].into_iter().for_each(|purpose| shares[purpose] = SHARE);
        MemoryPool::new(shares, Arc::new(MemoryCache::new(CACHE_BYTES)), Arc::new(LiveRows::new(SHARE)))
    }

    fn fill(pool: &Arc<MemoryPool>, purpose: MemoryUse) -> Vec<Reservation> {
        std::iter::from_fn(|| pool.try_reserve(purpose, SHARE / 2)).take(100).collect()
    }

    #[test]
    fn share_is_available_after_others_borrowed_it_and_the_cache_pays() {
        let pool = pool();
        let (leaves, results) = (fill(&pool, Leaves), fill(&pool, Results));
        assert_eq!((leaves.len(), results.len(), pool.cache.capacity()), (4, 2, CACHE_BYTES));
        let writes = fill(&pool, Writes);
        assert_eq!((writes.len(), pool.cache.capacity()), (2, CACHE_BYTES - SHARE));
        drop(leaves);
        assert_eq!(pool.cache.capacity(), CACHE_BYTES);
        drop((writes, results));
        assert_eq!(pool.state.lock().held.total(), 0);
    }

    #[tokio::test]
    async fn live_rows_take_memory_from_the_cache_and_are_evicted_after_it() {
        let pool = pool();
        let taken_mib = || (CACHE_BYTES - pool.cache.capacity()) >> 20;
        let rows = Arc::new(Rows { variable_bytes: vec![0; 3 << 20], ..Rows::default() });
        pool.live.get_or_read(BatchId(1), 0, async { Ok::<_, ()>(rows.clone()) }).await.unwrap();
        assert_eq!(taken_mib(), 3);
        pool.live.remove(BatchId(1), 0);
        assert_eq!(taken_mib(), 0);
        for (overdraft_mib, kept_mib) in [(85, 3), (90, 0), (80, 9)] {
            (0..3).for_each(|offset| pool.live.insert(BatchId(2), offset, rows.clone()));
            assert_eq!(taken_mib(), 9);
            drop(pool.try_reserve(Jobs, 3 * SHARE + (overdraft_mib << 20)).unwrap());
            assert_eq!(taken_mib(), kept_mib);
        }
        pool.live.remove_batch(BatchId(2));
        assert_eq!(taken_mib(), 0);
    }

    #[test]
    fn oversized_reservation_runs_alone() {
        let pool = pool();
        let mut large = pool.try_reserve(Jobs, 20 * SHARE).unwrap();
        assert!(pool.try_reserve(Jobs, 1).is_none() && large.try_grow(1));
        assert_eq!(pool.cache.capacity(), 0);
        drop(large);
        assert_eq!(pool.cache.capacity(), CACHE_BYTES);
    }

    #[tokio::test]
    async fn small_reservation_does_not_overtake_a_waiting_one() {
        let pool = pool();
        let first = pool.reserve(Leaves, SHARE).await;
        let (mut large, mut small) =
            (pool.reserve(Leaves, 2 * SHARE).boxed(), pool.reserve(Leaves, 1).boxed());
        assert!((&mut large).now_or_never().is_none() && (&mut small).now_or_never().is_none());
        assert!(pool.is_contended(Leaves) && !pool.is_contended(Writes));
        drop(first);
        let large = large.await;
        assert!((&mut small).now_or_never().is_none());
        drop(large);
        assert_eq!(small.await.bytes(), 1);
    }
}
