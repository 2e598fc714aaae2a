//! Indexers and embedders, which are stateless Deployments.

use super::pods::{Process, env, template, tls_env};
use super::store::store_env;
use super::{GRPC_PORT, HTTP_PORT, Kind, METRICS_PORT, Object, PEER_PORT};
use crate::cluster::amounts::bytes_of;
use crate::cluster::names::{Component, MEMBER_PORT, PEER_PORT_NAME, ResourceNames};
use crate::crd::SearchCluster;
use serde_json::{Value, json};

/// The default disk cache size of an indexer.
const INDEXER_CACHE_BYTES: u64 = 4 << 30;
/// An embedder reads only patterns, and each of them once.
const EMBEDDER_CACHE_BYTES: u64 = 256 << 20;

/// Builds the indexers' Deployment. `members` are the IDs of the metadata group's members.
#[must_use]
pub(crate) fn indexer(cluster: &SearchCluster, members: &[u64], image: &str, spec_digest: &str) -> Object {
    let names = ResourceNames::of(cluster);
    let roles = if cluster.spec.has_embedder() { "ingest,build,search" } else { "ingest,build,search,embed" };
    let cache_size = cluster.spec.indexers.as_ref().and_then(|indexers| indexers.cache_size.as_deref());
    let cache_bytes = cache_size.and_then(bytes_of).map_or(INDEXER_CACHE_BYTES, |bytes| bytes as u64);
    let mut variables = common_env(cluster, Component::Indexer, members, roles, cache_bytes);
    variables.extend([
        env("SILTSTONE_LISTEN", format!("[::]:{GRPC_PORT}")),
        env("SILTSTONE_LISTEN_HTTP", format!("[::]:{HTTP_PORT}")),
        env("SILTSTONE_ACCESS", if cluster.is_confined() { "kubernetes-namespace" } else { "kubernetes" }),
        env("SILTSTONE_SERVE_CERT", "/tls/tls.crt"),
        env("SILTSTONE_SERVE_KEY", "/tls/tls.key"),
    ]);
    let mut volumes = vec![data_volume(cache_bytes)];
    variables.extend(super::access::access_env(&cluster.spec));
    volumes.extend(super::access::access_volumes(&cluster.spec));
    if let Some(secret) = &cluster.spec.tokens_secret_name {
        variables.push(env("SILTSTONE_TOKENS", "/tokens/tokens.json"));
        volumes.push((json!({ "name": "tokens", "secret": { "secretName": secret } }), "/tokens"));
    }
    if let Some(deadline) =
        cluster.spec.indexers.as_ref().and_then(|indexers| indexers.purge_deadline.as_ref())
    {
        variables.push(env("SILTSTONE_PURGE_DEADLINE", deadline));
    }
    variables.extend(cluster.spec.default_namespace().map(|name| env("SILTSTONE_DEFAULT_NAMESPACE", name)));
    if let Some(indexers) = &cluster.spec.indexers {
        variables.extend(
            (indexers.tenant_namespaces == Some(true)).then(|| env("SILTSTONE_TENANT_NAMESPACES", "true")),
        );
        variables
            .extend((indexers.merge_tenants == Some(true)).then(|| env("SILTSTONE_MERGE_TENANTS", "true")));
        variables.extend(indexers.logql_series.map(|max| env("SILTSTONE_LOGQL_SERIES", max.to_string())));
        variables.extend(indexers.logql_lines.map(|max| env("SILTSTONE_LOGQL_LINES", max.to_string())));
    }
    let ports = json!([
        { "name": "grpc", "containerPort": GRPC_PORT },
        { "name": "http", "containerPort": HTTP_PORT },
        { "name": "metrics", "containerPort": METRICS_PORT },
        { "name": PEER_PORT_NAME, "containerPort": PEER_PORT },
    ]);
    let template = template(
        cluster,
        Process {
            component: Component::Indexer,
            image,
            args: vec!["indexer".to_owned()],
            env: variables,
            resources: cluster.spec.indexers.as_ref().and_then(|indexers| indexers.resources.as_ref()),
            defaults: ["200m", "512Mi", "2Gi"],
            container: merged(
                json!({ "ports": ports, "lifecycle": { "preStop": { "sleep": { "seconds": 4 } } } }),
                probes(),
            ),
            pod: json!({ "serviceAccountName": names.of_component(Component::Indexer) }),
            volumes,
        },
    );
    // Replace pods one at a time, each after its successor is ready, so that the others keep their caches
    // warm.
    let strategy =
        json!({ "type": "RollingUpdate", "rollingUpdate": { "maxSurge": 1, "maxUnavailable": 0 } });
    deployment(
        cluster,
        Component::Indexer,
        cluster.spec.indexer_replicas(),
        spec_digest,
        &strategy,
        &template,
    )
}

/// Builds the embedders' Deployment.
#[must_use]
pub(crate) fn embedder(cluster: &SearchCluster, members: &[u64], image: &str, spec_digest: &str) -> Object {
    let names = ResourceNames::of(cluster);
    let ports = json!([{ "name": "metrics", "containerPort": METRICS_PORT },
        { "name": PEER_PORT_NAME, "containerPort": PEER_PORT }]);
    let template = template(
        cluster,
        Process {
            component: Component::Embedder,
            image,
            args: vec!["indexer".to_owned()],
            env: common_env(cluster, Component::Embedder, members, "embed", EMBEDDER_CACHE_BYTES),
            resources: cluster.spec.embedders.as_ref().and_then(|embedders| embedders.resources.as_ref()),
            defaults: ["200m", "512Mi", "2Gi"],
            container: merged(json!({ "ports": ports }), probes()),
            pod: json!({ "serviceAccountName": names.of_component(Component::Metadata),
                "automountServiceAccountToken": false }),
            volumes: vec![data_volume(EMBEDDER_CACHE_BYTES)],
        },
    );
    // No request waits for embedders, so a rollout needs no surge capacity.
    deployment(
        cluster,
        Component::Embedder,
        cluster.spec.embedder_replicas(),
        spec_digest,
        &json!({ "type": "Recreate" }),
        &template,
    )
}

fn deployment(
    cluster: &SearchCluster,
    component: Component,
    replicas: i32,
    spec_digest: &str,
    strategy: &Value,
    template: &Value,
) -> Object {
    let names = ResourceNames::of(cluster);
    let body = json!({ "spec": {
        "replicas": replicas,
        "revisionHistoryLimit": 3,
        "strategy": strategy,
        "selector": { "matchLabels": names.selector(component) },
        "template": template,
    } });
    Object::new(
        cluster,
        component,
        Kind::Deployment,
        names.of_component(component),
        spec_digest.to_owned(),
        body,
    )
}

/// A pod that exceeds its volume limit is evicted, so leave headroom beyond the cache for files being written
/// and partly filled blocks.
pub(super) fn data_volume(cache_bytes: u64) -> (Value, &'static str) {
    let limit_mib = (cache_bytes >> 20) * 5 / 4 + 512;
    (json!({ "name": "data", "emptyDir": { "sizeLimit": format!("{limit_mib}Mi") } }), "/data")
}

pub(super) fn common_env(
    cluster: &SearchCluster,
    pool: Component,
    members: &[u64],
    roles: &str,
    cache_bytes: u64,
) -> Vec<Value> {
    let names = ResourceNames::of(cluster);
    // List the current members, so that a hung one can be skipped, and the group's DNS name, which stays
    // valid after they are replaced.
    let all = [format!("{}:{MEMBER_PORT}", names.group_host())];
    let group: Vec<String> = members.iter().map(|number| names.member_address(*number)).chain(all).collect();
    let mut variables = vec![
        env("SILTSTONE_DATA", "/data"),
        env("SILTSTONE_METADATA", group.join(",")),
        env("SILTSTONE_ROLES", roles),
        env("SILTSTONE_POOL", pool.as_str()),
        env("SILTSTONE_CACHE_BYTES", cache_bytes.to_string()),
        env("SILTSTONE_LISTEN_PEERS", format!("[::]:{PEER_PORT}")),
        json!({ "name": "SILTSTONE_ADVERTISE_HOST",
            "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } }),
        // Certificates do not contain pod IPs.
        env("SILTSTONE_PEER_NAME", names.host()),
        env("SILTSTONE_LISTEN_METRICS", format!("[::]:{METRICS_PORT}")),
    ];
    let named = cluster.shows_names_in_metrics().map(|shows| if shows { "100" } else { "0" });
    variables.extend(named.map(|count| env("SILTSTONE_USAGE_NAMESPACES", count)));
    variables.extend(tls_env());
    variables.extend(store_env(cluster));
    variables
}

/// Probes use plain HTTP on the metrics port, because the kubelet has no client certificate.
pub(super) fn probes() -> Value {
    let get = |path: &str| json!({ "path": path, "port": "metrics" });
    json!({
        "startupProbe": { "httpGet": get("/healthz"), "periodSeconds": 1, "failureThreshold": 120 },
        "readinessProbe": { "httpGet": get("/readyz"), "periodSeconds": 2, "timeoutSeconds": 3 },
        "livenessProbe": { "httpGet": get("/healthz"), "periodSeconds": 10, "timeoutSeconds": 5,
            "failureThreshold": 6 },
    })
}

pub(super) fn merged(mut one: Value, other: Value) -> Value {
    super::merge(&mut one, other);
    one
}
