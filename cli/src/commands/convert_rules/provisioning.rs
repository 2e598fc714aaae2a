//! Builds Grafana-managed rules that behave like Loki's. A rule that cannot be converted is an error, so that
//! no alert is lost unnoticed.

use super::ConvertRulesArgs;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use siltstone_logql::{Query, parse, parse_duration_ns};
use std::collections::{BTreeMap, BTreeSet};

const NS_PER_S: u64 = 1_000_000_000;

/// Grafana evaluates groups at multiples of this interval.
const TICK_S: u64 = 10;

/// The default evaluation interval of Loki's ruler.
const INTERVAL_DEFAULT_S: u64 = 60;

/// An instant query is evaluated at the end of its time range, so the length does not matter.
const RANGE_S: u64 = 600;

/// Loki fires for every series of the result, whatever its value. Grafana fires only if the condition is not
/// zero.
const ANY_VALUE: &str = "is_number($A) || is_nan($A) || is_inf($A)";

type Labels = BTreeMap<String, String>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleFile {
    namespace: Option<String>,
    groups: Vec<RuleGroup>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleGroup {
    name: String,
    interval: Option<String>,
    #[serde(alias = "evaluation_delay")]
    query_offset: Option<String>,
    /// Grafana has no limit on the series of a single rule.
    #[serde(rename = "limit")]
    _limit: Option<IgnoredAny>,
    labels: Option<Labels>,
    rules: Vec<LokiRule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LokiRule {
    alert: Option<String>,
    record: Option<String>,
    expr: String,
    #[serde(rename = "for")]
    pending: Option<String>,
    keep_firing_for: Option<String>,
    labels: Option<Labels>,
    annotations: Option<Labels>,
}

/// The groups converted so far.
pub(super) struct Provisioning<'a> {
    args: &'a ConvertRulesArgs,
    groups: Vec<Value>,
    /// Grafana requires the names of groups, and the titles of rules, to be unique within a folder.
    group_names: BTreeSet<(String, String)>,
    titles: BTreeSet<(String, String)>,
}

impl<'a> Provisioning<'a> {
    pub(super) const fn new(args: &'a ConvertRulesArgs) -> Self {
        Self { args, groups: Vec::new(), group_names: BTreeSet::new(), titles: BTreeSet::new() }
    }

    pub(super) fn add_file(&mut self, name: &str, yaml: &str) -> Result<(), String> {
        for file in serde_saphyr::from_multiple::<RuleFile>(yaml).map_err(|error| error.to_string())? {
            let folder = self.args.folder.clone().or(file.namespace).unwrap_or_else(|| name.to_owned());
            for group in &file.groups {
                self.add_group(&folder, group)
                    .map_err(|reason| format!("group {:?}: {reason}", group.name))?;
            }
        }
        Ok(())
    }

    pub(super) fn into_json(self) -> Value {
        json!({"apiVersion": 1, "groups": self.groups})
    }

    fn add_group(&mut self, folder: &str, group: &RuleGroup) -> Result<(), String> {
        let interval_s = seconds(group.interval.as_deref())?
            .filter(|seconds| *seconds > 0)
            .unwrap_or(INTERVAL_DEFAULT_S)
            .next_multiple_of(TICK_S);
        let mut rules = Vec::new();
        for rule in &group.rules {
            let name = match (&rule.alert, &rule.record) {
                (Some(name), None) | (None, Some(name)) => name,
                _ => return Err("every rule needs either alert or record".to_owned()),
            };
            let title = unique(&mut self.titles, folder, name);
            rules.push(
                self.rule(folder, &title, group, rule)
                    .map_err(|reason| format!("rule {name:?}: {reason}"))?,
            );
        }
        let name = escaped(&unique(&mut self.group_names, folder, &group.name));
        self.groups.push(json!({"orgId": 1, "folder": escaped(folder), "name": name,
            "interval": format!("{interval_s}s"), "rules": rules}));
        Ok(())
    }

    fn rule(&self, folder: &str, title: &str, group: &RuleGroup, rule: &LokiRule) -> Result<Value, String> {
        if let Query::Log(_) = parse(&rule.expr).map_err(|error| error.to_string())? {
            return Err("expected a metric query, got a log query".to_owned());
        }
        let (datasource, offset_s) =
            (&self.args.datasource, seconds(group.query_offset.as_deref())?.unwrap_or(0));
        let query = json!({
            "refId": "A",
            "queryType": "instant",
            "relativeTimeRange": {"from": offset_s + RANGE_S, "to": offset_s},
            "datasourceUid": datasource,
            "model": {"refId": "A", "datasource": {"type": "loki", "uid": datasource},
                "expr": rule.expr.trim(), "queryType": "instant"},
        });
        let mut labels: Labels = group
            .labels
            .iter()
            .chain(&rule.labels)
            .flatten()
            .map(|(name, text)| (name.clone(), escaped(&template(text))))
            .collect();
        // The uid is stable, so that provisioning a new conversion updates the rules.
        let uid = format!(
            "loki-{:032x}",
            xxhash_rust::xxh3::xxh3_128(json!([datasource, folder, title]).to_string().as_bytes())
        );
        if let Some(metric) = &rule.record {
            let target = self
                .args
                .record_to
                .as_ref()
                .ok_or("it is a recording rule: specify the Prometheus data source with --record-to")?;
            let record = json!({"metric": metric, "from": "A", "targetDatasourceUid": target});
            return Ok(
                json!({"uid": uid, "title": escaped(title), "data": [query], "for": "0s", "record": record,
                    "labels": labels}),
            );
        }
        // Grafana sets `alertname` to the title. This label lets routes still match a rule whose title has a
        // suffix.
        if let Some(name) = rule.alert.as_ref().filter(|name| *name != title) {
            labels.insert("loki_alertname".to_owned(), escaped(name));
        }
        let condition = json!({
            "refId": "B",
            "relativeTimeRange": {"from": 0, "to": 0},
            "datasourceUid": "__expr__",
            "model": {"refId": "B", "datasource": {"type": "__expr__", "uid": "__expr__"}, "type": "math",
                "expression": ANY_VALUE},
        });
        let mut converted = json!({
            "uid": uid,
            "title": escaped(title),
            "data": [query, condition],
            "condition": "B",
            "for": format!("{}s", seconds(rule.pending.as_deref())?.unwrap_or(0)),
            // An empty result is the normal state of a Loki alert.
            "noDataState": "OK",
            "execErrState": "Error",
            "labels": labels,
            "annotations": rule.annotations.iter().flatten().map(|(name, text)| (name.clone(),
                template(text))).collect::<Labels>(),
        });
        if let Some(seconds) = seconds(rule.keep_firing_for.as_deref())? {
            converted["keepFiringFor"] = format!("{seconds}s").into();
        }
        Ok(converted)
    }
}

/// Parses a duration, rounded up to seconds.
fn seconds(text: Option<&str>) -> Result<Option<u64>, String> {
    let Some(text) = text else { return Ok(None) };
    let ns =
        if text == "0" { Some(0) } else { parse_duration_ns(text).and_then(|ns| u64::try_from(ns).ok()) };
    ns.map(|ns| Some(ns.div_ceil(NS_PER_S)))
        .ok_or_else(|| format!("invalid duration {text:?}: expected a value such as 30s or 5m"))
}

/// Returns the name, with a number after it if the folder already has it.
fn unique(known: &mut BTreeSet<(String, String)>, folder: &str, name: &str) -> String {
    let (mut candidate, mut number) = (name.to_owned(), 1);
    while !known.insert((folder.to_owned(), candidate.clone())) {
        number += 1;
        candidate = format!("{name} ({number})");
    }
    candidate
}

/// Grafana expands environment variables in a provisioning file, except in annotations and query models.
fn escaped(text: &str) -> String {
    text.replace('$', "$$")
}

/// In Grafana's templates, the value of a series is that of the query `A`.
fn template(text: &str) -> String {
    let is_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let convert = |action: &str| {
        ["$value", ".Value"].into_iter().fold(action.to_owned(), |action, variable| {
            let (mut converted, mut parts) = (String::new(), action.split(variable));
            converted.extend(parts.next());
            for rest in parts {
                let is_whole = !converted.ends_with(|letter| is_name(letter) || letter == ')')
                    && !rest.starts_with(is_name);
                converted.extend([if is_whole { "$values.A.Value" } else { variable }, rest]);
            }
            converted
        })
    };
    let mut parts = text.split("{{");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |converted, part| match part.split_once("}}") {
        Some((action, rest)) => format!("{converted}{{{{{}}}}}{rest}", convert(action)),
        None => format!("{converted}{{{{{part}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_value_of_the_series_is_replaced_in_templates() {
        let text = "$value: {{ $value }} {{ .Value | humanize }} {{ $labels.Value }} {{$values}} {{ open";
        assert_eq!(
            template(text),
            "$value: {{ $values.A.Value }} {{ $values.A.Value | humanize }} {{ $labels.Value }} {{$values}} \
             {{ open"
        );
    }
}
