//! The common shape of commands that commit an object: one part per namespace.

use siltstone_core::{Epoch, NamespaceId};
use siltstone_format::command::{
    CommandBody, CommitIndexes, CommitMerge, CommitSeal, CommitVectors, NamespaceIndexChange, NamespaceMerge, NamespaceSeal, NamespaceVectorChange,
};
use siltstone_format::manifest::ObjectRecord;

/// The changes that an object makes to one namespace.
pub(crate) trait ObjectPart: Clone + Send + Sync {
    /// The namespace.
    fn namespace(&self) -> NamespaceId;

    /// Builds the command that commits the object with these parts.
    fn command(epoch: Epoch, object: ObjectRecord, parts: Vec<Self>) -> CommandBody;
}

macro_rules! parts {
    ($($part:ident of $commit:ident,)*) => {
        $(impl ObjectPart for $part {
            fn namespace(&self) -> NamespaceId {
                self.namespace
            }

            fn command(epoch: Epoch, object: ObjectRecord, parts: Vec<Self>) -> CommandBody {
                CommandBody::$commit($commit { epoch, object, parts })
            }
        })*
    };
}

parts! {
    NamespaceSeal of CommitSeal,
    NamespaceMerge of CommitMerge,
    NamespaceIndexChange of CommitIndexes,
    NamespaceVectorChange of CommitVectors,
}
