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

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Derived {
    /// A page, by block and number.
    Page(u8, u32),
    Tables,
    CellsByPattern,
    PatternSizes,
    PatternTimes,
    PatternsByHash,
    ContextPatterns,
    FieldNames,
    AttributeNames,
    /// The patterns that may have a field.
    NamedPatterns(Arc<str>),
    /// The patterns that contain a phrase.
    PhrasePatterns(Arc<[String]>),
    /// The rows that contain a substring, and whether case is ignored.
    Substring(Arc<str>, bool),
    /// The rows that have an id token, or one with this prefix.
    Ids(Arc<str>, bool),
    /// By chunk ordinal and field name.
    FieldColumn(u32, Arc<str>),
    FieldBounds(u32, Arc<str>),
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

    /// Returns a cached value, or else that of `load`, which also returns its size in bytes. Concurrent callers may share one load.
    fn get_or_load(&self, _key: SegmentKey, load: &mut dyn FnMut() -> Option<(CachedValue, usize)>) -> Option<CachedValue> {
        load().map(|(value, _)| value)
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
