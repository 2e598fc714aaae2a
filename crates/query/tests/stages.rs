//! Examples, errors and properties of stages.

use proptest::prelude::*;
use siltstone_query::{
    Aggregation, BucketStep, Comparison, EntryField, Function, GroupKey, Literal, LiteralTest, MissingFields,
    NamedField, Operation, ParseOptions, ParseProblem, Pipeline, Query, SortKey, Stats, TableStage,
    TimeBuckets, has_stages, is_semantic_query, near_query, parse, question_words,
};
use std::collections::BTreeSet;

const OPTIONS: ParseOptions = ParseOptions { now_ns: 1_767_355_200_000_000_000 };

fn query(text: &str) -> Query {
    parse(text, &OPTIONS).unwrap_or_else(|error| panic!("{}", error.render()))
}

#[test]
fn columns_are_group_keys_and_then_aggregates() {
    let parsed = query(
        "status>=500 | stats count() as n, p999(ms) by pod as p, time(5m) | where n>10 | sort -n | limit 3 \
         | fields n, time",
    );
    let stats = Stats {
        by: vec![
            GroupKey::Field(NamedField { name: "p".to_owned(), field: EntryField::Pod }),
            GroupKey::Time {
                name: "time".to_owned(),
                buckets: TimeBuckets {
                    step: BucketStep::Nanoseconds(300_000_000_000),
                    zone: None,
                    fill: false,
                },
            },
        ],
        aggregates: vec![
            Aggregation { name: "n".to_owned(), function: Function::Count, field: None },
            Aggregation {
                name: "p99.9(ms)".to_owned(),
                function: Function::Percentile(0.999),
                field: Some(EntryField::Named("ms".to_owned())),
            },
        ],
        stages: vec![
            TableStage::Where(
                Operation::Test(LiteralTest::Compare(Comparison::Greater, Literal::bare("10"), None).into())
                    .of([Operation::Column(2).of([])]),
            ),
            TableStage::Sort(vec![SortKey { by: 2, is_descending: true }]),
            TableStage::Limit(3),
        ],
        computed: Vec::new(),
        output: vec![2, 1],
    };
    assert_eq!((parsed.expr, parsed.pipeline), (query("status>=500").expr, Some(Pipeline::Stats(stats))));
}

#[test]
fn spellings_have_one_canonical_text() {
    for (text, canonical) in [
        ("error|stats count|sort count desc", r#"| stats count() | sort "count()" desc"#),
        (
            "| stats COUNT(*) AS n BY level | sort by count() DESC, severity asc",
            "| stats count() as n by severity as level | sort n desc, level",
        ),
        (
            "| stats median(a.b), percentile(\"x y\", 99.9) by time(90m) as t",
            "| stats p50(a.b), p99.9(\"x y\") by time(90m) as t",
        ),
        (
            "| stats count() as n by a | where a:x* or a != y*",
            "| stats count() as n by a | where a = x* or not a = y*",
        ),
        (
            "| stats count() as n by a | where not(n<1 or a:x)and a!=\"5\"",
            "| stats count() as n by a | where not (n < 1 or a = x) and a != \"5\"",
        ),
        (
            "| stats count() by pod | fields count() as n | sort pod",
            "| stats count() as n by pod | sort pod | fields n",
        ),
        (
            "| fields ms as d, \"pod\" | sort d desc | limit 9 | limit 20",
            "| sort ms desc | limit 9 | fields ms as d, \"pod\"",
        ),
        ("| fields ms as d | stats max(d), max(timestamp)", "| stats max(ms) as \"max(d)\", max(timestamp)"),
        ("| sort a | sort b", "| sort b, a"),
        ("web-1 | limit 5", "| limit 5"),
    ] {
        let pipeline = query(text).pipeline.unwrap();
        assert_eq!(pipeline.canonical_text().unwrap(), canonical);
        assert_eq!(query(canonical).pipeline, Some(pipeline));
    }
    assert_eq!(
        ["level", "\"pod\""].map(EntryField::of_name),
        [EntryField::Severity, EntryField::Named("pod".to_owned())]
    );
}

#[test]
fn where_on_entries_is_part_of_the_filter() {
    for (text, filter) in [
        ("a OR b | where status >= 500", "(a OR b) status>=500"),
        ("| where pod = web and not \"x y\" < -5 or code != 7", "pod:web -\"x y\"<-5 OR -code:[7]"),
        (
            "| where status:(>= 500 or 404) | where level == error timeout",
            "status:(>=500 OR 404) level:\"error\" timeout",
        ),
    ] {
        let parsed = query(text);
        assert_eq!((parsed.expr, parsed.pipeline), (query(filter).expr, None), "{text}");
    }
    let parsed = query("db.go:77 | where é = 5 | stats count() by pod");
    let spans: Vec<&str> =
        parsed.names.iter().map(|used| &parsed.text[used.span.start..used.span.end]).collect();
    assert_eq!(spans, ["db.go:77", "é = 5"]);
    let missing: BTreeSet<String> = parsed.fields().map(str::to_owned).collect();
    assert_eq!(parsed.where_missing(MissingFields::ForGood(&missing)), query("\"db.go:77\" \"é 5\"").expr);
    assert_eq!(
        parsed.hints_of_missing(&missing, &BTreeSet::new()),
        ["db.go:77, é = 5 are read as text: no entry has such fields"]
    );
}

#[test]
fn other_pipe_characters_are_text() {
    let protected = ["\"a | limit 5\"", "(a | limit 5)", "a \\| limit 5", r#"{"msg":"a \" | limit 5"}"#];
    for text in
        ["a | limit=5", "a |stats: 3", "a|sort.go", "a | WHERE b", "a | limits"].into_iter().chain(protected)
    {
        assert!(!has_stages(text) && query(text).pipeline.is_none(), "{text}");
    }
    assert!(has_stages("a | b | limit") && has_stages(r#"{"a":"("} main() | limit 5"#));
}

#[test]
fn errors_mark_the_argument_and_suggest_a_fix() {
    let many = |count: usize, item: &str| {
        (0..count).map(|index| item.replace('#', &index.to_string())).collect::<Vec<_>>().join(",")
    };
    for (text, marked, help) in [
        ("| stats cuont()", "cuont", "did you mean count?"),
        ("| stats dc(a)", "dc", "count_distinct"),
        ("| stats by pod", "by", "for example"),
        ("| stats sum()", ")", "for example"),
        ("| stats count() by a b", "b", "for example"),
        ("| stats count() as n by pod | where sum(x) > 1", "sum(x)", "the columns are pod, n"),
        ("| stats count() as n | where n > 5ms", "5ms", "without a unit"),
        ("| stats count() by timestamp", "timestamp", "time(5m)"),
        ("| stats count() as n by a | fields n as a", "n as a", "rename"),
        ("| fields a, b as a", "b as a", "rename"),
        ("| limit 5 | head 2", "head", "| limit 10"),
        ("| where lenn(a) > 1", "lenn", "did you mean len?"),
        ("| limit 10001", "10001", "export"),
        ("web-1 | limit exceeded", "exceeded", "double quotes"),
        ("| limit 5 | where a", "where", "move where before limit"),
        ("| where ", "", "for example"),
        ("| where near:x | stats count()", "stats", "remove near:"),
        (&format!("| stats count() by {}", many(17, "a#")), "a16", "remove some"),
        (&format!("| stats {}", many(33, "sum(a#)")), "sum(a32)", "remove some"),
        (&format!("| sort {}", many(9, "a#")), "a8", "remove some"),
        (&format!("| fields {}", many(65, "a#")), "a64", "remove some"),
    ] {
        let error = parse(text, &OPTIONS).expect_err(text);
        assert_eq!(&text[error.span().start..error.span().end], marked, "{}", error.render());
        assert!(error.help().contains(help), "{}", error.render());
    }
    let deep = format!("| stats count() | where {}", "(not ".repeat(5_000));
    assert_eq!(parse(&deep, &OPTIONS).unwrap_err().problem(), &ParseProblem::TooDeep);
}

#[test]
fn semantic_search_keeps_the_stages() {
    assert_eq!(question_words("why does it fail | limit 5"), None);
    for filter in ["a OR b | limit 5", "| limit 5"] {
        let text = near_query("x | sort y", filter);
        assert!(is_semantic_query(&text, 0));
        assert_eq!((query(&text).expr, query(&text).pipeline), (query(filter).expr, query(filter).pipeline));
    }
}

/// Generates texts from pieces separated by `;`.
fn pieces(all: &'static str, count_max: usize) -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(all.split(';').collect::<Vec<_>>()), 0..count_max)
        .prop_map(|pieces| pieces.concat())
}

/// Generates mostly valid pipelines with arbitrary names and values.
fn pipeline_text() -> impl Strategy<Value = String> {
    let name = || {
        let quoted = prop_oneof!["\\PC{1,5}", "pod|by|not|desc|count|time|level", "[\"\\\\| ({]{1,3}"];
        prop_oneof![
            "[a-z][a-z0-9._-]{0,4}",
            quoted.prop_map(|name| format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\"")))
        ]
    };
    let head = prop::sample::select(vec![
        "",
        "| stats count() as %0 by %1, %2",
        "| stats sum(%2) as %0, p@(%1) by time(@0ms) as %1, level as %2",
        "| stats percentile(%0, @.@) as %1, count(%0) as %2 by %0",
    ]);
    let tail = pieces(
        "| sort %0 desc, -%1 ;| limit 1@ ;| fields %2, %0 ;| fields %1 as z ;| where not (%1 > @ or (%1 = \
         -@ or %1:0) and %1<1) ",
        4,
    );
    (head, tail, [name(), name(), name()], 1..100_u32).prop_map(|(head, tail, names, number)| {
        let text = format!("{head} {tail}").replace('@', &number.to_string());
        names.iter().enumerate().fold(text, |text, (index, name)| text.replace(&format!("%{index}"), name))
    })
}

fn check(text: &str) -> Result<(), TestCaseError> {
    match parse(text, &OPTIONS) {
        Ok(parsed) => {
            prop_assert!(
                parsed
                    .names
                    .iter()
                    .all(|used| text[used.span.start..used.span.end].contains(&used.name)
                        || text.contains('\\'))
            );
            let hints =
                parsed.hints_of_missing(&parsed.fields().map(str::to_owned).collect(), &BTreeSet::new());
            prop_assert!(hints.len() <= parsed.names.len());
            if let Some(pipeline) = parsed.pipeline
                && let Some(canonical) = pipeline.canonical_text()
            {
                prop_assert_eq!(query(&canonical).pipeline, Some(pipeline));
            }
        }
        Err(error) => prop_assert!(
            text.get(error.span().start..error.span().end).is_some() && error.render().contains('^')
        ),
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn no_stage_panics(
        head in "\\| (stats|where|sort|limit|fields|stats count\\(\\) as n by a \\| (where|sort|fields)) ",
        rest in pieces(" ; ;|;| sort ;| where ;(;);,;\";\\;{;};a;n;é;count;p9;percentile;time; by ; as ;not ; or ;-;*;5;5m;>;=;!=;:", 10),
    ) {
        check(&(head + &rest))?;
    }

    #[test]
    fn no_expression_panics(
        head in "(\\| limit 1 |\\| top a |\\| eval n = a )?\\| (eval é =|where|top|dedup|rename|extract|regexp) ",
        rest in pieces(" ; ;(;);,;\"<é>\";\";\\;a;n;é;len(;if(;field(; in ;:in(;| fields a;not ; and ; from ; as ;-;*;/;1e;5m;>;=;:", 10),
    ) {
        check(&(head + &rest))?;
    }

    #[test]
    fn the_canonical_text_parses_back_to_the_same_pipeline(text in pipeline_text()) {
        check(&text)?;
    }

    /// `¦` is punctuation without a special meaning.
    #[test]
    fn pipe_without_keyword_is_punctuation(
        line in pieces("a ;b;| ;|x; | ;limit=5 ;sort.go ;Stats ;fieldset ;(c);\"d | limit 1\"", 10),
    ) {
        prop_assert!(!has_stages(&line));
        let meaning = |text: &str| parse(text, &OPTIONS).ok().map(|parsed| (parsed.expr, parsed.pipeline));
        prop_assert_eq!(meaning(&line), meaning(&line.replace('|', "¦")));
    }
}
