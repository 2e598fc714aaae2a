//! Black-box tests of batches, packs and objects: golden files, every flipped byte, and realistic log lines.

mod lines;
mod row_pages;
mod row_slots;
mod sample;

use sample::{NAMESPACE, chunks, chunks_with_fields, chunks_with_vectors, offsets};
use siltstone_core::ChunkId;
use siltstone_format::batch::{BatchWriter, decode_slice};
use siltstone_format::container::{
    ObjectBytes, ObjectKind, ObjectSection, ObjectWriter, SectionKind, verify,
};
use siltstone_format::manifest::{ByteRange, CheckedRange, StorageVersion};
use siltstone_format::pack::{ChunkEntry, PackError, PackReader, PackWriter, StoredChunk, footer_of_pack};
use siltstone_format::{DecodeError, Rows};
use siltstone_testkit::{Line, own_lines, real_lines};
use std::path::PathBuf;

const VERSIONS: [StorageVersion; 2] = [StorageVersion::V1, StorageVersion::V2];

fn batch(chunks: &[Rows]) -> ObjectBytes {
    let mut writer = BatchWriter::new();
    for rows in chunks {
        writer.add_slice(rows);
    }
    writer.finish()
}

/// Returns an object with a pack and an opaque section, and the ranges of the pack and its footer.
fn object(chunks: &[Rows], version: StorageVersion) -> (ObjectBytes, ByteRange, CheckedRange) {
    let mut pack = PackWriter::new(NAMESPACE, version);
    for (rows, chunk) in chunks.iter().zip([1000, 1007, 1008]) {
        pack.add_chunk(ChunkId(chunk), rows, &offsets(rows.len())).expect("rising chunks of one namespace");
    }
    let pack = pack.finish();
    let mut writer = ObjectWriter::new(ObjectKind::Object);
    writer.add(SectionKind::Segment, b"not ours to read");
    let range = writer.add(SectionKind::Pack, &pack.bytes);
    (writer.finish(), range.range(), pack.footer_at(range.offset))
}

fn slices(bytes: &[u8], sections: &[ObjectSection]) -> Result<Vec<Rows>, DecodeError> {
    sections.iter().map(|section| decode_slice(part(bytes, &section.range), &section.range)).collect()
}

/// Decodes all chunks of a pack.
fn read_pack(bytes: &[u8], pack: &ByteRange, footer: &CheckedRange) -> Result<Vec<Rows>, DecodeError> {
    let reader = PackReader::open(part(bytes, footer), footer, pack)?;
    let patterns = reader.decode_patterns(part(bytes, &reader.patterns_range()))?;
    let read = |entry: &ChunkEntry| {
        let range = entry.range_of_all();
        reader.decode_rows(entry, &patterns, &bytes[range.offset as usize..range.end() as usize])
    };
    reader.chunks().iter().map(read).collect()
}

fn part<'a>(bytes: &'a [u8], range: &CheckedRange) -> &'a [u8] {
    &bytes[range.offset as usize..range.range().end() as usize]
}

/// Formats rows as text, so that NaN values compare equal.
fn shown(rows: &[Rows]) -> String {
    format!("{rows:?}")
}

/// The bytes of a golden file. `SILTSTONE_WRITE_GOLDEN=1` writes those that are missing.
fn golden(name: &str, written: &[u8]) -> Vec<u8> {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    if !path.exists() && std::env::var_os("SILTSTONE_WRITE_GOLDEN").is_some() {
        let lines = written
            .chunks(64)
            .map(|line| line.iter().map(|byte| format!("{byte:02x}")).collect::<String>() + "\n");
        std::fs::write(&path, lines.collect::<String>()).expect("write a golden file");
    }
    let text = std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("read the golden file {}: {error}", path.display()));
    let digits = text.bytes().filter(u8::is_ascii_hexdigit).collect::<Vec<_>>();
    let byte = |pair: &[u8]| {
        u8::from_str_radix(str::from_utf8(pair).expect("ASCII"), 16).expect("two hexadecimal digits")
    };
    digits.chunks(2).map(byte).collect()
}

#[test]
fn the_golden_batch_of_version_1_is_read() {
    check_batch("batch-v1.hex", &chunks());
}

#[test]
fn the_golden_batch_of_version_2_with_vectors_is_read() {
    check_batch("batch-v2.hex", &chunks_with_vectors());
}

fn check_batch(name: &str, chunks: &[Rows]) {
    let bytes = golden(name, &batch(chunks).bytes);
    let (kind, footer) = verify(&bytes).expect("a whole object");
    assert_eq!(kind, ObjectKind::Batch);
    assert_eq!(shown(&slices(&bytes, &footer.sections).expect("its slices")), shown(chunks));
}

#[test]
fn the_golden_object_of_version_1_is_read() {
    check_object("object-v1.hex", &chunks(), StorageVersion::V1);
}

#[test]
fn the_golden_object_of_version_2_with_vectors_is_read() {
    check_object("object-v2.hex", &chunks_with_vectors(), StorageVersion::V1);
}

#[test]
fn the_golden_object_of_version_3_with_field_columns_is_read() {
    check_object("object-v3.hex", &chunks_with_fields(), StorageVersion::V2);
}

fn check_object(name: &str, chunks: &[Rows], version: StorageVersion) {
    let (written, _, _) = object(chunks, version);
    let bytes = golden(name, &written.bytes);
    let (kind, footer) = verify(&bytes).expect("a whole object");
    assert_eq!(kind, ObjectKind::Object);
    assert_eq!(
        footer.sections.iter().map(|section| section.kind).collect::<Vec<_>>(),
        [SectionKind::Segment, SectionKind::Pack]
    );
    assert_eq!(part(&bytes, &footer.sections[0].range), b"not ours to read");
    let pack = &footer.sections[1].range;
    let pack_footer =
        footer_of_pack(part(&bytes, pack), pack.offset).expect("a pack that ends with its footer's length");
    assert_eq!(shown(&read_pack(&bytes, &pack.range(), &pack_footer).expect("its chunks")), shown(chunks));
}

#[test]
fn flipped_batch_bytes_are_detected_or_harmless() {
    for chunks in [chunks(), chunks_with_vectors()] {
        let batch = batch(&chunks);
        let (_, footer) = verify(&batch.bytes).expect("what was written");
        let expected = shown(&chunks);
        for place in 0..batch.bytes.len() {
            let mut broken = batch.bytes.clone();
            broken[place] ^= 1 << (place % 8);
            assert!(verify(&broken).is_err(), "byte {place}");
            if let Ok(rows) = slices(&broken, &footer.sections) {
                assert_eq!(shown(&rows), expected, "byte {place}");
            }
        }
    }
}

#[test]
fn flipped_object_bytes_are_detected_or_harmless() {
    for (chunks, version) in VERSIONS
        .into_iter()
        .flat_map(|version| [chunks(), chunks_with_vectors()].map(|chunks| (chunks, version)))
    {
        let (object, pack, footer) = object(&chunks, version);
        let expected = shown(&chunks);
        assert_eq!(shown(&read_pack(&object.bytes, &pack, &footer).expect("what was written")), expected);
        for place in 0..object.bytes.len() {
            let mut broken = object.bytes.clone();
            broken[place] ^= 1 << (place % 8);
            assert!(verify(&broken).is_err(), "byte {place}");
            let is_in_pack = (pack.offset..pack.end()).contains(&(place as u64));
            match read_pack(&broken, &pack, &footer) {
                Ok(rows) => assert!(!is_in_pack && shown(&rows) == expected, "byte {place}"),
                Err(_) => assert!(is_in_pack, "byte {place}"),
            }
        }
    }
}

#[test]
fn rows_without_vector_values_are_readable_but_never_packed() {
    for version in VERSIONS {
        let (object, pack, footer) = object(&chunks_with_vectors(), version);
        let reader =
            PackReader::open(part(&object.bytes, &footer), &footer, &pack).expect("what was written");
        let patterns =
            reader.decode_patterns(part(&object.bytes, &reader.patterns_range())).expect("what was written");
        let entry = &reader.chunks()[0];
        let bytes = |range: ByteRange| &object.bytes[range.offset as usize..range.end() as usize];
        let rows = StoredChunk::new(
            NAMESPACE,
            entry,
            &patterns,
            bytes(entry.range_without_vectors()).to_vec().into(),
        )
        .rows()
        .expect("what was written");
        let whole =
            reader.decode_rows(entry, &patterns, bytes(entry.range_of_all())).expect("what was written");
        assert!(rows.vectors.iter().all(|column| !column.is_loaded()) && !whole.vectors.is_empty());
        assert_eq!(
            reader.decode_vectors(entry, bytes(entry.range_of_vectors())).expect("what was written"),
            whole.vectors
        );
        let fields = |rows: &Rows| {
            rows.vectors.iter().map(|column| (column.field.clone(), column.rows.clone())).collect::<Vec<_>>()
        };
        assert_eq!(fields(&rows), fields(&whole));
        let added = PackWriter::new(NAMESPACE, version).add_chunk(ChunkId(1), &rows, &offsets(rows.len()));
        assert!(matches!(added, Err(PackError::Vectors { .. })));
    }
}

/// Round-trips lines through slices and packs, and returns the pack size as a percentage of the body size.
fn percent_stored(lines: &[Line], version: StorageVersion) -> f64 {
    let blocks = lines::blocks(lines);
    assert_eq!(blocks.iter().map(Rows::len).sum::<usize>(), lines.len());
    let mut stored = 0;
    for blocks in
        blocks.chunk_by(|left, right| left.namespace == right.namespace).flat_map(|blocks| blocks.chunks(32))
    {
        let mut batch = BatchWriter::new();
        let mut writer = PackWriter::new(blocks[0].namespace, version);
        for (chunk, rows) in blocks.iter().enumerate() {
            batch.add_slice(rows);
            let offsets = (0..rows.len() as u16).collect::<Vec<_>>();
            writer.add_chunk(ChunkId(chunk as u64), rows, &offsets).expect("rising chunks of one namespace");
        }
        let batch = batch.finish();
        let (_, footer) = verify(&batch.bytes).expect("what was written");
        assert!(slices(&batch.bytes, &footer.sections).expect("what was written") == blocks);
        let pack = writer.finish();
        let range = ByteRange { offset: 0, len: pack.bytes.len() as u32 };
        assert!(read_pack(&pack.bytes, &range, &pack.footer).expect("what was written") == blocks);
        stored += pack.bytes.len();
    }
    let percent = 100.0 * stored as f64 / lines.iter().map(|line| line.body.len()).sum::<usize>() as f64;
    println!("{} lines: {percent:.2} % of their bodies", lines.len());
    percent
}

#[test]
fn lines_round_trip_through_small_slices_and_packs() {
    for version in VERSIONS {
        let percent = percent_stored(&own_lines(10_000), version);
        assert!(percent <= 20.0, "{percent} %");
    }
}

#[test]
#[ignore = "needs shared/data/logs.jsonl.gz"]
fn real_lines_round_trip_through_slices_and_packs() {
    let real = real_lines("logs.jsonl.gz", 10_000);
    for version in VERSIONS {
        let percent = percent_stored(&real.lines, version);
        // Measured: 5.9 % over all lines in version 1. The product's overall target is 20 % including the
        // text index.
        assert!(!real.is_whole() || percent <= 7.0, "{version:?}: {percent} %");
    }
}
