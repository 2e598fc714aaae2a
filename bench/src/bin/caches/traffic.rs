//! Generated entries in numbered namespaces, and queries over them.

use crate::cluster::Process;
use anyhow::Result;
use siltstone_loggen::{Config, Generator};
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{CountRequest, LogEntry, QuerySpec, SearchRequest, SettleRequest, WriteRequest};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tonic::Code;
use tonic::transport::Channel;

/// 2026-03-01T00:00:00Z.
const END_MS: i64 = 1_772_323_200_000;

const REQUEST_ENTRIES: u64 = 2_000;
const REQUESTS_AT_ONCE: usize = 48;

/// Namespaces per count request.
const COUNTED_AT_ONCE: u64 = 50;

fn name(namespace: u64) -> String {
    format!("team-{namespace}")
}

/// Writes a day of entries, spread evenly over namespaces and processes, and waits until all are sealed, merged and embedded.
pub(crate) async fn fill(processes: &[Process], entries: u64, namespaces: u64) -> Result<()> {
    let (begun, mut channels) = (Instant::now(), Vec::new());
    for process in processes {
        channels.push(process.connect().await?);
    }
    let run = (entries / namespaces).clamp(1, REQUEST_ENTRIES);
    let mut lines = Generator::new(&Config::day(1, entries, END_MS)).zip(0..).map(|(line, number)| LogEntry {
        namespace: name(number / run % namespaces),
        deployment: line.deployment.to_owned(),
        pod: line.pod,
        container: line.container.to_owned(),
        timestamp_ns: Some(line.timestamp_ms * 1_000_000),
        body: line.body.into(),
        ..LogEntry::default()
    });
    let mut writes = JoinSet::new();
    for (number, channel) in (0..entries.div_ceil(REQUEST_ENTRIES)).zip(channels.iter().cycle()) {
        if writes.len() == REQUESTS_AT_ONCE {
            writes.join_next().await.transpose()?.transpose()?;
        }
        // Each request has its own producer, so that it can be retried however far the others have advanced.
        let (producer, entries) = (format!("bench-{number}"), lines.by_ref().take(REQUEST_ENTRIES as usize).collect());
        writes.spawn(write(channel.clone(), WriteRequest { producer, sequence: 1, entries, flush: true, ..WriteRequest::default() }));
    }
    writes.join_all().await.into_iter().collect::<Result<()>>()?;
    for channel in channels {
        AdminClient::new(channel).settle(SettleRequest {}).await?;
    }
    println!("{entries} entries in {namespaces} namespaces written and indexed in {:.1?}", begun.elapsed());
    Ok(())
}

async fn write(channel: Channel, request: WriteRequest) -> Result<()> {
    loop {
        match IngestClient::new(channel.clone()).write(request.clone()).await {
            Err(status) if matches!(status.code(), Code::Unavailable | Code::ResourceExhausted) => {
                tokio::time::sleep(Duration::from_millis(200)).await
            }
            written => return Ok(written.map(drop)?),
        }
    }
}

/// Requests the top 20 rows and returns the number received.
pub(crate) async fn search(channel: &Channel, namespace: u64, query: &str) -> Result<usize> {
    let spec = Some(QuerySpec { namespaces: vec![name(namespace)], query: query.to_owned(), ..QuerySpec::default() });
    Ok(SearchClient::new(channel.clone()).search(SearchRequest { spec, limit: 20, ..SearchRequest::default() }).await?.into_inner().rows.len())
}

/// Counts the entries in all namespaces.
pub(crate) async fn count(channel: &Channel, namespaces: u64) -> Result<u64> {
    let mut count = 0;
    for first in (0..namespaces).step_by(COUNTED_AT_ONCE as usize) {
        let spec = Some(QuerySpec { namespaces: (first..namespaces.min(first + COUNTED_AT_ONCE)).map(name).collect(), ..QuerySpec::default() });
        count += SearchClient::new(channel.clone()).count(CountRequest { spec }).await?.into_inner().count;
    }
    Ok(count)
}
