//! How many lists a search scans for a recall target. Pure.
//!
//! The constants are fitted to embeddings of logs (`docs/concepts/benchmarks.md`), so a target is an
//! expectation and not a guarantee. A query that is far from all data needs many times the lists of one that
//! resembles a stored vector. A search also continues while it finds nearer rows, which protects data that
//! does not cluster.

/// The recall target of a request that has none.
pub const RECALL_DEFAULT: f32 = 0.98;

/// Scanning this many rows costs less than the rest of a request. With a filter, it is the geometric mean of
/// the scanned rows and their matches.
const ROWS_MIN: f64 = 4_096.0;

/// Finding and opening a list costs as much as scanning this many rows.
const LIST_COST_ROWS: f64 = 24.0;

/// Up to this many rows are all scanned, with bounds so wide that the result is in practice exact.
const THOROUGH_ROWS_MAX: u64 = 10_000;

/// Beyond this many lists, effort is damped, by at most a quarter.
const UNDAMPED_LISTS_MAX: f64 = 150_000.0;

/// Only one in this many near lists counts as effort.
pub(super) const NEAR_LISTS_PER_LIST: usize = 8;

/// Whether a list's centre is about as near as the last result so far. Near-duplicates fill hundreds of such
/// lists, and the order of their centres does not show which has the nearest rows.
pub(super) fn is_near(centre_distance: f32, result_distance: f32) -> bool {
    result_distance.is_finite() && centre_distance < result_distance + (0.75 * result_distance).min(0.04)
}

/// The size of a search.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SearchSize {
    /// The indexes and lists that have a matching row.
    pub(super) indexes: usize,
    pub(super) lists: usize,
    /// The lists without the time range.
    pub(super) lists_at_any_time: usize,
    /// Those of the lists that may contain outliers among other rows.
    pub(super) plain_lists: usize,
    /// The rows of those lists.
    pub(super) rows: u64,
    pub(super) matching_rows: u64,
}

/// The limits of one search.
#[derive(Clone, Copy, Debug)]
pub(super) struct Effort {
    lists: usize,
    lists_min: f64,
    base: f64,
    per_distance: f64,
    /// The half-width of an estimate's bounds, in standard errors.
    pub(super) deviations: f32,
    /// That of the bounds which lose a row only if two estimates are wrong together.
    pub(super) narrow_deviations: f32,
    /// The maximum number of candidates that the caller scores.
    pub(super) candidates_max: usize,
}

impl Effort {
    /// Without `is_routable`, the distance of a centre says little about its rows, and all lists are scanned.
    pub(super) fn new(size: SearchSize, limit: usize, recall: f32, is_routable: bool) -> Self {
        let (lists, is_thorough) = (size.lists as f64, size.rows <= THOROUGH_ROWS_MAX);
        let strictness = f64::from((1.0 - RECALL_DEFAULT) / (1.0 - recall).max(1e-4));
        // Lists that mix outliers with other rows were fitted separately, and need more effort in each term.
        let plain = size.plain_lists as f64 / lists.max(1.0);
        // A filter moves the nearest matches away, like a larger limit does.
        let depth = (limit.max(10) as f64 / 10.0).powf(0.4)
            * (size.rows as f64 / size.matching_rows.max(1) as f64).powf(0.1 + 0.3 * plain);
        // The lists of different indexes overlap, so the nearest rows are spread over more of them.
        let overlap = (size.indexes as f64).powf(0.06);
        let exponent = if strictness < 1.0 { 0.9 - 0.2 * plain } else { 0.9 };
        let damping = (UNDAMPED_LISTS_MAX / lists).powf(0.17 * (1.0 - plain)).clamp(0.75, 1.0);
        // A time range moves the nearest rows away from the query, but not from the centres of their lists.
        let thinning = (lists / size.lists_at_any_time as f64).powf(0.4);
        let factor = strictness.powf(exponent) * depth * overlap * damping * thinning;
        let list_rows = (size.rows as f64 * size.matching_rows.max(1) as f64).sqrt() / lists;
        let deviations = if is_thorough { 5.0 } else { (2.2 + 0.2 * strictness.ln()).max(1.0) as f32 };
        Self {
            lists: size.lists,
            lists_min: if is_thorough || !is_routable {
                lists
            } else {
                ROWS_MIN * (0.9 + 0.1 * plain) / (list_rows + LIST_COST_ROWS * (1.0 - plain))
            },
            base: factor * (0.085 + 0.23 * plain) * lists.powf(0.4),
            per_distance: factor * (1.0 + plain) * lists.powf(0.76),
            deviations,
            narrow_deviations: deviations - 0.7 + 0.45 * plain as f32,
            candidates_max: if is_thorough { size.rows as usize } else { 4 * limit + 32 },
        }
    }

    /// The number of lists to scan, given the cosine distance of the last result so far and the number of the
    /// last list that improved the result. [Near](is_near) lists count only in part.
    pub(super) fn lists(&self, distance: f32, last_improvement: usize) -> usize {
        let distance = f64::from(distance).clamp(0.0, 1.0);
        let lists = self.base + self.per_distance * distance.powf(1.5) + 1.4 * last_improvement as f64;
        (lists.max(self.lists_min).ceil() as usize).min(self.lists)
    }
}
