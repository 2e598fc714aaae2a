//! Finds the value that belongs to a name: in JSON, logfmt, YAML, XML, headers, URLs, connection strings,
//! command lines, SQL and printed objects.
//!
//! A call reads little more than the value that it returns, so a caller that continues after it takes linear
//! time.

use super::{colors_len, escape_len, name_end, name_start, run_len};
use std::ops::Range;

/// The kind of a secret, which determines how far its value extends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SecretKind {
    /// It can contain spaces.
    Password,
    Token,
    /// A scheme with a token or with parameters.
    Authorization,
    /// A list of pairs.
    Cookie,
}

/// The authentication schemes that are not masked.
const SCHEMES: [&str; 8] =
    ["bearer ", "basic ", "token ", "apikey ", "negotiate ", "ntlm ", "digest ", "oauth "];

/// The words with which an error or a sentence continues, as in `failed to refresh token: context canceled`.
/// A list is safer than a rule about the form of words, which passwords share.
const PROSE: &str = "a access already an bad can cannot connection context could denied dial does empty eof \
    error expired failed failure file flag for forbidden get has i/o illegal incorrect invalid is malformed \
    missing must no not oauth2 open or permission post read request required rpc secrets signature status \
    the timed timeout too unable unauthorized unexpected unknown unsupported user was wrong x509";

/// The most bytes that are read to find the end of a tag or of a value with spaces.
const LOOKAHEAD_MAX: usize = 256;

/// A text in lower case.
pub(crate) struct Pairs<'a> {
    text: &'a [u8],
    /// After this position, `\n` can be an escaped line break.
    first_quote: usize,
}

impl<'a> Pairs<'a> {
    pub(crate) fn new(text: &'a [u8]) -> Self {
        Self { text, first_quote: memchr::memchr(b'"', text).unwrap_or(text.len()) }
    }

    /// Returns the value of the name that ends at `end`, without its quotes.
    pub(crate) fn value_after(&self, end: usize, kind: SecretKind) -> Option<Range<usize>> {
        let text = self.text;
        let start = name_start(text, end);
        if let Some(value) = self.element_text(start, end) {
            return Some(value);
        }
        let end = self.value_member(end).unwrap_or(end);
        let closed = self.skip(end, b"\\\"']");
        let is_quoted_name = text[end..closed].iter().any(|byte| b"\"'".contains(byte));
        let next = self.skip(closed, b" \t");
        let is_flag = text[start..].starts_with(b"-") && !text[start..].starts_with(b"--no-");
        let sign = text.get(next).copied().filter(|sign| b":=".contains(sign));
        let mut at = match sign {
            Some(_) => self.skip(next + 1, b" \t>="),
            None if is_flag && is_quoted_name && text.get(next) == Some(&b',') => self.skip(next + 1, b" "),
            None if is_quoted_name || next == closed => return None,
            None if is_flag && text.get(next) != Some(&b'-') => next,
            // SQL has no sign.
            None if kind == SecretKind::Password && self.opens_string(next) => next,
            None => return None,
        };
        // Rust prints options.
        at += if text[at..].starts_with(b"some(") { "some(".len() } else { 0 };
        let slashes = run_len(&text[at..], |byte| byte == b'\\');
        match text[at + slashes..] {
            // This quote ends the JSON string that has the name.
            [b'"' | b'\'']
            | [b'"' | b'\'', b'}' | b']', ..]
            | [b'"' | b'\'', b',', b'"' | b'\\' | b' ', ..]
                if !is_quoted_name =>
            {
                return None;
            }
            // JSON in a cell of CSV has two quotes for each.
            [b'"', b'"', ..] if text[end..].starts_with(b"\"\"") => {
                let rest = &text[at + slashes + 2..];
                let start = text.len() - rest.len();
                return Some(start..start + memchr::memmem::find(rest, b"\"\"").unwrap_or(rest.len()));
            }
            [b'"' | b'\'', ..] => return self.quoted(at).map(|(value, _)| value),
            [b'[', ..] if slashes == 0 => return self.bracketed(at),
            [b'{', ..] if slashes == 0 && kind == SecretKind::Password => return self.bracketed(at),
            _ => {}
        }
        let before = &text[..start];
        let is_sentence = !is_quoted_name && sign != Some(b'=') && matches!(before, [.., b'a'..=b'z', b' ']);
        let scheme = SCHEMES.into_iter().find(|word| text[at..].starts_with(word.as_bytes()));
        at += scheme.map_or(0, str::len);
        let is_empty = text[..at].ends_with(b"= ") && next == closed && self.is_pair(at);
        if is_empty || is_sentence && self.is_prose(at, kind) {
            return None;
        }
        let ends: &[u8] = match before.last() {
            _ if is_quoted_name => b",}]{",
            Some(b'?' | b'&') => b"&",
            _ => b"",
        };
        let word_end = self.unquoted_end(at, ends);
        if matches!(&text[at..word_end], b"" | b"null" | b"true" | b"false") {
            return None;
        }
        let end = match kind {
            SecretKind::Cookie if self.is_pair(at) => self.parameters_end(at, b';'),
            SecretKind::Authorization if self.is_pair(at) => self.parameters_end(at, b','),
            SecretKind::Authorization if scheme.is_none() && sign == Some(b':') => self.credentials_end(at),
            SecretKind::Password if !is_quoted_name => self.phrase_end(start, at, sign),
            _ => at,
        };
        Some(at..end.max(word_end))
    }

    /// Skips these bytes, and color codes before and after them.
    fn skip(&self, at: usize, bytes: &[u8]) -> usize {
        let text = self.text;
        let mut end = at + colors_len(&text[at..]);
        while text.get(end).is_some_and(|byte| bytes.contains(byte)) && colors_len(&text[end..]) == 0 {
            end += 1;
        }
        end + colors_len(&text[end..])
    }

    /// Returns the text of the XML element with this name.
    fn element_text(&self, start: usize, end: usize) -> Option<Range<usize>> {
        let text = self.text;
        let tag = if text[..start].ends_with(b":") { name_start(text, start - 1) } else { start };
        if !text[..tag].ends_with(b"<") || !matches!(text.get(end), Some(b'>' | b' ')) {
            return None;
        }
        let at = end + text[end..].iter().take(LOOKAHEAD_MAX).position(|byte| *byte == b'>')? + 1;
        if let Some(data) = text[at..].strip_prefix(b"<![cdata[") {
            let at = text.len() - data.len();
            return Some(at..at + memchr::memmem::find(data, b"]]>").unwrap_or(data.len()));
        }
        // Without a closing tag, it is a placeholder in a usage message, or the line was truncated.
        match memchr::memchr(b'<', &text[at..]) {
            Some(len) => matches!(text.get(at + len + 1), Some(b'/' | b'\\')).then_some(at..at + len),
            None => Some(at..self.unquoted_end(at, b"")),
        }
    }

    /// Returns the end of `value` in `"name":"DB_PASSWORD","value":"…"`, where the name ends at `at`.
    fn value_member(&self, mut at: usize) -> Option<usize> {
        let end = at;
        while let len @ 1.. = match self.text[at..] {
            [b'\\', b'n' | b'r' | b't', ..] => 2,
            [b'\\' | b'"' | b'\'' | b',' | b' ' | b'\t' | b'\r' | b'\n', ..] => 1,
            _ => 0,
        } {
            at += len;
        }
        (at > end && self.text[at..].starts_with(b"value"))
            .then_some(at + "value".len())
            .filter(|end| matches!(self.text.get(self.skip(*end, b"\\\"' ")), Some(b':' | b'=')))
    }

    /// Whether a quote is here that does not look like the end of the enclosing string.
    fn opens_string(&self, at: usize) -> bool {
        let rest = &self.text[at..];
        let slashes = run_len(rest, |byte| byte == b'\\');
        matches!(rest[slashes..], [b'"' | b'\'', next, ..] if !b" ,}]".contains(&next))
    }

    /// Returns the contents and the end of the string that starts at `at`, with a quote or its backslashes.
    fn quoted(&self, at: usize) -> Option<(Range<usize>, usize)> {
        let text = self.text;
        let depth = run_len(&text[at..], |byte| byte == b'\\');
        let quote = text.get(at + depth).filter(|byte| b"\"'".contains(byte))?;
        let start = at + depth + 1;
        // The closing quote has the same backslashes as the opening one.
        let is_closing = |end: &usize| {
            let slashes = text[..*end].iter().rev().take_while(|byte| **byte == b'\\').count();
            slashes % (2 * depth + 2) == depth
        };
        let mut ends = memchr::memchr_iter(*quote, &text[start..]).map(|len| start + len);
        while let Some(end) = ends.find(is_closing) {
            // SQL, YAML and CSV double a quote to escape it.
            if text.get(end + 1) != Some(quote) {
                return Some((start..end - depth, end + 1));
            }
            ends.next();
        }
        Some((start..text.len(), text.len()))
    }

    /// Returns the elements of the list, or the whole object, that starts at `start`.
    fn bracketed(&self, start: usize) -> Option<Range<usize>> {
        let text = self.text;
        let (mut at, mut depth) = (start + 1, 1_usize);
        let mut last_string = None;
        while depth > 0 {
            let Some(byte) = text.get(at) else { return Some(start..at) };
            if let Some((value, end)) = self.quoted(at) {
                (last_string, at) = (Some((value.end, end)), end);
                continue;
            }
            depth = depth + usize::from(b"[{".contains(byte)) - usize::from(b"]}".contains(byte));
            at += run_len(&text[at..], |byte| byte == b'\\').max(1);
        }
        // A password can start with a bracket.
        if text.get(at).is_some_and(|byte| *byte > b' ' && !b",;&)]}\"'\\".contains(byte)) {
            return Some(start..self.unquoted_end(at, b""));
        }
        match (&text[start..at], self.quoted(self.skip(start + 1, b" ")), last_string) {
            (b"[token]" | b"{}", ..) => None,
            ([b'{', ..], ..) => Some(start..at),
            (_, Some((first, _)), Some((last, end))) if self.skip(end, b" ") == at - 1 => {
                Some(first.start..last)
            }
            _ => Some(start + 1..at - 1),
        }
    }

    /// Whether `NAME=VALUE` starts here.
    fn is_pair(&self, at: usize) -> bool {
        let end = name_end(self.text, at);
        self.text.get(at).is_some_and(|first| first.is_ascii_alphabetic() || *first == b'_')
            && matches!(self.text[end..], [b'=', next, ..] if next > b' ' && next != b'=')
    }

    fn is_prose(&self, at: usize, kind: SecretKind) -> bool {
        let rest = &self.text[at..];
        PROSE.split(' ').filter_map(|word| rest.strip_prefix(word.as_bytes())).any(|after| match after {
            [b' ', b'a'..=b'z' | b'"' | b'\\' | b'/', ..] | [b':', b' ', ..] => true,
            // A single word can be a weak password.
            [] | [b' ' | b'"' | b'\n', ..] | [b',' | b'.', b' ', ..] => kind != SecretKind::Password,
            _ => false,
        })
    }

    /// Returns the end of a value without quotes or spaces.
    fn unquoted_end(&self, mut at: usize, ends: &[u8]) -> usize {
        let text = self.text;
        while text.get(at).is_some_and(|byte| *byte > b' ' && !ends.contains(byte)) {
            let slashes = run_len(&text[at..], |byte| byte == b'\\');
            let escape = (slashes % 2 == 1).then(|| escape_len(&text[at + slashes - 1..]));
            match &text[at + slashes..] {
                [b'"', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_alphanumeric) => break,
                // The rest is found in the decoded text.
                _ if escape == Some(6) => return at + slashes - 1,
                _ if escape == Some(2) && at > self.first_quote => return at + slashes - 1,
                [b';' | b'&' | b',', ..] if slashes == 0 && self.is_pair(at + 1) => break,
                _ => at += slashes.max(1),
            }
        }
        at
    }

    /// Returns the end of the pairs that start at `at`, as in `a=1; b="2"`.
    fn parameters_end(&self, mut at: usize, separator: u8) -> usize {
        loop {
            let value = name_end(self.text, at) + 1;
            let end = match self.quoted_parameter(value) {
                Some(end) => end,
                None => {
                    let is_part = |byte| byte > b' ' && ![separator, b'"', b'\\'].contains(&byte);
                    value + run_len(&self.text[value..], is_part)
                }
            };
            if self.text.get(end) != Some(&separator) {
                return end;
            }
            at = self.skip(end + 1, b" ");
            if !self.is_pair(at) {
                return end;
            }
        }
    }

    fn quoted_parameter(&self, at: usize) -> Option<usize> {
        self.opens_string(at).then(|| self.quoted(at)).flatten().map(|(_, end)| end)
    }

    /// Returns the end of what follows the first word, if that can be an unknown authentication scheme.
    fn credentials_end(&self, at: usize) -> usize {
        const SCHEME_BYTES_MAX: usize = 20;
        let end = name_end(self.text, at);
        match self.text.get(end) {
            Some(b' ') if end - at > SCHEME_BYTES_MAX => end,
            Some(b' ') if self.is_pair(end + 1) => self.parameters_end(end + 1, b','),
            Some(b' ') => self.quoted_parameter(end + 1).unwrap_or_else(|| self.unquoted_end(end + 1, b"")),
            _ => end,
        }
    }

    /// Returns the end of a password with spaces, if it has a line of its own or is in a connection string.
    fn phrase_end(&self, name: usize, at: usize, sign: Option<u8>) -> usize {
        let text = self.text;
        let is_end =
            |len: &usize| matches!(text[at + len..], [] | [..b' ' | b'"', ..] | [b'\\', b'n' | b'"', ..]);
        let mut ahead = 0..=LOOKAHEAD_MAX.min(text.len() - at);
        let indent = text[..name].iter().rev().take(LOOKAHEAD_MAX).take_while(|byte| **byte == b' ').count();
        let len = match text[..name - indent] {
            [] | [.., b'\n'] | [.., b'\\', b'n'] if sign == Some(b':') => ahead.find(is_end),
            [.., b';'] => ahead.find(|len| is_end(len) || text[at + len] == b';').filter(|len| {
                text.get(at + len) == Some(&b';')
                    && (at + len + 1 == text.len() || self.is_pair(at + len + 1))
            }),
            _ => None,
        };
        at + len.unwrap_or(0)
    }
}
