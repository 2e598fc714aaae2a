//! Golden segments of each format version. Later binaries must read them and return the same results.

use crate::common::Memory;
use crate::common::generate::{Case, ChunkOfEntries, Row};
use siltstone_core::Value;
use siltstone_query::{Expr, Field, Literal, Number, Predicate, Text};
use siltstone_segment::{Leaf, SegmentLeaf};
use std::ops::Bound;
use std::path::PathBuf;

fn row(number: i64, body: &str) -> Row {
    Row {
        body: body.as_bytes().to_vec(),
        timestamp_ns: number * 1_000_000_000,
        severity: 9 + (number % 3) as u8 * 4,
        tags: ["checkout", "checkout-1", ""],
        attributes: vec![("latency_ms".to_owned(), Value::Int(number * 10)), ("region".to_owned(), Value::Str("eu".to_owned()))],
    }
}

/// The rows that the golden segment of version 1 was built from.
fn chunks() -> Vec<ChunkOfEntries> {
    let rows = |first: i64| {
        let bodies = ["connection refused to 10.0.0.7:5432", "retry 3 of 5 after 250ms", "connection refused to 10.0.0.9:5432", "done — 5 rows"];
        bodies.into_iter().zip(first..).map(move |(body, number)| row(number, body))
    };
    let gaps = [0, 2, 3, 7].into_iter().zip(rows(11)).collect();
    vec![ChunkOfEntries { id: 3, rows: (0..).zip(rows(1)).collect() }, ChunkOfEntries { id: 9, rows: gaps }]
}

fn memory(chunks: Vec<ChunkOfEntries>) -> Memory {
    Case { chunks, expr: Expr::All, limit: 1, before: None }.memory()
}

fn golden(version: u32) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(format!("segment-v{version}.bin"))
}

fn source(version: u32, memory: &Memory) -> SegmentLeaf {
    let path = golden(version);
    memory.source(std::fs::read(&path).unwrap_or_else(|error| panic!("read {}: {error}", path.display())).into())
}

fn term(term: &str) -> Expr {
    Expr::Text(Text::Term(term.to_owned()))
}

fn phrase(words: &[&str]) -> Expr {
    Expr::Text(Text::Phrase(words.iter().map(|word| (*word).to_owned()).collect()))
}

/// Checks the expected results for the version 1 rows, in a segment of any version.
fn check(source: &dyn Leaf) {
    let latency = |low| Expr::Field(Field::Attribute("latency_ms".to_owned()), Predicate::Range(Bound::Included(Number::Int(low)), Bound::Unbounded));
    for (expr, count) in [
        (term("refused"), 4),
        (term("5432"), 4),
        (term("9"), 2),
        (phrase(&["retry", "3", "of"]), 2),
        (phrase(&["done", "5", "rows"]), 2),
        (phrase(&["0", "0", "7"]), 2),
        (latency(40), 5),
    ] {
        assert_eq!(source.count(&expr).expect("a count"), count, "{expr}");
    }
    let addresses: Vec<u64> = source.rows(&term("retry")).expect("rows").iter().map(|row| row.as_u64()).collect();
    assert_eq!(addresses, [3 << 11 | 1, 9 << 11 | 2]);
}

#[test]
fn a_segment_of_version_1_is_read() {
    let source = source(1, &memory(chunks()));
    check(&source);
    assert_eq!(source.count(&Expr::All).expect("a count"), 8);
    assert_eq!(source.count(&Expr::Not(Box::new(term("connection")))).expect("a count"), 4);
}

#[test]
fn a_segment_of_version_2_is_read() {
    let mut chunks = chunks();
    let mut coloured = row(21, "\u{1b}[31mERROR\u{1b}[0m 连接失败 7\\nCaused by: y");
    coloured.attributes = vec![("stack_trace".to_owned(), Value::Str("IllegalState: no gateway\nCaused by: ConnectException".to_owned()))];
    chunks.push(ChunkOfEntries { id: 12, rows: vec![(0, coloured)] });
    let memory = memory(chunks);
    if std::env::var_os("SILTSTONE_BLESS").is_some() {
        std::fs::write(golden(2), memory.build(|_| true)).expect("write the golden file");
    }
    let source = source(2, &memory);
    check(&source);
    let trace = |text: &str| Expr::Field(Field::Attribute("stack_trace".to_owned()), Predicate::Equals(Literal::bare(text)));
    for expr in [
        term("error"),
        term("gateway"),
        phrase(&["接", "失"]),
        phrase(&["caused", "by", "y"]),
        phrase(&["caused", "by", "connectexception"]),
        trace("ConnectException"),
        trace("no gateway"),
    ] {
        assert_eq!(source.count(&expr).expect("a count"), 1, "{expr}");
    }
    assert_eq!(source.count(&phrase(&["gateway", "by"])).expect("a count"), 0);
}
