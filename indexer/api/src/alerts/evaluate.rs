//! Runs a rule's query for one window, and turns the result into alerts.

use super::error::AlertError;
use super::rule::{
    ALERTS_MAX, ActiveAlerts, DAY_NS, LABEL_BYTES_MAX, Labels, Rule, add_column, counting, fingerprint,
};
use crate::convert::wire_changes;
use crate::table::wire_table_row;
use siltstone_core::{NamespaceSet, Principal, ReadScope};
use siltstone_query::{Expr, Field, Literal, ParseOptions, Pipeline, Predicate, from_stored_text, parse};
use siltstone_render::table::cell_text;
use siltstone_render::{explanation, suspects_summary, time_text};
use siltstone_search::changes::example_of;
use siltstone_search::native::{
    ChangesParams, ColumnKind, QueryRequest, QueryResponse, ResponseInfo, RowsRequest, SearchEngine,
};
use siltstone_search::query::Order;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(20);

/// The metadata group sends a message every second. An older view would lack entries, and resolve alerts.
const VIEW_AGE_MAX: Duration = Duration::from_secs(10);

/// A rule is evaluated 10,000 times a week, so it needs more evidence than a user who asks once.
const SUSPECT_SCORE_MIN: f64 = 25.0;
/// Two slow requests can reach that score, because every service that they pass through reports them.
const AFFECTED_MIN: u64 = 5;

/// Samples take a search for each alert.
const SAMPLED_ALERTS_MAX: usize = 10;
const SAMPLE_LINES: u32 = 3;
const SAMPLES_TIMEOUT: Duration = Duration::from_secs(2);

/// A row of a rule's result.
pub(super) struct AlertRow {
    pub(super) labels: Labels,
    pub(super) annotations: Labels,
    /// A query for its entries.
    query: String,
}

pub(super) struct Evaluation {
    /// By fingerprint.
    pub(super) rows: BTreeMap<u64, AlertRow>,
    pub(super) active: ActiveAlerts,
    pub(super) hints: Vec<String>,
    /// Why the rows are not all that the user expects.
    pub(super) warning: Option<String>,
}

/// One window of a rule.
pub(super) struct RuleWindow<'a> {
    pub(super) engine: &'a SearchEngine,
    pub(super) rule: &'a Rule,
    pub(super) end_ns: i64,
}

impl RuleWindow<'_> {
    fn scope(&self) -> ReadScope {
        let namespaces = NamespaceSet::Only([self.rule.namespace.clone()].into());
        ReadScope::from_authenticator(Principal(format!("alert rule {}", self.rule.name)), namespaces)
    }

    const fn start_ns(&self) -> i64 {
        self.end_ns.saturating_sub(self.rule.definition.window_ns)
    }

    fn request(&self, query: &str) -> QueryRequest {
        QueryRequest {
            namespaces: vec![self.rule.namespace.clone()],
            query: query.to_owned(),
            start_ns: Some(self.start_ns()),
            end_ns: Some(self.end_ns),
            ..QueryRequest::default()
        }
    }

    pub(super) async fn evaluate(&self, before: &ActiveAlerts) -> Result<Evaluation, AlertError> {
        let found = async {
            match self.rule.definition.baseline_ns {
                Some(baseline_ns) => self.incident(baseline_ns, before).await,
                None => self.table_rows().await,
            }
        };
        let (rows, info) = timeout(TIMEOUT, Box::pin(found)).await.map_err(|_| AlertError::Timeout)??;
        if info.view_age > VIEW_AGE_MAX {
            return Err(AlertError::StaleView);
        }
        let warning = match rows.len() > ALERTS_MAX {
            true => Some(format!("the result has more than {ALERTS_MAX} rows; the others are omitted")),
            false => (!info.unknown_namespaces.is_empty()).then(|| "the namespace has no logs".to_owned()),
        };
        // A new row must not displace an active one, which would resolve it.
        let rows = rows.into_iter().map(|row| (fingerprint(&row.labels), row));
        let (known, new): (Vec<_>, Vec<_>) = rows.partition(|(row, _)| before.contains_key(row));
        let rows = BTreeMap::from_iter(known.into_iter().chain(new).take(ALERTS_MAX));
        let active = self.rule.advance(before, rows.keys().copied(), self.end_ns);
        Ok(Evaluation { rows, active, hints: info.hints, warning })
    }

    async fn table_rows(&self) -> Result<(Vec<AlertRow>, ResponseInfo), AlertError> {
        let mut request = self.request(&from_stored_text(&self.rule.definition.query));
        if !matches!(self.engine.pipeline(&request), Some(Pipeline::Stats(_))) {
            request.query = counting(&request.query);
        }
        let entries = before_stats(&request.query).to_owned();
        let QueryResponse { found, info } = self.engine.table(&self.scope(), request.into()).await?;
        if info.is_truncated {
            return Err(AlertError::Truncated);
        }
        let rows = found.rows.into_iter().map(|cells| {
            let mut row =
                AlertRow { labels: self.rule.labels(), annotations: Labels::new(), query: entries.clone() };
            for (column, cell) in found.columns.iter().zip(wire_table_row(cells).cells) {
                let value = cell_text(&cell);
                if column.kind == ColumnKind::Group {
                    add_column(&mut row.labels, &column.name, &value);
                    row.query += &format!(" | where {}", condition(&column.name, value));
                } else {
                    add_column(&mut row.annotations, &column.name, &value);
                }
            }
            row
        });
        Ok((rows.collect(), info))
    }

    async fn incident(
        &self,
        baseline_ns: i64,
        before: &ActiveAlerts,
    ) -> Result<(Vec<AlertRow>, ResponseInfo), AlertError> {
        // An incident is found only while it began in the last third of the baseline, so that grows with it.
        let age_ns = before.values().next().map_or(0, |active| self.end_ns.saturating_sub(active.since_ns));
        let baseline_ns = age_ns.saturating_mul(4).max(baseline_ns).min(DAY_NS);
        let query = from_stored_text(&self.rule.definition.query);
        let request = QueryRequest {
            start_ns: Some(self.start_ns().saturating_sub(baseline_ns)),
            ..self.request(&query)
        };
        let params =
            ChangesParams { request, new_since_ns: Some(self.start_ns()), limit: 1, all_patterns: false };
        let result = self.engine.changes(&self.scope(), params).await?;
        let is_repeated = result.found.diagnosis.affected >= AFFECTED_MIN;
        let (info, response) = (result.info.clone(), wire_changes(result));
        let is_firing = before.values().any(|alert| alert.is_firing);
        let annotations = match response.suspects.first() {
            // The suspect is not a label, because a change in the ranking would resolve the alert.
            Some(first) if first.score >= SUSPECT_SCORE_MIN && is_repeated || is_firing => {
                let names = [("suspect", first.deployment.clone()), ("summary", suspects_summary(&response))];
                // The explanation quotes log lines.
                let description =
                    self.rule.definition.samples.then(|| ("description", explanation(&response)));
                names.into_iter().chain(description).collect()
            }
            _ if response.suspects_incomplete => return Err(AlertError::Incomplete),
            // A total outage is not a recovery.
            _ if is_firing
                && response.count == 0
                && matches!(query.trim(), "" | "*")
                && age_ns < DAY_NS / 4 =>
            {
                vec![("summary", "the namespace stopped logging during the incident".to_owned())]
            }
            _ => return Ok((Vec::new(), info)),
        };
        let annotations = annotations.into_iter().map(|(name, text)| (name.to_owned(), text)).collect();
        Ok((vec![AlertRow { labels: self.rule.labels(), annotations, query }], info))
    }

    /// Adds the newest lines of some rows, if the rule asks for them. An alert is sent even if that fails.
    pub(super) async fn add_samples(&self, rows: &mut BTreeMap<u64, AlertRow>) {
        let add = async {
            for row in rows.values_mut().take(SAMPLED_ALERTS_MAX) {
                let request = RowsRequest {
                    limit: SAMPLE_LINES,
                    order: Order::Newest,
                    ..self.request(&row.query).into()
                };
                let Ok(result) = self.engine.search(&self.scope(), request).await else { continue };
                let lines = Vec::from_iter(result.found.iter().map(|found| example_of(&found.entry)));
                row.annotations.extend((!lines.is_empty()).then(|| ("samples".to_owned(), lines.join("\n"))));
            }
        };
        if self.rule.definition.samples && self.rule.definition.baseline_ns.is_none() {
            let _ = timeout(SAMPLES_TIMEOUT, Box::pin(add)).await;
        }
    }

    /// Returns the address of a row's entries in the web UI. An incident is shown from its first window.
    pub(super) fn link(&self, base_url: &str, row: &AlertRow, since_ns: i64) -> String {
        let first =
            Self { end_ns: self.rule.definition.baseline_ns.map_or(self.end_ns, |_| since_ns), ..*self };
        let parameters = [
            ("view", self.rule.definition.baseline_ns.map_or("lines", |_| "changes")),
            ("namespace", &self.rule.namespace),
            ("query", &row.query),
            ("since", &time_text(first.start_ns(), 3)),
            ("until", &time_text(self.end_ns, 3)),
        ];
        let parameters = form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish();
        format!("{}/?{parameters}", base_url.trim_end_matches('/'))
    }
}

/// Returns the part of a query that selects entries.
fn before_stats(query: &str) -> &str {
    let mut starts = query.rmatch_indices('|').map(|(at, _)| query[..at].trim());
    let selects_entries = |start: &&str| {
        parse(start, &ParseOptions { now_ns: 0 })
            .is_ok_and(|start| !matches!(start.pipeline, Some(Pipeline::Stats(_))))
    };
    starts.find(selects_entries).filter(|start| !start.is_empty()).unwrap_or("*")
}

/// A value from the logs is quoted as the query language requires.
fn condition(column: &str, value: String) -> String {
    if value.is_empty() {
        return format!("-{column}:*");
    }
    let predicate = if value.len() > LABEL_BYTES_MAX {
        Predicate::Exists
    } else {
        Predicate::Equals(Literal::bare(value))
    };
    Expr::Field(Field::Pod, predicate).to_string().replacen("pod", column, 1)
}
