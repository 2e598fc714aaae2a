//! Numbers over time, from lines in the order of time.

mod aggregate;
mod binary;
mod error;
mod evaluator;
mod range;
mod simplify;
mod steps;
mod summary;

pub use error::EvalError;
pub use evaluator::{Answer, Limits, MetricEvaluator, Series, evaluate};
pub use steps::Steps;

use crate::labels::Labels;
use std::sync::Arc;

/// A number of a series.
#[derive(Clone, PartialEq, Debug)]
pub struct Sample {
    /// The labels of the series.
    pub labels: Arc<Labels>,
    /// The number.
    pub value: f64,
}

/// The number of a line that an engine read by itself.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct SeriesValue {
    /// The time of the line.
    pub timestamp_ns: i64,
    /// The place of its series in a list that comes with it.
    pub series: u32,
    /// The value of the label to unwrap, in seconds or bytes where it has a conversion; 1 where lines count.
    pub value: f64,
}

/// A number as Prometheus and Loki write it into their answers: all of its digits, and never an exponent.
#[must_use]
pub fn write_number(value: f64) -> String {
    if value.is_infinite() { if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned() } else { value.to_string() }
}

#[cfg(test)]
#[path = "metric_test.rs"]
mod tests;
