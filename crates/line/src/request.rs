//! Finds the id of the request that an entry belongs to: a trace id, request id or correlation id.

use memchr::memmem::Finder;
use siltstone_core::Value;
use std::sync::LazyLock;

const ID_BYTES_MAX: usize = 128;

/// An id of this length is unlikely to occur by chance, so it is searched anywhere in a line. A shorter one
/// is searched only in fields.
pub const DISTINCTIVE_BYTES: usize = 16;

/// Some tracers omit leading zeros. A random 64-bit id almost never loses more than four.
pub const UNPADDED_DIGITS_MIN: usize = 12;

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

/// Whether a line in lower case has a part of a name in [`IdField::of`], or is an access log, whose id has no
/// name. This costs much less than [`request_id`].
#[must_use]
pub fn may_have_id(lower: &[u8]) -> bool {
    static MARKS: LazyLock<[Finder<'static>; 5]> =
        LazyLock::new(|| ["trace", "req", "correlation", "@tr", "] \""].map(Finder::new));
    MARKS.iter().any(|mark| mark.find(lower).is_some())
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
    let all = all.chain(id_in_text(body).map(|id| (IdField::Header, id)));
    // Loggers write zeros or a word such as "none" outside a request.
    let is_set = |id: &str| {
        id.bytes().any(|byte| byte.is_ascii_digit()) && id.bytes().any(|byte| !matches!(byte, b'0' | b'-'))
    };
    all.filter(|(_, id)| is_set(id)).min_by_key(|(field, _)| *field).map(|(_, id)| id)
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

/// Finds `TraceID: ID`, `(trace=ID)` and the like in unstructured text.
fn id_in_text(body: &[u8]) -> Option<String> {
    const WORD: &[u8] = b"trace";
    let words =
        memchr::memchr2_iter(b't', b'T', body).filter_map(|at| body[at..].split_at_checked(WORD.len()));
    words.filter(|(word, _)| word.eq_ignore_ascii_case(WORD)).find_map(|(_, rest)| {
        let has = |suffix: &&str| {
            rest.get(..suffix.len()).is_some_and(|start| start.eq_ignore_ascii_case(suffix.as_bytes()))
        };
        let rest = rest
            .get(["id", "_id", "-id", ".id", " id", "parent"].into_iter().find(has).map_or(0, str::len)..)?;
        let separators = rest.iter().take(4).take_while(|byte| b"\"':= [".contains(byte)).count();
        let word = rest
            .get(separators..)?
            .iter()
            .take(ID_BYTES_MAX)
            .take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'-');
        let id = id_in_value(&word.map(|byte| char::from(*byte)).collect::<String>())?.to_owned();
        (separators > 0 && id.len() >= DISTINCTIVE_BYTES && id.split('-').all(is_hex)).then_some(id)
    })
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
