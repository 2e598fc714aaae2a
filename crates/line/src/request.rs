//! Finds the id of the request that an entry belongs to: a trace id, request id or correlation id.

use memchr::memmem::Finder;
use siltstone_core::Value;
use std::cell::LazyCell;
use std::sync::LazyLock;

const ID_BYTES_MAX: usize = 128;

/// An id of this length is unlikely to occur by chance, so it is searched anywhere in a line. A shorter one
/// is searched only in fields.
pub const DISTINCTIVE_BYTES: usize = 16;

/// Some tracers omit leading zeros. A random 64-bit id almost never loses more than four.
pub const UNPADDED_DIGITS_MIN: usize = 12;

/// The words before an id in text, without separators.
const TRACE_LABELS: [&str; 3] = ["trace", "traceid", "traceparent"];
const REQUEST_LABELS: [&str; 4] = ["request", "requestid", "reqid", "correlationid"];

/// The kinds of fields that hold an id, in order of precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdField {
    /// A trace id.
    Trace,
    /// A propagation header, whose value has the trace id among other parts.
    Header,
    /// A request id or correlation id.
    Request,
}

impl IdField {
    /// Ignores case, separators and prefixes, so that `mdc.traceId` and `X-B3-TraceId` are both recognized.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        let reversed =
            name.bytes().rev().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
        let ends_in = |endings: &[&str]| {
            endings.iter().any(|end| reversed.clone().take(end.len()).eq(end.bytes().rev()))
        };
        if ends_in(&["traceparent", "ubertraceid", "amzntraceid", "googleapiscomtrace"]) {
            Some(Self::Header)
        } else if ends_in(&["traceid"]) || reversed.clone().eq("trace".bytes().rev()) || name == "@tr" {
            Some(Self::Trace)
        } else {
            ends_in(&["requestid", "reqid", "correlationid"]).then_some(Self::Request)
        }
    }
}

/// Whether a line in lower case has a part of a name in [`IdField::of`], is an access log, or has a word that
/// can be an id without a name. This costs much less than [`request_id`].
#[must_use]
pub fn may_have_id(lower: &[u8]) -> bool {
    static MARKS: LazyLock<[Finder<'static>; 5]> =
        LazyLock::new(|| ["trace", "req", "correlation", "@tr", "] \""].map(Finder::new));
    MARKS.iter().any(|mark| mark.find(lower).is_some())
        || lower.split(|byte| !is_id_byte(byte)).any(|word| word.len() >= DISTINCTIVE_BYTES)
}

/// Returns the id in an entry's attributes, the fields of its body or its text. A trace id takes precedence
/// over a request id.
pub fn request_id<'a>(body: &[u8], attributes: impl Iterator<Item = (&'a str, &'a Value)>) -> Option<String> {
    let id_of =
        |name: &str, value: &Value| Some((IdField::of(name)?, id_in_value(&value.to_string())?.to_owned()));
    let attributes = attributes.filter(|(_, value)| matches!(value, Value::Str(_) | Value::Int(_)));
    let fields = crate::fields_where(body, &|name| IdField::of(name).is_some());
    let fields = fields.into_iter().filter_map(|(name, value)| id_of(&name, &value));
    let all = attributes.filter_map(|(name, value)| id_of(name, value)).chain(fields);
    let all = all.chain(id_in_text(body).map(|(field, id)| (field, id.to_owned())));
    all.filter(|(_, id)| is_request_id(id)).min_by_key(|(field, _)| *field).map(|(_, id)| id)
}

/// Returns the id that a value is or, as a propagation header, contains. It has no quotes, backslashes or
/// control characters.
#[must_use]
pub fn id_in_value(value: &str) -> Option<&str> {
    let id = without_header(value);
    let is_valid = id.len() <= ID_BYTES_MAX
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:/+=".contains(&byte))
        && id.bytes().any(|byte| byte.is_ascii_alphanumeric());
    is_valid.then_some(id)
}

/// Whether a value identifies a request. Outside of one, loggers write zeros or a word such as "none".
#[must_use]
pub fn is_request_id(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit()) && text.bytes().any(|byte| !matches!(byte, b'0' | b'-'))
}

/// Finds a hexadecimal id or a UUID in unstructured text: after a label such as `TraceID:`, alone in
/// brackets, or after the request of an access log. A trace id takes precedence.
#[must_use]
pub fn id_in_text(text: &[u8]) -> Option<(IdField, &str)> {
    let request_end = LazyCell::new(|| memchr::memmem::find(text, b" HTTP/").unwrap_or(text.len()));
    let mut end = 0;
    let ids = text.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-').filter_map(|word| {
        let before = &text[..end];
        end += word.len() + 1;
        if !(DISTINCTIVE_BYTES..=ID_BYTES_MAX).contains(&word.len()) || !word.iter().all(is_id_byte) {
            return None;
        }
        let id = Some(without_header(str::from_utf8(word).ok()?)).filter(|id| is_request_id(id))?;
        let letters =
            before.iter().rev().filter(|byte| byte.is_ascii_alphanumeric()).map(u8::to_ascii_lowercase);
        let follows = |label: &str| letters.clone().take(label.len()).eq(label.bytes().rev());
        if TRACE_LABELS.into_iter().any(follows) {
            return Some((IdField::Header, id));
        }
        let is_id = REQUEST_LABELS.into_iter().any(follows)
            || before.ends_with(b"[") && text.get(end - 1) == Some(&b']')
            || matches!(before, [.., b' '] | [.., b' ', b'"']) && *request_end < before.len();
        (is_id && matches!(id.len(), 16 | 32 | 36)).then_some((IdField::Request, id))
    });
    ids.min_by_key(|(field, _)| *field)
}

fn is_id_byte(byte: &u8) -> bool {
    byte.is_ascii_hexdigit() || *byte == b'-'
}

/// Whether a text is a hexadecimal number.
#[must_use]
pub fn is_hex(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns the trace id within a header of W3C Trace Context, Jaeger, AWS X-Ray or Google Cloud Trace, or
/// else the whole value.
fn without_header(value: &str) -> &str {
    let parts = |separator| value.splitn(5, separator).collect::<Vec<_>>();
    match (parts('-').as_slice(), parts(':').as_slice()) {
        ([version, id, span, _], _) if (version.len(), id.len(), span.len()) == (2, 32, 16) => id,
        (_, [id, span, _, _]) if id.len() >= UNPADDED_DIGITS_MIN && is_hex(id) && is_hex(span) => id,
        _ => {
            let root = value.splitn(8, ';').find_map(|part| part.strip_prefix("Root="));
            root.or_else(|| Some(value.split_once("/traces/")?.1)).unwrap_or(value)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_the_ids_of_requests_are_found_in_text() {
        const ID: &str = "8f0c3f1e-5f0a-4a3c-9b0e-2d7c6a1b4e5f";
        let has_id = |text: &str| {
            request_id(text.replace('#', ID).as_bytes(), std::iter::empty()).as_deref() == Some(ID)
        };
        let with_id =
            ["[#] Started", "X-Request-ID: # done", "\"GET / HTTP/1.1\" 200 #", "[00aa11bb22cc33dd] trace #"];
        assert_eq!(with_id.map(has_id), [true; 4]);
        assert_eq!(["order # paid", "\"GET /# HTTP/1.1\" 200", "[#x]"].map(has_id), [false; 3]);
    }

    proptest! {
        #[test]
        fn the_quick_check_misses_no_id(text in r#"(0a1b2c3d|req_id|trace| HTTP/|[\[\] =:é"-]){0,16}"#) {
            let id = request_id(text.as_bytes(), std::iter::empty());
            prop_assert!(id.is_none() || may_have_id(text.to_ascii_lowercase().as_bytes()));
        }
    }
}
