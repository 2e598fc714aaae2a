use super::*;
use crate::admit::AdmittedEntry;
use crate::append::Appender;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, Entry, EntryFlags, Incarnation, ManualClock, Value, WriterId};
use siltstone_format::command::{ClientKey, CommandBody, CommitBatch, SliceCommit};
use siltstone_format::manifest::{BatchRecord, CheckedRange};
use siltstone_metadata_client::local::LocalMetadata;
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};

fn shards(namespace: NamespaceId, producer: &str, sequence: u64, count: usize) -> ClientBatch {
    let entry = |number: usize| {
        let attributes = vec![(SHARD_URI_ATTRIBUTE.to_owned(), Value::Str(format!("s3://logs/{number}")))];
        let entry = Entry { body: b"shard".into(), attributes: attributes.into(), ..Entry::default() };
        AdmittedEntry {
            entry,
            timestamp_ns: number as i64,
            flags: EntryFlags::default(),
            has_id: false,
            is_insert: false,
        }
    };
    let key = ClientKey { principal: "local".into(), producer: producer.into(), sequence };
    ClientBatch { namespace, key: Some(key), entries: (0..count).map(entry).collect() }
}

#[tokio::test]
async fn bulk_requires_large_new_keyed_shard_batches_and_version_2() {
    let metadata = LocalMetadata::new(Incarnation(1), Arc::new(ManualClock::at_ns(1)));
    let shop = NamespaceId(1);
    metadata.create_namespace("shop").await.unwrap();
    let (mut detector, large) = (BulkDetector::default(), || shards(shop, "a", 1, BULK_ENTRIES_MIN));
    assert!(!detector.is_bulk(&metadata.manifest(), &large()));

    metadata
        .apply(CommandBody::RaiseVersion { version: StorageVersion::V2.command_version() })
        .await
        .unwrap();
    let manifest = metadata.manifest();
    let mut mixed = large();
    mixed.entries[7].entry.attributes.clear();
    for batch in [mixed, ClientBatch { key: None, ..large() }, shards(shop, "a", 1, BULK_ENTRIES_MIN - 1)] {
        assert!(!detector.is_bulk(&manifest, &batch));
    }
    assert!(detector.is_bulk(&manifest, &large()));
    assert!(detector.is_bulk(&manifest, &shards(shop, "a", 2, 1)), "the rest of the same import");
    assert!(
        !detector.is_bulk(&manifest, &shards(shop, "a", 3, 1)),
        "a trickle would leave a chunk for each entry"
    );
    assert!(!detector.is_bulk(&manifest, &shards(shop, "b", 2, 1)));

    let epoch = metadata.register_writer(WriterId(1)).await.unwrap();
    let (id, chunk) = (
        metadata.allocate_ids(epoch, 1).await.unwrap(),
        metadata.allocate_chunk_ids(epoch, 1).await.unwrap(),
    );
    let (range, key) = (CheckedRange { offset: 0, len: 1, crc32c: 0 }, large().key);
    let slice = SliceCommit {
        namespace: shop,
        chunk,
        first_offset: 0,
        rows: 1,
        range,
        timestamp_min_ns: 0,
        timestamp_max_ns: 0,
        body_bytes: 1,
        key,
    };
    let batch = BatchRecord { id: siltstone_core::BatchId(id), epoch, len_bytes: 1, footer: range };
    metadata
        .commit_batch(CommitBatch { epoch, batch, slices: vec![slice], close: Vec::new() })
        .await
        .unwrap();
    assert!(!detector.is_bulk(&metadata.manifest(), &large()), "a duplicate");
}

#[test]
fn bulk_rows_get_whole_closed_chunks_and_one_pack_for_each_namespace() {
    let (mut appender, shop, bank) = (Appender::default(), NamespaceId(1), NamespaceId(2));
    appender.add_chunk_ids(ChunkId(100), 50);
    appender.append(&shards(shop, "agent", 1, 3), 0, false);
    for batch in [shards(shop, "a", 1, 2_000), shards(bank, "b", 1, 300), shards(shop, "a", 2, 100)] {
        appender.append(&batch, 0, true);
    }
    let flush = appender.take_flush();
    assert_eq!(
        flush.slices.iter().map(|slice| (slice.chunk, slice.rows.len())).collect::<Vec<_>>(),
        [(ChunkId(100), 3)]
    );
    let chunks = BulkChunks::new(flush.bulk);
    assert_eq!(chunks.ids_needed(), 5);
    let (bytes, seal) = chunks.build(Epoch(3), 10, StorageVersion::V2).unwrap();
    assert_eq!((seal.object.id, seal.object.len_bytes), (ObjectId(10), bytes.len() as u64));
    let shape = |part: &NamespaceSeal| {
        (
            part.packs[0].id.0,
            part.segments[0].id.0,
            part.inputs.iter().map(|input| input.end_offset).collect(),
        )
    };
    let full = CHUNK_ROWS_MAX as u16;
    assert_eq!(
        seal.parts.iter().map(shape).collect::<Vec<_>>(),
        [(11, 12, vec![full, 2_100 - full]), (13, 14, vec![300])]
    );
    assert_eq!(flush.close.len(), 3);
    assert!(seal.parts.iter().flat_map(|part| &part.inputs).all(|input| flush.close.contains(&input.chunk)));
    assert!(appender.take_flush().is_empty());
}
