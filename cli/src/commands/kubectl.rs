//! `kubectl siltstone`, also available as `siltstone kubectl`: the usual query commands, sent to a cluster
//! through the Kubernetes API server.
//!
//! Not handled here: connecting to the cluster and reading its status (`siltstone_operator::kubectl`).

use super::{alert, changes, cost, delete, export, fields, index, mcp, namespaces, query, tail, trace};
use crate::args::{
    Cli, Command, CountByArgs, ExplainArgs, ExportArgs, GroupedHelp, HistogramArgs, PatternsArgs, QueryArgs,
    SearchArgs, ServerArgs, StatusArgs, TailArgs,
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
    /// Port on 127.0.0.1; 0 selects a free port. As with kubectl proxy, any user of this machine can use it
    /// with your permissions.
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
    let kubernetes = Kubernetes::login(&args.kubernetes).await?;
    match args.command {
        KubectlCommand::Status => {
            kubernetes.status().await?.iter().try_for_each(|line| screen.line(&printable(line.as_bytes())))
        }
        KubectlCommand::Search(mut args) => {
            let _open = lead(&kubernetes, &mut args.query).await?;
            query::search(&args, clock, screen).await
        }
        KubectlCommand::Export(mut args) => {
            default_namespace(&kubernetes, &mut args.selection.namespace);
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            export::export(&args, clock, screen).await
        }
        KubectlCommand::Count(mut args) => {
            let _open = lead(&kubernetes, &mut args.count.query).await?;
            query::count_by(&args, clock, screen).await
        }
        KubectlCommand::Patterns(mut args) => {
            let _open = lead(&kubernetes, &mut args.query).await?;
            query::patterns(&args, clock, screen).await
        }
        KubectlCommand::Changes(mut args) => {
            let _open = forward_requests(&kubernetes, &mut args.query.server).await?;
            changes::changes(&args, clock, screen).await
        }
        KubectlCommand::Fields(mut args) => {
            default_namespace(&kubernetes, &mut args.namespace);
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            fields::fields(&args, screen).await
        }
        KubectlCommand::Namespaces(mut args) => {
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            namespaces::namespaces(&args, screen).await
        }
        KubectlCommand::Histogram(mut args) => {
            let _open = lead(&kubernetes, &mut args.query).await?;
            query::histogram(&args, clock, screen).await
        }
        KubectlCommand::Tail(mut args) => {
            let _open = lead(&kubernetes, &mut args.query).await?;
            tail::tail(&args, clock, screen).await
        }
        KubectlCommand::Trace(mut args) => {
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            trace::trace(&args, clock, screen).await
        }
        KubectlCommand::Cost(mut args) => {
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            cost::cost(&args, clock, screen).await
        }
        KubectlCommand::Delete(mut args) => {
            let _open = forward_requests(&kubernetes, args.server_mut()).await?;
            delete::delete(&args, clock, screen).await
        }
        KubectlCommand::Index(mut command) => {
            let _open = forward_requests(&kubernetes, command.server_mut()).await?;
            index::index(command, screen).await
        }
        KubectlCommand::Alert(mut command) => {
            let _open = forward_requests(&kubernetes, command.server_mut()).await?;
            alert::alert(command, clock, screen).await
        }
        KubectlCommand::Web(mut args) => {
            let _open = forward_requests(&kubernetes, &mut args.server).await?;
            web(&args, screen).await
        }
        KubectlCommand::Mcp(mut server) => {
            let _open = forward_requests(&kubernetes, &mut server).await?;
            mcp::mcp(&server).await
        }
        KubectlCommand::Explain(mut args) => {
            let _open = lead(&kubernetes, &mut args.query).await?;
            query::explain(&args, clock, screen).await
        }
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
    screen.line(&format!("http://{}/", listener.local_addr().map_err(failed)?))?;
    screen.flush()?;
    siltstone_web::serve_locally(listener, &client).await.map_err(failed)
}

/// Routes a query to the cluster for as long as the returned port forward is alive.
async fn lead(kubernetes: &Kubernetes, query: &mut QueryArgs) -> Result<Forward, Failure> {
    default_namespace(kubernetes, &mut query.selection.namespace);
    forward_requests(kubernetes, &mut query.server).await
}

fn default_namespace(kubernetes: &Kubernetes, namespaces: &mut Vec<String>) {
    if namespaces.is_empty() {
        namespaces.push(kubernetes.namespace().to_owned());
    }
}

/// Like `lead`, for any request.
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

    #[test]
    fn a_delete_needs_its_namespace_and_connects_through_the_api_server() {
        assert!(Plugin::try_parse_from(["kubectl", "delete", "secret"]).is_err());
        for line in [&["secret", "-n", "shop"][..], &["status"], &["namespace", "shop"]] {
            let KubectlCommand::Delete(mut args) =
                Plugin::parse_from([&["kubectl", "delete"], line].concat()).args.command
            else {
                panic!("{line:?}")
            };
            assert_eq!(args.server_mut().server, "", "{line:?}");
        }
    }

    #[test]
    fn a_trace_connects_through_the_api_server() {
        let KubectlCommand::Trace(args) = Plugin::parse_from(["kubectl", "trace", "r-17"]).args.command
        else {
            panic!("it is a trace")
        };
        assert_eq!(args.server.server, "");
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
    fn index_commands_connect_through_the_api_server() {
        for line in [
            &["list"][..],
            &["create", "prose", "-n", "shop"],
            &["drop", "prose", "--cluster-wide", "--cluster", "obs/logs"],
        ] {
            let KubectlCommand::Index(mut command) =
                Plugin::parse_from([&["kubectl", "index"], line].concat()).args.command
            else {
                panic!("{line:?}")
            };
            assert_eq!(command.server_mut().server, "", "{line:?}");
        }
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
