//! Benchmarks embedding the real logs by pattern: the ratio of lines to embeddings, and end-to-end lines per second (split, pattern text,
//! embedding). Runs the built-in model and, if `SILTSTONE_TEST_MODEL` names a directory, a transformer. Each pattern is embedded once per
//! namespace.
//!
//! An optional first argument limits how many patterns the transformer embeds. They are sampled evenly, and the total time is extrapolated.

use anyhow::Context;
use siltstone_bench::real_lines;
use siltstone_core::pattern::{Split, split};
use siltstone_embedder::{Embedder, StaticModel, Transformer, pattern_text, query_text};
use std::collections::HashSet;
use std::time::{Duration, Instant};

/// Texts per call to the model.
const AT_ONCE: usize = 1_024;

const QUESTIONS: &str = include_str!("../../quality/questions.tsv");

fn main() -> anyhow::Result<()> {
    let most = std::env::args().nth(1).map(|most| most.parse::<usize>()).transpose().context("the argument must be a number of patterns")?;
    let lines = real_lines()?;

    let started = Instant::now();
    let mut parts = Split::default();
    let mut known: HashSet<(&str, Vec<u8>)> = HashSet::new();
    let mut texts = Vec::new();
    for line in &lines {
        split(line.body.as_bytes(), &mut parts);
        let key = (line.namespace.as_str(), parts.pattern().to_vec());
        if !known.contains(&key) {
            texts.push(pattern_text(parts.pattern()));
            known.insert(key);
        }
    }
    let splitting = started.elapsed();
    let distinct: HashSet<&str> = texts.iter().map(String::as_str).collect();
    println!(
        "{} lines, {} per-namespace patterns ({} distinct texts): {:.1} times fewer embeddings than lines; split in {:.2} s",
        lines.len(),
        texts.len(),
        distinct.len(),
        lines.len() as f64 / texts.len() as f64,
        splitting.as_secs_f64()
    );

    let started = Instant::now();
    let built_in = StaticModel::built_in();
    println!("built-in model loaded in {:.1} ms", started.elapsed().as_secs_f64() * 1e3);
    measure(built_in, &texts, None, lines.len(), splitting)?;

    let bodies: Vec<&str> = lines.iter().map(|line| line.body.as_str()).collect();
    let started = Instant::now();
    for bodies in bodies.chunks(AT_ONCE) {
        built_in.embed(bodies)?;
    }
    println!("    whole lines instead of patterns: {:.0} lines/s", lines.len() as f64 / started.elapsed().as_secs_f64());

    measure_questions(built_in)?;

    match std::env::var_os("SILTSTONE_TEST_MODEL") {
        None => println!("transformer skipped: set SILTSTONE_TEST_MODEL to its directory"),
        Some(folder) => measure(&Transformer::open("transformer", folder.as_ref())?, &texts, most, lines.len(), splitting)?,
    }
    Ok(())
}

/// Times each question once, with the word vectors that reranking needs.
fn measure_questions(model: &'static StaticModel) -> anyhow::Result<()> {
    let mut times_ms = Vec::new();
    for (_, question) in QUESTIONS.lines().filter_map(|line| line.split_once('\t')) {
        let started = Instant::now();
        std::hint::black_box((model.embed(&[&query_text(question)])?, model.matcher(question)));
        times_ms.push(started.elapsed().as_secs_f64() * 1e3);
    }
    times_ms.sort_by(f64::total_cmp);
    let (median, slowest) = times_ms.get(times_ms.len() / 2).zip(times_ms.last()).context("there are no questions")?;
    println!("    {} questions: median {median:.3} ms, slowest {slowest:.3} ms", times_ms.len());
    Ok(())
}

fn measure<M>(model: &M, texts: &[String], most: Option<usize>, lines: usize, splitting: Duration) -> anyhow::Result<()>
where
    M: Embedder,
{
    let step = most.map_or(1, |most| texts.len().div_ceil(most.max(1)));
    let chosen: Vec<&str> = texts.iter().step_by(step).map(String::as_str).collect();
    let started = Instant::now();
    for texts in chosen.chunks(AT_ONCE) {
        model.embed(texts)?;
    }
    let rate = chosen.len() as f64 / started.elapsed().as_secs_f64();
    let seconds = splitting.as_secs_f64() + texts.len() as f64 / rate;
    println!("{}: {rate:.0} patterns/s ({} embedded); end to end {seconds:.1} s, {:.0} lines/s", model.id(), chosen.len(), lines as f64 / seconds);
    Ok(())
}
