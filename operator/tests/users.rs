//! Test users: ServiceAccounts with permissions in some namespaces, and their tokens.

use crate::failure::{Context, Result};
use crate::nodes::Nodes;
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::{Api, PostParams};
use serde_json::json;

/// The token lifetime, which is longer than any test run.
const TOKEN_SECONDS: i64 = 30 * 86_400;

/// The permission to search a namespace's logs.
pub(crate) const READ: (&str, &str, &str) = ("get", "", "pods/log");

/// The permission to write a namespace's logs.
pub(crate) const WRITE: (&str, &str, &str) = ("create", "siltstone.dev", "lognamespaces/entries");

/// The permission to change a namespace's settings.
pub(crate) const ADMINISTER: (&str, &str, &str) = ("update", "siltstone.dev", "lognamespaces");

/// The permission to delete a namespace's entries, and to replace its shards.
pub(crate) const DELETE: (&str, &str, &str) = ("delete", "siltstone.dev", "lognamespaces/entries");

/// Creates a ServiceAccount with permissions (verb, group, resource) in a namespace, and returns its token
/// for Siltstone.
pub(crate) async fn somebody(
    nodes: &Nodes,
    client: &kube::Client,
    name: &str,
    namespace: &str,
    rights: &[(&str, &str, &str)],
) -> Result<String> {
    let rules: Vec<_> = rights
        .iter()
        .map(
            |(verb, group, resource)| json!({"apiGroups": [group], "resources": [resource], "verbs": [verb]}),
        )
        .collect();
    let kinds = "rbac.authorization.k8s.io";
    nodes.apply(&json!([
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}},
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}},
        {"apiVersion": format!("{kinds}/v1"), "kind": "Role",
            "metadata": {"name": name, "namespace": namespace}, "rules": rules},
        {"apiVersion": format!("{kinds}/v1"), "kind": "RoleBinding",
            "metadata": {"name": name, "namespace": namespace},
            "roleRef": {"apiGroup": kinds, "kind": "Role", "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": namespace}]},
    ]))?;
    let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), namespace);
    let spec = TokenRequestSpec {
        audiences: Some(vec!["siltstone".to_owned()]),
        expiration_seconds: Some(TOKEN_SECONDS),
        ..TokenRequestSpec::default()
    };
    let request = TokenRequest { spec: Some(spec), ..TokenRequest::default() };
    let response = accounts
        .create_token_request(name, &PostParams::default(), &request)
        .await
        .context(format!("ask for a token of {name}"))?;
    response.status.and_then(|status| status.token).context("the answer has no token")
}
