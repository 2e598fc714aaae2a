//! Connects to the API server with a kubeconfig, and obtains and renews the user's token.

use super::credentials::TokenSource;
use crate::kubectl::{KubectlError, KubernetesArgs, NamespacedName};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::PostParams;
use kube::client::ConfigExt;
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use siltstone_core::{Clock, SystemClock, with_causes};
use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;
use tokio::sync::watch;
use tonic::codegen::http::Uri;

/// The audience of tokens issued for Siltstone.
const AUDIENCE: &str = "siltstone";
/// The requested token lifetime: the shortest that is accepted everywhere.
const TOKEN_SECONDS: i64 = 3_600;
/// How long a ServiceAccount uses its own token after a token request was forbidden. The kubelet replaces a
/// token at least two minutes before it expires.
const FORBIDDEN_RETRY_MS: i64 = 60_000;
/// How often the token is checked. The library renews an exec plugin's token during its last minute.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// A user's connection to the API server.
#[derive(Clone)]
pub struct Kubernetes {
    pub(crate) client: Client,
    pub(crate) args: KubernetesArgs,
    /// The user's API server token, if the user authenticates with one.
    source: Option<TokenSource>,
}

/// A token for Siltstone.
struct IssuedToken {
    token: String,
    /// Wall-clock time, because timers pause while a laptop is suspended.
    renew_at_ms: i64,
}

impl Kubernetes {
    /// Reads the kubeconfig and logs in. An exec credential plugin runs once for each token.
    pub async fn login(args: &KubernetesArgs) -> Result<Self, KubectlError> {
        let mut config = config_of(args).await?;
        let variable = ["HTTPS_PROXY", "https_proxy"]
            .into_iter()
            .find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()));
        config.proxy_url = config
            .proxy_url
            .take()
            .and_then(|proxy| as_kubectl_uses(proxy, variable.as_deref(), &config.cluster_url));
        let mut source = match (&config.auth_info.token, &config.auth_info.token_file) {
            (None, Some(path)) => Some(TokenSource::File(path.into())),
            _ => config.auth_layer().map_err(|error| failed(&error))?.as_ref().map(TokenSource::of_layer),
        };
        if current(source.as_ref()).await?.is_some() {
            // Otherwise the client would run the plugin again, for tokens of its own.
            config.auth_info = AuthInfo {
                token: None,
                token_file: None,
                exec: None,
                auth_provider: None,
                ..config.auth_info
            };
        } else {
            source = None;
        }
        let mut client = Client::try_from(config).map_err(|error| failed(&error))?;
        if let Some(source) = source.clone() {
            client = source.authenticate(client);
        }
        Ok(Self { client, args: args.clone(), source })
    }

    /// The default namespaces of a query: all of them, or that of the kubeconfig's context.
    #[must_use]
    pub fn namespace(&self) -> &str {
        if self.args.all_namespaces { "*" } else { self.client.default_namespace() }
    }

    /// Returns the token for Siltstone: one for a ServiceAccount if possible, or else the user's own. It is
    /// renewed until the last receiver is dropped.
    ///
    /// # Errors
    /// [`KubectlError::NoToken`], or [`KubectlError::Api`] if the token request fails.
    pub async fn renewed_token(&self) -> Result<watch::Receiver<String>, KubectlError> {
        self.token_checked_every(CHECK_EVERY).await
    }

    async fn token_checked_every(&self, interval: Duration) -> Result<watch::Receiver<String>, KubectlError> {
        let IssuedToken { token, mut renew_at_ms } = self.issue().await?;
        let ((sender, receiver), kubernetes) = (watch::channel(token), self.clone());
        tokio::spawn(async move {
            while tokio::time::timeout(interval, sender.closed()).await.is_err() {
                if SystemClock.now_ms() >= renew_at_ms {
                    match kubernetes.issue().await {
                        Ok(issued) => {
                            renew_at_ms = issued.renew_at_ms;
                            sender.send_replace(issued.token);
                        }
                        Err(error) => tracing::warn!(%error, "failed to renew the token"),
                    }
                }
            }
        });
        Ok(receiver)
    }

    async fn issue(&self) -> Result<IssuedToken, KubectlError> {
        if let Some(account) = &self.args.service_account {
            return self.issue_for(account).await;
        }
        let token = current(self.source.as_ref()).await?.ok_or(KubectlError::NoToken)?;
        // The source knows when the token expires.
        let Some(account) = service_account_of(&token) else {
            return Ok(IssuedToken { token, renew_at_ms: 0 });
        };
        // Anyone who can modify the indexers could use this token against the API server.
        match self.issue_for(&account).await {
            Err(KubectlError::Api { forbidden: true, .. }) => {
                Ok(IssuedToken { token, renew_at_ms: SystemClock.now_ms() + FORBIDDEN_RETRY_MS })
            }
            issued => issued,
        }
    }

    async fn issue_for(&self, account: &NamespacedName) -> Result<IssuedToken, KubectlError> {
        let spec = TokenRequestSpec {
            audiences: Some(vec![AUDIENCE.to_owned()]),
            expiration_seconds: Some(TOKEN_SECONDS),
            ..TokenRequestSpec::default()
        };
        let request = TokenRequest { spec: Some(spec), ..TokenRequest::default() };
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client.clone(), &account.namespace);
        let action = || format!("failed to request a token for ServiceAccount {account}");
        let issued = accounts.create_token_request(&account.name, &PostParams::default(), &request).await;
        let issued = issued.map_err(|error| KubectlError::api(action(), &error))?;
        let nothing = || KubectlError::Api {
            action: action(),
            reason: "the response has no token".to_owned(),
            forbidden: false,
        };
        // The API server may shorten the lifetime. The token is renewed after half of it.
        let seconds = issued
            .spec
            .and_then(|spec| spec.expiration_seconds)
            .unwrap_or(TOKEN_SECONDS)
            .clamp(0, TOKEN_SECONDS);
        let token = issued.status.and_then(|status| status.token).ok_or_else(nothing)?;
        Ok(IssuedToken { token, renew_at_ms: SystemClock.now_ms() + seconds * 500 })
    }
}

/// Returns the ServiceAccount that a token claims to belong to. Kubernetes issues tokens for no other users.
fn service_account_of(token: &str) -> Option<NamespacedName> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
    let (namespace, name) =
        claims["sub"].as_str()?.strip_prefix("system:serviceaccount:")?.split_once(':')?;
    Some(NamespacedName { namespace: namespace.to_owned(), name: name.to_owned() })
}

async fn current(source: Option<&TokenSource>) -> Result<Option<String>, KubectlError> {
    let Some(source) = source else { return Ok(None) };
    source.token().await.map_err(|error| failed(&*error))
}

/// Applies two rules that kubectl has for `HTTPS_PROXY`, and the library lacks: the scheme is optional, and
/// loopback addresses bypass the proxy.
fn as_kubectl_uses(proxy: Uri, variable: Option<&str>, server: &Uri) -> Option<Uri> {
    let Some(variable) =
        variable.filter(|variable| variable.parse::<Uri>().is_ok_and(|parsed| parsed == proxy))
    else {
        return Some(proxy);
    };
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    if host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback()) {
        return None;
    }
    Some(if proxy.scheme().is_some() { proxy } else { format!("http://{variable}").parse().unwrap_or(proxy) })
}

fn failed(error: &(dyn Error + 'static)) -> KubectlError {
    KubectlError::Kubeconfig { reason: with_causes(error) }
}

async fn config_of(args: &KubernetesArgs) -> Result<Config, KubectlError> {
    let options = KubeConfigOptions { context: args.context.clone(), ..KubeConfigOptions::default() };
    let config = match &args.kubeconfig {
        Some(path) => {
            Config::from_custom_kubeconfig(
                Kubeconfig::read_from(path).map_err(|error| failed(&error))?,
                &options,
            )
            .await
        }
        None if args.context.is_some() => Config::from_kubeconfig(&options).await,
        // A pod has no kubeconfig, so its ServiceAccount is used.
        None => return Config::infer().await.map_err(|error| failed(&error)),
    };
    config.map_err(|error| failed(&error))
}

#[cfg(test)]
#[path = "login_test.rs"]
mod tests;
