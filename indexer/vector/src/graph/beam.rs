//! Beam search on one level: keeps the best candidates, and expands the best unexpanded one next.

use super::Layer;
use super::scratch::Scratch;
use crate::codes::Codes;
use crate::kernels::prefetch;
use crate::top::{Scored, TopScoredRows};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The number of rows prefetched ahead of the one being compared.
const AHEAD: usize = 4;

/// Moves to the best neighbor until none is better.
pub(super) fn greedy<K>(layer: &Layer, codes: &Codes, key: &K, start: u32) -> u32
where
    K: Fn(u32) -> f32,
{
    let (mut best, mut best_key) = (start, key(layer.row(start)));
    loop {
        let from = best;
        let links = layer.links(from);
        codes.prefetch(links.iter().map(|slot| layer.row(*slot)));
        for slot in links {
            let key = key(layer.row(*slot));
            if key < best_key {
                (best, best_key) = (*slot, key);
            }
        }
        if best == from {
            return best;
        }
    }
}

/// Calls `found` with each unvisited neighbor of `slot` and its key.
#[inline]
fn expand<K, F>(layer: &Layer, codes: &Codes, key: &K, slot: u32, scratch: &mut Scratch, mut found: F)
where
    K: Fn(u32) -> f32,
    F: FnMut(&mut Scratch, u32, f32),
{
    let mut fresh = std::mem::take(&mut scratch.fresh);
    fresh.clear();
    fresh.extend(layer.links(slot).iter().copied().filter(|slot| scratch.see(*slot)));
    for slot in fresh.iter().take(AHEAD) {
        prefetch(codes.row(layer.row(*slot)));
    }
    for (index, slot) in fresh.iter().enumerate() {
        if let Some(next) = fresh.get(index + AHEAD) {
            prefetch(codes.row(layer.row(*next)));
        }
        let key = key(layer.row(*slot));
        found(scratch, *slot, key);
    }
    scratch.fresh = fresh;
}

/// Leaves the `effort` best slots in the scratch's pool.
pub(super) fn all<K>(layer: &Layer, codes: &Codes, key: &K, start: u32, effort: usize, scratch: &mut Scratch)
where
    K: Fn(u32) -> f32,
{
    scratch.begin(layer.slots());
    scratch.see(start);
    scratch.keep(key(layer.row(start)), start, effort);
    // All candidates before this index are expanded.
    let mut next = 0;
    while let Some(found) = scratch.pool.get_mut(next) {
        if found.is_expanded {
            next += 1;
            continue;
        }
        found.is_expanded = true;
        let slot = found.slot;
        next += 1;
        expand(layer, codes, key, slot, scratch, |scratch, slot, key| {
            if let Some(at) = scratch.keep(key, slot, effort) {
                next = next.min(at);
            }
        });
    }
}

/// Returns the `effort` best selected rows of level 0, best first. Unselected rows are followed but not kept,
/// so a selective filter makes the search visit many rows.
pub(super) fn filtered<K>(
    layer: &Layer,
    codes: &Codes,
    key: &K,
    start: u32,
    effort: usize,
    is_selected: impl Fn(u32) -> bool,
) -> Vec<Scored>
where
    K: Fn(u32) -> f32,
{
    let scratch = &mut Scratch::default();
    scratch.begin(layer.slots());
    scratch.see(start);
    let mut best = TopScoredRows::new(effort);
    let first = Scored { key: key(start), row: start };
    if is_selected(start) {
        best.offer(first);
    }
    let mut ahead = BinaryHeap::from([Reverse(first)]);
    while let Some(Reverse(nearest)) = ahead.pop() {
        if nearest.key > best.bound() {
            break;
        }
        expand(layer, codes, key, nearest.row, scratch, |_, row, key| {
            if key < best.bound() {
                ahead.push(Reverse(Scored { key, row }));
                if is_selected(row) {
                    best.offer(Scored { key, row });
                }
            }
        });
    }
    best.into_sorted()
}
