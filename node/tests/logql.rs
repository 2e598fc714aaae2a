//! LogQL on views: indexed execution returns the same results as a full scan. Each test runs on live rows
//! first and then on segments.

use siltstone_core::{Entry, ErrorKind, Severity, Value};
use siltstone_logql::{Direction, MetricResult, Query, parse, parse_selector};
use siltstone_search::logql::{LogQlEngine, LogQlOptions, LogQlResult};
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, TestCluster, TestIndexer, admin, line, scope_of};
use std::fmt::Debug;

pub(crate) const ENTRIES: i64 = 1_200;
pub(crate) const END_NS: i64 = MONDAY_NS + ENTRIES * SECOND_NS;

/// Generates entries of a few kinds in a pseudo-random order.
pub(crate) fn entry(number: i64) -> Entry {
    let pick = |salt: i64, of: i64| ((number + 1) * (7_919 + salt * 104_729) / 31 % of) as usize;
    let took = number % 90;
    let body = match pick(1, 8) {
        0 => format!(
            r#"{{"level":"error","method":"GET","status":500,"took":"{took}ms","http":{{"route":"/cart"}}}}"#
        ),
        1 => format!(r#"{{"level":"info","method":"POST","status":200,"took":"{took}ms"}}"#),
        2 => format!(r#"level=warn msg="slow query" took={took}ms status=200"#),
        3 => format!("connection refused by 10.0.{took}.1"),
        4 => format!("Refused{took} connections, \u{1b}[31mERROR\u{1b}[0m {took}"),
        5 => format!(r#"{{"msg":"say \"hi\"","path":"C:\\new","took":{took}}}"#),
        6 => format!("GET /cart/{took} took {took}ms"),
        _ => "nothing happened".to_owned(),
    };
    let text = |name: &str, value: &str| (name.to_owned(), Value::Str(value.to_owned()));
    let attributes = match pick(2, 4) {
        0 => {
            vec![
                text("http.route", "/cart"),
                ("retries".to_owned(), Value::Int(took % 3)),
                text("service.name", "cart"),
                text("k8s.job.name", "pay"),
            ]
        }
        1 => {
            vec![text("loki.labels", "app,job"), text("app", ["web", "pay"][pick(3, 2)]), text("job", "logs")]
        }
        2 => vec![
            text("loki.labels", "app,namespace,service_name"),
            text("app", "web"),
            text("service_name", "front"),
            text("trace", "f00"),
        ],
        _ => Vec::new(),
    };
    Entry {
        namespace: ["shop", "bank", "shop-test"][pick(4, 3)].into(),
        deployment: ["web", "pay", ""][pick(5, 3)].into(),
        pod: ["web-1", "web-2", "pay-1", ""][pick(6, 4)].into(),
        severity: [Severity::UNSPECIFIED, Severity::ERROR, Severity::INFO][pick(7, 3)],
        // Some pairs of entries share a timestamp.
        timestamp_ns: Some(MONDAY_NS + (number - number % 7 / 6) * SECOND_NS),
        body: body.into(),
        attributes: attributes.into(),
        ..Entry::default()
    }
}

pub(crate) const QUERIES: &[&str] = &[
    r#"{namespace="shop"}"#,
    r#"{namespace=~"shop.*", deployment!="web"} |= "refused""#,
    r#"{namespace=~".+"} |= "Refused" or "500" != "GET""#,
    r#"{namespace=~".+"} |~ "(?i)refused|error""#,
    r#"{namespace=~".+"} |~ "took \\d5ms""#,
    r#"{namespace=~".+"} |> "GET /cart/<_> took <_>""#,
    r#"{namespace=~".+"} |= "10.0.7""#,
    r#"{namespace=~".+"} |= "new""#,
    r#"{pod=~"web-.*"} | detected_level="error""#,
    r#"{pod=~"web-1|pay-1"} | json | method="GET" | status >= 500 | __error__="""#,
    r#"{app="web"} | logfmt | status="200""#,
    r#"{service_name="front"}"#,
    r#"{service_name="unknown_service"}"#,
    r#"{service_name="cart"} | retries="1""#,
    r#"{namespace="bank"} | http_route="/cart""#,
    r#"{namespace=~".+"} | json | path="C:\\new""#,
    r#"{namespace=~".+"} | json | http_route="/cart" | line_format "{{.took}}""#,
    r#"{namespace="nowhere"}"#,
    r#"{service_name="cart", k8s_namespace_name="shop"} | severity_text="ERROR""#,
    r#"{k8s_job_name="pay"} | severity_number="9""#,
    r#"sum by (k8s_deployment_name, severity_text) (count_over_time({k8s_pod_name=~"web-1|pay-1"}[5m]))"#,
    r#"max by (k8s_pod_name) (count_over_time({namespace="shop"}[5m]))"#,
    r#"sum(count_over_time({namespace=~".+"}[1m]))"#,
    r#"sum by (detected_level) (count_over_time({namespace=~"shop.*"}[2m]))"#,
    r#"sum by (level, detected_level) (count_over_time({namespace="shop"} |= "connection" | drop __error__ [1m]))"#,
    r#"sum by (deployment) (rate({namespace="shop"} != "refused" [90s]))"#,
    r#"sum by (pod, namespace) (count_over_time({pod=~".+"} | detected_level=~"error|warn" [10s] offset 5s))"#,
    r#"sum by (app, service_name) (count_over_time({job="logs"}[5m]))"#,
    r#"count_over_time({namespace="bank", pod="web-1"}[5m])"#,
    r#"sum without (pod) (count_over_time({deployment="pay"} |= "took" [5m]))"#,
    r#"sum by (http_route, retries) (count_over_time({deployment=~".*a.*"} | retries > 0 | __error__="" [5m]))"#,
    r#"sum by (method) (count_over_time({namespace="shop"} | json | __error__="" [5m]))"#,
    r#"avg_over_time({namespace="shop"} |= "level=warn" | logfmt | unwrap duration(took) [5m]) by (namespace)"#,
    r#"sum(bytes_over_time({namespace="shop"} |= "nothing" [5m]))"#,
    r#"absent_over_time({namespace="shop", pod="none"}[5m])"#,
    r#"sum(count_over_time({deployment="web"}[1m])) / sum(count_over_time({namespace=~".+"}[1m]))"#,
    "vector(1) + vector(1)",
];

fn is_empty(result: &LogQlResult) -> bool {
    match result {
        LogQlResult::Lines(lines) => lines.is_empty(),
        LogQlResult::Metric(MetricResult::Matrix(series)) => series.is_empty(),
        LogQlResult::Metric(_) => false,
    }
}

/// The reference evaluator rounds after every addition and the executor only once, so the last digits of a
/// sum may differ.
pub(crate) fn assert_same_result(found: &LogQlResult, expected: &LogQlResult, query: &str) {
    let mut found = found.clone();
    if let (
        LogQlResult::Metric(MetricResult::Matrix(found)),
        LogQlResult::Metric(MetricResult::Matrix(expected)),
    ) = (&mut found, expected)
    {
        let pairs = found
            .iter_mut()
            .zip(expected)
            .flat_map(|(found, expected)| found.samples.iter_mut().zip(&expected.samples));
        pairs
            .filter(|(found, expected)| (found.1 - expected.1).abs() <= 1e-12 * expected.1.abs().max(1.0))
            .for_each(|(found, expected)| found.1 = expected.1);
    }
    assert_eq!(&found, expected, "{query}");
}

fn same<T, E>(what: &str, found: Result<T, E>, expected: Result<T, E>) -> T
where
    T: PartialEq + Debug,
    E: Debug,
{
    let (found, expected) = (found.unwrap(), expected.unwrap());
    assert_eq!(found, expected, "{what}");
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexed_results_match_row_scan() {
    let indexer = TestIndexer::start().await;
    indexer.write((0..ENTRIES).map(entry)).await;
    let quick = LogQlEngine::new(indexer.engine.clone());
    let plain = LogQlEngine::plain(indexer.engine.clone());
    let scope = admin();
    for is_sealed in [false, true] {
        if is_sealed {
            indexer.compact().await;
        }
        let mut empty = Vec::new();
        for text in QUERIES {
            let query = parse(text).unwrap();
            let directions = if matches!(query, Query::Log(_)) {
                vec![Direction::Forward, Direction::Backward]
            } else {
                vec![Direction::Forward]
            };
            for direction in directions {
                let run = async |engine: &LogQlEngine| {
                    engine
                        .query_range(
                            &scope,
                            None,
                            &query,
                            MONDAY_NS + 90 * SECOND_NS,
                            END_NS,
                            60 * SECOND_NS,
                            300,
                            direction,
                        )
                        .await
                };
                let found = run(&quick).await.unwrap();
                assert_same_result(&found, &run(&plain).await.unwrap(), text);
                if is_empty(&found) {
                    empty.push(*text);
                }
            }
        }
        assert_eq!(empty, [r#"{namespace="nowhere"}"#; 2], "the others find something");

        // The lines of other streams do not count against those that may be measured.
        let some_pods = parse_selector(r#"{pod=~"pa.*"}"#).unwrap();
        let exact = plain.stats(&scope, None, &some_pods, MONDAY_NS, END_NS).await.unwrap();
        assert!(exact.entries > 0);
        let limited =
            quick.for_request(LogQlOptions { measured_lines_max: exact.entries as usize, ..quick.options() });
        assert_eq!(limited.stats(&scope, None, &some_pods, MONDAY_NS, END_NS).await.unwrap(), exact);

        for text in ["", r#"{namespace="shop"}"#, r#"{app="web", pod=~"web.*"}"#, r#"{service_name=~".+"}"#] {
            let selector = parse_selector(text).unwrap();
            let (start_ns, end_ns) = (MONDAY_NS + 100 * SECOND_NS, END_NS - 100 * SECOND_NS);
            let selectors = [selector.clone()];
            let series =
                async |engine: &LogQlEngine| engine.series(&scope, None, &selectors, start_ns, end_ns).await;
            assert!(!same(text, series(&quick).await, series(&plain).await).is_empty(), "{text}");
            let names = async |engine: &LogQlEngine| {
                engine.labels(&scope, None, Some(&selector), start_ns, end_ns).await
            };
            assert!(same(text, names(&quick).await, names(&plain).await).contains("service_name"), "{text}");
            for name in [
                "namespace",
                "pod",
                "app",
                "detected_level",
                "http_route",
                "service_name",
                "k8s_deployment_name",
            ] {
                let values = async |engine: &LogQlEngine| {
                    engine.label_values(&scope, None, name, Some(&selector), start_ns, end_ns).await
                };
                same(&format!("{name} of {text}"), values(&quick).await, values(&plain).await);
            }
            let stats =
                async |engine: &LogQlEngine| engine.stats(&scope, None, &selector, start_ns, end_ns).await;
            assert!(same(text, stats(&quick).await, stats(&plain).await).entries > 0, "{text}");
            let volume = async |engine: &LogQlEngine| {
                engine.volume(&scope, None, &selector, None, start_ns, end_ns).await
            };
            assert!(!same(text, volume(&quick).await, volume(&plain).await).is_empty(), "{text}");
            let patterns = async |engine: &LogQlEngine| {
                engine.patterns(&scope, None, &selector, start_ns, end_ns, 60 * SECOND_NS).await
            };
            let found = same(text, patterns(&quick).await, patterns(&plain).await);
            assert!(
                found.iter().any(|pattern| pattern.pattern == "GET /cart/<_> took <_>"),
                "{text}: {found:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lines_are_filtered_by_similarity_and_caller_scope() {
    let indexer = TestIndexer::start().await;
    indexer.write((0..ENTRIES).map(entry)).await;
    indexer.compact().await;
    let logql = LogQlEngine::new(indexer.engine.clone());
    let count = async |names: Option<&[&str]>, tenants: Option<&[&str]>, text: &str| {
        let (query, tenants) = (
            parse(text).unwrap(),
            tenants.map(|names| names.iter().map(|name| (*name).to_owned()).collect()),
        );
        match logql.query_at(&names.map_or_else(admin, scope_of), tenants, &query, END_NS).await {
            Ok(LogQlResult::Metric(MetricResult::Vector(samples))) => {
                Ok(samples.first().map_or(0.0, |sample| sample.value))
            }
            Ok(other) => panic!("{text}: {other:?}"),
            Err(error) => Err(error.kind()),
        }
    };
    let all = r#"sum(count_over_time({service_name=~".+"}[1h]))"#;
    assert_eq!(count(None, None, all).await, Ok(ENTRIES as f64));
    let (shop, bank) =
        (count(Some(&["shop"]), None, all).await.unwrap(), count(None, Some(&["bank"]), all).await.unwrap());
    assert!(shop > 0.0 && bank > 0.0 && shop + bank < ENTRIES as f64, "NS-2: {shop} and {bank}");
    assert_eq!(count(Some(&["shop"]), Some(&["bank"]), all).await, Err(ErrorKind::PermissionDenied));
    assert_eq!(count(Some(&[]), None, all).await, Ok(0.0));
    assert_eq!(count(None, None, r#"{namespace="shop"}"#).await, Err(ErrorKind::InvalidInput));

    // There are fewer patterns than `near` selects.
    let near = r#"sum(count_over_time({service_name=~".+"} | near="the connection is refused" [1h]))"#;
    let near = count(None, None, near).await.unwrap();
    assert!(near > 0.0 && near <= ENTRIES as f64, "{near}");
}

/// Starts an indexer, and seals one line for each user.
async fn store_payments(cluster: &TestCluster, users: i64) -> TestIndexer {
    let writer = cluster.start().await;
    let paid = |user: i64| Entry {
        body: format!("user=u{user} paid").into(),
        timestamp_ns: Some(MONDAY_NS + user),
        ..line("shop")
    };
    writer.write((0..users).map(paid)).await;
    writer.compact().await;
    writer
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metric_query_stops_reading_at_the_series_limit() {
    const USERS: i64 = 20_000;
    let cluster = TestCluster::default().with_config(|config| {
        config.usage.limits.rows_max = USERS as u64 / 2;
        config.view.small_view_bytes_max = 0;
    });
    let writer = store_payments(&cluster, USERS).await;
    let query = parse(r#"sum by (user) (count_over_time({namespace="shop"} | logfmt [1h]))"#).unwrap();
    // One of the two searchers gets the segment's groups from the other.
    for indexer in cluster.join_searchers(2).await.iter().chain([&writer]) {
        let logql = LogQlEngine::new(indexer.engine.clone());
        let error = logql.query_at(&admin(), None, &query, END_NS).await.unwrap_err().to_string();
        assert!(error.contains("500") && error.contains("series"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunk_counts_once_toward_the_row_limit() {
    const LINES: i64 = 2 * siltstone_core::CHUNK_ROWS_MAX as i64;
    // The regular expression and the template both need the lines.
    let query = r#"sum(bytes_over_time({namespace="shop"} |~ `\d\s+p` | line_format "{{__line__}}." [1h]))"#;
    for (rows_max, is_accepted) in [(LINES + 100, true), (LINES - 100, false)] {
        let cluster =
            TestCluster::default().with_config(|config| config.usage.limits.rows_max = rows_max as u64);
        let writer = store_payments(&cluster, LINES).await;
        let logql = LogQlEngine::new(writer.engine.clone());
        // A repeat shows that one query's chunks are not remembered for the next.
        for _ in 0..2 {
            let error = logql.query_at(&admin(), None, &parse(query).unwrap(), END_NS).await.err();
            assert_eq!(error.is_none(), is_accepted, "{rows_max} rows: {error:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn series_without_samples_do_not_count_toward_the_limit() {
    let cluster = TestCluster::default().with_config(|config| config.view.small_view_bytes_max = 0);
    let writer = cluster.start().await;
    // Only the last line has a size.
    let of_pod = |number: i64| Entry {
        body: if number == 2_999 { b"paid".into() } else { Default::default() },
        pod: format!("web-{number}").into(),
        timestamp_ns: Some(MONDAY_NS + number),
        ..line("shop")
    };
    writer.write((0..3_000).map(of_pod)).await;
    writer.compact().await;
    let query = parse(r#"sum by (pod) (bytes_over_time({namespace="shop"}[1h]))"#).unwrap();
    // One of the two searchers gets incomplete groups from the other.
    for indexer in cluster.join_searchers(2).await.iter().chain([&writer]) {
        let result = LogQlEngine::new(indexer.engine.clone()).query_at(&admin(), None, &query, END_NS).await;
        let Ok(LogQlResult::Metric(MetricResult::Vector(samples))) = result else { panic!("{result:?}") };
        assert_eq!(Vec::from_iter(samples.iter().map(|sample| sample.value)), [4.0]);
    }
}
