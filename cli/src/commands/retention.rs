//! `siltstone retention`: shows and configures how long entries are retained.

use crate::args::{Output, ServerArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::Screen;
use clap::Args;
use serde_json::json;
use siltstone_proto::v1::{GetRetentionRequest, SetRetentionRequest};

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
    /// Retention period: a whole number with the unit h, d, w or y (minimum 1h), forever, or default. Older
    /// entries are deleted immediately. If omitted, the current settings are shown.
    #[arg(value_name = "TIME")]
    pub retention: Option<String>,
    /// Apply to this namespace only. Default: all namespaces that have no retention of their own.
    #[arg(long, short, value_name = "NS")]
    pub namespace: Option<String>,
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
                json!({ "name": namespace.namespace, "retention": namespace.retention,
                "is_own": namespace.is_own })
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
        return screen.json(&json!({ "common": response.common, "namespaces": namespaces }));
    }
    let width =
        namespaces.iter().map(|namespace| namespace.namespace.chars().count()).chain([9]).max().unwrap_or(9);
    screen.line(&format!("{:<width$} {:>9}  {}", "NAMESPACE", "RETENTION", "SET FOR"))?;
    if args.namespace.is_none() {
        screen.line(&format!("{:<width$} {:>9}  {}", "*", response.common, "all"))?;
    }
    for namespace in namespaces {
        let set_for = if namespace.is_own { "this namespace" } else { "all" };
        screen.line(&format!("{:<width$} {:>9}  {set_for}", namespace.namespace, namespace.retention))?;
    }
    Ok(())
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
    let request = SetRetentionRequest { namespace: namespace.clone(), retention };
    let response = connect(&args.server).await?.admin().set_retention(request).await?.into_inner();
    let of = if namespace.is_empty() {
        "all namespaces without a retention of their own".to_owned()
    } else {
        format!("namespace {namespace}")
    };
    if args.output.has_records() {
        return screen
            .record(args.output, &json!({ "namespace": args.namespace, "retention": response.retention }));
    }
    screen.note(&match response.retention.as_str() {
        "forever" => format!("entries in {of} are retained forever"),
        retention => format!("entries in {of} are retained for {retention}; older entries are being deleted"),
    });
    if response.is_unknown {
        screen.note(&format!(
            "note: there is no namespace {namespace:?} yet; the setting will apply once it has entries"
        ));
    }
    Ok(())
}
