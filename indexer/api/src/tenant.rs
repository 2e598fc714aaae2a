//! Loki's tenant header, which both the Loki and the OTLP routes read.

use axum::http::HeaderMap;

/// Loki's tenant header. Tenants map to namespaces.
pub(crate) const TENANT_HEADER: &str = "x-scope-orgid";

/// Returns the tenants that a request specifies. `None` means no restriction.
pub(crate) fn tenants_of(headers: &HeaderMap) -> Option<Vec<String>> {
    // A header that is not valid text still restricts the request, to names that match no namespace.
    let header = String::from_utf8_lossy(headers.get(TENANT_HEADER)?.as_bytes()).into_owned();
    let tenants: Vec<String> = header.split('|').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect();
    (!tenants.is_empty()).then_some(tenants)
}
