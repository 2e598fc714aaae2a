//! Builds the library's client for a bucket, and selects its credentials.
//!
//! Only the variables named here are read. The library's own `from_env` would also let the environment change
//! the endpoint or disable TLS checks.

use super::faults::Location;
use super::renewal::renewing;
use super::transport::Transport;
use crate::bucket::{CloudConfig, CloudProvider};
use crate::error::StoreFault;
use crate::key::ObjectKey;
use object_store::azure::{AzureAuthorizer, AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::client::{HttpRequest, HttpRequestBody, HttpService};
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::list::PaginatedListStore;
use object_store::path::Path;
use object_store::{ObjectStoreExt, RetryConfig};
use reqwest::{Method, Url};
use siltstone_core::with_causes;
use std::error::Error;

/// In order of precedence. Without any, the library uses gcloud's default credentials or the metadata server,
/// which provides workload identity.
const GOOGLE_CREDENTIALS: [(&str, GoogleConfigKey); 3] = [
    ("GOOGLE_BEARER_TOKEN", GoogleConfigKey::BearerToken),
    ("GOOGLE_SERVICE_ACCOUNT_KEY", GoogleConfigKey::ServiceAccountKey),
    ("GOOGLE_APPLICATION_CREDENTIALS", GoogleConfigKey::ApplicationCredentials),
];

/// In order of precedence, each with the credential type that it selects. The library's automatic choice
/// would silently fall back to the identity of the node, so that one must be requested with
/// `AZURE_CREDENTIAL_TYPE`.
const AZURE_CREDENTIALS: [(&str, AzureConfigKey, &str); 3] = [
    ("AZURE_STORAGE_ACCOUNT_KEY", AzureConfigKey::AccessKey, "access_key"),
    ("AZURE_FEDERATED_TOKEN_FILE", AzureConfigKey::FederatedTokenFile, "workload_identity"),
    ("AZURE_CLIENT_SECRET", AzureConfigKey::ClientSecret, "client_secret"),
];

pub(super) enum CloudClient {
    Gcs(GoogleCloudStorage),
    Azure { blobs: MicrosoftAzure, transport: Transport, account: String, container_url: String },
}

impl CloudConfig {
    fn base_url(&self) -> String {
        match (&self.endpoint, &self.provider) {
            (Some(endpoint), _) => endpoint.trim_end_matches('/').to_owned(),
            (None, CloudProvider::Gcs) => "https://storage.googleapis.com".to_owned(),
            (None, CloudProvider::Azure { account }) => format!("https://{account}.blob.core.windows.net"),
        }
    }

    pub(super) fn location(&self) -> Location {
        let (noun, permissions) = match self.provider {
            CloudProvider::Gcs => (
                "bucket",
                "the credentials, and that their principal has the role Storage Object User on the bucket",
            ),
            CloudProvider::Azure { .. } => (
                "container",
                "the account key, or that the identity has the role Storage Blob Data Contributor on the \
                 container",
            ),
        };
        Location { place: format!("{} {noun} {}", self.base_url(), self.bucket), permissions }
    }

    fn no_credentials(&self, check: &'static str) -> StoreFault {
        StoreFault::AccessDenied {
            place: self.location().place,
            detail: "no credentials found".to_owned(),
            check,
        }
    }
}

impl CloudClient {
    pub(super) fn new(config: &CloudConfig) -> Result<Self, StoreFault> {
        let url = Url::parse(&config.base_url())
            .map_err(|error| StoreFault::Invalid { detail: format!("invalid endpoint: {error}") })?;
        let base = url.as_str().trim_end_matches('/').to_owned();
        let transport = Transport::new(config, url)?;
        // One request per operation. Wrappers handle retries, so that every request is counted.
        let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
        let invalid = |error: object_store::Error| StoreFault::Invalid {
            detail: format!("invalid credentials: {}", with_causes(&error)),
        };
        Ok(match &config.provider {
            CloudProvider::Gcs => {
                let builder =
                    google_credentials(config)?.with_bucket_name(&config.bucket).with_base_url(&base);
                let builder = builder.with_retry(retry).with_http_connector(transport);
                let credentials = renewing(builder.clone().build().map_err(invalid)?.credentials());
                Self::Gcs(builder.with_credentials(credentials).build().map_err(invalid)?)
            }
            CloudProvider::Azure { account } => {
                let container_url = format!("{base}/{}", config.bucket);
                let builder = azure_credentials(config)?
                    .with_account(account)
                    .with_container_name(&config.bucket)
                    .with_endpoint(base);
                let builder = builder.with_retry(retry).with_http_connector(transport.clone());
                let credentials = renewing(builder.clone().build().map_err(invalid)?.credentials());
                let blobs = builder.with_credentials(credentials).build().map_err(invalid)?;
                Self::Azure { blobs, transport, account: account.clone(), container_url }
            }
        })
    }

    pub(super) fn objects(&self) -> &dyn object_store::ObjectStore {
        match self {
            Self::Gcs(objects) => objects,
            Self::Azure { blobs, .. } => blobs,
        }
    }

    pub(super) fn pages(&self) -> &dyn PaginatedListStore {
        match self {
            Self::Gcs(objects) => objects,
            Self::Azure { blobs, .. } => blobs,
        }
    }

    /// Obtains a token, if the credentials need one.
    pub(super) async fn authenticate(&self) -> object_store::Result<()> {
        match self {
            Self::Gcs(objects) => objects.credentials().get_credential().await.map(drop),
            Self::Azure { blobs, .. } => blobs.credentials().get_credential().await.map(drop),
        }
    }

    pub(super) async fn delete(&self, key: &ObjectKey) -> Result<(), Box<dyn Error + Send + Sync>> {
        match self {
            Self::Gcs(objects) => objects.delete(&Path::from(key.as_str())).await?,
            // The library would send a batch, which succeeds as a whole and reports the status of its parts
            // only as text.
            Self::Azure { blobs, transport, account, container_url } => {
                let credential = blobs.credentials().get_credential().await?;
                let mut request = HttpRequest::new(HttpRequestBody::empty());
                *request.method_mut() = Method::DELETE;
                *request.uri_mut() = format!("{container_url}/{key}").parse()?;
                AzureAuthorizer::new(&credential, account).try_authorize(&mut request)?;
                transport.call(request).await?;
            }
        }
        Ok(())
    }
}

fn google_credentials(config: &CloudConfig) -> Result<GoogleCloudStorageBuilder, StoreFault> {
    for (name, key) in GOOGLE_CREDENTIALS {
        if let Some(value) = config.files.credential(name)? {
            return Ok(GoogleCloudStorageBuilder::new().with_config(key, value));
        }
    }
    match config.files.auth_dir {
        Some(_) => Err(config.no_credentials("that auth_dir contains the file GOOGLE_SERVICE_ACCOUNT_KEY")),
        None => Ok(GoogleCloudStorageBuilder::new()),
    }
}

fn azure_credentials(config: &CloudConfig) -> Result<MicrosoftAzureBuilder, StoreFault> {
    let (mut builder, mut kind) =
        (MicrosoftAzureBuilder::new(), config.files.credential("AZURE_CREDENTIAL_TYPE")?);
    for (name, key, selected) in AZURE_CREDENTIALS {
        if let Some(value) = config.files.credential(name)? {
            builder = builder.with_config(key, value);
            kind.get_or_insert_with(|| selected.to_owned());
        }
    }
    let identity = [
        ("AZURE_CLIENT_ID", AzureConfigKey::ClientId),
        ("AZURE_TENANT_ID", AzureConfigKey::AuthorityId),
        ("AZURE_AUTHORITY_HOST", AzureConfigKey::AuthorityHost),
    ];
    for (name, key) in identity {
        if let Some(value) = config.files.credential(name)? {
            // AKS ends the authority with a slash, and the library appends another.
            builder = builder.with_config(key, value.trim_end_matches('/'));
        }
    }
    let missing = || {
        config.no_credentials(
            "that AZURE_STORAGE_ACCOUNT_KEY is set, or that workload identity is enabled for the pod",
        )
    };
    Ok(builder.with_credential_type(kind.ok_or_else(missing)?))
}
