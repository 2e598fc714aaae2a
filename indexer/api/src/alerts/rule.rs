//! Validates rules, labels their alerts, and moves those from pending to firing. Pure.

use super::error::AlertError;
use siltstone_core::units::{parse_duration_ns, write_duration};
use siltstone_format::manifest::{ActiveAlert, AlertDefinition, is_namespace_name};
use siltstone_proto::v1;
use siltstone_query::{GroupKey, ParseOptions, Pipeline, from_stored_text, parse, to_stored_text};
use std::collections::BTreeMap;

pub(super) const SECOND_NS: i64 = 1_000_000_000;
const HOUR_NS: i64 = 3_600 * SECOND_NS;
pub(super) const DAY_NS: i64 = 24 * HOUR_NS;

/// With these limits, a rule and its state fit into a setting.
const NAME_BYTES_MAX: usize = 63;
const QUERY_BYTES_MAX: usize = 4_096;
const LABELS_MAX: usize = 16;
pub(super) const LABEL_BYTES_MAX: usize = 200;
pub(super) const ALERTS_MAX: usize = 100;

/// Routes rely on these, so neither a rule nor its logs can set them.
const RESERVED_LABELS: [&str; 2] = ["alertname", "namespace"];

pub(super) type Labels = BTreeMap<String, String>;
pub(super) type ActiveAlerts = BTreeMap<u64, ActiveAlert>;

/// A valid rule.
pub(super) struct Rule {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) definition: AlertDefinition,
}

fn require(holds: bool, reason: &str) -> Result<(), AlertError> {
    if holds { Ok(()) } else { Err(AlertError::Invalid(reason.to_owned())) }
}

fn duration_ns(field: &str, text: &str, default_ns: i64, [least, most]: [i64; 2]) -> Result<i64, AlertError> {
    let parsed = if text.is_empty() { Some(default_ns) } else { parse_duration_ns(text) };
    parsed.filter(|ns| (least..=most).contains(ns)).ok_or_else(|| {
        let [least, most] = [least, most].map(write_duration);
        AlertError::Invalid(format!("`{field}` must be a duration from {least} to {most}"))
    })
}

fn check_query(text: &str, suspects: bool) -> Result<(), AlertError> {
    if text.is_empty() {
        return require(suspects, "it needs a query, or suspects");
    }
    require(text.len() <= QUERY_BYTES_MAX, "the query is longer than 4 KiB")?;
    require(!siltstone_logql::is_logql(text), "the query is LogQL; use a native query")?;
    let query = parse(text, &ParseOptions { now_ns: 0 })
        .map_err(|error| AlertError::Invalid(shortened(&error.to_string(), 1_000)))?;
    require(query.near.is_none(), "near: ranks all entries, so it cannot be a condition")?;
    match &query.pipeline {
        _ if suspects => require(query.is_only_filter(), "with suspects, the query can only be a filter"),
        Some(Pipeline::Stats(stats)) => {
            let has_time = stats.by.iter().any(|key| matches!(key, GroupKey::Time { .. }));
            require(!has_time, "time() would make each bucket an alert; set the window instead")?;
            let has_keys = (0..stats.by.len()).all(|key| stats.output.contains(&key));
            require(has_keys, "the result must keep its group keys, which identify the alerts")
        }
        _ => require(
            parse(&counting(text), &ParseOptions { now_ns: 0 }).is_ok(),
            "the query must be a filter or have stats",
        ),
    }
}

/// Turns a filter into a query that has a row while there are matches.
pub(super) fn counting(filter: &str) -> String {
    format!("{filter} | stats count() as matches | where matches > 0")
}

pub(super) fn shortened(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].to_owned()
}

/// Converts a column's name to one that every version of Alertmanager accepts.
pub(super) fn label_name(column: &str) -> String {
    let name = shortened(column, NAME_BYTES_MAX).replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    let name = name.trim_matches('_');
    if name.starts_with(char::is_alphabetic) { name.to_owned() } else { format!("_{name}") }
}

/// Adds a column's value without replacing another.
pub(super) fn add_column(labels: &mut Labels, column: &str, value: &str) {
    let mut name = label_name(column);
    while labels.get(&name).is_some_and(|other| other != value) {
        name.insert_str(0, "exported_");
    }
    // Long values must stay distinct, because they identify alerts.
    let digest = (value.len() > LABEL_BYTES_MAX)
        .then(|| format!("…{:.8}", blake3::hash(value.as_bytes()).to_hex().as_str()));
    labels.extend(
        (!value.is_empty()).then(|| (name, shortened(value, LABEL_BYTES_MAX) + &digest.unwrap_or_default())),
    );
}

pub(super) fn fingerprint(labels: &Labels) -> u64 {
    let hash = blake3::hash(serde_json::json!(labels).to_string().as_bytes());
    u64::from_le_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

impl Rule {
    pub(super) fn new(wire: v1::AlertRule) -> Result<Self, AlertError> {
        let v1::AlertRule {
            namespace,
            name,
            query,
            suspects,
            every,
            window,
            pending_for,
            baseline,
            labels,
            samples,
        } = wire;
        require(is_namespace_name(&namespace), "it needs the name of exactly one namespace")?;
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        require(
            is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()),
            "a name has 1 to 63 letters, digits and characters of -_.",
        )?;
        check_query(&query, suspects)?;
        require(labels.len() <= LABELS_MAX, "it has more than 16 labels")?;
        for (name, value) in &labels {
            require(
                !RESERVED_LABELS.contains(&name.as_str()),
                "the labels alertname and namespace are reserved",
            )?;
            require(
                label_name(name) == *name,
                "a label's name has letters and digits, joined by underscores",
            )?;
            require((1..=LABEL_BYTES_MAX).contains(&value.len()), "a label's value has 1 to 200 bytes")?;
        }
        require(suspects || baseline.is_empty(), "a baseline requires suspects")?;
        let every_ns = duration_ns("every", &every, 60 * SECOND_NS, [SECOND_NS, HOUR_NS])?;
        let window_ns = duration_ns("window", &window, every_ns.max(300 * SECOND_NS), [SECOND_NS, DAY_NS])?;
        let baseline_ns =
            duration_ns("baseline", &baseline, (6 * window_ns).clamp(HOUR_NS, DAY_NS), [window_ns, DAY_NS])?;
        let definition = AlertDefinition {
            query: to_stored_text(&query),
            every_ns,
            window_ns,
            for_ns: duration_ns("for", &pending_for, 0, [0, DAY_NS])?,
            baseline_ns: suspects.then_some(baseline_ns),
            labels: labels.into_iter().collect(),
            samples,
        };
        Ok(Self { namespace, name, definition })
    }

    pub(super) fn into_wire(self) -> v1::AlertRule {
        let AlertDefinition { query, every_ns, window_ns, for_ns, baseline_ns, labels, samples } =
            self.definition;
        v1::AlertRule {
            namespace: self.namespace,
            name: self.name,
            query: from_stored_text(&query),
            suspects: baseline_ns.is_some(),
            every: write_duration(every_ns),
            window: write_duration(window_ns),
            pending_for: write_duration(for_ns),
            baseline: baseline_ns.map(write_duration).unwrap_or_default(),
            labels: labels.into_iter().collect(),
            samples,
        }
    }

    /// The labels that all its alerts have.
    pub(super) fn labels(&self) -> Labels {
        let reserved =
            RESERVED_LABELS.map(str::to_owned).into_iter().zip([self.name.clone(), self.namespace.clone()]);
        self.definition.labels.clone().into_iter().chain(reserved).collect()
    }

    /// Returns the state after an evaluation that found the rows with these fingerprints.
    pub(super) fn advance(
        &self,
        before: &ActiveAlerts,
        rows: impl Iterator<Item = u64>,
        at_ns: i64,
    ) -> ActiveAlerts {
        let next = |row: u64| {
            let known =
                before.get(&row).copied().unwrap_or(ActiveAlert { since_ns: at_ns, is_firing: false });
            let is_due = at_ns.saturating_sub(known.since_ns) >= self.definition.for_ns;
            (row, ActiveAlert { is_firing: known.is_firing || is_due, ..known })
        };
        rows.map(next).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_is_a_field_filter_in_a_new_rule_and_words_in_one_of_an_earlier_release() {
        let [namespace, name, query] = ["shop", "errors", "status=500"].map(str::to_owned);
        let mut rule = Rule::new(v1::AlertRule { namespace, name, query, ..Default::default() }).unwrap();
        assert_eq!(rule.definition.query, "(status:[500])");
        rule.definition.query = "status=500".to_owned();
        assert_eq!(Rule::new(rule.into_wire()).unwrap().definition.query, r"status\=500");
    }

    #[test]
    fn columns_cannot_replace_labels_or_merge_alerts() {
        let of = |column: &str, value: &str| {
            let mut labels = Labels::from([("namespace".to_owned(), "shop".to_owned())]);
            add_column(&mut labels, column, value);
            labels
        };
        let forged = of("namespace.", "bank");
        assert_eq!([&forged["namespace"], &forged["exported_namespace"]], ["shop", "bank"]);
        let long = "é".repeat(LABEL_BYTES_MAX);
        assert_ne!(fingerprint(&of("path", &long)), fingerprint(&of("path", &format!("{long}x"))));
        assert_eq!(
            ["count()", "http.status", "5xx", "é"].map(label_name),
            ["count", "http_status", "_5xx", "_"]
        );
    }
}
