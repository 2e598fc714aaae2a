//! All text of an entry in lower case, so that one substring search rules out most entries for a rule.

use aho_corasick::{AhoCorasick, MatchKind};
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
    /// Whether it contains none of the [`Prefilter`]'s texts.
    is_ruled_out: bool,
}

impl FoldedEntry {
    pub(crate) fn fill(&mut self, entry: &Entry, id: &str, prefilter: &Prefilter) {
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
        // With whole vectors, the loops over the text need no scalar ends.
        text.resize(text.len().next_multiple_of(32), 0);
        let (mut bits, mut has_escape) = (0_u8, false);
        for byte in text.iter_mut() {
            (bits, has_escape) = (bits | *byte, has_escape | (*byte == b'\\'));
            byte.make_ascii_lowercase();
        }
        let is_ascii_letter = |at: usize| match text[at..] {
            [b'\\', b'u', b'0', b'0', b'3', digit, ..] => digit.is_ascii_digit(),
            [b'\\', b'u', b'0', b'0', high, ..] => matches!(high, b'4'..=b'7'),
            [b'\\', b'u', b'0' | b'2', b'1', ..] => true,
            // İ, ſ and the Kelvin sign.
            [0xc4, 0xb0, ..] | [0xc5, 0xbf, ..] | [0xe2, 0x84, 0xaa, ..] => true,
            _ => false,
        };
        let escapes = || memchr::memchr_iter(b'\\', text);
        self.is_ascii =
            bits.is_ascii() && !(has_escape && escapes().any(|at| text.get(at + 1) == Some(&b'u')));
        self.has_other_spellings = !self.is_ascii
            && escapes().chain(memchr::memchr3_iter(0xc4, 0xc5, 0xe2, text)).any(is_ascii_letter);
        self.is_ruled_out = prefilter.0.as_ref().is_some_and(|texts| !texts.is_match(&text));
    }

    /// Returns `false` only if the entry certainly lacks one of the texts, which the prefilter must know.
    #[inline]
    pub(crate) fn may_contain(&self, all: &[RequiredText]) -> bool {
        let has = |any: &RequiredText| any.0.iter().any(|finder| finder.find(&self.text).is_some());
        self.has_other_spellings || all.iter().all(|any| any.0.is_empty() || !self.is_ruled_out && has(any))
    }
}

/// Finds in one pass whether an entry has a text that any clause or mask requires.
pub(crate) struct Prefilter(Option<AhoCorasick>);

impl Prefilter {
    /// Takes the texts of each clause and mask. The first known one is enough to rule it out.
    pub(crate) fn new(required: &[&[RequiredText]]) -> Self {
        let firsts = required.iter().filter_map(|all| all.iter().find(|any| !any.0.is_empty()));
        let texts = Vec::from_iter(firsts.flat_map(|any| &any.0).map(Finder::needle));
        let build = || AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(&texts).ok();
        // A few separate searches are faster.
        Self((texts.len() > 4).then(build).flatten())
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
