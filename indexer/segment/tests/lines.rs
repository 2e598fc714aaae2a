//! Realistic logs: every text query returns the right count and rows from one segment, from merged segments
//! and by scan. The oracle reads every body token by token.

use crate::common::{Formats, Memory};
use siltstone_core::{RowAddress, analyze};
use siltstone_query::{Expr, Text};
use siltstone_segment::{Leaf, SegmentBytes, SegmentReader, merge};
use siltstone_testkit::{
    Line, QueryKind, TextQuery, TextSearchOracle, ascii_tokens, own_lines, own_queries, real_lines,
    real_queries,
};

const FIRST_CHUNK: u64 = 40;

fn analyzed(body: &str, each: &mut dyn FnMut(&str)) {
    analyze::tokens(body.as_bytes(), &mut String::new(), |token, _| each(token));
}

fn referee(lines: &[Line], tokenize: siltstone_testkit::Tokenize) -> TextSearchOracle {
    TextSearchOracle::new(lines.iter().map(|line| line.body.as_str()), tokenize)
}

fn expr_of(query: &TextQuery) -> Expr {
    let term = |term: &String| Expr::Text(Text::Term(term.clone()));
    let not = |word| Expr::Not(Box::new(term(word)));
    match query.kind {
        QueryKind::Term => term(&query.terms[0]),
        QueryKind::And => Expr::And(query.terms.iter().map(term).collect()),
        QueryKind::Or => Expr::Or(query.terms.iter().map(term).collect()),
        QueryKind::AndNot => Expr::And(
            std::iter::once(term(&query.terms[0])).chain(query.terms[1..].iter().map(not)).collect(),
        ),
        QueryKind::Phrase => Expr::Text(Text::Phrase(query.terms.clone())),
    }
}

fn check(source: &dyn Leaf, truth: &[(Expr, Vec<RowAddress>)]) {
    for (expr, wanted) in truth {
        assert_eq!(source.count(expr).expect("a count"), wanted.len() as u64, "{expr}");
        assert!(
            source.rows(expr).expect("rows").iter().eq(wanted.iter().copied()),
            "the rows of {expr} differ"
        );
    }
}

/// Runs all queries on every layout of the lines. Returns the larger size of the single segment.
fn check_lines(lines: &[Line], referee: &TextSearchOracle, queries: &[TextQuery]) -> usize {
    let address =
        |line: usize| RowAddress::new(siltstone_core::ChunkId(FIRST_CHUNK + line as u64 / 2048), line % 2048);
    let expected_of =
        |query: &TextQuery| (expr_of(query), referee.matching(query).into_iter().map(address).collect());
    let truth: Vec<(Expr, Vec<RowAddress>)> = queries.iter().map(expected_of).collect();
    [Formats::V1, Formats::V2, Formats::V3]
        .iter()
        .map(|formats| check_formats(lines, &truth, *formats))
        .max()
        .unwrap()
}

fn check_formats(lines: &[Line], truth: &[(Expr, Vec<RowAddress>)], formats: Formats) -> usize {
    let memory = Memory::of_lines(lines, FIRST_CHUNK, formats);
    let segment = memory.build(|_| true);
    let block_bytes = |segment: &SegmentBytes| {
        memory.reader(segment.clone()).segment().footer().block_bytes().collect::<Vec<_>>()
    };
    println!("{} lines, {} bytes: {:?}", lines.len(), segment.bytes.len(), block_bytes(&segment));
    check(&memory.source(segment.clone()), truth);
    // A scan reads every row, so a sample of the queries suffices; the generated-row tests also compare scan
    // and index.
    check(&memory.scan(), &truth.iter().step_by(19).cloned().collect::<Vec<_>>());
    // Pieces as a writer would seal them, in interleaved series, merged in two steps. One is empty.
    let piece = |index: u64| memory.reader(memory.build(|chunk| chunk.0 % 10 == index));
    let pieces: Vec<SegmentReader> = (0..10).map(piece).collect();
    let halves = [&pieces[..4], &pieces[4..]]
        .map(|half| memory.reader(merge(&half.iter().collect::<Vec<_>>()).expect("sound pieces")));
    let merged = merge(&halves.iter().collect::<Vec<_>>()).expect("sound halves");
    println!("merged {} bytes: {:?}", merged.bytes.len(), block_bytes(&merged));
    assert!(
        merged.bytes.len() * 100 <= segment.bytes.len() * 103,
        "a merged segment of {} bytes is not as small as a built one",
        merged.bytes.len()
    );
    check(&memory.source_by_range(merged), truth);
    segment.bytes.len()
}

#[test]
fn every_query_returns_expected_rows() {
    // Nine chunks, so that the built segment is compressed like a merged one.
    let lines = own_lines(16_500);
    let referee = referee(&lines, analyzed);
    let bytes = check_lines(&lines, &referee, &own_queries(&referee, 200));
    let body_bytes: usize = lines.iter().map(|line| line.body.len()).sum();
    assert!(bytes * 100 <= body_bytes * 25, "an index of {bytes} bytes for {body_bytes} bytes of bodies");
}

#[test]
#[ignore = "needs shared/data/logs.jsonl.gz"]
fn queries_on_real_logs_return_expected_rows() {
    let real = real_lines("logs.jsonl.gz", 16_500);
    let queries = real_queries(&real.directory);
    if real.is_whole() {
        let by_file = referee(&real.lines, ascii_tokens);
        for query in &queries {
            assert_eq!(
                query.count,
                by_file.matching(query).len(),
                "the referee agrees with the shared truth: {query:?}"
            );
        }
    }
    let bytes = check_lines(&real.lines, &referee(&real.lines, analyzed), &queries);
    assert!(!real.is_whole() || bytes <= 3_000_000, "the index of the real logs is {bytes} bytes");
}
