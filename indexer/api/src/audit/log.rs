//! Selects the events to log, and queues their lines for a writer thread. Calls never wait for the disk or a
//! pipe: lines that do not fit into the queue are dropped and counted.

use super::action::is_delete;
use super::event::AuditEvent;
use super::sink::AuditSink;
use axum::http::Method;
use parking_lot::Mutex;
use siltstone_runtime::log_throttle::LogThrottle;
use std::io;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::sync::oneshot;
use tonic::Code;

/// Room for about 20,000 typical lines.
pub(super) const QUEUE_BYTES_MAX: usize = 8 << 20;

/// Anyone can send calls without a valid token. Without a limit, they could rotate all other lines out of the
/// log.
pub(super) const UNAUTHENTICATED_PER_S_MAX: u32 = 20;

/// How long a shutdown waits for the queue.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The permitted calls that are logged. Each level includes the previous one. Denied calls are logged
/// from [`Self::Changes`] on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum AuditLevel {
    /// Only deletes and changes of retention, permitted or not. It applies if no audit log is configured.
    Deletes,
    /// Also changes of settings, and sign-ins.
    Changes,
    /// Also searches, exports, tails and all other reads.
    #[default]
    Reads,
    /// Also writes of entries.
    All,
}

impl FromStr for AuditLevel {
    type Err = AuditError;

    fn from_str(text: &str) -> Result<Self, AuditError> {
        match text {
            "changes" => Ok(Self::Changes),
            "reads" => Ok(Self::Reads),
            "all" => Ok(Self::All),
            _ => Err(AuditError::Level),
        }
    }
}

/// The settings of an audit log.
#[derive(Clone, Debug)]
pub struct AuditConfig {
    /// The file to append to, or `None` for standard output.
    pub file: Option<PathBuf>,
    /// The size at which the file is rotated. One previous file is kept.
    pub file_bytes_max: u64,
    /// The permitted calls that are logged.
    pub level: AuditLevel,
    /// Whether lines include the text of queries.
    pub has_queries: bool,
}

impl AuditConfig {
    /// The settings of a server without an audit log. A delete cannot be undone, so it is always recorded.
    pub const DELETES_ONLY: Self =
        Self { file: None, file_bytes_max: 0, level: AuditLevel::Deletes, has_queries: false };
}

/// A failure to set up the audit log.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The level is unknown.
    #[error("expected changes, reads or all")]
    Level,
    /// The file could not be opened.
    #[error("failed to open the audit log {path:?}: {source}; choose another file with --audit-log")]
    Open {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The writer thread could not be started.
    #[error("failed to start the audit log: {0}")]
    Thread(io::Error),
}

/// The number of lines, by what became of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AuditCounts {
    /// Written to the file or to standard output.
    pub written: u64,
    /// Dropped because the queue was full or the write failed.
    pub lost: u64,
    /// Dropped by the rate limit for unauthenticated calls.
    pub throttled: u64,
}

#[derive(Default)]
struct QueueState {
    counts: AuditCounts,
    bytes: usize,
    /// The dropped lines that no later line has reported yet.
    unreported: u64,
    /// The current second, and the number of its unauthenticated calls.
    unauthenticated: (i64, u32),
}

impl QueueState {
    fn lose(&mut self, reported: u64) {
        self.counts.lost += 1;
        self.unreported += reported + 1;
    }

    fn is_throttled(&mut self, second: i64) -> bool {
        let (current, count) = &mut self.unauthenticated;
        // Calls end out of order, so one that started slightly earlier must not reset the count. A larger
        // step back is a clock change.
        if !(0..60).contains(&(*current - second)) {
            (*current, *count) = (second, 0);
        }
        *count = count.saturating_add(1);
        *count > UNAUTHENTICATED_PER_S_MAX
    }
}

enum Message {
    /// A line, and the number of dropped lines that it reports.
    Line(String, u64),
    Flush(oneshot::Sender<()>),
}

/// An open audit log. Clones share it, and its thread ends with the last one.
#[derive(Clone)]
pub struct AuditLog {
    level: AuditLevel,
    has_queries: bool,
    queue: mpsc::Sender<Message>,
    state: Arc<Mutex<QueueState>>,
}

impl AuditLog {
    /// Opens the destination and starts the writer thread.
    pub fn open(config: &AuditConfig) -> Result<Self, AuditError> {
        let mut sink = match &config.file {
            Some(path) => AuditSink::file(path, config.file_bytes_max)
                .map_err(|source| AuditError::Open { path: path.clone(), source })?,
            None => AuditSink::Stdout,
        };
        Self::with_writer(config, move |line| sink.write(line))
    }

    pub(super) fn with_writer(
        config: &AuditConfig,
        mut write: impl FnMut(&str) -> io::Result<()> + Send + 'static,
    ) -> Result<Self, AuditError> {
        let ((queue, messages), state) = (mpsc::channel(), Arc::new(Mutex::new(QueueState::default())));
        let log = Self { level: config.level, has_queries: config.has_queries, queue, state: state.clone() };
        let run = move || {
            for message in messages {
                match message {
                    Message::Line(line, reported) => {
                        let result = write(&line);
                        let mut state = state.lock();
                        state.bytes -= line.len();
                        match result {
                            Ok(()) => state.counts.written += 1,
                            Err(error) => {
                                state.lose(reported);
                                drop(state);
                                log_failure(&error.to_string());
                            }
                        }
                    }
                    // The receiver is gone after a timeout.
                    Message::Flush(done) => done.send(()).unwrap_or_default(),
                }
            }
        };
        std::thread::Builder::new().name("audit".to_owned()).spawn(run).map_err(AuditError::Thread)?;
        Ok(log)
    }

    /// Returns the number of lines so far.
    #[must_use]
    pub fn counts(&self) -> AuditCounts {
        self.state.lock().counts
    }

    /// Waits briefly until the queued lines are written.
    pub async fn flush(&self) {
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.drained()).await;
    }

    pub(super) async fn drained(&self) {
        let (done, flushed) = oneshot::channel();
        if self.queue.send(Message::Flush(done)).is_ok() {
            let _ = flushed.await;
        }
    }

    /// Whether a call can be skipped before its outcome is known.
    pub(super) fn ignores(&self, method: &Method, path: &str) -> bool {
        self.level == AuditLevel::Deletes && !is_delete(method, path)
    }

    pub(super) fn record(&self, event: &AuditEvent, code: Code) {
        let Some(caller) = &event.caller else { return };
        if caller.is_ok() && event.action.level > self.level && !event.is_denied(code) {
            return;
        }
        let mut state = self.state.lock();
        if caller.is_err() && state.is_throttled(event.time_ms / 1_000) {
            state.counts.throttled += 1;
            state.unreported += 1;
            return;
        }
        let reported = std::mem::take(&mut state.unreported);
        drop(state);
        let line = event.line(code, self.has_queries, reported);
        let (mut state, bytes) = (self.state.lock(), line.len());
        if state.bytes + bytes <= QUEUE_BYTES_MAX && self.queue.send(Message::Line(line, reported)).is_ok() {
            state.bytes += bytes;
        } else {
            // This is not logged, because standard error is likely to be blocked too.
            state.lose(reported);
        }
    }
}

fn log_failure(error: &str) {
    static FAILED: LogThrottle = LogThrottle::new();
    if let Some(times) = FAILED.should_log(error) {
        tracing::error!(error, times, "failed to write the audit log");
    }
}
