//! Applies a rule to copies of stored entries, with the code that applies it to arriving ones.

use super::invalid;
use crate::status::status_of_search;
use futures::StreamExt;
use prost::Message;
use siltstone_core::ReadScope;
use siltstone_format::manifest::IngestRule;
use siltstone_proto::v1::TestIngestRuleResponse;
use siltstone_rules::{RuleRun, RuleSet, text_bytes};
use siltstone_search::native::{ExportRequest, QueryRequest, RowEncoder, SearchEngine};
use siltstone_search::query::FoundRow;
use std::sync::Arc;
use tonic::Status;

/// Reading this many takes seconds.
const ENTRIES_MAX: u64 = 500_000;

const EXAMPLES_MAX: usize = 5;
const EXAMPLE_BYTES_MAX: usize = 1_000;

pub(super) async fn run(
    engine: &SearchEngine,
    scope: &ReadScope,
    namespace: String,
    rule: IngestRule,
    start_ns: Option<i64>,
) -> Result<TestIngestRuleResponse, Status> {
    let rules = Arc::new(RuleSet::new(&namespace, &[rule]).map_err(invalid)?.for_dry_run());
    let applied = rules.clone();
    // An export may encode a row twice, so each row's result is summed only when it is received.
    let encode: RowEncoder = Arc::new(move |row: &FoundRow, out: &mut Vec<u8>| {
        let (mut entry, mut run) = (row.entry.clone(), RuleRun::new(&applied));
        run.keeps(&applied, &mut entry, &mut String::new(), row.address.as_u64() as i64);
        let effect = run.effects.first().copied().unwrap_or_default();
        entry.body.to_mut().truncate(EXAMPLE_BYTES_MAX);
        let example = (effect.entries > 0).then(|| String::from_utf8_lossy(&entry.body).into_owned());
        let result = TestIngestRuleResponse {
            examined_entries: 1,
            examined_bytes: text_bytes(&row.entry),
            entries: effect.entries,
            bytes: effect.bytes,
            examples: example.into_iter().collect(),
            hints: Vec::new(),
        };
        out.extend(result.encode_length_delimited_to_vec());
    });
    let request = QueryRequest { namespaces: vec![namespace], start_ns, ..QueryRequest::default() };
    let request = ExportRequest { request, is_oldest_first: false, limit: Some(ENTRIES_MAX) };
    let mut parts = engine.export(scope, request, |_| encode).await.map_err(status_of_search)?;
    let mut sum = TestIngestRuleResponse::default();
    while let Some(part) = parts.next().await {
        let part = part.map_err(status_of_search)?;
        let mut rows = part.data.as_slice();
        while !rows.is_empty() {
            let row = TestIngestRuleResponse::decode_length_delimited(&mut rows)
                .map_err(|error| Status::internal(format!("failed to decode a row's result: {error}")))?;
            sum.examined_entries += row.examined_entries;
            sum.examined_bytes += row.examined_bytes;
            sum.entries += row.entries;
            sum.bytes += row.bytes;
            sum.examples.extend(row.examples.into_iter().take(EXAMPLES_MAX - sum.examples.len()));
        }
        if let Some(info) = part.info {
            sum.hints = info.hints;
            sum.hints.extend(
                info.is_truncated.then(|| format!("only the newest {ENTRIES_MAX} entries were read")),
            );
            if let Some(field) = rules.missing_fields(0).next() {
                sum.hints
                    .push(format!("the rule would be suspended, because no entry has the field {field:?}"));
                (sum.entries, sum.bytes, sum.examples) = (0, 0, Vec::new());
            }
            return Ok(sum);
        }
    }
    Err(Status::internal("the dry run ended early; see the server's log"))
}
