//! The first rows of an order. They are found first, all of them, and read as they are wanted: only the winners' columns are fetched.

use super::{QueryError, Ranks, RowFilter, in_namespace};
use crate::view::NamespaceView;
use siltstone_core::{Entry, EntryFlags, RowAddress};
use siltstone_query::Expr;
use siltstone_runtime::usage;
use siltstone_segment::{RowPosition, RowSource, ScoredRow, ScoringTerms, TextStatistics, TimeOrder};

/// Which rows come first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    /// The best where the query has words that score, else the newest.
    Natural,
    /// By BM25; ties newest first.
    Best,
    /// By time, newest first.
    Newest,
    /// By time, oldest first.
    Oldest,
}

/// What an order means for one query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Sorting {
    ByWords,
    ByTime(TimeOrder),
}

impl Order {
    fn sorting(self, terms: &ScoringTerms) -> Sorting {
        match self {
            Self::Natural if terms.is_empty() => Sorting::ByTime(TimeOrder::Newest),
            Self::Natural | Self::Best => Sorting::ByWords,
            Self::Newest => Sorting::ByTime(TimeOrder::Newest),
            Self::Oldest => Sorting::ByTime(TimeOrder::Oldest),
        }
    }
}

/// A row of the answer.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundRow {
    /// Where it lives.
    pub address: RowAddress,
    /// The entry, its timestamp set.
    pub entry: Entry,
    /// What was noticed about it at arrival.
    pub flags: EntryFlags,
    /// BM25, 0 where the order is by time; the score of words and vector where the order is by meaning.
    pub score: f32,
    /// Why it stands where it stands, where the order is by meaning.
    pub ranks: Option<Ranks>,
    /// How far its vector is, where rows are searched by their vectors.
    pub distance: Option<f32>,
}

/// A row of an answer whose columns are not read yet.
#[derive(Clone, PartialEq, Debug)]
pub struct Hit {
    /// The number of its namespace in the view.
    pub(super) namespace: usize,
    /// Where it lives.
    pub address: RowAddress,
    /// As [`FoundRow::score`].
    pub score: f32,
    /// As [`FoundRow::ranks`].
    pub ranks: Option<Ranks>,
    /// As [`FoundRow::distance`].
    pub distance: Option<f32>,
}

impl Hit {
    pub(super) const fn new(namespace: usize, address: RowAddress, score: f32) -> Self {
        Self { namespace, address, score, ranks: None, distance: None }
    }

    /// Reads the row's columns, from the view that it was found on. Blocks where they must be fetched.
    ///
    /// # Errors
    /// [`QueryError::View`] when they can't be.
    pub fn read(&self, views: &[NamespaceView]) -> Result<FoundRow, QueryError> {
        let Self { namespace, address, score, ranks, distance } = *self;
        Ok(FoundRow { ranks, distance, ..found_row(&views[namespace], address, score)? })
    }
}

/// Rows of an answer that somebody has already.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ResumePoint {
    /// How many.
    pub rows: usize,
    /// The last of them.
    pub last: RowPosition,
}

/// Finds the first `limit` rows in the order, and reads them.
pub fn search(views: &[NamespaceView], filter: &RowFilter, order: Order, limit: usize) -> Result<Vec<FoundRow>, QueryError> {
    find(views, filter, order, limit, None)?.iter().map(|hit| hit.read(views)).collect()
}

/// Finds the first `limit` rows in the order, without those that are `given`. Where the order is by time they go on behind the last of those,
/// whatever has come since.
pub fn find(views: &[NamespaceView], filter: &RowFilter, order: Order, limit: usize, given: Option<ResumePoint>) -> Result<Vec<Hit>, QueryError> {
    let sorting = order.sorting(&ScoringTerms::of(&filter.expr));
    let (limit, skipped, after) = match (sorting, given) {
        (_, None) => (limit, 0, None),
        (Sorting::ByWords, Some(given)) => (limit, given.rows, None),
        (Sorting::ByTime(_), Some(given)) => (limit.saturating_sub(given.rows), 0, Some(given.last)),
    };
    let mut found: Vec<(usize, ScoredRow)> = Vec::new();
    for (at, view) in views.iter().enumerate() {
        let expr = filter.for_namespace(view.name());
        if expr == Expr::Nothing {
            continue;
        }
        let rows = match sorting {
            Sorting::ByWords => best_by_own_words(view, &expr, limit)?,
            Sorting::ByTime(order) => first_in(view, &expr, order, limit, after)?,
        };
        found.extend(rows.into_iter().map(|row| (at, row)));
    }
    found.sort_unstable_by(|(_, left), (_, right)| match sorting {
        Sorting::ByWords => left.best_first(right),
        Sorting::ByTime(order) => order.turn(right.position).cmp(&order.turn(left.position)),
    });
    found.truncate(limit);
    Ok(found.into_iter().skip(skipped).map(|(at, row)| Hit::new(at, row.position.address, row.score)).collect())
}

/// BM25's statistics are those of (namespace, index, view): gathered over all sources before any of them scores (RK-1).
fn best_by_own_words(view: &NamespaceView, expr: &Expr, limit: usize) -> Result<Vec<ScoredRow>, QueryError> {
    let terms = ScoringTerms::of(expr);
    let mut statistics = TextStatistics::default();
    for source in view.sources() {
        usage::check()?;
        statistics.add(&source.statistics(&terms).map_err(in_namespace(view))?);
    }
    best_in(view, expr, &terms, &statistics, limit)
}

/// The best rows by the words of `terms`, of a whole view's statistics.
pub(super) fn best_in(
    view: &NamespaceView,
    expr: &Expr,
    terms: &ScoringTerms,
    statistics: &TextStatistics,
    limit: usize,
) -> Result<Vec<ScoredRow>, QueryError> {
    let mut rows = Vec::new();
    for source in view.sources() {
        usage::check()?;
        rows.extend(source.top_k(expr, terms, statistics, limit).map_err(in_namespace(view))?);
        rows.sort_unstable_by(ScoredRow::best_first);
        rows.truncate(limit);
    }
    Ok(rows)
}

/// The first rows by time. Sources are asked from the one that begins first in the order on; one that begins behind all that was found is not asked.
pub(super) fn first_in(
    view: &NamespaceView,
    expr: &Expr,
    order: TimeOrder,
    limit: usize,
    after: Option<RowPosition>,
) -> Result<Vec<ScoredRow>, QueryError> {
    let mut sources: Vec<_> = view.sources().iter().filter_map(|source| Some((order.turn_bounds(source.time_bounds_ns()?).1, source))).collect();
    sources.sort_by_key(|(first, _)| std::cmp::Reverse(*first));
    let mut found: Vec<RowPosition> = Vec::new();
    for (first, source) in sources {
        usage::check()?;
        if found.len() >= limit && found.last().is_some_and(|last| order.turn(*last).timestamp_ns > first) {
            break;
        }
        found.extend(source.by_time(expr, order, limit, after).map_err(in_namespace(view))?);
        found.sort_unstable_by_key(|position| std::cmp::Reverse(order.turn(*position)));
        found.truncate(limit);
    }
    Ok(found.into_iter().map(|position| ScoredRow { score: 0.0, position }).collect())
}

/// The matching rows of one source of a view, oldest first: what a tail shows.
pub fn rows_of(view: &NamespaceView, source: &dyn RowSource, expr: &Expr) -> Result<Vec<FoundRow>, QueryError> {
    if *expr == Expr::Nothing {
        return Ok(Vec::new());
    }
    let matches = source.rows(expr).map_err(in_namespace(view))?;
    let mut rows = matches.iter().map(|address| found_row(view, address, 0.0)).collect::<Result<Vec<_>, _>>()?;
    rows.sort_by_key(|row| (row.entry.timestamp_ns, row.address));
    Ok(rows)
}

/// Gives rows the numbers of their vectors.
///
/// # Errors
/// [`QueryError::View`] when they can't be fetched.
pub fn load_entry_vectors(views: &[NamespaceView], rows: &mut [FoundRow]) -> Result<(), QueryError> {
    for row in rows.iter_mut().filter(|row| row.entry.vectors.iter().any(|vector| vector.values.is_empty())) {
        if let Some(view) = views.iter().find(|view| view.name() == row.entry.namespace) {
            row.entry.vectors = view.entry_vectors_of(row.address)?;
        }
    }
    Ok(())
}

/// The row at an address of a namespace, with its columns.
///
/// # Errors
/// [`QueryError::View`] when they can't be fetched.
pub(crate) fn found_row(view: &NamespaceView, address: RowAddress, score: f32) -> Result<FoundRow, QueryError> {
    let (entry, flags) = view.entry(address)?;
    Ok(FoundRow { address, entry, flags, score, ranks: None, distance: None })
}
