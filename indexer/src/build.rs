//! The build role: what turns batches into packs, segments and indexes, keeps them few, and deletes what nobody can read any more.
//!
//! What is deliberately not here: how each of the jobs does that (`seal`, `merge`, `index`, `expire`, `gc`).

use crate::assignment::Assignment;
use crate::expire::Expirer;
use crate::gc::GarbageCollector;
use crate::index::VectorIndexer;
use crate::merge::{Merger, Rebuilder};
use crate::node::{IndexerConfig, IndexerError, Shared};
use crate::roles::Role;
use crate::seal::Sealer;
use crate::usage::{Usage, WorkKind};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The jobs of the build role.
pub(crate) struct Build {
    sealer: Arc<Sealer>,
    merger: Arc<Merger>,
    rebuilder: Arc<Rebuilder>,
    expirer: Arc<Expirer>,
    vector_indexer: Arc<VectorIndexer>,
    pub(crate) collector: Arc<GarbageCollector>,
}

impl Build {
    /// Registers a new life of each job, and starts them.
    ///
    /// # Errors
    /// [`IndexerError`]
    pub(crate) async fn start(config: &IndexerConfig, shared: &Shared, tasks: &mut JoinSet<()>) -> Result<Self, IndexerError> {
        let job = |name| shared.job(Role::Build, name);
        let (seal_job, merge_job, gc_job) = (job("seal").await?, job("merge").await?, job("gc").await?);
        let (index_job, expire_job) = (job("index").await?, job("expire").await?);
        let Shared { views, store, live, problems, clock, usage, .. } = shared;
        let sealer = Arc::new(Sealer::new(config.seal, seal_job, store.clone(), views.packs().clone(), live.clone()));
        let (packs, segments) = (views.packs().clone(), views.segments().clone());
        let rebuilder = Arc::new(Rebuilder::new(config.merge.rebuild_chunks_max, merge_job.clone(), store.clone(), packs, segments));
        let merger = Arc::new(Merger::new(config.merge, merge_job, store.clone(), views.packs().clone(), views.segments().clone()));
        let expirer = Arc::new(Expirer::new(config.expire, expire_job, store.clone(), views, merger.clone(), clock.clone()));
        let (packs, indexes) = (views.packs().clone(), views.vector_indexes().clone());
        let vector_indexer = Arc::new(VectorIndexer::new(config.index, index_job, store.clone(), packs, indexes));
        let collector = Arc::new(GarbageCollector::new(config.gc, gc_job, store.clone(), clock.clone()));
        tasks.spawn(usage.background(WorkKind::Seal).scope(sealer.clone().run(problems.clone())));
        tasks.spawn(usage.background(WorkKind::Merge).scope(merger.clone().run(problems.clone())));
        tasks.spawn(usage.background(WorkKind::Merge).scope(rebuilder.clone().run(problems.clone())));
        tasks.spawn(usage.background(WorkKind::Expire).scope(expirer.clone().run(problems.clone())));
        tasks.spawn(usage.background(WorkKind::Index).scope(vector_indexer.clone().run(problems.clone())));
        tasks.spawn(usage.background(WorkKind::Gc).scope(collector.clone().run(problems.clone())));
        Ok(Self { sealer, merger, rebuilder, expirer, vector_indexer, collector })
    }

    /// Seals all that some namespaces have, removes what is too old of it, builds old segments anew, merges and indexes the rest.
    ///
    /// # Errors
    /// [`IndexerError`]
    pub(crate) async fn settle(&self, assignment: &Assignment, usage: &Usage) -> Result<(), IndexerError> {
        usage.background(WorkKind::Seal).scope(self.sealer.seal_all(assignment)).await?;
        usage.background(WorkKind::Expire).scope(self.expirer.expire_all(assignment)).await?;
        usage.background(WorkKind::Merge).scope(self.rebuilder.rebuild_all(assignment)).await?;
        usage.background(WorkKind::Merge).scope(self.merger.merge_all(assignment)).await?;
        usage.background(WorkKind::Index).scope(self.vector_indexer.index_all(assignment)).await?;
        Ok(())
    }
}
