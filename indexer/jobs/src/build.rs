//! The build role: turns batches into packs, segments and indexes, merges them, and deletes unreachable
//! objects.
//!
//! Not handled here: the jobs themselves (`seal`, `merge`, `vector_index`, `expire`, `purge`, `gc`).

use crate::expire::{ExpireConfig, Expirer};
use crate::gc::{GarbageCollector, GcConfig};
use crate::job::JobSession;
use crate::merge::{MergeConfig, Merger, Rebuilder};
use crate::metrics::JobMetrics;
use crate::named_index::Backfiller;
use crate::purge::{PurgeConfig, PurgeError, Purger};
use crate::rewrite::{RewriteConfig, Rewriter};
use crate::seal::{SealConfig, SealError, Sealer};
use crate::vector_index::{IndexConfig, IndexError, VectorIndexer};
use futures::FutureExt;
use siltstone_core::ErrorKind;
use siltstone_metadata_client::ClientError;
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage::{UsageTracker, WorkKind};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The size of the build pool: the number of segments that are sealed, and that are backfilled, concurrently.
#[must_use]
pub fn build_threads() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Settings of the build role's jobs.
#[derive(Clone, Copy, Debug)]
pub struct BuildConfig {
    pub seal: SealConfig,
    pub merge: MergeConfig,
    pub rewrite: RewriteConfig,
    pub index: IndexConfig,
    pub expire: ExpireConfig,
    pub purge: PurgeConfig,
    pub gc: GcConfig,
}

/// A job of the build role failed.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// Sealing, merging or expiry failed.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// Building a vector index failed.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// Purging failed.
    #[error(transparent)]
    Purge(#[from] PurgeError),
}

impl BuildError {
    /// How the caller should handle the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Seal(error) => error.kind(),
            Self::Index(error) => error.kind(),
            Self::Purge(error) => error.kind(),
        }
    }
}

/// The jobs of the build role.
pub struct BuildJobs {
    sealer: Arc<Sealer>,
    merger: Arc<Merger>,
    rebuilder: Arc<Rebuilder>,
    backfiller: Arc<Backfiller>,
    expirer: Arc<Expirer>,
    vector_indexer: Arc<VectorIndexer>,
    purger: Arc<Purger>,
    pub collector: Arc<GarbageCollector>,
}

impl BuildJobs {
    /// Registers a new epoch for each job and starts the jobs.
    pub async fn start(
        config: BuildConfig,
        runtime: &Runtime,
        metrics: &JobMetrics,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, ClientError> {
        let job = |name| JobSession::begin(runtime, metrics, Role::Build, name);
        let (seal_job, merge_job, gc_job) = (job("seal").await?, job("merge").await?, job("gc").await?);
        let (index_job, expire_job) = (job("index").await?, job("expire").await?);
        let Runtime { readers, store, problems, clock, usage, .. } = runtime;
        let sealer = Arc::new(Sealer::new(
            config.seal,
            seal_job,
            store.clone(),
            readers.packs.clone(),
            readers.live.clone(),
        ));
        let turn = Arc::default();
        let rewriter = |job| Rewriter::new(config.rewrite, job, runtime, Arc::clone(&turn));
        let expirer =
            Arc::new(Expirer::new(config.expire, rewriter(expire_job), readers.clone(), clock.clone()));
        let rewriter = Arc::new(rewriter(merge_job.clone()));
        let rebuilder =
            Arc::new(Rebuilder::new(config.merge.rebuilds, rewriter.clone(), readers.packs.clone()));
        let merger = Arc::new(Merger::new(config.merge, rewriter.clone()));
        let backfiller = Arc::new(Backfiller::new(
            config.rewrite.chunks_max(),
            merge_job,
            store.clone(),
            readers.packs.clone(),
        ));
        let (packs, indexes) = (readers.packs.clone(), readers.indexes.clone());
        let vector_indexer =
            Arc::new(VectorIndexer::new(config.index, index_job, store.clone(), packs, indexes));
        let collector = Arc::new(GarbageCollector::new(config.gc, gc_job, store.clone(), clock.clone()));
        let purger =
            Arc::new(Purger::new(&config, runtime, rewriter, vector_indexer.clone(), collector.clone()));
        for (kind, job) in [
            (WorkKind::Merge, purger.clone().run(problems.clone()).boxed()),
            (WorkKind::Seal, sealer.clone().run(problems.clone()).boxed()),
            (WorkKind::Merge, merger.clone().run(problems.clone()).boxed()),
            (WorkKind::Merge, rebuilder.clone().run(problems.clone()).boxed()),
            (WorkKind::Index, backfiller.clone().run(problems.clone()).boxed()),
            (WorkKind::Expire, expirer.clone().run(problems.clone()).boxed()),
            (WorkKind::Index, vector_indexer.clone().run(problems.clone()).boxed()),
            (WorkKind::Gc, collector.clone().run(problems.clone()).boxed()),
        ] {
            tasks.spawn(usage.background(kind).scope(job));
        }
        Ok(Self { sealer, merger, rebuilder, backfiller, expirer, vector_indexer, purger, collector })
    }

    /// Seals all chunks of the assigned namespaces, removes expired and deleted data, rebuilds outdated
    /// segments, then merges and indexes the rest.
    pub async fn settle(&self, assignment: &Assignment, usage: &UsageTracker) -> Result<(), BuildError> {
        usage.background(WorkKind::Seal).scope(self.sealer.seal_all(assignment)).await?;
        usage.background(WorkKind::Expire).scope(self.expirer.expire_all(assignment)).await?;
        usage.background(WorkKind::Merge).scope(self.purger.rewrite_all(assignment)).await?;
        usage.background(WorkKind::Merge).scope(self.rebuilder.rebuild_all(assignment)).await?;
        usage.background(WorkKind::Index).scope(self.backfiller.backfill_all(assignment)).await?;
        usage.background(WorkKind::Merge).scope(self.merger.merge_all(assignment)).await?;
        usage.background(WorkKind::Index).scope(self.vector_indexer.index_all(assignment)).await?;
        Ok(())
    }
}
