//! Retires every object that has replaced parts, by copying its remaining parts to new objects.
//!
//! Any replaced part may hold deleted rows, even one that a merge replaced before the delete, and the
//! manifest does not record whose it was.

use super::{PurgeError, Purger};
use crate::rewrite::{SourceObject, Step};
use siltstone_core::{NamespaceId, ObjectId, VectorIndexId, VectorSetId};
use siltstone_format::command::{NamespaceIndexChange, NamespaceVectorChange};
use siltstone_format::container::{HEADER_BYTES, SectionKind};
use siltstone_format::manifest::{CheckedRange, Manifest, VectorIndexRecord, VectorSetRecord};
use siltstone_runtime::memory::MemoryUse;
use std::collections::BTreeMap;

/// The referenced parts of an object.
#[derive(Default)]
struct LiveParts<'m> {
    bytes: u64,
    packs: Vec<(NamespaceId, Step)>,
    /// By definition version, because one commit cannot mix versions.
    segments: BTreeMap<u32, Vec<(NamespaceId, Step)>>,
    sets: ByNamespace<'m, VectorSetRecord>,
    indexes: ByNamespace<'m, VectorIndexRecord>,
}

type ByNamespace<'m, R> = BTreeMap<NamespaceId, Vec<&'m R>>;

/// Returns the objects in which some bytes belong to no part.
fn partly_replaced(manifest: &Manifest) -> BTreeMap<ObjectId, LiveParts<'_>> {
    fn parts_of<'a, 'm>(
        objects: &'a mut BTreeMap<ObjectId, LiveParts<'m>>,
        object: ObjectId,
        bytes: u64,
    ) -> &'a mut LiveParts<'m> {
        let parts = objects.entry(object).or_default();
        parts.bytes += bytes;
        parts
    }
    let mut objects = BTreeMap::new();
    for (&id, namespace) in &manifest.namespaces {
        for pack in namespace.packs.values() {
            parts_of(&mut objects, pack.object, pack.range.len.into())
                .packs
                .push((id, Step::CopyPack(pack.clone())));
        }
        for segment in namespace.segments.values() {
            let of_version = parts_of(&mut objects, segment.object, segment.range.len.into())
                .segments
                .entry(segment.definition_version)
                .or_default();
            of_version.push((id, Step::Merge(vec![segment.clone()])));
        }
        for set in namespace.vectors.values() {
            parts_of(&mut objects, set.object, set.range.len.into()).sets.entry(id).or_default().push(set);
        }
        for index in namespace.vector_indexes.values() {
            let bytes = u64::from(index.range.len) + u64::from(index.addresses.len);
            parts_of(&mut objects, index.object, bytes).indexes.entry(id).or_default().push(index);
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
    /// Retires the objects that are partly replaced now. Later ones hold only parts that exist now.
    pub(super) async fn retire_partly_replaced(&self) -> Result<(), PurgeError> {
        let mut wanted: Option<Vec<ObjectId>> = None;
        loop {
            let manifest = &self.job.metadata().manifest();
            let mut objects = partly_replaced(manifest);
            let wanted = wanted.get_or_insert_with(|| objects.keys().copied().collect());
            objects.retain(|id, _| wanted.binary_search(id).is_ok());
            if objects.is_empty() {
                return Ok(());
            }
            // One unreadable object must not keep the deleted rows of the others in the store.
            let mut outcome = Ok(());
            for (id, parts) in objects {
                outcome = outcome.and(self.relocate(manifest, id, parts).await);
            }
            outcome?;
        }
    }

    /// Parts that a concurrent commit has replaced are left for the next pass.
    async fn relocate(
        &self,
        manifest: &Manifest,
        id: ObjectId,
        parts: LiveParts<'_>,
    ) -> Result<(), PurgeError> {
        let _turn = self.rewriter.turn().await;
        for steps in std::iter::once(parts.packs).chain(parts.segments.into_values()) {
            self.rewriter.rewrite(manifest, steps).await?;
        }
        let has_vectors = !(parts.sets.is_empty() && parts.indexes.is_empty());
        let Some(end) =
            manifest.objects.get(&id).filter(|_| has_vectors).map(|object| object.record.footer.offset)
        else {
            return Ok(());
        };
        let (_memory, mut source) =
            (self.job.memory().reserve(MemoryUse::Jobs, end + parts.bytes).await, SourceObject::default());
        source.read(self.store.as_ref(), manifest, id, 0..end).await?;
        if !parts.sets.is_empty() {
            let (mut target, mut changes) =
                (self.committer.begin(parts.sets.values().map(Vec::len).sum()).await?, Vec::new());
            for (namespace, sets) in parts.sets {
                let mut change =
                    NamespaceVectorChange { namespace, sets_in: Vec::new(), sets_out: Vec::new() };
                for set in sets {
                    let (_, range) =
                        source.copy(SectionKind::Vectors, (set.byte_range(), set.range), &mut target);
                    let (id, object) = (VectorSetId(target.next_id()), target.id());
                    change.sets_in.push(set.id);
                    change.sets_out.push(VectorSetRecord { id, object, range, ..set.clone() });
                }
                changes.push(change);
            }
            self.committer.commit(manifest, target, changes).await?;
        }
        if !parts.indexes.is_empty() {
            let (mut target, mut changes) =
                (self.committer.begin(parts.indexes.values().map(Vec::len).sum()).await?, Vec::new());
            for (namespace, indexes) in parts.indexes {
                let mut change =
                    NamespaceIndexChange { namespace, indexes_in: Vec::new(), indexes_out: Vec::new() };
                for index in indexes {
                    let (_, addresses) = source.copy(
                        SectionKind::VectorIndex,
                        (index.addresses.range(), index.addresses),
                        &mut target,
                    );
                    let (range, _) = source.copy(
                        SectionKind::VectorIndex,
                        (index.range, CheckedRange::default()),
                        &mut target,
                    );
                    let (id, object) = (VectorIndexId(target.next_id()), target.id());
                    change.indexes_in.push(index.id);
                    change.indexes_out.push(VectorIndexRecord {
                        id,
                        object,
                        addresses,
                        range,
                        ..index.clone()
                    });
                }
                changes.push(change);
            }
            self.committer.commit(manifest, target, changes).await?;
        }
        Ok(())
    }
}
