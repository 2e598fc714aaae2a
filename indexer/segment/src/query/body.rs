//! Predicates on body fields. A pattern matches as a whole if all its lines have the same value; otherwise the field's slots are examined.
//!
//! Equality looks up the tokens of the literal and selects the rows that have them in the right slots. Tokens are lowercased, so literals with
//! letters, and irregular rows, are verified against the actual values. All other predicates read the field's column for each chunk.
//!
//! Not handled here: attributes (`field`), and words within a value.

use super::plan::{Node, NodeKind};
use super::{Evaluator, MatchSet, PatternSet, RowRestriction, equal_int};
use crate::body_field::{BodyField, BodyFieldBuilder};
use crate::dictionary::KeyEntry;
use crate::error::SegmentError;
use crate::postings::{TokenChunk, TokenRows};
use crate::predicate::is_matching;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_line::{FieldName, FieldTemplate, ValueSyntax};
use siltstone_query::{Expr, Field, Literal, Predicate};
use std::sync::Arc;

/// Since this analyzer version, a variable of a regular row equals its single token except for case. (Before, `€500` became `500`.)
const WHOLE_TOKENS_SINCE: u32 = 2;

/// The plan for a predicate on a body field.
#[derive(Debug)]
pub(crate) struct BodyMatch<'e> {
    field: Arc<BodyField>,
    predicate: &'e Predicate,
    /// Patterns whose lines all match.
    whole: PatternSet,
    /// Texts whose tokens are looked up.
    texts: Vec<TextInSlots>,
    /// Patterns whose lines must be checked by value.
    by_value: PatternSet,
    /// An upper bound on the matching rows outside `whole`.
    open_rows: u64,
}

impl BodyMatch<'_> {
    /// Describes the plan for users.
    pub(super) fn explain(&self, expr: &Expr) -> String {
        let in_slots = self.texts.iter().map(|text| text.patterns.len()).sum::<usize>();
        let (whole, by_value) = (self.whole.len(), self.by_value.len());
        format!("match {expr} in bodies: {whole} whole patterns, {in_slots} by slot tokens, {by_value} by slot values")
    }

    /// Returns whether evaluation reads values from chunks.
    pub(super) fn reads_values(&self) -> bool {
        !self.by_value.is_empty()
    }
}

/// A text that rows may have in slots.
#[derive(Debug)]
struct TextInSlots {
    /// Its runs that contain digits, each with its dictionary entry.
    tokens: Vec<(String, KeyEntry)>,
    /// Patterns in ascending order, each with the slot of the first token. The other tokens follow consecutively.
    patterns: Vec<(u32, u32)>,
}

/// How a predicate can be evaluated for a template.
enum Decision {
    Never,
    Always,
    /// A line matches if the field has one of these texts.
    Texts(Vec<String>),
    ByValue,
}

impl TextInSlots {
    fn first_slot(&self, pattern: u32) -> Option<u32> {
        self.patterns.binary_search_by_key(&pattern, |(pattern, _)| *pattern).ok().map(|place| self.patterns[place].1)
    }
}

impl<'e> Evaluator<'_> {
    /// Combines the plan for an attribute with a plan for the body field of the same name.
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

    /// Classifies the segment's patterns for a predicate.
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

    /// Returns the occurrences of a field in the patterns.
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

    /// Returns the patterns whose lines may have a field with this name: they contain its words, or their slots contain its tokens.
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
            let rows = self.row_set(&entry.rows, RowRestriction::All)?;
            found = Some(PatternSet::from_sorted(super::match_set::patterns_of(&rows, self.reader)?, universe));
        }
        let named = found.unwrap_or_else(|| PatternSet::full(universe));
        name.words_of_unnamed().iter().try_fold(named, |found, word| Ok(found.or(&with_word(word)?)))
    }

    /// Returns the matching rows. Rows outside `limits` may be omitted.
    pub(super) fn eval_body(&self, wanted: &BodyMatch<'_>, limits: RowRestriction<'_>) -> Result<MatchSet, SegmentError> {
        let mut rows = Vec::new();
        for text in &wanted.texts {
            rows.push(self.rows_with_text(wanted, text, limits)?);
        }
        if !wanted.by_value.is_empty() {
            rows.push(self.rows_by_value(wanted, limits)?);
        }
        Ok(MatchSet { patterns: wanted.whole.clone(), rows: RowSet::or_all(&rows.iter().collect::<Vec<_>>()) })
    }

    fn rows_by_value(&self, wanted: &BodyMatch<'_>, limits: RowRestriction<'_>) -> Result<RowSet, SegmentError> {
        let mut out = RowSetBuilder::new();
        for chunk in 0..self.reader.chunks().len() as u32 {
            let has_some = |chunk| self.reader.layout.cells.patterns(chunk).iter().any(|pattern| wanted.by_value.contains(*pattern));
            if self.is_wanted(chunk, limits) && has_some(chunk) {
                let block = self.matching_values(wanted, chunk)?;
                out.push_block(chunk, &block).map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
            }
        }
        Ok(out.finish())
    }

    /// Returns the offsets of a chunk's rows whose values match.
    fn matching_values(&self, wanted: &BodyMatch<'_>, chunk: u32) -> Result<Block, SegmentError> {
        let (rows, chunks) = (self.body_column(&wanted.field, chunk)?.matching(wanted.predicate), &self.reader.layout.chunks);
        Ok(if self.has_gaps(chunk) { rows.iter().map(|row| chunks.offset_of_rank(chunk, usize::from(row))).collect() } else { rows })
    }

    /// Returns the rows that have a text's tokens in the slots where their pattern has the field.
    fn rows_with_text(&self, wanted: &BodyMatch<'_>, text: &TextInSlots, limits: RowRestriction<'_>) -> Result<RowSet, SegmentError> {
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
        // The rarest token produces the candidates; the others filter them.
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
        RowSet::from_sorted(rows).map_err(|_| SegmentError::corrupt("postings", "rows are not in ascending order"))
    }
}

/// Splits an ASCII text into runs of letters and digits.
fn runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|run| !run.is_empty())
}

fn has_digit(run: &str) -> bool {
    run.bytes().any(|byte| byte.is_ascii_digit())
}

/// Returns whether a text's tokens are exactly its alphanumeric runs, because nothing in it can be part of an escape or color code.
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
        // A number contains no other characters between its digits.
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

/// Returns every spelling of a value that equals the literal, or `None` if there are too many to enumerate.
fn texts_of(literal: &Literal, form: ValueSyntax, shape: &[u8]) -> Option<Vec<String>> {
    let mut texts = vec![literal.text.clone()];
    if let (ValueSyntax::JsonBare, Some(number)) = (form, literal.number) {
        // `1.5` also equals `1.50`; only a single run of digits has a unique spelling.
        if shape != b"0" {
            return None;
        }
        texts.extend(equal_int(number).map(|whole| whole.to_string()).filter(|text| *text != literal.text));
    }
    Some(texts)
}
