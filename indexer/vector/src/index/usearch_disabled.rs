//! Replaces `usearch` in a binary without that feature.

use super::VectorIndex;
use crate::error::VectorError;
use crate::threads::Threads;

/// Always fails, because this binary does not contain usearch.
pub fn with_usearch(_: Box<dyn VectorIndex>, _: Threads) -> Result<Box<dyn VectorIndex>, VectorError> {
    Err(VectorError::Layout { reason: "this binary was built without usearch" })
}
