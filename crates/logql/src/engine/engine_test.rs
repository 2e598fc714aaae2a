use super::*;
use crate::generate::{entries, log_query, metric_query};
use crate::line::ERROR_LABEL;
use crate::query::{LabelPick, LogQuery, Metric, Parser, Pipeline, Query, RangeAggregation, Selector, Stage};
use crate::{
    Entry, Labels, LogLine, LogfmtOptions, MetricEvaluator, MetricLimits, RequiredLiteral, Steps, evaluate,
    parse,
};
use proptest::prelude::*;

fn log(text: &str) -> LogQuery {
    match parse(text).unwrap() {
        Query::Log(log) => log,
        Query::Metric(metric) => panic!("{metric} asks for numbers"),
    }
}

fn metric(text: &str) -> Metric {
    match parse(text).unwrap() {
        Query::Metric(metric) => metric,
        Query::Log(log) => panic!("{log} asks for lines"),
    }
}

fn labels(needs: &PushdownFilters<'_>) -> Vec<String> {
    needs
        .labels
        .iter()
        .map(|need| format!("{} {:?} {}", need.filter, need.origin, need.passes_errors))
        .collect()
}

#[test]
fn requirements_hold_for_every_matching_line() {
    let query = log(
        r#"{app="a"} |= "refused" != "x" |~ "time(d)? out" | json | status >= 500 | pod="x" | line_format "{{.msg}}" |= "later" | near="slow""#,
    );
    let needs = query.needs();
    assert_eq!((needs.matchers.len(), needs.lines.len(), needs.near.as_slice()), (1, 3, ["slow"].as_slice()));
    assert_eq!(
        needs.texts.iter().map(|any| any[0].text.as_str()).collect::<Vec<_>>(),
        ["refused", "time", " out"]
    );
    assert_eq!(labels(&needs), [r"status>=500 Json true", r#"pod="x" Json false"#]);
}

#[test]
fn labels_created_by_query_are_not_requirements() {
    for (text, expected) in [
        (
            r#"| a="1" | json | b="1" | logfmt | c="1""#,
            vec![r#"a="1" Stored false"#, r#"b="1" Json false"#, r#"c="1" JsonThenLogfmt false"#],
        ),
        (r#"| json a, b="c" | a="1" | b="1" | d="1""#, vec![r#"a="1" Json false"#, r#"d="1" Stored false"#]),
        (r#"| label_format a="x", b=c | a="1" | b="1" | c="1""#, vec![]),
        (r#"| keep a | a="1""#, vec![]),
        (r#"| line_format "x" | json | a="1""#, vec![]),
        (
            r#"| json | a > 1 | b > 1 | __error__="" | c > 1"#,
            vec!["a>1 Json false", "b>1 Json false", "c>1 Json true"],
        ),
        (
            r#"| json | a > 1 | drop __error__ | b > 1 | __error__="""#,
            vec!["a>1 Json true", "b>1 Json false"],
        ),
    ] {
        assert_eq!(labels(&log(&format!("{{app=\"a\"}} {text}")).needs()), expected, "{text}");
    }
}

#[test]
fn grafanas_histogram_is_a_count() {
    let metric = metric(
        r#"sum by (level, detected_level) (count_over_time({app="a"} |= "x" | drop __error__ [15s]))"#,
    );
    let evaluator = MetricEvaluator::new(&metric, Steps::instant(0), MetricLimits::default());
    let count = evaluator.ranges().next().unwrap().as_count().unwrap();
    assert_eq!(count.by, CountBy::Only(vec!["level".to_owned(), "detected_level".to_owned()]));
    assert_eq!((count.is_bytes, count.needs.lines.len(), count.needs.labels.len()), (false, 1, 0));
}

#[test]
fn queries_that_inspect_lines_are_not_counts() {
    let is_count = |text: &str| {
        let metric = metric(text);
        let evaluator = MetricEvaluator::new(&metric, Steps::instant(0), MetricLimits::default());
        evaluator.ranges().all(|range| range.as_count().is_some())
    };
    for text in [
        r#"rate({app="a"}[5m])"#,
        r#"sum(count_over_time({app="a"} | json [5m]))"#,
        r#"count_over_time({app="a"} | detected_level="error" | line_format "x" [5m])"#,
        r#"count_over_time({app="a"} | status > 5 | __error__="" [5m])"#,
        r#"sum(bytes_rate({app="a"} | near="slow" [5m])) / sum(rate({app="a"}[5m]))"#,
        r#"absent_over_time({app="a"} | json [5m])"#,
    ] {
        assert!(is_count(text), "{text}");
    }
    for text in [
        r#"sum by (method) (count_over_time({app="a"} | json [5m]))"#,
        r#"sum(count_over_time({app="a"} | json | level="error" [5m]))"#,
        r#"count_over_time({app="a"} | status > 5 [5m])"#,
        r#"count_over_time({app="a"} | drop pod | pod="x" [5m])"#,
        r#"sum_over_time({app="a"} | unwrap x [5m])"#,
        r#"bytes_over_time({app="a"} | line_format "x" [5m])"#,
    ] {
        assert!(!is_count(text), "{text}");
    }
}

fn passes(stages: Vec<Stage>, entry: &Entry) -> Option<LogLine> {
    LogQuery { selector: Selector::default(), pipeline: Pipeline { stages } }.line(entry)
}

/// Whether an entry meets a label condition, checked with a separate query.
fn meets(query: &LogQuery, need: &LabelPushdown<'_>, entry: &Entry) -> bool {
    let (json, logfmt) = (Parser::Json(Vec::new()), Parser::Logfmt(LogfmtOptions::default()));
    let parsers = match need.origin {
        LabelOrigin::Stored => Vec::new(),
        LabelOrigin::Json => vec![json],
        LabelOrigin::Logfmt => vec![logfmt],
        LabelOrigin::JsonThenLogfmt => vec![json, logfmt],
        LabelOrigin::LogfmtThenJson => vec![logfmt, json],
    };
    // Drop errors before the filter, so that only the filter's own errors remain.
    let drop = Stage::Drop(vec![LabelPick { name: ERROR_LABEL.to_owned(), test: None }]);
    let stages =
        parsers.into_iter().map(Stage::Parse).chain([drop, Stage::Labels(need.filter.clone())]).collect();
    let has_error = |line: &LogLine| line.parsed.get(ERROR_LABEL).is_some();
    let holds = passes(stages, entry).is_some_and(|line| need.passes_errors || !has_error(&line));
    let parsers =
        query.pipeline.stages.iter().filter(|stage| matches!(stage, Stage::Parse(_))).cloned().collect();
    holds || (need.passes_errors && passes(parsers, entry).is_some_and(|line| has_error(&line)))
}

fn has_needs(query: &LogQuery, entry: &Entry) -> bool {
    let needs = query.needs();
    let has = |needed: &RequiredLiteral| {
        if needed.ignores_case {
            entry.line.to_lowercase().contains(&needed.text.to_lowercase())
        } else {
            entry.line.contains(&needed.text)
        }
    };
    needs
        .matchers
        .iter()
        .all(|matcher| matcher.test.holds(entry.labels.get(&matcher.name).unwrap_or_default()))
        && needs.lines.iter().all(|filter| filter.passes(&entry.line))
        && needs.texts.iter().all(|any| any.iter().any(has))
        && needs.labels.iter().all(|need| meets(query, need, entry))
}

/// A reference implementation of an engine's count.
fn counts(
    count: &Count<'_>,
    range: &RangeAggregation,
    steps: &Steps,
    entries: &[Entry],
) -> Vec<(Labels, Vec<u64>)> {
    let mut counts: Vec<(Labels, Vec<u64>)> = Vec::new();
    for entry in entries.iter().filter(|entry| has_needs(&range.log, entry)) {
        let labels = entry.all_labels();
        let labels = match &count.by {
            CountBy::Only(names) => labels.only(names),
            CountBy::AllBut(names) => labels.without(names),
        };
        let place = counts.iter().position(|(other, _)| *other == labels).unwrap_or_else(|| {
            counts.push((labels, vec![0; steps.len()]));
            counts.len() - 1
        });
        for (step, total) in counts[place].1.iter_mut().enumerate() {
            let (after_ns, until_ns) = range.window_ns(steps.time_ns(step));
            let is_within = after_ns < entry.timestamp_ns && entry.timestamp_ns <= until_ns;
            *total += if !is_within {
                0
            } else if count.is_bytes {
                entry.line.len() as u64
            } else {
                1
            };
        }
    }
    counts
}

proptest! {
    #[test]
    fn result_lines_satisfy_all_requirements(text in log_query(), entries in entries()) {
        let query = log(&text);
        for entry in entries.iter().filter(|entry| query.line(entry).is_some()) {
            prop_assert!(has_needs(&query, entry), "{text}\n{entry:?}\n{:?}", query.needs());
        }
    }

    #[test]
    fn engine_count_equals_line_count(text in metric_query(), entries in entries()) {
        let metric = metric(&text);
        let steps = Steps::range(0, 200_000_000_000, 15_000_000_000).unwrap();
        let mut given = MetricEvaluator::new(&metric, steps, MetricLimits::default());
        let ranges: Vec<_> = given.ranges().cloned().collect();
        for (index, range) in ranges.iter().enumerate() {
            let done = match range.as_count() {
                Some(count) => given.give_counts(index, counts(&count, range, &steps, &entries)),
                None => entries.iter().try_for_each(|entry| given.push_to(index, entry)),
            };
            prop_assume!(done.is_ok());
        }
        prop_assert_eq!(
            given.finish(),
            evaluate(&metric, steps, MetricLimits::default(), &entries),
            "{}",
            text
        );
    }
}
