//! Replaces the values that masks find in the texts of an entry.

use crate::folded::{FoldedEntry, Prefilter, RequiredText, RequiredTexts};
use crate::sensitive::{self, OnValue};
use siltstone_core::entry::SHARD_URI_ATTRIBUTE;
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::MaskedValue;
use siltstone_query::{LineRegex, MatcherError};
use std::ops::Range;

/// Finding each match can take as long as reading the text. After this many, the rest of it is masked.
const REGEX_MATCHES_MAX: usize = 1_000;

/// A compiled [`MaskedValue`]. The numbers are the [`Prefilter`]'s bits for its marks.
pub(crate) enum Mask {
    Email(u64),
    Card,
    Token { any: u64, url: u64 },
    Regex(LineRegex, RequiredTexts),
}

impl Mask {
    pub(crate) fn new(value: &MaskedValue, prefilter: &mut Prefilter) -> Result<Self, MatcherError> {
        let mut add = |marks: &[&[&str]]| marks.iter().fold(0, |all, group| all | prefilter.add_group(group));
        Ok(match value {
            MaskedValue::Email => Self::Email(add(&sensitive::EMAIL_MARKS)),
            MaskedValue::Card => Self::Card,
            MaskedValue::Token => {
                Self::Token { any: add(&sensitive::TOKEN_MARKS), url: add(&sensitive::URL_MARKS) }
            }
            MaskedValue::Regex(pattern) => {
                let regex = LineRegex::new(pattern)?;
                let required = RequiredText::any_of(regex.required().iter().map(|needle| &*needle.text));
                Self::Regex(regex, prefilter.require(vec![required]))
            }
        })
    }

    /// Returns `false` only if no text of the entry has a value.
    pub(crate) fn may_apply(&self, folded: &FoldedEntry) -> bool {
        match self {
            Self::Regex(_, required) => folded.may_contain(required),
            Self::Email(any) if folded.groups & any == 0 => false,
            Self::Token { any, url } if folded.groups & any == 0 && folded.groups & url != *url => false,
            _ => {
                let mut is_found = false;
                self.find(&[], &folded.text, &mut |_| is_found = true);
                is_found
            }
        }
    }

    /// `lower` is the text in lower case.
    fn find(&self, text: &[u8], lower: &[u8], found: OnValue<'_>) {
        match self {
            Self::Email(_) => sensitive::emails(lower, found),
            Self::Card => sensitive::cards(lower, found),
            Self::Token { .. } => sensitive::tokens(lower, found),
            Self::Regex(regex, _) => {
                for (count, groups) in regex.groups_iter(text).enumerate() {
                    if let Some(first) = groups.first().filter(|_| count >= REGEX_MATCHES_MAX) {
                        return found(first.start..text.len());
                    }
                    groups.into_iter().for_each(&mut *found);
                }
            }
        }
    }

    const fn placeholder(&self) -> &'static str {
        match self {
            Self::Email(_) => "[email]",
            Self::Card => "[card]",
            Self::Token { .. } => "[token]",
            Self::Regex(..) => "[masked]",
        }
    }
}

/// The masks that apply to one entry, each with the position of its rule.
pub(crate) struct EntryMasks<'a> {
    pub(crate) masks: &'a [(usize, &'a Mask)],
    /// Receives the rule and the length of each value.
    pub(crate) on_masked: &'a mut dyn FnMut(usize, usize),
}

impl EntryMasks<'_> {
    pub(crate) fn apply(&mut self, entry: &mut Entry, id: &mut String) {
        if let Some(body) = self.masked(&entry.body, "") {
            entry.body = body.into();
        }
        for tag in [&mut entry.deployment, &mut entry.pod, &mut entry.container] {
            if let Some(masked) = self.masked_text(tag, "") {
                *tag = masked.into();
            }
        }
        let mut is_shard_id = false;
        for at in 0..entry.attributes.len() {
            let (name, value) = &entry.attributes[at];
            // A shard could not be downloaded or replaced without its URI.
            if name == SHARD_URI_ATTRIBUTE {
                is_shard_id = matches!(value, Value::Str(uri) if uri == id);
                continue;
            }
            let new_value = match value {
                Value::Str(text) => self.masked_text(text, name),
                Value::Bool(_) => None,
                number => self.masked_text(&number.to_string(), name),
            };
            // Shared attributes are copied only if they change.
            if let Some(name) = self.masked_text(name, "") {
                entry.attributes[at].0 = name;
            }
            if let Some(value) = new_value {
                entry.attributes[at].1 = Value::Str(value);
            }
        }
        // With a placeholder, entries with different ids would replace each other.
        if !is_shard_id && self.masked(id.as_bytes(), "").is_some() {
            *id = format!("masked-{:032x}", xxhash_rust::xxh3::xxh3_128(id.as_bytes()));
        }
    }

    fn masked_text(&mut self, text: &str, name: &str) -> Option<String> {
        self.masked(text.as_bytes(), name).map(|text| String::from_utf8_lossy(&text).into_owned())
    }

    /// Returns a text with its values replaced, if it has any. `name` is that of its attribute.
    fn masked(&mut self, text: &[u8], name: &str) -> Option<Vec<u8>> {
        let is_only_regex = self.masks.iter().all(|(_, mask)| matches!(mask, Mask::Regex(..)));
        let lower = if is_only_regex { Vec::new() } else { text.to_ascii_lowercase() };
        let mut values: Vec<(Range<usize>, usize, &Mask)> = Vec::new();
        for &(rule, mask) in self.masks {
            let mut add =
                |range: Range<usize>| values.extend((!range.is_empty()).then_some((range, rule, mask)));
            if matches!(mask, Mask::Token { .. })
                && sensitive::is_secret_name(name.to_ascii_lowercase().as_bytes())
            {
                add(0..text.len());
            }
            mask.find(text, &lower, &mut add);
        }
        values.first()?;
        values.sort_by_key(|(range, ..)| (range.start, std::cmp::Reverse(range.end)));
        let (mut masked, mut copied) = (Vec::with_capacity(text.len()), 0);
        for (range, rule, mask) in values {
            (self.on_masked)(rule, range.len());
            // Overlapping values share the first one's placeholder.
            if let Some(before) = text.get(copied..range.start) {
                let quote = if is_json_number(text, &range) { "\"" } else { "" };
                masked.extend(
                    [before, quote.as_bytes(), mask.placeholder().as_bytes(), quote.as_bytes()].concat(),
                );
            }
            copied = copied.max(range.end);
        }
        masked.extend_from_slice(&text[copied..]);
        Some(masked)
    }
}

/// Whether a range is the whole value of a JSON member or an element of its array, and has no quotes, which
/// its placeholder needs.
fn is_json_number(text: &[u8], range: &Range<usize>) -> bool {
    let before = text[..range.start].iter().rev().take(256);
    let skipped = before.take_while(|byte| byte.is_ascii_digit() || b" ,[".contains(byte)).count();
    matches!(text[..range.start - skipped], [.., last, b'"', b':'] if last != b'\\')
        && !text[range.start - 1].is_ascii_digit()
        && matches!(text[range.end..].trim_ascii_start(), [b',' | b'}' | b']', ..])
}
