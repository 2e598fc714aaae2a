//! Deletes the entries that cannot be read from a damaged object. The object is inspected first, so this
//! never deletes a readable chunk.
//!
//! Not handled here: rebuilding derived data, and removing the deleted chunks (`siltstone-jobs`).

use super::{DeleteError, DeleteOutcome, DeletePreview, SearchEngine, SearchError};
use siltstone_core::{ChunkId, DeleteScope};
use siltstone_format::command::{DELETE_CHUNKS_MAX, DeleteTarget, LostSlices};
use siltstone_format::manifest::{Manifest, NamespaceManifest, StorageVersion};
use siltstone_metadata_client::MetadataClientExt;
use siltstone_runtime::read::{NamespaceDamage, ReadError, ReferencedObject};
use siltstone_store::ObjectKey;
use std::collections::{BTreeMap, BTreeSet};

/// The result of deleting the unreadable entries of an object.
#[derive(Default, Debug)]
pub struct DamagedDeletes {
    /// By the name of each namespace that has such entries.
    pub outcomes: BTreeMap<String, DeleteOutcome>,
    pub hints: Vec<String>,
}

/// Returns the namespaces that have entries in an object.
#[must_use]
pub fn namespaces_in_object(manifest: &Manifest, key: &str) -> BTreeSet<String> {
    let found = ObjectKey::parse(key).ok().and_then(|key| ReferencedObject::find(manifest, &key));
    let namespaces = manifest.namespaces.values();
    let namespaces =
        namespaces.filter(|namespace| found.is_some_and(|found| found.has_entries_of(namespace)));
    namespaces.map(|namespace| namespace.name.to_string()).collect()
}

impl SearchEngine {
    /// Deletes the unreadable entries of an object, in the namespaces in which the caller may delete.
    pub async fn delete_damaged(
        &self,
        scope: &DeleteScope,
        key: &str,
        dry_run: bool,
    ) -> Result<DamagedDeletes, SearchError> {
        let metadata = self.views.metadata();
        let manifest = metadata.linearizable_manifest().await.map_err(DeleteError::from)?;
        let names = namespaces_in_object(&manifest, key);
        let key =
            ObjectKey::parse(key).ok().filter(|_| !names.is_empty()).ok_or(DeleteError::UnknownObject)?;
        if !names.iter().any(|name| scope.may_delete(name)) {
            return Err(DeleteError::ObjectPermission { principal: scope.principal().clone() }.into());
        }
        let readers = self.views.readers();
        let damage = readers.inspect(&**metadata, self.views.memory(), &manifest, &key).await?;
        let mut deletes = DamagedDeletes::default();
        for (id, lost) in &damage.namespaces {
            let Some(namespace) = manifest.namespace(*id).filter(|_| lost.has_lost_rows()) else { continue };
            if !scope.may_delete(&namespace.name) {
                deletes.hints = vec![
                    "the object also has unreadable entries that you have no permission to delete".into(),
                ];
                continue;
            }
            let targets = self.targets_of(&manifest, namespace, lost).await?;
            let outcome = if dry_run {
                DeleteOutcome {
                    rows: lost.entries,
                    id: None,
                    commit: manifest.token(),
                    deadline_ms: None,
                    hints: Vec::new(),
                    preview: DeletePreview::default(),
                }
            } else {
                self.commit_delete(*id, targets).await?
            };
            deletes.outcomes.insert(namespace.name.to_string(), outcome);
        }
        Ok(deletes)
    }

    async fn targets_of(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        lost: &NamespaceDamage,
    ) -> Result<Vec<DeleteTarget>, SearchError> {
        let chunks = Vec::from_iter(lost.sealed_rows.iter().map(|(chunk, _)| chunk));
        let mut targets = Vec::from_iter(chunks.chunks(DELETE_CHUNKS_MAX).map(|chunks| DeleteTarget::Rows {
            view: manifest.version,
            rows: lost.sealed_rows.within(chunks.iter().copied()),
        }));
        let mut slices = Vec::new();
        for (&chunk, first_offsets) in &lost.slices {
            if manifest.storage_version() < StorageVersion::V4 {
                return Err(DeleteError::SlicesNeedUpgrade.into());
            }
            let body_bytes = self.lost_body_bytes(manifest, namespace, chunk, first_offsets).await?;
            slices.push(LostSlices { chunk, first_offsets: first_offsets.clone(), body_bytes });
        }
        targets.extend((!slices.is_empty()).then_some(DeleteTarget::Slices(slices)));
        Ok(targets)
    }

    /// The manifest has only the total of a chunk, so this subtracts the slices that remain readable.
    async fn lost_body_bytes(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        chunk: ChunkId,
        first_offsets: &[u16],
    ) -> Result<u64, ReadError> {
        let record = namespace.chunks.get(&chunk).ok_or(ReadError::NoChunk { chunk })?;
        let readers = self.views.readers();
        let mut bytes = record.body_bytes;
        let kept =
            Vec::from_iter(record.slices.iter().filter(|slice| !first_offsets.contains(&slice.first_offset)));
        for slice in kept {
            match readers.packs.slice_rows(manifest, namespace.id, &readers.live, slice).await {
                Ok(rows) => bytes = bytes.saturating_sub(rows.body_bytes()),
                Err(error) if error.is_damage() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(bytes)
    }
}
