//! Removes the names of tenants from metrics, and keeps their totals.

use prometheus::proto::{Counter, Gauge, Metric, MetricFamily, MetricType};

/// The label value of names that have no series of their own. It is not a valid name of a namespace.
pub const OTHER_NAMES: &str = "(other)";

/// Replaces all values of a label in a family of counters or gauges, and adds up the series that become
/// equal.
pub fn hide_label(family: &mut MetricFamily, name: &str) {
    let has_label = |metric: &Metric| metric.get_label().iter().any(|label| label.name() == name);
    if !family.get_metric().iter().any(has_label) {
        return;
    }
    let mut sums = Vec::<Metric>::new();
    for mut metric in family.take_metric() {
        let mut labels = metric.take_label();
        for label in labels.iter_mut().filter(|label| label.name() == name) {
            label.set_value(OTHER_NAMES.to_owned());
        }
        metric.set_label(labels);
        match sums.iter_mut().find(|sum| sum.get_label() == metric.get_label()) {
            None => sums.push(metric),
            Some(sum) if family.get_field_type() == MetricType::COUNTER => {
                let mut counter = Counter::default();
                counter.set_value(sum.get_counter().get_value() + metric.get_counter().get_value());
                sum.set_counter(counter);
            }
            Some(sum) => {
                let mut gauge = Gauge::default();
                gauge.set_value(sum.get_gauge().get_value() + metric.get_gauge().get_value());
                sum.set_gauge(gauge);
            }
        }
    }
    family.set_metric(sums);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MetricFamilies, encode};

    #[test]
    fn hidden_series_are_added_up_and_other_labels_stay() {
        let mut families = MetricFamilies::new("m");
        families.gauges("bytes", "Help.", "index", [("shop", 1.0), ("bank", 2.0)]);
        families.counters("work_total", "Help.", "index", [("shop", 3.0), ("bank", 4.0)]);
        families.gauges("queries", "Help.", "state", [("running", 5.0)]);
        let mut families = families.into_vec();
        families.iter_mut().for_each(|family| hide_label(family, "index"));
        let page = encode(&families);
        assert_eq!(
            Vec::from_iter(page.lines().filter(|line| !line.starts_with('#'))),
            [
                r#"m_bytes{index="(other)"} 3"#,
                r#"m_work_total{index="(other)"} 7"#,
                r#"m_queries{state="running"} 5"#
            ]
        );
    }
}
