use super::{Kind, KnownVolume, Object, embedder, indexer, member, parts, restore, restore_volume, start};
use crate::cluster::names::{Component, ResourceNames, SPEC_DIGEST};
use crate::cluster::observed::BootstrapMode;
use crate::crd::{RestoreFrom, SearchCluster};
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{Container, PodSpec};
use serde_json::{Value, json};

fn cluster(more: &Value) -> SearchCluster {
    let mut spec = json!({ "store": { "bucket": "logs", "prefix": "a/b", "endpoint": "http://s3:8333",
        "secretName": "s3" } });
    super::merge(&mut spec, more.clone());
    let metadata = json!({ "name": "logs", "namespace": "obs", "uid": "u" });
    serde_json::from_value(json!({ "apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
        "metadata": metadata, "spec": spec }))
    .unwrap()
}

fn read<T: serde::de::DeserializeOwned>(object: &Object) -> T {
    serde_json::from_value(object.body.clone()).unwrap()
}

fn variable(container: &Container, name: &str) -> Option<String> {
    container.env.iter().flatten().find(|variable| variable.name == name)?.value.clone()
}

fn pod_of(object: &Object) -> PodSpec {
    match object.kind {
        Kind::StatefulSet => read::<StatefulSet>(object).spec.template.spec.unwrap(),
        Kind::Deployment => read::<Deployment>(object).spec.template.spec.unwrap(),
        _ => serde_json::from_value(object.body["spec"].clone()).unwrap(),
    }
}

/// Objects with pods.
fn workloads(cluster: &SearchCluster) -> Vec<Object> {
    let from = RestoreFrom { backup: Some("monday".to_owned()), ..RestoreFrom::default() };
    vec![
        member(cluster, 2, "siltstone:1", "asked", None),
        indexer(cluster, &[1, 2], "siltstone:1", "asked"),
        embedder(cluster, &[1, 2], "siltstone:1", "asked"),
        restore(cluster, 4, "siltstone:1", &from, Some("5f"), "asked"),
    ]
}

#[test]
fn pods_meet_restricted_profile_and_request_no_node_credentials() {
    for object in workloads(&cluster(&json!({}))) {
        let pod = pod_of(&object);
        let security = pod.security_context.unwrap();
        assert_eq!(
            (
                security.run_as_non_root,
                security.run_as_user,
                security.seccomp_profile.unwrap().type_.as_str()
            ),
            (Some(true), Some(1000), "RuntimeDefault")
        );
        for container in &pod.containers {
            let security = container.security_context.clone().unwrap();
            assert_eq!(
                (security.allow_privilege_escalation, security.read_only_root_filesystem),
                (Some(false), Some(true))
            );
            assert_eq!(security.capabilities.unwrap().drop, Some(vec!["ALL".to_owned()]));
            assert_eq!(
                variable(container, "AWS_EC2_METADATA_DISABLED").as_deref(),
                Some("true"),
                "{}",
                object.name
            );
            assert_eq!(
                variable(container, "SILTSTONE_STORE").as_deref(),
                Some("s3://logs/a/b?endpoint=http://s3:8333")
            );
            assert!(container.resources.as_ref().is_some_and(|resources| {
                resources.limits.as_ref().is_some_and(|limits| limits.contains_key("memory"))
            }));
            let mounted: Vec<_> = container
                .volume_mounts
                .iter()
                .flatten()
                .map(|mount| mount.name.clone())
                .filter(|name| name != "data")
                .collect();
            assert!(
                mounted.iter().all(|name| pod.volumes.iter().flatten().any(|volume| volume.name == *name)),
                "{}",
                object.name
            );
        }
    }
}

#[test]
fn member_stateful_set_has_its_number_but_no_bootstrap_settings() {
    let set = member(&cluster(&json!({})), 2, "siltstone:1", "asked", None);
    assert_eq!(
        (set.name.as_str(), set.body["metadata"]["annotations"][SPEC_DIGEST].as_str()),
        ("logs-metadata-2", Some("asked"))
    );
    let container = &pod_of(&set).containers[0];
    assert_eq!(variable(container, "SILTSTONE_MEMBER").as_deref(), Some("2"));
    assert!(
        variable(container, "SILTSTONE_MEMBERS").is_none() && variable(container, "SILTSTONE_JOIN").is_none()
    );
    let spec = read::<StatefulSet>(&set).spec;
    assert_eq!((spec.replicas, spec.pod_management_policy.as_deref()), (Some(1), Some("Parallel")));
    assert_eq!(
        spec.persistent_volume_claim_retention_policy.unwrap().when_deleted.as_deref(),
        Some("Retain")
    );
    let first =
        start(&cluster(&json!({})), BootstrapMode::Found(1)).body["data"]["SILTSTONE_MEMBERS"].clone();
    assert_eq!(first, "1=logs-metadata-1-0.logs-metadata.obs.svc:7401");
    assert_eq!(
        start(&cluster(&json!({})), BootstrapMode::Join).body["data"],
        json!({ "SILTSTONE_JOIN": "true" })
    );
}

#[test]
fn existing_member_claim_is_unchanged() {
    let grown = cluster(&json!({ "metadata": { "storage": "9Gi", "storageClassName": "fast" } }));
    let claim = |known: Option<&KnownVolume>| {
        let spec = read::<StatefulSet>(&member(&grown, 2, "siltstone:1", "asked", known)).spec;
        let claim = spec.volume_claim_templates.unwrap().remove(0).spec.unwrap();
        (claim.resources.unwrap().requests.unwrap()["storage"].0.clone(), claim.storage_class_name)
    };
    assert_eq!(claim(None), ("9Gi".to_owned(), Some("fast".to_owned())));
    assert_eq!(claim(Some(&KnownVolume { size: "2Gi".to_owned(), class: None })), ("2Gi".to_owned(), None));
}

#[test]
fn an_embedder_takes_a_role_from_the_indexer() {
    let roles = |more: Value| {
        variable(&pod_of(&indexer(&cluster(&more), &[1], "i", "a")).containers[0], "SILTSTONE_ROLES").unwrap()
    };
    assert_eq!(roles(json!({})), "ingest,build,search,embed");
    assert_eq!(roles(json!({ "embedders": { "replicas": 1 } })), "ingest,build,search");
}

#[test]
fn memory_limit_caps_the_request() {
    let more = json!({ "indexers": { "resources": { "limits": { "memory": "256Mi" } } } });
    let resources =
        pod_of(&indexer(&cluster(&more), &[1], "i", "a")).containers[0].resources.clone().unwrap();
    assert_eq!(
        (resources.requests.unwrap()["memory"].0.as_str(), resources.limits.unwrap()["memory"].0.as_str()),
        ("256Mi", "256Mi")
    );
}

#[test]
fn pod_placement_follows_the_spec() {
    let more = json!({ "pods": { "nodeSelector": { "pool": "logs" }, "priorityClassName": "high",
        "imagePullSecrets": ["key"],
        "tolerations": [{ "key": "node.kubernetes.io/unreachable", "operator": "Exists",
            "tolerationSeconds": 60 }] } });
    let pod = pod_of(&indexer(&cluster(&more), &[1], "i", "a"));
    assert_eq!(
        (pod.node_selector.unwrap()["pool"].as_str(), pod.priority_class_name.as_deref()),
        ("logs", Some("high"))
    );
    assert_eq!(pod.image_pull_secrets.unwrap()[0].name, "key");
    let seconds: Vec<_> =
        pod.tolerations.unwrap().into_iter().map(|toleration| toleration.toleration_seconds).collect();
    assert_eq!(seconds, [Some(60), Some(5)], "what the spec says of a taint holds");
}

#[test]
fn changed_object_gets_a_different_digest() {
    let cluster = cluster(&json!({}));
    let service = |port: u16| {
        Object::plain(
            &cluster,
            Component::Indexer,
            Kind::Service,
            "logs".to_owned(),
            json!({ "spec": { "ports": [port] } }),
        )
    };
    assert_ne!(service(1).spec_digest, service(2).spec_digest);
}

#[test]
fn all_but_volumes_and_rbac_are_deleted_with_cluster() {
    let cluster = cluster(&json!({}));
    let volume = restore_volume(&cluster, 4);
    assert!(volume.body["metadata"].get("ownerReferences").is_none());
    for object in
        parts(&cluster).into_iter().chain(workloads(&cluster)).filter(|object| object.kind.is_namespaced())
    {
        assert_eq!(object.body["metadata"]["ownerReferences"][0]["name"], "logs", "{}", object.name);
    }
    let names: Vec<_> =
        parts(&cluster).into_iter().map(|part| format!("{:?} {}", part.kind, part.name)).collect();
    assert!(
        names.contains(&"ClusterRoleBinding siltstone:obs:logs".to_owned())
            && names.contains(&"Service logs".to_owned()),
        "{names:?}"
    );
}

#[test]
fn certificate_covers_indexer_names_of_peers_and_clients() {
    let cluster = cluster(&json!({ "indexers": { "replicas": 3 }, "embedders": { "replicas": 2 } }));
    let certified = ResourceNames::of(&cluster).certified();
    for (object, replicas) in
        [(indexer(&cluster, &[1], "i", "a"), 3), (embedder(&cluster, &[1], "i", "a"), 2)]
    {
        assert_eq!(read::<Deployment>(&object).spec.replicas, Some(replicas));
        assert!(
            certified.contains(&variable(&pod_of(&object).containers[0], "SILTSTONE_PEER_NAME").unwrap())
        );
    }
    for service in parts(&cluster).into_iter().filter(|part| part.kind == Kind::Service) {
        assert!(certified.contains(&format!("{}.obs.svc", service.name)), "{}", service.name);
    }
}

#[test]
fn logql_limits_are_passed_to_the_indexers() {
    let pod = pod_of(&indexer(
        &cluster(&json!({ "indexers": { "logqlSeries": 2000, "logqlLines": 9000 } })),
        &[1],
        "i",
        "a",
    ));
    let values = ["SILTSTONE_LOGQL_SERIES", "SILTSTONE_LOGQL_LINES"]
        .map(|name| variable(&pod.containers[0], name).unwrap_or_default());
    assert_eq!(values, ["2000", "9000"]);
}

#[test]
fn the_purge_deadline_is_passed_only_if_it_is_set() {
    for deadline in [None, Some("72h")] {
        let pod =
            pod_of(&indexer(&cluster(&json!({ "indexers": { "purgeDeadline": deadline } })), &[1], "i", "a"));
        assert_eq!(variable(&pod.containers[0], "SILTSTONE_PURGE_DEADLINE").as_deref(), deadline);
    }
}

#[test]
fn the_namespace_options_are_passed_only_if_they_are_set() {
    for (name, is_prefixed) in [(None, false), (Some("nodes"), true)] {
        let pod = pod_of(&indexer(
            &cluster(&json!({ "indexers": { "defaultNamespace": name, "tenantNamespaces": is_prefixed,
                "mergeTenants": is_prefixed } })),
            &[1],
            "i",
            "a",
        ));
        assert_eq!(variable(&pod.containers[0], "SILTSTONE_DEFAULT_NAMESPACE").as_deref(), name);
        for name in ["SILTSTONE_TENANT_NAMESPACES", "SILTSTONE_MERGE_TENANTS"] {
            assert_eq!(variable(&pod.containers[0], name).as_deref(), is_prefixed.then_some("true"));
        }
    }
}

#[test]
fn the_disk_cache_fits_into_its_volume() {
    for (size, bytes, limit) in
        [(None, "4294967296", "5632Mi"), (Some("100Mi"), "104857600", "637Mi"), (Some("0"), "0", "512Mi")]
    {
        let pod = pod_of(&indexer(&cluster(&json!({ "indexers": { "cacheSize": size } })), &[1], "i", "a"));
        assert_eq!(variable(&pod.containers[0], "SILTSTONE_CACHE_BYTES").as_deref(), Some(bytes));
        let data = pod.volumes.unwrap().into_iter().find(|volume| volume.name == "data").unwrap();
        assert_eq!(data.empty_dir.unwrap().size_limit.unwrap().0, limit);
    }
}
