//! Query limits as clients see them, and the usage metrics.

use crate::support::{Server, cli_with, get, settle, text, wait_until};
use serde_json::json;
use std::path::Path;

const LINES: &str = "/loki/api/v1/query_range?query=%7Bnamespace%3D%22shop%22%7D&limit=";

/// Starts a server with 500 sealed entries of about 1,000 bytes in each of two namespaces.
async fn filled(data: &Path, variables: &[(&str, &str)]) -> Server {
    let server = Server::start_with(
        data,
        &["--listen-metrics", "127.0.0.1:0", "--store-answer-ms-max", "20000"],
        variables,
    );
    let lines: String =
        (0..500).map(|number| format!("order {number} placed {}\n", "and waits ".repeat(100))).collect();
    for namespace in ["shop", "bank"] {
        let import =
            cli_with(&["import", "-", "--namespace", namespace], Some(server.grpc), Some(lines.as_bytes()));
        assert!(import.status.success(), "{}", text(&import.stderr));
    }
    settle(&server).await;
    server
}

/// Sums the series of a metric whose labels include all of the given values.
fn sum(metrics: &str, name: &str, values: &[&str]) -> u64 {
    let start = format!("siltstone_indexer_{name}{{");
    let series = metrics.lines().filter(|line| {
        line.starts_with(&start) && values.iter().all(|value| line.contains(&format!("=\"{value}\"")))
    });
    series.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

fn assert_rejected(server: &Server, flag: &str, reason: &str) {
    let rejected = server.cli(&["search", "-n", "shop", "order", "--limit", "500"]);
    assert!(
        !rejected.status.success() && text(&rejected.stderr).contains(flag),
        "{}",
        text(&rejected.stderr)
    );
    let rejected = get(server.http, &format!("{LINES}500"));
    assert!(rejected.starts_with("HTTP/1.1 400") && rejected.contains(flag), "{rejected:.300}");
    assert_eq!(sum(&server.metrics(), "queries_stopped_total", &[reason]), 2);
    wait_until("no query keeps its turn", || sum(&server.metrics(), "queries", &[]) == 0);
}

#[tokio::test]
async fn exceeded_query_limit_is_named_over_grpc_and_logql() {
    let dir = tempfile::tempdir().unwrap();
    drop(filled(dir.path(), &[]).await);
    let start = |flag, limit| Server::start(dir.path(), &["--listen-metrics", "127.0.0.1:0", flag, limit]);
    for (flag, limit, reason) in
        [("--query-rows", "100", "query_rows"), ("--query-memory", "60000", "query_memory")]
    {
        let server = start(flag, limit);
        assert_rejected(&server, flag, reason);
        assert_eq!(server.ok(&["search", "-n", "shop", "order", "--limit", "5", "--raw"]).lines().count(), 5);
        assert!(server.ok(&["count", "-n", "shop", "order", "-o", "json"]).contains("\"count\":500"));
        assert!(get(server.http, &format!("{LINES}5")).starts_with("HTTP/1.1 200"));
    }
    assert_rejected(&start("--query-timeout", "1ns"), "--query-timeout", "query_timeout");
}

#[tokio::test]
async fn a_count_by_value_that_exceeds_its_memory_is_exact_after_several_passes() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &["--query-memory", "4MiB"]);
    let line = |id: u32| {
        format!(
            "{}\n",
            json!({"body": format!("paid order={id}"), "pod": format!("web-{}", id % 100), "trace": id})
        )
    };
    let lines: String = (0..40_000).map(line).collect();
    assert!(
        cli_with(&["import", "-", "--namespace", "shop"], Some(server.grpc), Some(lines.as_bytes()))
            .status
            .success()
    );
    settle(&server).await;
    for field in ["order", "trace"] {
        let count = |query| server.cli(&["count", "-n", "shop,shpo", query, "--by", field, "-o", "json"]);
        let (wide, narrow) = (count("*"), count("pod:web-7"));
        assert!(text(&wide.stdout).contains("\"values_total\":40000"), "{field}: {wide:?}");
        assert!(
            text(&narrow.stdout).contains("\"values_total\":400") && text(&narrow.stderr).contains("shpo"),
            "{field}: {narrow:?}"
        );
    }
    let analyzed = server.ok(&[
        "explain",
        "-n",
        "shop",
        "--analyze",
        "| stats count() by trace, order, pattern | limit 1",
    ]);
    assert!(
        analyzed.lines().any(|line| line.contains("aggregate: ") && !line.contains("rounds 1,")),
        "{analyzed}"
    );
}

#[tokio::test]
async fn any_number_of_values_is_counted_and_too_many_patterns_are_rejected_with_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &["--memory", "4GiB"]);
    let line = |id: u32| {
        format!(
            "{}\n",
            json!({"body": format!("paid order={id}"), "deployment": format!("web-{}", id % 100_001)})
        )
    };
    let lines: String = (0..=250_000).map(line).collect();
    assert!(
        cli_with(&["import", "-", "--namespace", "shop"], Some(server.grpc), Some(lines.as_bytes()))
            .status
            .success()
    );
    let rejected = server.cli(&["patterns", "-n", "shop", "--new-since", "1h"]);
    assert!(
        !rejected.status.success() && text(&rejected.stderr).contains("more than 100000"),
        "{rejected:?}"
    );
    assert!(
        server
            .ok(&["count", "-n", "shop", "--by", "order", "-o", "json"])
            .contains("\"values_total\":250001")
    );
}

#[tokio::test]
async fn usage_by_namespace_work_and_pool_matches_store_totals() {
    let dir = tempfile::tempdir().unwrap();
    let server =
        filled(dir.path(), &[("SILTSTONE_POOL", "night"), ("SILTSTONE_USAGE_NAMESPACES", "100")]).await;
    server.ok(&["search", "-n", "shop", "-n", "made-up", "order", "--limit", "7"]);
    let of_namespace = |resource: &str, values: &[&str]| {
        sum(&server.metrics(), &format!("namespace_usage_{resource}_total"), values)
    };
    wait_until("the query is booked", || of_namespace("rows", &["night", "shop", "query"]) == 7);
    assert!(of_namespace("rows", &["bank"]) == 0 && !server.metrics().contains("made-up"));
    for (namespace, work) in ["shop", "bank"]
        .into_iter()
        .flat_map(|namespace| ["ingest", "seal", "embed"].map(|work| (namespace, work)))
    {
        for resource in ["cpu_nanoseconds", "written_bytes"] {
            wait_until(&format!("{namespace} has {resource} of {work}"), || {
                of_namespace(resource, &["night", namespace, work]) > 0
            });
        }
    }
    wait_until("seconds and nanoseconds agree", || {
        let exposition = server.metrics();
        let seconds = exposition.lines().find(|line| {
            line.starts_with("siltstone_indexer_usage_cpu_seconds_total{") && line.contains("\"query\"")
        });
        seconds.unwrap().ends_with(&format!(
            " {}",
            sum(&exposition, "usage_cpu_nanoseconds_total", &["query"]) as f64 / 1e9
        ))
    });
    wait_until("the sums agree", || {
        let exposition = server.metrics();
        let sum = |name, values: &[&str]| sum(&exposition, name, values);
        sum("usage_written_bytes_total", &[]) == sum("store_bytes_total", &["put"])
            && sum("usage_written_bytes_total", &["seal"])
                == sum("namespace_usage_written_bytes_total", &["seal"])
    });
}
