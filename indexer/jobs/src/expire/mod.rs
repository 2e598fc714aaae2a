//! Retention. Entries older than their namespace's retention are removed chunk by chunk, along with their
//! bytes (RT-1).
//!
//! A chunk expires when its newest entry does. A pack or segment that holds both expired and unexpired chunks
//! is split first, so that whole packs and segments can be removed with one small command per namespace. The
//! command names the retention setting it is based on and is rejected if that has changed. Removal is atomic
//! for queries: rows, counts and vectors disappear in one manifest version. Not handled here: deleting the
//! objects (`gc`), which frees the bytes.

mod plan;

pub use plan::{Cutoff, ExpiryStep};

use crate::commit::CommitError;
use crate::job::JobSession;
use crate::rewrite::{Rewriter, Step};
use crate::seal::SealError;
use siltstone_core::{Clock, CommitIndex, Epoch, ErrorKind, NamespaceId};
use siltstone_format::command::{CommandBody, CommitExpiry, NamespaceExpiry};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::MetadataClientExt;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::Readers;
use siltstone_runtime::usage;
use std::sync::Arc;
use std::time::Duration;

/// Expiry configuration.
#[derive(Clone, Copy, Debug)]
pub struct ExpireConfig {
    /// The interval between expiry checks. A changed retention triggers a check immediately.
    pub round_ms: u64,
}

impl Default for ExpireConfig {
    fn default() -> Self {
        Self { round_ms: 60_000 }
    }
}

/// The background job that removes expired entries.
pub(crate) struct Expirer {
    config: ExpireConfig,
    job: Arc<JobSession>,
    rewriter: Rewriter,
    readers: Readers,
    clock: Arc<dyn Clock>,
}

impl Expirer {
    pub(crate) fn new(
        config: ExpireConfig,
        rewriter: Rewriter,
        readers: Readers,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { config, job: rewriter.job.clone(), rewriter, readers, clock }
    }

    /// Removes entries as they expire, until the metadata client shuts down. Idle while no retention is set.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            let retentions = changes_of(&manifests.borrow_and_update());
            if let Err(error) = self.expire_all(self.job.assignment()).await {
                problems.note(&format_args!("failed to remove expired entries: {error}"));
            }
            let changed = manifests.wait_for(|manifest| changes_of(manifest) != retentions);
            let round = if retentions.is_empty() {
                Duration::MAX
            } else {
                Duration::from_millis(self.config.round_ms)
            };
            tokio::select! {
                changed = tokio::time::timeout(round, changed) => if matches!(changed, Ok(Err(_))) { return },
                () = reassignments.next() => {}
            }
        }
    }

    /// Removes everything that has expired.
    ///
    /// # Errors
    /// [`SealError`]. Completed removals remain in effect, and the next round continues from there.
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
        // This also checks that the group accepts expiry commands before anything is split.
        self.job.catch_up(|epoch| removal(epoch, Vec::new())).await.map_err(CommitError::from)?;
        let mut outcome = Ok(());
        for namespace in due {
            match usage::shared_step(&manifest, [(namespace, 1)]).scope(self.expire(namespace)).await {
                Ok(()) => {}
                // The store or the group is unavailable, which affects all namespaces.
                Err(error) if error.kind().is_retryable() => return Err(error),
                // Unreadable data in one namespace must not block the others.
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    async fn expire(&self, namespace: NamespaceId) -> Result<(), SealError> {
        // The merger would otherwise merge the split parts before they are removed.
        let _turn = self.rewriter.turn().await;
        while self.step(namespace).await? {}
        Ok(())
    }

    /// Runs the next step for a namespace and returns whether one was completed. After a conflicting commit,
    /// the next round plans again.
    async fn step(&self, id: NamespaceId) -> Result<bool, SealError> {
        let manifest = self.job.metadata().manifest();
        let Some(namespace) = manifest.namespace(id) else { return Ok(false) };
        let Some(cutoff) = Cutoff::of(&manifest, namespace, manifest.state_time_ms) else { return Ok(false) };
        let split_ns = Some(cutoff.before_ns);
        let split = match ExpiryStep::next(namespace, &cutoff) {
            None => return Ok(false),
            Some(ExpiryStep::Remove(part)) => return Ok(self.remove(&manifest, part).await?),
            Some(ExpiryStep::SplitPack(pack)) => Step::Packs { inputs: vec![pack], split_ns },
            Some(ExpiryStep::SplitSegment(segment)) => Step::Rebuild { inputs: vec![segment], split_ns },
        };
        self.rewriter.rewrite(&manifest, vec![(id, split)]).await
    }

    async fn remove(&self, manifest: &Manifest, part: NamespaceExpiry) -> Result<bool, CommitError> {
        let outcome = self.job.metadata().apply(removal(self.job.epoch().await?, vec![part.clone()])).await;
        self.job.renew_if_fenced(&outcome).await?;
        match outcome {
            Ok(_) => {}
            Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::NotFound) => {
                tracing::info!(namespace = %part.namespace, %error,
                    "expiry skipped: the data or its retention changed concurrently");
                return Ok(false);
            }
            Err(error) => return Err(error.into()),
        }
        let namespace = manifest.namespace(part.namespace).map_or("", |namespace| &namespace.name);
        tracing::info!(
            namespace,
            packs = part.packs.len(),
            before_ns = part.before_ns,
            "removed expired entries"
        );
        self.readers.forget(&part.packs, &part.segments);
        self.readers.indexes.forget(&part.indexes);
        Ok(true)
    }
}

fn removal(epoch: Epoch, parts: Vec<NamespaceExpiry>) -> CommandBody {
    CommandBody::CommitExpiry(CommitExpiry { epoch, parts })
}

/// Returns the log position of the last change of each retention setting, to detect changes.
fn changes_of(manifest: &Manifest) -> Vec<CommitIndex> {
    manifest.retentions().map(|setting| setting.changed_at).collect()
}
