//! `siltstone.v1.Costs`. Reports are filtered by the caller's permissions, and settings require administering
//! all namespaces.

use super::audit;
use super::caller::{identify, status_of_auth};
use super::status::{status_of, status_of_search};
use serde_json::json;
use siltstone_access::{AccessTarget, Authenticator};
use siltstone_cost::{CostSettings, DAY_MS, Period, Report, RowKey};
use siltstone_format::manifest::{SETTING_KEY_LEN_MAX, SETTING_VALUE_LEN_MAX, is_namespace_name};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{
    ConfigureCostsRequest, ConfigureCostsResponse, CostRow, GetCostsRequest, GetCostsResponse, costs_server,
};
use siltstone_runtime::costs::{CostTracker, settings};
use siltstone_search::native::{NAMESPACES_MAX, SearchError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tonic::{Request, Response, Status, async_trait};

/// The service.
pub(super) struct CostsService {
    pub(super) costs: CostTracker,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) authenticator: Arc<dyn Authenticator>,
}

#[async_trait]
impl costs_server::Costs for CostsService {
    async fn get_costs(
        &self,
        request: Request<GetCostsRequest>,
    ) -> Result<Response<GetCostsResponse>, Status> {
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let GetCostsRequest { start_ms, end_ms, namespaces, hourly, by_index } = request.into_inner();
        let (period, requested) = (Period { start_ms, end_ms }.in_hours(), BTreeSet::from_iter(namespaces));
        audit::note_namespaces(&requested);
        if start_ms >= end_ms {
            return Err(Status::invalid_argument("invalid period: the start must be before the end"));
        }
        if hourly && period.end_ms - period.start_ms > DAY_MS {
            return Err(Status::invalid_argument(
                "invalid period: an hourly report can cover at most 24 hours",
            ));
        }
        if requested.len() > NAMESPACES_MAX {
            return Err(status_of_search(SearchError::TooManyNamespaces));
        }
        let mut report =
            self.costs.report(period, hourly).await.map_err(|error| status_of(error.kind(), &error))?;
        if !by_index {
            report.regroup(|key| Some(RowKey { index: String::new(), ..key }));
        }
        if requested.is_empty() {
            let names =
                report.rows.keys().map(|key| key.namespace.clone()).filter(|name| !name.is_empty()).collect();
            let reads = caller.read_scope(AccessTarget::Namespaces(&names)).await.map_err(status_of_auth)?;
            let sees_total = caller
                .administer_scope(AccessTarget::Everything)
                .await
                .map_err(status_of_auth)?
                .administers_all();
            report.regroup(|key| match !key.namespace.is_empty() && reads.may_read(&key.namespace) {
                true => Some(key),
                false => sees_total.then(|| RowKey { namespace: String::new(), index: String::new(), ..key }),
            });
        } else {
            let reads =
                caller.read_scope(AccessTarget::Namespaces(&requested)).await.map_err(status_of_auth)?;
            reads
                .check_read(requested.iter().map(String::as_str))
                .map_err(|denied| status_of_search(denied.into()))?;
            report.rows.retain(|key, _| !key.namespace.is_empty() && requested.contains(&key.namespace));
        }
        Ok(Response::new(wire_report(report, &settings::teams(&self.metadata.manifest()))))
    }

    async fn configure_costs(
        &self,
        request: Request<ConfigureCostsRequest>,
    ) -> Result<Response<ConfigureCostsResponse>, Status> {
        audit::note_details(|| json!({"settings": request.get_ref().settings_json}));
        let caller = identify(self.authenticator.as_ref(), request.metadata()).await?;
        let scope = caller.administer_scope(AccessTarget::Everything).await.map_err(status_of_auth)?;
        if !scope.administers_all() {
            return Err(Status::permission_denied(format!(
                "permission denied: cannot configure costs: {} does not administer all namespaces",
                scope.principal()
            )));
        }
        let changes = checked(&request.get_ref().settings_json)
            .map_err(|reason| Status::invalid_argument(format!("invalid cost settings: {reason}")))?;
        for (key, value) in changes.encode() {
            self.metadata
                .put_setting(&key, value, None)
                .await
                .map_err(|error| status_of(error.kind(), &error))?;
        }
        let manifest = self.metadata.manifest();
        let all = CostSettings {
            prices: Some(settings::prices(&manifest)),
            pods: Some(settings::pods(&manifest)),
            teams: settings::teams(&manifest),
        };
        Ok(Response::new(ConfigureCostsResponse { settings_json: format!("{:#}", json!(all)) }))
    }
}

/// Validates all settings before any is changed.
fn checked(json: &str) -> Result<CostSettings, String> {
    let settings: CostSettings = serde_json::from_str(json).map_err(|error| error.to_string())?;
    if let Some(name) = settings.teams.keys().find(|name| !is_namespace_name(name)) {
        return Err(format!("{name:?} is not a valid namespace name"));
    }
    if settings.prices.as_ref().is_some_and(|prices| {
        prices.source.trim().is_empty() || prices.as_of.parse::<jiff::civil::Date>().is_err()
    }) {
        return Err("prices need a source, and a date such as 2026-01-31 in asOf".to_owned());
    }
    for (key, value) in settings.encode() {
        if key.len() > SETTING_KEY_LEN_MAX || value.is_some_and(|value| value.len() > SETTING_VALUE_LEN_MAX) {
            return Err(format!("the setting {key} is too long"));
        }
    }
    Ok(settings)
}

fn wire_report(report: Report, teams: &BTreeMap<String, String>) -> GetCostsResponse {
    let (total_micros, warnings) = (report.total().0, report.warnings());
    let rows = report.rows.into_iter().map(
        |(RowKey { hour_ms, pool, namespace, kind, resource, index }, amount)| CostRow {
            index,
            hour_ms,
            pool,
            team: teams.get(&namespace).cloned().unwrap_or_default(),
            namespace,
            kind: kind.as_str().to_owned(),
            resource: resource.as_str().to_owned(),
            quantity: amount.quantity,
            cost_micros: amount.cost.0,
        },
    );
    GetCostsResponse {
        start_ms: report.period.start_ms,
        end_ms: report.period.end_ms,
        rows: rows.collect(),
        total_micros,
        prices_json: report.prices.iter().map(|prices| json!(prices).to_string()).collect(),
        warnings,
        days_ms: report.days_ms.into_iter().collect(),
    }
}
