//! The CPU backend, which runs a pass on the calling thread.

use super::backend::{Backend, Match};
use super::pass::{ALL_ROWS, NO_ROWS, Pass, STRIPE_ROWS, Stripe};
use super::{CodedRows, GpuError, PartKey, TableSearch};
use crate::codes::lanes;
use crate::top::{Scored, TopScoredRows};
use rustc_hash::FxHashMap;

/// The searches of a pass share only the reading of rows, and all wait for the last.
const SEARCHES_MAX: usize = 16;

/// A search gives up with more matches than this, which is about the limit of a GPU.
const MATCHES_MAX: usize = 1 << 15;

pub(super) struct CpuBackend {
    parts: FxHashMap<PartKey, StoredPart>,
    bytes_free: u64,
}

struct StoredPart {
    rows: CodedRows,
    visible: Vec<u64>,
    bytes: u64,
}

/// The state of one search.
struct Nearest<'a> {
    search: &'a TableSearch,
    radius: f32,
    highs: TopScoredRows,
    matches: Vec<Match>,
    /// Matches from this lower bound on may have been dropped.
    low_max: f32,
}

impl CpuBackend {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self { parts: FxHashMap::default(), bytes_free: bytes_max }
    }

    fn part(&mut self, key: PartKey) -> &mut StoredPart {
        self.parts.get_mut(&key).expect("the table allocates a part first")
    }
}

impl Backend for CpuBackend {
    fn searches_max(&self) -> usize {
        SEARCHES_MAX
    }

    fn allocate(&mut self, key: PartKey, rows: u32, dimension: usize) -> Result<(), GpuError> {
        let bytes = u64::from(rows) * CodedRows::row_bytes(dimension) as u64;
        self.bytes_free = self.bytes_free.checked_sub(bytes).ok_or(GpuError::OutOfMemory)?;
        let rows = rows as usize;
        let rows = CodedRows {
            dimension,
            high: Vec::with_capacity(rows * lanes(dimension)),
            low: Vec::with_capacity(rows * lanes(dimension)),
            terms: Vec::with_capacity(rows),
            times: Vec::with_capacity(rows),
        };
        self.parts.insert(key, StoredPart { rows, visible: Vec::new(), bytes });
        Ok(())
    }

    fn write_rows(&mut self, key: PartKey, _: u32, rows: &CodedRows) -> Result<(), GpuError> {
        let stored = &mut self.part(key).rows;
        stored.high.extend(&rows.high);
        stored.low.extend(&rows.low);
        stored.terms.extend(&rows.terms);
        stored.times.extend(&rows.times);
        Ok(())
    }

    fn write_visible(&mut self, key: PartKey, words: &[u64]) -> Result<(), GpuError> {
        self.part(key).visible = words.to_vec();
        Ok(())
    }

    fn free(&mut self, key: PartKey) {
        self.bytes_free += self.parts.remove(&key).map_or(0, |part| part.bytes);
    }

    fn run(&mut self, pass: &Pass<'_>) -> Result<Vec<Option<Vec<Match>>>, GpuError> {
        let mut searches = Vec::from_iter(pass.searches.iter().map(|search| Nearest::new(search)));
        for stripe in &pass.stripes {
            let part = &self.parts[&pass.parts[stripe.part as usize]];
            let selections = &pass.selections[stripe.part as usize * searches.len()..];
            for (nearest, selection) in searches.iter_mut().zip(selections) {
                match *selection {
                    NO_ROWS => {}
                    ALL_ROWS => nearest.scan(part, stripe, None),
                    start => nearest.scan(part, stripe, Some(&pass.filters[start as usize..])),
                }
            }
        }
        Ok(searches.into_iter().map(Nearest::finish).collect())
    }
}

impl<'a> Nearest<'a> {
    fn new(search: &'a TableSearch) -> Self {
        let highs = TopScoredRows::new(search.limit as usize);
        Self { search, radius: search.first_radius(), highs, matches: Vec::new(), low_max: f32::INFINITY }
    }

    fn scan(
        &mut self,
        StoredPart { rows, visible, .. }: &StoredPart,
        stripe: &Stripe,
        filter: Option<&[u32]>,
    ) {
        let TableSearch { query, times, .. } = self.search;
        let first = stripe.first_row as usize;
        for row in first..rows.times.len().min(first + STRIPE_ROWS as usize) {
            let codes = row * query.high.len()..(row + 1) * query.high.len();
            let is_match = visible[row / 64] >> (row % 64) & 1 == 1
                && filter.is_none_or(|words| words[row / 32] >> (row % 32) & 1 == 1)
                && times.contains(&rows.times[row])
                && query.may_reach(&rows.high[codes.clone()], rows.terms[row], self.radius);
            if is_match {
                let [low, high] = query.bounds(&rows.high[codes.clone()], &rows.low[codes], rows.terms[row]);
                self.highs.offer(Scored { key: high, row: row as u32 });
                self.radius = self.radius.min(self.highs.bound());
                self.matches.push(Match { part: stripe.part, row: row as u32, low, high });
            }
        }
        if self.matches.len() > 2 * MATCHES_MAX {
            let (_, first_dropped, _) =
                self.matches.select_nth_unstable_by(MATCHES_MAX, |a, b| a.low.total_cmp(&b.low));
            self.low_max = self.low_max.min(first_dropped.low);
            self.matches.truncate(MATCHES_MAX);
        }
    }

    fn finish(mut self) -> Option<Vec<Match>> {
        self.matches.retain(|found| found.low <= self.radius);
        (self.radius < self.low_max && self.matches.len() <= MATCHES_MAX).then_some(self.matches)
    }
}
