//! Random LogQL metric queries, compared with the engine that reads every row.

use super::data::{Choices, SPAN_S};
use super::oracle::{ROUNDING_ERROR, SKETCH_ERROR};
use super::scenario::Scenario;
use siltstone_logql::{Direction, MetricResult, Series, parse};
use siltstone_search::logql::{LogQlEngine, LogQlResult};
use siltstone_testkit::Rng;
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, admin};

/// In `NUMBERS`, all values are positive, because the reference sums them naively.
const SHAPES: &[&str] = &[
    "sum by (KEYS) (count_over_time(LINES WINDOW))",
    "sum(rate(LINES WINDOW))",
    "sum by (KEYS) (bytes_over_time(LINES WINDOW))",
    "topk(3, sum by (KEYS) (count_over_time(LINES WINDOW)))",
    "count(sum by (size) (count_over_time(LINES WINDOW)))",
    "count by (pod) (sum by (pod, user) (count_over_time(LINES WINDOW)))",
    "sum by (KEYS) (sum_over_time(NUMBERS WINDOW))",
    "avg_over_time(NUMBERS WINDOW) by (KEYS)",
    "min_over_time(NUMBERS WINDOW) by (KEYS)",
    "max_over_time(NUMBERS WINDOW) by (KEYS)",
    "max by (KEYS) (max_over_time(NUMBERS WINDOW))",
    "quantile_over_time(0.99, NUMBERS WINDOW) by (KEYS)",
    "quantile_over_time(0.5, NUMBERS WINDOW) by (KEYS)",
    "stddev_over_time(NUMBERS WINDOW) by (KEYS)",
    "stdvar_over_time(NUMBERS WINDOW) by (KEYS)",
    "first_over_time(NUMBERS WINDOW) by (KEYS)",
    "last_over_time(NUMBERS WINDOW) by (KEYS)",
];

fn random_query(random: &mut Rng) -> String {
    let selector = random.pick(&[
        r#"{namespace=~".+"}"#,
        r#"{namespace=~".+"}"#,
        r#"{namespace="shop"}"#,
        r#"{pod=~"web.*"}"#,
    ]);
    let line_filter = random.pick(&["", "", r#"|= "refused""#, r#"!= "order""#]);
    let parser = random.pick(&["| json", "| logfmt", ""]);
    let label_filter =
        random.pick(&["", "", "| status >= 500", "| ms > 300", r#"| user!="u3""#, "| took > 50"]);
    let lines = format!(r#"{selector} {line_filter} {parser} {label_filter} | __error__="""#);
    let numbers = format!(
        r#"{lines} | unwrap {} | __error__="""#,
        if parser.is_empty() { "size" } else { random.pick(&["ms", "ms", "size"]) }
    );
    // The step is one minute, so windows have gaps, are adjacent or overlap.
    let window = random.pick(&["[20s]", "[1m]", "[1m]", "[90s]", "[5m]", "[2m] offset 7s"]);
    let keys = random.several(&["namespace", "pod", "status", "detected_level"], 2).join(", ");
    random
        .pick(SHAPES)
        .replace("LINES", &lines)
        .replace("NUMBERS", &numbers)
        .replace("WINDOW", window)
        .replace("KEYS", &keys)
}

/// Checks one random query on every target.
pub(super) async fn check_random(scenario: &Scenario, random: &mut Rng) {
    let (text, start_ns) = (random_query(random), MONDAY_NS + random.pick(&[0, 60, 71]) * SECOND_NS);
    check(scenario, &text, start_ns).await;
}

/// Advances the time range of some queries by one step, which reuses the states of large segments.
pub(super) async fn check_refreshes(scenario: &Scenario) {
    for text in [
        r#"sum by (pod) (count_over_time({namespace=~".+"} |= "refused" [1m]))"#,
        r#"max_over_time({namespace=~".+"} | json | unwrap ms | __error__="" [20s]) by (status)"#,
    ] {
        for start_s in [-120, -60, -49, 0] {
            check(scenario, text, MONDAY_NS + start_s * SECOND_NS).await;
        }
    }
}

async fn check(scenario: &Scenario, text: &str, start_ns: i64) {
    let (query, scope, end_ns) = (parse(text).expect(text), admin(), MONDAY_NS + (SPAN_S + 60) * SECOND_NS);
    let run = async |engine: LogQlEngine, context: &str| -> Vec<Series> {
        match engine
            .query_range(&scope, None, &query, start_ns, end_ns, 60 * SECOND_NS, 100, Direction::Forward)
            .await
        {
            Ok(LogQlResult::Metric(MetricResult::Matrix(series))) => series,
            other => panic!("{context}: {other:?}"),
        }
    };
    let expected = run(LogQlEngine::plain(scenario.targets[0].engine.clone()), text).await;
    for target in &scenario.targets {
        let context = format!("{}: {text} from {start_ns}", target.name);
        let found = run(LogQlEngine::new(target.engine.clone()), &context).await;
        let error = ROUNDING_ERROR
            + if target.has_small_state && text.starts_with("quantile") { SKETCH_ERROR } else { 0.0 };
        let is_close = |(found, expected): (&(i64, f64), &(i64, f64))| {
            found.0 == expected.0 && (found.1 - expected.1).abs() <= error * expected.1.max(1.0)
        };
        assert_eq!(found.len(), expected.len(), "{context}");
        for (found, expected) in found.iter().zip(&expected) {
            let has_same_shape =
                found.labels == expected.labels && found.samples.len() == expected.samples.len();
            assert!(
                has_same_shape && found.samples.iter().zip(&expected.samples).all(is_close),
                "{context}:\n{found:?}, expected\n{expected:?}"
            );
        }
    }
}
