//! Selects the encoding of exported rows. Rows are appended to a buffer without intermediate values, because
//! an export has millions of them.

use super::{csv, ndjson};
use siltstone_query::NamedField;
use siltstone_render::csv::ENTRY_COLUMNS;
use siltstone_search::native::{Cell, cell_of};
use siltstone_search::query::FoundRow;

/// An output format. Every row ends with a newline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ExportEncoder {
    Ndjson,
    Csv,
    /// Whole entries also have the fields parsed from their bodies.
    NdjsonWithFields,
    CsvWithFields,
    /// Only for whole entries.
    Raw,
}

impl ExportEncoder {
    /// Returns the bytes that precede rows with these columns.
    pub(super) fn header<'n>(self, names: impl Iterator<Item = &'n str>) -> Vec<u8> {
        let mut out = Vec::new();
        if matches!(self, Self::Csv | Self::CsvWithFields) {
            csv::record(names.map(|name| Cell::Text(name.to_owned())), &mut out);
        }
        out
    }

    /// Returns the bytes that precede whole entries.
    pub(super) fn entry_header(self) -> Vec<u8> {
        self.header(ENTRY_COLUMNS.into_iter().chain((self == Self::CsvWithFields).then_some("fields")))
    }

    pub(super) fn entry(self, row: &FoundRow, out: &mut Vec<u8>) {
        match self {
            Self::Ndjson => ndjson::entry(row, out),
            Self::Csv => csv::entry(&row.entry, out),
            Self::NdjsonWithFields => {
                ndjson::entry(row, out);
                ndjson::add_fields(&siltstone_line::fields(&row.entry.body), out);
            }
            Self::CsvWithFields => {
                csv::entry(&row.entry, out);
                csv::add_fields(&siltstone_line::fields(&row.entry.body), out);
            }
            Self::Raw => {
                out.extend_from_slice(&row.entry.body);
                out.push(b'\n');
            }
        }
    }

    /// Appends the fields of an entry that a `fields` stage selects.
    pub(super) fn fields(self, fields: &[NamedField], row: &FoundRow, out: &mut Vec<u8>) {
        self.cells(fields.iter().map(|field| (field.name.as_str(), cell_of(row, &field.field))), out);
    }

    /// Appends a table row, given as column names and cells.
    pub(super) fn cells<'n>(self, cells: impl Iterator<Item = (&'n str, Cell)>, out: &mut Vec<u8>) {
        match self {
            Self::Ndjson | Self::NdjsonWithFields => ndjson::object(cells, out),
            Self::Csv | Self::CsvWithFields | Self::Raw => csv::record(cells.map(|(_, cell)| cell), out),
        }
    }
}
