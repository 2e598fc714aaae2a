//! Measures Siltstone's clustered index.

use crate::data::{DIMENSION, Data, HalfVector, LIMIT, RECALL, ROUNDS, SHARES, Workload, dot, to_floats};
use crate::table::{Engine, Point};
use bytes::Bytes;
use cpu_time::ThreadTime;
use siltstone_core::NamespaceId;
use siltstone_vector::clustered::{
    ClusteredBuilder, ClusteredIndex, ClusteredRequest, ClusteredSearch, RECALL_DEFAULT, SearchedIndex,
    Section, SectionSource,
};
use siltstone_vector::kernels::{self, KernelLevel};
use siltstone_vector::{ByteRange, Metric, Threads, VectorError, VectorSpace};

/// Kernel levels are compared on a build of at most this many vectors, because the scalar one is slow.
const LEVEL_BUILD_ROWS: usize = 100_000;

/// An index with all its sections in memory.
pub(crate) struct MemoryIndex<'a> {
    data: &'a Data,
    index: ClusteredIndex,
    bytes: Bytes,
    build_seconds: f64,
}

/// Returns a serialized index and the CPU seconds of its build.
fn build(vectors: &[HalfVector]) -> anyhow::Result<(Vec<u8>, f64)> {
    let started = ThreadTime::now();
    let mut builder = ClusteredBuilder::new(
        VectorSpace::new(NamespaceId(1), "shards", DIMENSION, Metric::Cosine)?,
        vectors.len(),
    );
    for vectors in vectors.chunks(64) {
        builder.extend(&to_floats(vectors))?;
        builder.extend_tags(vectors.iter().map(|_| ("", 0)));
    }
    Ok((builder.finish(Threads::new(1))?, started.elapsed().as_secs_f64()))
}

impl<'a> MemoryIndex<'a> {
    pub(crate) fn build(data: &'a Data) -> anyhow::Result<Self> {
        let (bytes, build_seconds) = build(data.vectors())?;
        Ok(Self {
            data,
            index: ClusteredIndex::open(&bytes, bytes.len() as u64)?,
            bytes: bytes.into(),
            build_seconds,
        })
    }

    /// Returns the cosine distances of the nearest rows.
    fn search(&self, vector: &[f32], filter: Option<&[u64]>, recall: f32) -> Result<Vec<f32>, VectorError> {
        let indexes = [SearchedIndex { filter, ..SearchedIndex::new(0, &self.index) }];
        let request = ClusteredRequest { vector, metric: Metric::Cosine, limit: LIMIT, within: None, recall };
        let (candidates, _) = ClusteredSearch::new(&indexes, None, &request)?.run(self)?;
        let vectors = self.data.vectors();
        let distance = |row: usize| 1.0 - dot(vector, &vectors[row]) * self.data.inverse_norms[row];
        let mut distances: Vec<f32> =
            candidates.iter().map(|candidate| distance(candidate.row as usize)).collect();
        distances.sort_unstable_by(f32::total_cmp);
        distances.truncate(LIMIT);
        Ok(distances)
    }

    /// Runs all queries `rounds` times and returns the fastest round.
    fn measure(
        &self,
        workload: &Workload,
        filter: usize,
        target: f32,
        rounds: usize,
    ) -> Result<Point, VectorError> {
        let (bitmap, mut seconds, mut hits) = (self.data.bitmap(filter), f64::INFINITY, 0);
        for _ in 0..rounds {
            let started = ThreadTime::now();
            hits = 0;
            for (query, bound) in workload.queries(filter) {
                hits += self
                    .search(query, bitmap.as_deref(), target)?
                    .partition_point(|distance| distance <= bound);
            }
            seconds = seconds.min(started.elapsed().as_secs_f64());
        }
        let queries = workload.query_count() as f64;
        Ok(Point {
            setting: format!("target {target:.3}"),
            recall: hits as f64 / (queries * LIMIT as f64),
            queries_per_second: queries / seconds,
        })
    }

    /// Finds the lowest recall target that reaches [`RECALL`] for each kind of query.
    pub(crate) fn sweep(&self) -> anyhow::Result<Engine> {
        let mut points = Vec::new();
        for workload in &self.data.workloads {
            // Each step adds about 10 % of effort.
            let mut missed = 0.9;
            while missed > 0.001 && self.measure(workload, 0, 1.0 - missed, 1)?.recall < RECALL {
                missed *= 0.9;
            }
            points.push(self.measure(workload, 0, 1.0 - missed, ROUNDS)?);
        }
        let name = format!("Siltstone, {} lists", self.index.list_count());
        Ok(Engine { name, build_seconds: self.build_seconds, index_bytes: self.bytes.len(), points })
    }

    pub(crate) fn print_filters(&self) -> anyhow::Result<()> {
        println!("\nrandom filters, at the default target of {RECALL_DEFAULT}: recall@10 and queries/s");
        for (filter, share) in SHARES.iter().enumerate() {
            print!("{:>6.1} % of the rows", 100.0 * share);
            for workload in &self.data.workloads {
                let point = self.measure(workload, filter, RECALL_DEFAULT, ROUNDS)?;
                print!(" | {} {:.4} {:>6.0}", workload.kind, point.recall, point.queries_per_second);
            }
            println!();
        }
        Ok(())
    }

    /// All levels search the same index, because its bytes do not depend on the level.
    pub(crate) fn print_levels(&self) -> anyhow::Result<()> {
        let vectors = &self.data.vectors()[..self.data.vectors().len().min(LEVEL_BUILD_ROWS)];
        println!(
            "\nkernel levels: CPU µs per vector to build an index of {}, and queries/s at the default target",
            vectors.len()
        );
        for level in KernelLevel::available() {
            kernels::force_level(Some(level))?;
            let (rounds, mut seconds) =
                (if level == KernelLevel::Scalar { 1 } else { ROUNDS }, f64::INFINITY);
            for _ in 0..rounds {
                seconds = seconds.min(build(vectors)?.1);
            }
            print!("{:>12} | build {:>6.2}", level.as_str(), 1e6 * seconds / vectors.len() as f64);
            for workload in &self.data.workloads {
                print!(
                    " | {} {:>6.0}",
                    workload.kind,
                    self.measure(workload, 0, RECALL_DEFAULT, rounds)?.queries_per_second
                );
            }
            println!();
        }
        Ok(kernels::force_level(None)?)
    }
}

impl SectionSource for MemoryIndex<'_> {
    type Error = VectorError;

    fn resident(&self, _: usize, section: Section) -> Option<&[u8]> {
        let range = self.index.section_range(section);
        self.bytes.get(range.start as usize..range.end as usize)
    }

    fn fetch(&self, _: &[(usize, ByteRange)]) -> Result<Vec<Bytes>, VectorError> {
        Err(VectorError::Request { reason: "unexpected fetch" })
    }

    fn is_within_times(&self, _: usize, _: u32) -> Result<bool, VectorError> {
        Err(VectorError::Request { reason: "the benchmark has no time ranges" })
    }

    fn is_remote(&self) -> bool {
        false
    }

    fn check(&self) -> Result<(), VectorError> {
        Ok(())
    }

    fn corrupt(&self, _: usize, error: VectorError) -> VectorError {
        error
    }
}
