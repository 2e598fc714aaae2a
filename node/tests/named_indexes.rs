//! The jobs build the segments of named indexes: when sealing and merging, and by backfill.

use siltstone_core::{Entry, IndexId, SystemClock};
use siltstone_format::command::{CommandBody, CommitCoverage};
use siltstone_format::manifest::{
    FieldKind, IndexDefinition, IndexField, IndexName, IndexStatus, KeyPrefix, Language, TextOptions,
};
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_search::native::{QueryRequest, RowsRequest};
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, query_in, until};

fn name(name: &str) -> IndexName {
    IndexName { owner: Some("shop".to_owned()), name: name.to_owned() }
}

/// Creates an index of shop with English stemming and the numeric field `amount`.
pub(crate) async fn create(group: &LocalMetadata, index: &str, prefix: &str) {
    let text = TextOptions {
        stop_list: Some(Language::English),
        stemming: Some(Language::English),
        ..TextOptions::default()
    };
    let fields = [("body", FieldKind::Text(text)), ("amount", FieldKind::Numeric)]
        .map(|(name, kind)| IndexField { name: name.to_owned(), kind });
    let definition =
        Some(IndexDefinition { prefixes: vec![KeyPrefix::parse(prefix, None)], fields: fields.into() });
    until("the storage version is raised", || group.manifest().storage_version().number() >= 2).await;
    group.apply(CommandBody::PutIndex { name: name(index), definition, expected: IndexId(0) }).await.unwrap();
}

pub(crate) fn status(group: &LocalMetadata, index: &str) -> IndexStatus {
    let manifest = group.manifest();
    manifest.index_status(manifest.indexes.get(&name(index)).unwrap(), |_| true)
}

async fn start() -> TestIndexer {
    let cluster = TestCluster::on_clock(SystemClock).with_config(|config| {
        config.retry_policy.failure_ms = 20;
        config.retry_policy.unknown_outcome_ms_max = 50;
        config.merge.fan_in = 2;
    });
    cluster.start().await
}

/// Returns 60 entries. A third are of checkout, and half of those were declined.
fn refunds() -> impl Iterator<Item = Entry> {
    (0..60).map(|row: usize| Entry {
        namespace: "shop".into(),
        deployment: ["checkout", "cart", "web"][row % 3].into(),
        body: format!("the refund was {} amount={row}", ["declined", "accepted"][row % 2]).into(),
        timestamp_ns: Some(MONDAY_NS + row as i64),
        ..Entry::default()
    })
}

/// The counts of some queries, and the score of the best entry.
async fn results(indexer: &TestIndexer, index: &str) -> ([u64; 3], Option<f32>) {
    let request = |query: &str| QueryRequest { index: index.to_owned(), ..query_in(&["shop"], query) };
    let count = async |query: &str| indexer.count(request(query)).await;
    let best = indexer.search(RowsRequest { limit: 1, ..request("declining").into() }).await.found;
    let counts =
        [count("*").await, count("refunds are declining").await, count("amount>=30 -declines").await];
    (counts, best.first().map(|row| row.score))
}

pub(crate) const fn reject_backfill(command: &CommandBody) -> ProposalFault {
    match command {
        CommandBody::CommitCoverage(CommitCoverage { base: None, .. }) => ProposalFault::Rejected,
        _ => ProposalFault::None,
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seal_and_merge_build_only_subscribing_indexes_without_backfill() {
    let indexer = start().await;
    create(&indexer.group, "prose", "shop/checkout").await;
    create(&indexer.group, "unrelated", "shop/billing").await;
    indexer.group.set_faults(reject_backfill);
    for round in 1..=4 {
        indexer.write(refunds()).await;
        let live = results(&indexer, "prose").await;
        indexer.compact().await;
        assert_eq!(
            (live.0, results(&indexer, "prose").await),
            ([20, 10, 5].map(|count| count * round), live),
            "IX-2"
        );
    }
    let prose = status(&indexer.group, "prose");
    let unrelated = status(&indexer.group, "unrelated");
    assert_eq!(
        (prose.queued_entries, prose.entries, prose.fields.text, prose.fields.numeric, prose.segments),
        (0, 80, 80, 80, 1)
    );
    assert_eq!(unrelated, IndexStatus { examined_entries: 240, ..IndexStatus::default() });
    assert_eq!(
        (results(&indexer, "unrelated").await, results(&indexer, "default").await.0),
        (([0; 3], None), [240, 0, 120])
    );
    let page = siltstone_metrics::encode(&indexer.metrics());
    for sample in [
        "index_queued_entries{index=\"shop/unrelated\"} 0\n".to_owned(),
        format!("index_bytes{{index=\"shop/prose\"}} {}\n", prose.bytes),
        "index_fields_total{index=\"shop/prose\",type=\"numeric\"} 80\n".to_owned(),
        "index_cpu_seconds_total{index=\"shop/prose\"} ".to_owned(),
    ] {
        assert!(page.contains(&sample), "no {sample} in\n{page}");
    }
    assert_eq!(indexer.problems().latest(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn statistics_omit_namespaces_without_the_index() {
    let indexer = start().await;
    create(&indexer.group, "prose", "shop/checkout").await;
    indexer.write(refunds()).await;
    indexer.write(refunds().map(|entry| Entry { namespace: "bank".into(), ..entry })).await;
    for (index, entries) in [("default", 120), ("prose", 60)] {
        let request = QueryRequest { index: index.to_owned(), ..query_in(&["shop", "bank"], "*") };
        assert_eq!(indexer.search(RowsRequest::from(request)).await.info.searched.entries, entries);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_are_equal_before_and_after_retried_backfill() {
    let indexer = start().await;
    indexer.write(refunds()).await;
    indexer.compact().await;
    indexer.group.set_faults(reject_backfill);
    create(&indexer.group, "prose", "shop/checkout").await;
    let scanned = results(&indexer, "prose").await;
    assert_eq!((scanned.0, status(&indexer.group, "prose").queued_entries), ([20, 10, 5], 60));
    until("the failure is reported", || {
        indexer.problems().latest().iter().any(|problem| problem.contains("backfill"))
    })
    .await;
    indexer.group.set_faults(|_| ProposalFault::None);
    until("the backfill is complete", || status(&indexer.group, "prose").queued_entries == 0).await;
    assert_eq!(
        (results(&indexer, "prose").await, status(&indexer.group, "prose").entries),
        (scanned, 20),
        "IX-2"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_seal_builds_the_oldest_indexes_and_leaves_the_rest_to_the_backfill() {
    let indexer = start().await;
    let names: Vec<_> = (0..10).map(|number| format!("index-{number}")).collect();
    for name in &names {
        create(&indexer.group, name, "shop/checkout").await;
    }
    indexer.group.set_faults(reject_backfill);
    indexer.write(refunds()).await;
    assert!(indexer.settle().await.is_err());
    let entries = || names.iter().map(|name| status(&indexer.group, name).entries).collect::<Vec<_>>();
    assert_eq!(
        (entries(), results(&indexer, "index-9").await.0),
        (vec![20, 20, 20, 20, 20, 20, 20, 20, 0, 0], [20, 10, 5])
    );
    indexer.group.set_faults(|_| ProposalFault::None);
    until("the backfill is complete", || entries() == [20; 10]).await;
}
