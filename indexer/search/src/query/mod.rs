//! The results of queries on one view. Each function compiles its request to plans, has the executor run
//! them, and finishes their states.
//!
//! This code is synchronous and runs on query threads, where fetchers may block. Not handled here: opening a
//! view, transport and parsing.

mod changes;
mod count;
mod count_by;
mod dedup;
mod entry_vectors;
mod explain;
mod fields;
mod groups;
mod histogram;
mod near;
mod nearest;
mod pattern_groups;
mod patterns;
mod prefetch;
mod rerank;
mod rollouts;
mod search;
mod similarity;
mod stats;
mod step;
mod subquery;
mod suspects;
mod table;
mod values;

pub(crate) use changes::changes;
pub use changes::{Changes, FoundChange};
pub use count::{Counts, count};
pub use count_by::{ValueCount, ValueCounts, count_by};
pub(crate) use dedup::dedup;
pub use entry_vectors::{
    EntryVectorQuery, EntryVectorRows, VectorSearchMode, VectorSource, count_entry_vectors,
    explain_entry_vectors, search_entry_vectors, serve_vector_searches,
};
pub(crate) use entry_vectors::{StartedSearch, start_entry_vector_search};
pub use explain::explain;
pub use fields::{attribute_names, field_names};
pub(crate) use fields::{
    field_of_alias, has_field, hint_range, probe, suggest_replacement, tag_hint, unpurged_field_names,
};
pub use groups::extent;
pub(crate) use groups::{count_groups, for_each_partition};
pub(crate) use histogram::bounds_of;
pub use histogram::{Histogram, histogram};
pub use near::{Collapse, Ranks, SemanticQuery, SemanticRows, search_near};
pub use nearest::nearest_patterns;
pub use pattern_groups::PatternGroup;
pub use patterns::{FoundPattern, PatternRank, Patterns, pattern_bytes, patterns};
pub use prefetch::prefetch;
pub use rollouts::{FoundRollout, Rollouts, rollouts};
pub use search::{FoundRow, Hit, Order, ResumePoint, find, load_entry_vectors, rows_of, search};
pub(crate) use search::{find_sorted, first_rows, time_order};
pub(crate) use stats::{StatsResult, array_hint, stats};
pub use step::choose_step_ns;
pub(crate) use subquery::subquery_values;
pub(crate) use suspects::{rows_by_time, suspects};
pub(crate) use table::fetch_fields;
pub use table::{ColumnKind, Table, TableColumn};
pub use values::rows_with_values;

pub use siltstone_vector::{IndexLayout, Metric};

pub use crate::executor::QueryError;
pub use crate::plan::RowFilter;
