//! Whole matches of addresses and ids. The index sees only their words, so it also finds `ann@example.org` in
//! `mary.ann@example.org` and in `ann example org`.

use siltstone_core::analyze::tokens_with_offsets;
use std::ops::Range;

/// The signs that join words into one address or id.
const JOINERS: &[u8] = b"._-@+";

/// A word or phrase with a digit or with joined words, such as `4711`, `10.0.0.1` or `by ann@example.org`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identifier {
    words: Vec<String>,
    /// The signs that join each word to the next, or none.
    joints: Vec<Vec<u8>>,
    /// Whether it starts with a joiner, as `@example.org` does, and may therefore continue another word.
    is_suffix: bool,
    /// Whether it ends with one, as `order-` does.
    is_prefix: bool,
    /// A colon joins only the parts of ids that have one, such as IPv6 addresses. Elsewhere it precedes a
    /// value or a port.
    has_colon: bool,
}

fn words_of(text: &[u8]) -> Vec<(String, Range<usize>)> {
    let mut words = Vec::new();
    tokens_with_offsets(text, &mut String::new(), |word, place| words.push((word.to_owned(), place)));
    words
}

/// Returns the text between a word and the next one.
fn gap_after<'t>(text: &'t [u8], words: &[(String, Range<usize>)], index: usize) -> &'t [u8] {
    let gap = words.get(index).zip(words.get(index.wrapping_add(1)));
    gap.and_then(|((_, left), (_, right))| text.get(left.end..right.start)).unwrap_or_default()
}

/// Returns a gap if it joins its words, and otherwise nothing. An ellipsis does not.
fn joint(gap: &[u8], has_colon: bool) -> &[u8] {
    let is_joiner = |sign: &u8| JOINERS.contains(sign) || (has_colon && *sign == b':');
    if gap.iter().all(is_joiner) && !gap.starts_with(b"..") { gap } else { &[] }
}

impl Identifier {
    /// Returns `None` for plain words.
    pub(crate) fn of(written: &str) -> Option<Self> {
        let (text, words) = (written.as_bytes(), words_of(written.as_bytes()));
        let gaps =
            Vec::from_iter((0..words.len().checked_sub(1)?).map(|index| gap_after(text, &words, index)));
        let has_colon = gaps.iter().any(|gap| matches!(*gap, b":" | b"::"));
        let joints = Vec::from_iter(gaps.iter().map(|gap| joint(gap, has_colon).to_vec()));
        let is_id = joints.iter().any(|joint| !joint.is_empty()) || text.iter().any(u8::is_ascii_digit);
        is_id.then(|| Self {
            words: words.into_iter().map(|(word, _)| word).collect(),
            joints,
            is_suffix: text.first().is_some_and(|sign| JOINERS.contains(sign)),
            is_prefix: text.last().is_some_and(|sign| JOINERS.contains(sign)),
            has_colon,
        })
    }

    /// Returns the words under which the index has it.
    #[must_use]
    pub fn words(&self) -> &[String] {
        &self.words
    }

    /// Whether a text has the words, joined in the same way and not joined to others. Case is ignored.
    #[must_use]
    pub fn is_whole_in(&self, text: &[u8]) -> bool {
        let words = words_of(text);
        let joint_after = |index: usize| joint(gap_after(text, &words, index), self.has_colon);
        words.windows(self.words.len()).enumerate().any(|(first, window)| {
            window.iter().map(|(word, _)| word).eq(&self.words)
                && (first..).zip(&self.joints).all(|(index, own)| joint_after(index) == own.as_slice())
                && (self.is_suffix || joint_after(first.wrapping_sub(1)).is_empty())
                && (self.is_prefix || joint_after(first + self.joints.len()).is_empty())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identifier_matches_only_as_a_whole() {
        let cases: [(&str, &[&str], &[&str]); 7] = [
            (
                "ann@example.org",
                &["to <Ann@Example.org>.", "mailto:ann@example.org. Bye", r#"{"m":"hi\nann@example.org"}"#],
                &["mary.ann@example.org", "ann@example.org.uk", "x+ann@example.org", "ann.example@org"],
            ),
            ("a.lee@b.de", &["mary.a.lee@b.de, a.lee@b.de"], &["a-lee@b.de", "a lee b de"]),
            ("@example.org", &["ann@example.org"], &["ann@example.org.uk"]),
            ("10.0.0.1", &["dial 10.0.0.1:443", "wait...10.0.0.1"], &["10.0.0.1.5", "1.10.0.0.1"]),
            ("2001:db8::1", &["[2001:db8::1]:443"], &["2001:db8::1:5", "2001:db8:1"]),
            ("4711", &["/users/4711/cart", "id=4711", "user:4711"], &["4711-b", "order_4711", "0.4711"]),
            ("user_id=4711", &["ok user_id=4711"], &["user_id=12 invited_by_user_id=4711"]),
        ];
        for (written, whole, others) in cases {
            let identifier = Identifier::of(written).unwrap();
            for text in whole.iter().chain(others) {
                assert_eq!(
                    identifier.is_whole_in(text.as_bytes()),
                    whole.contains(text),
                    "{written}: {text}"
                );
            }
        }
        assert_eq!(["timeout", "connection refused", "--", ""].map(Identifier::of), [None, None, None, None]);
    }
}
