//! Change detection: compares a time window with the baseline period before it. All of it is pure.
//!
//! [`ComparisonPeriods`] defines the time buckets, [`group_variants`] groups patterns that differ only by a
//! name, [`compare`] scores how surprising each group's counts are, and [`rollouts`] finds new pod templates
//! and versions. For a [`Diagnosis`], `errors`, `shifts` and `requests` apply the test in `shares` to exact
//! counts and to a `sample`. `blame` follows their findings along `dependencies`, and `suspects` ranks the
//! workloads. Not handled here: counting, and any state between queries.

mod blame;
mod dependencies;
mod distinguish;
mod errors;
mod evidence;
mod infrastructure;
mod line_fields;
mod mentions;
mod periods;
mod requests;
mod rollout;
mod sample;
mod shares;
mod shifts;
mod steps;
mod surprise;
mod suspects;
mod variants;
mod words;
mod workload;

pub use distinguish::DistinguishingValue;
pub(crate) use distinguish::POD_FIELD;
pub(crate) use errors::{ErrorGroup, RisenErrors, SERVER_ERRORS_TEXT, risen_errors};
pub(crate) use evidence::variants_query;
pub use evidence::{Evidence, EvidenceKind};
pub(crate) use infrastructure::Lifecycle;
pub(crate) use line_fields::{FieldRole, STATUS_FIELDS, duration_ms, durations_in};
pub use mentions::example_of;
pub use periods::{BASELINE_PARTS, ComparisonPeriods, PARTS, Series};
pub(crate) use rollout::may_have_rollout;
pub use rollout::{PodSeries, Revision, Rollout, VERSION_ATTRIBUTES, rollouts};
pub(crate) use sample::{NumberSource, NumberUnit, Sample, SampleScope, SampledLine, SampledNumber};
pub(crate) use steps::{SteppedSample, is_failure};
pub use surprise::{ChangeAssessment, ChangeKind, compare, traffic_factor};
pub(crate) use suspects::diagnose;
pub use suspects::{Diagnosis, Suspect};
pub use variants::{GroupTemplate, group_variants};
pub(crate) use workload::having;
pub use workload::{NameSource, Workload, workload_of_pod};
