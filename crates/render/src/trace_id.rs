//! Builds the query for all entries of a request.

use siltstone_line::request::{
    DISTINCTIVE_BYTES, IdField, UNPADDED_DIGITS_MIN, id_in_value, is_hex, request_id,
};
use siltstone_proto::v1::{Row, value::Kind};
use std::collections::BTreeSet;
use std::fmt;

/// The digits of a 64-bit and a 128-bit trace id.
const PADDED_DIGITS: [usize; 2] = [16, 32];

/// Searched even if the server does not list them, because its list of fields may be incomplete.
const USUAL_FIELDS: [&str; 4] = ["trace_id", "traceId", "trace.id", "request_id"];

/// Bounds the size of the query.
const FIELDS_MAX: usize = 64;

/// A trace id, request id or correlation id. It has no quotes, backslashes or control characters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TraceId(String);

impl TraceId {
    /// Reads what a user pasted: an id, a propagation header's value, or a whole log line.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::of_row(&Row { body: text.as_bytes().to_vec(), ..Row::default() })
            .or_else(|| id_in_value(text.trim()).map(|id| Self(id.to_owned())))
    }

    /// Returns the id of a row's request.
    #[must_use]
    pub fn of_row(row: &Row) -> Option<Self> {
        let attributes = Vec::from_iter(row.attributes.iter().filter_map(|attribute| {
            let value = match attribute.value.as_ref()?.kind.as_ref()? {
                Kind::StringValue(text) => siltstone_core::Value::Str(text.clone()),
                Kind::IntValue(number) => siltstone_core::Value::Int(*number),
                Kind::DoubleValue(_) | Kind::BoolValue(_) => return None,
            };
            Some((attribute.name.as_str(), value))
        }));
        request_id(&row.body, attributes.iter().map(|(name, value)| (*name, value))).map(Self)
    }

    /// Builds the query for the entries with this id. `fields` are the field names that the server lists for
    /// the namespaces.
    #[must_use]
    pub fn query(&self, fields: &[String]) -> String {
        let paddings = self.paddings();
        let is_distinctive = paddings.iter().any(|id| id.len() >= DISTINCTIVE_BYTES);
        // Words match in any case. Whole values do not, but only they use a segment's id filter in a field.
        let words = Vec::from_iter(paddings.iter().filter(|_| is_distinctive).map(|id| format!("\"{id}\"")));
        let cases = paddings.iter().filter(|id| id.split('-').all(is_hex));
        let cases = cases.flat_map(|id| [id.to_ascii_lowercase(), id.to_ascii_uppercase()]);
        let values = Vec::from_iter(cases.chain([self.0.clone()]).map(|id| {
            // Only an unquoted value also matches a number.
            if id == self.0 && is_decimal(&id) { id } else { format!("\"{id}\"") }
        }));
        let names = USUAL_FIELDS
            .into_iter()
            .chain(fields.iter().map(String::as_str))
            .filter(|name| !name.contains(['"', '\\']));
        let mut terms = BTreeSet::from_iter(words.iter().cloned());
        for (name, field) in names.filter_map(|name| Some((name, IdField::of(name)?))).take(FIELDS_MAX) {
            let (texts, slop) = if field == IdField::Header { (&words, "~0") } else { (&values, "") };
            terms.extend(texts.iter().map(|text| format!("\"{name}\":{text}{slop}")));
        }
        terms.into_iter().collect::<Vec<_>>().join(" OR ")
    }

    /// Returns the id and, if it is a hexadecimal trace id, its forms with more and fewer leading zeros.
    fn paddings(&self) -> BTreeSet<String> {
        let (id, digits) = (&self.0, self.0.trim_start_matches('0'));
        let is_trace = is_hex(id)
            && (PADDED_DIGITS.contains(&id.len()) || id.len() >= UNPADDED_DIGITS_MIN && !is_decimal(id));
        let widths = PADDED_DIGITS.into_iter().chain([UNPADDED_DIGITS_MIN]).filter(|_| is_trace);
        widths.map(|width| format!("{digits:0>width$}")).chain([id.clone()]).collect()
    }
}

impl fmt::Display for TraceId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

fn is_decimal(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_proto::v1::{Attribute, Value};

    const ID: &str = "7c1e09ab55d24f3e9a60b1c2d3e4f5a6";

    fn found(body: &str, attributes: &[(&str, &str)]) -> Option<String> {
        let attribute = |(name, text): &(&str, &str)| Attribute {
            name: (*name).to_owned(),
            value: Some(Value { kind: Some(Kind::StringValue(text.replace("{ID}", ID))) }),
        };
        let row = Row {
            body: body.replace("{ID}", ID).into_bytes(),
            attributes: attributes.iter().map(attribute).collect(),
            ..Row::default()
        };
        TraceId::of_row(&row).map(|id| id.to_string())
    }

    #[test]
    fn the_id_is_found_in_its_usual_spellings() {
        for body in [
            r#"{"msg":"paid","mdc":{"traceId":"{ID}"}}"#,
            r#"{"request_id":"r-17","trace.id":"{ID}"}"#,
            "level=info trace_id={ID} msg=paid",
            "GET /cart -> 200 in 4 ms (trace={ID})",
            "12:00:01 INFO [pay] TraceID: {ID} SpanID: 00aa11bb22cc33dd paid",
            "forwarding with traceparent: 00-{ID}-00aa11bb22cc33dd-01",
        ] {
            assert_eq!(found(body, &[]).as_deref(), Some(ID), "{body}");
        }
        for attribute in [
            ("trace_id", "{ID}"),
            ("@tr", "{ID}"),
            ("X-B3-TraceId", "{ID}"),
            ("http.request.header.traceparent", "00-{ID}-00aa11bb22cc33dd-01"),
            ("uber-trace-id", "{ID}:00aa11bb22cc33dd:0:1"),
            ("x-amzn-trace-id", "Self=1-2-3;Root={ID};Sampled=1"),
            ("logging.googleapis.com/trace", "projects/shop/traces/{ID}"),
        ] {
            assert_eq!(found("request_id=r-17 msg=paid", &[attribute]).as_deref(), Some(ID), "{attribute:?}");
        }
        assert_eq!(
            found("paid", &[("trace_id", "0000000000000000"), ("X-Request-Id", "r-17")]).as_deref(),
            Some("r-17")
        );
    }

    #[test]
    fn other_values_are_not_ids() {
        for body in [
            "",
            "trace",
            "trace_id=none msg=a",
            "TRACE connection-pool-worker-12 idle",
            "checksum {ID}",
            r#"{"stack_trace":"E1"}"#,
        ] {
            assert_eq!(found(body, &[]), None, "{body}");
        }
    }

    #[test]
    fn a_pasted_id_cannot_change_the_query() {
        assert!(
            ["", "--", "a\" OR \"b", "a\\", "a b", "é1", &"1".repeat(200)]
                .iter()
                .all(|text| TraceId::parse(text).is_none())
        );
        let query = TraceId::parse(" r-17 ").unwrap().query(&[
            "a\" reqId".to_owned(),
            "pod".to_owned(),
            "req.id".to_owned(),
        ]);
        assert_eq!(
            query,
            r#""req.id":"r-17" OR "request_id":"r-17" OR "trace.id":"r-17" OR "traceId":"r-17" OR "trace_id":"r-17""#
        );
    }
}
