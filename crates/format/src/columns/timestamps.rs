//! Timestamps: `unit exponent u8 · first zigzag varint · difference width u8 · differences in units, zigzag,
//! as byte planes or magnitudes`.
//!
//! The unit is the largest supported power of ten that divides all differences, because logs usually have
//! millisecond or second precision.

use super::magnitudes::{WIDTH_MAX, get_magnitudes, put_magnitudes};
use super::{get_planes, put_planes, width_of};
use crate::compress::plane_cuts;
use crate::wire::{DecodeError, WireReader, put_varint, unzigzag, zigzag};

/// Seconds, milliseconds, microseconds, nanoseconds.
const UNIT_EXPONENTS: [u32; 4] = [9, 6, 3, 0];

/// Replaces the width if the differences are stored as magnitudes.
const MAGNITUDES: u8 = 0x80;

/// Whether few numbers repeat. Otherwise, as with fixed intervals, planes compress better.
fn are_random(numbers: &[u64]) -> bool {
    let mut seen = [false; 1 << 14];
    let distinct =
        numbers.iter().filter(|number| !std::mem::replace(&mut seen[**number as usize % (1 << 14)], true));
    4 * distinct.count() > 3 * numbers.len()
}

/// Returns the positions from which version 4 compresses with new entropy tables.
pub(crate) fn put_timestamps(out: &mut Vec<u8>, timestamps_ns: &[i64], is_version_4: bool) -> Vec<usize> {
    let Some(first) = timestamps_ns.first() else { return Vec::new() };
    let deltas = || timestamps_ns.windows(2).map(|pair| pair[1].wrapping_sub(pair[0]));
    let divides = |exponent: &u32| deltas().all(|delta| delta % 10_i64.pow(*exponent) == 0);
    let exponent = UNIT_EXPONENTS.into_iter().find(divides).unwrap_or(0);
    let units = deltas().map(|delta| zigzag(delta / 10_i64.pow(exponent))).collect::<Vec<_>>();
    let width = width_of(units.iter().copied().max().unwrap_or(0));
    out.push(exponent as u8);
    put_varint(out, zigzag(*first));
    if is_version_4 && width <= WIDTH_MAX && are_random(&units) {
        out.push(MAGNITUDES);
        let classes_end = out.len() + units.len();
        put_magnitudes(out, &units);
        return vec![classes_end, out.len()];
    }
    out.push(width);
    put_planes(out, &units, width);
    plane_cuts(out.len(), units.len(), width).filter(|_| is_version_4).collect()
}

/// Reads `count` timestamps.
pub(crate) fn get_timestamps(reader: &mut WireReader<'_>, count: usize) -> Result<Vec<i64>, DecodeError> {
    let Some(differences) = count.checked_sub(1) else { return Ok(Vec::new()) };
    let exponent = u32::from(reader.u8()?);
    if !UNIT_EXPONENTS.contains(&exponent) {
        return Err(reader.corrupt("unknown time unit"));
    }
    let unit = 10_i64.pow(exponent);
    let mut timestamp = unzigzag(reader.varint()?);
    let units = match reader.u8()? {
        MAGNITUDES => get_magnitudes(reader, differences)?,
        width => get_planes(reader, differences, width)?,
    };
    let mut timestamps = Vec::with_capacity(count);
    timestamps.push(timestamp);
    timestamps.extend(units.into_iter().map(|delta| {
        timestamp = timestamp.wrapping_add(unzigzag(delta).wrapping_mul(unit));
        timestamp
    }));
    Ok(timestamps)
}
