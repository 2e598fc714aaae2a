//! One search across any number of clustered indexes.

use super::candidates::{BoundedRow, CandidatePool, ClusteredCandidate};
use super::effort::{Effort, NEAR_LISTS_PER_LIST, SearchSize, is_near};
use super::eligible::{EligibleLists, MatchingBlock, SearchedIndex};
use super::encode::{block_bytes, refinement_bytes};
use super::head::PAGE_ROWS;
use super::query::{CentreTerms, PreparedQuery};
use super::router::ListWalk;
use super::sections::{Section, SectionReader, SectionSource, Unit};
use super::shared_router::SharedRouter;
use crate::error::VectorError;
use crate::kernels::{self, BLOCK_ROWS, BLOCK_TAIL_BYTES, PAGE_BYTES, ScanTerms, prefetch, prefetch_pages};
use crate::space::Metric;
use std::collections::VecDeque;

/// Lists are prepared in batches of this size, so that their cache misses overlap.
const BATCH_LISTS_MIN: usize = 8;
const BATCH_LISTS_MAX: usize = 32;

/// The number of blocks and refinements that are prefetched ahead of their use.
const BLOCKS_AHEAD: usize = 4;
const ROWS_AHEAD: usize = 32;

/// The scan's upper bounds are this many standard errors wider, because a row that it drops is lost.
const SKEW_WIDER: f32 = 0.25;

/// The smallest number of lists per fetch from a local and from a remote source, and the largest number of
/// bytes.
const LOCAL_BATCH: usize = 32;
const REMOTE_BATCH: usize = 256;
const BATCH_BYTES_MAX: usize = 32 << 20;

/// With lengths that differ by less than this factor, every metric orders lists like the cosine does.
const NORM_RATIO_MAX: f32 = 1.02;

// Fitted to 4 million vectors of 384 elements, with AVX-512.
const LIST_NS: f64 = 1_500.0;
const ROW_NS_PER_ELEMENT: f64 = 0.02;
const CODE_NS_PER_ELEMENT: f64 = 0.4;

/// The longest step that does not go through [`SectionSource::run_long`].
const SHORT_NS_MAX: f64 = 10e6;

/// A search for the nearest rows.
#[derive(Clone, Copy, Debug)]
pub struct ClusteredRequest<'a> {
    /// The query vector, which must not be zero.
    pub vector: &'a [f32],
    pub metric: Metric,
    /// The number of rows that the caller wants.
    pub limit: usize,
    /// Restricts the search to rows whose distance is below this.
    pub within: Option<f32>,
    /// The fraction of the true nearest rows to aim for.
    pub recall: f32,
}

/// The work that a search did.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClusteredWork {
    pub centres_compared: u64,
    pub lists_scanned: u64,
    pub rows_scanned: u64,
    pub rows_refined: u64,
}

/// The predicted work of a search.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct SearchEstimate {
    /// The lists that have a matching row.
    pub lists: usize,
    /// How many of those it will scan. Lists of near-duplicates add to this.
    pub lists_scanned: usize,
    /// The time on one core with everything in memory.
    pub cpu_ns: f64,
}

/// What a list contributed to a search.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ListOutcome {
    /// No row passes the bitmap, or all that were near enough are deleted. It does not count as effort.
    Excluded,
    Scanned,
    /// It has a row that is among the nearest so far.
    Improved,
}

/// A prepared search.
pub struct ClusteredSearch<'a> {
    indexes: &'a [SearchedIndex<'a>],
    router: Option<&'a SharedRouter>,
    query: PreparedQuery,
    eligible: Vec<EligibleLists<'a>>,
    size: SearchSize,
    effort: Effort,
    limit: usize,
    score_min: f32,
    /// The range of the vectors' lengths.
    norms: [f32; 2],
}

impl<'a> ClusteredSearch<'a> {
    /// Prepares a search of at least one index. All must have the query's dimension.
    ///
    /// # Errors
    /// [`VectorError::Query`] for an invalid query vector, [`VectorError::Request`] for other invalid
    /// arguments.
    pub fn new(
        indexes: &'a [SearchedIndex<'a>],
        router: Option<&'a SharedRouter>,
        request: &ClusteredRequest<'_>,
    ) -> Result<Self, VectorError> {
        let ClusteredRequest { vector, metric, limit, within, recall } = *request;
        let first =
            indexes.first().ok_or(VectorError::Request { reason: "a search needs at least one index" })?;
        let norm = first.index.space().norm(vector).map_err(|reason| VectorError::Query { reason })?;
        if indexes.iter().any(|searched| searched.summary.dimension != vector.len())
            || within.is_some_and(f32::is_nan)
        {
            return Err(VectorError::Request {
                reason: "the indexes differ in dimension, or the distance threshold is NaN",
            });
        }
        let eligible = kernels::active().vectorized(
            #[inline(always)]
            || EligibleLists::of_all(indexes),
        );
        let mut size = SearchSize::default();
        for (lists, searched) in eligible.iter().zip(indexes) {
            size.indexes += usize::from(lists.count > 0);
            size.lists += lists.count;
            size.lists_at_any_time += lists.count_at_any_time;
            size.plain_lists += if searched.summary.has_outlier_lists { 0 } else { lists.count };
            size.rows += lists.rows;
            size.matching_rows += lists.matching_rows;
        }
        let norms = indexes.iter().fold([f32::INFINITY, 0.0_f32], |[min, max], one| {
            [min.min(one.summary.norms[0]), max.max(one.summary.norms[1])]
        });
        let effort = Effort::new(
            size,
            limit,
            recall,
            metric == Metric::Cosine || norms[1] <= norms[0] * NORM_RATIO_MAX,
        );
        let query = PreparedQuery::new(vector, norm, metric);
        let score_min = within.map_or(f32::NEG_INFINITY, |distance| query.score_at(distance));
        Ok(Self { indexes, router, query, eligible, size, effort, limit, score_min, norms })
    }

    /// Predicts the work from the distance of the nearest centre. It reads no list.
    #[must_use]
    pub fn estimate(&self) -> SearchEstimate {
        let distance = self.walk().start().next().map_or(0.0, |(.., distance)| distance);
        // On average, the result stops improving after a third of the lists.
        let lists_scanned = self.effort.lists(distance, self.effort.lists(distance, 0) / 2);
        SearchEstimate {
            lists: self.size.lists,
            lists_scanned,
            cpu_ns: lists_scanned as f64 * self.list_ns(),
        }
    }

    fn list_ns(&self) -> f64 {
        let elements = self.size.rows as f64 / self.size.lists.max(1) as f64 * self.query.padded() as f64;
        LIST_NS + ROW_NS_PER_ELEMENT * elements
    }

    /// Runs a step that compares this many scattered centres or refinements.
    fn run_step<T>(&self, source: &impl SectionSource, codes: usize, step: impl FnOnce() -> T) -> T {
        let ns = (codes * self.query.padded()) as f64 * CODE_NS_PER_ELEMENT;
        if ns <= SHORT_NS_MAX { step() } else { source.run_long(step) }
    }

    /// Returns the rows to score from their full vectors, most promising first.
    pub fn run<S: SectionSource>(
        &self,
        source: &S,
    ) -> Result<(Vec<ClusteredCandidate>, ClusteredWork), S::Error> {
        let mut work = ClusteredWork::default();
        if self.limit == 0 {
            return Ok((Vec::new(), work));
        }
        let scanned = self.scan(source, &mut work)?;
        let refined = self.run_step(source, scanned.len(), || self.refine(source, &scanned, &mut work))?;
        Ok((
            refined
                .iter()
                .map(|found| ClusteredCandidate { index: found.index as usize, row: found.row })
                .collect(),
            work,
        ))
    }

    fn walk(&self) -> ListWalk<'_> {
        ListWalk::new(&self.query, self.indexes, &self.eligible, self.router)
    }

    fn scan<S: SectionSource>(
        &self,
        source: &S,
        work: &mut ClusteredWork,
    ) -> Result<Vec<BoundedRow>, S::Error> {
        let walk = self.walk();
        let mut walk = self.run_step(source, walk.start_centres(), || walk.start());
        let mut pool = CandidatePool::new(self.limit, self.score_min);
        let (mut reader, mut queue) = (
            SectionReader::new(Section::Lists, self.indexes.len()),
            VecDeque::<Unit>::with_capacity(BATCH_LISTS_MAX),
        );
        let index_of = |index: u32| self.indexes[index as usize].index;
        let distance_of = |pool: &CandidatePool| 1.0 - self.query.cosine_for(pool.threshold, self.norms);
        let lists_for = |pool: &CandidatePool, scanned: usize| match distance_of(pool) {
            distance if distance.is_finite() => self.effort.lists(distance, scanned),
            _ => self.size.lists,
        };
        let (mut scanned, mut wanted) = (0, lists_for(&pool, 0));
        let mut near_lists = 0;
        // Returns the number of lists so far, or `None` at the end.
        let mut scan_batch = || {
            let batch = (wanted - scanned).min(scanned + near_lists).clamp(BATCH_LISTS_MIN, BATCH_LISTS_MAX);
            if queue.is_empty() {
                let lists = std::iter::from_fn(|| walk.next()).take(batch);
                queue.extend(lists.map(|(index, list, _)| reader.unit(source, index, list)));
                queue.iter().for_each(|unit| index_of(unit.index).prefetch_list(unit.number));
            }
            if queue.front().is_some_and(|unit| !reader.has(unit)) {
                // Until a list was scanned, the need is unknown. Later a remote source reads twice the need,
                // which may still grow.
                let needed = if pool.threshold.is_finite() && scanned > 0 {
                    wanted - scanned + near_lists
                } else {
                    scanned
                };
                let (count, mut bytes) = (
                    if source.is_remote() {
                        REMOTE_BATCH.max(2 * needed)
                    } else {
                        needed.clamp(8, LOCAL_BATCH)
                    },
                    0,
                );
                while queue.len() < count
                    && bytes < BATCH_BYTES_MAX
                    && let Some((index, list, _)) = walk.next()
                {
                    bytes += index_of(index).unit_range(Section::Lists, list).len();
                    queue.push_back(reader.unit(source, index, list));
                }
                reader.fetch(source, index_of, queue.iter_mut())?;
            }
            let batch = queue.iter().take(batch).take_while(|unit| reader.has(unit)).count();
            let units = &queue.make_contiguous()[..batch];
            let (blocks, ends) = self.blocks_of(source, &reader, units)?;
            // A scan waits for memory, so each block requests a later one.
            let mut requests = blocks.iter().map(|block| prefetch(block.bytes));
            requests.by_ref().take(BLOCKS_AHEAD).for_each(drop);
            let mut start = 0;
            for (at, (unit, end)) in units.iter().zip(ends).enumerate() {
                if let Some(next) = units.get(at + 1).filter(|_| ends[at + 1] > end) {
                    prefetch(index_of(next.index).centres.row(next.number));
                }
                if start == end {
                    continue;
                }
                let blocks = blocks[std::mem::replace(&mut start, end)..end].iter();
                let blocks = blocks.copied().inspect(|_| _ = requests.next());
                let is_deleted = |row| source.is_deleted(unit.index as usize, row);
                let index = index_of(unit.index);
                let length = index.lists[unit.number as usize].centre_length;
                let centre = self.query.centre_terms(index.centres.row(unit.number), length);
                let outcome = self.scan_list((unit, centre), blocks, &is_deleted, &mut pool, work);
                if outcome != ListOutcome::Excluded {
                    let is_near = is_near(0.5 * centre.distance.powi(2), distance_of(&pool));
                    scanned += usize::from(!is_near || near_lists % NEAR_LISTS_PER_LIST == 0);
                    near_lists += usize::from(is_near);
                }
                if outcome == ListOutcome::Improved {
                    wanted = lists_for(&pool, scanned);
                }
                work.lists_scanned += 1;
                if scanned >= wanted {
                    break;
                }
            }
            queue.drain(..batch);
            source.check().map(|()| (batch > 0 && scanned < wanted).then_some(work.lists_scanned))
        };
        let short_lists = (SHORT_NS_MAX / self.list_ns()) as u64;
        while let Some(lists) = scan_batch()? {
            if lists > short_lists {
                source.run_long(|| {
                    while scan_batch()?.is_some() {}
                    Ok(())
                })?;
                break;
            }
        }
        work.centres_compared = walk.centres_compared();
        Ok(pool.finish(usize::MAX))
    }

    /// Returns the matching blocks of a batch, and where those of each list end. Each loop depends on the
    /// previous one, and is short so that its cache misses overlap.
    fn blocks_of<'b, S: SectionSource>(
        &self,
        source: &S,
        reader: &'b SectionReader<'_>,
        units: &'b [Unit],
    ) -> Result<(Vec<MatchingBlock<'b>>, [usize; BATCH_LISTS_MAX]), S::Error> {
        let mut lists: [&[u8]; BATCH_LISTS_MAX] = Default::default();
        for (bytes, unit) in lists.iter_mut().zip(units) {
            *bytes = reader.bytes(self.indexes[unit.index as usize].index, unit).unwrap_or_default();
        }
        let mut skips_blocks = false;
        for (unit, bytes) in units.iter().zip(lists) {
            let SearchedIndex { filter, labels, times, .. } = self.indexes[unit.index as usize];
            // Labels and times exclude most blocks without reading them.
            if (labels.is_some() || times.is_some()) && filter.is_none() {
                skips_blocks = true;
            } else {
                prefetch_pages(bytes);
            }
        }
        for (unit, bytes) in units.iter().zip(lists) {
            self.eligible[unit.index as usize].prefetch_filter(unit.number, bytes);
        }
        let count = lists.iter().map(|bytes| bytes.len()).sum::<usize>() / block_bytes(self.query.padded());
        let (mut blocks, mut ends) = (Vec::with_capacity(count), [0; BATCH_LISTS_MAX]);
        for ((unit, bytes), end) in units.iter().zip(lists).zip(&mut ends) {
            for mut block in self.eligible[unit.index as usize].blocks(unit.number, bytes) {
                if block.undecided != 0 {
                    self.decide_times(source, unit.index as usize, &mut block)?;
                }
                if block.mask != 0 {
                    blocks.push(block);
                }
            }
            *end = blocks.len();
        }
        if skips_blocks {
            let page = |block: &MatchingBlock<'_>| block.bytes.as_ptr().addr() / PAGE_BYTES;
            blocks
                .chunk_by(|left, right| page(left) == page(right))
                .for_each(|same| prefetch(&same[0].bytes[..1]));
        }
        Ok((blocks, ends))
    }

    /// Removes the undecided rows of a block that are outside the time range.
    #[cold]
    fn decide_times<S: SectionSource>(
        &self,
        source: &S,
        index: usize,
        block: &mut MatchingBlock<'_>,
    ) -> Result<(), S::Error> {
        let SearchedIndex { index: stored, times: Some(range), .. } = self.indexes[index] else {
            return Ok(());
        };
        for at in (0..BLOCK_ROWS).filter(|at| block.undecided >> at & 1 == 1) {
            let row = block.row(at);
            let is_within = match stored.times().and_then(|times| times.is_within(row, range)) {
                Some(is_within) => is_within,
                None => row < stored.rows() && source.is_within_times(index, row)?,
            };
            block.mask &= !(u16::from(!is_within) << at);
        }
        Ok(())
    }

    /// Offers the matching rows of a list.
    fn scan_list<'b>(
        &self,
        (unit, centre): (&Unit, CentreTerms),
        blocks: impl Iterator<Item = MatchingBlock<'b>>,
        is_deleted: &dyn Fn(u32) -> bool,
        pool: &mut CandidatePool,
        work: &mut ClusteredWork,
    ) -> ListOutcome {
        let index = self.indexes[unit.index as usize].index;
        let query = &self.query;

        let error = query.sign_error(centre);
        let norms = [index.norms.min, index.norms.max];
        let (above, below) =
            (error * (self.effort.deviations + SKEW_WIDER), error * self.effort.narrow_deviations);
        let mut terms = ScanTerms {
            base: centre.dot,
            scale: query.table_scale,
            offset: query.table_offset + above,
            threshold: 0.0,
        };
        let mut bounds = [0.0; BLOCK_ROWS];
        let mut outcome = ListOutcome::Excluded;
        let (rows_before, mut has_deleted) = (work.rows_scanned, false);
        for MatchingBlock { bytes: block, slot, rows: count, mut mask, .. } in blocks {
            let tail = block[block.len() - BLOCK_TAIL_BYTES..].as_chunks::<4>().0;
            let (factors, rows) = (&tail[BLOCK_ROWS..2 * BLOCK_ROWS], &tail[2 * BLOCK_ROWS..]);
            work.rows_scanned += count as u64;
            terms.threshold = query.cosine_for(pool.threshold, norms) - 1e-5;
            mask &= query.kernels.scan_block(block, &query.tables, &terms, &mut bounds);
            while mask != 0 {
                let at = mask.trailing_zeros() as usize;
                mask &= mask - 1;
                let (row, width) =
                    (u32::from_le_bytes(rows[at]), f32::from_le_bytes(factors[at]) * (above + below));
                if row >= index.rows() {
                    continue;
                }
                let [low, high] =
                    query.scores([bounds[at] - width - 1e-5, bounds[at] + 1e-5], || index.norms.of(row));
                let slot = slot + at as u32;
                if high < pool.threshold {
                    continue;
                }
                // Refinement drops most rows, so a row is tested here only if it affects the scan.
                if (low > pool.threshold || outcome == ListOutcome::Excluded) && is_deleted(row) {
                    has_deleted = true;
                    continue;
                }
                let is_better = pool.offer(BoundedRow { high, index: unit.index, row, slot, centre }, low);
                outcome = outcome.max(if is_better { ListOutcome::Improved } else { ListOutcome::Scanned });
            }
        }
        if work.rows_scanned > rows_before && !has_deleted {
            outcome.max(ListOutcome::Scanned)
        } else {
            outcome
        }
    }

    /// Refines rows in order until no further one can be among the nearest.
    fn refine<S: SectionSource>(
        &self,
        source: &S,
        rows: &[BoundedRow],
        work: &mut ClusteredWork,
    ) -> Result<Vec<BoundedRow>, S::Error> {
        let (mut reader, mut pool) = (
            SectionReader::new(Section::Refinements, self.indexes.len()),
            CandidatePool::new(self.limit, self.score_min),
        );
        let (index_of, size) = (
            |index: u32| self.indexes[index as usize].index,
            refinement_bytes(self.indexes[0].index.padded()),
        );
        // A distance threshold is exact, so one wrong estimate would lose a row.
        let deviations =
            if self.score_min.is_finite() { self.effort.deviations } else { self.effort.narrow_deviations };
        let batch = if source.is_remote() { BATCH_BYTES_MAX / (PAGE_ROWS * size) } else { LOCAL_BATCH };
        for rows in rows.chunks(batch) {
            let rows = &rows[..rows.partition_point(|row| row.high >= pool.threshold)];
            if rows.is_empty() {
                break;
            }
            let mut units: Vec<Unit> =
                rows.iter().map(|row| reader.unit(source, row.index, row.slot / PAGE_ROWS as u32)).collect();
            if !units.iter().all(|unit| reader.has(unit)) {
                reader.fetch(source, index_of, units.iter_mut())?;
            }
            let bytes_of = |at: usize| {
                let page = reader.bytes(index_of(units.get(at)?.index), &units[at])?;
                page.get(rows[at].slot as usize % PAGE_ROWS * size..)?.get(..size)
            };
            let codes: Vec<_> = (0..rows.len()).map(|at| bytes_of(at).unwrap_or_default()).collect();
            for (at, row) in rows.iter().enumerate() {
                if row.high < pool.threshold {
                    break;
                }
                if at % ROWS_AHEAD == 0 {
                    let next = || codes[at..].iter().copied().take(ROWS_AHEAD);
                    next().for_each(prefetch_pages);
                    next().for_each(prefetch);
                }
                let (cosine, error) = self.query.refine(codes[at], row.centre);
                let margin = error * deviations;
                let [low, high] = self
                    .query
                    .scores([cosine - margin, cosine + margin], || index_of(row.index).norms.of(row.row));
                if high >= pool.threshold && !source.is_deleted(row.index as usize, row.row) {
                    pool.offer(BoundedRow { high, ..*row }, low);
                }
                work.rows_refined += 1;
            }
        }
        Ok(pool.finish(self.effort.candidates_max))
    }
}
