//! `kubectl siltstone`: the state of clusters, and a way to their logs through the API server, for whoever has a kubeconfig and no address.
//!
//! [`Kubernetes`] is the API server as the user sees it. [`Kubernetes::open`] chooses a cluster and gives an address on this machine that leads to
//! one of its indexers, and what its certificate is checked with. [`Kubernetes::token`] says to it who asks. [`Kubernetes::status`] reads what the
//! operator says and what the pods say.
//!
//! What is deliberately not here: queries and how answers are printed. Those are the ordinary commands, on the address from here.

mod args;
mod authority;
mod cluster;
mod error;
mod forward;
mod login;
mod status;

pub use args::{KubernetesArgs, NamespacedName};
pub use error::KubectlError;
pub use forward::Forward;
pub use login::Kubernetes;

/// A way to a cluster. It closes when this is dropped.
pub struct Opened {
    /// Where it begins on this machine, and its end.
    pub forward: Forward,
    /// The certificates that the indexers' own is checked with (PEM).
    pub authorities: String,
    /// The name for which the indexers' certificate is made.
    pub tls_name: String,
}
