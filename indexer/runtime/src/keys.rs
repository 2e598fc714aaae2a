//! Where lies what a manifest names: under the life of the group that gave its maker's epoch. A restored group thus reads what its predecessors put,
//! and puts its own beside it.

use siltstone_core::{BatchId, Epoch, ObjectId};
use siltstone_format::manifest::Manifest;
use siltstone_store::ObjectKey;
use siltstone_store::paths::ObjectPath;

/// A batch's key.
pub fn of_batch(manifest: &Manifest, epoch: Epoch, batch: BatchId) -> ObjectKey {
    ObjectPath::Batch { incarnation: manifest.incarnation_of(epoch), epoch, batch }.key()
}

/// An object's key.
pub fn of_object(manifest: &Manifest, epoch: Epoch, object: ObjectId) -> ObjectKey {
    ObjectPath::Object { incarnation: manifest.incarnation_of(epoch), epoch, object }.key()
}

/// The key of an object that the manifest names: the epoch in it is that of its maker, which the manifest keeps with the object.
pub(crate) fn of_named_object(manifest: &Manifest, object: ObjectId) -> ObjectKey {
    of_object(manifest, manifest.objects.get(&object).map_or_else(Default::default, |known| known.record.epoch), object)
}
