//! The context that precedes a word and determines where it starts: an escape or a terminal control sequence.
//! The parent module defines the rules.
//!
//! The context is derived once per pattern and applies to all of its rows.

use super::cut::{self, is_of_word};
use crate::bytes::{ByteClass, for_each_bit};
use crate::pattern::{ESCAPE_BYTE, PatternPiece, RUN_BYTES, SLOT_BYTE, pieces};

const ESC: u8 = 0x1b;

/// The bytes after which a word can have a context, padded to the width of a vector.
pub(super) const MARKS: &[u8; 16] = b"\\{#[():;<=>?????";

/// The context that precedes a word.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WordContext {
    /// Nothing that affects the word.
    Other,
    /// A backslash that starts an escape.
    Backslash,
    /// `\u{`.
    Brace,
    /// `#`: syslog daemons write `#012` for a newline.
    Hash,
    /// `ESC[`.
    Sequence,
    /// Continues a control sequence if the previous variable was part of one: `[` after an escaped `ESC`, or
    /// `;`.
    Number,
}

/// The context preceding each slot of a pattern, which determines how its variables are tokenized.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SlotContexts {
    /// One per slot; empty if no slot has a context.
    before: Box<[WordContext]>,
}

/// Reads the variables of a row.
#[derive(Clone, Debug)]
pub struct VariableReader<'a> {
    before: std::slice::Iter<'a, WordContext>,
    /// Whether the previous variable was entirely part of a control sequence that is still open.
    is_open: bool,
}

impl SlotContexts {
    /// Computes the slot contexts of a pattern.
    #[must_use]
    pub fn of(pattern: &[u8]) -> Self {
        let mut all = Vec::new();
        if has_slot_context(pattern) {
            all.reserve(32);
            let marked = marked(pattern);
            let mut stretch = Stretch::default();
            crate::pattern::for_each_slot(&marked, |start| {
                all.push(before(
                    &marked,
                    start,
                    &mut stretch,
                    all.last().copied().unwrap_or(WordContext::Other),
                ));
            });
        }
        if all.iter().all(|before| *before == WordContext::Other) {
            all.clear();
        }
        Self { before: all.into() }
    }

    /// Whether no slot has a context, in which case an ASCII variable is a single token.
    #[must_use]
    pub fn are_plain(&self) -> bool {
        self.before.is_empty()
    }

    /// Reads a row's variables.
    #[must_use]
    pub fn reader(&self) -> VariableReader<'_> {
        VariableReader { before: self.before.iter(), is_open: false }
    }
}

impl VariableReader<'_> {
    /// Skips the next variable, which must be ASCII, and returns true if it is one token except for its case.
    #[inline]
    pub fn skip_plain(&mut self, variable: &[u8]) -> bool {
        let mut is_open = self.is_open;
        let escape = self
            .before
            .as_slice()
            .first()
            .filter(|before| **before != WordContext::Other)
            .and_then(|before| before.leading_escape(variable, &mut is_open));
        let is_plain = escape.is_none();
        if is_plain {
            self.before.next();
            self.is_open = false;
        }
        is_plain
    }

    /// Calls `each` with the tokens of the next variable: one call for each slot, in order.
    #[inline]
    pub fn tokens<F>(&mut self, variable: &[u8], scratch: &mut String, mut each: F)
    where
        F: FnMut(&str),
    {
        match self.before.next() {
            None | Some(WordContext::Other) => {
                self.is_open = false;
                cut::words(variable, scratch, &mut each);
            }
            Some(before) => before.words(variable, &mut self.is_open, scratch, &mut each),
        }
    }
}

impl WordContext {
    /// Calls `each` with the words of an alphanumeric run that follows this context. On entry, `is_open` is
    /// whether the previous variable left a control sequence open; on return, whether this run does.
    pub(super) fn words<F>(self, run: &[u8], is_open: &mut bool, scratch: &mut String, each: &mut F)
    where
        F: FnMut(&str),
    {
        let Some((length, character)) = self.leading_escape(run, is_open) else {
            return cut::words(run, scratch, each);
        };
        let rest = &run[length..];
        if character.is_alphanumeric() {
            let mut word = character.to_string().into_bytes();
            word.extend_from_slice(rest);
            return cut::words(&word, scratch, each);
        }
        cut::words(rest, scratch, each);
    }

    /// Returns the length of the escape or control sequence at the start of a run, and the character that it
    /// encodes. `is_open` is as in `words`.
    #[inline]
    pub(super) fn leading_escape(self, run: &[u8], is_open: &mut bool) -> Option<(usize, char)> {
        let was_open = std::mem::take(is_open);
        let escape = match self {
            Self::Other => None,
            Self::Backslash => escape(run),
            Self::Brace => hexadecimal(run).map(|character| (run.len(), character)),
            // `#` may also precede an ordinary number; an escape is followed by text.
            Self::Hash => control(run)
                .filter(|(length, character)| *length < run.len() || *character == char::from(ESC)),
            Self::Number if !was_open || !run.first().is_some_and(u8::is_ascii_digit) => None,
            Self::Sequence | Self::Number => {
                let digits = run.iter().take_while(|byte| byte.is_ascii_digit()).count();
                *is_open = digits == run.len();
                Some((digits + usize::from(run.get(digits).is_some_and(u8::is_ascii_alphabetic)), '\0'))
            }
        };
        *is_open |= escape == Some((run.len(), char::from(ESC)));
        escape
    }
}

/// Parses the escape at the start of a run after a backslash, and returns its length and character. A byte of
/// `0x80` or more is not a character.
fn escape(run: &[u8]) -> Option<(usize, char)> {
    match run {
        [b'n' | b'r' | b't', ..] => Some((1, '\0')),
        [b'u', digits @ ..] => Some((5, hexadecimal(digits.get(..4)?)?)),
        [b'x', digits @ ..] => Some((
            3,
            hexadecimal(digits.get(..2)?)
                .map(|character| if character.is_ascii() { character } else { '\0' })?,
        )),
        [b'0', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_digit) => Some((1, '\0')),
        _ => control(run),
    }
}

/// Three octal digits for a control character.
fn control(run: &[u8]) -> Option<(usize, char)> {
    match run {
        [b'0', high @ b'0'..=b'3', low @ b'0'..=b'7', rest @ ..]
            if !rest.first().is_some_and(u8::is_ascii_digit) =>
        {
            Some((3, char::from((high - b'0') * 8 + low - b'0')))
        }
        _ => None,
    }
}

/// Parses a hexadecimal code point. An invalid code point yields a separator.
fn hexadecimal(digits: &[u8]) -> Option<char> {
    let digits =
        str::from_utf8(digits).ok().filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    u32::from_str_radix(digits, 16).ok().map(|number| char::from_u32(number).unwrap_or('\0'))
}

/// A run or slot of a pattern, with its preceding context.
pub(super) enum PatternElement<'a> {
    /// A run that is one token, in lower case.
    Word(&'a str),
    /// Other letters and digits. Empty if they only introduce a longer escape.
    Run(&'a [u8], WordContext),
    Slot(WordContext),
}

/// Whether a text or a pattern may have an escape or a control sequence.
#[must_use]
pub fn has_context(text: &[u8]) -> bool {
    memchr::memchr3(ESC, b'\\', b'#', text).is_some() || memchr::memchr(b'^', text).is_some()
}

/// Whether any slot of a pattern may have a context.
fn has_slot_context(pattern: &[u8]) -> bool {
    let precedes_slot =
        |at: usize| matches!(pattern[at + 1..], [SLOT_BYTE | b'[', ..] | [b'u', b'{', ..] | [b'e', b'[', ..]);
    memchr::memchr(ESC, pattern).is_some()
        || memchr::memchr3_iter(b'\\', b'#', b'^', pattern).any(precedes_slot)
}

/// Calls `each` with the runs and slots of a pattern, in order.
pub(super) fn parts_in_context<F>(pattern: &[u8], mut each: F)
where
    F: FnMut(PatternElement<'_>),
{
    let marked = marked(pattern);
    let is_ascii = marked.is_ascii();
    let lowercase = String::from_utf8(marked.to_ascii_lowercase()).unwrap_or_default();
    let has_context = has_context(&marked);
    let (mut stretch, mut last) = (Stretch::default(), WordContext::Other);
    let mut carry = 0;
    let starts = |at: usize| {
        let runs = RUN_BYTES.mask(&marked, at);
        let continued = runs << 1 | std::mem::replace(&mut carry, runs >> 63);
        runs & !continued | ByteClass::of(SLOT_BYTE).mask(&marked, at)
    };
    for_each_bit(&marked, starts, |start| {
        let before =
            if has_context { before(&marked, start, &mut stretch, last) } else { WordContext::Other };
        if marked[start] == SLOT_BYTE {
            last = before;
            return each(PatternElement::Slot(before));
        }
        let end = RUN_BYTES.skip(&marked, start..marked.len());
        let run = &marked[start..end];
        each(match (before, lowercase.get(start..end)) {
            (WordContext::Other, Some(word)) if is_ascii || word.is_ascii() => PatternElement::Word(word),
            (WordContext::Backslash, _) if begins_longer_escape(run, &marked[end..]) => {
                PatternElement::Run(&[], before)
            }
            _ => PatternElement::Run(run, before),
        });
    });
}

/// The text between quotation marks that was examined last.
#[derive(Default)]
struct Stretch {
    end: usize,
    has_escapes: bool,
}

impl Stretch {
    /// Whether backslashes start escapes at a position. Positions must not decrease.
    fn has_escapes(&mut self, marked: &[u8], at: usize) -> bool {
        if at >= self.end {
            let start = memchr::memrchr(b'"', &marked[..at]).map_or(0, |quote| quote + 1);
            self.end = memchr::memchr(b'"', &marked[at..]).map_or(marked.len(), |distance| at + distance);
            self.has_escapes = !has_path(&marked[start..self.end]);
        }
        self.has_escapes
    }
}

/// Flattens a pattern so that the slot byte marks only slots. Escaped bytes are not letters, so any separator
/// can replace them.
fn marked(pattern: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    // Masked patterns end with an escape byte.
    let plain = pattern.strip_suffix(&[ESCAPE_BYTE]).unwrap_or(pattern);
    if memchr::memchr(ESCAPE_BYTE, plain).is_none() {
        return plain.into();
    }
    let mut marked = Vec::with_capacity(pattern.len());
    for piece in pieces(pattern) {
        match piece {
            PatternPiece::Slot => marked.push(SLOT_BYTE),
            PatternPiece::Literal(bytes) => {
                marked.extend(bytes.iter().map(|byte| if byte & 0xfe == ESCAPE_BYTE { b',' } else { *byte }))
            }
        }
    }
    marked.into()
}

/// Whether a byte is a slot or a word byte.
const fn is_part(byte: u8) -> bool {
    byte == SLOT_BYTE || is_of_word(byte)
}

pub(super) fn run_length(text: &[u8]) -> usize {
    text.iter().position(|byte| !is_of_word(*byte)).unwrap_or(text.len())
}

/// Whether a run after a backslash is the start of `\u{1b}` or of a sequence that begins with `\e[`.
fn begins_longer_escape(run: &[u8], behind: &[u8]) -> bool {
    matches!((run, behind), (b"u", [b'{', ..]) | (b"e", [b'[', SLOT_BYTE, ..]))
}

/// Returns the context of the run or slot at `start`. `last` is the context of the previous slot.
#[inline]
fn before(marked: &[u8], start: usize, stretch: &mut Stretch, last: WordContext) -> WordContext {
    match marked[..start] {
        [.., byte] if ByteClass::of(byte).matches(MARKS) != 0 => after_mark(marked, start, stretch, last),
        _ => WordContext::Other,
    }
}

/// Like [`before`], if the previous byte can end a context.
fn after_mark(marked: &[u8], start: usize, stretch: &mut Stretch, last: WordContext) -> WordContext {
    let is_slot = marked[start] == SLOT_BYTE;
    let behind = &marked[..start];
    let mut is_escape =
        |text: Option<&[u8]>| text.is_some_and(ends_with_escape) && stretch.has_escapes(marked, start);
    if is_escape(Some(behind)) {
        return WordContext::Backslash;
    }
    if is_escape(behind.strip_suffix(b"u{")) {
        return WordContext::Brace;
    }
    match behind {
        [.., b'#'] if is_slot => WordContext::Hash,
        [.., b'^', b'[', b'['] if is_slot => WordContext::Sequence,
        [.., SLOT_BYTE, b'['] if is_slot && matches!(last, WordContext::Backslash | WordContext::Hash) => {
            WordContext::Number
        }
        [.., SLOT_BYTE, b'}', b'['] if is_slot && last == WordContext::Brace => WordContext::Number,
        [.., SLOT_BYTE, b';' | b':']
            if is_slot && matches!(last, WordContext::Sequence | WordContext::Number) =>
        {
            WordContext::Number
        }
        [.., ESC, b'(' | b')'] => WordContext::Sequence,
        _ if is_slot && is_escape(behind.strip_suffix(b"e[")) => WordContext::Sequence,
        _ => {
            let parameters = behind.iter().rev().take_while(|byte| matches!(**byte, b':'..=b'?')).count();
            if behind[..start - parameters].ends_with(&[ESC, b'[']) {
                WordContext::Sequence
            } else {
                WordContext::Other
            }
        }
    }
}

/// Whether a text ends with an unescaped backslash. A backslash after `ESC` terminates a title or a link
/// instead.
fn ends_with_escape(text: &[u8]) -> bool {
    let backslashes = text.iter().rev().take_while(|byte| **byte == b'\\').count();
    backslashes % 2 == 1 && !text.ends_with(&[ESC, b'\\'])
}

/// Whether the backslashes in a text between quotation marks are Windows path separators.
fn has_path(stretch: &[u8]) -> bool {
    let mut at = 0;
    while let Some(distance) = stretch[at..].iter().position(|byte| *byte == b'\\') {
        let start = at + distance;
        at = start + stretch[start..].iter().take_while(|byte| **byte == b'\\').count();
        let (before, behind) = (&stretch[..start], &stretch[at..]);
        let is_path = match at - start {
            1 => is_drive(before) || begins_no_escape(before, behind),
            2 => before.last().is_none_or(u8::is_ascii_whitespace) && is_host(behind),
            _ => false,
        };
        if is_path {
            return true;
        }
    }
    false
}

/// Whether a text ends with a drive, such as `C:`.
fn is_drive(text: &[u8]) -> bool {
    matches!(text, [before @ .., letter, b':'] if letter.is_ascii_alphabetic()
        && !before.last().is_some_and(|byte| is_part(*byte)))
}

/// Whether a backslash precedes a word that cannot start an escape. Words with digits are variables and are
/// not considered here.
fn begins_no_escape(before: &[u8], behind: &[u8]) -> bool {
    let (run, rest) = behind.split_at(run_length(behind));
    !run.is_empty()
        && before.last() != Some(&ESC)
        && !begins_longer_escape(run, rest)
        && escape(run).is_none()
}

/// Whether a text starts with a host name and one backslash, such as `nas\team`.
fn is_host(text: &[u8]) -> bool {
    let name =
        text.iter().take_while(|byte| is_part(**byte) || matches!(**byte, b'.' | b'-' | b'_' | b'$')).count();
    name > 0 && text[name..].starts_with(b"\\") && !text[name..].starts_with(b"\\\\")
}
