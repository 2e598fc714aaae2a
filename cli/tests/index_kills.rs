//! Kills processes while they build vector indexes: during clustering, during the upload, between
//! upload and commit, and during ingestion. No data is lost, every row stays searchable, and the index is
//! eventually completed. `SILTSTONE_INDEX_LIVES` sets the number of kills; `cargo xtask soak index-kills` is
//! the long run.

use crate::support::vectors::{distance, nearest, number_of, numbers, spec, status_of, write_import};
use crate::support::{Server, cli_with, settle};
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::{CountRequest, SearchWay, StatusRequest};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::File;
use std::io::Read;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tonic::Code;

const DIMENSION: usize = 12;
const ROWS: usize = 10_000;
const K: usize = 10;
/// Recall is a mean, and the indexes depend on the timing of the kills, so a few queries can fall below it.
const QUERIES: u64 = 40;
/// The timeout for every wait.
const BOUND: Duration = Duration::from_secs(120);
/// Seal immediately and disable tiered merges, so that an object written after sealing is an index.
const TUNING: [&str; 5] = [
    "--flush-interval-ms=5",
    "--chunk-age-ms-max=50",
    "--seal-wait-ms-max=5",
    "--merge-fan-in=1000",
    "--gc-keep-ms-min=86400000",
];
/// A build starts this long after the last seal (`IndexConfig::pause_ms`).
const PAUSE: Duration = Duration::from_secs(1);

/// When a process is killed.
#[derive(Clone, Copy, Debug)]
enum Moment {
    /// After this fraction of the build time.
    Building(f64),
    /// Once the index is being written.
    Putting,
    /// Once the index is stored and its commit is in flight.
    Put,
    /// This many milliseconds after an import started.
    Importing(u64),
}

/// The kill moments, used cyclically.
const MOMENTS: [Moment; 12] = [
    Moment::Put,
    Moment::Building(0.2),
    Moment::Putting,
    Moment::Importing(150),
    Moment::Building(0.5),
    Moment::Put,
    Moment::Building(0.9),
    Moment::Put,
    Moment::Putting,
    Moment::Importing(400),
    Moment::Building(0.7),
    Moment::Put,
];

/// The default number of kills: one for each kind of moment.
const LIVES: usize = 4;

/// The imported data and the ground truth.
struct Corpus {
    vectors: Vec<Vec<f32>>,
    /// Each query with its nearest distances, in ascending order. It is updated before the import, so that
    /// computing it does not delay the kill.
    truth: Vec<(Vec<f32>, Vec<f64>)>,
}

impl Corpus {
    fn new() -> Self {
        let query = |seed| numbers(1_000_000_007 + seed).take(DIMENSION).collect();
        Self { vectors: Vec::new(), truth: (0..QUERIES).map(|seed| (query(seed), Vec::new())).collect() }
    }

    fn grow(&mut self, folder: &Path) -> Vec<String> {
        let first = self.vectors.len();
        let mut lines = String::new();
        for row in first..first + ROWS {
            writeln!(
                lines,
                "{{\"timestamp_ms\":{},\"namespace\":\"shop\",\"row\":{row},\"shard_uri\":\"s3://logs/{row}\"}}",
                1_700_000_000_000 + row
            )
            .unwrap();
            self.vectors.push(numbers(row as u64 + 1).take(DIMENSION).collect());
        }
        for (query, distances) in &mut self.truth {
            distances.extend(self.vectors[first..].iter().map(|vector| distance("cosine", query, vector)));
            distances.sort_unstable_by(f64::total_cmp);
            distances.truncate(K);
        }
        write_import(folder, &lines, &self.vectors[first..].iter().map(Vec::as_slice).collect::<Vec<_>>())
    }
}

/// Runs the queries of `truth`. Returns the number of true nearest neighbours found, or the server's error.
async fn run_queries(
    server: SocketAddr,
    corpus: &Corpus,
    truth: &[(Vec<f32>, Vec<f64>)],
    way: SearchWay,
) -> Result<usize, tonic::Status> {
    let connect = siltstone_proto::v1::search_client::SearchClient::connect(format!("http://{server}")).await;
    let mut search = connect.map_err(|error| tonic::Status::unavailable(error.to_string()))?;
    let mut hits = 0;
    let request = CountRequest { spec: Some(spec(&["shop"], "*", &truth[0].0, way)) };
    let count = search.count(request).await?.into_inner().count;
    assert_eq!(count, corpus.vectors.len() as u64, "AK-1, AK-2: every row with its vector, once");
    for (query, truth) in truth {
        let response = nearest(&mut search, spec(&["shop"], "*", query, way), K as u32).await?;
        assert_eq!(response.info.unwrap().degraded, Vec::<String>::new(), "a kill damages nothing");
        let rows: BTreeSet<usize> = response.rows.iter().map(number_of).collect();
        assert_eq!((response.rows.len(), rows.len()), (K, K), "no row twice");
        for found in &response.rows {
            let (shown, true_one) = (
                f64::from(found.distance.unwrap()),
                distance("cosine", query, &corpus.vectors[number_of(found)]),
            );
            assert!((shown - true_one).abs() < 1e-5, "{shown} {true_one}");
            hits += usize::from(shown <= truth[K - 1] + 1e-6);
        }
    }
    Ok(hits)
}

/// Checks that every result is exact, or meets the default recall.
async fn check(server: &Server, corpus: &Corpus, when: &str) {
    let (truth, all) = (&corpus.truth, corpus.truth.len() * K);
    assert_eq!(
        run_queries(server.grpc, corpus, truth, SearchWay::Exact).await.unwrap(),
        all,
        "{when}: brute force"
    );
    let hits = run_queries(server.grpc, corpus, truth, SearchWay::Unspecified).await.unwrap();
    println!("{when}: {hits} of {all} neighbours");
    assert!(hits as f64 >= 0.98 * all as f64, "{when}: {hits} of {all}");
}

/// Lists the store's objects and temporary files that contain an index.
fn index_files(data: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    let mut folders = vec![data.join("objects")];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            // A file that is being renamed is picked up next time.
            let Ok(about) = entry.metadata() else { continue };
            if about.is_dir() {
                folders.push(entry.path());
            } else if has_index(&entry.path()) {
                found.insert(entry.path());
            }
        }
    }
    found
}

/// An index follows the addresses of its rows, which take about a byte each of the more than 50 per row.
fn has_index(path: &Path) -> bool {
    let mut start = Vec::new();
    let read =
        File::open(path).and_then(|file| (&file).take(file.metadata()?.len() / 32).read_to_end(&mut start));
    read.is_ok() && String::from_utf8_lossy(&start).contains("SLTVECTR")
}

fn is_temporary(path: &Path) -> bool {
    !path.file_name().unwrap().to_str().unwrap().bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Waits for the moment. Returns false if the index was committed first.
fn wait_for(
    moment: Moment,
    data: &Path,
    before: &BTreeSet<PathBuf>,
    build: Duration,
    is_indexed: &AtomicBool,
) -> bool {
    let begun = Instant::now();
    loop {
        let has_come = match moment {
            Moment::Building(part) => begun.elapsed() >= PAUSE + build.mul_f64(part),
            Moment::Putting => index_files(data).iter().any(|path| !before.contains(path)),
            Moment::Put => index_files(data).iter().any(|path| !before.contains(path) && !is_temporary(path)),
            Moment::Importing(_) => unreachable!("handled before"),
        };
        if has_come || is_indexed.load(Ordering::SeqCst) {
            return has_come;
        }
        assert!(begun.elapsed() < BOUND, "{moment:?} does not come");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// The state of the task that queries continuously until the server is killed.
struct QueryTally {
    corpus: Corpus,
    rounds: usize,
    hits: usize,
}

/// Alternates between the planner's choice and brute force.
async fn query_until_killed(
    addr: SocketAddr,
    mut admin: AdminClient<tonic::transport::Channel>,
    corpus: Corpus,
    is_killed: Arc<AtomicBool>,
    is_indexed: Arc<AtomicBool>,
) -> QueryTally {
    let (mut rounds, mut hits) = (0, 0);
    loop {
        let begun = Instant::now();
        if let Ok(status) = status_of(&mut admin, "shop").await {
            is_indexed.store(status.vectors_indexed == status.rows, Ordering::SeqCst);
        }
        let one = &corpus.truth[rounds % corpus.truth.len()..][..1];
        let results = match run_queries(addr, &corpus, one, SearchWay::Unspecified).await {
            Ok(found) => run_queries(addr, &corpus, one, SearchWay::Exact).await.map(|exact| (found, exact)),
            Err(error) => Err(error),
        };
        match results {
            Ok((found, exact)) => {
                assert_eq!(exact, K, "brute force");
                (rounds, hits) = (rounds + 1, hits + found);
                // Leave three quarters of the CPU time to the build.
                tokio::time::sleep(3 * begun.elapsed()).await;
            }
            Err(error) => {
                assert!(is_killed.load(Ordering::SeqCst), "before the kill: {error}");
                assert!(
                    matches!(
                        error.code(),
                        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::Internal
                    ),
                    "{error}"
                );
                return QueryTally { corpus, rounds, hits };
            }
        }
    }
}

fn run(server: &Server, args: &[String]) {
    server.ok(&args.iter().map(String::as_str).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn index_build_completes_without_loss_despite_kills() {
    let (data, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut corpus = Corpus::new();
    let mut build = Duration::from_millis(1_000);
    let mut seen = BTreeSet::new();
    // An import interrupted by a kill is repeated, and must create no duplicates.
    let mut pending: Option<Vec<String>> = None;
    let (mut in_build, mut in_put, mut all_rounds) = (0, 0, 0);
    let lives = std::env::var("SILTSTONE_INDEX_LIVES").map_or(LIVES, |lives| lives.parse().unwrap());
    for (life, moment) in MOMENTS.into_iter().cycle().take(lives + 2 * MOMENTS.len()).enumerate() {
        // A build is short, so a kill can miss it.
        let has_hit = if lives < MOMENTS.len() { in_build + in_put > 0 } else { in_build >= 3 && in_put > 0 };
        if life >= lives && has_hit && all_rounds > 0 {
            break;
        }
        let before = index_files(data.path());
        let server = Server::start(data.path(), &TUNING);
        let mut admin = AdminClient::connect(format!("http://{}", server.grpc)).await.unwrap();
        if let Some(args) = pending.take() {
            run(&server, &args);
        }
        if let Moment::Importing(ms) = moment {
            let (addr, args) = (server.grpc, corpus.grow(folder.path()));
            pending = Some(args.clone());
            let importing = std::thread::spawn(move || {
                cli_with(&args.iter().map(String::as_str).collect::<Vec<_>>(), Some(addr), None)
            });
            tokio::time::sleep(Duration::from_millis(ms)).await;
            server.kill();
            importing.join().unwrap();
            continue;
        }
        // If the previous build was interrupted, this process restarted it at startup. Otherwise, add new
        // data to index.
        if corpus.vectors.len() as u64 - status_of(&mut admin, "shop").await.unwrap().vectors_indexed
            < ROWS as u64
        {
            run(&server, &corpus.grow(folder.path()));
        }
        let begun = Instant::now();
        let (is_killed, is_indexed) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
        let querying = tokio::spawn(query_until_killed(
            server.grpc,
            admin,
            corpus,
            is_killed.clone(),
            is_indexed.clone(),
        ));
        let (path, indexed, known) = (data.path().to_owned(), is_indexed.clone(), before.clone());
        let has_come = tokio::task::spawn_blocking(move || wait_for(moment, &path, &known, build, &indexed))
            .await
            .unwrap();
        is_killed.store(true, Ordering::SeqCst);
        server.kill();
        let lasted = begun.elapsed();
        let after = index_files(data.path());
        let new: Vec<&PathBuf> = after.difference(&before).collect();
        let tally = querying.await.unwrap();
        corpus = tally.corpus;
        assert!(tally.hits >= tally.rounds * K * 98 / 100, "{} hits in {} rounds", tally.hits, tally.rounds);
        if matches!(moment, Moment::Put) && has_come {
            build = lasted.saturating_sub(PAUSE);
        }
        all_rounds += tally.rounds;
        in_build += usize::from(new.is_empty() && !is_indexed.load(Ordering::SeqCst));
        in_put += usize::from(new.iter().any(|path| is_temporary(path)));
        println!(
            "life {life}: {moment:?}, came: {has_come}, {} rows, {} rounds, {} new, {lasted:?}",
            corpus.vectors.len(),
            tally.rounds,
            new.len()
        );
        seen.extend(after.into_iter().filter(|path| !is_temporary(path)));
    }

    let server = Server::start(data.path(), &TUNING);
    if let Some(args) = pending {
        run(&server, &args);
    }
    check(&server, &corpus, "at last").await;
    let mut admin = AdminClient::connect(format!("http://{}", server.grpc)).await.unwrap();
    let begun = Instant::now();
    // The job resumes unfinished work without being triggered.
    while status_of(&mut admin, "shop").await.unwrap().vectors_indexed + ROWS as u64
        <= corpus.vectors.len() as u64
    {
        assert!(begun.elapsed() < BOUND, "the index is not completed");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    check(&server, &corpus, "completed").await;
    settle(&server).await;
    let status = status_of(&mut admin, "shop").await.unwrap();
    assert_eq!(
        (status.vector_indexes, status.vectors_indexed, status.rows),
        (1, corpus.vectors.len() as u64, corpus.vectors.len() as u64)
    );
    check(&server, &corpus, "joined").await;
    assert!(!index_files(data.path()).is_empty(), "the test recognizes indexes");
    // `TUNING` retains retired objects for a day, so a missing file was uploaded but never committed, and was
    // garbage collected once its epoch was fenced.
    let between = seen.iter().filter(|path| !path.exists()).count();
    println!(
        "{} rows, {all_rounds} rounds; kills during a build: {in_build}, in a put: {in_put}, between put and commit: {between}",
        corpus.vectors.len()
    );
    // The exact timing of a kill is random, so a short run need not hit every kind of moment.
    assert!(in_build + in_put + between >= 1 && all_rounds > 0, "{in_build} {in_put} {between} {all_rounds}");
    assert!(lives < MOMENTS.len() || in_build >= 3 && in_put + between >= 1, "{in_build} {in_put} {between}");
    let problems = admin.status(StatusRequest {}).await.unwrap().into_inner().problems;
    assert_eq!(problems, Vec::<String>::new());
}
