//! Measures the latency of Grafana's queries over HTTP, and of the command `siltstone patterns '*'`.
//!
//! `cargo run --release -p siltstone-bench --bin logql -- queries|patterns [LINES]`, after `cargo build --release -p siltstone`.
//! `SILTSTONE_PROGRAM` selects another binary. Results are checked against counts taken while the lines were generated.

mod server;

use anyhow::{Context, ensure};
use clap::Parser;
use serde_json::Value;
use server::Server;
use siltstone_loggen::{Config, LogEntry};
use std::time::Instant;

/// The end of the day that the lines cover: 2026-03-01T00:00:00Z.
const END_S: i64 = 1_772_323_200;

/// Runs per query. The first run is cold; the others are served from memory.
const ROUNDS: usize = 12;

#[derive(Parser)]
enum Arguments {
    /// LogQL over a day of cluster logs, and over the same number of JSON lines with a duration field.
    Queries {
        #[arg(default_value_t = 400_000)]
        lines: u64,
    },
    /// The most frequent patterns of one namespace.
    Patterns {
        #[arg(default_value_t = 10_000_000)]
        lines: u64,
    },
}

/// The kind of request that runs a query.
#[derive(Clone, Copy)]
enum Form {
    Instant,
    /// A range query with a five-minute step.
    Chart,
    Lines(usize),
}

/// Statistics of the generated lines.
#[derive(Default)]
struct Tally {
    all: f64,
    word: f64,
    phrase: f64,
    /// The five-minute window and the `duration_ms` of each JSON line.
    durations: Vec<(u64, f64)>,
}

impl Tally {
    fn add(&mut self, entry: &LogEntry) {
        self.all += 1.0;
        self.word += f64::from(entry.body.contains("timeout"));
        self.phrase += f64::from(entry.body.contains("connection refused"));
        if entry.body.contains("\"duration_ms\"") {
            let duration = serde_json::from_str::<Value>(&entry.body).ok().and_then(|line| line["duration_ms"].as_f64());
            self.durations.extend(duration.map(|ms| (entry.timestamp_ms.unsigned_abs().div_ceil(300_000), ms)));
        }
    }

    /// Returns the sum of the 99th percentiles of all five-minute windows.
    fn percentiles(&mut self) -> f64 {
        self.durations.sort_by(|left, right| left.0.cmp(&right.0).then(left.1.total_cmp(&right.1)));
        let percentile = |window: &[(u64, f64)]| {
            let place = 0.99 * (window.len() - 1) as f64;
            let (low, high) = (window[place.floor() as usize].1, window[place.ceil() as usize].1);
            low + (high - low) * place.fract()
        };
        self.durations.chunk_by(|left, right| left.0 == right.0).map(percentile).sum()
    }
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse() {
        Arguments::Queries { lines } => [false, true].into_iter().try_for_each(|is_all_json| queries(lines, is_all_json)),
        Arguments::Patterns { lines } => patterns(lines),
    }
}

fn queries(lines: u64, is_all_json: bool) -> anyhow::Result<()> {
    let mut tally = Tally::default();
    let server = Server::with_entries(&Config::day(1, lines, END_S * 1_000), |entry| {
        if is_all_json {
            let (id, level) = ((tally.all as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15), entry.severity);
            entry.body = format!(r#"{{"level":"{level}","msg":"handled","id":"{id:016x}","status":200,"duration_ms":{}}}"#, (id >> 32) % 20_010);
        }
        tally.add(entry);
    })?;
    let slow = tally.durations.iter().filter(|(_, ms)| *ms > 20_000.0).count() as f64;
    let of_index = [
        ("count, all", "sum(count_over_time(ALL [25h]))", Form::Instant, tally.all, 5.0),
        ("count, word", r#"sum(count_over_time(ALL |= "timeout" [25h]))"#, Form::Instant, tally.word, 5.0),
        ("count, phrase", r#"sum(count_over_time(ALL |= "connection refused" [25h]))"#, Form::Instant, tally.phrase, 5.0),
        ("count by level", "sum by (detected_level) (count_over_time(ALL [25h]))", Form::Instant, tally.all, 5.0),
        ("histogram", "sum(count_over_time(ALL [5m]))", Form::Chart, tally.all, 5.0),
        ("histogram by level", "sum by (level, detected_level) (count_over_time(ALL | drop __error__ [5m]))", Form::Chart, tally.all, 5.0),
        ("histogram by deployment", "sum by (deployment) (count_over_time(ALL [5m]))", Form::Chart, tally.all, 50.0),
        ("newest 100 lines", "ALL", Form::Lines(100), tally.all.min(100.0), 5.0),
        ("newest 1,000 lines", "ALL", Form::Lines(1_000), tally.all.min(1_000.0), 5.0),
    ];
    let quantile = r#"quantile_over_time(0.99, ALL | json | unwrap duration_ms | __error__="" [5m]) by ()"#;
    let of_fields = [
        ("duration_ms > 20000, count", r#"sum(count_over_time(ALL | json | duration_ms > 20000 | __error__="" [5m]))"#, Form::Chart, slow, 50.0),
        ("duration_ms > 20000, lines", r#"ALL | json | duration_ms > 20000 | __error__="""#, Form::Lines(1_000), slow.min(1_000.0), 50.0),
        ("quantile of duration_ms", quantile, Form::Chart, tally.percentiles(), 50.0),
    ];
    print_head(&format!("{} lines, {} of them JSON with duration_ms", tally.all, tally.durations.len()));
    let mut http = server.connect()?;
    for (name, query, form, expected, goal_ms) in of_index.into_iter().filter(|_| !is_all_json).chain(of_fields) {
        let path = path_of(&query.replace("ALL", r#"{namespace=~".+"}"#), form);
        let found = total_of(&measure(&server, name, goal_ms, || http.get(&path))?, form)?;
        ensure!((found - expected).abs() <= expected * 1e-9, "{name}: got {found}, expected {expected}");
    }
    Ok(())
}

fn patterns(lines: u64) -> anyhow::Result<()> {
    let mut written = 0_u64;
    let server = Server::with_entries(&Config::day(1, lines, END_S * 1_000), |entry| {
        entry.namespace = "bench";
        // Attributes do not affect patterns and slow down the import.
        entry.attributes.clear();
        written += 1;
    })?;
    let run = |command: &str| {
        let output = server.command().args([command, "*", "-n", "bench", "-o", "json"]).output()?;
        ensure!(output.status.success() && !output.stdout.is_empty(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout)
    };
    print_head(&format!("{written} entries"));
    measure(&server, "siltstone patterns '*'", 200.0, || run("patterns"))?;
    ensure!(serde_json::from_slice::<Value>(&run("count")?)?["count"] == written, "some entries are missing");
    Ok(())
}

fn path_of(query: &str, form: Form) -> String {
    let query: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let day = format!("/loki/api/v1/query_range?query={query}&start={}&end={END_S}", END_S - 86_400);
    match form {
        Form::Instant => format!("/loki/api/v1/query?query={query}&time={END_S}"),
        Form::Chart => format!("{day}&step=5m"),
        Form::Lines(limit) => format!("{day}&limit={limit}"),
    }
}

/// Returns the number of lines in a response, or the sum of its samples.
fn total_of(answer: &[u8], form: Form) -> anyhow::Result<f64> {
    let answer: Value = serde_json::from_slice(answer)?;
    let all = answer["data"]["result"].as_array().context("response has no result")?.iter();
    let pairs = all.flat_map(|series| series["values"].as_array().into_iter().flatten().chain(series.get("value")));
    match form {
        Form::Lines(_) => Ok(pairs.count() as f64),
        _ => pairs.map(|pair| pair[1].as_str().and_then(|number| number.parse::<f64>().ok()).context("invalid sample value")).sum(),
    }
}

fn print_head(title: &str) {
    println!("{title}\n{:30} {:>9} {:>9} {:>11} {:>6}", "ms", "first", "median", "server CPU", "goal");
}

/// Runs a query several times, prints a table row, and returns the last response.
fn measure(server: &Server, name: &str, goal_ms: f64, mut ask: impl FnMut() -> anyhow::Result<Vec<u8>>) -> anyhow::Result<Vec<u8>> {
    let (mut took_ms, mut processor_ms, mut answer) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let (before_ms, begun) = (server.processor_ms(), Instant::now());
        answer = ask().with_context(|| name.to_owned())?;
        took_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        processor_ms.push(server.processor_ms() - before_ms);
    }
    let median = |later: &mut [f64]| *later.select_nth_unstable_by(later.len() / 2, f64::total_cmp).1;
    let (first_ms, median_ms, processor_ms) = (took_ms[0], median(&mut took_ms[1..]), median(&mut processor_ms[1..]));
    println!("{name:30} {first_ms:>9.1} {median_ms:>9.1} {processor_ms:>11.1} {goal_ms:>6}{}", if median_ms < goal_ms { "" } else { "  missed" });
    Ok(answer)
}
