//! Distinguishes LogQL from native queries and pasted log lines.

use crate::query::{RangeOp, VectorOp};

/// Whether a text is meant as LogQL. It need not parse, so that a mistake gets LogQL's error.
#[must_use]
pub fn is_logql(text: &str) -> bool {
    let mut text = text.trim_start();
    while let Some((_, rest)) = text.strip_prefix('#').and_then(|comment| comment.split_once('\n')) {
        text = rest.trim_start();
    }
    let Some((head, selector)) = text.split_once('{') else { return false };
    if head.chars().all(|letter| letter == '(' || letter.is_whitespace()) {
        return starts_with_matcher(selector);
    }
    // Arithmetic may precede the first function, as in `100 * sum(…)`.
    let head = head.trim_start_matches(|letter: char| {
        letter.is_ascii_digit() || letter.is_whitespace() || "(.+-*/".contains(letter)
    });
    let (function, rest) = split_name(head);
    let is_call = (rest.starts_with('(') || matches!(split_name(rest).0, "by" | "without"))
        && !rest.contains(['"', '|']);
    let function = function.to_ascii_lowercase();
    let is_known = RangeOp::named(&function).is_some() || VectorOp::named(&function).is_some();
    let has_range = selector.contains('[');
    is_call && if starts_with_matcher(selector) { is_known || has_range } else { is_known && has_range }
}

/// Rejects JSON objects, and maps such as `{user=ann}`.
fn starts_with_matcher(text: &str) -> bool {
    let (name, rest) = split_name(text);
    let has_line_filter = rest.contains("|=") || rest.contains("|~");
    let Some(value) = rest.strip_prefix(['=', '!']).filter(|_| !name.is_empty()) else {
        return rest.starts_with('}') && has_line_filter;
    };
    has_line_filter || value.trim_start().chars().next().is_none_or(|first| "=~\"`}".contains(first))
}

fn split_name(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    let rest =
        text.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter));
    (&text[..text.len() - rest.len()], rest.trim_start())
}

#[cfg(test)]
mod tests {
    use super::is_logql;
    use proptest::prelude::*;

    #[test]
    fn valid_and_mistaken_logql_is_detected() {
        for text in [
            r#"{app="a"}"#,
            "# all {pods}\n ( { app !~ `a` } | json )",
            r#"100 * sum by (pod) (rate({app="a"}[5m]))"#,
            r#"label_replace(quantile_over_time(0.5, {a="b"} | unwrap c [1m]), "a", "b", "c", "d")"#,
            "{app=",
            r#"{service.name="a"}"#,
            r#"{app=a} |= "b""#,
            r#"{} |= "b""#,
            r#"rate({app="a"})"#,
            "rate({app=a}[5m])",
            r#"rat({app="a"}[$__auto])"#,
        ] {
            assert!(is_logql(text), "{text}");
        }
    }

    #[test]
    fn native_queries_and_log_lines_are_not_logql() {
        for text in [
            "500",
            "{}",
            "rate (limit OR quota)",
            r#"{"app":"a |= b"}"#,
            "{user=ann, id=3} | stats count()",
            "{name='ann'}",
            "status:{200 TO 300}",
            "count (status:{200 TO 300})",
            r#""{app=\"a\"}""#,
            r#"contains("{app=`a`}[5m]")"#,
            r#"requests_total{code="500"} [1]"#,
            r#"handle({id="7"})"#,
            r#"slow query rate({app="a"}[5m])"#,
        ] {
            assert!(!is_logql(text), "{text}");
        }
    }

    proptest! {
        #[test]
        fn detection_never_panics(text in "[{}(=!#\n \"aé1\u{2003}]{0,12}") {
            let _ = is_logql(&text);
        }
    }
}
