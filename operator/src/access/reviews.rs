//! TokenReview and SubjectAccessReview requests to the API server.

use async_trait::async_trait;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, UserInfo};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use kube::api::PostParams;
use kube::{Api, Client};
use siltstone_access::Permission;

/// A user, as Kubernetes describes it.
pub type User = UserInfo;

/// Identifies the user of a token, and checks a user's permissions.
#[async_trait]
pub trait Reviews: Send + Sync + 'static {
    /// Returns the token's user, or `None` if it is invalid, expired or not issued for `audience`. The default audience is the API server.
    async fn token(&self, token: &str, audience: Option<&str>) -> Result<Option<User>, ReviewError>;

    /// Whether a user has a permission in a Kubernetes namespace, or cluster-wide if `namespace` is "".
    async fn may(&self, user: &User, right: Permission, namespace: &str) -> Result<bool, ReviewError>;
}

/// An error from a review request.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReviewError {
    /// The API server is unavailable for all requests.
    #[error("{reason}")]
    Away {
        /// The cause.
        reason: String,
    },
    /// The API server rejected this request.
    #[error("{reason}")]
    Refused {
        /// The API server's message.
        reason: String,
    },
}

/// The API server of the cluster in which this process runs.
pub struct KubernetesReviews(Client);

impl KubernetesReviews {
    /// Connects with this pod's ServiceAccount or, outside a pod, with `KUBECONFIG`.
    ///
    /// # Errors
    /// [`ReviewError::Refused`] if neither is available.
    pub async fn connect() -> Result<Self, ReviewError> {
        Client::try_default().await.map(Self).map_err(|error| ReviewError::Refused {
            reason: format!("failed to find the Kubernetes API server: {error}; in a pod, the ServiceAccount token must be mounted"),
        })
    }
}

#[async_trait]
impl Reviews for KubernetesReviews {
    async fn token(&self, token: &str, audience: Option<&str>) -> Result<Option<User>, ReviewError> {
        let spec = TokenReviewSpec { token: token.to_owned(), audiences: audience.map(|name| vec![name.to_owned()]) };
        let review = TokenReview { spec, ..TokenReview::default() };
        let review = Api::all(self.0.clone()).create(&PostParams::default(), &review).await.map_err(explain)?;
        let Some(status) = review.status else { return Ok(None) };
        // An API server without audience support returns none, which means that the token is for the API server itself.
        let made_for = audience.is_none_or(|name| status.audiences.iter().flatten().any(|of| of == name));
        Ok(status.user.filter(|_| status.authenticated == Some(true) && made_for))
    }

    async fn may(&self, user: &User, right: Permission, namespace: &str) -> Result<bool, ReviewError> {
        let User { username, uid, groups, extra } = user.clone();
        let resource_attributes = Some(attributes(right, namespace));
        let spec = SubjectAccessReviewSpec { user: username, uid, groups, extra, resource_attributes, ..SubjectAccessReviewSpec::default() };
        let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
        let review = Api::all(self.0.clone()).create(&PostParams::default(), &review).await.map_err(explain)?;
        Ok(review.status.is_some_and(|status| status.allowed && status.denied != Some(true)))
    }
}

/// Maps a Siltstone permission to the Kubernetes permission that it requires.
fn attributes(right: Permission, namespace: &str) -> ResourceAttributes {
    let (verb, group, resource, subresource) = match right {
        Permission::Read => ("get", "", "pods", Some("log")),
        Permission::Write => ("create", "siltstone.dev", "lognamespaces", Some("entries")),
        Permission::Administer => ("update", "siltstone.dev", "lognamespaces", None),
    };
    ResourceAttributes {
        verb: Some(verb.to_owned()),
        group: Some(group.to_owned()),
        resource: Some(resource.to_owned()),
        subresource: subresource.map(str::to_owned),
        namespace: Some(namespace.to_owned()),
        ..ResourceAttributes::default()
    }
}

/// Classifies an error. A rejection affects only one request, unless this process is not allowed to send reviews or is being throttled.
fn explain(error: kube::Error) -> ReviewError {
    match error {
        kube::Error::Api(status) if status.code == 401 || status.code == 403 => {
            let reason =
                "permission denied by the Kubernetes API server; allow this process's ServiceAccount to create tokenreviews and subjectaccessreviews";
            ReviewError::Away { reason: format!("{reason}: {}", status.message) }
        }
        kube::Error::Api(status) if (400..500).contains(&status.code) && status.code != 429 => {
            ReviewError::Refused { reason: format!("the Kubernetes API server rejected the review: {}", status.message) }
        }
        error => ReviewError::Away { reason: format!("failed to reach the Kubernetes API server: {}", siltstone_core::with_causes(&error)) },
    }
}
