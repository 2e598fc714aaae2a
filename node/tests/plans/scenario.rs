//! Random entries in a random layout of segments and live rows, and indexers with random configurations that
//! query them.

use super::data::{Choices, NAMESPACES, NOW_NS, Record};
use siltstone_core::Value;
use siltstone_node::Role;
use siltstone_search::native::{QueryRequest, RowsRequest, SearchEngine};
use siltstone_search::query::Order;
use siltstone_search::view::ViewConfig;
use siltstone_testkit::Rng;
use siltstone_testkit_system::{SECOND_NS, TestCluster, TestIndexer, query_in, until};

/// The first segment of a large scenario has over 5,000 rows, which is three chunks.
const LARGE_BATCH_ROWS: usize = 6_300;

/// An indexer under test.
pub(super) struct Target {
    /// Describes the seed and configuration.
    pub(super) name: String,
    pub(super) engine: SearchEngine,
    /// Whether aggregations may need sketches and several passes.
    pub(super) has_small_state: bool,
}

impl Target {
    pub(super) fn describe(&self, request: &QueryRequest) -> String {
        format!(
            "{}: `{}` in {:?} from {:?} to {:?}",
            self.name, request.query, request.namespaces, request.start_ns, request.end_ns
        )
    }
}

/// The entries of one seed, and the indexers that query them.
pub(super) struct Scenario {
    seed: u64,
    pub(super) is_large: bool,
    pub(super) records: Vec<Record>,
    /// The first is the standalone indexer.
    pub(super) targets: Vec<Target>,
    /// The first wrote the entries, and is not a member of the cluster.
    pub(super) indexers: Vec<TestIndexer>,
    cluster: TestCluster,
}

/// A request for all namespaces.
pub(super) fn request(query: &str) -> QueryRequest {
    query_in(&NAMESPACES, query)
}

pub(super) fn random_view(random: &mut Rng, has_small_state: bool) -> ViewConfig {
    let default = ViewConfig::default();
    ViewConfig {
        threads: 1 + random.index(4),
        split_rows: random.pick(&[1, 1, default.split_rows]),
        state_bytes_max: if has_small_state {
            random.pick(&[4 << 10, 8 << 10, 16 << 10])
        } else {
            default.state_bytes_max
        },
        // Otherwise the queried indexer would copy these small segments instead of calling its peers.
        small_view_bytes_max: 0,
        ..default
    }
}

impl Scenario {
    /// Starts the standalone indexer and writes the entries.
    pub(super) async fn start(seed: u64, random: &mut Rng, view: ViewConfig, is_large: bool) -> Self {
        let mut cluster = TestCluster::at(NOW_NS);
        cluster.config.view = view;
        if is_large || !random.once_in(4) {
            // Prevents merges.
            cluster.config.merge.segment_rows_max = 1;
        }
        let indexers = vec![cluster.start().await];
        let mut scenario =
            Self { seed, is_large, records: Vec::new(), targets: Vec::new(), indexers, cluster };
        scenario.add_target("standalone", 0, view);
        scenario.write(random).await;
        scenario.read_addresses().await;
        scenario
    }

    async fn write(&mut self, random: &mut Rng) {
        let rows = 300 + random.index(400) + if self.is_large { LARGE_BATCH_ROWS } else { 0 };
        self.records = (0..rows).map(|id| Record::random(random, id, self.is_large)).collect();
        let mut batches = self.records.iter().collect::<Vec<_>>();
        if !random.once_in(3) {
            // Segments then cover different time ranges, so that queries can skip some.
            let jitter_s = random.pick(&[1, 40]);
            batches.sort_by_cached_key(|record| record.time_ns() + random.index(jitter_s) as i64 * SECOND_NS);
        }
        let mut ends: Vec<_> = (0..random.index(5)).map(|_| 1 + random.index(rows - 1)).collect();
        if self.is_large {
            ends = vec![LARGE_BATCH_ROWS, LARGE_BATCH_ROWS + 150];
        }
        ends.push(rows);
        ends.sort_unstable();
        ends.dedup();
        let writer = &self.indexers[0];
        let mut start = 0;
        for end in ends {
            writer.write(batches[start..end].iter().map(|record| record.entry.clone())).await;
            if end < rows || random.once_in(4) {
                writer.compact().await;
            }
            start = end;
        }
    }

    /// Addresses break ties, and are the only input that the oracle takes from the engine.
    async fn read_addresses(&mut self) {
        let all = RowsRequest { order: Order::Oldest, limit: 10_000, ..request("*").into() };
        let rows = self.indexers[0].search(all).await.found;
        assert_eq!(rows.len(), self.records.len(), "seed {}", self.seed);
        for row in rows {
            let Some((_, Value::Int(id))) = row.entry.attributes.iter().find(|(name, _)| name == "id") else {
                panic!("{row:?} has no id")
            };
            self.records[*id as usize].address = row.address.as_u64();
        }
    }

    /// Starts an indexer for each set of roles, and makes the last one a target.
    pub(super) async fn add_cluster(&mut self, roles: &[&str], view: ViewConfig) {
        self.cluster.config.view = view;
        for roles in roles {
            self.indexers.push(self.cluster.join(roles).await);
        }
        let searchers = roles.iter().filter(|roles| **roles == "search").count();
        let knows_all = |member: &TestIndexer| member.cluster().members(Role::Search).len() >= searchers;
        until("the members know each other", || self.indexers[1..].iter().all(knows_all)).await;
        self.add_target(&format!("cluster {roles:?}"), self.indexers.len() - 1, view);
    }

    fn add_target(&mut self, name: &str, indexer: usize, view: ViewConfig) {
        let ViewConfig { threads, split_rows, state_bytes_max, .. } = view;
        self.targets.push(Target {
            name: format!(
                "seed {}, {name}, {threads} threads, split_rows {split_rows}, state_bytes_max \
                 {state_bytes_max}",
                self.seed
            ),
            engine: SearchEngine::new(
                self.indexers[indexer].views().clone(),
                self.indexers[0].models().clone(),
                self.cluster.clock.clone(),
            ),
            has_small_state: state_bytes_max < ViewConfig::default().state_bytes_max,
        });
    }
}
