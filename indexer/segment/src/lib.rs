//! Segments: an index's read-only structures over chunks of one namespace (NS-1). This crate builds, merges, opens and queries them, and
//! evaluates the same queries by scanning live rows.
//!
//! The code is synchronous and pure: bytes and rows in, bytes and results out. Not handled here: object stores, async, the manifest, and row
//! columns (packs), which a [`ChunkFetcher`] provides when a query needs them.

mod body_field;
mod build;
mod dictionary;
mod error;
mod fetch;
mod field_column;
mod irregular;
mod key;
mod layout;
mod merge;
mod needle;
mod needle_cache;
mod parsed_column;
mod pattern_tokens;
mod patterns;
mod postings;
mod predicate;
mod query;
mod rank;
mod reader;
mod scan;
mod source;
mod wire;
mod words;

pub use build::SegmentBuilder;
pub use error::{FetchError, SegmentError};
pub use fetch::{ChunkFetcher, ChunkRows};
pub use field_column::{ChunkField, ChunkVariables, FieldColumn};
pub use merge::merge;
pub use rank::words_bound;
pub use reader::{ChunkSummary, SegmentReader};
pub use scan::scan_matches;
pub use source::{
    ColumnSelection, GroupColumn, GroupCounts, GroupValues, Matches, MemoryBudget, OutdatedSegment, PatternCount, PatternLookup, PatternRows,
    RowPosition, RowSource, ScanSlice, ScanSource, ScoredRow, ScoringTerms, SegmentSource, SelectedRow, SelectedRows, SourcePatterns, SourcePlan,
    TextStatistics, TimeBuckets, TimeOrder,
};
