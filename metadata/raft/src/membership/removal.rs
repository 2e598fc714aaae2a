//! Makes a removed member exit. Otherwise it would wait forever for a leader that no longer contacts it.
//!
//! The entry that removes it may never reach it. So a member that has not heard from a leader for a long time
//! queries the others, which remember removed ids permanently.
//!
//! Not handled here: removing a member (`change`).

use crate::error::FatalError;
use crate::node::{Inner, Ticker};
use siltstone_core::Incarnation;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// The check interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Election timeouts to wait before querying the others. A healthy group elects a leader within one or two.
const ELECTIONS: u32 = 4;

/// Checks periodically until the member is dropped or the task is aborted.
pub(crate) fn spawn(inner: &Arc<Inner>) -> JoinHandle<()> {
    let mut ticker = Ticker::every(POLL_INTERVAL, inner);
    tokio::spawn(async move {
        while let Some(inner) = ticker.next().await {
            if inner.was_removed().await {
                inner.fatal.report(&FatalError::Removed { node_id: inner.config.node_id });
                return;
            }
        }
    })
}

impl Inner {
    async fn was_removed(&self) -> bool {
        if self.removed.borrow().contains(&self.config.node_id) {
            return true;
        }
        if self.is_leader() || self.contacts.leader_silence() < ELECTIONS * self.config.election_timeout_max()
        {
            return false;
        }
        // Members of another incarnation may have the same ids and addresses. A member that has applied no
        // entry does not know its own, so it trusts only peers whose directory id it can check.
        let own = self.manifests.borrow().incarnation;
        self.hello_members().await.into_iter().any(|(peer, hello)| {
            hello.is_some_and(|hello| {
                let is_same_group = match own {
                    Incarnation(0) => peer.directory != 0 && hello.directory == peer.directory,
                    _ => hello.incarnation == own,
                };
                hello.is_requester_removed && is_same_group
            })
        })
    }
}
