//! What an answer holds in every run.

use serde_json::Value;

/// How entries begin that were not there when the directories were packed.
pub const NEW: &str = "later: ";

/// Fields of answers, and keys of what commands print as JSON, that are not compared: they differ from run to run of one program, or tell how data
/// is stored and not what it is.
const LEFT_OUT: &[&str] = &[
    // How long it took, and when it was.
    "elapsed_ms",
    "elapsed_s",
    "stall_ms",
    "slow_syncs",
    "heard_ms",
    "at_ms",
    "added_at_ms",
    // Which processes run, and on which ports.
    "indexers",
    // The program.
    "version",
    "command_version",
    "command_version_max",
    // Positions in the metadata group's log: each start adds entries, and so does work in the background.
    "view",
    "commit_token",
    "token",
    "term",
    "index",
    "last_index",
    "applied_index",
    "snapshot_index",
    "purged_index",
    "matched_index",
    "published_index",
    // How a query would be answered, and what is sealed and merged already, into how many objects and bytes: later formats may do it better.
    "plan",
    "chunks_live",
    "chunks_sealed",
    "segments",
    "fill_ratio",
    "vector_indexes",
    "vectors_indexed",
    "vector_index_bytes",
    "stored_bytes",
    "batches_live",
    "objects",
    "object_bytes",
    "snapshot_bytes",
];

/// An answer without them. Where new entries are put is not compared either.
pub fn without(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let is_new = fields.get("body").and_then(Value::as_str).is_some_and(|body| body.starts_with(NEW));
            let is_left_out = |name: &str| LEFT_OUT.contains(&name) || (is_new && name == "address");
            fields.into_iter().filter(|(name, _)| !is_left_out(name)).map(|(name, value)| (name, without(value))).collect()
        }
        Value::Array(list) => list.into_iter().map(without).collect(),
        value => value,
    }
}

/// A line without where something stands in the metadata group's log, nor how large it is there.
fn line(text: &str) -> String {
    let Some((before, behind)) = text.split_once("log position ") else { return text.to_owned() };
    let words = behind.split(' ').map(|word| if word.starts_with(|letter: char| letter.is_ascii_digit()) { "#" } else { word });
    format!("{before}log position {}", words.collect::<Vec<_>>().join(" "))
}

/// What a command printed, line by line, JSON as such.
pub fn printed(text: &[u8]) -> Vec<Value> {
    let read = |text: &str| match serde_json::from_str(text) {
        Ok(value @ Value::Object(_)) => without(value),
        _ => Value::String(line(text)),
    };
    String::from_utf8_lossy(text).lines().map(read).collect()
}

/// What a command said on standard error: all of it where it failed, otherwise its remarks, not how long it took.
pub fn said(text: &[u8], has_failed: bool) -> Vec<String> {
    let is_remark = |text: &&str| has_failed || ["hint: ", "note: ", "degraded: "].iter().any(|start| text.starts_with(start));
    String::from_utf8_lossy(text).lines().filter(is_remark).map(line).collect()
}
