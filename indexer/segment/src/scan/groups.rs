//! The grouping column values of live rows.

use crate::source::{GroupColumn, Grouper, text_of};
use siltstone_core::bitmap::Block;
use siltstone_format::{AttributeValues, Rows, TagColumn};
use siltstone_line::{FieldName, PatternField};

/// Passes the values of the rows of `among` in a column to the grouper.
pub(crate) fn number_rows(rows: &Rows, among: &Block, index: usize, column: &GroupColumn, grouper: &mut Grouper<'_>) {
    match column {
        GroupColumn::Deployment => number_tags(&rows.deployment, among, index, grouper),
        GroupColumn::Pod => number_tags(&rows.pod, among, index, grouper),
        GroupColumn::Container => number_tags(&rows.container, among, index, grouper),
        GroupColumn::Severity => {
            for row in among {
                let number = grouper.number(index, &rows.severities[usize::from(row)].to_string());
                grouper.set(index, row, number);
            }
        }
        GroupColumn::Attribute(name) => {
            for column in rows.attributes.iter().filter(|column| column.name == *name) {
                let mut of_text = match &column.values {
                    AttributeValues::Str(tags) => vec![None; tags.values.len()],
                    _ => Vec::new(),
                };
                for (place, row) in column.rows.iter().enumerate().filter(|(_, row)| among.contains(**row as u16)) {
                    let number = match &column.values {
                        AttributeValues::Str(tags) => {
                            let id = tags.ids[place] as usize;
                            *of_text[id].get_or_insert_with(|| grouper.number(index, &tags.values[id]))
                        }
                        _ => grouper.number(index, &text_of(&column.value(place))),
                    };
                    grouper.set(index, *row as u16, number);
                }
            }
        }
        GroupColumn::InBody(name) => number_fields(rows, among, index, name, grouper),
        GroupColumn::Pattern => {
            let of_pattern: Vec<u32> = rows.patterns.iter().map(|pattern| grouper.number(index, &pattern.hash.to_string())).collect();
            among.iter().for_each(|row| grouper.set(index, row, of_pattern[rows.pattern_ids[usize::from(row)] as usize]));
        }
    }
}

/// An empty tag counts as absent.
fn number_tags(tags: &TagColumn, among: &Block, index: usize, grouper: &mut Grouper<'_>) {
    let of_value: Vec<u32> = tags.values.iter().map(|value| if value.is_empty() { 0 } else { grouper.number(index, value) }).collect();
    among.iter().for_each(|row| grouper.set(index, row, of_value[tags.ids[usize::from(row)] as usize]));
}

fn number_fields(rows: &Rows, among: &Block, index: usize, name: &str, grouper: &mut Grouper<'_>) {
    let name = FieldName::new(name);
    let of_pattern: Vec<PatternField> = rows.patterns.iter().map(|pattern| name.in_pattern(&pattern.bytes)).collect();
    for row in among {
        let place = usize::from(row);
        let value = match &of_pattern[rows.pattern_ids[place] as usize] {
            PatternField::Absent => None,
            PatternField::Constant(value) => Some(text_of(value)),
            PatternField::Varying(template) => template.value(&|slot| rows.variable_of(place, slot as usize)).as_ref().map(text_of),
        };
        if let Some(value) = value {
            let number = grouper.number(index, &value);
            grouper.set(index, row, number);
        }
    }
}
