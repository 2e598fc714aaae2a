//! The two questions to the API server.

use async_trait::async_trait;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, UserInfo};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use kube::api::PostParams;
use kube::{Api, Client};
use siltstone_access::Right;

/// A user, as Kubernetes describes it.
pub type User = UserInfo;

/// Whose a token is, and what a user may do.
#[async_trait]
pub trait Reviews: Send + Sync + 'static {
    /// Whose this token is: nobody's where it is wrong, too old, or not made for this audience. Without one: for the API server itself.
    ///
    /// # Errors
    /// [`ReviewError`] where nobody answers that.
    async fn token(&self, token: &str, audience: Option<&str>) -> Result<Option<User>, ReviewError>;

    /// Whether a user has a right in a Kubernetes namespace, or in all of them where that is "".
    ///
    /// # Errors
    /// [`ReviewError`] where nobody answers that.
    async fn may(&self, user: &User, right: Right, namespace: &str) -> Result<bool, ReviewError>;
}

/// Why there is no answer.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReviewError {
    /// The API server does not answer, whatever is asked.
    #[error("{reason}")]
    Away {
        /// What happened.
        reason: String,
    },
    /// It does not answer this question.
    #[error("{reason}")]
    Refused {
        /// What it said.
        reason: String,
    },
}

/// The API server of the cluster in which this process runs.
pub struct KubernetesReviews(Client);

impl KubernetesReviews {
    /// Finds the API server and the ServiceAccount of this pod; outside of pods, what `KUBECONFIG` names.
    ///
    /// # Errors
    /// [`ReviewError::Refused`] where there is neither.
    pub async fn connect() -> Result<Self, ReviewError> {
        Client::try_default().await.map(Self).map_err(|error| ReviewError::Refused {
            reason: format!("find the API server of Kubernetes: {error}; in a pod, its ServiceAccount's token must be mounted"),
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
        // An API server that knows no audiences answers without one: the token is then for the API server itself.
        let made_for = audience.is_none_or(|name| status.audiences.iter().flatten().any(|of| of == name));
        Ok(status.user.filter(|_| status.authenticated == Some(true) && made_for))
    }

    async fn may(&self, user: &User, right: Right, namespace: &str) -> Result<bool, ReviewError> {
        let User { username, uid, groups, extra } = user.clone();
        let resource_attributes = Some(attributes(right, namespace));
        let spec = SubjectAccessReviewSpec { user: username, uid, groups, extra, resource_attributes, ..SubjectAccessReviewSpec::default() };
        let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
        let review = Api::all(self.0.clone()).create(&PostParams::default(), &review).await.map_err(explain)?;
        Ok(review.status.is_some_and(|status| status.allowed && status.denied != Some(true)))
    }
}

/// What a user must be allowed to do in Kubernetes.
fn attributes(right: Right, namespace: &str) -> ResourceAttributes {
    let (verb, group, resource, subresource) = match right {
        Right::Read => ("get", "", "pods", Some("log")),
        Right::Write => ("create", "siltstone.dev", "lognamespaces", Some("entries")),
        Right::Administer => ("update", "siltstone.dev", "lognamespaces", None),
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

/// Its refusal of one question says nothing about others, unless it refuses the asking itself or has too much to do.
fn explain(error: kube::Error) -> ReviewError {
    match error {
        kube::Error::Api(status) if status.code == 401 || status.code == 403 => {
            let reason = "the API server of Kubernetes does not let this process ask about callers; allow its ServiceAccount to create tokenreviews and subjectaccessreviews";
            ReviewError::Away { reason: format!("{reason}: {}", status.message) }
        }
        kube::Error::Api(status) if (400..500).contains(&status.code) && status.code != 429 => {
            ReviewError::Refused { reason: format!("the API server of Kubernetes refuses the question: {}", status.message) }
        }
        error => ReviewError::Away { reason: format!("the API server of Kubernetes does not answer: {}", siltstone_core::with_causes(&error)) },
    }
}
