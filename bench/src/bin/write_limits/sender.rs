//! An open-loop sender that never retries, and spreads its requests over all indexers.

use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{LogEntry, WriteRequest};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tonic::Code;
use tonic::transport::Channel;

/// The size of every body.
pub(crate) const BODY_BYTES: u64 = 100;

/// The outcome of one request.
pub(crate) struct SentRequest {
    /// Since the start of the run. Acknowledgements come in batches, so their times would blur a rate.
    pub(crate) sent_at: Duration,
    pub(crate) latency: Duration,
    pub(crate) code: Code,
}

pub(crate) async fn run(channels: Vec<Channel>, namespace: String, entries: u64, requests_per_s: f64, length: Duration) -> Vec<SentRequest> {
    let (start, mut requests) = (Instant::now(), JoinSet::new());
    for (number, channel) in (0..(requests_per_s * length.as_secs_f64()) as u64).zip(channels.iter().cycle()) {
        let due = start + Duration::from_secs_f64(number as f64 / requests_per_s);
        sleep_until(due).await;
        let entry = |order: u64| {
            let body = format!("{:.<width$}", format!("order {order} was placed and paid "), width = BODY_BYTES as usize);
            LogEntry { namespace: namespace.clone(), body: body.into_bytes().into(), ..LogEntry::default() }
        };
        let request = WriteRequest { entries: (number * entries..(number + 1) * entries).map(entry).collect(), ..WriteRequest::default() };
        let mut ingest = IngestClient::new(channel.clone());
        requests.spawn(async move {
            let sent_at = start.elapsed();
            let code = ingest.write(request).await.map_or_else(|status| status.code(), |_| Code::Ok);
            SentRequest { sent_at, latency: due.elapsed(), code }
        });
    }
    requests.join_all().await
}
