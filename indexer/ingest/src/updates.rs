//! Updates by id: finds the rows that entries with ids replace (UP-1).
//!
//! Ids are looked up twice. The first lookup runs before a request reaches the writer: it fills the caches,
//! and if it fails, only that request does. The second runs when the flush commits, where it delays all
//! namespaces of the writer, and its result goes into the command. The metadata group rejects that if another
//! writer has committed ids to the namespace since. Not handled here: searching ([`RowFinder`]).
//!
//! An insert is looked up once more, by the member that receives it, to reject it if its id exists. If the id
//! is committed only after that, the insert is acknowledged and the earlier entry is kept.

use super::admit::AdmittedEntry;
use super::append::ClientBatch;
use super::error::IngestError;
use crate::masked_ids::earlier_ids;
use futures::future::{BoxFuture, try_join_all};
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::entry::{ID_ATTRIBUTE, SHARD_URI_ATTRIBUTE};
use siltstone_core::{ErrorKind, NamespaceId, RowAddress};
use siltstone_format::command::{ClientKey, DELETE_CHUNKS_MAX, NamespaceUpdate, SliceCommit};
use siltstone_format::manifest::{DeletedRows, Manifest};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::usage;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::{Instant, timeout_at};

/// The most chunks in which one request may replace rows. The earlier requests of its flush add at most half
/// as many, which leaves a margin for the rows that are written between the two lookups.
const REQUEST_CHUNKS_MAX: usize = DELETE_CHUNKS_MAX / 2;

/// What one chunk with replaced rows counts toward the size of a command. This starts a flush at half of
/// [`REQUEST_CHUNKS_MAX`].
pub(super) const CHUNK_COMMAND_BYTES: usize = super::writer::COMMAND_BYTES / (REQUEST_CHUNKS_MAX / 2);

/// The estimated number of chunks in which a batch replaces rows that are not committed yet.
const PENDING_CHUNKS: usize = 4;

/// Searches the committed rows of a namespace.
pub trait RowFinder: Send + Sync {
    /// Returns the rows of the manifest whose attribute is a string in `values`, which is sorted. Each row
    /// follows the index of its value.
    fn find<'a>(
        &'a self,
        manifest: &'a Manifest,
        namespace: &'a str,
        attribute: &'static str,
        values: Vec<String>,
    ) -> BoxFuture<'a, FoundRows>;
}

/// The result of a [`RowFinder`]. Errors are [`IngestError::Lookup`].
pub type FoundRows = Result<Vec<(usize, RowAddress)>, IngestError>;

/// An appended entry with an id.
#[derive(Debug)]
pub(crate) struct IdRow {
    pub id: String,
    /// See [`AdmittedEntry::is_shard_update`](crate::AdmittedEntry::is_shard_update).
    pub is_shard: bool,
    pub is_insert: bool,
    pub address: RowAddress,
}

/// The entries with ids of one client batch, in order.
#[derive(Debug)]
pub(crate) struct IdBatch {
    pub namespace: NamespaceId,
    pub key: Option<ClientKey>,
    pub rows: Vec<IdRow>,
}

/// The rows of each id, oldest first, by whether they are shards.
type Versions<'a> = FxHashMap<(&'a str, bool), Vec<RowAddress>>;

/// Looks up ids. Cheap to clone.
#[derive(Clone)]
pub(super) struct IdResolver {
    pub(super) finder: Arc<dyn RowFinder>,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) retry_policy: RetryPolicy,
}

impl IdResolver {
    /// When a request or a flush that starts now stops looking up ids.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.retry_policy.unknown_outcome_max()
    }

    /// Returns the positions of the inserts whose id exists in the namespace or earlier among `entries`.
    pub(super) async fn conflicts(
        &self,
        namespace: &str,
        entries: &[&(usize, AdmittedEntry)],
    ) -> Result<Vec<usize>, IngestError> {
        let manifest = self.metadata.manifest();
        let mut taken = FxHashSet::default();
        if let Some(namespace) = manifest.names.get(namespace) {
            let inserts = entries.iter().filter(|(_, admitted)| admitted.is_insert);
            let ids = inserts.filter_map(|(_, admitted)| Some((admitted.id()?, false))).collect();
            let versions = self.look_up(&manifest, *namespace, ids, self.deadline()).await?;
            taken.extend(versions.into_keys().map(|(id, _)| id));
        }
        let mut positions = Vec::new();
        for (position, admitted) in entries {
            if admitted.id().is_some_and(|id| !taken.insert(id)) && admitted.is_insert {
                positions.push(*position);
            }
        }
        Ok(positions)
    }

    /// The first lookup. Estimates the number of chunks in which the batches replace rows.
    pub(super) async fn prepare(&self, batches: &[Arc<ClientBatch>]) -> Result<usize, IngestError> {
        let (mut chunks, deadline) = (0, self.deadline());
        for batch in batches.iter().filter(|batch| batch.has_ids()) {
            let ids: Vec<_> = batch
                .entries
                .iter()
                .filter_map(|admitted| Some((admitted.id()?, admitted.is_shard_update())))
                .collect();
            // Shards without ids cause no conflict, so a stale manifest would miss those that another writer
            // has just acknowledged.
            let has_shards = ids.iter().any(|(_, is_shard)| *is_shard);
            let manifest = if has_shards {
                self.metadata.linearizable_manifest().await?
            } else {
                self.metadata.manifest()
            };
            let pending = ids.len().min(PENDING_CHUNKS);
            let versions = self.look_up(&manifest, batch.namespace, ids, deadline).await?;
            chunks += pending
                + versions.values().flatten().map(|address| address.chunk()).collect::<FxHashSet<_>>().len();
        }
        if chunks > REQUEST_CHUNKS_MAX {
            Err(IngestError::TooManyReplaced { chunks, chunks_max: REQUEST_CHUNKS_MAX })
        } else {
            Ok(chunks)
        }
    }

    /// The second lookup. Returns the updates that commit `slices`. Batches that have no slice there are
    /// skipped.
    pub(super) async fn resolve(
        &self,
        batches: &[IdBatch],
        slices: &[SliceCommit],
        deadline: Instant,
    ) -> Result<Vec<NamespaceUpdate>, IngestError> {
        if batches.is_empty() {
            return Ok(Vec::new());
        }
        // The slices of a namespace with the same key are all accepted or all duplicates, so any of them can
        // stand for the others.
        let slice_of: FxHashMap<_, _> =
            slices.iter().map(|slice| (slice.namespace, slice.key.as_ref())).zip(0..).collect();
        let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
        for batch in batches {
            if let Some(&slice) = slice_of.get(&(batch.namespace, batch.key.as_ref())) {
                by_namespace.entry(batch.namespace).or_default().push((slice, batch));
            }
        }
        let manifest = self.metadata.manifest();
        try_join_all(
            by_namespace
                .into_iter()
                .map(|(namespace, batches)| self.resolve_namespace(&manifest, namespace, batches, deadline)),
        )
        .await
    }

    async fn resolve_namespace(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        batches: Vec<(u32, &IdBatch)>,
        deadline: Instant,
    ) -> Result<NamespaceUpdate, IngestError> {
        let ids = batches
            .iter()
            .flat_map(|(_, batch)| &batch.rows)
            .map(|row| (row.id.as_str(), row.is_shard))
            .collect();
        let replaced = replaced_rows(self.look_up(manifest, namespace, ids, deadline).await?, &batches);
        let update_batches =
            manifest.namespace(namespace).map_or(0, |namespace| namespace.row_changes.update_batches);
        Ok(NamespaceUpdate { namespace, update_batches, view: manifest.token().index, replaced })
    }

    /// Each id comes with whether it is also a shard's URI.
    async fn look_up<'a>(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        mut ids: Vec<(&'a str, bool)>,
        deadline: Instant,
    ) -> Result<Versions<'a>, IngestError> {
        let mut versions = Versions::default();
        // The commit reports a dropped namespace, and a conflict if the namespace is newer than the manifest
        // and has ids.
        let Some(name) = manifest.namespace(namespace).map(|namespace| &namespace.name) else {
            return Ok(versions);
        };
        ids.sort_unstable();
        ids.dedup_by(|one, previous| {
            previous.1 |= one.1 && one.0 == previous.0;
            one.0 == previous.0
        });
        // It takes the values to search for, each with the id that it stands for.
        let find = |attribute: &'static str, mut ids: Vec<(String, &'a str)>| async move {
            if ids.is_empty() {
                return Ok(Vec::new());
            }
            ids.sort();
            let (values, ids): (Vec<_>, Vec<_>) = ids.into_iter().unzip();
            // `run` stops the search threads when the future is dropped.
            let find = usage::shared_step(manifest, [(namespace, 1)])
                .run(self.finder.find(manifest, name, attribute, values));
            let Ok(Ok(found)) = timeout_at(deadline, find).await else {
                return Err(IngestError::Lookup {
                    namespace: name.to_string(),
                    cause: "timed out".to_owned(),
                    kind: ErrorKind::Unavailable,
                });
            };
            Ok(found?.into_iter().map(|(index, address)| (ids[index], address)).collect())
        };
        let own = |ids: &[(&'a str, bool)]| Vec::from_iter(ids.iter().map(|(id, _)| ((*id).to_owned(), *id)));
        let mut values = own(&ids);
        values.extend(earlier_ids(&*self.metadata, name, &ids).await?);
        for (id, address) in find(ID_ATTRIBUTE, values).await? {
            versions.entry((id, false)).or_default().push(address);
        }
        ids.retain(|(id, is_shard)| *is_shard || versions.contains_key(&(*id, false)));
        for (id, address) in find(SHARD_URI_ATTRIBUTE, own(&ids)).await? {
            versions.entry((id, false)).and_modify(|rows| rows.retain(|other| *other != address));
            versions.entry((id, true)).or_default().push(address);
        }
        Ok(versions)
    }
}

/// Returns the rows that each slice replaces: the committed `versions` of its ids, and those that precede it
/// in the flush. An insert whose id has a version replaces itself instead.
fn replaced_rows<'a>(mut versions: Versions<'a>, batches: &[(u32, &'a IdBatch)]) -> Vec<(u32, DeletedRows)> {
    let mut replaced = BTreeMap::<u32, Vec<RowAddress>>::new();
    for (slice, batch) in batches {
        // How many of an id's rows this batch has replaced.
        let mut counts = FxHashMap::default();
        for row in &batch.rows {
            if row.is_insert {
                let earlier = versions.entry((&row.id, false)).or_default();
                if earlier.is_empty() {
                    earlier.push(row.address);
                } else {
                    replaced.entry(*slice).or_default().push(row.address);
                }
                continue;
            }
            // Replacing a shard needs permission to delete, which was checked only for shards.
            for is_shard in std::iter::once(false).chain(row.is_shard.then_some(true)) {
                let key = (row.id.as_str(), is_shard);
                let Some(earlier) = versions.get(&key) else { continue };
                for address in &earlier[counts.insert(key, earlier.len()).unwrap_or(0)..] {
                    replaced.entry(*slice).or_default().push(*address);
                }
            }
            versions.entry((&row.id, row.is_shard)).or_default().push(row.address);
        }
        // A batch with a key may turn out to be a duplicate, which replaces nothing. Later batches must then
        // replace these rows.
        for (key, count) in counts.into_iter().filter(|_| batch.key.is_none()) {
            versions.entry(key).or_default().drain(..count);
        }
    }
    replaced.into_iter().map(|(slice, rows)| (slice, rows.into_iter().collect())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        /// Each batch has its ids, and is without a key (`None`), accepted or a duplicate.
        #[test]
        fn the_last_accepted_version_remains_whichever_batches_are_duplicates(
            stored in prop::collection::vec(("[a-d]", any::<bool>()), 0..6),
            flush in prop::collection::vec((prop::collection::vec(("[a-e]", any::<bool>()), 1..5),
                any::<Option<bool>>()), 1..6),
        ) {
            let mut addresses = (0..).map(|number| RowAddress::from_u64(number * 500));
            let mut versions = Versions::default();
            for ((id, is_shard), address) in stored.iter().zip(&mut addresses) {
                versions.entry((id, *is_shard)).or_default().push(address);
            }
            let mut model = versions.clone();
            let mut visible: BTreeSet<_> = model.values().flatten().copied().collect();
            let batches = flush.iter().map(|(ids, is_duplicate)| IdBatch {
                namespace: NamespaceId(1),
                key: is_duplicate.map(|_| ClientKey {
                    principal: String::new(),
                    producer: "p".to_owned(),
                    sequence: 1,
                }),
                rows: ids
                    .iter()
                    .zip(&mut addresses)
                    .map(|((id, is_shard), address)| {
                        IdRow { id: id.clone(), is_shard: *is_shard, is_insert: false, address }
                    })
                    .collect(),
            });
            let batches: Vec<_> = batches.collect();
            let is_accepted = |slice: usize| flush[slice].1 != Some(true);
            for row in batches
                .iter()
                .enumerate()
                .filter(|(slice, _)| is_accepted(*slice))
                .flat_map(|(_, batch)| &batch.rows)
            {
                visible.insert(row.address);
                model.remove(&(row.id.as_str(), false));
                model.insert((&row.id, row.is_shard), vec![row.address]);
            }
            for (slice, rows) in replaced_rows(versions, &(0..).zip(&batches).collect::<Vec<_>>()) {
                visible.retain(|address| !(is_accepted(slice as usize) && rows.contains(*address)));
            }
            prop_assert_eq!(visible, model.into_values().flatten().collect::<BTreeSet<_>>());
        }
    }
}
