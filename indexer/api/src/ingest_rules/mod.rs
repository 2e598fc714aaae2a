//! `siltstone.v1.IngestRules`.
//!
//! Not handled here: applying rules to arriving entries (`siltstone-ingest`).

mod counts;
mod dry_run;

pub(crate) use counts::serve_counts;

use crate::Backend;
use crate::audit;
use crate::caller::{AuthenticatedCaller, identify, status_of_auth};
use crate::status::status_of;
use serde_json::json;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_core::CommitIndex;
use siltstone_format::manifest::{
    IngestRule, Manifest, RuleAction, RuleSource, StorageVersion, is_namespace_name,
};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_proto::v1::{self, ingest_rules_server};
use siltstone_rules::{RuleDefinition, RuleError, RuleSet, encode_rules};
use siltstone_runtime::roles::Role;
use siltstone_search::native::SearchEngine;
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, async_trait};

pub(crate) struct IngestRulesService {
    pub(crate) backend: Backend,
    pub(crate) engine: SearchEngine,
    pub(crate) authenticator: Arc<dyn Authenticator>,
}

fn invalid(error: RuleError) -> Status {
    status_of(error.kind(), &error)
}

fn failed(error: ClientError) -> Status {
    status_of(error.kind(), &error)
}

fn rule_of(wire: Option<v1::IngestRule>) -> Result<(String, IngestRule), Status> {
    let v1::IngestRule { namespace, name, query, action, keep_percent, values, regex } =
        wire.unwrap_or_default();
    // The query and the expression may contain the values that must not be logged.
    audit::note_change(&namespace, || json!({"name": name, "action": action}));
    let rule =
        RuleDefinition { name, query, action, keep_percent, values, regex }.try_into().map_err(invalid)?;
    Ok((namespace, rule))
}

fn wire_status(namespace: &str, source: RuleSource, rule: IngestRule) -> v1::IngestRuleStatus {
    let RuleDefinition { name, query, action, keep_percent, values, regex } = rule.into();
    let rule =
        v1::IngestRule { namespace: namespace.to_owned(), name, query, action, keep_percent, values, regex };
    v1::IngestRuleStatus { rule: Some(rule), source: source.as_str().to_owned(), ..Default::default() }
}

/// Returns the status of a rule that has seen no entry.
fn initial_status(
    manifest: &Manifest,
    namespace: &str,
    source: RuleSource,
    rule: IngestRule,
) -> v1::IngestRuleStatus {
    // A mask is never suspended, and its expression is slow to compile.
    let discards = !matches!(rule.action, RuleAction::Mask(_));
    let rules = discards.then(|| RuleSet::new(namespace, std::slice::from_ref(&rule)).ok()).flatten();
    v1::IngestRuleStatus {
        missing_fields: rules.iter().flat_map(|rules| rules.missing_fields(0)).map(str::to_owned).collect(),
        is_namespace_unknown: manifest.namespace_by_name(namespace).is_none(),
        ..wire_status(namespace, source, rule)
    }
}

fn stored(manifest: &Manifest, source: RuleSource, namespace: &str) -> Result<Vec<IngestRule>, Status> {
    let rules =
        manifest.ingest_rules(source, namespace).map(|setting| IngestRule::decode_all(&setting.value));
    Ok(rules.transpose().map_err(|error| Status::internal(error.to_string()))?.unwrap_or_default())
}

impl IngestRulesService {
    async fn caller(&self, metadata: &MetadataMap) -> Result<AuthenticatedCaller, Status> {
        identify(self.authenticator.as_ref(), metadata).await
    }

    /// Replaces or removes a rule. Returns whether that changed anything.
    async fn change(
        &self,
        caller: &AuthenticatedCaller,
        (namespace, name): (&str, &str),
        new: Option<IngestRule>,
        may_replace: bool,
    ) -> Result<bool, Status> {
        let names = BTreeSet::from([namespace.to_owned()]);
        let scope =
            caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        if !scope.may_administer(namespace) {
            let user = scope.principal();
            return Err(Status::permission_denied(format!(
                "permission denied: {user} cannot administer the rule's namespace"
            )));
        }
        if !is_namespace_name(namespace) {
            return Err(Status::invalid_argument("an ingest rule needs the name of exactly one namespace"));
        }
        let metadata = self.backend.views.metadata();
        let manifest = metadata.linearizable_manifest().await.map_err(failed)?;
        // The version is raised once no older indexer runs, which would ignore the rule.
        if new.is_some() && manifest.storage_version() < StorageVersion::V3 {
            return Err(Status::failed_precondition(
                "ingest rules require storage version 3: upgrade all servers, and wait until it is raised",
            ));
        }
        let before = stored(&manifest, RuleSource::Api, namespace)?;
        let mut rules = before.clone();
        match (before.iter().position(|rule| rule.name == name), new) {
            (Some(at), Some(new)) if may_replace || rules[at] == new => rules[at] = new,
            (Some(_), Some(_)) => {
                return Err(Status::already_exists("a different ingest rule has this name"));
            }
            (Some(at), None) => drop(rules.remove(at)),
            _ if stored(&manifest, RuleSource::Resource, namespace)?.iter().any(|rule| rule.name == name) => {
                return Err(Status::failed_precondition(
                    "the LogNamespace defines this rule; change it there",
                ));
            }
            (None, new) => rules.extend(new),
        }
        if rules != before {
            let value = (!rules.is_empty()).then(|| encode_rules(&rules)).transpose().map_err(invalid)?;
            let known = manifest.ingest_rules(RuleSource::Api, namespace);
            let expected = known.map_or(CommitIndex(0), |setting| setting.changed_at);
            metadata
                .put_setting(&RuleSource::Api.key(namespace), value, Some(expected))
                .await
                .map_err(failed)?;
        }
        Ok(rules != before)
    }
}

#[async_trait]
impl ingest_rules_server::IngestRules for IngestRulesService {
    async fn put_ingest_rule(
        &self,
        request: Request<v1::PutIngestRuleRequest>,
    ) -> Result<Response<v1::IngestRuleStatus>, Status> {
        let (metadata, _, v1::PutIngestRuleRequest { rule, replace }) = request.into_parts();
        let caller = self.caller(&metadata).await?;
        let (namespace, rule) = rule_of(rule)?;
        let is_changed = self.change(&caller, (&namespace, &rule.name), Some(rule.clone()), replace).await?;
        let manifest = self.backend.views.metadata().manifest();
        let rules = vec![initial_status(&manifest, &namespace, RuleSource::Api, rule)];
        let mut list = v1::ListIngestRulesResponse { rules, hints: Vec::new() };
        // A rule that existed already may have seen its fields.
        if !is_changed {
            counts::add_counts(&self.backend, &mut list).await;
        }
        Ok(Response::new(list.rules.remove(0)))
    }

    async fn delete_ingest_rule(
        &self,
        request: Request<v1::DeleteIngestRuleRequest>,
    ) -> Result<Response<v1::DeleteIngestRuleResponse>, Status> {
        let (metadata, _, v1::DeleteIngestRuleRequest { namespace, name }) = request.into_parts();
        audit::note_change(&namespace, || json!({"name": name}));
        let deleted = self.change(&self.caller(&metadata).await?, (&namespace, &name), None, false).await?;
        Ok(Response::new(v1::DeleteIngestRuleResponse { deleted }))
    }

    async fn list_ingest_rules(
        &self,
        request: Request<v1::ListIngestRulesRequest>,
    ) -> Result<Response<v1::ListIngestRulesResponse>, Status> {
        let (caller, only) = (self.caller(request.metadata()).await?, &request.get_ref().namespace);
        let manifest = self.backend.views.metadata().linearizable_manifest().await.map_err(failed)?;
        let mut names: BTreeSet<String> = match only.is_empty() {
            true => manifest.namespaces_with_rules().map(str::to_owned).collect(),
            false => [only.clone()].into(),
        };
        let reads = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        let administers =
            caller.administer_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        names.retain(|name| reads.may_read(name) || administers.may_administer(name));
        if !only.is_empty() && names.is_empty() {
            let user = reads.principal();
            return Err(Status::permission_denied(format!(
                "permission denied: {user} cannot read the namespace"
            )));
        }
        let mut response = v1::ListIngestRulesResponse::default();
        for name in &names {
            for source in RuleSource::ALL {
                let rules = stored(&manifest, source, name)?.into_iter();
                response.rules.extend(rules.map(|rule| initial_status(&manifest, name, source, rule)));
            }
        }
        counts::add_counts(&self.backend, &mut response).await;
        Ok(Response::new(response))
    }

    async fn test_ingest_rule(
        &self,
        request: Request<v1::TestIngestRuleRequest>,
    ) -> Result<Response<v1::TestIngestRuleResponse>, Status> {
        self.backend.roles.check(Role::Search).map_err(|reason| status_of(reason.kind(), &reason))?;
        let (metadata, _, v1::TestIngestRuleRequest { rule, start_ns }) = request.into_parts();
        let caller = self.caller(&metadata).await?;
        let (namespace, rule) = rule_of(rule)?;
        audit::note_range(start_ns, None);
        let names = BTreeSet::from([namespace.clone()]);
        let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
        dry_run::run(&self.engine, &scope, namespace, rule, start_ns).await.map(Response::new)
    }
}
