//! PEM parsing.

use crate::TlsError;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Returns the built-in crypto provider, regardless of any process-wide default.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
    Arc::new(ring::default_provider())
}

/// A certificate chain and its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Identity {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
}

impl Identity {
    /// Parses the contents of the two files.
    pub(crate) fn parse(
        &self,
        certificate: &[u8],
        key: &[u8],
    ) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), TlsError> {
        let content = |path: &Path, what: String| TlsError::Content { path: path.to_owned(), what };
        let chain = certificates(certificate).map_err(|what| content(&self.certificate, what))?;
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|error| content(&self.key, format!("no PEM private key found: {error}")))?;
        Ok((chain, key))
    }

    /// The error for a certificate and key that parse but do not match, or are of an unsupported type.
    #[allow(clippy::needless_pass_by_value, reason = "for map_err")]
    pub(crate) fn invalid(&self, error: tokio_rustls::rustls::Error) -> TlsError {
        TlsError::Invalid {
            certificate: self.certificate.clone(),
            key: self.key.clone(),
            reason: error.to_string(),
        }
    }
}

/// Parses CA certificates. An invalid one is an error here, whereas the library would skip it silently.
pub(crate) fn authorities(pem: &[u8]) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(pem)? {
        roots.add(certificate).map_err(|error| format!("invalid CA certificate: {error}"))?;
    }
    Ok(roots)
}

/// Parses the certificates in a file. There must be at least one.
fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = CertificateDer::pem_slice_iter(pem)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| format!("invalid PEM: {error}"))?;
    if certificates.is_empty() { Err("no PEM certificate found".to_owned()) } else { Ok(certificates) }
}
