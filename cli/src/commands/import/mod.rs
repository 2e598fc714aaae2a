//! `siltstone import`: sends batches with idempotency keys, so that a repeated or interrupted import creates
//! no duplicates (AK-2).

mod args;
mod bundle;
mod follow;
mod pace;
mod positions;
mod progress;
mod report;
mod retry;
mod send;
mod shards;
mod source;
mod streams;

pub(crate) use args::ImportArgs;
pub(crate) use progress::ImportProgress;
pub(crate) use retry::{ImportRetryPolicy, StopSignal};
pub(crate) use send::{SendOptions, SourceResult, WriteTotals, send_source};
pub(crate) use shards::ImportCommand;

use crate::args::ServerArgs;
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, counted};
use shards::ShardsArgs;
use siltstone_core::Clock;
use siltstone_import::{
    ImportOptions, Input, RejectionCounts, SourceId, SourceSummary, add_rejection_counts,
};
use siltstone_proto::v1::{CountRequest, QuerySpec};
use source::Importer;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinError;
use tonic::Code;

/// How long an import waits for an unavailable server, at startup or later, before it fails.
pub(crate) const SERVER_WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a stopping import may take to send what it has already read.
const STOP_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Number of namespaces per visibility query. A query may name at most 1,000.
const NAMESPACES_PER_CHECK: usize = 500;

/// The combined result of all sources.
#[derive(Default)]
pub(crate) struct ImportOutcome {
    pub sent: WriteTotals,
    pub read: Vec<(String, SourceSummary)>,
    /// Rejections by earlier imports, for lines that were not read again.
    pub rejected_earlier: RejectionCounts,
    pub remarks: ImportWarnings,
    pub bundles: bundle::BundleTotals,
}

/// Warnings to report in addition to the counts.
#[derive(Default)]
pub(crate) struct ImportWarnings {
    /// The server does not store read positions.
    pub has_old_server: bool,
    /// Sources that an older version without read positions may have imported while they were shorter.
    pub perhaps_shorter: Vec<String>,
    /// Lines that are stored twice: truncated by an earlier import, and complete.
    pub lines_grown: u64,
    /// Number of read positions of other logs that the server evicted.
    pub positions_forgotten: u64,
    /// Directories and archives in which no log file was found.
    pub without_logs: Vec<String>,
}

pub(crate) async fn import(args: &ImportArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    if let Some(ImportCommand::Shards(shards)) = &args.what {
        let args = shards.as_import();
        return import_with(&args, shards.options(&args)?, Some(shards), clock, screen).await;
    }
    let is_shards = |file: &PathBuf| file == Path::new("shards") && !args.follow && !file.exists();
    if args.files.iter().any(is_shards) {
        return Err(Failure::usage(
            "no such file: shards; to import log shards, put the options after `siltstone import shards`",
        ));
    }
    import_with(args, args.options()?, None, clock, screen).await
}

/// Imports shard tables if `shards` is given, otherwise the files in the arguments.
async fn import_with(
    args: &ImportArgs,
    options: ImportOptions,
    shards: Option<&ShardsArgs>,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let started = Instant::now();
    let now_ns = clock.now_ns();
    let options = ImportOptions { now_ns: Some(now_ns), ..options };
    let files = distinct(&args.files);
    let run = format!("{now_ns:x}-{:x}", std::process::id());
    let stdin_id =
        args.source_id.as_ref().map_or_else(|| SourceId::Run(run.clone()), |id| SourceId::Given(id.clone()));
    let (mut outcome, stop, is_connected) =
        (ImportOutcome::default(), StopSignal::default(), Cell::new(false));
    let ended = {
        let work = async {
            let client = connect_with_retries(&args.server).await?;
            is_connected.set(true);
            let retry_policy =
                ImportRetryPolicy(if args.follow { Duration::MAX } else { SERVER_WAIT_TIMEOUT });
            let replaces_shards = shards.is_some_and(|shards| shards.replace);
            let way = SendOptions {
                client: client.clone(),
                in_flight: args.in_flight as usize,
                retry_policy,
                stop: stop.clone(),
                replaces_shards,
            };
            let importer = Importer::new(way, options, run, stdin_id, args.follow);
            if let Some(shards) = shards {
                shards::import_shards(&importer, shards, &mut outcome).await?;
            } else if args.follow {
                follow::follow(&importer, &files, &mut outcome).await?;
            } else {
                for file in &files {
                    if stop.is_set() {
                        stop.leave();
                        break;
                    }
                    match is_stdin(file) {
                        true => importer.import_stdin(&mut outcome).await?,
                        false if args.vectors.is_none() => {
                            bundle::import_path(&importer, file, &mut outcome).await?
                        }
                        false => {
                            importer
                                .import(
                                    &file.display().to_string(),
                                    |_| Input::File(file.clone()),
                                    &mut outcome,
                                )
                                .await?
                        }
                    }
                }
            }
            wait_until_visible(&client, &outcome.sent).await
        };
        tokio::pin!(work);
        tokio::select! {
            ended = &mut work => ended,
            () = interruption() => {
                stop.set();
                let stopped = tokio::select! {
                    ended = &mut work => ended.map(|()| true),
                    () = interruption() => Ok(false),
                    () = tokio::time::sleep(
                        if is_connected.get() { STOP_GRACE_PERIOD } else { Duration::ZERO }
                    ) => Ok(false),
                };
                match stopped {
                    Ok(true) if args.follow || !stop.has_left() => Ok(()),
                    Ok(_) => Err(interrupted(args)),
                    Err(failure) => Err(failure),
                }
            }
        }
    };
    let rejected_count = outcome.rejected_count();
    let is_all_rejected = rejected_count > 0 && outcome.sent.taken() == 0;
    let ended = ended.and_then(|()| outcome.check_bundles());
    report::report(args, screen, &outcome, ended.as_ref().err(), started.elapsed())?;
    ended?;
    if is_all_rejected {
        let what = counted(rejected_count, "entry was rejected", "entries were rejected");
        return Err(Failure::failed(format!(
            "nothing was imported: {what}\n  help: {}",
            report::advice(&outcome)
        )));
    }
    if args.strict && rejected_count > 0 {
        return Err(Failure::failed(format!(
            "--strict: {} rejected",
            counted(rejected_count, "entry was", "entries were")
        )));
    }
    Ok(())
}

/// Waits for Ctrl-C or SIGTERM.
async fn interruption() {
    match signal(SignalKind::terminate()) {
        Ok(mut terminated) => tokio::select! {
            _ = tokio::signal::ctrl_c() => {}
            _ = terminated.recv() => {}
        },
        Err(_) => _ = tokio::signal::ctrl_c().await,
    }
}

fn interrupted(args: &ImportArgs) -> Failure {
    let is_nameless_stream = args.source_id.is_none() && args.files.iter().any(|file| is_stdin(file));
    let help = if is_nameless_stream {
        "acknowledged entries are stored; without --source-id, importing the same standard input again \
         creates duplicates"
    } else {
        "acknowledged entries are stored; repeat the same import to resume without duplicates"
    };
    Failure::failed(format!("the import was interrupted\n  help: {help}"))
}

fn is_stdin(file: &Path) -> bool {
    file == Path::new("-")
}

/// Removes duplicate files, including those reached through different paths or links.
fn distinct(files: &[PathBuf]) -> Vec<PathBuf> {
    let mut known = BTreeSet::new();
    files
        .iter()
        .filter(|file| known.insert(std::fs::canonicalize(file).unwrap_or_else(|_| file.to_path_buf())))
        .cloned()
        .collect()
}

/// Connects, retrying for a limited time until a server is available.
pub(crate) async fn connect_with_retries(args: &ServerArgs) -> Result<Client, Failure> {
    let started = Instant::now();
    let mut is_reported = false;
    loop {
        match connect(args).await {
            Err(failure) if failure.exit_code == 1 && started.elapsed() < SERVER_WAIT_TIMEOUT => {
                if !is_reported {
                    eprintln!(
                        "waiting for a server at {} (up to {} s)",
                        args.server,
                        SERVER_WAIT_TIMEOUT.as_secs()
                    );
                    is_reported = true;
                }
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
            outcome => return outcome,
        }
    }
}

/// Verifies that a query at the latest commit token sees the imported entries.
async fn wait_until_visible(client: &Client, sent: &WriteTotals) -> Result<(), Failure> {
    let (Some(token), false) = (&sent.token, sent.namespaces.is_empty()) else {
        return Ok(());
    };
    let namespaces: Vec<_> = sent.namespaces.keys().cloned().collect();
    for group in namespaces.chunks(NAMESPACES_PER_CHECK) {
        let spec =
            QuerySpec { namespaces: group.to_vec(), min_commit: token.clone(), ..QuerySpec::default() };
        match client.search().count(CountRequest { spec: Some(spec) }).await {
            // A writer may lack read permission, and an ingest-only server does not run queries. The
            // acknowledgement is then sufficient.
            Err(status) if matches!(status.code(), Code::PermissionDenied | Code::Unimplemented) => {}
            Err(status) => {
                return Err(Failure::failed(format!(
                    "failed to verify that the import is visible: {}",
                    Failure::from_status(&status).message
                )));
            }
            Ok(_) => {}
        }
    }
    Ok(())
}

impl ImportOutcome {
    /// Merges the result of another source.
    fn join(&mut self, done: Result<(Self, Result<(), Failure>), JoinError>) -> Result<(), Failure> {
        let (Self { sent, read, rejected_earlier, remarks, .. }, ended) =
            done.map_err(|error| Failure::failed(format!("failed to import a source: {error}")))?;
        self.sent.add(sent);
        self.read.extend(read);
        add_rejection_counts(&mut self.rejected_earlier, &rejected_earlier);
        self.remarks.has_old_server |= remarks.has_old_server;
        self.remarks.perhaps_shorter.extend(remarks.perhaps_shorter);
        self.remarks.lines_grown += remarks.lines_grown;
        self.remarks.positions_forgotten += remarks.positions_forgotten;
        ended
    }

    /// Fails if a part of a directory or archive could not be read, or if there was nothing to read at all.
    fn check_bundles(&self) -> Result<(), Failure> {
        if self.bundles.unreadable > 0 {
            let what = counted(self.bundles.unreadable, "file or directory", "files or directories");
            return Err(Failure::failed(format!("failed to read {what} completely; see the errors above")));
        }
        match self.remarks.without_logs.first().filter(|_| self.read.is_empty()) {
            Some(name) => Err(Failure::failed(
                [format!("found no log files in {name}")]
                    .into_iter()
                    .chain(report::skipped(self))
                    .collect::<Vec<_>>()
                    .join("\n  "),
            )),
            None => Ok(()),
        }
    }

    /// Sums a counter over all sources.
    fn sum(&self, count: impl Fn(&SourceSummary) -> u64) -> u64 {
        self.read.iter().map(|(_, summary)| count(summary)).sum()
    }

    fn rejected_count(&self) -> u64 {
        self.reasons().into_values().fold(0, u64::saturating_add)
    }

    fn reasons(&self) -> RejectionCounts {
        let mut reasons: RejectionCounts =
            self.sent.rejected.iter().map(|(reason, (count, _))| (reason.clone(), *count)).collect();
        add_rejection_counts(&mut reasons, &self.rejected_earlier);
        for (_, summary) in &self.read {
            add_rejection_counts(&mut reasons, &summary.rejected.counts_by_name());
        }
        reasons
    }
}
