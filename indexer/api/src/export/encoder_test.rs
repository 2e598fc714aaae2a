//! Compares the export encoders with the renderers of the CLI, and with a simple CSV reader.

use super::encoder::ExportEncoder;
use super::{DATA_BYTES_MAX, messages_of};
use crate::convert::wire_row;
use crate::table::wire_table_row;
use proptest::prelude::*;
use siltstone_core::{Entry, EntryFlags, EntryVector, RowAddress, Severity, Value};
use siltstone_proto::v1;
use siltstone_render::csv::ENTRY_COLUMNS;
use siltstone_search::native::{Cell, ExportPart};
use siltstone_search::query::FoundRow;

/// Mostly the characters that need escaping in one of the formats.
const TEXT: &str = "[-=+@ \t\r\n\",;\\\\\\x00a1é]{0,6}|.{0,20}";

fn value() -> impl Strategy<Value = Value> {
    prop_oneof![
        TEXT.prop_map(Value::Str),
        any::<i64>().prop_map(Value::Int),
        prop::num::f64::ANY.prop_map(Value::Float),
        any::<bool>().prop_map(Value::Bool)
    ]
}

fn cell() -> impl Strategy<Value = Cell> {
    prop_oneof![
        Just(Cell::Null),
        TEXT.prop_map(Cell::Text),
        any::<i64>().prop_map(Cell::Int),
        any::<f64>().prop_map(Cell::Float),
        any::<bool>().prop_map(Cell::Bool),
        any::<i64>().prop_map(Cell::Time)
    ]
}

prop_compose! {
    fn row()(
        tags in [TEXT, TEXT, TEXT, TEXT],
        body in prop_oneof![TEXT.prop_map(String::into_bytes), prop::collection::vec(any::<u8>(), 0..20)],
        attributes in prop::collection::vec((TEXT, value()), 0..5),
        vector in prop::option::weighted(0.1, TEXT),
        (address, timestamp_ns, score) in any::<(u64, i64, f32)>(),
        severity in 0..=24_u8,
        flags in 0..4_u8,
    ) -> FoundRow {
        let [namespace, deployment, pod, container] = tags;
        let vectors = vector.into_iter().map(|field| EntryVector { field, values: Vec::new() }).collect();
        let severity = Severity::from_number(severity);
        let entry = Entry { namespace: namespace.into(), deployment: deployment.into(), pod: pod.into(),
            container: container.into(), timestamp_ns: Some(timestamp_ns), severity, body: body.into(),
            attributes: attributes.into(), vectors };
        FoundRow { address: RowAddress::from_u64(address), entry, flags: EntryFlags(flags), score,
            ranks: None, distance: None, highlights: Vec::new() }
    }
}

fn encoded(write: impl FnOnce(&mut Vec<u8>)) -> String {
    let mut out = Vec::new();
    write(&mut out);
    String::from_utf8(out).expect("the output is UTF-8")
}

fn csv_of(cells: Vec<Cell>) -> String {
    encoded(|out| ExportEncoder::Csv.cells(cells.into_iter().map(|cell| ("", cell)), out))
}

/// Reads exactly one record.
fn read_record(line: &str) -> Vec<String> {
    let (mut cells, mut cell, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = line.strip_suffix('\n').expect("a record ends with a newline").chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' if is_quoted && letters.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => cells.push(std::mem::take(&mut cell)),
            '\n' | '\r' if !is_quoted => panic!("unquoted line break in {line:?}"),
            _ => cell.push(letter),
        }
    }
    assert!(!is_quoted, "unclosed quote in {line:?}");
    cells.push(cell);
    cells
}

fn is_inert(cell: &str) -> bool {
    !cell.trim_start_matches(' ').starts_with(['=', '+', '-', '@', '\t', '\r']) || cell.parse::<f64>().is_ok()
}

proptest! {
    #[test]
    fn an_ndjson_entry_equals_the_rendered_one(row in row()) {
        let expected = format!("{}\n", siltstone_render::row_json(&wire_row(row.clone())));
        prop_assert_eq!(encoded(|out| ExportEncoder::Ndjson.entry(&row, out)), expected);
    }

    #[test]
    fn an_ndjson_table_row_equals_the_rendered_one(cells in prop::collection::vec((TEXT, cell()), 1..6)) {
        let (names, cells): (Vec<String>, Vec<Cell>) = cells.into_iter().unzip();
        let columns: Vec<_> = names
            .iter()
            .map(|name| v1::TableColumn { name: name.clone(), ..v1::TableColumn::default() })
            .collect();
        let expected = siltstone_render::table::row_line(&columns, &wire_table_row(cells.clone())) + "\n";
        prop_assert_eq!(
            encoded(|out| ExportEncoder::Ndjson.cells(names.iter().map(String::as_str).zip(cells), out)),
            expected
        );
    }

    #[test]
    fn a_csv_entry_reads_back_and_has_no_formula(row in row()) {
        let cells = read_record(&encoded(|out| ExportEncoder::Csv.entry(&row, out)));
        let object = siltstone_render::row_json(&wire_row(row));
        prop_assert_eq!(cells.len(), ENTRY_COLUMNS.len());
        for (name, cell) in ENTRY_COLUMNS.into_iter().zip(&cells) {
            let expected = object
                .get(name)
                .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
                .unwrap_or_default();
            prop_assert!(
                is_inert(cell) && (*cell == expected || *cell == format!("'{expected}")),
                "{}: {:?}",
                name,
                cell
            );
        }
    }
}

#[test]
fn formulas_are_escaped_and_numbers_are_not() {
    for formula in
        ["=1+1", "+1", "-1+1", "-inf", "@SUM(A1)", "\tx", "\rx", "  =1", "\n=1", "\0=1", "＝1", "=\"a\",b"]
    {
        assert_eq!(read_record(&csv_of(vec![Cell::Text(formula.to_owned())])), [format!("'{formula}")]);
    }
    let cells = vec![
        Cell::Int(-5),
        Cell::Float(-0.5),
        Cell::Text("-5e3".to_owned()),
        Cell::Text("a=b".to_owned()),
        Cell::Null,
    ];
    assert_eq!(csv_of(cells), "-5,-0.5,-5e3,a=b,\n");
    assert_eq!(ExportEncoder::Csv.header(["=a", "b"].into_iter()), b"'=a,b\n");
}

#[test]
fn a_single_missing_value_is_not_an_empty_line() {
    assert_eq!(csv_of(vec![Cell::Null]), "\"\"\n");
}

#[test]
fn a_large_part_is_split_into_messages() {
    for (bytes, count) in [(0, 1), (DATA_BYTES_MAX, 1), (DATA_BYTES_MAX + 1, 2), (3 * DATA_BYTES_MAX, 3)] {
        let data: Vec<u8> = (0..=250).cycle().take(bytes).collect();
        let messages: Vec<_> = messages_of(Ok(ExportPart { data: data.clone(), rows: 7, info: None }), false)
            .into_iter()
            .flatten()
            .collect();
        assert_eq!((messages.len(), messages.iter().map(|message| message.rows).sum::<u64>()), (count, 7));
        assert!(messages.iter().all(|message| message.data.len() <= DATA_BYTES_MAX));
        assert!(messages.into_iter().flat_map(|message| message.data).eq(data));
    }
}
