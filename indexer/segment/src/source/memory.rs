//! What a count takes of memory while it grows. How much it may have is the caller's business.

use std::sync::Arc;

/// Memory is asked for in steps, and not for the first one: most counts have a few groups.
const STEP_BYTES: usize = 32 << 10;

/// Memory that a count may take.
pub trait MemoryBudget: Send + Sync {
    /// Whether it may have so many bytes more.
    fn try_reserve(&self, bytes: usize) -> bool;
}

/// Keeps the peak of a count's memory reserved.
#[derive(Clone, Default)]
pub(super) struct MemoryUse {
    pub(super) budget: Option<Arc<dyn MemoryBudget>>,
    /// Of the groups, which stay.
    pub(super) group_bytes: usize,
    /// Of the values of one source, which go when it is counted.
    pub(super) source_bytes: usize,
    reserved_bytes: usize,
}

impl MemoryUse {
    /// Whether the budget covers what is used now.
    pub(super) fn fits(&mut self) -> bool {
        let lacking = (self.group_bytes + self.source_bytes).saturating_sub(self.reserved_bytes);
        if lacking < STEP_BYTES {
            return true;
        }
        self.reserved_bytes += lacking;
        self.budget.as_ref().is_none_or(|budget| budget.try_reserve(lacking))
    }
}
