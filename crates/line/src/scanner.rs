//! Locates the fields of many lines without decoding their values.

use crate::value_syntax::{ValueSyntax, plain_start};
use crate::{access, json, logfmt};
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
        self.places.clear();
        for (name, value) in access::places(line) {
            self.names.push_str(name);
            self.places.push((
                self.names.len() - name.len()..self.names.len(),
                value,
                ValueSyntax::Positional,
            ));
        }
        let plain = plain_start(line);
        let positional = self.places.len();
        let is_json = json::object_ranges(line).any(|object| {
            self.places.truncate(positional);
            json::for_each_place(line, object, &mut |keys, value, syntax| {
                self.push((line, plain), keys, value, syntax)
            })
        });
        if !is_json {
            self.places.truncate(positional);
            let mut pairs = logfmt(if memchr::memchr(b'=', line).is_some() { line } else { &[] });
            while let Some((key, value, syntax)) = pairs.next_place() {
                self.push((line, plain), &[key], value, syntax);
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
        (line, plain): (&[u8], &str),
        keys: &[Range<usize>],
        value: Range<usize>,
        syntax: ValueSyntax,
    ) {
        let is_null = syntax == ValueSyntax::JsonBare && line[value.clone()] == *b"null";
        if !is_null && let Some(name) = syntax.name_in(line, plain, keys, &mut self.name) {
            self.names.push_str(name);
            self.places.push((self.names.len() - name.len()..self.names.len(), value, syntax));
        }
    }
}
