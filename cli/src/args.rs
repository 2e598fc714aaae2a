//! The command line: what `--help` teaches.

mod dashes;
mod limits;
mod process;
mod token;

pub(crate) use limits::{LimitArgs, parse_duration};
pub(crate) use process::{AccessArg, DemoArgs, DevArgs, IndexerArgs, PortArgs, TuningArgs};
pub(crate) use token::TokenArgs;

use crate::failure::Failure;
use crate::kubernetes::{KubectlArgs, OperatorArgs};
use crate::metadata::MetadataCommand;
use clap::{Args, Parser, Subcommand, ValueEnum};
use siltstone_tls::ClientFiles;
use std::path::PathBuf;

/// The command line of this process.
pub(crate) fn parse<P: Parser>() -> P {
    crate::metadata::parse(dashes::with_query_behind(&P::command(), std::env::args_os()))
}

/// Log search for Kubernetes: by meaning, by words with exact counts, and by patterns, each within one namespace's walls.
#[derive(Parser, Debug)]
#[command(name = "siltstone", version, max_term_width = 110, subcommand_required = true, arg_required_else_help = true)]
#[command(after_help = "Start here:  siltstone demo      (sample logs, example queries, then a server to try more on)\n\
Exit codes:  0 done, 1 failed, 2 usage.   Logs of the program itself: RUST_LOG=info.")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Writes sample logs, imports them, shows example queries, and keeps serving.
    Demo(DemoArgs),
    /// Runs every role in one process on a directory; with --group, every role but the metadata group.
    Dev(DevArgs),
    /// Runs roles of a cluster, all or some, under a metadata group of its own processes and on an object store.
    Indexer(IndexerArgs),
    /// Reads logs from files or standard input: plain text, NDJSON or Parquet, also gzip and zstd. Repeating an import adds nothing twice.
    Import(crate::commands::import::ImportArgs),
    /// Gives log shards: logs that lie elsewhere, of which `siltstone import shards` made entries.
    #[command(subcommand)]
    Shard(crate::commands::shard::ShardCommand),
    /// Finds entries: the newest, or those most like what is asked (near:"…", or a question).
    Search(SearchArgs),
    /// Counts the entries that match, also by the values of a field: exact.
    Count(CountByArgs),
    /// Shows the patterns that matching entries fall into; with --new-since, what changed.
    Patterns(PatternsArgs),
    /// Counts matches by time.
    Histogram(HistogramArgs),
    /// Shows matching entries as they arrive.
    Tail(TailArgs),
    /// Shows how a query is understood and would be answered.
    Explain(CountArgs),
    /// Offers search, counts, patterns and changes to an assistant: the Model Context Protocol on standard input and output.
    Mcp(ServerArgs),
    /// Shows what a server holds, namespace by namespace.
    Status(StatusArgs),
    /// Shows what the cluster has cost, by pool, kind of work, team and namespace.
    Cost(crate::commands::cost::CostArgs),
    /// Sends queries and writes at a rising rate, and shows how many a second are answered in time.
    Load(crate::commands::load::LoadArgs),
    /// Shows and sets how long entries are kept: for all namespaces, and for single ones.
    Retention(crate::commands::retention::RetentionArgs),
    /// Shows and changes the models that search by meaning uses.
    #[command(subcommand)]
    Model(ModelCommand),
    /// Runs a member of the metadata group, and shows and changes the group.
    #[command(subcommand)]
    Metadata(MetadataCommand),
    /// Runs clusters in Kubernetes, as SearchCluster, SearchBackup and LogNamespace ask for them.
    Operator(OperatorArgs),
    /// Searches the logs of a cluster in Kubernetes with the rights of your kubeconfig. The same as kubectl siltstone.
    Kubectl(KubectlArgs),
}

/// Where the server is.
#[derive(Args, Debug, Clone)]
pub(crate) struct ServerArgs {
    /// The server's gRPC address, as HOST:PORT; with https:// before it, it is called over TLS. Several with commas, or a name that has several
    /// addresses: calls are spread over them, and go on where one fails.
    #[arg(long, env = "SILTSTONE_SERVER", default_value = "127.0.0.1:7070", global = false, value_name = "ADDR")]
    pub server: String,
    /// Speaks TLS, and trusts certificates of the authority in this PEM file. Left out: with https://, those that this system trusts.
    #[arg(long, env = "SILTSTONE_CA", value_name = "FILE")]
    pub ca: Option<PathBuf>,
    #[command(flatten)]
    pub caller: TokenArgs,
    /// How the server's certificate is checked, where the command knows that by itself.
    #[arg(skip)]
    pub certificate: Option<ClientFiles>,
}

/// How answers are printed.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// For people.
    Table,
    /// One JSON object a line (one in all for count).
    Json,
    /// Bodies alone, byte for byte.
    Raw,
}

/// What a query looks at.
#[derive(Args, Debug, Clone)]
pub(crate) struct QueryArgs {
    /// The query, for example: deployment:checkout severity>=warn "connection refused" -retry
    #[arg(value_name = "QUERY", default_value = "*")]
    pub query: String,
    /// Namespaces to look in: shop, shop,bank or 'team-*' (those of them that you may read). May be repeated. There is no default.
    #[arg(long, short, value_name = "NS", required = true, value_delimiter = ',')]
    pub namespace: Vec<String>,
    /// Only entries since then, in UTC: 15m, 2h or 7d ago, 21:10, 2026-01-31, 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME")]
    pub since: Option<String>,
    /// Only entries before then, written like --since.
    #[arg(long, value_name = "TIME")]
    pub until: Option<String>,
    /// An answer must cover this commit token (import prints one), or fail.
    #[arg(long, value_name = "TOKEN", default_value = "", hide_default_value = true)]
    pub min_commit: String,
    /// Where the order is by meaning: wait until every matching pattern has a vector, for 30 s at most.
    #[arg(long)]
    pub wait_vectors: bool,
    /// Where the order is by meaning: rank by this model's vectors, not by those of the model that serves.
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    pub model: String,
    /// Refuse the query if it is estimated at more US dollars than this, such as 0.0001. explain tells the estimate.
    #[arg(long, value_name = "DOLLARS")]
    pub max_cost: Option<siltstone_cost::Micros>,
    /// How the answer is printed.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

impl QueryArgs {
    /// How many namespaces an answer may have; a glob counts as several.
    pub(crate) fn namespace_count(&self) -> usize {
        self.namespace.iter().map(|name| 1 + usize::from(name.contains('*'))).sum()
    }
}

/// How entries are shown.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct RowArgs {
    /// Fields to show beside the message, with commas: of the line itself (JSON, logfmt), attributes, pod, container.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub fields: Vec<String>,
    /// Bodies alone, byte for byte. The same as --output raw.
    #[arg(long, conflicts_with_all = ["output", "fields"])]
    pub raw: bool,
}

impl RowArgs {
    /// How rows are printed, where `output` was asked for beside these.
    pub(crate) fn output(&self, output: Output) -> Result<Output, Failure> {
        match (self.raw, output) {
            (true, _) => Ok(Output::Raw),
            (false, Output::Json | Output::Raw) if !self.fields.is_empty() => {
                Err(Failure::usage("show --fields: they stand in a table; --output json has every attribute, and the line with its fields as body"))
            }
            (false, output) => Ok(output),
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct SearchArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    #[command(flatten)]
    pub rows: RowArgs,
    /// Entries before and after each match as well, of the same pod and container, in the order of time.
    #[arg(long = "context", short = 'C', value_name = "N", default_value_t = 0, hide_default_value = true,
        value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub around: u32,
    /// Entries at most.
    #[arg(long, short, default_value_t = 20, value_name = "K", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub limit: u32,
    /// Best matches of the words first, or newest first. Left out: the newest in a table, the best as JSON and raw.
    #[arg(long, value_enum)]
    pub order: Option<OrderArg>,
    /// Where the order is by meaning: one entry a pattern.
    #[arg(long, value_enum)]
    pub collapse: Option<CollapseArg>,
    /// Print the numbers of entries' vectors, too (with --output json).
    #[arg(long)]
    pub with_vectors: bool,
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
    /// The most frequent values of this: namespace, deployment, pod, container, severity, an attribute, or a field of the line.
    #[arg(long, value_name = "FIELD", conflicts_with_all = ["vector", "like"])]
    pub by: Option<String>,
    /// Values at most.
    #[arg(long, short, default_value_t = 20, value_name = "K", requires = "by", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub limit: u32,
}

/// What is asked of the vectors that came with entries.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct VectorArgs {
    /// Entries by the vectors that came with them, the nearest to this one first: an NPY file with one row, or a JSON list of numbers.
    #[arg(long, value_name = "FILE", conflicts_with = "like")]
    pub vector: Option<PathBuf>,
    /// The same, nearest to the vector of the entry at this address (search --output json prints addresses).
    #[arg(long, value_name = "ADDRESS")]
    pub like: Option<String>,
    /// The field of vectors, where there are several.
    #[arg(long, value_name = "NAME")]
    pub vector_field: Option<String>,
    /// Only entries whose distance is below this.
    #[arg(long, value_name = "DISTANCE", allow_hyphen_values = true)]
    pub within: Option<f32>,
    /// How vectors are compared: 1 - cosine, the Euclidean distance, or the negated inner product. Left out: cosine.
    #[arg(long, value_enum)]
    pub metric: Option<MetricArg>,
    /// How indexes are searched: every vector is compared, or by the graph. Left out: as the planner chooses (explain says how and why).
    #[arg(long, value_enum)]
    pub vector_search: Option<WayArg>,
}

/// How indexes over vectors are searched.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum WayArg {
    /// Every vector that the filter leaves is compared.
    Exact,
    /// By the graph, where there is one.
    Graph,
}

/// How vectors are compared.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum MetricArg {
    /// 1 - cosine.
    Cosine,
    /// The Euclidean distance.
    L2,
    /// The inner product, negated.
    Dot,
}

/// What is shown once.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum CollapseArg {
    /// The best entry of each pattern.
    Pattern,
}

/// Which entries come first.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum OrderArg {
    /// By BM25.
    Best,
    /// By time.
    Newest,
}

#[derive(Args, Debug)]
pub(crate) struct PatternsArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    /// Those that are most like this come first: a description in plain words. The same as near:"TEXT" in the query.
    #[arg(long, value_name = "TEXT")]
    pub near: Option<String>,
    /// What changed since then, written like --since: patterns that are new, gone or at another rate, and rollouts. It is compared with the time
    /// from --since on, or with six times as long before.
    #[arg(long, value_name = "TIME", conflicts_with = "near")]
    pub new_since: Option<String>,
    /// Patterns at most.
    #[arg(long, short, default_value_t = 20, value_name = "K", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub limit: u32,
}

#[derive(Args, Debug)]
pub(crate) struct HistogramArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    /// A bucket's width: 30s, 5m, 1h, 1d. Chosen to give some 40 buckets if left out.
    #[arg(long, value_name = "DURATION")]
    pub step: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub query: QueryArgs,
    #[command(flatten)]
    pub rows: RowArgs,
    /// Newest entries to begin with.
    #[arg(long, default_value_t = 10, value_name = "K", value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub backlog: u32,
}

/// Models.
#[derive(Subcommand, Debug)]
pub(crate) enum ModelCommand {
    /// Shows the models, which one serves, and how far the vectors of each are.
    List(ModelListArgs),
    /// Loads a sentence transformer from a directory of the server, and makes its vectors while the present model serves on.
    Add(ModelAddArgs),
    /// Asks the queries of a file of two models, and shows how far the answers agree, and how good each is where they are judged.
    Compare(ModelCompareArgs),
    /// Makes queries use a model's vectors, once they are all there.
    Use(ModelUseArgs),
    /// Forgets a model that does not serve, and its vectors.
    Remove(ModelIdArgs),
}

#[derive(Args, Debug)]
pub(crate) struct ModelListArgs {
    /// How the answer is printed.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelAddArgs {
    /// A directory on the server with config.json, tokenizer.json and model.safetensors (BERT's kind, as all-MiniLM-L6-v2).
    #[arg(value_name = "DIR")]
    pub path: String,
    /// Wait until all its vectors are there, showing how far they are.
    #[arg(long)]
    pub wait: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelCompareArgs {
    /// The ids of two models, as `siltstone model list` shows them.
    #[arg(value_name = "ID", num_args = 2, required = true)]
    pub ids: Vec<String>,
    /// Queries: one a line, or one JSON object a line: {"query": "…", "judged": {"PATTERN ID": 2, "PATTERN ID": 1}}.
    #[arg(long, value_name = "FILE")]
    pub queries: PathBuf,
    /// A namespace to look in. May be repeated.
    #[arg(long, short, value_name = "NS", required = true)]
    pub namespace: Vec<String>,
    /// How many patterns of each answer are compared.
    #[arg(long, short, default_value_t = 10, value_name = "K", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub limit: u32,
    /// How the answer is printed.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelUseArgs {
    /// The model's id, as `siltstone model list` shows it.
    #[arg(value_name = "ID")]
    pub id: String,
    /// Use it although some patterns have no vector of it yet: they rank by words alone.
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelIdArgs {
    /// The model's id, as `siltstone model list` shows it.
    #[arg(value_name = "ID")]
    pub id: String,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// How the answer is printed.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}
