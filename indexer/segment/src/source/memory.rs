//! Memory accounting for grouped counts. The caller sets the limit.

use std::sync::Arc;

/// Memory is reserved in steps. The first step is free, because most counts have few groups.
const STEP_BYTES: usize = 32 << 10;

/// A memory budget for a count.
pub trait MemoryBudget: Send + Sync {
    /// Tries to reserve this many additional bytes.
    fn try_reserve(&self, bytes: usize) -> bool;
}

/// Keeps a count's peak memory usage reserved.
#[derive(Clone, Default)]
pub(super) struct MemoryUse {
    pub(super) budget: Option<Arc<dyn MemoryBudget>>,
    /// Memory used by the groups, which is retained.
    pub(super) group_bytes: usize,
    /// Memory used by one source's values, which is freed once that source is counted.
    pub(super) source_bytes: usize,
    reserved_bytes: usize,
}

impl MemoryUse {
    /// Returns whether the budget covers the current usage.
    pub(super) fn fits(&mut self) -> bool {
        let lacking = (self.group_bytes + self.source_bytes).saturating_sub(self.reserved_bytes);
        if lacking < STEP_BYTES {
            return true;
        }
        self.reserved_bytes += lacking;
        self.budget.as_ref().is_none_or(|budget| budget.try_reserve(lacking))
    }
}
