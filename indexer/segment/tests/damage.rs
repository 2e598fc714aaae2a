//! Corruption tests: every modification is detected, and corruption that passes the checksums never causes a
//! panic.

use crate::common::generate::{Case, ChunkOfEntries, Row, case};
use crate::common::ranges::RangeSource;
use crate::common::rewrite::{
    FOOTER_TRAILER_BYTES, HEADER_BYTES, blocks, reseal, reseal_footer, reseal_pages, uncompressed,
};
use crate::common::{Formats, Memory, NAMESPACE};
use crate::differential::with_deletions;
use bytes::Bytes;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use siltstone_core::{ErrorKind, Severity, Value};
use siltstone_query::{Expr, Field, Needle, Predicate, Text, TimeRange};
use siltstone_segment::{
    Leaf, ScanRequest, ScoringTerms, Segment, SegmentError, SegmentFooter, SegmentLeaf, SegmentReader,
    StoredColumn, TimeOrder, merge,
};
use siltstone_testkit::words;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

/// A case whose segment has some of everything.
fn sample() -> Case {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let has_all = |case: &Case| {
        case.chunks.len() > 1
            && case
                .chunks
                .iter()
                .flat_map(|chunk| &chunk.rows)
                .any(|(_, row)| words(&row.body).iter().any(|word| word == "4bf92f35"))
            && case.chunks.iter().any(|chunk| chunk.has_irregular_rows())
            && case.chunks.iter().any(|chunk| chunk.rows.len() > 100)
            && case.chunks.iter().any(|chunk| {
                chunk.rows.last().is_some_and(|(offset, _)| usize::from(*offset) >= chunk.rows.len())
            })
    };
    loop {
        let case = case().new_tree(&mut runner).expect("a case").current();
        if has_all(&case) {
            return case;
        }
    }
}

fn expressions() -> Vec<Expr> {
    let term = |term: &str| Expr::Text(Text::Term(term.to_owned()));
    let phrase =
        |words: &[&str]| Expr::Text(Text::Phrase(words.iter().map(|word| (*word).to_owned()).collect()));
    let containing =
        |text: &str, ignores_case| Expr::Contains(Needle { text: text.to_owned(), ignores_case });
    let code = |predicate| Expr::Field(Field::Attribute("code".to_owned()), predicate);
    vec![
        Expr::All,
        term("7"),
        term("retry"),
        term("4bf92f35"),
        containing("bf92f", false),
        phrase(&["7", "1"]),
        phrase(&["to", "connect", "10", "0"]),
        phrase(&["abc", "7"]),
        Expr::Text(Text::Prefix(String::from("1"))),
        Expr::Text(Text::Matching(siltstone_query::Matcher::wildcard("?1*").unwrap())),
        containing("7", false),
        containing("Retr", true),
        containing("o connect 1", false),
        Expr::Not(Box::new(term("error"))),
        Expr::And(vec![term("0"), Expr::Not(Box::new(term("failed")))]),
        Expr::Or(vec![term("42"), term("connect"), code(Predicate::Exists)]),
        code(Predicate::Range(Bound::Unbounded, Bound::Unbounded)),
        Expr::Field(Field::Pod, Predicate::Prefix(String::from("a"))),
        Expr::Severity(Severity::WARN, Severity::FATAL),
        Expr::And(vec![
            Expr::Time(TimeRange { start_ns: 1_000_000_000, end_ns: 6_000_000_000 }),
            term("retry"),
        ]),
    ]
}

/// Expressions that are counted by subtracting the counts of their parts.
fn complements() -> Vec<Expr> {
    let (parts, not) = (expressions(), |expr: &Expr| Expr::Not(Box::new(expr.clone())));
    let pairs = parts.iter().zip(parts.iter().cycle().skip(2));
    let union = |one: &Expr, other: &Expr| Expr::Or(vec![one.clone(), other.clone()]);
    pairs
        .flat_map(|(one, other)| {
            [not(one), not(&union(one, other)), Expr::And(vec![one.clone(), not(other)])]
        })
        .collect()
}

/// Runs every kind of query; errors are acceptable.
fn run_all_queries(case: &Case, memory: &Memory, segment: Segment) {
    if let Ok(reader) = SegmentReader::new(segment.clone()) {
        let _ = merge(&[&reader]);
        let _ = merge(&[&reader, &memory.reader(memory.build(|_| true))]);
    }
    let source = SegmentLeaf::new(segment, Arc::new(memory.clone())).excluding(case.deleted.clone());
    let _ = source.field_names();
    let _ = source.attribute_names();
    complements().iter().for_each(|expr| drop(source.count(expr)));
    for expr in expressions().into_iter().chain([case.expr.clone()]) {
        let terms = ScoringTerms::of(&expr);
        let _ = source.rows(&expr);
        let _ = source.count(&expr);
        let _ = source.by_time(&expr, TimeOrder::Newest, 5, None);
        let _ = source.by_time(&expr, TimeOrder::Oldest, 5, None);
        if let Ok(found) = source.patterns(&expr) {
            found.rows.iter().for_each(|pattern| drop(found.lookup.pattern(pattern.number)));
        }
        let columns = [
            StoredColumn::Pod,
            StoredColumn::Severity,
            StoredColumn::Attribute("code".to_owned()),
            StoredColumn::InBody("code".to_owned()),
            StoredColumn::Pattern,
        ];
        let _ = source.scan(&ScanRequest::of(&expr), &mut |batch| {
            for column in columns.iter().filter_map(|column| batch.column(column).ok()) {
                batch.matches().iter().for_each(|row| drop(column.value(column.code(row))));
            }
            Ok(true)
        });
        let _ = source.explain(&expr);
        if let Ok(statistics) = source.statistics(&terms) {
            let _ = source.top_k(
                &expr,
                &siltstone_segment::Ranking {
                    terms: &terms,
                    statistics: &statistics,
                    limit: 5,
                    threshold: None,
                },
            );
        }
    }
}

#[test]
fn every_changed_byte_is_detected() {
    for formats in [Formats::V1, Formats::V2, Formats::V3] {
        let memory = sample().memory(formats);
        let segment = memory.build(|_| true).bytes;
        assert!(SegmentReader::open(segment.clone().into()).is_ok());
        for at in 0..segment.len() {
            for flip in [1_u8, 0x80, 0xff] {
                let mut damaged = segment.clone();
                damaged[at] ^= flip;
                let error = SegmentReader::open(damaged.into()).expect_err("damage is detected");
                assert!(
                    matches!(error.kind(), ErrorKind::Corrupt | ErrorKind::Unsupported),
                    "byte {at}: {error}"
                );
            }
        }
    }
}

#[test]
fn every_length_change_is_detected() {
    for formats in [Formats::V1, Formats::V2, Formats::V3] {
        let segment = sample().memory(formats).build(|_| true).bytes;
        for length in 0..segment.len() {
            assert!(
                SegmentReader::open(Bytes::copy_from_slice(&segment[..length])).is_err(),
                "cut to {length} bytes"
            );
        }
        let mut longer = segment.clone();
        longer.push(0);
        assert!(SegmentReader::open(longer.into()).is_err());
    }
}

#[test]
fn corrupt_block_is_named() {
    for (formats, block) in [(Formats::V1, "meta"), (Formats::V2, "ids")] {
        let mut damaged = sample().memory(formats).build(|_| true).bytes;
        damaged[HEADER_BYTES] ^= 1;
        let error = SegmentReader::open(damaged.into()).expect_err("damage is detected");
        assert_eq!(error.to_string(), format!("segment block {block:?} is corrupt: checksum mismatch"));
    }
}

#[test]
fn corruption_in_range_reads_is_detected_or_harmless() {
    let memory = sample().memory(Formats::V2);
    let (segment, fetcher) = (memory.build(|_| true), Arc::new(memory.clone()));
    let run = |source: &dyn Leaf, expr: &Expr| {
        let terms = ScoringTerms::of(expr);
        let top = source.statistics(&terms).and_then(|statistics| {
            source.top_k(
                expr,
                &siltstone_segment::Ranking {
                    terms: &terms,
                    statistics: &statistics,
                    limit: 3,
                    threshold: None,
                },
            )
        });
        top.and_then(|top| Ok((source.rows(expr)?, top)))
    };
    let intact = memory.source(segment.clone());
    let wanted: Vec<_> = expressions().into_iter().map(|expr| (run(&intact, &expr).unwrap(), expr)).collect();
    let (mut detected, mut unaffected) = (0, 0);
    // A checksum covers a whole page, so a sample of the bytes reaches every page.
    for at in
        (0..segment.footer_at).step_by(segment.footer_at / 60).chain(segment.footer_at..segment.bytes.len())
    {
        let (mut flipped, mut cut) = (segment.clone(), segment.clone());
        flipped.bytes[at] ^= 1 << (at % 8);
        cut.bytes.truncate(at);
        assert!(RangeSource::new(cut.clone()).open().is_err(), "cut to {at} bytes");
        if at >= segment.footer_at {
            assert!(RangeSource::new(flipped).open().is_err(), "byte {at}");
            continue;
        }
        // The footer may be cached while the object is truncated.
        let footer = Arc::new(
            SegmentFooter::open(Bytes::copy_from_slice(&segment.bytes[segment.footer_at..])).unwrap(),
        );
        for damaged in [flipped, cut] {
            let source = SegmentLeaf::new(
                Segment::new(Arc::clone(&footer), RangeSource::new(damaged)),
                fetcher.clone(),
            );
            for (wanted, expr) in &wanted {
                let found = run(&source, expr);
                (detected, unaffected) =
                    (detected + usize::from(found.is_err()), unaffected + usize::from(found.is_ok()));
                match found {
                    Ok(found) => assert_eq!(&found, wanted, "byte {at}: {expr}"),
                    Err(error) => assert_eq!(error.kind(), ErrorKind::Corrupt, "byte {at}: {expr}: {error}"),
                }
            }
        }
    }
    assert!(detected > 0 && unaffected > 0);
}

/// Returns the error messages of `run` on a segment of two lines, with each block byte set to each small
/// value under valid checksums.
fn errors_after_damage(run: impl Fn(&Memory, SegmentReader) -> Result<(), SegmentError>) -> BTreeSet<String> {
    let attributes = vec![("code".to_owned(), Value::Bool(true))];
    let row = |body: &str| Row {
        body: body.into(),
        timestamp_ns: 0,
        severity: 9,
        tags: ["a"; 3],
        attributes: attributes.clone(),
    };
    let chunks = vec![ChunkOfEntries { id: 1, rows: vec![(0, row("retry 7")), (1, row("connect 42"))] }];
    let memory = Case { chunks, ..sample() }.memory(Formats::V1);
    let segment = uncompressed(&memory.build(|_| true).bytes);
    assert!(run(&memory, SegmentReader::open(segment.clone().into()).unwrap()).is_ok());
    let mut errors = BTreeSet::new();
    for at in blocks(&segment) {
        for byte in 0..16 {
            let mut damaged = segment.clone();
            damaged[at] = byte;
            reseal(&mut damaged);
            errors.extend(
                SegmentReader::open(damaged.into())
                    .and_then(|reader| run(&memory, reader))
                    .err()
                    .map(|error| error.to_string()),
            );
        }
    }
    errors
}

#[test]
fn more_matches_than_rows_are_reported_as_corruption() {
    let none_of = Expr::Not(Box::new(Expr::Or(
        ["retry", "connect", "7"].map(|term| Expr::Text(Text::Term(term.to_owned()))).into(),
    )));
    let pod = Expr::Field(Field::Pod, Predicate::Prefix("a".to_owned()));
    for (expr, reason) in
        [(none_of, "row counts are inconsistent"), (pod, "key has more rows than its segment")]
    {
        let errors = errors_after_damage(|memory, reader| {
            SegmentLeaf::new(reader.segment().clone(), Arc::new(memory.clone())).count(&expr).map(drop)
        });
        assert!(errors.iter().any(|error| error.ends_with(reason)), "{expr}: {errors:#?}");
    }
}

#[test]
fn a_merge_reports_empty_and_misordered_keys_as_corruption() {
    // The zeros in an attribute's key decode as empty keys, which would fail the dictionary writer's debug
    // assertion.
    let errors = errors_after_damage(|_, reader| merge(&[&reader]).map(drop));
    assert!(
        errors.contains("segment block \"dictionary\" is corrupt: keys are not in ascending order"),
        "{errors:#?}"
    );
}

#[test]
fn empty_segment_is_queryable() {
    for formats in [Formats::V1, Formats::V2, Formats::V3] {
        let memory = Memory::new([], formats);
        let source = memory.source(memory.build(|_| true));
        assert_eq!(source.namespace(), NAMESPACE);
        assert_eq!(source.time_bounds_ns(), None);
        for expr in expressions() {
            assert_eq!(source.count(&expr).expect("a count"), 0);
            assert!(source.patterns(&expr).expect("patterns").rows.is_empty());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_bytes_are_rejected(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        prop_assert!(SegmentReader::open(Bytes::from(bytes)).is_err());
    }

    #[test]
    fn corruption_with_valid_checksums_never_panics(
        case in with_deletions(),
        places in proptest::collection::vec((any::<proptest::sample::Index>(),
            prop_oneof![any::<u8>(), 0..4_u8]), 1..4),
        is_compressed in proptest::bool::weighted(0.2),
    ) {
        let memory = case.memory(Formats::V1);
        let intact = memory.build(|_| true).bytes;
        let mut damaged = if is_compressed { intact } else { uncompressed(&intact) };
        let blocks = blocks(&damaged);
        for (place, byte) in places {
            damaged[blocks.start + place.index(blocks.len())] = byte;
        }
        reseal(&mut damaged);
        if let Ok(reader) = SegmentReader::open(damaged.into()) {
            run_all_queries(&case, &memory, reader.segment().clone());
        }
    }

    #[test]
    fn damage_under_valid_checksums_of_version_3_never_panics(
        case in with_deletions(),
        places in proptest::collection::vec((any::<proptest::sample::Index>(),
            prop_oneof![any::<u8>(), 0..4_u8]), 1..4),
        is_in_footer in proptest::bool::weighted(0.3),
    ) {
        let memory = case.memory([Formats::V2, Formats::V3][case.limit % 2]);
        let mut damaged = memory.build(|_| true);
        let range = if is_in_footer {
            damaged.footer_at..damaged.bytes.len() - FOOTER_TRAILER_BYTES
        } else {
            HEADER_BYTES..damaged.footer_at
        };
        for (place, byte) in places {
            damaged.bytes[range.start + place.index(range.len())] = byte;
        }
        if !is_in_footer {
            reseal_pages(&mut damaged);
        }
        reseal_footer(&mut damaged);
        let _ = SegmentReader::open(damaged.bytes.clone().into());
        match RangeSource::new(damaged).open() {
            Ok(segment) => run_all_queries(&case, &memory, segment),
            Err(error) => prop_assert!(is_in_footer, "{}", error),
        }
    }
}
