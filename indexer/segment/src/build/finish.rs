//! Sorts the data that a builder collected and writes the segment.

use super::chunk;
use super::impacts::ImpactEncoder;
use super::row_slots::RowSlots;
use super::write::{SegmentParts, SegmentWriter};
use super::{Occurrence, SegmentBuilder, token_key};
use crate::dictionary::{KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::footer::{SegmentBytes, SegmentSummary};
use crate::key;
use crate::layout::{ForwardColumn, Layout};
use crate::patterns::PatternTableWriter;
use crate::wire::{Compression, PAGE_BYTES, PagesWriter, WHOLE_VERSION};
use rustc_hash::FxHashMap;
use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::pattern::SPLITTER_VERSION;

/// Most seals write a segment of a few chunks, which a merge usually replaces soon.
const SHORT_LIVED_CHUNKS_MAX: usize = 8;

pub(super) fn finish(builder: SegmentBuilder) -> Result<SegmentBytes, SegmentError> {
    if builder.occurrences_by_chunk.iter().map(Vec::len).sum::<usize>() > u32::MAX as usize {
        return Err(SegmentError::TooLarge {
            what: "the number of variable tokens",
            limit: u64::from(u32::MAX),
        });
    }
    let is_masked = builder.version > crate::wire::POSITIONS_VERSION;
    let is_short_lived = is_masked && builder.chunks.len() <= SHORT_LIVED_CHUNKS_MAX;
    let compression = if is_short_lived { Compression::Speed } else { Compression::Size };
    let order = builder.patterns.sorted();
    let mut final_pattern = vec![0; order.len()];
    for (place, pattern) in (0_u32..).zip(&order) {
        final_pattern[*pattern as usize] = place;
    }
    let layout = chunk::layout(&builder.chunks, &final_pattern);
    let mut patterns = PatternTableWriter::new(compression);
    for pattern in &order {
        let pattern = &builder.patterns.patterns[*pattern as usize];
        patterns.push(&pattern.bytes, pattern.meta);
    }
    let mut forward = PagesWriter::new(PAGE_BYTES, compression);
    for chunk in 0..layout.chunks.len() as u32 {
        ForwardColumn::encode(
            layout.cell_of_offset(chunk)?,
            layout.cells.patterns(chunk).len(),
            builder.version,
            &mut forward,
        );
    }
    let mut writer = SegmentWriter::new(builder.version, compression);
    let pattern_rows = layout.cells.pattern_rows(order.len());
    let sorted = || (0..).zip(order.iter().map(|pattern| &builder.patterns.patterns[*pattern as usize]));
    let with_contexts: Vec<_> =
        sorted().filter(|(_, pattern)| pattern.has_contexts).map(|(number, _)| (number, 1)).collect();
    let special: Vec<_> = sorted()
        .filter(|(_, pattern)| !is_masked && key::is_special(&pattern.bytes))
        .map(|(number, _)| (number, 1))
        .collect();
    for (key, patterns) in [(key::CONTEXT_PATTERNS, with_contexts), (key::SPECIAL_PATTERNS, special)] {
        if builder.version > WHOLE_VERSION && !patterns.is_empty() {
            let words = writer.put_words(&patterns, &pattern_rows);
            writer.put_key(key, &KeyEntry { words, rows: RowsRef::None });
        }
    }
    let mut fields = builder.fields;
    let mut runs = FxHashMap::<_, Vec<_>>::default();
    for (number, pattern) in sorted().filter(|_| is_masked) {
        for key in super::values::run_keys_of_pattern(&pattern.bytes) {
            fields.extend(&key, &[]);
            runs.entry(key).or_default().push((number, 1));
        }
    }
    for (key, rows) in fields.into_sorted() {
        let words =
            runs.get(&key).map_or(WordsRef::None, |patterns| writer.put_words(patterns, &pattern_rows));
        let rows = match rows.as_slice() {
            [] => RowsRef::None,
            [row] => RowsRef::One { row: *row, slot: 0 },
            rows => writer.put_rows(rows, &layout)?,
        };
        writer.put_key(&key, &KeyEntry { words, rows });
    }
    let words = Grouped::words(&builder.patterns.words, builder.tokens.len(), &final_pattern);
    let rows = Grouped::occurrences(&builder.occurrences_by_chunk, builder.tokens.len());
    let of_patterns = Vec::from_iter(sorted().map(|(_, pattern)| pattern.meta.tokens));
    let impacts = (builder.version > WHOLE_VERSION)
        .then(|| ImpactEncoder::new(&layout, &of_patterns, &builder.irregular, is_masked))
        .transpose()?;
    let mut text = TextWriter { impacts, ..TextWriter::default() };
    let mut key = Vec::new();
    for token in builder.tokens.sorted() {
        let words = writer.put_words(text.count_words(words.of(token)), &pattern_rows);
        let rows = text.put_rows(rows.of(token), &mut writer, &layout)?;
        token_key(builder.tokens.get(token), &mut key);
        writer.put_key(&key, &KeyEntry { words, rows });
    }
    let summary = SegmentSummary {
        version: builder.version,
        namespace: builder.namespace,
        splitter_version: SPLITTER_VERSION,
        analyzer_version: ANALYZER_VERSION,
        tokens: builder.length,
        may_have_prose: true,
        has_preceding_letters: is_masked,
        has_normalized_words: is_masked,
        attribute_names: None,
    };
    let (chunks, cells, irregular) = (&*layout.chunks, &*layout.cells, &builder.irregular);
    Ok(writer.finish(SegmentParts { summary, chunks, cells, forward, patterns, irregular, ids: builder.ids }))
}

/// Items grouped by token, in insertion order within each token.
struct Grouped<T> {
    starts: Vec<u32>,
    items: Vec<T>,
}

impl<T> Grouped<T>
where
    T: Copy + Default,
{
    /// Counting sort: two passes, no comparisons.
    fn new<I>(pairs: I, tokens: usize) -> Self
    where
        I: Iterator<Item = (u32, T)> + Clone,
    {
        let mut starts = vec![0_u32; tokens + 1];
        pairs.clone().for_each(|(token, _)| starts[token as usize + 1] += 1);
        for token in 0..tokens {
            starts[token + 1] += starts[token];
        }
        let mut next = starts.clone();
        let mut items = vec![T::default(); starts[tokens] as usize];
        pairs.for_each(|(token, item)| {
            let place = &mut next[token as usize];
            items[*place as usize] = item;
            *place += 1;
        });
        Self { starts, items }
    }

    fn of(&self, token: u32) -> &[T] {
        &self.items[self.starts[token as usize] as usize..self.starts[token as usize + 1] as usize]
    }
}

impl Grouped<(u32, u32)> {
    /// Groups the (row, slot) pairs by token.
    fn occurrences(occurrences: &[Vec<Occurrence>], tokens: usize) -> Self {
        Self::new(
            occurrences
                .iter()
                .flatten()
                .map(|occurrence| (occurrence.token, (occurrence.row, occurrence.slot))),
            tokens,
        )
    }
}

impl Grouped<u32> {
    /// Groups the final pattern numbers by word, in ascending order.
    fn words(words: &[(u32, u32)], tokens: usize, final_pattern: &[u32]) -> Self {
        let mut grouped = Self::new(
            words.iter().map(|(token, pattern)| (*token, final_pattern[*pattern as usize])),
            tokens,
        );
        for token in 0..tokens {
            let range = grouped.starts[token] as usize..grouped.starts[token + 1] as usize;
            grouped.items[range].sort_unstable();
        }
        grouped
    }
}

/// Buffers that are reused across tokens.
#[derive(Default)]
struct TextWriter<'a> {
    /// `None` if the format has no impacts.
    impacts: Option<ImpactEncoder<'a>>,
    words: Vec<(u32, u32)>,
    rows: Vec<u32>,
    slots: Vec<u32>,
    row_slots: RowSlots,
}

impl TextWriter<'_> {
    fn count_words(&mut self, patterns: &[u32]) -> &[(u32, u32)] {
        self.words.clear();
        self.words
            .extend(patterns.chunk_by(|left, right| left == right).map(|same| (same[0], same.len() as u32)));
        &self.words
    }

    /// Writes the rows of the token whose words were counted last.
    fn put_rows(
        &mut self,
        occurrences: &[(u32, u32)],
        writer: &mut SegmentWriter,
        layout: &Layout,
    ) -> Result<RowsRef, SegmentError> {
        match occurrences {
            [] => return Ok(RowsRef::None),
            [(row, slot)] => return Ok(RowsRef::One { row: *row, slot: *slot }),
            _ => {}
        }
        self.rows.clear();
        self.row_slots.clear();
        for same_row in occurrences.chunk_by(|left, right| left.0 == right.0) {
            self.rows.push(same_row[0].0);
            if let [(_, slot)] = same_row {
                self.row_slots.push(&[*slot]);
            } else {
                self.slots.clear();
                self.slots.extend(same_row.iter().map(|(_, slot)| *slot));
                self.row_slots.push(&self.slots);
            }
        }
        let impacts = || match &mut self.impacts {
            Some(impacts) => impacts.encode(&self.rows, &self.row_slots, &self.words),
            None => Ok(Vec::new()),
        };
        writer.put_token_rows(&self.rows, &self.row_slots, impacts, layout)
    }
}
