//! Memory that a query reserves for grouped counts. It shares a limit with result entries.

use super::pins::PinnedMemory;
use parking_lot::Mutex;
use siltstone_runtime::read::ReadError;
use siltstone_segment::MemoryBudget;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A memory reservation that grows on request and is released on drop.
pub(crate) struct Reservation {
    pinned: Arc<PinnedMemory>,
    bytes: AtomicU64,
    refusal: Mutex<Option<ReadError>>,
}

impl Reservation {
    pub(super) fn new(pinned: Arc<PinnedMemory>) -> Arc<Self> {
        Arc::new(Self { pinned, bytes: AtomicU64::new(0), refusal: Mutex::default() })
    }

    /// Returns the error that stopped it from growing, unless the count alone is too large. The caller reports that case itself or falls back.
    pub(crate) fn check(&self) -> Result<(), ReadError> {
        self.refusal.lock().take().filter(|refusal| !matches!(refusal, ReadError::LongAnswer { .. })).map_or(Ok(()), Err)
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
