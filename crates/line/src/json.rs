//! Finds and parses the JSON object in a line.

use crate::tokenizer::{JsonError, JsonToken, JsonTokenizer};
use crate::value_syntax::ValueSyntax;
use siltstone_core::Value;
pub(crate) use siltstone_core::pattern::is_run;
use std::ops::Range;

/// Objects nested deeper than this are kept as JSON text, because such paths are impractical to query.
const FLATTENED_LEVELS_MAX: usize = 16;

/// A callback for each field: the ranges of its keys (outermost first), the range of its value, and the
/// value's syntax.
pub(crate) type FieldCallback<'e> = dyn FnMut(&[Range<usize>], Range<usize>, ValueSyntax) + 'e;

/// Returns the JSON object that makes up a line, or that ends it after other text such as a time and a level.
/// A stack trace may follow on later lines. Parse it with [`json_fields`], which is more lenient than JSON;
/// for example, it accepts `NaN`.
#[must_use]
pub fn object_in(line: &[u8]) -> Option<&str> {
    let place = object_ranges(line).find(|place| for_each_place(line, place.clone(), &mut |_, _, _| {}))?;
    str::from_utf8(&line[place]).ok()
}

/// Calls `each` with the fields of a JSON object, in order. Nested objects are flattened with dotted names,
/// arrays are passed as JSON text, and nulls are omitted. Returns whether `object` is valid; if not, `each`
/// may already have been called for some fields.
pub fn json_fields(object: &str, each: &mut dyn FnMut(&str, Value)) -> bool {
    let object = object.trim_ascii().as_bytes();
    let mut name = String::new();
    for_each_place(object, 0..object.len(), &mut |keys, value, form| {
        if form.name_of(keys.iter().map(|key| &object[key.clone()]), &mut name)
            && let Some(value) = form.value(&object[value])
        {
            each(&name, value);
        }
    })
}

/// Returns the scalars in a JSON array, including those in nested arrays and objects, or nothing if the text
/// is not such an array. Each has the dotted keys of the objects around it: `[1,{"a":[2]}]` has `("", 1)` and
/// `("a", 2)`.
#[must_use]
pub fn json_elements(array: &str) -> Vec<(String, Value)> {
    let mut found = Vec::new();
    push_elements(array.as_bytes(), "", 0, &mut found).map_or_else(Vec::new, |()| found)
}

fn push_elements(array: &[u8], path: &str, level: usize, found: &mut Vec<(String, Value)>) -> Option<()> {
    if !matches!(array, [b'[', .., b']']) || level > FLATTENED_LEVELS_MAX {
        return None;
    }
    let (mut key, mut is_valid) = (String::new(), true);
    let mut push = |keys: &[Range<usize>], place: Range<usize>, syntax: ValueSyntax| {
        if !ValueSyntax::JsonText.name_of(keys.iter().map(|key| &array[key.clone()]), &mut key) {
            return;
        }
        let path =
            if path.is_empty() || key.is_empty() { [path, &key].concat() } else { format!("{path}.{key}") };
        if syntax == ValueSyntax::JsonNested {
            push_elements(&array[place], &path, level + 1, found);
        } else if let Some(value) = syntax.value(&array[place]) {
            // `[main]` is a word in brackets.
            is_valid &= !(keys.is_empty()
                && syntax == ValueSyntax::JsonBare
                && matches!(&value, Value::Str(word) if !is_digits(word)));
            found.push((path, value));
        }
    };
    let mut walker = JsonWalker { tokens: JsonTokenizer::new(array), keys: Vec::new(), each: &mut push };
    walker.tokens.token();
    while walker.tokens.has_element().ok()? {
        walker.value().ok()?;
    }
    (walker.tokens.position() == array.len() && is_valid).then_some(())
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The candidate ranges of an entry's object: at its end, then at the end of its first line.
pub(crate) fn object_ranges(entry: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let first_line = memchr::memchr(b'\n', entry).map(|end| &entry[..end]);
    std::iter::once(entry).chain(first_line).filter_map(object_range)
}

fn object_range(line: &[u8]) -> Option<Range<usize>> {
    let end = line.trim_ascii_end().len();
    let start = end - line[..end].trim_ascii_start().len();
    if !line[..end].ends_with(b"}") {
        return None;
    }
    // After other text, require an object with a member, because many sentences end in "{}".
    let begin = if line[start] == b'{' { start } else { memchr::memmem::find(&line[..end], b"{\"")? };
    Some(begin..end)
}

/// Calls `each` with every field of the object at `place`. Returns whether it is valid; if not, `each` may
/// already have been called.
pub(crate) fn for_each_place(line: &[u8], place: Range<usize>, each: &mut FieldCallback<'_>) -> bool {
    let mut tokens = JsonTokenizer::new(&line[..place.end]);
    tokens.seek(place.start);
    let is_object = tokens.token() == (JsonToken::Object, place.start);
    let mut walker = JsonWalker { tokens, keys: Vec::new(), each };
    is_object && walker.members().is_ok() && walker.tokens.position() == place.end
}

/// A parser that navigates only by quotes, brackets, colons, commas and spaces, never by letters or digits.
struct JsonWalker<'t, 'e, 'f> {
    tokens: JsonTokenizer<'t, [u8]>,
    keys: Vec<Range<usize>>,
    each: &'e mut FieldCallback<'f>,
}

impl JsonWalker<'_, '_, '_> {
    fn members(&mut self) -> Result<(), JsonError> {
        while let Some(key) = self.tokens.next_key(|key| key.skip(key.position(), ValueSyntax::JsonText))? {
            self.keys.push(key);
            self.value()?;
            self.keys.pop();
        }
        Ok(())
    }

    #[inline]
    fn value(&mut self) -> Result<(), JsonError> {
        let (start, syntax) = match self.tokens.token() {
            (JsonToken::Object, _) if self.keys.len() <= FLATTENED_LEVELS_MAX => return self.members(),
            (JsonToken::Object | JsonToken::Array, start) => (start, ValueSyntax::JsonNested),
            (JsonToken::Text, quote) => (quote + 1, ValueSyntax::JsonText),
            (JsonToken::Bare, start) => (start, ValueSyntax::JsonBare),
        };
        (self.each)(&self.keys, self.tokens.skip(start, syntax)?, syntax);
        Ok(())
    }
}
