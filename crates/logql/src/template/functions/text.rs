//! String functions.

use super::{Arguments, Function, TEXT_BYTES_MAX, function, with_regex};
use crate::template::printf::printf;
use crate::template::value::Value;

pub(super) const ALL: &[Function] = &[
    function("__line__", 0, 0, |given| text(given.line.text.as_ref())),
    function("ToLower", 1, 1, |given| text(given.text(0).to_lowercase())),
    function("ToUpper", 1, 1, |given| text(given.text(0).to_uppercase())),
    function("lower", 1, 1, |given| text(given.text(0).to_lowercase())),
    function("upper", 1, 1, |given| text(given.text(0).to_uppercase())),
    function("title", 1, 1, |given| text(title(&given.text(0)))),
    function("trim", 1, 1, |given| text(given.text(0).trim())),
    function("TrimSpace", 1, 1, |given| text(given.text(0).trim())),
    // The older functions take the string first. The others take it last, so that it can be piped in.
    function("Trim", 2, 2, |given| text(given.text(0).trim_matches(|letter| given.text(1).contains(letter)))),
    function("TrimLeft", 2, 2, |given| {
        text(given.text(0).trim_start_matches(|letter| given.text(1).contains(letter)))
    }),
    function("TrimRight", 2, 2, |given| {
        text(given.text(0).trim_end_matches(|letter| given.text(1).contains(letter)))
    }),
    function("TrimPrefix", 2, 2, |given| without_prefix(&given.text(0), &given.text(1))),
    function("TrimSuffix", 2, 2, |given| without_suffix(&given.text(0), &given.text(1))),
    function("trimAll", 2, 2, |given| {
        text(given.text(1).trim_matches(|letter| given.text(0).contains(letter)))
    }),
    function("trimPrefix", 2, 2, |given| without_prefix(&given.text(1), &given.text(0))),
    function("trimSuffix", 2, 2, |given| without_suffix(&given.text(1), &given.text(0))),
    function("Replace", 4, 4, |given| replace(&given.text(0), &given.text(1), &given.text(2), given.int(3))),
    function("replace", 3, 3, |given| replace(&given.text(2), &given.text(0), &given.text(1), -1)),
    function("contains", 2, 2, |given| Ok(Value::Bool(given.text(1).contains(&given.text(0))))),
    function("hasPrefix", 2, 2, |given| Ok(Value::Bool(given.text(1).starts_with(&given.text(0))))),
    function("hasSuffix", 2, 2, |given| Ok(Value::Bool(given.text(1).ends_with(&given.text(0))))),
    function("trunc", 2, 2, |given| {
        let all = given.text(1);
        let count = given.int(0).unsigned_abs().min(all.len() as u64) as usize;
        text(if given.int(0) < 0 { last(&all, count) } else { first(&all, count) })
    }),
    function("substr", 3, 3, |given| {
        let all = given.text(2);
        let end = if given.int(1) < 0 { all.len() } else { given.count(1) };
        let upto = first(&all, end);
        text(upto[first(upto, given.count(0)).len()..].to_owned())
    }),
    function("repeat", 2, 2, |given| {
        let all = given.text(1);
        is_short(all.len().saturating_mul(given.count(0)))?;
        text(all.repeat(given.count(0)))
    }),
    function("indent", 2, 2, |given| indent(&given.text(1), given.count(0))),
    function("nindent", 2, 2, |given| indent(&format!("\n{}", given.text(1)), given.count(0))),
    function("alignLeft", 2, 2, |given| {
        let (count, all) = (given.count(0), given.text(1));
        is_short(count)?;
        text(format!("{:count$}", all.chars().take(count).collect::<String>()))
    }),
    function("alignRight", 2, 2, |given| {
        let (count, all) = (given.count(0), given.text(1));
        is_short(count)?;
        let skipped = all.chars().count().saturating_sub(count);
        text(format!("{:>count$}", all.chars().skip(skipped).collect::<String>()))
    }),
    function("default", 2, 2, |given| Ok(given.values[usize::from(given.values[1].is_true())].clone())),
    with_regex("regexReplaceAll", 3, |given| {
        let replacement = given.text(2);
        replace_matches(given, |captures, output| captures.expand(&replacement, output))
    }),
    with_regex("regexReplaceAllLiteral", 3, |given| {
        let replacement = given.text(2);
        replace_matches(given, |_, output| output.push_str(&replacement))
    }),
    with_regex("count", 2, |given| {
        Ok(Value::Int(given.regex()?.compiled().find_iter(&given.text(1)).count() as i64))
    }),
    function("b64enc", 1, 1, |given| text(base64(given.text(0).as_bytes()))),
    function("b64dec", 1, 1, |given| {
        from_base64(&given.text(0)).map_or_else(|| Err("invalid base64".to_owned()), text)
    }),
    function("urlencode", 1, 1, |given| text(url_encoded(&given.text(0)))),
    function("urlquery", 1, 1, |given| text(url_encoded(&given.text(0)))),
    function("urldecode", 1, 1, |given| {
        url_decoded(&given.text(0))
            .map_or_else(|| Err("% must be followed by two hexadecimal digits".to_owned()), text)
    }),
    function("html", 1, 1, |given| {
        let escaped = |letter| match letter {
            '<' => "&lt;".to_owned(),
            '>' => "&gt;".to_owned(),
            '&' => "&amp;".to_owned(),
            '"' => "&#34;".to_owned(),
            '\'' => "&#39;".to_owned(),
            letter => letter.to_string(),
        };
        text(given.text(0).chars().map(escaped).collect::<String>())
    }),
    function("fromJson", 1, 1, |given| Value::from_json(&given.text(0)).map_err(|error| error.to_string())),
    function("print", 0, 32, |given| {
        let mut all = String::new();
        for (index, value) in given.values.iter().enumerate() {
            // Go adds a space between two values if neither is a string.
            let is_apart = index > 0
                && !matches!((&given.values[index - 1], value), (Value::Text(_), _) | (_, Value::Text(_)));
            all.push_str(if is_apart { " " } else { "" });
            all.push_str(&value.to_string());
        }
        text(all)
    }),
    function("println", 0, 32, |given| {
        text(given.values.iter().map(Value::to_string).collect::<Vec<_>>().join(" ") + "\n")
    }),
    function("printf", 1, 32, |given| printf(&given.text(0), &given.values[1..]).map(Value::Text)),
];

fn text(text: impl Into<String>) -> Result<Value, String> {
    Ok(Value::Text(text.into()))
}

fn is_short(bytes: usize) -> Result<(), String> {
    if bytes > TEXT_BYTES_MAX { Err("the result would be too long".to_owned()) } else { Ok(()) }
}

/// Returns a prefix of at most `bytes` bytes that ends at a character boundary.
fn first(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes.min(text.len()))]
}

fn last(text: &str, bytes: usize) -> &str {
    &text[text.ceil_char_boundary(text.len() - bytes.min(text.len()))..]
}

fn without_prefix(all: &str, prefix: &str) -> Result<Value, String> {
    text(all.strip_prefix(prefix).unwrap_or(all))
}

fn without_suffix(all: &str, suffix: &str) -> Result<Value, String> {
    text(all.strip_suffix(suffix).unwrap_or(all))
}

/// Replaces the first `most` occurrences, or all if `most` is negative.
fn replace(all: &str, old: &str, new: &str, most: i64) -> Result<Value, String> {
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let places = all.matches(old).take(most).count();
    is_short(all.len().saturating_add(places.saturating_mul(new.len())))?;
    text(all.replacen(old, new, most))
}

fn replace_matches(
    given: &Arguments<'_>,
    write: impl Fn(&regex::Captures<'_>, &mut String),
) -> Result<Value, String> {
    let (all, mut output, mut end) = (given.text(1), String::new(), 0);
    for captures in given.regex()?.compiled().captures_iter(&all) {
        let whole = captures.get_match();
        output.push_str(&all[end..whole.start()]);
        write(&captures, &mut output);
        is_short(output.len())?;
        end = whole.end();
    }
    output.push_str(&all[end..]);
    text(output)
}

fn indent(all: &str, count: usize) -> Result<Value, String> {
    is_short(all.len().saturating_add((1 + all.matches('\n').count()).saturating_mul(count)))?;
    let space = " ".repeat(count);
    let first = if all.starts_with('\n') { "" } else { space.as_str() };
    text(format!("{first}{}", all.replace('\n', &format!("\n{space}"))))
}

fn title(all: &str) -> String {
    let mut is_first = true;
    let mut output = String::new();
    for letter in all.chars() {
        if is_first {
            output.extend(letter.to_uppercase())
        } else {
            output.push(letter)
        }
        is_first = letter.is_whitespace();
    }
    output
}

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

fn base64(bytes: &[u8]) -> String {
    let mut output = String::new();
    for chunk in bytes.chunks(3) {
        let number = chunk.iter().fold(0_u32, |number, byte| number << 8 | u32::from(*byte))
            << (8 * (3 - chunk.len()));
        for index in 0..4 {
            let digit = BASE64[(number >> (18 - 6 * index) & 63) as usize];
            output.push(if index <= chunk.len() { char::from(digit) } else { '=' });
        }
    }
    output
}

fn from_base64(text: &str) -> Option<String> {
    let digits: Option<Vec<u32>> = text
        .trim_end_matches('=')
        .bytes()
        .map(|byte| BASE64.iter().position(|digit| *digit == byte).map(|digit| digit as u32))
        .collect();
    let mut bytes = Vec::new();
    for chunk in digits?.chunks(4) {
        let number = chunk.iter().fold(0, |number, digit| number << 6 | digit) << (6 * (4 - chunk.len()));
        bytes.extend(number.to_be_bytes()[1..].iter().take(chunk.len() - 1));
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

fn url_encoded(text: &str) -> String {
    let mut output = String::new();
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
                output.push(char::from(byte))
            }
            b' ' => output.push('+'),
            _ => output.push_str(&format!("%{byte:02X}")),
        }
    }
    output
}

fn url_decoded(text: &str) -> Option<String> {
    let mut bytes = text.bytes();
    let mut output = Vec::new();
    while let Some(byte) = bytes.next() {
        output.push(match byte {
            b'+' => b' ',
            b'%' => {
                let digit = |byte: Option<u8>| char::from(byte?).to_digit(16);
                (digit(bytes.next())? * 16 + digit(bytes.next())?) as u8
            }
            _ => byte,
        });
    }
    Some(String::from_utf8_lossy(&output).into_owned())
}
