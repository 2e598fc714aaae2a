//! Decides by their names and forms which fields of an entry are ids, tags and measurements.

use super::rollout::VERSION_ATTRIBUTES;
use super::sample::NumberUnit;
use siltstone_core::units::parse_duration_ns;
use siltstone_line::request::IdField;
use siltstone_query::{QuantityKind, QuantityRange};
use std::ops::Bound;

pub(crate) const STATUS_FIELDS: [&str; 7] = [
    "status",
    "status_code",
    "statusCode",
    "res.statusCode",
    "response_code",
    "http.status_code",
    "http.response.status_code",
];

/// Fields whose values may distinguish bad requests, in addition to the pod and the version.
const TAG_FIELDS: [&str; 12] = [
    "node",
    "node_name",
    "k8s.node.name",
    "host.name",
    "zone",
    "cloud.availability_zone",
    "route",
    "http.route",
    "path",
    "url.path",
    "endpoint",
    "rpc.method",
];

/// The fields in which nginx, Envoy, HAProxy and OpenTelemetry name a callee, and those for its address.
const UPSTREAM_FIELDS: [&str; 5] =
    ["proxy_upstream_name", "upstream_name", "upstream_cluster", "backend_name", "peer.service"];
const UPSTREAM_ADDRESS_FIELDS: [&str; 2] = ["upstream_addr", "upstream_host"];

const DURATION_WORDS: [&str; 4] = ["duration", "latency", "elapsed", "took"];

/// The last words of fields whose numbers identify something, or count time since some event.
const NO_MEASUREMENTS: [&str; 13] = [
    "id",
    "pid",
    "port",
    "line",
    "lineno",
    "code",
    "status",
    "level",
    "offset",
    "ts",
    "timestamp",
    "uptime",
    "thread",
];

/// What a field is used for.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum FieldRole {
    TraceId,
    /// Used like a trace id by entries that have none.
    RequestId,
    SpanId,
    Status,
    Tag,
    Upstream,
    UpstreamAddress,
    /// A measurement if its value is a number, which is then multiplied by the factor.
    Number(NumberUnit, f64),
    Ignored,
}

impl FieldRole {
    pub(crate) fn of(name: &str) -> Self {
        let letters: String = name
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .map(|letter| letter.to_ascii_lowercase())
            .collect();
        let last_word = name.rsplit(['_', '.', '-']).next().unwrap_or(name).to_ascii_lowercase();
        let kind =
            QuantityRange::parse(name, Bound::Included("1ms"), Bound::Unbounded).map(|range| range.kind);
        let id = IdField::of(name);
        match kind {
            _ if id == Some(IdField::Request) => Self::RequestId,
            // The other fields of traces need parsing, or can hold a stack trace.
            _ if id.is_some() && (letters.ends_with("id") || name == "@tr") => Self::TraceId,
            _ if letters.ends_with("spanid") && !letters.contains("parent") || name == "@sp" => Self::SpanId,
            _ if STATUS_FIELDS.contains(&name) => Self::Status,
            _ if UPSTREAM_FIELDS.contains(&name) => Self::Upstream,
            _ if UPSTREAM_ADDRESS_FIELDS.contains(&name) => Self::UpstreamAddress,
            _ if TAG_FIELDS.contains(&name) || VERSION_ATTRIBUTES.contains(&name) => Self::Tag,
            _ if NO_MEASUREMENTS.contains(&last_word.as_str())
                || name.ends_with("Id")
                || name.ends_with("ID") =>
            {
                Self::Ignored
            }
            Some(QuantityKind::Duration { named_unit_ns: Some(unit_ns) }) => {
                Self::Number(NumberUnit::Milliseconds, unit_ns as f64 / 1e6)
            }
            _ if DURATION_WORDS.iter().any(|word| letters.contains(word))
                || name.ends_with("_time")
                || name.ends_with("Time") =>
            {
                Self::Number(NumberUnit::UnknownTime, 1.0)
            }
            _ => Self::Number(NumberUnit::None, 1.0),
        }
    }
}

/// Parses a duration such as `84ms` or `1m30s`. Hours and minutes alone are usually settings or sizes, not
/// measurements.
pub(crate) fn duration_ms(text: &str) -> Option<f64> {
    let is_plausible = text.ends_with('s') && text.starts_with(|letter: char| letter.is_ascii_digit());
    is_plausible.then(|| parse_duration_ns(text)).flatten().map(|duration_ns| duration_ns as f64 / 1e6)
}

/// Returns the durations in a text, in milliseconds: `took 84ms`, `in 1.5 seconds`.
pub(crate) fn durations_in(text: &str) -> impl Iterator<Item = f64> {
    let words =
        text.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '.' | '-' | '_' | '/'));
    let mut previous = "";
    words.map(|word| word.trim_end_matches('.')).filter_map(move |word| {
        let number = std::mem::replace(&mut previous, word);
        let factor = match word {
            "ms" | "msec" | "millis" | "milliseconds" => 1.0,
            "s" | "sec" | "secs" | "seconds" => 1_000.0,
            _ => return duration_ms(word),
        };
        number.parse::<f64>().ok().filter(|number| number.is_finite()).map(|number| number * factor)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn fields_are_recognized_by_their_names() {
        for (name, role) in [
            ("upstream_status", FieldRole::Ignored),
            ("@tr", FieldRole::TraceId),
            ("mdc.traceId", FieldRole::TraceId),
            ("x-request-id", FieldRole::RequestId),
            ("span_id", FieldRole::SpanId),
            ("parent_span_id", FieldRole::Ignored),
            ("k8s.node.name", FieldRole::Tag),
            ("waitSeconds", FieldRole::Number(NumberUnit::Milliseconds, 1_000.0)),
            ("request_time", FieldRole::Number(NumberUnit::UnknownTime, 1.0)),
            ("queue_depth", FieldRole::Number(NumberUnit::None, 1.0)),
            ("client.port", FieldRole::Ignored),
        ] {
            assert_eq!(FieldRole::of(name), role, "{name}");
        }
    }

    #[test]
    fn durations_are_found_in_text_but_not_in_names() {
        let found: Vec<f64> =
            durations_in("pod web-55s took 84ms (db=1.5s), 3 items in 2 seconds.").collect();
        assert_eq!(found, [84.0, 1_500.0, 2_000.0]);
    }

    proptest! {
        #[test]
        fn no_text_causes_a_panic(text in "[0-9msµé. _A-]{0,20}") {
            let _ = (FieldRole::of(&text), durations_in(&text).count());
        }
    }
}
