//! Transposed varints: the first byte of each number, then the second byte of those that have one, and so on.
//! Continuation bits are then predictable, so long numbers compress by an eighth.

use super::Cursor;
use crate::error::SegmentError;

/// Appends numbers to `out`, and the end of each plane to `cuts`.
pub(crate) fn put_transposed(mut numbers: Vec<u64>, out: &mut Vec<u8>, cuts: &mut Vec<usize>) {
    while !numbers.is_empty() {
        numbers.retain_mut(|number| {
            out.push(*number as u8 & 0x7f | u8::from(*number > 0x7f) << 7);
            *number >>= 7;
            *number > 0
        });
        cuts.push(out.len());
    }
}

/// The caller limits `count`.
pub(crate) fn get_transposed(cursor: &mut Cursor<'_>, count: usize) -> Result<Vec<u64>, SegmentError> {
    let (mut numbers, mut unfinished) = (vec![0; count], Vec::from_iter(0..count));
    for shift in (0..u64::BITS).step_by(7) {
        let mut plane = cursor.take(unfinished.len())?.iter();
        unfinished.retain(|index| {
            let byte = plane.next().unwrap_or(&0);
            numbers[*index] |= u64::from(byte & 0x7f) << shift;
            *byte > 0x7f
        });
    }
    if unfinished.is_empty() { Ok(numbers) } else { Err(cursor.corrupt("integer overflow")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_every_length_round_trip_and_damage_is_an_error() {
        let numbers = Vec::from_iter((0..64).flat_map(|bit| [u64::MAX >> bit, 0, 1 << bit]));
        let get = |bytes: &[u8], count| get_transposed(&mut Cursor::new("test", bytes), count).ok();
        let mut bytes = Vec::new();
        put_transposed(numbers.clone(), &mut bytes, &mut Vec::new());
        assert_eq!(get(&bytes[..bytes.len() - 1], numbers.len()), None);
        assert_eq!(get(&bytes, numbers.len()), Some(numbers));
        assert_eq!(get(&[0x81, 2, 1], 2), Some(vec![129, 2]));
        assert_eq!(get(&[0xff; 11], 1), None);
    }
}
