//! Retires the objects in which a purged namespace has replaced parts, by copying their remaining parts to
//! new objects.
//!
//! Any replaced part of that namespace may hold deleted rows, even one that a merge replaced before the
//! delete. A vector index has its own object, so it is never copied.

use super::{PurgeError, Purger};
use crate::rewrite::Step;
use siltstone_core::{NamespaceId, ObjectId};
use siltstone_format::container::HEADER_BYTES;
use siltstone_format::manifest::{ByteRange, Manifest, VectorSetRecord};
use std::collections::{BTreeMap, BTreeSet};

/// The namespaces of replaced parts, by object and by the offsets of its live parts.
pub(super) type KnownOwners = BTreeMap<(ObjectId, BTreeSet<u64>), BTreeSet<NamespaceId>>;

/// The referenced parts of an object.
#[derive(Default)]
struct LiveParts<'m> {
    bytes: u64,
    offsets: BTreeSet<u64>,
    packs: Vec<(NamespaceId, Step)>,
    /// By definition version, because one commit cannot mix versions.
    segments: BTreeMap<u32, Vec<(NamespaceId, Step)>>,
    sets: Vec<(NamespaceId, &'m VectorSetRecord)>,
}

/// Returns the objects in which some bytes belong to no part.
fn partly_replaced(manifest: &Manifest) -> BTreeMap<ObjectId, LiveParts<'_>> {
    fn parts_of<'a, 'm>(
        objects: &'a mut BTreeMap<ObjectId, LiveParts<'m>>,
        object: ObjectId,
        range: ByteRange,
    ) -> &'a mut LiveParts<'m> {
        let parts = objects.entry(object).or_default();
        parts.bytes += u64::from(range.len);
        parts.offsets.insert(range.offset);
        parts
    }
    let mut objects = BTreeMap::new();
    for (&id, namespace) in &manifest.namespaces {
        for pack in namespace.packs.values() {
            parts_of(&mut objects, pack.object, pack.range).packs.push((id, Step::CopyPack(pack.clone())));
        }
        for segment in namespace.segments.values() {
            let of_version = parts_of(&mut objects, segment.object, segment.range)
                .segments
                .entry(segment.definition_version)
                .or_default();
            of_version.push((id, Step::Merge(vec![segment.clone()])));
        }
        for set in namespace.vectors.values() {
            parts_of(&mut objects, set.object, set.byte_range()).sets.push((id, set));
        }
    }
    objects.retain(|id, parts| {
        manifest
            .objects
            .get(id)
            .is_some_and(|object| object.record.footer.offset != HEADER_BYTES as u64 + parts.bytes)
    });
    objects
}

impl Purger {
    /// Retires the objects that have replaced parts of some namespaces now. Later ones hold only parts that
    /// exist now. If that fails for an object, the namespaces that it may hold are removed from the set.
    pub(super) async fn retire_partly_replaced(
        &self,
        namespaces: &mut BTreeSet<NamespaceId>,
        known: &mut KnownOwners,
    ) -> Result<(), PurgeError> {
        let mut earlier = std::mem::take(known);
        let mut wanted = BTreeMap::new();
        let manifest = self.job.metadata().manifest();
        for (id, parts) in partly_replaced(&manifest) {
            let key = (id, parts.offsets);
            let owners = match earlier.remove(&key) {
                None => self.rewriter.owners_of_replaced(&manifest, id, &key.1).await,
                owners => owners,
            };
            if owners.as_ref().is_none_or(|owners| !owners.is_disjoint(namespaces)) {
                wanted.insert(id, owners.clone().unwrap_or_else(|| namespaces.clone()));
            }
            known.extend(owners.map(|owners| (key, owners)));
        }
        drop(manifest);
        let mut outcome = Ok(());
        loop {
            let manifest = &self.job.metadata().manifest();
            let mut objects = partly_replaced(manifest);
            objects.retain(|id, _| wanted.contains_key(id));
            if objects.is_empty() {
                return outcome;
            }
            // One unreadable object must not keep the deleted rows of the others in the store.
            for (id, parts) in objects {
                if let Err(error) = self.relocate(manifest, parts).await {
                    let owners = wanted.remove(&id).unwrap_or_default();
                    namespaces.retain(|namespace| !owners.contains(namespace));
                    outcome = outcome.and(Err(error));
                }
            }
        }
    }

    /// Parts that a concurrent commit has replaced are left for the next pass.
    async fn relocate(&self, manifest: &Manifest, parts: LiveParts<'_>) -> Result<(), PurgeError> {
        let _turn = self.rewriter.turn().await;
        for steps in std::iter::once(parts.packs).chain(parts.segments.into_values()) {
            self.rewriter.rewrite(manifest, steps).await?;
        }
        Ok(self.rewriter.copy_vector_sets(manifest, parts.sets).await?)
    }
}
