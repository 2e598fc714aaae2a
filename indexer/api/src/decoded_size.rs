//! Estimates the memory of a write request from its bytes, before it is decoded. A record of two bytes takes
//! hundreds once it is an entry, so the size of the body is no bound.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

/// The memory per byte of a body: the byte itself, then its entry, its row and its part of the batch.
const BYTES_PER_BYTE: u64 = 3;

/// The memory of an entry without its text: the decoded record, the entry, and its place in the lists that
/// validate and route it.
const ENTRY_BYTES: u64 = 768;

/// A map of `serde_json`, which allocates room for eleven members.
const JSON_OBJECT_BYTES: u64 = 640;
const JSON_ARRAY_BYTES: u64 = 128;
const JSON_VALUE_BYTES: u64 = 96;

/// The protobuf decoder's recursion limit.
const DEPTH_MAX: usize = 100;

/// The memory of a protobuf message or string.
pub(crate) struct MessageSize {
    bytes: u64,
    /// For text that is parsed further.
    bytes_per_byte: u64,
    /// The length-delimited fields that take more than their own bytes, by number.
    fields: &'static [(u32, &'static Self)],
}

const fn message(bytes: u64, fields: &'static [(u32, &'static MessageSize)]) -> MessageSize {
    MessageSize { bytes, bytes_per_byte: 0, fields }
}

/// Source: `opentelemetry/proto/{collector/logs,logs,resource,common}/v1/*.proto`.
pub(crate) static OTLP_EXPORT: MessageSize = message(0, &[(1, &RESOURCE_LOGS)]);
static RESOURCE_LOGS: MessageSize = message(256, &[(1, &RESOURCE), (2, &SCOPE_LOGS)]);
static RESOURCE: MessageSize = message(0, &[(1, &PAIR), (3, &ENTITY)]);
static ENTITY: MessageSize = message(256, &[(3, &SMALL), (4, &SMALL)]);
static SCOPE_LOGS: MessageSize = message(256, &[(1, &SCOPE), (2, &RECORD)]);
static SCOPE: MessageSize = message(0, &[(3, &PAIR)]);
static RECORD: MessageSize = message(ENTRY_BYTES, &[(5, &VALUE), (6, &PAIR)]);
static PAIR: MessageSize = message(256, &[(2, &VALUE)]);
static VALUE: MessageSize = message(0, &[(5, &VALUES), (6, &PAIRS)]);
static VALUES: MessageSize = message(2 * JSON_ARRAY_BYTES, &[(1, &ELEMENT)]);
static ELEMENT: MessageSize = message(JSON_VALUE_BYTES, &[(5, &VALUES), (6, &PAIRS)]);
static PAIRS: MessageSize = message(JSON_OBJECT_BYTES, &[(1, &PAIR)]);

/// `logproto.PushRequest`.
pub(crate) static LOKI_PUSH: MessageSize = message(0, &[(1, &STREAM)]);
static STREAM: MessageSize = message(256, &[(1, &LABELS), (2, &LINE)]);
static LABELS: MessageSize = MessageSize { bytes: 0, bytes_per_byte: 16, fields: &[] };
static LINE: MessageSize = message(ENTRY_BYTES, &[(3, &SMALL)]);

/// `siltstone.v1.WriteRequest`.
pub(crate) static WRITE_REQUEST: MessageSize = message(0, &[(3, &LOG_ENTRY)]);
static LOG_ENTRY: MessageSize = message(ENTRY_BYTES, &[(8, &SMALL), (9, &SMALL)]);

/// An attribute, or another item of a list that has no lists itself.
static SMALL: MessageSize = message(128, &[]);

impl MessageSize {
    /// Estimates the memory of a request of this type.
    pub(crate) fn of(&self, body: &[u8]) -> u64 {
        BYTES_PER_BYTE * body.len() as u64 + self.overhead(body, 0)
    }

    /// Stops at a malformed field, as the decoder will.
    fn overhead(&self, mut bytes: &[u8], depth: usize) -> u64 {
        let mut total = self.bytes + self.bytes_per_byte * bytes.len() as u64;
        while !self.fields.is_empty()
            && depth <= DEPTH_MAX
            && !bytes.is_empty()
            && let Ok((number, wire_type)) = decode_key(&mut bytes)
        {
            match self
                .fields
                .iter()
                .find(|(known, _)| *known == number && wire_type == WireType::LengthDelimited)
            {
                Some((_, field)) => {
                    let len = decode_varint(&mut bytes).ok().and_then(|len| usize::try_from(len).ok());
                    let Some((inner, rest)) = len.and_then(|len| bytes.split_at_checked(len)) else { break };
                    total += field.overhead(inner, depth + 1);
                    bytes = rest;
                }
                None if skip_field(wire_type, number, &mut bytes, DecodeContext::default()).is_ok() => {}
                None => break,
            }
        }
        total
    }
}

/// Estimates the memory of a JSON request. An object's share covers the entry that it may become.
pub(crate) fn of_json(body: &[u8]) -> u64 {
    BYTES_PER_BYTE * body.len() as u64 + json_overhead(body)
}

/// Estimates the memory of JSON documents on separate lines, which are parsed one at a time, without their
/// entries.
pub(crate) fn of_json_lines(body: &[u8]) -> u64 {
    let longest = body.split(|byte| *byte == b'\n').max_by_key(|line| line.len());
    BYTES_PER_BYTE * body.len() as u64 + 2 * json_overhead(longest.unwrap_or_default())
}

fn json_overhead(text: &[u8]) -> u64 {
    let (mut total, mut bytes) = (0, text.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'{' => total += JSON_OBJECT_BYTES,
            b'[' => total += JSON_ARRAY_BYTES,
            b',' => total += JSON_VALUE_BYTES,
            b'"' => {
                while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(&b'\\') {
                    bytes.next();
                }
            }
            _ => {}
        }
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message;
    use siltstone_proto::v1::{Attribute, LogEntry, WriteRequest};

    #[test]
    fn entries_and_attributes_count_but_their_text_only_by_length() {
        // The body looks like two entries.
        let entry = LogEntry {
            body: vec![0x1a, 0, 0x1a, 0].into(),
            attributes: vec![Attribute::default(); 2],
            ..LogEntry::default()
        };
        let body =
            WriteRequest { sequence: 7, entries: vec![entry; 10], ..WriteRequest::default() }.encode_to_vec();
        let expected = 10 * (ENTRY_BYTES + 2 * SMALL.bytes);
        assert_eq!(WRITE_REQUEST.overhead(&body, 0), expected);
        // The decoder skips a group with an unknown number, so it must not end the count.
        assert_eq!(WRITE_REQUEST.overhead(&[&[0x7b, 0x7c], &body[..]].concat(), 0), expected);
    }

    #[test]
    fn json_punctuation_in_strings_does_not_count() {
        let expected = JSON_OBJECT_BYTES + JSON_ARRAY_BYTES + 2 * JSON_VALUE_BYTES;
        assert_eq!(json_overhead(br#"{"a{": ["[,\"{", "\\"], "b": 1}"#), expected);
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_have_an_estimate_of_at_least_their_length(
            body in proptest::collection::vec(0_u8..64, 0..200)
        ) {
            let estimates =
                [OTLP_EXPORT.of(&body), LOKI_PUSH.of(&body), of_json(&body), of_json_lines(&body)];
            proptest::prop_assert!(estimates.iter().all(|bytes| *bytes >= body.len() as u64));
        }
    }
}
