//! Declares vector fields, and adds and merges vector indexes by compare-and-swap. A chunk has at most one
//! index per field and declared variant, and a merge never loses a chunk.

use super::draft::{TouchedNamespaces, invalid};
use super::{delete, parts, purge, retire};
use siltstone_core::{ChunkId, CommitIndex, NamespaceId, ObjectId};
use siltstone_format::{
    command::{CommitIndexes, NamespaceIndexChange, Rejection, Reply},
    manifest::{
        IndexCatalog, Manifest, NamespaceManifest, StorageVersion, VECTOR_FIELD_LEN_MAX, VECTOR_FIELDS_MAX,
        VectorFieldRecord, VectorIndexRecord, VectorVariant,
    },
    vectors::DIMENSION_MAX,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The first declaration wins. The reply contains the effective dimension.
pub(super) fn declare(
    draft: &mut Manifest,
    namespace: NamespaceId,
    field: &str,
    dimension: u16,
) -> Result<Reply, Rejection> {
    let mut touched = TouchedNamespaces::default();
    let manifest = touched.namespace(draft, namespace)?;
    if let Some(known) = manifest.vector_fields.get(field) {
        return Ok(Reply::VectorField { dimension: known.dimension });
    }
    if field.is_empty() || field.len() > VECTOR_FIELD_LEN_MAX {
        return Err(invalid(format!("a vector field name must be 1 to {VECTOR_FIELD_LEN_MAX} bytes")));
    }
    if dimension == 0 || usize::from(dimension) > DIMENSION_MAX {
        return Err(invalid(format!("a vector must have 1 to {DIMENSION_MAX} dimensions, got {dimension}")));
    }
    if manifest.vector_fields.size() >= VECTOR_FIELDS_MAX {
        return Err(invalid(format!("namespace {namespace} already has {VECTOR_FIELDS_MAX} vector fields")));
    }
    manifest
        .vector_fields
        .insert_mut(field.into(), Arc::new(VectorFieldRecord { name: field.to_owned(), dimension }));
    touched.put_back(draft);
    Ok(Reply::VectorField { dimension })
}

pub(super) fn commit(
    draft: &mut Manifest,
    commit: &CommitIndexes,
    view: CommitIndex,
) -> Result<Reply, Rejection> {
    if commit.parts.iter().flat_map(|part| &part.indexes_out).any(|index| index.role.variant().is_some()) {
        delete::check_version(draft)?;
    }
    let catalog = draft.indexes.clone();
    let version = draft.storage_version;
    parts::commit(
        draft,
        commit.epoch,
        &commit.object,
        &commit.parts,
        |part| part.namespace,
        |part, owner, namespace, released| {
            purge::check_view(namespace, view)?;
            for index in &part.indexes_out {
                parts::take_index(owner, &commit.object, index)?;
            }
            replace(namespace, part, version, &mut released.objects)?;
            remove_undeclared(namespace, &catalog, &mut released.objects);
            Ok(part.indexes_out.len())
        },
    )
}

/// Removes the vector indexes of variants that no named index declares, or that the default index now has.
pub(super) fn remove_undeclared(
    namespace: &mut NamespaceManifest,
    catalog: &IndexCatalog,
    released: &mut Vec<ObjectId>,
) {
    let declared = namespace.declared_variants(catalog);
    for index in namespace.vector_indexes.clone().values() {
        if index.role.declared().is_some_and(|variant| !declared.contains(&(&index.field, variant))) {
            namespace.vector_indexes.remove_mut(&index.id);
            released.push(index.object);
        }
    }
}

/// Removes the vector indexes of all declared variants, which no indexer of storage version 3 reads.
pub(super) fn remove_variants(draft: &mut Manifest) -> Result<(), Rejection> {
    let (mut touched, mut released) = (TouchedNamespaces::default(), Vec::new());
    for before in draft.namespaces.values() {
        if before.vector_indexes.values().any(|index| index.role.declared().is_some()) {
            remove_undeclared(touched.namespace(draft, before.id)?, &IndexCatalog::default(), &mut released);
        }
    }
    touched.put_back(draft);
    released.into_iter().for_each(|object| retire::release_object(draft, object));
    Ok(())
}

/// A field and its declared variant. The indexes of a series do not overlap.
type IndexSeries<'a> = (&'a str, Option<VectorVariant>);

fn series_of(index: &VectorIndexRecord) -> IndexSeries<'_> {
    (&index.field, index.role.declared())
}

fn replace(
    namespace: &mut NamespaceManifest,
    part: &NamespaceIndexChange,
    version: StorageVersion,
    released: &mut Vec<ObjectId>,
) -> Result<(), Rejection> {
    let mut before = BTreeSet::<(IndexSeries<'_>, ChunkId)>::new();
    let mut vectors = BTreeMap::<IndexSeries<'_>, u64>::new();
    let mut inputs = Vec::new();
    for &id in &part.indexes_in {
        inputs
            .push(namespace.vector_indexes.get(&id).cloned().ok_or(Rejection::IndexConflict { index: id })?);
        namespace.vector_indexes.remove_mut(&id);
    }
    for index in &inputs {
        before.extend(index.chunks.iter().map(|chunk| (series_of(index), chunk)));
        *vectors.entry(series_of(index)).or_default() += u64::from(index.vectors);
        released.push(index.object);
    }
    let mut covered = BTreeSet::new();
    for index in namespace.vector_indexes.values() {
        covered.extend(index.chunks.iter().map(|chunk| (series_of(index), chunk)));
    }
    let mut after =
        part.indexes_out.iter().flat_map(|index| index.chunks.iter().map(|chunk| (series_of(index), chunk)));
    // A plain merge skips the packs: its chunks were checked when the input indexes were committed.
    let sealed: BTreeSet<ChunkId> = match after.all(|chunk| before.contains(&chunk)) {
        true => BTreeSet::new(),
        false => namespace.sealed_chunks().map(|(_, chunk)| chunk.chunk).collect(),
    };
    for index in &part.indexes_out {
        if namespace
            .vector_fields
            .get(index.field.as_str())
            .is_none_or(|field| field.dimension != index.dimension)
        {
            return Err(invalid(format!(
                "index {} is for a field that is undeclared or has another dimension",
                index.id
            )));
        }
        for chunk in index.chunks.iter() {
            let is_known = before.remove(&(series_of(index), chunk));
            if !covered.insert((series_of(index), chunk)) || !(is_known || sealed.contains(&chunk)) {
                return Err(Rejection::CoverConflict { chunk });
            }
        }
        vectors
            .entry(series_of(index))
            .and_modify(|left| *left = left.saturating_sub(u64::from(index.vectors)));
    }
    // An index that is too large to rebuild is replaced by one of fewer chunks. The others are scanned until
    // they are indexed again.
    let is_shrunk = version >= StorageVersion::V3
        && inputs.len() == 1
        && part.indexes_out.len() == 1
        && sealed.is_empty()
        && !before.is_empty();
    if !is_shrunk && (!before.is_empty() || vectors.values().any(|left| *left != 0)) {
        return Err(invalid("the new indexes must cover every chunk and vector of the replaced ones"));
    }
    for index in &part.indexes_out {
        namespace.vector_indexes.insert_mut(index.id, Arc::new(index.clone()));
    }
    Ok(())
}
