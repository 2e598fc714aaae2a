//! What a cluster is told about its costs: prices, pods and teams. The metadata group keeps them as settings.

use crate::{GIB, HOUR_MS, MONTH_HOURS, Micros};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the keys of all these settings begin with.
pub const SETTINGS_PREFIX: &str = "cost/";
/// The setting with [`Prices`] as JSON.
pub const PRICES_KEY: &str = "cost/prices";
/// The setting with a list of [`PodGroup`] as JSON.
pub const PODS_KEY: &str = "cost/pods";
/// Before a namespace's name: the setting with its team.
pub const TEAM_KEY_PREFIX: &str = "cost/team/";

/// The pool whose pods are shared by GPU time, not by processor time.
pub const GPU_POOL: &str = "gpu";
/// The pool whose pods work for everybody: overhead, not idle.
pub const METADATA_POOL: &str = "metadata";

/// A price list.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Prices {
    /// Where the prices come from.
    pub source: String,
    /// When they were read there.
    pub as_of: String,
    /// A requested core.
    pub cpu_core_hour: Micros,
    /// Requested memory.
    pub memory_gib_hour: Micros,
    /// Persistent volumes.
    pub volume_gib_month: Micros,
    /// The object store.
    pub storage_gib_month: Micros,
    /// GET and HEAD requests.
    pub thousand_gets: Micros,
    /// PUT and LIST requests.
    pub thousand_puts: Micros,
}

impl Default for Prices {
    fn default() -> Self {
        Self {
            source: "built-in estimates of on-demand cloud prices".to_owned(),
            as_of: "2026-12-01".to_owned(),
            cpu_core_hour: Micros(32_000),
            memory_gib_hour: Micros(4_000),
            volume_gib_month: Micros(80_000),
            storage_gib_month: Micros(23_000),
            thousand_gets: Micros(400),
            thousand_puts: Micros(5_000),
        }
    }
}

impl Prices {
    /// An hour of one pod of a group, to the nearest millionth.
    #[must_use]
    pub fn pod_hour(&self, pods: &PodGroup) -> Micros {
        let denominator = u128::from(1_000 * GIB * MONTH_HOURS);
        let part = |amount: u64, price: Micros, per: u64| (u128::from(amount) * u128::from(price.0)).saturating_mul(denominator / u128::from(per));
        let requested = part(pods.cpu_millis, self.cpu_core_hour, 1_000)
            .saturating_add(part(pods.memory_bytes, self.memory_gib_hour, GIB))
            .saturating_add(part(pods.volume_bytes, self.volume_gib_month, GIB * MONTH_HOURS));
        pods.node_hour.unwrap_or(Micros::rounded(requested, denominator))
    }

    /// Some processor time of such a pod, with the memory that comes with it, and some GET requests. Rounded up.
    #[must_use]
    pub fn of_query(&self, pods: &PodGroup, cpu_ns: u64, get_requests: u64) -> Micros {
        let capacity_ns = u128::from(pods.cpu_millis.max(1)) * HOUR_MS as u128 * 1_000;
        let cpu_nanos = (u128::from(self.pod_hour(pods).0) * u128::from(cpu_ns)).saturating_mul(1_000).div_ceil(capacity_ns);
        let nanos = cpu_nanos.saturating_add(u128::from(self.thousand_gets.0) * u128::from(get_requests));
        Micros::rounded(nanos.div_ceil(1_000), 1)
    }
}

/// Pods of one pool that request the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PodGroup {
    /// Their pool.
    pub pool: String,
    /// How many there are.
    pub count: u32,
    /// Thousandths of a core, each.
    #[serde(default)]
    pub cpu_millis: u64,
    /// Memory, each.
    #[serde(default)]
    pub memory_bytes: u64,
    /// Persistent volumes, each.
    #[serde(default)]
    pub volume_bytes: u64,
    /// Where each has a node to itself: the node's price, in place of that of its requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_hour: Option<Micros>,
}

/// A change of the settings, or all of them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CostSettings {
    /// What holds from now on.
    pub prices: Option<Prices>,
    /// What runs from now on. Processes of pools that it does not name count themselves.
    pub pods: Option<Vec<PodGroup>>,
    /// Teams by namespace. An empty one is removed.
    pub teams: BTreeMap<String, String>,
}

impl CostSettings {
    /// The keys and values to put; none removes a setting.
    #[must_use]
    pub fn encode(&self) -> Vec<(String, Option<Vec<u8>>)> {
        fn json<T: Serialize>(key: &str, value: Option<&T>) -> Option<(String, Option<Vec<u8>>)> {
            Some((key.to_owned(), Some(serde_json::to_vec(value?).expect("it has only texts and numbers"))))
        }
        let teams = self.teams.iter().map(|(name, team)| (format!("{TEAM_KEY_PREFIX}{name}"), (!team.is_empty()).then(|| team.clone().into_bytes())));
        json(PRICES_KEY, self.prices.as_ref()).into_iter().chain(json(PODS_KEY, self.pods.as_ref())).chain(teams).collect()
    }
}
