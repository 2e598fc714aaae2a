//! `siltstone.v1.Alerts`, and the same changes for the operator.

use super::error::AlertError;
use super::replay::replay;
use super::rule::Rule;
use crate::audit;
use crate::caller::{identify, status_of_auth};
use crate::status::status_of_search;
use prost::Message;
use serde_json::json;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::{CommitIndex, ErrorKind, Permission};
use siltstone_format::manifest::{AlertRecord, Manifest, SettingRecord, StorageVersion};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{self, alerts_server};
use siltstone_runtime::cluster::{Cluster, PeerMethod};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_search::native::SearchEngine;
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, async_trait};

/// Concurrent calls can overshoot these.
const NAMESPACE_RULES_MAX: usize = 1_000;
const RULES_MAX: usize = 10_000;

const NO_DESTINATION: &str =
    "no Alertmanager is configured; an administrator must set --alertmanager or spec.alerts";

#[derive(Clone)]
pub(crate) struct AlertsService {
    pub(crate) engine: SearchEngine,
    pub(crate) metadata: Arc<dyn MetadataClient>,
    pub(crate) authenticator: Arc<dyn Authenticator>,
    pub(crate) has_destination: bool,
}

pub(super) fn owner_of(manifest: &Manifest, namespace: &str) -> Option<String> {
    Some(manifest.owner_of(namespace)?.ok()?.uid)
}

/// An unreadable rule is reported as failing.
fn record_of(setting: &SettingRecord) -> AlertRecord {
    AlertRecord::decode(&setting.value)
        .unwrap_or_else(|error| AlertRecord { error: error.to_string(), ..AlertRecord::default() })
}

/// Summarizes the failing rules for the server's status.
pub(crate) fn problem(manifest: &Manifest) -> Option<String> {
    let failing =
        manifest.alert_rules(None).iter().filter(|rule| !record_of(rule.2).error.is_empty()).count();
    (failing > 0).then(|| format!("failing alert rules: {failing}; see siltstone alert list"))
}

impl AlertsService {
    /// Kubernetes has authorized the operator's resources.
    pub(crate) fn serve_operator(&self, cluster: &Cluster) {
        serve_with(cluster, PeerMethod::PutAlertRule, self, |service, body| async move {
            let v1::OperatorAlertRule { rule, namespace_uid, namespace_created_at_ms } =
                Message::decode(body).map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
            let (mut rule, manifest) = (rule.unwrap_or_default(), service.metadata.manifest());
            if !manifest.is_owned_by(&rule.namespace, &namespace_uid, namespace_created_at_ms) {
                return Err(rejected(
                    ErrorKind::Unsupported,
                    &"the logs still belong to an earlier namespace",
                ));
            }
            let kept = service.keep_unchanged_query(&mut rule).await;
            kept.map_err(|error| rejected(error.kind(), &error))?;
            let status = service.put(rule, true).await.map_err(|error| rejected(error.kind(), &error))?;
            Ok(status.encode_to_vec().into())
        });
        serve_with(cluster, PeerMethod::DeleteAlertRule, self, |service, body| async move {
            let request = Message::decode(body).map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
            let response = service.delete(&request).await.map_err(|error| rejected(error.kind(), &error))?;
            Ok(response.encode_to_vec().into())
        });
    }

    /// An earlier release may have stored the same text, and an unchanged resource keeps its meaning.
    async fn keep_unchanged_query(&self, rule: &mut v1::AlertRule) -> Result<(), AlertError> {
        let as_stored = siltstone_query::from_stored_text(&rule.query);
        if as_stored != rule.query {
            let manifest = self.metadata.linearizable_manifest().await?;
            let setting = manifest.settings.get(AlertRecord::key(&rule.namespace, &rule.name).as_str());
            let stored = setting.map(|setting| record_of(setting).definition.query);
            if stored.is_some_and(|stored| stored == rule.query || stored == as_stored) {
                rule.query = as_stored;
            }
        }
        Ok(())
    }

    async fn authorize(
        &self,
        metadata: &MetadataMap,
        namespace: &str,
        permissions: &[Permission],
    ) -> Result<(), Status> {
        let caller = identify(self.authenticator.as_ref(), metadata).await?;
        let names = BTreeSet::from([namespace.to_owned()]);
        if permissions.contains(&Permission::Read) {
            let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
            scope.check_read([namespace]).map_err(|denied| status_of_search(denied.into()))?;
        }
        if permissions.contains(&Permission::Administer) {
            let scope =
                caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
            if !scope.may_administer(namespace) {
                let user = scope.principal();
                return Err(Status::permission_denied(format!(
                    "permission denied: {user} cannot administer the rule's namespace"
                )));
            }
        }
        Ok(())
    }

    fn status(&self, namespace: &str, name: &str, record: AlertRecord) -> v1::AlertRuleStatus {
        let firing = record.active.values().filter(|alert| alert.is_firing).count() as u32;
        let rule =
            Rule { namespace: namespace.to_owned(), name: name.to_owned(), definition: record.definition };
        let pending = record.active.len() as u32 - firing;
        let error = if self.has_destination { record.error } else { NO_DESTINATION.to_owned() };
        let state = match (firing, pending) {
            _ if !error.is_empty() => "Failing",
            (1.., _) => "Firing",
            (0, 1..) => "Pending",
            (0, 0) => "Inactive",
        };
        v1::AlertRuleStatus { rule: Some(rule.into_wire()), pending, firing, error, state: state.to_owned() }
    }

    /// Retries once, because the evaluator may store the rule's state concurrently.
    async fn put(&self, rule: v1::AlertRule, replace: bool) -> Result<v1::AlertRuleStatus, AlertError> {
        match self.try_put(rule.clone(), replace).await {
            Err(AlertError::Metadata(error)) if error.kind() == ErrorKind::Conflict => {
                self.try_put(rule, replace).await
            }
            result => result,
        }
    }

    /// An unchanged rule is only read. A changed one keeps its alerts until its next evaluation.
    async fn try_put(&self, rule: v1::AlertRule, replace: bool) -> Result<v1::AlertRuleStatus, AlertError> {
        let Rule { namespace, name, definition } = Rule::new(rule)?;
        let (manifest, key) =
            (self.metadata.linearizable_manifest().await?, AlertRecord::key(&namespace, &name));
        if definition.samples && manifest.storage_version() < StorageVersion::V4 {
            return Err(AlertError::SamplesNeedUpgrade);
        }
        let setting = manifest.settings.get(key.as_str());
        let changed_at = setting.map_or(CommitIndex(0), |setting| setting.changed_at);
        let known = setting.map(|setting| record_of(setting));
        let record = AlertRecord {
            definition,
            owner: owner_of(&manifest, &namespace),
            ..known.clone().unwrap_or_default()
        };
        if known.as_ref() != Some(&record) {
            if known.is_some() && !replace {
                return Err(AlertError::Exists);
            }
            for (of, most, scope) in
                [(Some(&*namespace), NAMESPACE_RULES_MAX, "namespace"), (None, RULES_MAX, "cluster")]
            {
                if known.is_none() && manifest.alert_rules(of).len() >= most {
                    return Err(AlertError::TooMany { most, scope });
                }
            }
            self.metadata.put_setting(&key, Some(record.encode()?), Some(changed_at)).await?;
        }
        Ok(self.status(&namespace, &name, record))
    }

    async fn delete(
        &self,
        request: &v1::DeleteAlertRuleRequest,
    ) -> Result<v1::DeleteAlertRuleResponse, AlertError> {
        let key = AlertRecord::key(&request.namespace, &request.name);
        let deleted = self.metadata.linearizable_manifest().await?.settings.contains_key(key.as_str());
        if deleted {
            self.metadata.put_setting(&key, None, None).await?;
        }
        Ok(v1::DeleteAlertRuleResponse { deleted })
    }
}

fn note(rule: &v1::AlertRule) {
    audit::note_change(
        &rule.namespace,
        || json!({"name": rule.name, "samples": rule.samples.then_some(true)}),
    );
    audit::note_query(|| rule.query.clone());
}

#[async_trait]
impl alerts_server::Alerts for AlertsService {
    async fn put_alert_rule(
        &self,
        request: Request<v1::PutAlertRuleRequest>,
    ) -> Result<Response<v1::AlertRuleStatus>, Status> {
        let (metadata, _, v1::PutAlertRuleRequest { rule, replace }) = request.into_parts();
        let rule = rule.unwrap_or_default();
        note(&rule);
        self.authorize(&metadata, &rule.namespace, &[Permission::Read, Permission::Administer]).await?;
        Ok(Response::new(self.put(rule, replace).await?))
    }

    async fn delete_alert_rule(
        &self,
        request: Request<v1::DeleteAlertRuleRequest>,
    ) -> Result<Response<v1::DeleteAlertRuleResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        audit::note_change(&request.namespace, || json!({"name": request.name}));
        self.authorize(&metadata, &request.namespace, &[Permission::Administer]).await?;
        Ok(Response::new(self.delete(&request).await?))
    }

    async fn list_alert_rules(
        &self,
        request: Request<v1::ListAlertRulesRequest>,
    ) -> Result<Response<v1::ListAlertRulesResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let only = Some(request.get_ref().namespace.as_str()).filter(|name| !name.is_empty());
        let manifest = self.metadata.manifest();
        let rules = manifest.alert_rules(only);
        let names = rules.iter().map(|rule| rule.0).chain(only).map(str::to_owned).collect();
        let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        if only.is_some() {
            scope.check_read(only).map_err(|denied| status_of_search(denied.into()))?;
        }
        let rules = rules.into_iter().filter(|rule| scope.may_read(rule.0));
        let rules = rules.map(|(namespace, name, setting)| {
            let mut record = record_of(setting);
            if record.owner.as_ref().is_some_and(|uid| !manifest.is_owner_or_heir_of(namespace, uid)) {
                record = AlertRecord { error: AlertError::FormerOwner.to_string(), ..AlertRecord::default() };
            }
            self.status(namespace, name, record)
        });
        Ok(Response::new(v1::ListAlertRulesResponse { rules: rules.collect() }))
    }

    async fn test_alert_rule(
        &self,
        request: Request<v1::TestAlertRuleRequest>,
    ) -> Result<Response<v1::TestAlertRuleResponse>, Status> {
        let (metadata, _, v1::TestAlertRuleRequest { rule, start_ns, end_ns }) = request.into_parts();
        let rule = rule.unwrap_or_default();
        note(&rule);
        audit::note_range(Some(start_ns), Some(end_ns));
        self.authorize(&metadata, &rule.namespace, &[Permission::Read]).await?;
        Ok(Response::new(replay(&self.engine, &Rule::new(rule)?, start_ns, end_ns).await?))
    }
}
