//! `siltstone load`: sends requests at a rising rate until answers come too late.
//!
//! The loop is open: a request is sent when it is due, whatever became of those before, and its latency counts from then. A generator that waits for
//! answers sends less just when the server stalls, and so hides the stall.

mod reads;
mod report;
mod step;
mod writes;

use crate::args::{ServerArgs, parse_duration};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::Screen;
use clap::{ArgGroup, Args, ValueEnum};
use reads::Reads;
use siltstone_core::Clock;
use std::path::PathBuf;
use std::time::Duration;
use step::{Measured, Schedule, Step};
use writes::Writes;

/// Four steps double the rate.
const GROWTH: f64 = 1.19;

/// One missed step may be a hiccup. So many in a row are the knee.
const MISSES_MAX: usize = 2;

/// Requests a second that one process is never asked to pass.
const RATE_MAX: f64 = 1e6;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("requests").required(true).multiple(true).args(["reads", "writes"])))]
pub(crate) struct LoadArgs {
    /// Queries, one a line: the query alone, or JSON with query, call (search, count, histogram, patterns), namespaces, since, limit, order, weight.
    #[arg(long, value_name = "FILE")]
    reads: Option<PathBuf>,
    /// Logs in any format of `siltstone import`. Their first 64 MiB are written again and again, with the time of sending, and stay in the server.
    #[arg(long, value_name = "FILE")]
    writes: Option<PathBuf>,
    /// The namespace of queries and entries that name none. May be repeated: they take turns.
    #[arg(long, short, value_name = "NS")]
    namespace: Vec<String>,
    /// Reads a second in the first step; without --reads, writes. Each step has 1.19 times those of the one before.
    #[arg(long, default_value = "10", value_name = "N", value_parser = parse_rate)]
    rate: f64,
    /// Writes a second beside the reads, the same in every step.
    #[arg(long, default_value = "10", value_name = "N", value_parser = parse_rate, requires_all = ["reads", "writes"])]
    write_rate: f64,
    /// Entries of one write.
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    batch: u16,
    /// Steps at most. The run ends earlier when two in a row miss.
    #[arg(long, default_value_t = 48, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=100))]
    steps: u8,
    /// How long a step sends.
    #[arg(long, default_value = "5s", value_name = "DURATION", value_parser = parse_length)]
    step: Duration,
    /// Sends at the first rate for so long before it measures.
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    warm_up: Option<Duration>,
    /// A step misses when a request fails, or the 99th percentile of its reads' latency is above this.
    #[arg(long, default_value = "500ms", value_name = "DURATION", value_parser = parse_length)]
    p99: Duration,
    /// The same for writes, which wait until they are durable.
    #[arg(long, default_value = "3s", value_name = "DURATION", value_parser = parse_length)]
    write_p99: Duration,
    /// A request that has no answer by then has failed.
    #[arg(long, default_value = "10s", value_name = "DURATION", value_parser = parse_length)]
    timeout: Duration,
    /// How the result is printed.
    #[arg(long, short, value_enum, default_value_t = LoadOutput::Table)]
    output: LoadOutput,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum LoadOutput {
    /// A line a step, with the curve of latency.
    Table,
    /// One JSON object at the end.
    Json,
}

fn parse_rate(text: &str) -> Result<f64, String> {
    text.parse().ok().filter(|rate| (0.01..=RATE_MAX).contains(rate)).ok_or_else(|| format!("write a number from 0.01 to {RATE_MAX}"))
}

fn parse_length(text: &str) -> Result<Duration, String> {
    Some(parse_duration(text)?).filter(|length| length.as_secs() <= 86_400).ok_or_else(|| "write 24h at most".to_owned())
}

pub(crate) async fn load(args: &LoadArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let mut reads = args.reads.as_deref().map(|path| Reads::open(path, &args.namespace, clock.now_ns())).transpose()?;
    let mut writes = args.writes.as_deref().map(|path| Writes::open(path, &args.namespace, args.batch.into(), clock.now_ns())).transpose()?;
    let client = connect(&args.server).await?;
    let mut run = async |rate: f64, length: Duration| {
        let of_reads = Schedule { rate, length, timeout: args.timeout, p99_max: args.p99 };
        let of_writes = Schedule { rate: if reads.is_some() { args.write_rate } else { rate }, p99_max: args.write_p99, ..of_reads };
        let reading = async {
            let reads = reads.as_mut()?;
            Some(Measured::of(of_reads, || reads.next_call(&client, clock.now_ns())).await)
        };
        let writing = async {
            let writes = writes.as_mut()?;
            Some(Measured::of(of_writes, || writes.next_call(&client, clock.now_ns())).await)
        };
        let (reads, writes) = tokio::join!(reading, writing);
        Step { rate, reads, writes }
    };
    let mut steps: Vec<Step> = Vec::new();
    let ramp = async {
        if let Some(length) = args.warm_up {
            run(args.rate, length).await;
        }
        for rate in (0..args.steps).map(|step| args.rate * GROWTH.powi(step.into())).take_while(|rate| *rate <= RATE_MAX) {
            let step = run(rate, args.step).await;
            if args.output == LoadOutput::Table {
                report::print_step(screen, &step, steps.is_empty())?;
            }
            steps.push(step);
            if is_past_knee(&steps) {
                break;
            }
        }
        Ok::<_, Failure>(())
    };
    tokio::select! {
        ended = ramp => ended?,
        _ = tokio::signal::ctrl_c() => {}
    }
    let best = steps.iter().rfind(|step| step.holds());
    match args.output {
        LoadOutput::Table => best.into_iter().try_for_each(|best| report::print_best(screen, best, is_past_knee(&steps)))?,
        LoadOutput::Json => screen.json(&report::json(&steps, best, is_past_knee(&steps)))?,
    }
    screen.flush()?;
    let reason = steps.iter().find_map(Step::first_error).unwrap_or("no step was answered in time; begin with a lower --rate");
    best.map(drop).ok_or_else(|| Failure::failed(format!("find a rate that holds: {reason}")))
}

fn is_past_knee(steps: &[Step]) -> bool {
    steps.iter().rev().take_while(|step| !step.holds()).count() >= MISSES_MAX
}
