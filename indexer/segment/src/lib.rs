//! Segments: an index's read-only structures over chunks of one namespace (NS-1). This crate builds, merges,
//! opens and queries them, and evaluates the same queries by scanning live rows.
//!
//! The code is synchronous and does no I/O of its own. Not handled here: object stores, caches and the
//! manifest. A [`SegmentSource`] provides the pages of a segment, and a [`ChunkFetcher`] the columns of its
//! rows.

mod build;
mod column;
mod decimal;
mod dictionary;
mod error;
mod extract;
mod fetch;
mod field_column;
mod footer;
mod ids;
mod irregular;
mod key;
mod layout;
mod leaf;
mod merge;
mod named;
mod needle;
mod pattern_tokens;
mod patterns;
mod postings;
mod query;
mod rank;
mod reader;
mod scan;
mod source;
mod token_index;
mod wire;
mod words;

pub use build::SegmentBuilder;
pub use column::{Column, ColumnBuilder, difference, intersection, union};
pub use error::{FetchError, SegmentError};
pub use extract::{BodyExtractor, ExtractedColumns, LineShape, PatternRule, SlotWriter};
pub use fetch::{ChunkAccess, ChunkFetcher, ChunkRows};
pub use footer::{SegmentBytes, SegmentFooter};
pub use leaf::{
    Batch, BatchVisitor, Leaf, LeafPart, LeafPatterns, LeafPlan, Matches, OutdatedSegment, PatternCount,
    PatternLookup, PatternRows, Ranking, RowPosition, ScanLeaf, ScanRequest, ScanSlice, ScoredRow,
    ScoringTerms, SegmentLeaf, StoredColumn, TextStatistics, TimeOrder, ValueRow, first_by_time,
};
pub use merge::merge;
pub use named::{BuiltIndexSegment, IndexLeaf, IndexMapping, IndexSegmentBuilder, WordSearch};
pub use rank::words_bound;
pub use reader::{ChunkSummary, PageRequest, Segment, SegmentReader, required_id};
pub use scan::scan_matches;
pub use source::{CachedValue, SegmentKey, SegmentSource};
pub use wire::namespace_of;
