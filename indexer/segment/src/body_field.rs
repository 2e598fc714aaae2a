//! Where the patterns of a segment have a field of the body. Each pattern is read once for a name, and what was found is kept: a query asks for a
//! name again and again, for its rows, their number and their histogram.

use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_line::{FieldTemplate, PatternField};
use std::sync::{Arc, Mutex, PoisonError};

/// Bytes that the fields of a segment may take. The last one asked for is kept in any case.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// What the patterns of a segment have of one field.
#[derive(Debug)]
pub(crate) struct BodyField {
    pub(crate) name: Arc<str>,
    /// What its columns are kept under.
    pub(crate) key: Arc<str>,
    /// Values that every line of a pattern has.
    pub(crate) values: Vec<Value>,
    /// Patterns, ascending, and which of `values` their lines have.
    pub(crate) constants: Vec<(u32, u32)>,
    /// Places in variables; most patterns share one with others.
    pub(crate) templates: Vec<FieldTemplate>,
    /// Patterns, ascending, and which of `templates` is theirs.
    pub(crate) varying: Vec<(u32, u32)>,
}

impl BodyField {
    fn memory_bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let values = self.values.iter().map(|value| size_of::<Value>() + text(value)).sum::<usize>();
        // A template has a few small parts of its own.
        values + (self.constants.len() + self.varying.len()) * 8 + self.templates.len() * 150
    }
}

/// Collects what patterns have, pattern by pattern, ascending.
pub(crate) struct BodyFieldBuilder {
    field: BodyField,
    values: FxHashMap<String, u32>,
    templates: FxHashMap<FieldTemplate, u32>,
}

impl BodyFieldBuilder {
    pub(crate) fn new(name: &str) -> Self {
        let field = BodyField {
            name: name.into(),
            key: format!("field {name}").into(),
            values: Vec::new(),
            constants: Vec::new(),
            templates: Vec::new(),
            varying: Vec::new(),
        };
        Self { field, values: FxHashMap::default(), templates: FxHashMap::default() }
    }

    pub(crate) fn push(&mut self, pattern: u32, found: PatternField) {
        let field = &mut self.field;
        match found {
            PatternField::Absent => {}
            PatternField::Constant(value) => {
                // Text and truth values alone have no digits. (Two truth values are no reason for another table.)
                let next = field.values.len() as u32;
                let number = match &value {
                    Value::Str(text) => *self.values.entry(text.clone()).or_insert(next),
                    _ => next,
                };
                if number == next {
                    field.values.push(value);
                }
                field.constants.push((pattern, number));
            }
            PatternField::Varying(template) => {
                let next = field.templates.len() as u32;
                let number = *self.templates.entry(template).or_insert_with_key(|template| {
                    field.templates.push(template.clone());
                    next
                });
                field.varying.push((pattern, number));
            }
        }
    }

    pub(crate) fn finish(self) -> Arc<BodyField> {
        Arc::new(self.field)
    }
}

/// The fields that were asked for last.
#[derive(Debug, Default)]
pub(crate) struct BodyFields {
    /// The latest at the end.
    kept: Mutex<Vec<Arc<BodyField>>>,
}

impl BodyFields {
    pub(crate) fn get(&self, name: &str) -> Option<Arc<BodyField>> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let place = kept.iter().position(|field| *field.name == *name)?;
        let field = kept.remove(place);
        kept.push(Arc::clone(&field));
        Some(field)
    }

    pub(crate) fn keep(&self, field: &Arc<BodyField>) {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|other| other.name != field.name);
        kept.push(Arc::clone(field));
        while kept.len() > 1 && bytes_of(&kept) > KEPT_BYTES_MAX {
            kept.remove(0);
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        bytes_of(&self.kept.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn bytes_of(fields: &[Arc<BodyField>]) -> usize {
    fields.iter().map(|field| field.memory_bytes()).sum()
}
