//! Loki's JSON grammar. Parsing stops at the first error and keeps what it has found, because long lines are
//! often truncated.

use super::state::label_name;
use siltstone_line::{JsonError, JsonToken, JsonTokenizer, json_escape};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Maximum nesting depth of arrays and objects.
const DEPTH_MAX: usize = 100;

/// A value and its text. Only strings are decoded: `1.0` is not `1`.
#[derive(Clone)]
pub(crate) struct Json<'t> {
    pub(crate) token: JsonToken,
    pub(crate) text: Cow<'t, str>,
}

impl Json<'_> {
    fn is_null(&self) -> bool {
        self.token == JsonToken::Bare && self.text == "null"
    }
}

/// The place of a value in its object or array.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum JsonStep<'t> {
    Name(Cow<'t, str>),
    Index(usize),
}

impl JsonStep<'_> {
    pub(crate) fn name(&self) -> Option<&str> {
        if let Self::Name(name) = self { Some(name) } else { None }
    }
}

/// Visits the value at the start of a text and all values in it, each with its path. An array or object
/// follows its content. With an error, it has the text up to there.
pub(crate) fn walk<'t>(text: &'t str, each: impl FnMut(&[JsonStep<'t>], Json<'t>)) -> Result<(), JsonError> {
    Walker { tokens: JsonTokenizer::new(text), path: Vec::new(), each }.value()
}

/// Like [`walk`], and also fails for a value that is not an object.
pub(crate) fn walk_object<'t>(
    text: &'t str,
    each: impl FnMut(&[JsonStep<'t>], Json<'t>),
) -> Result<(), JsonError> {
    let parsed = walk(text, each);
    if text.trim_ascii_start().starts_with('{') { parsed } else { Err(JsonError::NotObject) }
}

struct Walker<'t, F> {
    tokens: JsonTokenizer<'t, str>,
    path: Vec<JsonStep<'t>>,
    each: F,
}

impl<'t, F: FnMut(&[JsonStep<'t>], Json<'t>)> Walker<'t, F> {
    #[inline]
    fn value(&mut self) -> Result<(), JsonError> {
        let (token, start) = self.tokens.token();
        let text = match token {
            JsonToken::Text => string(&mut self.tokens)?,
            JsonToken::Bare => Some(self.tokens.word()).filter(is_literal).ok_or(JsonError::Value)?.into(),
            _ if self.path.len() >= DEPTH_MAX => return Err(JsonError::Depth),
            _ => return self.container(token, start),
        };
        (self.each)(&self.path, Json { token, text });
        Ok(())
    }

    fn container(&mut self, token: JsonToken, start: usize) -> Result<(), JsonError> {
        let depth = self.path.len();
        let parsed = self.items(token);
        self.path.truncate(depth);
        (self.each)(&self.path, Json { token, text: self.tokens.text_from(start).into() });
        parsed
    }

    fn items(&mut self, token: JsonToken) -> Result<(), JsonError> {
        for index in 0.. {
            let step = match token {
                JsonToken::Object => self.tokens.next_key(string)?.map(JsonStep::Name),
                _ => self.tokens.has_element()?.then_some(JsonStep::Index(index)),
            };
            let Some(step) = step else { break };
            self.path.push(step);
            self.value()?;
            self.path.pop();
        }
        Ok(())
    }
}

fn is_literal(word: &&str) -> bool {
    match word.as_bytes() {
        b"true" | b"false" | b"null" => true,
        [b'0'..=b'9' | b'-', ..] => word.parse::<f64>().is_ok(),
        _ => false,
    }
}

#[inline]
fn string<'t>(tokens: &mut JsonTokenizer<'t, str>) -> Result<Cow<'t, str>, JsonError> {
    tokens.string(|escape| if escape.starts_with('\'') { Some(('\'', 1)) } else { json_escape(escape) })
}

/// Parses the quoted string at the start of a text. Returns it unescaped with the number of bytes consumed,
/// or `None` if it is invalid or unterminated.
pub(crate) fn quoted(text: &str) -> Option<(Cow<'_, str>, usize)> {
    let mut tokens = JsonTokenizer::new(text);
    (tokens.token() == (JsonToken::Text, 0)).then_some(())?;
    Some((string(&mut tokens).ok()?, tokens.position()))
}

/// Visits the fields of `| json`, which are the scalars outside arrays: the keys joined by `_`, the path and
/// the value.
pub(crate) fn for_each_field(
    line: &str,
    mut each: impl FnMut(&str, &[JsonStep<'_>], &str),
) -> Result<(), JsonError> {
    let mut joined = String::new();
    walk_object(line, |path, value| match (path, value.token) {
        (_, JsonToken::Object | JsonToken::Array) => {}
        _ if value.is_null() => {}
        ([JsonStep::Name(key)], _) => each(key, path, &value.text),
        _ => {
            joined.clear();
            for step in path {
                let Some(key) = step.name() else { return };
                joined.push_str(if joined.is_empty() { "" } else { "_" });
                joined.push_str(key);
            }
            each(&joined, path, &value.text);
        }
    })
}

/// Returns the keys that lead to each label of `| json`. If several fields have the same label, the first
/// wins.
#[must_use]
pub fn json_label_paths(line: &str) -> BTreeMap<String, Vec<String>> {
    let mut paths = BTreeMap::new();
    let _truncated = for_each_field(line, |name, path, _| {
        let keys = || path.iter().filter_map(JsonStep::name).map(str::to_owned).collect();
        paths.entry(label_name(name)).or_insert_with(keys);
    });
    paths
}

/// Finds the value at a path during a [`walk`]. Only the first of several members with one key is searched.
pub(crate) struct PathSearch<'p, 't> {
    steps: &'p [JsonStep<'p>],
    is_decided: bool,
    pub(crate) found: Option<Json<'t>>,
}

impl<'p, 't> PathSearch<'p, 't> {
    const fn new(steps: &'p [JsonStep<'p>]) -> Self {
        Self { steps, is_decided: false, found: None }
    }

    #[inline]
    pub(crate) fn visit(&mut self, path: &[JsonStep<'_>], value: &Json<'t>) {
        if !self.is_decided && self.steps.starts_with(path) {
            self.is_decided = true;
            self.found = (path.len() == self.steps.len()).then(|| value.clone());
        }
    }

    /// Returns the value as the text of a label.
    pub(crate) fn into_text(self) -> Option<Cow<'t, str>> {
        self.found.filter(|value| !value.is_null()).map(|value| value.text)
    }

    fn run(mut self, text: &'t str) -> Self {
        let _truncated = walk(text, |path, value| self.visit(path, &value));
        self
    }
}

/// A path into a JSON value: `request.headers["user-agent"][0]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JsonPath {
    text: String,
    steps: Vec<JsonStep<'static>>,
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
                    let (name, length) = quoted(inner)?;
                    steps.push(JsonStep::Name(name.into_owned().into()));
                    rest = inner[length..].strip_prefix(']')?;
                } else {
                    let (index, behind) = inner.split_once(']')?;
                    steps.push(JsonStep::Index(index.parse().ok()?));
                    rest = behind;
                }
                continue;
            }
            let name = if steps.is_empty() { rest } else { rest.strip_prefix('.')? };
            let (name, behind) = name.split_at(name.find(['.', '[']).unwrap_or(name.len()));
            if name.is_empty() || name.contains([']', '"', ' ']) {
                return None;
            }
            steps.push(JsonStep::Name(name.to_owned().into()));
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
            [JsonStep::Name(name)] => Some(name),
            _ => None,
        }
    }

    /// Returns the keys in the path.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter_map(JsonStep::name)
    }

    /// Returns the text of the first array that the path leads into, and the rest of the path.
    pub(crate) fn split_at_array<'t>(&self, json: &'t str) -> Option<(Cow<'t, str>, Self)> {
        let (outer, inner) = self.steps.split_at(self.steps.iter().position(|step| step.name().is_none())?);
        let array = PathSearch::new(outer).run(json).found.filter(|value| value.token == JsonToken::Array)?;
        Some((array.text, Self { text: String::new(), steps: inner.to_vec() }))
    }

    pub(crate) fn search<'t>(&self) -> PathSearch<'_, 't> {
        PathSearch::new(&self.steps)
    }

    /// Returns the text of the value at this path, unless it is null.
    pub(crate) fn find<'t>(&self, json: &'t str) -> Option<Cow<'t, str>> {
        self.search().run(json).into_text()
    }
}
