//! The workloads that run next to the streams in a long test: updates, deletes and log shards.

use super::checks::Violation;
use super::records::{IDS, Records};
use super::shard_objects::ShardObjects;
use super::shards::{self, Shards};
use super::{Load, Violations};
use crate::connection::{Connection, Server};
use crate::failure::{Context, Result, ensure};
use crate::nodes::Nodes;
use crate::users::{ADMINISTER, DELETE, READ, WRITE, somebody};
use crate::wait::{LONG, until};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

/// Deletes are limited per namespace, so several take turns.
const RECORD_NAMESPACES: u32 = 4;

const RECORDS_PAUSE: Duration = Duration::from_secs(4);
const SHARDS_PAUSE: Duration = Duration::from_secs(15);

/// A step holds its lock until its change is acknowledged, so the model is exact for the next holder.
pub(super) struct Workloads {
    records: Vec<Arc<Mutex<Records>>>,
    shards: Arc<Mutex<Shards>>,
    violations: Violations,
}

/// Ignores a failed call, which the next step repeats.
fn note(violations: &Violations, namespace: &str, outcome: Result<Violation>) {
    violations.lock().extend(outcome.ok().flatten().map(|violation| format!("{namespace}: {violation}")));
}

impl Workloads {
    pub(super) async fn start(
        nodes: &Nodes,
        server: &Arc<Server>,
        load: &Load,
        violations: &Violations,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self> {
        let client = nodes.client().await?;
        let connect = async |namespace: &str| {
            somebody(nodes, &client, "oracle", namespace, &[READ, WRITE, ADMINISTER, DELETE])
                .await
                .map(|token| Connection::new(server, token))
        };
        let mut all_records = Vec::new();
        for number in 1..=RECORD_NAMESPACES {
            let namespace = format!("oracle-records-{number}");
            let first_delete = Duration::from_secs(30) * number;
            let records = Arc::new(Mutex::new(Records::new(
                namespace.clone(),
                connect(&namespace).await?,
                first_delete,
            )));
            all_records.push(records.clone());
            let (violations, mut random) =
                (violations.clone(), StdRng::seed_from_u64(load.seed + u64::from(number)));
            tasks.spawn(async move {
                loop {
                    let outcome = records.lock().await.step(&mut random).await;
                    note(&violations, &namespace, outcome);
                    tokio::time::sleep(RECORDS_PAUSE).await;
                }
            });
        }
        let objects = ShardObjects::upload(nodes, &load.lines)?;
        let shards = Arc::new(Mutex::new(Shards::new(connect(shards::NAMESPACE).await?, objects)));
        let workloads = Self { records: all_records, shards: shards.clone(), violations: violations.clone() };
        let (violations, mut random) = (violations.clone(), StdRng::seed_from_u64(load.seed));
        tasks.spawn(async move {
            loop {
                let outcome = shards.lock().await.step(&mut random).await;
                note(&violations, shards::NAMESPACE, outcome);
                tokio::time::sleep(SHARDS_PAUSE).await;
            }
        });
        Ok(workloads)
    }

    /// Checks every record and downloads a shard. Fails if a workload is stuck, or has done nothing. Returns
    /// the totals.
    pub(super) async fn verify(&self) -> Result<String> {
        let (mut replaced, mut deleted) = (0, 0);
        for records in &self.records {
            let records = tokio::time::timeout(LONG, records.lock())
                .await
                .context("an update or a delete is never acknowledged")?;
            let violation =
                until("all records are read", LONG, async || records.check(&(0..IDS)).await.map(Some))
                    .await?;
            note(&self.violations, &records.namespace, Ok(violation));
            (replaced, deleted) = (replaced + records.replaced, deleted + records.deleted);
        }
        let mut shards = tokio::time::timeout(LONG, self.shards.lock())
            .await
            .context("an import of shards is never acknowledged")?;
        let violation =
            until("a shard is downloaded", LONG, async || shards.download().await.map(Some)).await?;
        note(&self.violations, shards::NAMESPACE, Ok(violation));
        let (count, searches, downloads) = (shards.len(), shards.searches, shards.downloads);
        let totals = format!(
            "{replaced} entries replaced, {deleted} deleted; {count} shards, {searches} vector searches, \
             {downloads} downloads"
        );
        ensure!(replaced > 0 && deleted > 0 && searches > 0, "a workload has done nothing: {totals}");
        Ok(totals)
    }
}
