//! One look at a cluster: read what is there, decide, write one step, tell.
//!
//! ```text
//! dereference ─► validate ─► plan ─► act (build, apply) ─► update_status
//!  what is        what        one      writes                once, if
//!                 is wanted   step                           changed
//! ```
//! Everything but `dereference`, `act`, `apply` and `certify` is pure. No state is kept between looks but what spares calls: certificates that were
//! read, and the last status that was written.

mod act;
mod amounts;
mod apply;
mod asked;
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
mod update_status;
mod validate;
mod volumes;

pub(crate) use amounts::{bytes_of, short_number};
pub(crate) use apply::{Writer, told};
pub(crate) use build::{Kind, PEER_PORT};
pub(crate) use reconcile::{Context, ReconcileError, forget, reconcile};
