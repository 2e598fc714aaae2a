//! Decides by their names and forms which fields of an entry are ids, tags and measurements.

use super::rollout::VERSION_ATTRIBUTES;
use super::sample::NumberUnit;
use siltstone_core::units::parse_duration_ns;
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

/// The words before an id in text, without separators.
const ID_LABELS: [&str; 6] = ["trace", "traceid", "request", "requestid", "reqid", "correlationid"];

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
        match kind {
            _ if letters.ends_with("traceid") || name == "@tr" => Self::TraceId,
            _ if ["requestid", "reqid", "correlationid"].iter().any(|ending| letters.ends_with(ending)) => {
                Self::RequestId
            }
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

/// Whether a value identifies a request. Outside of one, loggers write zeros or a word such as "none".
pub(crate) fn is_request_id(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit()) && text.bytes().any(|byte| !matches!(byte, b'0' | b'-'))
}

/// Finds a hexadecimal id or a UUID that follows a label, is alone in brackets, or follows the request of an
/// access log.
pub(crate) fn request_id_in(text: &[u8]) -> Option<&str> {
    let mut end = 0;
    text.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-').find_map(|word| {
        let before = &text[..end];
        end += word.len() + 1;
        if !matches!(word.len(), 16 | 32 | 36)
            || !word.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-')
        {
            return None;
        }
        let letters =
            || before.iter().rev().filter(|byte| byte.is_ascii_alphanumeric()).map(u8::to_ascii_lowercase);
        let is_id = ID_LABELS.iter().any(|label| letters().take(label.len()).eq(label.bytes().rev()))
            || before.ends_with(b"[") && text.get(end - 1) == Some(&b']')
            || matches!(before, [.., b' '] | [.., b' ', b'"'])
                && before.windows(6).any(|part| part == b" HTTP/");
        str::from_utf8(word).ok().filter(|id| is_id && is_request_id(id))
    })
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

    #[test]
    fn only_the_ids_of_requests_are_found_in_text() {
        const ID: &str = "8f0c3f1e-5f0a-4a3c-9b0e-2d7c6a1b4e5f";
        let has_id = |text: &str| request_id_in(text.replace('#', ID).as_bytes()) == Some(ID);
        assert_eq!(
            ["[#] Started", "X-Request-ID: # done", "\"GET / HTTP/1.1\" 200 #"].map(has_id),
            [true; 3]
        );
        assert_eq!(["order # paid", "\"GET /# HTTP/1.1\" 200", "[#x]"].map(has_id), [false; 3]);
    }

    proptest! {
        #[test]
        fn no_text_causes_a_panic(text in "[0-9msµé. _A-]{0,20}") {
            let _ = (FieldRole::of(&text), durations_in(&text).count(), request_id_in(text.as_bytes()));
        }
    }
}
