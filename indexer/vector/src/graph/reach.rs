//! Makes every row reachable. Pruning can leave a row with no incoming links, which no search would find.

use super::scratch::Scratch;
use super::{Graph, beam};
use crate::codes::Codes;
use crate::kernels::Kernels;
use crate::space::Metric;

/// The number of rows near an unreachable one that are checked for spare capacity.
const NEAR: usize = 64;

/// Links each unreachable row of level 0 from a nearby row that is reachable from the entry point.
pub(super) fn connect(graph: &mut Graph, codes: &Codes, kernels: &Kernels, metric: Metric) {
    let rows = graph.layers[0].slots() as u32;
    let mut reached = vec![false; rows as usize];
    let mut open = vec![graph.entry];
    reached[graph.entry as usize] = true;
    spread(graph, &mut reached, &mut open);
    let mut scratch = Scratch::default();
    for row in 0..rows {
        if reached[row as usize] {
            continue;
        }
        let key = |other: u32| codes.between(kernels, metric, row, other);
        let start = graph.descend(codes, &key, 0);
        // The upper levels may also lead to an unreachable row.
        let start = if reached[start as usize] { start } else { graph.entry };
        beam::all(&graph.layers[0], codes, &key, start, NEAR, &mut scratch);
        let layer = &graph.layers[0];
        let with_room = scratch
            .pool
            .iter()
            .map(|found| found.slot)
            .find(|slot| reached[*slot as usize] && layer.links(*slot).len() < layer.degree);
        // If all nearby rows are full, use any row with capacity: being reachable matters more than the path
        // length.
        let from = with_room.or_else(|| {
            (0..rows).find(|slot| reached[*slot as usize] && layer.links(*slot).len() < layer.degree)
        });
        let Some(from) = from else { return };
        let mut links = layer.links(from).to_vec();
        links.push(row);
        graph.layers[0].set_links(from, &links);
        reached[row as usize] = true;
        open.push(row);
        spread(graph, &mut reached, &mut open);
    }
}

/// Marks all rows reachable from the open rows.
fn spread(graph: &Graph, reached: &mut [bool], open: &mut Vec<u32>) {
    while let Some(row) = open.pop() {
        for link in graph.layers[0].links(row) {
            if !std::mem::replace(&mut reached[*link as usize], true) {
                open.push(*link);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::{BuildOptions, build};
    use crate::{Threads, kernels};

    const OPTIONS: BuildOptions =
        BuildOptions { degree: 8, effort: 40, spread: 1.4, threads: Threads::new(1) };

    /// Groups of equal vectors, in which every row shadows the others.
    fn groups() -> Codes {
        let mut set = Codes::new(16);
        for row in 0..3_000_u32 {
            let group = row % 7;
            let vector: Vec<f32> =
                (0..16_u32).map(|element| ((element * 31 + group * 17) % 13) as f32 - 5.5).collect();
            set.push(Metric::Cosine, &vector, vector.iter().map(|x| x * x).sum::<f32>().sqrt());
        }
        set
    }

    #[test]
    fn every_row_of_a_built_graph_can_be_reached() {
        let set = groups();
        for degree in [4, 16] {
            let graph = build(&set, Metric::Cosine, &BuildOptions { degree, ..OPTIONS });
            let mut reached = vec![false; 3_000];
            reached[graph.entry as usize] = true;
            spread(&graph, &mut reached, &mut vec![graph.entry]);
            assert_eq!(reached.iter().filter(|reached| !**reached).count(), 0);
        }
    }

    #[test]
    fn row_without_incoming_edges_is_linked() {
        let set = groups();
        let mut graph = build(&set, Metric::Cosine, &OPTIONS);
        let lost = (graph.entry + 1) % 3_000;
        for slot in 0..3_000 {
            let kept: Vec<u32> =
                graph.layers[0].links(slot).iter().copied().filter(|link| *link != lost).collect();
            graph.layers[0].set_links(slot, &kept);
        }
        connect(&mut graph, &set, kernels::active(), Metric::Cosine);
        assert!((0..3_000).any(|slot| graph.layers[0].links(slot).contains(&lost)));
    }

    #[test]
    fn graph_is_independent_of_thread_count() {
        let set = groups();
        let of = |threads| {
            build(&set, Metric::Cosine, &BuildOptions { threads: Threads::new(threads), ..OPTIONS })
        };
        assert_eq!(of(1), of(3));
    }
}
