//! Predicates on tags, attributes and body fields.

use crate::column::intersection;
use crate::pattern_tokens::is_slot_token;
use memchr::memmem;
use siltstone_core::Value;
use siltstone_core::analyze::has_context;
use siltstone_core::bitmap::Block;
use siltstone_format::{AttributeColumn, AttributeValues, Rows, TagColumn};
use siltstone_line::{FieldName, FieldTemplate, PatternField};
use siltstone_query::predicate::{
    has_matching_element, is_matching, is_text_matching, parents, verbatim_text,
};
use siltstone_query::{Field, Predicate};

/// Returns the rows of `among` whose field matches.
pub(super) fn matching(rows: &Rows, field: &Field, predicate: &Predicate, among: &Block) -> Block {
    match field {
        Field::Deployment => tag(&rows.deployment, predicate, among),
        Field::Pod => tag(&rows.pod, predicate, among),
        Field::Container => tag(&rows.container, predicate, among),
        Field::Attribute(name) => {
            let mut found = Block::EMPTY;
            for (name, member) in std::iter::once((name.as_str(), "")).chain(parents(name)) {
                let test = ValueTest { member, predicate };
                for column in rows.attributes.iter().filter(|column| column.name == name) {
                    attribute(column, test, among, &mut found);
                }
                body(rows, name, test, among, &mut found);
            }
            found
        }
    }
}

/// A predicate on a value or, unless `member` is empty, on that member of the objects in an array.
#[derive(Clone, Copy)]
struct ValueTest<'a> {
    member: &'a str,
    predicate: &'a Predicate,
}

impl ValueTest<'_> {
    fn accepts_text(self, text: &str) -> bool {
        if self.member.is_empty() {
            is_text_matching(text, self.predicate)
        } else {
            has_matching_element(text, self.member, self.predicate)
        }
    }

    fn accepts(self, value: &Value) -> bool {
        if let Value::Str(text) = value {
            self.accepts_text(text)
        } else {
            self.member.is_empty() && is_matching(value, self.predicate)
        }
    }
}

/// Evaluates each distinct value once. An empty tag counts as absent.
fn tag(column: &TagColumn, predicate: &Predicate, among: &Block) -> Block {
    let is_matching: Vec<bool> =
        column.values.iter().map(|value| !value.is_empty() && predicate.matches_text(value)).collect();
    match (is_matching.contains(&true), is_matching.contains(&false)) {
        (false, _) => Block::EMPTY,
        (true, false) => *among,
        (true, true) => intersection(among, &Block::matching(&column.ids, |id| is_matching[id as usize])),
    }
}

fn attribute(column: &AttributeColumn, test: ValueTest<'_>, among: &Block, found: &mut Block) {
    let mut insert = |index: usize| {
        let row = column.rows[index] as u16;
        if among.contains(row) {
            found.insert(row);
        }
    };
    match &column.values {
        AttributeValues::Str(tags) => {
            let is_matching: Vec<bool> = tags.values.iter().map(|value| test.accepts_text(value)).collect();
            (0..column.rows.len())
                .filter(|index| is_matching[tags.ids[*index] as usize])
                .for_each(&mut insert);
        }
        _ => (0..column.rows.len()).filter(|index| test.accepts(&column.value(*index))).for_each(&mut insert),
    }
}

/// How the lines of a pattern are evaluated.
enum Decision {
    /// All of them match, or none.
    All(bool),
    /// Each line's value must be checked.
    ByValue(FieldTemplate),
}

fn body(rows: &Rows, name: &str, test: ValueTest<'_>, among: &Block, found: &mut Block) {
    let name = FieldName::new(name);
    // A run with a digit is a variable, unless it is written with escapes.
    let mut runs = verbatim_text(test.predicate)
        .unwrap_or_default()
        .split(|character: char| !character.is_ascii_alphanumeric());
    let needs_escape =
        runs.any(|run| is_slot_token(run) && memmem::find(&rows.variable_bytes, run.as_bytes()).is_none());
    let field_of = |pattern: &[u8]| {
        if needs_escape && !has_context(pattern) { PatternField::Absent } else { name.in_pattern(pattern) }
    };
    let mut of_pattern = (0..rows.patterns.len()).map(|_| None).collect::<Vec<Option<Decision>>>();
    for row in among.iter().filter(|row| !found.contains(*row)).collect::<Vec<_>>() {
        let index = usize::from(row);
        let pattern = rows.pattern_ids[index] as usize;
        let decision =
            of_pattern[pattern].get_or_insert_with(|| match field_of(&rows.patterns[pattern].bytes) {
                PatternField::Absent => Decision::All(false),
                PatternField::Constant(value) => Decision::All(test.accepts(&value)),
                PatternField::Varying(template) => Decision::ByValue(template),
            });
        let is_match = match decision {
            Decision::All(is_match) => *is_match,
            Decision::ByValue(template) => template
                .value(&|slot| rows.variable_of(index, slot as usize))
                .is_some_and(|value| test.accepts(&value)),
        };
        if is_match {
            found.insert(row);
        }
    }
}
