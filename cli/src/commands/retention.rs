//! `siltstone retention`: shows and configures how long entries are retained.

use crate::args::{Output, ServerArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, counted, time_text};
use clap::Args;
use serde_json::{Value, json};
use siltstone_proto::v1::{GetRetentionRequest, PendingRetention, SetRetentionRequest, SetRetentionResponse};

/// The value that resets a retention setting.
const DEFAULT: &str = "default";

#[derive(Args, Debug)]
#[command(
    after_help = "Examples:  siltstone retention                   show the current settings\n           \
                  siltstone retention 30d               set the default retention to 30 days\n           \
                  siltstone retention -n shop 7d        retain entries in shop for 7 days\n           \
                  siltstone retention -n shop default   reset shop to the default retention"
)]
pub(crate) struct RetentionArgs {
    /// Retention period: a whole number with the unit h, d, w or y (minimum 1h), forever, or default. One
    /// that deletes stored entries takes effect after a day. If omitted, the current settings are shown.
    #[arg(value_name = "TIME")]
    pub retention: Option<String>,
    /// Apply to this namespace only. Default: all namespaces that have no retention of their own.
    #[arg(long, short, value_name = "NS")]
    pub namespace: Option<String>,
    /// Apply a shorter retention immediately. This cannot be undone.
    #[arg(long, short, requires = "retention")]
    pub yes: bool,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

pub(crate) async fn retention(args: &RetentionArgs, screen: &mut Screen) -> Result<(), Failure> {
    match &args.retention {
        None => show(args, screen).await,
        Some(retention) => set(args, retention, screen).await,
    }
}

async fn show(args: &RetentionArgs, screen: &mut Screen) -> Result<(), Failure> {
    let response =
        connect(&args.server).await?.admin().get_retention(GetRetentionRequest {}).await?.into_inner();
    let is_requested = |name: &str| args.namespace.as_ref().is_none_or(|requested| requested == name);
    let namespaces: Vec<_> =
        response.namespaces.iter().filter(|namespace| is_requested(&namespace.namespace)).collect();
    if args.output.has_records() {
        let namespaces: Vec<_> = namespaces
            .iter()
            .map(|namespace| {
                let record = json!({ "name": namespace.namespace, "retention": namespace.retention,
                    "is_own": namespace.is_own });
                with_pending(record, namespace.pending.as_ref())
            })
            .collect();
        if args.output == Output::Csv {
            let common = args.namespace.is_none().then(|| json!({"name": "*", "retention": response.common}));
            return screen.records(
                args.output,
                "name,retention,is_own",
                common.into_iter().chain(namespaces),
            );
        }
        let record = json!({ "common": response.common, "namespaces": namespaces });
        return screen.json(&with_pending(record, response.common_pending.as_ref()));
    }
    let width =
        namespaces.iter().map(|namespace| namespace.namespace.chars().count()).chain([9]).max().unwrap_or(9);
    screen.line(&format!("{:<width$} {:>9}  {}", "NAMESPACE", "RETENTION", "SET FOR"))?;
    if args.namespace.is_none() {
        let pending = pending_text(response.common_pending.as_ref());
        screen.line(&format!("{:<width$} {:>9}  all{pending}", "*", response.common))?;
    }
    for namespace in namespaces {
        let set_for = if namespace.is_own { "this namespace" } else { "all" };
        let (name, pending) = (&namespace.namespace, pending_text(namespace.pending.as_ref()));
        screen.line(&format!("{name:<width$} {:>9}  {set_for}{pending}", namespace.retention))?;
    }
    Ok(())
}

fn effective_at(pending: &PendingRetention) -> String {
    time_text(pending.effective_at_ms.saturating_mul(1_000_000), 0)
}

fn pending_text(pending: Option<&PendingRetention>) -> String {
    pending.map_or_else(String::new, |pending| {
        format!(" ({} from {})", pending.retention, effective_at(pending))
    })
}

fn with_pending(mut record: Value, pending: Option<&PendingRetention>) -> Value {
    if let Some(pending) = pending {
        record["pending"] = json!({ "retention": pending.retention, "effective_at": effective_at(pending) });
    }
    record
}

async fn set(args: &RetentionArgs, retention: &str, screen: &mut Screen) -> Result<(), Failure> {
    let namespace = args.namespace.clone().unwrap_or_default();
    if args.namespace.is_some() && namespace.is_empty() {
        return Err(Failure::usage(
            "invalid --namespace: the name is empty; omit the flag to set the default retention for all \
             namespaces",
        ));
    }
    // The server treats an empty value as the default, but here it is more likely an unset shell variable.
    if retention.trim().is_empty() {
        return Err(Failure::usage(
            "invalid TIME: the value is empty; use a period such as 30d, forever or default",
        ));
    }
    let retention = if retention == DEFAULT { String::new() } else { retention.to_owned() };
    let mut admin = connect(&args.server).await?.admin();
    if !args.yes
        && retention != "forever"
        && admin.get_retention(GetRetentionRequest {}).await?.get_ref().delay_ms == 0
    {
        return Err(Failure::failed(
            "this server deletes older entries immediately; upgrade it, or pass --yes to continue",
        ));
    }
    let request = SetRetentionRequest { namespace: namespace.clone(), retention, confirm: args.yes };
    let response = admin.set_retention(request).await?.into_inner();
    if args.output.has_records() {
        if response.entries > 0 {
            screen.note(&outcome_text(&namespace, &response));
        }
        let record = json!({ "namespace": args.namespace, "retention": response.retention });
        return screen.record(args.output, &with_pending(record, response.pending.as_ref()));
    }
    screen.note(&outcome_text(&namespace, &response));
    if response.is_unknown {
        screen.note(&format!(
            "note: there is no namespace {namespace:?} yet; the setting will apply once it has entries"
        ));
    }
    Ok(())
}

fn outcome_text(namespace: &str, response: &SetRetentionResponse) -> String {
    let of = match namespace {
        "" => "all namespaces without a retention of their own".to_owned(),
        name => format!("namespace {name}"),
    };
    let entries = counted(response.entries, "entry", "entries");
    match (&response.pending, response.retention.as_str()) {
        (Some(pending), current) => format!(
            "entries in {of} will be retained for {} from {}, which deletes up to {entries}\n  help: to undo \
             this before then, set the retention to {}; to delete them now, repeat the command with --yes",
            pending.retention,
            effective_at(pending),
            if response.is_own { current } else { DEFAULT },
        ),
        (None, "forever") => format!("entries in {of} are retained forever"),
        (None, current) if response.entries == 0 => format!("entries in {of} are retained for {current}"),
        (None, current) => format!("entries in {of} are retained for {current}; deleting up to {entries}"),
    }
}
