//! `| json` and `| logfmt` on patterns: a pattern is parsed once, and its lines are read in the few slots that the wanted labels lie in.
//!
//! A pattern has no digits, and a variable has no quote, space or other sign. So the evaluator's own parsers read the pattern with the number of each
//! slot in its place, and the numbers in a label's value say which slots it is made of. A variable can change what a parser finds in three places:
//! behind a backslash, in a name, and outside the quotes of JSON. Each is dealt with below.

use super::records::{RecordId, Records};
use crate::entry::Entry;
use crate::line::Line;
use crate::parse::parse;
use crate::query::{Parser, Query, Stage};
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::{Piece, join, pieces};

/// Which labels are wanted of which parsers, as plain data.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct WantedLabels {
    /// As a query has them: `| json | logfmt`.
    pub parsers: String,
    /// A record has a cell for each of these, parser by parser. `__error__` is one like the others.
    pub names: Vec<String>,
}

/// Makes records of lines that are given as pattern and variables.
#[derive(Clone, Debug)]
pub struct SlotParser {
    parsers: Vec<Parser>,
    names: Vec<String>,
    /// A name with a digit is a variable itself, so no pattern tells where it stands.
    has_digits: bool,
}

/// How the lines of one pattern are read.
#[derive(Clone, Debug)]
pub struct SlotTemplate(Way);

#[derive(Clone, Debug)]
enum Way {
    /// Each is put together and parsed.
    Whole { pattern: Box<[u8]>, slot_count: u32 },
    /// It holds for lines with nothing but digits in the slots `numbers`: `{"a":12}` is JSON, and `{"a":1x}` of the same pattern is not.
    Slots { numbers: Vec<u32>, cells: Vec<Option<Vec<Part>>>, is_constant: bool },
}

#[derive(Clone, Debug)]
enum Part {
    Text(String),
    Slot(u32),
}

impl SlotTemplate {
    /// The slots that are read.
    #[must_use]
    pub fn slots(&self) -> Vec<u32> {
        match &self.0 {
            Way::Whole { slot_count, .. } => (0..*slot_count).collect(),
            Way::Slots { numbers, cells, .. } => numbers.iter().copied().chain(slots_of(cells)).collect(),
        }
    }
}

impl SlotParser {
    /// `None` where the parsers are others than `json` and `logfmt`.
    #[must_use]
    pub fn new(wanted: &WantedLabels) -> Option<Self> {
        let Ok(Query::Log(query)) = parse(&format!("{{a=\"b\"}}{}", wanted.parsers)) else { return None };
        let parser = |stage| if let Stage::Parse(parser @ (Parser::Json(_) | Parser::Logfmt(_))) = stage { Some(parser) } else { None };
        let parsers = query.pipeline.stages.into_iter().map(parser).collect::<Option<_>>()?;
        let has_digits = wanted.names.iter().chain([&wanted.parsers]).any(|text| has_digit(text.as_bytes()));
        Some(Self { parsers, names: wanted.names.clone(), has_digits })
    }

    /// How many cells a record has.
    #[must_use]
    pub const fn width(&self) -> usize {
        self.parsers.len() * self.names.len()
    }

    /// Parses a pattern.
    #[must_use]
    pub fn template(&self, pattern: &[u8]) -> SlotTemplate {
        let (mut numbered, mut numbers, mut slot_count) = (Vec::new(), Vec::new(), 0);
        let (mut is_whole, mut is_quoted, mut is_escaped) = (self.has_digits || has_digit(pattern), false, false);
        for piece in pieces(pattern) {
            match piece {
                Piece::Literal(bytes) => {
                    for byte in bytes {
                        is_quoted ^= *byte == b'"' && !is_escaped;
                        is_escaped = *byte == b'\\' && !is_escaped;
                    }
                    numbered.extend_from_slice(bytes);
                }
                Piece::Slot => {
                    is_whole |= numbered.ends_with(b"\\");
                    numbers.extend((!is_quoted).then_some(slot_count));
                    numbered.extend_from_slice(slot_count.to_string().as_bytes());
                    slot_count += 1;
                }
            }
        }
        if is_whole {
            return SlotTemplate(Way::Whole { pattern: pattern.into(), slot_count });
        }
        if !numbered.trim_ascii_start().starts_with(b"{") || !self.parsers.iter().any(|parser| matches!(parser, Parser::Json(_))) {
            numbers.clear();
        }
        let mut cells = Vec::new();
        self.for_each_cell(&numbered, |value| cells.push(value.map(parts_of)));
        let is_constant = slots_of(&cells).next().is_none();
        SlotTemplate(Way::Slots { numbers, cells, is_constant })
    }

    /// The record of a line; `None` where its slots do not tell it. `shared` is kept by the caller for each template and table: the record that all
    /// lines of the pattern have, if they have one.
    pub fn record<'v, V>(&self, template: &SlotTemplate, variable: V, shared: &mut Option<RecordId>, records: &mut Records) -> Option<RecordId>
    where
        V: Fn(u32) -> &'v [u8],
    {
        let record = records.begin()?;
        match &template.0 {
            Way::Whole { pattern, slot_count } => {
                let mut line = Vec::new();
                join(pattern, (0..*slot_count).map(variable), &mut line).ok()?;
                self.for_each_cell(&line, |value| records.push(value));
            }
            Way::Slots { numbers, .. } if !numbers.iter().all(|slot| variable(*slot).iter().all(u8::is_ascii_digit)) => return None,
            Way::Slots { .. } if shared.is_some() => return *shared,
            Way::Slots { cells, is_constant, .. } => {
                for cell in cells {
                    for part in cell.iter().flatten() {
                        match part {
                            Part::Text(text) => records.write(text),
                            Part::Slot(slot) => records.write(&String::from_utf8_lossy(variable(*slot))),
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
            parser.run(&text, &mut line);
            self.names.iter().for_each(|name| each(line.get(name)));
        }
    }
}

fn has_digit(bytes: &[u8]) -> bool {
    bytes.iter().any(u8::is_ascii_digit)
}

fn slots_of(cells: &[Option<Vec<Part>>]) -> impl Iterator<Item = u32> {
    cells.iter().flatten().flatten().filter_map(|part| if let Part::Slot(slot) = part { Some(*slot) } else { None })
}

/// A value of a pattern whose slots are numbered.
fn parts_of(value: &str) -> Vec<Part> {
    let runs = value.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit()).map(String::from_utf8_lossy);
    runs.map(|run| run.parse().map_or_else(|_| Part::Text(run.into_owned()), Part::Slot)).collect()
}
