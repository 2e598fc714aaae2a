//! Compares text search with tantivy on one thread: the count and the top 10 of each kind of query.
//!
//! `text` uses the real logs, whose directory `SILTSTONE_SHARED` names, and `text LINES [SEED]` generated
//! ones. Both engines index only the bodies, with positions and frequencies, in memory. A query's time is the
//! best of several runs, and includes compiling it. Caches of decoded index data are warm, but no run uses a
//! cached result. Neither engine scores prefixes, wildcards, regular expressions and fuzzy words: Siltstone
//! returns their newest matches, and tantivy its first. The run fails if the counts differ. Run with
//! `--release`.
//!
//! Numbers and phrases scan columns. With `--hot`, earlier searches have indexed each chunk in memory.

mod corpus;
mod ours;
mod peer;
mod queries;

use anyhow::ensure;
use ours::Ours;
use peer::Peer;
use queries::BenchQuery;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A query runs this many times, unless that takes longer than [`ROUNDS_TIME`].
const ROUNDS: usize = 9;

const ROUNDS_TIME: Duration = Duration::from_millis(50);
const LIMIT: usize = 10;

/// Generated lines go into segments of this many, so that ranking spans several. tantivy merges its index
/// into one.
const SEGMENT_LINES: usize = 2 << 20;

fn main() -> anyhow::Result<()> {
    let (hot, numbers): (Vec<_>, Vec<_>) = std::env::args().skip(1).partition(|argument| argument == "--hot");
    let numbers = numbers.iter().map(|number| number.parse()).collect::<Result<Vec<u64>, _>>()?;
    let (lines, mut queries) = match numbers.first() {
        None => {
            (corpus::real()?, queries::recorded(&siltstone_bench::shared_data()?.join("text_queries.jsonl"))?)
        }
        Some(count) => {
            let lines = corpus::generated(*count, numbers.get(1).copied().unwrap_or(1));
            let queries = queries::sampled(&lines, 100);
            (lines, queries)
        }
    };
    queries.extend(queries::expansions(&queries, 60));
    let megabytes = lines.iter().map(|line| line.body.len()).sum::<usize>() as f64 / 1e6;
    println!("{} lines, {megabytes:.1} MB of bodies", lines.len());
    let (ours, peer) = (Ours::build(&lines, SEGMENT_LINES)?, Peer::build(&lines, &[])?);
    println!(
        "index bytes: {} without the packs in which ids are verified, tantivy {}",
        ours.index_bytes,
        peer.bytes()?
    );
    drop(lines);
    if !hot.is_empty() {
        let started = Instant::now();
        println!("hot chunks: {} bytes in memory, after {:.1?} of searches", ours.heat()?, started.elapsed());
    }

    // A slow query runs only once, so the first would otherwise be timed while it fills the caches.
    if let Some(first) = queries.first() {
        let [.., top, peer_top] = measure(&ours, &peer, first)?;
        println!("warm-up: top 10 in {top:.0} µs, tantivy {peer_top:.0}");
    }
    let mut results = Vec::new();
    for query in &queries {
        results.push((query.kind(), ours.reads_ids(&query.expr()?)?, measure(&ours, &peer, query)?));
    }
    report("All queries", results.iter().map(|(kind, _, times)| (*kind, *times)));
    report(
        "Queries without phrases, numbers and ids",
        results.iter().filter(|(_, reads_ids, _)| !reads_ids).map(|(kind, _, times)| (*kind, *times)),
    );
    Ok(())
}

fn report<'a>(title: &str, results: impl Iterator<Item = (&'a str, [f64; 4])>) {
    let mut by_kind: BTreeMap<&str, Vec<[f64; 4]>> = BTreeMap::new();
    results.for_each(|(kind, times)| by_kind.entry(kind).or_default().push(times));
    println!("\n{title}");
    println!(
        "{:9} {:>4} | {:>10} {:>10} {:>7} | {:>10} {:>10} {:>7}",
        "mean µs", "n", "count", "tantivy", "ratio", "top 10", "tantivy", "ratio"
    );
    let mut ratios = Vec::new();
    for (kind, times) in &by_kind {
        let [count, peer_count, top, peer_top] =
            [0, 1, 2, 3].map(|column| times.iter().map(|row| row[column]).sum::<f64>() / times.len() as f64);
        let (counts, tops) = (peer_count / count, peer_top / top);
        println!(
            "{kind:9} {:>4} | {count:>10.2} {peer_count:>10.2} {counts:>6.2}x | {top:>10.2} \
             {peer_top:>10.2} {tops:>6.2}x",
            times.len()
        );
        ratios.push([counts, tops]);
    }
    let of_queries = by_kind
        .values()
        .flatten()
        .map(|[count, peer_count, top, peer_top]| [peer_count / count, peer_top / top])
        .collect();
    for (name, ratios) in [("kinds", ratios), ("queries", of_queries)] {
        let [count, top] = [0, 1].map(|column| {
            (ratios.iter().map(|row| row[column].ln()).sum::<f64>() / ratios.len() as f64).exp()
        });
        println!("geometric mean over {name}: count {count:.2}x, top 10 {top:.2}x");
    }
}

/// Returns the microseconds of our count, tantivy's, our top 10, and tantivy's.
fn measure(ours: &Ours, peer: &Peer, query: &BenchQuery) -> anyhow::Result<[f64; 4]> {
    let (count, peer_count) =
        (best_of(ours, || ours.count(&query.expr()?))?, best_of(ours, || peer.count(query))?);
    ensure!(
        count.0 == peer_count.0,
        "{query:?}: counted {} rows, but tantivy counted {}",
        count.0,
        peer_count.0
    );
    let (top, peer_top) = (
        best_of(ours, || Ok(ours.top(&query.expr()?, LIMIT)?.len()))?,
        best_of(ours, || peer.top(query, LIMIT))?,
    );
    ensure!(top.0 == peer_top.0, "{query:?}: ranked {} rows, but tantivy ranked {}", top.0, peer_top.0);
    Ok([count.1, peer_count.1, top.1, peer_top.1])
}

/// Returns the result and the shortest time in microseconds.
fn best_of<T>(ours: &Ours, mut run: impl FnMut() -> anyhow::Result<T>) -> anyhow::Result<(T, f64)> {
    let (mut best, mut total, mut rounds) = (Duration::MAX, Duration::ZERO, 0);
    loop {
        ours.forget_results();
        let started = Instant::now();
        let result = std::hint::black_box(run()?);
        let took = started.elapsed();
        (best, total, rounds) = (best.min(took), total + took, rounds + 1);
        if rounds == ROUNDS || total > ROUNDS_TIME {
            return Ok((result, best.as_secs_f64() * 1e6));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_segment::Leaf;

    #[test]
    fn segments_and_live_rows_with_deletes_and_updates_match_the_same_rows_as_tantivy() {
        let mut lines = corpus::generated(7_000, 3);
        // An update is a deleted row and a later one.
        let deleted: Vec<usize> =
            (0..lines.len()).filter(|line| line % 7 == 2 || (2_100..2_300).contains(line)).collect();
        lines.extend(deleted.iter().step_by(3).map(|line| lines[*line].clone()).collect::<Vec<_>>());
        let mut queries = queries::sampled(&lines, 12);
        queries.extend(queries::expansions(&queries, 9));
        for query in queries.clone() {
            if let BenchQuery::Phrase(words) = query {
                let (first, last) = (words[0].clone(), words[words.len() - 1].clone());
                queries.push(BenchQuery::PhrasePrefix(first.clone(), words[1].chars().take(3).collect()));
                // tantivy lets one token stand for both words.
                if first != last {
                    queries.extend([
                        BenchQuery::Sloppy([first.clone(), last.clone()], 1),
                        BenchQuery::Sloppy([last, first], 3),
                    ]);
                }
            }
        }
        let (ours, peer) = (Ours::build(&lines, 4_096).unwrap(), Peer::build(&lines, &deleted).unwrap());
        let (segments, live) = ours.without(&deleted);
        let mut kinds_with_rows = std::collections::BTreeSet::new();
        for query in &queries {
            let (expr, expected) = (query.expr().unwrap(), peer.lines(query).unwrap());
            let lines_of = |leaf: &dyn Leaf| {
                leaf.rows(&expr).unwrap().iter().map(|address| address.as_u64()).collect::<Vec<_>>()
            };
            assert_eq!(
                segments.iter().flat_map(|leaf| lines_of(leaf)).collect::<Vec<_>>(),
                expected,
                "{query:?}"
            );
            assert_eq!(
                segments.iter().map(|leaf| leaf.count(&expr).unwrap()).sum::<u64>(),
                expected.len() as u64,
                "{query:?}"
            );
            assert_eq!(lines_of(&live), expected, "live: {query:?}");
            kinds_with_rows.extend((!expected.is_empty()).then(|| query.kind()));
        }
        assert_eq!(kinds_with_rows.len(), 11, "{kinds_with_rows:?}");
    }
}
