//! Locates the fields of many lines without decoding their values.

use crate::value_syntax::ValueSyntax;
use crate::{access, json, logfmt};
use siltstone_core::entry::TENANT_ATTRIBUTE;
use std::ops::Range;

/// A field of a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LineField<'a> {
    /// The decoded name.
    pub name: &'a str,
    /// The position of the value in the line, without quotes.
    pub value: Range<usize>,
    /// How to decode the value.
    pub syntax: ValueSyntax,
}

/// Finds the same fields as [`fields`](crate::fields), reusing its buffers.
#[derive(Default)]
pub struct FieldScanner {
    name: String,
    /// The line if it is UTF-8, so that most names need no copy, and then the other names.
    names: String,
    /// The range of each field's name in `names`, and of its value in the line.
    places: Vec<(Range<usize>, Range<usize>, ValueSyntax)>,
}

impl FieldScanner {
    /// Returns the fields of a line in order. If a name occurs more than once, the last value wins.
    pub fn scan(
        &mut self,
        line: &[u8],
    ) -> impl DoubleEndedIterator<Item = LineField<'_>> + ExactSizeIterator + use<'_> {
        self.names.clear();
        self.names.push_str(str::from_utf8(line).unwrap_or_default());
        let text_end = self.names.len();
        let plain_end = memchr::memchr(b'\\', self.names.as_bytes()).unwrap_or(text_end);
        let is_plain = |key: &Range<usize>| {
            key.end <= plain_end || (key.end <= text_end && !line[key.clone()].contains(&b'\\'))
        };
        self.places.clear();
        for (name, value) in access::places(line) {
            self.names.push_str(name);
            self.places.push((
                self.names.len() - name.len()..self.names.len(),
                value,
                ValueSyntax::Positional,
            ));
        }
        let positional = self.places.len();
        let is_json = json::object_ranges(line).any(|object| {
            self.places.truncate(positional);
            json::for_each_place(line, object, &mut |keys, value, syntax| {
                self.push(line, keys.iter().all(is_plain), keys, value, syntax)
            })
        });
        if !is_json {
            self.places.truncate(positional);
            let mut pairs = logfmt(if memchr::memchr(b'=', line).is_some() { line } else { &[] });
            while let Some((key, value, syntax)) = pairs.next_place() {
                self.push(line, is_plain(&key) && !line[key.start].is_ascii_digit(), &[key], value, syntax);
            }
        }
        self.places.iter().map(|(name, value, syntax)| LineField {
            name: &self.names[name.clone()],
            value: value.clone(),
            syntax: *syntax,
        })
    }

    #[inline]
    fn push(
        &mut self,
        line: &[u8],
        is_plain: bool,
        keys: &[Range<usize>],
        value: Range<usize>,
        syntax: ValueSyntax,
    ) {
        let start = self.names.len();
        let name = match keys {
            _ if syntax == ValueSyntax::JsonBare && line[value.clone()] == *b"null" => return,
            [key] if is_plain => key.clone(),
            [_, ..] if is_plain => {
                for key in keys {
                    self.names.push('.');
                    self.names.extend_from_within(key.clone());
                }
                start + 1..self.names.len()
            }
            _ if syntax.name_of(keys.iter().map(|key| &line[key.clone()]), &mut self.name) => {
                self.names.push_str(&self.name);
                start..self.names.len()
            }
            _ => return,
        };
        if self.names.as_bytes()[name.clone()] != *TENANT_ATTRIBUTE.as_bytes() {
            self.places.push((name, value, syntax));
        }
    }
}
