//! Repeatedly kills server processes while clients write over gRPC and readers count.
//!
//! A killed process's writes remain in the page cache. Power loss is covered by [`crate::crash::power`].

use crate::crash::grpc::Grpc;
use crate::crash::harness::{judged, runtime, wait_until_gone};
use crate::crash::ledger::{Ledger, LedgerConfig};
use crate::crash::observation::Violation;
use crate::crash::process::DevServer;
use crate::crash::summary::{Failure, Summary};
use crate::crash::target::{Target, TargetStats};
use crate::crash::traffic::{SharedLedger, glance, observe_all_namespaces, write_all_unknown, write_some};
use crate::process::Signal;
use parking_lot::Mutex;
use siltstone_testkit::Rng;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The size of a run.
#[derive(Clone, Debug)]
pub struct KillConfig {
    /// The `siltstone` binary.
    pub binary: PathBuf,
    /// The seed of the first campaign. It is incremented for each later one.
    pub seed: u64,
    /// The total number of process lifetimes.
    pub lives: u64,
    /// Lifetimes per data directory.
    pub lives_per_campaign: u64,
    /// The maximum time between a process becoming ready and being killed.
    pub delay_ms_max: u64,
}

/// How a process ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    /// Killed this long after it was started, whether or not it is ready.
    KillAtStart { micros: u64 },
    /// Killed this long after it became ready and was first read.
    Kill { micros: u64 },
    /// Sent SIGTERM while clients write.
    Stop { micros: u64 },
}

/// The pause between two reads.
const GLANCE_PAUSE: Duration = Duration::from_millis(15);

/// Runs campaigns until the configured number of lifetimes is reached. Returns the first failure.
pub fn run(config: &KillConfig) -> Result<Summary, Failure> {
    let broken = |error: std::io::Error| Failure {
        seed: config.seed,
        life: 0,
        ends: Vec::new(),
        violations: vec![Violation::new("AK-1", format!("failed to create a directory: {error}"))],
    };
    let runtime = runtime(config.seed)?;
    let mut summary = Summary::default();
    let mut seed = config.seed;
    while summary.lives() < config.lives {
        let dir = tempfile::tempdir().map_err(broken)?;
        let lives = config.lives_per_campaign.min(config.lives - summary.lives());
        let campaign = Campaign {
            config,
            seed,
            rng: Rng::new(seed),
            dir: dir.path().to_owned(),
            ledger: Arc::new(Mutex::new(Ledger::new(seed, LedgerConfig::default()))),
            ends: Vec::new(),
        };
        runtime.block_on(campaign.run(lives, &mut summary))?;
        seed += 1;
        summary.report_progress(seed);
    }
    Ok(summary)
}

struct Campaign<'a> {
    config: &'a KillConfig,
    seed: u64,
    rng: Rng,
    dir: PathBuf,
    ledger: SharedLedger,
    /// How each lifetime ended.
    ends: Vec<String>,
}

impl Campaign<'_> {
    async fn run(mut self, lives: u64, summary: &mut Summary) -> Result<(), Failure> {
        for life in 0..lives {
            let end = self.draw();
            let outcome = self.live(end, summary).await;
            self.ends.push(format!("{end:?}"));
            self.judge(outcome, life)?;
            summary.ended(match end {
                End::KillAtStart { .. } => "kills during startup",
                End::Kill { .. } => "kills",
                End::Stop { .. } => "stops",
            });
        }
        let outcome = self.live_to_the_end(summary).await;
        self.judge(outcome, lives)?;
        summary.add(&self.ledger.lock().totals());
        Ok(())
    }

    fn draw(&mut self) -> End {
        let delay_micros = 1_000 * self.config.delay_ms_max;
        // Favour short lifetimes: seals and merges follow writes within milliseconds.
        let micros = self.rng.below(self.rng.clone().below(delay_micros) + 1);
        match self.rng.below(10) {
            0 | 1 => End::KillAtStart { micros: self.rng.below(250_000) },
            2 => End::Stop { micros },
            _ => End::Kill { micros },
        }
    }

    fn judge(&self, outcome: Result<(), String>, life: u64) -> Result<(), Failure> {
        let violations = judged(&self.ledger, outcome.map_err(|failure| Violation::new("AK-1", failure)));
        if violations.is_empty() {
            Ok(())
        } else {
            Err(Failure { seed: self.seed, life, ends: self.ends.clone(), violations })
        }
    }

    async fn live(&mut self, end: End, summary: &mut Summary) -> Result<(), String> {
        let mut process = DevServer::start(&self.config.binary, &self.dir)?;
        if let End::KillAtStart { micros } = end {
            tokio::time::sleep(Duration::from_micros(micros)).await;
            return finish(process, true);
        }
        let (back, addr) = ready(process).await?;
        process = back;
        let server = Arc::new(connect(&process, &addr).await?);
        let observed = observe_all_namespaces(server.as_ref(), &self.ledger).await;
        observed.map_err(|failure| format!("{failure}\n{}", process.log()))?;
        summary.observations += 3;
        let (End::Kill { micros } | End::Stop { micros } | End::KillAtStart { micros }) = end;
        let outcome = self.busy(&server, Duration::from_micros(micros), summary).await;
        if let Err(failure) = outcome {
            return Err(format!("failed with no faults injected: {failure}\n{}", process.log()));
        }
        if matches!(end, End::Stop { .. }) {
            // Clients are still writing, so their connections close during shutdown.
            let clients = 1 + self.rng.below(4);
            let (server, ledger) = (server.clone(), self.ledger.clone());
            let writing = tokio::spawn(async move {
                write_some(&server, &ledger, usize::try_from(clients).unwrap_or(1), 50).await
            });
            process = blocking(move || process.stop().map(|()| process)).await??;
            writing.abort();
            let _ = writing.await;
        }
        finish(process, false)?;
        // Only after every client task, and with it its reference to the connection, is gone.
        let handle = Arc::downgrade(&server);
        drop(server);
        let gone = wait_until_gone(|| handle.strong_count()).await;
        self.ledger.lock().server_gone();
        gone.map_err(|violation| violation.to_string())
    }

    /// Runs writers and readers for `time`. Nothing may fail during that time.
    async fn busy(
        &mut self,
        server: &Arc<Grpc>,
        time: Duration,
        summary: &mut Summary,
    ) -> Result<(), String> {
        let clients = 1 + usize::try_from(self.rng.below(12)).expect("below 12");
        let mut rng = Rng::new(self.rng.next());
        let ledger = self.ledger.clone();
        let reads = async {
            let mut before = TargetStats::default();
            loop {
                tokio::time::sleep(GLANCE_PAUSE).await;
                let namespace = *rng.choose(ledger.lock().namespaces());
                if let Err(failure) = glance(server.as_ref(), &ledger, namespace).await {
                    return failure;
                }
                summary.observations += 1;
                match server.figures().await {
                    Ok(after) => {
                        summary.moved(&before, &after);
                        before = after;
                    }
                    Err(failure) => return failure,
                }
            }
        };
        tokio::select! {
            failures = write_some(server, &self.ledger, clients,
                u64::MAX) => failures.into_iter().next().map_or(Ok(()), Err),
            failure = reads => Err(failure),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    /// The final check: everything is acknowledged, sealed and merged, and a restarted process finds the same
    /// data.
    async fn live_to_the_end(&self, summary: &mut Summary) -> Result<(), String> {
        for life in 0..2 {
            let (mut process, addr) = ready(DevServer::start(&self.config.binary, &self.dir)?).await?;
            let server = Arc::new(connect(&process, &addr).await?);
            if let Some(failure) = write_all_unknown(&server, &self.ledger).await.into_iter().next() {
                return Err(format!("the final requests failed: {failure}\n{}", process.log()));
            }
            observe_all_namespaces(server.as_ref(), &self.ledger).await?;
            server.settle().await?;
            observe_all_namespaces(server.as_ref(), &self.ledger).await?;
            summary.observations += 6;
            let problems = server.figures().await?.problems;
            if !problems.is_empty() {
                return Err(format!("background errors with no faults injected: {problems:?}"));
            }
            if life == 0 {
                finish(process, false)?;
            } else {
                process = blocking(move || process.stop().map(|()| process)).await??;
                finish(process, false)?;
            }
        }
        if self.ledger.lock().is_settled() {
            Ok(())
        } else {
            Err("not all requests are acknowledged".to_owned())
        }
    }
}

/// Kills the process if it is still running. Fails if it had already exited with an error, or panicked.
fn finish(mut server: DevServer, may_have_ended: bool) -> Result<(), String> {
    let ended = server.process.status().filter(|status| !status.success());
    server.process.signal(Signal::KILL);
    server.process.wait();
    let log = server.log();
    match ended {
        Some(status) => Err(format!(
            "the server exited with {status}{}:\n{log}",
            if may_have_ended { " during startup" } else { "" }
        )),
        None if log.contains("panicked") => Err(format!("the server panicked:\n{log}")),
        None => Ok(()),
    }
}

async fn ready(mut server: DevServer) -> Result<(DevServer, String), String> {
    blocking(move || {
        if !server.process.wait_ready() {
            return Err(format!("the server did not become ready:\n{}", server.log()));
        }
        let addr = server.process.address("grpc=").to_owned();
        Ok((server, addr))
    })
    .await?
}

async fn connect(process: &DevServer, addr: &str) -> Result<Grpc, String> {
    Grpc::connect(addr).await.map_err(|failure| format!("{failure}\n{}", process.log()))
}

async fn blocking<T, F>(work: F) -> Result<T, String>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())
}
