//! Parses the body of a bulk request: lines of actions, each followed by its document.

use super::document::entry_of;
use crate::otlp::RequestFailure;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use siltstone_core::Value;
use siltstone_ingest::{IncomingEntry, WriteMemory};

/// The attribute that stores the name of a document's index.
const INDEX_ATTRIBUTE: &str = "elasticsearch.index";

/// Elasticsearch's limit. Every item gets a copy of the name.
const INDEX_BYTES_MAX: usize = 255;

/// The approximate memory of an item and its result, without their text and their entry.
const ITEM_BYTES: usize = 512;

/// An action line, or the result of that action.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum BulkAction<T> {
    Index(T),
    Create(T),
    Update(T),
    Delete(T),
}

/// The result of one action.
pub(super) type BulkItem = BulkAction<ItemResult>;

#[derive(Debug, Deserialize)]
struct ActionTarget {
    #[serde(rename = "_index")]
    index: Option<String>,
    /// A string or a number.
    #[serde(rename = "_id")]
    id: Option<serde_json::Value>,
}

#[derive(Debug, Serialize)]
pub(super) struct ItemResult {
    #[serde(rename = "_index")]
    index: String,
    #[serde(rename = "_id", skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'static str>,
    status: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ItemFailure>,
}

/// The reason why one action failed.
#[derive(Debug, Serialize)]
pub(super) struct ItemFailure {
    #[serde(skip)]
    pub(super) status: StatusCode,
    #[serde(rename = "type")]
    pub(super) kind: &'static str,
    pub(super) reason: String,
}

impl BulkItem {
    pub(super) fn fail(&mut self, failure: ItemFailure) {
        let (Self::Index(item) | Self::Create(item) | Self::Update(item) | Self::Delete(item)) = self;
        (item.result, item.status, item.error) = (None, failure.status.as_u16(), Some(failure));
    }

    pub(super) const fn has_failed(&self) -> bool {
        let (Self::Index(item) | Self::Create(item) | Self::Update(item) | Self::Delete(item)) = self;
        item.error.is_some()
    }
}

/// A parsed request.
#[derive(Debug, Default)]
pub(super) struct BulkRequest {
    /// One for each action. Those with an entry are successful until it is rejected.
    pub(super) items: Vec<BulkItem>,
    pub(super) arrivals: Vec<IncomingEntry>,
    /// The position in `items` of each entry.
    pub(super) positions: Vec<usize>,
}

impl BulkRequest {
    /// An invalid document fails only its item. An invalid action fails the request, because the following
    /// lines can no longer be paired.
    pub(super) fn parse(
        body: &[u8],
        default_index: &str,
        now_ns: i64,
        memory: &mut WriteMemory,
    ) -> Result<Self, RequestFailure> {
        let mut request = Self::default();
        let mut lines = body.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).zip(1_usize..);
        while let Some((line, number)) = lines.find(|(line, _)| !line.is_empty()) {
            let invalid = |reason: &str| {
                RequestFailure::malformed(format!("invalid action on line {number}: {reason:.300}"))
            };
            let action = serde_json::from_slice(line).map_err(|error| {
                invalid(&format!(r#"expected {{"index":{{}}}} or {{"create":{{}}}}: {error}"#))
            })?;
            let mut document = || {
                lines
                    .next()
                    .map(|(line, _)| line)
                    .filter(|line| !line.is_empty())
                    .ok_or_else(|| invalid("no document follows it"))
            };
            let is_insert = matches!(action, BulkAction::Create(_));
            let (item_of, ActionTarget { index, id }, document): (fn(ItemResult) -> BulkItem, _, _) =
                match action {
                    BulkAction::Index(target) => (BulkAction::Index, target, Some(document()?)),
                    BulkAction::Create(target) => (BulkAction::Create, target, Some(document()?)),
                    BulkAction::Update(target) => (BulkAction::Update, target, document().map(|_| None)?),
                    BulkAction::Delete(target) => (BulkAction::Delete, target, None),
                };
            let index = index.unwrap_or_else(|| default_index.to_owned());
            if index.len() > INDEX_BYTES_MAX {
                return Err(invalid(&format!("an index name can have at most {INDEX_BYTES_MAX} bytes")));
            }
            let id = id
                .map(|id| id.as_str().map_or_else(|| id.to_string(), str::to_owned))
                .filter(|id| !id.is_empty());
            let arrival = arrival_of(document, &index, id.as_deref(), now_ns);
            memory.add(
                ITEM_BYTES
                    + 2 * index.len()
                    + arrival.as_ref().map_or(0, |arrival| arrival.entry.memory_bytes()),
            )?;
            let mut item = item_of(ItemResult {
                index,
                id,
                result: Some("created"),
                status: StatusCode::CREATED.as_u16(),
                error: None,
            });
            match arrival {
                Ok(arrival) => {
                    request.arrivals.push(IncomingEntry { is_insert, ..arrival });
                    request.positions.push(request.items.len());
                }
                Err(failure) => item.fail(failure),
            }
            request.items.push(item);
        }
        Ok(request)
    }
}

fn arrival_of(
    document: Option<&[u8]>,
    index: &str,
    id: Option<&str>,
    now_ns: i64,
) -> Result<IncomingEntry, ItemFailure> {
    let failure = |kind, reason| ItemFailure { status: StatusCode::BAD_REQUEST, kind, reason };
    let document = document.ok_or_else(|| {
        failure("illegal_argument_exception", "only the actions index and create are supported".to_owned())
    })?;
    let mut entry = entry_of(document, now_ns)
        .map_err(|error| failure("document_parsing_exception", format!("{:.300}", error.to_string())))?;
    if !index.is_empty() {
        entry.attributes.push((INDEX_ATTRIBUTE.to_owned(), Value::Str(index.to_owned())));
    }
    // Ids are unique only within an index. Elasticsearch forbids the separators in its name; unescaped, they
    // would reach the ids of other indexes and tenants.
    let id = id.map(|id| format!("{}/{id}", index.replace('/', "%2F").replace('|', "%7C")));
    Ok(IncomingEntry { id: id.unwrap_or_default(), ..entry.into() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use siltstone_ingest::REQUEST_BYTES_MAX;

    #[test]
    fn separators_in_an_index_name_do_not_reach_other_ids() {
        let id = |index, id| arrival_of(Some(b"{}"), index, Some(id), 0).unwrap().id;
        assert_ne!(id("a/b", "c"), id("a", "b/c"));
        assert_ne!(id("eu|logs", "1"), format!("eu|{}", id("logs", "1")));
    }

    const BODY: &str = concat!(
        "{\"index\":{\"_index\":\"web\",\"_id\":7,\"_type\":\"_doc\"}}\r\n{\"message\":\"one\"}\r\n\n",
        "{\"delete\":{\"_id\":\"7\"}}\n",
        "{\"create\":{}}\n[\"no object\"]\n",
        "{\"update\":{\"_id\":\"7\"}}\n{\"doc\":{}}\n",
        "{\"create\":{\"_id\":null}}\n{\"message\":\"two\"}",
    );

    #[test]
    fn every_action_has_a_result_and_only_valid_documents_become_entries() {
        let request =
            BulkRequest::parse(BODY.as_bytes(), "logs", 0, &mut WriteMemory::default()).expect("a request");
        assert_eq!(
            request.items.iter().map(BulkItem::has_failed).collect::<Vec<_>>(),
            [false, true, true, true, false]
        );
        let entries: Vec<_> = request
            .arrivals
            .iter()
            .map(|arrival| (arrival.id.as_str(), arrival.entry.body.as_slice()))
            .collect();
        assert_eq!(
            (entries, request.positions),
            (vec![("web/7", b"one".as_slice()), ("", b"two")], vec![0, 4])
        );
        let first = serde_json::to_string(&request.items[0]).expect("JSON");
        assert_eq!(first, r#"{"index":{"_index":"web","_id":"7","result":"created","status":201}}"#);
    }

    #[test]
    fn a_request_whose_lines_cannot_be_paired_or_held_is_rejected() {
        let reason = |body: &str| {
            BulkRequest::parse(body.as_bytes(), "logs", 0, &mut WriteMemory::default())
                .expect_err(body)
                .reason()
        };
        for body in
            ["{\"message\":\"no action\"}\n{}\n", "{\"index\":{}}\n", "{\"index\":{}}\n\n{}\n", "text\n"]
        {
            assert_eq!(reason(body), Some("request_malformed"), "{body}");
        }
        let many = "{\"delete\":{}}\n".repeat(REQUEST_BYTES_MAX / (ITEM_BYTES + 2 * INDEX_BYTES_MAX) + 1);
        let failure =
            BulkRequest::parse(many.as_bytes(), &"i".repeat(INDEX_BYTES_MAX), 0, &mut WriteMemory::default())
                .map(|_| ())
                .expect_err("too many");
        assert_eq!(failure.reason(), Some("request_too_large"));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(
            at: prop::sample::Index,
            noise in prop::collection::vec(any::<u8>(), 0..8),
        ) {
            let (mut body, at) = (BODY.as_bytes().to_vec(), at.index(BODY.len()));
            body.splice(at..=at, noise);
            let _ = BulkRequest::parse(&body, "", 0, &mut WriteMemory::default());
        }
    }
}
