//! The bytes that a slot may have, which show whether it can be a part of a delimiter.

/// A set of ASCII bytes, with one bit for each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Alphabet(pub u128);

impl Alphabet {
    /// Letters and digits.
    pub const VARIABLE: Self = Self(0x3ff << b'0' | 0x3ff_ffff << b'A' | 0x3ff_ffff << b'a');

    /// Whether it has a byte.
    #[must_use]
    pub const fn contains(self, byte: u8) -> bool {
        byte.is_ascii() && self.0 >> byte & 1 == 1
    }
}

impl FromIterator<u8> for Alphabet {
    fn from_iter<I: IntoIterator<Item = u8>>(bytes: I) -> Self {
        Self(bytes.into_iter().filter(u8::is_ascii).fold(0, |set, byte| set | 1 << byte))
    }
}
