//! The stub for `transformer` in builds without that feature. It returns an error.

use crate::{EmbedError, Embedder};
use siltstone_core::ModelId;
use std::path::Path;

/// An uninhabited stand-in for the transformer.
pub enum Transformer {}

impl Transformer {
    /// Always fails with [`EmbedError::LeftOut`].
    pub fn open(name: &str, _: &Path) -> Result<Self, EmbedError> {
        Err(EmbedError::LeftOut { name: name.to_owned() })
    }
}

impl Embedder for Transformer {
    fn id(&self) -> &ModelId {
        match *self {}
    }

    fn dimension(&self) -> usize {
        match *self {}
    }

    fn embed(&self, _: &[&str]) -> Result<Vec<f32>, EmbedError> {
        match *self {}
    }
}
