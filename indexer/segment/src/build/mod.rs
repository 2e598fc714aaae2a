//! Builds a segment from rows. One pass collects keys and occurrences; then everything is sorted and written
//! in one step.
//!
//! A pattern's words are processed once per pattern. Per row, only the variables and fields are processed.

mod chunk;
mod fields;
mod finish;
mod impacts;
mod patterns;
mod row_slots;
mod values;
mod write;

pub(crate) use row_slots::RowSlots;
pub(crate) use write::{SegmentParts, SegmentWriter};

use crate::error::SegmentError;
use crate::footer::SegmentBytes;
use crate::ids::{FilterKey, id_entry, is_id};
use crate::irregular::IrregularRows;
use crate::key;
use crate::layout::{CHUNKS_MAX, ChunkSummary};
use crate::pattern_tokens::is_slot_token;
use crate::wire::{POSITIONS_VERSION, VERSION, WHOLE_VERSION};
use chunk::BuiltChunk;
use fields::FieldRows;
use patterns::BuiltPatterns;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bytes::Interner;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::Rows;
use siltstone_format::manifest::StorageVersion;

/// Builds a segment over chunks of one namespace.
pub struct SegmentBuilder {
    namespace: NamespaceId,
    version: u32,
    chunks: Vec<BuiltChunk>,
    /// The entries of the id filter.
    ids: Vec<u64>,
    patterns: BuiltPatterns,
    /// Keys of words and variable tokens, without the kind byte.
    tokens: Interner,
    /// (token, row, slot) of the current chunk, in row order.
    occurrences: Vec<Occurrence>,
    /// One list for all earlier chunks would be copied whenever it grows.
    occurrences_by_chunk: Vec<Vec<Occurrence>>,
    fields: FieldRows,
    irregular: IrregularRows,
    /// The total token count of all rows.
    length: u64,
    scratch: String,
}

/// A token in a variable of a row.
#[derive(Clone, Copy)]
struct Occurrence {
    token: u32,
    row: u32,
    slot: u32,
}

impl SegmentBuilder {
    /// Creates a builder for a namespace.
    #[must_use]
    pub fn new(namespace: NamespaceId, version: StorageVersion) -> Self {
        Self {
            namespace,
            version: match version {
                StorageVersion::V1 => WHOLE_VERSION,
                StorageVersion::V2 => POSITIONS_VERSION,
                StorageVersion::V3 | StorageVersion::V4 => VERSION,
            },
            chunks: Vec::new(),
            ids: Vec::new(),
            patterns: BuiltPatterns::new(version >= StorageVersion::V3),
            tokens: Interner::default(),
            occurrences: Vec::new(),
            occurrences_by_chunk: Vec::new(),
            fields: FieldRows::default(),
            irregular: IrregularRows::default(),
            length: 0,
            scratch: String::new(),
        }
    }

    /// Adds all rows of a chunk. Chunks must be added in ascending order. `offsets` holds each row's offset
    /// within the chunk, strictly ascending (burned offsets leave gaps).
    ///
    /// # Errors
    /// [`SegmentError::Input`] if the chunk is out of order, belongs to another namespace, is empty, or has
    /// invalid offsets.
    pub fn add(&mut self, chunk: ChunkId, rows: &Rows, offsets: &[u16]) -> Result<(), SegmentError> {
        if rows.namespace != self.namespace {
            return Err(SegmentError::Input { chunk, reason: "NS-1: its rows belong to another namespace" });
        }
        chunk::check(chunk, rows, offsets)?;
        if self.chunks.last().is_some_and(|last| last.summary.id >= chunk) {
            return Err(SegmentError::Input { chunk, reason: "chunks are not in ascending order" });
        }
        if self.chunks.len() >= CHUNKS_MAX {
            return Err(SegmentError::TooLarge { what: "the number of chunks", limit: CHUNKS_MAX as u64 });
        }
        let first_row = (self.chunks.len() as u32) << CHUNK_ROWS_BITS;
        let patterns = self.patterns.add_rows(rows, &mut self.tokens, &mut self.scratch);
        if self.version > POSITIONS_VERSION {
            values::add(self, rows, offsets, first_row, &patterns);
        } else {
            self.add_variables(rows, offsets, first_row, &patterns);
        }
        self.occurrences_by_chunk.push(self.occurrences.clone());
        self.occurrences.clear();
        self.fields.add_rows(rows, offsets, first_row);
        let (first_ns, last_ns) = rows
            .timestamps_ns
            .iter()
            .fold((i64::MAX, i64::MIN), |(first, last), time| (first.min(*time), last.max(*time)));
        let summary = ChunkSummary { id: chunk, rows: rows.len() as u32, first_ns, last_ns };
        self.chunks.push(BuiltChunk { summary, offsets: offsets.to_vec(), patterns });
        Ok(())
    }

    fn add_variables(&mut self, rows: &Rows, offsets: &[u16], first_row: u32, patterns: &[u32]) {
        for (index, offset) in offsets.iter().enumerate() {
            let row = first_row | u32::from(*offset);
            let pattern = &self.patterns.patterns[patterns[index] as usize];
            let mut reader = pattern.slots.reader();
            let mut extra_tokens = 0;
            let mut is_irregular = false;
            for (slot, variable) in (0_u32..).zip(rows.variables(index)) {
                let (tokens, occurrences, ids, mut count) =
                    (&mut self.tokens, &mut self.occurrences, &mut self.ids, 0);
                reader.tokens(variable, &mut self.scratch, |token| {
                    count += 1;
                    if self.version > WHOLE_VERSION && is_id(token) {
                        return ids.push(id_entry(
                            FilterKey::Token(token.as_bytes()).hash(self.version),
                            row >> CHUNK_ROWS_BITS,
                        ));
                    }
                    is_irregular |= !is_slot_token(token);
                    occurrences.push(Occurrence { token: tokens.intern(token.as_bytes()), row, slot });
                });
                is_irregular |= count != 1 || !variable.is_ascii();
                extra_tokens += count - 1;
            }
            if is_irregular {
                self.irregular.push(row, extra_tokens);
            }
            self.length =
                self.length.wrapping_add_signed(i64::from(pattern.meta.tokens) + i64::from(extra_tokens));
        }
    }

    /// Returns the encoded segment.
    ///
    /// # Errors
    /// [`SegmentError::TooLarge`] if a limit of the format is exceeded.
    pub fn finish(self) -> Result<SegmentBytes, SegmentError> {
        finish::finish(self)
    }
}

/// Writes the dictionary key for a token.
fn token_key(token: &[u8], out: &mut Vec<u8>) {
    out.clear();
    out.push(key::TEXT);
    out.extend_from_slice(token);
}
