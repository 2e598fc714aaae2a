//! Reads or skips one column of variables.

use super::cells::{Affixes, CellArena, CellColumn};
use super::column::{
    CONSTANT, DECIMAL, DECIMAL_DELTA, DIGITS, DIGITS_DELTA, HEX_LOWER, HEX_UPPER, LAYOUT_MASK, SAME, TEXT, TEXT_FIXED, WITH_AFFIXES, WITH_DICTIONARY,
};
use super::shape::write_decimal;
use super::streams::StreamReaders;
use crate::columns::{get_planes, width_of};
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, unzigzag};

/// Reads the next column, of `rows` rows, into `cells`, or skips it if `cells` is `None`. `earlier` holds the pattern's previous columns. Returns
/// `None` if the column was skipped or refers to one that was.
pub(super) fn get_column(
    readers: &mut StreamReaders<'_>,
    rows: usize,
    earlier: &[Option<CellColumn>],
    mut cells: Option<&mut CellArena>,
) -> Result<Option<CellColumn>, DecodeError> {
    let head = readers.heads.u8()?;
    let first = cells.as_ref().map_or(0, |cells| cells.next());
    match head {
        CONSTANT => {
            let length = readers.heads.varint_max(ROWS_BYTES_MAX)?;
            let value = readers.text.bytes(length)?;
            let Some(cells) = cells else { return Ok(None) };
            cells.push(&Affixes::default(), &readers.text, |bytes| bytes.extend_from_slice(value))?;
            return Ok(Some(CellColumn::constant(first)));
        }
        SAME => {
            let back = readers.heads.varint_max(earlier.len())?;
            let slot = (earlier.len() - back).checked_sub(1).ok_or_else(|| readers.heads.corrupt("a column refers to a missing column"))?;
            return Ok(earlier[slot].clone());
        }
        _ => {}
    }
    let mut affixes = Affixes::default();
    if head & WITH_AFFIXES != 0 {
        let (prefix, suffix) = (readers.heads.varint_max(ROWS_BYTES_MAX)?, readers.heads.varint_max(ROWS_BYTES_MAX)?);
        affixes = Affixes { prefix: readers.text.bytes(prefix)?, suffix: readers.text.bytes(suffix)? };
    }
    let layout = head & LAYOUT_MASK;
    if head & WITH_DICTIONARY != 0 {
        let distinct = readers.heads.varint_max(rows)?;
        // A single value is encoded as a constant. Without this check, a small input could expand to many indexes.
        if distinct < 2 {
            return Err(readers.heads.corrupt("a dictionary has fewer than two values"));
        }
        let last = distinct as u64 - 1;
        if cells.is_none() {
            readers.distinct.bytes(rows * usize::from(width_of(last)))?;
            return get_values(readers, layout, distinct, &affixes, None).map(|()| None);
        }
        let ids = get_planes(&mut readers.distinct, rows, width_of(last))?;
        if ids.iter().any(|id| *id > last) {
            return Err(readers.distinct.corrupt("a dictionary index is out of range"));
        }
        get_values(readers, layout, distinct, &affixes, cells.as_deref_mut())?;
        return Ok(Some(CellColumn::dictionary(first, ids.into_iter().map(|id| id as u32).collect())));
    }
    let is_wanted = cells.is_some();
    get_values(readers, layout, rows, &affixes, cells)?;
    Ok(is_wanted.then(|| CellColumn::every(first, 1)))
}

fn get_values(
    readers: &mut StreamReaders<'_>,
    layout: u8,
    count: usize,
    affixes: &Affixes<'_>,
    cells: Option<&mut CellArena>,
) -> Result<(), DecodeError> {
    match layout {
        DECIMAL | DECIMAL_DELTA => get_numbers(readers, count, 0, layout == DECIMAL_DELTA, affixes, cells),
        DIGITS | DIGITS_DELTA => {
            let digits = usize::from(readers.heads.u8()?);
            get_numbers(readers, count, digits, layout == DIGITS_DELTA, affixes, cells)
        }
        HEX_LOWER | HEX_UPPER => {
            let digits = if layout == HEX_LOWER { b"0123456789abcdef" } else { b"0123456789ABCDEF" };
            let width = usize::from(readers.heads.u8()? / 2);
            if width == 0 {
                return Err(readers.heads.corrupt("a hexadecimal number has no digits"));
            }
            let values = readers.hex.bytes(count * width)?;
            let Some(cells) = cells else { return Ok(()) };
            values.chunks_exact(width).try_for_each(|value| {
                let pair = |byte: &u8| [digits[usize::from(byte >> 4)], digits[usize::from(byte & 15)]];
                cells.push(affixes, &readers.hex, |bytes| bytes.extend(value.iter().flat_map(pair)))
            })
        }
        TEXT_FIXED => {
            let length = usize::from(readers.heads.u8()?);
            if length == 0 {
                return Err(readers.heads.corrupt("a fixed-length text column has length zero"));
            }
            let values = readers.text.bytes(count * length)?;
            let Some(cells) = cells else { return Ok(()) };
            values.chunks_exact(length).try_for_each(|value| cells.push(affixes, &readers.text, |bytes| bytes.extend_from_slice(value)))
        }
        TEXT => match cells {
            Some(cells) => (0..count).try_for_each(|_| cells.push_text(affixes, readers)),
            None => skip_texts(readers, count),
        },
        _ => Err(readers.heads.corrupt("unknown column layout")),
    }
}

/// Skips the next `count` values of the text stream.
pub(super) fn skip_texts(readers: &mut StreamReaders<'_>, count: usize) -> Result<(), DecodeError> {
    let mut length = 0_usize;
    for _ in 0..count {
        length = length.saturating_add(readers.lengths.varint_max(ROWS_BYTES_MAX)?);
    }
    readers.text.bytes(length).map(|_| ())
}

fn get_numbers(
    readers: &mut StreamReaders<'_>,
    count: usize,
    digits: usize,
    is_delta: bool,
    affixes: &Affixes<'_>,
    cells: Option<&mut CellArena>,
) -> Result<(), DecodeError> {
    let base = readers.heads.varint()?;
    let width = readers.heads.u8()?;
    let Some(cells) = cells else {
        return readers.planes.bytes(count.saturating_mul(usize::from(width))).map(|_| ());
    };
    let mut number = base;
    for stored in get_planes(&mut readers.planes, count, width)? {
        number = if is_delta { number.wrapping_add(unzigzag(stored) as u64) } else { base.wrapping_add(stored) };
        cells.push(affixes, &readers.planes, |bytes| write_decimal(number, digits, bytes))?;
    }
    Ok(())
}
