//! What changed? Counts of a window of time are compared with those of the baseline before it.
//!
//! [`Periods`] says what is counted, [`group_variants`] joins patterns that differ by a name, [`compare`] says how surprising each group's counts
//! are, and [`rollouts`] finds new pod templates and versions. What is deliberately not here: counting, and any state between two questions.

mod periods;
mod rollout;
mod surprise;
mod variants;
mod words;

pub use periods::{BASELINE_PARTS, PARTS, Periods, Series};
pub use rollout::{PodSeries, Revision, Rollout, VERSION_ATTRIBUTES, rollouts};
pub use surprise::{ChangeKind, Verdict, compare, traffic_factor};
pub use variants::{Template, group_variants};
