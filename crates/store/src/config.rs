//! Parses an object store URL and opens the store.
//!
//! Credentials are never part of the URL. They come from the environment, or from code through [`S3Config`].

use crate::bucket::S3Config;
use crate::decorate::{CountingStore, RetryPolicy, RetryStore, StoreMetrics};
use crate::directory::DirectoryStore;
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object_store::ObjectStore;
use siltstone_disk::{Disk, RealDisk};
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

/// The object store location: `file:///path`, a plain path, or `s3://bucket/prefix?endpoint=URL&region=NAME&path_style=true`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ObjectStoreConfig {
    /// A local directory.
    Directory {
        /// The directory. It is created if missing.
        path: PathBuf,
    },
    /// A bucket, or a prefix in it.
    S3 {
        /// The bucket and how to reach it.
        bucket: S3Config,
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
    /// Opens the store with metrics and retries. A bucket is probed once, so that wrong credentials, a wrong endpoint or a missing bucket are
    /// detected immediately.
    ///
    /// # Errors
    /// `AccessDenied`, `Unreachable`, `Timeout`, `Full` or `Invalid`. The message explains what to check.
    pub async fn open(&self, options: &StoreOptions) -> Result<Arc<dyn ObjectStore>, StoreError> {
        self.open_on(Arc::new(RealDisk), options).await
    }

    /// Like [`ObjectStoreConfig::open`], but a directory store uses `disk`.
    pub async fn open_on(&self, disk: Arc<dyn Disk>, options: &StoreOptions) -> Result<Arc<dyn ObjectStore>, StoreError> {
        match self {
            Self::Directory { path } => {
                let directory = Arc::new(DirectoryStore::open(disk, path).await?);
                Ok(Arc::new(wrap(directory, options)))
            }
            Self::S3 { bucket, prefix } => crate::s3::open(bucket, prefix.as_ref(), options).await,
        }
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
            Some((scheme, _)) => Err(format!("scheme {scheme} is not supported; use a path, file:///path or s3://bucket/prefix")),
            None => directory(text.to_owned()),
        };
        parsed.map_err(|reason| StoreConfigError { text: text.to_owned(), reason })
    }
}

fn file(path: &str) -> Result<ObjectStoreConfig, String> {
    let path = percent_decode(path)?;
    if path.starts_with('/') { directory(path) } else { Err("file:// requires an absolute path, with three slashes: file:///path".to_owned()) }
}

fn directory(path: String) -> Result<ObjectStoreConfig, String> {
    match path.as_str() {
        "" => Err("the path is empty".to_owned()),
        path if path.contains('\0') => Err("the path contains a NUL byte".to_owned()),
        _ => Ok(ObjectStoreConfig::Directory { path: PathBuf::from(path) }),
    }
}

fn s3(rest: &str) -> Result<ObjectStoreConfig, String> {
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
    check_bucket(bucket)?;
    let prefix = prefix.trim_end_matches('/');
    let prefix = if prefix.is_empty() { None } else { Some(ObjectKey::parse(prefix).map_err(|error| error.to_string())?) };
    let mut config = S3Config::new(bucket);
    let mut path_style = None;
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let value = percent_decode(value)?;
        let repeated = match name {
            "endpoint" => config.endpoint.replace(checked_endpoint(value)?).is_some(),
            "region" => config.region.replace(checked_region(value)?).is_some(),
            "path_style" => path_style.replace(flag(&value)?).is_some(),
            name if ["key", "secret", "token", "credential"].iter().any(|part| name.contains(part)) => {
                return Err(format!("{name} is not allowed in the URL, which appears in logs; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"));
            }
            name => return Err(format!("unknown setting {name}; expected endpoint, region or path_style")),
        };
        if repeated {
            return Err(format!("{name} is specified twice"));
        }
    }
    config.path_style = path_style.unwrap_or(config.endpoint.is_some());
    Ok(ObjectStoreConfig::S3 { bucket: config, prefix })
}

pub(crate) fn check_bucket(bucket: &str) -> Result<(), String> {
    let fits = (3..=63).contains(&bucket.len())
        && bucket.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'))
        && !bucket.starts_with(['.', '-'])
        && !bucket.ends_with(['.', '-']);
    if bucket.ends_with("--x-s3") {
        return Err(format!("{bucket:?} is a directory bucket, which does not list its objects in order; use a general purpose bucket"));
    }
    if fits {
        Ok(())
    } else {
        Err(format!("invalid bucket name {bucket:?}: expected 3 to 63 characters from a-z 0-9 . -, alphanumeric at both ends"))
    }
}

pub(crate) fn checked_endpoint(endpoint: String) -> Result<String, String> {
    let host = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
    match host {
        Some(host) if host.contains('@') => Err("the endpoint must not contain credentials, because it appears in logs".to_owned()),
        Some(host) if !host.is_empty() && !host.starts_with([':', '/']) && host.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(endpoint),
        _ => Err("the endpoint must be a URL such as http://host:port".to_owned()),
    }
}

pub(crate) fn checked_region(region: String) -> Result<String, String> {
    let fits = !region.is_empty() && region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
    if fits { Ok(region) } else { Err(format!("invalid region {region:?}: expected a name such as eu-west-1")) }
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
                let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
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
        match self {
            Self::Directory { path } => write!(f, "{}", path.display()),
            Self::S3 { bucket, prefix } => {
                write!(f, "s3://{}", bucket.bucket)?;
                if let Some(prefix) = prefix {
                    write!(f, "/{prefix}")?;
                }
                write!(f, "?path_style={}", bucket.path_style)?;
                if let Some(endpoint) = &bucket.endpoint {
                    write!(f, "&endpoint={}", endpoint.replace('%', "%25").replace('&', "%26"))?;
                }
                if let Some(region) = &bucket.region {
                    write!(f, "&region={region}")?;
                }
                Ok(())
            }
        }
    }
}

#[cfg(test)]
#[path = "config_test.rs"]
mod tests;
