//! An indexer's share of the GPU budget: its wallet and the exchange of blocks with the metadata group.
//! Queries never wait for the group (BG-1).

use parking_lot::Mutex;
use siltstone_core::{Clock, CommitIndex};
use siltstone_cost::budget::{Account, BUDGET_KEY, Budget, Hold, Wallet};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use std::sync::Arc;
use std::time::Duration;

pub(super) struct GpuBudgetShare {
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) clock: Arc<dyn Clock>,
    /// The last decoded setting and the log position of its change. `None` if it is missing or invalid.
    known: Mutex<(CommitIndex, Option<Arc<Budget>>)>,
    wallet: Mutex<Wallet>,
}

impl GpuBudgetShare {
    pub(super) fn new(metadata: Arc<dyn MetadataClient>, clock: Arc<dyn Clock>) -> Self {
        Self { metadata, clock, known: Mutex::default(), wallet: Mutex::default() }
    }

    /// Returns the budget of a manifest, or a newer one.
    pub(super) fn budget(&self, manifest: &Manifest) -> Option<(Arc<Budget>, CommitIndex)> {
        let setting = manifest.settings.get(BUDGET_KEY)?;
        let mut known = self.known.lock();
        if known.0 < setting.changed_at {
            let budget = Budget::decode(&setting.value)
                .inspect_err(|error| tracing::warn!(%error, "invalid GPU budget; the GPU pool is not used"));
            *known = (setting.changed_at, budget.ok().map(Arc::new));
        }
        Some((known.1.clone()?, known.0))
    }

    /// Reserves worker time, or returns the reason why none is available.
    pub(super) fn hold(&self, time: Duration) -> Result<Hold, String> {
        // The wallet closes the blocks that a budget lacks, so it must not see that of an older view.
        let mut wallet = self.wallet.lock();
        let (budget, _) = self.budget(&self.metadata.manifest()).unwrap_or_default();
        let now_ms = self.clock.now_ms();
        let hold = wallet.hold(&budget, time, now_ms);
        drop(wallet);
        let waits = || "this indexer is waiting for a block of the GPU budget".to_owned();
        hold.ok_or_else(|| budget.shortage(Account::Queries, time, now_ms).unwrap_or_else(waits))
    }

    pub(super) fn charge(&self, hold: Hold, used: Duration) -> Duration {
        self.wallet.lock().charge(hold, used)
    }

    /// Returns and acquires budget blocks as needed. Returns false if the exchange must be retried.
    pub(super) async fn exchange(&self, expects_queries: bool) -> bool {
        let Some((budget, changed_at)) = self.budget(&self.metadata.manifest()) else { return true };
        let Some(exchange) = self.wallet.lock().plan(&budget, expects_queries, self.clock.now_ms()) else {
            return true;
        };
        let written =
            self.metadata.put_setting(BUDGET_KEY, Some(exchange.budget.encode()), Some(changed_at)).await;
        match &written {
            Ok(_) => self.wallet.lock().confirm(exchange),
            Err(error) => tracing::debug!(%error, "failed to exchange GPU budget blocks"),
        }
        written.is_ok()
    }
}
