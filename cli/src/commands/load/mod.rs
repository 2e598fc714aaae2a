//! `siltstone load`: sends requests at an increasing rate until latency exceeds the target.
//!
//! The load is open-loop: a request is sent when it is due, regardless of earlier requests, and its latency is measured from that time. A
//! generator that waits for responses sends less exactly when the server stalls, and so hides the stall.

mod reads;
mod report;
mod step;
mod writes;

use crate::args::{ServerArgs, parse_duration};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::Screen;
use clap::{ArgGroup, Args, ValueEnum};
use reads::ReadLoad;
use siltstone_core::Clock;
use std::path::PathBuf;
use std::time::Duration;
use step::{LoadStep, StepMeasurement, StepSchedule};
use writes::WriteLoad;

/// Four steps double the rate.
const GROWTH: f64 = 1.19;

/// One failed step may be noise. This many in a row mark the knee of the latency curve.
const MISSES_MAX: usize = 2;

/// Maximum requests per second that one process is allowed to send.
const RATE_MAX: f64 = 1e6;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("requests").required(true).multiple(true).args(["reads", "writes"])))]
pub(crate) struct LoadArgs {
    /// File with one query per line: plain text, or JSON with the keys query, call (search, count, histogram, patterns), namespaces, since,
    /// until, vector, recall, limit, order and weight.
    #[arg(long, value_name = "FILE")]
    reads: Option<PathBuf>,
    /// Log file in any format that `siltstone import` supports. Its first 64 MiB are written repeatedly with current timestamps. The entries
    /// remain on the server.
    #[arg(long, value_name = "FILE")]
    writes: Option<PathBuf>,
    /// Default namespace for queries and entries that have none. Can be repeated; the namespaces are used round-robin.
    #[arg(long, short, value_name = "NS")]
    namespace: Vec<String>,
    /// Initial rate in reads per second, or in writes per second without --reads. Each step multiplies it by 1.19.
    #[arg(long, default_value = "10", value_name = "N", value_parser = parse_rate)]
    rate: f64,
    /// Constant rate of writes per second, sent alongside the reads.
    #[arg(long, default_value = "10", value_name = "N", value_parser = parse_rate, requires_all = ["reads", "writes"])]
    write_rate: f64,
    /// Number of entries per write.
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    batch: u16,
    /// Maximum number of steps. The run ends early when two consecutive steps fail.
    #[arg(long, default_value_t = 48, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=100))]
    steps: u8,
    /// Duration of each step.
    #[arg(long, default_value = "5s", value_name = "DURATION", value_parser = parse_length)]
    step: Duration,
    /// Warm-up time at the initial rate before measuring starts. Default: no warm-up.
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    warm_up: Option<Duration>,
    /// Latency target for reads. A step fails if its p99 latency exceeds this, or if any request fails.
    #[arg(long, default_value = "500ms", value_name = "DURATION", value_parser = parse_length)]
    p99: Duration,
    /// Latency target (p99) for writes, which complete once they are durable.
    #[arg(long, default_value = "3s", value_name = "DURATION", value_parser = parse_length)]
    write_p99: Duration,
    /// Request timeout. A request that times out counts as failed.
    #[arg(long, default_value = "10s", value_name = "DURATION", value_parser = parse_length)]
    timeout: Duration,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = LoadOutput::Table)]
    output: LoadOutput,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum LoadOutput {
    /// One line per step, with a latency chart.
    Table,
    /// One JSON object at the end.
    Json,
}

fn parse_rate(text: &str) -> Result<f64, String> {
    text.parse().ok().filter(|rate| (0.01..=RATE_MAX).contains(rate)).ok_or_else(|| format!("expected a number from 0.01 to {RATE_MAX}"))
}

fn parse_length(text: &str) -> Result<Duration, String> {
    Some(parse_duration(text)?).filter(|length| length.as_secs() <= 86_400).ok_or_else(|| "the maximum is 24h".to_owned())
}

pub(crate) async fn load(args: &LoadArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let mut reads = args.reads.as_deref().map(|path| ReadLoad::open(path, &args.namespace, clock.now_ns())).transpose()?;
    let mut writes = args.writes.as_deref().map(|path| WriteLoad::open(path, &args.namespace, args.batch.into(), clock.now_ns())).transpose()?;
    let client = connect(&args.server).await?;
    let mut run = async |rate: f64, length: Duration| {
        let of_reads = StepSchedule { rate, length, timeout: args.timeout, p99_max: args.p99 };
        let of_writes = StepSchedule { rate: if reads.is_some() { args.write_rate } else { rate }, p99_max: args.write_p99, ..of_reads };
        let reading = async {
            let reads = reads.as_mut()?;
            Some(StepMeasurement::of(of_reads, || reads.next_call(&client, clock.now_ns())).await)
        };
        let writing = async {
            let writes = writes.as_mut()?;
            Some(StepMeasurement::of(of_writes, || writes.next_call(&client, clock.now_ns())).await)
        };
        let (reads, writes) = tokio::join!(reading, writing);
        LoadStep { rate, reads, writes }
    };
    let mut steps: Vec<LoadStep> = Vec::new();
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
    let reason = steps.iter().find_map(LoadStep::first_error).unwrap_or("no step met the latency target; start with a lower --rate");
    best.map(drop).ok_or_else(|| Failure::failed(format!("failed to find a sustainable rate: {reason}")))
}

fn is_past_knee(steps: &[LoadStep]) -> bool {
    steps.iter().rev().take_while(|step| !step.holds()).count() >= MISSES_MAX
}
