//! The commands and snapshot shards of deletes, updates and purges (version 4), which have their own golden
//! files.

use crate::metadata::{
    changes, check_commands, check_damage, check_forged_command, check_forged_snapshot, check_golden,
    check_replies, command, read_golden, sample, snapshot_lines,
};
use proptest::prelude::*;
use siltstone_core::{ChunkId, CommitIndex, NamespaceId, RowAddress, VectorSetId};
use siltstone_format::command::{
    AdvanceDeletes, Command, CommandBody, CommitDelete, CommitPurge, CommitUpdates, CommitVectors,
    DeleteTarget, DerivedCommit, LostSlices, NamespacePurge, NamespaceUpdate, Rejection, Reply,
};
use siltstone_format::manifest::{
    DeleteRequest, DeleteState, DeletedRows, Manifest, RowChanges, StorageVersion,
};
use std::sync::Arc;

fn commands() -> Vec<Command> {
    let bodies = || sample::commands().into_iter().map(|command| command.body);
    let batch = bodies()
        .find_map(|body| if let CommandBody::CommitBatch(batch) = body { Some(batch) } else { None })
        .unwrap();
    let merge = bodies()
        .find_map(|body| if let CommandBody::CommitMerge(merge) = body { Some(merge) } else { None })
        .unwrap();
    let (namespace, view, epoch, object) = (NamespaceId(2), CommitIndex(70), merge.epoch, merge.object);
    let runs: DeletedRows =
        [0, 1, 2, 900, 2_047].map(|offset| RowAddress::new(ChunkId(5), offset)).into_iter().collect();
    let mut with_bitmap = runs.clone();
    with_bitmap.insert(ChunkId(300), &(0..2_048).step_by(3).collect());
    let delete = |target| {
        CommandBody::CommitDelete(CommitDelete { id: 1 << 60, namespace, purge_within_ms: 3_600_000, target })
    };
    let parts =
        vec![NamespaceUpdate { namespace, update_batches: 8, view, replaced: vec![(1, runs.clone())] }];
    let part = NamespacePurge {
        merge: merge.parts[0].clone(),
        rows: runs,
        sets_in: vec![VectorSetId(12)],
        sets_out: Vec::new(),
    };
    let bodies = [
        delete(DeleteTarget::Rows { view, rows: with_bitmap }),
        delete(DeleteTarget::Namespace),
        CommandBody::CommitUpdates(CommitUpdates { batch, seal: None, parts }),
        CommandBody::CommitPurge(CommitPurge { epoch, object: Some(object), part }),
        CommandBody::CommitDerived {
            view,
            commit: DerivedCommit::Vectors(CommitVectors { epoch, object, parts: Vec::new() }),
        },
        CommandBody::AdvanceDeletes(AdvanceDeletes {
            epoch,
            requests: vec![(1 << 60, view)],
            state: DeleteState::Collecting,
        }),
    ];
    bodies.map(|body| Command { proposed_at_ms: 1_700_000_000_000, body }).into()
}

fn manifest() -> Manifest {
    let mut manifest = Manifest { storage_version: StorageVersion::V2, ..sample::manifest() };
    let mut namespace =
        manifest.namespaces.values().find(|namespace| !namespace.packs.is_empty()).unwrap().as_ref().clone();
    let chunk = namespace.sealed_chunks().next().unwrap().1.chunk;
    let row = |offset| DeletedRows::from_iter([RowAddress::new(chunk, offset)]);
    namespace.deleted = row(0);
    namespace.row_changes = RowChanges {
        update_batches: 8,
        purged_at: CommitIndex(3),
        purged: row(1),
        purged_since: CommitIndex(2),
    };
    let request = DeleteRequest {
        id: 1 << 60,
        namespace: namespace.id,
        name: namespace.name.to_string(),
        namespace_created_at_ms: namespace.created_at_ms,
        is_whole_namespace: false,
        rows: 2,
        requested_at_ms: 1_000,
        deadline_ms: 9_000,
        state: DeleteState::Purged,
        state_since_ms: 3_000,
        retired_at_ms: Some(2_000),
        changed_at: CommitIndex(4),
    };
    manifest.delete_requests.insert_mut(request.id, Arc::new(request));
    manifest.namespaces.insert_mut(namespace.id, Arc::new(namespace));
    manifest
}

#[test]
fn a_delete_of_lost_slices_matches_version_6_bytes() {
    let lost = LostSlices { chunk: ChunkId(5), first_offsets: vec![0, 300], body_bytes: 9 };
    let target = DeleteTarget::Slices(vec![lost]);
    let delete = CommitDelete { id: 7, namespace: NamespaceId(2), purge_within_ms: 4, target };
    let sample = Command { proposed_at_ms: 1, body: CommandBody::CommitDelete(delete) };
    let bytes = sample.encode().unwrap();
    assert_eq!(&bytes[..6], b"SLcm\x06\0");
    assert_eq!(bytes[14..], [2, 23, 7, 2, 8, 2, 1, 5, 2, 0, 0xac, 2, 9]);
    assert_eq!(command(&bytes), Ok(sample));
}

#[test]
fn commands_and_rejections_match_version_4_bytes() {
    check_commands("command-deletes-v4.hex", &commands());
    assert!(
        commands().iter().all(|command| command.body.since_version() == StorageVersion::V2.command_version())
    );
    check_damage(&commands()[0].encode().unwrap(), command);
    let namespace = NamespaceId(2);
    let rejections = [
        ("storage_version_too_old", Rejection::StorageVersionTooOld),
        ("update_conflict", Rejection::UpdateConflict { namespace }),
        ("stale_view", Rejection::StaleView { namespace }),
        ("too_many_deletes", Rejection::TooManyDeletes),
    ];
    check_replies(
        "reply-deletes-v1.hex",
        &rejections.map(|(name, rejection)| (name, Reply::Rejected(rejection))),
    );
}

#[test]
fn snapshot_with_deletes_matches_version_4_bytes() {
    check_golden("snapshot-deletes-v4.hex", &snapshot_lines(&manifest()));
    assert_eq!(read_golden("snapshot-deletes-v4.hex"), manifest());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn forged_deletes_are_rejected_or_decode_differently(which: prop::sample::Index, changes in changes()) {
        check_forged_command(which.get(&commands()), &changes);
        check_forged_snapshot(&manifest(), which, &changes);
    }
}
