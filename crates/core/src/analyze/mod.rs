//! The default analyzer, "log", which splits text into tokens with positions.
//!
//! A token is a word:
//! - a run of alphanumeric characters ([`char::is_alphanumeric`]) and their combining marks, lower-cased
//!   ([`char::to_lowercase`], one character at a time) and in Unicode normalization form C;
//! - in a script written without spaces, each character with its marks ([`is_whole_word`]).
//!
//! The following are never part of a word:
//! - invalid UTF-8, which acts as a separator;
//! - colours and other terminal control sequences: `ESC`, `[`, numbers, a letter. `ESC` is either the
//!   character itself or one of `\u001b`, `\x1b`, `\033`, `\u{1b}`, `\e`, `^[` and `#033`, with a number
//!   following;
//! - escapes: `\n`, `\r`, `\t`, `\x0a`, `\012` and `#012` (from syslog daemons) are separators. `\u00e9` is
//!   decoded and forms a word with the letters that follow it. Any other character after a backslash is taken
//!   literally.
//!
//! Backslashes in Windows paths are not escapes: `C:\new\table` has the words `new` and `table`. The text
//! between two `"` (or the ends of the input) is treated as having no escapes if it contains a drive
//! (`C:\new`), a host (`\\nas\team`) or a backslash before a word that does not start with an escape
//! (`\bin`).
//!
//! Positions count tokens from 0.
//!
//! Bodies with the same pattern share postings. Both the splitter and the analyzer split at non-alphanumeric
//! ASCII bytes, so the tokens of a body are those of its pattern's literals and its variables, in order. A
//! variable's tokens depend on the variable, on the pattern text before its slot and, within a control
//! sequence, on the previous variable ([`SlotContexts`]). Not handled here: stop words, accent folding and
//! token length limits (set by the dictionary's owner).

mod characters;
mod context;
mod cut;
mod offsets;
mod phrase_finder;
mod prose;
mod unescape;

pub use characters::{continues_word, is_whole_word};
pub use context::{SlotContexts, VariableReader, has_context};
pub use offsets::tokens_with_offsets;
pub use phrase_finder::PhraseFinder;
pub use prose::AttributeTextPolicy;
pub use unescape::unescaped;

use crate::pattern::{Split, split};
use context::{PatternElement, parts_in_context};

/// The version of the tokenization rules. Data indexed under another version is reindexed.
pub const ANALYZER_VERSION: u32 = 2;

/// Calls `each` with every token of `text` and its position. `scratch` is a buffer for lower-casing; reuse it
/// across calls.
pub fn tokens<F>(text: &[u8], scratch: &mut String, mut each: F)
where
    F: FnMut(&str, u32),
{
    let mut position = 0;
    let mut count = |token: &str| {
        each(token, position);
        position += 1;
    };
    if has_context(text) {
        tokens_in_context(text, scratch, &mut count)
    } else {
        cut::words(text, scratch, &mut count)
    }
}

/// A word's context is defined in terms of patterns, so the text is first split like a body.
#[cold]
fn tokens_in_context<F>(text: &[u8], scratch: &mut String, each: &mut F)
where
    F: FnMut(&str),
{
    let mut parts = Split::default();
    split(text, &mut parts);
    tokens_of_row(parts.pattern(), parts.variables(text), scratch, each);
}

/// An element of a pattern, for phrase matching.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PatternToken<'a> {
    /// A token from the pattern's literal text.
    Word(&'a str),
    /// The variable in this slot, which yields zero or more tokens.
    Slot(u32),
}

/// Calls `each` with the tokens and slots of a pattern, in order.
pub fn tokens_of_pattern<F>(pattern: &[u8], scratch: &mut String, mut each: F)
where
    F: FnMut(PatternToken<'_>),
{
    let mut slot = 0;
    let mut next_slot = || {
        slot += 1;
        PatternToken::Slot(slot - 1)
    };
    parts_in_context(pattern, |part| match part {
        PatternElement::Word(word) => each(PatternToken::Word(word)),
        PatternElement::Run(run, before) => {
            before.words(run, &mut false, scratch, &mut |word| each(PatternToken::Word(word)))
        }
        PatternElement::Slot(_) => each(next_slot()),
    });
}

/// Calls `each` with the tokens of a body that was split into a pattern and variables, in order.
pub fn tokens_of_row<'v, V, F>(pattern: &[u8], variables: V, scratch: &mut String, mut each: F)
where
    V: IntoIterator<Item = &'v [u8]>,
    F: FnMut(&str),
{
    let mut variables = variables.into_iter();
    let mut next = || variables.next().unwrap_or_default();
    let mut is_open = false;
    parts_in_context(pattern, |part| match part {
        PatternElement::Word(word) => each(word),
        PatternElement::Run(run, before) => before.words(run, &mut false, scratch, &mut each),
        PatternElement::Slot(before) => before.words(next(), &mut is_open, scratch, &mut each),
    });
}

#[cfg(test)]
#[path = "analyze_test.rs"]
mod tests;
