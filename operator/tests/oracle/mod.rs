//! Writers, readers, and an oracle that knows every acknowledged entry. It continuously checks AK-1, AK-2, CT-1, NS-1 and NS-2, and checks every
//! entry again at the end.
//!
//! Each namespace has two writers. One retries unacknowledged requests with the same key, so all of its entries must be present exactly once. The
//! other never retries, so its acknowledged entries must be present exactly once and the rest at most once. One reader counts whatever is
//! visible, as a dashboard does. The other requests everything acknowledged and compares it row by row.

mod checks;
mod stream;
mod timeline;

use crate::connection::{Connection, Server};
use crate::failure::{Result, ensure};
use crate::nodes::Nodes;
use crate::users::{READ, WRITE, somebody};
use crate::wait::{LONG, until};
use checks::{Violation, WINDOW_MAX};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use siltstone_testkit::{Line, own_lines, words};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use stream::Stream;
use timeline::{Calls, Timeline};
use tokio::task::JoinSet;

/// The pause between two calls of a writer or reader.
const PAUSE: Duration = Duration::from_millis(50);

/// The number of entries per check while writers are running.
const WINDOW: usize = 300;

/// The workload.
pub(crate) struct Load {
    /// At least two.
    pub(crate) namespaces: usize,
    pub(crate) request_entries: usize,
    /// Each writer gets a share of them.
    pub(crate) lines: Vec<Line>,
    /// The seed for the readers' choices.
    pub(crate) seed: u64,
}

impl Load {
    /// A load that is just enough to detect a pause or a loss.
    pub(crate) fn light() -> Self {
        Self { namespaces: 2, request_entries: 5, lines: own_lines(5_000), seed: 1 }
    }
}

/// The client-visible impact since some point in time.
pub(crate) struct ClientImpact {
    /// The longest time without an acknowledgement for a keyed writer.
    pub(crate) writes: Duration,
    /// The longest time without a successful count.
    pub(crate) reads: Duration,
    /// Why keyed writes failed.
    pub(crate) write_failures: Vec<String>,
    /// Repeated identical counts, whose data is cached.
    pub(crate) counts: Calls,
    /// Reads of the newest entries and of random ones.
    pub(crate) checks: Calls,
}

impl fmt::Display for ClientImpact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failed = self.counts.failures.len() + self.checks.failures.len();
        let all = failed + self.counts.succeeded + self.checks.succeeded;
        write!(
            f,
            "writes stopped for {:.1} s, reads for {:.1} s, {failed} of {all} reads failed",
            self.writes.as_secs_f64(),
            self.reads.as_secs_f64()
        )
    }
}

#[derive(Default)]
struct Shared {
    streams: Vec<Stream>,
    is_held: AtomicBool,
    counts: Timeline,
    checks: Timeline,
    violations: Mutex<Vec<String>>,
}

impl Shared {
    async fn pause(&self) {
        tokio::time::sleep(PAUSE).await;
        while self.is_held.load(Ordering::Relaxed) {
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn keyed_writes(&self) -> impl Iterator<Item = &Timeline> {
        self.streams.iter().filter(|stream| stream.is_keyed).map(|stream| &stream.writes)
    }

    fn note(&self, stream: &Stream, violation: Violation) {
        self.violations.lock().extend(violation.map(|violation| format!("{}, {} writer: {violation}", stream.namespace, stream.writer())));
    }

    async fn write(self: Arc<Self>, stream: usize, entries: usize) {
        loop {
            self.pause().await;
            self.streams[stream].write(entries).await;
        }
    }

    async fn count(self: Arc<Self>) {
        for stream in self.streams.iter().cycle() {
            self.pause().await;
            self.counts.record(&checks::total(stream, false).await.map(|violation| self.note(stream, violation)));
        }
    }

    async fn check(self: Arc<Self>, mut random: StdRng) {
        // Streams come in pairs, so the one after the next belongs to another namespace.
        for (stream, foreign) in self.streams.iter().cycle().zip(self.streams.iter().cycle().skip(2)) {
            self.pause().await;
            let ended = stream.ledger.lock().ended;
            let outcome = match random.random_range(0..10) {
                _ if ended == 0 => continue,
                0 => checks::scope(stream, &foreign.namespace).await,
                1..4 => checks::total(stream, true).await,
                _ => {
                    let end = if random.random_bool(0.5) { ended } else { random.random_range(1..=ended) };
                    let words = words(stream.body(end - 1));
                    let word = words.choose(&mut random).filter(|word| word.len() < 20 && word.bytes().all(|byte| byte.is_ascii_alphabetic()));
                    checks::window(stream, end.saturating_sub(WINDOW)..end, word).await
                }
            };
            self.checks.record(&outcome.map(|violation| self.note(stream, violation)));
        }
    }
}

/// The running writers and readers.
pub(crate) struct Oracle {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

impl Oracle {
    /// Starts writing and reading, and waits until both succeed.
    pub(crate) async fn start(nodes: &Nodes, server: &Arc<Server>, load: Load) -> Result<Self> {
        let client = nodes.client().await?;
        let mut streams = Vec::new();
        let writers = 2 * load.namespaces;
        for number in 1..=load.namespaces {
            let namespace = format!("oracle-{number}");
            let connection = Arc::new(Connection::new(server, somebody(nodes, &client, "oracle", &namespace, &[READ, WRITE]).await?));
            for is_keyed in [true, false] {
                let lines = load.lines.iter().skip(streams.len()).step_by(writers).cloned().collect();
                let (namespace, connection) = (namespace.clone(), connection.clone());
                streams.push(Stream { namespace, is_keyed, connection, lines, ledger: Mutex::default(), writes: Timeline::default() });
            }
        }
        let shared = Arc::new(Shared { streams, ..Shared::default() });
        let mut tasks: JoinSet<()> = (0..writers).map(|stream| shared.clone().write(stream, load.request_entries)).collect();
        tasks.spawn(shared.clone().count());
        tasks.spawn(shared.clone().check(StdRng::seed_from_u64(load.seed)));
        let oracle = Self { shared, tasks };
        oracle.works().await?;
        Ok(oracle)
    }

    /// Returns the client-visible impact since `since`.
    pub(crate) fn stopped(&self, since: Instant) -> ClientImpact {
        let shared = &self.shared;
        ClientImpact {
            writes: shared.keyed_writes().map(|writes| writes.longest_gap(since)).max().unwrap_or_default(),
            reads: shared.counts.longest_gap(since),
            write_failures: shared.keyed_writes().flat_map(|writes| writes.since(since).failures).collect(),
            counts: shared.counts.since(since),
            checks: shared.checks.since(since),
        }
    }

    /// Pauses or resumes writing and reading.
    pub(crate) fn hold(&self, is_held: bool) {
        self.shared.is_held.store(is_held, Ordering::Relaxed);
    }

    /// Waits until every writer and reader has completed a call that began after now. Fails on a wrong result, or if calls keep failing.
    pub(crate) async fn works(&self) -> Result<()> {
        let (shared, since) = (&self.shared, Instant::now());
        until("writes and reads succeed", LONG, async || {
            for timeline in shared.streams.iter().map(|stream| &stream.writes).chain([&shared.counts, &shared.checks]) {
                let calls = timeline.since(since);
                // The first call may already have been in flight.
                ensure!(calls.succeeded >= 2, "calls fail: {}", calls.failures.last().map_or("they have no answer", String::as_str));
            }
            Ok(Some(()))
        })
        .await?;
        self.all_answers_were_right()
    }

    fn all_answers_were_right(&self) -> Result<()> {
        let violations = self.shared.violations.lock();
        ensure!(violations.is_empty(), "{} answers were wrong, first:\n{}", violations.len(), violations[..violations.len().min(5)].join("\n"));
        Ok(())
    }

    /// Stops the writers and compares their ledgers with the stored entries. The error names any lost or duplicated entry.
    pub(crate) async fn judge(mut self) -> Result<String> {
        self.works().await?;
        self.tasks.shutdown().await;
        let (mut acknowledged, mut unknown) = (0, 0);
        for stream in &self.shared.streams {
            let ledger = stream.ledger.lock().clone();
            for first in (0..ledger.ended).step_by(WINDOW_MAX) {
                let read = async || checks::window(stream, first..ledger.ended.min(first + WINDOW_MAX), None).await.map(Some);
                self.shared.note(stream, until("all entries are read", LONG, read).await?);
            }
            acknowledged += ledger.ended - ledger.unknown.len();
            unknown += ledger.unknown.len();
        }
        self.all_answers_were_right()?;
        Ok(format!("{acknowledged} acknowledged entries are there once each; {unknown} without a key were given up"))
    }
}
