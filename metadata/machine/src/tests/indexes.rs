//! Declaring vector fields, and adding and merging vector indexes.

use super::*;
use siltstone_core::IndexId;
use siltstone_format::manifest::{
    FieldKind, IndexDefinition, IndexField, IndexName, KeyPrefix, VectorIndexRole, VectorLayout,
    VectorMetric, VectorVariant,
};

const FIELD: &str = "text";

/// A group with a namespace of two sealed chunks and an open one, and a job.
fn group() -> (Group, NamespaceId, [ChunkId; 3], Epoch) {
    let mut group = Group::new();
    let (writer, shop, job) = (group.writer(1), group.namespace("shop"), group.job("index"));
    let chunks = [group.closed(writer, shop, 5), group.closed(writer, shop, 7)];
    let seal = group.seal(job, shop, &chunks);
    assert_eq!(group.apply(CommandBody::CommitSeal(seal)), Reply::Done);
    let open = group.chunk(writer);
    group.commit(writer, vec![slice(shop, open, 0, 3)]);
    assert_eq!(group.declare(shop, FIELD, 8), Reply::VectorField { dimension: 8 });
    (group, shop, [chunks[0], chunks[1], open], job)
}

impl Group {
    pub(super) fn declare(&mut self, namespace: NamespaceId, field: &str, dimension: u16) -> Reply {
        self.apply(CommandBody::DeclareVectorField { namespace, field: field.to_owned(), dimension })
    }

    /// Builds a commit that replaces the indexes in `gone` with one index over `chunks`.
    pub(super) fn indexes(
        &mut self,
        epoch: Epoch,
        namespace: NamespaceId,
        gone: &[VectorIndexId],
        chunks: &[ChunkId],
        vectors: u32,
    ) -> CommitIndexes {
        let object = self.object(epoch);
        let index = VectorIndexRecord {
            id: VectorIndexId(self.id(epoch)),
            object: object.id,
            field: FIELD.to_owned(),
            dimension: 8,
            role: Default::default(),
            vectors,
            addresses: CheckedRange { offset: 16, len: 50, crc32c: 2 },
            range: ByteRange { offset: 66, len: 500 },
            chunks: ChunkList::new(chunks).unwrap(),
        };
        CommitIndexes {
            epoch,
            object,
            parts: vec![NamespaceIndexChange {
                namespace,
                indexes_in: gone.to_vec(),
                indexes_out: vec![index],
            }],
        }
    }
}

#[test]
fn first_field_declaration_wins() {
    let (mut group, shop, ..) = group();
    assert_eq!(group.declare(shop, FIELD, 9), Reply::VectorField { dimension: 8 });
    assert_eq!(group.declare(shop, "image", 4_096), Reply::VectorField { dimension: 4_096 });
    is_invalid(group.declare(shop, "none", 0), "a dimension of 0");
    is_invalid(group.declare(shop, "wide", 4_097), "a dimension that is too large");
    is_invalid(group.declare(shop, "", 8), "a field without a name");
    is_invalid(group.declare(shop, &"x".repeat(256), 8), "a name that is too long");
    (2..32).for_each(|number| {
        assert_eq!(group.declare(shop, &format!("f{number}"), 1), Reply::VectorField { dimension: 1 })
    });
    is_invalid(group.declare(shop, "one more", 8), "more fields than there may be");
    let nobody = NamespaceId(99);
    assert_eq!(
        group.declare(nobody, FIELD, 8),
        Reply::Rejected(Rejection::UnknownNamespace { namespace: nobody })
    );
}

#[test]
fn indexes_are_added_merged_and_dropped_with_namespace() {
    let (mut group, shop, [one, two, _], job) = group();
    let first = group.indexes(job, shop, &[], &[one], 5);
    let second = group.indexes(job, shop, &[], &[two], 6);
    for commit in [&first, &second, &first] {
        assert_eq!(
            group.apply(CommandBody::CommitIndexes(commit.clone())),
            Reply::Done,
            "a repeat is answered as the first time"
        );
    }
    let ids = [&first, &second].map(|commit| commit.parts[0].indexes_out[0].id);
    let joined = group.indexes(job, shop, &ids, &[one, two], 11);
    assert_eq!(group.apply(CommandBody::CommitIndexes(joined.clone())), Reply::Done);
    let manifest = group.machine.manifest().clone();
    assert_eq!(
        manifest.namespace(shop).unwrap().vector_indexes.values().map(AsRef::as_ref).collect::<Vec<_>>(),
        [&joined.parts[0].indexes_out[0]]
    );
    assert!(matches!(manifest.object_fate(job, first.object.id), GcStatus::Retired { .. }));
    let lost = group.indexes(job, shop, &ids[..1], &[one], 5);
    assert_eq!(
        group.apply(CommandBody::CommitIndexes(lost)),
        Reply::Rejected(Rejection::IndexConflict { index: ids[0] })
    );
    assert_eq!(group.apply(CommandBody::DropNamespace { name: "shop".into() }), Reply::Done);
    assert!(matches!(group.machine.manifest().object_fate(job, joined.object.id), GcStatus::Retired { .. }));
}

#[test]
fn indexed_chunk_is_sealed_with_one_index_per_field() {
    let (mut group, shop, [one, two, open], job) = group();
    let first = group.indexes(job, shop, &[], &[one], 5);
    assert_eq!(group.apply(CommandBody::CommitIndexes(first)), Reply::Done);
    for (chunks, conflict) in [(&[one][..], one), (&[one, two][..], one), (&[open][..], open)] {
        let commit = group.indexes(job, shop, &[], chunks, 5);
        assert_eq!(
            group.apply(CommandBody::CommitIndexes(commit)),
            Reply::Rejected(Rejection::CoverConflict { chunk: conflict })
        );
    }
}

#[test]
fn index_can_shrink_from_storage_version_3() {
    let (mut group, shop, [one, two, _], job) = group();
    let whole = group.indexes(job, shop, &[], &[one, two], 11);
    assert_eq!(group.apply(CommandBody::CommitIndexes(whole.clone())), Reply::Done);
    let part = group.indexes(job, shop, &[whole.parts[0].indexes_out[0].id], &[one], 5);
    group.apply(CommandBody::RaiseVersion { version: 4 });
    is_invalid(group.apply(CommandBody::CommitIndexes(part.clone())), "released members reject it");
    group.apply(CommandBody::RaiseVersion { version: 5 });
    assert_eq!(group.apply(CommandBody::CommitIndexes(part)), Reply::Done);
}

#[test]
fn inconsistent_index_is_rejected() {
    let (mut group, shop, [one, two, _], job) = group();
    let first = group.indexes(job, shop, &[], &[one], 5);
    assert_eq!(group.apply(CommandBody::CommitIndexes(first.clone())), Reply::Done);
    let gone = [first.parts[0].indexes_out[0].id];
    let good = group.indexes(job, shop, &gone, &[one, two], 11);
    type Change = fn(&mut CommitIndexes);
    let changes: [(&str, Change); 9] = [
        ("an empty index", |commit| commit.parts[0].indexes_out[0].vectors = 0),
        ("fewer vectors than went", |commit| commit.parts[0].indexes_out[0].vectors = 4),
        ("an unknown field", |commit| commit.parts[0].indexes_out[0].field.push('x')),
        ("another dimension", |commit| commit.parts[0].indexes_out[0].dimension = 9),
        ("an index in another object", |commit| commit.parts[0].indexes_out[0].object.0 += 1),
        ("an index past the end of its object", |commit| commit.parts[0].indexes_out[0].range.len = 950),
        ("addresses past the end of the object", |commit| {
            commit.parts[0].indexes_out[0].addresses.offset = 951
        }),
        ("chunks that are lost", |commit| {
            let two = commit.parts[0].indexes_out[0].chunks.iter().last().unwrap();
            commit.parts[0].indexes_out[0].chunks = ChunkList::new(&[two]).unwrap();
        }),
        ("a namespace twice", |commit| {
            commit.parts.push(NamespaceIndexChange { indexes_out: vec![], ..commit.parts[0].clone() })
        }),
    ];
    for (what, change) in changes {
        let mut commit = good.clone();
        change(&mut commit);
        is_invalid(group.apply(CommandBody::CommitIndexes(commit)), what);
    }
    assert_eq!(group.apply(CommandBody::CommitIndexes(good)), Reply::Done);
}

impl Group {
    /// Defines or drops a cluster index that declares the vector field.
    pub(super) fn put_vector_index(&mut self, name: &str, declared: Option<(VectorMetric, VectorLayout)>) {
        let definition = declared.map(|(metric, layout)| IndexDefinition {
            prefixes: vec![KeyPrefix::parse("shop/", None)],
            fields: vec![IndexField { name: FIELD.to_owned(), kind: FieldKind::Vector { metric, layout } }],
        });
        let name = IndexName { owner: None, name: name.to_owned() };
        let expected = self.machine.manifest().indexes.get(&name).map_or(IndexId(0), |record| record.id);
        assert_eq!(self.apply(CommandBody::PutIndex { name, definition, expected }), Reply::Done);
    }

    /// Commits an index with a role, and returns the reply and the object.
    pub(super) fn commit_role(
        &mut self,
        job: Epoch,
        namespace: NamespaceId,
        chunk: ChunkId,
        role: VectorIndexRole,
    ) -> (Reply, ObjectId) {
        let mut commit = self.indexes(job, namespace, &[], &[chunk], 5);
        commit.parts[0].indexes_out[0].role = role;
        let (view, object) = (self.machine.manifest().version, commit.object.id);
        (self.apply(CommandBody::CommitDerived { view, commit: DerivedCommit::Indexes(commit) }), object)
    }
}

#[test]
fn a_declared_variant_exists_while_an_index_declares_it_and_the_default_index_lacks_it() {
    let (mut group, shop, [one, two, _], job) = group();
    let (l2, cosine) = ((VectorMetric::L2, VectorLayout::Graph), (VectorMetric::Cosine, VectorLayout::Graph));
    let declared = |(metric, layout)| VectorIndexRole::Declared(VectorVariant::new(metric, layout));
    let is_retired = |group: &Group, object| {
        matches!(group.machine.manifest().object_fate(job, object), GcStatus::Retired { .. })
    };
    assert_eq!(
        group.commit_role(job, shop, one, declared(l2)).0,
        Reply::Rejected(Rejection::StorageVersionTooOld)
    );
    group.apply(CommandBody::RaiseVersion { version: 4 });
    let (reply, late) = group.commit_role(job, shop, one, declared(l2));
    assert!(reply == Reply::Done && is_retired(&group, late), "no index declares it");

    [("a", l2), ("b", l2), ("c", cosine)]
        .into_iter()
        .for_each(|(name, declared)| group.put_vector_index(name, Some(declared)));
    let [of_l2, of_cosine] =
        [l2, cosine].map(|variant| group.commit_role(job, shop, one, declared(variant)).1);
    assert!(!is_retired(&group, of_l2) && !is_retired(&group, of_cosine));
    assert_eq!(
        group.commit_role(job, shop, one, declared(l2)).0,
        Reply::Rejected(Rejection::CoverConflict { chunk: one })
    );

    let [default, _] = [one, two]
        .map(|chunk| group.commit_role(job, shop, chunk, VectorIndexRole::Default(VectorLayout::Graph)).1);
    assert!(is_retired(&group, of_cosine), "the default index has this variant");
    let manifest = group.machine.manifest();
    let statuses = manifest.indexes.iter().map(|index| manifest.index_status(index, |_| true));
    assert!(
        statuses
            .map(|status| (status.queued_entries, status.fields.vector, status.bytes))
            .eq([(0, 10, 0); 3])
    );

    group.put_vector_index("a", None);
    assert!(!is_retired(&group, of_l2), "another index declares it");
    group.put_vector_index("b", Some((VectorMetric::InnerProduct, VectorLayout::Graph)));
    group.put_vector_index("c", None);
    assert!(is_retired(&group, of_l2) && !is_retired(&group, default));

    group.put_vector_index("a", Some(l2));
    let of_l2 = group.commit_role(job, shop, one, declared(l2)).1;
    group.apply(CommandBody::RaiseVersion { version: 4 });
    assert!(!is_retired(&group, of_l2));
    group.apply(CommandBody::RaiseVersion { version: 5 });
    assert!(is_retired(&group, of_l2) && !is_retired(&group, default), "no indexer reads variants any more");
}
