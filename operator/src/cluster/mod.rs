//! One reconciliation of a SearchCluster: observe, plan, execute one step, and update the status.
//!
//! ```text
//! dereference ─► validate ─► plan ─► act (build, apply) ─► update_status
//!  observed       desired     one      writes                once, if
//!  state          state       step                           changed
//! ```
//! Everything except `dereference`, `act`, `apply` and `certify` is pure. The only state between reconciliations is a cache that saves API calls:
//! the certificates, and the last status written.

mod act;
mod amounts;
mod apply;
mod build;
mod certify;
mod dereference;
mod gpu;
pub mod names;
mod namespaces;
mod observed;
mod plan;
mod pod;
mod reconcile;
mod retention;
mod spec_digests;
mod update_status;
mod validate;
mod volumes;
pub(crate) mod write_limits;

pub(crate) use amounts::{bytes_of, short_number};
pub(crate) use apply::{Writer, told};
pub(crate) use build::{Kind, PEER_PORT};
pub(crate) use reconcile::{Context, ReconcileError, forget, reconcile};
