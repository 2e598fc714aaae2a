//! `spec.gpuPool` of a `SearchCluster`.

use super::{PodTemplate, Pods, Resources};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use siltstone_cost::budget::{BudgetError, HARD_QUERY_MS_DEFAULT, Policy, Schedule};

/// A positive decimal number.
const AMOUNT_RULE: &str = "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')";
const AMOUNT_HELP: &str = "must be a positive amount in quotes, such as '4.10'";

/// GPU workers that run expensive vector searches during peak hours, within a budget.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct GpuPool {
    /// Peak hours during which workers run, such as "Mon-Fri 09:00-18:00" or "Sat,Sun 22:00-02:00". Hours
    /// without days apply to every day.
    #[schemars(length(min = 1, max = 14), inner(length(max = 40)))]
    #[x_kube(validation = Rule::new("self.all(peak, peak.matches('^((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[-, ])*[0-2]?[0-9]:[0-5][0-9]-[0-2]?[0-9]:[0-5][0-9]$'))")
        .message("each entry must be days and hours, such as Mon-Fri 09:00-18:00"))]
    pub schedule: Vec<String>,
    /// IANA time zone for peak hours and for the boundaries of days and months, such as Europe/Berlin.
    #[schemars(length(min = 1, max = 64))]
    pub time_zone: String,
    /// Total hourly price of one worker, as a string such as "4.10".
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub price_per_hour: String,
    /// Maximum spending per calendar day, as a string in the same currency as pricePerHour.
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub daily_cap: String,
    /// Maximum spending per calendar month, as a string in the same currency as pricePerHour.
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new(AMOUNT_RULE).message(AMOUNT_HELP))]
    pub monthly_cap: String,
    /// Number of workers during peak hours, as far as the caps allow. Each worker requests one
    /// nvidia.com/gpu. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 16))]
    pub max_replicas: Option<i32>,
    /// Minutes before a peak at which workers start and load indexes. This time counts against the caps.
    /// Default: 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 120))]
    pub warmup_minutes: Option<i32>,
    /// CPU time in milliseconds from which a vector search is hard, and runs on the pool if that is cheaper.
    /// With 0, every search that the pool can run does. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 3_600_000))]
    pub hard_query_millis: Option<i32>,
    /// Compute backend: cuda, or cpu to try the pool on nodes that advertise a GPU without having one.
    /// Default: cuda.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4))]
    #[x_kube(validation = Rule::new("self in ['cuda', 'cpu']").message("must be cuda or cpu"))]
    pub backend: Option<String>,
    /// Compute resources of each worker. Default: requests of 1 CPU and 4Gi of memory, and a memory limit of
    /// 14Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Scheduling and image pull settings for workers. If set, replaces spec.pods, except that
    /// imagePullSecrets are inherited. Default: spec.pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Pods>,
    /// Additions to the pods of workers, on top of spec.podTemplate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
}

impl GpuPool {
    /// Returns the policy to store in the metadata group.
    ///
    /// # Errors
    /// [`BudgetError`] for values that the schema cannot validate, such as the time zone name.
    pub fn policy(&self) -> Result<Policy, BudgetError> {
        Ok(Policy {
            schedule: Schedule::new(&self.schedule, &self.time_zone)?,
            price_per_hour: self.price_per_hour.parse()?,
            daily_cap: self.daily_cap.parse()?,
            monthly_cap: self.monthly_cap.parse()?,
            hard_query_ms: self.hard_query_millis.map_or(HARD_QUERY_MS_DEFAULT, i32::unsigned_abs),
        })
    }

    /// Returns the maximum number of workers.
    #[must_use]
    pub fn replicas(&self) -> usize {
        self.max_replicas.map_or(1, i32::unsigned_abs) as usize
    }

    /// Returns how long before a peak the workers start.
    #[must_use]
    pub fn warmup_ms(&self) -> i64 {
        i64::from(self.warmup_minutes.unwrap_or(10)) * 60_000
    }
}
