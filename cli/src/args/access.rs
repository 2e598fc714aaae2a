//! The OpenID Connect and audit log flags of a server.

use clap::Args;
use siltstone_node::{AuditConfig, AuditLevel};
use std::path::PathBuf;

const AUDIT_FILE_BYTES: u64 = 256 << 20;

/// The OpenID Connect provider.
#[derive(Args, Debug, Clone, Default)]
#[cfg_attr(not(feature = "oidc"), allow(dead_code, reason = "the flags exist in every build"))]
pub(crate) struct OidcArgs {
    /// Issuer URL of an OpenID Connect provider. Its users can sign in to the web UI and send its tokens to
    /// all APIs. Requires --access, which decides their permissions.
    #[arg(long, env = "SILTSTONE_OIDC_ISSUER_URL", value_name = "URL",
        requires_all = ["access", "oidc_client_id"])]
    pub oidc_issuer_url: Option<String>,
    /// Client ID at the provider. Tokens must have it as their audience.
    #[arg(long, env = "SILTSTONE_OIDC_CLIENT_ID", value_name = "ID", requires = "oidc_issuer_url")]
    pub oidc_client_id: Option<String>,
    /// File that contains the client secret. Reloaded when it changes. Default: a public client, which has
    /// none.
    #[arg(
        long,
        env = "SILTSTONE_OIDC_CLIENT_SECRET_FILE",
        value_name = "FILE",
        requires = "oidc_issuer_url"
    )]
    pub oidc_client_secret_file: Option<PathBuf>,
    /// CA certificates of the provider, in PEM format. Reloaded when it changes. Default: the system's.
    #[arg(long, env = "SILTSTONE_OIDC_CA_FILE", value_name = "FILE", requires = "oidc_issuer_url")]
    pub oidc_ca_file: Option<PathBuf>,
    /// Comma-separated audiences that bearer tokens may have instead of the client ID.
    #[arg(
        long,
        env = "SILTSTONE_OIDC_AUDIENCES",
        value_name = "NAMES",
        value_delimiter = ',',
        requires = "oidc_issuer_url"
    )]
    pub oidc_audiences: Vec<String>,
    /// Comma-separated scopes that the web UI and MCP clients request in addition to openid. Default:
    /// email,profile.
    #[arg(
        long,
        env = "SILTSTONE_OIDC_SCOPES",
        value_name = "SCOPES",
        value_delimiter = ',',
        requires = "oidc_issuer_url"
    )]
    pub oidc_scopes: Option<Vec<String>>,
    /// Claim that has the user name. Default: sub.
    #[arg(long, env = "SILTSTONE_OIDC_USERNAME_CLAIM", value_name = "CLAIM", requires = "oidc_issuer_url")]
    pub oidc_username_claim: Option<String>,
    /// Prefix of user names, or - for none. Default: none if the claim is email, otherwise the issuer URL
    /// and #.
    #[arg(long, env = "SILTSTONE_OIDC_USERNAME_PREFIX", value_name = "PREFIX", requires = "oidc_issuer_url")]
    pub oidc_username_prefix: Option<String>,
    /// Claim that has the user's groups. Default: users have no groups.
    #[arg(long, env = "SILTSTONE_OIDC_GROUPS_CLAIM", value_name = "CLAIM", requires = "oidc_issuer_url")]
    pub oidc_groups_claim: Option<String>,
    /// Prefix of group names. Default: none.
    #[arg(long, env = "SILTSTONE_OIDC_GROUPS_PREFIX", value_name = "PREFIX", requires = "oidc_groups_claim")]
    pub oidc_groups_prefix: Option<String>,
    /// Comma-separated claims that a token must have, such as hd=example.com.
    #[arg(long, env = "SILTSTONE_OIDC_REQUIRED_CLAIMS", value_name = "CLAIM=VALUE", value_delimiter = ',',
        value_parser = claim)]
    #[arg(requires = "oidc_issuer_url")]
    pub oidc_required_claims: Vec<(String, String)>,
}

fn claim(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=')
        .filter(|(name, _)| !name.is_empty())
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or("expected CLAIM=VALUE")
}

/// The audit log.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct AuditArgs {
    /// File to which one JSON line per call is appended, or - for standard output. Default: only
    /// deletes are recorded, on standard output.
    #[arg(long, env = "SILTSTONE_AUDIT_LOG", value_name = "FILE")]
    audit_log: Option<PathBuf>,
    /// Calls to record in addition to denied ones: changes (deletes, settings and sign-ins), reads (also
    /// searches, exports and tails) or all (also writes of entries). Default: reads.
    #[arg(long, env = "SILTSTONE_AUDIT_LEVEL", value_name = "LEVEL", requires = "audit_log")]
    audit_level: Option<AuditLevel>,
    /// Leave the text of queries out of the audit log. The query of a delete is never recorded.
    #[arg(long, env = "SILTSTONE_AUDIT_OMIT_QUERIES", requires = "audit_log")]
    audit_omit_queries: bool,
    /// Size at which the audit log is renamed to FILE.1, replacing the previous one. Default: 256MiB.
    #[arg(long, env = "SILTSTONE_AUDIT_LOG_BYTES", value_name = "BYTES",
        value_parser = siltstone_node::parse_bytes, requires = "audit_log")]
    audit_log_bytes: Option<u64>,
}

impl AuditArgs {
    pub(crate) fn config(&self) -> Option<AuditConfig> {
        Some(AuditConfig {
            file: Some(self.audit_log.clone()?).filter(|path| path.as_os_str() != "-"),
            file_bytes_max: self.audit_log_bytes.unwrap_or(AUDIT_FILE_BYTES),
            level: self.audit_level.unwrap_or_default(),
            has_queries: !self.audit_omit_queries,
        })
    }
}
