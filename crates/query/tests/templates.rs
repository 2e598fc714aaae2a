//! Examples, errors and properties of queries with parameters.

use proptest::prelude::*;
use siltstone_core::analyze;
use siltstone_query::template::{ParameterType, ParameterValue, Template, TemplateError};
use siltstone_query::{
    Expr, Literal, LiteralTest, Number, Operation, ParseOptions, Pipeline, Predicate, Query, Scalar,
    TableStage, Text, TimeRange, parse,
};

const OPTIONS: ParseOptions = ParseOptions { now_ns: 1_767_355_200_000_000_000 };

/// Declares those of `$t` (text), `$n` (number), `$w` (time range) and `$v` (vector) that the text contains.
fn template(text: &str) -> Result<Template, TemplateError> {
    let all = [
        ("t", ParameterType::Text),
        ("n", ParameterType::Number),
        ("w", ParameterType::TimeRange),
        ("v", ParameterType::Vector),
    ];
    let used = all.into_iter().filter(|(name, _)| text.contains(&format!("${name}")));
    Template::new(text, &used.map(|(name, kind)| (name.to_owned(), kind)).collect::<Vec<_>>())
}

fn text(value: &str) -> (String, ParameterValue) {
    ("t".to_owned(), ParameterValue::Text(value.to_owned()))
}

fn number(value: Number) -> (String, ParameterValue) {
    ("n".to_owned(), ParameterValue::Number(value))
}

fn window(start_ns: i64, end_ns: i64) -> (String, ParameterValue) {
    ("w".to_owned(), ParameterValue::TimeRange(TimeRange { start_ns, end_ns }))
}

fn bound(query: &str, values: &[(String, ParameterValue)]) -> Query {
    parse(&template(query).unwrap().bind(values).unwrap().text, &OPTIONS).unwrap()
}

#[test]
fn parameters_stay_whole_values_in_lists_subqueries_and_expressions() {
    for query in ["| dedup $t", "$t IN (a)", "a:in(b | fields $t)", "| where len(field($t)) > 1"] {
        assert!(matches!(template(query), Err(TemplateError::Misplaced { .. })), "{query}");
    }
    for (query, literal) in [
        ("a:in(b:$n | fields a)", "[5]"),
        ("| dedup a | where b:$n", "[5]"),
        ("| where b:$n or len(a) > 1", "[5]"),
        ("a:in($n, 7) | where len(a) > $n", "5"),
    ] {
        assert_eq!(bound(query, &[number(Number::Int(5))]).text, query.replace("$n", literal));
    }
}

#[test]
fn values_become_literals() {
    for (query, values, expected) in [
        ("$t pod:$t* \"$t\" Outer$Inner $5", vec![text("a b")], "\"a b\" pod:\"a b\"* t \"outer inner\" 5"),
        ("a:$t | where b != $t", vec![text("")], "a:\"\" -b:\"\""),
        (
            "$n a:($n OR 1) b>$n c:{-9 TO $n] | where d < $n",
            vec![number(Number::Int(-5))],
            "5 (a:[-5] OR a:1) b>-5 c:{-9 TO -5] d<-5",
        ),
        (
            "| stats count() as c | where c > $n | limit $n",
            vec![number(Number::Int(7))],
            "| stats count() as c | where c > 7 | limit 7",
        ),
        ("a:[100 TO $n]", vec![number(Number::Float(1e21))], "a:[100 TO 1e21]"),
        (
            "!$t span_near($t, b, 2) contains($t) $t~1^2",
            vec![text("a, b")],
            "-\"a b\" span_near(\"a b\", b, 2) contains(\"a, b\") \"a b\"~1^2",
        ),
        ("a > $n b!=$n", vec![number(Number::Float(-1e-7))], "a>-1e-7 -b:[-1e-7]"),
        ("severity>=$t", vec![text("warn")], "severity>=warn"),
    ] {
        let (actual, expected) = (bound(query, &values), parse(expected, &OPTIONS).unwrap());
        assert_eq!((actual.expr, actual.pipeline), (expected.expr, expected.pipeline), "{query}");
    }
    assert_eq!(
        bound("$w", &[window(-1, 1_000_000_001)]).expr,
        Expr::Time(TimeRange { start_ns: -1, end_ns: 1_000_000_001 })
    );
    let with_vector = Template::new("", &[("v".to_owned(), ParameterType::Vector)]).unwrap();
    assert_eq!(
        with_vector.bind(&[("v".to_owned(), ParameterValue::Vector(vec![1.0]))]).unwrap().vector,
        Some(vec![1.0])
    );
}

#[test]
fn sample_values_do_not_reject_valid_templates() {
    let times = [
        "timestamp>$t",
        "timestamp:{$n TO $n}",
        "timestamp:[2026-01-02 TO now]",
        "timestamp:[1h TO 2030-01-01]",
    ];
    for query in ["pattern:$t", "a:{$n TO $n}", "severity:[error TO $t]", "near:$t -$w", "why is it down?"]
        .into_iter()
        .chain(times)
    {
        template(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    }
}

#[test]
fn invalid_templates_are_rejected() {
    let names = [
        "$t:x",
        "$t > 5",
        "$t != 5",
        "a >$n",
        "| where $t > 5",
        "| fields $t",
        "| stats count() by $t",
        "| stats count(a) | where count($t) > 1",
    ];
    for query in
        ["a$t", "$t$n", "a>$t", "| limit $t", "a:$w", "a:($w)", "a:$n*", "-$n", "$v"].into_iter().chain(names)
    {
        assert!(matches!(template(query), Err(TemplateError::Misplaced { .. })), "{query}");
    }
    assert!(matches!(template("$other"), Err(TemplateError::Undeclared { .. })));
    assert!(matches!(template("\"$t\""), Err(TemplateError::Unused { .. })));
    assert_eq!(template(&"$t ".repeat(129)).unwrap_err(), TemplateError::TooMany);
    let declared = |names: [&str; 2]| {
        Template::new("a", &names.map(|name| (name.to_owned(), ParameterType::Vector))).unwrap_err()
    };
    assert!(matches!(declared(["a", "$b"]), TemplateError::BadName { .. }));
    assert!(matches!(declared(["a", "a"]), TemplateError::Duplicate { .. }));
    assert_eq!(declared(["a", "b"]), TemplateError::SecondVector);
    let Err(TemplateError::Syntax(error)) = template("timestamp>$t $w | stats cuont()") else {
        panic!("expected a syntax error")
    };
    assert_eq!(&error.query()[error.span().start..error.span().end], "cuont");
}

#[test]
fn invalid_values_are_rejected() {
    let error =
        |query: &str, values: &[(String, ParameterValue)]| template(query).unwrap().bind(values).unwrap_err();
    assert!(matches!(error("$t", &[]), TemplateError::Missing { .. }));
    assert!(matches!(error("$t", &[text("a"), window(0, 1)]), TemplateError::Unknown { .. }));
    assert!(matches!(error("$t", &[text("a"), text("a")]), TemplateError::Duplicate { .. }));
    assert!(matches!(error("$t", &[("t".to_owned(), window(0, 1).1)]), TemplateError::WrongType { .. }));
    assert_eq!(error("$t $t", &[text(&"a".repeat(40_000))]), TemplateError::TooLong);
    for (query, value) in [
        ("a $t", text("")),
        ("a | where $t b", text("*|")),
        ("a>$n", number(Number::Float(f64::NAN))),
        ("$w", window(1, 1)),
    ] {
        assert!(matches!(error(query, &[value]), TemplateError::BadValue { .. }), "{query}");
    }
}

/// Replaces the literal `harmless` in a filter.
fn replace(expr: &mut Expr, value: &str, tokens: &[String]) {
    match expr {
        Expr::And(parts) | Expr::Or(parts) => parts.iter_mut().for_each(|part| replace(part, value, tokens)),
        Expr::Not(part) => replace(part, value, tokens),
        Expr::Text(text) if *text == Text::Term("harmless".to_owned()) => {
            *text =
                if let [only] = tokens { Text::Term(only.clone()) } else { Text::Phrase(tokens.to_vec()) };
        }
        Expr::Field(_, Predicate::Equals(literal)) if literal.text == "harmless" => {
            *literal = Literal::quoted(value)
        }
        Expr::Field(_, Predicate::Prefix(prefix)) => value.clone_into(prefix),
        _ => {}
    }
}

fn pieces(all: &'static str) -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(all.split(';').collect::<Vec<_>>()), 0..8)
        .prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_text_value_changes_only_its_literal(
        query in prop::sample::select(vec![
            "a $t b",
            "-$t OR body:$t | limit 5",
            "a:$t b:($t OR c) \"d e\":$t* {\"f\":1}",
            "a | where b = $t and $t | sort c",
            "a:$t| stats count() by b | where b != $t | limit 5",
        ]),
        value in prop_oneof![any::<String>(),
            pieces("\";\\;\n; ;*;|;$t;| limit 1; OR ;(;);{;};:;-;a;5;near:x")],
    ) {
        let mut tokens = Vec::new();
        analyze::tokens(value.as_bytes(), &mut String::new(), |token, _| tokens.push(token.to_owned()));
        let Ok(actual) = template(query).unwrap().bind(&[text(&value)]) else {
            prop_assert!(tokens.is_empty() && !query.starts_with("a:"));
            return Ok(());
        };
        let (actual, mut expected) =
            (parse(&actual.text, &OPTIONS).unwrap(), bound(query, &[text("harmless")]));
        replace(&mut expected.expr, &value, &tokens);
        if let Some(Pipeline::Stats(stats)) = &mut expected.pipeline
            && let TableStage::Where(Scalar { operation: Operation::Test(test), .. }) = &mut stats.stages[0]
 && let LiteralTest::Compare(_, literal, _) = &mut **test
        {
            *literal = Literal::quoted(&value);
        }
        prop_assert_eq!(
            (actual.expr, actual.near, actual.pipeline),
            (expected.expr, expected.near, expected.pipeline)
        );
    }

    #[test]
    fn no_template_panics(
        query in pieces("$t;$n;$w;$; ; ;é;a:;timestamp:;severity>;[;];{;}; TO ;(;);\";\\;*;| where ;| limit "),
    ) {
        if let Err(TemplateError::Syntax(error)) = template(&query) {
            prop_assert!(error.render().contains('^'));
        }
    }
}

#[test]
fn a_bound_number_matches_only_whole_values() {
    let filter = bound("a:$n b:($n OR c) msg:$n pod:$n d>$n", &[number(Number::Int(-7))]).expr;
    let expected = r"a:[-7] b:([-7] OR c) msg:-7 pod:-7 d>-7";
    assert_eq!(filter, parse(expected, &OPTIONS).unwrap().expr);
}
