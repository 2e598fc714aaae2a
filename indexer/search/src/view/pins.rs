//! Reserves memory for the leaves that are being searched. A leaf is counted once however many queries hold
//! it, since most search the same data.

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::{ChunkId, SegmentId};
use siltstone_runtime::memory::{MemoryPool, MemoryUse, Reservation};
use std::sync::{Arc, Weak};

/// Identifies a leaf.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum LeafId {
    Segment(SegmentId),
    /// The position of the first row, and the number of rows.
    Scanned(ChunkId, u16, u64),
}

/// The pinned leaves of one use of the memory pool.
pub(super) struct LeafPins {
    pool: Arc<MemoryPool>,
    pub(super) purpose: MemoryUse,
    pinned: Mutex<FxHashMap<LeafId, Weak<LeafPin>>>,
}

/// The memory of one leaf, released when its last search ends.
pub(super) struct LeafPin {
    pins: Arc<LeafPins>,
    id: LeafId,
    _reservation: Reservation,
}

impl LeafPins {
    pub(super) fn new(pool: Arc<MemoryPool>, purpose: MemoryUse) -> Arc<Self> {
        Arc::new(Self { pool, purpose, pinned: Mutex::default() })
    }

    /// The bytes that these leaves can always reserve.
    pub(super) fn share(&self) -> u64 {
        self.pool.share(self.purpose)
    }

    /// Waits for memory, unless the leaf is pinned already. A thread must hold only one pin at a time.
    pub(super) async fn pin(self: &Arc<Self>, id: LeafId, bytes: u64) -> Arc<LeafPin> {
        let known = self.pinned.lock().get(&id).and_then(Weak::upgrade);
        if let Some(pin) = known {
            return pin;
        }
        let reservation = self.pool.reserve(self.purpose, bytes).await;
        let mut pinned = self.pinned.lock();
        pinned.get(&id).and_then(Weak::upgrade).unwrap_or_else(|| {
            let pin = Arc::new(LeafPin { pins: Arc::clone(self), id, _reservation: reservation });
            pinned.insert(id, Arc::downgrade(&pin));
            pin
        })
    }
}

impl Drop for LeafPin {
    fn drop(&mut self) {
        let mut pinned = self.pins.pinned.lock();
        // Another search may have pinned the leaf again.
        if pinned.get(&self.id).is_some_and(|pin| pin.strong_count() == 0) {
            pinned.remove(&self.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use siltstone_runtime::memory::MemoryShares;

    #[tokio::test]
    async fn search_waits_for_memory_unless_its_leaf_is_pinned() {
        let mut shares = MemoryShares::default();
        shares[MemoryUse::Leaves] = 10;
        let pool = MemoryPool::without_caches(shares);
        let pins = LeafPins::new(pool.clone(), MemoryUse::Leaves);
        let pin = |id| pins.pin(LeafId::Segment(SegmentId(id)), 20).boxed();
        let (first, same, mut other) = (pin(1).await, pin(1).await, pin(2));
        drop(first);
        assert!((&mut other).now_or_never().is_none());
        assert_eq!(pool.held(MemoryUse::Leaves).bytes, 20);
        drop(same);
        drop(other.await);
        assert_eq!((pool.held(MemoryUse::Leaves).bytes, pins.pinned.lock().len()), (0, 0));
    }
}
