//! The environment variables and volumes for the indexers' OpenID Connect provider, audit log and alerts.

use super::pods::env;
use crate::crd::{Audit, AuditLevel, Oidc, SearchClusterSpec};
use serde_json::{Value, json};

/// Returns the environment variables of an indexer.
pub(super) fn access_env(spec: &SearchClusterSpec) -> Vec<Value> {
    let settings = spec.oidc.iter().flat_map(oidc_settings).chain(spec.audit.iter().flat_map(audit_settings));
    let settings = settings.chain(spec.alerts.iter().flat_map(|alerts| {
        [
            ("SILTSTONE_ALERTMANAGER", Some(alerts.alertmanager_urls.join(","))),
            ("SILTSTONE_EXTERNAL_URL", alerts.external_url.clone()),
        ]
    }));
    // The kubelet would expand $(NAME) in a value, also to the object store's keys.
    settings.filter_map(|(name, value)| Some(env(name, value?.replace('$', "$$")))).collect()
}

/// Returns the volumes of an indexer, with their mount paths. Naming the keys makes the pod's events report
/// one that is missing.
pub(super) fn access_volumes(spec: &SearchClusterSpec) -> Vec<(Value, &'static str)> {
    let Some(oidc) = &spec.oidc else { return Vec::new() };
    let items = |key: &str| json!([{ "key": key, "path": key }]);
    let secret = |name| {
        (
            json!({ "name": "oidc-client",
                "secret": { "secretName": name, "items": items("clientSecret") } }),
            "/oidc-client",
        )
    };
    let ca = |name| {
        (json!({ "name": "oidc-ca", "configMap": { "name": name, "items": items("ca.crt") } }), "/oidc-ca")
    };
    oidc.client_secret_name.iter().map(secret).chain(oidc.ca_config_map_name.iter().map(ca)).collect()
}

fn oidc_settings(oidc: &Oidc) -> [(&'static str, Option<String>); 11] {
    let list = |values: &Option<Vec<String>>| values.as_ref().map(|values| values.join(","));
    [
        ("SILTSTONE_OIDC_ISSUER_URL", Some(oidc.issuer_url.clone())),
        ("SILTSTONE_OIDC_CLIENT_ID", Some(oidc.client_id.clone())),
        (
            "SILTSTONE_OIDC_CLIENT_SECRET_FILE",
            oidc.client_secret_name.as_ref().map(|_| "/oidc-client/clientSecret".to_owned()),
        ),
        ("SILTSTONE_OIDC_CA_FILE", oidc.ca_config_map_name.as_ref().map(|_| "/oidc-ca/ca.crt".to_owned())),
        ("SILTSTONE_OIDC_AUDIENCES", list(&oidc.audiences)),
        ("SILTSTONE_OIDC_SCOPES", list(&oidc.scopes)),
        ("SILTSTONE_OIDC_USERNAME_CLAIM", oidc.username_claim.clone()),
        ("SILTSTONE_OIDC_USERNAME_PREFIX", oidc.username_prefix.clone()),
        ("SILTSTONE_OIDC_GROUPS_CLAIM", oidc.groups_claim.clone()),
        ("SILTSTONE_OIDC_GROUPS_PREFIX", oidc.groups_prefix.clone()),
        ("SILTSTONE_OIDC_REQUIRED_CLAIMS", list(&oidc.required_claims)),
    ]
}

fn audit_settings(audit: &Audit) -> [(&'static str, Option<String>); 3] {
    let level = audit.level.map(|level| match level {
        AuditLevel::Changes => "changes",
        AuditLevel::Reads => "reads",
        AuditLevel::All => "all",
    });
    [
        ("SILTSTONE_AUDIT_LOG", Some("-".to_owned())),
        ("SILTSTONE_AUDIT_LEVEL", level.map(str::to_owned)),
        ("SILTSTONE_AUDIT_OMIT_QUERIES", (audit.omit_queries == Some(true)).then(|| "true".to_owned())),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::spec_digests::SpecDigests;
    use crate::crd::SearchCluster;

    fn cluster(mut spec: Value) -> SearchCluster {
        spec["store"] = json!({ "bucket": "logs", "secretName": "s3" });
        SearchCluster::new("logs", serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn only_the_settings_in_the_spec_are_passed_and_they_restart_only_indexers() {
        let oidc = json!({ "issuerUrl": "https://id.example", "clientId": "$(KEY)",
            "caConfigMapName": "id-ca", "scopes": ["email", "groups"] });
        let (plain, with_oidc, with_audit) = (
            cluster(json!({})),
            cluster(json!({ "oidc": oidc })),
            cluster(json!({ "audit": { "level": "All" } })),
        );
        assert!(access_env(&plain.spec).is_empty() && access_volumes(&plain.spec).is_empty());
        let expected = [
            env("SILTSTONE_OIDC_ISSUER_URL", "https://id.example"),
            env("SILTSTONE_OIDC_CLIENT_ID", "$$(KEY)"),
            env("SILTSTONE_OIDC_CA_FILE", "/oidc-ca/ca.crt"),
            env("SILTSTONE_OIDC_SCOPES", "email,groups"),
        ];
        assert_eq!(access_env(&with_oidc.spec), expected);
        assert!(matches!(&access_volumes(&with_oidc.spec)[..],
                [(volume, "/oidc-ca")] if volume["configMap"]["name"] == "id-ca"));
        assert_eq!(
            access_env(&with_audit.spec),
            [env("SILTSTONE_AUDIT_LOG", "-"), env("SILTSTONE_AUDIT_LEVEL", "all")]
        );
        for changed in [with_oidc, with_audit] {
            let (before, after) = (SpecDigests::of(&plain, "image"), SpecDigests::of(&changed, "image"));
            assert!(before.indexer != after.indexer && before.member == after.member);
        }
    }
}
