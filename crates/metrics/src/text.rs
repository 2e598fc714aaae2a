//! The OpenMetrics 1.0 text format, which released versions of the metadata group have always served.
//!
//! The `prometheus` crate's encoder writes the older format, which labels histogram bounds differently (`1` instead of `1.0`). Using it would
//! break existing series when a member is upgraded.

use prometheus::proto::{Metric, MetricFamily, MetricType};
use std::borrow::Cow;
use std::fmt::{self, Write};

/// The value of the `content-type` header. Source: OpenMetrics 1.0, section 2.3.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Encodes metrics as OpenMetrics text. Summaries are skipped, because Siltstone has none.
#[must_use]
pub fn encode(families: &[MetricFamily]) -> String {
    let mut text = String::new();
    for family in families.iter().filter(|family| !family.get_metric().is_empty()) {
        // Writing to a string does not fail.
        let _ = encode_family(&mut text, family);
    }
    text.push_str("# EOF\n");
    text
}

fn encode_family(text: &mut String, family: &MetricFamily) -> fmt::Result {
    let (kind, name) = match family.get_field_type() {
        // A counter's family name has no suffix, but its samples do.
        MetricType::COUNTER => ("counter", family.name().strip_suffix("_total").unwrap_or(family.name())),
        MetricType::GAUGE => ("gauge", family.name()),
        MetricType::HISTOGRAM => ("histogram", family.name()),
        _ => return Ok(()),
    };
    writeln!(text, "# HELP {name} {}", escaped(family.help()))?;
    writeln!(text, "# TYPE {name} {kind}")?;
    if name.ends_with("_seconds") {
        writeln!(text, "# UNIT {name} seconds")?;
    }
    for metric in family.get_metric() {
        match family.get_field_type() {
            MetricType::COUNTER => sample(text, name, "_total", metric, None, metric.get_counter().get_value())?,
            MetricType::GAUGE => sample(text, name, "", metric, None, metric.get_gauge().get_value())?,
            _ => encode_histogram(text, name, metric)?,
        }
    }
    Ok(())
}

fn encode_histogram(text: &mut String, name: &str, metric: &Metric) -> fmt::Result {
    let histogram = metric.get_histogram();
    let count = histogram.get_sample_count() as f64;
    sample(text, name, "_sum", metric, None, histogram.get_sample_sum())?;
    sample(text, name, "_count", metric, None, count)?;
    for bucket in histogram.get_bucket().iter().filter(|bucket| bucket.upper_bound().is_finite()) {
        sample(text, name, "_bucket", metric, Some(&format!("{:?}", bucket.upper_bound())), bucket.cumulative_count() as f64)?;
    }
    sample(text, name, "_bucket", metric, Some("+Inf"), count)
}

fn sample(text: &mut String, name: &str, suffix: &str, metric: &Metric, bound: Option<&str>, value: f64) -> fmt::Result {
    write!(text, "{name}{suffix}")?;
    let labels = metric.get_label().iter().map(|label| (label.name(), label.value())).chain(bound.map(|bound| ("le", bound)));
    let mut open = '{';
    for (name, value) in labels {
        write!(text, "{open}{name}=\"{}\"", escaped(value))?;
        open = ',';
    }
    if open == ',' {
        text.push('}');
    }
    writeln!(text, " {value}")
}

fn escaped(text: &str) -> Cow<'_, str> {
    if text.contains(['\\', '\n', '"']) { text.replace('\\', "\\\\").replace('\n', "\\n").replace('"', "\\\"").into() } else { text.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetricFamilies;

    #[test]
    fn the_text_is_open_metrics() {
        let mut families = MetricFamilies::new("app");
        families.gauge("is_well", "Whether it is.", 1.0);
        families.counters("calls_total", "Calls.", "by", [("a \"b\"\\\n", 2.0), ("c", 0.5)]);
        families.histogram("wait_seconds", "How long.", &[1, 1_000], &[1, 2, 3], 4_500_000);
        families.counters("never_total", "Nobody has called.", "by", []);
        let expected = "\
# HELP app_is_well Whether it is.
# TYPE app_is_well gauge
app_is_well 1
# HELP app_calls Calls.
# TYPE app_calls counter
app_calls_total{by=\"a \\\"b\\\"\\\\\\n\"} 2
app_calls_total{by=\"c\"} 0.5
# HELP app_wait_seconds How long.
# TYPE app_wait_seconds histogram
# UNIT app_wait_seconds seconds
app_wait_seconds_sum 4.5
app_wait_seconds_count 6
app_wait_seconds_bucket{le=\"0.001\"} 1
app_wait_seconds_bucket{le=\"1.0\"} 3
app_wait_seconds_bucket{le=\"+Inf\"} 6
# EOF
";
        assert_eq!(encode(&families.into_vec()), expected);
    }
}
