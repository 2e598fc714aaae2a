//! The wire format of forwarded entries, which the forwarding member has already admitted.

use crate::admit::AdmittedEntry;
use crate::append::ClientBatch;
use crate::inbox::AdmittedRequest;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use siltstone_core::{Entry, EntryFlags, EntryVector, Epoch, NamespaceId, Severity, Value};
use siltstone_format::command::ClientKey;
use siltstone_runtime::cluster::{self, PeerError};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Marks an entry with an id among its flags. This keeps the encoding that older members use, and they never
/// get an id (SV-1).
const HAS_ID: u8 = 1 << 7;

/// Likewise, from storage version 4.
const IS_INSERT: u8 = 1 << 6;

#[derive(Serialize, Deserialize)]
struct ForwardRequest<'a> {
    epoch: Option<Epoch>,
    key: Option<ClientKey>,
    is_urgent: bool,
    /// A duration instead of a deadline, because the clocks of two machines cannot be compared.
    time_left_ms: Option<u32>,
    batches: Vec<(NamespaceId, Vec<WireEntry<'a>>)>,
}

#[derive(Serialize, Deserialize)]
struct WireEntry<'a> {
    /// Deployment, pod and container.
    tags: [Cow<'a, str>; 3],
    timestamp_ns: i64,
    flags: EntryFlags,
    severity: Severity,
    body: Cow<'a, serde_bytes::Bytes>,
    attributes: Cow<'a, [(String, Value)]>,
    vectors: Vec<(Cow<'a, str>, Cow<'a, [f32]>)>,
}

impl<'a> WireEntry<'a> {
    fn of(AdmittedEntry { entry, timestamp_ns, flags, has_id, is_insert }: &'a AdmittedEntry) -> Self {
        Self {
            tags: [&entry.deployment, &entry.pod, &entry.container].map(|tag| tag.as_str().into()),
            timestamp_ns: *timestamp_ns,
            flags: EntryFlags(
                flags.0 | if *has_id { HAS_ID } else { 0 } | if *is_insert { IS_INSERT } else { 0 },
            ),
            severity: entry.severity,
            body: Cow::Borrowed(serde_bytes::Bytes::new(&entry.body)),
            attributes: Cow::from(&*entry.attributes),
            vectors: entry
                .vectors
                .iter()
                .map(|vector| (Cow::from(&vector.field), Cow::from(&vector.values)))
                .collect(),
        }
    }

    fn into_admitted(self) -> AdmittedEntry {
        let Self { tags, timestamp_ns, flags, severity, body, attributes, vectors } = self;
        let [deployment, pod, container] = tags.map(Cow::into_owned);
        let (body, attributes) = (body.into_owned().into_vec(), attributes.into_owned());
        let vectors = vectors
            .into_iter()
            .map(|(field, values)| EntryVector { field: field.into_owned(), values: values.into_owned() })
            .collect();
        let entry = Entry {
            deployment: deployment.into(),
            pod: pod.into(),
            container: container.into(),
            severity,
            body: body.into(),
            attributes: attributes.into(),
            vectors,
            ..Entry::default()
        };
        AdmittedEntry {
            entry,
            timestamp_ns,
            flags: EntryFlags(flags.0 & !(HAS_ID | IS_INSERT)),
            has_id: flags.0 & HAS_ID != 0,
            is_insert: flags.0 & IS_INSERT != 0,
        }
    }
}

/// Encodes a request. `epoch` is the target writer's epoch as known to the sender.
pub(super) fn encode(delivery: &AdmittedRequest, epoch: Option<Epoch>) -> Result<Bytes, PeerError> {
    cluster::encode(&ForwardRequest {
        epoch,
        key: delivery.batches.iter().find_map(|batch| batch.key.clone()),
        is_urgent: delivery.is_urgent,
        time_left_ms: delivery
            .until
            .map(|until| u32::try_from(until.duration_since(Instant::now()).as_millis()).unwrap_or(u32::MAX)),
        batches: delivery
            .batches
            .iter()
            .map(|batch| (batch.namespace, batch.entries.iter().map(WireEntry::of).collect()))
            .collect(),
    })
}

pub(super) fn decode(bytes: &[u8]) -> Result<(AdmittedRequest, Option<Epoch>), PeerError> {
    let ForwardRequest { epoch, key, is_urgent, time_left_ms, batches } = cluster::decode(bytes)?;
    let batches = batches.into_iter().map(|(namespace, entries)| {
        let entries = entries.into_iter().map(WireEntry::into_admitted).collect();
        Arc::new(ClientBatch { namespace, key: key.clone(), entries })
    });
    let until = time_left_ms.map(|ms| Instant::now() + Duration::from_millis(u64::from(ms)));
    Ok((AdmittedRequest { batches: batches.collect(), is_urgent, until, memory: None }, epoch))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn delivery(body: Vec<u8>) -> AdmittedRequest {
        let has_id = body.is_empty();
        let [deployment, pod, container] = ["web", "web-1", "nginx"].map(str::to_owned);
        let attributes = vec![("status".to_owned(), Value::Int(503))];
        let vectors = vec![EntryVector { field: "text".to_owned(), values: vec![0.5, -1.0] }];
        let entry = Entry {
            deployment: deployment.into(),
            pod: pod.into(),
            container: container.into(),
            severity: Severity::TRACE,
            body: body.into(),
            attributes: attributes.into(),
            vectors,
            ..Entry::default()
        };
        let entries = vec![AdmittedEntry {
            entry,
            timestamp_ns: -7,
            flags: EntryFlags(EntryFlags::TIMESTAMP_OBSERVED),
            has_id,
            is_insert: has_id,
        }];
        let key = Some(ClientKey { principal: "ann".to_owned(), producer: "till".to_owned(), sequence: 9 });
        AdmittedRequest {
            batches: vec![Arc::new(ClientBatch { namespace: NamespaceId(4), key, entries })],
            is_urgent: true,
            until: None,
            memory: None,
        }
    }

    #[test]
    fn admitted_entries_round_trip() {
        for sent in [delivery(b"not UTF-8: \xff".to_vec()), delivery(Vec::new())] {
            let (received, epoch) = decode(&encode(&sent, Some(Epoch(3))).unwrap()).unwrap();
            assert!(received.batches == sent.batches && received.is_urgent && epoch == Some(Epoch(3)));
        }
    }

    proptest! {
        #[test]
        fn corrupt_request_never_panics_and_truncated_is_rejected(at: prop::sample::Index, byte: u8) {
            let mut bytes = encode(&delivery(b"order placed".to_vec()), None).unwrap().to_vec();
            let at = at.index(bytes.len());
            prop_assert!(decode(&bytes[..at]).is_err());
            bytes[at] = byte;
            drop(decode(&bytes));
        }
    }
}
