//! Retention settings. Changing one requires administering the namespaces that it applies to, and shortening
//! it also requires permission to delete in them (RT-2).

use super::audit::{self, Auditor};
use super::caller::{AuthenticatedCaller, status_of_auth};
use super::status::status_of;
use prost::Message;
use serde_json::{Value, json};
use siltstone_access::AccessTarget;
use siltstone_core::{AdministerScope, Clock, CommitIndex, ErrorKind, ReadScope};
use siltstone_format::manifest::{
    Manifest, OPERATOR_MARKER_PREFIX, PendingRetention, RETENTION_DELAY_MS, Retention, RetentionError,
    RetentionSchedule, StorageVersion, is_namespace_name, retention_key,
};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{
    self, GetRetentionResponse, NamespaceRetention, SetRetentionRequest, SetRetentionResponse,
};
use siltstone_runtime::cluster::{Cluster, PeerMethod};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::Status;

/// A failure to set a retention, other than a missing permission.
#[derive(Debug, thiserror::Error)]
enum SetRetentionError {
    #[error(transparent)]
    Period(#[from] RetentionError),
    #[error("failed to set the retention: {0:?} is not a valid namespace name")]
    Namespace(String),
    #[error(
        "the retention would delete up to {0} entries, and delaying that requires storage version 4; wait \
         until the version is raised, or pass --yes to delete them now"
    )]
    CannotDelay(u64),
    #[error("failed to set the retention: {0}")]
    Metadata(#[from] ClientError),
}

impl SetRetentionError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Period(_) | Self::Namespace(_) => ErrorKind::InvalidInput,
            Self::CannotDelay(_) => ErrorKind::Unsupported,
            Self::Metadata(error) => error.kind(),
        }
    }
}

impl From<SetRetentionError> for Status {
    fn from(error: SetRetentionError) -> Self {
        match error {
            SetRetentionError::CannotDelay(_) => Self::failed_precondition(error.to_string()),
            _ => status_of(error.kind(), &error),
        }
    }
}

/// Lists the retentions of the namespaces that the caller may read, including those that have a retention but
/// no entries yet.
pub(super) fn list(manifest: &Manifest, scope: &ReadScope, now_ms: i64) -> GetRetentionResponse {
    let own = manifest.retentions().filter_map(|setting| setting.namespace);
    let names: BTreeSet<&str> =
        manifest.names.keys().map(AsRef::as_ref).chain(own).filter(|name| scope.may_read(name)).collect();
    let now_ms = now_ms.max(manifest.state_time_ms);
    let of_namespace = |name: &str| {
        let schedules = Schedules::of(manifest, Some(name));
        NamespaceRetention {
            namespace: name.to_owned(),
            retention: schedules.effective_at(now_ms).to_string(),
            is_own: schedules.own.own_at(now_ms).is_some(),
            pending: schedules.pending_at(now_ms),
        }
    };
    let common = Schedules::of(manifest, None);
    GetRetentionResponse {
        common: common.effective_at(now_ms).to_string(),
        common_pending: common.pending_at(now_ms),
        namespaces: names.into_iter().map(of_namespace).collect(),
        delay_ms: RETENTION_DELAY_MS,
    }
}

/// The settings that determine the retention of a namespace, or the default.
#[derive(Clone, Copy)]
struct Schedules {
    own: RetentionSchedule,
    /// Empty if `own` is the default.
    default: RetentionSchedule,
}

impl Schedules {
    fn of(manifest: &Manifest, namespace: Option<&str>) -> Self {
        Self {
            own: manifest.retention_schedule(namespace),
            default: namespace.map(|_| manifest.retention_schedule(None)).unwrap_or_default(),
        }
    }

    fn effective_at(self, now_ms: i64) -> Retention {
        self.own.effective_at(self.default, now_ms)
    }

    fn pending_at(self, now_ms: i64) -> Option<v1::PendingRetention> {
        let inherited = || self.default.pending_at(now_ms).filter(|_| self.own.target.is_none());
        Some(v1::PendingRetention {
            retention: self.own.eventual(self.default).to_string(),
            effective_at_ms: self.own.pending_at(now_ms).or_else(inherited)?.effective_at_ms,
        })
    }
}

/// A validated request.
struct RetentionChange<'a> {
    /// `None` for the default.
    namespace: Option<&'a str>,
    target: Option<Retention>,
    is_confirmed: bool,
}

impl<'a> RetentionChange<'a> {
    fn parse(request: &'a SetRetentionRequest) -> Result<Self, SetRetentionError> {
        let namespace = Some(request.namespace.as_str()).filter(|name| !name.is_empty());
        if let Some(name) = namespace.filter(|name| !is_namespace_name(name)) {
            return Err(SetRetentionError::Namespace(name.to_owned()));
        }
        let target = Some(&request.retention).filter(|text| !text.is_empty()).map(|text| text.parse());
        Ok(Self { namespace, target: target.transpose()?, is_confirmed: request.confirm })
    }

    /// Repeating a request changes nothing, unless it confirms one that is pending.
    fn is_repeat(&self, own: RetentionSchedule, now_ms: i64) -> bool {
        own.target == self.target && !(self.is_confirmed && own.pending_at(now_ms).is_some())
    }

    fn is_shortening(&self, manifest: &Manifest, now_ms: i64) -> bool {
        let Schedules { own, default } = Schedules::of(manifest, self.namespace);
        !self.is_repeat(own, now_ms) && own.is_shortened_by(self.target, default, now_ms)
    }

    /// Returns an upper bound on the stored entries that are expired at a time.
    fn expired_entries(&self, manifest: &Manifest, retention: Retention, at_ms: i64, now_ms: i64) -> u64 {
        let Some(retention_ns) = retention.ns() else { return 0 };
        let before_ns = at_ms.saturating_mul(1_000_000).saturating_sub(retention_ns);
        match self.namespace {
            Some(name) => manifest.namespace_by_name(name).map_or(0, |logs| logs.rows_before_max(before_ns)),
            None => manifest
                .namespaces
                .values()
                .filter(|logs| {
                    // While a namespace's first retention is pending, the default still protects it.
                    let own = manifest.retention_schedule(Some(&logs.name));
                    own.target.is_none() || own.own_at(now_ms).is_none()
                })
                .map(|logs| logs.rows_before_max(before_ns))
                .sum(),
        }
    }

    /// Returns the new setting, and the number of entries that it deletes.
    fn plan(&self, manifest: &Manifest, now_ms: i64) -> Result<(RetentionSchedule, u64), SetRetentionError> {
        let Schedules { own, default } = Schedules::of(manifest, self.namespace);
        let immediate = RetentionSchedule { target: self.target, pending: None };
        if self.is_repeat(own, now_ms) {
            return Ok((own, own.pending_at(now_ms).map_or(0, |pending| pending.entries)));
        }
        if !self.is_shortening(manifest, now_ms) {
            return Ok((immediate, 0));
        }
        let effective_at_ms = now_ms.saturating_add(if self.is_confirmed { 0 } else { RETENTION_DELAY_MS });
        let entries = self.expired_entries(manifest, immediate.eventual(default), effective_at_ms, now_ms);
        // If no stored entry expires within the delay, the change can be undone as long without one.
        if self.is_confirmed || entries == 0 {
            return Ok((immediate, entries));
        }
        if manifest.storage_version() < StorageVersion::V4 {
            return Err(SetRetentionError::CannotDelay(entries));
        }
        let pending = PendingRetention { previous: own.own_at(now_ms), effective_at_ms, entries };
        Ok((RetentionSchedule { pending: Some(pending), ..immediate }, entries))
    }

    /// Fails if the setting has changed since `manifest`, for which the permissions were checked.
    async fn apply(
        &self,
        metadata: &dyn MetadataClient,
        manifest: &Manifest,
        now_ms: i64,
    ) -> Result<SetRetentionResponse, SetRetentionError> {
        let (own, entries) = self.plan(manifest, now_ms)?;
        let expected =
            manifest.retention_setting(self.namespace).map_or(CommitIndex(0), |set| set.changed_at);
        metadata.put_setting(&retention_key(self.namespace), own.encode(), Some(expected)).await?;
        let schedules = Schedules { own, ..Schedules::of(manifest, self.namespace) };
        Ok(SetRetentionResponse {
            retention: schedules.effective_at(now_ms).to_string(),
            is_unknown: self.namespace.is_some_and(|name| !manifest.names.contains_key(name)),
            pending: own.pending_at(now_ms).and(schedules.pending_at(now_ms)),
            is_own: own.own_at(now_ms).is_some(),
            entries,
        })
    }
}

/// Serves a user's request.
pub(super) async fn set(
    metadata: &dyn MetadataClient,
    caller: &AuthenticatedCaller,
    request: &SetRetentionRequest,
    now_ms: i64,
) -> Result<SetRetentionResponse, Status> {
    let name = &request.namespace;
    let names = BTreeSet::from([name.clone()]);
    // The default also applies to namespaces created later. Only a scope of all has its empty name.
    let (target, place) = match name.is_empty() {
        true => (AccessTarget::Everything, "all current and future namespaces".to_owned()),
        false => (AccessTarget::Namespaces(&names), format!("namespace {name:?}")),
    };
    let administers = caller.administer_scope(target).await.map_err(status_of_auth)?;
    let user = administers.principal();
    if !administers.may_administer(name) {
        return Err(Status::permission_denied(format!(
            "permission denied: cannot set the retention: {user} does not administer {place}"
        )));
    }
    let change = RetentionChange::parse(request)?;
    let manifest = metadata.linearizable_manifest().await.map_err(SetRetentionError::from)?;
    let now_ms = now_ms.max(manifest.state_time_ms);
    check_bounds(&manifest, &administers, change.target, Schedules::of(&manifest, change.namespace), now_ms)?;
    if change.is_shortening(&manifest, now_ms) {
        let deletes = caller.delete_scope(target).await.map_err(status_of_auth)?;
        if !deletes.may_delete(name) {
            return Err(Status::permission_denied(format!(
                "permission denied: a shorter retention deletes entries, and {user} cannot delete in {place}"
            )));
        }
    }
    // The setting is now the user's, so the operator must not undo it for a resource that was removed.
    let marker = format!("{OPERATOR_MARKER_PREFIX}{}", retention_key(change.namespace));
    if manifest.settings.contains_key(marker.as_str()) {
        metadata.put_setting(&marker, None, None).await.map_err(SetRetentionError::from)?;
    }
    let response = change.apply(metadata, &manifest, now_ms).await?;
    audit::note_details(|| audit_details(request, &response));
    Ok(response)
}

/// The bounds do not prevent an undo.
fn check_bounds(
    manifest: &Manifest,
    scope: &AdministerScope,
    target: Option<Retention>,
    current: Schedules,
    now_ms: i64,
) -> Result<(), Status> {
    let is_exempt = scope.administers_all() || target == current.own.own_at(now_ms);
    let Some(requested) = target.filter(|_| !is_exempt) else { return Ok(()) };
    let allowed = manifest.retention_bounds().clamp(requested);
    if allowed == requested {
        return Ok(());
    }
    let (user, bound) = (scope.principal(), if allowed > requested { "minimum" } else { "maximum" });
    Err(Status::permission_denied(format!(
        "permission denied: cannot set the retention to {requested}: the {bound} is {allowed}, and {user} \
         does not administer all namespaces"
    )))
}

fn audit_details(request: &SetRetentionRequest, response: &SetRetentionResponse) -> Value {
    let effective_at = response.pending.as_ref().and_then(|pending| {
        jiff::Timestamp::from_millisecond(pending.effective_at_ms).ok().map(|time| time.to_string())
    });
    json!({"retention": request.retention, "entries": response.entries, "effective_at": effective_at})
}

/// Lets the operator shorten retentions. Kubernetes has authorized its resources.
pub(super) fn serve_operator(
    cluster: &Cluster,
    metadata: &Arc<dyn MetadataClient>,
    clock: &Arc<dyn Clock>,
    auditor: &Auditor,
) {
    let state = (metadata.clone(), clock.clone(), auditor.clone());
    serve_with(cluster, PeerMethod::SetRetention, &state, |(metadata, clock, auditor), body| async move {
        let request =
            SetRetentionRequest::decode(body).map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
        let set = async {
            let (change, manifest) =
                (RetentionChange::parse(&request)?, metadata.linearizable_manifest().await?);
            change.apply(metadata.as_ref(), &manifest, clock.now_ms().max(manifest.state_time_ms)).await
        };
        let response = set.await.map_err(|error: SetRetentionError| rejected(error.kind(), &error))?;
        audit::record_operator(&auditor, audit::SET_RETENTION_PATH, || {
            audit::note_change(&request.namespace, || audit_details(&request, &response));
        });
        Ok(response.encode_to_vec().into())
    });
}
