//! Golden segments of each format version. Later binaries must read them and return the same results.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::{Formats, Memory};
use siltstone_core::Value;
use siltstone_query::{Expr, Field, Literal, Needle, Number, Predicate, Text};
use siltstone_segment::{Leaf, Ranking, ScoringTerms, SegmentBytes, SegmentLeaf};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::PathBuf;

fn row(number: i64, body: &str) -> Row {
    Row {
        body: body.as_bytes().to_vec(),
        timestamp_ns: number * 1_000_000_000,
        severity: 9 + (number % 3) as u8 * 4,
        tags: ["checkout", "checkout-1", ""],
        attributes: vec![
            ("latency_ms".to_owned(), Value::Int(number * 10)),
            ("region".to_owned(), Value::Str("eu".to_owned())),
        ],
    }
}

/// The rows that the golden segment of version 1 was built from.
fn chunks() -> Vec<ChunkOfEntries> {
    let rows = |first: i64| {
        let bodies = [
            "connection refused to 10.0.0.7:5432",
            "retry 3 of 5 after 250ms",
            "connection refused to 10.0.0.9:5432",
            "done — 5 rows",
        ];
        bodies.into_iter().zip(first..).map(move |(body, number)| row(number, body))
    };
    let gaps = [0, 2, 3, 7].into_iter().zip(rows(11)).collect();
    vec![ChunkOfEntries { id: 3, rows: (0..).zip(rows(1)).collect() }, ChunkOfEntries { id: 9, rows: gaps }]
}

fn case(chunks: Vec<ChunkOfEntries>) -> Case {
    Case { chunks, expr: Expr::All, limit: 1, before: None, deleted: Default::default() }
}

fn memory(chunks: Vec<ChunkOfEntries>, formats: Formats) -> Memory {
    case(chunks).memory(formats)
}

fn contains(text: &str) -> Expr {
    Expr::Contains(Needle { text: text.to_owned(), ignores_case: false })
}

fn golden(version: u32) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(format!("segment-v{version}.bin"))
}

/// `SILTSTONE_WRITE_GOLDEN=1` writes the file if it is missing.
fn golden_bytes(name: &str, build: impl FnOnce() -> Vec<u8>) -> Vec<u8> {
    let path = golden(1).with_file_name(name);
    if !path.exists() && std::env::var_os("SILTSTONE_WRITE_GOLDEN").is_some() {
        std::fs::write(&path, build()).expect("write the golden file");
    }
    std::fs::read(path).unwrap()
}

fn source(version: u32, memory: &Memory) -> SegmentLeaf {
    let path = golden(version);
    let bytes = std::fs::read(&path).unwrap_or_else(|error| panic!("read {}: {error}", path.display()));
    memory.source(SegmentBytes { bytes, footer_at: 0 })
}

fn term(term: &str) -> Expr {
    Expr::Text(Text::Term(term.to_owned()))
}

fn phrase(words: &[&str]) -> Expr {
    Expr::Text(Text::Phrase(words.iter().map(|word| (*word).to_owned()).collect()))
}

/// Checks the expected results for the version 1 rows, in a segment of any version.
fn check(source: &dyn Leaf) {
    let latency = |low| {
        Expr::Field(
            Field::Attribute("latency_ms".to_owned()),
            Predicate::Range(Bound::Included(Number::Int(low)), Bound::Unbounded),
        )
    };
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
    let addresses: Vec<u64> =
        source.rows(&term("retry")).expect("rows").iter().map(|row| row.as_u64()).collect();
    assert_eq!(addresses, [3 << 11 | 1, 9 << 11 | 2]);
}

#[test]
fn a_segment_of_version_1_is_read() {
    let source = source(1, &memory(chunks(), Formats::V1));
    check(&source);
    assert_eq!(source.count(&Expr::All).expect("a count"), 8);
    assert_eq!(source.count(&Expr::Not(Box::new(term("connection")))).expect("a count"), 4);
}

/// The rows that the golden segment of version 2 was built from.
fn chunks_with_prose() -> Vec<ChunkOfEntries> {
    let mut chunks = chunks();
    let mut coloured = row(21, "\u{1b}[31mERROR\u{1b}[0m 连接失败 7\\nCaused by: y");
    coloured.attributes = vec![(
        "stack_trace".to_owned(),
        Value::Str("IllegalState: no gateway\nCaused by: ConnectException".to_owned()),
    )];
    chunks.push(ChunkOfEntries { id: 12, rows: vec![(0, coloured)] });
    chunks
}

#[test]
fn a_segment_of_version_2_is_read() {
    for formats in [Formats::V1, Formats::V2] {
        check_with_prose(&source(2, &memory(chunks_with_prose(), formats)));
    }
}

#[test]
fn a_segment_of_version_3_is_read() {
    check_paged(3, Formats::V2, &[]);
}

#[test]
fn a_segment_of_version_4_is_read() {
    let line = r#"{"msg":"tea served","peer":"10.2.3.4","tags":["green leaf"],"note":"a\nsecond\n77001"}"#;
    let source = check_paged(4, Formats::V3, &[line]);
    let ids = [
        crate::common::referee::pattern_of(line.as_bytes()),
        siltstone_line::pattern_of_line(line.as_bytes()).0,
    ];
    let texts = [term("77001"), phrase(&["10", "2", "3", "4"]), phrase(&["green", "leaf"]), contains("nsec")];
    for expr in texts.into_iter().chain(ids.map(|id| Expr::Patterns([id].into()))) {
        assert_eq!(source.count(&expr).unwrap(), 1, "{expr}");
    }
}

fn check_paged(version: u32, formats: Formats, more: &[&str]) -> SegmentLeaf {
    let mut chunks = chunks_with_prose();
    let bodies = [
        r#"{"trace":"4BF92F3577B34DA6","took":12}"#,
        "span 550e8400-e29b-41d4-a716-446655440000 took=30",
        "child of 4bf92f3577b34da6",
    ];
    chunks.extend(
        (20..)
            .zip(bodies.iter().chain(more))
            .map(|(id, body)| ChunkOfEntries { id, rows: vec![(0, row(1, body))] }),
    );
    chunks.push(ChunkOfEntries { id: 99, rows: vec![(0, row(1, "child of 4bf92f00"))] });
    let memory = memory(chunks, formats);
    let bytes = golden_bytes(&format!("segment-v{version}.bin"), || memory.build(|id| id.0 < 99).bytes);
    // Unlike a new segment, the golden one has no keys for the letters before numbers.
    let parts = [memory.build(|id| id.0 == 99), SegmentBytes { bytes: bytes.clone(), footer_at: 0 }];
    let merged = siltstone_segment::merge(&parts.map(|part| memory.reader(part)).each_ref()).unwrap();
    assert_eq!(memory.source(merged).count(&contains("child of 4bf92f")).unwrap(), 2);
    let whole = source(version, &memory);
    // The footer's length precedes the final magic.
    let footer_at =
        bytes.len() - u32::from_le_bytes(*bytes[bytes.len() - 12..].first_chunk().unwrap()) as usize;
    for source in [whole, memory.source_by_range(SegmentBytes { bytes, footer_at })] {
        check_with_prose(&source);
        let field = |name: &str, predicate| Expr::Field(Field::Attribute(name.to_owned()), predicate);
        for (expr, count) in [
            (term("4bf92f3577b34da6"), 2),
            (term("4bf92f3577b34da7"), 0),
            (phrase(&["span", "550e8400", "e29b"]), 1),
            (Expr::Text(Text::Prefix("4466".to_owned())), 1),
            (contains("ERROR"), 1),
            (contains("child of 4bf92f"), 1),
            (Expr::Contains(Needle { text: "F3577".to_owned(), ignores_case: true }), 2),
            (field("trace", Predicate::Equals(Literal::bare("4BF92F3577B34DA6"))), 1),
            (field("took", Predicate::Range(Bound::Excluded(Number::Int(12)), Bound::Unbounded)), 1),
        ] {
            assert_eq!(source.count(&expr).expect("a count"), count, "{expr}");
        }
        assert_eq!(
            Vec::from_iter(source.attribute_names().expect("names").expect("a list")),
            ["latency_ms", "region", "stack_trace"]
        );
    }
    source(version, &memory)
}

#[test]
fn the_impacts_of_version_3_are_written_and_read() {
    let body = |number: i64| {
        if number == 40 {
            "queue 8 8"
        } else {
            ["queue 8 is full", "queue 8 8 is full again"][number as usize % 2]
        }
    };
    let chunk = |id: u64| ChunkOfEntries {
        id,
        rows: (0..).zip((0..150).map(|index| id as i64 * 150 + index).map(|at| row(at, body(at)))).collect(),
    };
    let memory = memory((0..3).map(chunk).collect(), Formats::V2);
    let bytes = golden_bytes("segment-v3-impacts.bin", || memory.build(|_| true).bytes);
    assert!(bytes == memory.build(|_| true).bytes);
    let (source, terms) = (memory.source(SegmentBytes { bytes, footer_at: 0 }), ScoringTerms::of(&term("8")));
    let ranking =
        Ranking { terms: &terms, statistics: &source.statistics(&terms).unwrap(), limit: 2, threshold: None };
    let best: Vec<u64> =
        source.top_k(&term("8"), &ranking).unwrap().iter().map(|row| row.position.address.as_u64()).collect();
    assert_eq!(best, [40, 2 << 11 | 149]);
}

#[test]
fn the_impacts_of_version_4_are_written_and_read() {
    // The best row is in the oldest chunk, and wins only if both occurrences are counted.
    let body = |number: i64| {
        let field = ["pot=tea", "tea=pot", "tea=tea/pot/of/old"][number as usize % 3];
        format!("{} a=1 b=2 c=3", if number == 40 { "tea=tea" } else { field })
    };
    let chunk = |id: u64| ChunkOfEntries {
        id,
        rows: (0..).zip((0..150).map(|index| id as i64 * 150 + index).map(|at| row(at, &body(at)))).collect(),
    };
    let [three, four] = [3, 4].map(|chunks| memory((0..chunks).map(chunk).collect(), Formats::V3));
    let current = golden_bytes("segment-v4-impacts.bin", || three.build(|_| true).bytes);
    assert!(current == three.build(|_| true).bytes);
    // af547da9 wrote the same rows with no overlap, and without the frequencies in patterns.
    let earlier = std::fs::read(golden(4).with_file_name("segment-v4-no-overlap.bin")).unwrap();
    for bytes in [current, earlier] {
        let segment = || SegmentBytes { bytes: bytes.clone(), footer_at: 0 };
        let parts = [three.reader(segment()), four.reader(four.build(|id| id.0 == 3))];
        let merged = siltstone_segment::merge(&parts.each_ref()).unwrap();
        for (source, rows) in [(three.source(segment()), 450), (four.source(merged), 600)] {
            let terms = ScoringTerms::of(&term("tea"));
            let statistics = source.statistics(&terms).unwrap();
            assert_eq!(statistics.row_frequencies, [rows]);
            let ranking = Ranking { terms: &terms, statistics: &statistics, limit: 1, threshold: None };
            assert_eq!(source.top_k(&term("tea"), &ranking).unwrap()[0].position.address.as_u64(), 40);
        }
    }
}

#[test]
fn the_letters_before_a_number_select_the_chunks_that_may_extend_it() {
    let invoices = ["0001234", "0001235", "00012345", "00012360000000000000000"];
    let chunk = |(id, invoice)| {
        let body = format!("sent INV-2026-{invoice} in trace 4bf92f3577b34da6");
        ChunkOfEntries { id, rows: vec![(0, row(1, &body))] }
    };
    let memory = memory((0..).zip(invoices).map(chunk).collect(), Formats::V3);
    let bytes = golden_bytes("segment-v4-letters.bin", || memory.build(|_| true).bytes);
    let halves = [0, 1].map(|half| memory.reader(memory.build(|id| id.0 % 2 == half)));
    for segment in
        [SegmentBytes { bytes, footer_at: 0 }, siltstone_segment::merge(&halves.each_ref()).unwrap()]
    {
        let source = memory.source(segment);
        for (number, candidates, matches) in [("0001234", 3, 2), ("0001236", 2, 1), ("00012345", 2, 1)] {
            let expr = contains(&format!("INV-2026-{number}"));
            let found = (source.explain(&expr).unwrap().rows, source.count(&expr).unwrap());
            assert_eq!(found, (candidates, matches), "{expr}");
        }
    }
}

#[test]
fn only_chunks_with_another_spelling_of_a_word_are_searched_for_it() {
    let long = format!("{}/editor", "a/".repeat(600));
    let roles = ["editor", "Editor", r"\u0065ditor", r"\u001b[1mEditor", &long, "editors", "Editor/editor"];
    let chunk = |(id, role)| {
        let body = format!(r#"{{"msg":"login","role":"{role}","b":2,"c":3}}"#);
        ChunkOfEntries { id, rows: vec![(0, row(1, &body))] }
    };
    let memory = memory((0..).zip(roles).map(chunk).collect(), Formats::V3);
    let bytes = golden_bytes("segment-v4-spellings.bin", || memory.build(|_| true).bytes);
    let earlier = std::fs::read(golden(4).with_file_name("segment-v4-no-spellings.bin")).unwrap();
    let merged = |parts: [SegmentBytes; 2]| {
        siltstone_segment::merge(&parts.map(|part| memory.reader(part)).each_ref()).unwrap()
    };
    let halves = [0, 1].map(|half| memory.build(|id| id.0 % 2 == half));
    // 7a534f01 wrote the earlier segment from the first two chunks, without an entry for `Editor`.
    let mixed = [memory.build(|id| id.0 >= 2), SegmentBytes { bytes: earlier, footer_at: 0 }];
    for (segment, certain, searched) in
        [(SegmentBytes { bytes, footer_at: 0 }, 2, 5), (merged(halves), 2, 5), (merged(mixed), 0, 7)]
    {
        let (source, expr) = (memory.source(segment), contains("editor"));
        assert_eq!(source.count(&expr).unwrap(), 4);
        let plan = format!("{:?}", source.explain(&expr).unwrap());
        let steps = format!("{certain} rows by a posting, others in the columns of {searched} chunks");
        assert!(plan.contains(&steps), "{plan}");
    }
}

#[test]
fn merged_chunks_with_two_byte_cell_numbers_are_written_and_read() {
    let word = |number: i64| {
        String::from_iter([number / 20 % 15, number % 20].map(|at| char::from(b'g' + at as u8)))
    };
    let chunk = |id: u64| {
        let rows = (0..600).map(|index| row(index * index + id as i64, &word(7 * index)));
        ChunkOfEntries { id, rows: (0..).step_by(3).zip(rows).collect() }
    };
    for (version, formats) in [(3, Formats::V2), (4, Formats::V3)] {
        let parts = [0, 1].map(|id| memory(vec![chunk(id)], formats));
        let readers = parts.map(|part| part.reader(part.build(|_| true)));
        let merged = siltstone_segment::merge(&readers.each_ref()).unwrap().bytes;
        let golden = golden_bytes(&format!("segment-v{version}-wide.bin"), || merged.clone());
        let case = case(vec![chunk(0), chunk(1)]);
        let (memory, scan) = (case.memory(formats), case.scan(|_| true));
        for bytes in [golden, merged] {
            let source = memory.source(SegmentBytes { bytes, footer_at: 0 });
            let [found, expected] = [&source as &dyn Leaf, &scan].map(|leaf| {
                let rows = leaf.patterns(&Expr::All).unwrap().rows;
                BTreeSet::from_iter(
                    rows.iter().map(|pattern| (pattern.hash, pattern.rows, pattern.latest_ns)),
                )
            });
            assert_eq!(found, expected);
            for expr in [0, 255, 256, 299].map(|number| term(&word(number))) {
                assert_eq!(source.count(&expr).unwrap(), 4);
                assert!(source.rows(&expr).unwrap().iter().eq(scan.rows(&expr).unwrap().iter()), "{expr}");
            }
        }
    }
}

/// Binaries that support only storage version 1 read these bytes during an upgrade.
#[test]
fn storage_version_1_still_writes_the_golden_segment_of_version_2() {
    assert!(
        memory(chunks_with_prose(), Formats::V1).build(|_| true).bytes == std::fs::read(golden(2)).unwrap()
    );
}

/// Checks the expected results for the version 2 rows.
fn check_with_prose(source: &dyn Leaf) {
    check(source);
    let trace = |text: &str| {
        Expr::FieldOrWords(Field::Attribute("stack_trace".to_owned()), Predicate::Equals(Literal::bare(text)))
    };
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
