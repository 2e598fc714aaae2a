//! Writes slices into an envelope of kind [`ObjectKind::Batch`].

use super::slice::SliceEncoder;
use crate::container::{ObjectBytes, ObjectKind, ObjectWriter, SectionKind};
use crate::manifest::CheckedRange;
use crate::rows::Rows;

/// Builds one batch.
pub struct BatchWriter {
    object: ObjectWriter,
    encoder: SliceEncoder,
    slice: Vec<u8>,
}

impl Default for BatchWriter {
    fn default() -> Self {
        Self::new()
    }
}

impl BatchWriter {
    /// An empty batch.
    #[must_use]
    pub fn new() -> Self {
        Self {
            object: ObjectWriter::new(ObjectKind::Batch),
            encoder: SliceEncoder::default(),
            slice: Vec::new(),
        }
    }

    /// Reserves room for lines of this total size, which rarely compress to more than half.
    pub fn reserve(&mut self, body_bytes: usize) {
        self.object.reserve(body_bytes / 2);
    }

    /// Appends rows as a slice. The commit references the returned range, and
    /// [`decode_slice`](super::decode_slice) verifies it.
    ///
    /// # Panics
    /// If the batch would exceed the maximum object size (see [`ObjectWriter::add`]). Writers flush long
    /// before that.
    pub fn add_slice(&mut self, rows: &Rows) -> CheckedRange {
        self.slice.clear();
        self.encoder.encode(rows, &mut self.slice);
        self.object.add(SectionKind::Slice, &self.slice)
    }

    /// How many bytes the batch has so far.
    #[must_use]
    pub fn len_bytes(&self) -> usize {
        self.object.len_bytes()
    }

    /// Returns the complete object, which must be in the object store before any commit references it (MF-1).
    #[must_use]
    pub fn finish(self) -> ObjectBytes {
        self.object.finish()
    }
}
