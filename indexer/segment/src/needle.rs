//! Substring search in bodies, and analysis of which parts of a needle may be stored in variables.

use memchr::memmem;
use siltstone_core::pattern::ESCAPE_BYTE;
use siltstone_format::pack::fold_case;
use siltstone_query::Needle;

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
    pub(crate) is_before_dash: bool,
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
}

impl NeedlePart {
    /// Returns the ASCII runs of a needle, after folding its case.
    pub(crate) fn all_of(needle: &Needle) -> Vec<Self> {
        let mut folded = Vec::new();
        let text = fold_case(needle.text.as_bytes(), &mut folded);
        let (mut parts, mut start) = (Vec::new(), 0);
        for run in text.split(|byte| !byte.is_ascii_alphanumeric()) {
            let end = start + run.len();
            if !run.is_empty() {
                let (is_first, is_last, is_before_dash) =
                    (start > 0, end < text.len(), text.get(end) == Some(&b'-'));
                parts.push(Self {
                    text: String::from_utf8_lossy(run).into_owned(),
                    is_first,
                    is_last,
                    is_before_dash,
                });
            }
            start = end + 1;
        }
        parts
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
    fn needle_parts_in_variables_have_digits_or_are_partial() {
        let part = |text: &str, is_first, is_last| NeedlePart {
            text: text.to_owned(),
            is_first,
            is_last,
            is_before_dash: false,
        };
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
