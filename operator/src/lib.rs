//! The operator: the custom resources ([`crd`]), and the controllers that reconcile them.
//!
//! ```text
//! watched ─► controller ─► cluster (dereference ─► plan ─► act ─► status)
//!   ▲                          │
//!   └──────── API server ◄─────┘
//! ```
//! Only one operator is active at a time (`lease`). All of its state is stored in the cluster, so it can exit
//! at any time.
//!
//! The crate also contains the other Kubernetes integrations: the indexers' access reviews
//! ([`KubernetesReviews`]) and the kubectl plugin's connection (`kubectl`).
//!
//! Not handled here: logs and searches. There are no admission webhooks: the CRD schemas reject invalid
//! resources.

mod backup;
pub mod certificates;
mod cluster;
mod controller;
mod costs;
pub mod crd;
mod definitions;
mod events;
mod indexer_call;
pub mod kubectl;
mod kubernetes_namespace;
mod lease;
mod metrics;
mod reviews;
mod run;
mod watched;

pub use cluster::names;
pub use lease::LeaseError;
pub use reviews::KubernetesReviews;
pub use run::{OperatorArgs, OperatorCommand, OperatorError, run};
