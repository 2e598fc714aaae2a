//! `siltstone indexer`: roles of a cluster in one process, under a metadata group elsewhere. What pods run.

use super::dev;
use crate::args::IndexerArgs;
use crate::failure::Failure;
use siltstone_node::NodeConfig;

pub(crate) async fn indexer(args: &IndexerArgs) -> Result<(), Failure> {
    let mut node = NodeConfig::new(args.data.clone(), args.roles).following(dev::group(&args.group, &args.tls)?);
    node.store = Some(dev::store(&args.store)?);
    node.indexer.gpu_backend = args.gpu_backend;
    // Who may write to a namespace may begin it: nobody else would know its name.
    node.indexer.ingest.auto_create_namespaces = true;
    dev::run(dev::tuned(dev::fitted(node, &args.ports), &args.tuning), &args.ports, &args.tls).await
}
