//! TLS configuration.

use std::path::PathBuf;

/// The CAs that a client trusts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Authorities {
    /// The system trust store.
    System,
    /// The CAs in a PEM file.
    File(PathBuf),
    /// The CAs in PEM text.
    Pem(Vec<u8>),
}

/// The TLS configuration of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientFiles {
    /// The trusted CAs.
    pub authorities: Authorities,
    /// The client certificate and key in PEM format, for mutual TLS.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// The name to verify in the server's certificate, if it differs from the host being connected to.
    pub server_name: Option<String>,
}

/// The TLS files of a server, in PEM format.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServerFiles {
    /// The server certificate, followed by any intermediate certificates.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The CAs that must have signed client certificates. If `None`, clients need no certificate.
    pub clients: Option<PathBuf>,
}

/// The application protocol over TLS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// HTTP/1.1.
    Http1,
    /// HTTP/2, which gRPC requires.
    Http2,
}

impl Protocol {
    /// Returns the ALPN protocol id. Source: RFC 7301, and IANA's "TLS ALPN Protocol IDs".
    pub(crate) const fn alpn(self) -> &'static [u8] {
        match self {
            Self::Http1 => b"http/1.1",
            Self::Http2 => b"h2",
        }
    }
}
