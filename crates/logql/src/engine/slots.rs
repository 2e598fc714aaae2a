//! `| json` and `| logfmt` on patterns. A pattern is parsed once, and for each line only the slots that
//! contain the wanted labels are read.
//!
//! A pattern has no digits, and a variable has no quotes, spaces or other punctuation. The evaluator's own
//! parsers can therefore parse the pattern with each slot replaced by its number, and the numbers in a
//! label's value identify its slots. A variable can change the parse in three positions: after a backslash,
//! in a name, and outside JSON quotes. Each case is handled below.

use super::records::{RecordId, Records};
use crate::ERROR_LABEL;
use crate::entry::Entry;
use crate::line::{Line, is_label_of};
use crate::parse::parse;
use crate::query::{Parser, Query, Stage};
use siltstone_core::pattern::{PatternPiece, join, pieces};

/// The labels to extract and the parsers to use, as plain data.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct WantedLabels {
    /// The parsers in query syntax: `| json | logfmt`.
    pub parsers: String,
    /// A record has one cell per name for each parser. `__error__` is treated like any other name.
    pub names: Vec<String>,
}

/// Builds records from lines given as a pattern and its variables.
#[derive(Clone, Debug)]
pub struct SlotParser {
    parsers: Vec<Parser>,
    names: Vec<String>,
    /// A name that contains a digit is itself a variable, so it cannot be located from the pattern.
    has_digits: bool,
}

/// The plan for reading the lines of one pattern.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SlotTemplate(SlotStrategy);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum SlotStrategy {
    /// Each line is reconstructed and parsed.
    Whole { pattern: Box<[u8]>, slot_count: u32 },
    /// Valid only for lines whose `numbers` slots are all digits: `{"a":12}` is JSON, but `{"a":1x}` has the
    /// same pattern and is not. The `unquoted` slots must not contain `=`, which makes a logfmt pair invalid.
    Slots { numbers: Vec<u32>, unquoted: Vec<u32>, cells: Vec<Option<Vec<ValuePart>>>, is_constant: bool },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum ValuePart {
    Text(String),
    Slot(u32),
}

impl SlotTemplate {
    /// The slots that are read.
    #[must_use]
    pub fn slots(&self) -> Vec<u32> {
        match &self.0 {
            SlotStrategy::Whole { slot_count, .. } => (0..*slot_count).collect(),
            SlotStrategy::Slots { numbers, cells, .. } => {
                numbers.iter().copied().chain(slots_of(cells)).collect()
            }
        }
    }
}

impl SlotParser {
    /// Returns `None` if the parsers are invalid.
    #[must_use]
    pub fn new(wanted: &WantedLabels) -> Option<Self> {
        let Ok(Query::Log(query)) = parse(&format!("{{a=\"b\"}}{}", wanted.parsers)) else { return None };
        let parser = |stage| {
            if let Stage::Parse(parser) = stage { Some(parser) } else { None }
        };
        let parsers = query.pipeline.stages.into_iter().map(parser).collect::<Option<_>>()?;
        let has_digits = wanted.names.iter().chain([&wanted.parsers]).any(|text| has_digit(text.as_bytes()));
        Some(Self { parsers, names: wanted.names.clone(), has_digits })
    }

    /// Returns the number of cells per record.
    #[must_use]
    pub const fn width(&self) -> usize {
        self.parsers.len() * self.names.len()
    }

    /// Whether the parsers need [whole lines](Self::captures), and cannot use patterns.
    #[must_use]
    pub fn reads_lines(&self) -> bool {
        self.parsers.iter().any(Parser::has_captures)
    }

    /// Calls `each` with the cell and the text of a line's captures. The first text of a cell is its value.
    pub fn captures(&self, line: &str, mut each: impl FnMut(usize, &str)) {
        for (number, parser) in self.parsers.iter().enumerate() {
            parser.captures(line, |name, value| {
                let is_name = |label: &String| label != ERROR_LABEL && is_label_of(label, name);
                if let Some(at) = self.names.iter().position(is_name) {
                    each(number * self.names.len() + at, value);
                }
            });
        }
    }

    /// Parses a pattern.
    #[must_use]
    pub fn template(&self, pattern: &[u8]) -> SlotTemplate {
        let (mut numbered, mut numbers, mut slot_count) = (Vec::new(), Vec::new(), 0);
        let (mut is_whole, mut is_quoted, mut is_escaped) =
            (self.has_digits || has_digit(pattern), false, false);
        for piece in pieces(pattern) {
            match piece {
                PatternPiece::Literal(bytes) => {
                    for byte in bytes {
                        is_quoted ^= *byte == b'"' && !is_escaped;
                        is_escaped = *byte == b'\\' && !is_escaped;
                    }
                    numbered.extend_from_slice(bytes);
                }
                PatternPiece::Slot => {
                    is_whole |= numbered.ends_with(b"\\");
                    numbers.extend((!is_quoted).then_some(slot_count));
                    numbered.extend_from_slice(slot_count.to_string().as_bytes());
                    slot_count += 1;
                }
            }
        }
        if is_whole {
            return SlotTemplate(SlotStrategy::Whole { pattern: pattern.into(), slot_count });
        }
        let mut cells = Vec::new();
        self.for_each_cell(&numbered, |value| cells.push(value.map(parts_of)));
        let has_logfmt = self.parsers.iter().any(|parser| matches!(parser, Parser::Logfmt(_)));
        let unquoted =
            slots_of(&cells).filter(|slot| has_logfmt && numbers.binary_search(slot).is_ok()).collect();
        if !numbered.trim_ascii_start().starts_with(b"{")
            || !self.parsers.iter().any(|parser| matches!(parser, Parser::Json(_)))
        {
            numbers.clear();
        }
        let is_constant = slots_of(&cells).next().is_none();
        SlotTemplate(SlotStrategy::Slots { numbers, unquoted, cells, is_constant })
    }

    /// Like [`template`](Self::template), for a pattern in which some slots stand for whole field values
    /// without quotes, escapes or control characters, and JSON numbers are quoted. Returns `None` if a parser
    /// could read such a line differently from the original one.
    #[must_use]
    pub fn template_with_values(&self, pattern: &[u8], is_logfmt: bool) -> Option<SlotTemplate> {
        let has_paths =
            self.parsers.iter().any(|parser| matches!(parser, Parser::Json(paths) if !paths.is_empty()));
        let has_logfmt = self.parsers.iter().any(|parser| matches!(parser, Parser::Logfmt(_)));
        // Strict parsing fails on a `=` in any value, including those that are not read.
        let is_strict =
            self.parsers.iter().any(|parser| matches!(parser, Parser::Logfmt(options) if options.is_strict));
        // Values were not located as JSON unless the line is an object.
        if is_strict
            || (has_logfmt && !is_logfmt)
            || (has_paths && matches!(pattern.trim_ascii_start(), [b'[' | b'"', ..]))
        {
            return None;
        }
        // A path can select the text of a whole object, in which the added quotes would show.
        let is_object = |cell: &Vec<ValuePart>| {
            matches!(cell.first(),
            Some(ValuePart::Text(text)) if text.starts_with('{'))
        };
        Some(self.template(pattern)).filter(|template| match &template.0 {
            SlotStrategy::Whole { .. } => !has_paths,
            SlotStrategy::Slots { cells, .. } => !has_paths || !cells.iter().flatten().any(is_object),
        })
    }

    /// Returns the record of a line, or `None` if it cannot be derived from the slots. The caller keeps
    /// `shared` per template and table; it caches the record if all lines of the pattern have the same one.
    pub fn record<'v, V>(
        &self,
        template: &SlotTemplate,
        variable: V,
        shared: &mut Option<RecordId>,
        records: &mut Records,
    ) -> Option<RecordId>
    where
        V: Fn(u32) -> &'v [u8],
    {
        let record = records.begin()?;
        match &template.0 {
            SlotStrategy::Whole { pattern, slot_count } => {
                let mut line = Vec::new();
                join(pattern, (0..*slot_count).map(variable), &mut line).ok()?;
                self.for_each_cell(&line, |value| records.push(value));
            }
            SlotStrategy::Slots { numbers, .. }
                if !numbers.iter().all(|slot| variable(*slot).iter().all(u8::is_ascii_digit)) =>
            {
                return None;
            }
            SlotStrategy::Slots { unquoted, .. }
                if unquoted.iter().any(|slot| variable(*slot).contains(&b'=')) =>
            {
                return None;
            }
            SlotStrategy::Slots { .. } if shared.is_some() => return *shared,
            SlotStrategy::Slots { cells, is_constant, .. } => {
                for cell in cells {
                    for part in cell.iter().flatten() {
                        match part {
                            ValuePart::Text(text) => records.write(text),
                            ValuePart::Slot(slot) => records.write(&String::from_utf8_lossy(variable(*slot))),
                        }
                    }
                    records.push(cell.as_ref().map(|_| ""));
                }
                *shared = is_constant.then_some(record);
            }
        }
        Some(record)
    }

    fn for_each_cell(&self, text: &[u8], mut each: impl FnMut(Option<&str>)) {
        let (text, entry) = (String::from_utf8_lossy(text), Entry::default());
        for parser in &self.parsers {
            let mut line = Line::new(&entry);
            line.wanted = Some(&self.names);
            parser.run(&text, &mut line);
            self.names.iter().for_each(|name| each(line.get(name)));
        }
    }
}

fn has_digit(bytes: &[u8]) -> bool {
    bytes.iter().any(u8::is_ascii_digit)
}

fn slots_of(cells: &[Option<Vec<ValuePart>>]) -> impl Iterator<Item = u32> {
    cells
        .iter()
        .flatten()
        .flatten()
        .filter_map(|part| if let ValuePart::Slot(slot) = part { Some(*slot) } else { None })
}

/// Splits a value parsed from a numbered pattern into text and slots.
fn parts_of(value: &str) -> Vec<ValuePart> {
    let runs = value
        .as_bytes()
        .chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit())
        .map(String::from_utf8_lossy);
    runs.map(|run| run.parse().map_or_else(|_| ValuePart::Text(run.into_owned()), ValuePart::Slot)).collect()
}
