//! Single rows of a pack: the row pages and vector ranges of `VectorLayout`, compared with the columns.

use super::sample::{NAMESPACE, chunks_with_fields};
use super::{check_object, golden, object, part, read_pack, shown};
use proptest::prelude::*;
use siltstone_core::{EntryFlags, EntryVector, Severity, Value};
use siltstone_format::container::verify;
use siltstone_format::manifest::{ByteRange, CheckedRange, StorageVersion};
use siltstone_format::pack::{PackColumn, PackReader, VectorLayout, footer_of_pack};
use siltstone_format::{DecodeError, EntryRef, Rows, RowsBuilder};

const PAGE_ROWS: usize = 128;

#[derive(Clone, Debug)]
pub(super) struct SampleRow {
    pub(super) body: Vec<u8>,
    pub(super) timestamp_ns: i64,
    attributes: Vec<(String, Value)>,
    /// Selects the severity, the flags, the tags, and whether the row has a second vector.
    pub(super) variant: u8,
}

pub(super) fn rows_of(samples: &[SampleRow], dimension: usize, is_half: bool) -> Rows {
    let mut builder = RowsBuilder::new(NAMESPACE);
    for (row, SampleRow { body, timestamp_ns, attributes, variant }) in samples.iter().enumerate() {
        let step = if is_half { 0.25 } else { 0.1 };
        let vector = |field: &str, len| EntryVector {
            field: field.into(),
            values: (0..len).map(|at| (1 + row + at) as f32 * step).collect(),
        };
        let vectors: Vec<_> = (variant % 3 == 0)
            .then(|| vector("image", 3))
            .into_iter()
            .chain([vector("text", dimension)])
            .collect();
        let entry = EntryRef {
            body,
            timestamp_ns: *timestamp_ns,
            severity: Severity::from_number(variant % 25),
            flags: EntryFlags(variant % 2),
            deployment: ["web", ""][usize::from(variant % 2)],
            pod: &format!("web-{}", variant % 7),
            container: "main",
            attributes,
            vectors: &vectors,
        };
        builder.push(&entry).expect("a few hundred rows");
    }
    builder.finish()
}

/// Rows with every attribute type. Do not change them: the golden file contains them.
pub(super) fn shards(count: usize) -> Vec<SampleRow> {
    let row = |row: usize| {
        let timestamp_ns = 1_700_000_000_000_000_000 + (row as i64 * 37 % 101 - 50) * 1_000_000_000;
        let all = [
            ("shard.uri", Value::Str(format!("s3://logs/{row}.zst"))),
            ("shard.start_ns", Value::Int(timestamp_ns)),
            ("shard.bytes", Value::Int(40 - row as i64)),
            ("ratio", Value::Float(row as f64 / 8.0)),
            ("is_final", Value::Bool(row.is_multiple_of(2))),
        ];
        let attributes =
            all.into_iter().take(row % 6).map(|(name, value)| (name.to_owned(), value)).collect();
        SampleRow { body: format!("shard {row}").into_bytes(), timestamp_ns, attributes, variant: row as u8 }
    };
    (0..count).map(row).collect()
}

pub(super) fn range<'a>(bytes: &'a [u8], range: &ByteRange) -> &'a [u8] {
    &bytes[range.offset as usize..range.end() as usize]
}

fn first_layout(bytes: &[u8], pack: &ByteRange, footer: &CheckedRange) -> Result<VectorLayout, DecodeError> {
    let reader = PackReader::open(part(bytes, footer), footer, pack)?;
    let entry = &reader.chunks()[0];
    VectorLayout::decode(entry, part(bytes, &entry.range(PackColumn::VectorFields)))
}

/// Checks every vector, and every entry if there are pages. Returns whether there are.
fn check_single_rows(bytes: &[u8], layout: &VectorLayout, rows: &Rows) -> bool {
    let has_pages = layout.page_of(0).is_some();
    for row in 0..rows.len() {
        let mut expected = rows.entry(row, "");
        let read = |(field, at): (&str, _)| EntryVector {
            field: field.into(),
            values: layout.decode_vector(range(bytes, &at)).expect("a vector"),
        };
        assert_eq!(layout.vectors_of(row).map(read).collect::<Vec<_>>(), expected.vectors, "row {row}");
        assert_eq!(layout.page_of(row).is_some(), has_pages, "row {row}");
        let Some(page) = layout.page_of(row) else { continue };
        expected.vectors.iter_mut().for_each(|vector| vector.values.clear());
        let found = layout.decode_entry(row, part(bytes, &page)).expect("an entry");
        // As text, so that NaN values compare equal.
        assert_eq!(format!("{found:?}"), format!("{:?}", (expected, rows.flags(row))), "row {row}");
    }
    has_pages
}

/// Writes a pack and reads it both ways. Returns whether it has pages.
fn round_trip(rows: &Rows) -> bool {
    let chunks = std::slice::from_ref(rows);
    let (object, pack, footer) = object(chunks, StorageVersion::V2);
    let columns = read_pack(&object.bytes, &pack, &footer).expect("its chunks");
    assert_eq!(shown(&columns), shown(chunks));
    check_single_rows(
        &object.bytes,
        &first_layout(&object.bytes, &pack, &footer).expect("a layout"),
        &columns[0],
    )
}

fn check_golden_rows(name: &str, chunks: &[Rows]) -> bool {
    check_object(name, chunks, StorageVersion::V2);
    let bytes = golden(name, &[]);
    let pack = verify(&bytes).expect("a whole object").1.sections[1].range;
    let footer = footer_of_pack(part(&bytes, &pack), pack.offset).expect("a footer");
    check_single_rows(&bytes, &first_layout(&bytes, &pack.range(), &footer).expect("a layout"), &chunks[0])
}

#[test]
fn the_golden_objects_with_and_without_row_pages_are_read_by_row() {
    assert!(check_golden_rows("object-v3-pages.hex", &[rows_of(&shards(PAGE_ROWS + 2), 128, true)]));
    assert!(!check_golden_rows("object-v3.hex", &chunks_with_fields()));
}

#[test]
fn only_chunks_with_many_rows_and_long_vectors_have_pages() {
    for (rows, dimension, has_pages) in
        [(PAGE_ROWS, 128, false), (PAGE_ROWS + 1, 128, true), (2 * PAGE_ROWS, 128, true), (300, 120, false)]
    {
        assert_eq!(
            round_trip(&rows_of(&shards(rows), dimension, true)),
            has_pages,
            "{rows} rows of dimension {dimension}"
        );
    }
}

#[test]
fn a_pack_of_version_2_has_no_layout() {
    let (object, pack, footer) = object(&[rows_of(&shards(200), 128, true)], StorageVersion::V1);
    assert!(first_layout(&object.bytes, &pack, &footer).is_err());
}

#[test]
fn directory_page_and_vector_corruption_is_detected() {
    fn check(bytes: &[u8], is_read: impl Fn(&[u8]) -> bool) {
        assert!(is_read(bytes));
        for place in 0..bytes.len() {
            let mut broken = bytes.to_vec();
            broken[place] ^= 1 << (place % 8);
            assert!(!is_read(&broken) && !is_read(&bytes[..place]), "byte {place}");
        }
    }
    let (object, pack, footer) = object(&[rows_of(&shards(200), 128, false)], StorageVersion::V2);
    let (bytes, layout) = (&object.bytes, first_layout(&object.bytes, &pack, &footer).expect("a layout"));
    check(part(bytes, &layout.entry().range(PackColumn::VectorFields)), |bytes| {
        VectorLayout::decode(layout.entry(), bytes).is_ok()
    });
    check(range(bytes, &layout.vectors_of(7).next().expect("a vector").1), |bytes| {
        layout.decode_vector(bytes).is_ok()
    });
    let page = part(bytes, &layout.page_of(199).expect("a page"));
    check(page, |bytes| layout.decode_entry(199, bytes).is_ok());
    for row in [0, 200, 256] {
        assert!(layout.decode_entry(row, page).is_err(), "row {row} is not in the last page");
    }
}

pub(super) fn sample_row() -> impl Strategy<Value = SampleRow> {
    let small = -2_i64..2;
    let value = prop_oneof![
        ".{0,6}".prop_map(Value::Str),
        prop_oneof![small.clone(), any::<i64>()].prop_map(Value::Int),
        any::<u64>().prop_map(|bits| Value::Float(f64::from_bits(bits))),
        any::<bool>().prop_map(Value::Bool),
    ];
    let attributes = prop::collection::btree_map("[a-d]", value, 0..4).prop_map(Vec::from_iter);
    let timestamp_ns = prop_oneof![small, any::<i64>(), Just(i64::MIN), Just(i64::MAX)];
    (prop::collection::vec(any::<u8>(), 0..24), timestamp_ns, attributes, any::<u8>()).prop_map(
        |(body, timestamp_ns, attributes, variant)| SampleRow { body, timestamp_ns, attributes, variant },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn single_rows_equal_the_columns(
        samples in prop::collection::vec(sample_row(), 100..400),
        dimension in 128_usize..140,
        is_half: bool,
    ) {
        prop_assert_eq!(round_trip(&rows_of(&samples, dimension, is_half)), samples.len() > PAGE_ROWS);
    }
}
