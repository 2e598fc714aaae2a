//! The columns of a scan: every layout of the same rows, divided into any number of parts, must match an
//! oracle that reads whole entries.

use crate::common::Formats;
use crate::common::generate::{Row, case};
use crate::common::referee::{self, Match};
use crate::differential::arrangements;
use proptest::prelude::*;
use proptest::sample::select;
use siltstone_core::Value;
use siltstone_segment::{LeafPart, RowPosition, ScanRequest, StoredColumn, TimeOrder};
use std::collections::BTreeSet;

fn columns() -> impl Strategy<Value = Vec<StoredColumn>> {
    let column = select(vec![
        StoredColumn::Deployment,
        StoredColumn::Pod,
        StoredColumn::Container,
        StoredColumn::Severity,
        StoredColumn::Attribute("code".to_owned()),
        StoredColumn::Attribute("error".to_owned()),
        StoredColumn::Attribute("none".to_owned()),
        StoredColumn::InBody("level".to_owned()),
        StoredColumn::InBody("code".to_owned()),
        StoredColumn::InBody("k8s.co".to_owned()),
        StoredColumn::Pattern,
        StoredColumn::LineLength,
    ]);
    prop::collection::vec(column, 0..4)
}

fn text_of(value: &Value) -> String {
    if *value == Value::Float(0.0) { "0".to_owned() } else { value.to_string() }
}

fn value_of(column: &StoredColumn, row: &Row) -> Option<String> {
    let tag = |index: usize| Some(row.tags[index].to_owned()).filter(|tag| !tag.is_empty());
    match column {
        StoredColumn::Deployment => tag(0),
        StoredColumn::Pod => tag(1),
        StoredColumn::Container => tag(2),
        StoredColumn::Severity => Some(row.severity.to_string()),
        StoredColumn::Attribute(name) => {
            row.attributes.iter().rev().find(|(other, _)| other == name).map(|(_, value)| text_of(value))
        }
        StoredColumn::InBody(name) => siltstone_line::field(&row.body, name).as_ref().map(text_of),
        StoredColumn::Pattern => Some(siltstone_line::pattern_of_line(&row.body).0.to_string()),
        StoredColumn::LineLength => Some(String::from_utf8_lossy(&row.body).len().to_string()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn columns_of_all_layouts_match_oracle(
        case in case(),
        formats in Formats::any(),
        columns in columns(),
        parts in 1..4_usize,
        is_from_chunk in any::<bool>(),
        order in select(vec![None, Some(TimeOrder::Newest), Some(TimeOrder::Oldest)]),
    ) {
        let values = |row: &Row| {
            (columns.iter().map(|column| value_of(column, row)).collect::<Vec<_>>(), row.body.clone())
        };
        let mut expected: Vec<_> = referee::matching(&case)
            .into_iter()
            .map(|Match { position, row }| (position, values(row)))
            .collect();
        expected.sort();
        for (name, sources) in arrangements(&case, formats) {
            let mut found = Vec::new();
            for (source, index) in
                sources.iter().flat_map(|source| (0..parts).map(move |index| (source, index)))
            {
                let request = ScanRequest { expr: &case.expr, order, part: LeafPart { index, count: parts } };
                let scanned = source.scan(&request, &mut |batch| {
                    let read = |column| {
                        if is_from_chunk {
                            batch.column_of_chunk(column, batch.matches())
                        } else {
                            batch.column(column)
                        }
                    };
                    let (times, columns) =
                        (batch.timestamps()?, columns.iter().map(read).collect::<Result<Vec<_>, _>>()?);
                    for (row, body) in batch.matches().iter().zip(batch.bodies(batch.matches())?) {
                        let values = columns
                            .iter()
                            .map(|column| match column.text(column.code(row))? {
                                "" if column.is_numeric() => {
                                    Some(column.floats()[usize::from(column.code(row))].to_string())
                                }
                                text => Some(text.to_owned()),
                            })
                            .collect::<Vec<_>>();
                        found.push((
                            RowPosition {
                                timestamp_ns: times[usize::from(row)],
                                address: batch.address(row),
                            },
                            (values, body),
                        ));
                    }
                    Ok(true)
                });
                scanned.expect("a scan");
            }
            found.sort();
            prop_assert_eq!(&found, &expected, "{:?} of {}: {}", columns, name, case.expr);

            let names =
                sources.iter().filter_map(|source| source.attribute_names().expect("names")).flatten();
            let attributes =
                case.chunks.iter().flat_map(|chunk| &chunk.rows).flat_map(|(_, row)| &row.attributes);
            let (found, wanted): (BTreeSet<String>, BTreeSet<String>) =
                (names.collect(), attributes.map(|(name, _)| name.clone()).collect());
            prop_assert_eq!(found, wanted, "names of attributes of {}", name);
        }
    }
}
