//! Sends generated logs at a steady rate to all indexers round-robin, without idempotency keys, like collectors behind a Service.

use siltstone_loggen::{Config, Generator};
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{LogEntry, WriteRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tonic::transport::Channel;

/// Maximum number of requests in flight. A rate that needs more is not reached.
const IN_FLIGHT_MAX: usize = 64;

/// The lines to send in a loop. They have no timestamp, so each gets its arrival time.
pub(crate) fn lines() -> Arc<[LogEntry]> {
    let entry = |line: siltstone_loggen::LogEntry| LogEntry {
        namespace: line.namespace.to_owned(),
        deployment: line.deployment.to_owned(),
        pod: line.pod,
        container: line.container.to_owned(),
        body: line.body.into_bytes().into(),
        ..LogEntry::default()
    };
    Generator::new(&Config::day(1, 100_000, 1_767_323_045_000)).map(entry).collect()
}

/// Sends `mb_per_second` of bodies until the result is dropped.
pub(crate) fn start(channels: Vec<Channel>, lines: Arc<[LogEntry]>, mb_per_second: f64) -> JoinSet<()> {
    let request_bytes = (mb_per_second * 1e6 / 20.0).clamp(1.0, 1e6) as usize;
    let mut task = JoinSet::new();
    task.spawn(async move {
        let (mut lines, mut due, mut in_flight) = (lines.iter().cycle(), Instant::now(), JoinSet::new());
        for channel in channels.iter().cycle() {
            let (mut entries, mut bytes) = (Vec::new(), 0);
            while bytes < request_bytes
                && let Some(line) = lines.next()
            {
                bytes += line.body.len();
                entries.push(line.clone());
            }
            sleep_until(due).await;
            due += Duration::from_secs_f64(bytes as f64 / 1e6 / mb_per_second);
            if in_flight.len() >= IN_FLIGHT_MAX {
                in_flight.join_next().await;
            }
            let mut ingest = IngestClient::new(channel.clone());
            // Rejected writes show up as a lower rate in the indexers' metrics.
            in_flight.spawn(async move { drop(ingest.write(WriteRequest { entries, ..WriteRequest::default() }).await) });
        }
    });
    task
}
