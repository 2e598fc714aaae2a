//! Projects rows to what a named index stores of them. Rows keep their order and timestamps, so both have the
//! same addresses (RA-1).

use super::analysis::FieldAnalyzer;
use super::mapping::IndexMapping;
use crate::column::{Column, intersection};
use crate::error::SegmentError;
use crate::leaf::StoredColumn;
use crate::scan::column_of_rows;
use rustc_hash::FxHashMap;
use siltstone_core::analyze::{tokens, tokens_of_row};
use siltstone_core::bitmap::Block;
use siltstone_core::{EntryFlags, Severity, Value};
use siltstone_format::manifest::{BODY_FIELD, FieldCounts, FieldKind};
use siltstone_format::rows::ROWS_BYTES_MAX;
use siltstone_format::{AttributeColumn, AttributeValues, EntryRef, Rows, RowsBuilder, TagColumn};
use siltstone_query::Number;
use siltstone_query::predicate::parents;
use std::collections::BTreeMap;

/// Returns the names of the projected attributes for a field's attribute and for its field in the body. The
/// words of an attribute whose name starts with `_` are not searched.
pub(super) fn column_names(name: &str) -> [String; 2] {
    [format!("_attribute_{name}"), format!("_body_{name}")]
}

fn columns_of(rows: &Rows, members: &Block, name: &str) -> [Column; 2] {
    [StoredColumn::Attribute(name.to_owned()), StoredColumn::InBody(name.to_owned())]
        .map(|column| column_of_rows(rows, members, &column))
}

impl IndexMapping {
    /// Projects the rows in `members`, and leaves the others empty.
    pub(super) fn project(&self, rows: &Rows, members: &Block) -> Result<(Rows, FieldCounts), SegmentError> {
        let mut counts = FieldCounts::default();
        let mut projected = self.project_text(rows, members, &mut counts.text)?;
        let mut attributes = BTreeMap::new();
        for field in &self.record().definition.fields {
            let (count, is_numeric) = match field.kind {
                FieldKind::Tag => (&mut counts.tag, false),
                FieldKind::Numeric => (&mut counts.numeric, true),
                FieldKind::Text(_) | FieldKind::Vector { .. } => continue,
            };
            for (name, column) in
                column_names(&field.name).into_iter().zip(columns_of(rows, members, &field.name))
            {
                let present = intersection(column.present(), members);
                *count += u64::from(present.count());
                attributes.insert(name.clone(), attribute_columns(&name, &column, &present, is_numeric));
            }
            // The members of objects in an array are found through the array.
            for (parent, _) in parents(&field.name) {
                for (name, column) in column_names(parent).into_iter().zip(columns_of(rows, members, parent))
                {
                    let is_array: Vec<bool> = (0..column.code_count() as u16)
                        .map(|code| column.text(code).is_some_and(|text| text.starts_with('[')))
                        .collect();
                    attributes.entry(name).or_insert_with_key(|name| {
                        attribute_columns(name, &column, &column.select(members, &is_array), false)
                    });
                }
            }
        }
        projected.attributes = attributes.into_values().flatten().collect();
        Ok((projected, counts))
    }

    fn project_text(&self, rows: &Rows, members: &Block, count: &mut u64) -> Result<Rows, SegmentError> {
        let mut fields: Vec<_> =
            self.text_fields.iter().map(|field| TextProjector::new(field, rows, members)).collect();
        let (mut builder, mut body) = (RowsBuilder::new(rows.namespace), String::new());
        // Without text, all rows are equal but for their timestamps, and copying one is faster than pushing
        // each.
        for row in 0..if fields.is_empty() { rows.len().min(1) } else { rows.len() } {
            body.clear();
            for field in fields.iter_mut().filter(|_| members.contains(row as u16)) {
                *count += field.append(row, &mut body);
            }
            let entry = EntryRef {
                body: body.as_bytes(),
                timestamp_ns: 0,
                severity: Severity::UNSPECIFIED,
                flags: EntryFlags(0),
                deployment: "",
                pod: "",
                container: "",
                attributes: &[],
                vectors: &[],
            };
            builder.push(&entry).map_err(|_| SegmentError::TooLarge {
                what: "the text of a chunk",
                limit: ROWS_BYTES_MAX as u64,
            })?;
        }
        let mut projected = Rows { timestamps_ns: rows.timestamps_ns.clone(), ..builder.finish() };
        let Rows { pattern_ids, variable_starts, deployment, pod, container, severities, flags, .. } =
            &mut projected;
        [pattern_ids, variable_starts, &mut deployment.ids, &mut pod.ids, &mut container.ids]
            .into_iter()
            .for_each(|ids| ids.resize(rows.len(), 0));
        [severities, flags].into_iter().for_each(|bytes| bytes.resize(rows.len(), 0));
        Ok(projected)
    }
}

/// Calls its argument with each word of a value.
type WordSource<'a> = dyn FnMut(&mut dyn FnMut(&str)) + 'a;

/// Writes the terms of one text field of a chunk.
struct TextProjector<'a> {
    field: &'a FieldAnalyzer,
    rows: &'a Rows,
    /// `None` for the body.
    columns: Option<[Column; 2]>,
    /// The terms of the words without digits, which repeat.
    terms: FxHashMap<String, Option<String>>,
    scratch: String,
}

impl<'a> TextProjector<'a> {
    fn new(field: &'a FieldAnalyzer, rows: &'a Rows, members: &Block) -> Self {
        let columns = (field.name != BODY_FIELD).then(|| columns_of(rows, members, &field.name));
        Self { field, rows, columns, terms: FxHashMap::default(), scratch: String::new() }
    }

    /// Appends the terms of a row, each followed by a space, and returns the number of its values.
    fn append(&mut self, row: usize, out: &mut String) -> u64 {
        let Self { field, rows, columns, terms, scratch } = self;
        let mut value = |words: &mut WordSource<'_>| {
            let mut keyword = String::new();
            words(&mut |word| match terms.get(word) {
                _ if field.is_keyword => keyword.push_str(word),
                Some(term) => push_term(term.as_deref(), out),
                None if word.bytes().any(|byte| byte.is_ascii_digit()) => {
                    push_term(field.term(word).as_deref(), out)
                }
                None => push_term(terms.entry(word.to_owned()).or_insert(field.term(word)).as_deref(), out),
            });
            push_term((!keyword.is_empty()).then(|| field.marked(&keyword)).as_deref(), out);
        };
        let Some(columns) = columns else {
            value(&mut |each| tokens_of_row(&rows.pattern(row).bytes, rows.variables(row), scratch, each));
            return 1;
        };
        let texts = columns.iter().filter_map(|column| column.text(column.code(row as u16)));
        texts
            .map(|text| value(&mut |each| tokens(text.as_bytes(), scratch, |word, _| each(word))))
            .fold(0, |count, ()| count + 1)
    }
}

fn push_term(term: Option<&str>, out: &mut String) {
    out.extend(term.into_iter().flat_map(|term| [term, " "]));
}

/// Converts the values of some rows to one attribute column for each of their types. `is_numeric` turns
/// numeric text into numbers.
fn attribute_columns(name: &str, column: &Column, rows: &Block, is_numeric: bool) -> Vec<AttributeColumn> {
    let value = |code: u16| match column.number(code).filter(|_| is_numeric) {
        Some(Number::Int(number)) => Some(Value::Int(number)),
        Some(Number::Float(number)) => Some(Value::Float(number)),
        None => column.value(code),
    };
    let mut values: Vec<Option<Value>> = (0..column.code_count() as u16).map(value).collect();
    let (mut texts, mut ints, mut floats, mut truths) =
        (TagColumn::default(), Vec::new(), Vec::new(), Vec::new());
    let (mut by_type, mut text_ids) = (<[Vec<u32>; 4]>::default(), vec![None; values.len()]);
    let mut known = FxHashMap::default();
    for row in rows {
        let code = column.code(row);
        let type_order = match &mut values[usize::from(code)] {
            None => continue,
            Some(Value::Str(text)) => {
                // Different codes can have the same text.
                let id = text_ids[usize::from(code)].get_or_insert_with(|| {
                    *known.entry(column.text(code)).or_insert_with(|| {
                        texts.values.push(std::mem::take(text));
                        texts.values.len() as u32 - 1
                    })
                });
                texts.ids.push(*id);
                0
            }
            Some(Value::Int(number)) => {
                ints.push(*number);
                1
            }
            Some(Value::Float(number)) => {
                floats.push(*number);
                2
            }
            Some(Value::Bool(truth)) => {
                truths.push(*truth);
                3
            }
        };
        by_type[type_order].push(row.into());
    }
    let values = [
        AttributeValues::Str(texts),
        AttributeValues::Int(ints),
        AttributeValues::Float(floats),
        AttributeValues::Bool(truths),
    ];
    let columns = by_type.into_iter().zip(values).filter(|(rows, _)| !rows.is_empty());
    columns.map(|(rows, values)| AttributeColumn { name: name.to_owned(), rows, values }).collect()
}
