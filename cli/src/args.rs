//! Command-line arguments. The doc comments are the `--help` text and the source of the CLI reference.

mod access;
mod dashes;
mod export;
mod help;
mod limits;
mod process;
mod token;

pub(crate) use access::{AuditArgs, OidcArgs};
pub(crate) use export::{ExportArgs, ExportOrderArg, ExportOutput};
pub(crate) use help::GroupedHelp;
pub(crate) use limits::{LimitArgs, parse_duration};
pub(crate) use process::{AccessArg, DemoArgs, DevArgs, IndexerArgs, PortArgs, TuningArgs};
pub(crate) use token::TokenArgs;

use crate::failure::Failure;
use crate::kubernetes::{KubectlArgs, OperatorArgs};
use crate::metadata::MetadataCommand;
use clap::{Args, Parser, Subcommand, ValueEnum};
use help::{CONNECTION, SEMANTIC, VECTOR};
use siltstone_tls::ClientFiles;
use std::path::PathBuf;

/// Parses the command line of this process.
pub(crate) fn parse<P: Parser>() -> P {
    crate::metadata::parse(dashes::move_query_to_end(&P::command(), std::env::args_os()))
}

/// Log search for Kubernetes: semantic search, full-text search with exact counts, and log patterns, isolated
/// by namespace.
#[derive(Parser, Debug)]
#[command(
    name = "siltstone",
    version,
    max_term_width = 110,
    subcommand_required = true,
    arg_required_else_help = true,
    grouped_help()
)]
#[command(after_help = "Get started: siltstone demo      (imports sample logs, finds an incident's suspect \
                        and starts a server)\nExit codes:  0 success, 1 failure, 2 usage error.   \
                        Diagnostic logging: set RUST_LOG=info.")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Import sample logs, find the suspect of an incident in them, and start a local server.
    Demo(DemoArgs),
    /// Run a single-process server on a local directory. With --group, use an external metadata group.
    Dev(DevArgs),
    /// Run an indexer with some or all roles, using an external metadata group and an object store.
    Indexer(IndexerArgs),
    /// Import logs from files or standard input: plain text, NDJSON or Parquet, optionally compressed with
    /// gzip or zstd. Repeating an import does not create duplicates.
    Import(crate::commands::import::ImportArgs),
    /// Download a log shard registered with `siltstone import shards`.
    #[command(subcommand)]
    Shard(crate::commands::shard::ShardCommand),
    /// Search log entries: full-text search, semantic search (near:"…" or a question) or vector search.
    /// Aggregate them with | stats. The query can also be LogQL.
    Search(SearchArgs),
    /// Stream all matching entries to standard output as NDJSON, CSV or raw lines.
    Export(ExportArgs),
    /// Count matching entries exactly, optionally grouped by fields.
    Count(CountByArgs),
    /// Group matching entries by log pattern.
    Patterns(PatternsArgs),
    /// Show what changed, compared with the time before: suspects, slowdowns, changed patterns and rollouts.
    Changes(crate::commands::changes::ChangesArgs),
    /// List the fields that queries can use: tags, attributes and fields parsed from log lines.
    Fields(crate::commands::fields::FieldsArgs),
    /// List the namespaces that you have permission to read, with their number of entries.
    Namespaces(StatusArgs),
    /// Count matching entries over time.
    Histogram(HistogramArgs),
    /// Stream matching entries as they arrive (live tail).
    Tail(TailArgs),
    /// Follow a request: show all entries with its trace id, across namespaces, as a timeline with the gaps
    /// between them.
    Trace(crate::commands::trace::TraceArgs),
    /// Show how a query is parsed, its execution plan and its estimated cost.
    Explain(ExplainArgs),
    /// Run a Model Context Protocol (MCP) server on standard input and output, with search, count, pattern
    /// and change tools for AI assistants.
    Mcp(ServerArgs),
    /// Show server status and storage usage per namespace.
    Status(StatusArgs),
    /// Show cluster costs by pool, kind of work, team and namespace.
    Cost(crate::commands::cost::CostArgs),
    /// Run a load test: send queries and writes at an increasing rate, and report the throughput that meets
    /// the latency target.
    Load(crate::commands::load::LoadArgs),
    /// Manage named indexes: additional indexes over the same entries, with their own fields, stop words and
    /// stemming.
    #[command(subcommand)]
    Index(crate::commands::index::IndexCommand),
    /// Manage and test alert rules, whose results are sent to Prometheus Alertmanager.
    #[command(subcommand)]
    Alert(crate::commands::alert::AlertCommand),
    /// Show or configure the retention period, for all namespaces or for one.
    Retention(crate::commands::retention::RetentionArgs),
    /// Limit the rate of writes per node, index, namespace or shard, and the storage of a namespace.
    #[command(subcommand)]
    WriteLimit(crate::commands::write_limit::WriteLimitCommand),
    /// Drop, sample or mask entries before they are stored.
    #[command(subcommand)]
    IngestRule(crate::commands::ingest_rule::IngestRuleCommand),
    /// Delete the entries that match a query, or a whole namespace, and show when their bytes are purged.
    Delete(crate::commands::delete::DeleteArgs),
    /// Convert Loki alerting and recording rules to a Grafana provisioning file, and print it.
    ConvertRules(crate::commands::convert_rules::ConvertRulesArgs),
    /// Manage the embedding models used for semantic search.
    #[command(subcommand)]
    Model(ModelCommand),
    /// Run a member of the metadata group, or manage the group: status, membership, backup and restore.
    #[command(subcommand)]
    Metadata(MetadataCommand),
    /// Run the Kubernetes operator for SearchCluster and the other custom resources.
    Operator(OperatorArgs),
    /// Search the logs of a Kubernetes cluster with the permissions of your kubeconfig. Same as kubectl
    /// siltstone.
    Kubectl(KubectlArgs),
    /// Print a shell completion script. For bash, add this line to ~/.bashrc: source <(siltstone completions
    /// bash)
    Completions(crate::commands::completions::CompletionsArgs),
}

/// Server connection options.
#[derive(Args, Debug, Clone)]
pub(crate) struct ServerArgs {
    /// gRPC address of the server, as HOST:PORT. Prefix it with https:// to use TLS.
    ///
    /// With a comma-separated list, or a name that resolves to several addresses, requests are load balanced
    /// and fail over.
    #[arg(
        long,
        env = "SILTSTONE_SERVER",
        default_value = "127.0.0.1:7070",
        global = false,
        value_name = "ADDR",
        help_heading = CONNECTION
    )]
    pub server: String,
    /// Use TLS and trust the CA certificates in this PEM file. Default: the system trust store, if --server
    /// starts with https://.
    #[arg(long, env = "SILTSTONE_CA", value_name = "FILE", help_heading = CONNECTION, hide_short_help = true)]
    pub ca: Option<PathBuf>,
    #[command(flatten)]
    pub caller: TokenArgs,
    /// Certificate verification settings, for commands that discover them automatically.
    #[arg(skip)]
    pub certificate: Option<ClientFiles>,
}

/// Output format.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// Human-readable table.
    Table,
    /// One JSON object per line (a single object for count).
    Json,
    /// Entry bodies only, byte for byte.
    Raw,
    /// Comma-separated values with a header, without rounding.
    Csv,
}

impl Output {
    /// Whether results are grouped and ordered for reading by default. JSON and raw output keep the released
    /// defaults.
    pub(crate) const fn is_tabular(self) -> bool {
        matches!(self, Self::Table | Self::Csv)
    }

    /// Whether the output consists of records with named values.
    pub(crate) const fn has_records(self) -> bool {
        matches!(self, Self::Json | Self::Csv)
    }
}

/// Options that select the entries of a query or an export.
#[derive(Args, Debug, Clone)]
pub(crate) struct SelectionArgs {
    /// The query, for example: deployment:checkout severity>=warn "connection refused" -retry *Exception
    /// timout~1 status!=500 took>1s
    #[arg(value_name = "QUERY", default_value = "*")]
    pub query: String,
    /// Namespaces to query: shop, shop,bank or 'team-*' (a glob matches the namespaces that you have
    /// permission to read). Can be repeated. Required: there is no default.
    #[arg(long, short, value_name = "NS", required = true, value_delimiter = ',')]
    pub namespace: Vec<String>,
    /// Named index to search. The query then sees only the entries under its prefixes. Default: the built-in
    /// index.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true, hide_short_help = true)]
    pub index: String,
    /// Start of the time range, in UTC. Relative (15m, 2h, 7d) or absolute (21:10, 2026-01-31,
    /// 2026-01-31T08:00:00Z).
    #[arg(long, value_name = "TIME")]
    pub since: Option<String>,
    /// End of the time range, exclusive. Same formats as --since.
    #[arg(long, value_name = "TIME")]
    pub until: Option<String>,
    /// Fail unless the result includes all writes up to this commit token (read-your-writes). import prints a
    /// token.
    #[arg(long, value_name = "TOKEN", default_value = "", hide_default_value = true, hide_short_help = true)]
    pub min_commit: String,
    /// Reject the query if its estimated cost exceeds this amount in US dollars, such as 0.0001. explain
    /// shows the estimate.
    #[arg(long, value_name = "DOLLARS", hide_short_help = true)]
    pub max_cost: Option<siltstone_cost::Micros>,
}

/// Options shared by all query commands.
#[derive(Args, Debug, Clone)]
pub(crate) struct QueryArgs {
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// For semantic search, wait up to 30 s until every matching pattern has an embedding vector.
    #[arg(long, help_heading = SEMANTIC, hide_short_help = true)]
    pub wait_vectors: bool,
    /// For semantic search, rank with this embedding model. Default: the serving model.
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true,
        help_heading = SEMANTIC, hide_short_help = true)]
    pub model: String,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

impl QueryArgs {
    /// Returns the number of namespaces that the result may span. A glob counts as more than one.
    pub(crate) fn namespace_count(&self) -> usize {
        self.selection.namespace.iter().map(|name| 1 + usize::from(name.contains('*'))).sum()
    }
}

/// Options for displaying entries.
#[derive(Args, Debug, Clone)]
pub(crate) struct RowArgs {
    /// Comma-separated fields to show next to the message: fields of the log line (JSON, logfmt), attributes,
    /// pod or container.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub fields: Vec<String>,
    /// Print entry bodies only, byte for byte. Same as --output raw.
    #[arg(long, conflicts_with_all = ["output", "fields"])]
    pub raw: bool,
}

impl RowArgs {
    /// Returns the effective output format, given these options and `--output`.
    pub(crate) fn output(&self, output: Output) -> Result<Output, Failure> {
        match (self.raw, output) {
            (true, _) => Ok(Output::Raw),
            (false, Output::Json | Output::Raw) if !self.fields.is_empty() => Err(Failure::usage(
                "--fields requires table or CSV output; --output json already includes every attribute, and \
                 the whole line as body",
            )),
            (false, output) => Ok(output),
        }
    }
}

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  siltstone search -n shop --since 1h 'severity>=error \"connection refused\"'
  siltstone search -n shop 'status>=500 | stats count() by pod' -o csv")]
pub(crate) struct SearchArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    #[command(flatten)]
    pub rows: RowArgs,
    /// Also show N entries before and after each match, from the same pod and container, in chronological
    /// order.
    #[arg(long = "context", short = 'C', value_name = "N", default_value_t = 0, hide_default_value = true,
        value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub around: u32,
    /// Maximum number of entries or table rows to return, up to 10,000; export returns all entries. Default:
    /// the query's | limit stage, otherwise 20, or 10,000 for | stats.
    #[arg(long, short, value_name = "K", value_parser = parse_search_limit)]
    pub limit: Option<u32>,
    /// Sort order of a query without | sort: by relevance or newest first. Default: newest for tables and
    /// CSV, best for JSON and raw output.
    #[arg(long, value_enum)]
    pub order: Option<OrderArg>,
    /// For semantic search, return only one entry per pattern. Default: group for tables and CSV,
    /// otherwise none.
    #[arg(long, value_enum, help_heading = SEMANTIC, hide_short_help = true)]
    pub collapse: Option<CollapseArg>,
    /// Include the values of each entry's vectors (with --output json).
    #[arg(long, help_heading = VECTOR, hide_short_help = true)]
    pub with_vectors: bool,
    #[command(flatten)]
    pub vectors: VectorArgs,
}

fn parse_search_limit(text: &str) -> Result<u32, String> {
    match text.parse::<u64>() {
        Ok(limit) if limit > 0 => {
            u32::try_from(limit).ok().filter(|limit| *limit <= siltstone_query::LIMIT_MAX).ok_or_else(|| {
                "a search returns at most 10,000 rows; use `siltstone export` to get all matching entries"
                    .to_owned()
            })
        }
        _ => Err("expected a number from 1 to 10000".to_owned()),
    }
}

#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    /// Run the query, discard its result, and show the time, rows, bytes read, and cache hits and misses of
    /// each execution stage.
    #[arg(long)]
    pub analyze: bool,
    #[command(flatten)]
    pub vectors: VectorArgs,
}

#[derive(Args, Debug)]
pub(crate) struct CountArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    #[command(flatten)]
    pub vectors: VectorArgs,
}

#[derive(Args, Debug)]
pub(crate) struct CountByArgs {
    #[command(flatten)]
    pub count: CountArgs,
    /// Group by this field and show its most frequent values: namespace, deployment, pod, container,
    /// severity, an attribute, or a field of the log line. Several comma-separated fields give a table of
    /// their most frequent combinations.
    #[arg(long, value_name = "FIELD", conflicts_with_all = ["vector", "like"])]
    pub by: Option<String>,
    /// Maximum number of values to return.
    #[arg(long, short, default_value_t = 20, value_name = "K", requires = "by",
        value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub limit: u32,
}

/// Options for vector search on the vectors ingested with entries.
#[derive(Args, Debug, Clone)]
pub(crate) struct VectorArgs {
    /// Vector search: return the entries nearest to this query vector, given as an NPY file with one row or a
    /// JSON array of numbers.
    #[arg(long, value_name = "FILE", conflicts_with = "like", help_heading = VECTOR, hide_short_help = true)]
    pub vector: Option<PathBuf>,
    /// Vector search: use the vector of the entry at this address as the query vector (search --output json
    /// prints addresses).
    #[arg(long, value_name = "ADDRESS", help_heading = VECTOR, hide_short_help = true)]
    pub like: Option<String>,
    /// Vector field to search, if there is more than one.
    #[arg(long, value_name = "NAME", help_heading = VECTOR, hide_short_help = true)]
    pub vector_field: Option<String>,
    /// Match only entries whose distance is less than this.
    #[arg(long, value_name = "DISTANCE", allow_hyphen_values = true,
        help_heading = VECTOR, hide_short_help = true)]
    pub within: Option<f32>,
    /// Match only entries whose distance is greater than this.
    #[arg(long, value_name = "DISTANCE", allow_hyphen_values = true,
        help_heading = VECTOR, hide_short_help = true)]
    pub beyond: Option<f32>,
    /// Fraction of the true nearest entries to aim for; 1 is exact. Default: 0.98 for cosine, exact for the
    /// other metrics.
    #[arg(long, value_name = "FRACTION", help_heading = VECTOR, hide_short_help = true)]
    pub recall: Option<f32>,
    /// Distance metric for vector search. Default: the one that the index declares, or cosine.
    #[arg(long, value_enum, help_heading = VECTOR, hide_short_help = true)]
    pub metric: Option<MetricArg>,
    /// Vector search method: exact scan or approximate graph search. Default: chosen by the query planner
    /// (explain shows the choice).
    #[arg(long, value_enum, help_heading = VECTOR, hide_short_help = true)]
    pub vector_search: Option<VectorSearchArg>,
}

/// Vector search method.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum VectorSearchArg {
    /// Compare every vector that passes the filter.
    Exact,
    /// Use the layout's graph over rows under any filter, and wait for it to be built.
    Graph,
}

/// Distance metric.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum MetricArg {
    /// Cosine distance (1 - cosine similarity).
    Cosine,
    /// Euclidean distance.
    L2,
    /// Negative inner product.
    Dot,
}

/// The key by which results are deduplicated.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum CollapseArg {
    /// Return the best entry of each stored pattern.
    Pattern,
    /// Return the best entry of each group of patterns that are variants of one message.
    Group,
    /// Return all entries.
    None,
}

/// Sort order.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum OrderArg {
    /// Most relevant first (BM25).
    Best,
    /// Newest first.
    Newest,
}

#[derive(Args, Debug)]
pub(crate) struct PatternsArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    /// Semantic search: rank patterns by similarity to this plain-language description. Same as near:"TEXT"
    /// in the query.
    #[arg(long, value_name = "TEXT")]
    pub near: Option<String>,
    /// Show what changed since this time. Same as `siltstone changes --new-since`.
    #[arg(long, value_name = "TIME", conflicts_with = "near")]
    pub new_since: Option<String>,
    /// Show the variants of a message as one pattern. JSON output then has a query for each. Default: true
    /// for tables and CSV.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        conflicts_with = "new_since")]
    pub group: Option<bool>,
    /// What to rank the patterns by. Default: count.
    #[arg(long, value_enum, conflicts_with_all = ["near", "new_since"])]
    pub rank: Option<RankArg>,
    /// Maximum number of patterns to return.
    #[arg(long, short, default_value_t = 20, value_name = "K",
        value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub limit: u32,
}

/// The order of patterns.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RankArg {
    /// The number of entries.
    Count,
    /// The uncompressed size of the entries' bodies.
    Bytes,
}

#[derive(Args, Debug)]
pub(crate) struct HistogramArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    /// Bucket width, such as 30s, 5m, 1h or 1d. Default: a width that gives about 40 buckets, or up to 100
    /// with --by.
    #[arg(long, value_name = "DURATION")]
    pub step: Option<String>,
    /// Count separately for each of the most frequent values of this field.
    #[arg(long, value_name = "FIELD")]
    pub by: Option<String>,
    /// Maximum number of values to return.
    #[arg(long, short, default_value_t = 10, value_name = "K", requires = "by",
        value_parser = clap::value_parser!(u32).range(1..=100))]
    pub limit: u32,
}

#[derive(Args, Debug)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    #[command(flatten)]
    pub rows: RowArgs,
    /// Number of recent entries to show before streaming new ones.
    #[arg(long, default_value_t = 10, value_name = "K",
        value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub backlog: u32,
}

/// Embedding model commands.
#[derive(Subcommand, Debug)]
pub(crate) enum ModelCommand {
    /// List the embedding models, which one is serving, and the progress of their vectors.
    List(ModelListArgs),
    /// Load a sentence transformer from a directory on the server and compute its vectors. The current model
    /// keeps serving.
    Add(ModelAddArgs),
    /// Run a file of queries against two models, and report the overlap of their results and, for judged
    /// queries, their quality (nDCG).
    Compare(ModelCompareArgs),
    /// Make a model the serving model for semantic search. Its vectors must be complete.
    Use(ModelUseArgs),
    /// Remove a model and its vectors. The serving model cannot be removed.
    Remove(ModelIdArgs),
}

#[derive(Args, Debug)]
pub(crate) struct ModelListArgs {
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelAddArgs {
    /// A BERT model: its Hugging Face name (OWNER/NAME or OWNER/NAME@REVISION), or the absolute path of a
    /// directory on the server with config.json, tokenizer.json and model.safetensors. Or a built-in model,
    /// such as siltstone-static-2.
    #[arg(value_name = "MODEL")]
    pub path: String,
    /// Directory for downloaded models. Every server must have it at the same path. Default: siltstone/models
    /// in $XDG_DATA_HOME or ~/.local/share.
    #[arg(long, value_name = "DIR")]
    pub download_dir: Option<PathBuf>,
    /// Wait until all of the model's vectors are computed, and show progress.
    #[arg(long)]
    pub wait: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelCompareArgs {
    /// IDs of the two models, as shown by `siltstone model list`.
    #[arg(value_name = "ID", num_args = 2, required = true)]
    pub ids: Vec<String>,
    /// File with one query per line, as plain text or as JSON with relevance judgments: {"query": "…",
    /// "judged": {"PATTERN ID": 2, "PATTERN ID": 1}}.
    #[arg(long, value_name = "FILE")]
    pub queries: PathBuf,
    /// Namespace to query. Can be repeated.
    #[arg(long, short, value_name = "NS", required = true)]
    pub namespace: Vec<String>,
    /// Number of top patterns to compare per query.
    #[arg(long, short, default_value_t = 10, value_name = "K",
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub limit: u32,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelUseArgs {
    /// Model ID, as shown by `siltstone model list`.
    #[arg(value_name = "ID")]
    pub id: String,
    /// Switch even if the model's vectors are incomplete. Patterns without a vector are ranked by keyword
    /// match only.
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelIdArgs {
    /// Model ID, as shown by `siltstone model list`.
    #[arg(value_name = "ID")]
    pub id: String,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}
