//! In place of `secure` where the program is built without it: says so. Connections in the clear are served all the same.

use crate::{ClientFiles, Protocol, ServerFiles, ServerStream, TlsError};
use std::convert::Infallible;
use tokio::net::TcpStream;
use tonic::transport::{Channel, Endpoint, Uri};

/// What a client trusts and shows, of which there can be nothing.
#[derive(Clone, Debug)]
pub struct ClientTls(Infallible);

impl ClientTls {
    /// Reads no files.
    ///
    /// # Errors
    /// [`TlsError::LeftOut`], always.
    pub fn open(_: ClientFiles) -> Result<Self, TlsError> {
        Err(TlsError::LeftOut)
    }

    /// Never called.
    #[must_use]
    pub fn connect_lazy_at(&self, _: Endpoint, _: Uri) -> Channel {
        match self.0 {}
    }

    /// Never called.
    #[must_use]
    pub fn connect_lazy(&self, _: Endpoint) -> Channel {
        match self.0 {}
    }

    /// Never called.
    ///
    /// # Errors
    /// None.
    pub async fn connect(&self, _: Endpoint) -> Result<Channel, tonic::transport::Error> {
        match self.0 {}
    }
}

/// A server's certificate, of which there can be none.
#[derive(Clone, Debug)]
pub struct ServerTls(Infallible);

impl ServerTls {
    /// Reads no files.
    ///
    /// # Errors
    /// [`TlsError::LeftOut`], always.
    pub fn open(_: ServerFiles) -> Result<Self, TlsError> {
        Err(TlsError::LeftOut)
    }

    /// Never called.
    #[must_use]
    pub fn accept(&self, _: TcpStream, _: Protocol) -> ServerStream {
        match self.0 {}
    }

    /// Never called.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        match self.0 {}
    }
}
