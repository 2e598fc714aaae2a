//! The process-wide services that roles are started with.

use crate::cluster::Cluster;
use crate::duplicate_writers::DuplicateWriterDetector;
use crate::memory::MemoryPool;
use crate::problems::BackgroundErrors;
use crate::read::Readers;
use crate::retry_policy::RetryPolicy;
use crate::storage::StorageHealth;
use crate::usage::UsageTracker;
use siltstone_core::Clock;
use siltstone_metadata_client::{EpochKeeper, MetadataClient};
use siltstone_store::ObjectStore;
use std::sync::Arc;

/// Services shared by all roles of a process. It holds no role, so a role cannot reach another through it.
pub struct Runtime {
    pub store: Arc<dyn ObjectStore>,
    pub storage: StorageHealth,
    pub readers: Readers,
    pub memory: Arc<MemoryPool>,
    pub metadata: Arc<dyn MetadataClient>,
    pub keeper: Arc<EpochKeeper>,
    pub cluster: Cluster,
    pub problems: BackgroundErrors,
    pub duplicate_writers: DuplicateWriterDetector,
    pub usage: UsageTracker,
    pub retry_policy: RetryPolicy,
    pub clock: Arc<dyn Clock>,
}
