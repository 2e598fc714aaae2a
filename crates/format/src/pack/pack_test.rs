use super::*;
use crate::manifest::{ByteRange, CheckedRange, StorageVersion};
use crate::rows::tests::{Sample, assert_rows_are, build, samples, shown};
use crate::{Rows, RowsBuilder};
use bytes::Bytes;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use siltstone_core::{ChunkId, NamespaceId};

/// A pack at an arbitrary offset in an object.
pub(super) struct Opened {
    object: Vec<u8>,
    reader: PackReader,
    patterns: PackPatterns,
}

const BEFORE: u64 = 100;
const VERSIONS: [StorageVersion; 2] = [StorageVersion::V1, StorageVersion::V2];

fn versions() -> impl Strategy<Value = StorageVersion> {
    prop::sample::select(&VERSIONS[..])
}

impl Opened {
    pub(super) fn new(pack: &PackBytes) -> Self {
        let mut object = vec![0xee; BEFORE as usize];
        object.extend_from_slice(&pack.bytes);
        let footer = pack.footer_at(BEFORE);
        let range = ByteRange { offset: BEFORE, len: pack.bytes.len() as u32 };
        let reader =
            PackReader::open(&object[footer.offset as usize..][..footer.len as usize], &footer, &range)
                .expect("a footer that was written");
        let patterns = reader
            .decode_patterns(bytes_of(&object, &reader.patterns_range()))
            .expect("patterns that were written");
        Self { object, reader, patterns }
    }

    pub(super) fn stored(&self, index: usize) -> StoredChunk {
        let entry = &self.reader.chunks()[index];
        let range = entry.range_without_vectors();
        let bytes = Bytes::copy_from_slice(&self.object[range.offset as usize..range.end() as usize]);
        StoredChunk::new(self.reader.namespace(), entry, &self.patterns, bytes)
    }

    fn rows(&self, entry: &ChunkEntry) -> Rows {
        let range = entry.range_of_all();
        self.reader
            .decode_rows(entry, &self.patterns, &self.object[range.offset as usize..][..range.len as usize])
            .expect("a chunk that was written")
    }
}

fn bytes_of<'a>(object: &'a [u8], range: &CheckedRange) -> &'a [u8] {
    &object[range.offset as usize..][..range.len as usize]
}

pub(super) fn pack_of(chunks: &[Rows], version: StorageVersion) -> PackBytes {
    let mut writer = PackWriter::new(NamespaceId(7), version);
    for (index, rows) in chunks.iter().enumerate() {
        // Every third offset is burned.
        let offsets = (0..rows.len() as u16).map(|row| row + row / 2).collect::<Vec<_>>();
        writer
            .add_chunk(ChunkId(10 + 3 * index as u64), rows, &offsets)
            .expect("rising chunks of one namespace");
    }
    writer.finish()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn chunks_round_trip(
        chunks in prop::collection::vec(prop::collection::vec(samples(), 0..60), 0..4),
        version in versions(),
    ) {
        let blocks = chunks.iter().map(|samples| build(samples)).collect::<Vec<_>>();
        let opened = Opened::new(&pack_of(&blocks, version));
        prop_assert_eq!(opened.reader.namespace(), NamespaceId(7));
        prop_assert_eq!(opened.reader.chunks().len(), chunks.len());
        for (index, samples) in chunks.iter().enumerate() {
            let entry = opened.reader.chunk(ChunkId(10 + 3 * index as u64)).expect("a chunk that was added");
            let rows = opened.rows(entry);
            assert_rows_are(&rows, samples);
            prop_assert_eq!(format!("{rows:?}"), format!("{:?}", &blocks[index]));
            prop_assert_eq!(entry.body_bytes, rows.body_bytes());
            prop_assert_eq!(
                (entry.timestamp_min_ns, entry.timestamp_max_ns),
                rows.time_range_ns().unwrap_or((0, 0))
            );
            let times = opened
                .reader
                .decode_timestamps(entry, bytes_of(&opened.object, &entry.range(PackColumn::Meta)));
            prop_assert_eq!(times, Ok(rows.timestamps_ns));
        }
    }

    #[test]
    fn single_rows_round_trip(
        samples in prop::collection::vec(samples(), 1..80),
        wanted in prop::collection::vec(0..80_usize, 0..4),
        version in versions(),
    ) {
        let rows = build(&samples);
        let opened = Opened::new(&pack_of(&[rows], version));
        let stored = opened.stored(0);
        let bodies = stored.bodies().expect("bodies that were written");
        for row in wanted {
            let mut body = Vec::new();
            prop_assert_eq!(bodies.read(row, &mut body).is_ok(), row < samples.len());
            prop_assert_eq!(
                body,
                samples.get(row).map(|sample| sample.entry.body.to_vec()).unwrap_or_default()
            );
        }
    }

    #[test]
    fn single_slots_round_trip(
        lines in prop::collection::vec(prop::sample::select(vec!["a1 b1 c1", "a1 b2 c1", "a2 b2 c1",
            "a3 b9 c9", "x1 x1"]), 1..40),
        wanted in prop::collection::vec(0_usize..3, 0..3),
        version in versions(),
    ) {
        let rows = build(&lines.iter().map(|line| Sample::of_body(line.as_bytes())).collect::<Vec<_>>());
        let stored = Opened::new(&pack_of(std::slice::from_ref(&rows), version)).stored(0);
        let skeletons = stored.bodies().and_then(ChunkBodies::skeletons).expect("bodies that were written");
        for row in 0..rows.len() {
            for slot in wanted.iter().filter(|_| rows.pattern(row).slots == 3) {
                let mut variable = Vec::new();
                skeletons.append_variable(row, *slot, &mut variable);
                prop_assert_eq!(variable, rows.variable_of(row, *slot));
            }
        }
    }

    #[test]
    fn arbitrary_value_columns_round_trip(values in columns(), version in versions()) {
        let samples = values
            .iter()
            .map(|value| Sample::of_body(&[b"v ", &value[..], b" ", &value[..]].concat()))
            .collect::<Vec<_>>();
        let rows = build(&samples);
        let opened = Opened::new(&pack_of(&[rows], version));
        assert_rows_are(&opened.rows(&opened.reader.chunks()[0]), &samples);
    }

    #[test]
    fn arbitrary_body_blocks_are_decoded_or_rejected(
        samples in prop::collection::vec(samples(), 1..30),
        edits in prop::collection::vec((0..7_usize, any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        // Mutate the streams themselves, as a buggy writer would.
        let rows = build(&samples);
        let mut streams = streams::BodyStreams::default();
        streams.ids.extend(rows.pattern_ids.iter().map(|id| *id as u8));
        text_writer::TextWriter::default().put(&rows, false, &[], &mut streams);
        let mut patterns = patterns::PatternCollector::default();
        let numbers = patterns.add(&rows.patterns);
        let mut compressor = crate::compress::BlockCompressor::new(1);
        let shared = patterns.finish(&mut compressor, &mut Vec::new());
        for (stream, index, byte) in edits {
            let stream = streams.all_mut().into_iter().nth(stream).expect("seven streams");
            if !stream.is_empty() {
                let index = index.index(stream.len());
                stream[index] = byte;
            }
        }
        let (mut own, mut block) = (Vec::new(), Vec::new());
        shared.put_chunk(&numbers, &mut compressor, &mut own);
        crate::wire::put_bytes(&mut block, &own);
        streams.compress(&mut compressor, &mut block);
        if let Ok(bodies) = ChunkBodies::open_without_fields(&block, &PackPatterns::default(), rows.len()) {
            for row in 0..bodies.len() {
                prop_assert!(bodies.read(row, &mut Vec::new()).is_ok());
                bodies.skeletons().expect("decoded when opened").append_variable(row, 1, &mut Vec::new());
            }
        }
    }

    #[test]
    fn copied_chunks_produce_identical_pack(
        chunks in prop::collection::vec(prop::collection::vec(samples(), 0..20), 0..4),
    ) {
        let pack =
            pack_of(&chunks.iter().map(|samples| build(samples)).collect::<Vec<_>>(), StorageVersion::V2);
        let (opened, mut writer) = (Opened::new(&pack), PackWriter::new(NamespaceId(7), StorageVersion::V2));
        for entry in opened.reader.chunks() {
            let range = entry.range_of_all();
            let bytes = &opened.object[range.offset as usize..range.end() as usize];
            prop_assert!(writer.copy_chunk(entry, &bytes[1..]).is_err());
            prop_assert!(
                PackWriter::new(NamespaceId(7), StorageVersion::V1).copy_chunk(entry, bytes).is_err()
            );
            writer.copy_chunk(entry, bytes).expect("an intact chunk");
        }
        prop_assert_eq!(writer.finish(), pack);
    }

    #[test]
    fn arbitrary_bytes_are_decoded_or_rejected(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let len = bytes.len() as u32;
        let footer = CheckedRange { offset: 0, len, crc32c: crate::wire::crc(&bytes) };
        if let Ok(reader) = PackReader::open(&bytes, &footer, &ByteRange { offset: 0, len }) {
            prop_assert!(reader.chunks().len() <= bytes.len());
        }
        prop_assert!(ChunkBodies::open_without_fields(&bytes, &PackPatterns::default(), 5).is_err());
        prop_assert!(ChunkBodies::open(&bytes.clone().into(), bytes.clone().into(), 5).is_err());
        prop_assert!(meta::get_meta(&bytes, 5).is_err());
        if let Ok(patterns) = PackPatterns::decode(&bytes) {
            prop_assert!(patterns.memory_bytes() <= 32 * bytes.len());
        }
    }
}

/// Realistic values of one slot.
fn columns() -> impl Strategy<Value = Vec<Vec<u8>>> {
    fn of(pattern: &'static str) -> BoxedStrategy<Vec<Vec<u8>>> {
        prop::collection::vec(pattern.prop_map(String::into_bytes), 1..60).boxed()
    }
    prop_oneof![
        of("[1-9][0-9]{0,20}"),
        of("[0-9]{1,3}"),
        of("[0-9]{4}"),
        of("[0-9][0-9a-f]{7}"),
        of("[0-9][0-9A-F]{5}"),
        of("[1-9][0-9]{0,3}(ms|s)"),
        of("(v|w)[0-9]"),
        of("pod7x[0-9]{1,2}abc"),
        of("[a-z0-9]{0,6}[0-9][a-z]{0,300}"),
        (0..1_000_000_u64, prop::collection::vec(0..50_u64, 1..80)).prop_map(|(start, steps)| {
            steps
                .into_iter()
                .scan(start, |value, step| {
                    Some(std::mem::replace(value, *value + step).to_string().into_bytes())
                })
                .collect()
        }),
        (Just(()), prop::collection::vec(0..u64::MAX, 10..80))
            .prop_map(|((), values)| values.iter().map(|value| value.to_string().into_bytes()).collect()),
    ]
}

fn some_chunks() -> Vec<Rows> {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let chunks = prop::collection::vec(prop::collection::vec(samples(), 30), 2);
    chunks.new_tree(&mut runner).expect("samples").current().iter().map(|samples| build(samples)).collect()
}

#[test]
fn every_flipped_byte_is_detected_on_read() {
    for version in VERSIONS {
        let pack = pack_of(&some_chunks(), version);
        let whole = Opened::new(&pack);
        for place in 0..pack.bytes.len() {
            let mut object = whole.object.clone();
            object[BEFORE as usize + place] ^= 1 << (place % 8);
            let footer = pack.footer_at(BEFORE);
            let range = ByteRange { offset: BEFORE, len: pack.bytes.len() as u32 };
            let footer_is_read = PackReader::open(bytes_of(&object, &footer), &footer, &range).is_ok();
            let patterns_are_read =
                whole.reader.decode_patterns(bytes_of(&object, &whole.reader.patterns_range())).is_ok();
            let chunks_read = whole.reader.chunks().iter().filter(|entry| {
                let range = entry.range_of_all();
                whole
                    .reader
                    .decode_rows(
                        entry,
                        &whole.patterns,
                        &object[range.offset as usize..][..range.len as usize],
                    )
                    .is_ok()
            });
            // Exactly one part contains the byte, and only that part is rejected.
            assert_eq!(
                usize::from(footer_is_read) + usize::from(patterns_are_read) + chunks_read.count(),
                3,
                "byte {place}"
            );
        }
    }
}

#[test]
fn full_and_empty_chunks_round_trip() {
    for version in VERSIONS {
        let mut builder = RowsBuilder::new(NamespaceId(7));
        let lines = (0..2048)
            .map(|row| {
                format!("GET /item/{} took {}ms id {:08x}", row % 97, row * 7 % 100, row * 0x9e37_79b1_u64)
            })
            .collect::<Vec<_>>();
        let samples = lines.iter().map(|line| Sample::of_body(line.as_bytes())).collect::<Vec<_>>();
        for sample in &samples {
            builder.push(&sample.borrowed()).expect("room");
        }
        let full = builder.finish();
        let mut writer = PackWriter::new(NamespaceId(7), version);
        writer.add_chunk(ChunkId(0), &full, &(0..2048).collect::<Vec<_>>()).expect("a full chunk");
        writer.add_chunk(ChunkId(1), &builder.finish(), &[]).expect("an empty chunk");
        let opened = Opened::new(&writer.finish());
        assert_eq!(opened.rows(&opened.reader.chunks()[0]), full);
        assert!(opened.rows(&opened.reader.chunks()[1]).is_empty());
        assert_eq!(shown(&full, 2047), shown(&opened.rows(&opened.reader.chunks()[0]), 2047));
    }
}

#[test]
fn offsets_and_rows_map_across_gaps() {
    for version in VERSIONS {
        let samples = (0..5).map(|_| Sample::of_body(b"x")).collect::<Vec<_>>();
        let mut writer = PackWriter::new(NamespaceId(7), version);
        writer.add_chunk(ChunkId(1), &build(&samples), &[0, 1, 5, 6, 2047]).expect("rising offsets");
        let opened = Opened::new(&writer.finish());
        let entry = &opened.reader.chunks()[0];
        assert_eq!(entry.offsets().collect::<Vec<_>>(), [0, 1, 5, 6, 2047]);
        for (row, offset) in entry.offsets().enumerate() {
            assert_eq!((entry.offset_of(row), entry.row_at(offset)), (Some(offset), Some(row)));
        }
        assert_eq!((entry.offset_of(5), entry.row_at(2), entry.row_at(2046)), (None, None, None));
    }
}

#[test]
fn invalid_pack_input_is_rejected() {
    for version in VERSIONS {
        let rows = build(&[Sample::of_body(b"x")]);
        let mut writer = PackWriter::new(NamespaceId(8), version);
        assert!(matches!(writer.add_chunk(ChunkId(1), &rows, &[0]), Err(PackError::Namespace { .. })));
        let mut writer = PackWriter::new(NamespaceId(7), version);
        assert!(matches!(writer.add_chunk(ChunkId(1), &rows, &[]), Err(PackError::Offsets { .. })));
        assert!(matches!(writer.add_chunk(ChunkId(1), &rows, &[2048]), Err(PackError::Offsets { .. })));
        writer.add_chunk(ChunkId(1), &rows, &[3]).expect("one row");
        assert!(matches!(writer.add_chunk(ChunkId(1), &rows, &[0]), Err(PackError::Order { .. })));
    }
}

#[test]
fn a_truncated_chunk_or_footer_is_rejected() {
    for version in VERSIONS {
        let pack = pack_of(&some_chunks(), version);
        let (opened, footer) = (Opened::new(&pack), pack.footer_at(BEFORE));
        let entry = &opened.reader.chunks()[0];
        let (all, columns) = (entry.range_of_all(), entry.range_without_vectors());
        // Times in bodies are relative to the timestamps.
        let last = if entry.has_field_columns { PackColumn::Meta } else { PackColumn::Body };
        for length in 0..all.len as usize {
            let bytes = &opened.object[all.offset as usize..][..length];
            assert!(opened.reader.decode_rows(entry, &opened.patterns, bytes).is_err(), "{length} bytes");
            let stored =
                StoredChunk::new(NamespaceId(7), entry, &opened.patterns, Bytes::copy_from_slice(bytes));
            assert_eq!(
                stored.bodies().is_ok(),
                length as u64 >= entry.range(last).range().end() - all.offset,
                "{length} bytes"
            );
            assert_eq!(stored.columns().is_ok(), length >= columns.len as usize, "{length} bytes");
        }
        let range = ByteRange { offset: BEFORE, len: pack.bytes.len() as u32 };
        for length in 0..footer.len as usize {
            assert!(
                PackReader::open(&bytes_of(&opened.object, &footer)[..length], &footer, &range).is_err(),
                "{length} bytes"
            );
        }
    }
}
