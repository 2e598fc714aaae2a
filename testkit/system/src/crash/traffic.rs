//! Concurrent writers and readers.

use crate::crash::ledger::Ledger;
use crate::crash::observation::{ObservationRequest, Violation};
use crate::crash::target::Target;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// The ledger, shared by writers and readers.
pub(crate) type SharedLedger = Arc<Mutex<Ledger>>;

/// The pause of a client whose request failed.
const RETRY_PAUSE: Duration = Duration::from_millis(3);

/// Sends up to `requests` requests from concurrent clients, stopping early if the ledger allows no more.
/// Returns the errors.
pub(crate) async fn write_some<T>(
    target: &Arc<T>,
    ledger: &SharedLedger,
    clients: usize,
    requests: u64,
) -> Vec<String>
where
    T: Target,
{
    let left = Arc::new(AtomicU64::new(requests));
    let mut running = JoinSet::new();
    for _ in 0..clients {
        let (target, ledger, left) = (target.clone(), ledger.clone(), left.clone());
        running.spawn(async move {
            let mut failures = Vec::new();
            while left.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok() {
                let request = ledger.lock().next_request();
                let Some(request) = request else { break };
                failures.extend(send(target.as_ref(), &ledger, &request).await);
            }
            failures
        });
    }
    running.join_all().await.into_iter().flatten().collect()
}

/// Resends unacknowledged batches until all are acknowledged. Returns the errors along the way.
pub(crate) async fn write_all_unknown<T>(target: &Arc<T>, ledger: &SharedLedger) -> Vec<String>
where
    T: Target,
{
    let mut failures = Vec::new();
    loop {
        let mut running = JoinSet::new();
        while running.len() < 16 {
            let Some(request) = ledger.lock().next_retry() else { break };
            let (target, ledger) = (target.clone(), ledger.clone());
            running.spawn(async move { send(target.as_ref(), &ledger, &request).await });
        }
        if running.is_empty() {
            return failures;
        }
        failures.extend(running.join_all().await.into_iter().flatten());
    }
}

async fn send<T>(target: &T, ledger: &SharedLedger, request: &crate::crash::ledger::Request) -> Option<String>
where
    T: Target,
{
    let outcome = match request.timeout {
        None => target.write(request).await,
        Some(timeout) => match tokio::time::timeout(timeout, target.write(request)).await {
            Ok(outcome) => outcome,
            Err(_) => {
                ledger.lock().record_no_response(request.batch);
                return None;
            }
        },
    };
    match outcome {
        Ok(ack) => {
            ledger.lock().acknowledged(request.batch, &ack);
            None
        }
        Err(failure) => {
            ledger.lock().record_no_response(request.batch);
            tokio::time::sleep(RETRY_PAUSE).await;
            Some(failure)
        }
    }
}

/// Checks a namespace once. Safe during concurrent writes.
pub(crate) async fn glance<T>(target: &T, ledger: &SharedLedger, namespace: &str) -> Result<(), String>
where
    T: Target,
{
    if target.is_one_view() {
        return observe(target, ledger, namespace).await;
    }
    let (begin, acknowledged) = {
        let ledger = ledger.lock();
        (ledger.begin_observation(), ledger.bounds(namespace).0 as u64)
    };
    let count = target.count(namespace, begin.min_commit).await?;
    let sent = ledger.lock().bounds(namespace).1 as u64;
    if count < acknowledged || count > sent {
        let what = format!(
            "namespace {namespace}: COUNT returned {count}, but {acknowledged} entries were acknowledged \
             and {sent} sent"
        );
        ledger.lock().report(Violation::new("CT-1", what));
    }
    Ok(())
}

/// Checks a namespace once, with all kinds of queries.
pub(crate) async fn observe<T>(target: &T, ledger: &SharedLedger, namespace: &str) -> Result<(), String>
where
    T: Target,
{
    let (begin, questions) = {
        let mut ledger = ledger.lock();
        (ledger.begin_observation(), ledger.questions())
    };
    let observation = target
        .observe(ObservationRequest {
            namespace: namespace.to_owned(),
            questions,
            min_commit: begin.min_commit,
        })
        .await?;
    ledger.lock().check(begin, &observation);
    Ok(())
}

/// Checks every namespace.
pub(crate) async fn observe_all_namespaces<T>(target: &T, ledger: &SharedLedger) -> Result<(), String>
where
    T: Target,
{
    let namespaces = ledger.lock().namespaces();
    for namespace in namespaces {
        observe(target, ledger, namespace).await?;
    }
    Ok(())
}
