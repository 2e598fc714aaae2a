//! Expansions over a dictionary of many pages, and ranking over many chunks.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::ranges::RangeSource;
use crate::common::{Formats, Memory};
use bytes::Bytes;
use siltstone_core::{ChunkId, ErrorKind};
use siltstone_format::pack::StoredChunk;
use siltstone_query::{Expr, Matcher, Text};
use siltstone_segment::{
    ChunkAccess, ChunkFetcher, ChunkRows, FetchError, Leaf, Ranking, ScoringTerms, Segment, SegmentBytes,
    SegmentFooter, SegmentLeaf, SegmentSource,
};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

const CHUNKS: u64 = 20;
const CHUNK_ROWS: u64 = 1500;

/// The only chunk whose rows have `v7` twice.
const BEST_CHUNK: u64 = 3;

/// Distinct tokens with many shared prefixes, some of them accented.
fn user(row: u64) -> String {
    let noise = (row + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 28;
    format!("{}{row}x{noise}", ["user", "usér", "u", "guest", "é"][(noise % 5) as usize])
}

static LARGE: LazyLock<(Memory, SegmentBytes)> = LazyLock::new(|| {
    let row = |row: u64| {
        let body = format!("{} got v7 of v{}", user(row), if row / CHUNK_ROWS == BEST_CHUNK { 7 } else { 8 })
            .into_bytes();
        Row { body, timestamp_ns: row as i64, severity: 9, tags: ["", "", ""], attributes: Vec::new() }
    };
    let chunk = |id: u64| ChunkOfEntries {
        id,
        rows: (0..).zip((id * CHUNK_ROWS..(id + 1) * CHUNK_ROWS).map(row)).collect(),
    };
    let case = Case {
        chunks: (0..CHUNKS).map(chunk).collect(),
        expr: Expr::All,
        limit: 1,
        before: None,
        deleted: Default::default(),
    };
    let memory = case.memory(Formats::V3);
    let halves = [0, 1].map(|half| memory.reader(memory.build(|id| id.0 % 2 == half)));
    let merged = siltstone_segment::merge(&[&halves[0], &halves[1]]).unwrap();
    (memory, merged)
});

fn matching(matcher: Matcher) -> Expr {
    Expr::Text(Text::Matching(matcher))
}

#[test]
fn an_expansion_finds_every_key_however_many_match() {
    let leaf = LARGE.0.source_by_range(LARGE.1.clone());
    let wildcards = ["*x*", "user1*", "user?x*", "*99x*", "u1234x*", "g*00", "??2*", "e1*", "*e2*"]
        .map(Matcher::wildcard);
    let regexes = ["u(ser)?2[0-4]+x.*", "guest(17|29)[0-9]x.*"].map(Matcher::regex);
    let fuzzy = [0, 7_777, 29_999].map(|row| Matcher::fuzzy(&user(row).replace('x', "yy"), 2));
    let mut most = 0;
    for matcher in wildcards.into_iter().chain(regexes).chain(fuzzy).map(Result::unwrap) {
        let expected = (0..CHUNKS * CHUNK_ROWS).filter(|row| matcher.is_match(&user(*row))).count() as u64;
        assert_eq!(leaf.count(&matching(matcher.clone())).unwrap(), expected, "{matcher:?}");
        most = most.max(expected);
    }
    assert_eq!(most, CHUNKS * CHUNK_ROWS);
}

/// Counts the checks for cancellation, of which an expansion makes one for each page, and fails after a
/// number of them.
struct CancellingSource {
    bytes: Bytes,
    checks: AtomicUsize,
    checks_max: usize,
}

impl SegmentSource for CancellingSource {
    fn read(&self, range: std::ops::Range<u64>) -> Result<Bytes, FetchError> {
        self.bytes.read(range)
    }

    fn check_cancelled(&self) -> Result<(), FetchError> {
        let is_cancelled = self.checks.fetch_add(1, Ordering::Relaxed) >= self.checks_max;
        if is_cancelled {
            Err(FetchError { kind: ErrorKind::Exhausted, source: "stopped".into() })
        } else {
            Ok(())
        }
    }
}

/// Counts the matches of a wildcard in at most this many pages.
fn count_within(pattern: &str, checks_max: usize) -> Result<u64, ErrorKind> {
    let bytes = Bytes::from(LARGE.1.bytes.clone());
    let footer = Arc::new(SegmentFooter::open(bytes.slice(LARGE.1.footer_at..)).unwrap());
    let source = Arc::new(CancellingSource { bytes, checks: AtomicUsize::new(0), checks_max });
    let leaf = SegmentLeaf::new(Segment::new(footer, source), Arc::new(LARGE.0.clone()));
    leaf.count(&matching(Matcher::wildcard(pattern).unwrap())).map_err(|error| error.kind())
}

#[test]
fn a_literal_start_skips_most_pages_and_a_cancelled_expansion_is_an_error() {
    let pages = |pattern: &str| {
        (0..100)
            .step_by(2)
            .find(|checks_max| count_within(pattern, *checks_max) != Err(ErrorKind::Exhausted))
            .unwrap()
    };
    let (few, all) = (pages("g?t"), pages("*ot"));
    // Every expansion reads the tables, and the keys that start with an accent.
    let base = pages("q?t");
    assert!(3 * few.abs_diff(base) < all - base, "{base}, {few} and {all} pages");
    assert_eq!([count_within("g?t", few), count_within("*ot", all)], [Ok(CHUNKS * CHUNK_ROWS); 2]);
}

/// Counts the chunks whose timestamps are fetched.
#[derive(Default)]
struct CountingFetcher(AtomicUsize);

impl ChunkFetcher for CountingFetcher {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        self.0.fetch_add(1, Ordering::Relaxed);
        LARGE.0.timestamps(chunk)
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        LARGE.0.rows(chunk)
    }

    fn stored(&self, chunk: ChunkId, access: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        LARGE.0.stored(chunk, access)
    }
}

#[test]
fn ranking_reads_only_the_chunk_with_the_best_bound_and_none_below_the_threshold() {
    for segment in [LARGE.1.clone(), LARGE.0.build(|_| true)] {
        let (fetcher, expr) = (Arc::new(CountingFetcher::default()), Expr::Text(Text::Term("v7".to_owned())));
        let (leaf, terms) = (
            SegmentLeaf::new(RangeSource::new(segment).open().unwrap(), fetcher.clone()),
            ScoringTerms::of(&expr),
        );
        let ranking = Ranking {
            terms: &terms,
            statistics: &leaf.statistics(&terms).unwrap(),
            limit: 10,
            threshold: None,
        };
        let best = leaf.top_k(&expr, &ranking).unwrap();
        assert_eq!(
            best.iter().map(|row| row.position.address.chunk().0).collect::<Vec<_>>(),
            [BEST_CHUNK; 10]
        );
        let threshold = Some(siltstone_segment::ScoredRow { score: best[0].score * 1.01, ..best[0] });
        assert_eq!(leaf.top_k(&expr, &Ranking { threshold, ..ranking }).unwrap(), []);
        assert_eq!(fetcher.0.load(Ordering::Relaxed), 1);
    }
}

#[test]
fn thousands_of_terms_on_thousands_of_patterns_rank_as_a_scan_does() {
    let word = |number: u64| {
        number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'g')).collect::<String>()
    };
    let row = |row: u64| {
        let body = format!("{} {} got 7", word(row), word(row % 50)).into_bytes();
        Row { body, timestamp_ns: row as i64, severity: 9, tags: ["", "", ""], attributes: Vec::new() }
    };
    let chunk = |id: u64| ChunkOfEntries {
        id,
        rows: (0..).zip((id * CHUNK_ROWS..(id + 1) * CHUNK_ROWS).map(row)).collect(),
    };
    let expr = Expr::Or((0..4_000).map(|number| Expr::Text(Text::Term(word(2 * number)))).collect());
    let case = Case {
        chunks: (0..3).map(chunk).collect(),
        expr,
        limit: 10,
        before: None,
        deleted: Default::default(),
    };
    let (memory, terms) = (case.memory(Formats::V3), ScoringTerms::of(&case.expr));
    let segment = memory.source_by_range(memory.build(|_| true));
    let ranking = Ranking {
        terms: &terms,
        statistics: &segment.statistics(&terms).unwrap(),
        limit: case.limit,
        threshold: None,
    };
    let best = segment.top_k(&case.expr, &ranking).unwrap();
    assert_eq!((best.len(), &best), (10, &memory.scan().top_k(&case.expr, &ranking).unwrap()));
}
