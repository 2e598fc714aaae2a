//! Segments: an index's read-only structures over chunks of one namespace (NS-1). This crate builds, merges, opens and queries them, and
//! evaluates the same queries by scanning live rows.
//!
//! The code is synchronous and pure: bytes and rows in, bytes and results out. Not handled here: object stores, async, the manifest, and row
//! columns (packs), which a [`ChunkFetcher`] provides when a query needs them.

mod body_field;
mod build;
mod column;
mod dictionary;
mod error;
mod fetch;
mod field_column;
mod irregular;
mod key;
mod layout;
mod leaf;
mod merge;
mod needle;
mod needle_cache;
mod pattern_tokens;
mod patterns;
mod postings;
mod predicate;
mod query;
mod rank;
mod reader;
mod scan;
mod wire;
mod words;

pub use build::SegmentBuilder;
pub use column::{Column, ColumnBuilder, difference, intersection, union};
pub use error::{FetchError, SegmentError};
pub use fetch::{ChunkFetcher, ChunkRows};
pub use field_column::{BodyExtractor, ChunkField, ChunkVariables, ExtractedColumns, PatternRule};
pub use leaf::{
    Batch, BatchVisitor, Leaf, LeafPart, LeafPatterns, LeafPlan, Matches, OutdatedSegment, PatternCount, PatternLookup, PatternRows, RowPosition,
    ScanLeaf, ScanRequest, ScanSlice, ScoredRow, ScoringTerms, SegmentLeaf, StoredColumn, TextStatistics, TimeOrder, first_by_time,
};
pub use merge::merge;
pub use rank::words_bound;
pub use reader::{ChunkSummary, SegmentReader};
pub use scan::scan_matches;
