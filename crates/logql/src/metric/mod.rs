//! Metric queries: time series computed from lines in time order.

mod aggregate;
mod binary;
mod error;
mod evaluator;
mod range;
mod reduction;
mod simplify;
mod steps;
mod summary;

pub use error::EvalError;
pub use evaluator::{MetricEvaluator, MetricLimits, MetricResult, Series, evaluate};
pub use reduction::SeriesReduction;
pub use steps::Steps;

use crate::labels::Labels;
use std::sync::Arc;

/// One value of a series.
#[derive(Clone, PartialEq, Debug)]
pub struct Sample {
    /// The labels of the series.
    pub labels: Arc<Labels>,
    /// The value.
    pub value: f64,
}

/// Formats a number like Prometheus and Loki: with all digits and no exponent.
#[must_use]
pub fn write_number(value: f64) -> String {
    if value.is_infinite() { if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned() } else { value.to_string() }
}

#[cfg(test)]
#[path = "metric_test.rs"]
mod tests;
