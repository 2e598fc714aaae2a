//! The objects that readers suspect of damage, and the parts in which an inspection has confirmed it.
//!
//! Both are held in memory. After a restart, the next failed read finds the damage again. Not handled here:
//! inspecting the suspects (`damage_monitor`), and vector indexes (`damage`).

use super::ObjectDamage;
use parking_lot::Mutex;
use rustc_hash::FxHashSet;
use siltstone_core::{ErrorKind, NamespaceId};
use siltstone_store::{ObjectKey, StoreError};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// Further suspects are dropped until the next read of them fails.
const SUSPECTS_MAX: usize = 1_024;

/// What one process knows about damaged batches and objects.
#[derive(Default)]
pub struct DamagedObjects {
    suspects: Mutex<BTreeSet<ObjectKey>>,
    suspected: Notify,
    confirmed: watch::Sender<Arc<DamagedParts>>,
}

/// The parts that are known to be damaged. Some may have been replaced since.
#[derive(Default, PartialEq, Eq)]
pub struct DamagedParts {
    ids: FxHashSet<u64>,
    namespaces: BTreeSet<NamespaceId>,
}

impl DamagedParts {
    /// Whether a pack, segment or vector set is damaged. They share one id counter.
    #[must_use]
    pub fn contains(&self, id: u64) -> bool {
        self.ids.contains(&id)
    }

    /// The namespaces that have a damaged part.
    #[must_use]
    pub const fn namespaces(&self) -> &BTreeSet<NamespaceId> {
        &self.namespaces
    }
}

/// Whether an object is missing or truncated, as opposed to inaccessible.
pub(super) fn is_lost(error: &StoreError) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Corrupt)
}

impl DamagedObjects {
    /// Requests an inspection of an object.
    pub fn suspect(&self, key: &str) {
        let mut suspects = self.suspects.lock();
        if suspects.len() < SUSPECTS_MAX {
            suspects.extend(ObjectKey::parse(key).ok());
            self.suspected.notify_one();
        }
    }

    /// Requests an inspection if a failed read indicates damage.
    pub fn note_failed_read(&self, key: &ObjectKey, error: &StoreError) {
        if is_lost(error) {
            self.suspect(key.as_str());
        }
    }

    /// Returns the confirmed damage.
    pub fn parts(&self) -> Arc<DamagedParts> {
        self.confirmed.borrow().clone()
    }

    /// Follows the confirmed damage.
    pub fn watch(&self) -> watch::Receiver<Arc<DamagedParts>> {
        self.confirmed.subscribe()
    }

    pub(crate) fn take_suspects(&self) -> BTreeSet<ObjectKey> {
        std::mem::take(&mut self.suspects.lock())
    }

    /// Waits for a suspect. Returns immediately if one was added since the last call.
    pub(crate) async fn suspected(&self) {
        self.suspected.notified().await;
    }

    /// Replaces the confirmed damage.
    pub(crate) fn confirm<'a>(&self, objects: impl Iterator<Item = &'a ObjectDamage>) {
        let mut parts = DamagedParts::default();
        for (namespace, damage) in objects.flat_map(|object| &object.namespaces) {
            parts.namespaces.insert(*namespace);
            parts.ids.extend(&damage.parts);
        }
        if *self.parts() != parts {
            self.confirmed.send_replace(Arc::new(parts));
        }
    }
}
