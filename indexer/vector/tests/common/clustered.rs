//! Builds and searches clustered indexes in memory, and compares the candidates with a scan.

use super::{distance, space};
use bytes::Bytes;
use siltstone_vector::clustered::{
    ClusteredBuilder, ClusteredIndex, ClusteredRequest, ClusteredSearch, ClusteredWork, RECALL_DEFAULT,
    SearchedIndex, Section, SectionSource, SharedRouter,
};
use siltstone_vector::{ByteRange, Metric, Threads, VectorError};

pub(crate) const LIMIT: usize = 10;

/// Distances that differ by less than this are ties.
const TOLERANCE: f64 = 1e-6;

pub(crate) fn request(vector: &[f32], metric: Metric) -> ClusteredRequest<'_> {
    ClusteredRequest { vector, metric, limit: LIMIT, within: None, recall: RECALL_DEFAULT }
}

pub(crate) fn write(vectors: &[Vec<f32>], threads: Threads) -> Vec<u8> {
    write_labelled(vectors, &vec![String::new(); vectors.len()], threads)
}

pub(crate) fn write_labelled(vectors: &[Vec<f32>], labels: &[String], threads: Threads) -> Vec<u8> {
    write_tagged(vectors, labels.iter().map(String::as_str).zip((0..).step_by(1_000_000)), threads)
}

pub(crate) fn write_tagged<'a>(
    vectors: &[Vec<f32>],
    tags: impl Iterator<Item = (&'a str, i64)>,
    threads: Threads,
) -> Vec<u8> {
    let mut builder = ClusteredBuilder::new(space(vectors[0].len(), Metric::Cosine), vectors.len());
    builder.extend(&vectors.concat()).unwrap();
    builder.extend_tags(tags);
    builder.finish(threads).unwrap()
}

/// An opened index and its bytes.
pub(crate) struct Stored {
    pub(crate) index: ClusteredIndex,
    pub(crate) bytes: Bytes,
}

impl Stored {
    pub(crate) fn open(bytes: Bytes) -> Result<Self, VectorError> {
        Ok(Self { index: ClusteredIndex::open(&bytes, bytes.len() as u64)?, bytes })
    }

    fn read(&self, range: &ByteRange) -> Bytes {
        self.bytes.slice(range.start as usize..range.end as usize)
    }

    /// Verifies both sections, as a caller must before it keeps them in memory.
    pub(crate) fn check(&self) -> Result<(), VectorError> {
        let check =
            |section| self.index.check_section(section, &self.read(&self.index.section_range(section)));
        check(Section::Lists).and_then(|()| check(Section::Refinements))
    }
}

/// Where the sections of the indexes are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Access {
    Resident,
    /// One section of each index is in memory.
    Mixed,
    Local,
    Remote,
}

type RowTest<'a> = &'a dyn Fn(u32) -> bool;

/// Indexes, where their sections are, which rows are deleted, and which are within the time range.
pub(crate) struct Source<'a>(
    pub(crate) &'a [Stored],
    pub(crate) Access,
    pub(crate) RowTest<'a>,
    pub(crate) RowTest<'a>,
);

impl SectionSource for Source<'_> {
    type Error = VectorError;

    fn resident(&self, index: usize, section: Section) -> Option<&[u8]> {
        let is_resident = self.1 == Access::Resident
            || (self.1 == Access::Mixed && index.is_multiple_of(2) == (section == Section::Lists));
        let range = self.0[index].index.section_range(section);
        is_resident.then(|| &self.0[index].bytes[range.start as usize..range.end as usize])
    }

    fn fetch(&self, ranges: &[(usize, ByteRange)]) -> Result<Vec<Bytes>, VectorError> {
        assert_ne!(self.1, Access::Resident, "sections in memory are not fetched");
        Ok(ranges.iter().map(|(index, range)| self.0[*index].read(range)).collect())
    }

    fn is_remote(&self) -> bool {
        self.1 == Access::Remote
    }

    fn is_deleted(&self, _: usize, row: u32) -> bool {
        self.2(row)
    }

    fn is_within_times(&self, _: usize, row: u32) -> Result<bool, VectorError> {
        Ok(self.3(row))
    }

    fn check(&self) -> Result<(), VectorError> {
        Ok(())
    }

    fn corrupt(&self, _: usize, error: VectorError) -> VectorError {
        error
    }
}

/// Vectors and the indexes over them, which have equal sizes. Rows are numbered across all indexes.
pub(crate) struct Corpus {
    pub(crate) vectors: Vec<Vec<f32>>,
    pub(crate) parts: Vec<Stored>,
    pub(crate) router: Option<SharedRouter>,
}

impl Corpus {
    pub(crate) fn new(vectors: Vec<Vec<f32>>, indexes: usize) -> Self {
        let parts = vectors
            .chunks(vectors.len() / indexes)
            .map(|part| Stored::open(write(part, Threads::new(2)).into()).unwrap())
            .collect();
        Self { vectors, parts, router: None }
    }

    /// Returns the candidates among the rows that `keep` accepts.
    pub(crate) fn search(
        &self,
        request: &ClusteredRequest<'_>,
        keep: impl Fn(usize) -> bool,
        access: Access,
    ) -> Result<(Vec<usize>, ClusteredWork), VectorError> {
        let rows = self.vectors.len() / self.parts.len();
        let bitmap = |part: usize| {
            let mut words = vec![0_u64; rows.div_ceil(64)];
            let count = (0..rows)
                .filter(|row| keep(part * rows + row))
                .map(|row| words[row / 64] |= 1 << (row % 64))
                .count();
            (count < rows).then_some(words)
        };
        let bitmaps: Vec<_> = (0..self.parts.len()).map(bitmap).collect();
        let searched = (0..).zip(&self.parts).zip(&bitmaps);
        let searched: Vec<_> = searched
            .map(|((id, part), bitmap)| SearchedIndex {
                filter: bitmap.as_deref(),
                ..SearchedIndex::new(id, &part.index)
            })
            .collect();
        let (candidates, work) = ClusteredSearch::new(&searched, self.router.as_ref(), request)?
            .run(&Source(&self.parts, access, &|_| false, &|_| true))?;
        Ok((
            candidates.iter().map(|candidate| candidate.index * rows + candidate.row as usize).collect(),
            work,
        ))
    }

    /// Returns the distances of all rows that `keep` accepts, ascending.
    pub(crate) fn scan(&self, request: &ClusteredRequest<'_>, keep: impl Fn(usize) -> bool) -> Vec<f64> {
        let rows = (0..self.vectors.len()).filter(|row| keep(*row));
        let mut distances: Vec<f64> =
            rows.map(|row| distance(request.metric, request.vector, &self.vectors[row])).collect();
        distances.sort_unstable_by(f64::total_cmp);
        distances
    }

    /// Returns the fraction of the nearest rows that were found, by a scan of the rows that `keep` accepts.
    pub(crate) fn recall(
        &self,
        request: &ClusteredRequest<'_>,
        keep: impl Fn(usize) -> bool,
        found: &[usize],
    ) -> f64 {
        assert!(found.iter().all(|row| keep(*row)), "a candidate does not match the filter");
        self.recall_of(request, &self.scan(request, keep), found)
    }

    /// Returns the fraction of the nearest rows that were found, given the result of a scan. A tie counts as
    /// found.
    pub(crate) fn recall_of(&self, request: &ClusteredRequest<'_>, scanned: &[f64], found: &[usize]) -> f64 {
        assert_eq!(
            found.iter().collect::<std::collections::BTreeSet<_>>().len(),
            found.len(),
            "a candidate is repeated"
        );
        let count = scanned
            .partition_point(|distance| request.within.is_none_or(|within| *distance < f64::from(within)))
            .min(request.limit);
        let is_hit = |row: &&usize| {
            distance(request.metric, request.vector, &self.vectors[**row]) <= scanned[count - 1] + TOLERANCE
        };
        found.iter().filter(is_hit).count().min(count) as f64 / count as f64
    }
}
