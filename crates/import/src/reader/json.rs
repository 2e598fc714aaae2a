//! Parses one NDJSON line into the keys and values of an entry.
//!
//! The syntax is strict. Strings without escapes are borrowed, and numbers and arrays keep their text.

use crate::batch::LineRejectionReason;
use crate::entry::{
    EntryFactory, EntryResult, FLATTENED_LEVELS_MAX, RecordBuilder, RecordRejection, RecordText, SourceValue,
};
use serde_json::value::RawValue;
use siltstone_core::bytes::ByteClass;
use siltstone_line::{JsonError, JsonToken, JsonTokenizer, json_escape, text_end};
use std::borrow::Cow;

type Tokenizer<'a> = JsonTokenizer<'a, str>;

const CONTROL_BYTES: ByteClass<1> = ByteClass([[0, 0x1f]]);

/// Builds an entry from a line. `written_ns` is its write time, if known.
pub(crate) fn entry_from_json(line: &[u8], maker: &EntryFactory, written_ns: Option<i64>) -> EntryResult {
    entry_with_fields(line, &[], maker, written_ns)
}

/// Builds an entry from a line and further values under conventional keys. A value is dropped if its key
/// fills no field.
pub(super) fn entry_with_fields(
    line: &[u8],
    fields: &[(&str, String)],
    maker: &EntryFactory,
    written_ns: Option<i64>,
) -> EntryResult {
    let text = std::str::from_utf8(line).map_err(|error| RecordRejection {
        reason: LineRejectionReason::InvalidUtf8,
        detail: format!("invalid byte at column {}", error.valid_up_to() + 1),
    })?;
    if maker.reads_own_exports()
        && let Some(entry) = super::own_export::entry_of_json(text)
    {
        return maker.entry_of_export(entry);
    }
    let read = |object_text: &str| {
        let mut object = Object {
            tokens: Tokenizer::new(object_text),
            gather: maker.gather(written_ns),
            path: String::new(),
            levels: 0,
        };
        for (key, value) in fields {
            if let Some(slot) = object.gather.slot(key) {
                object.gather.fill(slot, key, SourceValue::Text(Cow::Borrowed(value)));
            }
        }
        match object.read(object_text) {
            Ok(()) => object.gather.finish(RecordText::Object(text)),
            Err(ObjectError::Rejected(rejection)) => Err(rejection),
            Err(ObjectError::Syntax(error)) => {
                let column = object_text.len().min(object.tokens.position() + 1).max(1);
                let detail = format!("{error} at column {column}");
                Err(RecordRejection { reason: LineRejectionReason::InvalidJson, detail })
            }
        }
    };
    let outcome = read(text);
    if matches!(&outcome, Err(rejection) if rejection.reason == LineRejectionReason::InvalidJson)
        && let Some(quoted) = quote_floats(text)
    {
        return read(&quoted);
    }
    outcome
}

/// Quotes the non-standard floats that Python writes (NaN and infinities). Returns `None` if there are none.
fn quote_floats(text: &str) -> Option<String> {
    const FLOATS: [&str; 3] = ["NaN", "Infinity", "-Infinity"];
    memchr::memmem::find(text.as_bytes(), b"NaN")
        .or_else(|| memchr::memmem::find(text.as_bytes(), b"Infinity"))?;
    let (mut quoted, mut rest) = (String::with_capacity(text.len() + 8), text);
    while let Some(first) = rest.chars().next() {
        let length = match FLOATS.iter().find(|float| rest.starts_with(**float)) {
            Some(float) => {
                quoted.extend(["\"", float, "\""]);
                rest = &rest[float.len()..];
                continue;
            }
            None if first == '"' => text_end(rest.as_bytes(), 0)?,
            None => first.len_utf8(),
        };
        quoted.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    Some(quoted)
}

/// Splits a line that is a JSON array of objects, or concatenated objects as Amazon Firehose writes them.
/// Returns `None` if it contains anything else.
pub(super) fn objects_of_line(line: &[u8]) -> Option<Vec<&str>> {
    let elements: Vec<&RawValue> = if line.starts_with(b"[") {
        serde_json::from_slice(line).ok()?
    } else {
        serde_json::Deserializer::from_slice(line).into_iter::<&RawValue>().collect::<Result<_, _>>().ok()?
    };
    elements.into_iter().map(|element| Some(element.get()).filter(|text| text.starts_with('{'))).collect()
}

/// How a line relates to a multi-line object that started before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LineContinuation {
    Within,
    Last,
    /// The line is not part of the object.
    Foreign,
}

impl LineContinuation {
    /// Decides by indentation, which all pretty-printers use.
    pub(super) fn of_object(object: &[u8], line: &[u8]) -> Self {
        let indentation = |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
        match line.trim_ascii_start().first() {
            None => Self::Within,
            Some(_) if indentation(line) > indentation(object) => Self::Within,
            Some(b'}') => Self::Last,
            Some(_) => Self::Foreign,
        }
    }
}

enum ObjectError {
    Syntax(JsonError),
    Rejected(RecordRejection),
}

impl From<JsonError> for ObjectError {
    fn from(error: JsonError) -> Self {
        Self::Syntax(error)
    }
}

/// Reads an object, including nested objects, into a record builder.
struct Object<'a> {
    tokens: Tokenizer<'a>,
    gather: RecordBuilder<'a>,
    /// The keys of the enclosing objects, each followed by a dot.
    path: String,
    levels: usize,
}

impl<'a> Object<'a> {
    fn read(&mut self, line: &str) -> Result<(), ObjectError> {
        match self.tokens.peek() {
            Some(b'{') => self.members()?,
            // Plain text such as `[INFO] started` is not an array.
            Some(b'[') if matches!(line.trim_ascii()[1..].trim_ascii().as_bytes(), [] | [b'{', ..]) => {
                return Err(JsonError::UnexpectedArray.into());
            }
            _ => return Err(JsonError::NotObject.into()),
        }
        match self.tokens.peek() {
            Some(_) => Err(JsonError::Trailing.into()),
            // The tokenizer skips a form feed as whitespace.
            None if line.contains('\x0c') => Err(JsonError::Control.into()),
            None => Ok(()),
        }
    }

    fn members(&mut self) -> Result<(), ObjectError> {
        self.tokens.token();
        while let Some(key) = self.tokens.next_key(|tokens| string(tokens, paired_escape))? {
            if self.levels == 0 {
                self.value(&key)?;
                continue;
            }
            let mut path = std::mem::take(&mut self.path);
            path.push_str(&key);
            self.value(&path)?;
            path.truncate(path.len() - key.len());
            self.path = path;
        }
        Ok(())
    }

    fn value(&mut self, name: &str) -> Result<(), ObjectError> {
        let slot = self.gather.slot(name);
        let value = match self.tokens.peek() {
            Some(b'"') => {
                self.tokens.token();
                // Most values are strings. Pass them on directly, because a value of unknown variant is
                // copied piecewise.
                let text = SourceValue::Text(string(&mut self.tokens, paired_escape)?);
                let Some(slot) = slot else { return self.attribute(name, &text) };
                self.gather.fill(slot, name, text);
                return Ok(());
            }
            Some(b'{')
                if self.levels < FLATTENED_LEVELS_MAX
                    && !(slot.is_some() && self.gather.takes_whole(name)) =>
            {
                return self.nested(name);
            }
            Some(b'{' | b'[') => SourceValue::Json(Cow::Borrowed(skip_value(&mut self.tokens)?)),
            _ => match literal(&mut self.tokens)? {
                "null" => return Ok(()),
                "true" => SourceValue::Bool(true),
                "false" => SourceValue::Bool(false),
                number => SourceValue::Number(number),
            },
        };
        let Some(slot) = slot else { return self.attribute(name, &value) };
        self.gather.fill(slot, name, value);
        Ok(())
    }

    fn attribute(&mut self, name: &str, value: &SourceValue<'_>) -> Result<(), ObjectError> {
        self.gather.attribute(name, value).map_err(ObjectError::Rejected)
    }

    fn nested(&mut self, name: &str) -> Result<(), ObjectError> {
        let outer = std::mem::replace(&mut self.path, format!("{name}."));
        let start = self.tokens.position();
        self.levels += 1;
        let result = self.members();
        self.levels -= 1;
        self.path = outer;
        if let Err(ObjectError::Rejected(_)) = result {
            // A syntax error within this object takes precedence, as within an array.
            self.tokens.seek(start);
            skip_value(&mut self.tokens)?;
        }
        result
    }
}

/// Validates a value of any depth, and returns its text.
fn skip_value<'a>(tokens: &mut Tokenizer<'a>) -> Result<&'a str, JsonError> {
    let (start, mut open) = (tokens.position(), Vec::new());
    loop {
        match tokens.token().0 {
            JsonToken::Text => drop(string(tokens, json_escape)?),
            JsonToken::Bare => drop(literal(tokens)?),
            container => open.push(container),
        }
        while !match open.last() {
            None => return Ok(tokens.text_from(start)),
            Some(JsonToken::Object) => tokens.next_key(|tokens| string(tokens, json_escape))?.is_some(),
            Some(_) => tokens.has_element()?,
        } {
            open.pop();
        }
    }
}

/// Reads a number, a boolean or null.
#[inline]
fn literal<'a>(tokens: &mut Tokenizer<'a>) -> Result<&'a str, JsonError> {
    let word = tokens.word();
    let is_integer =
        matches!(word.as_bytes(), [b'1'..=b'9', ..]) && word.bytes().all(|byte| byte.is_ascii_digit());
    if is_integer || serde_json::from_str::<&RawValue>(word).is_ok() {
        Ok(word)
    } else {
        Err(JsonError::Value)
    }
}

#[inline]
fn string<'a>(
    tokens: &mut Tokenizer<'a>,
    decode: impl Fn(&str) -> Option<(char, usize)>,
) -> Result<Cow<'a, str>, JsonError> {
    let start = tokens.position();
    let mut text = tokens.string(decode)?;
    if let Cow::Owned(text) = &mut text {
        // Entries are held for a while.
        text.shrink_to_fit();
    }
    let raw = tokens.text_from(start).as_bytes();
    CONTROL_BYTES.find(raw, 0..raw.len()).map_or(Ok(text), |_| Err(JsonError::Control))
}

/// Like [`json_escape`], but rejects an unpaired surrogate.
fn paired_escape(escape: &str) -> Option<(char, usize)> {
    let is_surrogate = matches!(escape.as_bytes(), [b'u', b'd' | b'D', ..]);
    json_escape(escape).filter(|(character, _)| !(is_surrogate && *character == char::REPLACEMENT_CHARACTER))
}

#[cfg(test)]
#[path = "json_test.rs"]
mod tests;
