//! The vector block of version 4: each row's vector and record in one slot of a fixed size.
//!
//! The footer describes the slots, so one read of a known range scores a row and returns it.

use super::footer::{BLOCK as FOOTER, ChunkEntry, PackColumn};
use super::row_pages::ELEMENTS_PER_ROW_MIN;
use super::row_records::{RecordWriter, get_record};
use super::vectors::{CHECKSUM_BYTES, VALUES, exact_halves, get_elements, put_elements};
use crate::manifest::ByteRange;
use crate::rows::{Rows, VectorColumn};
use crate::vectors::DIMENSION_MAX;
use crate::wire::{DecodeError, WireReader, crc, put_bytes, put_varint};
use bytes::Bytes;
use lz4_flex::block::{compress_with_dict, decompress_into_with_dict};
use siltstone_core::{ChunkId, Entry, EntryFlags, EntryVector, RowAddress};
use std::sync::Arc;

/// The largest record before compression. The footer holds one for each chunk.
const RECORD_BYTES_MAX: usize = 2_048;

/// Every slot is padded to the longest record, which may add at most 1/N to a vector.
const VECTOR_SHARE: usize = 3;

/// The slots of one chunk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SlotLayout {
    field: String,
    dimension: usize,
    is_half: bool,
    /// The room for a compressed record and its length.
    record_bytes: usize,
    /// The first row's record, against which all are compressed.
    dictionary: Vec<u8>,
}

impl SlotLayout {
    /// Appends the slots of rows to `out`. Returns `None`, and appends nothing, unless all rows have one long
    /// vector in the same field and a short record.
    pub(super) fn put_slots(chunk: ChunkId, rows: &Rows, offsets: &[u16], out: &mut Vec<u8>) -> Option<Self> {
        let [column] = rows.vectors.as_slice() else { return None };
        let dimension = column.dimension as usize;
        if column.rows.len() != rows.len() || dimension < ELEMENTS_PER_ROW_MIN {
            return None;
        }
        let halves = exact_halves(&column.values);
        let mut layout = Self {
            field: column.field.clone(),
            dimension,
            is_half: halves.is_some(),
            record_bytes: 0,
            dictionary: RecordWriter::new(rows).next(0).to_vec(),
        };
        let mut writer = RecordWriter::new(rows);
        let mut records = Vec::with_capacity(rows.len());
        for _ in 0..rows.len() {
            let raw = Some(writer.next(0)).filter(|raw| raw.len() <= RECORD_BYTES_MAX)?;
            let mut record = Vec::new();
            put_bytes(&mut record, &compress_with_dict(raw, &layout.dictionary));
            if record.len() > layout.vector_bytes() / VECTOR_SHARE {
                return None;
            }
            layout.record_bytes = layout.record_bytes.max(record.len());
            records.push(record);
        }
        out.reserve(rows.len() * layout.stride());
        for (row, (record, offset)) in records.iter().zip(offsets).enumerate() {
            let start = out.len();
            match &halves {
                Some(halves) => {
                    put_elements(&halves[row * dimension..][..dimension], |half| half.to_le_bytes(), out)
                }
                None => put_elements(column.vector(row), |value| value.to_le_bytes(), out),
            }
            out.extend_from_slice(record);
            out.resize(start + layout.stride() - CHECKSUM_BYTES, 0);
            out.extend_from_slice(
                &checksum(RowAddress::new(chunk, usize::from(*offset)), &out[start..]).to_le_bytes(),
            );
        }
        Some(layout)
    }

    /// Appends the footer's description of a chunk's slots, if it has any.
    pub(super) fn put(layout: Option<&Self>, out: &mut Vec<u8>) {
        let Some(Self { field, dimension, is_half, record_bytes, dictionary }) = layout else {
            return out.push(0);
        };
        out.push(if *is_half { 2 } else { 4 });
        put_bytes(out, field.as_bytes());
        put_varint(out, *dimension as u64);
        put_varint(out, *record_bytes as u64);
        put_bytes(out, dictionary);
    }

    /// Reads what [`put`](Self::put) wrote for a chunk with this many rows and this size of its vector block.
    pub(super) fn get(
        reader: &mut WireReader<'_>,
        rows: u32,
        block_bytes: u32,
    ) -> Result<Option<Self>, DecodeError> {
        let is_half = match reader.u8()? {
            0 => return Ok(None),
            2 => true,
            4 => false,
            _ => return Err(reader.corrupt("unknown element size")),
        };
        let layout = Self {
            field: reader.text()?.to_owned(),
            dimension: reader.varint_max(DIMENSION_MAX)?,
            is_half,
            record_bytes: reader.varint_max(2 * RECORD_BYTES_MAX)?,
            dictionary: reader.prefixed()?.to_vec(),
        };
        if rows == 0 || layout.dimension == 0 || rows as usize * layout.stride() != block_bytes as usize {
            return Err(DecodeError::Corrupt {
                block: FOOTER,
                what: "the slots do not fill the vector block",
            });
        }
        Ok(Some(layout))
    }

    const fn vector_bytes(&self) -> usize {
        self.dimension * if self.is_half { 2 } else { 4 }
    }

    const fn stride(&self) -> usize {
        self.vector_bytes() + self.record_bytes + CHECKSUM_BYTES
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.field.len() + self.dictionary.len()
    }

    /// Returns the column of a chunk with this many rows, without values.
    pub(super) fn column(&self, rows: u32) -> VectorColumn {
        VectorColumn {
            field: self.field.clone(),
            dimension: self.dimension as u32,
            rows: (0..rows).collect(),
            values: Vec::new(),
        }
    }

    /// Appends the vectors of a verified vector block.
    pub(super) fn get_values(&self, block: &[u8], values: &mut Vec<f32>) -> Result<(), DecodeError> {
        values.reserve_exact(block.len() / self.stride() * self.dimension);
        block
            .chunks_exact(self.stride())
            .try_for_each(|slot| get_elements(&slot[..self.vector_bytes()], self.is_half, values))
    }
}

/// It covers the address, so that a slot read from the wrong place is rejected (NS-1).
fn checksum(address: RowAddress, content: &[u8]) -> u32 {
    crc32c::crc32c_append(crc(&address.as_u64().to_le_bytes()), content)
}

impl ChunkEntry {
    /// Returns the layout and the location of a row's slot, or `None` if the chunk has no slots.
    #[must_use]
    pub fn slot_of(&self, row: usize) -> Option<(&Arc<SlotLayout>, ByteRange)> {
        let layout = self.slots.as_ref()?;
        let offset = self.range(PackColumn::Vectors).offset.saturating_add((row * layout.stride()) as u64);
        Some((layout, ByteRange { offset, len: layout.stride() as u32 }))
    }
}

/// The verified slot of one row.
#[derive(Clone, Debug)]
pub struct RowSlot {
    layout: Arc<SlotLayout>,
    bytes: Bytes,
}

impl RowSlot {
    /// Verifies the bytes of the slot of the row at an address.
    pub fn new(layout: &Arc<SlotLayout>, address: RowAddress, bytes: Bytes) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(VALUES, &bytes);
        let content = reader.bytes(layout.stride() - CHECKSUM_BYTES)?;
        if checksum(address, content) != reader.u32()? {
            return Err(reader.corrupt("a slot does not match its checksum"));
        }
        reader.end()?;
        Ok(Self { layout: Arc::clone(layout), bytes })
    }

    /// The name of the vector's field.
    #[must_use]
    pub fn field(&self) -> &str {
        &self.layout.field
    }

    /// Replaces the contents of `values` with the vector's elements.
    pub fn decode_values(&self, values: &mut Vec<f32>) -> Result<(), DecodeError> {
        values.clear();
        get_elements(&self.bytes[..self.layout.vector_bytes()], self.layout.is_half, values)
    }

    /// Decodes the vector.
    pub fn vector(&self) -> Result<EntryVector, DecodeError> {
        let mut values = Vec::new();
        self.decode_values(&mut values)?;
        Ok(EntryVector { field: self.layout.field.clone(), values })
    }

    /// Decodes the entry. It has no namespace, and only the field name of its vector.
    pub fn entry(&self) -> Result<(Entry, EntryFlags), DecodeError> {
        let mut reader = WireReader::new(VALUES, &self.bytes[self.layout.vector_bytes()..]);
        let mut raw = [0; RECORD_BYTES_MAX];
        let length = decompress_into_with_dict(reader.prefixed()?, &mut raw, &self.layout.dictionary)
            .map_err(|_| reader.corrupt("a compressed record is corrupt"))?;
        let (entry, flags) = get_record(WireReader::new(VALUES, &raw[..length]), 0)?;
        let vectors = vec![EntryVector { field: self.layout.field.clone(), values: Vec::new() }];
        Ok((Entry { vectors, ..entry }, flags))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Small bytes are plausible sizes and lengths, so they reach the record.
        #[test]
        fn no_layout_or_slot_causes_a_panic(
            dictionary in prop::collection::vec(any::<u8>(), 0..20),
            mut bytes in prop::collection::vec(prop_oneof![3 => 0_u8..20, 1 => any::<u8>()], 2..60),
        ) {
            let _ = SlotLayout::get(&mut WireReader::new(FOOTER, &bytes), 1, 8);
            let layout =
                SlotLayout {
                    field: String::new(),
                    dimension: 1,
                    is_half: true,
                    record_bytes: bytes.len() - 2,
                    dictionary
                };
            let address = RowAddress::from_u64(1);
            bytes.extend(checksum(address, &bytes).to_le_bytes());
            let slot = RowSlot::new(&Arc::new(layout), address, bytes.into()).unwrap();
            let _ = (slot.vector(), slot.entry());
        }
    }
}
