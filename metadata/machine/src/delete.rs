//! Marks rows as deleted, for delete requests and for updates by id, and tracks the requests. Not handled
//! here: removing the rows (`purge`).

use super::draft::{TouchedNamespaces, invalid};
use super::{batch, lost_slices, namespaces, seal};
use siltstone_core::bitmap::{Block, Run};
use siltstone_core::{ChunkId, CommitIndex, NamespaceId};
use siltstone_format::{
    command::{
        AdvanceDeletes, CommitDelete, CommitUpdates, DELETE_CHUNKS_MAX, DeleteTarget, Rejection, Reply,
        SliceOutcome,
    },
    manifest::{
        DELETE_REQUESTS_MAX, DeleteRequest, DeleteState, DeletedRows, Manifest, NamespaceManifest,
        StorageVersion,
    },
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most unpurged requests of one namespace, so that it cannot use up the requests of all.
const NAMESPACE_REQUESTS_MAX: usize = DELETE_REQUESTS_MAX / 10;

pub(super) fn commit(draft: &mut Manifest, commit: &CommitDelete) -> Result<Reply, Rejection> {
    check_version(draft)?;
    let known = draft.delete_requests.get(&commit.id).cloned();
    if known.as_ref().is_some_and(|known| known.namespace != commit.namespace) {
        return Err(invalid(format!("delete request {} belongs to another namespace", commit.id)));
    }
    if known.as_ref().is_some_and(|known| known.is_whole_namespace) {
        return Ok(Reply::Done);
    }
    let before = draft
        .namespace(commit.namespace)
        .cloned()
        .ok_or(Rejection::UnknownNamespace { namespace: commit.namespace })?;
    let rows = match &commit.target {
        DeleteTarget::Namespace => namespaces::drop(draft, &before.name).map(|_| before.visible_rows())?,
        DeleteTarget::Slices(lost) => lost_slices::remove(draft, commit.namespace, lost)?,
        DeleteTarget::Rows { view, rows } => {
            check_size(rows.chunks())?;
            let mut touched = TouchedNamespaces::default();
            let marked = mark(touched.namespace(draft, commit.namespace)?, *view, rows)?;
            touched.put_back(draft);
            marked
        }
    };
    let is_whole_namespace = commit.target == DeleteTarget::Namespace;
    // A delete that joins a request has a later deadline than a repeated command. Even without matches, it
    // must purge replaced rows.
    let is_joining = draft.storage_version >= StorageVersion::V3
        && known.as_ref().is_some_and(|known| {
            known.requested_at_ms.saturating_add(commit.purge_within_ms) > known.deadline_ms
        });
    let (rows, requested_at_ms) = match known {
        Some(_) if rows == 0 && !is_whole_namespace && !is_joining => return Ok(Reply::Done),
        Some(known) => (known.rows.saturating_add(rows), known.requested_at_ms),
        None => make_room(draft, commit.namespace).map(|()| (rows, draft.state_time_ms))?,
    };
    // Further rows restart the purge, which may have passed them already.
    let request = DeleteRequest {
        id: commit.id,
        namespace: commit.namespace,
        name: before.name.to_string(),
        namespace_created_at_ms: before.created_at_ms,
        is_whole_namespace,
        rows,
        requested_at_ms,
        deadline_ms: requested_at_ms.saturating_add(commit.purge_within_ms),
        state: DeleteState::Waiting,
        state_since_ms: draft.state_time_ms,
        retired_at_ms: None,
        changed_at: draft.version,
    };
    draft.delete_requests.insert_mut(commit.id, Arc::new(request));
    Ok(Reply::Done)
}

pub(super) fn commit_updates(draft: &mut Manifest, commit: &CommitUpdates) -> Result<Reply, Rejection> {
    check_version(draft)?;
    if let Some(reply) = batch::repeat(draft, &commit.batch) {
        return reply;
    }
    check_size(commit.parts.iter().flat_map(|part| &part.replaced).map(|(_, rows)| rows.chunks()).sum())?;
    let reply = match &commit.seal {
        Some(seal) => seal::commit_with_batch(draft, &commit.batch, seal)?,
        None => batch::commit(draft, &commit.batch)?,
    };
    let Reply::BatchCommitted { outcomes } = &reply else { return Ok(reply) };
    let mut touched = TouchedNamespaces::default();
    for part in &commit.parts {
        let namespace = touched.namespace(draft, part.namespace)?;
        if namespace.row_changes.update_batches != part.update_batches {
            return Err(Rejection::UpdateConflict { namespace: part.namespace });
        }
        namespace.row_changes.update_batches = part.update_batches.wrapping_add(1);
        let mut replaced = DeletedRows::default();
        for (index, rows) in &part.replaced {
            if commit.batch.slices.get(*index as usize).is_none_or(|slice| slice.namespace != part.namespace)
            {
                return Err(invalid(format!(
                    "NS-1: the batch has no slice {index} in namespace {}",
                    part.namespace
                )));
            }
            if outcomes[*index as usize] == SliceOutcome::Accepted {
                rows.iter().for_each(|(chunk, offsets)| replaced.insert(chunk, offsets));
            }
        }
        mark(namespace, part.view, &replaced)?;
    }
    touched.put_back(draft);
    Ok(reply)
}

pub(super) fn advance(draft: &mut Manifest, advance: &AdvanceDeletes) -> Result<Reply, Rejection> {
    let (state, now_ms) = (advance.state, draft.state_time_ms);
    for (id, expected) in &advance.requests {
        if let Some(request) = draft
            .delete_requests
            .get_mut(id)
            .filter(|request| request.changed_at == *expected && request.state < state)
        {
            let request = Arc::make_mut(request);
            (request.state, request.state_since_ms, request.changed_at) = (state, now_ms, draft.version);
            request.retired_at_ms =
                request.retired_at_ms.or((state >= DeleteState::Collecting).then_some(now_ms));
        }
    }
    Ok(Reply::Done)
}

/// SV-1: binaries that support only storage version 1 would return deleted rows.
pub(super) fn check_version(draft: &Manifest) -> Result<(), Rejection> {
    if draft.storage_version >= StorageVersion::V2 { Ok(()) } else { Err(Rejection::StorageVersionTooOld) }
}

fn check_size(chunks: usize) -> Result<(), Rejection> {
    if chunks <= DELETE_CHUNKS_MAX {
        Ok(())
    } else {
        Err(invalid(format!("a command can delete rows of at most {DELETE_CHUNKS_MAX} chunks")))
    }
}

fn make_room(draft: &mut Manifest, namespace: NamespaceId) -> Result<(), Rejection> {
    let unpurged = draft
        .delete_requests
        .values()
        .filter(|request| request.namespace == namespace && request.state != DeleteState::Purged)
        .count();
    if unpurged >= NAMESPACE_REQUESTS_MAX {
        return Err(Rejection::TooManyDeletes);
    }
    while draft.delete_requests.size() >= DELETE_REQUESTS_MAX {
        let purged = draft.delete_requests.values().filter(|request| request.state == DeleteState::Purged);
        match purged.min_by_key(|request| request.changed_at).map(|request| request.id) {
            Some(oldest) => _ = draft.delete_requests.remove_mut(&oldest),
            // Other namespaces must not block this one. Its further deletes join this request.
            None if unpurged == 0 && draft.storage_version >= StorageVersion::V3 => break,
            None => return Err(Rejection::TooManyDeletes),
        }
    }
    Ok(())
}

/// Marks the rows that still exist, so that row counts can be computed from the manifest (CT-1). Returns how
/// many were not marked before.
fn mark(namespace: &mut NamespaceManifest, view: CommitIndex, rows: &DeletedRows) -> Result<u64, Rejection> {
    if view < namespace.row_changes.purged_since && !rows.is_empty() {
        return Err(Rejection::StaleView { namespace: namespace.id });
    }
    let (before, ends) = (namespace.deleted.rows(), sealed_ends(namespace, rows));
    for (chunk, offsets) in rows.iter() {
        let slices = namespace.chunks.get(&chunk).into_iter().flat_map(|record| record.slices.iter());
        let stored = slices
            .map(|slice| slice.first_offset..slice.first_offset + slice.rows)
            .chain(ends.get(&chunk).map(|end| 0..*end));
        let mut missing = Block::FULL;
        stored
            .filter(|run| !run.is_empty())
            .for_each(|run| missing.remove_run(Run { start: run.start, last: run.end - 1 }));
        let offsets = Block(std::array::from_fn(|word| offsets.0[word] & !missing.0[word]));
        namespace.deleted.insert(chunk, &namespace.row_changes.purged.subtract_from(chunk, &offsets));
    }
    Ok(namespace.deleted.rows() - before)
}

/// Returns the end offsets of the sealed chunks among those of `rows`.
fn sealed_ends(namespace: &NamespaceManifest, rows: &DeletedRows) -> BTreeMap<ChunkId, u16> {
    let wanted: BTreeSet<ChunkId> =
        rows.iter().map(|(chunk, _)| chunk).filter(|chunk| !namespace.chunks.contains_key(chunk)).collect();
    let mut ends = BTreeMap::new();
    // Recent entries are updated most, and are in the newest packs.
    for pack in namespace.packs.values().rev() {
        if ends.len() == wanted.len() {
            break;
        }
        ends.extend(
            pack.chunks
                .iter()
                .filter(|chunk| wanted.contains(&chunk.chunk))
                .map(|chunk| (chunk.chunk, chunk.end_offset)),
        );
    }
    ends
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delete(
        draft: &mut Manifest,
        id: u64,
        namespace: u32,
        purge_within_ms: i64,
    ) -> Result<Reply, Rejection> {
        let target = DeleteTarget::Rows { view: draft.version, rows: DeletedRows::default() };
        commit(draft, &CommitDelete { id, namespace: NamespaceId(namespace), purge_within_ms, target })
    }

    /// Two namespaces, the first of which has request 0.
    fn manifest(version: StorageVersion) -> Manifest {
        let mut draft = Manifest::default();
        for id in [1, 2].map(NamespaceId) {
            draft.namespaces.insert_mut(id, Arc::new(NamespaceManifest::new(id, format!("n{id}").into(), 0)));
        }
        draft.storage_version = version;
        delete(&mut draft, 0, 1, 10).unwrap();
        draft
    }

    #[test]
    fn full_cluster_accepts_one_request_of_each_other_namespace() {
        for (version, is_accepted) in [(StorageVersion::V2, false), (StorageVersion::V3, true)] {
            let mut draft = manifest(version);
            let first = draft.delete_requests[&0].clone();
            (1..DELETE_REQUESTS_MAX as u64)
                .for_each(|id| draft.delete_requests.insert_mut(id, first.clone()));
            assert_eq!(delete(&mut draft, 20_000, 2, 10).is_ok(), is_accepted);
            assert_eq!(delete(&mut draft, 20_001, 2, 10), Err(Rejection::TooManyDeletes));
        }
    }

    #[test]
    fn joining_delete_without_matches_restarts_the_purge_but_a_repeat_does_not() {
        let mut draft = manifest(StorageVersion::V3);
        Arc::make_mut(draft.delete_requests.get_mut(&0).unwrap()).state = DeleteState::Collecting;
        for (purge_within_ms, state) in [(10, DeleteState::Collecting), (11, DeleteState::Waiting)] {
            delete(&mut draft, 0, 1, purge_within_ms).unwrap();
            assert_eq!(draft.delete_requests[&0].state, state);
        }
    }
}
