//! Differential tests on generated rows and expressions: a segment, merged segments, a scan and an oracle
//! that reads whole entries must agree.

use crate::common::generate::{Case, ChunkOfEntries, case, id_exprs};
use crate::common::ranges::RangeSource;
use crate::common::{Formats, referee, words};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use siltstone_core::Severity;
use siltstone_format::manifest::StorageVersion;
use siltstone_query::{Expr, Text};
use siltstone_segment::{
    Leaf, OutdatedSegment, PatternCount, Ranking, RowPosition, ScoredRow, ScoringTerms, SegmentLeaf,
    SegmentReader, TextStatistics, TimeOrder,
};
use std::sync::Arc;

/// Returns different source layouts of the same rows.
pub(crate) fn arrangements(case: &Case, formats: Formats) -> Vec<(&'static str, Vec<Box<dyn Leaf>>)> {
    let memory = case.memory(formats);
    let segment = |keep: &dyn Fn(usize) -> bool| -> Box<dyn Leaf> {
        let ids: Vec<_> = memory.chunks.keys().copied().collect();
        let kept: Vec<_> =
            ids.into_iter().enumerate().filter(|(index, _)| keep(*index)).map(|(_, id)| id).collect();
        Box::new(memory.source(memory.build(|id| kept.contains(&id))).excluding(case.deleted.within(kept)))
    };
    let merged = |moduli: usize, is_by_range: bool| -> Box<dyn Leaf> {
        let ids: Vec<_> = memory.chunks.keys().copied().collect();
        let pieces: Vec<_> = (0..moduli.min(ids.len()))
            .map(|index| {
                memory.build(|id| ids.iter().position(|other| *other == id).expect("known") % moduli == index)
            })
            .map(|piece| {
                if is_by_range {
                    SegmentReader::new(RangeSource::new(piece).open().unwrap()).unwrap()
                } else {
                    memory.reader(piece)
                }
            })
            .collect();
        let merged = siltstone_segment::merge(&pieces.iter().collect::<Vec<_>>()).expect("sound pieces");
        Box::new(
            if is_by_range { memory.source_by_range(merged) } else { memory.source(merged) }
                .excluding(case.deleted.clone()),
        )
    };
    let (ranges, fetcher) = (RangeSource::new(memory.build(|_| true)), Arc::new(memory.clone()));
    let by_range = || -> Box<dyn Leaf> {
        Box::new(SegmentLeaf::new(ranges.open().unwrap(), fetcher.clone()).excluding(case.deleted.clone()))
    };
    let hot = || -> Box<dyn Leaf> {
        let source = RangeSource::with_indexes(memory.build(|_| true), 2);
        let leaf = SegmentLeaf::new(source.open().unwrap(), fetcher.clone());
        if formats.segment >= StorageVersion::V3 {
            for number in 9000..9048 {
                leaf.count(&Expr::Text(Text::Term(number.to_string()))).unwrap();
            }
            assert_eq!(source.indexes(), memory.chunks.len().min(2));
        }
        Box::new(leaf.excluding(case.deleted.clone()))
    };
    let outdated: Box<dyn Leaf> = Box::new(
        OutdatedSegment::new(ranges.open().unwrap(), fetcher.clone()).excluding(case.deleted.clone()),
    );
    let mut all = vec![
        ("one segment", vec![segment(&|_| true)]),
        ("one segment by range", vec![by_range()]),
        ("one segment from the cache of an earlier search", vec![by_range()]),
        ("two hot chunks", vec![hot()]),
        ("merged of two", vec![merged(2, false)]),
        ("merged of three by range", vec![merged(3, true)]),
        ("scan", vec![Box::new(case.scan(|_| true)) as Box<dyn Leaf>]),
        ("a segment of another analyzer", vec![outdated]),
    ];
    if case.chunks.len() > 1 {
        all.push(("two segments", vec![segment(&|index| index % 2 == 0), segment(&|index| index % 2 == 1)]));
        all.push((
            "segment and live",
            vec![segment(&|index| index % 2 == 0), Box::new(case.scan(|index| index % 2 == 1))],
        ));
    }
    all
}

/// Deletes none of a case's rows, or a random third of them.
pub(crate) fn with_deletions() -> impl Strategy<Value = Case> {
    (case(), prop::option::of(prop::collection::vec(prop::bool::weighted(0.3), 1..30))).prop_map(
        |(case, mask)| {
            let rows = referee::all(&case).into_iter().zip(mask.iter().flatten().cycle());
            Case {
                deleted: rows
                    .filter(|(_, is_deleted)| **is_deleted)
                    .map(|(row, _)| row.position.address)
                    .collect(),
                ..case
            }
        },
    )
}

/// Ranks the leaves one after the other, each above the threshold of the earlier ones.
pub(crate) fn top_k(
    sources: &[Box<dyn Leaf>],
    case: &Case,
    terms: &ScoringTerms,
    statistics: &TextStatistics,
) -> Vec<ScoredRow> {
    sources.iter().fold(Vec::new(), |top, source| {
        let ranking =
            Ranking { terms, statistics, limit: case.limit, threshold: top.get(case.limit - 1).copied() };
        best([source.top_k(&case.expr, &ranking).expect("rows"), top].concat(), case.limit)
    })
}

fn best<T>(mut all: Vec<T>, limit: usize) -> Vec<T>
where
    T: Ord,
{
    all.sort_unstable_by(|left, right| right.cmp(left));
    all.truncate(limit);
    all
}

pub(crate) fn joined(sources: &[Box<dyn Leaf>], case: &Case) -> Vec<PatternCount> {
    let mut all: Vec<PatternCount> = Vec::new();
    for source in sources {
        let found = source.patterns(&case.expr).expect("patterns");
        for of in &found.rows {
            let count = found.lookup.pattern(of.number).expect("a pattern");
            assert_eq!(
                (count.hash, count.count, &*count.bytes),
                (of.hash, of.rows, &*found.lookup.bytes(of.number).expect("bytes"))
            );
            assert!(count.last_ns <= of.latest_ns, "none is later than {}: {count:?}", of.latest_ns);
            match all.iter_mut().find(|other| other.hash == count.hash) {
                Some(other) => other.join(&count),
                None => all.push(count),
            }
        }
    }
    all.sort_unstable_by_key(|count| count.hash);
    all
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn all_layouts_match_oracle(case in with_deletions(), formats in Formats::any()) {
        let matching = referee::matching(&case);
        let terms = ScoringTerms::of(&case.expr);
        let mut scores: Option<Vec<ScoredRow>> = None;
        for (name, sources) in arrangements(&case, formats) {
            let mut rows: Vec<_> = sources
                .iter()
                .flat_map(|source| source.rows(&case.expr).expect("rows").iter().collect::<Vec<_>>())
                .collect();
            rows.sort_unstable();
            prop_assert_eq!(
                &rows,
                &matching.iter().map(|row| row.position.address).collect::<Vec<_>>(),
                "rows of {}: {}",
                name,
                case.expr
            );
            let count: u64 = sources.iter().map(|source| source.count(&case.expr).expect("a count")).sum();
            prop_assert_eq!(count, rows.len() as u64, "CT-1: count of {}: {}", name, case.expr);

            for order in [TimeOrder::Newest, TimeOrder::Oldest] {
                let is_wanted = |position: &RowPosition| {
                    case.before.is_none_or(|before| order.turn(*position) < order.turn(before))
                };
                let turned = |positions: Vec<RowPosition>| {
                    best(positions.into_iter().map(|position| order.turn(position)).collect(), case.limit)
                };
                let wanted = turned(matching.iter().map(|row| row.position).filter(is_wanted).collect());
                let found = sources.iter().flat_map(|source| {
                    source.by_time(&case.expr, order, case.limit, case.before).expect("rows by time")
                });
                prop_assert_eq!(turned(found.collect()), wanted, "{:?} of {}: {}", order, name, case.expr);
            }

            prop_assert_eq!(
                joined(&sources, &case),
                referee::patterns(&matching),
                "patterns of {}: {}",
                name,
                case.expr
            );

            let mut statistics = TextStatistics::default();
            sources.iter().for_each(|source| statistics.add(&source.statistics(&terms).expect("statistics")));
            prop_assert_eq!(
                &statistics,
                &referee::statistics(&case, &terms),
                "statistics of {}: {}",
                name,
                case.expr
            );
            let top = top_k(&sources, &case, &terms, &statistics);
            for row in &top {
                let wanted = referee::score(&case, row.position, &terms, &statistics);
                prop_assert!(
                    (f64::from(row.score) - wanted).abs() <= 1e-5 * wanted.max(1.0),
                    "{} is not {wanted}: {}",
                    row.score,
                    case.expr
                );
            }
            match &scores {
                // Bit for bit (RK-1).
                Some(scores) => prop_assert_eq!(&top, scores, "scores of {}: {}", name, case.expr),
                None => {
                    let mut all: Vec<_> = matching
                        .iter()
                        .map(|row| (referee::score(&case, row.position, &terms, &statistics), row.position))
                        .collect();
                    all.sort_unstable_by(|left, right| right.0.total_cmp(&left.0));
                    prop_assert_eq!(top.len(), all.len().min(case.limit));
                    if let (Some(last), Some((least, _))) = (top.last(), all.get(case.limit.max(1) - 1)) {
                        prop_assert!(
                            f64::from(last.score) >= least - 1e-5,
                            "a better row is missing: {}",
                            case.expr
                        );
                    }
                    scores = Some(top);
                }
            }
            for source in &sources {
                let plan = source.explain(&case.expr).expect("a plan");
                prop_assert!(
                    plan.rows >= source.count(&case.expr).expect("a count"),
                    "a bound of {}: {}",
                    name,
                    plan
                );
                prop_assert!(!plan.is_exact || plan.rows == source.count(&case.expr).expect("a count"));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, ..ProptestConfig::default() })]

    #[test]
    fn skipping_by_score_bounds_finds_the_rows_of_a_scan(
        mut case in with_deletions(),
        exprs in prop::collection::vec(words::terms(), 12),
        formats in Formats::any(),
    ) {
        // A term in an attribute makes ranking evaluate the whole filter in advance.
        case.chunks.iter_mut().flat_map(|chunk| &mut chunk.rows).for_each(|(_, row)| row.attributes.clear());
        let (arrangements, scan) =
            (arrangements(&case, formats), [Box::new(case.scan(|_| true)) as Box<dyn Leaf>]);
        for (number, expr) in exprs.into_iter().enumerate() {
            let filter = if number % 3 == 0 {
                Expr::Severity(Severity::from_number(4), Severity::from_number(18))
            } else {
                Expr::All
            };
            case.expr = Expr::And(vec![filter, expr]).simplify();
            let terms = ScoringTerms::of(&case.expr);
            let statistics = referee::statistics(&case, &terms);
            let wanted = top_k(&scan, &case, &terms, &statistics);
            for (name, sources) in &arrangements {
                prop_assert_eq!(
                    &top_k(sources, &case, &terms, &statistics),
                    &wanted,
                    "RK-1: {}: {}",
                    name,
                    case.expr
                );
            }
        }
    }

    #[test]
    fn ids_are_found_and_ranked_as_by_a_scan(
        mut case in case(),
        exprs in id_exprs(),
        formats in Formats::any(),
    ) {
        let memory = case.memory(formats);
        let (source, scan) = (memory.source_by_range(memory.build(|_| true)), case.scan(|_| true));
        for expr in exprs {
            case.expr = expr;
            let (expr, terms) = (&case.expr, ScoringTerms::of(&case.expr));
            let wanted: Vec<_> = referee::matching(&case).iter().map(|row| row.position.address).collect();
            prop_assert_eq!(source.count(expr).expect("a count"), wanted.len() as u64, "CT-1: {}", expr);
            prop_assert_eq!(source.rows(expr).expect("rows").iter().collect::<Vec<_>>(), wanted, "{}", expr);
            let statistics = scan.statistics(&terms).expect("statistics");
            prop_assert_eq!(&source.statistics(&terms).expect("statistics"), &statistics, "{}", expr);
            let ranking =
                Ranking { terms: &terms, statistics: &statistics, limit: case.limit, threshold: None };
            let top = |source: &dyn Leaf| source.top_k(expr, &ranking).expect("rows");
            prop_assert_eq!(top(&source), top(&scan), "RK-1: {}", expr);
        }
    }
}

#[test]
fn the_generator_makes_matches_of_every_kind() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let (mut matched, mut irregular, mut covered) = (0, 0, 0);
    for _ in 0..300 {
        let case = case().new_tree(&mut runner).expect("a case").current();
        matched += usize::from(!referee::matching(&case).is_empty());
        irregular += usize::from(case.chunks.iter().any(ChunkOfEntries::has_irregular_rows));
        let is_covered = |chunk: &ChunkOfEntries| {
            chunk.rows.len() > 1 && chunk.rows.iter().all(|(_, row)| referee::is_match(&case.expr, row))
        };
        covered += usize::from(case.chunks.iter().any(is_covered) && !case.chunks.iter().all(is_covered));
    }
    assert!(matched > 100, "only {matched} of 300 cases match anything");
    assert!(irregular > 50, "only {irregular} of 300 cases have irregular rows");
    assert!(covered > 10, "only {covered} of 300 cases match a whole chunk, and not all");
}
