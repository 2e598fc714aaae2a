//! Expressions, lists and the hints for other languages' syntax.

use siltstone_query::{
    Datum, EntryField, Operation, ParseOptions, Pipeline, Query, Scalar, has_stages, parse,
};

const OPTIONS: ParseOptions = ParseOptions { now_ns: 1_767_355_200_000_000_000 };

fn query(text: &str) -> Query {
    parse(text, &OPTIONS).unwrap_or_else(|error| panic!("{}", error.render()))
}

/// Returns the text of the field `x` after some stages.
fn value(stages: &str) -> String {
    let Some(Pipeline::Entries(mut stages)) = query(&format!("| limit 1 | {stages} | fields x")).pipeline
    else {
        panic!()
    };
    let scalar = Scalar::from(stages.fields.remove(0).field);
    let value = scalar.evaluate(&|input| {
        let text = match input {
            Operation::Field(EntryField::Body) => "é took 12 ms <a> took 7 ms",
            Operation::Field(EntryField::Named(name)) => match name.as_str() {
                "a" | "wait_ms" | "x-y" => "7",
                "took" => "1m30s",
                "tags" => r#"["p","q"]"#,
                "at" => "2026-01-02T13:00:00+01:00",
                _ => return Datum::Null,
            },
            _ => return Datum::Null,
        };
        Datum::Text(text.into())
    });
    value.into_text().map_or_else(|| "null".to_owned(), Into::into)
}

#[test]
fn expressions_compute_with_units() {
    for (expression, expected) in [
        ("1+a*2-a/2", "11.5"),
        ("-(a - 1) % 4 * 1e-1", "-0.2"),
        ("9007199254740993 - 1 + 1", "9007199254740993"),
        ("coalesce(a / 0, took + 1, missing * 2, field(\"x-y\"))", "7"),
        ("round(took / 7, 1) + 100ms", "13s"),
        ("concat(9MB / took, \" \", took / 1m, missing, \" \", 1KiB - a)", "100000 1.5 1017B"),
        ("at + took", "2026-01-02T12:01:30Z"),
        ("at > now-1m and at < 2026-01-03", "true"),
        ("wait_ms > 6ms and took > 1m and not a > 6ms", "true"),
        ("tags = \"q\" and a not in (1, 2) and missing = null and a = wait_ms", "true"),
        ("if(tags != \"q\" or missing < 1, 1)", "null"),
        ("concat(round(-2.5), round(1250, -2), floor(-0.5), abs(-3))", "-31300-13"),
        ("concat(upper(substr(body, 1, 3)), substr(body, -2), len(body))", "É Tms26"),
        (r#"split_part(replace_regex(body, "\d+", "$1"), " ", -2)"#, "$1"),
    ] {
        assert_eq!(value(&format!("eval x = {expression}")), expected, "{expression}");
    }
}

#[test]
fn a_capture_needs_the_whole_pattern() {
    for (stage, expected) in [
        (r#"extract "took <x> ms""#, "12"),
        (r#"extract "<x> took""#, "é"),
        (r#"extract "&lt;a> <_> <x>""#, "7 ms"),
        (r#"extract "<<x>>""#, "a"),
        (r#"extract "took <x> ms<_>!""#, "null"),
        (r#"regexp "(\d)(?<y>z)?m(?<x>\d+)" from took"#, "30"),
    ] {
        assert_eq!(value(stage), expected, "{stage}");
    }
}

#[test]
fn conditions_in_filter_syntax_stay_filters() {
    for (text, filter) in [
        ("| where timeout -status:500", "timeout -status:500"),
        ("| where -ms>5 or conn* a-b>1", "-ms>5 OR conn* a-b>1"),
        ("| where pod = (a or b) and size > 5M", "pod:(a OR b) size>5M"),
        ("| where contains(\"a\") and path = /a/b", "contains(\"a\") path:\"/a/b\""),
        ("| where a not in (x, \"y z\")", "-a:(\"x\" OR \"y z\")"),
        ("a:in(x,y) pod NOT IN (p)", "a:(\"x\" OR \"y\") -pod:p"),
        ("| rename wait_ms as w | where w > 1s or w:x", "wait_ms>1s OR wait_ms:x"),
        ("WHERE a IN (x)", "where (a:\"x\" OR \"a in x\")"),
    ] {
        assert_eq!(query(text).expr, query(filter).expr, "{text}");
    }
    let mixed = query("| where len(a) > 1 and pod = web and timeout and conn* and (re*)");
    assert_eq!(
        (mixed.expr.staged().count(), mixed.expr.without_staged()),
        (1, query("pod:web timeout conn* re*").expr)
    );
    assert_eq!(Vec::from_iter(mixed.stage_names.iter().map(|used| &used.name)), ["a"]);
}

#[test]
fn other_syntax_is_text_with_a_hint() {
    for (text, hint) in [
        ("a | top of the list", "| top 5 pod"),
        ("a | extract \"b\"", "names no field"),
        ("a | top 5 pod | head 2", "| limit 10"),
        ("a |STATS count", "did you mean stats?"),
        ("a | frobnicate", "the stages are"),
        ("-/uid=[0-9]+/", "line_regex(\"uid=[0-9]+\")"),
        (r"/a\sb/", "line_regex"),
        ("user:(a, b)", "user:in(a, b)"),
        ("user in (a, b)", "FIELD:in("),
    ] {
        assert!(!has_stages(text), "{text}");
        assert!(query(text).hints[0].text.contains(hint), "{text}: {:?}", query(text).hints);
    }
    assert_eq!(query(r"a || top b /time(out|d)\w*/ msg:(a b)").hints, []);
    assert!(query("| where lowr(a) = b").hints[0].text.contains("unknown function"));
}

#[test]
fn expressions_cannot_grow_without_bound() {
    for expression in [
        format!("a{}", ", x = x + x".repeat(40)),
        "1 + ".repeat(5_000) + "1",
        "len(".repeat(5_000),
        "1 = (".repeat(5_000),
    ] {
        assert!(parse(&format!("| limit 1 | eval x = {expression}"), &OPTIONS).is_err(), "{expression}");
    }
    assert_eq!(value(&format!("eval x = body{}", ", x = replace(x, \" \", body)".repeat(20))), "null");
}

#[test]
fn ids_that_look_like_numbers_compare_exactly() {
    for (condition, expected) in [
        ("a = 89490200001234567891", "true"),
        ("a = 89490200001234567892 or a = b or 89490200001234567892 = a", "false"),
        ("a in (89490200001234567890, 89490200001234567892)", "false"),
        ("a < b and b > a and a < 89490200001234567892 and a > 9", "true"),
        (r#"concat("007") = 7 or concat("713752e1") = 7137520 or "0e12" = concat("0e34")"#, "false"),
        (r#"concat("1.5") = 1.50 and concat("007") = 007 and concat("007") >= 7"#, "true"),
    ] {
        let ids = r#"eval a = "89490200001234567891", b = "89490200001234567892""#;
        assert_eq!(value(&format!("{ids} | eval x = {condition}")), expected, "{condition}");
    }
}

#[test]
fn a_line_end_is_not_part_of_a_capture() {
    for end in ["", "\n", "\r\n"] {
        for stage in [r#"extract "port <x>""#, r#"regexp "(?<x>\d+)$""#, r#"regexp "port (?<x>.*)""#] {
            assert_eq!(value(&format!("eval line = \"port 61000{end}\" | {stage} from line")), "61000");
        }
        assert!(siltstone_query::LineRegex::new(r"\d$").unwrap().is_match(format!("port 1{end}").as_bytes()));
    }
}
