//! The slots of version 4, compared with the columns.

use super::row_pages::{SampleRow, range, rows_of, sample_row, shards};
use super::sample::NAMESPACE;
use super::{check_object, golden, object, part, read_pack, shown};
use bytes::Bytes;
use proptest::prelude::*;
use siltstone_core::RowAddress;
use siltstone_format::Rows;
use siltstone_format::container::verify;
use siltstone_format::manifest::{ByteRange, CheckedRange, StorageVersion};
use siltstone_format::pack::{ChunkEntry, PackReader, PackWriter, RowSlot, footer_of_pack};

const DIMENSION: usize = 192;

/// Rows that have no second vector.
fn single_field(mut samples: Vec<SampleRow>, is_half: bool) -> Rows {
    samples.iter_mut().for_each(|sample| sample.variant = sample.variant % 80 * 3 + 1);
    rows_of(&samples, DIMENSION, is_half)
}

fn address_of(entry: &ChunkEntry, row: usize) -> RowAddress {
    RowAddress::new(entry.chunk, entry.offset_of(row).expect("a row"))
}

/// Compares the slots of a pack with its chunks. Returns which chunks have slots.
fn check_slots(bytes: &[u8], pack: &ByteRange, footer: &CheckedRange, chunks: &[Rows]) -> Vec<bool> {
    assert_eq!(shown(&read_pack(bytes, pack, footer).expect("its chunks")), shown(chunks));
    let reader = PackReader::open(part(bytes, footer), footer, pack).expect("a footer");
    for (entry, rows) in reader.chunks().iter().zip(chunks) {
        for (row, (layout, at)) in (0..rows.len()).filter_map(|row| Some((row, entry.slot_of(row)?))) {
            let slot =
                RowSlot::new(layout, address_of(entry, row), Bytes::copy_from_slice(range(bytes, &at)))
                    .expect("a slot");
            let mut expected = rows.entry(row, "");
            assert_eq!([slot.vector().expect("a vector")], *expected.vectors, "row {row}");
            expected.vectors[0].values.clear();
            // As text, so that NaN values compare equal.
            let found = slot.entry().expect("an entry");
            assert_eq!(format!("{found:?}"), format!("{:?}", (expected, rows.flags(row))), "row {row}");
        }
    }
    reader.chunks().iter().map(|entry| entry.slots.is_some()).collect()
}

fn round_trip(chunks: &[Rows], version: StorageVersion) -> Vec<bool> {
    let (object, pack, footer) = object(chunks, version);
    check_slots(&object.bytes, &pack, &footer, chunks)
}

/// Do not change them: the golden file contains them.
fn mixed_chunks() -> [Rows; 3] {
    [single_field(shards(7), true), rows_of(&shards(3), DIMENSION, true), single_field(shards(2), false)]
}

#[test]
fn golden_object_of_version_4_is_read_by_column_and_by_slot() {
    check_object("object-v4.hex", &mixed_chunks(), StorageVersion::V3);
    let bytes = golden("object-v4.hex", &[]);
    let pack = verify(&bytes).expect("a whole object").1.sections[1].range;
    let footer = footer_of_pack(part(&bytes, &pack), pack.offset).expect("a footer");
    assert_eq!(check_slots(&bytes, &pack.range(), &footer, &mixed_chunks()), [true, false, true]);
}

#[test]
fn golden_object_of_version_4_with_typed_values_is_read() {
    let mut samples = shards(24);
    for (row, sample) in (0..).zip(&mut samples) {
        sample.timestamp_ns = row * 1_234_567_891;
        let text = format!(
            "00:00:{:02}.{:09}Z from 10.0.0.{}",
            sample.timestamp_ns / 1_000_000_000,
            sample.timestamp_ns % 1_000_000_000,
            row % 3
        );
        sample.body = if row % 2 == 0 { text } else { format!(r#"{{"a":[{row}],"b":"x\ny"}}"#) }.into_bytes();
    }
    check_object("object-v4-typed.hex", &[single_field(samples, true)], StorageVersion::V3);
}

#[test]
fn slots_need_storage_version_3_long_vectors_and_short_records() {
    assert_eq!(round_trip(&mixed_chunks(), StorageVersion::V2), [false; 3]);
    let with_body = |body: Vec<u8>| {
        let mut samples = shards(5);
        samples[3].body = body;
        single_field(samples, true)
    };
    let incompressible = with_body((0..=255).collect());
    let long = with_body(vec![b'a'; 3_000]);
    let short_vectors = rows_of(&shards(3)[1..], 64, true);
    assert_eq!(round_trip(&[incompressible, long, short_vectors], StorageVersion::V3), [false; 3]);
}

#[test]
fn copied_chunks_keep_their_slots() {
    let (object, pack, footer) = object(&mixed_chunks(), StorageVersion::V3);
    let reader = PackReader::open(part(&object.bytes, &footer), &footer, &pack).expect("a footer");
    let mut writer = PackWriter::new(NAMESPACE, StorageVersion::V3);
    for entry in reader.chunks() {
        writer.copy_chunk(entry, range(&object.bytes, &entry.range_of_all())).expect("a copy");
    }
    assert_eq!(writer.finish().bytes, range(&object.bytes, &pack));
}

#[test]
fn slot_corruption_is_detected() {
    let (object, pack, footer) = object(&mixed_chunks(), StorageVersion::V3);
    let reader = PackReader::open(part(&object.bytes, &footer), &footer, &pack).expect("a footer");
    let (layout, at) = reader.chunks()[0].slot_of(3).expect("a slot");
    let bytes = range(&object.bytes, &at);
    let is_read_as = |row, bytes: &[u8]| {
        RowSlot::new(layout, address_of(&reader.chunks()[0], row), Bytes::copy_from_slice(bytes)).is_ok()
    };
    let is_read = |bytes: &[u8]| is_read_as(3, bytes);
    assert!(is_read(bytes) && !is_read_as(4, bytes));
    for place in 0..bytes.len() {
        let mut broken = bytes.to_vec();
        broken[place] ^= 1 << (place % 8);
        assert!(!is_read(&broken) && !is_read(&bytes[..place]), "byte {place}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    /// Full-precision vectors leave room for any sample's record.
    #[test]
    fn slots_equal_the_columns(samples in prop::collection::vec(sample_row(), 1..300)) {
        prop_assert_eq!(round_trip(&[single_field(samples, false)], StorageVersion::V3), [true]);
    }
}
