//! Bucket configuration. Also available in binaries built without S3 support.

use std::fmt;
use std::time::Duration;

/// A bucket and how to reach it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct S3Config {
    /// The bucket's name.
    pub bucket: String,
    /// The endpoint URL. Default: the AWS endpoint for the region.
    pub endpoint: Option<String>,
    /// The region. Default: taken from the environment, or `us-east-1` with a custom endpoint.
    pub region: Option<String>,
    /// The credentials. Default: the standard provider chain (environment, profile, web identity, container, instance).
    pub credentials: Option<S3Credentials>,
    /// Whether to put the bucket in the path instead of the host name. Most S3-compatible servers require this.
    pub path_style: bool,
    /// Timeouts.
    pub timeouts: S3Timeouts,
}

/// An access key pair. The secret is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct S3Credentials {
    /// The access key's id.
    pub access_key_id: String,
    /// The secret key.
    pub secret_access_key: String,
    /// The session token for temporary credentials.
    pub session_token: Option<String>,
}

impl fmt::Debug for S3Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("S3Credentials").field("access_key_id", &self.access_key_id).finish_non_exhaustive()
    }
}

/// Timeouts for S3 requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct S3Timeouts {
    /// Timeout for establishing a connection.
    pub connect_max: Duration,
    /// Timeout for an operation that transfers no object data.
    pub answer_max: Duration,
    /// Timeout for a complete object transfer. It is scaled up proportionally above 64 MiB.
    pub transfer_max: Duration,
}

impl Default for S3Timeouts {
    fn default() -> Self {
        Self {
            connect_max: Duration::from_secs(3),
            answer_max: Duration::from_secs(20),
            // Allows a 64 MiB object at just over 1 MB/s.
            transfer_max: Duration::from_secs(60),
        }
    }
}

impl S3Config {
    /// A bucket on AWS, with the region and credentials from the environment.
    #[must_use]
    pub fn new(bucket: impl Into<String>) -> Self {
        Self { bucket: bucket.into(), endpoint: None, region: None, credentials: None, path_style: false, timeouts: S3Timeouts::default() }
    }
}
