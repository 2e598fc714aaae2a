//! Writes rows as CSV with RFC 4180 quoting. Log content is untrusted, so no cell may start a spreadsheet
//! formula.

/// The columns of whole entries.
pub const ENTRY_COLUMNS: [&str; 8] =
    ["timestamp", "namespace", "deployment", "pod", "container", "severity", "body", "attributes"];

/// The characters that start a formula, including the full-width forms that some locales accept. Source:
/// OWASP, "CSV Injection".
const FORMULA_STARTS: [char; 10] = ['=', '+', '-', '@', '\t', '\r', '＝', '＋', '－', '＠'];

/// Appends one record. `write` appends a cell.
pub fn record<T>(cells: impl IntoIterator<Item = T>, out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    let start = out.len();
    for (index, cell) in cells.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(cell, out);
    }
    // CSV readers skip empty lines.
    if out.len() == start {
        out.extend_from_slice(b"\"\"");
    }
    out.push(b'\n');
}

/// Appends a cell that contains a JSON object, which is never a formula.
pub fn object(json: &[u8], out: &mut Vec<u8>) {
    quoted(b"", json, out);
}

/// Appends a cell of text.
pub fn text(value: &str, out: &mut Vec<u8>) {
    let prefix: &[u8] = if is_formula(value) { b"'" } else { b"" };
    // Spreadsheets may also split unquoted text at semicolons and tabs.
    if value.bytes().any(|byte| matches!(byte, b'"' | b',' | b'\n' | b'\r' | b';' | b'\t')) {
        quoted(prefix, value.as_bytes(), out);
    } else {
        out.extend_from_slice(prefix);
        out.extend_from_slice(value.as_bytes());
    }
}

fn quoted(prefix: &[u8], value: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    out.extend_from_slice(prefix);
    for piece in value.split_inclusive(|byte| *byte == b'"') {
        out.extend_from_slice(piece);
        if piece.ends_with(b"\"") {
            out.push(b'"');
        }
    }
    out.push(b'"');
}

/// Whether a spreadsheet could evaluate the text. Some ignore leading whitespace and control characters.
fn is_formula(value: &str) -> bool {
    let is_ignored = |letter: char| {
        (letter.is_whitespace() || letter.is_control() || letter == '\u{feff}')
            && !FORMULA_STARTS.contains(&letter)
    };
    value.trim_start_matches(is_ignored).starts_with(FORMULA_STARTS) && !is_negative_number(value)
}

/// Group keys are always text, and `-5` must remain a number.
fn is_negative_number(value: &str) -> bool {
    matches!(value.as_bytes(), [b'-', b'0'..=b'9', ..]) && value.parse::<f64>().is_ok()
}
