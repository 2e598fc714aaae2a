//! The authorization code flow, with PKCE, state and nonce.

use super::OidcAuthenticator;
use crate::{AuthError, AuthorizationResponse, Session, SignIn, SignInAttempt, SignInRequest};
use async_trait::async_trait;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use reqwest::Url;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;

#[async_trait]
impl SignIn for OidcAuthenticator {
    async fn begin(&self, request: &SignInRequest) -> Result<SignInAttempt, AuthError> {
        let mut url =
            required(self.discovery.current().await?.authorization.as_ref(), "authorization_endpoint")?;
        let (state, verifier) = (random_text()?, random_text()?);
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &request.redirect_uri)
            .append_pair("scope", &self.scopes().join(" "))
            .append_pair("state", &state)
            .append_pair("nonce", &nonce_of(&verifier))
            .append_pair("code_challenge", &hash(&verifier))
            .append_pair("code_challenge_method", "S256")
            .extend_pairs(request.reauthenticate.then_some(("prompt", "login")));
        Ok(SignInAttempt { url: url.into(), state, verifier })
    }

    async fn finish(&self, response: &AuthorizationResponse) -> Result<Session, AuthError> {
        let (token, client_id) = (self.exchange(response).await?, self.config.client_id.as_str());
        let claims = self.verify(&token, &[client_id]).await?;
        if claims.text("nonce") != Some(nonce_of(&response.verifier).as_str())
            || claims.text("azp").is_some_and(|party| party != client_id)
        {
            return Err(AuthError::invalid_token("the token belongs to another sign-in; sign in again"));
        }
        let user = claims.user(&self.config)?.name;
        // The sign-in succeeds, because roles can also be bound to the user's name.
        if claims.has_group_overage(&self.config) {
            tracing::warn!(
                "user {user:?} signed in without groups, because the provider omitted them (group overage); \
                 use app roles, or include only the groups assigned to the application"
            );
        }
        // There is no `id_token_hint`, because it would leave a valid bearer token in the browser's history.
        let sign_out_url = self.discovery.current().await?.end_session.clone().map(|mut url| {
            url.query_pairs_mut()
                .append_pair("client_id", client_id)
                .append_pair("post_logout_redirect_uri", &response.redirect_uri);
            url.into()
        });
        Ok(Session { token, user, sign_out_url })
    }

    fn issuer(&self) -> &str {
        &self.config.issuer
    }

    fn scopes(&self) -> Vec<&str> {
        let extra =
            self.config.scopes.iter().map(String::as_str).filter(|scope| !["", "openid"].contains(scope));
        std::iter::once("openid").chain(extra).collect()
    }
}

impl OidcAuthenticator {
    /// Redeems an authorization code, and returns the unverified ID token.
    async fn exchange(
        &self,
        AuthorizationResponse { code, verifier, redirect_uri }: &AuthorizationResponse,
    ) -> Result<String, AuthError> {
        let provider = self.discovery.current().await?;
        let url = required(provider.token.as_ref(), "token_endpoint")?;
        let (client_id, secret) =
            (self.config.client_id.as_str(), self.client_secret.as_ref().map(|secret| secret.current()));
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect_uri),
        ];
        let mut basic = None;
        match &secret {
            None => form.push(("client_id", client_id)),
            Some(secret) if provider.takes_secret_in_form => {
                form.extend([("client_id", client_id), ("client_secret", secret.as_str())])
            }
            // RFC 6749, section 2.3.1: both parts are form-encoded first.
            Some(secret) => basic = Some((form_encoded(client_id), form_encoded(secret))),
        }
        let unavailable = |reason: String| AuthError::Unavailable {
            reason: format!("failed to reach the OIDC provider: {reason}"),
        };
        let _permit = self.exchanges.acquire().await.map_err(|closed| unavailable(closed.to_string()))?;
        let (status, body) = self.client.post(&url, &form, basic).await.map_err(unavailable)?;
        match (body["id_token"].as_str(), body["error"].as_str()) {
            (Some(token), _) if status == 200 => Ok(token.to_owned()),
            // The description is left out, because it can quote the code or the client secret.
            (_, Some(error)) if status < 500 => {
                let hint =
                    if error == "invalid_grant" { "sign in again" } else { "check the client ID and secret" };
                // Entra ID has one error for many causes, and specifies the cause as a number.
                let number = body["error_codes"][0].as_u64();
                let cause = number.map(|number| format!(" (error code {number})")).unwrap_or_default();
                Err(AuthError::invalid_token(format!(
                    "the provider rejected the sign-in with {:?}{cause}; {hint}",
                    error.chars().take(64).collect::<String>()
                )))
            }
            _ => Err(unavailable(format!("its token endpoint returned status {status} and no ID token"))),
        }
    }
}

fn required(endpoint: Option<&Url>, name: &str) -> Result<Url, AuthError> {
    endpoint
        .cloned()
        .ok_or_else(|| AuthError::Unavailable { reason: format!("the OIDC provider has no HTTPS {name}") })
}

/// Returns 256 bits from the system's generator. Secrets must never come from a seed.
fn random_text() -> Result<String, AuthError> {
    let bytes = ring::rand::generate::<[u8; 32]>(&SystemRandom::new());
    let bytes = bytes.map_err(|_| AuthError::Unavailable {
        reason: "the system's random number generator failed".to_owned(),
    })?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes.expose()))
}

fn hash(text: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

/// The nonce depends on the verifier, so a stolen code is useless here even if the provider ignores PKCE.
fn nonce_of(verifier: &str) -> String {
    hash(&format!("nonce {verifier}"))
}

fn form_encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
