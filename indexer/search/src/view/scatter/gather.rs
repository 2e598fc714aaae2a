//! Sends a call to those who hold some segments, and gathers their replies: from the first copy, else from the second, else from the object store.

use super::holder::SegmentHolder;
use super::part::{QueryPart, SegmentCall, SegmentReply};
use super::{Placement, unanswered};
use futures::future::{BoxFuture, try_join_all};
use parking_lot::Mutex;
use siltstone_core::Epoch;
use siltstone_format::manifest::SegmentRecord;
use siltstone_runtime::cluster::{Member, PeerMethod, decode, encode};
use siltstone_runtime::usage::WorkContext;
use siltstone_segment::SegmentError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::runtime::Handle;

/// A segment, and the members that it is placed on.
pub(super) struct PlacedSegment {
    pub(super) record: Arc<SegmentRecord>,
    /// The first and the last time of its rows.
    pub(super) bounds_ns: (i64, i64),
    pub(super) holders: Vec<Member>,
}

/// Who has answered so far.
#[derive(Clone, Default)]
pub(in crate::view) struct GatherStats {
    pub(in crate::view) peers: BTreeSet<Epoch>,
    pub(in crate::view) retries: u32,
}

/// Segments of one namespace of a view that are asked where they are placed.
pub(in crate::view) struct Gather {
    pub(super) placement: Arc<Placement>,
    pub(super) here: SegmentHolder,
    pub(super) segments: Vec<PlacedSegment>,
    pub(super) runtime: Handle,
    pub(super) answered: Mutex<GatherStats>,
}

impl Gather {
    pub(in crate::view) fn answered(&self) -> GatherStats {
        self.answered.lock().clone()
    }

    /// A reply of each segment, in no order. Blocks. When the query is cancelled all calls are dropped, which cancels them at the peers.
    pub(super) fn ask(self: &Arc<Self>, segments: Vec<&PlacedSegment>, call: SegmentCall) -> Result<Vec<SegmentReply>, SegmentError> {
        self.warm(&segments);
        let (call, query) = (Arc::new(call), WorkContext::current());
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                reason = query.cancelled() => Err(unanswered(reason.into())),
                replies = self.ask_copy(segments, 0, &call) => replies,
            }
        })
    }

    fn ask_copy<'a>(
        &'a self,
        segments: Vec<&'a PlacedSegment>,
        copy: usize,
        call: &'a Arc<SegmentCall>,
    ) -> BoxFuture<'a, Result<Vec<SegmentReply>, SegmentError>> {
        let mut parts: BTreeMap<Option<Epoch>, (Option<&Member>, Vec<&PlacedSegment>)> = BTreeMap::new();
        for segment in segments {
            let peer = segment.holders.get(copy).filter(|member| !self.placement.cluster.is_me(member));
            parts.entry(peer.map(|peer| peer.id)).or_insert((peer, Vec::new())).1.push(segment);
        }
        let asked: Vec<_> = parts.into_values().map(|(peer, segments)| self.ask_part(peer, segments, copy, call)).collect();
        Box::pin(async { Ok(try_join_all(asked).await?.into_iter().flatten().collect()) })
    }

    async fn ask_part(
        &self,
        peer: Option<&Member>,
        segments: Vec<&PlacedSegment>,
        copy: usize,
        call: &Arc<SegmentCall>,
    ) -> Result<Vec<SegmentReply>, SegmentError> {
        let records: Vec<_> = segments.iter().map(|segment| segment.record.clone()).collect();
        let Some(peer) = peer else { return self.here.answer(&records, call).await };
        let first = async {
            let replies = self.call(peer, &records, call).await?;
            self.answered.lock().peers.insert(peer.id);
            Some(replies)
        };
        let next = async {
            self.answered.lock().retries += 1;
            self.ask_copy(segments, copy + 1, call).await
        };
        if copy == 0 {
            return self.placement.hedges.race(first, next).await;
        }
        // Where both copies are slow, a third that must be read first is no quicker.
        match first.await {
            Some(replies) => Ok(replies),
            None => next.await,
        }
    }

    /// `None` where the peer fails. Why is no concern of the query: an error that lasts comes again where the part is answered here.
    async fn call(&self, peer: &Member, segments: &[Arc<SegmentRecord>], call: &SegmentCall) -> Option<Vec<SegmentReply>> {
        let ids = segments.iter().map(|segment| segment.id).collect();
        let part = QueryPart { version: self.here.manifest.version, namespace: self.here.namespace.id, segments: ids };
        let replies = async { decode::<Vec<SegmentReply>>(&self.placement.cluster.call(peer, PeerMethod::Part, encode(&(part, call))?).await?) };
        let replies = replies.await.inspect_err(|error| tracing::debug!(%error, "query part failed; retrying on another indexer"));
        replies.ok().filter(|replies| replies.len() == segments.len())
    }

    /// Has both holders open what they have not been told of yet, so that the second copy is there before it is needed.
    pub(super) fn warm(self: &Arc<Self>, segments: &[&PlacedSegment]) {
        let mut parts: BTreeMap<Epoch, (&Member, Vec<_>)> = BTreeMap::new();
        for PlacedSegment { record, holders, .. } in segments {
            for holder in holders.iter().filter(|holder| self.placement.mark_warmed(record.id, holder)) {
                parts.entry(holder.id).or_insert((holder, Vec::new())).1.push(record.clone());
            }
        }
        for (holder, records) in parts.into_values() {
            self.open_in_background(Some(holder.clone()).filter(|holder| !self.placement.cluster.is_me(holder)), records);
        }
    }

    /// Opens segments on a peer, or here. Nobody waits for it: whoever needs them opens them, and meets the error.
    pub(super) fn open_in_background(self: &Arc<Self>, peer: Option<Member>, records: Vec<Arc<SegmentRecord>>) {
        let gather = self.clone();
        self.runtime.spawn(async move {
            let Self { placement, here, .. } = gather.as_ref();
            match peer {
                Some(peer) => drop(gather.call(&peer, &records, &SegmentCall::Open).await),
                None => drop(placement.usage.run_part(&here.namespace.name, None, here.answer(&records, &Arc::new(SegmentCall::Open))).await),
            }
        });
    }
}
