//! Decodes JSON's `\uXXXX` escapes at query time. In the index, such an escape starts a new word, so
//! `M\u00fcller` has the tokens `m` and `üller`.

use super::tokens_with_offsets;

/// Returns a text with its escapes of non-ASCII characters decoded, or `None` unless it has an escaped
/// non-ASCII letter.
///
/// The index can find the lines for which this is not `None`: they have a token that starts with a non-ASCII
/// character, and a variable after a backslash.
#[must_use]
pub fn unescaped(text: &[u8]) -> Option<Vec<u8>> {
    let mut escapes = memchr::memmem::find_iter(text, br"\u");
    escapes.find(|at| code_unit(&text[*at..]).is_some_and(|unit| unit >= 0x80))?;
    let mut has_letter = false;
    tokens_with_offsets(text, &mut String::new(), |token, bytes| {
        let source = &text[bytes];
        has_letter |= token.starts_with(|first: char| !first.is_ascii())
            && code_unit(source).is_some()
            && source.iter().take(ESCAPE_LEN).any(u8::is_ascii_digit);
    });
    has_letter.then(|| decode(text))
}

const ESCAPE_LEN: usize = r"\u0000".len();

fn decode(mut text: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(text.len());
    while !text.is_empty() {
        let units = text.chunks(ESCAPE_LEN).take(2).map_while(code_unit);
        let length = match char::decode_utf16(units).next() {
            Some(Ok(character)) if !character.is_ascii() => {
                decoded.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
                character.len_utf16() * ESCAPE_LEN
            }
            _ => {
                let length = if text.starts_with(br"\\") { 2 } else { 1 };
                decoded.extend_from_slice(&text[..length]);
                length
            }
        };
        text = &text[length..];
    }
    decoded
}

/// Parses the escape at the start of a text.
fn code_unit(text: &[u8]) -> Option<u16> {
    let digits = text.strip_prefix(br"\u")?.get(..4)?;
    digits.iter().try_fold(0, |unit, digit| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_escapes_of_non_ascii_characters_are_decoded() {
        for (text, expected) in [
            (r"M\u00fcller \u003c \\u00fc \n", Some(r"Müller \u003c \\u00fc \n")),
            (r"\u041E\u0448 e\u0301 \ud83d\ude00 \ud83d \u00e", Some("Ош e\u{301} 😀 \\ud83d \\u00e")),
            (r"a \u003cb\u003e \u2014 é", None),
            (r"C:\temp\u00e9", None),
        ] {
            assert_eq!(unescaped(text.as_bytes()).as_deref(), expected.map(str::as_bytes), "{text}");
        }
    }

    proptest! {
        #[test]
        fn json_escapes_decode_to_the_original(rest in "[^\\\\]{0,12}") {
            let text = format!("é{rest}");
            let escape = |unit: u16| match u8::try_from(unit) {
                Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
                _ => format!("\\u{unit:04x}"),
            };
            let escaped: String = text.encode_utf16().map(escape).collect();
            prop_assert_eq!(decode(escaped.as_bytes()), text.into_bytes());
        }
    }
}
