//! Pushdown: the work that an engine with indexes can take over from the evaluator.

mod columns;
mod count;
mod needs;
mod records;
mod slots;

pub use columns::{ColumnFilter, ColumnPlan, ColumnStep, FILTER_ERROR, SAMPLE_ERROR};
pub use count::{Count, CountBy};
pub use needs::{LabelOrigin, LabelPushdown, PushdownFilters};
pub use records::{RecordId, Records};
pub use slots::{SlotParser, SlotTemplate, WantedLabels};

#[cfg(test)]
#[path = "engine_test.rs"]
mod tests;
