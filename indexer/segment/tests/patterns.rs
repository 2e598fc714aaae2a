//! Patterns are counted without reading rows wherever whole chunks match.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::{Formats, Memory};
use siltstone_core::{ChunkId, RowAddress, Severity};
use siltstone_format::pack::StoredChunk;
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::{ChunkAccess, ChunkFetcher, ChunkRows, FetchError, Leaf, PatternCount, SegmentLeaf};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// Chunks in memory, with a record of which were fetched.
struct Watched {
    memory: Memory,
    looked_at: Mutex<BTreeSet<u64>>,
}

impl ChunkFetcher for Watched {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        self.looked_at.lock().unwrap().insert(chunk.0);
        self.memory.timestamps(chunk)
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        self.looked_at.lock().unwrap().insert(chunk.0);
        self.memory.rows(chunk)
    }

    fn stored(&self, chunk: ChunkId, access: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        self.looked_at.lock().unwrap().insert(chunk.0);
        self.memory.stored(chunk, access)
    }
}

/// Four chunks of ten rows. Row `n` has timestamp `n` ns, and each chunk has its own severity.
fn sample(formats: Formats) -> (SegmentLeaf, Arc<Watched>) {
    let chunk = |id: u64| {
        let row = |offset: u16| {
            let number = id * 10 + u64::from(offset);
            let body = if offset == 4 {
                format!("chunk {id} is full")
            } else {
                format!("retry {number} to connect")
            };
            Row {
                body: body.into_bytes(),
                timestamp_ns: number as i64,
                severity: id as u8 + 9,
                tags: ["", "", ""],
                attributes: Vec::new(),
            }
        };
        ChunkOfEntries { id, rows: (0..10).map(|offset| (offset, row(offset))).collect() }
    };
    let case = Case {
        chunks: (0..4).map(chunk).collect(),
        expr: Expr::All,
        limit: 1,
        before: None,
        deleted: Default::default(),
    };
    let memory = case.memory(formats);
    let reader = memory.reader(memory.build(|_| true));
    let watched = Arc::new(Watched { memory, looked_at: Mutex::default() });
    (SegmentLeaf::new(reader.segment().clone(), watched.clone()), watched)
}

fn times(start_ns: i64, end_ns: i64) -> Expr {
    Expr::Time(TimeRange { start_ns, end_ns })
}

/// Returns the most frequent pattern, and the chunks fetched for the counts and for its details.
fn most_frequent(expr: &Expr, formats: Formats) -> (PatternCount, Vec<u64>, Vec<u64>) {
    let (source, watched) = sample(formats);
    let looked_at = || watched.looked_at.lock().unwrap().iter().copied().collect::<Vec<_>>();
    let found = source.patterns(expr).expect("patterns");
    let for_counts = looked_at();
    let most = found.rows.iter().max_by_key(|pattern| pattern.rows).expect("a pattern");
    let pattern = found.lookup.pattern(most.number).expect("a pattern");
    (pattern, for_counts, looked_at())
}

#[test]
fn whole_segment_is_counted_without_reading_rows() {
    for formats in Formats::ALL {
        let all_severities = Expr::Severity(Severity::from_number(9), Severity::from_number(12));
        for expr in [
            Expr::All,
            times(0, 40),
            all_severities.clone(),
            Expr::And(vec![times(-5, 1_000), all_severities]),
        ] {
            let (pattern, for_counts, for_all) = most_frequent(&expr, formats);
            assert_eq!((pattern.count, pattern.first_ns, pattern.last_ns), (36, 0, 39), "{expr}");
            assert_eq!(pattern.example, RowAddress::new(ChunkId(3), 9), "{expr}");
            assert!(for_counts.is_empty() && for_all.is_empty(), "{expr}: {for_all:?}");
        }
    }
}

#[test]
fn partial_selection_reads_only_boundary_chunks() {
    for formats in Formats::ALL {
        let severities = Expr::Severity(Severity::from_number(10), Severity::from_number(12));
        for expr in [times(10, 40), severities] {
            let (pattern, for_counts, for_all) = most_frequent(&expr, formats);
            assert_eq!((pattern.count, pattern.first_ns, pattern.last_ns), (27, 10, 39), "{expr}");
            assert!(for_counts.is_empty(), "{expr}: {for_counts:?}");
            assert_eq!(for_all, [1, 3], "{expr}");
        }
        // Where the range partially overlaps a chunk, its rows are checked.
        let (pattern, for_counts, _) = most_frequent(&times(15, 30), formats);
        assert_eq!((pattern.count, pattern.first_ns, pattern.last_ns), (14, 15, 29));
        assert_eq!(pattern.example, RowAddress::new(ChunkId(2), 9));
        assert_eq!(for_counts, [1]);
    }
}

#[test]
fn severities_are_counted_by_their_keys() {
    for formats in Formats::ALL {
        let (source, _) = sample(formats);
        let plan = source
            .explain(&Expr::Severity(Severity::from_number(10), Severity::from_number(11)))
            .expect("a plan");
        assert!(plan.is_exact && plan.rows == 20, "{plan}");
    }
}

#[test]
fn only_internal_queries_match_a_shortened_id() {
    for formats in Formats::ALL {
        let (leaf, _) = sample(formats);
        let short = [leaf.patterns(&Expr::All).unwrap().rows[0].hash.shortened()];
        let found = [Expr::Patterns(short.into()), Expr::MaskedPatterns(short.into())]
            .map(|expr| leaf.patterns(&expr).unwrap().rows.len());
        assert_eq!(found, [0, 1]);
    }
}
