//! Deleting, replacing and purging rows. `Group::apply` also checks that snapshots restore each state, and
//! that rejections change nothing.

use super::*;
use siltstone_core::RowAddress;
use siltstone_format::command::{
    AdvanceDeletes, CommitDelete, CommitExpiry, CommitPurge, CommitUpdates, DeleteTarget, LostSlices,
    NamespaceExpiry, NamespacePurge, NamespaceUpdate,
};
use siltstone_format::manifest::{
    DeleteRequest, DeleteState, DeletedRows, NamespaceManifest, PackChunk, VectorIndexRole, VectorLayout,
    VectorMetric, VectorVariant,
};

/// A namespace with sealed chunks of 5 and 7 rows in one pack and segment, and an open chunk of 3.
struct Shop {
    group: Group,
    id: NamespaceId,
    writer: Epoch,
    job: Epoch,
    chunks: [ChunkId; 3],
}

impl Shop {
    fn new() -> Self {
        let mut group = Group::new();
        group.apply(CommandBody::RaiseVersion { version: 4 });
        let (writer, id, job) = (group.writer(1), group.namespace("shop"), group.job("merge"));
        let chunks = [group.closed(writer, id, 5), group.closed(writer, id, 7), group.chunk(writer)];
        let seal = group.seal(job, id, &chunks[..2]);
        assert_eq!(group.apply(CommandBody::CommitSeal(seal)), Reply::Done);
        group.commit(writer, vec![keyed(slice(id, chunks[2], 0, 3), "agent", 1)]);
        Self { group, id, writer, job, chunks }
    }

    fn namespace(&self) -> &NamespaceManifest {
        self.group.machine.manifest().namespace(self.id).unwrap()
    }

    fn request(&self, id: u64) -> &DeleteRequest {
        &self.group.machine.manifest().delete_requests[&id]
    }

    fn version(&self) -> CommitIndex {
        self.group.machine.manifest().version
    }

    /// Rows as positions in `chunks` and offsets.
    fn rows(&self, rows: &[(usize, usize)]) -> DeletedRows {
        rows.iter().map(|(chunk, offset)| RowAddress::new(self.chunks[*chunk], *offset)).collect()
    }

    fn delete_target(&mut self, id: u64, target: DeleteTarget) -> Reply {
        self.group.apply(CommandBody::CommitDelete(CommitDelete {
            id,
            namespace: self.id,
            purge_within_ms: 1_000,
            target,
        }))
    }

    fn delete(&mut self, id: u64, rows: &[(usize, usize)]) -> Reply {
        self.delete_target(id, DeleteTarget::Rows { view: self.version(), rows: self.rows(rows) })
    }

    /// Builds the purge of some rows, whose output has this many rows of each sealed chunk.
    fn purge(&mut self, rows: &[(usize, usize)], remaining: [u16; 2]) -> CommitPurge {
        let (object, namespace) = (self.group.object(self.job), self.namespace().clone());
        let chunks =
            namespace.sealed_chunks().zip(remaining).map(|((_, chunk), rows)| PackChunk { rows, ..chunk });
        let chunks: Vec<_> = chunks.filter(|chunk| chunk.rows > 0).collect();
        let pack = PackRecord {
            chunks: PackChunks::new(&chunks).unwrap(),
            ..self.group.pack(self.job, object, self.id, &[])
        };
        let ids: Vec<_> = chunks.iter().map(|chunk| chunk.chunk).collect();
        let merge = NamespaceMerge {
            namespace: self.id,
            segments_in: namespace.segments.keys().copied().collect(),
            segments_out: vec![self.group.segment(
                self.job,
                object,
                (remaining[0] + remaining[1]).into(),
                &ids,
            )],
            packs_in: namespace.packs.keys().copied().collect(),
            packs_out: vec![pack],
        };
        CommitPurge {
            epoch: self.job,
            object: Some(object),
            part: NamespacePurge { merge, rows: self.rows(rows), sets_in: vec![], sets_out: vec![] },
        }
    }

    fn updates(
        &mut self,
        slices: Vec<SliceCommit>,
        update_batches: u64,
        replaced: Vec<(u32, DeletedRows)>,
    ) -> CommitUpdates {
        let parts =
            vec![NamespaceUpdate { namespace: self.id, update_batches, view: self.version(), replaced }];
        CommitUpdates { batch: self.group.batch(self.writer, slices), seal: None, parts }
    }
}

#[test]
fn a_delete_needs_storage_version_2() {
    let mut group = Group::new();
    let delete = CommitDelete {
        id: 1,
        namespace: group.namespace("shop"),
        purge_within_ms: 0,
        target: DeleteTarget::Namespace,
    };
    assert_eq!(
        group.apply(CommandBody::CommitDelete(delete)),
        Reply::Rejected(Rejection::StorageVersionTooOld)
    );
}

#[test]
fn a_delete_marks_and_counts_each_existing_row_once() {
    let mut shop = Shop::new();
    for _ in 0..2 {
        assert_eq!(shop.delete(1, &[(0, 4), (0, 5), (2, 2), (2, 3)]), Reply::Done);
        assert_eq!(
            (&shop.namespace().deleted, shop.request(1).rows, shop.namespace().visible_rows()),
            (&shop.rows(&[(0, 4), (2, 2)]), 2, 13)
        );
    }
    shop.delete(2, &[(0, 4), (1, 0)]);
    assert_eq!((shop.request(2).rows, shop.request(2).deadline_ms), (1, shop.group.now_ms + 1_000));
    for _ in 0..2 {
        assert_eq!((shop.delete_target(3, DeleteTarget::Namespace), shop.request(3).rows), (Reply::Done, 12));
    }
    assert_eq!(shop.delete(4, &[]), Reply::Rejected(Rejection::UnknownNamespace { namespace: shop.id }));
}

#[test]
fn a_request_only_advances_and_further_rows_restart_it() {
    let mut shop = Shop::new();
    shop.delete(1, &[(0, 0)]);
    let advance = |shop: &mut Shop, expected, state| {
        shop.group.apply(CommandBody::AdvanceDeletes(AdvanceDeletes {
            epoch: shop.job,
            requests: vec![(1, expected), (9, expected)],
            state,
        }));
        (shop.request(1).state, shop.request(1).changed_at)
    };
    let first = shop.version();
    let (state, second) = advance(&mut shop, first, DeleteState::Collecting);
    assert_eq!((state, shop.request(1).retired_at_ms), (DeleteState::Collecting, Some(shop.group.now_ms)));
    assert_eq!(advance(&mut shop, second, DeleteState::Rewriting).0, DeleteState::Collecting);
    shop.delete(1, &[(0, 1)]);
    assert_eq!(
        (advance(&mut shop, second, DeleteState::Purged).0, shop.request(1).rows),
        (DeleteState::Waiting, 2)
    );
}

#[test]
fn an_update_replaces_rows_unless_its_slice_is_a_duplicate_or_another_update_came_first() {
    let mut shop = Shop::new();
    let slices = vec![
        keyed(slice(shop.id, shop.chunks[2], 3, 2), "agent", 1),
        keyed(slice(shop.id, shop.chunks[2], 5, 2), "agent", 2),
    ];
    // Offset 3 is burned, and offset 5 is replaced within its own batch.
    let replaced = vec![(0, shop.rows(&[(0, 0)])), (1, shop.rows(&[(1, 1), (2, 3), (2, 5)]))];
    let stale = shop.updates(slices.clone(), 1, replaced.clone());
    assert_eq!(
        shop.group.apply(CommandBody::CommitUpdates(stale)),
        Reply::Rejected(Rejection::UpdateConflict { namespace: shop.id })
    );
    let misplaced = shop.updates(slices.clone(), 0, vec![(2, DeletedRows::default())]);
    is_invalid(shop.group.apply(CommandBody::CommitUpdates(misplaced)), "a slice that does not exist");
    let updates = shop.updates(slices, 0, replaced);
    for _ in 0..2 {
        let outcomes = vec![SliceOutcome::Duplicate, SliceOutcome::Accepted];
        assert_eq!(
            shop.group.apply(CommandBody::CommitUpdates(updates.clone())),
            Reply::BatchCommitted { outcomes }
        );
        assert_eq!(
            (&shop.namespace().deleted, shop.namespace().row_changes.update_batches),
            (&shop.rows(&[(1, 1), (2, 5)]), 1)
        );
    }
}

#[test]
fn a_purge_unmarks_only_its_own_rows_and_a_late_delete_does_not_mark_them_again() {
    let mut shop = Shop::new();
    let (view, purged) = (shop.version(), [(0, 0), (0, 1), (0, 2), (0, 3), (0, 4), (1, 2)]);
    shop.delete(1, &purged);
    let purge = shop.purge(&purged, [0, 6]);
    shop.delete(2, &[(1, 3)]);
    for _ in 0..2 {
        assert_eq!(shop.group.apply(CommandBody::CommitPurge(purge.clone())), Reply::Done);
        assert_eq!((&shop.namespace().deleted, shop.namespace().visible_rows()), (&shop.rows(&[(1, 3)]), 8));
    }
    shop.delete_target(3, DeleteTarget::Rows { view, rows: shop.rows(&[(0, 1), (1, 2), (1, 4)]) });
    assert_eq!((shop.request(3).rows, shop.namespace().visible_rows()), (1, 7), "CT-1");
}

#[test]
fn a_purge_that_would_lose_or_resurrect_a_row_is_rejected() {
    let mut shop = Shop::new();
    shop.delete(1, &[(1, 2)]);
    for (rows, remaining) in
        [(&[(1, 2)][..], [5, 5]), (&[(1, 2)], [4, 6]), (&[(1, 2)], [5, 0]), (&[(1, 2), (1, 3)], [5, 5])]
    {
        let purge = shop.purge(rows, remaining);
        is_invalid(shop.group.apply(CommandBody::CommitPurge(purge)), &format!("{rows:?} {remaining:?}"));
    }
    let mut purge = shop.purge(&[(1, 2)], [5, 6]);
    (purge.part.merge.segments_in, purge.part.merge.segments_out) = Default::default();
    assert_eq!(
        shop.group.apply(CommandBody::CommitPurge(purge)),
        Reply::Rejected(Rejection::CoverConflict { chunk: shop.chunks[1] })
    );
}

#[test]
fn a_purge_removes_vector_indexes_and_rejects_vectors_that_were_computed_before_it() {
    let mut shop = Shop::new();
    shop.group.declare(shop.id, "text", 8);
    shop.group.add_model("ours", 8);
    let [kept, removed, late] =
        [0, 1, 1].map(|chunk| shop.group.indexes(shop.job, shop.id, &[], &[shop.chunks[chunk]], 5));
    [kept.clone(), removed]
        .into_iter()
        .for_each(|index| assert_eq!(shop.group.apply(CommandBody::CommitIndexes(index)), Reply::Done));
    shop.group.put_vector_index("near", Some((VectorMetric::L2, VectorLayout::Graph)));
    let declared = VectorIndexRole::Declared(VectorVariant::new(VectorMetric::L2, VectorLayout::Graph));
    shop.group.commit_role(shop.job, shop.id, shop.chunks[1], declared);
    assert_eq!(shop.namespace().vector_indexes.size(), 3);
    shop.delete(1, &[(1, 2)]);
    let (purge, vectors, view) = (
        shop.purge(&[(1, 2)], [5, 6]),
        shop.group.vectors(shop.job, &[(shop.id, "ours", 3)]),
        shop.version(),
    );
    assert_eq!(shop.group.apply(CommandBody::CommitPurge(purge)), Reply::Done);
    assert!(shop.namespace().vector_indexes.keys().eq([&kept.parts[0].indexes_out[0].id]));
    let stale = Reply::Rejected(Rejection::StaleView { namespace: shop.id });
    assert_eq!(shop.group.apply(CommandBody::CommitIndexes(late.clone())), stale);
    for commit in [DerivedCommit::Indexes(late), DerivedCommit::Vectors(vectors)] {
        assert_eq!(shop.group.apply(CommandBody::CommitDerived { view, commit: commit.clone() }), stale);
        assert_eq!(
            shop.group.apply(CommandBody::CommitDerived { view: shop.version(), commit }),
            Reply::Done
        );
    }
}

#[test]
fn delete_marks_are_removed_with_expired_chunks() {
    let mut shop = Shop::new();
    shop.delete(1, &[(0, 0), (2, 0)]);
    for _ in 0..3 {
        shop.group.now_ms += STATE_TIME_JUMP_MS_MAX;
        shop.group.namespace("shop");
    }
    let part = NamespaceExpiry {
        namespace: shop.id,
        before_ns: 1_000,
        own_retention: CommitIndex(0),
        common_retention: CommitIndex(0),
        packs: shop.namespace().packs.keys().copied().collect(),
        segments: shop.namespace().segments.keys().copied().collect(),
        indexes: Vec::new(),
    };
    assert_eq!(
        shop.group.apply(CommandBody::CommitExpiry(CommitExpiry { epoch: shop.job, parts: vec![part] })),
        Reply::Done
    );
    assert_eq!(shop.delete(2, &[(1, 0)]), Reply::Done);
    assert_eq!((&shop.namespace().deleted, shop.namespace().visible_rows()), (&shop.rows(&[(2, 0)]), 2));
}

#[test]
fn lost_slices_are_removed_once_and_their_offsets_stay_burned() {
    let mut shop = Shop::new();
    let open = shop.chunks[2];
    let (batch, _) = shop.group.commit(shop.writer, vec![slice(shop.id, open, 3, 4)]);
    let closed = shop.group.closed(shop.writer, shop.id, 6);
    shop.delete(1, &[(2, 0), (2, 4)]);
    let view = shop.version();
    let lost = |chunk, offset, body_bytes| LostSlices { chunk, first_offsets: vec![offset], body_bytes };
    let target =
        DeleteTarget::Slices(vec![lost(open, 3, 320), lost(closed, 0, 480), lost(shop.chunks[0], 0, 1)]);
    assert_eq!(shop.delete_target(2, target.clone()), Reply::Rejected(Rejection::StorageVersionTooOld));
    shop.group.apply(CommandBody::RaiseVersion { version: 6 });
    for _ in 0..2 {
        assert_eq!(shop.delete_target(2, target.clone()), Reply::Done);
        assert_eq!([shop.request(2).rows, shop.namespace().visible_rows()], [9, 14]);
        assert_eq!(shop.namespace().chunks[&open].body_bytes, 240);
    }
    assert!(shop.group.machine.manifest().retired_batches.get(batch).is_some());
    assert!(!shop.namespace().chunks.contains_key(&closed));

    assert_eq!(shop.group.commit(shop.writer, vec![slice(shop.id, open, 7, 1)]).1, accepted(1));
    shop.group.apply(CommandBody::CloseChunks { epoch: shop.writer, chunks: vec![open] });
    let seal = shop.group.seal(shop.job, shop.id, &[open]);
    assert_eq!(shop.group.apply(CommandBody::CommitSeal(seal)), Reply::Done);
    shop.delete_target(3, DeleteTarget::Rows { view, rows: shop.rows(&[(2, 1), (2, 5)]) });
    assert_eq!(shop.request(3).rows, 1);
}
