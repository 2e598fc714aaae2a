//! CSV tables as exported by spreadsheets and consoles: a header, then one record per row. Source: RFC 4180. Semicolons and tabs are accepted
//! too, because spreadsheets use them in locales with a decimal comma.

use crate::entry::{EntryFactory, EntryResult, RecordText, SourceValue};
use crate::mapping::Field;
use std::borrow::Cow;

/// The header of a table.
pub(super) struct CsvTable {
    delimiter: char,
    /// Whether a space follows each delimiter, as in hand-written tables. It is not part of the cell.
    is_spaced: bool,
    names: Vec<String>,
    /// The index of the message column, or else the last column.
    message: usize,
}

impl CsvTable {
    /// Parses a header line. A header contains only names, one of which must be a timestamp column.
    pub(super) fn of_header(line: &[u8], maker: &EntryFactory) -> Option<Self> {
        let line = str::from_utf8(line).ok()?;
        [(',', false), (';', false), ('\t', false), (',', true), (';', true)].into_iter().find_map(|(delimiter, is_spaced)| {
            let mut names: Vec<String> = cells(line, delimiter, is_spaced).iter().map(|name| name.trim_end().to_owned()).collect();
            // Some tools write a trailing delimiter.
            names.pop_if(|name| name.is_empty());
            let is_name = |name: &String| {
                let begins_as_name = name.starts_with(|first: char| first.is_alphabetic() || matches!(first, '_' | '@'));
                begins_as_name && name.len() <= 64 && !name.contains(['=', '"', '{', '!', '?'])
            };
            let column = |field: Field| names.iter().rposition(|name| maker.field_of(name) == Some(field));
            let message = column(Field::Body);
            // A comma followed by a space may be part of a sentence.
            let has_enough = message.is_some() || names.len() > 2 && !is_spaced;
            let is_header = names.iter().all(is_name) && column(Field::Timestamp).is_some() && has_enough;
            let message = message.unwrap_or(names.len().saturating_sub(1));
            is_header.then_some(Self { delimiter, is_spaced, names, message })
        })
    }

    /// Returns whether a quoted cell is still open at the end of this line.
    pub(super) fn is_open_after(&self, line: &[u8], mut is_quoted: bool) -> bool {
        let mut begins_cell = true;
        let mut bytes = line.iter().peekable();
        while let Some(&byte) = bytes.next() {
            match byte {
                b'"' if is_quoted => is_quoted = bytes.next_if_eq(&&b'"').is_some(),
                b'"' if begins_cell => is_quoted = true,
                _ => {}
            }
            begins_cell = !is_quoted && (char::from(byte) == self.delimiter || begins_cell && byte == b' ' && self.is_spaced);
        }
        is_quoted
    }

    /// Returns whether all cells of a record are empty.
    pub(super) fn is_blank(&self, record: &[u8]) -> bool {
        record.iter().all(|byte| byte.is_ascii_whitespace() || char::from(*byte) == self.delimiter)
    }

    /// Builds an entry from a record.
    pub(super) fn entry(&self, record: &[u8], maker: &EntryFactory) -> EntryResult {
        let record = String::from_utf8_lossy(record);
        let mut gather = maker.gather(None);
        for (name, cell) in self.names.iter().zip(self.columns(&record)) {
            if cell.is_empty() {
                continue;
            }
            let value = SourceValue::Text(cell);
            match gather.slot(name) {
                Some(slot) => gather.fill(slot, name, value),
                None => gather.attribute(name, &value)?,
            }
        }
        gather.finish(RecordText::Row(&record))
    }

    /// Returns one cell per column. Surplus cells are assumed to come from an unquoted message that contains delimiters.
    fn columns<'r>(&self, record: &'r str) -> Vec<Cow<'r, str>> {
        let mut cells = cells(record, self.delimiter, self.is_spaced);
        while cells.len() > self.names.len() && cells.pop_if(|cell| cell.is_empty()).is_some() {}
        let extra = cells.len().saturating_sub(self.names.len());
        if extra > 0 {
            let delimiter = format!("{}{}", self.delimiter, if self.is_spaced { " " } else { "" });
            let message = cells[self.message..=self.message + extra].join(delimiter.as_str());
            cells.drain(self.message..self.message + extra);
            cells[self.message] = Cow::Owned(message);
        }
        cells
    }
}

/// Splits a record into cells. An unclosed quote is a literal character.
fn cells(record: &str, delimiter: char, is_spaced: bool) -> Vec<Cow<'_, str>> {
    let mut cells = Vec::new();
    let mut rest = record;
    loop {
        if is_spaced {
            rest = rest.trim_start_matches(' ');
        }
        let (cell, behind) = rest.strip_prefix('"').and_then(quoted_cell).unwrap_or((Cow::Borrowed(""), rest));
        // Text after the closing quote still belongs to the cell.
        let (bare, behind) = behind.split_at(behind.find(delimiter).unwrap_or(behind.len()));
        cells.push(if cell.is_empty() { Cow::Borrowed(bare) } else { cell + bare });
        match behind.strip_prefix(delimiter) {
            Some(next) => rest = next,
            None => return cells,
        }
    }
}

/// Returns the text up to the closing quote, and the remainder. A doubled quote is a literal quote.
fn quoted_cell(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let mut from = 0;
    loop {
        let end = from + text[from..].find('"')?;
        if !text[end + 1..].starts_with('"') {
            let cell = &text[..end];
            let cell = if from == 0 { Cow::Borrowed(cell) } else { Cow::Owned(cell.replace("\"\"", "\"")) };
            return Some((cell, &text[end + 1..]));
        }
        from = end + 2;
    }
}

#[cfg(test)]
#[path = "table_test.rs"]
mod tests;
