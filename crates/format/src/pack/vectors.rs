//! The vector blocks of a chunk. Since version 3, values are uncompressed and each vector has its own checksum, so that one can be read by range.

use super::footer::ChunkEntry;
use crate::columns::{get_vector_heads, get_vector_values};
use crate::compress::decompress;
use crate::rows::VectorColumn;
use crate::wire::{DecodeError, WireReader, check_crc, crc};
use half::f16;

pub(super) const FIELDS: &str = "a pack's vector field block";
pub(super) const VALUES: &str = "a pack's vector block";

/// Decodes which rows have vectors in which fields. An empty block means no vectors.
pub(super) fn get_vector_fields(entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<VectorColumn>, DecodeError> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let raw = decompress(FIELDS, bytes)?;
    let mut reader = WireReader::new(FIELDS, &raw);
    let columns = get_vector_heads(&mut reader, entry.rows as usize)?;
    reader.end()?;
    let is_ordered = columns.is_sorted_by(|left, right| left.field < right.field);
    if is_ordered { Ok(columns) } else { Err(reader.corrupt("its columns are out of order")) }
}

/// Appends the vector block of version 3. Values take two bytes if that is exact for all of them, and the block's length shows which.
pub(super) fn put_vectors(columns: &[VectorColumn], out: &mut Vec<u8>) {
    let is_half = columns.iter().flat_map(|column| &column.values).all(|value| f16::from_f32(*value).to_f32().to_bits() == value.to_bits());
    for vector in columns.iter().flat_map(|column| column.values.chunks(column.dimension as usize)) {
        let start = out.len();
        match is_half {
            true => out.extend(vector.iter().flat_map(|value| f16::from_f32(*value).to_le_bytes())),
            false => out.extend(vector.iter().flat_map(|value| value.to_le_bytes())),
        }
        out.extend_from_slice(&crc(&out[start..]).to_le_bytes());
    }
}

/// Fills in the values of columns from the vector block.
pub(super) fn get_vectors(entry: &ChunkEntry, bytes: &[u8], columns: &mut [VectorColumn]) -> Result<(), DecodeError> {
    if !entry.has_field_columns && !bytes.is_empty() {
        let raw = decompress(VALUES, bytes)?;
        let mut reader = WireReader::new(VALUES, &raw);
        return get_vector_values(&mut reader, columns).and_then(|()| reader.end());
    }
    let is_half = bytes.len() == columns.iter().map(|column| column.rows.len() * (2 * column.dimension as usize + 4)).sum::<usize>();
    let mut reader = WireReader::new(VALUES, bytes);
    for column in columns {
        for _ in 0..column.rows.len() {
            let vector = reader.bytes(column.dimension as usize * if is_half { 2 } else { 4 })?;
            check_crc(VALUES, vector, reader.u32()?)?;
            match is_half {
                true => column.values.extend(vector.as_chunks().0.iter().map(|value| f16::from_le_bytes(*value).to_f32())),
                false => column.values.extend(vector.as_chunks().0.iter().map(|value| f32::from_le_bytes(*value))),
            }
        }
        if !column.values.iter().all(|value| value.is_finite()) {
            return Err(reader.corrupt("a vector has a value that is not finite"));
        }
    }
    reader.end()
}
