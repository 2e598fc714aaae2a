//! Dictionary keys: a kind byte, followed by the sort key for that kind.
//!
//! - words and variable tokens: `T`, the token;
//! - fields: `F`, the field, a type byte, the value in an order-preserving encoding;
//! - lists of patterns whose tokens differ from their text: `E`, the kind of list;
//! - severities: `S`, the number;
//! - words within attributes: `P`, the word, a zero byte, the attribute's name.

use siltstone_core::Value;
use siltstone_query::Field;

/// The key of the patterns in which an escape or a control sequence precedes a slot.
pub(crate) const CONTEXT_PATTERNS: &[u8] = b"E\0";

/// The key of the patterns whose words may differ from their text in more than ASCII case.
pub(crate) const SPECIAL_PATTERNS: &[u8] = b"E\x01";

/// The rows in which a number is not a whole variable, or a variable only looks like a number.
pub(crate) const IRREGULAR_NUMBERS: &[u8] = b"E\x02";

/// The rows that may have an escaped letter.
pub(crate) const ESCAPED_LETTERS: &[u8] = b"E\x03";

/// The rows in which a slot may have no token, so that a phrase can span it.
pub(crate) const EMPTY_SLOTS: &[u8] = b"E\x04";

/// Whether a text has bytes that can start an escape or a control sequence, or is not ASCII.
pub(crate) fn is_special(text: &[u8]) -> bool {
    text.iter().fold(false, |found, byte| {
        found | (*byte >= 0x80) | (*byte == 0x1b) | (*byte == b'\\') | (*byte == b'#') | (*byte == b'^')
    })
}

/// The kind byte for fields.
pub(crate) const FIELD: u8 = b'F';
/// The kind byte for words within attributes.
pub(crate) const PROSE: u8 = b'P';
/// An ASCII run that is not a token, as after an escape.
pub(crate) const RUN: u8 = b'R';
/// The kind byte for severities.
pub(crate) const SEVERITY: u8 = b'S';
/// The kind byte for words and variable tokens.
pub(crate) const TEXT: u8 = b'T';

/// The type byte for the posting of all rows that have a field.
pub(crate) const EXISTS: u8 = 0;
/// The type byte for strings.
pub(crate) const STR: u8 = 1;
/// The type byte for integers.
pub(crate) const INT: u8 = 2;
/// The type byte for floats.
pub(crate) const FLOAT: u8 = 3;
/// The type byte for booleans.
pub(crate) const BOOL: u8 = 4;

/// The key of a token.
pub(crate) fn text(token: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(token.len() + 1);
    key.push(TEXT);
    key.extend_from_slice(token.as_bytes());
    key
}

/// Returns the key prefix for a word within attributes. The attribute name follows it.
pub(crate) fn prose(word: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(word.len() + 2);
    key.push(PROSE);
    key.extend_from_slice(word.as_bytes());
    // Words contain no zero byte, so the keys of different words never interleave.
    key.push(0);
    key
}

/// The key of a severity.
pub(crate) const fn severity(number: u8) -> [u8; 2] {
    [SEVERITY, number]
}

/// Returns the key prefix of a field. Attribute names are length-prefixed, so that no name is a prefix of
/// another's keys.
pub(crate) fn field(field: &Field) -> Vec<u8> {
    match field {
        Field::Deployment => vec![FIELD, b'D'],
        Field::Pod => vec![FIELD, b'P'],
        Field::Container => vec![FIELD, b'C'],
        Field::Attribute(name) => attribute(name),
    }
}

/// The prefix of all attribute keys.
pub(crate) const ATTRIBUTES: &[u8] = b"FA";

/// Returns the attribute name in a key, or `None` for other keys.
pub(crate) fn attribute_name(key: &[u8]) -> Option<&str> {
    let (length, rest) = key.strip_prefix(ATTRIBUTES)?.split_first_chunk()?;
    str::from_utf8(rest.get(..u32::from_be_bytes(*length) as usize)?).ok()
}

/// Returns the key prefix of an attribute.
pub(crate) fn attribute(name: &str) -> Vec<u8> {
    let mut key = ATTRIBUTES.to_vec();
    key.extend_from_slice(&(name.len() as u32).to_be_bytes());
    key.extend_from_slice(name.as_bytes());
    key
}

/// Appends a type and a value. NaN has no key: it matches no comparison.
pub(crate) fn push_value(key: &mut Vec<u8>, value: &Value) -> bool {
    match value {
        Value::Str(text) => push_str(key, text),
        Value::Int(number) => push_int(key, *number),
        Value::Float(number) if number.is_nan() => return false,
        Value::Float(number) => push_float(key, *number),
        Value::Bool(truth) => {
            key.push(BOOL);
            key.push(u8::from(*truth));
        }
    }
    true
}

/// Decodes the value that [`push_value`] appended after a field's prefix. Returns `None` if the bytes are not
/// a value.
pub(crate) fn value(bytes: &[u8]) -> Option<Value> {
    let (kind, rest) = bytes.split_first()?;
    let number = || <[u8; 8]>::try_from(rest).ok().map(u64::from_be_bytes);
    Some(match *kind {
        STR => Value::Str(str::from_utf8(rest).ok()?.to_owned()),
        INT => Value::Int((number()? ^ 1 << 63) as i64),
        FLOAT => {
            let ordered = number()?;
            Value::Float(f64::from_bits(if ordered >> 63 == 1 { ordered ^ 1 << 63 } else { !ordered }))
        }
        BOOL => Value::Bool(*rest.first()? == 1),
        _ => return None,
    })
}

/// Appends a text value.
pub(crate) fn push_str(key: &mut Vec<u8>, text: &str) {
    key.push(STR);
    key.extend_from_slice(text.as_bytes());
}

/// Appends an integer: big-endian, with the sign bit flipped.
pub(crate) fn push_int(key: &mut Vec<u8>, number: i64) {
    key.push(INT);
    key.extend_from_slice(&((number as u64) ^ 1 << 63).to_be_bytes());
}

/// Appends a non-NaN float: negative values with all bits flipped, others with the sign bit flipped. Both
/// zeros have the same key.
pub(crate) fn push_float(key: &mut Vec<u8>, number: f64) {
    let bits = if number == 0.0 { 0 } else { number.to_bits() };
    let ordered = if bits >> 63 == 1 { !bits } else { bits ^ 1 << 63 };
    key.push(FLOAT);
    key.extend_from_slice(&ordered.to_be_bytes());
}

/// Returns the smallest key after all keys that start with `prefix`, or `None` if there is none.
pub(crate) fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut after = prefix[..=last].to_vec();
    after[last] += 1;
    Some(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn float_key(number: f64) -> Vec<u8> {
        let mut key = Vec::new();
        push_float(&mut key, number);
        key
    }

    #[test]
    fn key_order_matches_numeric_order() {
        let floats =
            [f64::NEG_INFINITY, -1e300, -1.5, -1.0, -1e-300, 0.0, 1e-300, 1.0, 1.5, 1e300, f64::INFINITY];
        assert!(floats.windows(2).all(|pair| float_key(pair[0]) < float_key(pair[1])));
        assert_eq!(float_key(0.0), float_key(-0.0));
        let ints = [i64::MIN, -256, -1, 0, 1, 255, 256, i64::MAX].map(|number| {
            let mut key = Vec::new();
            push_int(&mut key, number);
            key
        });
        assert!(ints.is_sorted());
    }

    #[test]
    fn key_round_trips_its_value() {
        let numbers = [-1e300, -1.5, 0.0, 1e-300, f64::INFINITY].map(Value::Float);
        let others = [
            Value::Str("7 ü".to_owned()),
            Value::Int(i64::MIN),
            Value::Int(-1),
            Value::Int(7),
            Value::Bool(true),
            Value::Bool(false),
        ];
        for wanted in numbers.into_iter().chain(others) {
            let mut key = Vec::new();
            assert!(push_value(&mut key, &wanted));
            assert_eq!(value(&key), Some(wanted));
        }
        assert_eq!((value(&[]), value(&[INT, 1]), value(&[EXISTS])), (None, None, None));
    }

    #[test]
    fn prefix_successor_is_the_smallest_greater_key() {
        assert_eq!(after_prefix(b"ab"), Some(b"ac".to_vec()));
        assert_eq!(after_prefix(b"a\xff\xff"), Some(b"b".to_vec()));
        assert_eq!(after_prefix(b"\xff"), None);
    }
}
