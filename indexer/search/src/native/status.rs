//! Storage status, limited to the caller's namespaces. It reveals nothing about others (NS-2).

use super::SearchEngine;
use rustc_hash::FxHashSet;
use siltstone_core::{AdministerScope, CHUNK_ROWS_MAX, CommitToken, NamespaceId, ReadScope};
use siltstone_format::manifest::{IndexStatus, Manifest, NamespaceManifest, Retention, VectorIndexRole};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The storage status visible to a caller.
#[derive(Clone, PartialEq, Debug)]
pub struct StoreStatus {
    /// The newest view.
    pub view: CommitToken,
    /// Namespaces that the caller may read.
    pub namespaces: Vec<NamespaceStatus>,
    /// Totals of all namespaces if the caller administers them all, and of the readable ones otherwise.
    pub volume: StorageTotals,
    /// Recent background errors.
    pub problems: Vec<String>,
}

/// Storage totals.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StorageTotals {
    /// Bytes of objects that are in use.
    pub bytes: u64,
    /// Batches with rows that are in no pack yet.
    pub batches: u64,
    /// Objects with packs, segments, vector sets and vector indexes.
    pub objects: u64,
}

/// Statistics of a namespace.
#[derive(Clone, PartialEq, Debug)]
pub struct NamespaceStatus {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: NamespaceId,
    /// Entries.
    pub rows: u64,
    /// Bytes of their bodies.
    pub body_bytes: u64,
    /// Chunks that are not sealed.
    pub chunks_live: u64,
    /// Entries that wait to be sealed, plus those that wait for each named index.
    pub queued_entries: u64,
    /// Sealed chunks.
    pub chunks_sealed: u64,
    /// Segments.
    pub segments: u64,
    /// Indexes over entry vectors.
    pub vector_indexes: u64,
    /// Entry vectors in those indexes.
    pub vectors_indexed: u64,
    /// Bytes of those indexes.
    pub vector_index_bytes: u64,
    /// How full its chunks are.
    pub fill_ratio: f64,
    /// The retention of its entries.
    pub retention: Retention,
    /// The names of the indexes that its queries can select, sorted.
    pub indexes: Vec<String>,
}

/// Returns the first namespace that a caller does not administer. Cluster-wide operations require that there
/// is none.
pub fn not_administered<'a>(scope: &AdministerScope, manifest: &'a Manifest) -> Option<&'a str> {
    manifest.names.iter().map(|(name, _)| AsRef::<str>::as_ref(name)).find(|name| !scope.may_administer(name))
}

impl SearchEngine {
    /// Returns the storage status visible to a caller with the scopes `reads` and `administers`. `problems`
    /// are those of the whole server.
    #[must_use]
    pub fn status(
        &self,
        reads: &ReadScope,
        administers: &AdministerScope,
        mut problems: Vec<String>,
    ) -> StoreStatus {
        let manifest = self.views.metadata().manifest();
        let readable: Vec<_> = manifest
            .names
            .iter()
            .filter(|(name, _)| reads.may_read(name))
            .filter_map(|(_, id)| manifest.namespace(*id))
            .map(Arc::as_ref)
            .collect();
        let sees_all = not_administered(administers, &manifest).is_none();
        let volume = if sees_all { volume_of_all(&manifest) } else { volume_of(&readable) };
        if !sees_all && !problems.is_empty() {
            // The messages may mention other tenants' data.
            problems = vec![format!(
                "the server has {}; only an administrator of all its namespaces can see the details",
                problems.len()
            )];
        }
        StoreStatus {
            view: manifest.token(),
            namespaces: readable
                .into_iter()
                .map(|namespace| status_of_namespace(&manifest, namespace))
                .collect(),
            volume,
            problems,
        }
    }
}

fn volume_of_all(manifest: &Manifest) -> StorageTotals {
    let objects = (manifest.objects.size() - manifest.retired_objects.size()) as u64;
    let bytes = manifest.namespaces.values().map(|namespace| namespace.stored_bytes()).sum();
    StorageTotals { bytes, batches: manifest.batches.size() as u64, objects }
}

/// Returns the totals of these namespaces only. No value depends on any other namespace.
fn volume_of(namespaces: &[&NamespaceManifest]) -> StorageTotals {
    let chunks = namespaces.iter().flat_map(|namespace| namespace.chunks.values());
    let batches: FxHashSet<_> =
        chunks.flat_map(|chunk| chunk.slices.iter()).map(|slice| slice.batch).collect();
    let objects: FxHashSet<_> = namespaces
        .iter()
        .flat_map(|namespace| {
            let packs = namespace.packs.values().map(|pack| pack.object);
            let segments = namespace.segments.values().map(|segment| segment.object);
            let indexes = namespace.vector_indexes.values().map(|index| index.object);
            packs.chain(segments).chain(indexes).chain(namespace.vectors.values().map(|set| set.object))
        })
        .collect();
    let bytes = namespaces.iter().map(|namespace| namespace.stored_bytes()).sum();
    StorageTotals { bytes, batches: batches.len() as u64, objects: objects.len() as u64 }
}

fn status_of_namespace(manifest: &Manifest, namespace: &NamespaceManifest) -> NamespaceStatus {
    let index_names: BTreeSet<String> =
        manifest.indexes.of_namespace(&namespace.name).iter().map(|index| index.name.name.clone()).collect();
    let totals = &namespace.totals;
    let chunks = totals.chunks_open + totals.chunks_closed + totals.chunks_sealed;
    let room = chunks * CHUNK_ROWS_MAX as u64;
    let defaults = || namespace.vector_indexes.values().filter(|index| index.role.declared().is_none());
    let mut indexes = IndexStatus::default();
    manifest
        .indexes
        .of_namespace(&namespace.name)
        .into_iter()
        .for_each(|index| indexes.add(index, namespace));
    NamespaceStatus {
        queued_entries: namespace
            .closed_chunks()
            .map(|(_, chunk)| u64::from(chunk.rows))
            .fold(indexes.queued_entries, u64::saturating_add),
        name: namespace.name.to_string(),
        id: namespace.id,
        rows: namespace.visible_rows(),
        body_bytes: totals.body_bytes,
        chunks_live: totals.chunks_open + totals.chunks_closed,
        chunks_sealed: totals.chunks_sealed,
        segments: totals.segments,
        vector_indexes: defaults().count() as u64,
        vectors_indexed: defaults()
            .filter(|index| index.role == VectorIndexRole::CLUSTERED)
            .map(|index| u64::from(index.vectors))
            .sum(),
        vector_index_bytes: namespace.vector_index_bytes(),
        fill_ratio: if room == 0 { 1.0 } else { totals.rows as f64 / room as f64 },
        retention: manifest.retention_of(&namespace.name),
        indexes: Vec::from_iter(index_names),
    }
}
