//! The commit of entry vector indexes: a compare-and-swap.

use crate::manifest::{ObjectRecord, VectorIndexRecord};
use serde::{Deserialize, Serialize};
use siltstone_core::{Epoch, NamespaceId, VectorIndexId};

/// Adds entry vector indexes, replacing any that were merged into them. Has no effect unless all inputs
/// exist.
///
/// Idempotent: repeating the command (same object) changes nothing and returns the same reply.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CommitIndexes {
    /// The job's epoch.
    pub epoch: Epoch,
    /// The object that contains the new indexes. It must have the same epoch.
    pub object: ObjectRecord,
    /// The changes, at most one per namespace.
    pub parts: Vec<NamespaceIndexChange>,
}

/// The vector index changes in one namespace.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NamespaceIndexChange {
    /// The namespace.
    pub namespace: NamespaceId,
    /// Indexes to remove.
    pub indexes_in: Vec<VectorIndexId>,
    /// Indexes to add. They cover every chunk of the removed indexes of their field, and may cover sealed
    /// chunks that have no index yet. From storage version 3, a single index may also shrink.
    pub indexes_out: Vec<VectorIndexRecord>,
}
