//! What a query may take of a server, and how its work is counted.

use clap::Args;
use siltstone_node::NodeConfig;
use std::num::{NonZeroU64, NonZeroUsize};
use std::time::Duration;

#[derive(Args, Debug, Clone, Default)]
pub(crate) struct LimitArgs {
    /// A query is stopped after so long, as 30s or 2m. Left out: 10m.
    #[arg(long, env = "SILTSTONE_QUERY_TIMEOUT", value_name = "DURATION", value_parser = parse_duration)]
    query_timeout: Option<Duration>,
    /// The memory that one query may hold, as 256MiB. Left out: what --memory leaves to all queries.
    #[arg(long, env = "SILTSTONE_QUERY_MEMORY", value_name = "BYTES", value_parser = siltstone_node::parse_bytes)]
    query_memory: Option<u64>,
    /// The rows that one query may read; what an index answers does not count. Left out: any number.
    #[arg(long, env = "SILTSTONE_QUERY_ROWS", value_name = "N")]
    query_rows: Option<NonZeroU64>,
    /// Queries that run at once; the others wait, and namespaces take turns. Left out: 4 a core, from 16 to 128.
    #[arg(long, env = "SILTSTONE_QUERY_CONCURRENCY", value_name = "N")]
    query_concurrency: Option<NonZeroUsize>,
    /// Queries of one namespace that may wait; more are refused. Left out: 1024.
    #[arg(long, env = "SILTSTONE_QUERY_QUEUE", value_name = "N")]
    query_queue: Option<usize>,
    /// The pool under which the work of this process is counted. Left out: default.
    #[arg(long, env = "SILTSTONE_POOL", value_name = "NAME")]
    pool: Option<String>,
    /// So many of the busiest namespaces have usage metrics of their own; with 0 no metric names a namespace. Left out: 100.
    #[arg(long, env = "SILTSTONE_USAGE_NAMESPACES", value_name = "N")]
    usage_namespaces: Option<usize>,
    /// Usage is stored for cost reports this often, and a kill loses that much of it. An idle process stores it hourly. Left out: 10m.
    #[arg(long, env = "SILTSTONE_USAGE_SAVE_INTERVAL", value_name = "DURATION", value_parser = parse_duration)]
    usage_save_interval: Option<Duration>,
}

impl LimitArgs {
    /// A configuration with what was given.
    pub(crate) fn applied_to(&self, mut node: NodeConfig) -> NodeConfig {
        node.indexer.costs.save_interval = self.usage_save_interval.unwrap_or(node.indexer.costs.save_interval);
        let usage = &mut node.indexer.usage;
        let limits = &mut usage.limits;
        limits.timeout = self.query_timeout.unwrap_or(limits.timeout);
        limits.memory_bytes_max = self.query_memory.unwrap_or(limits.memory_bytes_max);
        limits.rows_max = self.query_rows.map_or(limits.rows_max, NonZeroU64::get);
        limits.running_max = self.query_concurrency.map_or(limits.running_max, NonZeroUsize::get);
        limits.waiting_max = self.query_queue.unwrap_or(limits.waiting_max);
        usage.metric_namespaces_max = self.usage_namespaces.unwrap_or(usage.metric_namespaces_max);
        // A process has one pool for all its life.
        usage.pool = self.pool.clone().map_or(usage.pool, |pool| pool.leak());
        node
    }
}

/// A duration above zero, with its unit.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = text.parse::<jiff::SignedDuration>().ok().and_then(|duration| Duration::try_from(duration).ok());
    duration.filter(|duration| !duration.is_zero()).ok_or_else(|| "write a duration above zero, such as 500ms, 30s, 2m or 1h".to_owned())
}
