//! Runs openraft's storage conformance suite on the simulated disk.

use super::log_store::LogStore;
use super::snapshot_store::SnapshotStore;
use super::state_machine::StateMachine;
use crate::blocking::BlockingMode;
use crate::config::NodeConfig;
use crate::types::RaftTypes;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use siltstone_disk::LossyDisk;
use siltstone_format::command::COMMAND_VERSION;
use siltstone_wal::{Wal, WalConfig};
use std::path::Path;
use std::sync::Arc;

struct Builder;

impl StoreBuilder<RaftTypes, LogStore, StateMachine> for Builder {
    async fn build(&self) -> Result<((), LogStore, StateMachine), StorageError<RaftTypes>> {
        let disk = Arc::new(LossyDisk::new());
        let config = WalConfig { segment_bytes_max: 500, ..WalConfig::default() };
        let wal = Arc::new(Wal::open(disk.clone(), Path::new("/wal"), config, |_| {}).unwrap().0);
        let (snapshots, newest) = SnapshotStore::open(
            disk,
            "/snapshots".into(),
            wal.clone(),
            BlockingMode::Threads,
            COMMAND_VERSION,
        )
        .unwrap();
        let feed = NodeConfig::single().feed_bounds();
        Ok(((), LogStore::new(wal), StateMachine::new(snapshots, newest, BlockingMode::Threads, feed)))
    }
}

#[tokio::test]
async fn openrafts_suite_for_storage_passes() {
    Suite::test_all(Builder).await.unwrap();
}
