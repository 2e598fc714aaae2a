//! Alert rules. `service` stores them, `scheduler` decides which this process evaluates and when, `evaluate`
//! turns a query's rows into alerts, and `alertmanager` delivers those.
//!
//! Not handled here: routing, grouping and silencing, which Alertmanager does.

mod alertmanager;
mod error;
mod evaluate;
mod replay;
mod rule;
mod scheduler;
mod service;

pub use alertmanager::Alertmanager;
pub use error::AlertError;
pub(crate) use scheduler::Scheduler;
pub(crate) use service::{AlertsService, problem};
