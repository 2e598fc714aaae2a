//! The routes with which the web UI signs in at an identity provider.
//!
//! They set no cookie, so a request from another site has no credentials to abuse: the page sends the
//! resulting token in a header.

use crate::audit;
use crate::caller::AuthenticatedCaller;
use crate::otlp::read_body;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use siltstone_access::{AuthError, Authenticator, Credentials, SignIn};
use std::sync::Arc;

pub(super) const FINISH_PATH: &str = "/auth/v1/finish";

/// A body has a URL and an authorization code, which is up to 2 KB with some providers.
const BODY_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, thiserror::Error)]
enum SignInError {
    #[error("this server has no identity provider; sign in with a token")]
    NoProvider,
    #[error("invalid sign-in request: expected a JSON object with the fields that the web UI sends")]
    Body,
    #[error(transparent)]
    Auth(#[from] AuthError),
}

impl IntoResponse for SignInError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::NoProvider => StatusCode::NOT_FOUND,
            Self::Body => StatusCode::BAD_REQUEST,
            Self::Auth(AuthError::Unavailable { .. }) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Auth(_) => StatusCode::UNAUTHORIZED,
        };
        (status, Json(json!({"error": self.to_string()}))).into_response()
    }
}

pub(super) fn routes(authenticator: Arc<dyn Authenticator>) -> Router {
    let routes = Router::new()
        .route("/auth/v1/config", get(config))
        .route("/auth/v1/begin", post(begin))
        .route("/.well-known/oauth-protected-resource/mcp", get(mcp_resource))
        .route(FINISH_PATH, post(finish));
    routes.layer(DefaultBodyLimit::max(BODY_BYTES_MAX)).with_state(authenticator)
}

async fn config(State(authenticator): State<Arc<dyn Authenticator>>) -> Response {
    uncached(json!({"oidc": authenticator.sign_in().is_some()}))
}

/// Tells MCP clients where to obtain a token, and which scopes to request. Source: RFC 9728.
async fn mcp_resource(
    State(authenticator): State<Arc<dyn Authenticator>>,
    headers: HeaderMap,
) -> Result<Response, SignInError> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let provider = provider(authenticator.as_ref())?;
    Ok(uncached(json!({
        "resource": format!("https://{host}/mcp"),
        "authorization_servers": [provider.issuer()],
        "scopes_supported": provider.scopes(),
    })))
}

async fn begin(
    State(authenticator): State<Arc<dyn Authenticator>>,
    request: Request,
) -> Result<Response, SignInError> {
    Ok(uncached(provider(authenticator.as_ref())?.begin(&parse(request).await?).await?))
}

async fn finish(
    State(authenticator): State<Arc<dyn Authenticator>>,
    request: Request,
) -> Result<Response, SignInError> {
    let result = provider(authenticator.as_ref())?.finish(&parse(request).await?).await;
    let session = result.inspect_err(|error| audit::note_caller(Err(error)))?;
    // This names the user in the audit log, and ensures that the page receives only a token that the APIs
    // accept.
    AuthenticatedCaller::new(
        authenticator.as_ref(),
        &Credentials { bearer: Some(session.token.clone()), narrow: None },
    )
    .await?;
    Ok(uncached(session))
}

fn provider(authenticator: &dyn Authenticator) -> Result<&dyn SignIn, SignInError> {
    authenticator.sign_in().ok_or(SignInError::NoProvider)
}

async fn parse<T: DeserializeOwned>(request: Request) -> Result<T, SignInError> {
    serde_json::from_slice(&read_body(request, BODY_BYTES_MAX).await.map_err(|_| SignInError::Body)?)
        .map_err(|_| SignInError::Body)
}

fn uncached(body: impl Serialize) -> Response {
    ([(header::CACHE_CONTROL, "no-store")], Json(body)).into_response()
}
