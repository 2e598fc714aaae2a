//! LogQL pattern expressions: `<ip> - <user> "<method> <_>"`.

use super::slotted::SlottedText;
use siltstone_core::pattern::{ESCAPE_BYTE, SLOT_BYTE};

/// Literal text with captures. `<name>` is a named capture, and `<_>` is an unnamed one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LinePattern {
    text: String,
    parts: Vec<LinePatternPart>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum LinePatternPart {
    Text(String),
    Place(Option<String>),
}

impl LinePattern {
    /// Parses a pattern that extracts labels. At least one capture must be named.
    ///
    /// # Errors
    /// Returns a description of the problem, without a full stop.
    pub fn with_names(text: &str) -> Result<Self, String> {
        let pattern = Self::parse(text)?;
        if pattern.names().next().is_none() {
            Err(format!("the pattern {text:?} has no named capture, such as <method>"))
        } else {
            Ok(pattern)
        }
    }

    /// Parses a pattern for a line filter. No capture may be named.
    ///
    /// # Errors
    /// Returns a description of the problem, without a full stop.
    pub fn without_names(text: &str) -> Result<Self, String> {
        let pattern = Self::parse(text)?;
        if let Some(name) = pattern.names().next() {
            return Err(format!("a line filter cannot extract labels: use <_> instead of <{name}>"));
        }
        Ok(pattern)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            if let Some((name, behind)) = place(rest) {
                if matches!(parts.last(), Some(LinePatternPart::Place(_))) {
                    return Err(format!(
                        "the pattern {text:?} has two consecutive captures: put text before <{name}>"
                    ));
                }
                parts.push(LinePatternPart::Place((name != "_").then(|| name.to_owned())));
                rest = behind;
                continue;
            }
            let letter = rest.chars().next().map_or(1, char::len_utf8);
            match parts.last_mut() {
                Some(LinePatternPart::Text(text)) => text.push_str(&rest[..letter]),
                _ => parts.push(LinePatternPart::Text(rest[..letter].to_owned())),
            }
            rest = &rest[letter..];
        }
        Ok(Self { text: text.to_owned(), parts })
    }

    /// Returns the original text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the names of the captures.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            LinePatternPart::Place(name) => name.as_deref(),
            LinePatternPart::Text(_) => None,
        })
    }

    /// Returns the literals between the captures. A matching line contains all of them.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            LinePatternPart::Text(text) => Some(text.as_str()),
            LinePatternPart::Place(_) => None,
        })
    }

    /// Whether the whole line matches. A capture is never empty.
    #[must_use]
    pub fn matches(&self, line: &str) -> bool {
        let (mut rest, mut is_place) = (line, false);
        for (index, part) in self.parts.iter().enumerate() {
            let LinePatternPart::Text(text) = part else {
                is_place = true;
                continue;
            };
            // After a capture the literal may appear anywhere later, but the last literal must end the line.
            let is_last = index + 1 == self.parts.len();
            let begin = match (is_place, is_last) {
                (false, _) => rest.starts_with(text.as_str()).then_some(0),
                (true, true) => rest.ends_with(text.as_str()).then(|| rest.len() - text.len()),
                (true, false) => find_after_first_char(rest, text),
            };
            match begin {
                Some(begin) if begin > 0 || !is_place => rest = &rest[begin + text.len()..],
                _ => return false,
            }
            is_place = false;
        }
        if is_place { !rest.is_empty() } else { rest.is_empty() }
    }

    /// Visits each named capture and its text. If the line does not match, only the captures before the
    /// mismatch are visited.
    pub fn captures<'p, 'l>(&'p self, line: &'l str, mut each: impl FnMut(&'p str, &'l str)) {
        let mut rest = line;
        let mut parts = self.parts.iter().peekable();
        while let Some(part) = parts.next() {
            match part {
                LinePatternPart::Text(text) => match rest.strip_prefix(text.as_str()) {
                    Some(behind) => rest = behind,
                    None => return,
                },
                LinePatternPart::Place(name) => {
                    let end = match parts.peek() {
                        Some(LinePatternPart::Text(text)) => find(rest, text).unwrap_or(rest.len()),
                        _ => rest.len(),
                    };
                    if let Some(name) = name {
                        each(name, &rest[..end]);
                    }
                    rest = &rest[end..];
                }
            }
        }
    }

    /// Like [`captures`](Self::captures), for all lines of a stored pattern. Returns `None` if the bounds of
    /// a capture depend on the slots.
    pub(crate) fn captures_with_slots<'p, 'l>(
        &'p self,
        mut rest: SlottedText<'l>,
    ) -> Option<Vec<(&'p str, SlottedText<'l>)>> {
        let is_plain = |byte: u8| byte.is_ascii() && !matches!(byte, ESCAPE_BYTE | SLOT_BYTE);
        self.text.bytes().all(is_plain).then_some(())?;
        let last = self.parts.iter().rposition(|part| matches!(part, LinePatternPart::Place(Some(_))))?;
        let mut captures = Vec::new();
        for (index, part) in self.parts[..=last].iter().enumerate() {
            let length = match (part, self.parts.get(index + 1)) {
                (LinePatternPart::Text(text), _) if rest.starts_with(text.as_bytes())? => text.len(),
                (LinePatternPart::Text(_), _) => break,
                (_, Some(LinePatternPart::Text(text))) => rest.length_before(text.as_bytes())?,
                _ => rest.bytes.len(),
            };
            let taken = rest.take(length);
            if let LinePatternPart::Place(Some(name)) = part {
                captures.push((name.as_str(), taken));
            }
        }
        Some(captures)
    }
}

/// If a text starts with a capture, returns its name and the remaining text.
fn place(text: &str) -> Option<(&str, &str)> {
    let (name, behind) = text.strip_prefix('<')?.split_once('>')?;
    let is_name = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    is_name.then_some((name, behind))
}

/// Like [`str::find`], which takes longer to prepare than to search a short line.
fn find(line: &str, text: &str) -> Option<usize> {
    // Preparing a substring search takes longer than this usually does.
    let (line, text) = (line.as_bytes(), text.as_bytes());
    let rare = text.iter().position(|byte| *byte != b' ').unwrap_or(0);
    match text.get(rare).filter(|_| text.len() <= 32) {
        Some(byte) => {
            memchr::memchr_iter(*byte, line.get(rare..)?).find(|start| line[*start..].starts_with(text))
        }
        None => memchr::memmem::find(line, text),
    }
}

/// Finds a text in a line, skipping at least one character.
fn find_after_first_char(line: &str, text: &str) -> Option<usize> {
    let first = line.chars().next()?.len_utf8();
    line[first..].find(text).map(|place| first + place)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn captures(pattern: &str, line: &str) -> Vec<(String, String)> {
        let mut found = Vec::new();
        LinePattern::with_names(pattern)
            .unwrap()
            .captures(line, |name, value| found.push((name.to_owned(), value.to_owned())));
        found
    }

    #[test]
    fn captures_yield_labels_until_first_mismatch() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let line = r#"10.0.0.1 - bob "GET /a b" 200"#;
        assert_eq!(
            captures(r#"<ip> - <user> "<method> <_>" <status>"#, line),
            [pair("ip", "10.0.0.1"), pair("user", "bob"), pair("method", "GET"), pair("status", "200")]
        );
        assert_eq!(captures("<a>:<b>", "no colon"), [pair("a", "no colon")]);
        assert_eq!(captures("level=<level>", "other"), []);
        assert_eq!(captures("<a> is < <b>", "x is < y"), [pair("a", "x"), pair("b", "y")]);
    }

    #[test]
    fn pattern_filters_match_whole_line() {
        let matches = |pattern: &str, line: &str| LinePattern::without_names(pattern).unwrap().matches(line);
        for (pattern, line) in [
            ("GET <_> took <_>", "GET /a took 5ms"),
            ("<_>", "x"),
            ("", ""),
            ("<_>b", "ab b"),
            ("a<_>b<_>", "a b b"),
            ("<_>aa", "aaa"),
        ] {
            assert!(matches(pattern, line), "{pattern} {line}");
        }
        for (pattern, line) in [
            ("GET <_>", "a GET b"),
            ("GET <_>", "GET "),
            ("<_>", ""),
            ("", "x"),
            ("a<_>b", "ab"),
            ("a", "ab"),
            ("<_>b", "b"),
        ] {
            assert!(!matches(pattern, line), "{pattern} {line}");
        }
    }

    #[test]
    fn invalid_input_reports_the_reason() {
        assert!(LinePattern::with_names("<_> x").unwrap_err().contains("has no named capture"));
        assert!(LinePattern::with_names("<a><b>").unwrap_err().contains("put text before <b>"));
        assert!(LinePattern::without_names("<a> x").unwrap_err().contains("<_>"));
    }

    proptest! {
        #[test]
        fn pattern_filter_matches_equivalent_regex(
            pattern in "(a|b|ä|<_>x){0,5}(<_>)?",
            line in "[abäx]{0,10}",
        ) {
            let expression = format!("^{}$", pattern.replace("<_>", ".+"));
            let expected = regex::Regex::new(&expression).unwrap().is_match(&line);
            prop_assert_eq!(
                LinePattern::without_names(&pattern).unwrap().matches(&line),
                expected,
                "{} {}",
                pattern,
                line
            );
        }
    }
}
