//! `kubectl siltstone`, also available as `siltstone kubectl`: the client commands, sent to a cluster
//! through the Kubernetes API server.
//!
//! Not handled here: connecting to the cluster and reading its status (`siltstone_operator::kubectl`).

use super::{
    alert, changes, cost, delete, export, fields, import, index, ingest_rule, load, mcp, model, namespaces,
    query, retention, shard, status, tail, trace, write_limit,
};
use crate::args::{
    Cli, Command, CountByArgs, ExplainArgs, ExportArgs, GroupedHelp, HistogramArgs, ModelCommand,
    PatternsArgs, SearchArgs, ServerArgs, StatusArgs, TailArgs,
};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, printable};
use clap::builder::Resettable;
use clap::{Arg, Args, Parser, Subcommand};
use siltstone_core::{Clock, ErrorKind};
use siltstone_operator::kubectl::{Forward, ForwardedCluster, KubectlError, Kubernetes, KubernetesArgs};
use siltstone_tls::{Authorities, ClientFiles};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use tokio::net::TcpListener;

/// The binary name that `kubectl` looks for to run `kubectl siltstone`.
const PLUGIN: &str = "kubectl-siltstone";

#[derive(Args, Debug)]
#[command(grouped_help())]
pub(crate) struct KubectlArgs {
    #[command(flatten)]
    kubernetes: KubernetesArgs,
    #[command(subcommand)]
    command: KubectlCommand,
}

#[derive(Subcommand, Debug)]
enum KubectlCommand {
    /// Show cluster status: problems and how to fix them, members, indexers, versions, entries, stored bytes
    /// and backups.
    Status,
    /// Show an indexer's status: storage usage per namespace, rejected senders and background problems. Same
    /// as siltstone status.
    #[command(mut_args(as_plugin))]
    ServerStatus(StatusArgs),
    /// Search log entries: full-text search, semantic search (near:"…" or a question) or vector search.
    /// Aggregate them with | stats. The query can also be LogQL.
    #[command(mut_args(as_plugin))]
    Search(SearchArgs),
    /// Stream all matching entries to standard output as NDJSON, CSV or raw lines.
    #[command(mut_args(as_plugin))]
    Export(ExportArgs),
    /// Count matching entries exactly, optionally grouped by fields.
    #[command(mut_args(as_plugin))]
    Count(CountByArgs),
    /// Group matching entries by log pattern.
    #[command(mut_args(as_plugin))]
    Patterns(PatternsArgs),
    /// Show what changed, compared with the time before: suspects, slowdowns, changed patterns and rollouts.
    #[command(mut_args(keep_namespace))]
    Changes(changes::ChangesArgs),
    /// List the fields that queries can use: tags, attributes and fields parsed from log lines.
    #[command(mut_args(as_plugin))]
    Fields(fields::FieldsArgs),
    /// List the namespaces that you have permission to read, with their number of entries.
    #[command(mut_args(as_plugin))]
    Namespaces(StatusArgs),
    /// Count matching entries over time.
    #[command(mut_args(as_plugin))]
    Histogram(HistogramArgs),
    /// Stream matching entries as they arrive (live tail).
    #[command(mut_args(as_plugin))]
    Tail(TailArgs),
    /// Follow a request: show all entries with its trace id, across namespaces, as a timeline with the gaps
    /// between them.
    #[command(mut_args(as_plugin))]
    Trace(trace::TraceArgs),
    /// Show how a query is parsed, its execution plan and its estimated cost.
    #[command(mut_args(as_plugin))]
    Explain(ExplainArgs),
    /// Show cluster costs by pool, kind of work, team and namespace.
    #[command(mut_args(as_plugin))]
    Cost(cost::CostArgs),
    /// Delete the entries that match a query, or a whole namespace, and show when their bytes are purged.
    #[command(mut_args(keep_namespace), mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Delete(delete::DeleteArgs),
    /// Manage named indexes. To manage them as Kubernetes resources instead, use LogIndex and
    /// ClusterLogIndex.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Index(index::IndexCommand),
    /// Manage and test alert rules. To manage them as Kubernetes resources instead, use LogAlert.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Alert(alert::AlertCommand),
    /// Import log files, or register log shards.
    #[command(mut_args(keep_namespace), mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Import(import::ImportArgs),
    /// Download log shards.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Shard(shard::ShardCommand),
    /// Show or configure the retention period. The operator reverts changes to those that resources specify.
    #[command(mut_args(keep_namespace))]
    Retention(retention::RetentionArgs),
    /// Manage write limits and storage quotas. The operator reverts changes to those that resources specify.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    WriteLimit(write_limit::WriteLimitCommand),
    /// Drop, sample or mask entries before they are stored. A LogNamespace can also define these rules.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    IngestRule(ingest_rule::IngestRuleCommand),
    /// Manage the embedding models used for semantic search.
    #[command(subcommand, mut_subcommands(|command| command.mut_args(keep_namespace)))]
    Model(ModelCommand),
    /// Run a load test. The port forward to one indexer may limit the result.
    #[command(mut_args(keep_namespace))]
    Load(load::LoadArgs),
    /// Serve the web UI on localhost with your permissions, until Ctrl-C.
    #[command(mut_args(as_plugin))]
    Web(WebArgs),
    /// Run a Model Context Protocol (MCP) server on standard input and output, with search, count, pattern
    /// and change tools for AI assistants.
    #[command(mut_args(as_plugin))]
    Mcp(ServerArgs),
}

#[derive(Args, Debug)]
struct WebArgs {
    /// Port on 127.0.0.1; 0 selects a free port. Requests need the random token in the printed URL.
    #[arg(long, default_value_t = 7080)]
    port: u16,
    #[command(flatten)]
    server: ServerArgs,
}

/// As elsewhere in `kubectl`, the kubeconfig provides the server, the credentials and the default namespace.
fn as_plugin(arg: Arg) -> Arg {
    match arg.get_id().as_str() {
        "namespace" => arg.required(false).help(
            "Namespaces to query: shop, shop,bank or 'team-*'. Can be repeated. Default: the namespace of \
             the kubeconfig context",
        ),
        "token" => arg
            .env(Resettable::Reset)
            .help("Authentication token. Default: the credentials of your kubeconfig"),
        "token_file" => arg.env(Resettable::Reset),
        "server" => arg.env(Resettable::Reset).hide(true).default_value(""),
        "ca" => arg.env(Resettable::Reset).hide(true),
        // As elsewhere in `kubectl`, `--context` selects the kubeconfig context.
        "around" => arg.long(Resettable::Reset),
        _ => arg,
    }
}

/// Like [`as_plugin`], for commands that must not default to the kubeconfig's namespace, such as deletes.
fn keep_namespace(arg: Arg) -> Arg {
    if arg.get_id() == "namespace" { arg } else { as_plugin(arg) }
}

/// Search the logs of a Kubernetes cluster with the permissions of your kubeconfig.
#[derive(Parser, Debug)]
#[command(name = PLUGIN, bin_name = "kubectl siltstone", version, max_term_width = 110,
    subcommand_required = true, arg_required_else_help = true)]
struct Plugin {
    #[command(flatten)]
    args: KubectlArgs,
}

/// Parses the command line if this binary was invoked as a `kubectl` plugin.
pub(crate) fn plugin() -> Option<Cli> {
    let name = std::env::args_os().next().map(PathBuf::from)?;
    (name.file_stem()? == PLUGIN)
        .then(|| Cli { command: Command::Kubectl(crate::args::parse::<Plugin>().args) })
}

pub(crate) async fn kubectl(
    args: KubectlArgs,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    args.check_scope()?;
    let kubernetes = Kubernetes::login(&args.kubernetes).await?;
    let mut command = args.command;
    if let Some(namespaces) = command.defaulted_namespaces().filter(|namespaces| namespaces.is_empty()) {
        namespaces.push(kubernetes.namespace().to_owned());
    }
    let _open = match command.server_mut() {
        Some(server) => Some(forward_requests(&kubernetes, server).await?),
        None => None,
    };
    match command {
        KubectlCommand::Status => {
            kubernetes.status().await?.iter().try_for_each(|line| screen.line(&printable(line.as_bytes())))
        }
        KubectlCommand::ServerStatus(args) => status::status(&args, screen).await,
        KubectlCommand::Search(args) => query::search(&args, clock, screen).await,
        KubectlCommand::Export(args) => export::export(&args, clock, screen).await,
        KubectlCommand::Count(args) => query::count_by(&args, clock, screen).await,
        KubectlCommand::Patterns(args) => query::patterns(&args, clock, screen).await,
        KubectlCommand::Changes(args) => changes::changes(&args, clock, screen).await,
        KubectlCommand::Fields(args) => fields::fields(&args, screen).await,
        KubectlCommand::Namespaces(args) => namespaces::namespaces(&args, screen).await,
        KubectlCommand::Histogram(args) => query::histogram(&args, clock, screen).await,
        KubectlCommand::Tail(args) => tail::tail(&args, clock, screen).await,
        KubectlCommand::Trace(args) => trace::trace(&args, clock, screen).await,
        KubectlCommand::Explain(args) => query::explain(&args, clock, screen).await,
        KubectlCommand::Cost(args) => cost::cost(&args, clock, screen).await,
        KubectlCommand::Delete(args) => delete::delete(&args, clock, screen).await,
        KubectlCommand::Index(command) => index::index(command, screen).await,
        KubectlCommand::Alert(command) => alert::alert(command, clock, screen).await,
        KubectlCommand::Import(args) => import::import(&args, clock, screen).await,
        KubectlCommand::Shard(command) => shard::shard(&command).await,
        KubectlCommand::Retention(args) => retention::retention(&args, screen).await,
        KubectlCommand::WriteLimit(command) => write_limit::write_limit(&command, screen).await,
        KubectlCommand::IngestRule(command) => ingest_rule::ingest_rule(command, clock, screen).await,
        KubectlCommand::Model(command) => model::model(&command, screen).await,
        KubectlCommand::Load(args) => load::load(&args, clock, screen).await,
        KubectlCommand::Web(args) => web(&args, screen).await,
        KubectlCommand::Mcp(server) => mcp::mcp(&server).await,
    }
}

impl KubectlArgs {
    /// A kubectl user expects the context's namespace, whereas the default retention deletes entries in all.
    fn check_scope(&self) -> Result<(), Failure> {
        match &self.command {
            KubectlCommand::Retention(args)
                if args.retention.is_some()
                    && args.namespace.is_none()
                    && !self.kubernetes.all_namespaces =>
            {
                Err(Failure::usage("pass -n NS, or -A to set the default retention of all namespaces"))
            }
            _ => Ok(()),
        }
    }
}

impl KubectlCommand {
    /// Returns the namespaces, if they default to the kubeconfig's.
    const fn defaulted_namespaces(&mut self) -> Option<&mut Vec<String>> {
        Some(match self {
            Self::Search(args) => &mut args.query.selection.namespace,
            Self::Export(args) => &mut args.selection.namespace,
            Self::Count(args) => &mut args.count.query.selection.namespace,
            Self::Patterns(args) => &mut args.query.selection.namespace,
            Self::Fields(args) => &mut args.namespace,
            Self::Histogram(args) => &mut args.query.selection.namespace,
            Self::Tail(args) => &mut args.query.selection.namespace,
            Self::Explain(args) => &mut args.query.selection.namespace,
            _ => return None,
        })
    }

    /// Returns the connection options, unless the command needs no indexer.
    fn server_mut(&mut self) -> Option<&mut ServerArgs> {
        Some(match self {
            Self::Status => return None,
            Self::ServerStatus(args) | Self::Namespaces(args) => &mut args.server,
            Self::Search(args) => &mut args.query.server,
            Self::Export(args) => &mut args.server,
            Self::Count(args) => &mut args.count.query.server,
            Self::Patterns(args) => &mut args.query.server,
            Self::Changes(args) => &mut args.query.server,
            Self::Fields(args) => &mut args.server,
            Self::Histogram(args) => &mut args.query.server,
            Self::Tail(args) => &mut args.query.server,
            Self::Trace(args) => &mut args.server,
            Self::Explain(args) => &mut args.query.server,
            Self::Cost(args) => &mut args.server,
            Self::Delete(args) => args.server_mut(),
            Self::Index(command) => command.server_mut(),
            Self::Alert(command) => command.server_mut(),
            Self::Import(args) => match &mut args.what {
                Some(import::ImportCommand::Shards(shards)) => &mut shards.server,
                None => &mut args.server,
            },
            Self::Shard(shard::ShardCommand::Get(args)) => &mut args.server,
            Self::Retention(args) => &mut args.server,
            Self::IngestRule(command) => command.server_mut(),
            Self::WriteLimit(command) => command.server_mut(),
            Self::Model(ModelCommand::List(args)) => &mut args.server,
            Self::Model(ModelCommand::Add(args)) => &mut args.server,
            Self::Model(ModelCommand::Compare(args)) => &mut args.server,
            Self::Model(ModelCommand::Use(args)) => &mut args.server,
            Self::Model(ModelCommand::Remove(args)) => &mut args.server,
            Self::Load(args) => &mut args.server,
            Self::Web(args) => &mut args.server,
            Self::Mcp(server) => server,
        })
    }
}

async fn web(args: &WebArgs, screen: &mut Screen) -> Result<(), Failure> {
    let client = connect(&args.server).await?;
    let failed = |error| {
        Failure::failed(format!(
            "failed to serve the web UI on port {}: {error}; choose another with --port",
            args.port
        ))
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port)).await.map_err(failed)?;
    #[expect(clippy::disallowed_methods, reason = "a secret must not be reproducible")]
    let token = format!("{:032x}", rand::random::<u128>());
    screen.line(&format!("http://{}/#token={token}", listener.local_addr().map_err(failed)?))?;
    screen.flush()?;
    siltstone_web::serve_locally(listener, &client, &token).await.map_err(failed)
}

/// Routes requests to the cluster for as long as the returned port forward is alive.
async fn forward_requests(kubernetes: &Kubernetes, server: &mut ServerArgs) -> Result<Forward, Failure> {
    if !server.server.is_empty() || server.ca.is_some() {
        return Err(Failure::usage(
            "the kubectl plugin connects through the API server; to use --server or --ca, run: siltstone \
             search --server ADDR",
        ));
    }
    if server.caller.token.is_none() && server.caller.token_file.is_none() {
        server.caller.renewed_token = Some(kubernetes.renewed_token().await?);
    }
    let ForwardedCluster { forward, authorities, tls_name } = kubernetes.open().await?;
    server.server = format!("https://{}", forward.address);
    server.certificate = Some(ClientFiles {
        authorities: Authorities::Pem(authorities.into_bytes()),
        identity: None,
        server_name: Some(tls_name),
    });
    Ok(forward)
}

impl From<KubectlError> for Failure {
    fn from(error: KubectlError) -> Self {
        match error.kind() {
            ErrorKind::InvalidInput => Self::usage(error.to_string()),
            _ => Self::failed(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn every_client_command_is_available() {
        let (cli, plugin) = (Cli::command(), Plugin::command());
        let mut absent = Vec::from_iter(cli.get_subcommands().map(clap::Command::get_name));
        absent.retain(|name| plugin.find_subcommand(name).is_none());
        absent.sort_unstable();
        let servers_and_local = "completions convert-rules demo dev indexer kubectl metadata operator";
        assert_eq!(absent.join(" "), servers_and_local);
    }

    #[test]
    fn commands_connect_through_the_api_server() {
        for line in [
            "delete secret -n shop",
            "delete status",
            "delete namespace shop",
            "trace r-17",
            "index list",
            "index create prose -n shop",
            "index drop prose --cluster-wide --cluster obs/logs",
            "server-status",
            "import app.log",
            "import shards refs.ndjson",
            "shard get s3://logs/a",
            "write-limit set node --entries-per-s 5",
            "model list",
        ] {
            let mut command = Plugin::parse_from(["kubectl"].into_iter().chain(line.split(' '))).args.command;
            assert_eq!(command.server_mut().unwrap().server, "", "{line}");
            assert!(command.defaulted_namespaces().is_none(), "{line}");
        }
        assert!(Plugin::try_parse_from(["kubectl", "delete", "secret"]).is_err());
    }

    #[test]
    fn setting_a_retention_needs_a_scope() {
        for (line, is_valid) in [("7d", false), ("7d -A", true), ("7d -n shop", true), ("-o json", true)] {
            let args = Plugin::parse_from(["kubectl", "retention"].into_iter().chain(line.split(' '))).args;
            assert_eq!(args.check_scope().is_ok(), is_valid, "{line}");
        }
    }

    #[test]
    fn changes_and_listings_need_no_namespace_and_connect_through_the_api_server() {
        let commands = ["changes", "fields", "namespaces"]
            .map(|name| Plugin::parse_from(["kubectl", name]).args.command);
        let [
            KubectlCommand::Changes(changes),
            KubectlCommand::Fields(fields),
            KubectlCommand::Namespaces(list),
        ] = commands
        else {
            panic!("wrong commands")
        };
        assert!(changes.query.selection.namespace == ["*"] && fields.namespace.is_empty());
        assert_eq!([changes.query.server, fields.server, list.server].map(|args| args.server), [""; 3]);
    }

    #[test]
    fn queries_need_no_namespace_and_take_all_their_flags() {
        let line = ["kubectl", "search", "error", "--since", "1h", "--limit", "5", "--cluster", "obs/logs"];
        let KubectlCommand::Search(search) = Plugin::parse_from(line).args.command else {
            panic!("it is a search")
        };
        assert!(search.query.selection.namespace.is_empty() && search.limit == Some(5));
        let KubectlCommand::Export(export) =
            Plugin::parse_from(["kubectl", "export", "-o", "csv"]).args.command
        else {
            panic!("it is an export")
        };
        assert!(export.selection.namespace.is_empty() && export.server.server.is_empty());
        let KubectlCommand::Search(search) =
            Plugin::parse_from(["kubectl", "search", "-C", "2", "--context", "prod"]).args.command
        else {
            panic!("it is a search")
        };
        assert_eq!(search.around, 2, "--context is the kubeconfig's");
        let KubectlCommand::Count(count) =
            Plugin::parse_from(["kubectl", "count", "-n", "shop", "-n", "bank"]).args.command
        else {
            panic!("it is a count")
        };
        assert_eq!(count.count.query.selection.namespace, ["shop", "bank"]);
    }
}
