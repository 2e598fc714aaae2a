//! Classifies a search by its cost, and predicts the time of an exact one on the CPU.

use super::indexes::SearchScope;
use super::selection::SelectedRows;
use crate::gpu::{FilterKind, SearchClass};
use crate::view::FieldIndex;
use siltstone_core::bitmap::Block;
use siltstone_query::TimeRange;
use std::time::Duration;

/// The time to compare a full vector, with AVX-512.
const SCAN_ROW_NS: f64 = 64.0;
const SCAN_ELEMENT_NS: f64 = 0.4;

/// The size of a search of indexes. Only the manifest is used, so no index is opened.
#[derive(Clone, Copy)]
pub(super) struct SearchCost {
    pub(super) class: SearchClass,
    /// Of all vectors of the indexes.
    pub(super) elements: u64,
    /// The time to compare the matching ones.
    pub(super) scan: Duration,
}

impl SearchCost {
    pub(super) fn of(scope: &SearchScope<'_>, indexes: &[&FieldIndex]) -> Self {
        let SearchScope { views, resolved, selection, limit, .. } = *scope;
        let mut rows = 0;
        let mut matches = 0.0;
        for index in indexes {
            rows += u64::from(index.vectors);
            matches += match selection.namespaces[index.view] {
                SelectedRows::All if selection.range == TimeRange::ALL => index.vectors.into(),
                SelectedRows::All => {
                    f64::from(index.vectors) * share(selection.range, views[index.view].index_bounds(index))
                }
                _ => selection
                    .bitmaps_of(&index.record)
                    .map(|bitmap| f64::from(Block(bitmap.words).count()))
                    .sum(),
            };
        }
        let dimension = resolved.target.values().len();
        let filter = if selection.has_bitmaps() {
            FilterKind::Bitmaps
        } else if selection.has_deployments() {
            FilterKind::Deployments
        } else {
            FilterKind::None
        };
        let class = SearchClass {
            indexes: (indexes.len() as f64).log2() as u8,
            elements: (matches * dimension as f64).log2() as u8,
            limit: (limit as f64).log2() as u8,
            recall: resolved.recall.map(|recall| (1.0 - recall).recip().log2().round() as u8),
            filter,
        };
        let scan_ns = matches * (SCAN_ROW_NS + SCAN_ELEMENT_NS * dimension as f64);
        Self { class, elements: rows * dimension as u64, scan: Duration::from_nanos(scan_ns as u64) }
    }
}

/// Returns the part of a closed interval that is within a range which overlaps it.
fn share(range: TimeRange, (first, last): (i64, i64)) -> f64 {
    let within = range.end_ns.min(last).abs_diff(range.start_ns.max(first));
    (within as f64 + 1.0) / (last.abs_diff(first) as f64 + 1.0)
}
