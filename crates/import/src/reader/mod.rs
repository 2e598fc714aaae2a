//! Converts lines to entries. Each line is detected in layers: the container runtime's envelope
//! (`container`), then a table row (`table`), JSON (`json`) or text (`text`). An undated line may continue
//! the previous entry (`trace`); until that is decided, the entry is held in a queue of pending items.
//!
//! The output depends on the lines, the options and the source metadata, but not on how the bytes arrive.

mod container;
mod json;
mod own_export;
mod pending;
mod record;
mod table;
mod table_time;
mod text;
mod trace;
mod w3c;

use crate::batch::LineRejectionReason;
use crate::entry::{EntryFactory, EntryResult, LineEnvelope, ParseNotes, ParsedEntry, RecordRejection};
use crate::input::{Format, SourceMetadata};
use crate::kind::LineKind;
use crate::limits::LINE_BYTES_MAX;
use crate::lines::{Line, LineSpan};
use crate::options::ImportOptions;
use container::{ContainerLine, json_after_timestamp};
use json::LineContinuation;
use pending::{ContinuationKind, OutputStream, PartialRecord, PendingQueue};
use siltstone_line::{LineHeader, read_line, read_usual_line};
use table::CsvTable;
use text::{kind_of, notes_of, without_colours};
use trace::OpenEntry;
use w3c::W3cColumns;

/// The result of reading one or more lines.
pub(crate) struct ReadItem {
    /// An entry or a rejection; `None` for blank lines.
    pub(crate) outcome: Option<EntryResult>,
    /// The position of the lines.
    pub(crate) place: LineSpan,
}

/// How lines are parsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mode {
    /// Detect the format of each line.
    Detect,
    /// Each line is a body.
    Text,
    /// Each line is a JSON object.
    Json,
}

/// Reads the lines of one source.
pub(crate) struct LineReader {
    mode: Mode,
    detect_timestamps: bool,
    maker: EntryFactory,
    held: PendingQueue,
    /// The most recent timestamp, inherited by entries that have none.
    last_ns: Option<i64>,
    /// The structure of the source, inferred from its first line.
    frame: SourceStructure,
    /// The first bytes of the source, which confirm a table's header.
    sample: Vec<u8>,
    /// Whether the last line was text after a timestamp. If so, the next one probably is too.
    is_dated: bool,
    w3c: W3cColumns,
}

/// The maximum number of lines that spreadsheets and consoles write above a header, such as a title, the
/// author and the export date.
const TITLE_LINES_MAX: usize = 5;

/// The structure of a source, inferred from its first line.
enum SourceStructure {
    /// Undecided. `titles` counts the undated text lines so far, which may be the title of a table.
    Unknown {
        titles: usize,
    },
    Lines,
    Table(CsvTable),
}

impl LineReader {
    /// Creates a reader. `format` applies only if it was set explicitly; otherwise each line is detected.
    pub(crate) fn new(format: Format, options: &ImportOptions, facts: &SourceMetadata) -> Self {
        // A vectors file needs exactly one record per line.
        let mode = match format {
            _ if options.mapping.is_of_shards() => Mode::Json,
            _ if options.format.is_none() && options.vectors.is_none() => Mode::Detect,
            Format::Text => Mode::Text,
            Format::Ndjson | Format::Parquet => Mode::Json,
        };
        let maker = EntryFactory::new(options, facts);
        Self {
            mode,
            detect_timestamps: options.detect_timestamps,
            maker,
            held: PendingQueue::new(),
            last_ns: None,
            frame: SourceStructure::Unknown { titles: 0 },
            sample: Vec::new(),
            is_dated: false,
            w3c: W3cColumns::default(),
        }
    }

    /// Returns the entry factory, for records that are not lines.
    pub(crate) const fn maker(&self) -> &EntryFactory {
        &self.maker
    }

    /// Returns the offset of the first pending line. All entries before it have been returned, and none after
    /// it.
    #[cfg(test)]
    pub(crate) fn held_from(&self) -> Option<u64> {
        self.held.from()
    }

    /// Consumes the next line. Completed items must be removed before the next call.
    pub(crate) fn take(&mut self, line: &Line<'_>, place: LineSpan) {
        while let Some((part, place, stream)) = self.held.take_lapsed_part(Some(place.number)) {
            self.read_part(part, stream, place);
        }
        match line {
            Line::TooLong { bytes } => self.add(Err(too_long(*bytes)), None, OutputStream::Only, &place),
            Line::Whole(line) if self.is_dated && self.read_dated(line, &place) => {}
            Line::Whole(line) => {
                let wrapped = if self.mode == Mode::Detect { ContainerLine::of(line) } else { None };
                match wrapped {
                    Some(wrapped) => self.read_wrapped(wrapped, place),
                    None => self.read(line, &mut LineEnvelope::default(), OutputStream::Only, place),
                }
            }
        }
        self.complete_before(&place);
    }

    /// Completes the items that nothing after this position can continue.
    #[inline]
    fn complete_before(&mut self, place: &LineSpan) {
        if self.held.is_full(place.end) { self.finish() } else { self.held.find_complete(Some(place.number)) }
    }

    /// Completes all pending items, because no line follows for now.
    pub(crate) fn finish(&mut self) {
        while let Some((part, place, stream)) = self.held.take_lapsed_part(None) {
            self.read_part(part, stream, place);
        }
        self.held.find_complete(None);
    }

    /// Returns the first completed item.
    pub(crate) fn first(&mut self) -> Option<&mut ReadItem> {
        self.held.first()
    }

    /// Drops the first completed item.
    pub(crate) fn drop_first(&mut self) {
        self.held.drop_first();
    }

    /// Drains the completed items.
    pub(crate) fn steps(&mut self) -> impl Iterator<Item = ReadItem> {
        std::iter::from_fn(|| {
            let first = self.first()?;
            let step = ReadItem { outcome: first.outcome.take(), place: first.place };
            self.drop_first();
            Some(step)
        })
    }

    fn read_wrapped(&mut self, wrapped: ContainerLine<'_>, place: LineSpan) {
        let ContainerLine { stream, mut outer, text, is_part } = wrapped;
        let (part, place) = match self.held.take_part(stream, &[ContinuationKind::Line]) {
            None if !is_part => return self.read(&text, &mut outer, stream, place),
            None => (PartialRecord::new(&text, ContinuationKind::Line, outer), place),
            Some((mut part, before, _)) => {
                part.add(&text);
                (part, before.and(&place))
            }
        };
        if is_part { self.hold(part, stream, place) } else { self.read_part(part, stream, place) }
    }

    /// Parses a pending record that is now complete or will not be continued.
    fn read_part(&mut self, part: PartialRecord, stream: OutputStream, place: LineSpan) {
        let PartialRecord { text, bytes, rest, mut outer } = part;
        if bytes > LINE_BYTES_MAX {
            return self.add(Err(too_long(bytes as u64)), None, stream, &place);
        }
        match rest {
            ContinuationKind::Line => self.read(&text, &mut outer, stream, place),
            ContinuationKind::Row => {
                // If the last cell was never closed, its quote was a literal character and each line is a
                // row.
                let is_open =
                    matches!(&self.frame, SourceStructure::Table(table) if table.is_open_after(&text, false));
                let mut place = place;
                for row in text.split(|byte| is_open && *byte == b'\n') {
                    self.read_row(row, place);
                    place = place.again();
                }
            }
            ContinuationKind::Object => {
                if !self.read_json(&text, &mut outer, stream, place) {
                    self.read_text(&text, &mut outer, stream, place);
                }
            }
        }
    }

    /// Parses a line whose runtime envelope has been removed.
    fn read(&mut self, line: &[u8], outer: &mut LineEnvelope, stream: OutputStream, place: LineSpan) {
        match self.mode {
            Mode::Detect => self.detect(line, outer, stream, place),
            Mode::Text if line.is_empty() => self.add_blank(stream, place),
            Mode::Text => self.read_text(line, outer, stream, place),
            Mode::Json if line.trim_ascii().is_empty() => self.add_blank(stream, place),
            Mode::Json => {
                let mut outcome = json::entry_from_json(line, &self.maker, None);
                if let Ok(made) = &mut outcome {
                    made.apply_envelope(outer, LineKind::Json);
                }
                self.add(outcome, None, stream, &place);
            }
        }
    }

    fn detect(&mut self, line: &[u8], outer: &mut LineEnvelope, stream: OutputStream, place: LineSpan) {
        if let Some((part, before, _)) =
            self.held.take_part(stream, &[ContinuationKind::Object, ContinuationKind::Row])
        {
            return self.read_further(part, before, line, outer, stream, place);
        }
        // The RFC 7464 record separator, as written by `journalctl -o json-seq`.
        let line = line.strip_prefix(b"\x1e").unwrap_or(line);
        let text = line.trim_ascii();
        if text.is_empty() {
            return self.add_blank(stream, place);
        }
        if self.w3c.take_directive(text, self.last_ns.is_none()) {
            return self.add_blank(stream, place);
        }
        if let Some((timestamp_ns, attributes)) = self.w3c.row(text) {
            let outcome = self.maker.entry_of_body(line, timestamp_ns, None, ParseNotes::default());
            outer.attributes.extend(attributes);
            return self.add_record(outcome, outer, LineKind::Access, stream, place);
        }
        if let SourceStructure::Unknown { titles } = self.frame {
            let may_begin =
                stream == OutputStream::Only && self.last_ns.is_none() && titles <= TITLE_LINES_MAX;
            self.frame = if may_begin {
                SourceStructure::after_titles(titles, line, &self.sample, &self.maker)
            } else {
                SourceStructure::Lines
            };
            // Excel specifies the delimiter on a separate line, and PowerShell the type of the rows.
            let is_hint = matches!(text, [b's', b'e', b'p', b'=', _]) || text.starts_with(b"#TYPE ");
            if is_hint || matches!(self.frame, SourceStructure::Table(_)) {
                return self.add_blank(stream, place);
            }
        }
        match &self.frame {
            SourceStructure::Table(table) if table.is_open_after(line, false) => {
                return self.hold(
                    PartialRecord::new(line, ContinuationKind::Row, std::mem::take(outer)),
                    stream,
                    place,
                );
            }
            SourceStructure::Table(_) => return self.read_row(line, place),
            _ => {}
        }
        let (object, behind_time) = match text[0] {
            b'{' => (line, None),
            b'0'..=b'9' => json_after_timestamp(line)
                .map_or((&b""[..], None), |(object, timestamp_ns)| (object, Some(timestamp_ns))),
            b'[' if text.starts_with(b"[{") && self.read_objects(text, outer, stream, place) => return,
            _ => (&b""[..], None),
        };
        if !object.is_empty() {
            outer.timestamp_ns = outer.timestamp_ns.or(behind_time);
            if self.read_json(object, outer, stream, place) {
                return;
            }
            if text[0] == b'{' && text.ends_with(b"}") && self.read_objects(text, outer, stream, place) {
                return;
            }
            // As text it would be rejected for lacking a namespace, which it may well contain. Report the
            // invalid JSON instead.
            if text.starts_with(b"{\"") && !self.maker.has_namespace() {
                return self.add_record(
                    json::entry_from_json(text, &self.maker, outer.timestamp_ns),
                    outer,
                    LineKind::Json,
                    stream,
                    place,
                );
            }
            // The first line of a multi-line object, unless it continues a text entry.
            let written_ns = outer.timestamp_ns;
            if text == b"{"
                && !self
                    .held
                    .open(stream, place.number)
                    .is_some_and(|item| item.takes(line, line, &LineHeader::TEXT, written_ns))
            {
                return self.hold(
                    PartialRecord::new(line, ContinuationKind::Object, std::mem::take(outer)),
                    stream,
                    place,
                );
            }
        }
        self.read_text(line, outer, stream, place);
    }

    /// Parses a continuation line of a row or an object.
    fn read_further(
        &mut self,
        mut part: PartialRecord,
        before: LineSpan,
        line: &[u8],
        outer: &mut LineEnvelope,
        stream: OutputStream,
        place: LineSpan,
    ) {
        let further = match &self.frame {
            SourceStructure::Table(table) if table.is_open_after(line, true) => LineContinuation::Within,
            SourceStructure::Table(_) => LineContinuation::Last,
            _ => LineContinuation::of_object(&part.text, line),
        };
        if further == LineContinuation::Foreign || part.bytes + line.len() >= LINE_BYTES_MAX {
            // The record was never closed.
            self.read_part(part, stream, before);
            return self.read(line, outer, stream, place);
        }
        part.add(b"\n");
        part.add(line);
        let place = before.and(&place);
        if further == LineContinuation::Last {
            self.read_part(part, stream, place)
        } else {
            self.hold(part, stream, place)
        }
    }

    /// Parses a JSON object. Returns whether the line is one.
    fn read_json(
        &mut self,
        line: &[u8],
        outer: &mut LineEnvelope,
        stream: OutputStream,
        place: LineSpan,
    ) -> bool {
        // Objects copied out of an array often keep their trailing commas.
        let line = line.trim_ascii_end().strip_suffix(b",").unwrap_or(line);
        let mut outcome = json::entry_from_json(line, &self.maker, outer.timestamp_ns);
        if matches!(&outcome, Err(rejection) if rejection.reason == LineRejectionReason::InvalidUtf8) {
            outcome = json::entry_from_json(
                String::from_utf8_lossy(line).as_bytes(),
                &self.maker,
                outer.timestamp_ns,
            );
        }
        if matches!(&outcome, Err(rejection) if rejection.reason == LineRejectionReason::InvalidJson) {
            return false;
        }
        self.add_record(outcome, outer, LineKind::Json, stream, place);
        true
    }

    /// Adds the entry for a record, applying its envelope.
    fn add_record(
        &mut self,
        mut outcome: EntryResult,
        outer: &mut LineEnvelope,
        kind: LineKind,
        stream: OutputStream,
        place: LineSpan,
    ) {
        if let Ok(made) = &mut outcome {
            self.read_raw(made, outer);
            made.apply_envelope(outer, kind);
        }
        self.add(outcome, None, stream, &place);
    }

    /// Extracts a missing timestamp or severity from a message that may be an application's entire log line.
    fn read_raw(&self, made: &mut ParsedEntry, outer: &LineEnvelope) {
        if !made.notes.is_raw || made.notes.has_severity && made.entry.timestamp_ns.is_some() {
            return;
        }
        let start = self.header_of(&made.entry.body, outer);
        if !made.notes.has_severity {
            made.entry.severity = start.severity.unwrap_or(made.entry.severity);
        }
        if !made.notes.timestamp_unreadable {
            made.entry.timestamp_ns = made
                .entry
                .timestamp_ns
                .or_else(|| start.timestamp_ns(self.maker.context(outer.timestamp_ns)));
        }
    }

    /// Parses a line of several JSON objects. Returns whether the line is one.
    fn read_objects(
        &mut self,
        line: &[u8],
        outer: &LineEnvelope,
        stream: OutputStream,
        place: LineSpan,
    ) -> bool {
        let Some(objects) = json::objects_of_line(line) else { return false };
        let mut place = place;
        for object in objects {
            let outcome = json::entry_from_json(object.as_bytes(), &self.maker, outer.timestamp_ns);
            self.add_record(outcome, &mut outer.clone(), LineKind::Json, stream, place);
            place = place.again();
        }
        true
    }

    fn read_row(&mut self, row: &[u8], place: LineSpan) {
        let SourceStructure::Table(table) = &self.frame else { return };
        if table.is_blank(row) {
            return self.add_blank(OutputStream::Only, place);
        }
        let outcome = table.entry(row, &self.maker);
        self.add_record(outcome, &mut LineEnvelope::default(), LineKind::Csv, OutputStream::Only, place);
    }

    /// Fast path for a line that starts with a timestamp and a level. Produces the same entry as
    /// [`read`](Self::read).
    fn read_dated(&mut self, line: &[u8], place: &LineSpan) -> bool {
        let context = self.maker.context(None);
        let Some(header) = read_usual_line(line, context).filter(|_| !self.held.has_parts()) else {
            return false;
        };
        let mut outcome =
            self.maker.entry_of_body(line, header.timestamp_ns(context), header.severity, notes_of(&header));
        if let Ok(made) = &mut outcome {
            made.kinds = [Some(LineKind::Dated), None];
        }
        self.add(outcome, Some(OpenEntry::new(line, &header, None)), OutputStream::Only, place);
        true
    }

    fn header_of(&self, line: &[u8], outer: &LineEnvelope) -> LineHeader {
        let header = read_line(line, self.maker.context(outer.timestamp_ns), self.maker.header_keys());
        LineHeader { timestamp: header.timestamp.filter(|_| self.detect_timestamps), ..header }
    }

    fn read_text(&mut self, line: &[u8], outer: &mut LineEnvelope, stream: OutputStream, place: LineSpan) {
        let plain = without_colours(line);
        let header = self.header_of(&plain, outer);
        let (joins, written_ns, kind) =
            (self.mode == Mode::Detect && self.detect_timestamps, outer.timestamp_ns, kind_of(&header));
        if joins
            && let Some(item) = self.held.open(stream, place.number)
            && item.takes(&plain, line, &header, written_ns)
        {
            return item.add_line(line, &place);
        }
        self.is_dated = joins
            && kind == LineKind::Dated
            && stream == OutputStream::Only
            && matches!(self.frame, SourceStructure::Lines);
        let mut outcome = self.maker.entry_of_body(
            line,
            header.timestamp_ns(self.maker.context(written_ns)),
            header.severity,
            notes_of(&header),
        );
        if let Ok(made) = &mut outcome {
            made.apply_envelope(outer, kind);
        }
        self.add(outcome, joins.then(|| OpenEntry::new(&plain, &header, written_ns)), stream, &place);
    }

    fn add(
        &mut self,
        mut outcome: EntryResult,
        open: Option<OpenEntry>,
        stream: OutputStream,
        place: &LineSpan,
    ) {
        if let Ok(made) = &mut outcome {
            made.take_time(self.last_ns);
            self.last_ns = made.entry.timestamp_ns.or(self.last_ns);
        }
        self.held.push_entry(outcome, open, stream, place);
    }

    fn add_blank(&mut self, stream: OutputStream, place: LineSpan) {
        match self.held.open(stream, place.number) {
            Some(item) => item.add_blank(&place),
            None => self.held.push_blank(stream, place),
        }
    }

    fn hold(&mut self, part: PartialRecord, stream: OutputStream, place: LineSpan) {
        self.held.push_part(part, stream, place);
    }
}

impl SourceStructure {
    fn after_titles(titles: usize, line: &[u8], sample: &[u8], maker: &EntryFactory) -> Self {
        match CsvTable::of_header(line, sample, maker) {
            Some(table) => Self::Table(table),
            None => Self::Unknown { titles: titles + 1 },
        }
    }
}

fn too_long(bytes: u64) -> RecordRejection {
    RecordRejection {
        reason: LineRejectionReason::LineTooLong,
        detail: format!("{bytes} bytes exceed the limit of {LINE_BYTES_MAX}"),
    }
}

#[cfg(test)]
#[path = "reader_test.rs"]
mod tests;
