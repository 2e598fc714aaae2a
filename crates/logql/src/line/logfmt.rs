//! A parser for logfmt (`key=value`) lines.

use super::json::quoted;
use std::borrow::Cow;

/// Visits each key and value. Malformed words such as `a"b` are skipped, as are keys without a value unless `keeps_empty` is set.
///
/// # Errors
/// With `is_strict`, fails at the first malformed pair.
pub(crate) fn each_pair<'l>(line: &'l str, is_strict: bool, keeps_empty: bool, mut each: impl FnMut(&'l str, Cow<'l, str>)) -> Result<(), String> {
    let mut rest = line;
    loop {
        rest = rest.trim_start_matches(|letter: char| letter <= ' ');
        if rest.is_empty() {
            return Ok(());
        }
        let (key, behind) = rest.split_at(rest.find(|letter: char| letter <= ' ' || letter == '=' || letter == '"').unwrap_or(rest.len()));
        let word = word_length(rest);
        let pair = match behind.strip_prefix('=') {
            Some(value) if value.starts_with('"') => {
                let whole = quoted(value).filter(|(_, length)| value[*length..].starts_with(|letter: char| letter <= ' ') || value.len() == *length);
                whole.map(|(text, length)| (text, key.len() + 1 + length))
            }
            Some(value) => {
                let value = &value[..word - key.len() - 1];
                // A URL with `?a=b` is a valid value, except in strict mode.
                (!is_strict || !value.contains(['=', '"'])).then_some((Cow::Borrowed(value), word))
            }
            None if behind.starts_with('"') => None,
            None => Some((Cow::Borrowed(""), key.len())),
        };
        match pair {
            Some((value, length)) if !key.is_empty() => {
                if keeps_empty || !value.is_empty() {
                    each(key, value);
                }
                rest = &rest[length..];
            }
            _ if is_strict => return Err(format!("expected key=value at character {}", line[..line.len() - rest.len()].chars().count() + 1)),
            _ => rest = &rest[word..],
        }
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
    fn pairs_are_read_and_other_words_passed_over() {
        let line = r#"at=info msg="a \"b\" c" url=/x?a=b&c=d alone empty= "quoted" x"y z=1"#;
        assert_eq!(pairs(line, false, false).unwrap(), r#"at:info|msg:a "b" c|url:/x?a=b&c=d|z:1"#);
        assert_eq!(pairs("a= b c=1", false, true).unwrap(), "a:|b:|c:1");
        assert_eq!(pairs(r#"a="open b=2"#, false, false).unwrap(), "b:2");
    }

    #[test]
    fn strict_reading_ends_at_the_first_thing_that_is_no_pair() {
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
