//! A parser for logfmt (`key=value`) lines.

use super::json::quoted;
use siltstone_line::text_end;
use std::borrow::Cow;

/// Visits each key and value. Keys without a value are skipped unless `keeps_empty` is set.
///
/// As in Loki, a word with a stray `=` or `"` is not a pair, even `url=/x?a=b`, and an unterminated quote
/// extends to the end of the line.
///
/// # Errors
/// With `is_strict`, fails at the first malformed pair. Otherwise it is skipped.
pub(crate) fn each_pair<'l>(
    line: &'l str,
    is_strict: bool,
    keeps_empty: bool,
    mut each: impl FnMut(&'l str, Cow<'l, str>),
) -> Result<(), String> {
    let mut rest = line;
    loop {
        rest = rest.trim_start_matches(|letter: char| letter <= ' ');
        if rest.is_empty() {
            return Ok(());
        }
        let (key, behind) = rest.split_at(
            rest.find(|letter: char| letter <= ' ' || letter == '=' || letter == '"').unwrap_or(rest.len()),
        );
        let (value, length) = match behind.strip_prefix('=') {
            _ if key.is_empty() || behind.starts_with('"') => (None, word_length(rest)),
            Some(value) if value.starts_with('"') => match quoted(value) {
                Some((text, length)) => (Some(text), key.len() + 1 + length),
                None => (None, key.len() + 1 + text_end(value.as_bytes(), 0).unwrap_or(value.len())),
            },
            Some(value) => {
                let value = &value[..word_length(value)];
                ((!value.contains(['=', '"'])).then_some(Cow::Borrowed(value)), key.len() + 1 + value.len())
            }
            None => (Some(Cow::Borrowed("")), key.len()),
        };
        match value {
            Some(value) if keeps_empty || !value.is_empty() => each(key, value),
            None if is_strict => {
                return Err(format!(
                    "expected key=value at character {}",
                    line[..line.len() - rest.len()].chars().count() + 1
                ));
            }
            _ => {}
        }
        rest = &rest[length..];
    }
}

/// Returns the length of the text before the next whitespace.
fn word_length(text: &str) -> usize {
    text.find(|letter: char| letter <= ' ').unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn pairs(line: &str, is_strict: bool, keeps_empty: bool) -> Result<String, String> {
        let mut found = Vec::new();
        each_pair(line, is_strict, keeps_empty, |key, value| found.push(format!("{key}:{value}")))?;
        Ok(found.join("|"))
    }

    #[test]
    fn pairs_are_parsed_and_other_words_skipped() {
        let line = r#"at=info msg="a \"b\" c" url=/x?a=b&c=d alone empty= "quoted" x"y z=1"#;
        assert_eq!(pairs(line, false, false).unwrap(), r#"at:info|msg:a "b" c|z:1"#);
        assert_eq!(pairs("a= b c=1", false, true).unwrap(), "a:|b:|c:1");
    }

    #[test]
    fn lines_in_other_formats_have_only_their_well_formed_pairs() {
        for (line, expected) in [
            (r#"z=1 a="open b=2"#, "z:1"),
            (r#"a="bad \q c=3" b=2"#, "b:2"),
            (r#"{"msg":"retry n=3 user=ann"}"#, "n:3"),
            (r#"Order(id="7", total=5)"#, "Order(id:7|total:5)"),
            (r#"token=YQ== =x a="1"b=2"#, "a:1|b:2"),
        ] {
            assert_eq!(pairs(line, false, false).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn strict_mode_stops_at_first_malformed_pair() {
        assert_eq!(pairs("a=1 b=2", true, false).unwrap(), "a:1|b:2");
        assert!(pairs("a=1 =2", true, false).unwrap_err().contains("character 5"));
        assert!(pairs("ä=1 b=\"x", true, false).unwrap_err().contains("character 5"));
    }

    proptest! {
        #[test]
        fn no_line_panics(line in r#"[a"=\\ \tä]{0,20}"#) {
            for is_strict in [false, true] {
                let _ = pairs(&line, is_strict, true);
            }
        }
    }
}
