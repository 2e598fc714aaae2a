//! Detects the log level of a plain text line.
//!
//! The level appears near the start: after the timestamp, numbers, and host, thread and logger names, but
//! before the message. Words are therefore scanned until they look like a sentence. The meaning of the
//! message is ignored: "no error found" has no level.

use super::{priority, usual};
use crate::plain::START_BYTES_MAX;
use siltstone_core::Severity;

/// PostgreSQL via syslog has a dozen words before the level.
const WORDS_MAX: usize = 16;

/// Returns the severity of a text line without colors, taken from where loggers put it:
/// `2026-03-02 04:02:21 ERROR …`, `[warn] …`, `E0302 …`, `<3>…`. If the line starts with a timestamp in the
/// common format, `time_bytes` is its length and it is skipped.
pub(crate) fn of_plain(line: &[u8], time_bytes: Option<usize>) -> Option<Severity> {
    let text = &line[..line.len().min(START_BYTES_MAX)];
    match time_bytes.and_then(|len| without_time(text, len)) {
        Some(rest) if rest.first().is_none_or(u8::is_ascii_whitespace) => {
            let words = if text.get(DATE_BYTES) == Some(&b' ') { 2 } else { 1 };
            in_words(rest.trim_ascii_start(), WORDS_MAX - words, false)
        }
        _ => level(text),
    }
}

/// Fast path: returns a standalone uppercase level directly after such a timestamp, where nearly all loggers
/// put it.
pub(crate) fn behind_time(line: &[u8], time_bytes: usize) -> Option<Severity> {
    let rest = without_time(&line[..line.len().min(START_BYTES_MAX)], time_bytes)?.strip_prefix(b" ")?;
    let word = &rest[..rest.iter().position(|byte| *byte == b' ')?];
    if word.first()?.is_ascii_uppercase() { usual(word) } else { None }
}

/// Returns a lowercase level at the start of the text after a timestamp, unless the next word makes it the
/// subject of a sentence.
pub(crate) fn lowercase_at_start(behind_time: &[u8]) -> Option<Severity> {
    const SENTENCE: [&[u8]; 12] =
        [b"about", b"at", b"count", b"for", b"from", b"id", b"in", b"is", b"level", b"mode", b"of", b"rate"];
    let text =
        behind_time.strip_prefix(b" ").filter(|text| text.first().is_some_and(u8::is_ascii_lowercase))?;
    let mut words = text.split(|byte| *byte == b' ');
    let severity = match words.next()? {
        name @ b"trace" => level_after_logger(&text[name.len()..]).unwrap_or(Severity::TRACE),
        name @ b"notice" => level_after_logger(&text[name.len()..]).unwrap_or(Severity::INFO),
        b"warning" => Severity::WARN,
        b"err" => Severity::ERROR,
        b"fatal" | b"crit" | b"critical" => Severity::FATAL,
        word => usual(word)?,
    };
    (!SENTENCE.contains(&words.next()?)).then_some(severity)
}

/// Returns the level after a word that is either a level or a logger's name, as in `[system] ERROR`. It must
/// be in uppercase or in brackets, and only names in brackets may precede it.
fn level_after_logger(behind: &[u8]) -> Option<Severity> {
    let words = behind[..behind.len().min(START_BYTES_MAX)].split(|byte| b" \t])>|".contains(byte));
    for word in words.filter(|word| !matches!(word, [] | [b'-' | b':' | b'['])) {
        let is_bracketed = word.starts_with(b"[");
        let name = &word[usize::from(is_bracketed)..];
        let name = str::from_utf8(name.strip_suffix(b":").unwrap_or(name)).ok()?;
        let is_marked = is_bracketed || name.bytes().all(|letter| letter.is_ascii_uppercase());
        let severity = (is_marked && name.len() > 2 && is_only_a_level(name))
            .then(|| Severity::of_word(name).filter(|severity| *severity != Severity::UNSPECIFIED))
            .flatten();
        if severity.is_some() || !is_bracketed {
            return severity;
        }
    }
    None
}

/// Parses the kind of error after `PHP `. Source: PHP manual, "Predefined Constants" of error handling.
fn of_php(text: &[u8]) -> Option<Severity> {
    match &text[..text.iter().take(24).position(|byte| *byte == b':')?] {
        b"Fatal error" | b"Parse error" => Some(Severity::FATAL),
        b"Recoverable fatal error" => Some(Severity::ERROR),
        b"Warning" | b"Deprecated" => Some(Severity::WARN),
        b"Notice" => Some(Severity::INFO),
        _ => None,
    }
}

/// Returns the text after the timestamp, or `None` if the timestamp contains letters that might be a level.
fn without_time(text: &[u8], time_bytes: usize) -> Option<&[u8]> {
    let (time, rest) = text.split_at_checked(time_bytes)?;
    time.get(DATE_AND_TIME_BYTES..)?.iter().all(is_of_time).then_some(rest)
}

/// `2026-03-02`.
const DATE_BYTES: usize = 10;

/// `2026-03-02T04:02:21`.
const DATE_AND_TIME_BYTES: usize = 19;

/// Returns whether a byte can appear in a fraction or an offset. No level consists only of these.
const fn is_of_time(byte: &u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'.' | b',' | b':' | b'+' | b'-' | b'Z' | b'z')
}

fn level(text: &[u8]) -> Option<Severity> {
    let text = text.trim_ascii_start();
    if let Some((severity, _)) = priority(text) {
        return Some(severity);
    }
    if let Some(severity) = klog(text) {
        return Some(severity);
    }
    in_words(text, WORDS_MAX, is_redis(text))
}

/// Finds the level in the first words of a text.
fn in_words(text: &[u8], words_max: usize, is_redis: bool) -> Option<Severity> {
    let mut before = PrecedingWords::default();
    let mut rest = text;
    for _ in 0..words_max {
        let len = rest.iter().position(u8::is_ascii_whitespace).unwrap_or(rest.len());
        let word = &rest[..len];
        // A standalone uppercase level word counts in any position.
        if word.first().is_some_and(u8::is_ascii_uppercase)
            && !is_redis
            && let Some(severity) = usual(word)
        {
            return Some(severity);
        }
        if let Some(severity) = rest.strip_prefix(b"PHP ").and_then(of_php) {
            return Some(severity);
        }
        // A request or a JSON object is already the payload.
        if matches!(word, [] | [b'"', ..] | [b'{', b'"', ..]) {
            return None;
        }
        let severity = if is_redis { mark_of_redis(word) } else { in_word(rest, len, &before) };
        if severity.is_some() {
            return severity;
        }
        if before.add(word) {
            return None;
        }
        rest = rest[len..].trim_ascii_start();
    }
    None
}

/// klog and glog write the level's letter before the date: `E0302 04:02:21`, `E20260302 04:02:21`.
pub(crate) fn klog(text: &[u8]) -> Option<Severity> {
    let (level, date) = text.split_first().filter(|(level, _)| level.is_ascii_uppercase())?;
    let digits = date.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let is_klog =
        matches!(digits, 4 | 8) && date.get(digits) == Some(&b' ') && date.get(digits + 3) == Some(&b':');
    if is_klog { Severity::of_word(str::from_utf8(&[*level]).ok()?) } else { None }
}

/// Returns whether a line starts with a Redis process id and role, as in
/// `4711:M 02 Mar 2026 04:02:21.373 # …`.
fn is_redis(text: &[u8]) -> bool {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    digits > 0 && matches!(text[digits..], [b':', b'A'..=b'Z', b' ', ..])
}

/// Redis uses symbols for levels. Source: `redis.conf`, `serverLogRaw`.
const fn mark_of_redis(word: &[u8]) -> Option<Severity> {
    match word {
        b"." | b"-" => Some(Severity::DEBUG),
        b"*" => Some(Severity::INFO),
        b"#" => Some(Severity::WARN),
        _ => None,
    }
}

/// The context preceding a word.
#[derive(Default)]
struct PrecedingWords {
    /// The number of preceding words that may belong to a sentence.
    plain_words: usize,
    is_in_brackets: bool,
    is_number: bool,
    ends_in_bracket: bool,
}

impl PrecedingWords {
    /// Adds a word and returns whether the message has started.
    fn add(&mut self, word: &[u8]) -> bool {
        self.is_number = word.iter().all(u8::is_ascii_digit);
        self.ends_in_bracket = word.ends_with(b"[");
        if self.is_in_brackets || matches!(word, [b'[' | b'(' | b'<' | b'{', ..]) {
            // A thread name may have several words.
            self.is_in_brackets = !word.iter().any(|byte| matches!(byte, b']' | b')' | b'>' | b'}'));
            return false;
        }
        let letters = word.strip_suffix(b":").unwrap_or(word);
        if !is_plain(letters) {
            // Loggers put dashes between the parts of a line.
            if word == b"-" {
                self.plain_words = 0;
            }
            return false;
        }
        match letters {
            [_] => {}
            // Zones, AM and PM; months and days of the week.
            [.., b'A'..=b'Z'] if letters.len() <= 5 => return false,
            [b'A'..=b'Z', ..] if letters.len() <= 3 => return false,
            // A sentence begins.
            [b'A'..=b'Z', .., b'a'..=b'z'] if letters[1..].iter().all(|byte| !byte.is_ascii_uppercase()) => {
                return true;
            }
            _ => {}
        }
        // The message starts after an application name and a colon.
        self.plain_words = if letters.len() < word.len() { 0 } else { self.plain_words + 1 };
        self.plain_words > 1
    }
}

/// Returns whether a word consists of letters, as in a sentence.
fn is_plain(word: &[u8]) -> bool {
    let word = word.strip_suffix(b",").or_else(|| word.strip_suffix(b".")).unwrap_or(word);
    !word.is_empty() && word.iter().all(|byte| byte.is_ascii_alphabetic() || *byte == b'\'')
}

/// Finds the level in the first word of `text`, which has `len` bytes and may contain other parts:
/// `[core:error]`, `thread/INFO]:`, `2026-03-02|WARN|Mailer|full`.
fn in_word(text: &[u8], len: usize, before: &PrecedingWords) -> Option<Severity> {
    let is_mark = |byte: &u8| {
        matches!(
            byte,
            b'[' | b']' | b'(' | b')' | b'{' | b'}' | b'<' | b'>' | b'|' | b'/' | b':' | b';' | b','
        )
    };
    let mut start = 0;
    while start < len {
        let end = text[start..len].iter().position(is_mark).map_or(len, |at| start + at);
        let opening = start.checked_sub(1).map(|at| text[at]);
        let piece = Piece { text: &text[start..end], opening, behind: &text[end..] };
        if let Some(severity) = piece.level(before) {
            return Some(severity);
        }
        start = end + 1;
    }
    None
}

/// A part of a word between delimiters.
struct Piece<'a> {
    text: &'a [u8],
    /// The preceding delimiter within the word.
    opening: Option<u8>,
    /// The rest of the line.
    behind: &'a [u8],
}

impl Piece<'_> {
    /// Returns the severity if this is a level name in a position where levels appear.
    fn level(&self, before: &PrecedingWords) -> Option<Severity> {
        // npm writes "ERR!", Erlang "=ERROR".
        let name = without_punctuation(self.text);
        // Most non-level pieces are numbers.
        if !name.first()?.is_ascii_alphabetic() {
            return None;
        }
        let name = str::from_utf8(name).ok()?;
        // Monolog writes the channel first: "production.ERROR:".
        if self.behind.starts_with(b": ")
            && before.plain_words == 0
            && let Some((_, level)) = name.rsplit_once('.')
            && level.len() > 3
            && level.bytes().all(|letter| letter.is_ascii_uppercase())
        {
            return Severity::range_of_name(level).map(|(first, _)| first);
        }
        let severity = Severity::of_word(name).filter(|severity| *severity != Severity::UNSPECIFIED)?;
        // A level may be padded within its brackets: "[INFO ]", "[ info]".
        let is_padded = self.opening.is_none() && before.ends_in_bracket;
        let closing =
            self.behind.trim_ascii_start().first().filter(|byte| **byte == b']').or(self.behind.first());
        let is_enclosed = matches!(self.opening, Some(b'[' | b'(' | b'<' | b'|' | b':' | b'/'))
            && matches!(closing, Some(b']' | b')' | b'>' | b'|'));
        let is_first = before.plain_words == 0 && self.opening != Some(b'/');
        let is_upper = !name.bytes().any(|letter| letter.is_ascii_lowercase());
        let is_level = match name.len() {
            1 => {
                is_upper
                    && !self.is_in_randomart()
                    && (is_enclosed && self.opening != Some(b'(')
                        || is_first && self.is_letter_of_a_level(before))
            }
            _ if is_enclosed => true,
            _ if is_padded && closing == Some(&b']') && is_only_a_level(name) => true,
            _ if is_upper => is_first || is_only_a_level(name) && self.opening != Some(b'/'),
            _ => is_first && is_only_a_level(name) && self.is_before_a_message(),
        };
        is_level.then(|| {
            let may_be_logger = matches!(name, "trace" | "Trace" | "notice" | "Notice")
                || is_enclosed && !is_only_a_level(name);
            may_be_logger.then(|| level_after_logger(self.behind)).flatten().unwrap_or(severity)
        })
    }

    /// Returns whether this is the `E` in the picture of a key that `ssh-keygen` prints: `|  .E o+ |`.
    fn is_in_randomart(&self) -> bool {
        let row = self.behind.iter().take_while(|byte| b" .o+=*BOX@%&#/^S".contains(byte)).count();
        matches!(self.behind[row..], [b'|'] | [b'|', b'\r' | b'\n', ..])
    }

    /// Returns whether the text after a single letter suggests a level, unlike "I am", "I/O" or "C/C++".
    fn is_letter_of_a_level(&self, before: &PrecedingWords) -> bool {
        match self.behind {
            // Android: E/Mailer( 4711)
            [b'/', tag @ ..] => {
                self.text != b"C" && tag.iter().take_while(|byte| byte.is_ascii_alphanumeric()).count() > 1
            }
            // Ruby: E, [2026-03-02T04:02:21.373461 #7]
            [b',', b' ', b'[', ..] => true,
            // MongoDB: E NETWORK. etcd: E |. Android, after the process and thread ids: E Mailer.
            [b' ', behind @ ..] => {
                let next =
                    behind.trim_ascii_start().split(u8::is_ascii_whitespace).next().unwrap_or_default();
                !next.is_empty()
                    && (before.is_number
                        || !is_plain(next)
                        || next.len() > 1 && next.iter().all(u8::is_ascii_uppercase))
            }
            _ => false,
        }
    }

    /// Returns whether a lowercase word is set off from what follows: `error: …`, `info<tab>…`,
    /// `warn Disk is full`. "error in line 7" is a sentence.
    fn is_before_a_message(&self) -> bool {
        matches!(
            self.behind,
            [b':' | b'|' | b'[' | b'\t', ..] | [b' ', b' ' | b'-' | b'|' | b'[' | b'A'..=b'Z', ..]
        )
    }
}

/// Trims punctuation from both ends.
fn without_punctuation(mut text: &[u8]) -> &[u8] {
    while let [b'!'..=b'/' | b':'..=b'@' | b'['..=b'`' | b'{'..=b'~', rest @ ..] = text {
        text = rest;
    }
    while let [rest @ .., b'!'..=b'/' | b':'..=b'@' | b'['..=b'`' | b'{'..=b'~'] = text {
        text = rest;
    }
    text
}

/// Returns whether a level name has no common other meaning.
pub fn is_only_a_level(name: &str) -> bool {
    const OTHERS: [&str; 14] = [
        "alert", "assert", "config", "failure", "fine", "finer", "finest", "http", "log", "normal", "note",
        "success", "system", "verbose",
    ];
    !OTHERS.iter().any(|other| other.eq_ignore_ascii_case(name))
}
