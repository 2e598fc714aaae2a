//! Replays a rule over the past.

use super::error::AlertError;
use super::evaluate::{Evaluation, RuleWindow};
use super::rule::{ActiveAlerts, Rule};
use siltstone_proto::v1::{ReplayedAlert, TestAlertRuleResponse};
use siltstone_search::native::SearchEngine;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A week at one evaluation a minute.
const EVALUATIONS_MAX: u64 = 10_080;
const TIME_MAX: Duration = Duration::from_secs(600);

/// Keeps the response below the usual message limit.
const REPLAYED_ALERTS_MAX: usize = 500;

pub(super) async fn replay(
    engine: &SearchEngine,
    rule: &Rule,
    start_ns: i64,
    end_ns: i64,
) -> Result<TestAlertRuleResponse, AlertError> {
    let every_ns = rule.definition.every_ns;
    let evaluations = end_ns.abs_diff(start_ns).div_ceil(every_ns.unsigned_abs());
    if start_ns >= end_ns || evaluations > EVALUATIONS_MAX {
        return Err(AlertError::Invalid(format!(
            "the time range of a test must have 1 to {EVALUATIONS_MAX} evaluations"
        )));
    }
    let mut response = TestAlertRuleResponse::default();
    let (mut before, mut firing) = (ActiveAlerts::new(), BTreeMap::<u64, usize>::new());
    let (mut common_hints, mut first_warning) = (None, None);
    let began = Instant::now();
    for left in (0..evaluations as i64).rev() {
        if response.alerts.len() >= REPLAYED_ALERTS_MAX || began.elapsed() > TIME_MAX {
            response.hints.push("the test stopped early, at its limit of alerts or time".to_owned());
            break;
        }
        let window = RuleWindow { engine, rule, end_ns: end_ns - left * every_ns };
        let Evaluation { mut rows, active, hints, warning } = window.evaluate(&before).await?;
        for (_, index) in firing.extract_if(.., |row, _| !active.contains_key(row)) {
            response.alerts[index].resolved_ns = Some(window.end_ns);
        }
        rows.retain(|row, _| active[row].is_firing && !firing.contains_key(row));
        window.add_samples(&mut rows).await;
        for (fingerprint, row) in rows {
            firing.insert(fingerprint, response.alerts.len());
            let [labels, annotations] = [row.labels, row.annotations].map(|all| all.into_iter().collect());
            response.alerts.push(ReplayedAlert {
                labels,
                annotations,
                fired_ns: window.end_ns,
                resolved_ns: None,
            });
        }
        // A hint for only some windows is about their entries, not about the rule.
        common_hints.get_or_insert_with(|| hints.clone()).retain(|hint| hints.contains(hint));
        first_warning = first_warning.or(warning);
        before = active;
        response.evaluations += 1;
    }
    response.hints.extend(common_hints.into_iter().flatten().chain(first_warning));
    Ok(response)
}
