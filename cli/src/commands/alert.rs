//! `siltstone alert`: creates, lists, tests and deletes alert rules.

use super::time_of;
use crate::args::{Output, ServerArgs, StatusArgs};
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, counted, printable, time_text};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use siltstone_core::Clock;
use siltstone_proto::v1::{self, AlertRule, AlertRuleStatus, ReplayedAlert};
use std::collections::BTreeMap;
use tonic::{Code, Status};

const DAY_NS: i64 = 86_400_000_000_000;

#[derive(Subcommand, Debug)]
pub(crate) enum AlertCommand {
    /// Create a rule. Each row of its result is one alert, which resolves when the row is gone.
    Create {
        /// Name of the rule, and the label alertname.
        name: String,
        #[command(flatten)]
        rule: RuleArgs,
        /// Replace a different rule with this name.
        #[arg(long)]
        replace: bool,
    },
    /// List rules with their state and errors.
    List {
        /// Default: all that you have permission to read.
        #[arg(long, short, value_name = "NS")]
        namespace: Option<String>,
        #[command(flatten)]
        common: StatusArgs,
    },
    /// Show when a rule would have fired. Nothing is stored or sent.
    Test {
        /// Name of the rule. Without a query or --suspects, the stored rule is tested.
        #[arg(required_unless_present = "suspects")]
        name: Option<String>,
        #[command(flatten)]
        rule: RuleArgs,
        /// Start of the replay. Default: a day before its end.
        #[arg(long, value_name = "TIME")]
        since: Option<String>,
        /// End of the replay. Default: now.
        #[arg(long, value_name = "TIME")]
        until: Option<String>,
    },
    /// Delete a rule and resolve its alerts.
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
pub(crate) struct RuleArgs {
    /// A query with | stats, or a filter, which fires while it has matches.
    #[arg(value_name = "QUERY")]
    expression: Option<String>,
    /// The only namespace that the rule reads.
    #[arg(long, short, value_name = "NS")]
    namespace: String,
    /// Fire when change detection finds an incident, and explain it. It needs no query or threshold.
    #[arg(long)]
    suspects: bool,
    /// Time between evaluations. Default: 1m.
    #[arg(long, value_name = "DURATION")]
    every: Option<String>,
    /// Period that each evaluation reads. Default: 5m, or the interval if that is longer.
    #[arg(long, value_name = "DURATION")]
    window: Option<String>,
    /// How long a row must persist before it fires. Default: 0s.
    #[arg(long = "for", value_name = "DURATION")]
    pending_for: Option<String>,
    /// Period before the window that --suspects compares it with. Default: six windows, and at least 1h.
    #[arg(long, value_name = "DURATION")]
    baseline: Option<String>,
    /// Label for every alert, such as severity=page. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = label)]
    label: Vec<(String, String)>,
    /// Send log lines with the alerts. Alertmanager's users can then read them without permission for the
    /// namespace.
    #[arg(long)]
    samples: bool,
    #[command(flatten)]
    common: StatusArgs,
}

fn label(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("expected NAME=VALUE")
}

impl AlertCommand {
    pub(crate) const fn server_mut(&mut self) -> &mut ServerArgs {
        match self {
            Self::Create { rule, .. } | Self::Test { rule, .. } => &mut rule.common.server,
            Self::List { common, .. } => &mut common.server,
            Self::Delete { server, .. } => server,
        }
    }
}

impl RuleArgs {
    fn applied_to(self, base: AlertRule) -> AlertRule {
        AlertRule {
            namespace: self.namespace,
            name: base.name,
            query: self.expression.unwrap_or(base.query),
            suspects: self.suspects || base.suspects,
            every: self.every.unwrap_or(base.every),
            window: self.window.unwrap_or(base.window),
            pending_for: self.pending_for.unwrap_or(base.pending_for),
            baseline: self.baseline.unwrap_or(base.baseline),
            labels: base.labels.into_iter().chain(self.label).collect(),
            samples: self.samples || base.samples,
        }
    }
}

pub(crate) async fn alert(
    mut command: AlertCommand,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let client = connect(command.server_mut()).await?;
    match command {
        AlertCommand::Create { name, rule, replace } => {
            let output = rule.common.output;
            let request = v1::PutAlertRuleRequest {
                rule: Some(rule.applied_to(AlertRule { name, ..AlertRule::default() })),
                replace,
            };
            let status = client.alerts().put_alert_rule(request).await.map_err(rejected)?.into_inner();
            print_rules(screen, output, vec![status])
        }
        AlertCommand::List { namespace, common } => {
            print_rules(screen, common.output, list(&client, namespace.unwrap_or_default()).await?)
        }
        AlertCommand::Test { name, rule, since, until } => {
            let (output, now_ns) = (rule.common.output, clock.now_ns());
            let end_ns = time_of("--until", until.as_deref(), now_ns)?.unwrap_or(now_ns);
            let start_ns =
                time_of("--since", since.as_deref(), now_ns)?.unwrap_or(end_ns.saturating_sub(DAY_NS));
            let name = name.unwrap_or_else(|| "test".to_owned());
            let base = if rule.suspects || rule.expression.is_some() {
                AlertRule { name, ..AlertRule::default() }
            } else if name.contains([' ', '|', ':', '=', '"']) {
                AlertRule { name: "test".to_owned(), query: name, ..AlertRule::default() }
            } else {
                let mut stored =
                    list(&client, rule.namespace.clone()).await?.into_iter().flat_map(|status| status.rule);
                stored.find(|stored| stored.name == name).ok_or_else(|| unknown(&rule.namespace, &name))?
            };
            let request = v1::TestAlertRuleRequest { rule: Some(rule.applied_to(base)), start_ns, end_ns };
            print_replay(
                screen,
                output,
                client.alerts().test_alert_rule(request).await.map_err(rejected)?.get_ref(),
            )
        }
        AlertCommand::Delete { name, namespace, .. } => {
            let request = v1::DeleteAlertRuleRequest { namespace: namespace.clone(), name: name.clone() };
            if !client.alerts().delete_alert_rule(request).await.map_err(rejected)?.get_ref().deleted {
                return Err(unknown(&namespace, &name));
            }
            screen.line(&format!("deleted alert rule {namespace}/{name}"))
        }
    }
}

fn unknown(namespace: &str, name: &str) -> Failure {
    Failure::failed(format!("namespace {namespace:?} has no alert rule {name:?}; see siltstone alert list"))
}

fn rejected(status: Status) -> Failure {
    match status.code() {
        Code::Unimplemented if status.message().is_empty() => Failure::unsupported("alerts"),
        Code::AlreadyExists => Failure::failed(format!("{}\n  help: add --replace", status.message())),
        _ => status.into(),
    }
}

async fn list(client: &Client, namespace: String) -> Result<Vec<AlertRuleStatus>, Failure> {
    let response = client.alerts().list_alert_rules(v1::ListAlertRulesRequest { namespace }).await;
    Ok(response.map_err(rejected)?.into_inner().rules)
}

fn rule_json(status: AlertRuleStatus) -> Value {
    let (state, rule) = (status.state, status.rule.unwrap_or_default());
    json!({
        "namespace": rule.namespace, "name": rule.name, "query": rule.query, "suspects": rule.suspects,
        "every": rule.every, "window": rule.window, "for": rule.pending_for, "baseline": rule.baseline,
        "labels": rule.labels, "state": state, "pending": status.pending, "firing": status.firing,
        "error": status.error, "samples": rule.samples,
    })
}

fn print_rules(screen: &mut Screen, output: Output, rules: Vec<AlertRuleStatus>) -> Result<(), Failure> {
    if output.has_records() {
        let columns = "namespace,name,state,pending,firing,every,window,for,suspects,query,error";
        return screen.records(output, columns, rules.into_iter().map(rule_json));
    }
    let name_of = |rule: &AlertRule| format!("{}/{}", rule.namespace, rule.name);
    let width =
        rules.iter().flat_map(|status| &status.rule).map(|rule| name_of(rule).len()).fold(4, usize::max);
    screen.line(&format!("{:<width$}  STATE     FIRING  EVERY  WINDOW  FOR    QUERY", "RULE"))?;
    for status in rules {
        let (state, firing, rule) = (status.state, status.firing, status.rule.unwrap_or_default());
        let AlertRule { every, window, pending_for, .. } = &rule;
        let query =
            format!("{}{}", if rule.suspects { "(suspects) " } else { "" }, printable(rule.query.as_bytes()));
        screen.line(&format!(
            "{:<width$}  {state:<8}  {firing:>6}  {every:<5}  {window:<6}  {pending_for:<5}  {query}",
            name_of(&rule)
        ))?;
        if !status.error.is_empty() {
            screen.line(&format!("  error: {}", printable(status.error.as_bytes())))?;
        }
    }
    Ok(())
}

fn print_replay(
    screen: &mut Screen,
    output: Output,
    response: &v1::TestAlertRuleResponse,
) -> Result<(), Failure> {
    let times =
        |alert: &ReplayedAlert| (time_text(alert.fired_ns, 0), alert.resolved_ns.map(|ns| time_text(ns, 0)));
    if output.has_records() {
        let alerts = response.alerts.iter().map(|alert| {
            let (fired, resolved) = times(alert);
            json!({"fired": fired, "resolved": resolved, "labels": alert.labels,
                "annotations": alert.annotations})
        });
        screen.records(output, "fired,resolved,labels,annotations", alerts)?;
    } else {
        for alert in &response.alerts {
            let (fired, resolved) = times(alert);
            let mut text =
                format!("{fired} to {}  {}", resolved.as_deref().unwrap_or("the end"), json!(alert.labels));
            for (name, value) in BTreeMap::from_iter(&alert.annotations) {
                text += &format!("\n  {name}: {}", value.replace('\n', "\n    "));
            }
            text.lines().try_for_each(|line| screen.line(&printable(line.as_bytes())))?;
        }
    }
    let alerts = counted(response.alerts.len() as u64, "alert", "alerts");
    screen
        .note(&format!("{alerts} in {}", counted(response.evaluations.into(), "evaluation", "evaluations")));
    response.hints.iter().for_each(|hint| screen.note(&format!("hint: {}", printable(hint.as_bytes()))));
    Ok(())
}
