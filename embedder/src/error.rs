//! Errors from loading and running models.

use siltstone_core::ErrorKind;

/// An error loading or running a model.
#[derive(Debug, thiserror::Error)]
pub enum EmbedError {
    /// The model's files are invalid.
    #[error("failed to load model {name}: {detail}")]
    Model {
        /// The model, or the file.
        name: String,
        /// The problem and how to fix it.
        detail: String,
    },
    /// The binary was built without support for this kind of model.
    #[error("failed to load model {name}: {}", siltstone_core::feature_disabled("transformers"))]
    LeftOut {
        /// The model.
        name: String,
    },
    /// Inference failed.
    #[error("failed to embed {texts} texts: {detail}")]
    Run {
        /// The number of texts in the batch.
        texts: usize,
        /// The model's error message.
        detail: String,
    },
}

impl EmbedError {
    /// Classifies the error for the caller.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Model { .. } => ErrorKind::Corrupt,
            Self::LeftOut { .. } => ErrorKind::Unsupported,
            Self::Run { .. } => ErrorKind::Internal,
        }
    }
}
