//! Groups the matching rows by pattern. Cells hold each pattern's row count per chunk, so whole patterns and
//! whole chunks are counted without reading rows. Timestamps and examples are looked up only for the patterns
//! that the caller requests.

use super::{Evaluator, MatchSet};
use crate::error::SegmentError;
use crate::layout::BURNED;
use crate::leaf::{LeafPatterns, PatternCount, PatternLookup, PatternRows, TimeOrder};
use siltstone_core::RowAddress;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::PatternHash;

/// If at least one in this many patterns matches, the hashes of all patterns are computed together and cached
/// for later queries.
const HASHED_SHARE: usize = 32;

/// Statistics about a pattern's matching rows that are available without reading them.
#[derive(Clone, Copy)]
struct Tally {
    rows: u32,
    latest_ns: i64,
}

/// The matching rows of each pattern.
struct FoundPatterns<'a> {
    evaluator: Evaluator<'a>,
    /// Whole patterns, and individual rows of other patterns.
    found: MatchSet,
    /// One element per pattern of the segment.
    tallies: Vec<Tally>,
}

impl<'a> Evaluator<'a> {
    pub(crate) fn patterns(self, mut found: MatchSet) -> Result<LeafPatterns<'a>, SegmentError> {
        if let Some(deleted) = self.deleted {
            found = found.and_not(&MatchSet::of_rows(deleted.rows.clone(), self.reader), self.reader)?;
        }
        if !found.patterns.is_empty() && !found.rows.is_empty() {
            found.rows = super::match_set::filter(&found.rows, &found.patterns, false, self.reader)?;
        }
        let tallies = self.tally(&found)?;
        let count = tallies.iter().filter(|tally| tally.rows > 0).count();
        let mut rows = Vec::with_capacity(count);
        let mut add = |hash: PatternHash, number: u32| {
            let Tally { rows: of_pattern, latest_ns } = tallies[number as usize];
            if of_pattern > 0 {
                rows.push(PatternRows { hash, rows: u64::from(of_pattern), latest_ns, number });
            }
        };
        if count * HASHED_SHARE < tallies.len() {
            for (number, _) in (0..).zip(&tallies).filter(|(_, tally)| tally.rows > 0) {
                add(self.reader.pattern_hash(number)?, number);
            }
        } else {
            self.reader.patterns_by_hash()?.iter().for_each(|(hash, number)| add(*hash, *number));
        }
        Ok(LeafPatterns { rows, lookup: Box::new(FoundPatterns { evaluator: self, found, tallies }) })
    }

    /// Counts the matches per pattern. No individual row may belong to a pattern that matched as a whole.
    fn tally(&self, found: &MatchSet) -> Result<Vec<Tally>, SegmentError> {
        let reader = self.reader;
        let mut tallies = vec![Tally { rows: 0, latest_ns: i64::MIN }; reader.patterns.len()];
        for pattern in found.patterns.iter() {
            let rows = reader.pattern_rows[pattern as usize];
            tallies[pattern as usize] = Tally { rows, latest_ns: reader.patterns.meta(pattern)?.last_ns };
        }
        let missing = || SegmentError::corrupt("postings", "row out of range");
        for (ordinal, offsets) in found.rows.chunks() {
            let chunk = reader.chunks().get(ordinal as usize).ok_or_else(missing)?;
            let patterns = reader.layout.cells.patterns(ordinal);
            let mut add = |pattern: u32, rows: u32| {
                let tally = &mut tallies[pattern as usize];
                tally.rows += rows;
                tally.latest_ns = tally.latest_ns.max(chunk.last_ns);
            };
            if offsets.count() == chunk.rows {
                patterns
                    .iter()
                    .zip(reader.layout.cells.counts(ordinal))
                    .for_each(|(pattern, rows)| add(*pattern, u32::from(*rows)));
                continue;
            }
            let column = reader.layout.cell_of_offset(ordinal)?;
            for offset in offsets {
                let cell = column.get(usize::from(offset)).copied().unwrap_or(BURNED);
                add(*patterns.get(usize::from(cell)).ok_or_else(missing)?, 1);
            }
        }
        Ok(tallies)
    }
}

impl FoundPatterns<'_> {
    /// The matching rows of a pattern in one of its cells.
    fn rows_of_cell(&self, pattern: u32, (chunk, cell): (u32, u16)) -> Result<Block, SegmentError> {
        let layout = &self.evaluator.reader.layout;
        if self.found.patterns.contains(pattern) {
            return layout.rows_of_cell(chunk, cell);
        }
        let Some(found) = self.found.rows.offsets(chunk) else { return Ok(Block::EMPTY) };
        let mut rows = layout.rows_of_cell(chunk, cell)?;
        rows.0.iter_mut().zip(found.to_block().0).for_each(|(word, found)| *word &= found);
        Ok(rows)
    }

    /// Returns the timestamp of a pattern's first matching row in the given order. Chunks are mostly in time
    /// order, so few are read.
    fn first_ns(&self, pattern: u32, order: TimeOrder) -> Result<i64, SegmentError> {
        let Evaluator { reader, .. } = self.evaluator;
        let places = reader.cells_by_pattern()?.of(pattern);
        let places: Box<dyn Iterator<Item = &(u32, u16)>> = match order {
            TimeOrder::Newest => Box::new(places.iter()),
            TimeOrder::Oldest => Box::new(places.iter().rev()),
        };
        // After normalization, the first timestamp in the order is the greatest.
        let turn = |time_ns: i64| order.turn_bounds((time_ns, time_ns)).0;
        let mut first: Option<i64> = None;
        for place in places {
            let chunk = reader.chunks()[place.0 as usize];
            let (_, bound) = order.turn_bounds((chunk.first_ns, chunk.last_ns));
            if first.is_some_and(|first| bound <= first) {
                continue;
            }
            let rows = self.rows_of_cell(pattern, *place)?;
            if !rows.is_empty() {
                let times = self.evaluator.timestamps(place.0)?;
                for offset in &rows {
                    first = first.max(Some(turn(self.evaluator.time_of(place.0, offset, &times)?)));
                }
            }
        }
        first.map(turn).ok_or(SegmentError::corrupt("forward", "cell has no rows"))
    }

    /// The matching row of a pattern with the highest address.
    fn last_row(&self, pattern: u32) -> Result<RowAddress, SegmentError> {
        let reader = self.evaluator.reader;
        let mut places = reader.cells_by_pattern()?.of(pattern).to_vec();
        places.sort_unstable();
        for place in places.iter().rev() {
            if let Some(offset) = self.rows_of_cell(pattern, *place)?.iter().last() {
                return Ok(RowAddress::new(reader.chunks()[place.0 as usize].id, usize::from(offset)));
            }
        }
        Err(SegmentError::corrupt("forward", "cell has no rows"))
    }
}

impl PatternLookup for FoundPatterns<'_> {
    fn bytes(&self, number: u32) -> Result<std::borrow::Cow<'_, [u8]>, SegmentError> {
        self.evaluator.reader.pattern_bytes(number)
    }

    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError> {
        let reader = self.evaluator.reader;
        let rows = self.tallies[number as usize].rows;
        let (first_ns, last_ns) = if rows == reader.pattern_rows[number as usize] {
            let meta = reader.patterns.meta(number)?;
            (meta.first_ns, meta.last_ns)
        } else {
            (self.first_ns(number, TimeOrder::Oldest)?, self.first_ns(number, TimeOrder::Newest)?)
        };
        let (hash, bytes) = (reader.pattern_hash(number)?, self.bytes(number)?.into());
        Ok(PatternCount {
            hash,
            bytes,
            count: u64::from(rows),
            first_ns,
            last_ns,
            example: self.last_row(number)?,
        })
    }
}
