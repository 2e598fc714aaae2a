//! `| json`, `| logfmt` and `| pattern` on patterns. A pattern is parsed once, and for each line only the
//! slots that contain the wanted labels are read.
//!
//! A pattern has no digits, and a variable has no quotes, spaces or other punctuation. The evaluator's own
//! parsers can therefore parse the pattern with each slot replaced by its number, and the numbers in a
//! label's value identify its slots. A variable can change the parse in three positions: after a backslash,
//! in a name, and outside JSON quotes. Each case is handled below.

use crate::ERROR_LABEL;
use crate::entry::Entry;
use crate::line::{JsonPath, Line, SlottedText, is_label_of, quoted, walk_object};
use crate::parse::parse;
use crate::query::{Parser, Query, Stage};
use siltstone_core::pattern::{Alphabet, ESCAPE_BYTE, PatternPiece, SLOT_BYTE, pieces};
use std::borrow::Cow;

/// The cache limits only the number of templates, so longer captures are read from lines.
const CAPTURE_BYTES_MAX: usize = 128;

/// The labels to extract and the parsers to use, as plain data.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct WantedLabels {
    /// The parsers in query syntax: `| json | logfmt`.
    pub parsers: String,
    /// A line has one cell per name for each parser. `__error__` is treated like any other name.
    pub names: Vec<String>,
}

/// Reads labels from lines given as a pattern and its variables.
#[derive(Clone, Debug)]
pub struct SlotParser {
    parsers: Vec<Parser>,
    names: Vec<String>,
    /// A name that contains a digit is itself a variable, so it cannot be located from the pattern.
    has_digits: bool,
}

/// The plan for reading the lines of one pattern.
#[derive(Clone, Debug)]
pub struct SlotTemplate {
    numbers: Vec<u32>,
    cells: Vec<Option<CellTemplate>>,
}

/// A value, with a text before each slot and after the last.
#[derive(Clone, Debug, Default)]
struct CellTemplate {
    texts: Vec<String>,
    slots: Vec<u32>,
    /// Whether a `=` in a slot makes the logfmt pair invalid.
    is_unquoted_pair: bool,
    /// Whether escapes stay as they are.
    is_capture: bool,
    /// If the value is an array: the path to the wanted element.
    element: Option<JsonPath>,
}

impl CellTemplate {
    /// Splits a value that was parsed from a numbered pattern.
    fn of(value: &str) -> Self {
        let mut cell = Self { texts: vec![String::new()], ..Self::default() };
        let runs = value.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit());
        for run in runs.map(String::from_utf8_lossy) {
            if let Ok(slot) = run.parse() {
                cell.slots.push(slot);
                cell.texts.push(String::new());
            } else {
                cell.texts[cell.slots.len()] = run.into_owned();
            }
        }
        cell
    }

    fn of_capture(capture: SlottedText<'_>) -> Option<Self> {
        (capture.bytes.len() <= CAPTURE_BYTES_MAX).then_some(())?;
        let texts = Vec::from_iter(
            str::from_utf8(capture.bytes).ok()?.split(char::from(SLOT_BYTE)).map(String::from),
        );
        let slots = (capture.first_slot as u32..).take(texts.len() - 1).collect();
        Some(Self { texts, slots, is_capture: true, ..Self::default() })
    }

    fn is_one_slot(&self) -> bool {
        self.slots.len() == 1 && self.texts.iter().all(String::is_empty)
    }
}

impl SlotTemplate {
    /// Returns the slots that must have only digits: `{"a":12}` is JSON, but `{"a":1x}` has the same pattern
    /// and is not.
    #[must_use]
    pub fn numbers(&self) -> &[u32] {
        &self.numbers
    }

    /// Returns the slots of a cell, and whether it is derived from one slot alone.
    #[must_use]
    pub fn slots(&self, cell: usize) -> (&[u32], bool) {
        self.cells[cell]
            .as_ref()
            .map_or((&[], false), |cell| (&cell.slots, cell.is_one_slot() || cell.element.is_some()))
    }

    /// Returns the value of a cell, or `None` if the line must be parsed. `append` writes the text of a slot.
    pub fn value<'b>(
        &self,
        cell: usize,
        append: &dyn Fn(u32, &mut Vec<u8>),
        buffer: &'b mut Vec<u8>,
    ) -> Option<Option<Cow<'b, str>>> {
        let Some(cell) = &self.cells[cell] else { return Some(None) };
        buffer.clear();
        for (index, text) in cell.texts.iter().enumerate() {
            if !text.is_empty() {
                buffer.extend_from_slice(text.as_bytes());
            }
            cell.slots.get(index).inspect(|slot| append(**slot, buffer));
        }
        let text =
            str::from_utf8(buffer).ok().filter(|text| !(cell.is_unquoted_pair && text.contains('=')))?;
        Some(match &cell.element {
            Some(path) => path.find(text),
            None if !cell.is_capture && text.contains('\\') && cell.is_one_slot() => {
                Some(quoted(&format!("\"{text}\""))?.0.into_owned().into())
            }
            None => Some(text.into()),
        })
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
        let parsers: Vec<Parser> = query.pipeline.stages.into_iter().map(parser).collect::<Option<_>>()?;
        let names_digit = |parser: &Parser| match parser {
            Parser::Json(paths) => {
                paths.iter().any(|(_, path)| path.names().any(|name| has_digit(name.as_bytes())))
            }
            Parser::Logfmt(options) => options.fields.iter().any(|(_, name)| has_digit(name.as_bytes())),
            _ => false,
        };
        let has_digits =
            wanted.names.iter().any(|name| has_digit(name.as_bytes())) || parsers.iter().any(names_digit);
        Some(Self { parsers, names: wanted.names.clone(), has_digits })
    }

    /// Returns the number of cells per line.
    #[must_use]
    pub const fn width(&self) -> usize {
        self.parsers.len() * self.names.len()
    }

    /// If the parsers have captures, returns the bytes of their literal texts.
    #[must_use]
    pub fn delimiters(&self) -> Option<Alphabet> {
        let patterns = self
            .parsers
            .iter()
            .filter_map(|parser| if let Parser::Pattern(pattern) = parser { Some(pattern) } else { None });
        let bytes = patterns.flat_map(|pattern| pattern.texts().flat_map(str::bytes));
        self.parsers.iter().any(Parser::has_captures).then(|| bytes.collect())
    }

    /// Returns the cell of a parser's capture, if it is wanted.
    fn cell_of(&self, parser: usize, name: &str) -> Option<usize> {
        let at = self.names.iter().position(|label| label != ERROR_LABEL && is_label_of(label, name))?;
        Some(parser * self.names.len() + at)
    }

    /// Like [`template`](Self::template), for parsers with captures. `alphabets` has the delimiters that each
    /// slot may have, and is empty if all are variables.
    #[must_use]
    pub fn template_of_captures(&self, pattern: &[u8], alphabets: &[Alphabet]) -> Option<SlotTemplate> {
        let line = (!pattern.contains(&ESCAPE_BYTE)).then_some(SlottedText {
            bytes: pattern,
            first_slot: 0,
            alphabets,
        })?;
        let mut cells = vec![None; self.width()];
        for (number, parser) in self.parsers.iter().enumerate() {
            let Parser::Pattern(parser) = parser else { return None };
            for (name, capture) in parser.captures_with_slots(line)? {
                if let Some(cell) = self.cell_of(number, name) {
                    cells[cell].get_or_insert(CellTemplate::of_capture(capture)?);
                }
            }
        }
        Some(SlotTemplate { numbers: Vec::new(), cells })
    }

    /// Calls `each` with the cell and the text of a line's labels. The first text of a cell is its value.
    pub fn parse(&self, line: &str, each: &mut dyn FnMut(usize, &str)) {
        for (number, parser) in self.parsers.iter().enumerate() {
            if !parser.has_captures() {
                let entry = Entry::default();
                let mut parsed = Line::new(&entry);
                parsed.wanted = Some(&self.names);
                parser.run(line, &mut parsed);
                for (cell, name) in (number * self.names.len()..).zip(&self.names) {
                    parsed.get(name).inspect(|value| each(cell, value));
                }
            }
            parser.captures(line, |name, value| {
                self.cell_of(number, name).into_iter().for_each(|cell| each(cell, value));
            });
        }
    }

    /// Parses a pattern, or returns `None` if its lines must be parsed. The slots in `arrays`, which is
    /// sorted, stand for the elements of a valid JSON array.
    #[must_use]
    pub fn template(&self, pattern: &[u8], arrays: &[u32]) -> Option<SlotTemplate> {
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
                    numbers.extend(
                        (!is_quoted && arrays.binary_search(&slot_count).is_err()).then_some(slot_count),
                    );
                    numbered.extend_from_slice(slot_count.to_string().as_bytes());
                    slot_count += 1;
                }
            }
        }
        let numbered = String::from_utf8(numbered).ok().filter(|_| !is_whole)?;
        let has_logfmt = self.parsers.iter().any(|parser| matches!(parser, Parser::Logfmt(_)));
        let mut cells = vec![None; self.width()];
        self.parse(&numbered, &mut |index, value| {
            let cell = cells[index].insert(CellTemplate::of(value));
            cell.is_unquoted_pair =
                has_logfmt && cell.slots.iter().any(|slot| numbers.binary_search(slot).is_ok());
        });
        for (parser, cells) in self.parsers.iter().zip(cells.chunks_mut(self.names.len().max(1))) {
            if let Parser::Json(paths) = parser
                && !paths.is_empty()
                && !arrays.is_empty()
            {
                self.find_elements(&numbered, paths, arrays, cells)?;
            }
        }
        let reads_numbers = |parser: &Parser| match (parser, numbered.trim_ascii_start().as_bytes()) {
            (Parser::Json(_), [b'{', ..]) => true,
            (Parser::Json(paths), [b'[', ..]) => !paths.is_empty(),
            _ => false,
        };
        if !self.parsers.iter().any(reads_numbers) {
            numbers.clear();
        }
        Some(SlotTemplate { numbers, cells })
    }

    /// Replaces the cells whose paths lead into `arrays`. Returns `None` if a missing element would change
    /// the error, or leave its label to another path.
    fn find_elements(
        &self,
        numbered: &str,
        paths: &[(String, JsonPath)],
        arrays: &[u32],
        cells: &mut [Option<CellTemplate>],
    ) -> Option<()> {
        walk_object(numbered, |_, _| {}).ok()?;
        for (label, cell) in self.names.iter().zip(cells).filter(|(label, _)| *label != ERROR_LABEL) {
            let mut own = paths.iter().filter(|(name, _)| is_label_of(label, name));
            let (path, None) = (own.next(), own.next()) else { return None };
            if let Some((array, rest)) = path.and_then(|(_, path)| path.split_at_array(numbered)) {
                let array = CellTemplate { element: Some(rest), ..CellTemplate::of(&array) };
                if array.slots.iter().any(|slot| arrays.binary_search(slot).is_ok()) {
                    *cell = Some(array);
                }
            }
        }
        Some(())
    }

    /// Like [`template`](Self::template), for a pattern in which some slots stand for whole field values,
    /// and JSON numbers are quoted. Also returns `None` if a parser could read such a line differently.
    #[must_use]
    pub fn template_with_values(
        &self,
        pattern: &[u8],
        is_logfmt: bool,
        arrays: &[u32],
    ) -> Option<SlotTemplate> {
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
        let is_object = |cell: &CellTemplate| cell.texts[0].starts_with('{');
        self.template(pattern, arrays)
            .filter(|template| !has_paths || !template.cells.iter().flatten().any(is_object))
    }
}

fn has_digit(bytes: &[u8]) -> bool {
    bytes.iter().any(u8::is_ascii_digit)
}
