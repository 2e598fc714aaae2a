//! The arguments of `siltstone delete`.

use crate::args::{Output, ServerArgs};
use clap::{Args, Subcommand};

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = "Examples:  siltstone delete -n shop 'user_id:4711'     show the count, ask, and \
                        delete\n           siltstone delete namespace staging          remove a namespace \
                        with all its entries\n           siltstone delete status --wait              wait \
                        until the deleted bytes are purged")]
pub(crate) struct DeleteArgs {
    #[command(subcommand)]
    pub command: Option<DeleteCommand>,
    /// The query that selects the entries to delete; '*' selects all. The server neither stores nor logs it.
    #[arg(value_name = "QUERY", required = true)]
    pub query: Option<String>,
    /// Namespace to delete from. Exactly one is required.
    #[arg(long, short, value_name = "NS", required = true)]
    pub namespace: Option<String>,
    /// Start of the time range, in UTC. Relative (15m, 2h, 7d) or absolute (21:10, 2026-01-31,
    /// 2026-01-31T08:00:00Z).
    #[arg(long, value_name = "TIME")]
    pub since: Option<String>,
    /// End of the time range, exclusive. Same formats as --since.
    #[arg(long, value_name = "TIME")]
    pub until: Option<String>,
    /// Fail unless the delete covers all writes up to this commit token. import prints a token.
    #[arg(long, value_name = "TOKEN", default_value = "", hide_default_value = true)]
    pub min_commit: String,
    #[command(flatten)]
    pub options: DeleteOptions,
}

#[derive(Subcommand, Debug)]
pub(crate) enum DeleteCommand {
    /// Remove a namespace with all its entries. A later write creates it again.
    Namespace(NamespaceArgs),
    /// Delete the entries that cannot be read from a damaged object, so that their namespaces work again.
    Damaged(DamagedArgs),
    /// Show whether the bytes of deleted entries are purged from storage, and which backups still contain
    /// them.
    Status(StatusArgs),
}

#[derive(Args, Debug)]
pub(crate) struct DeleteOptions {
    /// Delete without asking. Required if standard input is not a terminal.
    #[arg(long, short)]
    pub yes: bool,
    /// Show the number of matches and examples of them, and delete nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Args, Debug)]
pub(crate) struct NamespaceArgs {
    /// Namespace to remove.
    #[arg(value_name = "NS")]
    pub name: String,
    #[command(flatten)]
    pub options: DeleteOptions,
}

#[derive(Args, Debug)]
pub(crate) struct DamagedArgs {
    /// Key of the object, as shown by siltstone status.
    #[arg(value_name = "KEY")]
    pub object: String,
    #[command(flatten)]
    pub options: DeleteOptions,
}

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// Show this namespace only. Default: all namespaces that you have permission to administer or
    /// delete in.
    #[arg(long, short, value_name = "NS")]
    pub namespace: Option<String>,
    /// Wait until the deletes that exist now are purged. Fails if one misses its deadline.
    #[arg(long)]
    pub wait: bool,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

impl DeleteArgs {
    /// Returns the connection options of the selected command.
    #[cfg(feature = "kubernetes")]
    pub(crate) const fn server_mut(&mut self) -> &mut ServerArgs {
        match &mut self.command {
            None => &mut self.options.server,
            Some(DeleteCommand::Namespace(args)) => &mut args.options.server,
            Some(DeleteCommand::Damaged(args)) => &mut args.options.server,
            Some(DeleteCommand::Status(args)) => &mut args.server,
        }
    }
}
