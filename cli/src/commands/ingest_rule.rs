//! `siltstone ingest-rule`: creates, tests, lists and deletes ingest rules.

use super::time_of;
use crate::args::{Output, ServerArgs, StatusArgs};
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, grouped, printable};
use crate::similar::similar;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use siltstone_core::Clock;
use siltstone_proto::v1::{self, IngestRule, IngestRuleStatus, TestIngestRuleResponse};
use tonic::{Code, Status};

#[derive(Subcommand, Debug)]
pub(crate) enum IngestRuleCommand {
    /// Create a rule, or show what it would do. It applies to entries that arrive from a second later.
    Create(CreateRuleArgs),
    /// List rules, with the entries and bytes that they have discarded or masked.
    List {
        /// Default: all that you have permission to read.
        #[arg(long, short, value_name = "NS")]
        namespace: Option<String>,
        #[command(flatten)]
        common: StatusArgs,
    },
    /// Delete a rule.
    Delete {
        /// Name of the rule.
        name: String,
        /// Namespace of the rule.
        #[arg(long, short, value_name = "NS")]
        namespace: String,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true).multiple(true)))]
pub(crate) struct CreateRuleArgs {
    /// Name of the rule.
    name: String,
    /// A filter. Default, only for a mask: all entries.
    #[arg(value_name = "QUERY")]
    filter: Option<String>,
    /// Namespace whose entries the rule applies to.
    #[arg(long, short, value_name = "NS")]
    namespace: String,
    /// Discard the matches.
    #[arg(long, group = "action", conflicts_with_all = ["sample", "mask", "mask_regex"])]
    drop: bool,
    /// Keep this share of the matches. Those with the same trace id or request id are all kept, or none.
    #[arg(long, group = "action", value_name = "PERCENT", value_parser = percent,
        conflicts_with_all = ["mask", "mask_regex"])]
    sample: Option<f64>,
    /// Replace these kinds of values, separated by commas.
    #[arg(long, group = "action", value_name = "KIND", value_delimiter = ',',
        value_parser = ["email", "card", "token"])]
    mask: Vec<String>,
    /// Replace the matches of this regular expression, or their groups if the rest is fixed text.
    #[arg(long, group = "action", value_name = "REGEX")]
    mask_regex: Option<String>,
    /// Replace a different rule with this name.
    #[arg(long)]
    replace: bool,
    /// Apply the rule to copies of the newest stored entries, and print its effect. Nothing is changed.
    #[arg(long)]
    dry_run: bool,
    /// Start of the dry run's time range. Default: unbounded.
    #[arg(long, value_name = "TIME", requires = "dry_run")]
    since: Option<String>,
    #[command(flatten)]
    common: StatusArgs,
}

fn percent(text: &str) -> Result<f64, &'static str> {
    text.trim_end_matches('%').parse().map_err(|_| "expected a percentage, such as 10 or 0.5")
}

impl IngestRuleCommand {
    pub(crate) const fn server_mut(&mut self) -> &mut ServerArgs {
        match self {
            Self::Create(CreateRuleArgs { common, .. }) | Self::List { common, .. } => &mut common.server,
            Self::Delete { server, .. } => server,
        }
    }
}

pub(crate) async fn ingest_rule(
    mut command: IngestRuleCommand,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let server = connect(command.server_mut()).await?;
    let mut client = server.ingest_rules();
    match command {
        IngestRuleCommand::Create(args) => {
            let action = if args.drop { "drop" } else { args.sample.map_or("mask", |_| "sample") };
            let rule = Some(IngestRule {
                namespace: args.namespace,
                name: args.name,
                query: args.filter.unwrap_or_default(),
                action: action.to_owned(),
                keep_percent: args.sample,
                values: args.mask,
                regex: args.mask_regex.unwrap_or_default(),
            });
            if args.dry_run {
                let start_ns = time_of("--since", args.since.as_deref(), clock.now_ns())?;
                let response = client.test_ingest_rule(v1::TestIngestRuleRequest { rule, start_ns }).await;
                return print_dry_run(
                    screen,
                    args.common.output,
                    action,
                    response.map_err(rejected)?.get_ref(),
                );
            }
            let status =
                client.put_ingest_rule(v1::PutIngestRuleRequest { rule, replace: args.replace }).await;
            let rules = vec![status.map_err(rejected)?.into_inner()];
            print_warnings(screen, &server, &rules).await;
            print_rules(screen, args.common.output, rules)
        }
        IngestRuleCommand::List { namespace, common } => {
            let request = v1::ListIngestRulesRequest { namespace: namespace.unwrap_or_default() };
            let response = client.list_ingest_rules(request).await.map_err(rejected)?.into_inner();
            print_hints(screen, &response.hints);
            print_warnings(screen, &server, &response.rules).await;
            print_rules(screen, common.output, response.rules)
        }
        IngestRuleCommand::Delete { name, namespace, .. } => {
            let request = v1::DeleteIngestRuleRequest { namespace: namespace.clone(), name: name.clone() };
            if !client.delete_ingest_rule(request).await.map_err(rejected)?.get_ref().deleted {
                return Err(Failure::failed(format!("namespace {namespace:?} has no ingest rule {name:?}")));
            }
            screen.line(&format!("deleted ingest rule {namespace}/{name}"))
        }
    }
}

fn rejected(status: Status) -> Failure {
    match status.code() {
        Code::Unimplemented if status.message().is_empty() => Failure::unsupported("ingest rules"),
        Code::AlreadyExists => Failure::failed(format!("{}\n  help: add --replace", status.message())),
        _ => status.into(),
    }
}

fn print_hints(screen: &mut Screen, hints: &[String]) {
    hints.iter().for_each(|hint| screen.note(&format!("hint: {}", printable(hint.as_bytes()))));
}

/// Explains why rules have no effect.
async fn print_warnings(screen: &mut Screen, server: &Client, rules: &[IngestRuleStatus]) {
    let mut known = Vec::new();
    // If the request fails, no names are suggested.
    if rules.iter().any(|status| status.is_namespace_unknown)
        && let Ok(status) = server.admin().status(v1::StatusRequest {}).await
    {
        known.extend(status.into_inner().namespaces.into_iter().map(|namespace| namespace.name));
    }
    for status in rules {
        let IngestRule { namespace, name, .. } = status.rule.clone().unwrap_or_default();
        if status.is_namespace_unknown {
            let names = || known.iter().map(String::as_str);
            let has_tenant = |other: &&str| other.rsplit('/').next() == namespace.rsplit('/').next();
            let mut meant = Vec::from_iter(names().filter(has_tenant));
            meant.extend(similar(&namespace, names()).filter(|other| !has_tenant(other)));
            let meant = (!meant.is_empty()).then(|| format!(": did you mean {}?", meant.join(" or ")));
            screen.note(&format!(
                "warning: {namespace}/{name} has no effect yet: there is no namespace {namespace:?}{}",
                meant.unwrap_or_default()
            ));
        }
        for field in &status.missing_fields {
            screen.note(&format!(
                "warning: {namespace}/{name} is suspended until an entry with the field {field:?} arrives"
            ));
        }
    }
}

fn print_rules(screen: &mut Screen, output: Output, rules: Vec<IngestRuleStatus>) -> Result<(), Failure> {
    let rules = rules.into_iter().map(|status| (status.rule.clone().unwrap_or_default(), status));
    if output.has_records() {
        let objects = rules.map(|(rule, status)| {
            json!({"namespace": rule.namespace, "name": rule.name, "source": status.source,
                "action": rule.action, "query": rule.query, "keep_percent": rule.keep_percent,
                "values": rule.values, "regex": rule.regex, "entries": status.entries, "bytes": status.bytes,
                "missing_fields": status.missing_fields})
        });
        let columns =
            "namespace,name,source,action,query,keep_percent,values,regex,entries,bytes,missing_fields";
        return screen.records(output, columns, objects);
    }
    let rows =
        rules.map(|(IngestRule { namespace, name, query, action, keep_percent, values, regex }, status)| {
            let kept = keep_percent.map(|percent| format!("{percent}%"));
            let regex = (!regex.is_empty()).then(|| format!("/{regex}/"));
            let state = (!status.missing_fields.is_empty()).then(|| "(suspended)".to_owned());
            let words = [action].into_iter().chain(kept).chain(values).chain(regex).chain(state);
            let action = Vec::from_iter(words).join(" ");
            let (entries, bytes) = (grouped(status.entries), grouped(status.bytes));
            [format!("{namespace}/{name}"), status.source, entries, bytes, action, query]
        });
    screen.table(["RULE", "SOURCE", "ENTRIES", "BYTES", "ACTION", "QUERY"], rows)
}

fn print_dry_run(
    screen: &mut Screen,
    output: Output,
    action: &str,
    response: &TestIngestRuleResponse,
) -> Result<(), Failure> {
    let TestIngestRuleResponse { examined_entries, examined_bytes, entries, bytes, examples, hints } =
        response;
    print_hints(screen, hints);
    if output.has_records() {
        let object = json!({"examined_entries": examined_entries, "examined_bytes": examined_bytes,
            "entries": entries, "bytes": bytes, "examples": examples});
        return screen.record(output, &object);
    }
    let share = |part: u64, whole: u64| 100.0 * part as f64 / whole.max(1) as f64;
    screen.line(&format!(
        "would {} {} of {} entries ({:.1}%), and {} of their {} bytes of text ({:.1}%)",
        if action == "mask" { "mask values in" } else { "discard" },
        grouped(*entries),
        grouped(*examined_entries),
        share(*entries, *examined_entries),
        grouped(*bytes),
        grouped(*examined_bytes),
        share(*bytes, *examined_bytes),
    ))?;
    examples.iter().try_for_each(|example| screen.line(&format!("  {}", printable(example.as_bytes()))))
}
