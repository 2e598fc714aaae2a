//! Reconciles a `CostReport`, and has it computed when it is due.
//!
//! The operator calls an indexer's peer port with the cluster's certificate, so it needs no permission to read logs.

use super::{component_of, is_ready, plan};
use crate::cluster::names::{Component, MANAGER, ResourceNames};
use crate::cluster::{Context, PEER_PORT, told};
use crate::crd::{CostReport, SearchCluster};
use crate::watched::of_cluster;
use futures::{FutureExt, StreamExt};
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, watcher};
use kube::{Api, CustomResourceExt, ResourceExt};
use serde_json::json;
use siltstone_core::with_causes;
use siltstone_cost::{Period, SUMMARY_METHOD, Summary};
use siltstone_proto::peer::CallRequest;
use siltstone_proto::peer::peer_client::PeerClient;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tonic::transport::Endpoint;

const AFTER_FAILURE: Duration = Duration::from_secs(10);
const AT_REST: Duration = Duration::from_secs(3_600);
const CONNECT_WAIT: Duration = Duration::from_secs(5);
/// A year of a large cluster takes thousands of objects to read.
const ANSWER_WAIT: Duration = Duration::from_secs(600);

pub(super) async fn run(context: Arc<Context>) {
    let client = context.writer.client.clone();
    let api = context.namespace.as_ref().map_or_else(|| Api::all(client.clone()), |namespace| Api::namespaced(client.clone(), namespace));
    let look = |report: Arc<CostReport>, context: Arc<Context>| {
        async move {
            let began = Instant::now();
            let outcome = reconcile(&report, &context).await;
            context.writer.metrics.look("CostReport", outcome.is_ok(), began.elapsed());
            outcome
        }
        .boxed()
    };
    let failed = |report: Arc<CostReport>, error: &kube::Error, _: Arc<Context>| {
        tracing::warn!(error = told(error), report = report.name_any(), "failed to write CostReport status; retrying");
        Action::requeue(AFTER_FAILURE)
    };
    Controller::new(api, watcher::Config::default()).run(look, failed, context).for_each(|_| async {}).await;
}

async fn reconcile(report: &CostReport, context: &Context) -> kube::Result<Action> {
    let now = context.now();
    let status = match plan::period(report).map(|period| (period, plan::due_ms(report, period))) {
        Err(reason) => plan::not_computed(report, "Failed", reason, now),
        Ok((_, None)) => return Ok(Action::await_change()),
        Ok((_, Some(due_ms))) if due_ms > now.as_millisecond() => {
            return Ok(Action::requeue(Duration::from_millis(due_ms.abs_diff(now.as_millisecond())).min(AT_REST)));
        }
        Ok((period, Some(_))) => match ask(report, period, context).await {
            Ok(summary) => plan::computed(report, period, summary, now),
            Err(reason) => plan::not_computed(report, "Waiting", reason, now),
        },
    };
    if report.status.as_ref() != Some(&status) {
        let (resource, name) = (CostReport::api_resource(), report.name_any());
        let body = json!({ "apiVersion": resource.api_version, "kind": resource.kind, "metadata": { "name": name }, "status": status });
        let api: Api<CostReport> = Api::namespaced(context.writer.client.clone(), &report.namespace().unwrap_or_default());
        let written = api.patch_status(&name, &PatchParams::apply(MANAGER).force(), &Patch::Apply(&body)).await;
        context.writer.metrics.status_write(written.is_ok());
        written?;
    }
    // After a success, the next reconciliation determines when the report is due again.
    Ok(Action::requeue(AFTER_FAILURE))
}

/// Requests the summary from an indexer. The error becomes the status message.
async fn ask(report: &CostReport, period: Period, context: &Context) -> Result<Summary, String> {
    let names = ResourceNames { namespace: report.namespace().unwrap_or_default(), cluster: report.spec.cluster.clone() };
    let cluster = context.watched.clusters.get(&ObjectRef::<SearchCluster>::new(&names.cluster).within(&names.namespace));
    cluster.ok_or_else(|| format!("SearchCluster {} not found in namespace {}", names.cluster, names.namespace))?;
    let pods = of_cluster(&context.watched.pods, &names);
    let indexers = pods.iter().filter(|pod| component_of(pod) == Component::Indexer.as_str() && is_ready(pod));
    let ip = indexers.filter_map(|pod| pod.status.as_ref()?.pod_ip.as_ref()?.parse::<IpAddr>().ok()).min().ok_or("no indexer is ready")?;
    let tls = context.known_tls(&names).ok_or("the cluster has no certificate yet")?;
    let failed = |reason: &str| format!("failed to query the indexer at {ip}: {reason}");
    let endpoint = Endpoint::from_shared(format!("http://{}", SocketAddr::new(ip, PEER_PORT))).map_err(|error| failed(&with_causes(&error)))?;
    let mut client = PeerClient::new(tls.connect_lazy(endpoint.connect_timeout(CONNECT_WAIT).timeout(ANSWER_WAIT)));
    let request = CallRequest { method: SUMMARY_METHOD.to_owned(), body: json!(period).to_string().into(), ..CallRequest::default() };
    let answer = client.call(request).await.map_err(|status| failed(status.message()))?.into_inner();
    if !answer.error_kind.is_empty() {
        // The error text may differ each time, and every new message causes a status write.
        tracing::warn!(error = answer.error, report = report.name_any(), "an indexer failed to compute a CostReport");
        return Err(failed(&format!("{}; see the operator's log for details", answer.error_kind)));
    }
    serde_json::from_slice(&answer.body).map_err(|error| failed(&error.to_string()))
}
