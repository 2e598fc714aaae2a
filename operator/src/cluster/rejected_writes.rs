//! Reports writes that the indexers reject for lack of permission or by a limit, which no pod or Kubernetes
//! object shows.

use super::names::ResourceNames;
use super::reconcile::Context;
use crate::indexer_call::call_indexer;
use prost::Message;
use siltstone_proto::peer::REJECTIONS_METHOD;
use siltstone_proto::v1::{RefusedEntries, StatusResponse};
use std::time::Duration;

/// The indexer waits a second for each of the others, concurrently.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The longest pause between the retries of common shippers.
const RECENT_MS: i64 = 5 * 60_000;

/// The messages for each reason. They name neither sender nor namespace, because every team may read the
/// status, and have no count, so that the status stays unchanged.
const MESSAGES: [(&str, &str); 4] = [
    (
        "other_tenant",
        "writes of a second Loki tenant to a namespace were rejected in the last 5 minutes; set \
         spec.indexers.tenantNamespaces or spec.indexers.mergeTenants",
    ),
    (
        "write_limit",
        "writes were rejected in the last 5 minutes by a rate limit; `kubectl siltstone server-status` \
         names the namespace",
    ),
    (
        "storage_quota",
        "writes were rejected in the last 5 minutes by a storage quota; `kubectl siltstone server-status` \
         names the namespace",
    ),
    (
        "not_allowed",
        "writes were rejected in the last 5 minutes because a sender lacks permission to create \
         lognamespaces/entries; `kubectl siltstone server-status` and the indexers' logs name the sender",
    ),
];

/// Appends to the status message, whose own problems are more severe, each of these reasons that any indexer
/// has recently reported.
pub(super) async fn report(context: &Context, names: &ResourceNames, message: &mut String) {
    let Ok(Ok(body)) =
        tokio::time::timeout(TIMEOUT, call_indexer(context, names, REJECTIONS_METHOD, Vec::new(), TIMEOUT))
            .await
    else {
        return;
    };
    append(
        message,
        &StatusResponse::decode(body.as_slice()).unwrap_or_default().refused,
        context.now().as_millisecond(),
    );
}

fn append(message: &mut String, rejected: &[RefusedEntries], now_ms: i64) {
    for (reason, text) in MESSAGES {
        if rejected
            .iter()
            .any(|rejected| rejected.reason == reason && rejected.last_at_ms > now_ms - RECENT_MS)
        {
            *message = if message.is_empty() { text.to_owned() } else { format!("{message}; {text}") };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_rejections_by_permissions_and_limits_are_appended() {
        let reported = |reason: &str, now_ms| {
            let mut message = "no quorum".to_owned();
            append(
                &mut message,
                &[RefusedEntries { reason: reason.to_owned(), ..RefusedEntries::default() }],
                now_ms,
            );
            message.starts_with("no quorum; writes were rejected")
        };
        assert_eq!(
            [
                reported("not_allowed", 1),
                reported("not_allowed", RECENT_MS),
                reported("missing_namespace", 1),
                reported("storage_quota", 1)
            ],
            [true, false, false, true]
        );
    }
}
