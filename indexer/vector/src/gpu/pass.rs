//! One pass over a table: the stripes to read, and the rows of each part that each search wants. Pure.

use super::codes::radius_of;
use super::{PartKey, TableSearch};
use siltstone_core::CommitIndex;
use zerocopy::{Immutable, IntoBytes};

/// A *stripe* is this many consecutive rows of a part, and the unit that a time range skips.
pub(super) const STRIPE_ROWS: u32 = 2_048;

/// The selections that need no bitmap.
pub(super) const NO_ROWS: u32 = u32::MAX;
pub(super) const ALL_ROWS: u32 = u32::MAX - 1;

/// What a table knows about a part.
pub(super) struct Part {
    pub(super) key: PartKey,
    pub(super) dimension: usize,
    pub(super) rows: u32,
    pub(super) rows_written: u32,
    /// The first and last timestamp of each stripe.
    pub(super) stripe_times: Vec<[i64; 2]>,
    /// The oldest version that it can be searched at, or `None` until it is complete.
    pub(super) version_min: Option<CommitIndex>,
}

#[derive(Clone, Copy, Immutable, IntoBytes)]
#[repr(C)]
pub(super) struct Stripe {
    pub(super) times: [i64; 2],
    /// A position in [`Pass::parts`].
    pub(super) part: u32,
    pub(super) first_row: u32,
}

pub(super) struct Pass<'a> {
    /// At least one. They and the parts have one dimension.
    pub(super) searches: &'a [&'a TableSearch],
    /// Those that any search wants.
    pub(super) parts: Vec<PartKey>,
    pub(super) stripes: Vec<Stripe>,
    /// By part and search: [`NO_ROWS`], [`ALL_ROWS`], or where a bitmap with a bit for each row begins in
    /// `filters`.
    pub(super) selections: Vec<u32>,
    pub(super) filters: Vec<u32>,
    /// For each search, the positions of its parts that cannot be searched.
    pub(super) missing: Vec<Vec<u32>>,
}

impl<'a> Pass<'a> {
    /// `table` is ordered by key.
    pub(super) fn plan(table: &[Part], searches: &'a [&'a TableSearch]) -> Self {
        let mut pass = Self {
            searches,
            parts: Vec::new(),
            stripes: Vec::new(),
            selections: Vec::new(),
            filters: Vec::new(),
            missing: vec![Vec::new(); searches.len()],
        };
        let mut numbers = vec![None; table.len()];
        // For each part of the pass, its position in the table and a range that has those of its searches.
        let mut wanted: Vec<(usize, [i64; 2])> = Vec::new();
        for (column, search) in searches.iter().enumerate() {
            let mut next = 0;
            for (position, searched) in (0..).zip(&search.parts) {
                // Most searches list the parts in the table's order.
                let found = match table.get(next) {
                    Some(part) if part.key == searched.key => Ok(next),
                    _ => table.binary_search_by_key(&searched.key, |part| part.key),
                };
                let Some(at) = found.ok().filter(|at| table[*at].can_serve(search)) else {
                    pass.missing[column].push(position);
                    continue;
                };
                next = at + 1;
                if search.limit == 0 {
                    continue;
                }
                let number = *numbers[at].get_or_insert_with(|| {
                    pass.parts.push(searched.key);
                    pass.selections.resize(pass.parts.len() * searches.len(), NO_ROWS);
                    wanted.push((at, [i64::MAX, i64::MIN]));
                    wanted.len() - 1
                });
                let [first, last] = &mut wanted[number].1;
                *first = *search.times.start().min(first);
                *last = *search.times.end().max(last);
                pass.selections[number * searches.len() + column] =
                    searched.filter.as_ref().map_or(ALL_ROWS, |words| pass.add_filter(words, table[at].rows));
            }
        }
        for (part, (at, [first, last])) in (0..).zip(wanted) {
            let stripes = (0..).step_by(STRIPE_ROWS as usize).zip(&table[at].stripe_times);
            let stripes = stripes.filter(|(_, times)| first <= times[1] && times[0] <= last);
            pass.stripes.extend(stripes.map(|(first_row, times)| Stripe { times: *times, part, first_row }));
        }
        pass
    }

    fn add_filter(&mut self, words: &[u64], rows: u32) -> u32 {
        let start = self.filters.len();
        self.filters.extend(words.iter().flat_map(|word| [*word as u32, (word >> 32) as u32]));
        self.filters.resize(start + rows.div_ceil(32) as usize, 0);
        start as u32
    }
}

impl Part {
    fn can_serve(&self, search: &TableSearch) -> bool {
        self.dimension == search.query.dimension && self.version_min.is_some_and(|min| min <= search.version)
    }
}

impl TableSearch {
    /// The radius before any row is found.
    pub(super) fn first_radius(&self) -> f32 {
        radius_of(self.within.unwrap_or(2.0))
    }
}
