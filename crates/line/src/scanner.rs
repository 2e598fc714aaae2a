//! Locates the fields of many lines without decoding their values.
//!
//! The lines of a statement have the same text between their values. The scanner records those texts in a
//! trie, and parses keys only for a line that leaves it.

use crate::value_syntax::ValueSyntax;
use crate::{access, json, logfmt, tokenizer};
use siltstone_core::bytes::has_at;
use std::cell::OnceCell;
use std::ops::Range;

/// A longer name is truncated just after this length, because each member repeats the keys of its objects.
pub const FIELD_NAME_BYTES_MAX: usize = 256;

/// A larger trie is discarded before the next line.
const TRIE_BYTES_MAX: usize = 256 << 10;

/// Only this many children of a node are compared, the most recently used first. Keys may be ids.
const CHILDREN_MAX: usize = 64;

const JSON_ROOT: usize = 0;
const PAIRS_ROOT: usize = 1;
const ACCESS_ROOT: usize = 2;
const ROOTS: usize = 3;

/// A root is never a child.
const NO_NODE: usize = 0;

/// A field of a line.
#[derive(Clone)]
pub struct LineField<'a> {
    /// The position of the value in the line, without quotes.
    pub value: Range<usize>,
    /// How to decode the value.
    pub syntax: ValueSyntax,
    node: &'a TrieNode,
    names: &'a str,
}

impl<'a> LineField<'a> {
    /// Returns the decoded name. See [`FIELD_NAME_BYTES_MAX`].
    #[inline]
    #[must_use]
    pub fn name(&self) -> &'a str {
        &self.names[self.node.name.clone()]
    }

    /// Returns a number that `derive` computes from the name, or computed for a similar line. All calls on
    /// the fields of one scanner must pass the same function.
    #[inline]
    pub fn derived(&self, derive: impl FnOnce(&'a str) -> u16) -> u16 {
        *self.node.memo.get_or_init(|| derive(self.name()))
    }
}

/// Finds the fields that packs store in columns and that patterns mask. They are those of
/// [`fields`](crate::fields), except for [timings](crate::is_timing_field) and in
/// [colored lines](crate::may_have_colored_fields).
#[derive(Default)]
pub struct FieldScanner {
    nodes: Vec<TrieNode>,
    texts: Vec<u8>,
    names: String,
    name: String,
    /// Raises [`FIELD_NAME_BYTES_MAX`].
    name_bytes_max: usize,
    /// The node, the value and the syntax of each field of the line.
    found: Vec<(usize, Range<usize>, ValueSyntax)>,
}

#[derive(Default)]
struct TrieNode {
    /// In `texts`: for JSON, the bytes since the previous value; otherwise the key.
    text: Range<usize>,
    /// In `names`. Empty if it is invalid.
    name: Range<usize>,
    is_named: bool,
    /// `None` at the end of an object.
    syntax: Option<ValueSyntax>,
    memo: OnceCell<u16>,
    first_child: usize,
    next_sibling: usize,
}

impl FieldScanner {
    /// Creates a scanner that does not truncate names of up to this length.
    #[must_use]
    pub(crate) fn with_name_bytes_max(name_bytes_max: usize) -> Self {
        Self { name_bytes_max, ..Self::default() }
    }

    /// Returns the fields of a line in order. If a name occurs more than once, the last value wins.
    #[inline]
    pub fn scan(
        &mut self,
        line: &[u8],
    ) -> impl DoubleEndedIterator<Item = LineField<'_>> + ExactSizeIterator + Clone + use<'_> {
        self.locate(line);
        self.fields()
    }

    /// Returns only the fields of the line's JSON object, if it has a valid one.
    pub(crate) fn scan_object(&mut self, line: &[u8]) -> Option<impl Iterator<Item = LineField<'_>> + Clone> {
        self.clear_line();
        self.add_object(line).then(|| self.fields())
    }

    /// Discards the trie with its memos.
    pub fn reset(&mut self) {
        *self = Self::with_name_bytes_max(self.name_bytes_max);
        self.nodes.resize_with(ROOTS, TrieNode::default);
    }

    #[inline]
    fn fields(&self) -> impl DoubleEndedIterator<Item = LineField<'_>> + ExactSizeIterator + Clone {
        self.found.iter().map(|(node, value, syntax)| LineField {
            value: value.clone(),
            syntax: *syntax,
            node: &self.nodes[*node],
            names: &self.names,
        })
    }

    /// Forgets the last line, and frees the trie if that line made it too large.
    pub(crate) fn clear_line(&mut self) {
        self.found.clear();
        let bytes = size_of_val(&*self.nodes) + self.texts.len() + self.names.len();
        if self.nodes.is_empty() || bytes > TRIE_BYTES_MAX {
            self.reset();
        }
    }

    fn locate(&mut self, line: &[u8]) {
        self.clear_line();
        let mut node = ACCESS_ROOT;
        if let Some(places) = access::places_of_any_format(line) {
            for (name, value) in access::named(line, places) {
                node = self.node_of_key(node, name.as_bytes(), 0..name.len());
                self.add_field(line, node, value, ValueSyntax::Positional);
            }
        }
        if !self.add_object(line) && memchr::memchr(b'=', line).is_some() {
            let mut pairs = logfmt(line);
            node = PAIRS_ROOT;
            while let Some((key, value, syntax)) = pairs.next_place() {
                node = self.node_of_key(node, line, key);
                self.add_field(line, node, value, syntax);
            }
        }
    }

    fn node_of_key(&mut self, parent: usize, line: &[u8], key: Range<usize>) -> usize {
        let is_same = |texts: &[u8], node: &TrieNode| {
            (node.text.len() == key.len() && has_at(line, key.start, texts, node.text.clone())).then_some(())
        };
        match self.find_child(parent, is_same) {
            Some((node, ())) => node,
            None => {
                self.add_child(parent, &line[key.clone()], Some(ValueSyntax::Pair), [&line[key]].into_iter())
            }
        }
    }

    fn add_object(&mut self, line: &[u8]) -> bool {
        let before = self.found.len();
        json::object_ranges(line).any(|object| {
            let is_valid = self.add_members(&line[..object.end], object.start);
            if !is_valid {
                self.found.truncate(before);
            }
            is_valid
        })
    }

    /// Returns whether the text from `start` is a valid object. The parser's state depends only on the bytes
    /// between values, so a path of the trie has the same result as parsing.
    fn add_members(&mut self, text: &[u8], start: usize) -> bool {
        let mut node = JSON_ROOT;
        let mut at = start;
        while let Some((child, field)) = self.find_child(node, |texts, child| {
            let start = has_at(text, at, texts, child.text.clone()).then_some(at + child.text.len())?;
            match child.syntax {
                // An object in the place of an array has fields.
                Some(ValueSyntax::JsonNested) if text.get(start) != Some(&b'[') => None,
                Some(syntax) => Some(Some((start..tokenizer::value_end(text, start, syntax)?, syntax))),
                None => (start == text.len()).then_some(None),
            }
        }) {
            let Some((value, syntax)) = field else { return true };
            (node, at) = (child, value.end);
            self.add_field(text, node, value, syntax);
        }
        let is_valid = json::for_each_place(text, start..text.len(), &mut |keys, value, syntax| {
            if value.start > at {
                let keys = keys.iter().map(|key| &text[key.clone()]);
                node = self.add_child(node, &text[at..value.start], Some(syntax), keys);
                at = value.end;
                self.add_field(text, node, value, syntax);
            }
        });
        if is_valid {
            self.add_child(node, &text[at..], None, std::iter::empty());
        }
        is_valid
    }

    #[inline(always)]
    fn add_field(&mut self, line: &[u8], node: usize, value: Range<usize>, syntax: ValueSyntax) {
        if self.nodes[node].is_named && !(syntax == ValueSyntax::JsonBare && line[value.clone()] == *b"null")
        {
            self.found.push((node, value, syntax));
        }
    }

    /// Returns the child that is accepted, given `texts`, and makes it the first.
    #[inline(always)]
    fn find_child<T>(
        &mut self,
        parent: usize,
        accept: impl Fn(&[u8], &TrieNode) -> Option<T>,
    ) -> Option<(usize, T)> {
        let first = self.nodes[parent].first_child;
        let (mut previous, mut child) = (NO_NODE, first);
        for _ in 0..CHILDREN_MAX {
            let node = self.nodes.get(child).filter(|_| child != NO_NODE)?;
            if let Some(found) = accept(&self.texts, node) {
                if child != first {
                    self.nodes[previous].next_sibling = node.next_sibling;
                    self.nodes[child].next_sibling = first;
                    self.nodes[parent].first_child = child;
                }
                return Some((child, found));
            }
            (previous, child) = (child, node.next_sibling);
        }
        None
    }

    fn add_child<'k>(
        &mut self,
        parent: usize,
        text: &[u8],
        syntax: Option<ValueSyntax>,
        keys: impl Iterator<Item = &'k [u8]>,
    ) -> usize {
        let is_named = syntax.is_some_and(|syntax| syntax.name_of(keys, &mut self.name));
        let end = self.name.ceil_char_boundary(FIELD_NAME_BYTES_MAX.max(self.name_bytes_max) + 1);
        let name = if is_named { &self.name[..end] } else { "" };
        let child = self.nodes.len();
        let next_sibling = std::mem::replace(&mut self.nodes[parent].first_child, child);
        self.nodes.push(TrieNode {
            text: self.texts.len()..self.texts.len() + text.len(),
            name: self.names.len()..self.names.len() + name.len(),
            is_named,
            syntax,
            next_sibling,
            ..TrieNode::default()
        });
        self.texts.extend_from_slice(text);
        self.names.push_str(name);
        child
    }
}
