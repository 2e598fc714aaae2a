//! Pushdown: the work that an engine with indexes can take over from the evaluator.

mod columns;
mod count;
mod needs;

mod slots;

pub use columns::{ColumnFilter, ColumnPlan, ColumnStep, FILTER_ERROR, SAMPLE_ERROR};
pub use count::{Count, CountBy};
pub use needs::{LabelOrigin, LabelPushdown, PushdownFilters};

pub use slots::{SlotParser, SlotTemplate, WantedLabels};

#[cfg(test)]
#[path = "engine_test.rs"]
mod tests;
