//! The memory of open exports. One caller's stalled exports must not lock out the others, so each caller's
//! first is always admitted.

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::Principal;
use siltstone_runtime::memory::{MemoryPool, MemoryUse, Reservation};
use std::sync::{Arc, Weak};

pub(crate) struct StreamSlots {
    pool: Arc<MemoryPool>,
    /// Each open export holds its caller's token.
    callers: Mutex<FxHashMap<String, Weak<()>>>,
}

/// Released on drop.
pub(crate) struct StreamSlot {
    _memory: Reservation,
    _caller: Arc<()>,
}

impl StreamSlots {
    pub(super) fn new(pool: Arc<MemoryPool>) -> Self {
        Self { pool, callers: Mutex::default() }
    }

    pub(crate) fn try_reserve(&self, caller: &Principal, bytes: u64) -> Option<StreamSlot> {
        let (mut callers, mut memory) = (self.callers.lock(), self.pool.reservation(MemoryUse::Streams));
        callers.retain(|_, token| token.strong_count() > 0);
        let known = callers.get(&caller.0).and_then(Weak::upgrade);
        if known.is_none() {
            memory.resize(bytes);
        } else if !memory.try_grow(bytes) {
            return None;
        }
        let token = known.unwrap_or_default();
        callers.insert(caller.0.clone(), Arc::downgrade(&token));
        Some(StreamSlot { _memory: memory, _caller: token })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_runtime::memory::MemoryShares;

    #[test]
    fn first_export_of_a_caller_is_admitted_when_another_has_filled_the_share() {
        let mut shares = MemoryShares::default();
        shares[MemoryUse::Streams] = 10;
        let slots = StreamSlots::new(MemoryPool::without_caches(shares));
        let open = |caller: &str| slots.try_reserve(&Principal(caller.to_owned()), 5);
        let stalled: Vec<_> = std::iter::from_fn(|| open("ann")).take(100).collect();
        let other = open("bob");
        assert_eq!((stalled.len(), other.is_some(), open("bob").is_some()), (4, true, false));
    }
}
