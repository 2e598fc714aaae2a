//! Builds the graph in batches, each at most a fraction of the rows inserted so far.
//!
//! The rows of a batch search for neighbors in parallel, in the graph as it was before the batch. Then the
//! back links are added list by list. No locks are needed, and the graph does not depend on the number of
//! threads.

use super::prune::Pruner;
use super::scratch::Scratch;
use super::{Graph, LEVELS_MAX, Layer, beam, reach};
use crate::codes::Codes;
use crate::kernels;
use crate::random::split_mix;
use crate::space::Metric;
use crate::threads::Threads;
use crate::top::Scored;

/// Options for building a graph.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BuildOptions {
    /// The number of neighbors per row above level 0; level 0 has twice as many. From 4 to
    /// [`super::DEGREE_MAX`].
    pub(crate) degree: usize,
    /// The beam width of the neighbor search.
    pub(crate) effort: usize,
    /// The neighbor diversity factor; see `Pruner::spread`.
    pub(crate) spread: f32,
    /// The threads to use.
    pub(crate) threads: Threads,
}

/// A batch is at most the inserted rows divided by this, because rows of one batch do not see each other.
const BATCH_PART: usize = 32;

/// The maximum batch size, which bounds the memory used in addition to the graph.
const BATCH_MAX: usize = 8_192;

/// The seed for hashing row numbers.
const SEED: u64 = 0x5115_7057_0E00_0001;

fn hash(row: u32) -> u64 {
    split_mix(SEED, row.into())
}

/// Returns a row's highest level. Each level has one in `degree` of the rows of the level below.
fn level(row: u32, degree: usize) -> usize {
    let uniform = ((hash(row) >> 11) as f64 + 1.0) / (1_u64 << 53) as f64;
    ((-uniform.ln() / (degree as f64).ln()) as usize).min(LEVELS_MAX - 1)
}

/// The links that one new row gets at one level.
struct NewLinks {
    level: usize,
    slot: u32,
    links: Vec<u32>,
}

/// Builds the graph over all rows of `codes`, which must not be empty.
pub(crate) fn build(codes: &Codes, metric: Metric, options: &BuildOptions) -> Graph {
    let rows = codes.len() as u32;
    let degree = options.degree.clamp(4, super::DEGREE_MAX);
    let mut order: Vec<(Reversed, u64, u32)> =
        (0..rows).map(|row| (Reversed(level(row, degree)), hash(row), row)).collect();
    order.sort_unstable();
    let top = order.first().map_or(0, |first| first.0.0);
    let layers = (0..=top)
        .map(|level| {
            if level == 0 {
                return Layer::new(2 * degree, Vec::new(), rows as usize);
            }
            let mut members: Vec<u32> =
                order.iter().take_while(|(own, ..)| own.0 >= level).map(|(.., row)| *row).collect();
            members.sort_unstable();
            let slots = members.len();
            Layer::new(degree, members, slots)
        })
        .collect();
    let entry = order.first().map_or(0, |(.., row)| *row);
    let pruner = Pruner { codes, kernels: kernels::active(), metric, spread: options.spread };
    let mut builder = Builder {
        graph: Graph { layers, entry },
        pruner,
        effort: options.effort.max(degree),
        threads: options.threads,
    };
    let mut done = 1;
    while done < order.len() {
        let batch = (done / BATCH_PART).clamp(1, BATCH_MAX).min(order.len() - done);
        builder.insert(&order[done..done + batch]);
        done += batch;
    }
    let mut graph = builder.graph;
    reach::connect(&mut graph, codes, kernels::active(), metric);
    // Lists are stored in ascending order.
    for layer in &mut graph.layers {
        for slot in 0..layer.slots() as u32 {
            let mut links = layer.links(slot).to_vec();
            links.sort_unstable();
            layer.set_links(slot, &links);
        }
    }
    graph
}

/// Orders the highest first.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Reversed(usize);

impl Ord for Reversed {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        other.0.cmp(&self.0)
    }
}

impl PartialOrd for Reversed {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

struct Builder<'a> {
    graph: Graph,
    pruner: Pruner<'a>,
    effort: usize,
    threads: Threads,
}

impl Builder<'_> {
    fn insert(&mut self, batch: &[(Reversed, u64, u32)]) {
        let this = &*self;
        let forward: Vec<NewLinks> = in_parallel(batch, self.threads, |(level, _, row), scratch, made| {
            this.find(*row, level.0, scratch, made)
        });
        // Back links: (level, owner of the list, new neighbor).
        let mut back: Vec<(usize, u32, u32)> = forward
            .iter()
            .flat_map(|new| new.links.iter().map(|link| (new.level, *link, new.slot)))
            .collect();
        back.sort_unstable();
        for new in &forward {
            self.graph.layers[new.level].set_links(new.slot, &new.links);
        }
        let groups: Vec<&[(usize, u32, u32)]> = back.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).collect();
        let this = &*self;
        let changed = in_parallel(&groups, self.threads, |group, _, made| made.extend(this.link_back(group)));
        for new in changed {
            self.graph.layers[new.level].set_links(new.slot, &new.links);
        }
    }

    /// Finds the neighbors of a new row at each of its levels.
    fn find(&self, row: u32, highest: usize, scratch: &mut Scratch, made: &mut Vec<NewLinks>) {
        let (codes, kernels, metric) = (self.pruner.codes, self.pruner.kernels, self.pruner.metric);
        let key = |other: u32| codes.between(kernels, metric, row, other);
        let mut start = self.graph.layers[highest].row(self.graph.descend(codes, &key, highest));
        for (level, layer) in self.graph.layers[..=highest].iter().enumerate().rev() {
            let (Some(slot), Some(from)) = (layer.slot(row), layer.slot(start)) else { continue };
            beam::all(layer, codes, &key, from, self.effort, scratch);
            let candidates: Vec<Scored> = scratch
                .pool
                .iter()
                .map(|found| Scored { key: found.key, row: layer.row(found.slot) })
                .collect();
            start = candidates.first().map_or(start, |best| best.row);
            // Half of the lowest level's capacity is reserved for back links.
            let room = if level == 0 { layer.degree / 2 } else { layer.degree };
            let links = self.pruner.choose(&candidates, room);
            made.push(NewLinks {
                level,
                slot,
                links: links.into_iter().filter_map(|row| layer.slot(row)).collect(),
            });
        }
    }

    /// Computes the updated list of a row that new rows link to.
    fn link_back(&self, group: &[(usize, u32, u32)]) -> Option<NewLinks> {
        let (level, slot, _) = *group.first()?;
        let layer = &self.graph.layers[level];
        let old = layer.links(slot);
        let mut links: Vec<u32> = old
            .iter()
            .copied()
            .chain(group.iter().map(|(.., new)| *new).filter(|new| !old.contains(new)))
            .collect();
        if links.len() > layer.degree {
            let row = layer.row(slot);
            let (codes, kernels, metric) = (self.pruner.codes, self.pruner.kernels, self.pruner.metric);
            let mut candidates: Vec<Scored> = links
                .iter()
                .map(|link| layer.row(*link))
                .map(|other| Scored { key: codes.between(kernels, metric, row, other), row: other })
                .collect();
            candidates.sort_unstable();
            links = self
                .pruner
                .choose(&candidates, layer.degree)
                .into_iter()
                .filter_map(|row| layer.slot(row))
                .collect();
        }
        Some(NewLinks { level, slot, links })
    }
}

/// Applies `step` to all items. Results are in item order.
fn in_parallel<T, R, F>(items: &[T], threads: Threads, step: F) -> Vec<R>
where
    T: Sync,
    R: Send,
    F: Fn(&T, &mut Scratch, &mut Vec<R>) + Sync,
{
    /// With fewer items, a thread costs more than it saves.
    const ITEMS_MIN: usize = 32;
    let parts = threads.map(items.chunks(ITEMS_MIN), |items, scratch| {
        let mut made = Vec::new();
        items.iter().for_each(|item| step(item, scratch, &mut made));
        made
    });
    parts.into_iter().flatten().collect()
}
