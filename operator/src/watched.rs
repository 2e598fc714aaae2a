//! In-memory caches of clusters and their objects, fed by watches. Reads need no API call, and a change
//! triggers reconciliation of the affected clusters.
//!
//! Secrets are not watched. The operator reads a cluster's Secrets by name and caches no others
//! (`cluster::certify`).

use crate::cluster::names::{COLLECTOR_NAMESPACE, NAMESPACE, ResourceNames, SELECTOR};
use crate::crd::{ClusterLogIndex, LogIndex, LogNamespace, SearchCluster};
use crate::metrics::Metrics;
use futures::StreamExt;
use futures::channel::mpsc;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{
    ConfigMap, Namespace, Node, NodeStatus, PersistentVolumeClaim, Pod, Service, ServiceAccount,
};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::rbac::v1::{ClusterRoleBinding, RoleBinding};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::PartialObjectMeta;
use kube::runtime::reflector::{ObjectRef, Store, store};
use kube::runtime::{Predicate, WatchStreamExt, predicates, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::sync::Arc;
use tokio::sync::Notify;
use tokio::task::JoinSet;

/// The stream of clusters to reconcile.
pub(crate) type ReconcileTriggers = mpsc::UnboundedReceiver<Result<ObjectRef<SearchCluster>, watcher::Error>>;

/// The caches of all watched objects.
pub(crate) struct WatchCaches {
    pub(crate) clusters: Store<SearchCluster>,
    pub(crate) namespaces: Store<LogNamespace>,
    /// All of them, even if the operator manages only one: its clusters can hold the logs of any.
    pub(crate) kubernetes_namespaces: Store<PartialObjectMeta<Namespace>>,
    /// Not part of [`ready`](Self::ready): an operator whose CRDs have not been upgraded yet must still
    /// manage its clusters.
    pub(crate) indexes: Store<LogIndex>,
    /// `None` if the operator manages only one namespace.
    pub(crate) cluster_indexes: Option<Store<ClusterLogIndex>>,
    /// Only used for warnings, so not part of [`ready`](Self::ready) either.
    pub(crate) nodes: Store<Node>,
    /// Nor are these. `None` if the operator may not run collectors.
    pub(crate) collectors: Option<Store<DaemonSet>>,
    /// The collectors of earlier releases, which are deleted.
    pub(crate) daemon_sets: Store<DaemonSet>,
    pub(crate) stateful_sets: Store<StatefulSet>,
    pub(crate) deployments: Store<Deployment>,
    pub(crate) pods: Store<Pod>,
    /// Notifies the single task that counts pods. `pods` already reflects the change by then.
    pub(crate) pod_changed: Arc<Notify>,
    pub(crate) claims: Store<PersistentVolumeClaim>,
    pub(crate) config_maps: Store<ConfigMap>,
    pub(crate) services: Store<PartialObjectMeta<Service>>,
    pub(crate) accounts: Store<PartialObjectMeta<ServiceAccount>>,
    pub(crate) budgets: Store<PartialObjectMeta<PodDisruptionBudget>>,
    pub(crate) ingresses: Store<PartialObjectMeta<Ingress>>,
    pub(crate) network_policies: Store<PartialObjectMeta<NetworkPolicy>>,
    pub(crate) bindings: Store<PartialObjectMeta<ClusterRoleBinding>>,
    pub(crate) role_bindings: Store<PartialObjectMeta<RoleBinding>>,
    _tasks: JoinSet<()>,
}

/// Starts and owns the watch tasks.
struct WatchSpawner {
    client: Client,
    namespace: Option<String>,
    wakes: mpsc::UnboundedSender<Result<ObjectRef<SearchCluster>, watcher::Error>>,
    metrics: Arc<Metrics>,
    tasks: JoinSet<()>,
}

impl WatchCaches {
    /// Watches one Kubernetes namespace, or all.
    pub(crate) fn start(
        client: &Client,
        namespace: Option<&str>,
        runs_collectors: bool,
        metrics: &Arc<Metrics>,
    ) -> (Self, ReconcileTriggers) {
        let (wakes, woken) = mpsc::unbounded();
        let namespace = namespace.map(ToOwned::to_owned);
        let mut follower = WatchSpawner {
            client: client.clone(),
            namespace,
            wakes,
            metrics: metrics.clone(),
            tasks: JoinSet::new(),
        };
        let clusters = follower.clusters();
        let namespaces = follower.follow(follower.api(), watcher::Config::default(), all_clusters(&clusters));
        let indexes = follower.follow(follower.api(), watcher::Config::default(), all_clusters(&clusters));
        let kubernetes_namespaces =
            follower.follow(Api::all(client.clone()), watcher::Config::default(), all_clusters(&clusters));
        let is_cluster_wide = follower.namespace.is_none();
        let cluster_indexes = is_cluster_wide.then(|| {
            follower.follow(Api::all(client.clone()), watcher::Config::default(), all_clusters(&clusters))
        });
        let ours = || watcher::Config::default().labels(SELECTOR);
        let pod_changed = Arc::new(Notify::new());
        let watched = Self {
            clusters,
            namespaces,
            kubernetes_namespaces,
            indexes,
            cluster_indexes,
            nodes: follower.nodes(),
            collectors: runs_collectors.then(|| {
                follower.follow(Api::namespaced(client.clone(), COLLECTOR_NAMESPACE), ours(), cluster_of)
            }),
            daemon_sets: follower.follow(follower.api(), ours(), cluster_of),
            stateful_sets: follower.follow(follower.api(), ours(), cluster_of),
            deployments: follower.follow(follower.api(), ours(), cluster_of),
            pod_changed: pod_changed.clone(),
            pods: follower.follow(follower.api(), ours(), move |pod: &Pod| {
                pod_changed.notify_one();
                cluster_of(pod)
            }),
            claims: follower.follow(follower.api(), ours(), cluster_of),
            config_maps: follower.follow(follower.api(), ours(), cluster_of),
            services: follower.follow(follower.api(), ours(), cluster_of),
            accounts: follower.follow(follower.api(), ours(), cluster_of),
            budgets: follower.follow(follower.api(), ours(), cluster_of),
            ingresses: follower.follow(follower.api(), ours(), cluster_of),
            network_policies: follower.follow(follower.api(), ours(), cluster_of),
            bindings: follower.follow(Api::all(client.clone()), ours(), cluster_of),
            role_bindings: follower.follow(follower.api(), ours(), cluster_of),
            _tasks: follower.tasks,
        };
        (watched, woken)
    }

    /// Waits for the initial list of every cache. An object that is not cached yet would otherwise be created
    /// again.
    pub(crate) async fn ready(&self) {
        // An error means that the watch task has ended, and with it the process.
        let _ = tokio::join!(
            self.clusters.wait_until_ready(),
            self.namespaces.wait_until_ready(),
            self.stateful_sets.wait_until_ready(),
            self.deployments.wait_until_ready(),
            self.pods.wait_until_ready(),
            self.claims.wait_until_ready(),
            self.config_maps.wait_until_ready(),
            self.services.wait_until_ready(),
            self.accounts.wait_until_ready(),
            self.budgets.wait_until_ready(),
            self.ingresses.wait_until_ready(),
            self.network_policies.wait_until_ready(),
            self.bindings.wait_until_ready(),
            self.role_bindings.wait_until_ready(),
            self.kubernetes_namespaces.wait_until_ready(),
        );
    }

    /// Whether objects of a deleted cluster with the same name still exist. Until Kubernetes deletes them,
    /// they look like this cluster's.
    pub(crate) fn has_former(&self, cluster: &SearchCluster) -> bool {
        has_former(&self.stateful_sets, cluster)
            || has_former(&self.deployments, cluster)
            || has_former(&self.config_maps, cluster)
            || has_former(&self.services, cluster)
            || has_former(&self.accounts, cluster)
            || has_former(&self.budgets, cluster)
    }
}

fn has_former<K: Resource<DynamicType = ()> + Clone + 'static>(
    objects: &Store<K>,
    cluster: &SearchCluster,
) -> bool {
    of_cluster(objects, &ResourceNames::of(cluster))
        .iter()
        .any(|object| is_of_former(object.owner_references(), cluster))
}

/// Whether an object with these owners belongs to a deleted cluster with the same name.
pub(crate) fn is_of_former(owners: &[OwnerReference], cluster: &SearchCluster) -> bool {
    owners
        .iter()
        .any(|owner| owner.kind == "SearchCluster" && Some(&owner.uid) != cluster.metadata.uid.as_ref())
}

impl WatchSpawner {
    fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self) -> Api<K> {
        match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        }
    }

    /// Watches SearchClusters. A status-only change, which comes from the operator itself, triggers no
    /// reconciliation.
    fn clusters(&mut self) -> Store<SearchCluster> {
        let (reader, writer) = store();
        let changes = predicates::generation.combine(predicates::annotations).combine(predicates::finalizers);
        let stream = watcher(self.api::<SearchCluster>(), watcher::Config::default())
            .default_backoff()
            .modify(|cluster| cluster.managed_fields_mut().clear())
            .reflect(writer)
            .touched_objects()
            .predicate_filter(changes, Default::default());
        let (wakes, metrics) = (self.wakes.clone(), self.metrics.clone());
        self.tasks.spawn(async move {
            let mut stream = Box::pin(stream);
            while let Some(event) = stream.next().await {
                metrics.watch_event(event.is_ok());
                // The receiver is gone when the process exits.
                let _ = wakes.unbounded_send(event.map(|cluster| ObjectRef::from_obj(&cluster)));
            }
        });
        reader
    }

    /// Watches the labels and readiness of nodes. A change triggers nothing, because the pods of a lost node
    /// change too.
    fn nodes(&mut self) -> Store<Node> {
        let (reader, writer) = store();
        let trim = |node: &mut Node| {
            let conditions = node.status.take().and_then(|status| status.conditions);
            node.status = Some(NodeStatus { conditions, ..NodeStatus::default() });
            (node.metadata.managed_fields, node.metadata.annotations) = (None, None);
        };
        let stream = watcher(Api::all(self.client.clone()), watcher::Config::default())
            .default_backoff()
            .modify(trim)
            .reflect(writer);
        self.tasks.spawn(stream.for_each(|event| {
            if let Err(error) = event {
                tracing::warn!(%error, "failed to watch nodes; retrying");
            }
            std::future::ready(())
        }));
        reader
    }

    fn follow<K, F>(&mut self, api: Api<K>, config: watcher::Config, clusters: F) -> Store<K>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
        F: Fn(&K) -> Vec<ObjectRef<SearchCluster>> + Send + 'static,
    {
        let (reader, writer) = store();
        let stream = watcher(api, config)
            .default_backoff()
            .modify(|object: &mut K| object.managed_fields_mut().clear())
            .reflect(writer)
            .touched_objects();
        let (wakes, metrics) = (self.wakes.clone(), self.metrics.clone());
        self.tasks.spawn(async move {
            let mut stream = Box::pin(stream);
            while let Some(event) = stream.next().await {
                metrics.watch_event(event.is_ok());
                match event {
                    Ok(object) => clusters(&object)
                        .into_iter()
                        .for_each(|cluster| drop(wakes.unbounded_send(Ok(cluster)))),
                    Err(error) => drop(wakes.unbounded_send(Err(error))),
                }
            }
        });
        reader
    }
}

/// Makes a change of any object trigger the reconciliation of every cluster.
fn all_clusters<K>(
    clusters: &Store<SearchCluster>,
) -> impl Fn(&K) -> Vec<ObjectRef<SearchCluster>> + Send + use<K> {
    let clusters = clusters.clone();
    move |_| clusters.state().iter().map(|cluster| ObjectRef::from_obj(cluster.as_ref())).collect()
}

/// Returns the cluster that an object belongs to, according to its labels.
fn cluster_of<K: Resource<DynamicType = ()>>(object: &K) -> Vec<ObjectRef<SearchCluster>> {
    names_of(object)
        .map(|names| ObjectRef::new(&names.cluster).within(&names.namespace))
        .into_iter()
        .collect()
}

/// Returns the names of the cluster that an object belongs to.
fn names_of<K: Resource<DynamicType = ()>>(object: &K) -> Option<ResourceNames> {
    let cluster = object.labels().get("app.kubernetes.io/instance")?.clone();
    let namespace = object.namespace().filter(|namespace| namespace != COLLECTOR_NAMESPACE);
    let namespace = namespace.or_else(|| object.labels().get(NAMESPACE).cloned())?;
    Some(ResourceNames { namespace, cluster })
}

/// Returns the cached objects of a cluster.
pub(crate) fn of_cluster<K: Resource<DynamicType = ()> + Clone + 'static>(
    objects: &Store<K>,
    names: &ResourceNames,
) -> Vec<Arc<K>> {
    objects.state_filter(|object| names_of(object).as_ref() == Some(names))
}
