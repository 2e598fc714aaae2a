//! `siltstone status`: server status and storage usage.

use crate::args::{Output, StatusArgs};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, counted, grouped, printable, time_text};
use serde_json::json;
use siltstone_proto::v1::{IndexerStatus, RefusedEntries, StatusRequest};

/// Number of rejections shown in table output. `--output json` includes all of them.
const REJECTIONS_SHOWN: usize = 5;

const CSV_COLUMNS: &str = "name,rows,body_bytes,chunks_live,chunks_sealed,segments,fill_ratio,\
                           vectors_indexed,vector_index_bytes,retention";

pub(crate) async fn status(args: &StatusArgs, screen: &mut Screen) -> Result<(), Failure> {
    let response = connect(&args.server).await?.admin().status(StatusRequest {}).await?.into_inner();
    if args.output.has_records() {
        let namespaces: Vec<_> = response
            .namespaces
            .iter()
            .map(|namespace| {
                let mut shown = json!({
                    "name": namespace.name, "id": namespace.id, "rows": namespace.rows,
                    "body_bytes": namespace.body_bytes,
                    "chunks_live": namespace.chunks_live, "chunks_sealed": namespace.chunks_sealed,
                    "segments": namespace.segments,
                    "fill_ratio": namespace.fill_ratio, "vector_indexes": namespace.vector_indexes,
                    "vectors_indexed": namespace.vectors_indexed,
                    "vector_index_bytes": namespace.vector_index_bytes,
                });
                if !namespace.retention.is_empty() {
                    shown["retention"] = json!(namespace.retention);
                }
                shown
            })
            .collect();
        if args.output == Output::Csv {
            return screen.records(args.output, CSV_COLUMNS, namespaces);
        }
        return screen.json(&json!({
            "version": response.version, "view": response.view, "namespaces": namespaces,
            "stored_bytes": response.stored_bytes,
            "batches_live": response.batches_live, "objects": response.objects, "problems": response.problems,
            "indexers": response.indexers.iter().map(indexer_json).collect::<Vec<_>>(),
            "refused": response.refused.iter().map(rejection_json).collect::<Vec<_>>(),
        }));
    }
    let width = response
        .namespaces
        .iter()
        .map(|namespace| namespace.name.chars().count())
        .chain([9])
        .max()
        .unwrap_or(9);
    // The vector and retention columns are shown only when in use. Without them the table fits in 80 columns.
    let has_vectors = response.namespaces.iter().any(|namespace| namespace.vectors_indexed > 0);
    let has_retention = response.namespaces.iter().any(|namespace| !namespace.retention.is_empty());
    let with_more = |mut line: String, vectors: &str, vector_mb: &str, retention: &str| {
        if has_vectors {
            line += &format!(" {vectors:>15} {vector_mb:>15}");
        }
        if has_retention {
            line += &format!(" {retention:>9}");
        }
        line
    };
    let head = format!(
        "{:<width$} {:>13} {:>12} {:>11} {:>13} {:>8} {:>5}",
        "NAMESPACE", "ENTRIES", "BODY MB", "LIVE CHUNKS", "SEALED CHUNKS", "SEGMENTS", "FILL"
    );
    screen.line(&with_more(head, "VECTORS INDEXED", "VECTOR INDEX MB", "RETENTION"))?;
    for namespace in &response.namespaces {
        let line = format!(
            "{:<width$} {:>13} {:>12.1} {:>11} {:>13} {:>8} {:>4.0}%",
            namespace.name,
            grouped(namespace.rows),
            namespace.body_bytes as f64 / 1e6,
            namespace.chunks_live,
            namespace.chunks_sealed,
            namespace.segments,
            namespace.fill_ratio * 100.0,
        );
        let vector_mb = format!("{:.1}", namespace.vector_index_bytes as f64 / 1e6);
        let retention: &str = if namespace.retention.is_empty() { "forever" } else { &namespace.retention };
        screen.line(&with_more(line, &grouped(namespace.vectors_indexed), &vector_mb, retention))?;
    }
    screen.flush()?;
    let (rows, body) = response
        .namespaces
        .iter()
        .fold((0, 0), |(rows, body), namespace| (rows + namespace.rows, body + namespace.body_bytes));
    let share = if body == 0 {
        String::new()
    } else {
        format!(
            " ({:.1} % of {:.1} MB of bodies)",
            response.stored_bytes as f64 / body as f64 * 100.0,
            body as f64 / 1e6
        )
    };
    screen.note(&format!(
        "{} in {}; {:.1} MB stored{share} in {} and {}; server {}",
        counted(rows, "entry", "entries"),
        counted(response.namespaces.len() as u64, "namespace", "namespaces"),
        response.stored_bytes as f64 / 1e6,
        counted(response.objects, "object", "objects"),
        counted(response.batches_live, "batch", "batches"),
        response.version,
    ));
    for IndexerStatus { id, address, roles, trouble } in &response.indexers {
        let trouble = if trouble.is_empty() { String::new() } else { format!("; unreachable: {trouble}") };
        screen.note(&format!("indexer {id} at {address}: {roles}{trouble}"));
    }
    for problem in &response.problems {
        screen.note(&format!("problem: {problem}"));
    }
    for rejection in response.refused.iter().take(REJECTIONS_SHOWN) {
        screen.note(&rejection_line(rejection));
    }
    if let more @ 1.. = response.refused.len().saturating_sub(REJECTIONS_SHOWN) {
        screen.note(&format!("rejected: {more} more; --output json shows all"));
    }
    Ok(())
}

fn indexer_json(IndexerStatus { id, address, roles, trouble }: &IndexerStatus) -> serde_json::Value {
    json!({ "id": id, "address": address, "roles": roles, "trouble": trouble })
}

fn rejection_json(rejected: &RefusedEntries) -> serde_json::Value {
    let RefusedEntries {
        reason,
        entries,
        requests,
        namespace,
        principal,
        user_agent,
        deployment,
        message,
        first_at_ms,
        last_at_ms,
    } = rejected;
    let (first, last) = (
        time_text(first_at_ms.saturating_mul(1_000_000), 3),
        time_text(last_at_ms.saturating_mul(1_000_000), 3),
    );
    json!({
        "reason": reason, "entries": entries, "requests": requests, "namespace": namespace,
        "principal": principal, "user_agent": user_agent,
        "deployment": deployment, "message": message, "first": first, "last": last,
    })
}

/// `rejected: 3 entries for web, sent by agent with OTel-OTLP-Exporter-Python/1.30.0, last at
/// 2026-03-02T04:02:21Z: the entry has no namespace: …`
fn rejection_line(rejected: &RefusedEntries) -> String {
    let RefusedEntries {
        entries,
        requests,
        namespace,
        principal,
        user_agent,
        deployment,
        message,
        last_at_ms,
        ..
    } = rejected;
    let mut line = match entries {
        0 => format!("rejected: {}", counted(*requests, "request", "requests")),
        entries => format!("rejected: {}", counted(*entries, "entry", "entries")),
    };
    let whose = [namespace, deployment]
        .into_iter()
        .filter(|name| !name.is_empty())
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join("/");
    for (word, name) in [(" for ", &whose), (", sent by ", principal), (" with ", user_agent)] {
        if !name.is_empty() {
            line += &format!("{word}{name}");
        }
    }
    line += &format!(", last at {}: {message}", time_text(last_at_ms.saturating_mul(1_000_000), 0));
    printable(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_shows_count_kind_sender_time_and_reason() {
        let rejected = RefusedEntries {
            entries: 1_204,
            deployment: "checkout".to_owned(),
            principal: "agent".to_owned(),
            user_agent: "OTel-OTLP-Exporter-Python/1.30.0".to_owned(),
            message: "the entry has no namespace".to_owned(),
            last_at_ms: 1_700_000_000_000,
            ..RefusedEntries::default()
        };
        let by_whom = "sent by agent with OTel-OTLP-Exporter-Python/1.30.0, last at 2023-11-14T22:13:20Z";
        assert_eq!(
            rejection_line(&rejected),
            format!("rejected: 1,204 entries for checkout, {by_whom}: the entry has no namespace")
        );
        let whole = RefusedEntries {
            requests: 1,
            message: "too\u{1b}[2J large".to_owned(),
            ..RefusedEntries::default()
        };
        assert_eq!(
            rejection_line(&whole),
            "rejected: 1 request, last at 1970-01-01T00:00:00Z: too\\u{1b}[2J large"
        );
    }
}
