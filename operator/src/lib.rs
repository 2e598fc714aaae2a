//! The operator: what people apply ([`crd`]), and what runs in Kubernetes for it.
//!
//! ```text
//! watched ─► controller ─► cluster (dereference ─► plan ─► act ─► status)
//!   ▲                          │
//!   └──────── API server ◄─────┘
//! ```
//! One operator acts at a time (`lease`). All that it must remember stands in the cluster itself, so it may end at any time.
//!
//! What is deliberately not here: logs and searches, and admission webhooks: what is wrong is refused by the schemas of the resources.

pub mod access;
mod backup;
pub mod certificates;
mod cluster;
mod controller;
mod costs;
pub mod crd;
mod events;
pub mod kubectl;
mod lease;
mod metrics;
mod run;
mod watched;

pub use cluster::names;
pub use lease::LeaseError;
pub use run::{OperatorArgs, OperatorCommand, OperatorError, run};
