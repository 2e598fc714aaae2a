//! What the controller needs to know about `LogIndex` and `ClusterLogIndex`. Pure.

use super::resource::{ClusterResponse, Definition, INVALID, READY, WAITING, failure_of};
use crate::crd::{ClusterLogIndex, Condition, LogIndex, LogIndexField, LogIndexFieldType, LogIndexStatus};
use jiff::Timestamp;
use kube::api::ObjectMeta;
use kube::{Api, Client, Resource, ResourceExt};
use prost::Message;
use serde::de::DeserializeOwned;
use siltstone_proto::peer::{DROP_INDEX_METHOD, PUT_INDEX_METHOD};
use siltstone_proto::v1::{
    DropIndexRequest, IndexDefinition, IndexField, IndexStatus, PutIndexRequest, PutIndexResponse,
};
use std::fmt::Debug;

/// A resource that defines a named index.
pub(super) trait IndexResource:
    Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static
{
    const KIND: &'static str;

    fn definition(&self) -> (&[String], &[LogIndexField]);
    fn index_status(&self) -> Option<&LogIndexStatus>;
    fn api(&self, client: Client) -> Api<Self>;

    /// The indexer rejects prefixes outside `namespace`, which confines a LogIndex to its own namespace
    /// (NS-1).
    fn request(&self) -> PutIndexRequest {
        let ((prefixes, fields), namespace) = (self.definition(), self.namespace());
        PutIndexRequest {
            name: self.name_any(),
            cluster_wide: namespace.is_none(),
            namespace: namespace.unwrap_or_default(),
            definition: Some(IndexDefinition {
                prefixes: prefixes.to_vec(),
                fields: fields.iter().map(wire_field).collect(),
            }),
            expected_id: None,
        }
    }
}

impl<R: IndexResource> Definition for R {
    const KIND: &'static str = <R as IndexResource>::KIND;
    const FINALIZER: &'static str = "siltstone.dev/index";
    type Response = IndexStatus;
    type Status = LogIndexStatus;

    fn api(&self, client: Client) -> Api<Self> {
        IndexResource::api(self, client)
    }

    fn put(&self, _: Option<&ObjectMeta>) -> (&'static str, Vec<u8>) {
        (PUT_INDEX_METHOD, self.request().encode_to_vec())
    }

    fn removal(&self) -> (&'static str, Vec<u8>) {
        let request =
            DropIndexRequest { name: self.name_any(), namespace: self.namespace().unwrap_or_default() };
        (DROP_INDEX_METHOD, request.encode_to_vec())
    }

    fn decode(body: &[u8]) -> Option<IndexStatus> {
        PutIndexResponse::decode(body).ok()?.index?.status
    }

    fn current_status(&self) -> Option<&LogIndexStatus> {
        self.index_status()
    }

    fn next_status(
        &self,
        responses: &[ClusterResponse<IndexStatus>],
        now: Timestamp,
    ) -> (LogIndexStatus, bool) {
        let status = status_of(self, responses, now);
        let is_stable = [READY, INVALID].contains(&status.phase.as_str());
        (status, is_stable)
    }
}

impl IndexResource for LogIndex {
    const KIND: &'static str = "LogIndex";

    fn definition(&self) -> (&[String], &[LogIndexField]) {
        (&self.spec.prefixes, &self.spec.fields)
    }

    fn index_status(&self) -> Option<&LogIndexStatus> {
        self.status.as_ref()
    }

    fn api(&self, client: Client) -> Api<Self> {
        Api::namespaced(client, &self.namespace().unwrap_or_default())
    }
}

impl IndexResource for ClusterLogIndex {
    const KIND: &'static str = "ClusterLogIndex";

    fn definition(&self) -> (&[String], &[LogIndexField]) {
        (&self.spec.prefixes, &self.spec.fields)
    }

    fn index_status(&self) -> Option<&LogIndexStatus> {
        self.status.as_ref()
    }

    fn api(&self, client: Client) -> Api<Self> {
        Api::all(client)
    }
}

fn wire_field(field: &LogIndexField) -> IndexField {
    let kind = match field.kind {
        LogIndexFieldType::Text => "text",
        LogIndexFieldType::Tag => "tag",
        LogIndexFieldType::Numeric => "numeric",
        LogIndexFieldType::Vector => "vector",
    };
    let [analyzer, stop_list, stemming, metric, layout] =
        [&field.analyzer, &field.stop_list, &field.stemming, &field.metric, &field.layout]
            .map(|option| option.clone().unwrap_or_default());
    IndexField {
        name: field.name.clone(),
        r#type: kind.to_owned(),
        analyzer,
        stop_list,
        stop_words: field.stop_words.clone(),
        stemming,
        metric,
        layout,
    }
}

/// Returns the status, given the name and the response of each cluster. It has no sizes or counts, which
/// change with every write of logs.
fn status_of(
    index: &impl IndexResource,
    responses: &[ClusterResponse<IndexStatus>],
    now: Timestamp,
) -> LogIndexStatus {
    let sum = |count: fn(&IndexStatus) -> u64| {
        responses
            .iter()
            .flat_map(|(_, response)| response)
            .map(|status| u128::from(count(status)))
            .sum::<u128>()
    };
    let (queued, examined) = (sum(|status| status.queued_entries), sum(|status| status.examined_entries));
    let (phase, backfill_percent, message) = match failure_of(responses) {
        Some((phase, message)) => (phase, None, message),
        None if responses.is_empty() => (WAITING, None, "no SearchCluster is running".to_owned()),
        None if queued == 0 => (READY, Some(100), String::new()),
        None => (
            "Backfilling",
            Some((examined * 100 / (queued + examined)) as i64),
            "queries are complete, but slower".to_owned(),
        ),
    };
    let before = index.index_status().map_or(&[][..], |status| &status.conditions);
    let ready =
        Condition::new(READY, phase == READY, phase, message, index.meta().generation).after(before, now);
    LogIndexStatus { phase: phase.to_owned(), backfill_percent, conditions: vec![ready] }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::indexer_call::IndexerCallError;
    use serde_json::json;

    fn log_index() -> LogIndex {
        let spec = json!({"prefixes": ["bank/"],
            "fields": [{"name": "body", "type": "Text", "stopList": "english"}]});
        let metadata = json!({"name": "prose", "namespace": "shop"});
        serde_json::from_value(json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogIndex",
            "metadata": metadata, "spec": spec}))
        .unwrap()
    }

    fn progress(
        queued_entries: u64,
        examined_entries: u64,
    ) -> (String, Result<IndexStatus, IndexerCallError>) {
        (
            "obs/logs".to_owned(),
            Ok(IndexStatus {
                queued_entries,
                examined_entries,
                bytes: examined_entries,
                ..IndexStatus::default()
            }),
        )
    }

    #[test]
    fn a_log_index_is_owned_by_its_namespace_whatever_its_prefixes() {
        let request = log_index().request();
        assert_eq!((request.namespace.as_str(), request.cluster_wide), ("shop", false));
        assert_eq!(request.definition.unwrap().fields[0].stop_list, "english");
    }

    #[test]
    fn the_status_follows_the_slowest_cluster_and_does_not_change_with_new_entries() {
        let mut index = log_index();
        let failed = |error| ("obs/other".to_owned(), Err(error));
        for (responses, phase, percent) in [
            (vec![], "Waiting", None),
            (vec![progress(0, 0)], READY, Some(100)),
            (vec![progress(0, 999), progress(1, 0)], "Backfilling", Some(99)),
            (vec![progress(0, 5), failed(IndexerCallError::NoIndexer)], "Waiting", None),
            (
                vec![
                    failed(IndexerCallError::Invalid("outside".to_owned())),
                    failed(IndexerCallError::NoIndexer),
                ],
                INVALID,
                None,
            ),
        ] {
            let status = status_of(&index, &responses, Timestamp::UNIX_EPOCH);
            assert_eq!(
                (status.phase.as_str(), status.backfill_percent, status.conditions[0].status == "True"),
                (phase, percent, phase == READY)
            );
        }
        index.status = Some(status_of(&index, &[progress(0, 5)], Timestamp::UNIX_EPOCH));
        assert_eq!(index.status, Some(status_of(&index, &[progress(0, 900)], Timestamp::MAX)));
    }
}
