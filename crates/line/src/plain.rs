//! Strips terminal color codes from the start of a line.

pub(crate) const ESCAPE: u8 = 0x1b;

/// Timestamps and levels appear near the start of a line.
pub const START_BYTES_MAX: usize = 256;

/// The start of a line without its color codes.
pub struct UncoloredPrefix {
    bytes: [u8; START_BYTES_MAX],
    /// For each stripped byte, the offset just past it in the original line.
    ends: [u16; START_BYTES_MAX],
    len: usize,
}

impl UncoloredPrefix {
    /// Returns `None` if the line has no color code near its start.
    pub fn of(line: &[u8]) -> Option<Self> {
        let start = &line[..line.len().min(START_BYTES_MAX)];
        memchr::memchr(ESCAPE, start)?;
        let mut plain = Self { bytes: [0; START_BYTES_MAX], ends: [0; START_BYTES_MAX], len: 0 };
        let mut at = 0;
        while let Some(&byte) = start.get(at) {
            if byte == ESCAPE {
                at += code_bytes(&start[at..]);
                continue;
            }
            at += 1;
            plain.bytes[plain.len] = byte;
            plain.ends[plain.len] = u16::try_from(at).unwrap_or(u16::MAX);
            plain.len += 1;
        }
        Some(plain)
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }

    /// Returns how many bytes of the original line correspond to the first `len` stripped bytes.
    pub fn bytes_of_line(&self, len: usize) -> usize {
        len.checked_sub(1).and_then(|last| self.ends.get(last)).map_or(0, |&end| usize::from(end))
    }
}

/// Returns the length of the escape sequence at the start of `text`. Source: ECMA-48, section 5.4:
/// parameters, then a final byte from `@` up.
fn code_bytes(text: &[u8]) -> usize {
    match text.get(1) {
        Some(b'[') => {
            text[2..].iter().position(|byte| (b'@'..=b'~').contains(byte)).map_or(text.len(), |last| last + 3)
        }
        // A character set selection, as written by `tput sgr0`.
        Some(b'(' | b')') => text.len().min(3),
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_codes_are_stripped_and_positions_preserved() {
        let line = b"\x1b[2m2026\x1b[0;39m \x1b[31mERROR\x1b(B\x1b[m x";
        let plain = UncoloredPrefix::of(line).unwrap();
        assert_eq!(plain.bytes(), b"2026 ERROR x");
        assert_eq!(&line[..plain.bytes_of_line(4)], b"\x1b[2m2026");
        assert_eq!(plain.bytes_of_line(0), 0);
        assert!(UncoloredPrefix::of(b"2026 ERROR x").is_none());
        assert_eq!(UncoloredPrefix::of(b"a\x1b[31").unwrap().bytes(), b"a");
        assert_eq!(UncoloredPrefix::of(b"a\x1b").unwrap().bytes(), b"a");
    }
}
