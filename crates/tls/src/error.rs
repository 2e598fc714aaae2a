//! TLS configuration errors.

use crate::reread::FileError;
use std::path::PathBuf;

/// An error in setting up TLS.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file could not be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// A file has invalid content.
    #[error("failed to load {}: {what}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The problem.
        what: String,
    },
    /// CA certificates given as text are invalid.
    #[error("failed to load the peer's CA certificates: {what}")]
    Authorities {
        /// The problem.
        what: String,
    },
    /// The system trust store has no usable certificates.
    #[error("failed to load the system's CA certificates: {what}; specify a CA file")]
    NoSystemAuthorities {
        /// The cause.
        what: String,
    },
    /// The certificate and key do not match or are not supported.
    #[error("failed to set up TLS with {} and {}: {reason}", certificate.display(), key.display())]
    Invalid {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// The problem.
        reason: String,
    },
    /// The server name is invalid.
    #[error("invalid TLS server name {name:?}: expected a host name or an IP address")]
    Name {
        /// The given name.
        name: String,
    },
    /// The library rejected its own settings, which is a bug.
    #[cfg(feature = "rustls")]
    #[error("failed to set up TLS: {0}")]
    Library(#[from] tokio_rustls::rustls::Error),
    /// The binary was built without TLS.
    #[error("failed to set up TLS: {}", siltstone_core::feature_disabled("TLS"))]
    LeftOut,
}
