//! Copies parts of a stored object to a new one. A part's contents do not depend on its position.

use super::Rewriter;
use crate::commit::NewObject;
use bytes::Bytes;
use siltstone_core::{ObjectId, PackId, SegmentId};
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ByteRange, CheckedRange, Manifest, PackRecord, SegmentRecord};
use siltstone_runtime::keys;
use siltstone_runtime::read::ReadError;
use std::ops::Range;

/// A span of a stored object. One request reads all the parts that are copied from it.
#[derive(Default)]
pub(super) struct SourceObject {
    id: Option<ObjectId>,
    offset: u64,
    bytes: Bytes,
}

impl SourceObject {
    pub(super) fn is(&self, id: ObjectId) -> bool {
        self.id == Some(id)
    }

    /// Replaces the span.
    pub(super) async fn read(
        &mut self,
        rewriter: &Rewriter,
        manifest: &Manifest,
        id: ObjectId,
        span: Range<u64>,
    ) -> Result<(), ReadError> {
        *self = Self::default();
        let epoch = manifest.objects.get(&id).map(|object| object.record.epoch).unwrap_or_default();
        let key = keys::of_object(manifest, epoch, id);
        let offset = span.start;
        let bytes = rewriter.store.get_range(&key, span).await.map_err(|source| {
            rewriter.readers.damaged().note_failed_read(&key, &source);
            ReadError::Store { what: format!("object {id}"), source }
        })?;
        *self = Self { id: Some(id), offset, bytes };
        Ok(())
    }

    /// Copies a section, and returns its range and the new range of something within it. Checksums are
    /// retained, so corruption stays detectable.
    pub(super) fn copy(
        &self,
        kind: SectionKind,
        (range, within): (ByteRange, CheckedRange),
        target: &mut NewObject,
    ) -> (ByteRange, CheckedRange) {
        let start = range.offset.saturating_sub(self.offset) as usize;
        // The state machine rejects an empty range, which results from a truncated object.
        let copied = target.add(kind, self.bytes.get(start..start + range.len as usize).unwrap_or_default());
        (
            copied.range(),
            CheckedRange { offset: copied.offset + within.offset.saturating_sub(range.offset), ..within },
        )
    }

    pub(super) fn copy_pack(&self, pack: &PackRecord, target: &mut NewObject) -> PackRecord {
        let (range, footer) = self.copy(SectionKind::Pack, (pack.range, pack.footer), target);
        PackRecord { id: PackId(target.next_id()), object: target.id(), range, footer, ..pack.clone() }
    }

    pub(super) fn copy_segment(&self, segment: &SegmentRecord, target: &mut NewObject) -> SegmentRecord {
        let (range, footer) = self.copy(SectionKind::Segment, (segment.range, segment.footer), target);
        SegmentRecord {
            id: SegmentId(target.next_id()),
            object: target.id(),
            range,
            footer,
            ..segment.clone()
        }
    }
}
