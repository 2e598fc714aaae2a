//! Where the bytes of a segment come from, and where everything that is decoded from them is cached.

use crate::error::{FetchError, SegmentError};
use bytes::Bytes;
use std::any::Any;
use std::ops::Range;
use std::sync::Arc;

/// A cached value. Its key determines its type.
pub type CachedValue = Arc<dyn Any + Send + Sync>;

/// Identifies a value that is derived from one segment.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SegmentKey(pub(crate) Derived);

impl SegmentKey {
    /// Whether the value is the in-memory index of a chunk that is searched often.
    #[must_use]
    pub const fn is_index(&self) -> bool {
        matches!(self.0, Derived::TokenIndex(_))
    }

    /// Whether the value is the result of a part of a query, and of no use to other queries.
    #[must_use]
    pub const fn is_result(&self) -> bool {
        matches!(
            self.0,
            Derived::Substring(..)
                | Derived::Phrase(..)
                | Derived::Id(_)
                | Derived::Number(_)
                | Derived::MatchingIds(..)
        )
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Derived {
    /// A page, by block and number.
    Page(u8, u32),
    Tables,
    CellsByPattern,
    PatternSizes,
    PatternTimes,
    LengthBounds,
    /// Whether the patterns are masked first.
    PatternsByHash(bool),
    Irregular,
    ContextPatterns,
    EscapedRows,
    EscapedBytes,
    FieldNames,
    AttributeNames,
    /// The chunks that may have a field.
    NamedChunks(Arc<str>),
    /// By the first pattern of the group.
    PatternTokens(u32),
    /// By chunk ordinal.
    TokenIndex(u32),
    /// The work that was spent on each chunk without one.
    ScanCosts,
    /// A substring's rows in a chunk or its candidates in the segment, and whether case is ignored.
    Substring(Option<u32>, Arc<str>, bool),
    /// The rows that have an id token.
    Id(Arc<str>),
    /// The same for a number of version 4.
    Number(Arc<str>),
    /// A phrase's rows in a chunk, or its candidates in the segment.
    Phrase(Option<u32>, Arc<[String]>),
    /// The rows of a chunk that have a matching id token.
    MatchingIds(u32, siltstone_query::SpanWord),
    /// By the version of the deleted rows.
    Deletions(u64),
    /// By chunk ordinal and field name.
    FieldColumn(u32, Arc<str>),
    FieldBounds(u32, Arc<str>),
    /// By chunk ordinal.
    LineLengths(u32),
    /// By chunk ordinal.
    SearchedColumns(u32),
    /// By chunk ordinal and extractor key.
    Extracted(u32, Arc<str>),
}

/// Provides one segment. Called concurrently from query threads; an implementation may block.
pub trait SegmentSource: Send + Sync {
    /// Reads a range, relative to the segment's first byte.
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError>;

    /// Returns a value if it is cached.
    fn get(&self, _key: &SegmentKey) -> Option<CachedValue> {
        None
    }

    /// Returns a cached value, or else that of `load`, which also returns its size in bytes. Concurrent
    /// callers may share one load.
    fn get_or_load(
        &self,
        _key: SegmentKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        load().map(|(value, _)| value)
    }

    /// Caches a value of some size in place of any earlier one.
    fn replace(&self, _key: SegmentKey, _value: CachedValue, _bytes: usize) {}

    /// Whether the cache accepts another [index](SegmentKey::is_index).
    fn has_room_for_index(&self) -> bool {
        false
    }

    /// Fails if the query should stop. Long loops over cached data call this, because they read nothing.
    fn check_cancelled(&self) -> Result<(), FetchError> {
        Ok(())
    }

    /// Reports that bytes from this source were corrupt, and adds their location to the error.
    fn corrupt(&self, error: SegmentError) -> SegmentError {
        error
    }
}

/// A whole segment in memory, without a cache.
impl SegmentSource for Bytes {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        let end = range.end.min(self.len() as u64);
        Ok(self.slice(range.start.min(end) as usize..end as usize))
    }
}
