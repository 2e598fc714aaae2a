//! Compact results for AI assistants, with suggested follow-up calls. No I/O.

use serde_json::{Value, json};
use siltstone_query::split_stages;
use siltstone_query::{Expr, Field, Literal, Predicate};

/// The byte budget shared by the texts of a list, and the minimum for each.
const TEXTS_BYTES: usize = 3_000;
const TEXT_BYTES_MIN: usize = 200;

/// The minimum for each cell of a table. It fits a timestamp or a trace id.
const CELL_BYTES_MIN: usize = 48;

const NAMESPACES_MAX: usize = 50;
const ROLLOUTS_MAX: usize = 20;
const SUSPECTS_MAX: usize = 3;
const SHIFTS_MAX: usize = 3;
const TRACE_ROWS_MAX: usize = 50;

/// The keys that identify a row for the `context` tool.
const ROW_KEYS: &[&str] = &["namespace", "deployment", "pod", "container", "timestamp", "address"];

/// The arguments that carry over to a follow-up call.
const SCOPE: &[&str] = &["namespace", "query", "since", "until", "index"];

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the named fields that an object has.
fn pick(object: &Value, names: &[&str]) -> Value {
    names.iter().filter(|name| !object[**name].is_null()).map(|name| (*name, object[*name].clone())).collect()
}

fn merged(mut object: Value, more: &Value) -> Value {
    more.as_object().into_iter().flatten().for_each(|(name, value)| object[name] = value.clone());
    object
}

fn cut(whole: &str, bytes_max: usize) -> String {
    if whole.len() > bytes_max {
        format!("{}…", &whole[..whole.floor_char_boundary(bytes_max)])
    } else {
        whole.to_owned()
    }
}

/// Returns the named fields of each item, plus one text truncated to its share of the budget.
fn items(items: &[Value], names: &[&str], text: &str) -> Value {
    let bytes_max = (TEXTS_BYTES / items.len().max(1)).max(TEXT_BYTES_MIN);
    items
        .iter()
        .map(|item| {
            merged(pick(item, names), &json!({text: item[text].as_str().map(|whole| cut(whole, bytes_max))}))
        })
        .collect()
}

fn call(tool: &str, why: &str, arguments: Value, more: &Value) -> Value {
    json!({"tool": tool, "why": why, "arguments": merged(arguments, more)})
}

/// Returns the scope of a call with an additional condition before the query's stages.
fn narrowed(arguments: &Value, condition: &str) -> Value {
    let (filter, stages) = split_stages(arguments["query"].as_str().unwrap_or_default());
    // `near:` is not allowed in parentheses, and cannot be combined with OR.
    let query = match filter.trim_end() {
        query if (query.contains("OR") || query.contains("||")) && !query.contains("near:") => {
            format!("({query}) {condition}")
        }
        query => format!("{query} {condition}"),
    };
    merged(pick(arguments, SCOPE), &json!({"query": format!("{query} {stages}").trim()}))
}

pub(super) fn with_hints(mut brief: Value, response: &Value) -> Value {
    let hints = [list(&response["info"]["hints"]), list(&response["info"]["degraded"])].concat();
    if !hints.is_empty() {
        brief["hints"] = hints.into();
    }
    brief
}

pub(super) fn namespaces(response: &Value, _: &Value) -> Value {
    let all = list(&response["namespaces"]);
    let namespace = if all.len() > NAMESPACES_MAX { all[0]["name"].clone() } else { json!("*") };
    let next = all.first().map(|_| {
        call(
            "what_changed",
            "see what changed in the last hour",
            json!({"namespace": namespace}),
            &Value::Null,
        )
    });
    json!({"namespaces": all[..all.len().min(NAMESPACES_MAX)], "namespaces_total": all.len(),
        "next": next.as_slice()})
}

pub(super) fn changes(response: &Value, arguments: &Value) -> Value {
    let (changes, rollouts) = (list(&response["changes"]), list(&response["rollouts"]));
    let (suspects, shifts) = (list(&response["suspects"]), list(&response["shifts"]));
    let of_suspect = suspects.first().map(|first| {
        let more = json!({"since": response["new_since"], "until": response["until"], "limit": 3});
        call(
            "search",
            "show lines of the first suspect",
            narrowed(arguments, first["query"].as_str().unwrap_or_default()),
            &more,
        )
    });
    let next = match changes.first() {
        Some(first) => {
            let since = &response[if first["count"] == 0 { "since" } else { "new_since" }];
            let scope = merged(
                narrowed(arguments, first["query"].as_str().unwrap_or_default()),
                &json!({"since": since, "until": response["until"]}),
            );
            let lines = call("search", "show lines of the first change", scope.clone(), &json!({"limit": 3}));
            vec![
                lines,
                call("count", "check whether one pod or all pods log them", scope, &json!({"by": "pod"})),
            ]
        }
        None => vec![call(
            "histogram",
            "check whether errors rose at another time",
            narrowed(arguments, "severity>=error"),
            &Value::Null,
        )],
    };
    let shown = json!({
        // Keys are sorted, so this one comes first.
        "assessment": response["summary"],
        "explanation": response["explanation"],
        "suspects": suspects.iter().take(SUSPECTS_MAX).map(suspect).collect::<Value>(),
        "shifts": items(&shifts[..shifts.len().min(SHIFTS_MAX)], &["namespace", "deployment"], "message"),
        "changes": items(changes,
            &["change", "namespace", "deployment", "severity", "count", "factor", "at", "query"], "message"),
        "rollouts": items(&rollouts[..rollouts.len().min(ROLLOUTS_MAX)], &["namespace", "deployment", "at"],
            "message"),
        "rollouts_total": rollouts.len(),
        "next": next,
        // Separate from `next`, whose steps released clients may follow by position.
        "suspect_lines": of_suspect,
    });
    merged(pick(response, &["new_since", "until", "changes_total"]), &shown)
}

fn suspect(suspect: &Value) -> Value {
    let evidence: Value =
        list(&suspect["evidence"]).iter().map(|evidence| evidence["message"].clone()).collect();
    let fields: Value =
        list(&suspect["fields"]).iter().map(|value| pick(value, &["field", "value", "share"])).collect();
    merged(
        pick(suspect, &["namespace", "deployment", "at", "query"]),
        &json!({"evidence": evidence, "fields": fields}),
    )
}

pub(super) fn patterns(response: &Value, arguments: &Value) -> Value {
    let with_origin =
        |pattern: &Value| merged(pick(&pattern["example"], &["deployment", "severity"]), pattern);
    let patterns: Vec<_> = list(&response["patterns"]).iter().map(with_origin).collect();
    // An older server does not group, and returns no query.
    let (id, query) = (response["patterns"][0]["id"].as_str(), response["patterns"][0]["query"].as_str());
    let first = id.map(|id| narrowed(arguments, query.unwrap_or(&format!("pattern:{id}"))));
    let next =
        first.map(|scope| call("search", "show lines of the first pattern", scope, &json!({"limit": 3})));
    let patterns = items(
        &patterns,
        &["id", "count", "bytes", "deployment", "severity", "first_seen", "last_seen", "query"],
        "message",
    );
    merged(
        pick(response, &["count", "patterns_total"]),
        &json!({"patterns": patterns, "next": next.as_slice()}),
    )
}

pub(super) fn count(response: &Value, arguments: &Value) -> Value {
    let mut brief = pick(response, &["count", "missing", "values_total"]);
    let mut scope = pick(arguments, SCOPE);
    if let Some(first) = response["values"][0]["value"].as_str() {
        brief["values"] = items(list(&response["values"]), &["count"], "value");
        if arguments["by"] == "deployment" {
            scope = narrowed(
                arguments,
                &Expr::Field(Field::Deployment, Predicate::Equals(Literal::bare(first.to_owned())))
                    .to_string(),
            );
        }
    }
    let next = [
        call("patterns", "summarize the matching lines", scope.clone(), &Value::Null),
        call("histogram", "see when they occurred", scope, &Value::Null),
    ];
    merged(brief, &json!({"next": if response["count"] == 0 { &[] } else { next.as_slice() }}))
}

pub(super) fn histogram(response: &Value, arguments: &Value) -> Value {
    let buckets = list(&response["buckets"]);
    let peak = (0..buckets.len()).max_by_key(|at| buckets[*at]["count"].as_u64());
    let next = peak.map(|at| {
        let window =
            json!({"new_since": buckets[at]["start"], "until": response["buckets"][at + 1]["start"]});
        call(
            "what_changed",
            "see what else happened at the peak",
            pick(arguments, &["namespace", "until"]),
            &pick(&window, &["new_since", "until"]),
        )
    });
    let counts = buckets.iter().filter(|bucket| bucket["count"] != 0);
    let counts: Value = counts
        .filter_map(|bucket| {
            Some((bucket["start"].as_str()?.replace(".000000000", ""), bucket["count"].clone()))
        })
        .collect();
    merged(pick(response, &["count", "step_s"]), &json!({"buckets": counts, "next": next.as_slice()}))
}

/// Returns rows as arrays, so that the column names appear only once.
fn table(response: &Value) -> Value {
    let (columns, rows) = (list(&response["columns"]), list(&response["rows"]));
    let names: Vec<_> = columns.iter().filter_map(|column| column["name"].as_str()).collect();
    let texts = rows.iter().flat_map(|row| names.iter().filter(move |name| row[**name].is_string())).count();
    let bytes_max = (TEXTS_BYTES / texts.max(1)).max(CELL_BYTES_MIN);
    let cell =
        |value: &Value| value.as_str().map_or_else(|| value.clone(), |whole| cut(whole, bytes_max).into());
    let rows: Value =
        rows.iter().map(|row| names.iter().map(|name| cell(&row[*name])).collect::<Value>()).collect();
    let mut brief = json!({"columns": names, "rows": rows, "truncated": response["truncated"], "next": []});
    let approximate: Vec<_> = columns
        .iter()
        .filter(|column| column["approximate"] == true)
        .map(|column| column["name"].clone())
        .collect();
    if !approximate.is_empty() {
        brief["approximate"] = approximate.into();
    }
    brief
}

pub(super) fn search(response: &Value, arguments: &Value) -> Value {
    if response["columns"].is_array() {
        return table(response);
    }
    let rows: Vec<_> = list(&response["rows"]).iter().map(with_attributes).collect();
    let around = rows.first().map(|row| {
        call("context", "show the context of the first line", pick(row, ROW_KEYS), &json!({"limit": 5}))
    });
    let more = response["next_page"]
        .as_str()
        .map(|page| call("search", "fetch the next page", arguments.clone(), &json!({"page": page})));
    let id = rows.iter().find_map(|row| row.get("trace_id"));
    let follow = id.map(|id| {
        call(
            "trace",
            "follow the request of the first line that has a trace id",
            json!({"id": id}),
            &Value::Null,
        )
    });
    let next: Value = around.into_iter().chain(more).chain(follow).collect();
    json!({"rows": items(&rows, &[ROW_KEYS, &["severity", "pattern_count", "trace_id"]].concat(), "line"),
        "next": next})
}

/// An import turns the fields of a JSON line into attributes, so the body alone may lack the error or the
/// trace id.
fn with_attributes(row: &Value) -> Value {
    let attributes = row.get("attributes").map(|attributes| format!(" {attributes}")).unwrap_or_default();
    merged(json!({"line": format!("{}{attributes}", row["body"].as_str().unwrap_or_default())}), row)
}

pub(super) fn context(response: &Value, _: &Value) -> Value {
    let [before, after] =
        ["before", "after"].map(|side| items(list(&response[side]), &["timestamp", "severity"], "message"));
    json!({"before": before, "after": after, "next": []})
}

/// The duration and the longest gap cover the whole response, also if its later rows are omitted.
pub(super) fn trace(response: &Value, arguments: &Value) -> Value {
    const KEYS: &[&str] = &["offset_ms", "gap_ms", "namespace", "deployment", "severity"];
    let rows = list(&response["rows"]);
    let mut brief = merged(
        pick(response, &["trace_id", "duration_ms", "truncated"]),
        &json!({"start": response["rows"][0]["timestamp"]}),
    );
    brief["rows_total"] = rows.len().into();
    brief["rows"] = items(&rows[..rows.len().min(TRACE_ROWS_MAX)], KEYS, "message");
    let mut next = Vec::new();
    if let Some([before, after]) = response["longest_gap_row"]
        .as_u64()
        .and_then(|at| rows.get((at as usize).checked_sub(1)?..=at as usize))
    {
        brief["longest_gap"] = items(&[before.clone(), after.clone()], KEYS, "message");
        next.push(call(
            "context",
            "show what the container logged around the end of the longest gap",
            pick(after, ROW_KEYS),
            &json!({"limit": 5}),
        ));
    }
    // A page that starts at the same time would be the same page.
    if let Some(row) = rows.get(TRACE_ROWS_MAX).filter(|row| row["timestamp"] != rows[0]["timestamp"]) {
        next.push(call(
            "trace",
            "show the later lines",
            arguments.clone(),
            &json!({"since": row["timestamp"]}),
        ));
    }
    merged(brief, &json!({"next": next}))
}
