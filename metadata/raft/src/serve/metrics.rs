//! A member's counters for Prometheus.

use crate::serve::metrics_publish::publish_families;
use crate::{GroupStatus, MetadataNode, PROPOSAL_BUCKETS_MS, Role};
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_publish::PublishInsight;
use siltstone_metrics::{Families, MetricFamily};
use siltstone_wal::LATENCY_BUCKETS_MS;

/// What the names of all metrics begin with.
pub(crate) const PREFIX: &str = "siltstone_metadata";

/// A member's counters, with those of its publisher where it has one.
pub async fn member_metrics(node: &MetadataNode, publishing: Option<&PublishInsight>) -> Vec<MetricFamily> {
    let mut families = own_families(node, &node.status().await).into_vec();
    if let Some(publishing) = publishing {
        families.extend(publish_families(&publishing.state(), node.refusal().is_some()).into_vec());
    }
    families
}

fn own_families(node: &MetadataNode, status: &GroupStatus) -> Families {
    let mut families = Families::new(PREFIX);
    let (wal, own) = (node.wal_metrics().snapshot(), node.metrics().snapshot());
    let version = node.manifest().version.0;
    let (leases_live, leases_expired) = node.leases();
    let gauges: [(&str, &str, u64); 11] = [
        ("is_leader", "Whether this member leads the group.", u64::from(status.role == Role::Leader)),
        ("is_ready", "Whether this member has a leader and has applied what it knows.", u64::from(status.not_ready.is_none())),
        ("term", "The newest term that this member knows.", status.term),
        ("log_last_index", "The end of this member's log.", status.last_index.unwrap_or(0)),
        ("applied_index", "The last place of the log that this member has applied.", version),
        (
            "apply_lag_entries",
            "Entries of this member's log that it has not applied.",
            status.last_index.unwrap_or(0).saturating_sub(status.applied_index.unwrap_or(0)),
        ),
        ("snapshot_index", "The last place that this member's newest snapshot covers.", status.snapshot_index.unwrap_or(0)),
        ("leases_live", "Leases of writers and jobs that run at this member; none unless it leads.", leases_live),
        ("voters", "Members with a vote.", status.members.iter().filter(|member| member.is_voter).count() as u64),
        ("proposals_in_flight", "Proposals at this member that wait for their outcome.", own.in_flight),
        ("watchers", "Indexers and others that follow this member now.", own.watchers),
    ];
    for (name, help, value) in gauges {
        families.gauge(name, help, value as f64);
    }
    families.gauge("disk_stall_seconds", "How long the disk's operation in flight has taken.", status.stall.as_secs_f64());
    let counters: [(&str, &str, u64); 13] = [
        ("proposals_unavailable_total", "Proposals that were not taken in.", own.unavailable),
        ("proposals_unknown_total", "Proposals of which the outcome is unknown.", own.unknown),
        ("leader_changes_total", "How often this member saw another leader than before.", own.leader_changes),
        ("candidacies_total", "How often this member stood for election.", own.candidacies),
        ("leader_silences_total", "How often this member fell silent as a leader, for its disk or for want of a quorum.", own.silences),
        (
            "states_encoded_total",
            "How often the whole state was encoded for those who follow this member: once for all that need it.",
            own.states_encoded,
        ),
        ("leases_expired_total", "Epochs of writers and jobs that this member fenced, as nobody renewed their leases.", leases_expired),
        ("wal_batches_total", "Writes of the log, each followed by one sync.", wal.batches),
        ("wal_operations_total", "Operations that those writes carried.", wal.operations),
        ("wal_written_bytes_total", "Bytes of records written to the log.", wal.written_bytes),
        ("wal_segments_created_total", "Segments of the log that were begun.", wal.segments_created),
        ("wal_segments_removed_total", "Segments of the log that were removed after a purge.", wal.segments_removed),
        ("wal_slow_syncs_total", "Syncs of the log that took longer than 100 ms: the first rung of the stall ladder.", wal.syncs_longer_than_ms(100)),
    ];
    for (name, help, value) in counters {
        families.counter(name, help, value as f64);
    }
    families.histogram("wal_sync_seconds", "How long syncs of the log took.", &LATENCY_BUCKETS_MS, &wal.sync_buckets, wal.sync_micros);
    let (buckets, micros) = (&own.latency_buckets, own.latency_micros);
    families.histogram("proposal_seconds", "From a proposal at this member until it was applied.", &PROPOSAL_BUCKETS_MS, buckets, micros);
    families
}
