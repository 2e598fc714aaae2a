//! Compares the vectors that no index covers.

use super::indexes::SearchScope;
use super::neighbours::{Neighbour, NeighbourCollector};
use super::request::{ResolvedVectorQuery, with_rounding};
use super::selection::{SelectedRows, Selection};
use crate::view::{LiveChunk, NamespaceView};
use siltstone_core::ChunkId;
use siltstone_core::bitmap::Block;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::StageTimer;
use siltstone_segment::{difference, intersection};
use siltstone_vector::clustered::FlatQuery;
use std::cell::LazyCell;

const STAGE: &str = "vector scan";

/// Compares the matching vectors of some chunks of the namespace with this number. If the selection tests
/// deployments, the chunks must be sealed.
pub(super) fn exactly(
    view: &NamespaceView,
    resolved: &ResolvedVectorQuery,
    (selection, at): (&Selection, usize),
    chunks: Vec<(ChunkId, u64)>,
    mut visit: impl FnMut(Neighbour),
) -> Result<(), ReadError> {
    for (chunk, rows) in chunks {
        let Some(mut offsets) = selection.offsets_in_range(view, at, chunk)? else { continue };
        if let Some(test) = selection.deployments(at) {
            offsets = intersection(&offsets, &view.sealed_offsets_of_deployments(chunk, &test)?);
        }
        if !offsets.is_empty() {
            let timer = StageTimer::start(STAGE);
            compare((view, at), resolved, (chunk, &offsets), &mut visit)?;
            timer.finish(rows);
        }
    }
    Ok(())
}

/// Searches unsealed chunks. An approximate search compares only the vectors that may be nearer than the last
/// row so far, so it should search all other rows first.
pub(super) fn live(
    scope: &SearchScope<'_>,
    chunks: &[LiveChunk],
    rows: &mut NeighbourCollector,
) -> Result<(), ReadError> {
    let SearchScope { views, resolved, selection, .. } = *scope;
    let target = &resolved.target;
    let query = LazyCell::new(|| FlatQuery::new(target.values(), target.metric()));
    let mut bound = None;
    for chunk @ &LiveChunk { id, view: at, .. } in chunks {
        if !selection.range.overlaps(chunk.bounds_ns) {
            continue;
        }
        if resolved.recall.is_none() {
            let chunks = vec![(id, chunk.rows.into())];
            exactly(&views[at], resolved, (selection, at), chunks, |row| rows.offer(row))?;
            continue;
        }
        // Most chunks have no candidate, so their deleted rows are not looked up.
        let selected = LazyCell::new(|| selection.offsets(at, id).unwrap_or_default());
        if selection.namespaces[at] != SelectedRows::All && selected.is_empty() {
            continue;
        }
        let codes = views[at].live_codes(chunk, (&resolved.field, target.values().len()))?;
        let last = *bound.get_or_insert_with(|| rows.bound());
        let distance = with_rounding(resolved.distances.within.map_or(last, |within| within.min(last)));
        let mut offsets = Block::EMPTY;
        codes.vectors.within(&query, distance, &mut |offset| offsets.insert(offset as u16));
        if !offsets.is_empty() {
            let timer = StageTimer::start(STAGE);
            offsets = intersection(&offsets, &selected);
            if !selection.range.covers(chunk.bounds_ns) {
                offsets = intersection(&offsets, &views[at].offsets_within(id, selection.range)?);
            }
            if let Some(test) = selection.deployments(at) {
                for (_, excluded) in codes.deployments.iter().filter(|(name, _)| !test(name)) {
                    offsets = difference(&offsets, excluded);
                }
            }
            compare((&views[at], at), resolved, (id, &offsets), |row| rows.offer(row))?;
            bound = None;
            timer.finish(offsets.count().into());
        }
    }
    Ok(())
}

fn compare(
    (view, at): (&NamespaceView, usize),
    ResolvedVectorQuery { field, target, .. }: &ResolvedVectorQuery,
    (chunk, offsets): (ChunkId, &Block),
    mut visit: impl FnMut(Neighbour),
) -> Result<(), ReadError> {
    view.scan_vectors(chunk, (field, target.values().len()), offsets, |address, vector| {
        visit(Neighbour { distance: target.distance(vector), view: at, address })
    })
}
