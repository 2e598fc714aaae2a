//! Allocates the costs of one hour. Each charge (one resource of one pool) is summed exactly, rounded once,
//! and then split.

use crate::record::{ByIndex, Record};
use crate::{
    Amount, GIB, GPU_POOL, HOUR_MS, Kind, METADATA_POOL, MONTH_HOURS, Micros, PodGroup, Prices, Resource,
    RowKey,
};
use siltstone_core::SharedSort;
use std::collections::BTreeMap;

/// The pool under which stored bytes are reported.
const STORE_POOL: &str = "object-store";

#[derive(Default)]
struct Charge<'a> {
    /// Pod-milliseconds, byte-milliseconds or requests.
    quantity: u128,
    /// The quantity, multiplied by the price in effect at the time.
    priced: u128,
    /// For pods: the total time that they could have been busy.
    capacity_ns: u128,
    shares: BTreeMap<(&'a str, Kind), Share>,
    /// The parts of each share's `used` that belong to named indexes.
    indexes: BTreeMap<(&'a str, Kind), BTreeMap<&'a str, u128>>,
}

#[derive(Clone, Copy, Default)]
struct Share {
    /// The share of the cost.
    weight: u128,
    /// The share of the quantity. Not proportional to `weight` if a price changed within the hour.
    used: u128,
}

#[derive(Default)]
struct Charges<'a>(BTreeMap<(&'a str, Resource), Charge<'a>>);

fn grow(sum: &mut u128, more: u128) {
    *sum = sum.saturating_add(more);
}

/// Returns an hour's rows from the records of all processes, and the milliseconds of that hour for which
/// cluster usage was recorded.
pub(crate) fn allocate(hour_ms: i64, records: &mut [Record]) -> (Vec<(RowKey, Amount)>, u64) {
    records.shared_sort_by_key(|record| (record.start_ms, record.end_ms));
    let (mut charges, mut recorded_until_ms, mut recorded_ms) = (Charges::default(), hour_ms, 0);
    for Record { start_ms, end_ms, prices, pool, own_pod, work, index_busy_ns, cluster } in &*records {
        let span_ms = end_ms.abs_diff(*start_ms);
        own_pod.iter().for_each(|pod| charges.add_pods(pod, prices, span_ms));
        for (namespace, kinds) in work {
            for (kind, used) in kinds {
                let payer = (namespace.as_str(), *kind);
                charges.add_busy(pool, payer, used.busy_ns);
                charges.of(pool, Resource::GetRequests).add(payer, used.gets.into(), prices.thousand_gets);
                charges.of(pool, Resource::PutRequests).add(payer, used.puts.into(), prices.thousand_puts);
            }
        }
        charges.of(pool, Resource::Pods).attribute(Kind::Ingest, index_busy_ns, |busy_ns| busy_ns);
        let from_ms = recorded_until_ms.max(*start_ms);
        if let Some(cluster) = cluster.as_ref().filter(|_| from_ms < *end_ms) {
            let new_ms = end_ms.abs_diff(from_ms);
            (recorded_until_ms, recorded_ms) = (*end_ms, recorded_ms + new_ms);
            cluster.pods.iter().for_each(|pods| charges.add_pods(pods, prices, new_ms));
            let prorate = |byte_ms: u128| byte_ms.saturating_mul(new_ms.into()) / u128::from(span_ms);
            charges.of(STORE_POOL, Resource::StoredBytes).attribute(
                Kind::Storage,
                &cluster.index_byte_ms,
                prorate,
            );
            for (namespace, byte_ms) in &cluster.stored_byte_ms {
                let byte_ms = prorate(*byte_ms);
                charges.of(STORE_POOL, Resource::StoredBytes).add(
                    (namespace, Kind::Storage),
                    byte_ms,
                    prices.storage_gib_month,
                );
            }
        }
    }
    let charges = charges.0.into_iter().filter(|(_, charge)| charge.quantity > 0);
    (
        charges.flat_map(|((pool, resource), charge)| charge.rows(hour_ms, pool, resource)).collect(),
        recorded_ms,
    )
}

impl<'a> Charges<'a> {
    fn of(&mut self, pool: &'a str, resource: Resource) -> &mut Charge<'a> {
        self.0.entry((pool, resource)).or_default()
    }

    fn add_pods(&mut self, pods: &'a PodGroup, prices: &Prices, span_ms: u64) {
        let (charge, pod_ms) =
            (self.of(&pods.pool, Resource::Pods), u128::from(pods.count) * u128::from(span_ms));
        let millis = if pods.pool == GPU_POOL { 1_000 } else { pods.cpu_millis };
        grow(&mut charge.quantity, pod_ms);
        grow(&mut charge.priced, pod_ms.saturating_mul(prices.pod_hour(pods).0.into()));
        grow(&mut charge.capacity_ns, pod_ms.saturating_mul(u128::from(millis) * 1_000));
    }

    fn add_busy(&mut self, pool: &'a str, payer: (&'a str, Kind), busy_ns: u64) {
        match payer {
            // GPU time is recorded by the indexer that sent the query.
            (_, Kind::Gpu) => self.of(GPU_POOL, Resource::Pods).share(payer, busy_ns.into(), busy_ns.into()),
            // A worker's CPU is included in the price of its GPU.
            _ if pool == GPU_POOL => {}
            _ => self.of(pool, Resource::Pods).share(payer, busy_ns.into(), busy_ns.into()),
        }
    }
}

impl<'a> Charge<'a> {
    fn add(&mut self, payer: (&'a str, Kind), quantity: u128, price: Micros) {
        let priced = quantity.saturating_mul(price.0.into());
        grow(&mut self.quantity, quantity);
        grow(&mut self.priced, priced);
        self.share(payer, priced, quantity);
    }

    fn share(&mut self, payer: (&'a str, Kind), weight: u128, used: u128) {
        if used > 0 {
            let share = self.shares.entry(payer).or_default();
            grow(&mut share.weight, weight);
            grow(&mut share.used, used);
        }
    }

    fn attribute(&mut self, kind: Kind, by_index: &'a ByIndex, scale: impl Fn(u128) -> u128) {
        for (namespace, indexes) in by_index {
            let parts = self.indexes.entry((namespace, kind)).or_default();
            indexes.iter().for_each(|(index, used)| grow(parts.entry(index).or_default(), scale(*used)));
        }
    }

    fn used(&self) -> u128 {
        self.shares.values().fold(0, |sum, share| sum.saturating_add(share.used))
    }

    fn rows(mut self, hour_ms: i64, pool: &str, resource: Resource) -> Vec<(RowKey, Amount)> {
        if resource == Resource::Pods {
            // Pods that request no CPU and do nothing also count as idle.
            let unused_ns = self.capacity_ns.max(1).saturating_sub(self.used());
            self.share(
                ("", if pool == METADATA_POOL { Kind::Overhead } else { Kind::Idle }),
                unused_ns,
                unused_ns,
            );
        }
        // The quantity in one reported unit, and the number of units that the price covers.
        let (unit, units_priced) = match resource {
            Resource::Pods => (HOUR_MS as u128, 1),
            Resource::StoredBytes => (HOUR_MS as u128 * u128::from(GIB), u128::from(MONTH_HOURS)),
            Resource::GetRequests | Resource::PutRequests => (1, 1_000),
        };
        let weights: Vec<u128> = self.shares.values().map(|share| share.weight).collect();
        let costs = Micros::rounded(self.priced, unit * units_priced).split(&weights);
        let units_per_used = self.quantity as f64 / self.used() as f64 / unit as f64;
        let mut rows = Vec::new();
        for (((namespace, kind), share), cost) in self.shares.into_iter().zip(costs) {
            // The share is split after it is rounded, so that the breakdown does not change the cost of any
            // namespace.
            let (mut rest, mut parts) = (share.used, Vec::new());
            for (index, used) in self.indexes.remove(&(namespace, kind)).unwrap_or_default() {
                parts.push((index, used.min(rest)));
                rest = rest.saturating_sub(used);
            }
            parts.push(("", rest));
            parts.retain(|(_, used)| *used > 0);
            let costs = cost.split(&parts.iter().map(|(_, used)| *used).collect::<Vec<_>>());
            rows.extend(parts.into_iter().zip(costs).map(|((index, used), cost)| {
                let key = RowKey {
                    hour_ms,
                    pool: pool.to_owned(),
                    namespace: namespace.to_owned(),
                    kind,
                    resource,
                    index: index.to_owned(),
                };
                (key, Amount { cost, quantity: used as f64 * units_per_used })
            }));
        }
        rows
    }
}
