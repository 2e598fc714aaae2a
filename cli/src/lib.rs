//! The single binary for all server roles and client commands. This file parses arguments, dispatches, prints
//! failures and sets the exit code.

#[cfg(feature = "jemalloc")]
mod allocator;
mod args;
mod client;
mod commands;
mod failure;
mod flags;
#[cfg(feature = "kubernetes")]
mod kubernetes;
#[cfg(not(feature = "kubernetes"))]
#[path = "kubernetes_disabled.rs"]
mod kubernetes;
#[cfg(feature = "metadata")]
mod metadata;
#[cfg(not(feature = "metadata"))]
#[path = "metadata_disabled.rs"]
mod metadata;
mod oidc;
mod output;
mod similar;

use args::{Cli, Command};
use failure::Failure;
use output::Screen;
use siltstone_core::SystemClock;
use std::io::IsTerminal;
use std::process::ExitCode;
use tracing_subscriber::EnvFilter;

/// Runs the command given on the process's command line and returns its exit code.
pub fn run_program() -> ExitCode {
    let cli = kubernetes::plugin().unwrap_or_else(args::parse::<Cli>);
    // `RUST_LOG` sets the filter. By default only warnings and errors are logged, plus the operator's writes.
    let filter = EnvFilter::try_from_default_env()
        .unwrap_or_else(|_| EnvFilter::new("warn,openraft=off,siltstone_operator=info"));
    let is_coloured =
        std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    // A failed log write, for example on a full disk, must not panic. Reporting it on the same standard error
    // would.
    let log = tracing_subscriber::fmt().log_internal_errors(false).with_ansi(is_coloured);
    log.with_env_filter(filter).with_writer(std::io::stderr).init();
    let mut runtime = match &cli.command {
        Command::Metadata(command) => command.runtime(),
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = match runtime.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return end(&Failure::failed(format!("failed to start the runtime: {error}"))),
    };
    let mut screen = Screen::stdout();
    let outcome = runtime.block_on(run(cli.command, &mut screen)).and_then(|()| screen.flush());
    // Threads blocked on standard input or a slow disk must not delay the exit.
    runtime.shutdown_background();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => end(&failure),
    }
}

fn end(failure: &Failure) -> ExitCode {
    if !failure.message.is_empty() {
        // Errors rendered by the query parser already have the prefix.
        let message = failure.message.strip_prefix("error: ").unwrap_or(&failure.message);
        eprintln!("error: {message}");
    }
    ExitCode::from(failure.exit_code)
}

async fn run(command: Command, screen: &mut Screen) -> Result<(), Failure> {
    let clock = &SystemClock;
    match command {
        Command::Demo(args) => commands::demo::demo(&args, clock, screen).await,
        Command::Dev(args) => commands::dev::dev(&args).await,
        Command::Indexer(args) => commands::indexer::indexer(&args, clock).await,
        Command::Import(args) => commands::import::import(&args, clock, screen).await,
        Command::Shard(command) => commands::shard::shard(&command).await,
        Command::Search(args) => commands::query::search(&args, clock, screen).await,
        Command::Export(args) => commands::export::export(&args, clock, screen).await,
        Command::Count(args) => commands::query::count_by(&args, clock, screen).await,
        Command::Patterns(args) => commands::query::patterns(&args, clock, screen).await,
        Command::Changes(args) => commands::changes::changes(&args, clock, screen).await,
        Command::Fields(args) => commands::fields::fields(&args, screen).await,
        Command::Namespaces(args) => commands::namespaces::namespaces(&args, screen).await,
        Command::Histogram(args) => commands::query::histogram(&args, clock, screen).await,
        Command::Tail(args) => commands::tail::tail(&args, clock, screen).await,
        Command::Trace(args) => commands::trace::trace(&args, clock, screen).await,
        Command::Explain(args) => commands::query::explain(&args, clock, screen).await,
        Command::Mcp(args) => commands::mcp::mcp(&args).await,
        Command::Status(args) => commands::status::status(&args, screen).await,
        Command::Cost(args) => commands::cost::cost(&args, clock, screen).await,
        Command::Load(args) => commands::load::load(&args, clock, screen).await,
        Command::Index(command) => commands::index::index(command, screen).await,
        Command::IngestRule(command) => commands::ingest_rule::ingest_rule(command, clock, screen).await,
        Command::Alert(command) => commands::alert::alert(command, clock, screen).await,
        Command::Retention(args) => commands::retention::retention(&args, screen).await,
        Command::WriteLimit(command) => commands::write_limit::write_limit(&command, screen).await,
        Command::Delete(args) => commands::delete::delete(&args, clock, screen).await,
        Command::ConvertRules(args) => commands::convert_rules::convert_rules(&args, screen),
        Command::Model(command) => commands::model::model(&command, screen).await,
        Command::Completions(args) => commands::completions::completions(&args, screen),
        Command::Metadata(command) => metadata::metadata(&command).await,
        Command::Operator(args) => kubernetes::operator(args).await,
        Command::Kubectl(args) => kubernetes::kubectl(args, clock, screen).await,
    }
}
