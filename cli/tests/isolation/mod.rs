//! Random queries through every API return no row, name or count from outside the caller's scope (NS-2).
//!
//! Each restricted caller sends every request to a server with all namespaces, and to a twin that has only
//! those that the caller may read. The responses must be equal, and must not contain the marker of a
//! forbidden namespace unless the request did.
//!
//! `SILTSTONE_ISOLATION_QUERIES` sets the number of queries, and `SILTSTONE_ISOLATION_SEED` varies them.

mod client;
mod data;
mod requests;
mod vectors;

use crate::support::WAIT_TIMEOUT;
use client::Client;
pub(crate) use client::percent_encoded;
use data::{ADMIN_TOKEN, NAMESPACES, READERS, start_server};
use requests::{ENDPOINTS, RequestGenerator};
use siltstone_testkit::Rng;
use std::collections::BTreeSet;
use std::time::Instant;
use tokio::task::JoinSet;

const QUERIES_DEFAULT: usize = 600;

/// The number of concurrent callers. They are divided among the restricted tokens.
const CALLERS: usize = 4;

/// Evidence that the test can fail.
#[derive(Default)]
struct Coverage {
    /// The endpoints that returned a result to a restricted caller.
    succeeded: BTreeSet<&'static str>,
    /// The APIs in whose responses to the administrator a forbidden marker was found.
    detected: BTreeSet<&'static str>,
}

async fn run_caller(
    reader: usize,
    seed: u64,
    queries: usize,
    mut shared: Client,
    mut twin: Client,
) -> Coverage {
    let (token, readable) = READERS[reader];
    let (mut generator, mut coverage) =
        (RequestGenerator { random: Rng::new(seed), readable }, Coverage::default());
    for endpoint in ENDPOINTS.iter().cycle().take(queries) {
        let request = generator.request(endpoint);
        let sent = format!("{request:?}");
        let forbidden =
            (0..NAMESPACES.len()).filter(|index| !readable.contains(index)).map(|index| NAMESPACES[index].1);
        let secrets: Vec<_> = forbidden.filter(|marker| !sent.contains(marker)).collect();
        let has_secret = |text: &str| secrets.iter().any(|marker| text.contains(marker));
        let send = async |client: &mut Client, token| {
            tokio::time::timeout(WAIT_TIMEOUT, client.send(token, &request)).await.expect(&sent)
        };

        // This fills the plan cache and all other caches with what a privileged caller sees.
        if generator.random.once_in(2) && has_secret(&send(&mut shared, ADMIN_TOKEN).await.raw) {
            coverage.detected.extend(endpoint.split(' ').next());
        }
        let found = send(&mut shared, token).await;
        assert!(!has_secret(&found.raw), "NS-2: {token} sent {sent}\nand received {}", found.raw);
        assert!(
            !found.stable.starts_with("http/1.1 500") && !found.stable.contains("Internal: "),
            "{sent}\nfailed with {}",
            found.raw
        );
        if found.is_success {
            coverage.succeeded.insert(endpoint);
        }
        // Semantic ranking depends on the progress of embedding, and a LogQL plan on caches.
        if !(found.is_success && (sent.contains("\"near\"") || *endpoint == "loki explain")) {
            assert_eq!(found.stable, send(&mut twin, token).await.stable, "NS-2: {token} sent {sent}");
        }
    }
    coverage
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_api_reveals_anything_outside_the_scope_of_the_caller() {
    let variable =
        |name, default: usize| std::env::var(name).map_or(default, |text| text.parse().expect(name));
    let (queries, seed) = (
        variable("SILTSTONE_ISOLATION_QUERIES", QUERIES_DEFAULT).max(QUERIES_DEFAULT),
        variable("SILTSTONE_ISOLATION_SEED", 0),
    );
    let directory = tempfile::tempdir().unwrap();
    let shared =
        start_server(&directory.path().join("shared"), &(0..NAMESPACES.len()).collect::<Vec<_>>()).await;
    let mut twins = Vec::new();
    for (token, readable) in READERS {
        twins.push(start_server(&directory.path().join(token), readable).await);
    }

    let (mut callers, begun) = (JoinSet::new(), Instant::now());
    for caller in 0..CALLERS {
        let reader = caller % READERS.len();
        let (shared, twin) = (Client::connect(&shared).await, Client::connect(&twins[reader]).await);
        callers.spawn(run_caller(
            reader,
            (seed * CALLERS + caller) as u64,
            queries.div_ceil(CALLERS),
            shared,
            twin,
        ));
    }
    let mut total = Coverage::default();
    for coverage in callers.join_all().await {
        total.succeeded.extend(coverage.succeeded);
        total.detected.extend(coverage.detected);
    }
    assert_eq!(total.succeeded, ENDPOINTS.iter().copied().collect(), "every endpoint returned a result");
    assert_eq!(
        total.detected,
        ["grpc", "json", "loki", "mcp"].into(),
        "markers are detected in the responses of every API"
    );
    println!("{queries} queries in {:.0?}", begun.elapsed());
}
