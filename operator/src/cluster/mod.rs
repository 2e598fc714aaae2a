//! One reconciliation of a SearchCluster: observe, plan, execute one step, and update the status.
//!
//! ```text
//! dereference ─► validate ─► plan ─► act (build, apply) ─► update_status
//!  observed       desired     one      writes                once, if
//!  state          state       step                           changed
//! ```
//! Planning, building and the status are pure. The only state between reconciliations is a cache that saves
//! API calls: the certificates, the events of objects that are stuck, and the last status written.

mod act;
mod amounts;
mod apply;
mod backups;
mod build;
mod certify;
mod collector;
mod dereference;
mod diagnose;
mod gpu;
mod ingest_rules;
pub mod names;
mod namespaces;
mod observed;
mod obsolete;
mod owners;
mod plan;
mod platform;
mod pod;
mod reconcile;
mod rejected_writes;
mod retention;
mod retention_plan;
mod spec_digests;
mod suspend;
mod update_status;
mod validate;
mod volumes;
mod warnings;
pub(crate) mod write_limits;

pub(crate) use amounts::{bytes_of, short_number};
pub(crate) use apply::{Writer, kube_error_text};
pub(crate) use build::{Kind, PEER_PORT};
pub(crate) use platform::Platform;
pub(crate) use reconcile::{Context, ReconcileError, forget, reconcile};
