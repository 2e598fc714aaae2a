//! Reduces results to the parts that are the same in every run and covered by the compatibility promise.

use serde_json::{Map, Value, json};

/// The body prefix of entries that are written after the archives were created.
pub const NEW: &str = "later: ";

/// The pool of the process whose usage record is in the archive.
pub const RECORDED_POOL: &str = "recorded";

/// Response fields and JSON keys that are not compared, because they differ between runs or describe how data
/// is stored.
const VOLATILE: &[&str] = &[
    // Durations and wall-clock times.
    "elapsed_ms",
    "elapsed_s",
    "stall_ms",
    "slow_syncs",
    "heard_ms",
    "at_ms",
    "added_at_ms",
    "view_age_ms",
    "first",
    "last",
    "first_at_ms",
    "last_at_ms",
    "execTime",
    "bytesProcessedPerSecond",
    "linesProcessedPerSecond",
    // Running processes and their ports.
    "indexers",
    // Versions of the server and the client.
    "version",
    "command_version",
    "command_version_max",
    "user_agent",
    // Positions in the Raft log. Every restart and all background work append entries.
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
    "changed_at",
    // Query plans, cost estimates and the physical layout, all of which later versions may improve.
    "plan",
    "stages",
    "handle",
    "searched",
    "estimate",
    "cost",
    "chunks",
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
    "queued_entries",
    "build_queue_entries",
    "totalBytesProcessed",
    "totalLinesProcessed",
    // Parts of a cost report that include the usage of the running process.
    "total",
    "total_micros",
    "days_ms",
    "prices",
    "prices_json",
    "warnings",
];

/// Keys whose values are masked in the objects that have the first key.
const VOLATILE_WITH: &[(&str, &[&str])] = &[
    // The result of a delete, in JSON and gRPC.
    ("dry_run", &["id", "deadline"]),
    ("commit_token", &["id", "deadline_ms"]),
    // A model. The size of its vectors depends on their format, and a job removes unused ones.
    ("vector_bytes", &["vector_bytes", "vectors"]),
    // A named index, whose id is a log position and whose size and progress depend on background work.
    ("defined_at_ms", &["defined_at_ms", "id", "status"]),
    ("defined_at", &["defined_at", "id", "bytes", "cpu_s", "state", "fields_indexed"]),
    ("defined_at", &["entries", "examined_entries"]),
];

/// Keys of HTTP responses that hold text for people. `content` is MCP's text form of a result; `lines` and
/// `columns` are Loki's query plan.
const PROSE: &[&str] =
    &["errorMessage", "hints", "description", "instructions", "why", "content", "lines", "columns"];

/// Removes the volatile fields, the addresses of new entries, and the cost rows of the running process.
pub fn without_volatile(value: Value) -> Value {
    match value {
        Value::Object(mut fields) => {
            let is_new = fields.get("body").and_then(Value::as_str).is_some_and(|body| body.starts_with(NEW));
            for (key, names) in VOLATILE_WITH {
                if fields.contains_key(*key) {
                    let masked = fields.iter_mut().filter(|(name, _)| names.contains(&name.as_str()));
                    masked.for_each(|(_, value)| *value = json!("#"));
                }
            }
            // The duration in a response of the Elasticsearch API.
            if fields.contains_key("items") {
                fields.remove("took");
            }
            fields.retain(|name, _| !(VOLATILE.contains(&name.as_str()) || (is_new && name == "address")));
            // A page token contains the time of the request, so only its presence is compared.
            for name in ["next_page", "page"] {
                if let Some(token) = fields.get_mut(name).filter(|token| token.is_string()) {
                    *token = json!("#");
                }
            }
            // A quota's message includes the stored size, which depends on the formats.
            if let Some(Value::String(message)) = fields.get_mut("message")
                && let Some((before, rest)) = message.split_once("the namespace uses ")
            {
                let rest = rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '#');
                *message = format!("{before}the namespace uses #{rest}");
            }
            fields.into_iter().map(|(name, value)| (name, without_volatile(value))).collect()
        }
        Value::Array(list) => {
            let is_stable = |item: &Value| item.get("resource").is_none() || item["pool"] == RECORDED_POOL;
            list.into_iter().filter(is_stable).map(without_volatile).collect()
        }
        value => value,
    }
}

/// Replaces every word that starts with a digit by `#`.
pub fn mask_numbers(text: &str) -> String {
    let mask = |line: &str| {
        let words = line
            .split(' ')
            .map(|word| if word.starts_with(|letter: char| letter.is_ascii_digit()) { "#" } else { word });
        words.collect::<Vec<_>>().join(" ") + "\n"
    };
    text.lines().map(mask).collect()
}

/// Splits output into lines, and parses those that are JSON objects.
pub fn output(text: &str) -> Vec<Value> {
    let parse = |line: &str| match serde_json::from_str(line) {
        Ok(value @ Value::Object(_)) => without_volatile(value),
        _ => Value::String(line.to_owned()),
    };
    text.lines().map(parse).collect()
}

/// The standard error of a command: all of it after a failure, otherwise only hints and notes, since the rest
/// contains timings.
pub fn diagnostics(text: &str, has_failed: bool) -> Vec<String> {
    let is_compared = |line: &&str| {
        has_failed || ["hint: ", "note: ", "degraded: "].iter().any(|start| line.starts_with(start))
    };
    // A cost estimate depends on how the data is stored.
    let mask = |line: &str| match line.split_once("estimated at $") {
        Some((before, rest)) => {
            format!(
                "{before}estimated at $#{}",
                rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '.')
            )
        }
        None => line.to_owned(),
    };
    text.lines().filter(is_compared).map(mask).collect()
}

/// Removes all prose from an HTTP response. An error is reduced to its status and code. Applying this twice
/// changes nothing.
pub fn http_response(mut response: Value) -> Value {
    let is_error = response["status"].as_u64().is_some_and(|status| status >= 400);
    if let Some(lines) = response["body"].as_array_mut().filter(|_| is_error) {
        lines.retain(Value::is_object);
    }
    without_prose(response)
}

fn without_prose(value: Value) -> Value {
    match value {
        Value::Object(fields)
            if fields.contains_key("code")
                && (fields.contains_key("error") || fields.contains_key("message")) =>
        {
            json!({ "code": fields["code"] })
        }
        Value::Object(mut fields) => {
            // The columns of a table are not prose.
            fields.retain(|name, value| !PROSE.contains(&name.as_str()) || value[0].get("kind").is_some());
            // The message of an Elasticsearch error.
            if fields.contains_key("type") {
                fields.remove("reason");
            }
            // MCP tools are keyed by name, so that a new tool is just a new field.
            if let Some(Value::Array(tools)) = fields.get("tools") {
                let by_name: Map<String, Value> = tools
                    .iter()
                    .map(|tool| (tool["name"].as_str().unwrap().to_owned(), tool.clone()))
                    .collect();
                fields.insert("tools".to_owned(), Value::Object(by_name));
            }
            fields.into_iter().map(|(name, value)| (name, without_prose(value))).collect()
        }
        Value::Array(list) => list.into_iter().map(without_prose).collect(),
        value => value,
    }
}

#[test]
fn an_http_error_keeps_its_status_and_code_but_not_its_message() {
    let error = json!({"status": 400, "body": [{"code": "query", "error": "a message"}, "plain text"]});
    assert_eq!(http_response(error), json!({"status": 400, "body": [{"code": "query"}]}));
    let success = json!({"status": 200, "body": [{"rows": [{"message": "a log line"}]}, "ready"]});
    assert_eq!(http_response(success.clone()), success);
}
