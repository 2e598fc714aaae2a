//! `siltstone indexer`: runs cluster roles in one process, with an external metadata group. This is the
//! command that pods run.

use super::dev;
use crate::args::IndexerArgs;
use crate::failure::Failure;
use siltstone_core::Clock;
use siltstone_node::NodeConfig;
use std::time::Duration;

pub(crate) async fn indexer(args: &IndexerArgs, clock: &dyn Clock) -> Result<(), Failure> {
    let mut node =
        NodeConfig::new(args.data.clone(), args.roles).following(dev::group(&args.group, &args.tls)?);
    node.store = Some(dev::store(&args.store)?);
    node.indexer.gpu.backend = args.gpu_backend;
    // Permission to write to a namespace includes creating it, because only the writer knows its name.
    node.indexer.ingest.auto_create_namespaces = true;
    tokio::select! {
        biased;
        () = until(args.exit_at_ms, clock) => {
            eprintln!("exiting: the time set by --exit-at-ms has passed");
            Ok(())
        }
        outcome = dev::run(dev::tuned(dev::fitted(node, &args.ports), &args.tuning), &args.ports,
            &args.tls) => outcome,
    }
}

/// Completes at the given time, or never.
async fn until(at_ms: Option<i64>, clock: &dyn Clock) {
    let Some(at_ms) = at_ms else { return std::future::pending().await };
    while let Ok(left_ms @ 1..) = u64::try_from(at_ms.saturating_sub(clock.now_ms())) {
        tokio::time::sleep(Duration::from_millis(left_ms)).await;
    }
}
