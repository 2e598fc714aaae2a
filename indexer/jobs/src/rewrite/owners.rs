//! Finds the namespaces of an object's replaced parts, which the manifest does not record.

use super::{Rewriter, runs};
use siltstone_core::{ErrorKind, NamespaceId, ObjectId};
use siltstone_format::container::{ObjectSection, SectionKind, read_footer};
use siltstone_format::manifest::Manifest;
use siltstone_format::pack::{PackReader, footer_of_pack};
use siltstone_runtime::keys;
use siltstone_runtime::memory::MemoryUse;
use std::collections::BTreeSet;

impl Rewriter {
    /// Reads the parts of an object that do not start at one of the `live` offsets. Returns `None` if the
    /// namespace of any is unknown, which includes every failure. A missing object holds nothing.
    pub(crate) async fn owners_of_replaced(
        &self,
        manifest: &Manifest,
        id: ObjectId,
        live: &BTreeSet<u64>,
    ) -> Option<BTreeSet<NamespaceId>> {
        let record = manifest.objects.get(&id)?.record;
        let key = keys::of_object(manifest, record.epoch, id);
        let footer = self.store.get_range(&key, record.footer.offset..record.footer.range().end()).await;
        if footer.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
            return Some(BTreeSet::new());
        }
        let sections = read_footer(&footer.ok()?, &record.footer).ok()?.sections;
        let mut owners = BTreeSet::new();
        for mut run in runs(sections, |section| section.range.len.into(), self.config.input_bytes_max()) {
            run.retain(|section| !live.contains(&section.range.offset));
            let Some((first, last)) = run.first().zip(run.last()) else { continue };
            let span = first.range.offset..last.range.range().end();
            let _memory = self.job.memory().reserve(MemoryUse::Jobs, span.end - span.start).await;
            let bytes = self.store.get_range(&key, span.clone()).await.ok()?;
            for section in &run {
                let rest = bytes.get((section.range.offset - span.start) as usize..)?;
                owners.insert(owner_of(section, rest.get(..section.range.len as usize)?)?);
            }
        }
        Some(owners)
    }
}

fn owner_of(section: &ObjectSection, bytes: &[u8]) -> Option<NamespaceId> {
    section.verify(bytes).ok()?;
    match section.kind {
        SectionKind::Pack => {
            let footer = footer_of_pack(bytes, section.range.offset).ok()?;
            let stored = &bytes[bytes.len() - footer.len as usize..];
            Some(PackReader::open(stored, &footer, &section.range.range()).ok()?.namespace())
        }
        SectionKind::Segment => siltstone_segment::namespace_of(bytes),
        // A set of pattern vectors does not store its namespace.
        SectionKind::Slice | SectionKind::Vectors | SectionKind::VectorIndex => None,
    }
}
