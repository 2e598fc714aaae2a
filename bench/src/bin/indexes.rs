//! Measures the sustainable write rate of a real server with different named indexes, by the ladder of `siltstone load`.
//!
//! `SILTSTONE_PROGRAM=target/release/siltstone cargo run --release -p siltstone-bench --bin indexes`

use anyhow::{Context, Result, ensure};
use clap::Parser;
use serde_json::{Value, json};
use siltstone_bench::cluster::Cluster;
use siltstone_loggen::{Config, Generator};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::process::Command;

const LINES: u64 = 150_000;
const VECTOR_LINES: u64 = 12_000;
const DIMENSION: u64 = 1_024;
const FIELD_PAIRS: u64 = 4;

#[derive(Parser)]
struct Args {
    /// The siltstone binary.
    #[arg(long, env = "SILTSTONE_PROGRAM", default_value = "target/release/siltstone")]
    program: PathBuf,
    /// The first rate, in requests per second. A request has 1,000 entries, or 40 with vectors.
    #[arg(long, default_value = "35")]
    rate: String,
    /// The duration of each step.
    #[arg(long, default_value = "9s")]
    step: String,
    /// Runs only the setups whose name contains one of these.
    only: Vec<String>,
}

/// The indexes of one run.
struct Setup {
    name: String,
    /// The arguments of `siltstone index create` for each, after its name.
    indexes: Vec<String>,
    has_vectors: bool,
}

fn setups() -> Vec<Setup> {
    let setup = |name: &str, indexes| Setup { name: name.to_owned(), indexes, has_vectors: name.contains("vector") };
    let matching = |count| (0..count).map(|pair| format!("--prefix shop/ --tag tag{pair} --numeric number{pair}")).collect();
    // Half are in the written namespace, so that the trie has to tell them apart by deployment.
    let unrelated = (0..25).flat_map(|number| [format!("--prefix shop/unused-{number}"), format!("--prefix team-{number}/")]);
    vec![
        setup("none", Vec::new()),
        setup("50 unrelated", unrelated.collect()),
        setup("1 tag and numeric", matching(1)),
        setup("2 tag and numeric", matching(2)),
        setup("4 tag and numeric", matching(FIELD_PAIRS)),
        setup("1 text", vec!["--prefix shop/ --stop-words english --stemming english".to_owned()]),
        setup("1 vector field", vec!["--prefix shop/ --vector vector".to_owned()]),
    ]
}

fn random(key: (u64, u64)) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(key)
}

/// Every entry has all fields: tags with 100 values, and random numbers below a million.
fn write_entries(path: &Path, count: u64) -> Result<()> {
    let mut text = String::new();
    for (row, line) in (0..count).zip(Generator::new(&Config::day(1, count, 1_767_323_045_000))) {
        let mut entry = json!({"body": line.body, "deployment": line.deployment, "pod": line.pod, "container": line.container});
        for pair in 0..FIELD_PAIRS {
            entry[format!("tag{pair}")] = format!("group-{}", random((row, pair)) % 100).into();
            entry[format!("number{pair}")] = (random((row, FIELD_PAIRS + pair)) % 1_000_000).into();
        }
        text += &format!("{entry}\n");
    }
    Ok(std::fs::write(path, text)?)
}

/// Writes random vectors in NPY format.
fn write_vectors(path: &Path, count: u64) -> Result<()> {
    let header = format!("{:117}\n", format!("{{'descr': '<f4', 'fortran_order': False, 'shape': ({count}, {DIMENSION}), }}"));
    let values = (0..count * DIMENSION).flat_map(|at| ((random((at, u64::MAX)) % 2_001) as f32 / 1e3 - 1.0).to_le_bytes());
    Ok(std::fs::write(path, [b"\x93NUMPY\x01\x00\x76\x00", header.as_bytes(), &values.collect::<Vec<u8>>()].concat())?)
}

/// Returns the sustained entries per second, and the rest of the table row.
fn measure(args: &Args, directory: &Path, setup: &Setup) -> Result<(f64, String)> {
    let cluster = Cluster::start(&args.program, 1)?;
    let run = |line: &str| {
        let mut command = Command::new(std::path::absolute(&args.program)?);
        let output = command.args(line.split_whitespace()).env("SILTSTONE_SERVER", &cluster.indexers[0].address).current_dir(directory).output()?;
        ensure!(output.status.success(), "siltstone {line}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout)
    };
    while cluster.metrics()?.get("storage_version") != Some(&2.0) {
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    for (number, arguments) in setup.indexes.iter().enumerate() {
        run(&format!("index create index-{number} {arguments}"))?;
    }
    let (files, batch) = if setup.has_vectors { ("few.ndjson --vectors vectors.npy", 40.0) } else { ("entries.ndjson", 1e3) };
    let ladder = format!("--rate {} --step {} --growth 1.5 --bisect --p99-factor 2 --steady-queue", args.rate, args.step);
    let (load, queued_max) = std::thread::scope(|scope| {
        let (load, mut queued_max) = (scope.spawn(|| run(&format!("load -n shop --writes {files} --batch {batch} {ladder} -o json"))), 0.0_f64);
        while !load.is_finished() {
            queued_max = queued_max.max(sum(&cluster, "index_queued_entries")?);
            std::thread::sleep(std::time::Duration::from_millis(500));
        }
        anyhow::Ok((load.join().ok().context("the load thread panicked")??, queued_max))
    })?;
    let load: Value = serde_json::from_slice(&load)?;
    let number = |value: &Value| value.as_f64().context("the output of siltstone load lacks a number");
    let steps = load["steps"].as_array().context("the output of siltstone load lacks its steps")?;
    let written =
        batch * steps.iter().map(|step| Ok(number(&step["writes"]["requests"])? - number(&step["writes"]["failed"])?)).sum::<Result<f64>>()?;
    let (p99_ms, per_entry) = (number(&load["best"]["writes"]["p99_ms"])?, |name: &str| Ok::<_, anyhow::Error>(sum(&cluster, name)? / written));
    let (cpu_us, own_us) = (1e6 * per_entry("usage_cpu_seconds_total")?, 1e6 * per_entry("index_cpu_seconds_total")?);
    let row = format!("{p99_ms:.0} | {cpu_us:.1} | {own_us:.2} | {:.1} | {queued_max}", per_entry("index_bytes")?);
    Ok((batch * number(&load["best"]["rate"])?, row))
}

fn sum(cluster: &Cluster, metric: &str) -> Result<f64> {
    Ok(cluster.metrics()?.iter().filter(|(name, _)| name.starts_with(metric)).fold(0.0, |sum, (_, value)| sum + value))
}

#[tokio::main]
async fn main() -> Result<()> {
    let (args, directory) = (Args::parse(), tempfile::tempdir()?);
    write_entries(&directory.path().join("entries.ndjson"), LINES)?;
    write_entries(&directory.path().join("few.ndjson"), VECTOR_LINES)?;
    write_vectors(&directory.path().join("vectors.npy"), VECTOR_LINES)?;
    println!(
        "| indexes | entries/s | ratio to the first row | p99 ms | CPU µs per entry | of that, named indexes | their bytes per entry | longest queue |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    let mut first = None;
    for setup in setups().iter().filter(|setup| args.only.is_empty() || args.only.iter().any(|part| setup.name.contains(part))) {
        let (rate, row) = measure(&args, directory.path(), setup)?;
        println!("| {} | {rate:.0} | {:.2} | {row} |", setup.name, rate / *first.get_or_insert(rate));
    }
    Ok(())
}
