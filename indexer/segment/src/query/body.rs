//! A field of the body: whole patterns where all of their lines have one value, else the slots that have it.
//!
//! Equality looks up the tokens of the wanted text and takes the rows that have them in the right slots. What is looked up is lower-cased, so where
//! there are letters, and in irregular rows, the values of those rows decide. All other predicates read the values: the field's column of each chunk.
//!
//! Not here: attributes (`field`), and words within a value.

use super::plan::{Node, NodeKind};
use super::{Evaluator, Found, PatternSet, Within, equal_int};
use crate::body_field::{BodyField, BodyFieldBuilder};
use crate::dictionary::KeyEntry;
use crate::error::SegmentError;
use crate::field_column::{ChunkField, FieldColumn, Places};
use crate::layout::BURNED;
use crate::postings::{TokenChunk, TokenRows};
use crate::predicate::is_matching;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_line::{FieldName, FieldTemplate, Form};
use siltstone_query::{Expr, Field, Literal, Predicate};
use std::sync::Arc;

/// From this version of the analyzer on, a variable of a regular row is its one token, but for the case of letters. (Before, `€500` was `500`.)
const WHOLE_TOKENS_SINCE: u32 = 2;

/// How a predicate over a field of the body is answered.
#[derive(Debug)]
pub(crate) struct BodyMatch<'e> {
    field: Arc<BodyField>,
    predicate: &'e Predicate,
    /// Patterns of which every line matches.
    whole: PatternSet,
    /// Texts whose tokens are looked up.
    texts: Vec<TextInSlots>,
    /// Patterns whose lines are decided by their values.
    by_value: PatternSet,
    /// How many rows may match besides those of `whole`.
    open_rows: u64,
}

impl BodyMatch<'_> {
    /// As people read it.
    pub(super) fn explain(&self, expr: &Expr) -> String {
        let in_slots = self.texts.iter().map(|text| text.patterns.len()).sum::<usize>();
        let (whole, by_value) = (self.whole.len(), self.by_value.len());
        format!("match {expr} in bodies: {whole} patterns as a whole, {in_slots} by tokens in slots, {by_value} by the values in slots")
    }

    /// Whether values are read, chunk by chunk.
    pub(super) fn reads_values(&self) -> bool {
        !self.by_value.is_empty()
    }
}

/// A text that rows may have in slots.
#[derive(Debug)]
struct TextInSlots {
    /// Its runs with digits, and what the dictionary has of each.
    tokens: Vec<(String, KeyEntry)>,
    /// Patterns, ascending, and the slot in which their lines have the first token; the others follow.
    patterns: Vec<(u32, u32)>,
}

/// What a template says about a predicate.
enum Decision {
    Never,
    Always,
    /// Lines match that have one of these texts there.
    Texts(Vec<String>),
    ByValue,
}

impl TextInSlots {
    fn first_slot(&self, pattern: u32) -> Option<u32> {
        self.patterns.binary_search_by_key(&pattern, |(pattern, _)| *pattern).ok().map(|place| self.patterns[place].1)
    }
}

impl<'e> Evaluator<'_> {
    /// What finds an attribute, and beside it what finds the field of the same name in bodies.
    pub(super) fn or_in_body(&self, found: Node<'e>, field: &Field, predicate: &'e Predicate) -> Result<Node<'e>, SegmentError> {
        let Field::Attribute(name) = field else { return Ok(found) };
        let (expr, total) = (found.expr, self.reader.row_count());
        let body = self.plan_body(name, predicate)?;
        let rows = (body.whole.count_rows(&self.reader.pattern_rows) + body.open_rows).min(total);
        if rows == 0 {
            return Ok(found);
        }
        let in_body = Node { expr, rows, is_exact: body.open_rows == 0, kind: NodeKind::Body(body) };
        if found.rows == 0 {
            return Ok(in_body);
        }
        let rows = (found.rows + rows).min(total);
        Ok(Node { expr, kind: NodeKind::Or(vec![found, in_body]), rows, is_exact: false })
    }

    /// Decides about the patterns of the segment.
    fn plan_body(&self, name: &str, predicate: &'e Predicate) -> Result<BodyMatch<'e>, SegmentError> {
        let field = self.body_field(name)?;
        let universe = self.reader.patterns.len();
        let is_wanted = field.values.iter().map(|value| is_matching(value, predicate)).collect::<Vec<_>>();
        let mut whole = field.constants.iter().filter(|(_, value)| is_wanted[*value as usize]).map(|(pattern, _)| *pattern).collect::<Vec<_>>();
        let decisions = field.templates.iter().map(|template| decide(template, predicate)).collect::<Vec<_>>();
        let (mut texts, mut by_value) = (Vec::<(String, Vec<(u32, u32)>)>::new(), Vec::new());
        for (pattern, template) in &field.varying {
            match &decisions[*template as usize] {
                Decision::Never => {}
                Decision::Always => whole.push(*pattern),
                Decision::ByValue => by_value.push(*pattern),
                Decision::Texts(wanted) => {
                    let first_slot = field.templates[*template as usize].only_place().map_or(0, |place| place.text.first_slot);
                    for text in wanted {
                        match texts.iter_mut().find(|(other, _)| other == text) {
                            Some((_, patterns)) => patterns.push((*pattern, first_slot)),
                            None => texts.push((text.clone(), vec![(*pattern, first_slot)])),
                        }
                    }
                }
            }
        }
        whole.sort_unstable();
        let by_value = PatternSet::from_sorted(by_value, universe);
        let mut open_rows = by_value.count_rows(&self.reader.pattern_rows);
        let mut in_slots = Vec::new();
        for (text, patterns) in texts {
            let mut rows = patterns.iter().map(|(pattern, _)| u64::from(self.reader.pattern_rows[*pattern as usize])).sum::<u64>();
            let mut tokens = Vec::new();
            for run in runs(&text).filter(|run| has_digit(run)) {
                let token = run.to_ascii_lowercase();
                let entry = self.reader.token(&token)?;
                rows = rows.min(self.reader.rows_len(&entry.rows)?);
                tokens.push((run.to_owned(), entry));
            }
            if rows > 0 {
                open_rows += rows;
                in_slots.push(TextInSlots { tokens, patterns });
            }
        }
        Ok(BodyMatch { field, predicate, whole: PatternSet::from_sorted(whole, universe), texts: in_slots, by_value, open_rows })
    }

    /// What the patterns have of a field.
    pub(crate) fn body_field(&self, name: &str) -> Result<Arc<BodyField>, SegmentError> {
        if let Some(known) = self.reader.body_fields.get(name) {
            return Ok(known);
        }
        let name = FieldName::new(name);
        let mut builder = BodyFieldBuilder::new(name.as_str());
        for pattern in self.patterns_with_name(&name)?.iter() {
            builder.push(pattern, name.in_pattern(self.reader.patterns.bytes(pattern)?));
        }
        let field = builder.finish();
        self.reader.body_fields.keep(&field);
        Ok(field)
    }

    /// Patterns whose lines may have a field of this name: its words stand in them, or its tokens in their slots.
    fn patterns_with_name(&self, name: &FieldName) -> Result<PatternSet, SegmentError> {
        let universe = self.reader.patterns.len();
        let Some(runs) = name.runs() else { return Ok(PatternSet::full(universe)) };
        let (words, tokens) = runs.partition::<Vec<_>, _>(|run| !has_digit(run));
        let mut found: Option<PatternSet> = None;
        let with_word = |word: &str| -> Result<PatternSet, SegmentError> {
            let entry = self.reader.token(&word.to_ascii_lowercase())?;
            Ok(PatternSet::from_sorted(self.reader.word_patterns(&entry.words)?.into_iter().map(|(pattern, _)| pattern).collect(), universe))
        };
        for word in &words {
            let patterns = with_word(word)?;
            found = Some(found.map_or_else(|| patterns.clone(), |found| found.and(&patterns)));
        }
        if let (None, Some(token)) = (&found, tokens.first()) {
            let entry = self.reader.token(&token.to_ascii_lowercase())?;
            let rows = self.row_set(&entry.rows, Within::All)?;
            found = Some(PatternSet::from_sorted(super::found::patterns_of(&rows, self.reader)?, universe));
        }
        let named = found.unwrap_or_else(|| PatternSet::full(universe));
        name.words_of_unnamed().iter().try_fold(named, |found, word| Ok(found.or(&with_word(word)?)))
    }

    /// The rows that match. What lies outside `limits` may be missing.
    pub(super) fn eval_body(&self, wanted: &BodyMatch<'_>, limits: Within<'_>) -> Result<Found, SegmentError> {
        let mut rows = Vec::new();
        for text in &wanted.texts {
            rows.push(self.rows_with_text(wanted, text, limits)?);
        }
        if !wanted.by_value.is_empty() {
            rows.push(self.rows_by_value(wanted, limits)?);
        }
        Ok(Found { patterns: wanted.whole.clone(), rows: RowSet::or_all(&rows.iter().collect::<Vec<_>>()) })
    }

    fn rows_by_value(&self, wanted: &BodyMatch<'_>, limits: Within<'_>) -> Result<RowSet, SegmentError> {
        let mut out = RowSetBuilder::new();
        for chunk in 0..self.reader.chunks().len() as u32 {
            let has_some = |chunk| self.reader.layout.cells.patterns(chunk).iter().any(|pattern| wanted.by_value.contains(*pattern));
            if self.is_wanted(chunk, limits) && has_some(chunk) {
                let block = self.matching_values(wanted, chunk)?;
                out.push_block(chunk, &block).map_err(|_| SegmentError::corrupt("chunks", "chunks do not ascend"))?;
            }
        }
        Ok(out.finish())
    }

    /// The rows of a chunk whose values match, where these stand in variables.
    fn matching_values(&self, wanted: &BodyMatch<'_>, chunk: u32) -> Result<Block, SegmentError> {
        let column = self.column_of(&wanted.field, chunk)?;
        let mut block = Block::EMPTY;
        column.for_each_match(wanted.predicate, |row| block.insert(self.reader.layout.chunks.offset_of_rank(chunk, usize::from(row))));
        Ok(block)
    }

    /// The values that a field has in variables of a chunk's rows. (Those that all lines of a pattern share stand in the field's `constants`.)
    pub(crate) fn column_of(&self, field: &BodyField, ordinal: u32) -> Result<Arc<FieldColumn>, SegmentError> {
        let layout = &self.reader.layout;
        let cells = layout.cells.patterns(ordinal);
        let mut templates = Vec::with_capacity(cells.len());
        for pattern in cells {
            let place = field.varying.binary_search_by_key(pattern, |(pattern, _)| *pattern);
            templates.push(place.ok().map(|place| &field.templates[field.varying[place].1 as usize]));
        }
        let mut places = Vec::new();
        for (row, cell) in layout.cell_of_offset(ordinal)?.iter().filter(|cell| **cell != BURNED).enumerate() {
            // The first row of each cell speaks for its pattern.
            if let Some(template) = templates.get_mut(usize::from(*cell)).and_then(Option::take) {
                places.push((row, template));
            }
        }
        self.fetch_column(ordinal, &ChunkField { name: &field.key, places: Places::Field(places) })
    }

    pub(super) fn fetch_column(&self, ordinal: u32, field: &ChunkField<'_>) -> Result<Arc<FieldColumn>, SegmentError> {
        let chunk = self.reader.chunks()[ordinal as usize];
        let column = self.fetcher.field(chunk.id, field);
        let column = column.map_err(|source| SegmentError::Fetch { what: "a field", chunk: chunk.id, source })?;
        if column.chunk_rows == chunk.rows as usize { Ok(column) } else { Err(SegmentError::Mismatch { chunk: chunk.id, what: "a field" }) }
    }

    /// The rows that have a text's tokens in the slots where their pattern has the field.
    fn rows_with_text(&self, wanted: &BodyMatch<'_>, text: &TextInSlots, limits: Within<'_>) -> Result<RowSet, SegmentError> {
        let reader = self.reader;
        let mut order = Vec::new();
        for (place, (_, entry)) in text.tokens.iter().enumerate() {
            order.push((reader.rows_len(&entry.rows)?, place));
        }
        order.sort_unstable();
        let mut tokens = Vec::new();
        for (_, place) in order {
            tokens.push((place as u32, TokenRows::open(reader, &text.tokens[place].1.rows)?));
        }
        // The rarest token names the rows, the others strike out.
        let Some(((first_place, first), others)) = tokens.split_first() else { return Ok(RowSet::new()) };
        let has_letters = text.tokens.iter().any(|(run, _)| run.bytes().any(|byte| byte.is_ascii_alphabetic()));
        let is_always_unsure = has_letters || reader.analyzer_version() < WHOLE_TOKENS_SINCE;
        let mut token_chunk = TokenChunk::default();
        let (mut found, mut rows) = (Vec::new(), Vec::new());
        for chunk in first.chunks() {
            if !self.is_wanted(chunk, limits) {
                continue;
            }
            first.read(chunk, &reader.layout, &mut token_chunk)?;
            found.clear();
            let patterns = reader.layout.cells.patterns(chunk);
            for cell in token_chunk.cells() {
                let Some(first_slot) = text.first_slot(patterns[cell]) else { continue };
                let is_there = |slots: &[u32]| slots.contains(&(first_slot + first_place));
                let same = token_chunk.same_slots(cell).map(is_there);
                for (number, offset) in token_chunk.rows_of(cell).iter().enumerate() {
                    if same.unwrap_or_else(|| is_there(token_chunk.slots_of(cell, number))) {
                        found.push((*offset, first_slot));
                    }
                }
            }
            for (place, token) in others {
                if found.is_empty() {
                    break;
                }
                token.read(chunk, &reader.layout, &mut token_chunk)?;
                let column = reader.layout.cell_of_offset(chunk)?;
                found.retain(|(offset, first_slot)| {
                    let cell = usize::from(column[usize::from(*offset)]);
                    let row = token_chunk.rows_of(cell).binary_search(offset);
                    row.is_ok_and(|row| token_chunk.slots_of(cell, row).contains(&(first_slot + place)))
                });
            }
            let row_of = |offset: u16| chunk << CHUNK_ROWS_BITS | u32::from(offset);
            let is_unsure = |offset: u16| is_always_unsure || reader.irregular.contains(row_of(offset));
            if found.iter().any(|(offset, _)| is_unsure(*offset)) {
                let right = self.matching_values(wanted, chunk)?;
                found.retain(|(offset, _)| !is_unsure(*offset) || right.contains(*offset));
            }
            found.sort_unstable();
            rows.extend(found.iter().map(|(offset, _)| u64::from(row_of(*offset))));
        }
        RowSet::from_sorted(rows).map_err(|_| SegmentError::corrupt("postings", "rows do not ascend"))
    }
}

/// The runs of letters and digits of an ASCII text.
fn runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|run| !run.is_empty())
}

fn has_digit(run: &str) -> bool {
    run.bytes().any(|byte| byte.is_ascii_digit())
}

/// Whether the tokens of a text are its runs of letters and digits: it has nothing that may belong to an escape or a colour.
fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_.:/@+,=".contains(&byte))
}

fn decide(template: &FieldTemplate, predicate: &Predicate) -> Decision {
    if *predicate == Predicate::Exists && template.is_always() {
        return Decision::Always;
    }
    let Some(place) = template.only_place() else { return Decision::ByValue };
    let (shape, form) = (&*place.text.shape, place.form);
    let has_escapes = form.has_escapes() && shape.contains(&b'\\');
    match predicate {
        // Numbers have nothing else between their digits.
        Predicate::Range(..) if !has_escapes && !shape.iter().all(|byte| b"0.-+eE".contains(byte)) => Decision::Never,
        Predicate::Equals(literal) if !has_escapes && is_plain(&literal.text) => match texts_of(literal, form, shape) {
            None => Decision::ByValue,
            Some(mut texts) => {
                texts.retain(|text| place.text.can_be(text) && form.value(text.as_bytes()).is_some_and(|value| is_matching(&value, predicate)));
                if texts.is_empty() { Decision::Never } else { Decision::Texts(texts) }
            }
        },
        _ => Decision::ByValue,
    }
}

/// All texts that a value may be written as to equal a literal; `None` where there are too many to say.
fn texts_of(literal: &Literal, form: Form, shape: &[u8]) -> Option<Vec<String>> {
    let mut texts = vec![literal.text.clone()];
    if let (Form::JsonBare, Some(number)) = (form, literal.number) {
        // `1.5` is `1.50` too; a number that is one run of digits is written in one way.
        if shape != b"0" {
            return None;
        }
        texts.extend(equal_int(number).map(|whole| whole.to_string()).filter(|text| *text != literal.text));
    }
    Some(texts)
}
