//! All text of an entry in lower case, so that one substring search rules out most entries for a rule.

use memchr::memmem::Finder;
use siltstone_core::{Entry, Value};
use std::io::Write;

/// The body, the tags, the id, and the names and values of the attributes, with a NUL between them.
#[derive(Default)]
pub(crate) struct FoldedEntry {
    pub(crate) text: Vec<u8>,
    /// Also `false` if it has a numeric escape.
    pub(crate) is_ascii: bool,
    /// Whether a word may appear in another spelling: with an escape, or a letter such as the Kelvin sign.
    has_other_spellings: bool,
}

impl FoldedEntry {
    pub(crate) fn fill(&mut self, entry: &Entry, id: &str) {
        let text = &mut self.text;
        text.clear();
        text.extend_from_slice(&entry.body);
        for (name, value) in entry.attributes.iter() {
            text.push(0);
            text.extend_from_slice(name.as_bytes());
            text.push(0);
            match value {
                Value::Str(value) => text.extend_from_slice(value.as_bytes()),
                // Writing to a vector cannot fail.
                value => drop(write!(text, "{value}")),
            }
        }
        for other in [&entry.deployment, &entry.pod, &entry.container, id] {
            text.push(0);
            text.extend_from_slice(other.as_bytes());
        }
        text.make_ascii_lowercase();
        let is_ascii_letter = |at: usize| match text[at..] {
            [b'\\', b'u', b'0', b'0', b'3', digit, ..] => digit.is_ascii_digit(),
            [b'\\', b'u', b'0', b'0', high, ..] => matches!(high, b'4'..=b'7'),
            [b'\\', b'u', b'0' | b'2', b'1', ..] => true,
            // İ, ſ and the Kelvin sign.
            [0xc4, 0xb0, ..] | [0xc5, 0xbf, ..] | [0xe2, 0x84, 0xaa, ..] => true,
            _ => false,
        };
        let escapes = || memchr::memchr_iter(b'\\', text);
        self.is_ascii = text.is_ascii() && !escapes().any(|at| text.get(at + 1) == Some(&b'u'));
        self.has_other_spellings = !self.is_ascii
            && escapes().chain(memchr::memchr3_iter(0xc4, 0xc5, 0xe2, text)).any(is_ascii_letter);
    }

    /// Returns `false` only if the entry certainly lacks the text.
    pub(crate) fn may_contain(&self, required: &RequiredText) -> bool {
        required.0.is_empty()
            || self.has_other_spellings
            || required.0.iter().any(|finder| finder.find(&self.text).is_some())
    }
}

/// Alternatives, one of which every matching entry contains. Empty if none are known.
#[derive(Default)]
pub(crate) struct RequiredText(Vec<Finder<'static>>);

impl RequiredText {
    /// Uses the longest run of ASCII letters and digits of each text, because the rest may be escaped.
    pub(crate) fn any_of<'a>(texts: impl IntoIterator<Item = &'a str>) -> Self {
        let finder = |text: &str| {
            let runs = text.split(|letter: char| !letter.is_ascii_alphanumeric());
            let longest =
                runs.max_by_key(|run| run.len()).filter(|run| !run.is_empty() && text.is_ascii())?;
            Some(Finder::new(&longest.to_ascii_lowercase()).into_owned())
        };
        Self(texts.into_iter().map(finder).collect::<Option<_>>().unwrap_or_default())
    }
}
