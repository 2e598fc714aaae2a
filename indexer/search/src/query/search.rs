//! The first rows of an order. Their addresses are found first, and only the winners' columns are fetched.

use super::{QueryError, Ranks, RowFilter};
use crate::executor::{execute, execute_on, namespace_places};
use crate::plan::Plan;
use crate::plan::count::Probe;
use crate::plan::rank::{ByTime, Statistics, TopK};
use crate::plan::sort::Sort;
use crate::view::NamespaceView;
use siltstone_core::{Entry, EntryFlags, RowAddress};
use siltstone_query::{EntryField, Expr, SortKey};
use siltstone_segment::{Leaf, RowPosition, ScoringTerms, TimeOrder};

/// Which rows come first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    /// The best first if the query has scoring terms, and otherwise the newest.
    Natural,
    /// By BM25; ties newest first.
    Best,
    /// By time, newest first.
    Newest,
    /// By time, oldest first.
    Oldest,
}

impl Order {
    /// Returns the time order that this means for a query, or `None` if it ranks by words.
    pub(crate) fn by_time(self, terms: &ScoringTerms) -> Option<TimeOrder> {
        match self {
            Self::Natural | Self::Best if !terms.is_empty() => None,
            Self::Oldest => Some(TimeOrder::Oldest),
            _ => Some(TimeOrder::Newest),
        }
    }
}

/// A result row.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundRow {
    /// Its address.
    pub address: RowAddress,
    /// The entry, its timestamp set.
    pub entry: Entry,
    /// The flags set on arrival.
    pub flags: EntryFlags,
    /// The BM25 score, or 0 in time order. For semantic search, the combined score.
    pub score: f32,
    /// For semantic search, the components of the score.
    pub ranks: Option<Ranks>,
    /// For vector search, the distance from the query vector.
    pub distance: Option<f32>,
    /// The bytes of the body that match the query, if the request asks for them.
    pub highlights: Vec<std::ops::Range<usize>>,
}

impl FoundRow {
    /// Sets the highlights for an expression that the row matches.
    pub(crate) fn highlight(&mut self, expr: &Expr, view: &NamespaceView) -> Result<(), QueryError> {
        siltstone_runtime::usage::check()?;
        let analyzed = view.index().map(|index| index.highlight_expr(expr, &self.entry.body));
        self.highlights = siltstone_query::highlight(
            analyzed.as_ref().unwrap_or(expr),
            &self.entry.body,
            siltstone_query::predicate::is_matching,
        );
        Ok(())
    }
}

/// A result row whose columns have not been read yet.
#[derive(Clone, PartialEq, Debug)]
pub struct Hit {
    /// The number of its namespace in the view.
    pub(crate) namespace: usize,
    /// Its address.
    pub address: RowAddress,
    /// As [`FoundRow::score`].
    pub score: f32,
    /// As [`FoundRow::ranks`].
    pub ranks: Option<Ranks>,
    /// As [`FoundRow::distance`].
    pub distance: Option<f32>,
}

impl Hit {
    pub(crate) const fn new(namespace: usize, address: RowAddress, score: f32) -> Self {
        Self { namespace, address, score, ranks: None, distance: None }
    }

    /// Reads the row's columns, from the view that it was found on. Blocks where they must be fetched.
    ///
    /// # Errors
    /// [`QueryError::View`] when they can't be.
    pub fn read(&self, views: &[NamespaceView]) -> Result<FoundRow, QueryError> {
        let Self { namespace, address, score, ranks, distance } = *self;
        // The hits of a vector search are nearly all in different chunks.
        let (entry, flags) = if distance.is_some() {
            views[namespace].isolated_entry(address)?
        } else {
            views[namespace].entry(address)?
        };
        Ok(FoundRow { address, entry, flags, score, ranks, distance, highlights: Vec::new() })
    }
}

/// The rows that earlier pages returned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ResumePoint {
    /// How many.
    pub rows: usize,
    /// The last of them.
    pub last: RowPosition,
}

impl ResumePoint {
    /// Returns where the next page begins in a ranking. Deletes, new rows and deeper approximate searches
    /// move the rows of earlier pages, so skipping a number of rows would omit or repeat some. Returns `None`
    /// if the last row is not among the hits.
    pub(crate) fn position_in(&self, hits: &[Hit]) -> Option<usize> {
        hits.iter().position(|hit| hit.address == self.last.address).map(|index| index + 1)
    }
}

/// Finds the first `limit` rows in the order, and reads them.
pub fn search(
    views: &[NamespaceView],
    filter: &RowFilter,
    order: Order,
    limit: usize,
) -> Result<Vec<FoundRow>, QueryError> {
    find(views, filter, order, limit, None)?.iter().map(|hit| hit.read(views)).collect()
}

/// Returns the time order that an order means for a filter, or `None` if it ranks by words.
pub(crate) fn time_order(views: &[NamespaceView], filter: &RowFilter, order: Order) -> Option<TimeOrder> {
    // Ranking happens within the index, which cannot evaluate the conditions of stages.
    if filter.expr.is_staged() {
        return order.by_time(&ScoringTerms::of(&Expr::All));
    }
    // In a named index, a condition on a text field scores too.
    let mut indexed =
        views.iter().filter_map(NamespaceView::index).map(|index| index.scoring_terms(&filter.expr));
    order.by_time(&indexed.find(|terms| !terms.is_empty()).unwrap_or_else(|| ScoringTerms::of(&filter.expr)))
}

/// Finds the first `limit` rows in the order. A time order continues after the last row of earlier
/// pages. A ranking starts from its first row.
pub fn find(
    views: &[NamespaceView],
    filter: &RowFilter,
    order: Order,
    limit: usize,
    given: Option<ResumePoint>,
) -> Result<Vec<Hit>, QueryError> {
    let skipped = given.map_or(0, |given| given.rows);
    if let Some(order) = time_order(views, filter, order) {
        let collector = ByTime {
            order,
            limit: limit.saturating_sub(skipped),
            after: given.map(|given| given.last),
            stages: None,
        };
        return Ok(first_rows(views, filter, collector)?
            .into_iter()
            .map(|(place, row)| Hit::new(place, row.address, 0.0))
            .collect());
    }
    // Statistics need every segment of a namespace, so segments outside the time range are opened only if
    // there is something to score.
    let range = filter.range.intersect(&filter.expr.time_bounds());
    let has_other_segments =
        views.iter().flat_map(NamespaceView::leaves).any(|leaf| !range.overlaps(leaf.bounds_ns));
    if has_other_segments
        && execute(views, Plan { filter: filter.clone(), collector: Probe(vec![Expr::All]) })?.is_empty()
    {
        return Ok(Vec::new());
    }
    // A condition on the namespace may remove terms, so namespaces are ranked together only if they have the
    // same ones.
    let terms_in = |view: &NamespaceView| {
        Some(filter.for_namespace(view.name()))
            .filter(|expr| {
                *expr != Expr::Nothing && view.leaves().iter().any(|leaf| range.overlaps(leaf.bounds_ns))
            })
            .map(|expr| view.scoring_terms(&expr))
    };
    let (of_views, place_of, mut found) =
        (views.iter().map(terms_in).collect::<Vec<_>>(), namespace_places(views), Vec::new());
    for (place, terms) in
        of_views.iter().enumerate().filter_map(|(place, terms)| Some((place, terms.as_ref()?)))
    {
        if !of_views[..place].contains(&of_views[place]) {
            let ids: Vec<_> = views
                .iter()
                .zip(&of_views)
                .filter(|(_, other)| **other == of_views[place])
                .map(|(view, _)| view.id())
                .collect();
            let select = |view: &NamespaceView, _: &_| ids.len() == views.len() || ids.contains(&view.id());
            let statistics = execute_on(
                views,
                Plan { filter: Expr::All.into(), collector: Statistics(terms.clone()) },
                &select,
            )?;
            let collector = TopK { conditions: vec![Expr::All], terms: terms.clone(), statistics, limit };
            found.extend(
                execute_on(views, Plan { filter: filter.clone(), collector }, &select)?
                    .into_values()
                    .flatten(),
            );
        }
    }
    found.sort_by(|(_, left), (_, right)| left.best_first(right));
    found
        .into_iter()
        .take(limit)
        .map(|(namespace, row)| Ok(Hit::new(place_of(namespace)?, row.position.address, row.score)))
        .collect()
}

/// Finds the first rows in time order, each with the index of its namespace in `views`.
pub(crate) fn first_rows(
    views: &[NamespaceView],
    filter: &RowFilter,
    collector: ByTime,
) -> Result<Vec<(usize, RowPosition)>, QueryError> {
    let (rows, place_of) =
        (execute(views, Plan { filter: filter.clone(), collector })?, namespace_places(views));
    rows.into_iter().map(|(namespace, row)| Ok((place_of(namespace)?, row))).collect()
}

/// Finds the first rows of one namespace in time order.
pub(super) fn first_in(
    view: &NamespaceView,
    expr: &Expr,
    order: TimeOrder,
    limit: usize,
) -> Result<Vec<RowPosition>, QueryError> {
    let rows = first_rows(
        std::slice::from_ref(view),
        &expr.clone().into(),
        ByTime { order, limit, after: None, stages: None },
    )?;
    Ok(rows.into_iter().map(|(_, row)| row).collect())
}

/// Finds the first `limit` rows by the values of fields.
pub(crate) fn find_sorted(
    views: &[NamespaceView],
    filter: &RowFilter,
    keys: Vec<SortKey<EntryField>>,
    limit: usize,
) -> Result<Vec<Hit>, QueryError> {
    let (rows, place_of) = (
        execute(views, Plan { filter: filter.clone(), collector: Sort { keys, limit } })?,
        namespace_places(views),
    );
    rows.into_iter().map(|row| Ok(Hit::new(place_of(row.namespace)?, row.position.address, 0.0))).collect()
}

/// Returns the matches among the new rows of a live tail, oldest first.
pub fn rows_of(view: &NamespaceView, leaf: &dyn Leaf, expr: &Expr) -> Result<Vec<FoundRow>, QueryError> {
    let matches =
        leaf.rows(expr).map_err(|source| QueryError::Source { namespace: view.name().to_owned(), source })?;
    let mut rows =
        matches.iter().map(|address| found_row(view, address, 0.0)).collect::<Result<Vec<_>, _>>()?;
    rows.sort_by_key(|row| (row.entry.timestamp_ns, row.address));
    Ok(rows)
}

/// Loads the elements of the rows' vectors.
///
/// # Errors
/// [`QueryError::View`] when they can't be fetched.
pub fn load_entry_vectors(views: &[NamespaceView], rows: &mut [FoundRow]) -> Result<(), QueryError> {
    for row in rows.iter_mut().filter(|row| row.entry.vectors.iter().any(|vector| vector.values.is_empty())) {
        if let Some(view) = views.iter().find(|view| row.entry.namespace == view.name()) {
            row.entry.vectors = view.entry_vectors_of(row.address)?;
            view.add_bytes(
                row.entry.vectors.iter().map(|vector| size_of_val(vector.values.as_slice())).sum(),
            )?;
        }
    }
    Ok(())
}

/// The row at an address of a namespace, with its columns.
///
/// # Errors
/// [`QueryError::View`] when they can't be fetched.
pub(crate) fn found_row(
    view: &NamespaceView,
    address: RowAddress,
    score: f32,
) -> Result<FoundRow, QueryError> {
    let (entry, flags) = view.entry(address)?;
    Ok(FoundRow { address, entry, flags, score, ranks: None, distance: None, highlights: Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_continues_after_the_last_row_even_if_the_ranking_changed() {
        let given =
            ResumePoint { rows: 2, last: RowPosition { timestamp_ns: 0, address: RowAddress::from_u64(2) } };
        let position = |rows: &[u64]| {
            given.position_in(
                &rows.iter().map(|row| Hit::new(0, RowAddress::from_u64(*row), 0.0)).collect::<Vec<_>>(),
            )
        };
        assert_eq!(
            [position(&[1, 2, 3]), position(&[9, 1, 2, 3]), position(&[1, 9, 3])],
            [Some(2), Some(3), None]
        );
    }
}
