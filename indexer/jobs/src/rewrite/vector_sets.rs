//! Copies pattern vectors to new objects, and removes them. They have a commit command of their own.

use super::{Rewriter, SourceObject, empty_merge};
use crate::seal::SealError;
use siltstone_core::{NamespaceId, SharedSort, VectorSetId};
use siltstone_format::command::{NamespacePurge, NamespaceVectorChange};
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{DeletedRows, Manifest, VectorSetRecord};
use siltstone_runtime::memory::MemoryUse;
use std::collections::BTreeMap;

impl Rewriter {
    /// Removes sets without a replacement.
    pub(crate) async fn remove_vector_sets(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        sets_in: Vec<VectorSetId>,
    ) -> Result<(), SealError> {
        let merge = empty_merge(namespace);
        let part = NamespacePurge { merge, rows: DeletedRows::default(), sets_in, sets_out: Vec::new() };
        self.committer.commit_purge(manifest, self.committer.begin(0).await?, part).await?;
        Ok(())
    }

    /// Copies sets of one object, with one commit for each span that fits the grant.
    pub(crate) async fn copy_vector_sets(
        &self,
        manifest: &Manifest,
        mut sets: Vec<(NamespaceId, &VectorSetRecord)>,
    ) -> Result<(), SealError> {
        sets.shared_sort_by_key(|(_, set)| set.range.offset);
        while let Some(&(_, first)) = sets.first() {
            let start = first.range.offset;
            let end_max = start.saturating_add(self.config.input_bytes_max());
            let count = sets.partition_point(|(_, set)| set.byte_range().end() <= end_max).max(1);
            let end = sets[count - 1].1.byte_range().end();
            let _memory = self.job.memory().reserve(MemoryUse::Jobs, 2 * (end - start)).await;
            let mut source = SourceObject::default();
            source.read(self, manifest, first.object, start..end).await?;
            let mut target = self.committer.begin(count).await?;
            let mut changes = BTreeMap::new();
            for (namespace, set) in sets.drain(..count) {
                let (_, range) =
                    source.copy(SectionKind::Vectors, (set.byte_range(), set.range), &mut target);
                let id = VectorSetId(target.next_id());
                let empty = NamespaceVectorChange { namespace, sets_in: Vec::new(), sets_out: Vec::new() };
                let change = changes.entry(namespace).or_insert(empty);
                change.sets_in.push(set.id);
                change.sets_out.push(VectorSetRecord { id, object: target.id(), range, ..set.clone() });
            }
            self.committer.commit(manifest, target, changes.into_values().collect()).await?;
        }
        Ok(())
    }
}
