//! HTTPS requests to the provider, limited in time and size.

use super::config::file_error;
use crate::AuthError;
use async_trait::async_trait;
use reqwest::redirect::Policy;
use reqwest::{Certificate, Client, RequestBuilder, Url, header};
use serde_json::Value;
use siltstone_core::with_causes;
use siltstone_tls::reread::{POLL_INTERVAL, Reread};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Key sets and token responses have a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Parses the URL of a provider. Plain HTTP is allowed only on loopback, where the keys cannot be replaced in
/// transit.
pub(super) fn secure_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|error| format!("{text:?} is not a URL: {error}"))?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback =
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme() == "https" || (url.scheme() == "http" && is_loopback) {
        Ok(url)
    } else {
        Err(format!("{text:?} must be an HTTPS URL"))
    }
}

/// The status code and JSON body of a response. A body that is not JSON is null.
pub(super) type JsonResponse = (u16, Value);

/// Sends requests to a provider. Errors are descriptions for an administrator.
#[async_trait]
pub(super) trait ProviderClient: Send + Sync {
    async fn get(&self, url: &Url) -> Result<JsonResponse, String>;

    /// Posts a form, with a user name and password for basic authentication.
    async fn post(
        &self,
        url: &Url,
        form: &[(&str, &str)],
        basic: Option<(String, String)>,
    ) -> Result<JsonResponse, String>;
}

/// The real client. It is rebuilt when the CA file changes.
pub(super) struct HttpsClient(Reread<Client>);

impl HttpsClient {
    pub(super) fn new(ca_file: Option<PathBuf>) -> Result<Self, AuthError> {
        // Fails only if a provider is already installed.
        #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client = Reread::open(Vec::from_iter(ca_file), POLL_INTERVAL, |files: &[Vec<u8>]| {
            let invalid = |reason: String| AuthError::OidcConfig { reason };
            // A redirect could downgrade to HTTP, or send the client secret to another host.
            let mut builder =
                Client::builder().timeout(TIMEOUT).redirect(Policy::none()).user_agent("siltstone");
            if let Some(pem) = files.first() {
                let certificates =
                    Certificate::from_pem_bundle(pem).ok().filter(|certificates| !certificates.is_empty());
                builder = builder.tls_certs_only(
                    certificates.ok_or_else(|| invalid("the CA file has no PEM certificate".to_owned()))?,
                );
            }
            builder.build().map_err(|error| {
                invalid(format!("failed to load the CA certificates: {}", with_causes(&error)))
            })
        });
        client.map(Self).map_err(|error| file_error("CA certificates", error))
    }
}

#[async_trait]
impl ProviderClient for HttpsClient {
    async fn get(&self, url: &Url) -> Result<JsonResponse, String> {
        send(self.0.current().get(url.clone())).await
    }

    async fn post(
        &self,
        url: &Url,
        form: &[(&str, &str)],
        basic: Option<(String, String)>,
    ) -> Result<JsonResponse, String> {
        let request = self.0.current().post(url.clone()).form(form);
        send(match basic {
            Some((user, password)) => request.basic_auth(user, Some(password)),
            None => request,
        })
        .await
    }
}

async fn send(request: RequestBuilder) -> Result<JsonResponse, String> {
    let mut response = request
        .header(header::ACCEPT, "application/json")
        .send()
        .await
        .map_err(|error| with_causes(&error))?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| with_causes(&error))? {
        if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
            return Err(format!("the response is larger than {RESPONSE_BYTES_MAX} bytes"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok((response.status().as_u16(), serde_json::from_slice(&body).unwrap_or_default()))
}
