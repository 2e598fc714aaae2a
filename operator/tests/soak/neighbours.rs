//! A namespace over its rate limit or quota, and its neighbour on the same node and collector.

use super::Soak;
use super::namespaces::{applied_message, count, counts, resource, team};
use crate::failure::{Result, ensure};
use crate::images::SHELL;
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{Order, QuerySpec, SearchRequest};
use std::time::{Duration, Instant};

/// How long the noisy namespace exceeds each limit.
const SECONDS: u64 = 40;
const NOISY_LINES_PER_SECOND: u64 = 200;
const DELAY_MAX: Duration = Duration::from_secs(5);

/// A pod that logs a word and a number, in one burst per second.
fn pod(namespace: &str, word: &str, node: &str, lines_per_second: u64) -> Value {
    let script = format!(
        "for s in $(seq {SECONDS}); do for n in $(seq {lines_per_second}); do echo {word} $s $n; done; sleep 1; done; sleep 9999"
    );
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": word, "namespace": namespace},
        "spec": {"nodeName": node, "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "app", "image": SHELL, "command": ["sh", "-c", script]}]}})
}

/// Waits for all lines of the quiet pod. Returns the longest time from a line's timestamp until it was found.
async fn longest_delay(quiet: &Client, word: &str) -> Result<Duration> {
    let spec =
        QuerySpec { namespaces: vec!["quiet".to_owned()], query: word.to_owned(), ..QuerySpec::default() };
    let request = SearchRequest {
        spec: Some(spec),
        limit: 1_000,
        order: Order::Oldest.into(),
        ..SearchRequest::default()
    };
    let (begun, mut seen, mut longest_ns) = (Instant::now(), std::collections::BTreeSet::new(), 0);
    while (seen.len() as u64) < SECONDS {
        ensure!(begun.elapsed() < LONG, "only {} of the neighbour's {SECONDS} lines arrived", seen.len());
        for row in quiet.search().search(request.clone()).await?.into_inner().rows {
            if seen.insert(row.body) {
                longest_ns = longest_ns.max(SystemClock.now_ns() - row.timestamp_ns);
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(Duration::from_nanos(longest_ns.unsigned_abs()))
}

impl Soak<'_> {
    pub(super) async fn neighbours(&mut self) -> Result<()> {
        let (quickstart, nodes) = (self.quickstart, self.quickstart.nodes);
        let (noisy, quiet) =
            (team(nodes, &self.server, "noisy").await?, team(nodes, &self.server, "quiet").await?);
        let (node, noisy_lines) = (quickstart.store_node()?, SECONDS * NOISY_LINES_PER_SECOND);
        let set_limits = async |limits: Value| {
            nodes.apply(&json!([resource(
                "LogNamespace",
                "default",
                "noisy",
                &json!({"writeLimits": limits})
            )]))?;
            applied_message(nodes, "noisy", "True").await
        };
        for (word, limits, reason) in [
            ("rate", json!({"namespace": {"entriesPerSecond": 20}}), "rate limit"),
            ("quota", json!({"storageQuota": "1k"}), "storage quota"),
        ] {
            set_limits(limits).await?;
            nodes.apply(&json!([
                pod("noisy", word, &node, NOISY_LINES_PER_SECOND),
                pod("quiet", word, &node, 1)
            ]))?;
            let delay = longest_delay(&quiet, word).await?;
            let (stored, since) = (count(&noisy, "noisy", word).await, Instant::now());
            ensure!(
                stored.is_ok_and(|stored| stored < noisy_lines / 2),
                "the {reason} let {stored:?} lines pass"
            );
            until(&format!("the status reports the {reason}"), Duration::from_secs(60), async || {
                Ok(quickstart.status("message")?.contains(reason).then_some(()))
            })
            .await?;
            let reported = since.elapsed();
            set_limits(json!({})).await?;
            counts(&quiet, "quiet", word, Ok(SECONDS)).await?;
            if word == "rate" {
                counts(&noisy, "noisy", word, Ok(noisy_lines)).await?;
            }
            self.reporter.report(&format!(
                "at a {reason}, the neighbour's lines arrived within {delay:.1?}, and the status reported it {reported:.1?} after the last"
            ));
            ensure!(delay <= DELAY_MAX, "a {reason} delayed the neighbour by {delay:?}");
        }
        nodes.kubectl(&["delete", "namespace", "noisy", "quiet", "--wait=false"]).map(drop)
    }
}
