//! Parses a pattern once to locate the fields of all its lines.
//!
//! A pattern (`siltstone_core::pattern`) retains all field delimiters; only varying letters and digits go
//! into its slots. A field's value is therefore either the same text in every line or in the same slots in
//! every line.

use crate::colored::{may_have_colored_fields, uncolored};
use crate::value_syntax::{ValueSyntax, is_plain};
use crate::{access, collect, is_access_field, is_timing_field, locate, proxy, timings};
use siltstone_core::Value;
use siltstone_core::entry::TENANT_ATTRIBUTE;
use siltstone_core::pattern::{PatternPiece, Split, pieces, split};
use std::borrow::Cow;
use std::cell::Cell;
use std::ops::Range;

/// Represents a variable in a shape. It is unambiguous, because any run with a digit is a variable and so
/// patterns contain no digits.
const SLOT: u8 = b'0';

/// A field name, prepared for lookup in patterns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FieldName {
    name: String,
    /// The name's shape as it appears in patterns.
    shape: Vec<u8>,
    /// A word that occurs in every pattern whose lines name the field.
    word: Option<String>,
}

/// The value of a field across the lines of a pattern.
#[derive(Clone, PartialEq, Debug)]
pub enum PatternField {
    /// No line has it.
    Absent,
    /// Every line has this value.
    Constant(Value),
    /// It depends on the line's variables.
    Varying(FieldTemplate),
}

/// The location of a field whose value or name includes variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FieldTemplate {
    /// Candidates in reverse line order; the first with a matching name wins.
    places: Box<[(Option<NameTemplate>, FieldPlace)]>,
    /// Replaces the candidates if the location depends on the variables: the whole line and the name.
    in_each_line: Option<(TextTemplate, Box<str>)>,
}

/// A field value in a pattern.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FieldPlace {
    /// The value's syntax.
    pub form: ValueSyntax,
    /// The text, without quotes.
    pub text: TextTemplate,
}

/// A piece of pattern text.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TextTemplate {
    /// Its bytes, with `0` for each variable. It contains no other digits.
    pub shape: Box<[u8]>,
    /// The slot of the first variable; the others follow.
    pub first_slot: u32,
}

/// A field name that includes variables, and so matches the requested name only in some lines.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NameTemplate {
    form: ValueSyntax,
    keys: Box<[TextTemplate]>,
    name: Box<str>,
}

/// The names of the fields of a pattern's lines.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PatternNames {
    /// Names that the pattern shows. A line lacks one if its value is null or not a valid timing.
    pub known: Vec<String>,
    /// Whether some lines may have additional names, because part of a name is a variable.
    pub has_more: bool,
}

impl FieldName {
    /// Prepares a name.
    #[must_use]
    pub fn new(name: &str) -> Self {
        let mut parts = Split::default();
        split(name.as_bytes(), &mut parts);
        let name =
            Self { name: name.to_owned(), shape: shape_of(parts.pattern()).unwrap_or_default(), word: None };
        let words =
            name.runs().into_iter().flatten().filter(|run| !run.bytes().any(|byte| byte.is_ascii_digit()));
        let word = words.max_by_key(|word| word.len()).map(str::to_owned);
        Self { word, ..name }
    }

    /// The name itself.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.name
    }

    /// Returns the alphanumeric runs of the name. Every line that names the field contains them: runs without
    /// a digit in its pattern, and the others in variables. Returns `None` if a writer may have escaped part
    /// of the name.
    #[must_use]
    pub fn runs(&self) -> Option<impl Iterator<Item = &str>> {
        let is_whole = self.name.chars().all(is_plain);
        is_whole.then(|| {
            self.name
                .split(|character: char| !character.is_ascii_alphanumeric())
                .filter(|run| !run.is_empty())
        })
    }

    /// Lines that have the field without naming it (access logs) contain one of these words in their pattern.
    #[must_use]
    pub fn words_of_unnamed(&self) -> &'static [&'static str] {
        if is_access_field(&self.name) || is_timing_field(&self.name) { &access::WORDS } else { &[] }
    }

    /// Resolves the field for the lines of a pattern.
    #[must_use]
    pub fn in_pattern(&self, pattern: &[u8]) -> PatternField {
        if self.name == TENANT_ATTRIBUTE {
            return PatternField::Absent;
        }
        let lacks = |text: &[u8]| memchr::memmem::find(pattern, text).is_none();
        // A color code and the name after it are one variable.
        let is_colored = may_have_colored_fields(pattern);
        if !is_colored
            && self.word.as_ref().is_some_and(|word| lacks(word.as_bytes()))
            && (self.words_of_unnamed().is_empty() || lacks(access::AFTER_TIME) && lacks(proxy::PROTOCOL))
        {
            return PatternField::Absent;
        }
        // Bytes that the splitter could not have produced have no fields.
        let Some(shape) = shape_of(pattern) else { return PatternField::Absent };
        let cutter = TemplateCutter { shape: &shape, last: Cell::default() };
        if is_colored
            || is_timing_field(&self.name) && timings::possible_names(&shape).any(|name| name == self.name)
        {
            let in_each_line = Some((cutter.template(0..shape.len()), self.name.as_str().into()));
            return PatternField::Varying(FieldTemplate { places: Box::default(), in_each_line });
        }
        let mut found = collect(&shape, |keys, value, form| {
            let name = match self.is_named(&shape, keys, form) {
                NameMatch::No => return None,
                NameMatch::Always => None,
                NameMatch::Perhaps => {
                    let keys = keys.iter().map(|key| cutter.template(key.clone())).collect();
                    Some(NameTemplate { form, keys, name: self.name.as_str().into() })
                }
            };
            let place = FieldPlace { form, text: cutter.template(value) };
            // Null means no value, and is never a variable.
            (!place.text.is_constant() || form.value(&place.text.shape).is_some()).then_some((name, place))
        });
        if let Some(place) = access::place(&shape, &self.name) {
            found.insert(
                0,
                (None, FieldPlace { form: ValueSyntax::Positional, text: cutter.template(place) }),
            );
        }
        let always = found.iter().rposition(|(name, _)| name.is_none()).unwrap_or(0);
        let places = found.into_iter().skip(always).rev().collect::<Box<[_]>>();
        match &*places {
            [] => PatternField::Absent,
            [(None, place), ..] if place.text.is_constant() => {
                place.form.value(&place.text.shape).map_or(PatternField::Absent, PatternField::Constant)
            }
            _ => PatternField::Varying(FieldTemplate { places, in_each_line: None }),
        }
    }

    fn is_named(&self, shape: &[u8], keys: &[Range<usize>], form: ValueSyntax) -> NameMatch {
        let mut texts = keys.iter().map(|key| &shape[key.clone()]);
        if !texts.clone().any(|key| key.contains(&b'\\')) {
            return match (self.has_shape(texts), self.shape.contains(&SLOT)) {
                (false, _) => NameMatch::No,
                (true, false) => NameMatch::Always,
                (true, true) => NameMatch::Perhaps,
            };
        }
        if texts.clone().any(|key| key.contains(&SLOT)) {
            // An escape may extend into a variable. Only the text before the first escape or variable is
            // literal.
            let first = texts.next().unwrap_or_default();
            let end = first.iter().position(|byte| matches!(*byte, SLOT | b'\\')).unwrap_or(first.len());
            return if self.name.as_bytes().starts_with(&first[..end]) {
                NameMatch::Perhaps
            } else {
                NameMatch::No
            };
        }
        let mut name = String::new();
        if form.name_of(texts, &mut name) && name == self.name { NameMatch::Always } else { NameMatch::No }
    }

    /// Whether the keys, joined by dots, have the shape of the name.
    fn has_shape<'k, K>(&self, keys: K) -> bool
    where
        K: Iterator<Item = &'k [u8]>,
    {
        let mut rest = Some(self.shape.as_slice());
        for (level, key) in keys.enumerate() {
            rest = rest
                .and_then(|rest| if level > 0 { rest.strip_prefix(b".") } else { Some(rest) })
                .and_then(|rest| rest.strip_prefix(key));
        }
        rest.is_some_and(<[u8]>::is_empty)
    }
}

/// Whether a field of a pattern has the requested name.
enum NameMatch {
    No,
    Always,
    Perhaps,
}

impl FieldTemplate {
    /// Whether every line has the field.
    #[must_use]
    pub fn is_always(&self) -> bool {
        self.places.last().is_some_and(|(name, _)| name.is_none())
    }

    /// The slots that [`value_syntax`](Self::written) may read, possibly with repeats.
    pub fn slots(&self) -> impl Iterator<Item = u32> + '_ {
        let names = self.places.iter().filter_map(|(name, _)| name.as_ref()).flat_map(|name| &name.keys);
        let line = self.in_each_line.iter().map(|(line, _)| line);
        names
            .chain(self.places.iter().map(|(_, place)| &place.text))
            .chain(line)
            .flat_map(TextTemplate::slots)
    }

    /// Returns the syntax and raw text of the field in the line whose variables `slot` supplies.
    pub fn written<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> Option<(ValueSyntax, Cow<'v, [u8]>)> {
        if let Some((line, name)) = &self.in_each_line {
            let line = line.in_line(slot);
            let line = uncolored(&line);
            return locate(&line, name).map(|(_, form, value)| (form, line[value].to_vec().into()));
        }
        let (_, place) =
            self.places.iter().find(|(name, _)| name.as_ref().is_none_or(|name| name.is_in(slot)))?;
        Some((place.form, place.text.in_line(slot)))
    }

    /// Returns the value in the line whose variables `slot` supplies, consistent with
    /// [`field`](crate::field).
    #[must_use]
    pub fn value<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> Option<Value> {
        let (form, text) = self.written(slot)?;
        form.value(&text)
    }
}

/// Cuts templates from a shape. Slots are counted from the previous cut, because a line can have thousands of
/// candidate keys.
struct TemplateCutter<'a> {
    shape: &'a [u8],
    /// The start of the previous template, and the number of slots before it.
    last: Cell<(usize, u32)>,
}

impl TemplateCutter<'_> {
    fn template(&self, place: Range<usize>) -> TextTemplate {
        let slots =
            |range: Range<usize>| self.shape[range].iter().filter(|byte| **byte == SLOT).count() as u32;
        let (start, before) = self.last.get();
        let first_slot = if start <= place.start {
            before + slots(start..place.start)
        } else {
            before - slots(place.start..start)
        };
        self.last.set((place.start, first_slot));
        TextTemplate { shape: self.shape[place].into(), first_slot }
    }
}

impl TextTemplate {
    fn is_constant(&self) -> bool {
        !self.shape.contains(&SLOT)
    }

    fn slots(&self) -> impl Iterator<Item = u32> + use<> {
        let count = self.shape.iter().filter(|byte| **byte == SLOT).count() as u32;
        self.first_slot..self.first_slot + count
    }

    fn in_line<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> Cow<'v, [u8]> {
        if *self.shape == [SLOT] {
            return Cow::Borrowed(slot(self.first_slot));
        }
        let mut text = Vec::new();
        let mut next = self.first_slot;
        for (index, literal) in self.shape.split(|byte| *byte == SLOT).enumerate() {
            if index > 0 {
                text.extend_from_slice(slot(next));
                next += 1;
            }
            text.extend_from_slice(literal);
        }
        Cow::Owned(text)
    }
}

impl NameTemplate {
    fn is_in<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> bool {
        let keys = self.keys.iter().map(|key| key.in_line(slot)).collect::<Vec<_>>();
        let mut name = String::new();
        self.form.name_of(keys.iter().map(|key| &**key), &mut name) && name == *self.name
    }
}

/// The names of the fields that lines of a pattern have.
#[must_use]
pub fn names_of_pattern(pattern: &[u8]) -> PatternNames {
    let mut names = PatternNames::default();
    let Some(shape) = shape_of(pattern) else { return names };
    let mut name = String::new();
    names.known = collect(&shape, |keys, _, form| {
        let texts = || keys.iter().map(|key| &shape[key.clone()]);
        if texts().any(|key| key.contains(&SLOT)) {
            names.has_more = true;
            return None;
        }
        form.name_of(texts(), &mut name).then(|| name.clone())
    });
    names.known.extend(access::places(&shape).map(|(name, _)| name.to_owned()));
    names.known.extend(timings::possible_names(&shape).map(str::to_owned));
    names.has_more |= may_have_colored_fields(pattern);
    names
}

/// Returns a pattern's text with `0` for each variable, or `None` if the pattern contains a literal digit,
/// which the splitter never produces.
fn shape_of(pattern: &[u8]) -> Option<Vec<u8>> {
    let mut shape = Vec::with_capacity(pattern.len());
    let mut slots = 0;
    for piece in pieces(pattern) {
        match piece {
            PatternPiece::Literal(bytes) => shape.extend_from_slice(bytes),
            PatternPiece::Slot => {
                shape.push(SLOT);
                slots += 1;
            }
        }
    }
    (shape.iter().filter(|byte| byte.is_ascii_digit()).count() == slots).then_some(shape)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_counts_only_the_slots_since_the_previous_cut() {
        // A count from the start of the shape would not see this offset.
        let cutter = TemplateCutter { shape: b"0=0 0=0 0=0", last: Cell::new((4, 1_002)) };
        let first_slots = [8..9, 10..11, 6..7].map(|place| cutter.template(place).first_slot);
        assert_eq!(first_slots, [1_004, 1_005, 1_003]);
    }

    #[test]
    fn field_is_found_among_ten_thousand_keys_of_one_shape() {
        let members: Vec<_> = (0..10_000).map(|key| format!(r#""k{key}":{}"#, 3 * key)).collect();
        let line = format!("{{{}}}", members.join(","));
        let mut parts = Split::default();
        split(line.as_bytes(), &mut parts);
        let variables: Vec<_> = parts.variables(line.as_bytes()).collect();
        let PatternField::Varying(template) = FieldName::new("k2000").in_pattern(parts.pattern()) else {
            panic!("the keys are variables");
        };
        assert_eq!(template.value(&|slot| variables[slot as usize]), Some(Value::Int(6_000)));
    }
}
