//! A lenient JSON parser for log lines. It stops at the first error and keeps what it has parsed, because
//! long lines are often truncated.

use super::state::label_name;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Maximum nesting depth of arrays and objects.
const DEPTH_MAX: usize = 100;

/// A JSON value that borrows from the text.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Json<'t> {
    Null,
    Bool(bool),
    /// The original text: `1.0` is not `1`.
    Number(&'t str),
    Text(Cow<'t, str>),
    /// The items and the original text.
    List(Vec<Json<'t>>, &'t str),
    /// The members in text order, possibly with duplicate names, and the original text.
    Object(Vec<(Cow<'t, str>, Json<'t>)>, &'t str),
}

impl<'t> Json<'t> {
    /// Parses the value at the start of a text. Also returns the syntax error, if any.
    pub(crate) fn parse(text: &'t str) -> (Self, Option<&'static str>) {
        let mut reader = Reader { text, at: 0, depth: 0, wrong: None };
        let value = reader.value().unwrap_or(Self::Null);
        (value, reader.wrong)
    }

    /// Parses an object.
    pub(crate) fn parse_object(text: &'t str) -> (Self, Option<&'static str>) {
        match Self::parse(text) {
            (value @ Self::Object(..), wrong) => (value, wrong),
            (other, _) => (other, Some("the line is not a JSON object")),
        }
    }

    /// Returns the value as label text, or `None` for null.
    pub(crate) fn text(&self) -> Option<&str> {
        Some(match self {
            Self::Null => return None,
            Self::Bool(true) => "true",
            Self::Bool(false) => "false",
            Self::Text(text) => text,
            Self::Number(text) | Self::List(_, text) | Self::Object(_, text) => text,
        })
    }

    /// Visits every value with its path, joined by `_`. Arrays are skipped.
    pub(crate) fn for_each_field(&self, name: &mut String, each: &mut dyn FnMut(&str, &str)) {
        match self {
            Self::Object(members, _) => {
                let length = name.len();
                for (key, value) in members {
                    if length > 0 {
                        name.push('_');
                    }
                    name.push_str(key);
                    value.for_each_field(name, each);
                    name.truncate(length);
                }
            }
            Self::List(..) => {}
            _ => self.text().into_iter().for_each(|text| each(name, text)),
        }
    }
}

/// Returns the keys that lead to each label of `| json`. If several fields have the same label, the first
/// wins.
#[must_use]
pub fn json_label_paths(line: &str) -> BTreeMap<String, Vec<String>> {
    fn visit(json: &Json<'_>, path: &mut Vec<String>, paths: &mut BTreeMap<String, Vec<String>>) {
        match json {
            Json::Object(members, _) => {
                for (key, value) in members {
                    path.push(key.clone().into_owned());
                    visit(value, path, paths);
                    path.pop();
                }
            }
            Json::List(..) | Json::Null => {}
            _ => {
                paths.entry(label_name(&path.join("_"))).or_insert_with(|| path.clone());
            }
        }
    }
    let mut paths = BTreeMap::new();
    visit(&Json::parse(line).0, &mut Vec::new(), &mut paths);
    paths
}

/// A path into a JSON value: `request.headers["user-agent"][0]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JsonPath {
    text: String,
    steps: Vec<JsonPathStep>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum JsonPathStep {
    Name(String),
    Index(usize),
}

impl JsonPath {
    /// Parses a path.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut steps = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            if let Some(inner) = rest.strip_prefix('[') {
                if inner.starts_with('"') {
                    let mut reader = Reader { text: inner, at: 0, depth: 0, wrong: None };
                    steps.push(JsonPathStep::Name(reader.text()?.into_owned()));
                    rest = inner[reader.at..].strip_prefix(']')?;
                } else {
                    let (index, behind) = inner.split_once(']')?;
                    steps.push(JsonPathStep::Index(index.parse().ok()?));
                    rest = behind;
                }
                continue;
            }
            let name = if steps.is_empty() { rest } else { rest.strip_prefix('.')? };
            let (name, behind) = name.split_at(name.find(['.', '[']).unwrap_or(name.len()));
            if name.is_empty() || name.contains([']', '"', ' ']) {
                return None;
            }
            steps.push(JsonPathStep::Name(name.to_owned()));
            rest = behind;
        }
        (!steps.is_empty()).then(|| Self { text: text.to_owned(), steps })
    }

    /// Returns the original text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the name if the path consists of a single name.
    #[must_use]
    pub fn as_name(&self) -> Option<&str> {
        match self.steps.as_slice() {
            [JsonPathStep::Name(name)] => Some(name),
            _ => None,
        }
    }

    /// Returns the keys in the path.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.steps
            .iter()
            .filter_map(|step| if let JsonPathStep::Name(name) = step { Some(name.as_str()) } else { None })
    }

    /// Returns the text of the first array that the path leads into, and the rest of the path.
    pub(crate) fn split_at_array<'t>(&self, json: &Json<'t>) -> Option<(&'t str, Self)> {
        let index = self.steps.iter().position(|step| matches!(step, JsonPathStep::Index(_)))?;
        let [outer, inner] = [&self.steps[..index], &self.steps[index..]]
            .map(|steps| Self { text: String::new(), steps: steps.to_vec() });
        if let Json::List(_, text) = outer.find(json)? { Some((text, inner)) } else { None }
    }

    /// Returns the value at this path.
    pub(crate) fn find<'j, 't>(&self, json: &'j Json<'t>) -> Option<&'j Json<'t>> {
        self.steps.iter().try_fold(json, |json, step| match (step, json) {
            (JsonPathStep::Name(name), Json::Object(members, _)) => {
                members.iter().find(|(key, _)| key == name).map(|(_, value)| value)
            }
            (JsonPathStep::Index(index), Json::List(items, _)) => items.get(*index),
            _ => None,
        })
    }
}

/// Parses the quoted string at the start of a text. Returns it unescaped with the number of bytes consumed,
/// or `None` if it is invalid or unterminated.
pub(crate) fn quoted(text: &str) -> Option<(Cow<'_, str>, usize)> {
    let mut reader = Reader { text, at: 0, depth: 0, wrong: None };
    reader.text().map(|value| (value, reader.at))
}

struct Reader<'t> {
    text: &'t str,
    at: usize,
    depth: usize,
    wrong: Option<&'static str>,
}

impl<'t> Reader<'t> {
    fn fail<T>(&mut self, wrong: &'static str) -> Option<T> {
        self.wrong.get_or_insert(wrong);
        None
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_space(&mut self) {
        self.at +=
            self.text.as_bytes()[self.at..].iter().take_while(|byte| byte.is_ascii_whitespace()).count();
    }

    /// Skips whitespace, and consumes `byte` if it comes next.
    fn take(&mut self, byte: u8) -> bool {
        self.skip_space();
        let is_there = self.peek() == Some(byte);
        self.at += usize::from(is_there);
        is_there
    }

    /// A truncated array or object is returned as far as it was parsed, with `wrong` set.
    fn value(&mut self) -> Option<Json<'t>> {
        self.skip_space();
        let start = self.at;
        match self.peek() {
            Some(b'"') => self.text().map(Json::Text),
            Some(open @ (b'{' | b'[')) => {
                self.at += 1;
                self.depth += 1;
                if self.depth > DEPTH_MAX {
                    return self.fail("arrays and objects are nested too deeply");
                }
                let value = if open == b'{' {
                    let members = self.members();
                    Json::Object(members, &self.text[start..self.at])
                } else {
                    let items = self.items();
                    Json::List(items, &self.text[start..self.at])
                };
                self.depth -= 1;
                Some(value)
            }
            _ => self.bare(),
        }
    }

    fn members(&mut self) -> Vec<(Cow<'t, str>, Json<'t>)> {
        let mut members = Vec::new();
        if self.take(b'}') {
            return members;
        }
        while self.wrong.is_none() {
            self.skip_space();
            let Some(name) = self.text() else { break };
            if !self.take(b':') {
                self.wrong = Some("expected ':' after an object key");
                break;
            }
            members.extend(self.value().map(|value| (name, value)));
            if self.wrong.is_some() || self.take(b'}') {
                break;
            }
            if !self.take(b',') {
                self.wrong = Some("unterminated object");
            }
        }
        members
    }

    fn items(&mut self) -> Vec<Json<'t>> {
        let mut items = Vec::new();
        if self.take(b']') {
            return items;
        }
        while self.wrong.is_none() {
            items.extend(self.value());
            if self.wrong.is_some() || self.take(b']') {
                break;
            }
            if !self.take(b',') {
                self.wrong = Some("unterminated array");
            }
        }
        items
    }

    /// A number, `true`, `false` or `null`.
    fn bare(&mut self) -> Option<Json<'t>> {
        let rest = &self.text[self.at..];
        let length = rest
            .bytes()
            .take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.'))
            .count();
        let word = &rest[..length];
        self.at += length;
        match word {
            "true" => Some(Json::Bool(true)),
            "false" => Some(Json::Bool(false)),
            "null" => Some(Json::Null),
            _ if word.starts_with(|first: char| first.is_ascii_digit() || first == '-')
                && word.parse::<f64>().is_ok() =>
            {
                Some(Json::Number(word))
            }
            _ => self.fail("invalid JSON value"),
        }
    }

    fn text(&mut self) -> Option<Cow<'t, str>> {
        if self.peek() != Some(b'"') {
            return self.fail("expected a quoted object key");
        }
        self.at += 1;
        let start = self.at;
        let mut changed: Option<String> = None;
        loop {
            let rest = &self.text[self.at..];
            let Some(length) = memchr::memchr2(b'"', b'\\', rest.as_bytes()) else {
                return self.fail("unterminated string");
            };
            if let Some(changed) = &mut changed {
                changed.push_str(&rest[..length]);
            }
            self.at += length + 1;
            if rest.as_bytes()[length] == b'"' {
                return Some(
                    changed.map_or_else(|| Cow::Borrowed(&self.text[start..self.at - 1]), Cow::Owned),
                );
            }
            let letter = self.escape()?;
            // On the first backslash, copy the unescaped prefix.
            changed.get_or_insert_with(|| self.text[start..start + length].to_owned()).push(letter);
        }
    }

    /// Parses the escape sequence after a backslash.
    fn escape(&mut self) -> Option<char> {
        let letter = self.peek();
        self.at += usize::from(letter.is_some_and(|letter| letter.is_ascii()));
        Some(match letter {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(letter @ (b'"' | b'\\' | b'/' | b'\'')) => char::from(letter),
            Some(b'u') => {
                let high = self.hex()?;
                // A surrogate pair encodes one character. A lone surrogate is invalid.
                let is_pair = (0xd800..0xdc00).contains(&high) && self.text[self.at..].starts_with("\\u");
                if !is_pair {
                    return Some(char::from_u32(high).unwrap_or(char::REPLACEMENT_CHARACTER));
                }
                let before = self.at;
                self.at += 2;
                let low = self.hex()?;
                if !(0xdc00..0xe000).contains(&low) {
                    self.at = before;
                    return Some(char::REPLACEMENT_CHARACTER);
                }
                char::from_u32(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00))
                    .unwrap_or(char::REPLACEMENT_CHARACTER)
            }
            _ => return self.fail("invalid escape sequence"),
        })
    }

    fn hex(&mut self) -> Option<u32> {
        let digits = self
            .text
            .get(self.at..self.at + 4)
            .filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        match digits.and_then(|digits| u32::from_str_radix(digits, 16).ok()) {
            Some(number) => {
                self.at += 4;
                Some(number)
            }
            None => self.fail("invalid Unicode escape"),
        }
    }
}
