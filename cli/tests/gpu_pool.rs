//! A day of the GPU pool, with real processes and the CPU backend: a peak starts, expensive searches move to
//! the workers, workers crash and drain, the budget cap is reached (BG-1), and searches move back. No search
//! fails, and all results match brute force.

use crate::support::indexers::Indexers;
use crate::support::vectors::{Dataset, nearest, number_of, numbers, spec};
use crate::support::{Signal, WAIT_TIMEOUT, cli_with, siltstone, text, wait_until};
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{AnswerInfo, ExplainRequest, QuerySpec, SearchWay};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const DIMENSION: usize = 256;
/// Enough rows that the cost model estimates over a millisecond for an exact search, but so few that an
/// approximate one scans them all.
const INDEXED: usize = 7_000;
const LIVE: usize = 300;
/// Later rows repeat these vectors, so that there are ties.
const DISTINCT: usize = 5_000;
const K: usize = 10;
pub(crate) const CPU_WORKER: [&str; 4] = ["--roles", "gpu", "--gpu-backend", "cpu"];
const ALL_DAY: &str = "00:00-24:00";
/// A price at which one millisecond costs 1.
const PRICE: &str = "3600000";
const MILLION: u64 = 1_000_000;
const CAP: u64 = 100_000;

/// A search, with the rows and distances that the CPU returned before the pool existed.
struct Question {
    spec: QuerySpec,
    found: Vec<(usize, f32)>,
}

fn entry(row: usize) -> (Value, Vec<f32>) {
    let entry = json!({"timestamp_ms": 1_700_000_000_000_u64, "namespace": "shop", "row": row,
        "shard_uri": format!("s3://logs/{row}")});
    (entry, numbers((row % DISTINCT) as u64 + 1).take(DIMENSION).collect())
}

/// Runs `siltstone metadata gpu-pool`.
pub(crate) fn gpu_pool(indexers: &Indexers, args: &[&str]) -> String {
    let output = siltstone(&["metadata", "gpu-pool"])
        .args(args)
        .args(["--group", &indexers.group.addresses()])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout)
}

/// Builds the mock driver in a directory, and starts a CUDA worker that loads it.
pub(crate) fn add_cuda_worker(indexers: &mut Indexers, directory: &Path) -> usize {
    let build = concat!(env!("CARGO_MANIFEST_DIR"), "/../indexer/vector/cuda/build");
    let driver = directory.join("libcuda.so.1");
    assert!(Command::new(build).arg("--check").arg("--emulator").arg(driver).status().unwrap().success());
    indexers.add_with(&["--roles", "gpu"], &[("LD_LIBRARY_PATH", directory.to_str().unwrap())])
}

/// Two indexers that hold a data set, and the workers of their GPU pool.
struct GpuCluster {
    indexers: Indexers,
    dataset: Dataset,
    /// A time zone in which it is noon, so that the day does not end during the test.
    zone: String,
}

impl GpuCluster {
    async fn start() -> Self {
        let indexers = Indexers::start(2, &[]);
        let dataset = Dataset::load(&indexers[0], INDEXED, LIVE, entry).await;
        let all = (INDEXED + LIVE).to_string();
        wait_until("the other indexer has all rows", || {
            indexers[1].ok(&["count", "-n", "shop", "*", "--output", "raw"]).trim() == all
        });
        let zone = format!("Etc/GMT{:+}", SystemClock.now_ms() / 3_600_000 % 24 - 12);
        Self { indexers, dataset, zone }
    }

    fn set(&self, peak: &str, daily_cap: u64, hard_ms: u32) {
        let zone = &self.zone;
        let caps = format!("--daily-cap {daily_cap} --monthly-cap 999999");
        let line = format!(
            "set --peak {peak} --time-zone {zone} --price-per-hour {PRICE} {caps} --hard-query-ms {hard_ms}"
        );
        gpu_pool(&self.indexers, &line.split(' ').collect::<Vec<_>>());
    }

    /// Returns the budget that queries have settled and reserved today.
    fn ledger(&self) -> [u64; 2] {
        let shown = gpu_pool(&self.indexers, &["show", "--json"]);
        let mut rows = shown.lines().map(|line| line.parse::<Value>().unwrap());
        let row = rows.find(|row| row["account"] == "queries" && row["period"] == "day").unwrap();
        ["settled", "reserved"].map(|field| row[field].as_u64().unwrap())
    }

    async fn search(&self, indexer: usize, spec: &QuerySpec) -> (Vec<(usize, f32)>, AnswerInfo) {
        let response =
            nearest(&mut self.indexers[indexer].search().await, spec.clone(), K as u32).await.unwrap();
        (
            response.rows.iter().map(|row| (number_of(row), row.distance.unwrap())).collect(),
            response.info.unwrap(),
        )
    }

    async fn question(&self, first_row: usize, way: SearchWay) -> Question {
        let query: Vec<f32> = numbers(1_000_000 + first_row as u64).take(DIMENSION).collect();
        let spec = spec(
            &["shop"],
            &if first_row == 0 { "*".to_owned() } else { format!("row>={first_row}") },
            &query,
            way,
        );
        let (found, info) = self.search(0, &spec).await;
        assert_eq!((info.ran_on.as_str(), info.degraded.len()), ("cpu", 0));
        let truth = self.dataset.truth("cosine", &query, |row| row >= first_row);
        assert_eq!(
            found.iter().map(|found| found.0 % DISTINCT).collect::<Vec<_>>(),
            truth[..K].iter().map(|truth| truth.1 % DISTINCT).collect::<Vec<_>>()
        );
        Question { spec, found }
    }

    /// Queries both indexers until each reports the expected placement: a prefix of `cpu REASON`, or `gpu.`
    /// without a reason.
    async fn until(&self, question: &Question, expected: &str) {
        for indexer in 0..2 {
            let begun = Instant::now();
            loop {
                let (found, info) = self.search(indexer, &question.spec).await;
                let report = format!("{}.", [vec![info.ran_on], info.degraded].concat().join(" "));
                assert_eq!(found, question.found, "{report}");
                if report.starts_with(expected) {
                    break;
                }
                assert!(begun.elapsed() < 2 * WAIT_TIMEOUT, "waited for {expected:?}, got {report:?}");
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
    }
}

#[tokio::test]
async fn cuda_worker_with_mock_driver_returns_the_results_of_the_cpu() {
    let drivers = tempfile::tempdir().unwrap();
    let mut cluster = GpuCluster::start().await;
    let mut questions = Vec::new();
    for first_row in [0, 1, 3_333, 6_900] {
        questions.push(cluster.question(first_row, SearchWay::Exact).await);
    }
    cluster.set(ALL_DAY, CAP, 0);
    add_cuda_worker(&mut cluster.indexers, drivers.path());
    for question in &questions {
        cluster.until(question, "gpu.").await;
    }
}

#[tokio::test]
async fn expensive_searches_use_pool_at_peak_until_cap() {
    let mut cluster = GpuCluster::start().await;
    let hard = cluster.question(0, SearchWay::Exact).await;
    let easy = cluster.question(6_990, SearchWay::Exact).await;
    let planned = cluster.question(0, SearchWay::default()).await;
    let filtered = cluster.question(3_333, SearchWay::default()).await;

    cluster.set("18:00-20:00", CAP, 1);
    let first = cluster.indexers.add(&CPU_WORKER);
    cluster.until(&hard, "cpu the GPU pool is off until 18:00").await;
    let explained = cluster.indexers[0]
        .search()
        .await
        .explain(ExplainRequest { analyze: false, spec: Some(hard.spec.clone()) })
        .await
        .unwrap()
        .into_inner()
        .plan;
    assert!(
        explained.contains("hard: at peak hours they run on the GPU pool, for 1.00896 at most"),
        "{explained}"
    );
    assert_eq!(cluster.ledger(), [0, 0]);

    cluster.set(ALL_DAY, CAP, 1);
    cluster.until(&hard, "gpu.").await;
    cluster.until(&easy, "cpu.").await;
    cluster.set(ALL_DAY, CAP, 0);
    tokio::join!(
        cluster.until(&hard, "gpu."),
        cluster.until(&easy, "gpu."),
        cluster.until(&planned, "gpu."),
        cluster.until(&filtered, "gpu.")
    );

    cluster.indexers.kill(first);
    cluster.until(&hard, "cpu no worker of the GPU pool is up.").await;

    // Budget blocks are returned when there is no worker. A block lost in an election is never returned, so
    // the wait is bounded.
    let begun = Instant::now();
    wait_until("blocks come back", || cluster.ledger()[1] == 0 || begun.elapsed() > WAIT_TIMEOUT / 2);
    let cap = cluster.ledger().iter().sum::<u64>() / MILLION + 40;
    cluster.set(ALL_DAY, cap, 0);
    let second = cluster.indexers.add(&CPU_WORKER);
    cluster.until(&hard, "gpu.").await;
    cluster.until(&planned, "cpu budget spent until 00:00").await;

    cluster.indexers.signal(second, Signal::TERM);
    cluster.until(&hard, "cpu").await;
    let charged = (0..2)
        .map(|indexer| cluster.indexers.metric(indexer, "gpu_charged_seconds_total") * 1e9)
        .sum::<f64>()
        .round() as u64;
    let booked = cluster.ledger().iter().sum::<u64>();
    assert!(
        0 < charged && charged <= booked && booked <= cap * MILLION,
        "BG-1: {charged} charged, {booked} booked, the cap is {cap}"
    );

    assert_eq!(gpu_pool(&cluster.indexers, &["off"]), "no GPU pool is configured\n");
    cluster.until(&hard, "cpu.").await;
}

#[test]
fn worker_exits_if_its_block_has_expired() {
    let dir = tempfile::tempdir().unwrap();
    let (data, store) = (dir.path().join("data"), dir.path().join("store"));
    let paths = ["--data", data.to_str().unwrap(), "--store", store.to_str().unwrap()];
    let output = cli_with(
        &[
            &["indexer", "--group", "127.0.0.1:1", "--listen", "127.0.0.1:0", "--exit-at-ms", "1"],
            &paths[..],
            &CPU_WORKER,
        ]
        .concat(),
        None,
        None,
    );
    assert!(output.status.success() && !data.exists(), "{}", text(&output.stderr));
}
