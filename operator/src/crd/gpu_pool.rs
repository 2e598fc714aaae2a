//! `spec.gpuPool` of a `SearchCluster`.

use super::{Pods, Resources};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use siltstone_cost::budget::{BudgetError, HARD_QUERY_MS_DEFAULT, Policy, Schedule};

/// A decimal number above zero.
const AMOUNT_RULE: &str = "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')";
const AMOUNT_HELP: &str = "write an amount above zero in quotes, such as '4.10'";

/// Workers that take hard vector searches at peak hours, within a budget.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct GpuPool {
    /// The peak hours, such as Mon-Fri 09:00-18:00.
    #[schemars(length(min = 1, max = 14), inner(length(max = 40)))]
    #[x_kube(validation = Rule::new("self.all(peak, peak.matches('^((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[-, ])*[0-2]?[0-9]:[0-5][0-9]-[0-2]?[0-9]:[0-5][0-9]$'))")
        .message("write days and hours, such as Mon-Fri 09:00-18:00"))]
    pub schedule: Vec<String>,
    /// The time zone of peaks, days and months, such as Europe/Berlin.
    #[schemars(length(min = 1, max = 64))]
    pub time_zone: String,
    /// What one worker costs an hour, all included.
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub price_per_hour: String,
    /// The most that a day may cost.
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub daily_cap: String,
    /// The most that a month may cost.
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub monthly_cap: String,
    /// So many workers run at a peak, if the caps pay for them: 1, if left out. Each asks for one nvidia.com/gpu.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 16))]
    pub max_replicas: Option<i32>,
    /// Workers start so long before a peak: 10, if left out. That time is paid for, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 120))]
    pub warmup_minutes: Option<i32>,
    /// A search is hard when the CPU is expected to take so long for it: 50, if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 3_600_000))]
    pub hard_query_millis: Option<i32>,
    /// cuda (the default), or cpu to try the pool on nodes that only pretend to have a GPU.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4))]
    #[x_kube(validation = Rule::new("self in ['cuda', 'cpu']").message("write cuda or cpu"))]
    pub backend: Option<String>,
    /// CPU and memory of each worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Where workers run, in place of spec.pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
}

impl GpuPool {
    /// What the metadata group is told.
    ///
    /// # Errors
    /// [`BudgetError`] for what the schema cannot check, such as the name of the zone.
    pub fn policy(&self) -> Result<Policy, BudgetError> {
        Ok(Policy {
            schedule: Schedule::new(&self.schedule, &self.time_zone)?,
            price_per_hour: self.price_per_hour.parse()?,
            daily_cap: self.daily_cap.parse()?,
            monthly_cap: self.monthly_cap.parse()?,
            hard_query_ms: self.hard_query_millis.map_or(HARD_QUERY_MS_DEFAULT, i32::unsigned_abs),
        })
    }

    /// How many workers run at most.
    #[must_use]
    pub fn replicas(&self) -> usize {
        self.max_replicas.map_or(1, i32::unsigned_abs) as usize
    }

    /// How long before a peak they start.
    #[must_use]
    pub fn warmup_ms(&self) -> i64 {
        i64::from(self.warmup_minutes.unwrap_or(10)) * 60_000
    }
}
