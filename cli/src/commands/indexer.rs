//! `siltstone indexer`: runs cluster roles in one process, with an external metadata group. This is the command that pods run.

use super::dev;
use crate::args::IndexerArgs;
use crate::failure::Failure;
use siltstone_node::NodeConfig;

pub(crate) async fn indexer(args: &IndexerArgs) -> Result<(), Failure> {
    let mut node = NodeConfig::new(args.data.clone(), args.roles).following(dev::group(&args.group, &args.tls)?);
    node.store = Some(dev::store(&args.store)?);
    node.indexer.gpu_backend = args.gpu_backend;
    // Permission to write to a namespace includes creating it, because only the writer knows its name.
    node.indexer.ingest.auto_create_namespaces = true;
    dev::run(dev::tuned(dev::fitted(node, &args.ports), &args.tuning), &args.ports, &args.tls).await
}
