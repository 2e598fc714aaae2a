//! Memory that a query reserves for its intermediate results. It shares a limit with result entries.

use super::leaves::ViewContext;
use super::pins::PinnedMemory;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A memory reservation that grows on request and is released on drop.
pub(crate) struct Reservation {
    pinned: Arc<PinnedMemory>,
    bytes: AtomicU64,
}

impl ViewContext {
    /// Creates an empty reservation for this view's query.
    pub(crate) fn reservation(&self) -> Reservation {
        Reservation::new(self.pinned.clone())
    }
}

impl Reservation {
    pub(super) const fn new(pinned: Arc<PinnedMemory>) -> Self {
        Self { pinned, bytes: AtomicU64::new(0) }
    }

    /// Reserves more bytes, and returns whether they were available.
    pub(crate) fn try_reserve(&self, bytes: u64) -> bool {
        let fits = self.pinned.try_reserve(bytes);
        self.bytes.fetch_add(if fits { bytes } else { 0 }, Ordering::Relaxed);
        fits
    }

    /// Returns bytes that were reserved earlier.
    pub(crate) fn release(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.pinned.release(bytes);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.pinned.release(*self.bytes.get_mut());
    }
}
