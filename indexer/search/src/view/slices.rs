//! Fetches live rows from the members that hold them. They are few, and most results include the newest of
//! them anyway.

use super::live::LiveSlice;
use super::placement::Placement;
use bytes::Bytes;
use siltstone_core::{BatchId, ErrorKind, NamespaceId};
use siltstone_format::batch::{BatchWriter, decode_slice};
use siltstone_format::manifest::CheckedRange;
use siltstone_runtime::cluster::{Member, PeerError, PeerMethod, decode, encode};
use siltstone_runtime::read::LiveRows;
use siltstone_runtime::usage;
use std::sync::Arc;

/// A response takes no more slices once it has this size.
const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// A batch, and where a slice begins in it.
type SliceId = (BatchId, u64);

/// Slices, each with its place in the bytes.
type FetchedSlices = (Vec<(SliceId, CheckedRange)>, Vec<u8>);

impl Placement {
    /// Fetches slices of a namespace into the live tier. Any that its holders do not return are
    /// read from the object store later.
    pub(super) async fn fetch_slices(
        &self,
        namespace: NamespaceId,
        slices: &[LiveSlice],
        live: &Arc<LiveRows>,
    ) {
        let missing: Vec<SliceId> =
            slices.iter().map(|(_, slice)| (slice.batch, slice.range.offset)).collect();
        let mut peers = self.cluster.live_holders(namespace);
        peers.retain(|holder| !self.cluster.is_me(holder));
        // Without a second copy, a first that is slow is not waited for.
        let second =
            async { Ok::<_, ()>(self.fetch_from(peers.get(1), &missing, live).await.unwrap_or_default()) };
        let first = async {
            self.fetch_from(peers.first(), &missing, live).await.filter(|fetched| *fetched == missing.len())
        };
        let _ = self.hedges.race(std::time::Duration::ZERO, first, second).await;
    }

    /// Returns the number of slices that a peer provided.
    async fn fetch_from(
        &self,
        peer: Option<&Member>,
        slices: &[SliceId],
        live: &Arc<LiveRows>,
    ) -> Option<usize> {
        let (response, live) = (
            self.cluster.call(peer?, PeerMethod::FetchSlices, encode(&slices).ok()?).await.ok()?,
            live.clone(),
        );
        let keep = move || {
            let (slices, bytes): FetchedSlices = decode(&response).ok()?;
            for ((batch, offset), range) in &slices {
                let slice = bytes.get(usize::try_from(range.offset).ok()?..)?.get(..range.len as usize)?;
                live.insert(*batch, *offset, Arc::new(decode_slice(slice, range).ok()?));
            }
            Some(slices.len())
        };
        usage::spawn_blocking(keep).await.ok()?
    }
}

/// Returns the requested slices that are in memory here.
pub(super) async fn serve(live: Arc<LiveRows>, request: Bytes) -> Result<Bytes, PeerError> {
    let respond = move || {
        let (mut slices, mut writer) = (Vec::new(), BatchWriter::new());
        for (batch, offset) in decode::<Vec<SliceId>>(&request)? {
            if let Some(rows) = live.get(batch, offset).filter(|_| writer.len_bytes() < RESPONSE_BYTES_MAX) {
                slices.push(((batch, offset), writer.add_slice(&rows)));
            }
        }
        encode::<FetchedSlices>(&(slices, writer.finish().bytes))
    };
    usage::spawn_blocking(respond).await.map_err(|error| PeerError::Rejected {
        kind: ErrorKind::Unavailable,
        message: format!("failed to return slices: {error}"),
    })?
}
