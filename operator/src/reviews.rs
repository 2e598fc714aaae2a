//! TokenReview and SubjectAccessReview requests to the API server.

use crate::kubernetes_namespace;
use async_trait::async_trait;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, UserInfo};
use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use kube::api::PostParams;
use kube::{Api, Client};
use siltstone_access::Permission;
use siltstone_access::kubernetes::{KubernetesNamespace, NODE_NAMESPACE, ReviewError, Reviews, User};

/// The API server of the cluster in which this process runs.
pub struct KubernetesReviews {
    client: Client,
    is_confined: bool,
}

impl KubernetesReviews {
    /// Connects with this pod's ServiceAccount or, outside a pod, with `KUBECONFIG`. If `is_confined`,
    /// permissions are checked only in the process's own Kubernetes namespace, and count as cluster-wide.
    ///
    /// # Errors
    /// [`ReviewError::Rejected`] if neither is available.
    pub async fn connect(is_confined: bool) -> Result<Self, ReviewError> {
        Client::try_default().await.map(|client| Self { client, is_confined }).map_err(|error| {
            ReviewError::Rejected {
                reason: format!(
                    "failed to find the Kubernetes API server: {error}; in a pod, the ServiceAccount token \
                     must be mounted"
                ),
            }
        })
    }
}

#[async_trait]
impl Reviews for KubernetesReviews {
    async fn token(&self, token: &str, audience: Option<&str>) -> Result<Option<User>, ReviewError> {
        let spec = TokenReviewSpec {
            token: token.to_owned(),
            audiences: audience.map(|name| vec![name.to_owned()]),
        };
        let review = TokenReview { spec, ..TokenReview::default() };
        let review =
            Api::all(self.client.clone()).create(&PostParams::default(), &review).await.map_err(explain)?;
        let Some(status) = review.status else { return Ok(None) };
        // An API server without audience support returns none, which means that the token is for the API
        // server itself.
        let made_for = audience.is_none_or(|name| status.audiences.iter().flatten().any(|of| of == name));
        let user = status.user.filter(|_| status.authenticated == Some(true) && made_for);
        if user.is_none() {
            // A webhook's message could quote the token.
            check_conclusive(status.error.map(|error| error.replace(token, "TOKEN")))?;
        }
        Ok(user.map(|UserInfo { username, uid, groups, extra }| User { username, uid, groups, extra }))
    }

    async fn may(&self, user: &User, right: Permission, namespace: &str) -> Result<bool, ReviewError> {
        let User { username, uid, groups, extra } = user.clone();
        let resource_attributes = Some(attributes(
            right,
            if self.is_confined { self.client.default_namespace() } else { namespace },
        ));
        let spec = SubjectAccessReviewSpec {
            user: username,
            uid,
            groups,
            extra,
            resource_attributes,
            ..SubjectAccessReviewSpec::default()
        };
        let status = if !self.is_confined {
            let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
            Api::all(self.client.clone())
                .create(&PostParams::default(), &review)
                .await
                .map_err(explain)?
                .status
        } else if matches!(namespace, "" | NODE_NAMESPACE) {
            let review = LocalSubjectAccessReview { spec, ..LocalSubjectAccessReview::default() };
            Api::default_namespaced(self.client.clone())
                .create(&PostParams::default(), &review)
                .await
                .map_err(explain)?
                .status
        } else {
            None
        };
        let Some(status) = status else { return Ok(false) };
        let is_allowed = status.allowed && status.denied != Some(true);
        if !is_allowed {
            check_conclusive(status.evaluation_error)?;
        }
        Ok(is_allowed)
    }

    async fn namespace(&self, name: &str) -> Result<Option<KubernetesNamespace>, ReviewError> {
        kubernetes_namespace::fetch(&self.client, name).await.map_err(explain)
    }
}

/// Checks the error field of a negative result. Its text is shortened, because it is cached and must fit into
/// a gRPC status.
fn check_conclusive(error: Option<String>) -> Result<(), ReviewError> {
    error
        .filter(|error| !error.is_empty())
        .map_or(Ok(()), |error| Err(ReviewError::Inconclusive { reason: error.chars().take(300).collect() }))
}

/// Maps a Siltstone permission to the Kubernetes permission that it requires.
fn attributes(right: Permission, namespace: &str) -> ResourceAttributes {
    let is_of_nodes = namespace == NODE_NAMESPACE;
    let (verb, group, resource, subresource) = match right {
        Permission::Read if is_of_nodes => ("get", "", "nodes", Some("log")),
        Permission::Read => ("get", "", "pods", Some("log")),
        Permission::Write => ("create", "siltstone.dev", "lognamespaces", Some("entries")),
        Permission::Administer => ("update", "siltstone.dev", "lognamespaces", None),
        Permission::Delete => ("delete", "siltstone.dev", "lognamespaces", Some("entries")),
    };
    ResourceAttributes {
        verb: Some(verb.to_owned()),
        group: Some(group.to_owned()),
        resource: Some(resource.to_owned()),
        subresource: subresource.map(str::to_owned),
        namespace: (!is_of_nodes).then(|| namespace.to_owned()),
        ..ResourceAttributes::default()
    }
}

/// Classifies an error. A rejection affects only one request, unless this process is not allowed to send
/// reviews or is being throttled.
fn explain(error: kube::Error) -> ReviewError {
    match error {
        kube::Error::Api(status) if status.code == 401 || status.code == 403 => {
            let reason = "permission denied by the Kubernetes API server; allow this process's \
                          ServiceAccount to create tokenreviews and subjectaccessreviews, and to get \
                          namespaces";
            ReviewError::Unavailable { reason: format!("{reason}: {}", status.message) }
        }
        kube::Error::Api(status) if (400..500).contains(&status.code) && status.code != 429 => {
            ReviewError::Rejected {
                reason: format!("the Kubernetes API server rejected the review: {}", status.message),
            }
        }
        error => ReviewError::Unavailable {
            reason: format!(
                "failed to reach the Kubernetes API server: {}",
                siltstone_core::with_causes(&error)
            ),
        },
    }
}
