//! Lines as full blocks of rows, by namespace.

use siltstone_core::{CHUNK_ROWS_MAX, EntryFlags, NamespaceId, Severity};
use siltstone_format::{EntryRef, Rows, RowsBuilder};
use siltstone_testkit::Line;
use std::collections::BTreeMap;

/// Blocks of 2,048 rows of one namespace each.
pub(crate) fn blocks(lines: &[Line]) -> Vec<Rows> {
    let mut builders = BTreeMap::<&str, RowsBuilder>::new();
    let mut blocks = Vec::new();
    for line in lines {
        let next = NamespaceId(builders.len() as u32);
        let builder = builders.entry(&line.namespace).or_insert_with(|| RowsBuilder::new(next));
        if builder.len() == CHUNK_ROWS_MAX {
            blocks.push(builder.finish());
        }
        let entry = EntryRef {
            body: line.body.as_bytes(),
            timestamp_ns: line.timestamp_ms.unwrap_or_default() * 1_000_000,
            severity: Severity::from_name(&line.severity),
            flags: EntryFlags(0),
            deployment: &line.deployment,
            pod: &line.pod,
            container: &line.container,
            attributes: &[],
            vectors: &[],
        };
        builder.push(&entry).expect("a block that is not full");
    }
    blocks.extend(builders.values_mut().map(RowsBuilder::finish));
    blocks.sort_by_key(|rows| rows.namespace);
    blocks
}
