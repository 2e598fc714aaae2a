//! The header of a clustered index, which stays in memory: `docs/internals/formats/vectors.md`.

use super::encode::{block_bytes, byte_scale, refinement_bytes};
use super::labels::RowLabels;
use super::rotation::padded;
use super::row_lists::RowLists;
use super::time_lists::TimeLists;
use super::times::RowTimes;
use crate::codes::{Codes, QuantizationParams};
use crate::error::VectorError;
use crate::format::{
    Cursor, IndexPrefix, MAGIC, VERSION_CLUSTERED, VERSION_LABELS, decode_base, decode_level, encode_level,
    encode_lists,
};
use crate::graph::{DEGREE_MAX, Graph, LEVELS_MAX, Layer};
use crate::kernels::{BLOCK_ROWS, prefetch};
use crate::space::{Metric, VectorSpace};
use siltstone_core::NamespaceId;

/// The number of refinements that share a checksum.
pub(super) const PAGE_ROWS: usize = 16;

/// A list's number has 16 bits.
pub(super) const LIST_COUNT_MAX: usize = 1 << 16;

const BLOCK: &str = "head";

/// The location of a list.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListRecord {
    pub(super) first_block: u32,
    /// The number of rows in earlier lists. Refinements are stored in this order.
    pub(super) first_slot: u32,
    pub(super) rows: u32,
    pub(super) checksum: u32,
    /// A copy, which saves a scan one cache miss.
    pub(super) centre_length: f32,
}

/// The length of each row's vector, in 65,536 geometric steps. Only the Euclidean distance and the inner
/// product need it.
#[derive(Debug)]
pub(super) struct NormCodes {
    pub(super) min: f32,
    pub(super) max: f32,
    codes: Vec<u16>,
}

impl NormCodes {
    pub(super) fn new(norms: &[f32]) -> Self {
        let (min, max) =
            norms.iter().fold((f32::INFINITY, 0.0_f32), |(min, max), norm| (min.min(*norm), max.max(*norm)));
        let mut coded = Self { min, max, codes: Vec::new() };
        coded.codes =
            norms.iter().map(|norm| ((norm.to_bits() - min.to_bits()) / coded.step()) as u16).collect();
        coded
    }

    /// The bits of a positive float grow roughly like its logarithm.
    const fn step(&self) -> u32 {
        (self.max.to_bits() - self.min.to_bits()) / (1 << 16) + 1
    }

    /// Returns a lower and an upper bound.
    pub(super) fn of(&self, row: u32) -> [f32; 2] {
        let low = self.min.to_bits()
            + self.codes.get(row as usize).map_or(0, |code| u32::from(*code) * self.step());
        [low, low + self.step()].map(|bits| f32::from_bits(bits.min(self.max.to_bits())))
    }
}

/// What a search needs of every index, even of those whose lists it does not reach. A caller that searches
/// hundreds keeps these together, because each index costs several cache misses.
#[derive(Clone, Copy, Debug)]
pub struct IndexSummary {
    pub(super) dimension: usize,
    pub(super) rows: u32,
    pub(super) lists: u32,
    /// Whether its outliers have their own lists, as in version 3.
    pub(super) has_outlier_lists: bool,
    /// The range of the vectors' lengths.
    pub(super) norms: [f32; 2],
    pub(super) times: Option<[i64; 2]>,
}

impl IndexSummary {
    /// Returns the first and the last time of the rows, if the index has their times.
    #[must_use]
    pub const fn times(&self) -> Option<[i64; 2]> {
        self.times
    }
}

/// An opened clustered index. Its lists and refinements are read through a
/// [`SectionSource`](super::SectionSource).
#[derive(Debug)]
pub struct ClusteredIndex {
    space: VectorSpace,
    pub(super) centres: Codes,
    pub(super) lists: Vec<ListRecord>,
    pub(super) row_lists: RowLists,
    pub(super) norms: NormCodes,
    /// `None` if there are so few centres that all are compared.
    pub(super) graph: Option<Graph>,
    /// Version 3 has labels and times, and version 2 neither.
    pub(super) labels: Option<RowLabels>,
    pub(super) times: Option<RowTimes>,
    /// The bounds of the times and the lists by time. A builder has none.
    pub(super) time_lists: Option<([i64; 2], TimeLists)>,
    pub(super) head_bytes: u64,
}

impl ClusteredIndex {
    /// `lists` yields the row count and the checksum of each list.
    pub(super) fn new(
        space: VectorSpace,
        centres: &[u8],
        lists: impl Iterator<Item = (u32, u32)>,
        list_of_row: Vec<u16>,
        norms: NormCodes,
    ) -> Self {
        let codes = centre_codes(centres, padded(space.dimension()));
        let record = |(block, slot): &mut (u32, u32), ((rows, checksum), list): ((u32, u32), u32)| {
            let centre_length = codes.term(list).length;
            let record = ListRecord { first_block: *block, first_slot: *slot, rows, checksum, centre_length };
            (*block, *slot) = (*block + rows.div_ceil(BLOCK_ROWS as u32), *slot + rows);
            Some(record)
        };
        Self {
            space,
            lists: lists.zip(0..).scan((0, 0), record).collect(),
            row_lists: RowLists::new(list_of_row, codes.len()),
            centres: codes,
            norms,
            graph: None,
            labels: None,
            times: None,
            time_lists: None,
            head_bytes: 0,
        }
    }

    /// A length that covers the header of nearly every index of this size, so that one read opens it.
    #[must_use]
    pub const fn head_bytes_expected(rows: u64, dimension: usize) -> u64 {
        let lists = 8 * rows.isqrt() + 8;
        16_384 + 8 * rows + rows / 4 + lists * (padded(dimension) as u64 + 64)
    }

    /// Returns the vector space. Its metric is the cosine, but a search may use any.
    #[must_use]
    pub const fn space(&self) -> &VectorSpace {
        &self.space
    }

    /// Returns the number of rows, which are numbered from 0.
    #[must_use]
    pub const fn rows(&self) -> u32 {
        self.row_lists.of_row.len() as u32
    }

    /// Returns the number of lists.
    #[must_use]
    pub const fn list_count(&self) -> usize {
        self.lists.len()
    }

    /// Returns the labels of the rows, if it was built with them.
    #[must_use]
    pub const fn labels(&self) -> Option<&RowLabels> {
        self.labels.as_ref()
    }

    /// Returns the times of the rows, if it was built with them.
    #[must_use]
    pub const fn times(&self) -> Option<&RowTimes> {
        self.times.as_ref()
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let graph = self.graph.as_ref().map_or(0, Graph::memory_bytes);
        size_of::<Self>()
            + self.centres.memory_bytes()
            + self.lists.capacity() * size_of::<ListRecord>()
            + self.row_lists.memory_bytes()
            + 2 * self.norms.codes.len()
            + self.labels.as_ref().map_or(0, RowLabels::memory_bytes)
            + self.times.as_ref().map_or(0, RowTimes::memory_bytes)
            + self.time_lists.as_ref().map_or(0, |(_, lists)| lists.memory_bytes())
            + graph
    }

    /// Prefetches what a search reads to locate and scan a list.
    #[inline]
    pub(super) fn prefetch_list(&self, list: u32) {
        prefetch(std::slice::from_ref(&self.lists[list as usize]));
        prefetch(&self.centres.row(list)[..1]);
    }

    /// Whether it has so many lists that a graph finds the nearest.
    #[must_use]
    pub const fn has_graph(&self) -> bool {
        self.graph.is_some()
    }

    #[must_use]
    pub fn summary(&self) -> IndexSummary {
        IndexSummary {
            dimension: self.space.dimension(),
            rows: self.rows(),
            lists: self.lists.len() as u32,
            has_outlier_lists: self.labels.is_some(),
            norms: [self.norms.min, self.norms.max],
            times: self.time_lists.as_ref().map(|(bounds, _)| *bounds),
        }
    }

    pub(super) const fn padded(&self) -> usize {
        padded(self.space.dimension())
    }

    /// The sizes of the lists and of the refinements.
    pub(super) fn section_bytes(&self) -> [u64; 2] {
        let blocks = self
            .lists
            .last()
            .map_or(0, |last| u64::from(last.first_block) + u64::from(last.rows).div_ceil(BLOCK_ROWS as u64));
        let rows = u64::from(self.rows());
        [
            blocks * block_bytes(self.padded()) as u64,
            rows * refinement_bytes(self.padded()) as u64 + 4 * rows.div_ceil(PAGE_ROWS as u64),
        ]
    }

    pub(super) fn encode_head(&self) -> Vec<u8> {
        let (source, mut bytes) = (self.space.source().as_bytes(), MAGIC.to_vec());
        let (degree, levels, entry) = self
            .graph
            .as_ref()
            .map_or((0, 0, 0), |graph| (graph.layers[0].degree / 2, graph.layers.len(), graph.entry));
        let sizes = [
            self.space.dimension(),
            self.row_lists.of_row.len(),
            self.lists.len(),
            degree,
            levels,
            source.len(),
        ]
        .map(|size| size as u32);
        let numbers = [
            if self.labels.is_some() { VERSION_LABELS } else { VERSION_CLUSTERED },
            0,
            self.space.namespace().0,
            entry,
            self.norms.min.to_bits(),
            self.norms.max.to_bits(),
        ];
        bytes.extend(numbers.iter().chain(&sizes).flat_map(|number| number.to_le_bytes()));
        bytes.extend_from_slice(source);
        for list in 0..self.lists.len() as u32 {
            self.centres.row(list).iter().for_each(|lanes| bytes.extend(lanes.0.map(i8::cast_unsigned)));
        }
        bytes
            .extend(self.lists.iter().flat_map(|list| [list.rows, list.checksum]).flat_map(u32::to_le_bytes));
        bytes.extend(
            self.row_lists.of_row.iter().chain(&self.norms.codes).flat_map(|number| number.to_le_bytes()),
        );
        for (level, layer) in self.graph.iter().flat_map(|graph| graph.layers.iter().enumerate()) {
            let mut encoded = Vec::new();
            if level == 0 {
                encode_lists(layer, 0..layer.slots() as u32, &mut encoded)
            } else {
                encoded = encode_level(layer)
            }
            bytes.extend((encoded.len() as u32).to_le_bytes());
            bytes.append(&mut encoded);
        }
        self.labels.iter().for_each(|labels| labels.encode(&mut bytes));
        self.times.iter().for_each(|times| times.encode(&mut bytes));
        let length = bytes.len() as u32 + 4;
        bytes[12..16].copy_from_slice(&length.to_le_bytes());
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    /// Opens an index of `length` bytes from its first bytes, which must include the header.
    ///
    /// # Errors
    /// [`VectorError::Corrupt`] or [`VectorError::Version`] for unreadable data.
    pub fn open(start: &[u8], length: u64) -> Result<Self, VectorError> {
        let (prefix, corrupt) = (IndexPrefix::parse(start)?, |reason| VectorError::corrupt(BLOCK, reason));
        let head = start.get(..prefix.head_bytes as usize).and_then(<[u8]>::split_last_chunk::<4>);
        let (content, checksum) = head.ok_or_else(|| corrupt("invalid header length"))?;
        if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
            return Err(corrupt("checksum mismatch"));
        }
        let mut cursor = Cursor::new(BLOCK, content);
        cursor.take(IndexPrefix::BYTES)?;
        let (namespace, entry, min, max) =
            (cursor.u32()?, cursor.u32()?, f32::from_bits(cursor.u32()?), f32::from_bits(cursor.u32()?));
        let mut size = || cursor.u32().map(|size| size as usize);
        let (dimension, rows, lists, degree, levels, source) =
            (size()?, size()?, size()?, size()?, size()?, size()?);
        let source = std::str::from_utf8(cursor.take(source)?)
            .map_err(|_| corrupt("source name is not valid UTF-8"))?;
        let space = VectorSpace::new(NamespaceId(namespace), source, dimension, Metric::Cosine)
            .map_err(|_| corrupt("invalid vector space"))?;
        if !((1..=LIST_COUNT_MAX).contains(&lists) && 0.0 < min && min <= max && max.is_finite()) {
            return Err(corrupt("invalid list count or vector lengths"));
        }
        let centres = cursor.take(lists * padded(dimension))?;
        let records = cursor
            .take(8 * lists)?
            .as_chunks::<4>()
            .0
            .as_chunks::<2>()
            .0
            .iter()
            .map(|record| record.map(u32::from_le_bytes).into());
        let list_of_row = cursor.u16s(rows)?;
        let norms = NormCodes { min, max, codes: cursor.u16s(rows)? };
        let is_complete =
            records.clone().map(|(rows, _): (u32, u32)| u64::from(rows)).sum::<u64>() == rows as u64;
        if !is_complete || list_of_row.iter().copied().max().is_none_or(|list| usize::from(list) >= lists) {
            return Err(corrupt("the lists do not match the rows"));
        }
        let graph = (levels > 0)
            .then(|| decode_graph(&mut cursor, lists as u32, degree, levels, entry))
            .transpose()?;
        let labels = prefix.has_labels.then(|| RowLabels::decode(&mut cursor, &list_of_row)).transpose()?;
        let times = prefix.has_labels.then(|| RowTimes::decode(&mut cursor, rows)).transpose()?;
        cursor.finish()?;
        let mut index = Self {
            graph,
            labels,
            times,
            head_bytes: prefix.head_bytes,
            ..Self::new(space, centres, records, list_of_row, norms)
        };
        index.time_lists =
            index.times.as_ref().map(|times| (times.bounds(), TimeLists::new(times, &index.row_lists)));
        let has_length = index.head_bytes + index.section_bytes().iter().sum::<u64>() == length;
        if has_length { Ok(index) } else { Err(corrupt("section sizes do not match the object size")) }
    }
}

/// Converts concatenated centres.
pub(super) fn centre_codes(centres: &[u8], padded: usize) -> Codes {
    let (mut codes, scale) = (Codes::new(padded), 1.0 / byte_scale(padded));
    codes.reserve(centres.len() / padded);
    for centre in centres.chunks_exact(padded) {
        let squared: i32 = centre.iter().map(|byte| i32::from(byte.cast_signed()).pow(2)).sum();
        codes.push_stored(
            centre,
            QuantizationParams { scale, length: (squared as f32).sqrt() * scale, error: 0.0 },
        );
    }
    codes
}

fn decode_graph(
    cursor: &mut Cursor<'_>,
    lists: u32,
    degree: usize,
    levels: usize,
    entry: u32,
) -> Result<Graph, VectorError> {
    if !(1..=DEGREE_MAX).contains(&degree) || levels > LEVELS_MAX || entry >= lists {
        return Err(cursor.corrupt("invalid graph parameters"));
    }
    let mut layers = vec![Layer::new(2 * degree, Vec::new(), lists as usize)];
    for level in 0..levels {
        let length = cursor.u32()? as usize;
        match level {
            0 => decode_base(BLOCK, cursor.take(length)?, &mut layers[0], 0..lists)?,
            _ => layers.push(decode_level(BLOCK, cursor.take(length)?, degree, lists)?),
        }
    }
    Ok(Graph { layers, entry })
}
