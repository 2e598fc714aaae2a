//! Static tokens and their permissions, loaded from a file.

use crate::{AuthError, Authenticator, Caller, Credentials, StaticCaller};
use async_trait::async_trait;
use serde::Deserialize;
use siltstone_core::{NamespaceSet, Principal};
use siltstone_tls::reread::{POLL_INTERVAL, Reread};
use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Static tokens and their permissions. The file is reloaded when it changes, so removing a token revokes it.
pub struct StaticTokens(Reread<Scopes>);

/// Keyed by the token's hash, so that lookup timing reveals nothing about the token.
type Scopes = HashMap<blake3::Hash, Arc<StaticCaller>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TokenRecord {
    token: String,
    principal: String,
    #[serde(default)]
    read: BTreeSet<String>,
    #[serde(default)]
    write: BTreeSet<String>,
    #[serde(default)]
    administer: BTreeSet<String>,
    #[serde(default)]
    delete: BTreeSet<String>,
}

/// A shorter token could be guessed by brute force.
const TOKEN_BYTES_MIN: usize = 16;

impl StaticTokens {
    /// Reads a token file.
    pub fn from_file(path: &Path) -> Result<Self, AuthError> {
        Self::with_check_interval(path, POLL_INTERVAL)
    }

    fn with_check_interval(path: &Path, check_interval: Duration) -> Result<Self, AuthError> {
        let name = path.to_owned();
        let make = move |contents: &[Vec<u8>]| {
            let json = contents.first().map_or(&[][..], Vec::as_slice);
            scopes_of(json).map_err(|reason| AuthError::ParseTokens { path: name.clone(), reason })
        };
        Ok(Self(Reread::open(vec![path.to_owned()], check_interval, make)?))
    }
}

fn scopes_of(json: &[u8]) -> Result<Scopes, String> {
    let records: Vec<TokenRecord> =
        serde_json::from_slice(json).map_err(|error| without_values(error.to_string()))?;
    let mut scopes = HashMap::new();
    for record in records {
        let TokenRecord { token, principal, read, write, administer, delete } = record;
        if token.len() < TOKEN_BYTES_MIN {
            return Err(format!("the token of {principal:?} has fewer than {TOKEN_BYTES_MIN} characters"));
        }
        let scope = Arc::new(StaticCaller {
            principal: Principal(principal.clone()),
            read: set_of(read),
            write: set_of(write),
            delete: set_of(delete),
            administer: set_of(administer),
        });
        if scopes.insert(blake3::hash(token.as_bytes()), scope).is_some() {
            return Err(format!("the token of {principal:?} appears more than once"));
        }
    }
    Ok(scopes)
}

/// Removes the offending value from a parser error. It could be a token, and the error appears in logs and in
/// the status.
fn without_values(reason: String) -> String {
    match reason.rsplit_once(", expected ") {
        Some((wrong, expected)) if wrong.starts_with("invalid ") => format!("expected {expected}"),
        _ => reason,
    }
}

fn set_of(names: BTreeSet<String>) -> NamespaceSet {
    if names.contains("*") { NamespaceSet::All } else { NamespaceSet::Only(names) }
}

#[async_trait]
impl Authenticator for StaticTokens {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        let token = credentials.bearer.as_deref().ok_or(AuthError::NoToken)?;
        let scope =
            self.0.current().get(&blake3::hash(token.as_bytes())).cloned().ok_or(AuthError::UnknownToken)?;
        Ok(scope)
    }

    fn problem(&self) -> Option<String> {
        let reason = self.0.problem()?;
        Some(format!("still using the previous tokens: {reason}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AccessTarget, Permission};
    use std::path::PathBuf;

    fn bearer(token: &str) -> Credentials {
        Credentials { bearer: Some(token.to_owned()), narrow: None }
    }

    fn written(dir: &tempfile::TempDir, text: &str) -> PathBuf {
        let path = dir.path().join("tokens.json");
        std::fs::write(&path, text).expect("write");
        path
    }

    const TOKENS: &str = r#"[
        {"token": "aaaaaaaaaaaaaaaaaaaa", "principal": "alice", "read": ["shop"], "write": ["shop"]},
        {"token": "bbbbbbbbbbbbbbbbbbbb", "principal": "agent", "write": ["*"]}
    ]"#;

    #[tokio::test]
    async fn token_grants_only_its_own_scope() {
        let dir = tempfile::tempdir().expect("a directory");
        let tokens = StaticTokens::from_file(&written(&dir, TOKENS)).expect("tokens");
        let alice = tokens
            .identify(&bearer("aaaaaaaaaaaaaaaaaaaa"))
            .await
            .expect("alice")
            .namespaces(Permission::Read, AccessTarget::Everything)
            .await
            .expect("a scope");
        assert!(alice.contains("shop") && !alice.contains("bank"));
        let agent = tokens
            .identify(&bearer("bbbbbbbbbbbbbbbbbbbb"))
            .await
            .expect("agent")
            .namespaces(Permission::Write, AccessTarget::Everything)
            .await
            .expect("a scope");
        assert!(agent.contains("bank"));
        assert!(matches!(
            tokens.identify(&bearer("cccccccccccccccccccc")).await.map(|_| ()),
            Err(AuthError::UnknownToken)
        ));
        assert!(matches!(
            tokens.identify(&Credentials::default()).await.map(|_| ()),
            Err(AuthError::NoToken)
        ));
    }

    #[tokio::test]
    async fn revoked_token_expires_and_invalid_file_is_ignored() {
        let dir = tempfile::tempdir().expect("a directory");
        let tokens =
            StaticTokens::with_check_interval(&written(&dir, TOKENS), Duration::ZERO).expect("tokens");
        let (alice, agent) = (bearer("aaaaaaaaaaaaaaaaaaaa"), bearer("bbbbbbbbbbbbbbbbbbbb"));
        assert!(tokens.identify(&alice).await.is_ok() && tokens.problem().is_none());
        written(&dir, r#"[{"token": "bbbbbbbbbbbbbbbbbbbb", "principal": "agent", "write": ["*"]}]"#);
        assert!(matches!(tokens.identify(&alice).await.map(|_| ()), Err(AuthError::UnknownToken)));
        written(&dir, "[{");
        assert!(tokens.identify(&agent).await.is_ok() && tokens.identify(&alice).await.is_err());
        assert!(tokens.problem().is_some_and(|problem| problem.contains("tokens.json")));
        written(&dir, TOKENS);
        assert!(tokens.identify(&alice).await.is_ok() && tokens.problem().is_none());
    }

    #[test]
    fn file_errors_do_not_reveal_tokens() {
        for wrong in
            [r#"["aaaaaaaaaaaaaaaaaaaa"]"#, r#"[{"principal": "x", "read": "aaaaaaaaaaaaaaaaaaaa"}]"#]
        {
            let reason = scopes_of(wrong.as_bytes()).expect_err("it has another form");
            assert!(reason.contains("line 1") && !reason.contains("aaaa"), "{reason}");
        }
    }

    #[test]
    fn short_and_duplicate_tokens_are_rejected() {
        assert!(scopes_of(br#"[{"token": "short", "principal": "x"}]"#).is_err());
        let twice = br#"[{"token": "aaaaaaaaaaaaaaaaaaaa", "principal": "x"}, {"token": "aaaaaaaaaaaaaaaaaaaa", "principal": "y"}]"#;
        assert!(scopes_of(twice).is_err());
        assert!(
            scopes_of(br#"[{"token": "aaaaaaaaaaaaaaaaaaaa", "principal": "x", "raed": []}]"#).is_err(),
            "a misspelt key is no silence"
        );
    }
}
