//! A namespace is dropped after a job has built data for it but before the commit. The command's other
//! namespaces are still committed exactly once, and no round fails.

use async_trait::async_trait;
use parking_lot::Mutex;
use siltstone_core::{CommitIndex, CommitToken, Entry, EntryVector, NamespaceId};
use siltstone_format::command::{CommandBody, DerivedCommit, Reply};
use siltstone_format::manifest::Manifest;
use siltstone_ingest::IncomingEntry;
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_node::{Indexer, IndexerConfig, Roles};
use siltstone_testkit_system::{TestCluster, admin, line};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;

/// A command that commits an object: its kind and its namespaces.
type Named = (&'static str, Vec<NamespaceId>);

fn named(body: &CommandBody) -> Option<Named> {
    Some(match body {
        CommandBody::CommitSeal(commit) => ("seal", commit.parts.iter().map(|part| part.namespace).collect()),
        CommandBody::CommitMerge(commit) => {
            ("merge", commit.parts.iter().map(|part| part.namespace).collect())
        }
        CommandBody::CommitDerived { commit: DerivedCommit::Indexes(commit), .. } => {
            ("index", commit.parts.iter().map(|part| part.namespace).collect())
        }
        CommandBody::CommitDerived { commit: DerivedCommit::Vectors(commit), .. } => {
            ("embed", commit.parts.iter().map(|part| part.namespace).collect())
        }
        _ => return None,
    })
}

/// A group that drops the namespace "gone" just before the first command of a given kind that references it.
struct Group {
    group: Arc<LocalMetadata>,
    kind: &'static str,
    /// The fault injected into the command that follows the rejection.
    fault: ProposalFault,
    /// The commands of that kind since the drop, including retries.
    after: Mutex<Option<Vec<Named>>>,
}

impl Group {
    /// Whether the namespace is to be dropped before this command.
    fn note(&self, named: Named) -> bool {
        let gone = self.group.manifest().namespace_by_name("gone").map(|namespace| namespace.id);
        let mut after = self.after.lock();
        let is_due = after.is_none() && gone.is_some_and(|gone| named.1.contains(&gone));
        if is_due {
            *after = Some(Vec::new());
        }
        after.iter_mut().for_each(|after| after.push(named.clone()));
        is_due
    }
}

#[async_trait]
impl MetadataClient for Group {
    async fn propose(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        if named(&body).filter(|(kind, _)| *kind == self.kind).is_some_and(|named| self.note(named)) {
            self.group.drop_namespace("gone").await?;
            let (kind, fault, mut seen) = (self.kind, self.fault, 0);
            self.group.set_faults(move |body| {
                let is_of_kind = named(body).is_some_and(|(other, _)| other == kind);
                seen += u32::from(is_of_kind);
                if is_of_kind && seen == 2 { fault } else { ProposalFault::None }
            });
        }
        self.group.propose(body).await
    }

    fn manifest(&self) -> Manifest {
        self.group.manifest()
    }

    fn watch(&self) -> watch::Receiver<Manifest> {
        self.group.watch()
    }

    async fn read_index(&self) -> Result<CommitIndex, ClientError> {
        self.group.read_index().await
    }
}

fn configure(config: &mut IndexerConfig) {
    config.retry_policy.retry_ms = 1;
    // Ensure that everything is sealed or embedded by a single command.
    config.seal.wait_ms_max = 1_000_000;
    config.merge.fan_in = 2;
}

async fn write(indexer: &Indexer, namespaces: &[&str], body: &str) {
    let entries = namespaces.iter().map(|namespace| Entry {
        body: body.into(),
        vectors: vec![EntryVector { field: "text".into(), values: vec![0.5, 1.0] }],
        ..line(namespace)
    });
    indexer.ingest().unwrap().write(&admin().into(), None, entries.map(IncomingEntry::from)).await.unwrap();
}

/// Checks the sealed chunks of a namespace, and that each structure covers them exactly once.
fn check_whole(manifest: &Manifest, name: &str, rows: u64) {
    let namespace = manifest.namespace_by_name(name).unwrap();
    assert_eq!((namespace.totals.rows, namespace.chunks.size()), (rows, 0), "{name}: all is sealed");
    let chunks: Vec<_> = namespace.sealed_chunks().map(|(_, chunk)| chunk.chunk).collect();
    assert_eq!(
        chunks.iter().collect::<BTreeSet<_>>().len(),
        chunks.len(),
        "{name}: no chunk is packed twice"
    );
    let mut covered: Vec<_> = namespace.segments.values().flat_map(|segment| segment.chunks.iter()).collect();
    covered.sort_unstable();
    let mut indexed: Vec<_> =
        namespace.vector_indexes.values().flat_map(|index| index.chunks.iter()).collect();
    indexed.sort_unstable();
    let mut sealed = chunks.clone();
    sealed.sort_unstable();
    assert_eq!((&covered, &indexed), (&sealed, &sealed), "{name}");
    let patterns: u32 = namespace.vectors.values().map(|set| set.patterns).sum();
    assert_eq!(u64::from(patterns), rows, "{name}: each pattern has one vector");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn namespace_dropped_before_commit_does_not_affect_others() {
    for kind in ["seal", "merge", "index", "embed"] {
        for fault in
            [ProposalFault::None, ProposalFault::RequestLost, ProposalFault::ReplyLost, ProposalFault::Late]
        {
            let TestCluster { clock, group: local, store, config } =
                TestCluster::default().with_config(configure);
            let group = Arc::new(Group { group: local.clone(), kind, fault, after: Mutex::default() });
            let indexer = Indexer::start(Roles::ALL, config, store, group.clone(), clock).await.unwrap();
            write(&indexer, &["first", "gone", "last"], "a line").await;
            indexer.settle().await.unwrap();
            write(&indexer, &["first", "last"], "another line of words").await;
            if group.after.lock().is_none() {
                write(&indexer, &["gone"], "another line of words").await;
            }
            indexer.settle().await.unwrap();

            let after = group.after.lock().clone().unwrap();
            let rejected = after[0].1.len();
            assert!(rejected > 1 || kind != "seal", "the test meets the case");
            if rejected > 1 {
                assert_eq!(
                    after[1].1.len(),
                    rejected - 1,
                    "{kind}, {fault:?}: the others are proposed again at once"
                );
            }
            local.set_faults(|_| ProposalFault::None);
            local.deliver_late();
            let manifest = local.manifest();
            assert!(manifest.namespace_by_name("gone").is_none());
            for name in ["first", "last"] {
                check_whole(&manifest, name, 2);
            }
            assert_eq!(indexer.problems().latest(), Vec::<String>::new(), "{kind}, {fault:?}");
            // Nothing from the rejected command conflicts with a later namespace of the same name.
            write(&indexer, &["gone"], "a line").await;
            indexer.settle().await.unwrap();
            check_whole(&local.manifest(), "gone", 1);
        }
    }
}
