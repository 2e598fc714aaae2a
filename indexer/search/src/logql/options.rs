//! The settings of one LogQL request, and what is reported about it besides its result.

use siltstone_runtime::usage::QueryLimits;

/// The most lines that are read to measure the size of streams: about 0.2 s of work.
const MEASURED_LINES_MAX: u64 = 20_000;

/// The settings of a request.
#[derive(Clone, Copy, Debug)]
pub struct LogQlOptions {
    /// The maximum number of series in a result.
    pub series_max: usize,
    /// Whether further series are omitted instead of failing the query.
    pub truncates: bool,
    /// The minimum time between two lines of a result. Lines in between are skipped.
    pub interval_ns: u64,
    /// The most lines that are read to measure the size of streams.
    pub measured_lines_max: usize,
}

impl From<&QueryLimits> for LogQlOptions {
    fn from(limits: &QueryLimits) -> Self {
        // A size is estimated from fewer lines rather than failing at the row limit.
        let measured_lines_max = MEASURED_LINES_MAX.min(limits.rows_max / 4) as usize;
        Self { series_max: limits.logql_series_max, truncates: false, interval_ns: 0, measured_lines_max }
    }
}

/// Warnings and statistics of the queries of a request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogQlReport {
    /// Warnings about discarded entries in the time range of the last query.
    pub discards: Vec<String>,
    /// Whether a quantile came from a sketch, because its values did not fit into memory.
    pub is_approximate: bool,
    /// Whether series were omitted.
    pub is_truncated: bool,
    /// The entries that were scanned because the backfill of the selected index has not reached them.
    pub unindexed_entries: u64,
    /// The entries that were searched, whether through an index or by reading them.
    pub lines: u64,
    /// Their bytes, estimated from the mean size of a line.
    pub bytes: u64,
}
