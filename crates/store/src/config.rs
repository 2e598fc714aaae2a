//! Parses an object store URL and opens the store.
//!
//! Credentials are never part of the URL. They come from the environment, from files, or from code through
//! [`S3Config`].

use crate::bucket::{BucketFiles, BucketTimeouts, CloudConfig, CloudProvider, S3Config};
use crate::decorate::{CountingStore, RetryPolicy, RetryStore, StoreMetrics};
use crate::directory::DirectoryStore;
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object_store::ObjectStore;
use siltstone_disk::{Disk, RealDisk};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::pin::Pin;
use std::str::FromStr;
use std::sync::Arc;

type Opening<'a> = Pin<Box<dyn Future<Output = Result<Arc<dyn ObjectStore>, StoreError>> + Send + 'a>>;

/// The object store location: a path, `file:///path`, `s3://bucket/prefix`, `gs://bucket/prefix` or
/// `az://container/prefix?account=NAME`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ObjectStoreConfig {
    /// A local directory.
    Directory {
        /// The directory. It is created if missing.
        path: PathBuf,
    },
    /// An S3 bucket, or a prefix in it.
    S3 {
        /// The bucket and how to reach it.
        bucket: S3Config,
        /// The prefix of all keys, without a trailing slash.
        prefix: Option<ObjectKey>,
    },
    /// A GCS bucket or an Azure container, or a prefix in it.
    Cloud {
        /// The bucket and how to reach it.
        bucket: CloudConfig,
        /// The prefix of all keys, without a trailing slash.
        prefix: Option<ObjectKey>,
    },
}

/// The error returned for an invalid object store location.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid object store {text:?}: {reason}")]
pub struct StoreConfigError {
    /// The invalid input.
    pub text: String,
    /// The reason it is invalid.
    pub reason: String,
}

/// Options for opening a store.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// The request metrics to update.
    pub metrics: Arc<StoreMetrics>,
    /// The retry policy.
    pub retry: RetryPolicy,
    /// The seed for retry jitter. Each process should use a different one.
    pub jitter_seed: u64,
}

impl StoreOptions {
    /// Options with new metrics and the default retry policy.
    #[must_use]
    pub fn new(jitter_seed: u64) -> Self {
        Self { metrics: Arc::default(), retry: RetryPolicy::default(), jitter_seed }
    }
}

impl ObjectStoreConfig {
    /// Opens the store with metrics and retries. A bucket is probed once, so that wrong credentials, a wrong
    /// endpoint or a missing bucket are detected immediately.
    ///
    /// # Errors
    /// `AccessDenied`, `Unreachable`, `Timeout`, `Full` or `Invalid`. The message explains what to check.
    pub async fn open(&self, options: &StoreOptions) -> Result<Arc<dyn ObjectStore>, StoreError> {
        self.open_on(Arc::new(RealDisk), options).await
    }

    /// Like [`ObjectStoreConfig::open`], but a directory store uses `disk`.
    pub fn open_on<'a>(&'a self, disk: Arc<dyn Disk>, options: &'a StoreOptions) -> Opening<'a> {
        // Boxed so that the cloud SDKs are not compiled again in every crate that awaits it.
        Box::pin(async move {
            match self {
                Self::Directory { path } => {
                    let directory = Arc::new(DirectoryStore::open(disk, path).await?);
                    Ok(Arc::new(wrap(directory, options)) as Arc<dyn ObjectStore>)
                }
                Self::S3 { bucket, prefix } => crate::s3::open(bucket, prefix.as_ref(), options).await,
                Self::Cloud { bucket, prefix } => crate::cloud::open(bucket, prefix.as_ref(), options).await,
            }
        })
    }
}

/// Wraps a store with metrics and retries.
pub(crate) fn wrap(inner: Arc<dyn ObjectStore>, options: &StoreOptions) -> RetryStore {
    let counting = CountingStore::new(inner, Arc::clone(&options.metrics));
    RetryStore::new(Arc::new(counting), options.retry, options.jitter_seed)
}

impl FromStr for ObjectStoreConfig {
    type Err = StoreConfigError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = match text.split_once("://") {
            Some(("file", path)) => file(path),
            Some(("s3", rest)) => s3(rest),
            Some(("gs", rest)) => gcs(rest),
            Some(("az", rest)) => azure(rest),
            Some((scheme, _)) => {
                Err(format!("scheme {scheme} is not supported; use a path, file://, s3://, gs:// or az://"))
            }
            None => directory(text.to_owned()),
        };
        parsed.map_err(|reason| StoreConfigError { text: text.to_owned(), reason })
    }
}

fn file(path: &str) -> Result<ObjectStoreConfig, String> {
    let path = percent_decode(path)?;
    if path.starts_with('/') {
        directory(path)
    } else {
        Err("file:// requires an absolute path, with three slashes: file:///path".to_owned())
    }
}

fn directory(path: String) -> Result<ObjectStoreConfig, String> {
    match path.as_str() {
        "" => Err("the path is empty".to_owned()),
        path if path.contains('\0') => Err("the path contains a NUL byte".to_owned()),
        _ => Ok(ObjectStoreConfig::Directory { path: PathBuf::from(path) }),
    }
}

/// The parts of a bucket's URL.
struct BucketUrl<'u> {
    bucket: &'u str,
    prefix: Option<ObjectKey>,
    endpoint: Option<String>,
    files: BucketFiles,
    /// The settings that are specific to the provider.
    settings: BTreeMap<&'u str, String>,
}

impl<'u> BucketUrl<'u> {
    /// Parses the text after the scheme. `specific` names the provider's settings, and `variables` its
    /// credentials.
    fn parse(rest: &'u str, specific: &[&str], variables: &str) -> Result<Self, String> {
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        let prefix = prefix.trim_end_matches('/');
        let prefix = if prefix.is_empty() {
            None
        } else {
            Some(ObjectKey::parse(prefix).map_err(|error| error.to_string())?)
        };
        let (known, mut settings) = ([specific, &["endpoint", "ca", "auth_dir"]].concat(), BTreeMap::new());
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            if ["key", "secret", "token", "credential"].iter().any(|part| name.contains(part)) {
                return Err(format!(
                    "{name} is not allowed in the URL, which appears in logs; set {variables}"
                ));
            }
            if !known.contains(&name) {
                return Err(format!("unknown setting {name}; expected one of {}", known.join(", ")));
            }
            if settings.insert(name, percent_decode(value)?).is_some() {
                return Err(format!("{name} is specified twice"));
            }
        }
        let endpoint = settings.remove("endpoint").map(checked_endpoint).transpose()?;
        let mut path = |name: &str| match settings.remove(name) {
            Some(path) if path.is_empty() => Err(format!("{name} is empty; expected a path")),
            path => Ok(path.map(PathBuf::from)),
        };
        let files = BucketFiles { ca: path("ca")?, auth_dir: path("auth_dir")? };
        Ok(Self { bucket, prefix, endpoint, files, settings })
    }

    fn into_cloud(self, provider: CloudProvider) -> ObjectStoreConfig {
        let Self { bucket, prefix, endpoint, files, .. } = self;
        let bucket = CloudConfig {
            provider,
            bucket: bucket.to_owned(),
            endpoint,
            files,
            timeouts: BucketTimeouts::default(),
        };
        ObjectStoreConfig::Cloud { bucket, prefix }
    }
}

fn s3(rest: &str) -> Result<ObjectStoreConfig, String> {
    let BucketUrl { bucket, prefix, endpoint, files, mut settings } =
        BucketUrl::parse(rest, &["region", "path_style"], "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")?;
    check_bucket(bucket)?;
    let region = settings.remove("region").map(checked_region).transpose()?;
    let path_style = settings.get("path_style").map_or(Ok(endpoint.is_some()), |value| flag(value))?;
    Ok(ObjectStoreConfig::S3 {
        bucket: S3Config { endpoint, region, path_style, files, ..S3Config::new(bucket) },
        prefix,
    })
}

fn gcs(rest: &str) -> Result<ObjectStoreConfig, String> {
    let url = BucketUrl::parse(rest, &[], "GOOGLE_APPLICATION_CREDENTIALS")?;
    check_name("bucket", url.bucket, 222, "._-")?;
    Ok(url.into_cloud(CloudProvider::Gcs))
}

fn azure(rest: &str) -> Result<ObjectStoreConfig, String> {
    let mut url = BucketUrl::parse(rest, &["account"], "AZURE_STORAGE_ACCOUNT_KEY")?;
    check_name("container", url.bucket, 63, "-")?;
    let account = url
        .settings
        .remove("account")
        .ok_or("the storage account is missing; use az://container/prefix?account=NAME")?;
    check_name("account", &account, 24, "")?;
    Ok(url.into_cloud(CloudProvider::Azure { account }))
}

fn check_name(noun: &str, name: &str, length_max: usize, symbols: &str) -> Result<(), String> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let has_valid_characters = name.chars().all(|letter| is_plain(letter) || symbols.contains(letter));
    if (3..=length_max).contains(&name.len())
        && has_valid_characters
        && name.starts_with(is_plain)
        && name.ends_with(is_plain)
    {
        Ok(())
    } else {
        Err(format!(
            "invalid {noun} name {name:?}: expected 3 to {length_max} characters from [a-z0-9{symbols}], \
             alphanumeric at both ends"
        ))
    }
}

pub(crate) fn check_bucket(bucket: &str) -> Result<(), String> {
    if bucket.ends_with("--x-s3") {
        return Err(format!(
            "{bucket:?} is a directory bucket, which does not list its objects in order; use a general \
             purpose bucket"
        ));
    }
    check_name("bucket", bucket, 63, ".-")
}

pub(crate) fn checked_endpoint(endpoint: String) -> Result<String, String> {
    let host = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
    match host {
        Some(host) if host.contains('@') => {
            Err("the endpoint must not contain credentials, because it appears in logs".to_owned())
        }
        Some(host)
            if !host.is_empty()
                && !host.starts_with([':', '/'])
                && host.bytes().all(|byte| byte.is_ascii_graphic()) =>
        {
            Ok(endpoint)
        }
        _ => Err("the endpoint must be a URL such as http://host:port".to_owned()),
    }
}

pub(crate) fn checked_region(region: String) -> Result<String, String> {
    let fits = !region.is_empty()
        && region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
    if fits {
        Ok(region)
    } else {
        Err(format!("invalid region {region:?}: expected a name such as eu-west-1"))
    }
}

fn flag(value: &str) -> Result<bool, String> {
    value.parse().map_err(|_| format!("path_style must be true or false, not {value:?}"))
}

/// Decodes `%xx` (RFC 3986, section 2.1).
fn percent_decode(text: &str) -> Result<String, String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        (rest, bytes) = match (first, after) {
            (b'%', [high, low, after @ ..]) => {
                let digit =
                    |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
                let (Some(high), Some(low)) = (digit(*high), digit(*low)) else {
                    return Err("a % is not followed by two hexadecimal digits".to_owned());
                };
                bytes.push(high << 4 | low);
                (after, bytes)
            }
            (b'%', _) => return Err("a % is not followed by two hexadecimal digits".to_owned()),
            (byte, after) => {
                bytes.push(*byte);
                (after, bytes)
            }
        };
    }
    String::from_utf8(bytes).map_err(|_| "it is not valid UTF-8 after percent-decoding".to_owned())
}

impl fmt::Display for ObjectStoreConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, bucket, prefix, endpoint, files, specific) = match self {
            Self::Directory { path } => return write!(f, "{}", path.display()),
            Self::S3 { bucket: S3Config { bucket, endpoint, region, path_style, files, .. }, prefix } => (
                "s3",
                bucket,
                prefix,
                endpoint,
                files,
                vec![("path_style", Some(path_style.to_string())), ("region", region.clone())],
            ),
            Self::Cloud { bucket: CloudConfig { provider, bucket, endpoint, files, .. }, prefix } => {
                match provider {
                    CloudProvider::Gcs => ("gs", bucket, prefix, endpoint, files, Vec::new()),
                    CloudProvider::Azure { account } => {
                        ("az", bucket, prefix, endpoint, files, vec![("account", Some(account.clone()))])
                    }
                }
            }
        };
        write!(f, "{scheme}://{bucket}")?;
        if let Some(prefix) = prefix {
            write!(f, "/{prefix}")?;
        }
        let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let settings = specific.into_iter().chain([
            ("endpoint", endpoint.clone()),
            ("ca", text(&files.ca)),
            ("auth_dir", text(&files.auth_dir)),
        ]);
        for (position, (name, value)) in settings.filter_map(|(name, value)| Some((name, value?))).enumerate()
        {
            write!(
                f,
                "{}{name}={}",
                if position == 0 { '?' } else { '&' },
                value.replace('%', "%25").replace('&', "%26")
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "config_test.rs"]
mod tests;
