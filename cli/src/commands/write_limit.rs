//! `siltstone write-limit`: configures write limits and storage quotas.

use crate::args::{Output, ServerArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::Screen;
use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use siltstone_core::units::{parse_bytes, write_bytes};
use siltstone_proto::v1::{
    ListWriteLimitsRequest, SetWriteLimitRequest, UnsetWriteLimitRequest, WriteLimit, WriteLimitTarget,
};

#[derive(Subcommand, Debug)]
pub(crate) enum WriteLimitCommand {
    /// Create or replace a limit. It applies within a second.
    Set(SetLimitArgs),
    /// List the limits.
    List(LimitOutputArgs),
    /// Remove a limit.
    Unset(UnsetLimitArgs),
}

impl WriteLimitCommand {
    /// Returns the connection options of the selected command.
    #[cfg(feature = "kubernetes")]
    pub(crate) const fn server_mut(&mut self) -> &mut ServerArgs {
        match self {
            Self::Set(SetLimitArgs { common, .. })
            | Self::List(common)
            | Self::Unset(UnsetLimitArgs { common, .. }) => &mut common.server,
        }
    }
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("amounts").required(true).multiple(true).args(["entries_per_s", "bytes_per_s",
    "bytes"])))]
#[command(
    after_help = "Examples:  siltstone write-limit set node --entries-per-s 10000 --policy retry\n           \
                        siltstone write-limit set namespace -n shop --bytes-per-s 5MiB\n           \
                        siltstone write-limit set index --index prose -n shop --entries-per-s 2000\n           \
                        siltstone write-limit set storage -n shop --bytes 500GiB"
)]
pub(crate) struct SetLimitArgs {
    #[command(flatten)]
    target: LimitTargetArgs,
    /// Maximum entries per second. Default: unlimited.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    entries_per_s: Option<u64>,
    /// Maximum bytes of bodies, attributes and vectors per second, such as 5MiB. Default: unlimited.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    bytes_per_s: Option<u64>,
    /// What happens to a request that exceeds the limit. Default: retry.
    #[arg(long, value_enum)]
    policy: Option<PolicyArg>,
    /// The quota, at the storage level, such as 500GiB.
    #[arg(long, value_name = "SIZE", value_parser = parse_size,
        conflicts_with_all = ["entries_per_s", "bytes_per_s", "policy"])]
    bytes: Option<u64>,
    #[command(flatten)]
    common: LimitOutputArgs,
}

#[derive(Args, Debug)]
pub(crate) struct UnsetLimitArgs {
    #[command(flatten)]
    target: LimitTargetArgs,
    #[command(flatten)]
    common: LimitOutputArgs,
}

#[derive(Args, Debug)]
pub(crate) struct LimitOutputArgs {
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args, Debug)]
struct LimitTargetArgs {
    /// What the limit counts.
    #[arg(value_enum)]
    level: LevelArg,
    /// Apply to this namespace only. Without it, an index limit counts all namespaces together, and a
    /// namespace, shard or storage limit is the default for each namespace.
    #[arg(long, short, value_name = "NS", value_parser = NonEmptyStringValueParser::new())]
    namespace: Option<String>,
    /// The index, at the index level. The index named default subscribes to all entries.
    #[arg(long, value_name = "NAME", required_if_eq("level", "index"))]
    index: Option<String>,
    /// Who controls the limit. The limits of both owners apply. Default: cluster if you administer all
    /// namespaces, otherwise namespace.
    #[arg(long, value_enum)]
    owner: Option<OwnerArg>,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum LevelArg {
    /// The entries that each indexer receives.
    Node,
    /// The entries that an index subscribes to, over all indexers.
    Index,
    /// The entries of a namespace, over all indexers.
    Namespace,
    /// The entries of a namespace that one indexer writes.
    Shard,
    /// The size of a namespace in the object store.
    Storage,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum PolicyArg {
    /// Hold it until it fits, and reject it if that would take more than a second.
    Retry,
    /// Reject it immediately.
    Reject,
    /// Discard its entries, after a burst of one minute. Imports slow down instead.
    Drop,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum OwnerArg {
    /// The administrators of all namespaces.
    Cluster,
    /// The administrators of the namespace.
    Namespace,
}

fn parse_size(text: &str) -> Result<u64, String> {
    parse_bytes(text)
        .filter(|bytes| *bytes > 0)
        .ok_or_else(|| "expected a positive size, such as 800KB or 5MiB".to_owned())
}

fn name_of(value: Option<impl ValueEnum>) -> String {
    value
        .and_then(|value| value.to_possible_value())
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

impl LimitTargetArgs {
    fn wire(&self) -> Option<WriteLimitTarget> {
        let (namespace, index) =
            (self.namespace.clone().unwrap_or_default(), self.index.clone().unwrap_or_default());
        Some(WriteLimitTarget {
            level: name_of(Some(self.level)),
            namespace,
            index,
            owner: name_of(self.owner),
        })
    }
}

pub(crate) async fn write_limit(command: &WriteLimitCommand, screen: &mut Screen) -> Result<(), Failure> {
    match command {
        WriteLimitCommand::Set(args) => {
            let [entries_per_s, bytes_per_s, storage_bytes] =
                [args.entries_per_s, args.bytes_per_s, args.bytes].map(Option::unwrap_or_default);
            let (target, policy) = (args.target.wire(), name_of(args.policy));
            let limit = Some(WriteLimit {
                target,
                entries_per_s,
                bytes_per_s,
                policy,
                storage_bytes,
                stored_bytes: None,
            });
            let response = connect(&args.common.server)
                .await?
                .admin()
                .set_write_limit(SetWriteLimitRequest { limit })
                .await?
                .into_inner();
            print_hints(&response.hints, screen);
            print_limits(response.limit.as_slice(), args.common.output, screen)
        }
        WriteLimitCommand::List(args) => {
            let response = connect(&args.server)
                .await?
                .admin()
                .list_write_limits(ListWriteLimitsRequest {})
                .await?
                .into_inner();
            print_limits(&response.limits, args.output, screen)
        }
        WriteLimitCommand::Unset(args) => {
            let request = UnsetWriteLimitRequest { target: args.target.wire() };
            let response =
                connect(&args.common.server).await?.admin().unset_write_limit(request).await?.into_inner();
            print_hints(&response.hints, screen);
            if args.common.output.has_records() {
                return screen.record(args.common.output, &json!({ "was_set": response.was_set }));
            }
            screen.note(if response.was_set { "removed the limit" } else { "no such limit was set" });
            Ok(())
        }
    }
}

fn print_hints(hints: &[String], screen: &mut Screen) {
    hints.iter().for_each(|hint| screen.note(&format!("note: {hint}")));
}

fn print_limits(limits: &[WriteLimit], output: Output, screen: &mut Screen) -> Result<(), Failure> {
    if output == Output::Json {
        return screen.json(&json!({ "limits": limits.iter().map(json_of).collect::<Vec<_>>() }));
    }
    if output == Output::Csv {
        let columns =
            "level,namespace,index,owner,entries_per_s,bytes_per_s,policy,storage_bytes,stored_bytes";
        return screen.records(output, columns, limits.iter().map(json_of));
    }
    let head = ["LEVEL", "NAMESPACE", "INDEX", "OWNER", "ENTRIES/S", "BYTES/S", "POLICY", "QUOTA", "USED"];
    screen.table(head, limits.iter().map(row_of))
}

fn row_of(limit: &WriteLimit) -> [String; 9] {
    let WriteLimitTarget { level, namespace, index, owner } = limit.target.clone().unwrap_or_default();
    let shown = |amount: u64, text: fn(u64) -> String| if amount == 0 { String::new() } else { text(amount) };
    let used = limit
        .stored_bytes
        .map(|stored| format!("{:.0}%", 100.0 * stored as f64 / limit.storage_bytes.max(1) as f64));
    let namespace = if namespace.is_empty() { "*".to_owned() } else { namespace };
    let (entries, bytes) =
        (shown(limit.entries_per_s, |entries| entries.to_string()), shown(limit.bytes_per_s, write_bytes));
    [
        level,
        namespace,
        index,
        owner,
        entries,
        bytes,
        limit.policy.clone(),
        shown(limit.storage_bytes, write_bytes),
        used.unwrap_or_default(),
    ]
    .map(|cell| if cell.is_empty() { "-".to_owned() } else { cell })
}

fn json_of(limit: &WriteLimit) -> Value {
    let WriteLimitTarget { level, namespace, index, owner } = limit.target.clone().unwrap_or_default();
    let (text, amount) =
        (|text: String| (!text.is_empty()).then_some(text), |amount: u64| (amount > 0).then_some(amount));
    json!({
        "level": level, "namespace": text(namespace), "index": text(index), "owner": owner,
        "entries_per_s": amount(limit.entries_per_s), "bytes_per_s": amount(limit.bytes_per_s),
        "policy": text(limit.policy.clone()),
        "storage_bytes": amount(limit.storage_bytes), "stored_bytes": limit.stored_bytes,
    })
}
