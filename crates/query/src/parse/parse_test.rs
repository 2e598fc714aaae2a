use super::*;
use crate::expr::{Field, Literal, Number, Predicate, Text, TimeRange};
use siltstone_core::Severity;
use std::ops::Bound;

/// 2026-01-02T12:00:00Z.
const NOW_NS: i64 = 1_767_355_200_000_000_000;
const SECOND_NS: i64 = 1_000_000_000;

fn query(text: &str) -> Query {
    parse(text, &ParseOptions { now_ns: NOW_NS }).unwrap_or_else(|error| panic!("{}", error.render()))
}

fn expr(text: &str) -> Expr {
    query(text).expr
}

fn error(text: &str) -> ParseError {
    match parse(text, &ParseOptions { now_ns: NOW_NS }) {
        Ok(query) => panic!("{text} is {}", query.expr),
        Err(error) => error,
    }
}

/// Asserts the problem and the marked part of the query.
#[track_caller]
fn assert_error(text: &str, problem: &str, marked: &str) {
    let error = error(text);
    let span = error.span();
    assert_eq!(
        (error.problem().to_string().as_str(), &text[span.start..span.end]),
        (problem, marked),
        "{text}"
    );
    assert!(!error.help().is_empty());
}

fn term(token: &str) -> Expr {
    Expr::Text(Text::Term(token.to_owned()))
}

fn phrase(tokens: &[&str]) -> Expr {
    Expr::Text(Text::Phrase(tokens.iter().map(|token| (*token).to_owned()).collect()))
}

fn prefix(token: &str) -> Expr {
    Expr::Text(Text::Prefix(token.to_owned()))
}

/// An unquoted `name:value`.
fn attribute(name: &str, predicate: Predicate) -> Expr {
    match predicate {
        Predicate::Equals(_) | Predicate::Prefix(_) => {
            Expr::FieldOrWords(Field::Attribute(name.to_owned()), predicate)
        }
        _ => whole(name, predicate),
    }
}

fn whole(name: &str, predicate: Predicate) -> Expr {
    Expr::Field(Field::Attribute(name.to_owned()), predicate)
}

fn equals(text: &str) -> Predicate {
    Predicate::Equals(Literal::bare(text))
}

fn not(expr: Expr) -> Expr {
    Expr::Not(Box::new(expr))
}

fn range(lower: Bound<i64>, upper: Bound<i64>) -> Predicate {
    Predicate::Range(lower.map(Number::Int), upper.map(Number::Int))
}

#[test]
fn words_are_joined_by_and() {
    let both = Expr::And(vec![term("timeout"), term("refused")]);
    assert_eq!(expr("timeout refused"), both);
    assert_eq!(expr("Timeout AND REFUSED"), both);
    assert_eq!(expr("(timeout) (refused)"), both);
    assert_eq!(expr("timeout(refused)"), both);
}

#[test]
fn not_binds_tighter_than_and_and_and_tighter_than_or() {
    let expected =
        Expr::Or(vec![Expr::And(vec![term("a"), not(term("b"))]), Expr::And(vec![term("c"), term("d")])]);
    assert_eq!(expr("a NOT b OR c d"), expected);
    assert_eq!(expr("a AND -b OR c AND d"), expected);
    assert_eq!(expr("a (b OR c)"), Expr::And(vec![term("a"), Expr::Or(vec![term("b"), term("c")])]));
    assert_eq!(expr("-(a OR b)"), not(Expr::Or(vec![term("a"), term("b")])));
}

#[test]
fn match_all_and_pure_negation_are_valid() {
    assert_eq!(expr("*"), Expr::All);
    assert_eq!(expr("-retry"), not(term("retry")));
    assert_eq!(expr("NOT NOT retry"), term("retry"));
    assert_eq!(expr("* -retry"), not(term("retry")));
    assert_eq!(expr("NOT *"), Expr::Nothing);
}

#[test]
fn words_with_punctuation_are_phrases() {
    assert_eq!(expr("10.0.0.1"), phrase(&["10", "0", "0", "1"]));
    assert_eq!(expr("foo-bar"), phrase(&["foo", "bar"]));
    assert_eq!(expr("/api/v1"), phrase(&["api", "v1"]));
    assert_eq!(expr("12:30:45"), phrase(&["12", "30", "45"]));
    assert_eq!(expr("https://example.com"), phrase(&["https", "example", "com"]));
    assert_eq!(expr("std::io::Error"), phrase(&["std", "io", "error"]));
    assert_eq!(expr("a->b"), phrase(&["a", "b"]));
    assert_eq!(expr("C:\\Users\\bob"), phrase(&["c", "users", "bob"]));
    assert_eq!(expr("--verbose"), term("verbose"));
    assert_eq!(expr("[error]"), term("error"));
    assert_eq!(expr("<init>"), term("init"));
    assert_eq!(expr("Größe"), term("größe"));
}

#[test]
fn quoted_text_is_a_phrase() {
    assert_eq!(expr("\"connection refused\""), phrase(&["connection", "refused"]));
    assert_eq!(expr("\"AND\""), term("and"));
    assert_eq!(expr(r#""a \"b\" \\ c""#), phrase(&["a", "b", "c"]));
    assert_eq!(expr(r#""a\nb""#), phrase(&["a", "b"]), "an escape in pasted text separates");
    assert_eq!(expr("-\"a b\""), not(phrase(&["a", "b"])));
    assert_eq!(expr("\"a? (b) c*\""), phrase(&["a", "b", "c"]));
    assert_eq!(expr("body:\"a b\""), phrase(&["a", "b"]));
    assert_eq!(expr("body:(a OR \"b c\")"), Expr::Or(vec![term("a"), phrase(&["b", "c"])]));
    assert_eq!(expr("body:*"), Expr::All);
}

#[test]
fn a_star_at_the_end_makes_a_prefix() {
    assert_eq!(expr("time*"), prefix("time"));
    assert_eq!(expr("/Time*"), prefix("time"));
    assert_eq!(expr("\"time\"*"), prefix("time"));
    assert_eq!(expr("body:time*"), prefix("time"));
}

#[test]
fn tags_and_attributes_are_compared_as_a_whole() {
    assert_eq!(expr("deployment:checkout"), Expr::Field(Field::Deployment, equals("checkout")));
    assert_eq!(expr("pod:web-*"), Expr::Field(Field::Pod, Predicate::Prefix("web-".to_owned())));
    assert_eq!(expr("container:*"), Expr::Field(Field::Container, Predicate::Exists));
    assert_eq!(expr("namespace:shop"), Expr::Namespace(equals("shop")));
    assert_eq!(expr("k8s.node/name:n-1"), attribute("k8s.node/name", equals("n-1")));
    assert_eq!(expr("image:nginx:1.25"), attribute("image", equals("nginx:1.25")));
    assert_eq!(expr("status:500"), attribute("status", equals("500")));
    assert_eq!(expr("status:\"500\""), whole("status", Predicate::Equals(Literal::quoted("500"))));
    assert_eq!(expr("\"weird name\":x"), attribute("weird name", equals("x")));
    assert_eq!(expr("\"severity\":x"), attribute("severity", equals("x")), "names in quotes are attributes");
    assert_eq!(expr("route:\"/a b\"*"), whole("route", Predicate::Prefix("/a b".to_owned())));
    assert_eq!(expr(r"user:a\ b\*"), attribute("user", equals("a b*")));
    assert_eq!(expr("delta:-5"), attribute("delta", equals("-5")));
    assert_eq!(expr("-pod:*"), not(Expr::Field(Field::Pod, Predicate::Exists)));
    assert_eq!(expr("pod:\"\""), expr("-pod:*"));
}

#[test]
fn numbers_are_compared() {
    assert_eq!(
        expr("latency_ms:>250"),
        attribute("latency_ms", range(Bound::Excluded(250), Bound::Unbounded))
    );
    assert_eq!(expr("latency_ms>250"), expr("latency_ms:>250"));
    assert_eq!(
        expr("latency_ms>=250"),
        attribute("latency_ms", range(Bound::Included(250), Bound::Unbounded))
    );
    assert_eq!(expr("latency_ms:<-1"), attribute("latency_ms", range(Bound::Unbounded, Bound::Excluded(-1))));
    assert_eq!(expr("latency_ms<=1"), attribute("latency_ms", range(Bound::Unbounded, Bound::Included(1))));
    assert_eq!(expr("x:[1 TO 5]"), attribute("x", range(Bound::Included(1), Bound::Included(5))));
    assert_eq!(expr("x:{1 TO 5}"), attribute("x", range(Bound::Excluded(1), Bound::Excluded(5))));
    assert_eq!(expr("x:[ 1 TO  5 }"), attribute("x", range(Bound::Included(1), Bound::Excluded(5))));
    assert_eq!(expr("x:[* TO 5]"), attribute("x", range(Bound::Unbounded, Bound::Included(5))));
    assert_eq!(expr("x:[* TO *]"), attribute("x", range(Bound::Unbounded, Bound::Unbounded)));
    let half = Predicate::Range(Bound::Included(Number::Float(0.5)), Bound::Unbounded);
    assert_eq!(expr("\"weird name\">=0.5"), attribute("weird name", half));
    assert_error("x:>5px", "a comparison needs a number, not \"5px\"", "5px");
    assert_error("x:[1 TO b]", "a comparison needs a number, not \"b\"", "b");
    assert_error("x:>*", "a comparison needs a number, not \"*\"", "*");
    assert_error("x:[5 TO 1]", "the range ends before it starts", "[5 TO 1]");
    for (text, range) in
        [("x:{5 TO 5]", "{5 TO 5]"), ("x:[5 TO 5}", "[5 TO 5}"), ("x:{250 TO 250}", "{250 TO 250}")]
    {
        assert_error(text, "the range is empty", range);
        assert!(!error(text).help().contains("swap"), "{text}");
    }
    assert_error("timestamp:{2026-01-01 TO 2026-01-01}", "the range is empty", "{2026-01-01 TO 2026-01-01}");
    assert_error("x:[1, 5]", "the range is incomplete", "[1, 5");
    assert_error("x:[1 TO", "the range is incomplete", "[1 TO");
    assert_error("body>5", "body is a text field and cannot be compared this way", "5");
    assert_error("namespace>=a", "namespace is a text field and cannot be compared this way", "a");
}

#[test]
fn a_comparison_needs_a_field() {
    assert_error("300 > 250", "the comparison has no field", ">");
    assert_error("3 != 5", "the comparison has no field", "!=");
    assert_error("latency: >250", "the comparison has no field", ">");
}

#[test]
fn groups_share_their_field() {
    let pods =
        |names: &[&str]| Expr::Or(names.iter().map(|name| Expr::Field(Field::Pod, equals(name))).collect());
    assert_eq!(expr("pod:(a OR b)"), pods(&["a", "b"]));
    assert_eq!(expr("pod:(a OR (b))  c"), Expr::And(vec![pods(&["a", "b"]), term("c")]));
    assert_eq!(expr("pod:(-a)"), not(Expr::Field(Field::Pod, equals("a"))));
    let status = Expr::Or(vec![
        attribute("status", range(Bound::Included(500), Bound::Unbounded)),
        attribute("status", equals("404")),
    ]);
    assert_eq!(expr("status:(>=500 OR 404)"), status);
    assert_eq!(expr("x:(>1 <5)"), expr("x>1 x<5"));
    assert_error("status:>(5 OR 6)", "a comparison takes one value, not a group", "(");
    assert_error("pod:(a OR deployment:b)", "the group of pod cannot contain another field", "deployment:");
    assert_error("pod:(a OR \"d\":b)", "the group of pod cannot contain another field", "\"d\"");
    assert_error("x:(1 -5)", "a - before a digit in a group is ambiguous: it could be a minus or NOT", "-");
}

#[test]
fn severities_have_names_numbers_and_an_order() {
    let between = |first, last| Expr::Severity(Severity::from_number(first), Severity::from_number(last));
    assert_eq!(expr("severity:warn"), between(13, 16));
    assert_eq!(expr("severity:WARNING"), between(13, 16));
    assert_eq!(expr("severity>=warn"), between(13, 24));
    assert_eq!(expr("severity:>=warn"), between(13, 24));
    assert_eq!(expr("severity>warn"), between(17, 24));
    assert_eq!(expr("severity<=warn"), between(1, 16));
    assert_eq!(expr("severity<warn"), between(1, 12));
    assert_eq!(expr("severity:17"), between(17, 17));
    assert_eq!(expr("severity:unspecified"), between(0, 0));
    assert_eq!(expr("severity:*"), between(1, 24));
    assert_eq!(expr("severity:[info TO error]"), between(9, 20));
    assert_eq!(expr("severity:{info TO error}"), between(13, 16));
    assert_eq!(expr("severity:(warn OR error)"), Expr::Or(vec![between(13, 16), between(17, 20)]));
    for text in
        ["severity>=0", "severity:[0 TO 24]", "severity:[* TO 24]", "severity>=unspecified", "severity>0"]
    {
        assert_eq!(expr(text), between(1, 24), "{text}: no comparison finds entries without a severity");
    }
    assert_eq!(expr("severity:0"), between(0, 0));
    assert_error("severity<=0", "no severity is in this range", "0");
    assert_error("severity:eror", "unknown severity \"eror\"", "eror");
    assert_eq!(error("severity:eror").help(), "did you mean error?");
    assert!(error("severity:loud").help().contains("trace, debug"));
    assert_error("severity>fatal", "no severity is in this range", "fatal");
    assert_error("severity<trace", "no severity is in this range", "trace");
    assert_error("severity:25", "unknown severity \"25\"", "25");
}

#[test]
fn level_and_message_aliases_match_in_any_location() {
    let errors = || Expr::Severity(Severity::ERROR, Severity::from_number(20));
    assert_eq!(expr("level:error"), Expr::Or(vec![attribute("level", equals("error")), errors()]));
    assert_eq!(expr("lvl:(ERROR)"), Expr::Or(vec![attribute("lvl", equals("ERROR")), errors()]));
    assert_eq!(expr("-level:error"), not(expr("level:error")));
    assert_eq!(expr("level>=warn"), expr("severity>=warn"), "attributes are compared with numbers");
    assert_eq!(expr("level:30"), attribute("level", equals("30")), "a logger's own number");
    assert_eq!(expr("\"level\":error"), attribute("level", equals("error")));
    assert_eq!(expr("level:*"), attribute("level", Predicate::Exists));
    let predicate = Predicate::Equals(Literal::quoted("not found"));
    assert_eq!(
        expr("message:\"not found\""),
        Expr::Or(vec![whole("message", predicate), phrase(&["not", "found"])])
    );
    assert_eq!(
        expr("msg:conn*"),
        Expr::Or(vec![attribute("msg", Predicate::Prefix("conn".to_owned())), prefix("conn")])
    );
    for text in ["level:error", "-level:error retry", "msg:refused OR level:warn"] {
        assert_eq!(expr(&expr(text).to_string()), expr(text), "explain shows what can be asked again");
    }
    assert_error("level>=high", "a comparison needs a number, not \"high\"", "high");
}

#[test]
fn times_have_ranges() {
    let second = TimeRange { start_ns: 1_767_323_045 * SECOND_NS, end_ns: 1_767_323_046 * SECOND_NS };
    assert_eq!(expr("timestamp:2026-01-02T03:04:05Z"), Expr::Time(second));
    assert_eq!(
        expr("timestamp:>=2026-01-02T03:04:05Z"),
        Expr::Time(TimeRange { end_ns: i64::MAX, ..second })
    );
    assert_eq!(
        expr("timestamp>2026-01-02T03:04:05Z"),
        Expr::Time(TimeRange { start_ns: second.end_ns, end_ns: i64::MAX })
    );
    assert_eq!(
        expr("timestamp<=2026-01-02T03:04:05Z"),
        Expr::Time(TimeRange { start_ns: i64::MIN, end_ns: second.end_ns })
    );
    let days = TimeRange { start_ns: 1_767_225_600 * SECOND_NS, end_ns: 1_767_398_400 * SECOND_NS };
    assert_eq!(expr("timestamp:[2026-01-01 TO 2026-01-02]"), Expr::Time(days));
    assert_eq!(expr("timestamp:[2026-01-01 TO 2026-01-03}"), Expr::Time(days));
    assert_eq!(
        expr("timestamp:>=15m"),
        Expr::Time(TimeRange { start_ns: NOW_NS - 900 * SECOND_NS, end_ns: i64::MAX })
    );
    assert_eq!(expr("timestamp:>=\"15m ago\""), expr("timestamp>=now-15m"));
    assert_eq!(
        expr("timestamp:(>=2026-01-01T00:00 <2026-01-02)"),
        expr("timestamp>=2026-01-01 timestamp<2026-01-02")
    );
    assert_eq!(expr("timestamp:*"), Expr::All);
    assert_error(
        "timestamp:>=soon",
        "invalid time: \"soon\" is not a date, a time, a duration or a Unix timestamp",
        "soon",
    );
    assert_error(
        "timestamp:[2026-01-02 TO 2026-01-01]",
        "the range ends before it starts",
        "[2026-01-02 TO 2026-01-01]",
    );
}

#[test]
fn syntax_errors_are_located() {
    assert_error("", "the query is empty", "");
    assert_error("  ", "the query is empty", "  ");
    assert_error("a \"b", "unclosed quote", "\"");
    assert_error("pod:\"b", "unclosed quote", "\"");
    assert_error("a (b (c)", "unclosed parenthesis", "(");
    assert_error("(", "unclosed parenthesis", "(");
    assert_error("a b)", "unmatched closing parenthesis", ")");
    assert_error(")", "unmatched closing parenthesis", ")");
    assert_error("a ( )", "empty parentheses", "( )");
    assert_error("pod:()", "empty parentheses", "()");
    assert_error("AND a", "missing operand before AND", "AND");
    assert_error("a OR", "missing operand after OR", "OR");
    assert_error("a AND OR b", "missing operand before OR", "OR");
    assert_error("(a OR) b", "missing operand after OR", "OR");
    assert_error("NOT", "missing operand after NOT", "NOT");
    assert_error("-", "no letter or digit to search for", "-");
    assert_error("- -- ...", "no letter or digit to search for", "-");
    assert_error("a OR -", "no letter or digit to search for", "-");
    assert_error("! retry", "no letter or digit to search for", "!");
    assert_error("\"\"", "no letter or digit to search for", "\"\"");
}

#[test]
fn depth_and_length_are_bounded() {
    let nested = |depth: usize| format!("{}a{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(expr(&nested(DEPTH_MAX)), term("a"));
    assert_eq!(error(&nested(1_000)).problem(), &ParseProblem::TooDeep);
    assert_eq!(error(&nested(30_000)).problem(), &ParseProblem::TooDeep);
    assert_eq!(error(&format!("{}a", "NOT ".repeat(1_000))).problem(), &ParseProblem::TooDeep);
    assert_eq!(error(&"(".repeat(60_000)).problem(), &ParseProblem::TooDeep);
    let long = "a ".repeat(TEXT_BYTES_MAX / 2);
    assert!(matches!(expr(&long), Expr::And(parts) if parts.len() == TEXT_BYTES_MAX / 2));
    assert_eq!(error(&format!("{long}a")).problem(), &ParseProblem::TooLong { bytes: TEXT_BYTES_MAX + 1 });
}

#[test]
fn hints_flag_likely_mistakes() {
    let hint =
        |text: &str| query(text).hints.iter().map(|hint| hint.text.clone()).collect::<Vec<_>>().join("; ");
    assert_eq!(hint("a and b"), "and is read as a search term: the operator is AND");
    assert_eq!(hint("severity=error,"), "severity= is read as text: the field is written severity:value");
    assert_eq!(hint("pod: web-1"), "pod: is read as text: the field is written pod:value");
    assert_eq!(
        hint("timeout | refused | declined"),
        "| refused is searched as text: use OR to match either term; the stages are stats, where, sort, \
         limit, fields, extract, regexp, eval, rename, dedup, top"
    );
    assert_eq!(
        hint("status:5*"),
        "status:5* only matches text: for numbers, write one ? per digit: status:5??"
    );
    assert_eq!(
        hint("ERROR"),
        "ERROR is read as a search term: severity:error finds every entry of that level"
    );
    assert_eq!(
        hint("cannot import 'x' from 'y'"),
        "single quotes are ignored: use double quotes for a phrase"
    );
    for text in ["error refused", "\"error\"", "critical", "severity:error", "err*"] {
        assert_eq!(hint(text), "", "{text}");
    }
    assert!(hint("'connection refused'").contains("double quotes"));
    assert!(hint("“connection refused”").contains("straight"));
    assert_eq!(hint("checkout - \"and\" status:500 \"level\":x status=500"), "");
    assert_eq!(query("a or b").hints[0].span, Span { start: 2, end: 4 });
}

#[test]
fn positions_count_characters() {
    let error = error("größe über \"x");
    assert_eq!((error.position(), error.span().start), (12, 14));
    assert!(
        error.to_string().starts_with("failed to parse the query at character 12: unclosed quote (add a \"")
    );
}

#[test]
fn near_is_extracted_and_does_not_filter() {
    let near = |text: &str| {
        parse(text, &ParseOptions { now_ns: 0 }).map(|query| (query.expr.to_string(), query.near))
    };
    let owned = |text: &str| Some(text.to_owned());
    assert_eq!(near("near:\"payments fail\"").unwrap(), ("*".to_owned(), owned("payments fail")));
    assert_eq!(near("x near:down -retry").unwrap(), ("x AND NOT retry".to_owned(), owned("down")));
    assert_eq!(near("(near:\"db is down\") pod:a").unwrap(), ("pod:a".to_owned(), owned("db is down")));
    assert_eq!(near("\"near\":x").unwrap(), ("\"near\":x".to_owned(), None));
    assert_error("a OR near:b", "near: is not allowed inside OR, NOT or a group", "near:b");
    assert_error("-near:b", "near: is not allowed inside OR, NOT or a group", "near:b");
    assert_error("near:a near:b", "near: appears more than once", "b");
    assert_error("near:\"--\"", "near: has no text to search for", "\"--\"");
    assert_error("near>5", "near is a text field and cannot be compared this way", "5");
}

#[test]
fn pattern_id_requires_all_digits() {
    let hash = "0123456789abcdef0123456789ABCDEF";
    let expr = parse(&format!("pattern:{hash}"), &ParseOptions { now_ns: 0 }).unwrap().expr;
    assert_eq!(expr.to_string(), format!("pattern:{}", hash.to_lowercase()));
    for word in [
        "0123",
        "0123456789abcdef0123456789abcdeg",
        "+123456789abcdef0123456789abcdef",
        "0123456789abcdef0123456789abcdef0",
    ] {
        assert_error(&format!("pattern:{word}"), &format!("{word:?} is not a pattern id"), word);
    }
}

#[test]
fn operator_lookalikes_are_text() {
    assert_eq!(expr("x509: certificate"), Expr::And(vec![term("x509"), term("certificate")]));
    assert_eq!(
        expr("java.net.ConnectException: refused"),
        Expr::And(vec![phrase(&["java", "net", "connectexception"]), term("refused")])
    );
    assert_eq!(expr("\"level\": \"error\""), Expr::And(vec![term("level"), term("error")]));
    assert_eq!(expr("(failed:)"), term("failed"));
    assert_eq!(expr("run - 7 --- done =>"), Expr::And(vec![term("run"), term("7"), term("done")]));
    assert_eq!(expr("\"-\" 500 \"\""), term("500"));
    assert_eq!(expr("at a.B.main()"), Expr::And(vec![term("at"), phrase(&["a", "b", "main"])]));
    assert_eq!(expr("/search?q=1&page=2"), phrase(&["search", "q", "1", "page", "2"]));
    assert_eq!(expr("/var/log/"), phrase(&["var", "log"]));
    assert_eq!(expr("List<String>"), phrase(&["list", "string"]));
    assert_eq!(expr("<34>Oct 11"), Expr::And(vec![phrase(&["34", "oct"]), term("11")]));
    assert_eq!(expr("!!! fatal"), term("fatal"));
    let object = r#"{"a":"x (y","b":{"c":[1,2]},"d":"\"}"}"#;
    let words = phrase(&["a", "x", "y", "b", "c", "1", "2", "d"]);
    assert_eq!(expr(object), words);
    assert_eq!(
        expr(&format!("retry data={object}")),
        Expr::And(vec![term("retry"), phrase(&["data", "a", "x", "y", "b", "c", "1", "2", "d"])])
    );
    let line = r#"{"level":"error","msg":"order (7) failed","port":8080}"#;
    let whole = phrase(&["level", "error", "msg", "order", "7", "failed", "port", "8080"]);
    assert_eq!(
        expr(line),
        Expr::Or(vec![whole, phrase(&["order", "7", "failed"])]),
        "where it was read, the message alone is the body"
    );
}

#[test]
fn error_explains_how_to_quote_pasted_line() {
    let help = |text: &str| error(text).help();
    assert!(
        help("failed to parse (line 7")
            .ends_with("to search for a log line, put it in double quotes: \"failed to parse (line 7\"")
    );
    assert!(help(r#"could not open file "a"#).ends_with(r#": "could not open file \"a""#));
    assert!(!help("(timeout").contains("log line"));
    assert!(
        help("why does checkout fail again?").starts_with("remove the ?"),
        "only search supports questions"
    );
    assert!(!help("checkout failed again severity:eror").contains("log line"));
    assert!(help(&format!("{}(", "word ".repeat(100))).ends_with(r#"escape its own quotes as \""#));
}

#[test]
fn object_end_scan_takes_linear_time() {
    let text = "{\"".repeat(TEXT_BYTES_MAX / 2);
    // The thread's CPU time, which other processes do not affect. A quadratic scan reads a gigabyte.
    let begun = cpu_time::ThreadTime::now();
    assert!(parse(&text, &ParseOptions { now_ns: 0 }).is_err());
    assert!(begun.elapsed() < std::time::Duration::from_secs(1));
}

#[test]
fn only_an_unquoted_value_after_a_colon_matches_words() {
    let ann = || whole("user", equals("Ann"));
    for text in [r#"user:"Ann""#, r#"user:("Ann")"#, "| where user = Ann", "| where user == (Ann)"] {
        assert_eq!(expr(text), ann(), "{text}");
    }
    assert_eq!(expr("user!=Ann"), not(ann()));
    assert_eq!(expr("user:[7]"), whole("user", equals("7")));
    assert_eq!(expr("| where user:Ann"), attribute("user", equals("Ann")));
    assert_eq!(expr("a (user:Ann OR -n:7)").with_whole_values(), expr(r#"a (user:"Ann" OR n!=7)"#));
}

#[test]
fn canonical_text_distinguishes_whole_values_from_words() {
    for text in [
        "user:Ann",
        r#"user:"Ann""#,
        r#"user:"An"*"#,
        r"user:Ann\ Lee",
        "path:/api/v1",
        r"path:\/a.b/",
        "n!=7",
        "n:[7]",
        "NOT n!=true",
        "user!=A*n",
        r#""not"!=7"#,
    ] {
        assert_eq!(expr(text).to_string(), text);
    }
}

#[test]
fn a_pair_compares_the_whole_value_of_a_field() {
    for (pair, same) in [
        ("status=500", "status:[500]"),
        ("status==500", "NOT status!=500"),
        ("-user=Ann", "user!=Ann"),
        (r#"user="Ann \"A\" Lee""#, r#"user:"Ann \"A\" Lee""#),
        (r#"err="a\nb""#, "err:\"a\nb\""),
        ("route=/api/v1* user=*", r#"route:"/api/v1"* user:*"#),
        ("slow (status=500 OR status=502)", "slow (status:[500] OR status:[502])"),
        ("(status=500) -(a=1 b=2)", "status:[500] -(a:[1] b:[2])"),
        ("level=error", r#""level":"error" OR severity:error"#),
        ("pod=web-1", r#"pod:web-1 OR "pod":"web-1""#),
        ("severity=loud near=x", r#""severity":"loud" "near":"x""#),
    ] {
        assert_eq!(expr(pair), expr(same), "{pair}");
    }
}

#[test]
fn a_pair_that_is_no_field_of_its_line_is_text() {
    for (pair, words) in [
        (r"status\=500", r#""status 500""#),
        ("failed (status=500 try=2)", r#"failed "status 500" "try 2""#),
        ("a=1, b=[2] c=?", r#""a 1" "b 2" c"#),
        ("call=run(1)", r#""call run" 1"#),
        ("query:(a=1 OR b=2)", r"query:a\=1 OR query:b\=2"),
    ] {
        assert_eq!(expr(pair), expr(words), "{pair}");
    }
}
