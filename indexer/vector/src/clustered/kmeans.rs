//! Groups rows into lists: a tree of k-means splits, then passes in which a row may move to a nearby list.
//! Outliers can then be grouped separately.
//!
//! Everything is computed in integers, so the lists are the same on every CPU and for any number of threads.

use crate::kernels::{self, Kernels, PANEL_CENTRES, PANEL_ROWS, PanelStep, prefetch};
use crate::random::split_mix;
use crate::threads::Threads;

/// A split is trained for this many rounds on this many rows per centre.
const TRAINING_ROUNDS: usize = 5;
const SAMPLE_ROWS: usize = 128;

/// Deeper groups are cut by position. This bounds the work, and the number of lists to about twelve times the
/// intended one.
const DEPTH_MAX: usize = 8;

/// Six passes halve the rows that a search must scan. The nearby lists are recomputed for every second one.
const PASSES: usize = 6;

/// The farthest 1/N of the rows are outliers, and their lists are this many times smaller.
const OUTLIER_SHARE: usize = 20;
const OUTLIER_DIVISOR: usize = 4;

/// The rows to group: rotated unit vectors as bytes, offset by 128.
#[derive(Clone, Copy)]
pub(super) struct ByteRows<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) dimension: usize,
}

/// A list: its rows in ascending order, and their mean without the offset.
pub(super) struct Cluster {
    pub(super) rows: Vec<u32>,
    pub(super) centre: Vec<i8>,
}

/// Up to [`PANEL_CENTRES`] centres in the kernel's layout.
struct Panel {
    steps: Vec<PanelStep>,
    /// Subtracting this from a dot product ranks centres by Euclidean distance.
    biases: [i32; PANEL_CENTRES],
}

impl Panel {
    fn new<'c>(dimension: usize, centres: impl Iterator<Item = &'c [i8]>) -> Self {
        let mut panel =
            Self { steps: vec![[0; 4 * PANEL_CENTRES]; dimension / 4], biases: [1 << 30; PANEL_CENTRES] };
        for (number, centre) in centres.enumerate() {
            for (step, elements) in panel.steps.iter_mut().zip(centre.as_chunks::<4>().0) {
                step.as_chunks_mut::<4>().0[number] = *elements;
            }
            panel.biases[number] =
                centre.iter().map(|element| i32::from(*element) * (256 + i32::from(*element))).sum::<i32>()
                    / 2;
        }
        panel
    }

    /// Returns each centre's closeness to each row. Larger is nearer.
    #[inline(always)]
    fn scores(&self, kernels: &Kernels, rows: [&[u8]; PANEL_ROWS]) -> kernels::PanelDots {
        let mut scores = kernels.panel_dots(rows.map(|row| row.as_chunks::<4>().0), &self.steps);
        for scores in &mut scores {
            for (score, bias) in scores.iter_mut().zip(&self.biases) {
                *score -= bias;
            }
        }
        scores
    }
}

impl ByteRows<'_> {
    #[inline(always)]
    pub(super) fn row(&self, row: u32) -> &[u8] {
        &self.bytes[row as usize * self.dimension..][..self.dimension]
    }

    /// Groups the rows by their nearest centre, keeping their order.
    fn assign(&self, rows: &[u32], panel: &Panel) -> [Vec<u32>; PANEL_CENTRES] {
        let (kernels, mut groups) = (kernels::active(), [const { Vec::new() }; PANEL_CENTRES]);
        kernels.vectorized(
            #[inline(always)]
            || {
                for (number, some) in rows.chunks(PANEL_ROWS).enumerate() {
                    rows.iter()
                        .skip((number + 2) * PANEL_ROWS)
                        .take(PANEL_ROWS)
                        .for_each(|row| prefetch(self.row(*row)));
                    let scores = panel
                        .scores(kernels, std::array::from_fn(|at| self.row(some[at.min(some.len() - 1)])));
                    for (row, scores) in some.iter().zip(&scores) {
                        // The number is in the low bits, so that one maximum finds it. Real scores are far
                        // within the bounds.
                        let best = (0..PANEL_CENTRES)
                            .map(|at| scores[at].clamp(-(1 << 25), 1 << 25) << 5 | at as i32)
                            .fold(i32::MIN, i32::max);
                        groups[(best & 31) as usize].push(*row);
                    }
                }
            },
        );
        groups
    }

    fn mean(&self, rows: &[u32]) -> Vec<i8> {
        let mut sums = vec![0_u32; self.dimension];
        kernels::active().vectorized(
            #[inline(always)]
            || {
                for (at, row) in rows.iter().enumerate() {
                    prefetch(rows.get(at + 6).map_or(&[], |ahead| self.row(*ahead)));
                    sums.iter_mut().zip(self.row(*row)).for_each(|(sum, byte)| *sum += u32::from(*byte));
                }
            },
        );
        let share = 1.0 / rows.len() as f64;
        sums.iter().map(|sum| ((f64::from(*sum) * share + 0.5) as u8 ^ 128).cast_signed()).collect()
    }

    /// Splits rows into up to 32 groups, aiming at lists of `list_rows` in the end.
    fn split(&self, rows: &[u32], list_rows: usize, depth: usize) -> Vec<Vec<u32>> {
        let lists = (rows.len() + list_rows / 2) / list_rows;
        let count =
            if lists <= PANEL_CENTRES { lists.max(2) } else { (lists.isqrt() + 1).min(PANEL_CENTRES) };
        let mut draws =
            (0..).map(|number| split_mix(u64::from(rows[0]) << 32 | rows.len() as u64, number) as usize);
        let mut stratified = |rows: &[u32], count: usize| -> Vec<u32> {
            (0..count)
                .zip(&mut draws)
                .map(|(at, draw)| rows[at * rows.len() / count + draw % (rows.len() / count)])
                .collect()
        };
        let sample = stratified(rows, rows.len().min(count * SAMPLE_ROWS));
        let mut centres: Vec<Vec<i8>> =
            stratified(&sample, count).iter().map(|row| self.mean(&[*row])).collect();
        let panel = |centres: &[Vec<i8>]| Panel::new(self.dimension, centres.iter().map(Vec::as_slice));
        for round in 0..TRAINING_ROUNDS {
            for (centre, group) in self
                .assign(&sample, &panel(&centres))
                .iter()
                .zip(&mut centres)
                .map(|(group, centre)| (centre, group))
            {
                // A centre with few rows starts over, except in the last rounds.
                let is_kept = group.len() * 8 >= sample.len() / count
                    || (!group.is_empty() && round + 2 >= TRAINING_ROUNDS);
                *centre = if is_kept { self.mean(group) } else { self.mean(&stratified(&sample, 1)) };
            }
        }
        let groups: Vec<_> =
            self.assign(rows, &panel(&centres)).into_iter().filter(|group| !group.is_empty()).collect();
        // Equal rows cannot be separated.
        if groups.len() == 1 || depth == DEPTH_MAX {
            rows.chunks(list_rows).map(<[u32]>::to_vec).collect()
        } else {
            groups
        }
    }

    fn leaves(&self, rows: Vec<u32>, list_rows: usize, depth: usize, threads: Threads) -> Vec<Vec<u32>> {
        if rows.len() <= list_rows * 3 / 2 {
            return vec![rows];
        }
        let groups = self.split(&rows, list_rows, depth).into_iter();
        threads
            .map(groups, |group, (): &mut ()| self.leaves(group, list_rows, depth + 1, Threads::new(1)))
            .into_iter()
            .flatten()
            .collect()
    }

    fn with_centres(&self, groups: Vec<Vec<u32>>, threads: Threads) -> Vec<Cluster> {
        threads.map(groups.into_iter(), |rows, (): &mut ()| Cluster { centre: self.mean(&rows), rows })
    }

    /// Adds rows to the groups with the nearest means. There must be a group, and none may be empty.
    pub(super) fn extend(&self, groups: Vec<Vec<u32>>, added: &[u32], threads: Threads) -> Vec<Cluster> {
        let clusters = self.with_centres(groups, threads);
        let (panels, kernels) = (panels_of(&clusters, self.dimension), kernels::active());
        let nearest = threads.map(added.chunks(PANEL_ROWS), |some, (): &mut ()| {
            let rows = std::array::from_fn(|at| self.row(some[at.min(some.len() - 1)]));
            let mut nearest = [(i32::MIN, 0); PANEL_ROWS];
            for (first, panel) in (0..).step_by(PANEL_CENTRES).zip(&panels) {
                for (nearest, scores) in nearest.iter_mut().zip(panel.scores(kernels, rows)) {
                    *nearest = scores.into_iter().zip(first..clusters.len()).fold(*nearest, Ord::max);
                }
            }
            nearest
        });
        let mut groups: Vec<_> = clusters.into_iter().map(|cluster| cluster.rows).collect();
        for (row, (_, group)) in added.iter().zip(nearest.as_flattened()) {
            groups[*group].push(*row);
        }
        groups.iter_mut().for_each(|rows| rows.sort());
        self.with_centres(groups, threads)
    }

    /// Moves the rows that are farthest from their centres to small lists of their own. Searches mostly
    /// miss these rows, because the distance of their old centres does not predict theirs.
    pub(super) fn separate_outliers(
        &self,
        clusters: Vec<Cluster>,
        list_rows: usize,
        threads: Threads,
    ) -> Vec<Cluster> {
        let distances = threads.map(clusters.iter(), |cluster, (): &mut ()| {
            kernels::active().vectorized(
                #[inline(always)]
                || {
                    let mut distances = Vec::with_capacity(cluster.rows.len());
                    for (at, row) in cluster.rows.iter().enumerate() {
                        prefetch(cluster.rows.get(at + 6).map_or(&[], |ahead| self.row(*ahead)));
                        let mut sum = 0;
                        for (byte, centre) in self.row(*row).iter().zip(&cluster.centre) {
                            let difference = i32::from(i16::from(*byte) - 128 - i16::from(*centre));
                            sum += difference * difference;
                        }
                        distances.push(sum);
                    }
                    distances
                },
            )
        });
        let mut all = distances.concat();
        let kept = all.len() - 1 - all.len() / OUTLIER_SHARE;
        let distance_max = *all.select_nth_unstable(kept).1;
        let (mut groups, mut outliers) = (Vec::new(), Vec::new());
        for (cluster, distances) in clusters.into_iter().zip(distances) {
            let mut near = Vec::new();
            for (row, distance) in cluster.rows.into_iter().zip(distances) {
                if distance > distance_max { &mut outliers } else { &mut near }.push(row);
            }
            groups.push(near);
        }
        outliers.sort();
        if !outliers.is_empty() {
            let bytes: Vec<u8> = outliers.iter().flat_map(|row| self.row(*row)).copied().collect();
            let small = ByteRows { bytes: &bytes, ..*self }.cluster(list_rows / OUTLIER_DIVISOR, threads);
            groups.extend(
                small
                    .iter()
                    .map(|list| list.rows.iter().map(|row| outliers[*row as usize]).collect::<Vec<_>>()),
            );
        }
        groups.retain(|rows| !rows.is_empty());
        self.with_centres(groups, threads)
    }

    /// Groups at least one row. Lists with near centres are mostly adjacent.
    pub(super) fn cluster(&self, list_rows: usize, threads: Threads) -> Vec<Cluster> {
        let leaves =
            self.leaves((0..(self.bytes.len() / self.dimension) as u32).collect(), list_rows, 0, threads);
        let mut clusters = self.with_centres(leaves, threads);
        let mut nearby = Vec::new();
        for pass in 0..if clusters.len() > 1 { PASSES } else { 0 } {
            if pass % 2 == 0 {
                nearby = nearby_lists(&clusters, self.dimension, threads);
            }
            let moves = threads.map(clusters.iter().zip(&nearby), |(cluster, nearby), (): &mut ()| {
                self.assign(
                    &cluster.rows,
                    &Panel::new(self.dimension, nearby.iter().map(|list| clusters[*list].centre.as_slice())),
                )
            });
            let before: Vec<_> =
                clusters.iter_mut().map(|cluster| std::mem::take(&mut cluster.rows)).collect();
            for (list, rows) in
                moves.iter().zip(&nearby).flat_map(|(groups, nearby)| nearby.iter().zip(groups))
            {
                clusters[*list].rows.extend_from_slice(rows);
            }
            threads.map(clusters.iter_mut().zip(before), |(cluster, before), (): &mut ()| {
                cluster.rows.sort();
                if !cluster.rows.is_empty() && cluster.rows != before {
                    cluster.centre = self.mean(&cluster.rows);
                }
            });
        }
        clusters.retain(|cluster| !cluster.rows.is_empty());
        clusters
    }
}

fn panels_of(clusters: &[Cluster], dimension: usize) -> Vec<Panel> {
    let panel = |some: &[Cluster]| Panel::new(dimension, some.iter().map(|one| one.centre.as_slice()));
    clusters.chunks(PANEL_CENTRES).map(panel).collect()
}

/// Returns the lists with the nearest centres for each list. The list itself comes last, so that it wins ties
/// and equal rows stay where they are.
fn nearby_lists(clusters: &[Cluster], dimension: usize, threads: Threads) -> Vec<Vec<usize>> {
    let panels = panels_of(clusters, dimension);
    let (kernels, count) = (kernels::active(), clusters.len().min(PANEL_CENTRES) - 1);
    let nearby = threads.map(
        clusters.chunks(PANEL_ROWS).enumerate(),
        |(number, some), ranked: &mut [Vec<i64>; PANEL_ROWS]| {
            let offset = |cluster: &Cluster| {
                cluster.centre.iter().map(|element| element.cast_unsigned() ^ 128).collect::<Vec<u8>>()
            };
            let rows: [Vec<u8>; PANEL_ROWS] = std::array::from_fn(|at| offset(&some[at.min(some.len() - 1)]));
            ranked.iter_mut().for_each(Vec::clear);
            for (first, panel) in (0_i64..).step_by(PANEL_CENTRES).zip(&panels) {
                for (ranked, scores) in
                    ranked.iter_mut().zip(panel.scores(kernels, rows.each_ref().map(Vec::as_slice)))
                {
                    ranked.extend(
                        (0..PANEL_CENTRES).map(|at| -i64::from(scores[at]) << 32 | (first + at as i64)),
                    );
                }
            }
            let of_list = |(own, ranked): (usize, &mut Vec<i64>)| {
                ranked.truncate(clusters.len());
                ranked[own] = i64::MAX;
                ranked.select_nth_unstable(count).0.sort_unstable();
                ranked[..count].iter().map(|entry| *entry as u32 as usize).chain([own]).collect()
            };
            (number * PANEL_ROWS..).zip(&mut ranked[..some.len()]).map(of_list).collect::<Vec<Vec<usize>>>()
        },
    );
    nearby.into_iter().flatten().collect()
}
