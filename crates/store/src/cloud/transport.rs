//! The HTTP client that the `object_store` library uses.
//!
//! The library keeps the status and headers of a failed request private. This client therefore turns every
//! failure into a [`RequestFailure`], which the library passes on as the cause of its own error.

use crate::access::{HttpsProxy, IDLE_MAX};
use crate::bucket::CloudConfig;
use crate::error::StoreFault;
use async_trait::async_trait;
use futures::StreamExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use reqwest::{Certificate, NoProxy, Proxy, Url};
use siltstone_core::with_causes;
use std::error::Error;
use std::time::Duration;

/// The part of an error response that is read. Its code and message come first.
const ERROR_BYTES_MAX: usize = 4_096;
const MESSAGE_CHARS_MAX: usize = 300;

/// A request that got no response, or an error response.
#[derive(Debug, thiserror::Error)]
#[error("{detail}")]
pub(super) struct RequestFailure {
    /// The server, if the request was for a token and not for the store.
    pub(super) identity_provider: Option<String>,
    pub(super) status: Option<u16>,
    /// The service's error code. Empty if there is none.
    pub(super) code: String,
    pub(super) retry_after: Option<Duration>,
    pub(super) detail: String,
}

impl RequestFailure {
    /// Finds the failure among the causes of an error.
    pub(super) fn behind<'e>(error: &'e (dyn Error + 'static)) -> Option<&'e Self> {
        std::iter::successors(Some(error), |&error| error.source()).find_map(<dyn Error>::downcast_ref)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Transport {
    client: reqwest::Client,
    store: Url,
}

impl Transport {
    pub(super) fn new(config: &CloudConfig, store: Url) -> Result<Self, StoreFault> {
        let invalid = |error: reqwest::Error| StoreFault::Invalid {
            detail: format!("failed to create an HTTP client: {}", with_causes(&error)),
        };
        // This fails only if a provider is already installed.
        #[expect(deprecated, reason = "the alternative, aws-lc, is banned in deny.toml")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = reqwest::Client::builder()
            .user_agent(concat!("siltstone/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(config.timeouts.connect_max)
            .pool_idle_timeout(IDLE_MAX)
            .redirect(reqwest::redirect::Policy::none())
            // Concurrent transfers are faster on separate connections.
            .http1_only()
            .no_proxy();
        if let Some(proxy) = HttpsProxy::from_env() {
            builder = builder.proxy(
                Proxy::https(&proxy.url)
                    .map_err(|_| HttpsProxy::invalid())?
                    .no_proxy(NoProxy::from_string(&proxy.exceptions)),
            );
        }
        if let Some(pem) = config.files.authorities()? {
            builder = builder.tls_certs_merge(Certificate::from_pem_bundle(&pem).map_err(invalid)?);
        }
        Ok(Self { client: builder.build().map_err(invalid)?, store })
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let origin = Url::parse(&request.uri().to_string())
            .map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?
            .origin();
        let identity_provider = (origin != self.store.origin()).then(|| origin.ascii_serialization());
        let failure = match HttpService::call(&self.client, request).await {
            Ok(response) if response.status().is_success() => return Ok(response),
            Ok(response) => rejection(response, identity_provider).await,
            Err(error) => RequestFailure {
                identity_provider,
                status: None,
                code: String::new(),
                retry_after: None,
                detail: with_causes(&error),
            },
        };
        Err(HttpError::new(HttpErrorKind::Unknown, failure))
    }
}

async fn rejection(response: HttpResponse, identity_provider: Option<String>) -> RequestFailure {
    let (head, body) = response.into_parts();
    let (mut chunks, mut bytes) = (body.bytes_stream(), Vec::new());
    while bytes.len() < ERROR_BYTES_MAX
        && let Some(Ok(chunk)) = chunks.next().await
    {
        bytes.extend(chunk.iter().take(ERROR_BYTES_MAX - bytes.len()));
    }
    let body = String::from_utf8_lossy(&bytes);
    let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok());
    // Azure repeats the code in a header, because the response to a HEAD request has no body.
    let code = header("x-ms-error-code").or_else(|| element(&body, "Code")).unwrap_or_default().to_owned();
    // GCS names the missing permission in the details.
    let message = element(&body, "Details").or_else(|| element(&body, "Message")).unwrap_or(&body);
    let message: String = message
        .chars()
        .take(MESSAGE_CHARS_MAX)
        .map(|letter| if letter.is_control() { ' ' } else { letter })
        .collect();
    let status = head.status.as_u16();
    let detail = [format!("status {status}").as_str(), &code, message.trim()]
        .into_iter()
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(", ");
    let retry_after = header("retry-after")
        .and_then(|text| text.trim().parse::<u16>().ok())
        .map(|seconds| Duration::from_secs(seconds.into()));
    RequestFailure { identity_provider, status: Some(status), code, retry_after, detail }
}

/// The text of the first XML element with this name.
fn element<'x>(xml: &'x str, name: &str) -> Option<&'x str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}
