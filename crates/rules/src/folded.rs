//! All text of an entry in lower case, so that one substring search rules out most entries for a rule.

use crate::decode::{DECODINGS_MAX, Decoded};
use crate::fingerprints::{FINGERPRINT_BYTES, Fingerprints};
use memchr::memmem::Finder;
use siltstone_core::{Entry, Value};
use std::io::Write;

/// The body, the tags, the id, and the names and values of the attributes, with a NUL between them. For
/// masks, their decoded forms follow.
#[derive(Default)]
pub(crate) struct FoldedEntry {
    pub(crate) text: Vec<u8>,
    /// Also `false` if it has a numeric escape.
    pub(crate) is_ascii: bool,
    /// Whether a word may appear in another spelling: with an escape, or a letter such as the Kelvin sign.
    has_other_spellings: bool,
    /// A bit for each group of the [`Prefilter`] that it may contain.
    pub(crate) groups: u64,
}

impl FoldedEntry {
    pub(crate) fn fill(&mut self, entry: &Entry, id: &str, prefilter: &Prefilter, is_decoded: bool) {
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
        let mut start = 0;
        for _ in (0..DECODINGS_MAX).filter(|_| is_decoded) {
            let Some(decoded) = Decoded::of(&text[start..]) else { break };
            text.push(0);
            start = text.len();
            text.extend(decoded.text);
        }
        // With whole vectors, the loops over the text need no scalar ends. A fingerprint can start at the
        // last byte.
        text.resize((text.len() + FINGERPRINT_BYTES - 1).next_multiple_of(32), 0);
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
        self.groups = prefilter.tables.iter().rfold(0, |all, table| all << 8 | u64::from(table.find(text)));
    }

    /// Returns `false` only if the entry certainly lacks one of the texts.
    #[inline]
    pub(crate) fn may_contain(&self, required: &RequiredTexts) -> bool {
        let has = |any: &RequiredText| any.0.iter().any(|finder| finder.find(&self.text).is_some());
        required.all.is_empty()
            || self.has_other_spellings
            || self.groups & required.groups != 0 && required.all.iter().all(has)
    }
}

/// Finds which clauses and masks an entry may match, faster than a search for each.
#[derive(Default)]
pub(crate) struct Prefilter {
    groups: Vec<Vec<Vec<u8>>>,
    tables: Vec<Fingerprints>,
}

impl Prefilter {
    /// Returns the bit that is set if an entry contains one of the texts. Dissimilar texts cause more false
    /// positives.
    pub(crate) fn add_group(&mut self, texts: &[impl AsRef<[u8]>]) -> u64 {
        let texts = Vec::from_iter(texts.iter().map(|text| text.as_ref().to_vec()));
        // Further groups share the bits.
        let known = self.groups.iter().position(|known| *known == texts);
        let bit = known.unwrap_or(self.groups.len()) % u64::BITS as usize;
        if known.is_none() {
            self.tables.resize(self.tables.len().max(bit / 8 + 1), Fingerprints::default());
            texts.iter().for_each(|text| self.tables[bit / 8].insert(bit % 8, text));
            self.groups.push(texts);
        }
        1 << bit
    }

    /// Adds the first known text, which is enough to rule out most entries.
    pub(crate) fn require(&mut self, mut all: Vec<RequiredText>) -> RequiredTexts {
        all.retain(|any| !any.0.is_empty());
        let first = all.iter().take(1).flat_map(|any| &any.0);
        let groups = first.fold(0, |groups, text| groups | self.add_group(&[text.needle()]));
        RequiredTexts { all, groups }
    }
}

/// The texts that every match of a clause or a regular expression contains.
pub(crate) struct RequiredTexts {
    all: Vec<RequiredText>,
    /// The [`Prefilter`]'s bits for the first.
    groups: u64,
}

/// Alternatives, one of which every matching entry contains. Empty if none are known.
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
