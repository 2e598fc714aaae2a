//! Loki's tenant header, and the rules that assign a shipper's entries to namespaces.

use crate::otlp::{QueuedRequest, RequestFailure};
use axum::http::HeaderMap;
use siltstone_core::entry::TENANT_ATTRIBUTE;
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::{NAMESPACE_NAME_LEN_MAX, is_namespace_name};

/// Loki's tenant header.
pub(crate) const TENANT_HEADER: &str = "x-scope-orgid";

/// Names the queue that a sender shares between namespaces.
pub(crate) const QUEUE_HEADER: &str = "siltstone-queue";

/// The attribute that retains a namespace which is not a valid name, such as `AWS/EC2`.
const REPLACED_NAMESPACE: &str = "namespace_extracted";

/// How entries from OTLP, Loki's push and `_bulk` are assigned to namespaces.
#[derive(Clone, Debug, Default)]
pub struct NamespacePolicy {
    /// Whether a request with a tenant writes to `TENANT/NAMESPACE`, so that tenants can have different
    /// permissions and retention.
    pub prefix_with_tenant: bool,
    /// Whether several tenants may write to one namespace, whose readers then see the entries of all.
    pub merge_tenants: bool,
    /// The namespace of entries that have no valid one. Default: they are rejected.
    pub default_namespace: Option<String>,
}

impl NamespacePolicy {
    /// Sets the namespace of an entry and records its tenant, which is empty if the request has none.
    pub(crate) fn assign(&self, entry: &mut Entry, tenant: &str) {
        remove_claimed_tenant(entry);
        let default = self.default_namespace.as_deref();
        if entry.namespace.is_empty() {
            entry
                .namespace
                .to_mut()
                .push_str(default.filter(|_| !is_namespace_name(tenant)).unwrap_or(tenant));
        } else {
            if let Some(default) = default.filter(|_| !is_namespace_name(&entry.namespace)) {
                let invalid = std::mem::replace(&mut entry.namespace, default.into());
                entry.attributes.push((REPLACED_NAMESPACE.to_owned(), Value::Str(invalid.into_owned())));
            }
            if self.prefix_with_tenant && !tenant.is_empty() {
                entry.namespace = format!("{tenant}/{}", entry.namespace).into();
            }
        }
        if !tenant.is_empty() && entry.namespace != tenant {
            // First, so that it is retained if the entry has too many attributes.
            entry.attributes.insert(0, (TENANT_ATTRIBUTE.to_owned(), Value::Str(tenant.to_owned())));
        }
    }
}

/// Only the header sets the tenant. The attributes of an entry can come from its line, which any application
/// can write.
pub(crate) fn remove_claimed_tenant(entry: &mut Entry) {
    // Shared attributes are copied only if they change.
    if entry.attributes.iter().any(|(name, _)| name == TENANT_ATTRIBUTE) {
        entry.attributes.retain(|(name, _)| name != TENANT_ATTRIBUTE);
    }
}

/// Returns the tenants that a request specifies. `None` means no restriction.
pub(crate) fn tenants_of(headers: &HeaderMap) -> Option<Vec<String>> {
    // A header that is not valid text still restricts the request.
    let header = String::from_utf8_lossy(headers.get(TENANT_HEADER)?.as_bytes()).into_owned();
    let tenants: Vec<String> =
        header.split('|').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect();
    (!tenants.is_empty()).then_some(tenants)
}

/// Returns the tenant of a write, or an empty string if it has none.
pub(crate) fn tenant_of(headers: &HeaderMap) -> Result<String, RequestFailure> {
    match tenants_of(headers).unwrap_or_default().as_slice() {
        [] => Ok(String::new()),
        // Each entry gets a copy of it.
        [tenant] if tenant.len() > NAMESPACE_NAME_LEN_MAX => {
            Err(RequestFailure::malformed("invalid X-Scope-OrgID: too long for a namespace name".to_owned()))
        }
        // A filter matches the elements of a JSON array, so other tenants would see these entries.
        [tenant] if tenant.starts_with('[') => {
            Err(RequestFailure::malformed("invalid X-Scope-OrgID: a tenant cannot start with '['".to_owned()))
        }
        [tenant] => Ok(tenant.clone()),
        _ => {
            Err(RequestFailure::malformed("invalid X-Scope-OrgID: a push accepts only one tenant".to_owned()))
        }
    }
}

/// What a request states besides its entries.
#[derive(Debug, Default)]
pub(crate) struct WriteOrigin {
    /// The tenant, or empty.
    pub(crate) tenant: String,
    /// Identifies the request if a repeat of it is to be stored once.
    pub(crate) digest: Option<u128>,
    /// Set if the request may be deferred.
    pub(crate) queued: Option<QueuedRequest>,
    /// Whether the sender retries single entries that a quota rejects.
    pub(crate) retries_entries: bool,
}

impl WriteOrigin {
    /// The origin of a request to one of Loki's routes. As in Loki, repeating it does not duplicate its
    /// lines.
    pub(crate) fn of_loki(tenant: String, body: &[u8]) -> Self {
        // A header cannot contain the separator.
        let digest = Some(digest_of(&[tenant.as_bytes(), b"\n", body]));
        Self { tenant, digest, ..Self::default() }
    }

    /// The origin of a request that may name its sender's queue.
    pub(crate) fn of_queue(headers: &HeaderMap, body: &[u8]) -> Self {
        let queue = headers.get(QUEUE_HEADER).map(|name| digest_of(&[name.as_bytes()]));
        Self {
            queued: queue.map(|queue| QueuedRequest { queue, digest: digest_of(&[body]), bytes: body.len() }),
            ..Self::default()
        }
    }
}

fn digest_of(parts: &[&[u8]]) -> u128 {
    let (mut hasher, mut digest) = (blake3::Hasher::new(), [0; 16]);
    parts.iter().for_each(|part| _ = hasher.update(part));
    hasher.finalize_xof().fill(&mut digest);
    u128::from_be_bytes(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_namespace_comes_from_the_entry_the_tenant_or_the_default() {
        for (prefix_with_tenant, default, namespace, tenant, expected) in [
            (false, None, "", "", ""),
            (false, None, "shop", "", "shop"),
            (false, None, "shop", "shop", "shop"),
            (false, None, "", "eu", "eu"),
            (false, None, "shop", "eu", "shop __loki_tenant__=eu"),
            (false, None, "AWS/EC2", "", "AWS/EC2"),
            (false, Some("rest"), "", "", "rest"),
            (false, Some("rest"), "", "eu", "eu"),
            (false, Some("rest"), "", "Team_A", "rest __loki_tenant__=Team_A"),
            (false, Some("rest"), "AWS/EC2", "", "rest namespace_extracted=AWS/EC2"),
            (true, None, "shop", "eu", "eu/shop __loki_tenant__=eu"),
            (true, None, "shop", "", "shop"),
            (true, None, "", "eu", "eu"),
        ] {
            let claimed = vec![(TENANT_ATTRIBUTE.to_owned(), Value::Str("other".to_owned()))];
            let mut entry =
                Entry { namespace: namespace.into(), attributes: claimed.into(), ..Entry::default() };
            NamespacePolicy {
                prefix_with_tenant,
                merge_tenants: false,
                default_namespace: default.map(str::to_owned),
            }
            .assign(&mut entry, tenant);
            let found = entry
                .attributes
                .iter()
                .fold(entry.namespace.to_string(), |text, (name, value)| format!("{text} {name}={value}"));
            assert_eq!(found, expected, "{prefix_with_tenant} {default:?} {namespace:?} {tenant:?}");
        }
    }
}
