//! Change detection: compares the counts in a time window with those in the baseline period before it.
//!
//! [`ComparisonPeriods`] defines the time buckets, [`group_variants`] groups patterns that differ only by a name, [`compare`] scores how
//! surprising each group's counts are, and [`rollouts`] finds new pod templates and versions. Not handled here: counting, and any state between
//! queries.

mod periods;
mod rollout;
mod surprise;
mod variants;
mod words;

pub use periods::{BASELINE_PARTS, ComparisonPeriods, PARTS, Series};
pub use rollout::{PodSeries, Revision, Rollout, VERSION_ATTRIBUTES, rollouts};
pub use surprise::{ChangeAssessment, ChangeKind, compare, traffic_factor};
pub use variants::{GroupTemplate, group_variants};
