//! The vector blocks of a chunk. Since version 3, values are uncompressed and each vector has its own
//! checksum, so that one can be read by range.

use super::footer::{ChunkEntry, PackColumn};
use super::row_pages::PAGE_ROWS;
use crate::columns::{get_vector_heads, get_vector_values};
use crate::compress::decompress;
use crate::manifest::CheckedRange;
use crate::rows::VectorColumn;
use crate::wire::{DecodeError, WireReader, check_crc, crc};
use half::f16;
use half::slice::HalfFloatSliceExt;

pub(super) const FIELDS: &str = "a pack's vector field block";
pub(super) const VALUES: &str = "a pack's vector block";

pub(super) const CHECKSUM_BYTES: usize = 4;

/// Decodes which rows have vectors in which fields, and the locations of the row pages, if any. An empty
/// block means no vectors.
pub(super) fn get_vector_directory(
    entry: &ChunkEntry,
    bytes: &[u8],
) -> Result<(Vec<VectorColumn>, Vec<CheckedRange>), DecodeError> {
    if let Some(slots) = &entry.slots {
        return Ok((vec![slots.column(entry.rows)], Vec::new()));
    }
    if bytes.is_empty() {
        return Ok(Default::default());
    }
    let raw = decompress(FIELDS, bytes)?;
    let mut reader = WireReader::new(FIELDS, &raw);
    let columns = get_vector_heads(&mut reader, entry.rows as usize)?;
    let count = if entry.has_field_columns && reader.remaining() > 0 {
        (entry.rows as usize).div_ceil(PAGE_ROWS)
    } else {
        0
    };
    let page = |_| Ok(CheckedRange { offset: 0, len: reader.varint_u32()?, crc32c: reader.u32()? });
    let mut pages = (0..count).map(page).collect::<Result<Vec<_>, DecodeError>>()?;
    reader.end()?;
    let block = entry.range(PackColumn::Vectors);
    let mut left = block.len;
    for page in pages.iter_mut().rev() {
        left = left
            .checked_sub(page.len)
            .ok_or_else(|| reader.corrupt("the row pages are longer than the vector block"))?;
        page.offset = block.offset + u64::from(left);
    }
    let is_ordered = columns.is_sorted_by(|left, right| left.field < right.field);
    if is_ordered { Ok((columns, pages)) } else { Err(reader.corrupt("its columns are out of order")) }
}

/// The stored size of one vector.
pub(super) const fn stride(column: &VectorColumn, is_half: bool) -> usize {
    column.dimension as usize * if is_half { 2 } else { 4 } + CHECKSUM_BYTES
}

/// Whether values take two bytes, given the size of all vectors.
pub(super) fn is_half(columns: &[VectorColumn], bytes: usize) -> bool {
    bytes == columns.iter().map(|column| column.rows.len() * stride(column, true)).sum::<usize>()
}

/// Converts values to half precision, if that is exact for all of them.
pub(super) fn exact_halves(values: &[f32]) -> Option<Vec<f16>> {
    const STEP: usize = 1_024;
    let (mut halves, mut back) = (vec![f16::ZERO; values.len()], [0.0_f32; STEP]);
    for (values, halves) in values.chunks(STEP).zip(halves.chunks_mut(STEP)) {
        halves.convert_from_f32_slice(values);
        halves.convert_to_f32_slice(&mut back[..values.len()]);
        if values
            .iter()
            .zip(&back)
            .fold(0, |different, (value, back)| different | (value.to_bits() ^ back.to_bits()))
            != 0
        {
            return None;
        }
    }
    Some(halves)
}

/// Appends the elements of one vector.
pub(super) fn put_elements<T, const N: usize>(
    vector: &[T],
    bytes_of: impl Fn(&T) -> [u8; N],
    out: &mut Vec<u8>,
) {
    let start = out.len();
    out.resize(start + vector.len() * N, 0);
    out[start..]
        .as_chunks_mut::<N>()
        .0
        .iter_mut()
        .zip(vector)
        .for_each(|(place, value)| *place = bytes_of(value));
}

/// Appends the vectors of version 3. Values take two bytes if that is exact for all of them, and their total
/// length shows which.
pub(super) fn put_vectors(columns: &[VectorColumn], out: &mut Vec<u8>) {
    fn put<T, const N: usize>(
        values: &[T],
        dimension: u32,
        bytes_of: impl Fn(&T) -> [u8; N],
        out: &mut Vec<u8>,
    ) {
        out.reserve(values.len() * N + values.len() / dimension as usize * CHECKSUM_BYTES);
        for vector in values.chunks(dimension as usize) {
            let start = out.len();
            put_elements(vector, &bytes_of, out);
            out.extend_from_slice(&crc(&out[start..]).to_le_bytes());
        }
    }
    match columns.iter().map(|column| exact_halves(&column.values)).collect::<Option<Vec<_>>>() {
        Some(halves) => halves
            .iter()
            .zip(columns)
            .for_each(|(halves, column)| put(halves, column.dimension, |half| half.to_le_bytes(), out)),
        None => columns
            .iter()
            .for_each(|column| put(&column.values, column.dimension, |value| value.to_le_bytes(), out)),
    }
}

/// Verifies the next vector of version 3 and appends its values.
pub(super) fn get_vector(
    reader: &mut WireReader<'_>,
    stride: usize,
    is_half: bool,
    values: &mut Vec<f32>,
) -> Result<(), DecodeError> {
    let vector = reader.bytes(stride.saturating_sub(CHECKSUM_BYTES))?;
    check_crc(VALUES, vector, reader.u32()?)?;
    get_elements(vector, is_half, values)
}

/// Appends the elements of one vector to `values`.
pub(super) fn get_elements(vector: &[u8], is_half: bool, values: &mut Vec<f32>) -> Result<(), DecodeError> {
    const STEP: usize = 128;
    let start = values.len();
    if is_half {
        let stored = vector.as_chunks::<2>().0;
        let mut halves = [f16::ZERO; STEP];
        values.resize(start + stored.len(), 0.0);
        for (stored, values) in stored.chunks(STEP).zip(values[start..].chunks_mut(STEP)) {
            halves.iter_mut().zip(stored).for_each(|(half, bytes)| *half = f16::from_le_bytes(*bytes));
            halves[..stored.len()].convert_to_f32_slice(values);
        }
    } else {
        values.extend(vector.as_chunks().0.iter().map(|value| f32::from_le_bytes(*value)));
    }
    // Without an early exit, the loop is vectorized.
    let is_finite = values[start..].iter().fold(true, |is_finite, value| is_finite & value.is_finite());
    let error = DecodeError::Corrupt { block: VALUES, what: "a vector has a value that is not finite" };
    if is_finite { Ok(()) } else { Err(error) }
}

/// Fills in the values of columns from the vector block, without its row pages.
pub(super) fn get_vectors(
    entry: &ChunkEntry,
    bytes: &[u8],
    columns: &mut [VectorColumn],
) -> Result<(), DecodeError> {
    if let (Some(slots), [column]) = (&entry.slots, &mut *columns) {
        return slots.get_values(bytes, &mut column.values);
    }
    if !entry.has_field_columns && !bytes.is_empty() {
        let raw = decompress(VALUES, bytes)?;
        let mut reader = WireReader::new(VALUES, &raw);
        return get_vector_values(&mut reader, columns).and_then(|()| reader.end());
    }
    let is_half = is_half(columns, bytes.len());
    let mut reader = WireReader::new(VALUES, bytes);
    for column in columns {
        column.values.reserve_exact((column.rows.len() * column.dimension as usize).min(bytes.len()));
        for _ in 0..column.rows.len() {
            get_vector(&mut reader, stride(column, is_half), is_half, &mut column.values)?;
        }
    }
    reader.end()
}
