//! Pushes slices from a writer to the members that will read them: those that serve the namespace's live
//! rows, seal it and embed it.
//!
//! Slices are pushed during the upload, so that they arrive before a manifest references them. Pushes are
//! neither awaited nor retried: a member that lacks a slice reads it from the batch.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use siltstone_core::{BatchId, ErrorKind, NamespaceId, SharedSort};
use siltstone_format::batch::decode_slice;
use siltstone_format::command::CommitBatch;
use siltstone_format::manifest::CheckedRange;
use siltstone_runtime::assignment::candidates;
use siltstone_runtime::cluster::{self, Cluster, Member, PeerError, PeerMethod};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::read::LiveRows;
use siltstone_runtime::roles::Role;
use siltstone_runtime::task::TaskError;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum bytes of unacknowledged pushes, so that a hanging member cannot exhaust the writer's memory.
const IN_FLIGHT_BYTES_MAX: usize = 16 << 20;

#[derive(Serialize, Deserialize)]
struct PushedSlices<'a> {
    batch: BatchId,
    /// Encoded as in the batch: compressed and checksummed.
    slices: Vec<(CheckedRange, Cow<'a, serde_bytes::Bytes>)>,
}

/// Pushes a writer's slices. Cheap to clone.
#[derive(Clone)]
pub(super) struct SlicePusher {
    cluster: Cluster,
    in_flight: Arc<Semaphore>,
}

impl SlicePusher {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self { cluster, in_flight: Arc::new(Semaphore::new(IN_FLIGHT_BYTES_MAX)) }
    }

    /// Starts pushing the slices of a batch, with one call per member.
    pub(super) fn push(&self, commit: &CommitBatch, batch: &[u8]) {
        let mut pushes = BTreeMap::new();
        for slices in commit.slices.chunk_by(|one, next| one.namespace == next.namespace) {
            for reader in self.readers(slices[0].namespace) {
                pushes
                    .entry(reader.id)
                    .or_insert_with(|| (reader, Vec::new()))
                    .1
                    .extend(slices.iter().map(|slice| slice.range));
            }
        }
        for (reader, ranges) in pushes.into_values() {
            let bytes = ranges.iter().map(|range| range.len).fold(0, u32::saturating_add);
            let Ok(permit) = self.in_flight.clone().try_acquire_many_owned(bytes) else { continue };
            let slice = |range: CheckedRange| {
                (
                    range,
                    Cow::Borrowed(serde_bytes::Bytes::new(
                        &batch[range.offset as usize..][..range.len as usize],
                    )),
                )
            };
            let request = cluster::encode(&PushedSlices {
                batch: commit.batch.id,
                slices: ranges.into_iter().map(slice).collect(),
            });
            let cluster = self.cluster.clone();
            tokio::spawn(async move {
                let pushed = async { cluster.call(&reader, PeerMethod::Slices, request?).await };
                if let Err(error) = pushed.await {
                    tracing::debug!(member = &*reader.address, %error, "failed to push slices");
                }
                drop(permit);
            });
        }
    }

    fn readers(&self, namespace: NamespaceId) -> Vec<Member> {
        let mut readers = self.cluster.live_holders(namespace);
        readers.extend(
            [Role::Build, Role::Embed]
                .into_iter()
                .filter_map(|role| candidates(&self.cluster, role, namespace).into_iter().next()),
        );
        readers.retain(|reader| !self.cluster.is_me(reader));
        readers.shared_sort_by_key(|reader| reader.id);
        readers.dedup();
        readers
    }
}

/// Stores the slices that writers push. Readers check a slice's namespace against the manifest (NS-1).
pub fn receive_slices(cluster: &Cluster, live: &Arc<LiveRows>) {
    serve_with(cluster, PeerMethod::Slices, live, |live, request| async move {
        let stored = tokio::task::spawn_blocking(move || keep(&live, &request)).await;
        stored.map_err(TaskError::from).map_err(|error| rejected(error.kind(), &error))??;
        Ok(Bytes::new())
    });
}

fn keep(live: &LiveRows, request: &[u8]) -> Result<(), PeerError> {
    let PushedSlices { batch, slices } = cluster::decode(request)?;
    for (range, bytes) in slices {
        let rows = decode_slice(&bytes, &range).map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
        live.insert(batch, range.offset, Arc::new(rows));
    }
    Ok(())
}
