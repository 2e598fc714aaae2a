//! Substring search in bodies, and analysis of which parts of a needle may be stored in variables.

use memchr::memmem;
use siltstone_core::pattern::ESCAPE_BYTE;
use siltstone_format::pack::fold_case;
use siltstone_query::Needle;

/// The time of [`NeedleParts::in_all_rows`] is quadratic in the length of the needle.
const ANALYZED_BYTES_MAX: usize = 256;

/// A substring searcher with a reusable buffer.
pub(crate) struct NeedleFinder {
    finder: memmem::Finder<'static>,
    ignores_case: bool,
    /// The case-folded haystack.
    folded: Vec<u8>,
}

impl NeedleFinder {
    pub(crate) fn new(needle: &Needle) -> Self {
        Self::of(needle.text.as_bytes(), needle.ignores_case)
    }

    pub(crate) fn of(text: &[u8], ignores_case: bool) -> Self {
        let mut folded = Vec::new();
        if ignores_case {
            fold_case(text, &mut folded);
        }
        let finder = memmem::Finder::new(if ignores_case { folded.as_slice() } else { text }).into_owned();
        Self { finder, ignores_case, folded: Vec::new() }
    }

    pub(crate) fn is_in(&mut self, text: &[u8]) -> bool {
        if !self.ignores_case {
            return self.finder.find(text).is_some();
        }
        self.finder.find(fold_case(text, &mut self.folded)).is_some()
    }
}

/// Returns whether a needle contains bytes that patterns escape. If so, patterns cannot decide whether it
/// matches.
pub(crate) fn has_special(needle: &Needle) -> bool {
    needle.text.bytes().any(|byte| byte & 0xfe == ESCAPE_BYTE)
}

/// A run of letters and digits in a needle that may be stored in a variable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NeedlePart {
    /// Lowercased.
    pub(crate) text: String,
    /// Whether the variable must start with it, because a separator precedes it in the needle.
    pub(crate) is_first: bool,
    /// Whether the variable must end with it.
    pub(crate) is_last: bool,
}

/// The parts of a needle that are in variables when the match is not entirely within a pattern's words.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum NeedleParts {
    /// All of these, because they contain digits, which only variables do.
    All(Vec<NeedlePart>),
    /// At least one of these. Runs in the middle are excluded, because the splitter separates them from any
    /// digit.
    Any(Vec<NeedlePart>),
}

impl NeedleParts {
    pub(crate) fn of(needle: &Needle) -> Self {
        let mut parts = NeedlePart::all_of(needle);
        let has_digit = |part: &NeedlePart| part.text.bytes().any(|byte| byte.is_ascii_digit());
        if parts.iter().any(has_digit) {
            parts.retain(has_digit);
            return Self::All(parts);
        }
        parts.retain(|part| !part.is_whole());
        Self::Any(parts)
    }

    /// Returns parts that the tokens of all matches have, even in rows with escapes or other scripts. `None`
    /// if there are none, or they would select less well.
    pub(crate) fn in_all_rows(needle: &Needle) -> Option<Self> {
        if needle.text.len() > ANALYZED_BYTES_MAX {
            return None;
        }
        let of_token = |part: &NeedlePart| part.of_token(needle);
        Some(match Self::of(needle) {
            Self::Any(parts) => Self::Any(parts.iter().map(of_token).collect::<Option<_>>()?),
            Self::All(parts) if parts.iter().any(NeedlePart::is_whole) => {
                Self::All(parts.iter().filter(|part| part.is_whole()).map(of_token).collect::<Option<_>>()?)
            }
            Self::All(parts) => Self::All(vec![of_token(parts.last()?)?]),
        })
    }
}

const fn is_separator(letter: char) -> bool {
    letter.is_ascii() && !letter.is_ascii_alphanumeric()
}

/// Whether a variable after this text may start with an escape or a control sequence.
fn may_have_context(before: &str) -> bool {
    let rest = before.trim_end_matches(|letter| matches!(letter, ':'..='?'));
    match rest.bytes().last() {
        None | Some(b'\\' | b'{' | b'#' | b'[' | b'(' | b')') => true,
        Some(last) => (last.is_ascii_alphanumeric() || !last.is_ascii()) && before.ends_with([':', ';']),
    }
}

impl NeedlePart {
    /// Returns all runs of a needle.
    pub(crate) fn all_of(needle: &Needle) -> Vec<Self> {
        let text = needle.text.as_str();
        let (mut parts, mut start) = (Vec::new(), 0);
        // Run separators are one byte long.
        for run in text.split(is_separator) {
            let end = start + run.len();
            if !run.is_empty() {
                parts.push(Self {
                    text: run.to_ascii_lowercase(),
                    is_first: start > 0,
                    is_last: end < text.len(),
                });
            }
            start = end + 1;
        }
        parts
    }

    /// Returns what a token has if a variable has this part, whatever else that variable contains.
    fn of_token(&self, needle: &Needle) -> Option<Self> {
        let lowercase = needle.text.to_ascii_lowercase();
        let mut start = 0;
        let has_context = lowercase.split(is_separator).any(|run| {
            let before = &lowercase[..start];
            start += run.len() + 1;
            run == self.text && may_have_context(before)
        });
        // Tokens keep `ſ`.
        if has_context || !self.text.is_ascii() || (needle.ignores_case && self.text.contains('s')) {
            return None;
        }
        let mut part = self.clone();
        // A combining mark may follow, and change the last letter.
        if !part.is_last && part.text.ends_with(|last: char| last.is_ascii_alphabetic()) {
            part.text.pop();
        }
        (!part.text.is_empty()).then_some(part)
    }

    /// Returns whether this part must be the entire variable.
    pub(crate) const fn is_whole(&self) -> bool {
        self.is_first && self.is_last
    }

    /// Returns a case-insensitive searcher that checks whether arbitrary variables may contain this part.
    pub(crate) fn finder(&self) -> NeedleFinder {
        NeedleFinder::of(self.text.as_bytes(), true)
    }

    /// Returns whether a variable with this token may contain this part.
    pub(crate) fn is_in(&self, token: &[u8], finder: &memmem::Finder<'_>) -> bool {
        let text = self.text.as_bytes();
        match (self.is_first, self.is_last) {
            (true, true) => token == text,
            (true, false) => token.starts_with(text),
            (false, true) => token.ends_with(text),
            (false, false) => finder.find(token).is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needle(text: &str, ignores_case: bool) -> Needle {
        Needle { text: text.to_owned(), ignores_case }
    }

    #[test]
    fn case_folding_follows_unicode() {
        let is_in = |text: &str, ignores_case, body: &str| {
            NeedleFinder::new(&needle(text, ignores_case)).is_in(body.as_bytes())
        };
        assert!(
            is_in("Kiss", true, "a \u{212a}I\u{17f}S b")
                && is_in("kiss", true, "KISSES")
                && !is_in("kiss", false, "KISSES")
        );
        assert!(is_in("é", false, "café") && !is_in("x", true, "café"));
    }

    #[test]
    fn only_parts_that_no_escape_can_precede_are_in_the_tokens_of_all_rows() {
        let part = NeedlePart { text: "3n".to_owned(), is_first: true, is_last: false };
        for text in ["ch_3Nx", "\"id\":3Nx", "id=3Nx"] {
            assert_eq!(
                NeedleParts::in_all_rows(&needle(text, false)),
                Some(NeedleParts::All(vec![part.clone()]))
            );
        }
        for text in ["3Nx", "#012x", "\\n7", "[31m", "1;31m", "?25l", "[?25l", " é7", " s7", "no digit"] {
            assert_eq!(NeedleParts::in_all_rows(&needle(text, true)), None, "{text}");
        }
    }

    #[test]
    fn needle_parts_in_variables_have_digits_or_are_partial() {
        let part = |text: &str, is_first, is_last| NeedlePart { text: text.to_owned(), is_first, is_last };
        let of = |text: &str| NeedleParts::of(&needle(text, false));
        assert_eq!(of("refused"), NeedleParts::Any(vec![part("refused", false, false)]));
        assert_eq!(
            of("Connection was refused"),
            NeedleParts::Any(vec![part("connection", false, true), part("refused", true, false)])
        );
        assert_eq!(
            of("10.0.0.A1"),
            NeedleParts::All(vec![
                part("10", false, true),
                part("0", true, true),
                part("0", true, true),
                part("a1", true, false)
            ])
        );
        assert_eq!(of(" = "), NeedleParts::Any(Vec::new()));
    }
}
