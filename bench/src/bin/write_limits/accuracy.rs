//! The accepted rate when senders offer twice the limit.

use crate::Bench;
use crate::sender::{self, BODY_BYTES};
use anyhow::Result;
use std::time::Duration;
use tonic::Code;

/// Time for the held requests and the shards to reach their steady state.
const WARM_UP: Duration = Duration::from_secs(4);
const WINDOW: Duration = Duration::from_secs(10);

pub(crate) async fn measure(bench: &Bench<'_>) -> Result<()> {
    let own_levels = ["index", "namespace", "namespace-bytes", "shard"];
    let own: Vec<_> = own_levels.into_iter().flat_map(|level| [(level, "retry"), (level, "reject")]).collect();
    // A node limit cannot share a run, so each cluster measures it once with each policy.
    let node_policies = if bench.cluster.indexers.len() == 1 { ["retry", "reject"] } else { ["reject", "retry"] };
    for (is_combined, node_policy) in [false, true].into_iter().zip(node_policies) {
        run(bench, &own, is_combined).await?;
        run(bench, &[("node", node_policy)], is_combined).await?;
    }
    Ok(())
}

/// Runs the cases concurrently, each in its own namespace. Combined, all other levels have limits that are 20 % higher.
async fn run(bench: &Bench<'_>, cases: &[(&str, &str)], is_combined: bool) -> Result<()> {
    let (batch, indexers) = (bench.args.batch, bench.cluster.indexers.len() as u64);
    let expected = bench.args.rate * batch;
    let names: Vec<_> = cases.iter().map(|(level, policy)| format!("{level}-{policy}-{is_combined}")).collect();
    for ((tightest, policy), name) in cases.iter().zip(&names) {
        let rate = |level| (level == *tightest).then_some(expected).or(is_combined.then_some(expected * 6 / 5));
        let flags = |flag: &str, amount: Option<u64>| amount.map(|amount| format!("--{flag}-per-s {amount} ")).unwrap_or_default();
        if rate("index").is_some() {
            bench.run(&format!("index create {name} --prefix {name}/"))?;
        }
        for (target, amounts) in [
            ("node".to_owned(), flags("entries", rate("node").map(|rate| rate * cases.len() as u64 / indexers))),
            (format!("index -n {name} --index {name}"), flags("entries", rate("index"))),
            (
                format!("namespace -n {name}"),
                flags("entries", rate("namespace")) + &flags("bytes", rate("namespace-bytes").map(|rate| rate * BODY_BYTES)),
            ),
            (format!("shard -n {name}"), flags("entries", rate("shard").map(|rate| rate / indexers))),
        ] {
            if !amounts.is_empty() {
                bench.run(&format!("write-limit set {target} {amounts} --policy {policy}"))?;
            }
        }
    }
    let send =
        |name: &String| tokio::spawn(sender::run(bench.cluster.channels(), name.clone(), batch, 2.0 * bench.args.rate as f64, WARM_UP + WINDOW));
    let senders: Vec<_> = names.iter().map(send).collect();
    for (sender, (level, policy)) in senders.into_iter().zip(cases) {
        let requests = sender.await?;
        let accepted = requests.iter().filter(|request| request.code == Code::Ok && (WARM_UP..WARM_UP + WINDOW).contains(&request.sent_at));
        let rate = (accepted.count() as u64 * batch) as f64 / WINDOW.as_secs_f64();
        let failed: Vec<_> = requests.iter().filter(|request| !matches!(request.code, Code::Ok | Code::ResourceExhausted)).collect();
        let note = failed
            .first()
            .map(|first| format!(" (overloaded: {} requests failed, the first with {:?})", failed.len(), first.code))
            .unwrap_or_default();
        let expected_text = if matches!(*level, "node" | "shard") { format!("{indexers} x {}", expected / indexers) } else { expected.to_string() };
        let (others, error) = (if is_combined { "all" } else { "none" }, 100.0 * (rate / expected as f64 - 1.0));
        println!("| {indexers} | {level} | {others} | {policy} | {expected_text} | {rate:.0} | {error:+.1} %{note} |");
    }
    bench.run("write-limit unset node").map(drop)
}
