//! Estimates the cost of a query from the manifest alone, without I/O.
//!
//! The estimate errs high. It assumes that caches are empty, that every condition examines every row in the
//! time range, and that vector search is exhaustive.

use super::settings;
use siltstone_cost::{Micros, PodGroup};
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use siltstone_query::{Expr, Field, Text, TimeRange};
use std::collections::BTreeSet;

/// The cost of opening a namespace and building a response.
const NAMESPACE_NS: u64 = 1_000_000;
/// The cost of sending a request and verifying the response.
const REQUEST_NS: u64 = 200_000;
// Measured costs per row: ranking by a common word, and the first parse of a body field.
const INDEXED_ROW_NS: u64 = 15;
const SCANNED_ROW_NS: u64 = 2_000;
/// The number of vector elements that an exact scan compares per nanosecond.
const ELEMENTS_PER_NS: u64 = 5;
/// Requests to open a segment, pack or vector index: one for the footer and one for the content.
const OPEN_REQUESTS: u64 = 2;
/// The number of chunks read for a result of typical length.
const RESULT_CHUNKS: u64 = 20;

/// The estimated resource usage of a query.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CostEstimate {
    /// The price of the CPU time and the requests.
    pub cost: Micros,
    /// CPU time.
    pub cpu_ns: u64,
    /// Requests to the object store.
    pub get_requests: u64,
    /// Entries in the chunks that overlap the time range.
    pub entries: u64,
}

impl CostEstimate {
    pub fn new(
        manifest: &Manifest,
        process: &PodGroup,
        names: &[String],
        expr: &Expr,
        range: TimeRange,
        has_vector: bool,
    ) -> Self {
        let (mut estimate, range, row_ns) = (Self::default(), narrowed(range, expr), row_ns(expr));
        for namespace in names
            .iter()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .filter_map(|name| manifest.namespace_by_name(name))
        {
            estimate.add(namespace, range, row_ns, has_vector);
        }
        Self {
            cost: settings::prices(manifest).of_query(
                &settings::pods_like(manifest, process),
                estimate.cpu_ns,
                estimate.get_requests,
            ),
            ..estimate
        }
    }

    fn add(&mut self, namespace: &NamespaceManifest, range: TimeRange, row_ns: u64, has_vector: bool) {
        let reaches = |first_ns: i64, last_ns: i64| last_ns >= range.start_ns && first_ns < range.end_ns;
        let (mut sealed_rows, mut chunks, mut packs) = (0, 0, BTreeSet::new());
        for (pack, chunk) in namespace
            .sealed_chunks()
            .filter(|(_, chunk)| reaches(chunk.timestamp_min_ns, chunk.timestamp_max_ns))
        {
            (sealed_rows, chunks) = (sealed_rows + u64::from(chunk.rows), chunks + 1);
            packs.insert(pack);
        }
        let live =
            namespace.chunks.values().filter(|chunk| reaches(chunk.timestamp_min_ns, chunk.timestamp_max_ns));
        let live_rows: u64 = live.map(|chunk| u64::from(chunk.rows)).sum();
        let dimension = namespace
            .vector_fields
            .values()
            .map(|field| u64::from(field.dimension))
            .max()
            .filter(|_| has_vector);
        let opened = namespace.totals.segments
            + packs.len() as u64
            + dimension.map_or(0, |_| namespace.vector_indexes.size() as u64);
        let chunks_read = if row_ns >= SCANNED_ROW_NS { chunks } else { RESULT_CHUNKS.min(chunks) };
        let (entries, requests) =
            (sealed_rows + live_rows, opened * OPEN_REQUESTS + chunks_read + namespace.totals.slices);
        let rows_ns = entries.saturating_mul(row_ns + dimension.unwrap_or(0) / ELEMENTS_PER_NS);
        self.cpu_ns = self
            .cpu_ns
            .saturating_add(rows_ns)
            .saturating_add(NAMESPACE_NS + live_rows * SCANNED_ROW_NS + requests * REQUEST_NS);
        self.get_requests += requests;
        self.entries += entries;
    }
}

/// Narrows the time range by the time conditions of an expression.
fn narrowed(range: TimeRange, expr: &Expr) -> TimeRange {
    match expr {
        Expr::Time(time) => range.intersect(time),
        Expr::And(parts) => parts.iter().fold(range, narrowed),
        _ => range,
    }
}

fn row_ns(expr: &Expr) -> u64 {
    match expr {
        Expr::All | Expr::Nothing | Expr::Namespace(_) => 0,
        Expr::And(parts) | Expr::Or(parts) => parts.iter().map(row_ns).sum(),
        Expr::Not(part) | Expr::Boost(part, _) => row_ns(part),
        Expr::Contains(_)
        | Expr::Regex(_)
        | Expr::Field(Field::Attribute(_), _)
        | Expr::FieldOrWords(..)
        | Expr::Staged(_) => SCANNED_ROW_NS,
        Expr::Text(Text::Phrase(words)) => INDEXED_ROW_NS * words.len() as u64,
        Expr::Text(_)
        | Expr::Field(..)
        | Expr::Severity(..)
        | Expr::Time(_)
        | Expr::Patterns(_)
        | Expr::MaskedPatterns(_) => INDEXED_ROW_NS,
    }
}
