//! The files in `tests/data` were written by pyarrow and DuckDB, so the reader is checked against independent
//! implementations.

use super::*;
use crate::batch::RejectedLines;
use crate::input::{Format, Input, SourceId};
use crate::options::ImportOptions;
use crate::source::ImportSource;
use parquet::data_type::{ByteArray, ByteArrayType, DoubleType, Int64Type};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use siltstone_core::{Entry, Severity, Value};
use std::path::PathBuf;
use std::sync::Arc;

fn golden(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name)
}

fn read_all(input: Input, options: &ImportOptions) -> Result<(Vec<Entry>, RejectedLines), ImportError> {
    let mut source = ImportSource::open(input, options, &mut |_| {})?;
    let mut entries = Vec::new();
    while let Some(batch) = source.next_batch()? {
        entries.extend(batch.entries);
    }
    Ok((entries, source.summary().rejected.clone()))
}

fn stream(bytes: &[u8]) -> Input {
    Input::Stream {
        name: "s".into(),
        id: SourceId::Given("s".into()),
        stream: Box::new(std::io::Cursor::new(bytes.to_vec())),
    }
}

fn text(name: &str, text: &str) -> (String, Value) {
    (name.to_owned(), Value::Str(text.to_owned()))
}

#[test]
fn the_rows_of_another_writer_are_typed_entries() {
    for codec in ["none", "snappy", "gzip", "zstd", "lz4"] {
        let input = Input::File(golden(&format!("rows_{codec}.parquet")));
        let (entries, rejected) = read_all(input, &ImportOptions::default()).unwrap();
        let reasons: Vec<_> =
            rejected.samples().iter().map(|rejection| (rejection.line, rejection.reason)).collect();
        assert_eq!(
            reasons,
            [(3, LineRejectionReason::NamespaceMissing), (4, LineRejectionReason::BodyMissing)],
            "{codec}"
        );
        let first = Entry {
            vectors: Vec::new(),
            namespace: "shop".into(),
            deployment: Default::default(),
            pod: "cart-1".into(),
            container: Default::default(),
            timestamp_ns: Some(1_704_164_645_678_901_234),
            severity: Severity::WARN,
            body: b"connection refused".into(),
            attributes: vec![
                ("status".into(), Value::Int(500)),
                text("bytes", "18446744073709551615"),
                ("ratio".into(), Value::Float(0.1)),
                ("half".into(), Value::Float(1.5)),
                ("ok".into(), Value::Bool(true)),
                ("price".into(), Value::Float(12.3)),
                text("day", "2024-01-02"),
                text("raw", "ff00"),
                ("at_ms".into(), Value::Int(1_704_164_645_678_000_000)),
                text("http.method", "GET"),
                ("http.peer.port".into(), Value::Int(443)),
                text("tags", r#"["a","b\"c"]"#),
                ("labels.x".into(), Value::Int(1)),
            ]
            .into(),
        };
        assert_eq!(entries[0], first, "{codec}");
        assert_eq!(entries[1], Entry { namespace: "shop".into(), ..Entry::default() }, "{codec}");
        assert_eq!(
            (entries[2].timestamp_ns, entries[2].severity),
            (Some(9_183_024_000_000_000_000), Severity::FATAL)
        );
        assert_eq!(entries[2].body, "ünïcode".as_bytes());
        assert!(
            entries[2].attributes.contains(&text("tags", r#"[null,"z"]"#))
                && entries[2].attributes.contains(&("price".into(), Value::Float(-0.01)))
        );
        assert_eq!(entries.len(), 3);
    }
}

#[test]
fn a_uuid_has_its_dashes_and_a_struct_is_flattened_although_it_has_a_map_and_a_list() {
    let (entries, _) = read_all(Input::File(golden("duckdb.parquet")), &ImportOptions::default()).unwrap();
    let attributes = vec![
        text("request", "0f8fad5b-d9cb-469f-a165-70867728950e"),
        text("kubernetes.labels.team", "cart"),
        text("kubernetes.ports", "[80,443]"),
    ];
    assert_eq!(
        entries,
        [Entry {
            namespace: "shop".into(),
            body: b"paid".into(),
            attributes: attributes.into(),
            ..Entry::default()
        }]
    );
}

#[test]
fn int96_timestamps_keep_nanoseconds() {
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    let (entries, _) = read_all(Input::File(golden("int96.parquet")), &options).unwrap();
    assert_eq!(
        entries.iter().map(|entry| entry.timestamp_ns).collect::<Vec<_>>(),
        [Some(1_704_164_645_678_901_234), None]
    );
}

#[test]
fn streams_and_compressed_files_are_read_via_copy() {
    let bytes = std::fs::read(golden("rows_snappy.parquet")).unwrap();
    let (expected, _) =
        read_all(Input::File(golden("rows_none.parquet")), &ImportOptions::default()).unwrap();
    for stored in [bytes.clone(), zstd::stream::encode_all(&bytes[..], 1).unwrap()] {
        let (entries, _) = read_all(stream(&stored), &ImportOptions::default()).unwrap();
        assert_eq!(entries, expected);
    }
}

#[test]
fn unsupported_features_are_reported() {
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    let error = read_all(Input::File(golden("brotli.parquet")), &options).unwrap_err();
    assert!(matches!(&error, ImportError::Parquet { detail, .. } if detail.contains("brotli")), "{error}");
    let as_parquet = ImportOptions { format: Some(Format::Parquet), ..options };
    assert!(matches!(read_all(stream(b"no such thing"), &as_parquet), Err(ImportError::NotParquet { .. })));
    assert!(matches!(read_all(stream(b"PAR1"), &as_parquet), Err(ImportError::Parquet { .. })));
}

/// Returns a file with one row per (possibly null) body, in row groups of `group_rows`.
fn written(bodies: &[Option<Vec<u8>>], group_rows: usize) -> Vec<u8> {
    let schema =
        parse_message_type("message m { required int64 seq; optional binary body (UTF8); }").unwrap();
    let mut writer = SerializedFileWriter::new(Vec::new(), Arc::new(schema), Arc::default()).unwrap();
    let mut seq = 0..;
    for rows in bodies.chunks(group_rows) {
        let mut group = writer.next_row_group().unwrap();
        let mut column = group.next_column().unwrap().unwrap();
        let numbers: Vec<i64> = seq.by_ref().take(rows.len()).collect();
        column.typed::<Int64Type>().write_batch(&numbers, None, None).unwrap();
        column.close().unwrap();
        let mut column = group.next_column().unwrap().unwrap();
        let levels: Vec<i16> = rows.iter().map(|row| i16::from(row.is_some())).collect();
        let values: Vec<ByteArray> = rows.iter().flatten().map(|body| body.clone().into()).collect();
        column.typed::<ByteArrayType>().write_batch(&values, Some(&levels), None).unwrap();
        column.close().unwrap();
        group.close().unwrap();
    }
    writer.into_inner().unwrap()
}

#[test]
fn rows_stay_aligned_across_row_groups_and_pieces() {
    let bodies: Vec<_> =
        (0..1_000).map(|n| if n % 7 == 3 { None } else { Some(format!("body {n}").into_bytes()) }).collect();
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    for group_rows in [1, ROWS_AT_A_TIME - 1, ROWS_AT_A_TIME, ROWS_AT_A_TIME + 1, 1_000] {
        let (entries, rejected) = read_all(stream(&written(&bodies, group_rows)), &options).unwrap();
        assert_eq!(rejected.counts().get(&LineRejectionReason::BodyMissing), Some(&143));
        let expected =
            bodies.iter().zip(0..).filter_map(|(body, seq)| body.clone().map(|body| (body, Value::Int(seq))));
        assert!(
            entries
                .into_iter()
                .map(|mut entry| (entry.body.to_vec(), entry.attributes.remove(0).1))
                .eq(expected),
            "{group_rows}"
        );
    }
}

#[test]
fn oversized_body_is_rejected_and_binary_body_kept() {
    let bodies = [
        Some(vec![b'x'; LINE_BYTES_MAX + 1]),
        Some(vec![b'x'; LINE_BYTES_MAX]),
        Some(vec![b'x'; 3 * LINE_BYTES_MAX]),
        Some(b"\xff\xfe".to_vec()),
    ];
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    let (entries, rejected) = read_all(stream(&written(&bodies, 10)), &options).unwrap();
    let lines: Vec<_> =
        rejected.samples().iter().map(|rejection| (rejection.line, rejection.reason)).collect();
    assert_eq!(lines, [(1, LineRejectionReason::LineTooLong), (3, LineRejectionReason::LineTooLong)]);
    assert_eq!(entries.iter().map(|entry| entry.body.len()).collect::<Vec<_>>(), [LINE_BYTES_MAX, 2]);
}

#[test]
fn file_change_is_detected_at_end() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.parquet");
    std::fs::copy(golden("rows_none.parquet"), &path).unwrap();
    let mut source =
        ImportSource::open(Input::File(path.clone()), &ImportOptions::default(), &mut |_| {}).unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let at = bytes.windows(10).position(|window| window == b"connection").unwrap();
    bytes[at] = b'C';
    std::fs::write(&path, bytes).unwrap();
    let batch = source.next_batch().unwrap().unwrap();
    assert_eq!(batch.entries.len(), 3);
    assert!(matches!(source.next_batch(), Err(ImportError::Changed { .. })));
}

#[test]
fn corruption_and_truncation_never_panic() {
    let mut errors = 0;
    for name in ["rows_snappy.parquet", "rows_zstd.parquet", "int96.parquet"] {
        let bytes = std::fs::read(golden(name)).unwrap();
        let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
        // Corrupt every byte of the footer, which holds the structure, and every third byte of the pages.
        for at in (0..bytes.len()).filter(|at| *at > bytes.len() * 2 / 3 || at % 3 == 0) {
            let mut broken = bytes.clone();
            broken[at] ^= 0xff;
            errors += usize::from(read_all(stream(&broken), &options).is_err());
            if at % 16 == 0 {
                errors += usize::from(
                    read_all(
                        stream(&bytes[..at]),
                        &ImportOptions { format: Some(Format::Parquet), ..options.clone() },
                    )
                    .is_err(),
                );
            }
        }
    }
    assert!(errors > 1_000, "{errors}");
}

/// A row with a body and a list of floats. The body, the list and each element may be null.
type ListRow<'a> = (Option<&'a str>, Option<Vec<Option<f64>>>);

fn with_lists(rows: &[ListRow<'_>]) -> Vec<u8> {
    let schema = "message m { optional binary body (UTF8); optional group embedding (LIST) { repeated group \
                  list { optional double element; } } }";
    let mut writer =
        SerializedFileWriter::new(Vec::new(), Arc::new(parse_message_type(schema).unwrap()), Arc::default())
            .unwrap();
    let mut group = writer.next_row_group().unwrap();
    let mut column = group.next_column().unwrap().unwrap();
    let levels: Vec<i16> = rows.iter().map(|(body, _)| i16::from(body.is_some())).collect();
    let values: Vec<ByteArray> =
        rows.iter().filter_map(|(body, _)| body.map(|body| body.as_bytes().to_vec().into())).collect();
    column.typed::<ByteArrayType>().write_batch(&values, Some(&levels), None).unwrap();
    column.close().unwrap();
    let (mut values, mut definitions, mut repetitions) = (Vec::new(), Vec::new(), Vec::new());
    for (_, list) in rows {
        let elements = list.as_deref().unwrap_or_default();
        if elements.is_empty() {
            definitions.push(i16::from(list.is_some()));
            repetitions.push(0);
        }
        for (at, element) in elements.iter().enumerate() {
            definitions.push(if element.is_some() { 3 } else { 2 });
            repetitions.push(i16::from(at > 0));
            values.extend(*element);
        }
    }
    let mut column = group.next_column().unwrap().unwrap();
    column.typed::<DoubleType>().write_batch(&values, Some(&definitions), Some(&repetitions)).unwrap();
    column.close().unwrap();
    group.close().unwrap();
    writer.into_inner().unwrap()
}

#[test]
fn float_lists_are_vectors_and_need_no_body() {
    let rows = [
        (Some("a"), Some(vec![Some(0.5), Some(-1.0)])),
        (None, Some(vec![Some(0.25), Some(2.0)])),
        (Some("no list"), None),
        (Some("empty"), Some(vec![])),
        (None, None),
        (Some("missing"), Some(vec![Some(1.0), None])),
        (Some("zero"), Some(vec![Some(0.0), Some(0.0)])),
        (Some("too large"), Some(vec![Some(1e300), Some(0.0)])),
    ];
    let bytes = with_lists(&rows);
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    let (entries, rejected) = read_all(stream(&bytes), &options).unwrap();
    let vectors: Vec<Vec<f32>> =
        entries.iter().flat_map(|entry| entry.vectors.iter().map(|vector| vector.values.clone())).collect();
    assert_eq!(vectors, [vec![0.5, -1.0], vec![0.25, 2.0]]);
    assert_eq!(
        entries.iter().map(|entry| entry.body.as_slice()).collect::<Vec<_>>(),
        [&b"a"[..], b"", b"no list", b"empty"]
    );
    assert!(
        entries[0].vectors[0].field == "embedding" && entries.iter().all(|entry| entry.attributes.is_empty())
    );
    let reasons: Vec<_> =
        rejected.samples().iter().map(|rejection| (rejection.line, rejection.reason)).collect();
    let invalid = LineRejectionReason::InvalidVector;
    assert_eq!(reasons, [(5, LineRejectionReason::BodyMissing), (6, invalid), (7, invalid), (8, invalid)]);

    // Lists stay text in columns that are not selected or that fill a field.
    let options = ImportOptions { vector_columns: Some(vec!["other".into()]), ..options };
    let (entries, _) = read_all(stream(&bytes), &options).unwrap();
    assert!(entries.iter().all(|entry| entry.vectors.is_empty()));
    assert_eq!(*entries[0].attributes, [text("embedding", "[0.5,-1]")]);
}

#[test]
fn variable_length_lists_become_attributes_with_same_batch_boundaries() {
    let list = |row: usize| (0..=row % 3).map(|retry| Some(retry as f64 / 2.0)).collect();
    let bytes = with_lists(&(0..3_300).map(|row| (Some("retried"), Some(list(row)))).collect::<Vec<_>>());
    let options = ImportOptions { namespace: "n".into(), ..ImportOptions::default() };
    let (entries, rejected) = read_all(stream(&bytes), &options).unwrap();
    assert_eq!((entries.len(), rejected.total()), (3_300, 0));
    assert!(entries.iter().all(|entry| entry.vectors.is_empty()));
    assert_eq!(
        [&entries[0].attributes[..], &entries[2].attributes].concat(),
        [text("embedding", "[0]"), text("embedding", "[0,0.5,1]")]
    );
    let as_vectors = ImportOptions { vector_columns: Some(vec!["embedding".into()]), ..options.clone() };
    let first_rows = |options| {
        ImportSource::open(stream(&bytes), options, &mut |_| {}).unwrap().next_batch().unwrap().unwrap().lines
    };
    assert_eq!((first_rows(&options), first_rows(&as_vectors)), (3_000, 3_000));
}
