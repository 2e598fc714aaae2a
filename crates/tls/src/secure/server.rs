//! The server's side.

use super::handshake::open;
use super::pem::{Identity, authorities, provider};
use crate::reread::Reread;
use crate::{Protocol, ServerFiles, ServerStream, TlsError};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use tonic::transport::server::Connected;

/// A server's certificate, as its files have it now. Clones share it.
#[derive(Clone, Debug)]
pub struct ServerTls {
    config: Arc<Reread<ServerConfig>>,
}

impl ServerTls {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] names the file that is not read, or does not hold what it should.
    pub fn open(files: ServerFiles) -> Result<Self, TlsError> {
        let ServerFiles { certificate, key, clients } = files;
        let paths = [Some(certificate.clone()), Some(key.clone()), clients.clone()].into_iter().flatten().collect();
        let identity = Identity { certificate, key };
        let make = move |contents: &[Vec<u8>]| config_of(&identity, clients.as_ref(), contents);
        // Next to a handshake, a look costs nothing, and whoever shows a certificate of a new authority is known at once.
        Ok(Self { config: Arc::new(Reread::open(paths, Duration::ZERO, make)?) })
    }

    /// A connection that was taken. The handshake is made as it is first read or written: it holds up nobody else, and has a time limit.
    #[must_use]
    pub fn accept(&self, stream: TcpStream, protocol: Protocol) -> ServerStream {
        let mut config = ServerConfig::clone(&self.config.current());
        config.alpn_protocols = vec![protocol.alpn().to_owned()];
        ServerStream::opening(stream.connect_info(), Box::pin(open(stream, Arc::new(config), protocol)))
    }

    /// Why the files as they are now are not used, if they are not.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        self.config.trouble()
    }
}

fn config_of(identity: &Identity, clients: Option<&PathBuf>, contents: &[Vec<u8>]) -> Result<ServerConfig, TlsError> {
    let content = |at: usize| contents.get(at).map_or(&[][..], Vec::as_slice);
    let (chain, key) = identity.parse(content(0), content(1))?;
    let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let Some(path) = clients else { return builder.with_no_client_auth().with_single_cert(chain, key).map_err(|error| identity.invalid(error)) };
    let wrong = |what: String| TlsError::Content { path: path.clone(), what };
    let roots = authorities(content(2)).map_err(wrong)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider()).build().map_err(|error| wrong(error.to_string()))?;
    let mut config = builder.with_client_cert_verifier(verifier).with_single_cert(chain, key).map_err(|error| identity.invalid(error))?;
    // Who takes up an earlier session shows no certificate: it may have expired since.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(config)
}
