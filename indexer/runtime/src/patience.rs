//! How long roles wait and try when the metadata group or the object store does not answer as it should.

use siltstone_metadata_client::ClientError;
use std::time::Duration;
use tokio::time::Instant;

/// How long roles wait and try.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Patience {
    /// A command whose outcome is unknown is repeated, the very same, for this long; then its epoch is fenced.
    pub unknown_outcome_ms_max: u64,
    /// The pause between two tries of a command.
    pub retry_ms: u64,
    /// The pause of a background job after a round that failed.
    pub failure_ms: u64,
}

impl Default for Patience {
    fn default() -> Self {
        Self { unknown_outcome_ms_max: 20_000, retry_ms: 100, failure_ms: 1_000 }
    }
}

impl Patience {
    pub const fn unknown_outcome_max(&self) -> Duration {
        Duration::from_millis(self.unknown_outcome_ms_max)
    }

    /// Whether a command that was first tried at `started` is repeated after this error: its outcome is unknown, or the group is away
    /// and may come back.
    pub fn tries_again(&self, error: &ClientError, started: Instant) -> bool {
        error.kind().is_retryable() && !error.is_final() && started.elapsed() < self.unknown_outcome_max()
    }

    /// Gives a command to the group, and again while that is away: for commands that do no harm twice.
    pub async fn repeat<T, F, R>(&self, command: F) -> Result<T, ClientError>
    where
        F: Fn() -> R,
        R: Future<Output = Result<T, ClientError>>,
    {
        let started = Instant::now();
        loop {
            match command().await {
                Err(error) if self.tries_again(&error, started) => tokio::time::sleep(self.retry()).await,
                outcome => return outcome,
            }
        }
    }

    /// How long a group that does not answer is waited for before new work is refused: an election takes some seconds.
    pub const fn waited_out(&self) -> Duration {
        Duration::from_millis(self.unknown_outcome_ms_max / 6)
    }

    pub const fn retry(&self) -> Duration {
        Duration::from_millis(self.retry_ms)
    }

    pub const fn failure(&self) -> Duration {
        Duration::from_millis(self.failure_ms)
    }
}
