//! The character cursor, and scanning of the two forms of values: quoted text and bare words.
//!
//! In quotes, a backslash escapes `"` and `\`; before anything else it is literal, so that text pasted from a log is unchanged. In a bare word it
//! escapes any character that is not a letter or digit. Syntax that commonly appears inside the words of log lines is treated as text: `main()`,
//! `/search?q=1`, and whole JSON objects.

use super::error::{ParseProblem, Span, Unsupported};
use super::token::Word;

/// A position in the query.
pub(super) struct Cursor<'a> {
    pub(super) text: &'a str,
    pub(super) at: usize,
    /// An unterminated JSON object was found. No further objects are searched for, because each search may scan the whole remaining text.
    has_open_object: bool,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { text, at: 0, has_open_object: false }
    }

    /// Returns the length of the JSON object that starts here, if any.
    pub(super) fn object_length(&mut self) -> Option<usize> {
        if self.has_open_object || !self.rest().strip_prefix('{')?.trim_start().starts_with('"') {
            return None;
        }
        let length = object_length(self.rest());
        self.has_open_object = length.is_none();
        length
    }

    pub(super) fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    pub(super) fn next(&mut self) -> Option<char> {
        let character = self.peek()?;
        self.at += character.len_utf8();
        Some(character)
    }

    /// Consumes `expected` if it comes next.
    pub(super) fn eat(&mut self, expected: &str) -> bool {
        let is_here = self.rest().starts_with(expected);
        if is_here {
            self.at += expected.len();
        }
        is_here
    }

    pub(super) fn skip_space(&mut self) {
        self.at = self.text.len() - self.rest().trim_start().len();
    }

    pub(super) fn span_from(&self, start: usize) -> Span {
        Span { start, end: self.at }
    }
}

/// Scans the quoted text that starts here.
pub(super) fn quoted_text(cursor: &mut Cursor<'_>) -> Result<String, (ParseProblem, Span)> {
    let start = cursor.at;
    cursor.next();
    let opening = cursor.span_from(start);
    let mut text = String::new();
    loop {
        match cursor.next() {
            None => return Err((ParseProblem::OpenQuote, opening)),
            Some('"') => return Ok(text),
            Some('\\') if matches!(cursor.peek(), Some('"' | '\\')) => text.extend(cursor.next()),
            Some(character) => text.push(character),
        }
    }
}

/// Scans what directly follows a quoted text: `*` makes it a prefix, and `~` and `^` are rejected.
pub(super) fn quoted_word(text: String, cursor: &mut Cursor<'_>) -> Word {
    let start = cursor.at;
    let is_prefix = cursor.eat("*");
    let refused = match cursor.peek() {
        Some('~') => Some(Unsupported::Fuzzy),
        Some('^') => Some(Unsupported::Boost),
        Some('*' | '?') => Some(Unsupported::Wildcard),
        _ => None,
    };
    let refused = refused.map(|what| {
        while cursor.peek().is_some_and(|character| !is_end(character, false)) {
            cursor.next();
        }
        (ParseProblem::Unsupported(what), cursor.span_from(start))
    });
    Word { text, is_quoted: true, is_prefix, refused }
}

/// Whether a bare word ends before this character.
fn is_end(character: char, is_in_range: bool) -> bool {
    character.is_whitespace() || matches!(character, '(' | ')' | '"') || (is_in_range && matches!(character, ']' | '}'))
}

/// Scans the bare word that starts here, which may be empty.
pub(super) fn bare_word(cursor: &mut Cursor<'_>, is_in_range: bool) -> Result<Word, (ParseProblem, Span)> {
    let start = cursor.at;
    let mut text = String::new();
    // The positions of wildcards, in the query and in `text`.
    let mut wildcards: Vec<(Span, usize, char)> = Vec::new();
    // The length of the prefix of `text` that was escaped or quoted, and is not scanned for operators.
    let mut protected_to = 0;
    while let Some(character) = cursor.peek() {
        // `user="alice smith"` is one word, as logfmt writes it.
        if character == '"' && text.ends_with('=') {
            text.push_str(&quoted_text(cursor)?);
            protected_to = text.len();
            continue;
        }
        // So are a whole JSON object and `main()`.
        let whole = match character {
            '{' if !is_in_range => cursor.object_length(),
            '(' if !text.is_empty() && cursor.rest().starts_with("()") => Some(2),
            _ => None,
        };
        if let Some(length) = whole {
            text.push_str(&cursor.rest()[..length]);
            cursor.at += length;
            protected_to = text.len();
            continue;
        }
        if is_end(character, is_in_range) {
            break;
        }
        let place = cursor.at;
        cursor.next();
        match character {
            '\\' if cursor.peek().is_some_and(|next| !next.is_alphanumeric()) => {
                text.extend(cursor.next());
                protected_to = text.len();
                continue;
            }
            // The query string of a URL.
            '?' if text.contains('/') => {}
            // nginx marks a connection number this way: `31#31: *6843 upstream timed out`.
            '*' if text.is_empty() && cursor.text[..place].ends_with(": ") && cursor.rest().starts_with(|next: char| next.is_ascii_digit()) => {}
            '*' | '?' => wildcards.push((cursor.span_from(place), text.len(), character)),
            _ => {}
        }
        text.push(character);
    }
    let word = cursor.span_from(start);
    if text.len() > 1 && text.bytes().all(|byte| byte == b'*') {
        // A run of asterisks is a separator line, not a wildcard.
        wildcards.clear();
    }
    let mut is_prefix = false;
    if let Some(&(_, at, '*')) = wildcards.last()
        && at + 1 == text.len()
    {
        text.pop();
        wildcards.pop();
        is_prefix = true;
    }
    let refused = refuse(&cursor.text[word.start..word.end], &text[protected_to.min(text.len())..], wildcards.first().map(|(span, ..)| *span), word);
    Ok(Word { text, is_quoted: false, is_prefix, refused })
}

/// Returns the length of the object at the start of a text, or `None` if it is unterminated.
fn object_length(text: &str) -> Option<usize> {
    let (mut depth, mut is_in_quotes, mut is_protected) = (0_usize, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_protected => is_protected = false,
            b'\\' if is_in_quotes => is_protected = true,
            b'"' => is_in_quotes = !is_in_quotes,
            b'{' if !is_in_quotes => depth += 1,
            b'}' if !is_in_quotes => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(at + 1);
        }
    }
    None
}

/// Characters that mark text between two slashes as a regular expression. `/var/log/` is a path.
const REGEX: [char; 13] = ['.', '*', '+', '?', '|', '^', '$', '\\', '[', ']', '{', '}', '('];

/// Detects unsupported syntax from other query languages. `raw` is the word as written, and `tail` is its part after any escaped characters.
fn refuse(raw: &str, tail: &str, wildcard: Option<Span>, word: Span) -> Option<(ParseProblem, Span)> {
    let refused = |what, span| Some((ParseProblem::Unsupported(what), span));
    if raw.len() > 2 && raw.starts_with('/') && raw.ends_with('/') && !raw.ends_with("\\/") && raw.contains(REGEX) {
        return refused(Unsupported::Regex, word);
    }
    if let Some(span) = wildcard {
        return refused(Unsupported::Wildcard, span);
    }
    let head = tail.trim_end_matches(|character: char| character.is_ascii_digit() || character == '.');
    let operator_span = |operator: &str| {
        // The operator and its argument end the word, just as they end the tail.
        let length = operator.len() + tail.len() - head.len();
        Span { start: word.end - length, end: word.end }
    };
    if head.len() > 1 && head.ends_with('~') {
        return refused(Unsupported::Fuzzy, operator_span("~"));
    }
    if head.len() > 1 && head.ends_with('^') && head.len() < tail.len() {
        return refused(Unsupported::Boost, operator_span("^"));
    }
    None
}
