//! A hierarchical navigable small-world graph (Malkov and Yashunin, arXiv 1603.09320) over the codes of a set
//! of vectors.
//!
//! Neighbor lists have a fixed capacity and end at the first [`NONE`]. Level 0 has all rows; on higher
//! levels, a *slot* is a row's index in ascending order. A row's highest level and the insertion order are
//! derived from a hash of its number, so equal vectors produce an equal graph regardless of the thread count.
//!
//! Not handled here: full vectors (search results are rescored from them), serialization, and deletes (an
//! index is written once).

mod beam;
mod build;
mod prune;
mod reach;
mod scratch;

pub(crate) use build::{BuildOptions, build};

use crate::codes::{CodedQuery, Codes};
use crate::kernels;
use crate::top::Scored;

/// The marker that ends a neighbor list.
pub(crate) const NONE: u32 = u32::MAX;

/// The largest degree of the levels above 0; level 0 has twice as many.
pub(crate) const DEGREE_MAX: usize = 256;

/// The maximum number of levels. With a degree of 2, level 31 has one row in 2^31.
pub(crate) const LEVELS_MAX: usize = 32;

/// The neighbor lists of one level.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Layer {
    /// The capacity of a list.
    pub(crate) degree: usize,
    /// The row of each slot; empty for level 0, where slots are rows.
    pub(crate) rows: Vec<u32>,
    /// The concatenated lists of all slots. Neighbors are slots.
    pub(crate) links: Vec<u32>,
}

impl Layer {
    pub(crate) fn new(degree: usize, rows: Vec<u32>, slots: usize) -> Self {
        Self { degree, rows, links: vec![NONE; degree * slots] }
    }

    /// The neighbours of a slot.
    #[inline]
    pub(crate) fn links(&self, slot: u32) -> &[u32] {
        let list = &self.links[slot as usize * self.degree..][..self.degree];
        let length = list.iter().position(|link| *link == NONE).unwrap_or(self.degree);
        &list[..length]
    }

    pub(crate) fn set_links(&mut self, slot: u32, links: &[u32]) {
        let list = &mut self.links[slot as usize * self.degree..][..self.degree];
        list.fill(NONE);
        list[..links.len()].copy_from_slice(links);
    }

    #[inline]
    pub(crate) fn row(&self, slot: u32) -> u32 {
        if self.rows.is_empty() { slot } else { self.rows[slot as usize] }
    }

    /// Returns the slot of a row, if it is on this level.
    pub(crate) fn slot(&self, row: u32) -> Option<u32> {
        if self.rows.is_empty() {
            Some(row)
        } else {
            self.rows.binary_search(&row).ok().map(|slot| slot as u32)
        }
    }

    pub(crate) fn slots(&self) -> usize {
        self.links.len() / self.degree
    }
}

/// The graph: its levels, lowest first, and the entry point.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Graph {
    pub(crate) layers: Vec<Layer>,
    /// A row of the highest level.
    pub(crate) entry: u32,
}

impl Graph {
    /// Returns the `effort` best selected rows that a search finds, best first.
    pub(crate) fn search(
        &self,
        codes: &Codes,
        query: &CodedQuery,
        effort: usize,
        is_selected: impl Fn(u32) -> bool,
    ) -> Vec<Scored> {
        let kernels = kernels::active();
        let key = |row: u32| codes.estimate(kernels, query, row);
        beam::filtered(&self.layers[0], codes, &key, self.descend(codes, &key, 0), effort, is_selected)
    }

    /// Descends greedily from the entry point to `level` and returns the slot there.
    pub(crate) fn descend<K>(&self, codes: &Codes, key: &K, level: usize) -> u32
    where
        K: Fn(u32) -> f32,
    {
        let mut row = self.entry;
        for layer in self.layers[(level + 1).min(self.layers.len())..].iter().rev() {
            // The entry point is on every level, and the row at which a walk ends is on all lower levels.
            let Some(slot) = layer.slot(row) else { continue };
            row = layer.row(beam::greedy(layer, codes, key, slot));
        }
        self.layers.get(level).and_then(|layer| layer.slot(row)).unwrap_or_default()
    }

    /// Returns the memory of a slot's neighbor list on level 0, for prefetching.
    pub(crate) fn base_links(&self, slot: u32) -> &[u32] {
        &self.layers[0].links[slot as usize * self.layers[0].degree..][..self.layers[0].degree]
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.layers
            .iter()
            .map(|layer| (layer.rows.capacity() + layer.links.capacity()) * size_of::<u32>())
            .sum()
    }
}
