//! A query reads only the pages of a segment, and the chunks, that it needs.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::ranges::RangeSource;
use crate::common::{Formats, Memory};
use siltstone_core::ChunkId;
use siltstone_format::pack::StoredChunk;
use siltstone_query::{Expr, Field, LineRegex, Literal, Needle, Predicate, Text};
use siltstone_segment::{
    ChunkAccess, ChunkFetcher, ChunkRows, FetchError, Leaf, Ranking, ScanRequest, ScoringTerms, SegmentBytes,
    SegmentLeaf, SegmentReader, StoredColumn, merge, required_id,
};
use std::sync::{Arc, LazyLock, Mutex};

const CHUNKS: u64 = 20;
const CHUNK_ROWS: u64 = 1500;

fn noise(row: u64) -> u64 {
    (row + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn id(row: u64) -> String {
    format!("7{:016x}", noise(row))
}

/// A unique token that is not an id, so the dictionary has it.
fn user(row: u64) -> String {
    format!("user7{:x}", noise(noise(row) >> 1))
}

fn term(term: String) -> Expr {
    Expr::Text(Text::Term(term))
}

static LARGE: LazyLock<(Memory, SegmentBytes)> = LazyLock::new(|| {
    let memory = large_pack();
    let segment = memory.build(|_| true);
    (memory, segment)
});

fn large_pack() -> Memory {
    let row = |row: u64| {
        let fields = format!("a={} b={} c={}", row % 2, row % 3, row % 6);
        let body = format!("trace {} of {} in 0123abcd {fields}", id(row), user(row)).into_bytes();
        Row { body, timestamp_ns: row as i64, severity: 9, tags: ["", "", ""], attributes: Vec::new() }
    };
    let chunk = |id: u64| ChunkOfEntries {
        id,
        rows: (0..).zip((id * CHUNK_ROWS..(id + 1) * CHUNK_ROWS).map(row)).collect(),
    };
    Case {
        chunks: (0..CHUNKS).map(chunk).collect(),
        expr: Expr::All,
        limit: 1,
        before: None,
        deleted: Default::default(),
    }
    .memory(Formats::V3)
}

/// Records the chunks that are fetched, and those whose lines are assembled. It may have a pack of its own.
#[derive(Default)]
struct RecordingFetcher(Mutex<Vec<u64>>, Mutex<Vec<u64>>, Option<Memory>);

impl RecordingFetcher {
    fn record(&self, chunk: ChunkId) -> &Memory {
        self.0.lock().unwrap().push(chunk.0);
        self.2.as_ref().unwrap_or(&LARGE.0)
    }
}

impl ChunkFetcher for RecordingFetcher {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        self.record(chunk).timestamps(chunk)
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        self.record(chunk).rows(chunk)
    }

    fn stored(&self, chunk: ChunkId, access: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        self.1.lock().unwrap().extend((access == ChunkAccess::Lines).then_some(chunk.0));
        self.record(chunk).stored(chunk, access)
    }
}

/// Returns the count and the chunks that were fetched for it.
fn count(source: &Arc<RangeSource>, expr: &Expr) -> (u64, Vec<u64>) {
    let fetcher = Arc::new(RecordingFetcher::default());
    let count = SegmentLeaf::new(source.open().unwrap(), fetcher.clone()).count(expr).unwrap();
    (count, fetcher.0.lock().unwrap().clone())
}

#[test]
fn a_lookup_reads_a_small_part_of_a_large_segment_once() {
    let (segment, absent) = (&LARGE.1, CHUNKS * CHUNK_ROWS);
    for (token, rows, chunks, requests) in [
        (id(4000), 1, vec![2], 3),
        (user(4000), 1, vec![], 2),
        (id(absent), 0, vec![], 1),
        (user(absent), 0, vec![], 1),
    ] {
        let (source, expr) = (RangeSource::new(segment.clone()), term(token));
        assert_eq!(count(&source, &expr), (rows, chunks), "{expr}");
        let reads = source.take_reads();
        let bytes = reads.iter().map(|range| (range.end - range.start) as usize).sum::<usize>()
            + segment.bytes.len()
            - segment.footer_at;
        assert!(
            reads.len() <= requests && bytes * 10 < segment.bytes.len(),
            "{expr}: {reads:?} of {} bytes",
            segment.bytes.len()
        );

        let (opened, mut predicted) = (source.open().unwrap(), Vec::new());
        opened.footer().first_requests(&expr, &mut predicted);
        predicted.extend(opened.footer().tables_request().filter(|_| rows > 0));
        assert!(
            !predicted.is_empty() && predicted.iter().all(|request| reads.contains(&request.range)),
            "{expr}: {predicted:?} in {reads:?}"
        );

        assert_eq!(
            (count(&source, &expr), source.take_reads()),
            ((rows, Vec::new()), Vec::new()),
            "{expr} is cached"
        );
    }
}

#[test]
fn a_substring_with_an_unknown_word_start_reads_no_tables() {
    for (text, rows) in [("ce zebr", 0), (" of use", CHUNKS * CHUNK_ROWS)] {
        let source = RangeSource::new(LARGE.1.clone());
        let expr = Expr::Contains(Needle { text: text.to_owned(), ignores_case: false });
        assert_eq!(count(&source, &expr).0, rows);
        let tables = source.open().unwrap().footer().tables_request().unwrap().range;
        assert_eq!(source.take_reads().contains(&tables), rows > 0);
    }
}

#[test]
fn ranking_verifies_phrases_only_in_chunks_that_can_enter_the_result() {
    // The rows with a phrase's words have equal scores, so the newest are the best.
    let top = |query: &[&str]| {
        let phrase = |text: &&str| Expr::Text(Text::Phrase(text.split(' ').map(String::from).collect()));
        let expr = Expr::And(query.iter().map(phrase).collect());
        let (terms, fetcher) = (ScoringTerms::of(&expr), Arc::new(RecordingFetcher::default()));
        let leaf = SegmentLeaf::new(RangeSource::new(LARGE.1.clone()).open().unwrap(), fetcher.clone());
        let statistics = leaf.statistics(&terms).unwrap();
        fetcher.0.lock().unwrap().clear();
        let ranking = Ranking { terms: &terms, statistics: &statistics, limit: 2, threshold: None };
        let best = leaf.top_k(&expr, &ranking).unwrap();
        let mut chunks = fetcher.0.lock().unwrap().clone();
        chunks.dedup();
        (Vec::from_iter(best.iter().map(|row| row.position.timestamp_ns)), chunks)
    };
    assert_eq!(top(&["in 0123abcd"]), (vec![29_999, 29_998], vec![19]));
    assert_eq!(top(&["a 1", "b 0", "a 1"]), (vec![29_997, 29_991], vec![19]));
    // After 17 chunks without the phrase, the others are scanned in order.
    assert_eq!(top(&["0123abcd in"]), (vec![], (3..20).rev().chain(0..3).collect()));
}

#[test]
fn a_regular_expression_reads_only_the_chunks_that_a_substring_leaves() {
    // Both needles may end within an id, so no chunk is excluded. The second is too long for columns.
    for (text, chunks) in [(id(4000)[2..14].to_owned(), vec![2]), ("no ".repeat(100) + "a", vec![])] {
        let regex = Expr::Regex(LineRegex::new("trace .* in").unwrap());
        let expr = Expr::And(vec![regex, Expr::Contains(Needle { text, ignores_case: false })]);
        let fetcher = Arc::new(RecordingFetcher::default());
        let leaf = SegmentLeaf::new(RangeSource::new(LARGE.1.clone()).open().unwrap(), fetcher.clone());
        assert_eq!(leaf.count(&expr).unwrap(), chunks.len() as u64, "{expr}");
        assert_eq!(*fetcher.1.lock().unwrap(), chunks, "{expr}");
    }
}

#[test]
fn a_scan_reads_a_chunk_once_for_all_conditions_and_columns() {
    let is_one =
        |name: &str| Expr::Field(Field::Attribute(name.to_owned()), Predicate::Equals(Literal::bare("1")));
    let expr = Expr::And(vec![term("trace".to_owned()), is_one("a"), is_one("b")]);
    let (fetcher, mut rows) = (Arc::new(RecordingFetcher::default()), 0);
    let leaf = SegmentLeaf::new(RangeSource::new(LARGE.1.clone()).open().unwrap(), fetcher.clone());
    let scanned = leaf.scan(&ScanRequest::of(&expr), &mut |batch| {
        let column = batch.column(&StoredColumn::InBody("c".to_owned()))?;
        assert!(batch.matches().iter().all(|row| column.text(column.code(row)) == Some("1")));
        rows += u64::from(batch.matches().count());
        Ok(true)
    });
    assert_eq!((scanned.ok(), rows), (Some(()), CHUNKS * CHUNK_ROWS / 6));
    assert_eq!(*fetcher.0.lock().unwrap(), Vec::from_iter(0..CHUNKS));
}

#[test]
fn one_page_of_the_id_filter_names_the_chunks_with_an_id() {
    let (memory, built) = &*LARGE;
    let halves = [0, 1].map(|half| {
        SegmentReader::new(RangeSource::new(memory.build(|chunk| chunk.0 % 2 == half)).open().unwrap())
            .unwrap()
    });
    for segment in [built, &merge(&[&halves[1], &halves[0]]).unwrap()] {
        let opened = RangeSource::new(segment.clone()).open().unwrap();
        let chunks_with = |token: String| {
            let expr = Expr::And(vec![term("trace".to_owned()), term(token)]);
            let token = required_id(&expr).unwrap();
            let range = opened.footer().id_request(token).unwrap().range;
            opened
                .footer()
                .chunks_with_id(
                    token,
                    &segment.bytes[range.start as usize..range.end as usize].to_vec().into(),
                )
                .unwrap()
        };
        let mut false_positives = 0;
        for row in (0..CHUNKS * CHUNK_ROWS).step_by(10) {
            let chunks = chunks_with(id(row));
            assert!(chunks.contains(&ChunkId(row / CHUNK_ROWS)), "{row}");
            false_positives += chunks.len() - 1;
        }
        // With 1.8 million hashes, 3,000 lookups among 30,000 ids are expected to have up to 49.
        assert!(false_positives <= 70, "{false_positives}");
        assert_eq!(chunks_with("0123abcd".to_owned()), (0..CHUNKS).map(ChunkId).collect::<Vec<_>>());
    }
}

#[test]
fn a_scan_of_the_dictionary_reads_many_pages_per_request() {
    let source = RangeSource::new(LARGE.1.clone());
    assert_eq!(
        count(&source, &Expr::Text(Text::Prefix("user".to_owned()))),
        (CHUNKS * CHUNK_ROWS, Vec::new())
    );
    let reads = source.take_reads();
    assert!(reads.len() <= 5, "{reads:?}");
    assert_eq!(count(&source, &term("0123abcd".to_owned())).0, CHUNKS * CHUNK_ROWS);
}

#[test]
fn chunks_that_are_searched_often_are_indexed_gradually_and_then_not_fetched() {
    let source = RangeSource::with_indexes(LARGE.1.clone(), usize::MAX);
    let fetches = |number: u32| count(&source, &term(number.to_string())).1.len();
    let fetched = Vec::from_iter((0..50).map(fetches));
    assert_eq!((fetched[20], fetched[49]), (CHUNKS as usize, 0));
    assert!(fetched.windows(2).all(|pair| pair[0] - pair[1] <= 3), "{fetched:?}");
    let phrase = |words: [&str; 2]| Expr::Text(Text::Phrase(words.map(str::to_owned).into()));
    assert_eq!(count(&source, &phrase([&id(4000), "of"])), (1, vec![]));
    assert_eq!(count(&source, &phrase(["in", "0123abcd"])), (CHUNKS * CHUNK_ROWS, vec![]));
    assert_eq!(count(&source, &phrase(["0123abcd", "trace"])), (0, vec![]));
    source.evict_indexes();
    assert!((50..110).all(|number| fetches(number) == CHUNKS as usize));
    assert_eq!((110..200).map(fetches).min(), Some(0));
}

#[test]
fn searches_for_other_values_of_a_field_fetch_no_chunk() {
    let source = RangeSource::new(LARGE.1.clone());
    // Other tests decode whole chunks, which are too large to copy.
    let fetcher = Arc::new(RecordingFetcher(Mutex::default(), Mutex::default(), Some(large_pack())));
    let count = |expr: &Expr| {
        let count = SegmentLeaf::new(source.open().unwrap(), fetcher.clone()).count(expr).unwrap();
        (count, std::mem::take(&mut *fetcher.0.lock().unwrap()))
    };
    let phrase = |words: [&str; 2]| Expr::Text(Text::Phrase(words.map(str::to_owned).into()));
    let substring = |text: &str| Expr::Contains(Needle { text: text.to_owned(), ignores_case: false });
    let rows = CHUNKS * CHUNK_ROWS / 3;
    assert_eq!(count(&phrase(["b", "0"])), (rows, Vec::from_iter(0..CHUNKS)));
    assert_eq!(count(&phrase(["b", "1"])), (rows, vec![]));
    assert_eq!(count(&substring(" b=2 ")).0, rows);
    assert_eq!(count(&substring(" b=1 ")), (rows, vec![]));
    assert_eq!(count(&phrase(["b", "2"])), (rows, vec![]));
}

#[test]
fn a_field_value_is_searched_in_chunks_with_escapes_only_if_those_can_spell_it() {
    let chunk = |line: &str| vec![line.as_bytes().to_vec()];
    let case = crate::body_columns::case_of([r#"{"a":"te\u0061"}"#, r#"{"a":"\u003cx"}"#].map(chunk).into());
    let memory = case.memory(Formats::V3);
    let leaf = memory.source_by_range(memory.build(|_| true));
    let equals = |text| Expr::Field(Field::Attribute("a".to_owned()), Predicate::Equals(Literal::bare(text)));
    assert_eq!(leaf.count(&equals("tea")).unwrap(), 1);
    assert_eq!(["tea", "pot"].map(|text| leaf.explain(&equals(text)).unwrap().rows), [2, 0]);
}
