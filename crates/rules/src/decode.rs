//! Decodes the escapes of URLs, JSON, XML and nginx, so that masks find a value in any of these spellings.
//! No-break spaces become spaces.

use std::ops::Range;

/// A URL within a URL, or JSON within XML, is encoded twice.
pub(crate) const DECODINGS_MAX: usize = 2;

const ENTITIES: [(&str, char); 6] =
    [("&quot;", '"'), ("&apos;", '\''), ("&amp;", '&'), ("&lt;", '<'), ("&gt;", '>'), ("&nbsp;", ' ')];

/// A text without one level of escapes.
pub(crate) struct Decoded {
    pub(crate) text: Vec<u8>,
    /// The end of each escape in the decoded text and in the source.
    ends: Vec<(usize, usize)>,
}

enum Unit {
    Byte(u8),
    Character(char),
}

impl Decoded {
    /// Returns `None` if the text has no escapes.
    pub(crate) fn of(source: &[u8]) -> Option<Self> {
        let is_escape = |at: &usize| escape_at(&source[*at..]).is_some();
        let signs = memchr::memchr3_iter(b'%', b'\\', b'&', source).find(is_escape);
        let mut at =
            signs.into_iter().chain(memchr::memchr2_iter(0xc2, 0xe2, source).find(is_escape)).min()?;
        let mut decoded = Self { text: Vec::with_capacity(source.len()), ends: Vec::new() };
        decoded.text.extend_from_slice(&source[..at]);
        while let Some(byte) = source.get(at) {
            let escape = escape_at(&source[at..]);
            match escape {
                None => decoded.text.push(*byte),
                Some((Unit::Byte(byte), _)) => decoded.text.push(byte),
                Some((Unit::Character(character), _)) => {
                    decoded.text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
                }
            }
            at += escape.as_ref().map_or(1, |(_, len)| *len);
            decoded.ends.extend(escape.map(|_| (decoded.text.len(), at)));
        }
        Some(decoded)
    }

    /// Returns the part of the source that a range was decoded from.
    pub(crate) fn source_range(&self, range: &Range<usize>) -> Range<usize> {
        let source = |at: usize| {
            let earlier = &self.ends[..self.ends.partition_point(|(end, _)| *end <= at)];
            earlier.last().map_or(at, |(end, source_end)| source_end + (at - end))
        };
        source(range.start)..source(range.end)
    }
}

fn number(digits: &[u8], radix: u32) -> Option<u32> {
    digits.iter().try_fold(0, |sum, digit| Some(sum * radix + char::from(*digit).to_digit(radix)?))
}

/// Returns the meaning and the length of the escape at the start of a text.
#[inline]
fn escape_at(text: &[u8]) -> Option<(Unit, usize)> {
    let byte = |at: usize| Some((Unit::Byte(number(text.get(at..at + 2)?, 16)? as u8), at + 2));
    let character = |code: u32, len: usize| Some((Unit::Character(char::from_u32(code)?), len));
    match text {
        [b'%', ..] => byte(1),
        [b'\\', ..] => {
            // Each JSON string around the text doubles the backslashes.
            let at = text.iter().take(4).take_while(|byte| **byte == b'\\').count();
            match text.get(at)? {
                b'u' => character(number(text.get(at + 1..at + 5)?, 16)?, at + 5),
                b'x' => byte(at + 1),
                b'/' => Some((Unit::Byte(b'/'), at + 1)),
                _ => None,
            }
        }
        [b'&', b'#', rest @ ..] => {
            let digits = &rest[..rest.iter().take(7).position(|byte| *byte == b';')?];
            let code = match digits {
                [b'x' | b'X', hex @ ..] => number(hex, 16),
                decimal => number(decimal, 10),
            };
            character(code.filter(|code| *code > 0)?, digits.len() + 3)
        }
        [b'&', ..] => {
            let (name, meaning) = ENTITIES.iter().find(|(name, _)| text.starts_with(name.as_bytes()))?;
            Some((Unit::Character(*meaning), name.len()))
        }
        [0xc2, 0xa0, ..] => Some((Unit::Byte(b' '), 2)),
        // Figure, thin and narrow no-break spaces.
        [0xe2, 0x80, 0x87 | 0x89 | 0xaf, ..] => Some((Unit::Byte(b' '), 3)),
        _ => None,
    }
}
