//! Prometheus metrics and health checks: `/metrics`, `/healthz` and `/readyz` over plain HTTP on a dedicated
//! port.
//!
//! Metrics that are updated continuously use the `prometheus` crate. Values that are tracked anyway become
//! [`MetricFamilies`] at scrape time. Not handled here: the metric definitions, which belong to each service,
//! and a global registry, which tests in one process would share.

mod families;
mod hide;
mod serve;
mod text;

pub use families::MetricFamilies;
pub use hide::{OTHER_NAMES, hide_label};
pub use prometheus::proto::MetricFamily;
pub use serve::{MetricsSource, serve};
pub use text::encode;
