//! The `SearchBackup` controller. The metadata group itself takes and removes the backups.
//!
//! Not handled here: restoring, which is part of reconciling a SearchCluster ([`crate::cluster`]).

mod plan;
mod reconcile;
mod schedule;

pub(crate) use plan::{BackupAction, next, own};
pub(crate) use reconcile::run;
