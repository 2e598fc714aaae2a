//! CSV tables as exported by spreadsheets and consoles: a header, then one record per row. Source: RFC 4180.
//! Semicolons and tabs are accepted too, because spreadsheets use them in locales with a decimal comma.

use super::own_export;
use super::table_time::{Row, TimeColumn};
use crate::entry::{EntryFactory, EntryResult, RecordText, SourceValue};
use crate::mapping::Field;
use std::borrow::Cow;

/// Column names of consoles and Windows tools, without case, spaces and punctuation, and the conventional key
/// that each stands for. They apply if no column has a conventional name.
const ALIASES: [(Field, &str, &[&str]); 5] = [
    (
        Field::Body,
        "message",
        &[
            "logmessage",
            "logentry",
            "eventmessage",
            "rendereddescription",
            "resultdescription",
            "description",
            "content",
        ],
    ),
    (Field::Severity, "level", &["loglevel", "eventlevelname", "entrytype", "severitylevel"]),
    (Field::Namespace, "k8s.namespace.name", &["podnamespace", "namespacename", "namespace"]),
    (Field::Pod, "k8s.pod.name", &["podname", "pod"]),
    (Field::Container, "k8s.container.name", &["containername", "container"]),
];

/// The header of a table.
pub(super) struct CsvTable {
    delimiter: char,
    /// Whether a space follows each delimiter, as in hand-written tables. It is not part of the cell.
    is_spaced: bool,
    names: Vec<String>,
    /// The index of the message column, or else the last column.
    message: usize,
    time: Option<TimeColumn>,
    /// Columns that fill a field under another name: the index, the field and its conventional key.
    aliases: Vec<(usize, Field, &'static str)>,
}

impl CsvTable {
    /// Parses a header line, which contains only names. Unless one of them is a known timestamp column, the
    /// rows after it in `sample`, the first bytes of the source, must confirm the table.
    pub(super) fn of_header(line: &[u8], sample: &[u8], maker: &EntryFactory) -> Option<Self> {
        let body = memchr::memmem::find(sample, line).map_or(&b""[..], |at| &sample[at + line.len()..]);
        let line = str::from_utf8(line).ok()?;
        [(',', false), (';', false), ('\t', false), (',', true), (';', true)].into_iter().find_map(
            |(delimiter, is_spaced)| {
                let mut names: Vec<String> =
                    cells(line, delimiter, is_spaced).iter().map(|name| name.trim_end().to_owned()).collect();
                // Some tools write a trailing delimiter.
                names.pop_if(|name| name.is_empty());
                // A data frame's index column has no name.
                if let [first, _, _, ..] = names.as_mut_slice()
                    && first.is_empty()
                {
                    first.push_str("index");
                }
                let is_name = |name: &String| {
                    let begins_as_name =
                        name.starts_with(|first: char| first.is_alphabetic() || matches!(first, '_' | '@'));
                    begins_as_name && name.len() <= 64 && !name.contains(['=', '"', '{', '!', '?'])
                };
                let table = Self { delimiter, is_spaced, names, message: 0, time: None, aliases: Vec::new() };
                (table.names.len() > 1 && table.names.iter().all(is_name))
                    .then(|| table.with_columns(&String::from_utf8_lossy(body), maker))
                    .flatten()
            },
        )
    }

    /// Determines which columns fill fields. Returns `None` if this is not a table after all.
    fn with_columns(mut self, body: &str, maker: &EntryFactory) -> Option<Self> {
        let rows = self.rows(body);
        let column = |names: &[String], field: Field| {
            names.iter().rposition(|name| maker.field_of(name) == Some(field))
        };
        // The Event Viewer's header omits the last column.
        let is_longer = |row: &&Row<'_>| {
            row.len() == self.names.len() + 1 && row.last().is_some_and(|cell| !cell.is_empty())
        };
        if column(&self.names, Field::Body).is_none()
            && self.names.len() > 2
            && 10 * rows.iter().filter(is_longer).count() > 9 * rows.len()
        {
            self.names.push("Message".to_owned());
        }
        let plain = |name: &String| {
            name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
        };
        for (field, key, aliases) in
            ALIASES.into_iter().filter(|(field, ..)| column(&self.names, *field).is_none())
        {
            let index =
                aliases.iter().find_map(|alias| self.names.iter().position(|name| plain(name) == *alias));
            self.aliases.extend(
                index.filter(|_| maker.field_of(key) == Some(field)).map(|index| (index, field, key)),
            );
        }
        self.time = TimeColumn::of(&self.names, &rows, maker);
        if let Some(time) =
            self.time.as_ref().filter(|time| maker.field_of(&self.names[time.index]).is_none())
        {
            self.aliases.push((time.index, Field::Timestamp, "@timestamp"));
        }
        let alias = self.aliases.iter().find(|(_, field, _)| *field == Field::Body).map(|(index, ..)| *index);
        let message = column(&self.names, Field::Body).or(alias);
        self.message = message.unwrap_or(self.names.len() - 1);
        // A comma followed by a space may be part of a sentence.
        let has_enough = message.is_some() || self.names.len() > 2 && !self.is_spaced;
        let fits = |row: &&Row<'_>| {
            row.len() == self.names.len()
                || row.len() == self.names.len() + 1 && row.last().is_some_and(|it| it.is_empty())
        };
        let has_fields = if self.is_spaced {
            self.time.is_some() && self.names.len() > 2
        } else {
            message.is_some() || self.time.is_some()
        };
        let is_confirmed = has_fields && 2 * rows.iter().filter(fits).count() > rows.len();
        (has_enough && (is_confirmed || column(&self.names, Field::Timestamp).is_some())).then_some(self)
    }

    /// Splits the text after the header into rows.
    fn rows<'b>(&self, body: &'b str) -> Vec<Row<'b>> {
        let (mut rows, mut start, mut end, mut is_open) = (Vec::new(), 0, 0, false);
        for line in body.split_inclusive('\n') {
            end += line.len();
            is_open = self.is_open_after(line.as_bytes(), is_open);
            if !is_open {
                let row = body[start..end].trim_end_matches(['\r', '\n']);
                rows.extend(
                    (!self.is_blank(row.as_bytes())).then(|| cells(row, self.delimiter, self.is_spaced)),
                );
                start = end;
            }
        }
        rows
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
            begins_cell = !is_quoted
                && (char::from(byte) == self.delimiter || begins_cell && byte == b' ' && self.is_spaced);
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
        let mut row = self.columns(&record);
        if maker.reads_own_exports()
            && self.names == own_export::CSV_COLUMNS
            && let Some(entry) = own_export::entry_of_csv(&row)
        {
            return maker.entry_of_export(entry);
        }
        let mut gather = maker.gather(None);
        if let Some((index, time)) =
            self.time.as_ref().and_then(|time| Some((time.index, time.rewritten(&row)?)))
        {
            row[index] = Cow::Owned(time);
        }
        for (index, (name, cell)) in
            self.names.iter().zip(row).enumerate().filter(|(_, (_, cell))| !cell.is_empty())
        {
            let value = SourceValue::Text(cell);
            if let Some((_, field, key)) = self.aliases.iter().find(|(column, ..)| *column == index)
                && let Some(slot) = gather.slot(key)
            {
                gather.fill(slot, key, value.clone());
                // A tag stays searchable under its column's name.
                if matches!(field, Field::Body | Field::Timestamp) {
                    continue;
                }
            }
            match gather.slot(name) {
                Some(slot) => gather.fill(slot, name, value),
                None => gather.attribute(name, &value)?,
            }
        }
        gather.finish(RecordText::Row(&record))
    }

    /// Returns one cell per column. Surplus cells are assumed to come from an unquoted message that contains
    /// delimiters.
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
        let (cell, behind) =
            rest.strip_prefix('"').and_then(quoted_cell).unwrap_or((Cow::Borrowed(""), rest));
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
