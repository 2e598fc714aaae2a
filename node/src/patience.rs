//! Starting while others are away: what only they can mend is waited for, and told to whoever asks.
//!
//! What is deliberately not here: how long a running process tries (`siltstone_indexer::Patience`).

use siltstone_metadata_client::remote::{FollowError, RemoteMetadata};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two tries, and how soon a new reason is told.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How long a start waits, and who hears why.
pub(crate) struct Waiting {
    begun: Instant,
    /// For ever where it is `None`.
    until: Option<Instant>,
    on_wait: Arc<dyn Fn(String) + Send + Sync>,
    told: Option<String>,
}

impl Waiting {
    pub(crate) fn new(limit: Duration, on_wait: Arc<dyn Fn(String) + Send + Sync>) -> Self {
        let begun = Instant::now();
        Self { begun, until: begun.checked_add(limit), on_wait, told: None }
    }

    fn is_over(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() >= until)
    }

    fn tell(&mut self, reason: String) {
        if self.told.as_ref() != Some(&reason) {
            tracing::warn!(reason, "the start waits");
            self.told = Some(reason.clone());
        }
        (self.on_wait)(reason);
    }

    /// Waits until there is a group to follow.
    ///
    /// # Errors
    /// [`FollowError`]: the last one when time is up, or one that waiting does not mend.
    pub(crate) async fn for_group(&mut self, remote: &RemoteMetadata) -> Result<(), FollowError> {
        loop {
            let left = self.until.map_or(LOOK_EVERY, |until| until.saturating_duration_since(Instant::now()).min(LOOK_EVERY));
            match remote.wait_ready(left).await {
                Err(FollowError::NotReady { members, .. }) => {
                    let waited_ms = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
                    let error = FollowError::NotReady { waited_ms, members };
                    if self.is_over() {
                        return Err(error);
                    }
                    self.tell(waits_for(&error));
                }
                outcome => return outcome,
            }
        }
    }

    /// Tries something until it succeeds or fails for good.
    ///
    /// # Errors
    /// Its last error when time is up, or one that trying again does not mend.
    pub(crate) async fn tried<T, E, F, Fut>(&mut self, is_passing: fn(&E) -> bool, mut attempt: F) -> Result<T, E>
    where
        E: std::fmt::Display,
        F: FnMut() -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        loop {
            match attempt().await {
                Err(error) if is_passing(&error) && !self.is_over() => {
                    self.tell(error.to_string());
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                outcome => return outcome,
            }
        }
    }
}

/// The members and what they say, on one line and without the time that passes.
fn waits_for(error: &FollowError) -> String {
    match error {
        FollowError::NotReady { members, .. } => {
            let members: Vec<_> = members.iter().map(|(address, reason)| format!("{address}: {reason}")).collect();
            format!("it waits for the metadata group ({})", members.join("; "))
        }
        error => error.to_string(),
    }
}
