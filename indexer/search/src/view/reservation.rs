//! Memory that a query takes for counts by value. It is bounded together with the entries of answers.

use super::pins::Pinned;
use parking_lot::Mutex;
use siltstone_runtime::read::ViewError;
use siltstone_segment::MemoryBudget;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Grows on request, and is given back when it is dropped.
pub(crate) struct Reservation {
    pinned: Arc<Pinned>,
    bytes: AtomicU64,
    refusal: Mutex<Option<ViewError>>,
}

impl Reservation {
    pub(super) fn new(pinned: Arc<Pinned>) -> Arc<Self> {
        Arc::new(Self { pinned, bytes: AtomicU64::new(0), refusal: Mutex::default() })
    }

    /// Why it could not grow, unless the count is too large by itself: its caller says that in its own words, or finds another way.
    pub(crate) fn check(&self) -> Result<(), ViewError> {
        self.refusal.lock().take().filter(|refusal| !matches!(refusal, ViewError::LongAnswer { .. })).map_or(Ok(()), Err)
    }
}

impl MemoryBudget for Reservation {
    fn try_reserve(&self, bytes: usize) -> bool {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        let Err(refusal) = self.pinned.reserve(bytes as u64) else { return true };
        self.refusal.lock().get_or_insert(refusal);
        false
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.pinned.release(*self.bytes.get_mut());
    }
}
