use super::*;
use crate::generate::{entries, metric_query};
use crate::{Entry, Metric, Query, parse};
use proptest::prelude::*;

const S: i64 = 1_000_000_000;

fn metric(text: &str) -> Metric {
    match parse(text).unwrap_or_else(|error| panic!("{text}: {error}")) {
        Query::Metric(metric) => metric,
        Query::Log(log) => panic!("{log} asks for lines"),
    }
}

/// One line per second, starting at 1 s: `n=1 parity=odd` and so on.
fn log(count: i64) -> Vec<Entry> {
    let labels = Arc::new(Labels::from_iter([("app", "a")]));
    let entry = |n: i64| Entry {
        timestamp_ns: n * S,
        labels: Arc::clone(&labels),
        metadata: Labels::new(),
        implied: Vec::new(),
        line: format!("n={n} parity={}", if n % 2 == 0 { "even" } else { "odd" }),
    };
    (1..=count).map(entry).collect()
}

/// Returns the result at 10 s, with one word per series.
fn at_ten(text: &str) -> String {
    match evaluate(&metric(text), Steps::instant(10 * S), MetricLimits::default(), &log(12)) {
        Ok(MetricResult::Number(number)) => number.to_string(),
        Ok(MetricResult::Vector(samples)) => samples
            .iter()
            .map(|sample| format!("{}{}", sample.labels, sample.value))
            .collect::<Vec<_>>()
            .join(" ")
            .replace("app=\"a\"", "a"),
        Ok(MetricResult::Matrix(series)) => panic!("{series:?}"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn grafana_health_check_returns_two() {
    let result = evaluate(
        &metric("vector(1)+vector(1)"),
        Steps::instant(4_000_000_000 * S),
        MetricLimits::default(),
        &[],
    );
    assert_eq!(result, Ok(MetricResult::Vector(vec![Sample { labels: Arc::default(), value: 2.0 }])));
}

#[test]
fn numbers_are_written_with_all_digits() {
    let written = [1.0, 0.1 + 0.2, 1e21, 1e-7, f64::INFINITY, f64::NEG_INFINITY, f64::NAN].map(write_number);
    assert_eq!(
        written,
        ["1", "0.30000000000000004", "1000000000000000000000", "0.0000001", "+Inf", "-Inf", "NaN"]
    );
}

#[test]
fn each_operation_returns_expected_value() {
    let odd = r#"{app="a"} | logfmt | parity="odd" | unwrap n"#;
    for (text, expected) in [
        (r#"count_over_time({app="a"}[5s])"#.to_owned(), "{a}5"),
        (r#"rate({app="a"}[5s] offset 8s)"#.to_owned(), "{a}0.4"),
        (r#"absent_over_time({app="a", x!="y"}[5s] offset 1m)"#.to_owned(), "{a}1"),
        (r#"absent_over_time({app="a"}[5s])"#.to_owned(), ""),
        (format!("sum(sum_over_time({odd} [5s]))"), "{}16"),
        (format!("first_over_time({odd} [5s]) by (app)"), "{a}7"),
        (format!("last_over_time({odd} [5s]) without (parity)"), "{a}9"),
        (format!("stdvar_over_time({odd} [5s]) by ()"), "{}1"),
        (format!("quantile_over_time(0.25, {odd} [5s]) by ()"), "{}7.5"),
        (format!("rate({odd} [4s])"), r#"{a, parity="odd"}4"#),
        (r#"rate_counter({app="a"} | logfmt | drop parity | unwrap n [5s])"#.to_owned(), "{a}1"),
        (r#"count_over_time({app="a"} | logfmt [2s]) > 1"#.to_owned(), ""),
        (
            r#"sort_desc(max_over_time({app="a"} | logfmt | unwrap n [3s]) by (parity))"#.to_owned(),
            r#"{parity="even"}10 {parity="odd"}9"#,
        ),
        (
            r#"bottomk(1, max_over_time({app="a"} | logfmt | unwrap n [3s]) by (parity))"#.to_owned(),
            r#"{parity="odd"}9"#,
        ),
        ("1 + 2 * 3 > 5".to_owned(), "1"),
        ("7 % 4 ^ 1 - 1 / 4".to_owned(), "2.75"),
    ] {
        assert_eq!(at_ten(&text), expected, "{text}");
    }
}

#[test]
fn binary_operations_match_series_of_both_sides() {
    let by = |labels: &str, window: &str| {
        format!(r#"sum by ({labels}) (count_over_time({{app="a"}} | logfmt [{window}]))"#)
    };
    for (text, expected) in [
        (
            format!("{} / {}", by("parity", "4s"), by("parity", "8s")),
            r#"{parity="even"}0.5 {parity="odd"}0.5"#,
        ),
        (
            format!("{} / on (app) group_left {}", by("app, parity", "4s"), by("app", "8s")),
            r#"{a, parity="even"}0.25 {a, parity="odd"}0.25"#,
        ),
        (
            format!("{} * ignoring (parity) group_right () {}", by("app", "2s"), by("app, parity", "4s")),
            r#"{a, parity="even"}4 {a, parity="odd"}4"#,
        ),
        (
            format!("{} == bool on (parity) {}", by("app, parity", "4s"), by("parity", "8s")),
            r#"{parity="even"}0 {parity="odd"}0"#,
        ),
        (format!("5 > {}", by("parity", "4s")), r#"{parity="even"}2 {parity="odd"}2"#),
        (format!("{} or {}", by("parity", "1s"), by("app", "1s")), r#"{parity="even"}1 {a}1"#),
        (format!("{} unless {}", by("parity", "4s"), by("parity", "1s")), r#"{parity="odd"}2"#),
        (format!("{} and on () vector(1)", by("parity", "1s")), r#"{parity="even"}1"#),
        (
            format!("label_replace({}, \"p\", \"$1\", \"parity\", \"(.).*\")", by("parity", "1s")),
            r#"{p="e", parity="even"}1"#,
        ),
    ] {
        assert_eq!(at_ten(&text), expected, "{text}");
    }
    for (text, part) in [
        (format!("{} / on (app) {}", by("app", "4s"), by("app, parity", "8s")), "on the right side"),
        (format!("{} / on (app) {}", by("app, parity", "4s"), by("app", "8s")), "on the left side"),
        (
            format!("label_replace({}, \"parity\", \"\", \"parity\", \".*\")", by("parity", "4s")),
            "would have several series",
        ),
    ] {
        assert!(at_ten(&text).contains(part), "{text}: {}", at_ten(&text));
    }
}

#[test]
fn unparsable_line_fails_query_unless_filtered_out() {
    let error = at_ten(r#"sum by (parity) (count_over_time({app="a"} | json [5s]))"#);
    assert!(
        error.starts_with("pipeline error: 'JSONParserErr'")
            && error.contains("drop __error__")
            && !error.contains("ingest"),
        "{error}"
    );
    assert_eq!(at_ten(r#"sum by (parity) (count_over_time({app="a"} | json | drop __error__ [5s]))"#), "{}5");
    assert_eq!(at_ten(r#"sum(count_over_time({app="a"} | json [5s]))"#), "{}5");
    assert!(
        at_ten(r#"sum(sum_over_time({app="a"} | logfmt | unwrap parity [5s]))"#)
            .contains("SampleExtractionErr")
    );
    assert_eq!(at_ten(r#"sum(sum_over_time({app="a"} | logfmt | unwrap parity | __error__="" [5s]))"#), "");
}

#[test]
fn parser_errors_count_if_requested_or_all_labels_exist() {
    let lines = [
        r#"{"code":503,"ms":""}"#,
        r#"{"code":200,"ms":4}"#,
        r#"{"code":502,"trace":"at ma"#,
        "\tat main.go:12",
        r#"{"co"#,
    ];
    let entries: Vec<Entry> =
        log(5).into_iter().zip(lines).map(|(entry, line)| Entry { line: line.to_owned(), ..entry }).collect();
    for (text, expected) in [
        ("sum(count_over_time(LINES | code >= 500 [9s]))", Some(2.0)),
        ("sum(count_over_time(LINES | code >= 500 | __error__=`` [9s]))", Some(1.0)),
        ("sum(count_over_time(LINES | __error__!=`` [9s]))", Some(3.0)),
        ("max(sum by (__error__) (count_over_time(LINES [9s])))", Some(3.0)),
        ("sum(sum_over_time(LINES | unwrap ms [9s]))", Some(4.0)),
        ("sum by (ms) (count_over_time(LINES | code >= 500 [9s]))", None),
        ("sum(count_over_time(LINES | __error__=`` | ms > 1 [9s]))", None),
    ] {
        let result = evaluate(
            &metric(&text.replace("LINES", r#"{app="a"} | json"#)),
            Steps::instant(9 * S),
            MetricLimits::default(),
            &entries,
        );
        assert_eq!(
            result.ok(),
            expected.map(|value| MetricResult::Vector(vec![Sample { labels: Arc::default(), value }])),
            "{text}"
        );
    }
}

#[test]
fn truncated_json_is_not_counted_for_a_filter_that_it_does_not_match() {
    let line = r#"{"code":"abc","peer":"192.0.2.1","trace":"at ma"#;
    let entries: Vec<Entry> =
        log(1).into_iter().map(|entry| Entry { line: line.to_owned(), ..entry }).collect();
    for (filter, is_counted) in
        [("code >= 500", false), ("peer = ip(`10.0.0.0/8`)", false), ("peer = ip(`192.0.2.0/24`)", true)]
    {
        let query = metric(&format!("sum(count_over_time({{app=`a`}} | json | {filter} [9s]))"));
        let expected =
            is_counted.then(|| MetricResult::Vector(vec![Sample { labels: Arc::default(), value: 1.0 }]));
        assert_eq!(
            evaluate(&query, Steps::instant(9 * S), MetricLimits::default(), &entries).ok(),
            expected,
            "{filter}"
        );
    }
}

#[test]
fn a_truncated_result_has_complete_series() {
    let (query, steps) = (
        metric(r#"sum by (n) (count_over_time({app="a"} | logfmt [3s]))"#),
        Steps::range(0, 20 * S, S).unwrap(),
    );
    for (series_max, is_truncated) in [(4, true), (6, false)] {
        let mut evaluator = MetricEvaluator::new(
            &query,
            steps,
            MetricLimits { series_max, truncates: true, ..MetricLimits::default() },
        );
        log(6).iter().try_for_each(|entry| evaluator.push(entry)).unwrap();
        assert_eq!(evaluator.end_input(), Ok(is_truncated));
        let Ok(MetricResult::Matrix(series)) = evaluator.finish() else {
            panic!("a range query has a matrix")
        };
        assert_eq!(series.iter().map(|series| series.samples.len()).collect::<Vec<_>>(), vec![3; series_max]);
    }
}

#[test]
fn keywords_ignore_case_and_labels_do_not() {
    let usual = r#"sum by (By) (rate({Or="a"} |= "x" or "y" | json | a = ip("::1") or b > 1 and AND="c" | unwrap bytes(Size) [1m] offset 1m))
        > bool on (On) group_left vector(1) unless approx_topk(1, label_replace(vector(1), "a", "b", "c", "d"))"#;
    let loud = r#"SUM BY (By) (Rate({Or="a"} |= "x" OR "y" | JSON | a = IP("::1") OR b > 1 AND AND="c" | UNWRAP BYTES(Size) [1m] OFFSET 1m))
        > BOOL ON (On) GROUP_LEFT VECTOR(1) UNLESS APPROX_TOPK(1, LABEL_REPLACE(VECTOR(1), "a", "b", "c", "d"))"#;
    assert_eq!(metric(loud), metric(usual));
    assert!(metric(loud).to_string().contains("(By)"));
}

#[test]
fn engine_reduces_series_only_where_query_passes_them_through() {
    use crate::SeriesReduction::{Count, Top};
    let (lines, steps) = (r#"count_over_time({app="a"} | logfmt [4s])"#, Steps::instant(10 * S));
    let evaluator = |text: &str| {
        MetricEvaluator::new(&metric(&text.replace("LINES", lines)), steps, MetricLimits::default())
    };
    for (text, expected) in [
        ("topk(3, sum by (n) (LINES))", Some(Top(3))),
        ("count(LINES) > 1", Some(Count)),
        ("count(count by (n) (LINES))", Some(Count)),
        ("count by (parity) (LINES)", None),
        ("topk(3, avg by (n) (LINES))", None),
        ("count(LINES > 1)", None),
    ] {
        assert_eq!(evaluator(text).reduction(0), expected, "{text}");
    }
    let mut given = evaluator("count(sum by (n) (LINES))");
    given.give_samples(0, vec![vec![crate::Sample { labels: Default::default(), value: 4.0 }]]).unwrap();
    assert_eq!(
        given.finish(),
        evaluate(&metric(&format!("count(sum by (n) ({lines}))")), steps, MetricLimits::default(), &log(12))
    );
}

#[test]
fn memory_is_bounded_by_series_and_windows() {
    let run = |text: &str, limits| {
        evaluate(&metric(text), Steps::range(0, 1_000 * S, 10 * S).unwrap(), limits, &log(1_000))
    };
    let limits = MetricLimits { series_max: 10, truncates: false, held_max: 100 };
    assert_eq!(
        run(r#"count_over_time({app="a"} | logfmt [10s])"#, limits).unwrap_err(),
        EvalError::TooManySeries { max: 10 }
    );
    assert_eq!(
        run(r#"count(count_over_time({app="a"} | logfmt [500s]))"#, limits).unwrap_err(),
        EvalError::TooMuchHeld { max: 100 }
    );
    assert!(
        run(r#"count(count_over_time({app="a"} | logfmt [50s]))"#, limits).is_ok(),
        "windows that are over are forgotten"
    );
    assert!(
        run(r#"sum by (parity) (count_over_time({app="a"} | logfmt [200s]))"#, limits).is_ok(),
        "lines are counted in their groups"
    );
}

/// Whether two series are equal except for the last digits, which depend on the order of additions.
fn is_near((left, right): (&Series, &Series)) -> bool {
    let is_near = |((left_ns, left), (right_ns, right)): (&(i64, f64), &(i64, f64))| {
        left_ns == right_ns && (left - right).abs() < 1e-9
    };
    left.labels == right.labels
        && left.samples.len() == right.samples.len()
        && left.samples.iter().zip(&right.samples).all(is_near)
}

proptest! {
    #[test]
    fn simplified_query_has_same_result(text in metric_query(), entries in entries()) {
        let steps = Steps::range(0, 200 * S, 15 * S).unwrap();
        let mut plain = MetricEvaluator::as_written(metric(&text), steps, MetricLimits::default());
        let expected = entries.iter().try_for_each(|entry| plain.push(entry)).and_then(|()| plain.finish());
        let found = evaluate(&metric(&text), steps, MetricLimits::default(), &entries);
        let is_same = match (&found, &expected) {
            (Ok(MetricResult::Matrix(found)), Ok(MetricResult::Matrix(expected))) => {
                found.len() == expected.len() && found.iter().zip(expected).all(is_near)
            }
            _ => found == expected,
        };
        // Unparsable lines do not matter if their fields are not used.
        prop_assert!(
            is_same || matches!(expected, Err(EvalError::Line { .. })),
            "{text}\n{found:?}\n{expected:?}"
        );
    }
}
