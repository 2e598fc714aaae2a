//! Records in the manifest when entries were discarded. Requests do not wait for it.

use crate::namespace_settings::make_room;
use parking_lot::Mutex;
use siltstone_core::{CommitIndex, NamespaceId};
use siltstone_format::command::Rejection;
use siltstone_format::manifest::{DiscardCause, DiscardedPeriods};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The pause after a failure of the metadata group.
const RETRY_DELAY: Duration = Duration::from_secs(1);

type PendingPeriods = Mutex<BTreeMap<NamespaceId, DiscardedPeriods>>;

/// Its task ends when it is dropped.
pub(crate) struct DiscardRecorder {
    metadata: Arc<dyn MetadataClient>,
    pending: Arc<PendingPeriods>,
    wake: mpsc::Sender<()>,
}

impl DiscardRecorder {
    pub(crate) fn start(metadata: Arc<dyn MetadataClient>) -> Self {
        let (wake, woken) = mpsc::channel(1);
        let pending = Arc::new(PendingPeriods::default());
        tokio::spawn(store_pending(metadata.clone(), pending.clone(), woken));
        Self { metadata, pending, wake }
    }

    /// `period_ns` is the first and the last timestamp of the entries.
    pub(crate) fn note(&self, namespace: &str, cause: DiscardCause, period_ns: (i64, i64)) {
        let Some(id) = self.metadata.manifest().names.get(namespace).copied() else { return };
        self.pending.lock().entry(id).or_default().add(cause, period_ns);
        // If the channel is full, the task will run anyway.
        let _ = self.wake.try_send(());
    }
}

async fn store_pending(
    metadata: Arc<dyn MetadataClient>,
    pending: Arc<PendingPeriods>,
    mut woken: mpsc::Receiver<()>,
) {
    while woken.recv().await.is_some() {
        let taken = std::mem::take(&mut *pending.lock());
        for (namespace, periods) in taken {
            while let Err(error) = store(metadata.as_ref(), namespace, &periods).await {
                if !error.kind().is_retryable() || woken.is_closed() {
                    tracing::warn!(%namespace, %error, "failed to record that entries were discarded");
                    break;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn store(
    metadata: &dyn MetadataClient,
    namespace: NamespaceId,
    new: &DiscardedPeriods,
) -> Result<(), ClientError> {
    let key = DiscardedPeriods::key(namespace);
    let mut manifest = metadata.manifest();
    loop {
        let known = manifest.discards(namespace);
        let mut all = known.clone();
        all.add_all(new);
        if all == known || !make_room(metadata, &manifest, &key).await? {
            return Ok(());
        }
        let changed_at = manifest.settings.get(key.as_str()).map_or(CommitIndex(0), |known| known.changed_at);
        match metadata.put_setting(&key, Some(all.encode()), Some(changed_at)).await {
            Err(ClientError::Rejected(Rejection::SettingConflict { .. })) => {
                manifest = metadata.linearizable_manifest().await?;
            }
            outcome => return outcome.map(drop),
        }
    }
}
