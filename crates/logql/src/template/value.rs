//! Template values, printed as in Go.

use crate::line::{JsonStep, walk};
use jiff::Timestamp;
use siltstone_line::{JsonError, JsonToken};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Value {
    Nil,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    Time(Timestamp),
    List(Vec<Value>),
    Map(BTreeMap<String, Value>),
}

impl Value {
    /// Whether `if` treats the value as true: it is not nil, zero or empty.
    pub(super) fn is_true(&self) -> bool {
        match self {
            Self::Nil => false,
            Self::Bool(value) => *value,
            Self::Int(value) => *value != 0,
            Self::Float(value) => *value != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::Time(_) => true,
            Self::List(items) => !items.is_empty(),
            Self::Map(members) => !members.is_empty(),
        }
    }

    /// Converts to an integer, or 0 if that is not possible.
    pub(super) fn int(&self) -> i64 {
        match self {
            Self::Int(value) => *value,
            Self::Bool(value) => i64::from(*value),
            Self::Text(text) => text.trim().parse().unwrap_or_else(|_| self.float() as i64),
            _ => self.float() as i64,
        }
    }

    /// Converts to a float, or 0 if that is not possible.
    pub(super) fn float(&self) -> f64 {
        match self {
            Self::Float(value) => *value,
            Self::Int(value) => *value as f64,
            Self::Bool(value) => f64::from(u8::from(*value)),
            Self::Text(text) => text.trim().parse().unwrap_or(0.0),
            _ => 0.0,
        }
    }

    /// Returns the approximate size in bytes.
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::List(items) => items.iter().map(|item| item.size() + 1).sum(),
            Self::Map(members) => members.iter().map(|(name, value)| name.len() + value.size() + 1).sum(),
            _ => 1,
        }
    }
}

impl Value {
    pub(super) fn from_json(text: &str) -> Result<Self, JsonError> {
        // The depth and the key of each value whose array or object has not ended.
        let mut pending: Vec<(usize, String, Self)> = Vec::new();
        walk(text, |path, json| {
            let content = pending.drain(pending.partition_point(|(depth, ..)| *depth <= path.len())..);
            let content = content.map(|(_, key, value)| (key, value)).collect::<Vec<_>>();
            let value = match (json.token, &*json.text) {
                (JsonToken::Object, _) => Self::Map(content.into_iter().collect()),
                (JsonToken::Array, _) => Self::List(content.into_iter().map(|(_, value)| value).collect()),
                (JsonToken::Text, _) => Self::Text(json.text.into_owned()),
                (_, "null") => Self::Nil,
                (_, word @ ("true" | "false")) => Self::Bool(word == "true"),
                // Go parses all JSON numbers as floats.
                (_, number) => Self::Float(number.parse().unwrap_or(0.0)),
            };
            let key = path.last().and_then(JsonStep::name).unwrap_or_default();
            pending.push((path.len(), key.to_owned(), value));
        })?;
        Ok(pending.pop().map_or(Self::Nil, |(.., value)| value))
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("<no value>"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Int(value) => write!(f, "{value}"),
            Self::Float(value) => f.write_str(&write_float(*value)),
            Self::Text(text) => f.write_str(text),
            Self::Time(time) => f.write_str(&write_time(*time)),
            Self::List(items) => {
                f.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if index > 0 { " " } else { "" })?;
                }
                f.write_str("]")
            }
            Self::Map(members) => {
                f.write_str("map[")?;
                for (index, (name, value)) in members.iter().enumerate() {
                    write!(f, "{}{name}:{value}", if index > 0 { " " } else { "" })?;
                }
                f.write_str("]")
            }
        }
    }
}

/// Formats a float in its shortest form, with an exponent if it is very large or small.
fn write_float(value: f64) -> String {
    if value.is_infinite() {
        return if value > 0.0 { "+Inf".to_owned() } else { "-Inf".to_owned() };
    }
    let scientific = format!("{value:e}");
    let Some((digits, exponent)) = scientific
        .split_once('e')
        .and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?)))
    else {
        return value.to_string();
    };
    if (-4..21).contains(&exponent) {
        return value.to_string();
    }
    format!("{digits}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.unsigned_abs())
}

fn write_time(time: Timestamp) -> String {
    let fraction = time.subsec_nanosecond().unsigned_abs();
    let seconds = time.strftime("%Y-%m-%d %H:%M:%S").to_string();
    let fraction = if fraction == 0 {
        String::new()
    } else {
        format!(".{fraction:09}").trim_end_matches('0').to_owned()
    };
    format!("{seconds}{fraction} +0000 UTC")
}
