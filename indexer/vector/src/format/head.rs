//! The index header: its properties, and the length and checksum of each block.

use super::cursor::Cursor;
use super::{MAGIC, VERSION, VERSION_CLUSTERED, VERSION_LABELS};
use crate::error::VectorError;
use crate::full::Precision;
use crate::graph::{DEGREE_MAX, LEVELS_MAX};
use crate::space::{Metric, VectorSpace};
use crate::vectors::ROWS_MAX;
use siltstone_core::NamespaceId;

/// The search structure of an index.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum IndexKind {
    /// None: searches compare every row.
    Exact = 1,
    /// A navigable graph.
    Hnsw = 2,
}

/// The size of the first read of an index. Most headers are shorter.
pub(crate) const HEAD_GUESS: u64 = 16 << 10;

/// Magic, version, length of the head.
const PREFIX_BYTES: usize = 16;

/// The size of the fixed fields after the prefix: namespace, metric, precision, kind, source name length,
/// dimension, rows, rows per code block and per full vector block, degree, levels, entry point.
const FIXED_BYTES: usize = 4 + 4 + 7 * 4;

/// Length u32 and checksum u32 of a block.
const BLOCK_BYTES: usize = 8;

/// A block's entry in the header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BlockRecord {
    pub(crate) length: u32,
    pub(crate) checksum: u32,
}

/// The graph parameters in the header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct GraphHeader {
    pub(crate) degree: usize,
    pub(crate) levels: usize,
    pub(crate) entry: u32,
}

/// A decoded header.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct VectorIndexHeader {
    pub(crate) space: VectorSpace,
    pub(crate) precision: Precision,
    pub(crate) rows: u32,
    pub(crate) code_block_rows: u32,
    pub(crate) full_block_rows: u32,
    /// `None` for an exact index.
    pub(crate) graph: Option<GraphHeader>,
    /// Codes, full vectors, levels from 1 up, lists of level 0.
    pub(crate) blocks: Vec<BlockRecord>,
}

const BLOCK: &str = "head";

fn corrupt(reason: &'static str) -> VectorError {
    VectorError::corrupt(BLOCK, reason)
}

/// The kind follows the namespace, the metric and the precision.
const KIND_AT: usize = PREFIX_BYTES + 6;

/// The first bytes of an index of any version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IndexPrefix {
    /// Whether it is a [`ClusteredIndex`](crate::clustered::ClusteredIndex). Otherwise it is an index over
    /// rows.
    pub is_clustered: bool,
    pub(crate) has_labels: bool,
    /// The length of its header.
    pub head_bytes: u64,
}

impl IndexPrefix {
    /// Its length.
    pub const BYTES: u64 = PREFIX_BYTES as u64;

    /// The length that [`has_row_graph`](Self::has_row_graph) needs.
    pub const BYTES_WITH_KIND: u64 = KIND_AT as u64 + 1;

    /// Whether the start of an index over rows announces a graph.
    #[must_use]
    pub fn has_row_graph(bytes: &[u8]) -> bool {
        bytes.get(KIND_AT) == Some(&(IndexKind::Hnsw as u8))
    }

    /// Decodes the start of an index.
    pub fn parse(bytes: &[u8]) -> Result<Self, VectorError> {
        let mut cursor = Cursor::new(BLOCK, bytes);
        if cursor.take(8)? != MAGIC {
            return Err(corrupt("not a vector index"));
        }
        let version = cursor.u32()?;
        if !(VERSION..=VERSION_LABELS).contains(&version) {
            // A flipped bit in the version of a valid index also ends up here; it is not read either way.
            return Err(VectorError::Version { version, known: VERSION_LABELS });
        }
        let length = cursor.u32()?;
        if (length as usize) < PREFIX_BYTES + FIXED_BYTES + 4 {
            return Err(corrupt("header too short"));
        }
        Ok(Self {
            is_clustered: version >= VERSION_CLUSTERED,
            has_labels: version == VERSION_LABELS,
            head_bytes: length.into(),
        })
    }
}

/// Returns the length of the header of an index over rows.
pub(crate) fn head_length(bytes: &[u8]) -> Result<u64, VectorError> {
    let prefix = IndexPrefix::parse(bytes)?;
    if prefix.is_clustered { Err(corrupt("not an index over rows")) } else { Ok(prefix.head_bytes) }
}

impl VectorIndexHeader {
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let source = self.space.source().as_bytes();
        let length = PREFIX_BYTES + FIXED_BYTES + source.len() + BLOCK_BYTES * self.blocks.len() + 4;
        let graph = self.graph.unwrap_or(GraphHeader { degree: 0, levels: 0, entry: 0 });
        let kind = if self.graph.is_some() { IndexKind::Hnsw } else { IndexKind::Exact };
        let mut bytes = Vec::with_capacity(length);
        bytes.extend_from_slice(&MAGIC);
        for number in [VERSION, length as u32, self.space.namespace().0] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.extend_from_slice(&[
            self.space.metric() as u8,
            self.precision as u8,
            kind as u8,
            source.len() as u8,
        ]);
        let numbers = [
            self.space.dimension() as u32,
            self.rows,
            self.code_block_rows,
            self.full_block_rows,
            graph.degree as u32,
            graph.levels as u32,
            graph.entry,
        ];
        for number in numbers {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.extend_from_slice(source);
        for block in &self.blocks {
            bytes.extend_from_slice(&block.length.to_le_bytes());
            bytes.extend_from_slice(&block.checksum.to_le_bytes());
        }
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes a complete header.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Result<Self, VectorError> {
        if head_length(bytes)? != bytes.len() as u64 {
            return Err(corrupt("length mismatch"));
        }
        let (content, checksum) =
            bytes.split_last_chunk::<4>().ok_or_else(|| corrupt("unexpected end of data"))?;
        if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
            return Err(corrupt("checksum mismatch"));
        }
        let mut cursor = Cursor::new(BLOCK, content);
        cursor.take(PREFIX_BYTES)?;
        let namespace = NamespaceId(cursor.u32()?);
        let metric = Metric::from_u8(cursor.u8()?).ok_or_else(|| corrupt("unknown metric"))?;
        let precision = Precision::from_u8(cursor.u8()?).ok_or_else(|| corrupt("unknown precision"))?;
        let kind = match cursor.u8()? {
            1 => IndexKind::Exact,
            2 => IndexKind::Hnsw,
            _ => return Err(corrupt("unknown index kind")),
        };
        let source_bytes = usize::from(cursor.u8()?);
        let dimension = cursor.u32()? as usize;
        let rows = cursor.u32()?;
        let (code_block_rows, full_block_rows) = (cursor.u32()?, cursor.u32()?);
        let graph = GraphHeader {
            degree: cursor.u32()? as usize,
            levels: cursor.u32()? as usize,
            entry: cursor.u32()?,
        };
        let source = std::str::from_utf8(cursor.take(source_bytes)?)
            .map_err(|_| corrupt("source name is not valid UTF-8"))?;
        let space = VectorSpace::new(namespace, source, dimension, metric)
            .map_err(|_| corrupt("invalid vector space"))?;
        if u64::from(rows) > ROWS_MAX || code_block_rows == 0 || full_block_rows == 0 {
            return Err(corrupt("invalid row counts"));
        }
        let graph = match kind {
            IndexKind::Exact => None,
            IndexKind::Hnsw => {
                let is_sound = (1..=DEGREE_MAX).contains(&graph.degree)
                    && (1..=LEVELS_MAX).contains(&graph.levels)
                    && graph.entry < rows;
                Some(if is_sound { graph } else { return Err(corrupt("invalid graph parameters")) })
            }
        };
        let mut blocks = Vec::new();
        while let Ok(length) = cursor.u32() {
            blocks.push(BlockRecord { length, checksum: cursor.u32()? });
        }
        cursor.finish()?;
        Ok(Self { space, precision, rows, code_block_rows, full_block_rows, graph, blocks })
    }
}
