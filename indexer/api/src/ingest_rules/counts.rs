//! Sums the counters of ingest rules over all indexers. Each counts only the requests that it receives.

use super::wire_status;
use crate::Backend;
use futures::future::join_all;
use prost::Message;
use siltstone_core::ErrorKind;
use siltstone_ingest::Ingest;
use siltstone_proto::v1::{IngestRuleStatus, ListIngestRulesResponse};
use siltstone_runtime::cluster::PeerMethod;
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::roles::Role;
use std::time::Duration;

/// The list must stay usable while an indexer hangs.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn serve_counts(backend: &Backend) {
    let Ok(ingest) = &backend.ingest else { return };
    serve_with(&backend.cluster, PeerMethod::RuleCounts, ingest, |ingest, body| async move {
        let mut list: ListIngestRulesResponse =
            Message::decode(body).map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
        add_own(&ingest, &mut list.rules);
        Ok(list.encode_to_vec().into())
    });
}

fn add_own(ingest: &Ingest, rules: &mut [IngestRuleStatus]) {
    for status in rules {
        let namespace = status.rule.as_ref().map(|rule| rule.namespace.clone()).unwrap_or_default();
        let mut counts = ingest.rule_counts(&namespace).into_iter();
        let count = counts.find(|count| {
            let own = wire_status(&namespace, count.source, count.rule.clone());
            own.rule == status.rule && own.source == status.source
        });
        if let Some(count) = count {
            (status.entries, status.bytes) = (count.effect.entries, count.effect.bytes);
            status.missing_fields = count.missing_fields;
        }
    }
}

pub(super) async fn add_counts(backend: &Backend, list: &mut ListIngestRulesResponse) {
    let (cluster, request) = (&backend.cluster, &list.encode_to_vec());
    let peers = cluster.members(Role::Ingest).into_iter().filter(|member| !cluster.is_me(member));
    let calls = peers.map(|member| async move {
        let call = cluster.call(&member, PeerMethod::RuleCounts, request.clone().into());
        ListIngestRulesResponse::decode(tokio::time::timeout(PEER_TIMEOUT, call).await.ok()?.ok()?).ok()
    });
    let responses = join_all(calls).await;
    backend.ingest.iter().for_each(|ingest| add_own(ingest, &mut list.rules));
    if responses.contains(&None) {
        let hint = "the counts are incomplete, because an indexer did not respond";
        list.hints.push(hint.to_owned());
    }
    for response in responses.into_iter().flatten() {
        for (sum, more) in list.rules.iter_mut().zip(response.rules) {
            sum.entries = sum.entries.saturating_add(more.entries);
            sum.bytes = sum.bytes.saturating_add(more.bytes);
            sum.missing_fields.retain(|field| more.missing_fields.contains(field));
        }
    }
}
