//! Optional deadlines.

use tokio::time::Instant;

/// Sleeps until the deadline, or forever if there is none.
pub(super) async fn passed(until: Option<Instant>) {
    match until {
        Some(until) => tokio::time::sleep_until(until).await,
        None => std::future::pending().await,
    }
}
