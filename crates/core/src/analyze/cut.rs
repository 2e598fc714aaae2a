//! Splits a text without escapes or control sequences into words.

use super::characters::{is_mark, is_whole_word};
use std::ops::Range;
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

/// Byte classes for tokenizing.
const SEPARATOR: u8 = 0;
const LOWER: u8 = 1;
const UPPER: u8 = 2;
const HIGH: u8 = 4;

const CLASSES: [u8; 256] = {
    let mut classes = [SEPARATOR; 256];
    let mut byte = 0;
    while byte < 256 {
        let value = byte as u8;
        classes[byte] = match value {
            b'0'..=b'9' | b'a'..=b'z' => LOWER,
            b'A'..=b'Z' => UPPER,
            0x80.. => HIGH,
            _ => SEPARATOR,
        };
        byte += 1;
    }
    classes
};

/// Whether a byte may be part of a word.
#[inline]
pub(super) const fn is_of_word(byte: u8) -> bool {
    CLASSES[byte as usize] != SEPARATOR
}

/// Calls `each` with every word.
pub(super) fn words<F>(text: &[u8], scratch: &mut String, each: &mut F)
where
    F: FnMut(&str),
{
    // Validating each word would take longer.
    let valid = str::from_utf8(text).unwrap_or_default();
    let mut rest = text;
    loop {
        let Some(start) = rest.iter().position(|byte| is_of_word(*byte)) else { return };
        rest = &rest[start..];
        let (mut seen, mut length) = (0, 0);
        while let Some(byte) = rest.get(length) {
            let class = CLASSES[*byte as usize];
            if class == SEPARATOR {
                break;
            }
            seen |= class;
            length += 1;
        }
        let (run, after) = rest.split_at(length);
        rest = after;
        if seen & HIGH != 0 {
            unicode_run(run, scratch, &mut |word, _| each(word));
            continue;
        }
        let end = text.len() - rest.len();
        let run = valid
            .get(end - length..end)
            .or_else(|| str::from_utf8(run).ok())
            .expect("the run contains only ASCII letters and digits");
        if seen & UPPER != 0 {
            scratch.clear();
            scratch.push_str(run);
            scratch.make_ascii_lowercase();
            each(scratch);
        } else {
            each(run);
        }
    }
}

/// Tokenizes a run that may contain non-ASCII bytes, splitting at non-word characters and invalid UTF-8.
/// `each` also gets the offsets.
#[cold]
pub(super) fn unicode_run<F>(run: &[u8], scratch: &mut String, each: &mut F)
where
    F: FnMut(&str, Range<usize>),
{
    scratch.clear();
    let (mut is_whole, mut start, mut at) = (false, 0, 0);
    for chunk in run.utf8_chunks() {
        for character in chunk.valid().chars() {
            if !scratch.is_empty() && is_mark(character) {
                scratch.push(character);
            } else if character.is_alphanumeric() && !is_mark(character) {
                if is_whole || is_whole_word(character) {
                    end(scratch, start..at, each);
                }
                if scratch.is_empty() {
                    start = at;
                }
                is_whole = is_whole_word(character);
                scratch.extend(character.to_lowercase());
            } else {
                end(scratch, start..at, each);
            }
            at += character.len_utf8();
        }
        // A chunk ends at invalid bytes or at the end of the run.
        end(scratch, start..at, each);
        at += chunk.invalid().len();
    }
}

/// Emits the accumulated word, if any.
fn end<F>(word: &mut String, bytes: Range<usize>, each: &mut F)
where
    F: FnMut(&str, Range<usize>),
{
    if word.is_empty() {
        return;
    }
    if is_nfc_quick(word.chars()) != IsNormalized::Yes {
        *word = word.nfc().collect();
    }
    each(word, bytes);
    word.clear();
}
