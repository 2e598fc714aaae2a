//! `siltstone metadata gpu-pool`: the schedule, price, caps and spending of the GPU pool.

use crate::args::GroupArgs;
use crate::client::administer;
use crate::error::CommandError;
use clap::{Args, Subcommand};
use serde_json::json;
use siltstone_core::{Clock, SystemClock};
use siltstone_cost::budget::{Account, Budget, HARD_QUERY_MS_DEFAULT, Money, Policy, Schedule, Spending};
use std::io::{self, Write};

/// GPU pool operations.
#[derive(Subcommand, Debug)]
pub enum GpuPoolCommand {
    /// Show the next peak, and the spending for today and this month.
    Show {
        /// Print one JSON object per account and period, with amounts in millionths.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        group: GroupArgs,
    },
    /// Set the schedule, price and caps. On Kubernetes, use spec.gpuPool of the SearchCluster instead.
    Set(SetArgs),
    /// Stop sending queries to the pool. Its spending history is retained.
    Off(GroupArgs),
}

/// The policy of the pool.
#[derive(Args, Debug)]
pub struct SetArgs {
    /// Peak hours, such as "Mon-Fri 09:00-18:00". Can be repeated.
    #[arg(long, required = true, value_name = "HOURS")]
    peak: Vec<String>,
    /// Time zone for peaks, days and months, such as Europe/Berlin.
    #[arg(long, value_name = "NAME")]
    time_zone: String,
    /// Hourly price of one worker, such as 4.10.
    #[arg(long, value_name = "AMOUNT")]
    price_per_hour: Money,
    /// Maximum spending per day.
    #[arg(long, value_name = "AMOUNT")]
    daily_cap: Money,
    /// Maximum spending per month.
    #[arg(long, value_name = "AMOUNT")]
    monthly_cap: Money,
    /// CPU time from which a vector search is hard, and runs on the pool if that is cheaper. With 0, every
    /// search that the pool can run does.
    #[arg(long, default_value_t = HARD_QUERY_MS_DEFAULT, value_name = "MS")]
    hard_query_ms: u32,
    #[command(flatten)]
    group: GroupArgs,
}

pub(crate) async fn run(command: &GpuPoolCommand, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let budget = match command {
        GpuPoolCommand::Show { group, .. } => update(group, |_| ()).await?,
        GpuPoolCommand::Off(group) => update(group, |budget| budget.policy = None).await?,
        GpuPoolCommand::Set(args) => {
            let SetArgs { price_per_hour, daily_cap, monthly_cap, hard_query_ms, .. } = *args;
            let schedule = Schedule::new(&args.peak, &args.time_zone)
                .map_err(|error| CommandError::Usage(error.to_string()))?;
            let policy = Policy { schedule, price_per_hour, daily_cap, monthly_cap, hard_query_ms };
            update(&args.group, |budget| budget.policy = Some(policy.clone())).await?
        }
    };
    Ok(print(&budget, matches!(command, GpuPoolCommand::Show { json: true, .. }), SystemClock.now_ms(), out)?)
}

async fn update(group: &GroupArgs, change: impl Fn(&mut Budget)) -> Result<Budget, CommandError> {
    Ok(administer(group, |group| async move { group.update_budget(change).await }).await?.0)
}

fn print(budget: &Budget, is_json: bool, now_ms: i64, out: &mut (dyn Write + Send)) -> io::Result<()> {
    let Some(Policy { schedule, price_per_hour, daily_cap, monthly_cap, .. }) = &budget.policy else {
        return if is_json { Ok(()) } else { writeln!(out, "no GPU pool is configured") };
    };
    let (peak, day) = (schedule.peak_ms(now_ms), schedule.day(now_ms));
    if !is_json {
        writeln!(
            out,
            "peak from {} to {}; a worker costs {price_per_hour} per hour",
            schedule.format(peak.start),
            schedule.format(peak.end)
        )?;
        writeln!(out, "ACCOUNT  PERIOD  {:>14}  {:>14}  {:>14}", "SETTLED", "RESERVED", "CAP")?;
    }
    for account in Account::ALL {
        let periods = [
            ("day", budget.ledger.of_day(account, day), daily_cap),
            ("month", budget.ledger.of_month(account, day), monthly_cap),
        ];
        for (period, Spending { settled, reserved }, cap) in periods {
            let account = account.as_str();
            if is_json {
                writeln!(
                    out,
                    "{}",
                    json!({ "account": account, "period": period, "settled": settled, "reserved": reserved,
                        "cap": cap })
                )?;
            } else {
                writeln!(out, "{account:<7}  {period:<6}  {settled:>14}  {reserved:>14}  {cap:>14}")?;
            }
        }
    }
    Ok(())
}
