//! The fields of all lines of a pattern, read once.
//!
//! A pattern (`siltstone_core::pattern`) keeps what tells where fields begin and end; letters and digits that vary stand in its slots. So the value
//! of a field is the same text in every line, or stands in slots that are the same in every line.

use crate::written::{Form, is_plain};
use crate::{access, collect};
use siltstone_core::Value;
use siltstone_core::pattern::{Piece, Split, pieces, split};
use std::borrow::Cow;
use std::ops::Range;

/// Stands for a variable in the shape of a text. A pattern has no digits of its own: what has one is a variable.
const SLOT: u8 = b'0';

/// The name of a field, prepared to be found in patterns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FieldName {
    name: String,
    /// The name as patterns have it.
    shape: Vec<u8>,
    /// A word that stands in every pattern whose lines name the field.
    word: Option<String>,
}

/// What the lines of a pattern have of a field.
#[derive(Clone, PartialEq, Debug)]
pub enum PatternField {
    /// No line has it.
    Absent,
    /// Every line has this value.
    Constant(Value),
    /// It depends on the line's variables.
    Varying(FieldTemplate),
}

/// Where lines of a pattern have a field whose value, or name, stands in variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FieldTemplate {
    /// The last of the line first: the first whose name is right counts.
    places: Box<[(Option<NameTemplate>, FieldPlace)]>,
}

/// A value as a pattern has it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FieldPlace {
    /// How it is written.
    pub form: Form,
    /// The text, without quotes.
    pub text: TextTemplate,
}

/// A text as a pattern has it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TextTemplate {
    /// Its bytes, with `0` for each variable: there are no other digits.
    pub shape: Box<[u8]>,
    /// The slot of the first variable; the others follow.
    pub first_slot: u32,
}

/// A name that has variables, and in which lines it is the name that was asked for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NameTemplate {
    form: Form,
    keys: Box<[TextTemplate]>,
    name: Box<str>,
}

/// The names of the fields of a pattern's lines.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PatternNames {
    /// Names that every line has.
    pub known: Vec<String>,
    /// Whether some lines may have others besides: a part of a name is a variable.
    pub has_more: bool,
}

impl FieldName {
    /// Prepares a name.
    #[must_use]
    pub fn new(name: &str) -> Self {
        let mut parts = Split::default();
        split(name.as_bytes(), &mut parts);
        let name = Self { name: name.to_owned(), shape: shape_of(parts.pattern()).unwrap_or_default(), word: None };
        let words = name.runs().into_iter().flatten().filter(|run| !run.bytes().any(|byte| byte.is_ascii_digit()));
        let word = words.max_by_key(|word| word.len()).map(str::to_owned);
        Self { word, ..name }
    }

    /// The name itself.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.name
    }

    /// The runs of letters and digits of the name, which every line has that names the field: those without a digit in its pattern, the others in
    /// variables. `None` where a writer may have escaped a part of the name.
    #[must_use]
    pub fn runs(&self) -> Option<impl Iterator<Item = &str>> {
        let is_whole = self.name.chars().all(is_plain);
        is_whole.then(|| self.name.split(|character: char| !character.is_ascii_alphanumeric()).filter(|run| !run.is_empty()))
    }

    /// Lines that have the field without naming it have one of these words in their pattern.
    #[must_use]
    pub fn words_of_unnamed(&self) -> &'static [&'static str] {
        if access::NAMES.contains(&self.name.as_str()) { &access::MONTHS } else { &[] }
    }

    /// What the lines of a pattern have of the field.
    #[must_use]
    pub fn in_pattern(&self, pattern: &[u8]) -> PatternField {
        let lacks = |text: &[u8]| memchr::memmem::find(pattern, text).is_none();
        if self.word.as_ref().is_some_and(|word| lacks(word.as_bytes())) && (self.words_of_unnamed().is_empty() || lacks(access::BEHIND_TIME)) {
            return PatternField::Absent;
        }
        // What is no pattern of a splitter has no fields.
        let Some(shape) = shape_of(pattern) else { return PatternField::Absent };
        let mut found = collect(&shape, |keys, value, form| {
            let name = match self.is_named(&shape, keys, form) {
                Named::No => return None,
                Named::Always => None,
                Named::Perhaps => {
                    let keys = keys.iter().map(|key| TextTemplate::of(&shape, key.clone())).collect();
                    Some(NameTemplate { form, keys, name: self.name.as_str().into() })
                }
            };
            let place = FieldPlace { form, text: TextTemplate::of(&shape, value) };
            // Null is no value, and never a variable.
            (!place.text.is_constant() || form.value(&place.text.shape).is_some()).then_some((name, place))
        });
        if let Some(place) = access::place(&shape, &self.name) {
            found.insert(0, (None, FieldPlace { form: Form::Positional, text: TextTemplate::of(&shape, place) }));
        }
        let always = found.iter().rposition(|(name, _)| name.is_none()).unwrap_or(0);
        let places = found.into_iter().skip(always).rev().collect::<Box<[_]>>();
        match &*places {
            [] => PatternField::Absent,
            [(None, place), ..] if place.text.is_constant() => {
                place.form.value(&place.text.shape).map_or(PatternField::Absent, PatternField::Constant)
            }
            _ => PatternField::Varying(FieldTemplate { places }),
        }
    }

    fn is_named(&self, shape: &[u8], keys: &[Range<usize>], form: Form) -> Named {
        let mut texts = keys.iter().map(|key| &shape[key.clone()]);
        if !texts.clone().any(|key| key.contains(&b'\\')) {
            return match (self.has_shape(texts), self.shape.contains(&SLOT)) {
                (false, _) => Named::No,
                (true, false) => Named::Always,
                (true, true) => Named::Perhaps,
            };
        }
        if texts.clone().any(|key| key.contains(&SLOT)) {
            // An escape may reach into a variable. What stands before both is as it is.
            let first = texts.next().unwrap_or_default();
            let end = first.iter().position(|byte| matches!(*byte, SLOT | b'\\')).unwrap_or(first.len());
            return if self.name.as_bytes().starts_with(&first[..end]) { Named::Perhaps } else { Named::No };
        }
        let mut name = String::new();
        if form.name_of(texts, &mut name) && name == self.name { Named::Always } else { Named::No }
    }

    /// Whether keys with dots between them have the shape of the name.
    fn has_shape<'k, K>(&self, keys: K) -> bool
    where
        K: Iterator<Item = &'k [u8]>,
    {
        let mut rest = Some(self.shape.as_slice());
        for (level, key) in keys.enumerate() {
            rest = rest.and_then(|rest| if level > 0 { rest.strip_prefix(b".") } else { Some(rest) }).and_then(|rest| rest.strip_prefix(key));
        }
        rest.is_some_and(<[u8]>::is_empty)
    }
}

/// Whether a field of a pattern has the name that is looked for.
enum Named {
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

    /// The place of the value, where it is the same in every line.
    #[must_use]
    pub fn only_place(&self) -> Option<&FieldPlace> {
        if let [(None, place)] = &*self.places { Some(place) } else { None }
    }

    /// The slots that [`written`](Self::written) may ask for, some perhaps more than once.
    pub fn slots(&self) -> impl Iterator<Item = u32> + '_ {
        let names = self.places.iter().filter_map(|(name, _)| name.as_ref()).flat_map(|name| &name.keys);
        names.chain(self.places.iter().map(|(_, place)| &place.text)).flat_map(TextTemplate::slots)
    }

    /// How the field is written in a line whose variables `slot` gives.
    pub fn written<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> Option<(Form, Cow<'v, [u8]>)> {
        let (_, place) = self.places.iter().find(|(name, _)| name.as_ref().is_none_or(|name| name.is_in(slot)))?;
        Some((place.form, place.text.in_line(slot)))
    }

    /// The value in a line whose variables `slot` gives, as [`field`](crate::field) has it.
    #[must_use]
    pub fn value<'v>(&self, slot: &dyn Fn(u32) -> &'v [u8]) -> Option<Value> {
        let (form, text) = self.written(slot)?;
        form.value(&text)
    }
}

impl TextTemplate {
    fn of(shape: &[u8], place: Range<usize>) -> Self {
        let first_slot = shape[..place.start].iter().filter(|byte| **byte == SLOT).count() as u32;
        Self { shape: shape[place].into(), first_slot }
    }

    /// Whether a line can have just this text here: then its runs with digits are the variables, in order.
    #[must_use]
    pub fn can_be(&self, text: &str) -> bool {
        let mut parts = Split::default();
        split(text.as_bytes(), &mut parts);
        shape_of(parts.pattern()).is_some_and(|shape| *shape == *self.shape)
    }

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
    names
}

/// The bytes of a pattern's lines with `0` for each variable. `None` where a digit stands in the pattern itself, which no splitter leaves there.
fn shape_of(pattern: &[u8]) -> Option<Vec<u8>> {
    let mut shape = Vec::with_capacity(pattern.len());
    let mut slots = 0;
    for piece in pieces(pattern) {
        match piece {
            Piece::Literal(bytes) => shape.extend_from_slice(bytes),
            Piece::Slot => {
                shape.push(SLOT);
                slots += 1;
            }
        }
    }
    (shape.iter().filter(|byte| byte.is_ascii_digit()).count() == slots).then_some(shape)
}
