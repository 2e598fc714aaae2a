//! Builds a clustered index. The same vectors in the same order give the same bytes, on every CPU and for any
//! number of threads.

use super::encode::{block_bytes, byte_scale, encode_list, refinement_bytes};
use super::head::{ClusteredIndex, LIST_COUNT_MAX, NormCodes, PAGE_ROWS};
use super::kmeans::ByteRows;
use super::labels::LabelsBuilder;
use super::rotation::{Rotation, padded, round_within};
use super::router::graph_over;
use super::times::RowTimes;
use crate::error::VectorError;
use crate::kernels::{self, BLOCK_ROWS};
use crate::space::VectorSpace;
use crate::threads::Threads;

/// The intended number of lists. A build creates at most twelve times as many.
const LISTS_MAX: usize = LIST_COUNT_MAX / 12;

/// The limit keeps the sum of a list's bytes within 32 bits.
const ROWS_MAX: usize = 1 << 23;

/// Collects vectors and writes their index.
pub struct ClusteredBuilder {
    space: VectorSpace,
    rotation: Rotation,
    /// The rotated unit vectors, precise enough for coding.
    vectors: Vec<i16>,
    /// The same as bytes, for clustering.
    bytes: Vec<u8>,
    norms: Vec<f32>,
    labels: LabelsBuilder,
    times: Vec<i64>,
}

impl ClusteredBuilder {
    /// Creates an empty builder with room for this many rows.
    #[must_use]
    pub fn new(space: VectorSpace, rows: usize) -> Self {
        let (rotation, elements) = (Rotation::new(space.dimension()), rows * padded(space.dimension()));
        Self {
            space,
            rotation,
            vectors: Vec::with_capacity(elements),
            bytes: Vec::with_capacity(elements),
            norms: Vec::with_capacity(rows),
            labels: LabelsBuilder::default(),
            times: Vec::with_capacity(rows),
        }
    }

    /// The peak memory of a build for each row, including the result.
    #[must_use]
    pub const fn row_bytes(dimension: usize) -> usize {
        padded(dimension) * 15 / 4 + 80
    }

    /// Appends concatenated vectors.
    ///
    /// # Errors
    /// [`VectorError::Input`] for an invalid vector, [`VectorError::TooMany`] if the index is full.
    pub fn extend(&mut self, vectors: &[f32]) -> Result<(), VectorError> {
        let (dimension, padded) = (self.space.dimension(), padded(self.space.dimension()));
        let (mut buffer, mut rotated, scale) = (vec![0.0; padded], vec![0.0; padded], byte_scale(padded));
        kernels::active().vectorized(
            #[inline(always)]
            || {
                for vector in vectors.chunks(dimension) {
                    let row = self.norms.len() as u64;
                    if self.norms.len() == ROWS_MAX {
                        return Err(VectorError::TooMany { row, limit: ROWS_MAX as u64 });
                    }
                    let norm =
                        self.space.norm(vector).map_err(|reason| VectorError::Input { row, reason })?;
                    self.rotation.apply(vector, 1.0 / norm, &mut buffer, &mut rotated);
                    let start = self.bytes.len();
                    self.vectors.resize(start + padded, 0);
                    self.bytes.resize(start + padded, 0);
                    for ((precise, byte), element) in
                        self.vectors[start..].iter_mut().zip(&mut self.bytes[start..]).zip(&rotated)
                    {
                        *precise = round_within(element * 32_767.0, -32_767.0, 32_767.0) as i16;
                        *byte = round_within(element * scale + 128.0, 1.0, 255.0) as u8;
                    }
                    self.norms.push(norm);
                }
                Ok(())
            },
        )
    }

    /// Appends the labels and times of the next rows. The index stores them if every row gets them, and at
    /// most 65,536 labels are distinct.
    pub fn extend_tags<'a>(&mut self, tags: impl Iterator<Item = (&'a str, i64)>) {
        for (label, time) in tags {
            self.labels.push(label);
            self.times.push(time);
        }
    }

    /// Serializes the index.
    ///
    /// # Errors
    /// [`VectorError::Request`] if there are no vectors.
    pub fn finish(self, threads: Threads) -> Result<Vec<u8>, VectorError> {
        let Self { space, vectors, bytes, norms, labels, times, .. } = self;
        let (rows, padded) = (norms.len(), padded(space.dimension()));
        if rows == 0 {
            return Err(VectorError::Request { reason: "a clustered index needs at least one vector" });
        }
        // Small indexes have more rows that are far from their centre, so they get smaller lists.
        let list_rows = (rows.isqrt() / 4).clamp(32, 256).max(rows.div_ceil(LISTS_MAX));
        let all = ByteRows { bytes: &bytes, dimension: padded };
        let mut clusters = all.cluster(list_rows, threads);
        // Outliers add about a fifth to the intended lists. Version 2 has none, as old binaries expect.
        if labels.is_complete(rows) && clusters.len() <= LIST_COUNT_MAX / 2 {
            clusters = all.separate_outliers(clusters, list_rows, threads);
        }
        drop(bytes);
        let coded = threads.map(clusters.iter(), |cluster, (): &mut ()| {
            let mut blocks = vec![0; cluster.rows.len().div_ceil(BLOCK_ROWS) * block_bytes(padded)];
            let mut refinements = vec![0; cluster.rows.len() * refinement_bytes(padded)];
            kernels::active().vectorized(
                #[inline(always)]
                || encode_list(&vectors, &cluster.rows, &cluster.centre, &mut blocks, &mut refinements),
            );
            (blocks, refinements)
        });
        drop(vectors);

        let mut list_of_row = vec![0; rows];
        clusters.iter().zip(0..).for_each(|(cluster, list)| {
            cluster.rows.iter().for_each(|row| list_of_row[*row as usize] = list)
        });
        let centres: Vec<u8> = clusters
            .iter()
            .flat_map(|cluster| cluster.centre.iter().map(|element| element.cast_unsigned()))
            .collect();
        let lists = clusters
            .iter()
            .zip(&coded)
            .map(|(cluster, (blocks, _))| (cluster.rows.len() as u32, crc32c::crc32c(blocks)));
        let mut index = ClusteredIndex::new(space, &centres, lists, list_of_row, NormCodes::new(&norms));
        index.labels = labels.finish(&index.row_lists.of_row);
        index.times = index.labels.is_some().then(|| RowTimes::new(&times));
        index.graph = graph_over(&index.centres, threads);

        let mut bytes = index.encode_head();
        bytes.reserve_exact(index.section_bytes().iter().sum::<u64>() as usize);
        coded.iter().for_each(|(blocks, _)| bytes.extend_from_slice(blocks));
        let mut refinements =
            coded.iter().flat_map(|(_, refinements)| refinements.chunks_exact(refinement_bytes(padded)));
        for _ in 0..rows.div_ceil(PAGE_ROWS) {
            let start = bytes.len();
            refinements.by_ref().take(PAGE_ROWS).for_each(|refinement| bytes.extend_from_slice(refinement));
            bytes.extend(crc32c::crc32c(&bytes[start..]).to_le_bytes());
        }
        Ok(bytes)
    }
}
