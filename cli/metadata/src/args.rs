//! Command-line arguments. The doc comments are the `--help` text.

use crate::address::member_address;
use crate::backup_copy::CopyBackupsArgs;
use crate::gpu_pool::GpuPoolCommand;
use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use siltstone_core::Incarnation;
use siltstone_raft::serve::{TlsError, TlsFiles};
use siltstone_tls::ClientTls;
use std::net::SocketAddr;
use std::path::PathBuf;
use tokio::runtime::Builder;

/// Run and administer the metadata group.
#[derive(Subcommand, Debug)]
pub enum MetadataCommand {
    /// Run a member of the group until it is stopped. A leader transfers leadership before it exits.
    Serve(ServeArgs),
    /// Show the group's leader, and each member's replication lag and disk stalls.
    Status(StatusArgs),
    /// Add, move and remove members, and choose the voters.
    #[command(subcommand)]
    Members(MembersCommand),
    /// Transfer leadership to the member with the longest log.
    TransferLead(GroupArgs),
    /// Make the leader take a snapshot now.
    Snapshot(GroupArgs),
    /// Take a backup: publish the group's state to the object store and protect the objects it references
    /// from deletion.
    Backup(BackupArgs),
    /// List, copy or remove backups.
    Backups(BackupsArgs),
    /// Show or set the schedule and budget of the GPU pool.
    #[command(subcommand)]
    GpuPool(GpuPoolCommand),
    /// Print the records in a member's data directory. Read-only.
    Dump(DumpArgs),
    /// Restore a lost group from a backup on the object store, by creating the data directory of its first
    /// member. Without --yes, reports what would be lost and whether the old group may still be running, and
    /// exits with code 4. If the old group returns, it detects that it is superseded.
    Restore(RestoreArgs),
    /// Recover a group from one surviving member when the others are permanently lost, by creating the data
    /// directory of the new group's first member. Without --yes, reports what may be lost and exits with
    /// code 4. The old directory is not modified.
    Recover(RecoverArgs),
}

impl MetadataCommand {
    /// Returns the runtime builder for this command.
    ///
    /// A single-threaded member uses the current-thread runtime instead of a multi-thread runtime with one
    /// worker. It commits a third more per second, and tasks run in the order in which they were woken. See
    /// `docs/internals/decisions/metadata.md` for measurements.
    #[must_use]
    pub fn runtime(&self) -> Builder {
        match self {
            Self::Serve(args) if args.threads == 1 => Builder::new_current_thread(),
            Self::Serve(args) => {
                let mut runtime = Builder::new_multi_thread();
                runtime.worker_threads(args.threads.into());
                runtime
            }
            _ => Builder::new_multi_thread(),
        }
    }
}

/// Membership changes.
#[derive(Subcommand, Debug)]
pub enum MembersCommand {
    /// Add a member as a non-voting learner. Start it first with `siltstone metadata serve --join` on an
    /// empty directory.
    Add(AddArgs),
    /// Make exactly these members the voters. New voters must have caught up. All other members become or
    /// remain learners.
    Vote(VoteArgs),
    /// Change a member's address. It must already be running at the new address, with its own data directory.
    Move(MoveArgs),
    /// Permanently remove a non-voting member. Its ID is never reused.
    Remove(RemoveArgs),
}

/// How to connect to the group.
#[derive(Args, Debug, Clone)]
pub struct GroupArgs {
    /// Comma-separated HOST:PORT addresses of group members. Any reachable member is sufficient.
    #[arg(
        long,
        env = "SILTSTONE_METADATA",
        default_value = "127.0.0.1:7401",
        value_name = "ADDRS",
        value_delimiter = ','
    )]
    pub group: Vec<String>,
    #[command(flatten)]
    pub tls: TlsArgs,
}

/// Mutual TLS. Specify all three files or none.
#[derive(Args, Debug, Clone, Default)]
pub struct TlsArgs {
    /// CA certificate used to verify the peer, in PEM format.
    #[arg(long, env = "SILTSTONE_TLS_CA", value_name = "FILE", requires_all = ["tls_cert", "tls_key"])]
    pub tls_ca: Option<PathBuf>,
    /// Certificate to present to the peer, in PEM format.
    #[arg(long, env = "SILTSTONE_TLS_CERT", value_name = "FILE", requires_all = ["tls_ca", "tls_key"])]
    pub tls_cert: Option<PathBuf>,
    /// Private key of the certificate, in PEM format.
    #[arg(long, env = "SILTSTONE_TLS_KEY", value_name = "FILE", requires_all = ["tls_ca", "tls_cert"])]
    pub tls_key: Option<PathBuf>,
    /// Server name to expect in members' certificates. Default: the host of the member's address.
    #[arg(long, env = "SILTSTONE_TLS_NAME", value_name = "NAME")]
    pub tls_name: Option<String>,
}

impl TlsArgs {
    pub(crate) fn files(&self) -> Option<TlsFiles> {
        let (authority, certificate, key) =
            (self.tls_ca.clone()?, self.tls_cert.clone()?, self.tls_key.clone()?);
        Some(TlsFiles { authority, certificate, key, server_name: self.tls_name.clone() })
    }

    /// Returns the client TLS configuration, or `None` if no files were specified.
    pub fn client(&self) -> Result<Option<ClientTls>, TlsError> {
        self.files().map(|files| files.client()).transpose()
    }
}

/// Options for running a member.
#[derive(Args, Debug)]
pub struct ServeArgs {
    /// Directory for the member's log and snapshots. A directory belongs to one member permanently.
    #[arg(long, env = "SILTSTONE_DATA", value_name = "DIR")]
    pub data: PathBuf,
    /// Member ID, greater than 0. A replacement that starts with an empty directory needs a new ID.
    #[arg(long, env = "SILTSTONE_MEMBER", value_name = "N",
        value_parser = clap::value_parser!(u64).range(1..))]
    pub id: u64,
    /// Address to listen on.
    #[arg(long, env = "SILTSTONE_LISTEN", default_value = "127.0.0.1:7401", value_name = "ADDR")]
    pub listen: SocketAddr,
    /// HTTP address for Prometheus metrics (/metrics) and health checks (/healthz). Default: disabled.
    #[arg(long, env = "SILTSTONE_LISTEN_METRICS", value_name = "ADDR")]
    pub listen_metrics: Option<SocketAddr>,
    /// Initial members of a new group, including this one: 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT. An existing
    /// group stores its membership in its log, so a previously used, restored or recovered directory needs
    /// neither this nor --join.
    #[arg(
        long,
        env = "SILTSTONE_MEMBERS",
        value_name = "MEMBERS",
        value_delimiter = ',',
        conflicts_with = "join"
    )]
    pub members: Vec<String>,
    /// Wait to be added to an existing group with `siltstone metadata members add`.
    #[arg(long, env = "SILTSTONE_JOIN", value_parser = BoolishValueParser::new())]
    pub join: bool,
    /// Allow listening on a non-loopback address without TLS. Anyone who can connect has full access.
    #[arg(long, env = "SILTSTONE_INSECURE", value_parser = BoolishValueParser::new())]
    pub insecure: bool,
    /// Object store of the cluster, the same for all members: a directory or an s3://, gs:// or az:// URL.
    /// The leader claims the store, publishes the group's state to it, and writes backups there. Default: no
    /// publishing and no backups.
    #[arg(long, env = "SILTSTONE_STORE", value_name = "URL")]
    pub store: Option<String>,
    /// Threads for requests and consensus. Syncs and snapshots use separate threads. One thread handles about
    /// ten thousand commits per second; additional threads add wake-ups to every commit.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=64))]
    pub threads: u16,
    #[command(flatten)]
    pub tls: TlsArgs,
    #[command(flatten)]
    pub times: TimingArgs,
}

/// Timeouts and intervals. The defaults are suitable for a single region.
#[derive(Args, Debug)]
pub struct TimingArgs {
    /// Interval between leader heartbeats.
    #[arg(long, default_value_t = 100, value_name = "MS")]
    pub heartbeat_ms: u64,
    /// Minimum election timeout: time without a heartbeat before a member starts an election.
    #[arg(long, default_value_t = 800, value_name = "MS")]
    pub election_ms_min: u64,
    /// Maximum election timeout.
    #[arg(long, default_value_t = 1_200, value_name = "MS")]
    pub election_ms_max: u64,
    /// Disk stall duration after which a leader steps down.
    #[arg(long, default_value_t = 400, value_name = "MS")]
    pub stall_ms_yield: u64,
    /// Disk stall duration after which the process exits.
    #[arg(long, default_value_t = 10_000, value_name = "MS")]
    pub stall_ms_fatal: u64,
    /// Take a snapshot after this many log entries, or when the log reaches 64 MiB.
    #[arg(long, default_value_t = 50_000, value_name = "N")]
    pub snapshot_entries: u64,
    /// Publish the group's state after this many log entries.
    #[arg(long, default_value_t = 50_000, value_name = "N",
        value_parser = clap::value_parser!(u64).range(1..))]
    pub publish_entries: u64,
    /// Publish the group's state after this many seconds, if it has changed.
    #[arg(long, default_value_t = 600, value_name = "S")]
    pub publish_every_s: u64,
    /// For tests: a file that contains a delay in milliseconds to add to every sync, or the word `hang`.
    #[arg(long, hide = true, value_name = "FILE")]
    pub sync_delay_file: Option<PathBuf>,
    /// For tests: the highest command version that this member supports, to simulate an older binary.
    #[arg(long, hide = true, value_name = "N")]
    pub command_version_max: Option<u16>,
    /// For benchmarks: sync after every operation, disabling group commit.
    #[arg(long, hide = true)]
    pub sync_each: bool,
}

/// Options for showing the group's status.
#[derive(Args, Debug)]
pub struct StatusArgs {
    #[command(flatten)]
    pub group: GroupArgs,
    /// Print one JSON object per member.
    #[arg(long)]
    pub json: bool,
}

/// Options for adding a member.
#[derive(Args, Debug)]
pub struct AddArgs {
    /// Member ID. Must never have been used in this group.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub id: u64,
    /// HOST:PORT at which the other members can reach it.
    #[arg(long, value_name = "ADDR", value_parser = member_address)]
    pub address: String,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// Options for moving a member.
#[derive(Args, Debug)]
pub struct MoveArgs {
    /// Member ID.
    #[arg(long, value_name = "N")]
    pub id: u64,
    /// New HOST:PORT at which the other members can reach it.
    #[arg(long, value_name = "ADDR", value_parser = member_address)]
    pub address: String,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// Options for setting the voters.
#[derive(Args, Debug)]
pub struct VoteArgs {
    /// IDs of all members that should be voters.
    #[arg(value_name = "N", required = true)]
    pub voters: Vec<u64>,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// Options for removing a member.
#[derive(Args, Debug)]
pub struct RemoveArgs {
    /// Member ID.
    #[arg(long, value_name = "N")]
    pub id: u64,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// Options for printing a member's data directory.
#[derive(Args, Debug)]
pub struct DumpArgs {
    /// The member's data directory.
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
}

/// Options for taking a backup.
#[derive(Args, Debug)]
pub struct BackupArgs {
    /// Backup name, unique within the group: 1 to 128 characters from A-Z a-z 0-9 . _ -. Default: the current
    /// time, such as 20260131T235900Z.
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// Options for listing or removing backups.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct BackupsArgs {
    /// Print one JSON object per backup.
    #[arg(long)]
    pub json: bool,
    /// Read from this object store instead of the group, for example if the group is lost: a directory or
    /// an s3://, gs:// or az:// URL.
    #[arg(long, value_name = "URL")]
    pub store: Option<String>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(subcommand)]
    pub command: Option<BackupsCommand>,
}

/// Backup operations.
#[derive(Subcommand, Debug)]
pub enum BackupsCommand {
    /// Remove a backup. Objects that only this backup retained will be deleted.
    Remove(RemoveBackupArgs),
    /// Copy backups and their logs to another object store, from which they can be restored if the first is
    /// lost. Only objects that the target does not have yet are transferred.
    Copy(CopyBackupsArgs),
}

/// Options for removing a backup.
#[derive(Args, Debug)]
pub struct RemoveBackupArgs {
    /// Backup name.
    #[arg(value_name = "NAME")]
    pub name: String,
    #[command(flatten)]
    pub group: GroupArgs,
}

/// The first member of a restored or recovered group.
#[derive(Args, Debug)]
pub struct FirstMemberArgs {
    /// Member ID, greater than 0.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub id: u64,
    /// HOST:PORT at which the other members will reach it.
    #[arg(long, value_name = "ADDR", value_parser = member_address)]
    pub address: String,
}

/// Confirmation of a restore or recovery.
#[derive(Args, Debug)]
pub struct ConfirmationArgs {
    /// Proceed. Without this flag, only report what would be done and what may be lost.
    #[arg(long)]
    pub yes: bool,
    /// Proceed only if this incarnation still owns the object store. Protects a group that was restored or
    /// recovered in the meantime.
    #[arg(long, value_name = "INCARNATION", value_parser = incarnation)]
    pub owner: Option<Incarnation>,
    /// Proceed even if entries that were deleted later come back.
    #[arg(long)]
    pub undo_deletes: bool,
}

fn incarnation(text: &str) -> Result<Incarnation, String> {
    u64::from_str_radix(text, 16)
        .map(Incarnation)
        .map_err(|_| "expected up to 16 hexadecimal digits".to_owned())
}

/// Options for restoring a group from a backup.
#[derive(Args, Debug)]
#[group(id = "from", required = true, multiple = false, args = ["backup", "newest"])]
pub struct RestoreArgs {
    /// Object store that contains the backup: a directory or an s3://, gs:// or az:// URL.
    #[arg(long, value_name = "URL")]
    pub store: String,
    /// Name of the backup to restore.
    #[arg(long, value_name = "NAME")]
    pub backup: Option<String>,
    /// Restore the latest state that the group published to the store.
    #[arg(long)]
    pub newest: bool,
    #[command(flatten)]
    pub member: FirstMemberArgs,
    /// Data directory to create. Must be empty, nonexistent, or left by a failed attempt, which is then
    /// resumed.
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    #[command(flatten)]
    pub agreement: ConfirmationArgs,
}

/// Options for recovering a group from one member.
#[derive(Args, Debug)]
#[group(id = "claimed", required = true, multiple = false, args = ["store", "no_store"])]
pub struct RecoverArgs {
    /// Data directory of the surviving member. No process may be using it.
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    #[command(flatten)]
    pub member: FirstMemberArgs,
    /// Data directory to create. Must be empty, nonexistent, or left by a failed attempt, which is then
    /// resumed.
    #[arg(long, value_name = "DIR")]
    pub into: PathBuf,
    /// Object store that the group owns: a directory or an s3://, gs:// or az:// URL.
    #[arg(long, value_name = "URL")]
    pub store: Option<String>,
    /// The group has no object store. Nothing then guards against a second recovery, or against the old
    /// members returning.
    #[arg(long)]
    pub no_store: bool,
    #[command(flatten)]
    pub agreement: ConfirmationArgs,
}
