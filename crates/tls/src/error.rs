//! Why TLS is not set up.

use crate::reread::FileError;
use std::path::PathBuf;

/// Why TLS is not set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is not read.
    #[error(transparent)]
    File(#[from] FileError),
    /// A file does not hold what it should.
    #[error("read {}: {what}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        what: String,
    },
    /// Authorities that were given as text are none.
    #[error("read the authorities of the other side: {what}")]
    Authorities {
        /// What is wrong.
        what: String,
    },
    /// Nothing says whom to trust.
    #[error("find the authorities that this system trusts: {what}; name a file of them")]
    NoSystemAuthorities {
        /// What was found out.
        what: String,
    },
    /// The files do not fit.
    #[error("set up TLS with {} and {}: {reason}", certificate.display(), key.display())]
    Invalid {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The name is none.
    #[error("expect the name {name:?} in certificates: it is neither a host's name nor an address")]
    Name {
        /// What was given.
        name: String,
    },
    /// The library refuses its own settings: a bug.
    #[cfg(feature = "rustls")]
    #[error("set up TLS: {0}")]
    Library(#[from] tokio_rustls::rustls::Error),
    /// The program has nothing that speaks TLS.
    #[error("set up TLS: {}", siltstone_core::left_out("TLS"))]
    LeftOut,
}
