//! Answers parts: those of peers, and those of this process that are placed on it or that no peer has answered.

use super::part::{QueryPart, SegmentCall, SegmentReply};
use super::unanswered;
use crate::view::chunks::SealedChunks;
use crate::view::namespace::source_of;
use crate::view::pins::PinId;
use crate::view::{Reservation, Views};
use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_core::{ErrorKind, with_causes};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::cluster::{PeerError, decode, encode};
use siltstone_runtime::read::SegmentCache;
use siltstone_runtime::usage::{self, UsageTracker};
use siltstone_segment::SegmentError;
use std::sync::Arc;
use std::time::Duration;

/// Segments of a part that are read and searched side by side, as far as there is memory for them.
const CONCURRENT_SEGMENTS: usize = 16;

/// How long a process waits for the asker's version of the manifest. One that is further behind leaves the part to others.
const VERSION_WAIT: Duration = Duration::from_millis(200);

/// A namespace at one version, whose segments are opened when they are asked.
pub(in crate::view) struct SegmentHolder {
    pub(in crate::view) views: Views,
    pub(in crate::view) manifest: Manifest,
    pub(in crate::view) namespace: Arc<NamespaceManifest>,
    pub(in crate::view) chunks: Arc<SealedChunks>,
}

impl SegmentHolder {
    /// Each segment is held only while it is searched, so all of them together may be larger than the memory.
    pub(super) async fn answer(&self, segments: &[Arc<SegmentRecord>], call: &Arc<SegmentCall>) -> Result<Vec<SegmentReply>, SegmentError> {
        let answers: Vec<_> = segments.iter().map(|record| self.answer_one(record, call.clone())).collect();
        stream::iter(answers).buffer_unordered(CONCURRENT_SEGMENTS).try_collect().await
    }

    async fn answer_one(&self, record: &SegmentRecord, call: Arc<SegmentCall>) -> Result<SegmentReply, SegmentError> {
        let inner = &self.views.inner;
        let wanted = vec![(PinId::Segment(record.id), SegmentCache::memory_bytes(record))];
        let pinned = inner.pins.pin(wanted, Duration::from_millis(inner.config.min_commit_wait_ms)).await.map_err(unanswered)?;
        let reader = inner.segments.open(&self.manifest, self.namespace.id, record).await.map_err(unanswered)?;
        let source = source_of(reader, self.chunks.clone());
        let answer = usage::spawn_blocking(move || {
            let memory = Reservation::new(Arc::new(pinned));
            usage::check().map_err(|error| unanswered(error.into()))?;
            let reply = call.answer(source.as_ref(), memory.clone())?;
            memory.check().map_err(unanswered)?;
            Ok(reply)
        });
        answer.await.map_err(|error| unanswered(error.into()))?
    }
}

/// Answers a peer. Its query has been admitted there, and its time is kept there: when that is over, the call is dropped.
pub(super) async fn serve(views: Views, usage: UsageTracker, request: Bytes) -> Result<Bytes, PeerError> {
    let (part, call): (QueryPart, SegmentCall) = decode(&request)?;
    let (holder, segments) = match find(&views, &part) {
        Some(found) => found,
        None => {
            let _ = tokio::time::timeout(VERSION_WAIT, views.metadata().wait_for(part.version)).await;
            let message = "failed to run a query part: its segments are not known here yet, or have been replaced".to_owned();
            find(&views, &part).ok_or(PeerError::Refused { kind: ErrorKind::NotFound, message })?
        }
    };
    let call = Arc::new(call);
    let replies = usage.run_part(&holder.namespace.name, None, holder.answer(&segments, &call)).await;
    let replies = replies.map_err(|error| unanswered(error.into())).flatten();
    encode(&replies.map_err(|error| PeerError::Refused { kind: error.kind(), message: with_causes(&error) })?)
}

/// Segments are looked for within the part's namespace alone (NS-1).
fn find(views: &Views, part: &QueryPart) -> Option<(SegmentHolder, Vec<Arc<SegmentRecord>>)> {
    let manifest = views.metadata().manifest();
    let namespace = manifest.namespaces.get(&part.namespace)?.clone();
    let segments = part.segments.iter().map(|id| namespace.segments.get(id).cloned()).collect::<Option<_>>()?;
    Some((SegmentHolder { views: views.clone(), chunks: views.chunks_of(&manifest, &namespace), manifest, namespace }, segments))
}
