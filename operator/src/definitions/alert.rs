//! What the controller needs to know about `LogAlert`. Pure.

use super::resource::{ClusterResponse, Definition, READY, WAITING, failure_of};
use crate::crd::{Condition, LogAlert, LogAlertSpec, LogAlertStatus, SearchCluster};
use jiff::Timestamp;
use kube::api::ObjectMeta;
use kube::{Api, Client, ResourceExt};
use prost::Message;
use siltstone_proto::peer::{DELETE_ALERT_RULE_METHOD, PUT_ALERT_RULE_METHOD};
use siltstone_proto::v1::{AlertRule, AlertRuleStatus, DeleteAlertRuleRequest, OperatorAlertRule};

impl Definition for LogAlert {
    const KIND: &'static str = "LogAlert";
    const FINALIZER: &'static str = "siltstone.dev/alert";
    type Response = AlertRuleStatus;
    type Status = LogAlertStatus;

    fn api(&self, client: Client) -> Api<Self> {
        Api::namespaced(client, &self.namespace().unwrap_or_default())
    }

    fn put(&self, namespace: Option<&ObjectMeta>) -> (&'static str, Vec<u8>) {
        let LogAlertSpec { query, suspects, every, window, pending_for, baseline, labels, samples } =
            self.spec.clone();
        let rule = AlertRule {
            namespace: self.namespace().unwrap_or_default(),
            name: self.name_any(),
            query: query.unwrap_or_default(),
            suspects: suspects.unwrap_or_default(),
            every: every.unwrap_or_default(),
            window: window.unwrap_or_default(),
            pending_for: pending_for.unwrap_or_default(),
            baseline: baseline.unwrap_or_default(),
            labels: labels.into_iter().collect(),
            samples: samples.unwrap_or_default(),
        };
        let created = namespace.and_then(|namespace| namespace.creation_timestamp.as_ref());
        let request = OperatorAlertRule {
            rule: Some(rule),
            namespace_uid: namespace.and_then(|namespace| namespace.uid.clone()).unwrap_or_default(),
            namespace_created_at_ms: created.map_or(i64::MAX, |time| time.0.as_millisecond()),
        };
        (PUT_ALERT_RULE_METHOD, request.encode_to_vec())
    }

    fn removal(&self) -> (&'static str, Vec<u8>) {
        let request =
            DeleteAlertRuleRequest { namespace: self.namespace().unwrap_or_default(), name: self.name_any() };
        (DELETE_ALERT_RULE_METHOD, request.encode_to_vec())
    }

    fn decode(body: &[u8]) -> Option<AlertRuleStatus> {
        AlertRuleStatus::decode(body).ok()
    }

    fn current_status(&self) -> Option<&LogAlertStatus> {
        self.status.as_ref()
    }

    fn next_status(
        &self,
        responses: &[ClusterResponse<AlertRuleStatus>],
        now: Timestamp,
    ) -> (LogAlertStatus, bool) {
        let statuses = responses.iter().flat_map(|(_, response)| response);
        let worst = statuses.max_by_key(|status| (!status.error.is_empty(), status.firing, status.pending));
        let (phase, message) = failure_of(responses)
            .or_else(|| worst.map(|status| (status.state.as_str(), status.error.clone())))
            .unwrap_or_else(|| (WAITING, "no running SearchCluster has spec.alerts".to_owned()));
        let before = self.status.as_ref().map_or(&[][..], |status| &status.conditions);
        let ready = Condition::new(READY, message.is_empty(), phase, message, self.metadata.generation)
            .after(before, now);
        (LogAlertStatus { phase: phase.to_owned(), conditions: vec![ready] }, phase != WAITING)
    }

    fn is_used_by(cluster: &SearchCluster) -> bool {
        cluster.spec.alerts.is_some()
    }
}
