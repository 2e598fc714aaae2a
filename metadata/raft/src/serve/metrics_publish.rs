//! The publisher's counters for Prometheus.

use crate::serve::metrics::PREFIX;
use siltstone_metadata_publish::PublishState;
use siltstone_metrics::Families;

/// Counters of a member that publishes to an object store when it leads. `is_refusing` says that its group takes in no more proposals, whoever of its
/// members found out why.
pub(crate) fn publish_families(state: &PublishState, is_refusing: bool) -> Families {
    let mut families = Families::new(PREFIX);
    let newest = state.newest.map_or(0, |root| root.version.0);
    families.gauge("published_index", "The place of the log that the newest root covers which this member published.", newest as f64);
    let help = "Whether the object store is another group's or another life's, so that proposals are refused.";
    families.gauge("is_superseded", help, f64::from(u8::from(is_refusing)));
    let counters: [(&str, &str, u64); 6] = [
        ("publish_roots_total", "Roots of the manifest that were published.", state.roots),
        ("publish_shards_total", "Shards of the manifest that were put, since they had changed.", state.shards),
        ("publish_put_bytes_total", "Bytes of roots and shards that were put.", state.put_bytes),
        ("publish_failures_total", "Rounds of the publisher that failed.", state.failures),
        ("publish_roots_deleted_total", "Roots that were deleted, as newer ones had taken their place.", state.roots_deleted),
        ("publish_shards_deleted_total", "Shards that were deleted, as no root names them any more.", state.shards_deleted),
    ];
    for (name, help, value) in counters {
        families.counter(name, help, value as f64);
    }
    families.counter("publish_seconds_total", "How long publishing took, in all.", state.spent.as_secs_f64());
    families
}
