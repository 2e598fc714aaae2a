//! The first bytes of an index, which specify its version and the length of its header.

use super::cursor::Cursor;
use super::{MAGIC, VERSION_CLUSTERED, VERSION_LABELS};
use crate::error::VectorError;

/// The decoded start of an index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IndexPrefix {
    pub(crate) has_labels: bool,
    /// The length of its header.
    pub head_bytes: u64,
}

impl IndexPrefix {
    pub(crate) const BYTES: usize = 16;

    /// Decodes the start of an index. Version 1 counts as corrupt, because the manifest identifies such
    /// indexes and they are rebuilt without being read.
    pub fn parse(bytes: &[u8]) -> Result<Self, VectorError> {
        let mut cursor = Cursor::new("head", bytes);
        if cursor.take(8)? != MAGIC {
            return Err(cursor.corrupt("not a vector index"));
        }
        match cursor.u32()? {
            ..VERSION_CLUSTERED => Err(cursor.corrupt("not a clustered index")),
            version @ (VERSION_CLUSTERED | VERSION_LABELS) => {
                Ok(Self { has_labels: version == VERSION_LABELS, head_bytes: cursor.u32()?.into() })
            }
            version => Err(VectorError::Version { version, known: VERSION_LABELS }),
        }
    }
}
