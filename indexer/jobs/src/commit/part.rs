//! What the commands that name an object have in common: parts, one a namespace.

use siltstone_core::{Epoch, NamespaceId};
use siltstone_format::command::{CommandBody, CommitIndexes, CommitMerge, CommitSeal, CommitVectors, IndexPart, MergePart, SealPart, VectorPart};
use siltstone_format::manifest::ObjectRecord;

/// What an object changes in one namespace.
pub(crate) trait ObjectPart: Clone + Send + Sync {
    /// The namespace.
    fn namespace(&self) -> NamespaceId;

    /// The command that names the object, with these parts.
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
    SealPart of CommitSeal,
    MergePart of CommitMerge,
    IndexPart of CommitIndexes,
    VectorPart of CommitVectors,
}
