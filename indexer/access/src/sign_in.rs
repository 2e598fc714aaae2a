//! The interface between the web UI's sign-in routes and an identity provider.
//!
//! The server stores nothing between the two steps: the browser keeps the secrets of an attempt, so any
//! indexer can finish it.

use crate::AuthError;
use async_trait::async_trait;
use serde::{Deserialize, Serialize};

/// The authorization code flow of an identity provider.
#[async_trait]
pub trait SignIn: Send + Sync {
    /// Starts an attempt, after which the provider redirects the browser to `redirect_uri`.
    async fn begin(&self, request: &SignInRequest) -> Result<SignInAttempt, AuthError>;

    /// Exchanges an authorization code for a verified token.
    async fn finish(&self, response: &AuthorizationResponse) -> Result<Session, AuthError>;

    /// Returns the provider's issuer URL, at which other clients can sign in.
    fn issuer(&self) -> &str;

    /// Returns the scopes that a token needs for the claims that identify its user.
    fn scopes(&self) -> Vec<&str>;
}

/// A browser's request to sign in.
#[derive(Deserialize)]
pub struct SignInRequest {
    /// The URL of the web UI. The provider accepts only the URLs that are registered for the client.
    pub redirect_uri: String,
    /// Whether the provider must prompt for credentials even if it has a session, as it should after a
    /// sign-out.
    #[serde(default)]
    pub reauthenticate: bool,
}

/// A started sign-in.
#[derive(Serialize)]
pub struct SignInAttempt {
    /// The provider's sign-in page.
    pub url: String,
    /// The browser rejects a redirect that does not have this value.
    pub state: String,
    /// The secret from which the PKCE challenge and the nonce are derived.
    pub verifier: String,
}

/// The provider's redirect, with the secret of the attempt that it belongs to.
#[derive(Deserialize)]
pub struct AuthorizationResponse {
    /// The authorization code.
    pub code: String,
    /// [`SignInAttempt::verifier`].
    pub verifier: String,
    /// [`SignInRequest::redirect_uri`].
    pub redirect_uri: String,
}

/// A completed sign-in.
#[derive(Serialize)]
pub struct Session {
    /// The ID token, which the browser sends as its bearer token.
    pub token: String,
    /// The name by which the user is authorized.
    pub user: String,
    /// The page that ends the user's session at the provider, if it has one.
    pub sign_out_url: Option<String>,
}
