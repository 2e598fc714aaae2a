//! Measures write limits on real servers: their accuracy, how soon a change applies, and their effect on other namespaces.
//!
//! `SILTSTONE_PROGRAM=target/release/siltstone cargo run --release -p siltstone-bench --bin write_limits`

mod accuracy;
mod neighbors;
mod sender;

use anyhow::{Result, ensure};
use clap::Parser;
use siltstone_bench::cluster::Cluster;
use std::path::PathBuf;
use std::process::Command;

#[derive(Parser)]
struct Args {
    /// The siltstone binary.
    #[arg(long, env = "SILTSTONE_PROGRAM", default_value = "target/release/siltstone")]
    program: PathBuf,
    /// The requests per second that a limit allows. Up to eight senders offer twice as many each.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(3..))]
    rate: u64,
    /// Entries in each request.
    #[arg(long, default_value_t = 100)]
    batch: u64,
    /// The limit of the backfill, in entries per second.
    #[arg(long, default_value_t = 5_000)]
    backfill_rate: usize,
    /// Entries in the namespace that is queried during the backfill.
    #[arg(long, default_value_t = 200_000)]
    queried_entries: usize,
    /// Queries per second during the backfill.
    #[arg(long, default_value_t = 100)]
    query_rate: u32,
}

/// A cluster and the command line that administers it.
struct Bench<'a> {
    args: &'a Args,
    cluster: Cluster,
}

impl Bench<'_> {
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.args.program);
        command.args(line.split_whitespace()).env("SILTSTONE_SERVER", &self.cluster.indexers[0].address);
        command
    }

    fn run(&self, line: &str) -> Result<String> {
        let output = self.command(line).output()?;
        ensure!(output.status.success(), "siltstone {line}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let args = &Args::parse();
    let start = |indexers| anyhow::Ok(Bench { args, cluster: Cluster::start(&args.program, indexers)? });
    println!(
        "| indexers | tightest limit | other limits | policy | expected entries/s | accepted over 10 s | error |\n|---|---|---|---|---|---|---|"
    );
    accuracy::measure(&start(1)?).await?;
    let three = start(3)?;
    accuracy::measure(&three).await?;
    neighbors::change_delay(&three).await?;
    neighbors::writes_beside_a_storm(&three).await?;
    println!("requests limited without the coordinator: {}", three.cluster.metrics()?.get("write_limit_fallbacks_total").unwrap_or(&0.0));
    drop(three);
    neighbors::queries_during_a_backfill(&start(1)?).await
}
