//! The columns of rows that are in memory.

use crate::column::{Column, ColumnBuilder};
use crate::field_column::{FieldPlace, field_column, length_column};
use crate::leaf::StoredColumn;
use siltstone_core::bitmap::Block;
use siltstone_format::{AttributeValues, Rows, TagColumn};
use siltstone_line::{FieldName, PatternField};

/// Builds a column with the values of the rows in `among`.
pub(crate) fn column_of_rows(rows: &Rows, among: &Block, column: &StoredColumn) -> Column {
    let tag = |tags: &TagColumn| {
        if let [value] = tags.values.as_slice() {
            return Column::constant(Some(value.as_str()).filter(|value| !value.is_empty()));
        }
        by_id(
            rows,
            among,
            |row| tags.ids[row] as usize,
            |id, builder| if tags.values[id].is_empty() { 0 } else { builder.add_text(&tags.values[id]) },
        )
    };
    match column {
        StoredColumn::Deployment => tag(&rows.deployment),
        StoredColumn::Pod => tag(&rows.pod),
        StoredColumn::Container => tag(&rows.container),
        StoredColumn::Severity => by_id(
            rows,
            among,
            |row| usize::from(rows.severities[row]),
            |number, builder| builder.add_text(&number.to_string()),
        ),
        StoredColumn::Pattern => by_id(
            rows,
            among,
            |row| rows.pattern_ids[row] as usize,
            |id, builder| builder.add_text(&rows.masked_hash(id).to_string()),
        ),
        StoredColumn::LineLength => {
            let mut line = Vec::new();
            length_column((0..rows.len()).map(|row| {
                line.clear();
                if among.contains(row as u16) {
                    rows.body(row, &mut line);
                }
                String::from_utf8_lossy(&line).len() as u32
            }))
        }
        StoredColumn::Attribute(name) => attribute(rows, among, name),
        StoredColumn::InBody(name) => {
            let name = FieldName::new(name);
            let fields: Vec<PatternField> =
                rows.patterns.iter().map(|pattern| name.in_pattern(&pattern.bytes)).collect();
            let places = fields.iter().map(|field| match field {
                PatternField::Absent => None,
                PatternField::Constant(value) => Some(FieldPlace::Constant(value)),
                PatternField::Varying(template) => Some(FieldPlace::Slots(template)),
            });
            field_column(rows, &places.collect::<Vec<_>>(), among)
        }
    }
}

/// Builds a column from rows that are already dictionary-encoded. Each id's value is added once.
fn by_id(
    rows: &Rows,
    among: &Block,
    id_of: impl Fn(usize) -> usize,
    add: impl Fn(usize, &mut ColumnBuilder) -> u16,
) -> Column {
    let (mut builder, mut codes) = (ColumnBuilder::new(rows.len()), Vec::new());
    for row in among {
        let id = id_of(usize::from(row));
        codes.resize(codes.len().max(id + 1), None);
        let code = *codes[id].get_or_insert_with(|| add(id, &mut builder));
        builder.set(row, code);
    }
    builder.finish()
}

fn attribute(rows: &Rows, among: &Block, name: &str) -> Column {
    let mut builder = ColumnBuilder::new(rows.len());
    for column in rows.attributes.iter().filter(|column| column.name == name) {
        for (place, row) in column.rows.iter().enumerate().filter(|(_, row)| among.contains(**row as u16)) {
            let code = match &column.values {
                AttributeValues::Str(tags) => builder.add_text(tags.value(place)),
                _ => builder.add_value(&column.value(place)),
            };
            builder.set(*row as u16, code);
        }
    }
    builder.finish()
}
