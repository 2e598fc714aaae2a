//! Sets of ASCII letters and digits, which rule out texts before an automaton reads them.

use regex_syntax::hir::{Hir, HirKind};

/// The letters, regardless of case, and the digits that occur in some texts. Any other script counts as all
/// of them, because it may fold to any.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CharacterSet(pub(super) u64);

const fn bit(byte: u8) -> u64 {
    match byte.to_ascii_lowercase() {
        letter @ b'a'..=b'z' => 1 << (letter - b'a'),
        b'0'..=b'9' => 1 << (byte - b'0' + 26),
        _ => 0,
    }
}

/// What each byte adds to a set. Ids mix letters and digits, which a branch would mispredict.
static ADDED: [u64; 256] = {
    let mut added = [u64::MAX; 256];
    let mut byte = 0;
    while byte < 0x80 {
        added[byte as usize] = bit(byte);
        byte += 1;
    }
    added
};

impl CharacterSet {
    /// Adds the characters of a text.
    #[inline]
    pub fn extend(&mut self, text: &[u8]) {
        self.0 = text.iter().fold(self.0, |set, byte| set | ADDED[usize::from(*byte)]);
    }

    /// Whether it has all characters of another set.
    #[must_use]
    pub const fn has_all(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    /// Returns the ASCII characters of a text.
    #[must_use]
    pub fn of_ascii(text: &[u8]) -> Self {
        Self(text.iter().fold(0, |set, byte| set | bit(*byte)))
    }

    /// Returns characters that every ASCII match has.
    pub(super) fn required_by(hir: &Hir) -> Self {
        match hir.kind() {
            HirKind::Literal(_) | HirKind::Class(_) => {
                super::line::literal(hir).map_or(Self(0), |needle| Self::of_ascii(needle.text.as_bytes()))
            }
            HirKind::Concat(parts) => Self(parts.iter().fold(0, |set, part| set | Self::required_by(part).0)),
            HirKind::Alternation(parts) => {
                Self(parts.iter().fold(u64::MAX, |set, part| set & Self::required_by(part).0))
            }
            HirKind::Capture(capture) => Self::required_by(&capture.sub),
            HirKind::Repetition(repetition) if repetition.min > 0 => Self::required_by(&repetition.sub),
            _ => Self(0),
        }
    }
}
