//! Why a caller is not known, or why nobody can be told apart.

use siltstone_core::ErrorKind;
use siltstone_tls::reread::FileError;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Why a call has no scope, or why an authenticator can't be set up.
#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    /// Tokens are in use, and the call had none.
    #[error("identify the caller: the call has no token; send it as \"authorization: Bearer TOKEN\" (--token or SILTSTONE_TOKEN)")]
    NoToken,
    /// The token is not one of ours.
    #[error("identify the caller: the token is not known here; ask the operator of this server for one")]
    UnknownToken,
    /// Who knows the callers, or their rights, does not answer, and no answer of before is young enough.
    #[error("identify the caller: {reason}; try again")]
    Unavailable {
        /// What happened.
        reason: String,
    },
    /// The bind address is open to others and nobody would be asked who they are.
    #[error(
        "listen on {addr}: that address is reachable by others, and without tokens every caller could read every namespace; give --tokens FILE, or listen on 127.0.0.1"
    )]
    OpenWithoutTokens {
        /// The address that was asked for.
        addr: SocketAddr,
    },
    /// The token file can't be read.
    #[error("read token file {path:?}: {source}")]
    ReadTokens {
        /// The file.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// The token file has the wrong shape.
    #[error(
        "read token file {path:?}: {reason}; it is a JSON list of {{\"token\", \"principal\", \"read\": [], \"write\": [], \"administer\": []}}, with \"*\" for every namespace"
    )]
    ParseTokens {
        /// The file.
        path: PathBuf,
        /// Why.
        reason: String,
    },
}

impl AuthError {
    /// What the caller should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::NoToken | Self::UnknownToken => ErrorKind::PermissionDenied,
            Self::Unavailable { .. } => ErrorKind::Unavailable,
            Self::OpenWithoutTokens { .. } | Self::ReadTokens { .. } | Self::ParseTokens { .. } => ErrorKind::InvalidInput,
        }
    }
}

impl From<FileError> for AuthError {
    fn from(FileError { path, source }: FileError) -> Self {
        Self::ReadTokens { path, source }
    }
}
