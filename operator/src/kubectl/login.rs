//! Connects to the API server with a kubeconfig, and obtains the user's token.

use crate::kubectl::{KubectlError, KubernetesArgs, NamespacedName};
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::PostParams;
use kube::client::middleware::AuthLayer;
use kube::client::{Body, ClientBuilder, ConfigExt};
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use siltstone_core::with_causes;
use std::error::Error;
use std::future::{Ready, ready};
use std::task::{Context, Poll};
use tonic::codegen::Service;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{Request, Response};

/// The audience of tokens issued for Siltstone.
const AUDIENCE: &str = "siltstone";
/// The requested token lifetime: the shortest that is accepted everywhere.
const TOKEN_SECONDS: i64 = 3_600;

/// A user's connection to the API server.
pub struct Kubernetes {
    pub(crate) client: Client,
    pub(crate) args: KubernetesArgs,
    /// The user's API server token, if the user authenticates with one.
    token: Option<String>,
}

impl Kubernetes {
    /// Reads the kubeconfig and logs in. An exec credential plugin runs only once.
    pub async fn login(args: &KubernetesArgs) -> Result<Self, KubectlError> {
        let mut config = config_of(args).await?;
        if let (None, Some(path)) = (&config.auth_info.token, &config.auth_info.token_file) {
            // The library would send the file's trailing newline, which is invalid in a header.
            let text = std::fs::read_to_string(path)
                .map_err(|error| KubectlError::Kubeconfig { reason: format!("cannot read token file {path:?}: {error}") })?;
            config.auth_info.token = Some(text.trim().to_owned().into());
        }
        let token = match config.auth_layer().map_err(|error| failed(&error))? {
            Some(auth) => token_of(&auth).await,
            None => None,
        };
        if let Some(token) = &token {
            // Otherwise the client would run the plugin again for the same token.
            config.auth_info = AuthInfo { token: Some(token.clone().into()), token_file: None, exec: None, auth_provider: None, ..config.auth_info };
        }
        Ok(Self { client: Client::try_from(config).map_err(|error| failed(&error))?, args: args.clone(), token })
    }

    /// The namespace of the kubeconfig's context.
    #[must_use]
    pub fn namespace(&self) -> &str {
        self.client.default_namespace()
    }

    /// Returns the token for Siltstone: the user's own, or a new one for a ServiceAccount.
    ///
    /// # Errors
    /// [`KubectlError::NoToken`], or [`KubectlError::Api`] if the token request fails.
    pub async fn token(&self) -> Result<String, KubectlError> {
        match &self.args.service_account {
            Some(account) => self.token_for(account).await,
            None => self.token.clone().ok_or(KubectlError::NoToken),
        }
    }

    async fn token_for(&self, account: &NamespacedName) -> Result<String, KubectlError> {
        let spec =
            TokenRequestSpec { audiences: Some(vec![AUDIENCE.to_owned()]), expiration_seconds: Some(TOKEN_SECONDS), ..TokenRequestSpec::default() };
        let request = TokenRequest { spec: Some(spec), ..TokenRequest::default() };
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client.clone(), &account.namespace);
        let action = || format!("failed to request a token for ServiceAccount {account}");
        let made = accounts.create_token_request(&account.name, &PostParams::default(), &request).await;
        let status = made.map_err(|error| KubectlError::api(action(), &error))?.status;
        let nothing = || KubectlError::Api { action: action(), reason: "the response has no token".to_owned(), forbidden: false };
        status.and_then(|status| status.token).ok_or_else(nothing)
    }
}

fn failed(error: &(dyn Error + 'static)) -> KubectlError {
    KubectlError::Kubeconfig { reason: with_causes(error) }
}

async fn config_of(args: &KubernetesArgs) -> Result<Config, KubectlError> {
    let options = KubeConfigOptions { context: args.context.clone(), ..KubeConfigOptions::default() };
    let config = match &args.kubeconfig {
        Some(path) => Config::from_custom_kubeconfig(Kubeconfig::read_from(path).map_err(|error| failed(&error))?, &options).await,
        None if args.context.is_some() => Config::from_kubeconfig(&options).await,
        // A pod has no kubeconfig, so its ServiceAccount is used.
        None => return Config::infer().await.map_err(|error| failed(&error)),
    };
    config.map_err(|error| failed(&error))
}

/// Returns the bearer token that the auth layer adds to requests, wherever the kubeconfig gets it from.
async fn token_of(auth: &AuthLayer) -> Option<String> {
    let client = ClientBuilder::new(Echo, "default").with_layer(auth).build();
    let answer = client.send(Request::new(Body::empty())).await.ok()?;
    let value = answer.headers().get(AUTHORIZATION)?.to_str().ok()?;
    Some(value.strip_prefix("Bearer ")?.trim().to_owned())
}

/// A stand-in for the API server that echoes the request headers.
#[derive(Clone)]
struct Echo;

impl Service<Request<Body>> for Echo {
    type Response = Response<Body>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = Ready<Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let mut answer = Response::new(Body::empty());
        *answer.headers_mut() = request.headers().clone();
        ready(Ok(answer))
    }
}
