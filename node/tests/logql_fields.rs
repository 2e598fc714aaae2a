//! Random pipelines over the fields of random lines: results computed from pattern slots equal those of a
//! full scan.

use crate::logql::assert_same_result;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use siltstone_core::{Entry, Severity, Value};
use siltstone_logql::{Direction, MetricResult, parse};
use siltstone_search::logql::{LogQlEngine, LogQlResult};
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, TestIndexer, admin};

/// The time span of the entries in seconds. There are more entries than that, so many share a timestamp.
const SPAN_S: i64 = 600;

fn body() -> impl Strategy<Value = String> {
    let odd = select(vec!["1e2", "5x", "-0.10", "null", r#""70""#, r#""""#, r#""7\u0030""#, r#""slow""#])
        .prop_map(str::to_owned);
    let took = prop_oneof![4 => (0..100).prop_map(|ms| format!("{ms}")),
        2 => (0..100).prop_map(|ms| format!("{ms}.1")), 1 => odd];
    (0..10, took, select(vec!["GET", "POST"]),
        2..6_usize).prop_map(|(kind, took, method, status)| match kind {
        0 | 1 => format!(r#"{{"level":"warn","id":"a{status}","took":{took},"method":"{method}","http":{{"status":{status}00}}}}"#),
        2 => format!(r#"{{"pod":"other","p99":{status},"wait":"{status}ms","took":{took},"took":1,"http.status":"{status}00"}}"#),
        3 => format!(r#"{{"method":"{method}","took":{took},"cut":"{status}"#),
        4 | 5 => format!("level=error method={method} took={took} wait={status}s http_status={status}00"),
        6 => format!(r#"{{"msg":"line\n{status}","took":{took}}}"#),
        7 => format!("level=info method={method}{} took={took} wait={status}s pod=other",
            ["", "=x"][status % 2]),
        8 => format!(r#"level=info method="{method}=x" took={took} wait={status}s pod=other"#),
        _ => format!("{method} took {took}"),
    })
}

fn entry() -> impl Strategy<Value = Entry> {
    let place = (select(vec!["shop", "shop", "shop", "bank"]), select(vec!["web-1", "web-2", ""]));
    let severity = select(vec![Severity::UNSPECIFIED, Severity::INFO]);
    (place, severity, 0..SPAN_S, body(), 0..1_000_000_i64).prop_map(
        |((namespace, pod), severity, time_s, body, size)| {
            // One has too many values for postings to be of use; the other hides a field of the line.
            // A stream that was pushed without the label `pod`.
            let pushed =
                (size % 4 == 0).then(|| ("loki.labels".to_owned(), Value::Str("namespace".to_owned())));
            let attributes = [Some(("size", size)), (size % 9 == 0).then_some(("took", size % 100))];
            Entry {
                namespace: namespace.into(),
                pod: pod.into(),
                severity,
                timestamp_ns: Some(MONDAY_NS + time_s * SECOND_NS),
                body: body.into(),
                attributes: attributes
                    .into_iter()
                    .flatten()
                    .map(|(name, value)| (name.to_owned(), Value::Int(value)))
                    .chain(pushed)
                    .collect(),
                ..Entry::default()
            }
        },
    )
}

fn query() -> impl Strategy<Value = String> {
    let selector = select(vec![
        r#"{namespace="shop"}"#,
        r#"{namespace=~".+"}"#,
        r#"{pod=~"web.*"}"#,
        r#"{k8s_namespace_name="shop"}"#,
    ]);
    let parser = select(vec![
        "| json",
        "| json",
        "| logfmt",
        "| json | logfmt | drop __error__",
        r#"| json took, http_status="http.status""#,
        "| logfmt --strict",
        "| pattern `<_>method=<method> took=<took> wait=<wait> <pod>`",
        r#"| regexp `(?P<method>POST)?.{1,2}took\W+(?P<took>\w*)` | pattern `<method> <took> <method>`"#,
        r#"| pattern `<_>"took":<took>,<method>:<_>`"#,
        "| pattern `<_>=<_>=<method> <_>=<took> <_>`",
        "| logfmt | regexp `(?P<method>GET)`",
        "",
    ]);
    let stage = select(vec![
        "| took > 50",
        "| took <= 70 or wait > 3ms",
        "| http_status >= 400",
        r#"| method="GET""#,
        r#"| pod!="other""#,
        r#"| detected_level=~"warn|error""#,
        "| p99 > 2",
        r#"| severity_text="INFO" or wait = ip("::1")"#,
        "| size < 500000",
        r#"!= "POST""#,
        r#"|~ "\\d00""#,
        r#"| drop method="GET", pod"#,
        "| keep took, method",
        "| label_format took=size",
    ]);
    let errors = select(vec![
        r#"| __error__="""#,
        r#"| __error__="""#,
        "| drop __error__",
        r#"| __error__!="""#,
        "",
        "",
    ]);
    let by = select(vec![
        "",
        "pod",
        "method, namespace",
        "http_status",
        "detected_level",
        "pod_extracted",
        "k8s_pod_name",
        "__error__",
    ]);
    let shape = select(vec![
        "LINES",
        "sum by (BY) (count_over_time(LINES [90s]))",
        "sum by (BY) (bytes_over_time(LINES [1m]))",
        r#"sum by (BY) (sum_over_time(LINES | unwrap took | __error__="" [20s] offset 7s))"#,
        r#"quantile_over_time(0.9, LINES | unwrap took | __error__="" [5m]) by (BY)"#,
        r#"last_over_time(LINES | unwrap size [1m]) by (BY)"#,
        "stddev_over_time(LINES | unwrap duration(wait) [2m]) by (BY)",
        "topk(2, sum by (BY) (count_over_time(LINES [45s])))",
        "bottomk(1, max by (BY) (max_over_time(LINES | unwrap size [3m])))",
        "count(sum by (took) (rate(LINES [30s])))",
        "count(count by (BY) (count_over_time(LINES [30s])))",
        "sum without (size, took) (count_over_time(LINES | keep pod, took, method [1m]))",
        "absent_over_time(LINES [2s])",
        "sum by (BY) (count_over_time(LINES [1s]))",
    ]);
    (selector, parser, vec(stage, 1..3), errors, by, shape).prop_map(
        |(selector, parser, stages, errors, by, shape)| {
            shape
                .replace("LINES", &format!("{selector} {parser} {} {errors}", stages.join(" ")))
                .replace("BY", by)
        },
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slot_results_match_line_parsing() {
    const QUERIES: usize = 280;
    let indexer = TestIndexer::start().await;
    let mut random = TestRunner::deterministic();
    indexer.write(vec(entry(), 900).new_tree(&mut random).unwrap().current()).await;
    indexer.compact().await;
    // Add live rows in the same time range as the sealed ones.
    indexer.write(vec(entry(), 200).new_tree(&mut random).unwrap().current()).await;
    let quick = LogQlEngine::new(indexer.engine.clone());
    let plain = LogQlEngine::plain(indexer.engine.clone());
    let scope = admin();
    let mut found_on_columns = 0;
    let queries = (query(), select(vec![Direction::Forward, Direction::Backward]), 1..400_usize);
    for (text, direction, limit) in vec(queries, QUERIES).new_tree(&mut random).unwrap().current() {
        let query = parse(&text).unwrap();
        let run = async |engine: &LogQlEngine| {
            let (start_ns, end_ns) = (MONDAY_NS + 70 * SECOND_NS, MONDAY_NS + SPAN_S * SECOND_NS);
            engine
                .query_range(&scope, None, &query, start_ns, end_ns, 60 * SECOND_NS, limit, direction)
                .await
                .map_err(|error| error.to_string())
        };
        let found = run(&quick).await;
        match (&found, &run(&plain).await) {
            (Ok(found), Ok(expected)) => assert_same_result(found, expected, &text),
            (found, expected) => assert_eq!(found, expected, "{text}"),
        }
        let has_some = match found {
            Ok(LogQlResult::Lines(lines)) => !lines.is_empty(),
            Ok(LogQlResult::Metric(MetricResult::Matrix(series))) => !series.is_empty(),
            _ => false,
        };
        found_on_columns += usize::from(
            has_some && !quick.explain(&scope, None, &query).await.unwrap()[0].columns.is_empty(),
        );
    }
    assert!(
        found_on_columns > QUERIES / 3,
        "only {found_on_columns} queries ran on columns and found something"
    );
}
