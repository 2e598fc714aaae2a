//! Why there is no way to a cluster, with what to do.

use crate::kubectl::NamespacedName;
use siltstone_core::{ErrorKind, with_causes};

/// Why there is no way to a cluster.
#[derive(Debug, thiserror::Error)]
pub enum KubectlError {
    /// The kubeconfig can't be used.
    #[error("read the kubeconfig: {reason}")]
    Kubeconfig {
        /// Why.
        reason: String,
    },
    /// The API server did not do it.
    #[error("{action}: {reason}")]
    Api {
        /// What was tried.
        action: String,
        /// What the API server says.
        reason: String,
        /// Whether the user lacks the right.
        forbidden: bool,
    },
    /// There is no cluster.
    #[error("find a cluster: there is no SearchCluster in this Kubernetes; `kubectl explain searchcluster` says how to make one")]
    NoCluster,
    /// There are several.
    #[error("choose a cluster: there are {}; name one with --cluster", names(.found))]
    SeveralClusters {
        /// Their names.
        found: Vec<NamespacedName>,
    },
    /// No indexer takes connections.
    #[error("connect to {cluster}: none of its indexers is ready; `kubectl siltstone status` says why")]
    NoIndexer {
        /// The cluster.
        cluster: NamespacedName,
    },
    /// The user has no token.
    #[error(
        "ask as yourself: your kubeconfig has no token, and a certificate can't be shown to Siltstone; ask as a ServiceAccount that may read the logs (--service-account NAMESPACE/NAME), or with a token that the operator of the cluster gave you (--token)"
    )]
    NoToken,
    /// No port on this machine.
    #[error("listen on 127.0.0.1: {0}")]
    Listen(#[source] std::io::Error),
}

fn names(found: &[NamespacedName]) -> String {
    found.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl KubectlError {
    /// What the API server answered when `action` was tried.
    pub(crate) fn api(action: impl Into<String>, error: &kube::Error) -> Self {
        let (reason, forbidden) = match error {
            kube::Error::Api(status) => (status.message.clone(), status.code == 403),
            error => (with_causes(error), false),
        };
        Self::Api { action: action.into(), reason, forbidden }
    }

    /// What the user should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Kubeconfig { .. } | Self::SeveralClusters { .. } | Self::NoToken => ErrorKind::InvalidInput,
            Self::Api { forbidden: true, .. } => ErrorKind::PermissionDenied,
            Self::Api { .. } | Self::NoIndexer { .. } | Self::Listen(_) => ErrorKind::Unavailable,
            Self::NoCluster => ErrorKind::NotFound,
        }
    }
}
