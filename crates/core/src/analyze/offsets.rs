//! Tokens with their byte ranges, for highlighting. Indexing needs no offsets, so it does not use this
//! module.

use super::context::{PatternElement, WordContext, has_context, parts_in_context, run_length};
use super::cut::{is_of_word, unicode_run};
use crate::pattern::{Split, split};
use std::ops::Range;

/// Calls `each` with the same tokens as [`tokens`](super::tokens), and the bytes of `text` that each was read
/// from. The ranges are ascending, and never split a UTF-8 character.
pub fn tokens_with_offsets<F>(text: &[u8], scratch: &mut String, mut each: F)
where
    F: FnMut(&str, Range<usize>),
{
    let mut at = 0;
    let mut next_run = || {
        let start = at + text[at..].iter().position(|byte| is_of_word(*byte))?;
        at = start + run_length(&text[start..]);
        Some(start..at)
    };
    if !has_context(text) {
        while let Some(run) = next_run() {
            words(text, run, WordContext::Other, &mut false, scratch, &mut each);
        }
        return;
    }
    let (mut parts, mut is_open) = (Split::default(), false);
    split(text, &mut parts);
    // Every run of the text is one element of its pattern.
    parts_in_context(parts.pattern(), |element| {
        let Some(run) = next_run() else { return };
        match element {
            PatternElement::Word(word) => each(word, run),
            PatternElement::Run([], _) => {}
            PatternElement::Run(_, before) => words(text, run, before, &mut false, scratch, &mut each),
            PatternElement::Slot(before) => words(text, run, before, &mut is_open, scratch, &mut each),
        }
    });
}

fn words<F>(
    text: &[u8],
    run: Range<usize>,
    before: WordContext,
    is_open: &mut bool,
    scratch: &mut String,
    each: &mut F,
) where
    F: FnMut(&str, Range<usize>),
{
    let (length, character) = before.leading_escape(&text[run.clone()], is_open).unwrap_or((0, '\0'));
    let rest = run.start + length;
    if !character.is_alphanumeric() {
        return unicode_run(&text[rest..run.end], scratch, &mut |word, bytes| {
            each(word, rest + bytes.start..rest + bytes.end)
        });
    }
    // The decoded character stands for the whole escape, including its backslash.
    let escape_start = run.start - usize::from(before == WordContext::Backslash);
    let original = |offset: usize| {
        offset.checked_sub(character.len_utf8()).map_or(escape_start, |distance| rest + distance)
    };
    let decoded = [character.to_string().as_bytes(), &text[rest..run.end]].concat();
    unicode_run(&decoded, scratch, &mut |word, bytes| each(word, original(bytes.start)..original(bytes.end)));
}
