//! Locates a body field in the patterns of a segment. Each pattern is parsed once per field name and the result is cached, because a query
//! requests the same name repeatedly: for its rows, their count and their histogram.

use crate::field_column::FieldPlace;
use rustc_hash::FxHashMap;
use siltstone_core::Value;
use siltstone_line::{FieldTemplate, PatternField};
use std::sync::{Arc, Mutex, PoisonError};

/// The size limit of a segment's field cache. The most recently used field is always kept.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// The occurrences of one field in the patterns of a segment.
#[derive(Debug)]
pub(crate) struct BodyField {
    pub(crate) name: Arc<str>,
    /// The cache key for its columns.
    pub(crate) key: Arc<str>,
    /// Values that are constant across all lines of a pattern.
    pub(crate) values: Vec<Value>,
    /// Pairs of pattern (ascending) and index into `values`.
    pub(crate) constants: Vec<(u32, u32)>,
    /// Locations of the field in variables. Most are shared by several patterns.
    pub(crate) templates: Vec<FieldTemplate>,
    /// Pairs of pattern (ascending) and index into `templates`.
    pub(crate) varying: Vec<(u32, u32)>,
    /// For each pattern: 0 without the field, and otherwise 1 plus an index into `values` followed by `templates`.
    places: Vec<u32>,
}

impl BodyField {
    /// Returns the index in `values` of a pattern's constant.
    pub(crate) fn constant_in(&self, pattern: u32) -> Option<usize> {
        self.places.get(pattern as usize)?.checked_sub(1).map(|place| place as usize).filter(|place| *place < self.values.len())
    }

    /// Returns where the lines of a pattern have the field.
    pub(crate) fn place_in(&self, pattern: u32) -> Option<FieldPlace<'_>> {
        let place = self.places.get(pattern as usize)?.checked_sub(1)? as usize;
        Some(self.values.get(place).map_or_else(|| FieldPlace::Slots(&self.templates[place - self.values.len()]), FieldPlace::Constant))
    }

    fn memory_bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let values = self.values.iter().map(|value| size_of::<Value>() + text(value)).sum::<usize>();
        // A template owns a few small allocations.
        values + (self.constants.len() + self.varying.len()) * 8 + self.templates.len() * 150 + self.places.len() * 4
    }
}

/// Collects a field's occurrences, in ascending pattern order.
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
            places: Vec::new(),
        };
        Self { field, values: FxHashMap::default(), templates: FxHashMap::default() }
    }

    pub(crate) fn push(&mut self, pattern: u32, found: PatternField) {
        let field = &mut self.field;
        match found {
            PatternField::Absent => {}
            PatternField::Constant(value) => {
                // Only text and booleans have no digits. (Two booleans do not justify another table.)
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
        let mut field = self.field;
        let first_template = field.values.len() as u32;
        for (pattern, place) in
            field.constants.iter().copied().chain(field.varying.iter().map(|(pattern, template)| (*pattern, first_template + template)))
        {
            field.places.resize(field.places.len().max(pattern as usize + 1), 0);
            field.places[pattern as usize] = place + 1;
        }
        Arc::new(field)
    }
}

/// An LRU cache of body fields.
#[derive(Debug, Default)]
pub(crate) struct BodyFieldCache {
    /// Most recently used last.
    kept: Mutex<Vec<Arc<BodyField>>>,
}

impl BodyFieldCache {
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
