//! Server flags for query limits and usage accounting.

use clap::Args;
use siltstone_node::NodeConfig;
use std::num::{NonZeroU64, NonZeroUsize};
use std::time::Duration;

#[derive(Args, Debug, Clone, Default)]
pub(crate) struct LimitArgs {
    /// Maximum query duration, such as 30s or 2m. Default: 10m.
    #[arg(long, env = "SILTSTONE_QUERY_TIMEOUT", value_name = "DURATION", value_parser = parse_duration)]
    query_timeout: Option<Duration>,
    /// Log queries that take longer than this, with their execution stages. 0 disables the log. Default: 5s.
    #[arg(long, env = "SILTSTONE_SLOW_QUERY", value_name = "DURATION", value_parser = parse_duration_or_zero)]
    slow_query: Option<Duration>,
    /// Memory limit per query, such as 256MiB. Default: the share of --memory that is available to all
    /// queries.
    #[arg(long, env = "SILTSTONE_QUERY_MEMORY", value_name = "BYTES",
        value_parser = siltstone_node::parse_bytes)]
    query_memory: Option<u64>,
    /// Maximum number of rows that one query may read. Rows resolved from an index do not count. Default:
    /// unlimited.
    #[arg(long, env = "SILTSTONE_QUERY_ROWS", value_name = "N")]
    query_rows: Option<NonZeroU64>,
    /// Maximum number of concurrent queries. Further queries are queued and scheduled round-robin by
    /// namespace. Default: 4 per core, at least 16 and at most 128.
    #[arg(long, env = "SILTSTONE_QUERY_CONCURRENCY", value_name = "N")]
    query_concurrency: Option<NonZeroUsize>,
    /// Maximum number of queued queries per namespace. Further queries are rejected. Default: 1024.
    #[arg(long, env = "SILTSTONE_QUERY_QUEUE", value_name = "N")]
    query_queue: Option<usize>,
    /// Maximum number of series in the result of a LogQL query. Default: 500.
    #[arg(long, env = "SILTSTONE_LOGQL_SERIES", value_name = "N")]
    logql_series: Option<NonZeroUsize>,
    /// Maximum number of lines in the result of a LogQL query. Default: 5000.
    #[arg(long, env = "SILTSTONE_LOGQL_LINES", value_name = "N")]
    logql_lines: Option<NonZeroUsize>,
    /// Pool that the usage and cost of this process are attributed to. Default: default.
    #[arg(long, env = "SILTSTONE_POOL", value_name = "NAME")]
    pool: Option<String>,
    /// Number of namespaces, busiest first, that get their own usage metrics. Above 0, the unauthenticated
    /// metrics port shows the names of namespaces, teams, indexes and rules. Default: 0.
    #[arg(long, env = "SILTSTONE_USAGE_NAMESPACES", value_name = "N")]
    usage_namespaces: Option<usize>,
    /// Interval at which usage is saved for cost reports. A crash loses up to one interval. An idle process
    /// saves hourly. Default: 10m.
    #[arg(long, env = "SILTSTONE_USAGE_SAVE_INTERVAL", value_name = "DURATION",
        value_parser = parse_duration)]
    usage_save_interval: Option<Duration>,
}

impl LimitArgs {
    /// Overrides a configuration with the flags that were given.
    pub(crate) fn applied_to(&self, mut node: NodeConfig) -> NodeConfig {
        node.indexer.costs.save_interval =
            self.usage_save_interval.unwrap_or(node.indexer.costs.save_interval);
        let usage = &mut node.indexer.usage;
        let limits = &mut usage.limits;
        limits.timeout = self.query_timeout.unwrap_or(limits.timeout);
        limits.slow = self.slow_query.unwrap_or(limits.slow);
        limits.memory_bytes_max = self.query_memory.unwrap_or(limits.memory_bytes_max);
        limits.rows_max = self.query_rows.map_or(limits.rows_max, NonZeroU64::get);
        limits.running_max = self.query_concurrency.map_or(limits.running_max, NonZeroUsize::get);
        limits.waiting_max = self.query_queue.unwrap_or(limits.waiting_max);
        limits.logql_series_max = self.logql_series.map_or(limits.logql_series_max, NonZeroUsize::get);
        limits.logql_lines_max = self.logql_lines.map_or(limits.logql_lines_max, NonZeroUsize::get);
        usage.metric_namespaces_max = self.usage_namespaces.unwrap_or(usage.metric_namespaces_max);
        // The pool is fixed for the lifetime of the process, so leaking the string is harmless.
        usage.pool = self.pool.clone().map_or(usage.pool, |pool| pool.leak());
        node
    }
}

/// Parses a positive duration with a unit.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    duration_of(text)
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| "expected a positive duration, such as 500ms, 30s, 2m or 1h".to_owned())
}

/// Like [`parse_duration`], but also accepts zero, with or without a unit.
fn parse_duration_or_zero(text: &str) -> Result<Duration, String> {
    let duration = if text == "0" { Some(Duration::ZERO) } else { duration_of(text) };
    duration.ok_or_else(|| "expected 0 or a duration, such as 500ms, 30s or 2m".to_owned())
}

fn duration_of(text: &str) -> Option<Duration> {
    Duration::try_from(text.parse::<jiff::SignedDuration>().ok()?).ok()
}
