//! Entries that are older than their namespace's retention go, chunk by chunk, with their bytes (RT-1).
//!
//! A chunk goes once its newest entry is too old. What holds such chunks and others, be it a pack or a segment, is split first, so that packs and
//! segments go as a whole, by one small command a namespace. That names the retention that it follows, and is refused where somebody changed it
//! meanwhile. Whoever asks sees all of an entry or nothing: rows, counts and vectors go with one version of the manifest. What is deliberately not
//! here: deleting the objects (`gc`), after which bytes are gone, too.

mod plan;
mod split;

pub use plan::{Cutoff, ExpiryStep};

use crate::commit::{CommitError, Committer};
use crate::job::JobLife;
use crate::merge::Merger;
use crate::seal::SealError;
use siltstone_core::{Clock, CommitIndex, Epoch, ErrorKind, NamespaceId};
use siltstone_format::command::{CommandBody, CommitExpiry, ExpiryPart};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::MetadataClientExt;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::Problems;
use siltstone_runtime::read::Readers;
use siltstone_runtime::read::VectorIndexes;
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use split::Splitter;
use std::sync::Arc;
use std::time::Duration;

/// How old entries are removed.
#[derive(Clone, Copy, Debug)]
pub struct ExpireConfig {
    /// The time between two looks at what is too old. A retention that was changed is looked at immediately.
    pub round_ms: u64,
    /// Chunks of one segment where one is split: what its builder holds in memory.
    pub unit_chunks_max: usize,
}

impl Default for ExpireConfig {
    fn default() -> Self {
        Self { round_ms: 60_000, unit_chunks_max: 256 }
    }
}

/// Removes what is too old.
pub struct Expirer {
    config: ExpireConfig,
    job: Arc<JobLife>,
    splitter: Splitter,
    indexes: Arc<VectorIndexes>,
    merger: Arc<Merger>,
    clock: Arc<dyn Clock>,
}

impl Expirer {
    /// An expirer. It holds up `merger` where that would join again what it splits.
    #[must_use]
    pub fn new(
        config: ExpireConfig,
        job: Arc<JobLife>,
        store: Arc<dyn ObjectStore>,
        readers: &Readers,
        merger: Arc<Merger>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let committer = Committer::new(job.clone(), store);
        let splitter = Splitter { config, committer, packs: readers.packs.clone(), segments: readers.segments.clone() };
        Self { config, job, splitter, indexes: readers.indexes.clone(), merger, clock }
    }

    /// Removes what gets too old, until the group stops. Idle as long as no retention is set.
    pub async fn run(self: Arc<Self>, problems: Problems) {
        let (mut manifests, mut reassignments) = (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            let retentions = changes_of(&manifests.borrow_and_update());
            if let Err(error) = self.expire_all(self.job.assignment()).await {
                problems.note(&format_args!("remove old entries: {error}"));
            }
            let changed = manifests.wait_for(|manifest| changes_of(manifest) != retentions);
            let round = if retentions.is_empty() { Duration::MAX } else { Duration::from_millis(self.config.round_ms) };
            tokio::select! {
                changed = tokio::time::timeout(round, changed) => if matches!(changed, Ok(Err(_))) { return },
                () = reassignments.next() => {}
            }
        }
    }

    /// Removes all that is too old now.
    ///
    /// # Errors
    /// [`SealError`]; what was removed before stays so, and the next round goes on.
    pub(crate) async fn expire_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        let metadata = self.job.metadata();
        let manifest = metadata.manifest();
        let now_ms = self.clock.now_ms().max(manifest.state_time_ms);
        let due = assignment.of(&manifest).filter(|namespace| {
            let cutoff = Cutoff::of(&manifest, namespace, now_ms);
            cutoff.is_some_and(|cutoff| ExpiryStep::next(namespace, &cutoff).is_some())
        });
        let due: Vec<NamespaceId> = due.map(|namespace| namespace.id).collect();
        if due.is_empty() {
            return Ok(());
        }
        // It also tells whether the group takes such commands at all, before anything is split for them.
        self.job.catch_up(|epoch| removal(epoch, Vec::new())).await.map_err(CommitError::from)?;
        let mut outcome = Ok(());
        for namespace in due {
            match usage::shared_step(&manifest, [(namespace, 1)]).scope(self.expire(namespace)).await {
                Ok(()) => {}
                // The store or the group is away, for the others as well.
                Err(error) if error.kind().is_retryable() => return Err(error),
                // What can't be read in one namespace holds up no other.
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    async fn expire(&self, namespace: NamespaceId) -> Result<(), SealError> {
        // What is split would be joined again before it goes.
        let _pause = self.merger.pause().await;
        while self.step(namespace).await? {}
        Ok(())
    }

    /// Does the next thing in a namespace. Whether there was one and it is done; where somebody else was first, the next round looks again.
    async fn step(&self, id: NamespaceId) -> Result<bool, SealError> {
        let manifest = self.job.metadata().manifest();
        let Some(namespace) = manifest.namespace(id) else { return Ok(false) };
        let Some(cutoff) = Cutoff::of(&manifest, namespace, manifest.state_time_ms) else { return Ok(false) };
        match ExpiryStep::next(namespace, &cutoff) {
            None => Ok(false),
            Some(ExpiryStep::SplitPack(pack)) => self.splitter.split_pack(&manifest, namespace, &pack, &cutoff).await,
            Some(ExpiryStep::SplitSegment(segment)) => self.splitter.split_segment(&manifest, namespace, &segment, &cutoff).await,
            Some(ExpiryStep::Remove(part)) => Ok(self.remove(&manifest, part).await?),
        }
    }

    async fn remove(&self, manifest: &Manifest, part: ExpiryPart) -> Result<bool, CommitError> {
        let outcome = self.job.metadata().apply(removal(self.job.epoch().await?, vec![part.clone()])).await;
        self.job.renew_if_fenced(&outcome).await?;
        match outcome {
            Ok(_) => {}
            Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound) => {
                tracing::info!(namespace = %part.namespace, %error, "what is too old was changed meanwhile");
                return Ok(false);
            }
            Err(error) => return Err(error.into()),
        }
        let namespace = manifest.namespace(part.namespace).map_or("", |namespace| &namespace.name);
        tracing::info!(namespace, packs = part.packs.len(), before_ns = part.before_ns, "entries that are older than the retention were removed");
        self.splitter.packs.forget(&part.packs);
        self.splitter.segments.forget(&part.segments);
        self.indexes.forget(&part.indexes);
        Ok(true)
    }
}

fn removal(epoch: Epoch, parts: Vec<ExpiryPart>) -> CommandBody {
    CommandBody::CommitExpiry(CommitExpiry { epoch, parts })
}

/// The positions of the last changes of all retentions: others, where one was changed.
fn changes_of(manifest: &Manifest) -> Vec<CommitIndex> {
    manifest.retentions().map(|setting| setting.changed_at).collect()
}
