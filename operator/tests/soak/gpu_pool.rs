//! Tests one peak of the GPU pool, with the CPU backend on nodes that only advertise a GPU. The worker starts
//! before the peak, hard searches move to it, the cap stops it during the peak (BG-1), and searches move
//! back. No search fails, and all return the same rows.

use super::Soak;
use crate::failure::{Context, Result, ensure};
use crate::users::{READ, WRITE, somebody};
use crate::wait::{LONG, until};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{
    ExplainRequest, LogEntry, QuerySpec, SearchRequest, SearchWay, Vector, VectorQuery, WriteRequest,
};
use std::time::{Duration, Instant};

const NAMESPACE: &str = "vectors";
/// Enough full chunks for an index.
const ROWS: usize = 13_000;
const DIMENSION: usize = 16;
/// The peak begins at the first full minute that is at least this far ahead.
const WARMUP_S: i64 = 30;
/// The seconds of the peak that the cap pays for.
const PAID_S: i64 = 65;

impl Soak<'_> {
    pub(super) async fn gpu_pool(&mut self) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        let gpu = json!({"status": {"capacity": {"nvidia.com/gpu": "1"}}}).to_string();
        for node in nodes.kubectl(&["get", "nodes", "-o", "name"])?.lines() {
            nodes.kubectl(&["patch", node, "--subresource=status", "--type=merge", "-p", &gpu])?;
        }
        let token = somebody(nodes, &nodes.client().await?, "asker", NAMESPACE, &[READ, WRITE]).await?;
        let mut searcher = HardSearchClient::with_indexed_vectors(self.server.connect(&token).await?).await?;
        searcher.until("cpu.").await?;
        let before = quickstart.processes()?;

        // A second costs 1. It is noon in this zone, so the day does not end during the test.
        let now_s = SystemClock.now_ms() / 1_000;
        let minute = (now_s % 3_600 + WARMUP_S) / 60 + 1;
        let (start, cap) =
            (format!("{}:{:02}", 12 + minute / 60, minute % 60), minute * 60 - now_s % 3_600 + PAID_S);
        quickstart.patch(&json!({"gpuPool": {
            "schedule": [format!("{start}-18:00")],
            "timeZone": format!("Etc/GMT{:+}", now_s / 3_600 % 24 - 12),
            "pricePerHour": "3600", "dailyCap": cap.to_string(), "monthlyCap": "100000", "hardQueryMillis": 0,
            "backend": "cpu",
            "resources": {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "1Gi"}},
        }}))?;
        until("a worker is made", LONG, async || Ok(quickstart.pods_of("gpu")?.pop())).await?;
        let made = Instant::now();
        searcher.until(&format!("cpu the GPU pool is off until {start}")).await?;
        searcher.until("gpu.").await?;
        self.reporter.report(&format!(
            "the peak has begun, and hard searches run on the pool: {}",
            quickstart.status("gpuPool")?
        ));

        searcher.until(&format!("cpu budget spent until {start}")).await?;
        until("the worker is gone", LONG, async || Ok(quickstart.pods_of("gpu")?.is_empty().then_some(())))
            .await?;
        let lived_s = made.elapsed().as_secs();
        ensure!(lived_s <= cap.unsigned_abs(), "the worker lived {lived_s} s, and the cap pays for {cap} s");
        until("the status tells of the cap", LONG, async || {
            Ok(quickstart.status("gpuPool")?.starts_with("budget spent").then_some(()))
        })
        .await?;

        quickstart.patch(&json!({"gpuPool": null}))?;
        searcher.until("cpu.").await?;
        ensure!(before == quickstart.processes()?, "other pods were restarted for the pool");
        let HardSearchClient { searches, on_gpu, .. } = searcher;
        self.reporter.report(&format!(
            "the cap ended the worker after {lived_s} of {cap} s; {searches} equal answers, {on_gpu} of \
             them by the pool"
        ));
        Ok(())
    }
}

/// Repeats one hard search.
struct HardSearchClient {
    client: Client,
    spec: QuerySpec,
    /// The bodies and distances of the first result.
    first: Option<Vec<(Vec<u8>, Option<f32>)>>,
    searches: usize,
    on_gpu: usize,
}

impl HardSearchClient {
    async fn with_indexed_vectors(client: Client) -> Result<Self> {
        let mut rng = StdRng::seed_from_u64(1);
        let mut values = || (0..DIMENSION).map(|_| rng.random_range(-1.0..1.0)).collect::<Vec<f32>>();
        let entry = |row: usize| {
            let vectors = vec![Vector { field: "text".to_owned(), values: values() }];
            LogEntry {
                namespace: NAMESPACE.to_owned(),
                body: format!("row {row}").into(),
                vectors,
                ..LogEntry::default()
            }
        };
        let written = client
            .ingest()
            .write(WriteRequest { entries: (0..ROWS).map(entry).collect(), ..WriteRequest::default() })
            .await?
            .into_inner();
        let vector = VectorQuery { values: values(), ..VectorQuery::default() };
        let (namespaces, min_commit) = (vec![NAMESPACE.to_owned()], written.commit_token);
        let mut spec = QuerySpec {
            namespaces,
            query: "*".to_owned(),
            min_commit,
            vector: Some(vector.clone()),
            ..QuerySpec::default()
        };
        until("the vectors have an index", LONG, async || {
            let plan = client
                .search()
                .explain(ExplainRequest { spec: Some(spec.clone()), analyze: false })
                .await?
                .into_inner()
                .plan;
            Ok(plan.contains("bytes per vector").then_some(()))
        })
        .await?;
        spec.vector = Some(VectorQuery { way: SearchWay::Exact.into(), ..vector });
        Ok(Self { client, spec, first: None, searches: 0, on_gpu: 0 })
    }

    /// Repeats the search until a response reports the expected location and reason. Failures are not
    /// retried.
    async fn until(&mut self, expected: &str) -> Result<()> {
        let begun = Instant::now();
        loop {
            let request =
                SearchRequest { spec: Some(self.spec.clone()), limit: 10, ..SearchRequest::default() };
            let response = self.client.search().search(request).await?.into_inner();
            let info = response.info.context("an answer has no info")?;
            self.searches += 1;
            self.on_gpu += usize::from(info.ran_on == "gpu");
            let report = format!("{}.", [vec![info.ran_on], info.degraded].concat().join(" "));
            let found: Vec<_> = response.rows.iter().map(|row| (row.body.to_vec(), row.distance)).collect();
            ensure!(
                found.len() == 10 && *self.first.get_or_insert_with(|| found.clone()) == found,
                "an answer has other rows: {report}"
            );
            if report.starts_with(expected) {
                return Ok(());
            }
            ensure!(begun.elapsed() < LONG, "waited for {expected:?}, and answers say {report:?}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}
