use super::*;
use crate::{Boost, LineRegex, Literal, Matcher, SpanWord};
use proptest::prelude::*;

fn equals(value: &Value, predicate: &Predicate) -> bool {
    matches!(predicate, Predicate::Equals(literal) if literal.text == value.to_string())
}

/// Returns the body with brackets around its highlights.
fn marked(expr: &Expr, body: impl AsRef<[u8]>) -> String {
    let mut marked = body.as_ref().to_vec();
    for range in highlight(expr, body.as_ref(), equals).into_iter().rev() {
        marked.insert(range.end, b'>');
        marked.insert(range.start, b'<');
    }
    String::from_utf8_lossy(&marked).into_owned()
}

fn query(text: &str) -> Expr {
    crate::parse(text, &crate::ParseOptions { now_ns: 0 }).expect("a query").expr
}

fn contains(text: &str, ignores_case: bool) -> Expr {
    Expr::Contains(Needle { text: text.to_owned(), ignores_case })
}

fn regex(pattern: &str) -> Expr {
    Expr::Regex(LineRegex::new(pattern).expect("a regular expression"))
}

fn word(term: &str) -> SpanQuery {
    SpanQuery::Word(SpanWord::Term(term.to_owned()))
}

#[test]
fn a_long_field_name_is_compared_whole() {
    let key = "k".repeat(300);
    let (Expr::Field(_, seven) | Expr::FieldOrWords(_, seven)) = query("a:7") else { panic!("not a field") };
    let expr = Expr::Field(Field::Attribute(format!("{key}a")), seven);
    let found = marked(&expr, format!(r#"{{"{key}a":7,"{key}b":7}}"#));
    assert_eq!(found, format!(r#"{{"{key}a":<7>,"{key}b":7}}"#));
}

#[test]
fn words_phrases_and_prefixes_are_highlighted_as_whole_tokens() {
    assert_eq!(marked(&query("err"), "ERR error err."), "<ERR> error <err>.");
    assert_eq!(marked(&query("conn*"), "Connection reconnect"), "<Connection> reconnect");
    assert_eq!(
        marked(&query("\"no route\" route"), "no way, no-route, route"),
        "no way, <no-route>, <route>"
    );
    let wildcard = Expr::Text(Text::Matching(Matcher::wildcard("*exception").expect("a wildcard")));
    assert_eq!(
        marked(&Expr::Boost(Box::new(wildcard), Boost(2_000)), "java.io.IOException: x"),
        "java.io.<IOException>: x"
    );
}

#[test]
fn offsets_follow_the_analyzer() {
    assert_eq!(
        marked(&query("error caused"), "\x1b[31mERROR\x1b[0m boom\\nCaused"),
        "\x1b[31m<ERROR>\x1b[0m boom\\n<Caused>"
    );
    assert_eq!(marked(&query("état"), r"\u00e9tat \u{1b}[0mÉtat"), r"<\u00e9tat> \u{1b}[0m<État>");
    assert_eq!(marked(&query("new"), r"C:\new"), r"C:\<new>");
    assert_eq!(marked(&query("连接 menü"), "数据库连接失败 Menu\u{308}"), "数据库<连接>失败 <Menu\u{308}>");
    assert_eq!(marked(&query("y"), b"\xff\xfex\xe2\x82y"), "\u{fffd}\u{fffd}x\u{fffd}<y>");
}

#[test]
fn only_the_words_of_a_span_are_highlighted() {
    let near = SpanQuery::Near { parts: vec![word("disk"), word("full")], slop: 1, is_ordered: true };
    assert_eq!(
        marked(&Expr::Text(Text::Span(near)), "full disk is full, a disk"),
        "full <disk> is <full>, a disk"
    );
}

#[test]
fn substrings_and_regular_expressions_ignore_word_boundaries() {
    assert_eq!(marked(&contains("nect", false), "connect NECT"), "con<nect> NECT");
    assert_eq!(marked(&contains("Sk", true), "diſ\u{212a} DISK"), "di<ſ\u{212a}> DI<SK>");
    assert_eq!(marked(&regex(r"\d+ms|x*"), "took 25ms"), "took <25ms>");
    assert_eq!(whole_characters("aé日".as_bytes(), 2..4), 1..6);
    assert_eq!(whole_characters(b"\xc3\xa9\x80\x80", 2..3), 2..3);
}

#[test]
fn the_value_of_a_matching_field_is_highlighted() {
    let status = |text: &str| {
        Expr::Field(Field::Attribute("status".to_owned()), Predicate::Equals(Literal::bare(text)))
    };
    assert_eq!(marked(&status("500"), r#"{"took":500,"status":500}"#), r#"{"took":500,"status":<500>}"#);
    assert_eq!(marked(&status("ok"), "msg=x status=\"ok\""), "msg=x status=\"<ok>\"");
    assert_eq!(marked(&status("500"), "msg=x status=200"), "msg=x status=200");
}

#[test]
fn parts_that_did_not_contribute_are_not_highlighted() {
    assert_eq!(marked(&query("a OR NOT b"), "a b"), "<a> b");
    assert_eq!(marked(&query("(a AND b) OR c"), "a c"), "a <c>");
    assert_eq!(marked(&query("(a AND NOT b) OR c"), "a b c"), "a b <c>");
    assert_eq!(marked(&query("(a AND pod:x) OR c"), "a c"), "<a> <c>");
    assert_eq!(marked(&query("a AND b"), "a"), "<a>", "b matched in an attribute");
}

#[test]
fn only_the_first_ranges_are_returned() {
    let ranges = highlight(&query("b OR a"), "a b ".repeat(500).as_bytes(), equals);
    assert_eq!(ranges, (0..HIGHLIGHTS_MAX).map(|at| 2 * at..2 * at + 1).collect::<Vec<_>>());
}

fn bodies() -> impl Strategy<Value = Vec<u8>> {
    let parts =
        ["a", "B", "ab", "é", "日", "7", " ", " ", "=", "\"", "\\n", "\\u00e9", "\x1b[31m", "\u{301}", "ſ"]
            .map(str::as_bytes);
    prop::collection::vec(prop::sample::select([&parts[..], &[b"\xff", b"\xe2\x82"]].concat()), 0..24)
        .prop_map(|parts| parts.concat())
}

proptest! {
    #[test]
    fn a_term_has_one_range_per_occurrence(
        body in bodies(),
        term in prop::sample::select(vec!["a", "b", "ab", "7"]),
    ) {
        let mut count = 0;
        analyze::tokens(&body, &mut String::new(), |token, _| count += usize::from(token == term));
        let ranges = highlight(&query(term), &body, equals);
        prop_assert_eq!(ranges.len(), count);
        prop_assert!(ranges.into_iter().all(|range| body[range].eq_ignore_ascii_case(term.as_bytes())));
    }

    #[test]
    fn ranges_are_ordered_and_keep_characters_whole(body in bodies()) {
        static EXPR: std::sync::LazyLock<Expr> = std::sync::LazyLock::new(|| {
            Expr::Or(vec![
                query("a* OR \"b 7\" OR é OR 日 OR \"a\":7"),
                contains("S", true),
                contains("b ", false),
                regex(r"7."),
            ])
        });
        let ranges = highlight(&EXPR, &body, equals);
        prop_assert!(ranges.windows(2).all(|pair| pair[0].end < pair[1].start));
        for range in ranges {
            let parts =
                [&body[..range.start], &body[range.clone()], &body[range.end..]].map(String::from_utf8_lossy);
            prop_assert!(!range.is_empty() && parts.concat() == String::from_utf8_lossy(&body));
        }
    }
}
