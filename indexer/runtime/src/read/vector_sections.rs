//! Decides which sections of clustered indexes are kept in memory, and loads them in the background. A query
//! never waits for a whole section: it reads the few lists and pages that it needs.
//!
//! Sections are admitted in the order in which queries need them, until their part of the cache is full. Room
//! is left for all headers, and refinements leave room for all lists, which are read more often.

use super::memory::CacheKey;
use super::{OpenedIndex, ReadError, ReadSize, VectorIndexCache};
use crate::usage::{self, WorkContext};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use rustc_hash::FxHashMap;
use siltstone_core::{CommitIndex, VectorIndexId};
use siltstone_format::manifest::Manifest;
use siltstone_vector::clustered::Section;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// Headers and the shared router need about 1/N of the stored bytes of indexes, and lists about 1/M.
const HEADS_SHARE: u64 = 9;
const LISTS_SHARE: u64 = 4;

/// Vector indexes leave 1/N of the cache to other data.
const OTHERS_SHARE: u64 = 16;

/// A section is not loaded again within this time, because other data evidently needs the cache.
const RELOAD_PAUSE: Duration = Duration::from_secs(300);

/// The pause after a load that failed, unless the index is damaged.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

const CONCURRENT_LOADS: usize = 2;

pub(super) struct SectionBudget {
    /// The bytes of lists and of refinements that are loaded or about to be.
    reserved: [Arc<AtomicU64>; 2],
    admitted_at: Mutex<FxHashMap<(VectorIndexId, Section), Instant>>,
    loads: Semaphore,
    /// The last manifest version that was examined, and the size of its indexes.
    stored: RwLock<(CommitIndex, u64)>,
}

impl Default for SectionBudget {
    fn default() -> Self {
        Self {
            reserved: Default::default(),
            admitted_at: Mutex::default(),
            loads: Semaphore::new(CONCURRENT_LOADS),
            stored: RwLock::default(),
        }
    }
}

/// Returns its bytes to the budget when it is dropped.
struct SectionReservation(Arc<AtomicU64>, u64);

impl Drop for SectionReservation {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

struct LoadedSection {
    bytes: Bytes,
    _reservation: SectionReservation,
}

impl VectorIndexCache {
    /// The total size of the manifest's vector indexes.
    pub fn stored_bytes(&self, manifest: &Manifest) -> u64 {
        let (version, bytes) = *self.sections.stored.read();
        if version >= manifest.version {
            return bytes;
        }
        let mut stored = self.sections.stored.write();
        if stored.0 < manifest.version {
            let indexes =
                || manifest.namespaces.values().flat_map(|namespace| namespace.vector_indexes.values());
            let before = std::mem::replace(
                &mut *stored,
                (manifest.version, indexes().map(|index| u64::from(index.range.len)).sum()),
            );
            // Another process may have replaced indexes, whose sections would hold the budget until other
            // data displaces them.
            if before.1 != stored.1 {
                let current: rustc_hash::FxHashSet<_> = indexes().map(|index| index.id).collect();
                self.memory
                    .forget(|key| matches!(key, CacheKey::VectorSection(id, _) if !current.contains(id)));
                self.graphs.retain(|id| current.contains(&id));
                self.sections.admitted_at.lock().retain(|(id, _), _| current.contains(id));
            }
        }
        stored.1
    }

    /// Returns a section of a clustered index if it is in memory. Otherwise starts loading it, if there is
    /// room.
    pub fn section(
        self: &Arc<Self>,
        runtime: &Handle,
        manifest: &Manifest,
        opened: &Arc<OpenedIndex>,
        section: Section,
    ) -> Option<Bytes> {
        let key = CacheKey::VectorSection(opened.record.id, section);
        if let Some(loaded) = self.memory.get_linked::<LoadedSection>(&key) {
            return Some(loaded.bytes.clone());
        }
        let range = opened.index.section_range(section);
        let reservation = self.admit(manifest, opened.record.id, section, range.end - range.start)?;
        let (cache, opened, manifest) = (self.clone(), opened.clone(), manifest.clone());
        runtime.spawn(WorkContext::current().detached().scope(async move {
            // Any error other than damage is reported by the queries that need these bytes.
            if let Err(error) = cache.load(&manifest, &opened, section, reservation).await
                && cache.give_up(&opened.record, error).is_err()
            {
                tokio::time::sleep(RETRY_PAUSE).await;
                cache.sections.admitted_at.lock().remove(&(opened.record.id, section));
            }
        }));
        None
    }

    fn admit(
        &self,
        manifest: &Manifest,
        index: VectorIndexId,
        section: Section,
        bytes: u64,
    ) -> Option<SectionReservation> {
        let stored = self.stored_bytes(manifest);
        let cache_bytes = self.memory.capacity() + self.memory.set_aside_bytes();
        let room = cache_bytes - cache_bytes / OTHERS_SHARE - (stored / HEADS_SHARE).min(cache_bytes / 4 * 3);
        let has_room = || {
            let [lists, refinements] =
                self.sections.reserved.each_ref().map(|reserved| reserved.load(Ordering::Relaxed));
            let lists = if section == Section::Lists { lists } else { lists.max(stored / LISTS_SHARE) };
            lists + refinements + bytes <= room
        };
        // With a full cache, every search gets here for each of its indexes, and must not take the lock.
        let mut admitted_at = has_room().then(|| self.sections.admitted_at.lock())?;
        if !has_room() || admitted_at.get(&(index, section)).is_some_and(|at| at.elapsed() < RELOAD_PAUSE) {
            return None;
        }
        admitted_at.insert((index, section), Instant::now());
        let reserved = self.sections.reserved[usize::from(section == Section::Refinements)].clone();
        reserved.fetch_add(bytes, Ordering::Relaxed);
        Some(SectionReservation(reserved, bytes))
    }

    /// The manifest keeps the index's object from being deleted meanwhile.
    async fn load(
        &self,
        manifest: &Manifest,
        opened: &Arc<OpenedIndex>,
        section: Section,
        reservation: SectionReservation,
    ) -> Result<(), ReadError> {
        let _permit = self.sections.loads.acquire().await;
        let range = opened.index.section_range(section);
        let read = async {
            // The disk cache is for what is not in memory, unless it has room for everything.
            let size =
                self.reader.size_for_scattered(self.stored_bytes(manifest) + manifest.totals.pack_bytes);
            let bytes = self
                .fetch_of(
                    &opened.record,
                    &opened.key,
                    range,
                    if size == ReadSize::Blocks { size } else { ReadSize::Uncached },
                )
                .await?;
            let opened = opened.clone();
            usage::spawn_blocking(move || {
                opened.index.check_section(section, &bytes).map_err(|error| opened.error(error))?;
                // A small range may be a slice of a whole block of the disk cache.
                let bytes = if bytes.is_unique() { bytes } else { Bytes::copy_from_slice(&bytes) };
                let length = bytes.len();
                Ok::<_, ReadError>((LoadedSection { bytes, _reservation: reservation }, length))
            })
            .await?
        };
        self.memory.get_or_read(CacheKey::VectorSection(opened.record.id, section), read).await.map(drop)
    }
}
