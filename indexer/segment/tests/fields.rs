//! Queries on body fields that were not extracted at ingest: examples, and reading them from packs slot by slot.

use crate::common::generate::{Case, ChunkOfEntries, Row, case};
use crate::common::{Memory, NAMESPACE};
use proptest::prelude::*;
use siltstone_core::{ChunkId, Value};
use siltstone_format::manifest::{ByteRange, CheckedRange};
use siltstone_format::pack::{PackColumn, PackPatterns, PackReader, PackWriter};
use siltstone_query::{Expr, Field, Number, ParseOptions, Predicate, parse};
use siltstone_segment::{ChunkFetcher, ChunkField, ChunkRows, ExtractedColumns, FetchError, Leaf, SegmentLeaf};
use std::ops::Bound;
use std::sync::Arc;

/// The same rows as a segment and as live rows.
fn sources() -> [(&'static str, Box<dyn Leaf>); 2] {
    let bodies = [
        r#"{"level":"info","msg":"done","duration_ms":5,"trace_id":"4BF92F35","http":{"status":"502"}}"#,
        r#"{"level":"error","msg":"slow","duration_ms":20001,"trace_id":"4bf92f35","http":{"status":"200"}}"#,
        r#"level=error msg="slow query" duration_ms=30000 trace_id=a1-b2 k8s.pod=web-7"#,
        r#"level=info duration_ms=12 trace_id=a1-b3 k8s.pod=web-8"#,
        "a text without fields: duration_ms 99999",
        r#"{"price":"€500","ratio":0.50}"#,
        r#"{"price":500,"ratio":1e-3}"#,
        "attributes alone",
    ];
    let rows = bodies.iter().map(|body| Row {
        body: body.as_bytes().to_vec(),
        timestamp_ns: 0,
        severity: 9,
        tags: ["", "", ""],
        attributes: match *body {
            "attributes alone" => vec![("status".to_owned(), Value::Str("502".to_owned())), ("duration_ms".to_owned(), Value::Int(50_000))],
            _ => Vec::new(),
        },
    });
    let chunks = vec![ChunkOfEntries { id: 3, rows: (0..).zip(rows).collect() }];
    let memory = Case { chunks, expr: Expr::All, limit: 1, before: None }.memory();
    [("segment", Box::new(memory.source(memory.build(|_| true)))), ("live", Box::new(memory.scan()))]
}

#[test]
fn fields_of_the_line_answer_queries() {
    for (name, source) in sources() {
        for (query, wanted) in [
            ("duration_ms>20000", 3),
            ("duration_ms:5", 1),
            (r#"duration_ms:"5""#, 0),
            (r#"duration_ms:"12""#, 1),
            ("level:error", 2),
            ("level:*", 4),
            ("-level:*", 4),
            ("trace_id:4bf92f35", 1),
            ("trace_id:a1-b2", 1),
            ("trace_id:a1*", 2),
            ("http.status>=500", 1),
            (r#"http.status:"502""#, 1),
            ("status>=500", 1),
            ("k8s.pod:web-7", 1),
            ("k8s.pod:*", 2),
            ("price:500", 1),
            ("ratio:0.5", 1),
            ("ratio<0.01", 1),
            ("level:error duration_ms>20001", 1),
            ("unknown:*", 0),
        ] {
            let expr = parse(query, &ParseOptions { now_ns: 0 }).expect("a query").expr;
            assert_eq!(source.count(&expr).expect("a count"), wanted, "{name}: {query}");
        }
    }
}

#[test]
fn the_names_of_all_fields_are_known() {
    for (name, source) in sources() {
        let names = source.field_names().expect("names");
        for wanted in ["level", "http.status", "k8s.pod", "price", "status", "duration_ms"] {
            assert!(names.contains(wanted), "{name}: {wanted} is not among {names:?}");
        }
        assert!(!names.contains("fields"));
    }
}

#[test]
fn explain_tells_how_bodies_answer() {
    let [(_, segment), _] = sources();
    let explain = |query: &str| segment.explain(&parse(query, &ParseOptions { now_ns: 0 }).expect("a query").expr).expect("a plan").to_string();
    assert!(explain("level:error").contains("in bodies: 2 whole patterns"), "{}", explain("level:error"));
    assert!(explain("trace_id:4bf92f35").contains("by slot tokens"), "{}", explain("trace_id:4bf92f35"));
}

/// Chunks of a pack, whose fields are read the way a server reads them.
struct Packed {
    memory: Memory,
    bytes: Vec<u8>,
    reader: PackReader,
    patterns: PackPatterns,
}

fn bytes_of(bytes: &[u8], range: CheckedRange) -> &[u8] {
    &bytes[range.offset as usize..][..range.len as usize]
}

impl Packed {
    fn new(memory: Memory) -> Self {
        let mut writer = PackWriter::new(NAMESPACE);
        for (id, chunk) in &memory.chunks {
            writer.add_chunk(*id, &chunk.rows, &chunk.offsets).expect("a sound chunk");
        }
        let pack = writer.finish();
        let (footer, range) = (pack.footer_at(0), ByteRange { offset: 0, len: pack.bytes.len() as u32 });
        let reader = PackReader::open(bytes_of(&pack.bytes, footer), &footer, &range).expect("a footer that was written");
        let patterns = reader.decode_patterns(bytes_of(&pack.bytes, reader.patterns_range())).expect("patterns that were written");
        Self { memory, bytes: pack.bytes, reader, patterns }
    }
}

impl ChunkFetcher for Packed {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        self.memory.timestamps(chunk)
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        self.memory.rows(chunk)
    }

    fn field(&self, chunk: ChunkId, field: &ChunkField<'_>) -> Result<Arc<ExtractedColumns>, FetchError> {
        let entry = self.reader.chunk(chunk).expect("a chunk that was written");
        let bytes = bytes_of(&self.bytes, entry.range(PackColumn::Body));
        let variables = self.reader.decode_slots(entry, &self.patterns, bytes, &field.slots()).expect("bodies that were written");
        Ok(Arc::new(field.columns(&variables)))
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn single_slots_give_the_same_answers_as_whole_rows(case in case()) {
        let memory = case.memory();
        let segment = memory.build(|_| true);
        let by_rows = memory.source(segment.clone());
        let by_slots = SegmentLeaf::new(Arc::new(memory.reader(segment)), Arc::new(Packed::new(memory.clone())));
        let predicates = [Predicate::Range(Bound::Excluded(Number::Int(5)), Bound::Unbounded), Predicate::Prefix("a".to_owned()), Predicate::Exists];
        for name in ["code", "co", "k8s", "k8s.co", "p99"] {
            for predicate in &predicates {
                let expr = Expr::Field(Field::Attribute(name.to_owned()), predicate.clone());
                prop_assert_eq!(by_slots.rows(&expr).expect("rows"), by_rows.rows(&expr).expect("rows"), "{}", expr);
            }
        }
    }
}
