//! Vector searches of all callers share the table and the passes of GPU workers. Each must get the nearest
//! rows of its own namespaces, time range and filter, also while rows are deleted and indexes are replaced.

use super::data::{
    ADMIN_TOKEN, NAMESPACES, READERS, SECOND_NS, START_S, authorized, namespace_name, write_tokens,
};
use crate::gpu_pool::{CPU_WORKER, add_cuda_worker, gpu_pool};
use crate::support::indexers::Indexers;
use crate::support::vectors::{distance, number_of, numbers, spec};
use crate::support::{WAIT_TIMEOUT, wait_until};
use futures::future::join_all;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{
    Attribute, DeleteEntriesRequest, LogEntry, QuerySpec, SearchRequest, SearchWay, SettleRequest, Value,
    Vector, WriteRequest,
};
use siltstone_testkit::Rng;
use std::ops::Range;
use std::time::Instant;

const DIMENSION: usize = 24;
const SEARCHES: u64 = 48;

/// A row's vector is almost the same in all namespaces, so a leaked row would be among the nearest.
fn vector(namespace: usize, row: usize) -> Vec<f32> {
    let own = numbers((1_000_000 + row * NAMESPACES.len() + namespace) as u64);
    numbers(row as u64 + 1).zip(own).map(|(common, own)| common + 0.01 * own).take(DIMENSION).collect()
}

/// Some rows arrive late.
const fn time_ns(row: usize) -> i64 {
    (START_S + if row.is_multiple_of(40) { row / 3 } else { row } as i64) * SECOND_NS
}

const fn deployment(row: usize) -> &'static str {
    if row.is_multiple_of(3) { "db" } else { "web" }
}

/// Takes the number of a namespace and of a row.
type RowTest = fn(usize, usize) -> bool;

struct VectorCluster {
    indexers: Indexers,
    /// The rows of each namespace.
    rows: usize,
    /// Those of the first namespace that are deleted.
    deleted: Range<usize>,
}

impl VectorCluster {
    fn url(&self) -> String {
        format!("http://{}", self.indexers[0].grpc)
    }

    async fn write(&mut self, rows: usize) {
        let entry = |namespace: usize, row: usize| LogEntry {
            namespace: namespace_name(namespace),
            deployment: deployment(row).to_owned(),
            timestamp_ns: Some(time_ns(row)),
            attributes: vec![Attribute {
                name: "row".to_owned(),
                value: Some(Value { kind: Some(Kind::IntValue(row as i64)) }),
            }],
            vectors: vec![Vector { field: "text".to_owned(), values: vector(namespace, row) }],
            ..LogEntry::default()
        };
        let new = self.rows..self.rows + rows;
        let entries =
            (0..NAMESPACES.len()).flat_map(|of| new.clone().map(move |row| entry(of, row))).collect();
        let request = WriteRequest { entries, flush: true, ..WriteRequest::default() };
        IngestClient::connect(self.url())
            .await
            .unwrap()
            .write(authorized(ADMIN_TOKEN, request))
            .await
            .unwrap();
        self.rows += rows;
    }

    async fn settle(&self) {
        let mut admin = AdminClient::connect(self.url()).await.unwrap();
        admin.settle(authorized(ADMIN_TOKEN, SettleRequest {})).await.unwrap();
    }

    async fn delete_up_to(&mut self, end: usize) {
        self.deleted.end = end;
        let query = format!("row>={} row<{end}", self.deleted.start);
        let request = DeleteEntriesRequest { namespace: namespace_name(0), query, ..Default::default() };
        let mut admin = AdminClient::connect(self.url()).await.unwrap();
        admin.delete_entries(authorized(ADMIN_TOKEN, request)).await.unwrap();
    }

    /// Checks a random search against brute force. Returns whether it ran on the pool without a problem, or
    /// had no need of it.
    async fn check(&self, seed: u64) -> bool {
        let random = &mut Rng::new(seed);
        let (token, readable) = *random.choose(&[READERS[0], READERS[1], (ADMIN_TOKEN, &[0, 1, 2, 3])]);
        let only = random.once_in(3).then(|| *random.choose(readable));
        let first = namespace_name(0);
        let of_first = format!("namespace:{first} OR deployment:db");
        let filters: [(&str, RowTest); 5] = [
            ("*", |_, _| true),
            ("*", |_, _| true),
            ("deployment:web", |_, row| deployment(row) == "web"),
            ("row>=700", |_, row| row >= 700),
            (&of_first, |namespace, row| namespace == 0 || deployment(row) == "db"),
        ];
        let (filter, passes) = *random.choose(&filters);
        let start = time_ns(800 + random.below(500) as usize);
        let times = random.once_in(2).then(|| start..start + *random.choose(&[3, 40, 900]) * SECOND_NS);
        let query = vector(3, self.deleted.start + random.below(40) as usize);
        let limit = *random.choose(&[1, 10, 50]);

        let mut expected = Vec::new();
        for &namespace in readable.iter().filter(|namespace| only.is_none_or(|only| only == **namespace)) {
            for row in (0..self.rows).filter(|row| namespace != 0 || !self.deleted.contains(row)) {
                if passes(namespace, row) && times.as_ref().is_none_or(|times| times.contains(&time_ns(row)))
                {
                    expected.push((distance("cosine", &query, &vector(namespace, row)), namespace, row));
                }
            }
        }
        expected.sort_by(|left, right| left.0.total_cmp(&right.0));
        let expected = expected.iter().take(limit).map(|(_, of, row)| (namespace_name(*of), *row));

        let name = only.map_or_else(|| "*".to_owned(), namespace_name);
        let spec = QuerySpec {
            start_ns: times.as_ref().map(|times| times.start),
            end_ns: times.as_ref().map(|times| times.end),
            ..spec(&[&name], filter, &query, *random.choose(&[SearchWay::Exact, SearchWay::default()]))
        };
        let request = SearchRequest { spec: Some(spec), limit: limit as u32, ..SearchRequest::default() };
        let response = self.indexers[0].search().await.search(authorized(token, request)).await;
        let response = response.unwrap().into_inner();
        let found = Vec::from_iter(response.rows.iter().map(|row| (row.namespace.clone(), number_of(row))));
        let info = response.info.unwrap();
        assert_eq!(found, Vec::from_iter(expected), "NS-2: seed {seed}, {filter}, {times:?}, {info:?}");
        info.degraded.is_empty() && (info.ran_on == "gpu" || found.is_empty())
    }

    /// Returns how many of the concurrent searches ran on the pool.
    async fn check_all(&self) -> usize {
        join_all((0..SEARCHES).map(|seed| self.check(seed))).await.into_iter().filter(|ran| *ran).count()
    }

    async fn check_until_all_use_the_pool(&self) {
        let begun = Instant::now();
        while self.check_all().await < SEARCHES as usize {
            assert!(begun.elapsed() < 2 * WAIT_TIMEOUT, "some searches stay on the CPU");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_that_share_gpu_workers_get_only_their_own_rows() {
    let directory = tempfile::tempdir().unwrap();
    let tokens = write_tokens(directory.path());
    let indexers = Indexers::start(1, &["--tokens", tokens.to_str().unwrap()]);
    let mut cluster = VectorCluster { indexers, rows: 0, deleted: 1_000..1_000 };
    cluster.write(2_100).await;
    cluster.settle().await;
    cluster.write(30).await;
    cluster.check_all().await;

    let policy = "set --peak 00:00-24:00 --time-zone UTC --price-per-hour 1 --daily-cap 99 --monthly-cap 999 \
                  --hard-query-ms 0";
    gpu_pool(&cluster.indexers, &Vec::from_iter(policy.split(' ')));
    let first = add_cuda_worker(&mut cluster.indexers, directory.path());
    cluster.check_until_all_use_the_pool().await;
    // A few deleted rows are dropped from a worker's result, and many leave the search to the CPU.
    for end in [1_005, 1_500] {
        cluster.delete_up_to(end).await;
        cluster.check_until_all_use_the_pool().await;
    }

    let second = cluster.indexers.add(&CPU_WORKER);
    cluster.write(200).await;
    cluster.settle().await;
    cluster.check_until_all_use_the_pool().await;
    let loaded = |worker| cluster.indexers.metric(worker, "gpu_vectors{state=\"loaded\"}") as usize;
    wait_until("each index is on one worker", || {
        let all = NAMESPACES.len() * cluster.rows;
        (all - cluster.deleted.len()..=all).contains(&(loaded(first) + loaded(second)))
    });
    cluster.indexers.kill(first);
    cluster.check_until_all_use_the_pool().await;
}
