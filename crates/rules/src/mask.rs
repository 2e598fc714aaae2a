//! Replaces the values that masks find in the texts of an entry.

use crate::decode::{DECODINGS_MAX, Decoded};
use crate::expression::MaskExpression;
use crate::folded::{FoldedEntry, Prefilter, RequiredText, RequiredTexts};
use crate::masked_id::{MaskedIdKey, plain_hash};
use crate::sensitive::{self, OnValue};
use memchr::memmem;
use siltstone_core::entry::SHARD_URI_ATTRIBUTE;
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::MaskedValue;
use siltstone_query::MatcherError;
use std::borrow::Cow;
use std::ops::Range;

/// The body is searched for each value that was masked because of its attribute's name. With more of them,
/// all of it is masked.
const NAMED_VALUES_MAX: usize = 64;

/// A shorter value of an attribute occurs by chance, so it is masked in the body only as a table's cell.
const DISTINCTIVE_BYTES_MIN: usize = 5;

const CARD: &str = "[card]";

/// A compiled [`MaskedValue`]. The numbers are the [`Prefilter`]'s bits for its marks.
pub(crate) enum Mask {
    Email(u64),
    Card { code: u64 },
    Token { any: u64, url: u64 },
    Regex { expression: Box<MaskExpression>, required: RequiredTexts, unexamined: String },
}

impl Mask {
    pub(crate) fn new(
        rule: &str,
        value: &MaskedValue,
        prefilter: &mut Prefilter,
    ) -> Result<Self, MatcherError> {
        let mut add = |marks: &[&[&str]]| marks.iter().fold(0, |all, group| all | prefilter.add_group(group));
        Ok(match value {
            MaskedValue::Email => Self::Email(add(&[&["@"]])),
            MaskedValue::Card => Self::Card { code: add(&sensitive::CODE_MARKS) },
            MaskedValue::Token => {
                Self::Token { any: add(&sensitive::TOKEN_MARKS), url: add(&sensitive::URL_MARKS) }
            }
            MaskedValue::Regex(pattern) => {
                let expression = Box::new(MaskExpression::new(pattern)?);
                let needles = expression.regex.required().iter().map(|needle| &*needle.text);
                let required = prefilter.require(vec![RequiredText::any_of(needles)]);
                Self::Regex { expression, required, unexamined: format!("[masked: rule {rule} is too slow]") }
            }
        })
    }

    /// Returns `false` only if no text of the entry has a value.
    pub(crate) fn may_apply(&self, folded: &FoldedEntry) -> bool {
        let finds = |find: fn(&[u8], OnValue<'_>)| {
            let mut is_found = false;
            find(&folded.text, &mut |_| is_found = true);
            is_found
        };
        match self {
            Self::Email(any) => folded.groups & any != 0 && finds(sensitive::emails),
            Self::Card { code } => {
                finds(sensitive::cards) || folded.groups & code != 0 && sensitive::may_have_code(&folded.text)
            }
            Self::Token { any, url } => {
                (folded.groups & any != 0 || folded.groups & url == *url)
                    && sensitive::may_have_token(&folded.text)
            }
            Self::Regex { required, .. } => folded.may_contain(required),
        }
    }

    /// `lower` is the text in lower case. Returns what was not examined, with its placeholder.
    fn find(&self, text: &[u8], lower: &[u8], found: OnValue<'_>) -> Option<(Range<usize>, &str)> {
        match self {
            Self::Email(_) => sensitive::emails(lower, found),
            Self::Card { .. } => {
                sensitive::cards(lower, found);
                sensitive::security_codes(lower, found);
            }
            Self::Token { .. } => sensitive::tokens(lower, found),
            Self::Regex { expression, unexamined, .. } => {
                return Some((expression.find(text, lower, found)?..text.len(), unexamined));
            }
        }
        None
    }

    /// Finds what is sensitive in a value only because of its name. `lower` is the name in lower case.
    fn find_by_name(&self, name: &[u8], lower: &[u8], value: &[u8], found: OnValue<'_>) {
        match self {
            Self::Card { .. } if sensitive::is_code_attribute(lower, value) => found(0..value.len()),
            Self::Token { .. } if sensitive::is_secret_attribute(lower, value) => found(0..value.len()),
            Self::Regex { expression, .. } if expression.mentions(lower) => {
                expression.find_in_field(name, value, found);
            }
            _ => {}
        }
    }

    const fn placeholder(&self) -> &'static str {
        match self {
            Self::Email(_) => "[email]",
            Self::Card { .. } => CARD,
            Self::Token { .. } => "[token]",
            Self::Regex { .. } => "[masked]",
        }
    }
}

/// A part of a text that is replaced.
#[derive(Clone)]
struct Replacement<'a> {
    range: Range<usize>,
    /// The position of its rule.
    rule: usize,
    placeholder: &'a str,
}

/// The masks that apply to one entry, each with the position of its rule.
pub(crate) struct EntryMasks<'a> {
    pub(crate) masks: &'a [(usize, &'a Mask)],
    /// Receives the rule and the length of each value.
    pub(crate) on_masked: &'a mut dyn FnMut(usize, usize),
}

impl<'a> EntryMasks<'a> {
    pub(crate) fn apply(&mut self, entry: &mut Entry, id: &mut String) {
        let mut in_body = self.find(&entry.body, DECODINGS_MAX);
        let (mut changes, mut named_values) = (Vec::new(), 0);
        let mut is_shard_id = false;
        for (at, (name, value)) in entry.attributes.iter().enumerate() {
            let text = match value {
                // A shard could not be downloaded or replaced without its URI.
                _ if name == SHARD_URI_ATTRIBUTE => {
                    is_shard_id = matches!(value, Value::Str(uri) if uri == id);
                    continue;
                }
                Value::Str(text) => Cow::from(text),
                Value::Bool(_) => Cow::from(""),
                number => Cow::from(number.to_string()),
            };
            let field = field_name(&entry.attributes, at);
            let lower = field.to_ascii_lowercase();
            let mut found = self.find_by_name(field.as_bytes(), lower.as_bytes(), text.as_bytes());
            // The body can have the value without its name, as the row of a table does.
            for named in &found {
                named_values += 1;
                let mut add = |range| in_body.push(Replacement { range, ..named.clone() });
                match named_values {
                    ..=NAMED_VALUES_MAX => {
                        copies(&entry.body, &text.as_bytes()[named.range.clone()], &mut add)
                    }
                    _ => add(0..entry.body.len()),
                }
            }
            let is_kept = |found: &Replacement<'_>| {
                found.placeholder == CARD && sensitive::is_tracing_name(lower.as_bytes())
            };
            found.extend(
                self.find(text.as_bytes(), DECODINGS_MAX).into_iter().filter(|found| !is_kept(found)),
            );
            let (name, value) = (self.masked(name), self.replaced(text.as_bytes(), found).map(into_text));
            changes.extend((name.is_some() || value.is_some()).then_some((at, name, value)));
        }
        // Shared attributes are copied only if they change.
        for (at, name, value) in changes {
            let attribute = &mut entry.attributes[at];
            name.into_iter().for_each(|name| attribute.0 = name);
            value.into_iter().for_each(|value| attribute.1 = Value::Str(value));
        }
        if let Some(body) = self.replaced(&entry.body, in_body) {
            entry.body = body.into();
        }
        for tag in [&mut entry.deployment, &mut entry.pod, &mut entry.container] {
            if let Some(masked) = self.masked(tag) {
                *tag = masked.into();
            }
        }
        // With a placeholder, entries with different ids would replace each other.
        if !is_shard_id && !MaskedIdKey::is_encrypted(id) && self.masked(id).is_some() {
            *id = plain_hash(id);
        }
    }

    /// Returns the values in a text, also after decoding it up to this many times.
    fn find(&self, text: &[u8], decodings: usize) -> Vec<Replacement<'a>> {
        let mut all = Vec::new();
        if text.is_empty() {
            return all;
        }
        let needs_lower =
            |mask: &Mask| !matches!(mask, Mask::Regex { expression, .. } if !expression.has_words());
        let needs_lower = self.masks.iter().any(|(_, mask)| needs_lower(mask));
        let lower = if needs_lower { text.to_ascii_lowercase() } else { Vec::new() };
        for &(rule, mask) in self.masks {
            let placeholder = mask.placeholder();
            let rest =
                mask.find(text, &lower, &mut |range| all.push(Replacement { range, rule, placeholder }));
            all.extend(rest.map(|(range, placeholder)| Replacement { range, rule, placeholder }));
        }
        if let Some(decoded) = (decodings > 0).then(|| Decoded::of(text)).flatten() {
            let found = self.find(&decoded.text, decodings - 1).into_iter();
            all.extend(found.map(|found| Replacement { range: decoded.source_range(&found.range), ..found }));
        }
        all
    }

    fn find_by_name(&self, name: &[u8], lower: &[u8], value: &[u8]) -> Vec<Replacement<'a>> {
        let mut all = Vec::new();
        for &(rule, mask) in self.masks {
            let placeholder = mask.placeholder();
            mask.find_by_name(name, lower, value, &mut |range| {
                all.push(Replacement { range, rule, placeholder })
            });
        }
        all.retain(|found| !found.range.is_empty());
        all.sort_by_key(|found| (found.range.start, found.range.end, found.rule));
        all.dedup_by_key(|found| (found.range.clone(), found.rule));
        all
    }

    /// Returns a text with its values replaced, if it has any.
    fn masked(&mut self, text: &str) -> Option<String> {
        self.replaced(text.as_bytes(), self.find(text.as_bytes(), DECODINGS_MAX)).map(into_text)
    }

    fn replaced(&mut self, text: &[u8], mut all: Vec<Replacement<'_>>) -> Option<Vec<u8>> {
        all.retain(|found| !found.range.is_empty());
        all.first()?;
        all.sort_by_key(|found| (found.range.start, std::cmp::Reverse(found.range.end)));
        let (mut masked, mut copied) = (Vec::with_capacity(text.len()), 0);
        for Replacement { range, rule, placeholder } in all {
            (self.on_masked)(rule, range.end.saturating_sub(copied.max(range.start)));
            // Overlapping values share the first one's placeholder.
            if let Some(before) = text.get(copied..range.start) {
                let quote = if is_json_number(text, &range) { "\"" } else { "" };
                masked.extend([before, quote.as_bytes(), placeholder.as_bytes(), quote.as_bytes()].concat());
            }
            copied = copied.max(range.end);
        }
        masked.extend_from_slice(&text[copied..]);
        Some(masked)
    }
}

fn into_text(bytes: Vec<u8>) -> String {
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the name of an attribute or, for `env.value`, the text of the `env.name` or `env.key` next to it.
fn field_name(attributes: &[(String, Value)], at: usize) -> &str {
    let own = &attributes[at].0;
    let neighbours = &attributes[at.saturating_sub(1)..attributes.len().min(at + 2)];
    let named = own.strip_suffix("value").and_then(|parent| {
        neighbours.iter().find_map(|(name, value)| match (name.strip_prefix(parent)?, value) {
            ("name" | "key", Value::Str(name)) => Some(name),
            _ => None,
        })
    });
    named.filter(|_| !sensitive::is_secret_attribute(own.to_ascii_lowercase().as_bytes(), b"")).unwrap_or(own)
}

/// Finds a value in a body, where it is not part of a longer word.
fn copies(body: &[u8], value: &[u8], found: OnValue<'_>) {
    let is_edge = |byte: Option<&u8>| match value.len() {
        ..DISTINCTIVE_BYTES_MIN => byte.is_none_or(|byte| b",;|\t\"".contains(byte)),
        _ => !byte.is_some_and(u8::is_ascii_alphanumeric),
    };
    // CSV doubles quotes.
    let in_csv =
        value.contains(&b'"').then(|| Vec::from_iter(value.split(|byte| *byte == b'"')).join(&b"\"\""[..]));
    for spelling in in_csv.as_deref().into_iter().chain([value]) {
        let all = memmem::find_iter(body, spelling).map(|at| at..at + spelling.len());
        all.filter(|copy| is_edge(body[..copy.start].last()) && is_edge(body.get(copy.end)))
            .for_each(&mut *found);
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
