//! Polling for a condition, with generous timeouts and an error that includes the last failure.

use crate::failure::{Context, Failure, Result};
use std::time::{Duration, Instant};

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(200);

/// Long enough for a loaded machine, and short enough that a hang fails the tests in reasonable time.
pub(crate) const LONG: Duration = Duration::from_secs(180);

/// Polls until there is a value. Errors are retried, because the API server or a pod may be briefly
/// unavailable. A timeout reports the last error.
pub(crate) async fn until<T>(
    what: &str,
    limit: Duration,
    mut poll: impl AsyncFnMut() -> Result<Option<T>>,
) -> Result<T> {
    let begin = Instant::now();
    loop {
        let seen = tokio::time::timeout(Duration::from_secs(20), poll())
            .await
            .unwrap_or_else(|_| Err(Failure::new("the check took longer than 20 s")));
        if let Ok(Some(value)) = seen {
            return Ok(value);
        }
        if begin.elapsed() > limit {
            let last = seen.err().unwrap_or_else(|| Failure::new("the condition was false"));
            return Err(last).context(format!("timed out after {} s waiting until {what}", limit.as_secs()));
        }
        tokio::time::sleep(PAUSE).await;
    }
}
