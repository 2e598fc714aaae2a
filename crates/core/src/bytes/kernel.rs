//! Reads, compares and copies a fixed number of bytes. Safe equivalents need more bounds checks.

use std::ops::Range;

/// Copying this many bytes and dropping the excess is faster than a call to copy fewer.
pub const SHORT_BYTES: usize = 32;

/// Returns the `N` bytes from a position, if a text has them.
#[inline(always)]
pub(super) fn array_at<const N: usize>(text: &[u8], at: usize) -> Option<&[u8; N]> {
    // SAFETY: the condition implies `at + N <= text.len()`, and byte arrays need no alignment.
    (at < text.len().saturating_sub(N - 1)).then(|| unsafe { &*text.as_ptr().add(at).cast() })
}

/// Appends a range of some bytes.
#[inline(always)]
pub fn append_range(bytes: &[u8], range: Range<usize>, out: &mut Vec<u8>) {
    let (start, length) = (out.len(), range.end.wrapping_sub(range.start));
    if length <= SHORT_BYTES
        && let Some(short) = array_at::<SHORT_BYTES>(bytes, range.start)
        && let Some(spare) = out.spare_capacity_mut().first_chunk_mut::<SHORT_BYTES>()
    {
        spare.write_copy_of_slice(short);
        // SAFETY: at least `length` bytes after the old end were just initialized.
        unsafe { out.set_len(start + length) };
    } else {
        append_long(bytes, range, out);
    }
}

#[cold]
fn append_long(bytes: &[u8], range: Range<usize>, out: &mut Vec<u8>) {
    out.extend_from_slice(&bytes[range]);
}

/// Starts loading the first kilobyte of a slice into the processor's cache, so that the misses of many small
/// allocations overlap. Does nothing on architectures other than x86-64.
#[inline]
pub fn prefetch<T>(items: &[T]) {
    const LINE_BYTES: usize = 64;
    let start = items.as_ptr().cast::<i8>();
    let end = start.wrapping_add(size_of_val(items).min(1 << 10));
    let mut line = start.map_addr(|address| address / LINE_BYTES * LINE_BYTES);
    while line < end && !items.is_empty() {
        // SAFETY: every x86-64 processor has SSE, and a prefetch never faults.
        #[cfg(target_arch = "x86_64")]
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(line);
        }
        line = line.wrapping_add(LINE_BYTES);
    }
}

#[cfg(not(target_arch = "x86_64"))]
pub(super) use portable as matches;

/// Sets bit `i` if byte `i` is in any inclusive range. Selecting wider registers at run time would cost more
/// than the comparison.
#[cfg(target_arch = "x86_64")]
#[inline(always)]
pub(super) fn matches<const N: usize>(block: &[u8; 16], ranges: [[u8; 2]; N]) -> u32 {
    use std::arch::x86_64::*;
    // SAFETY: every x86-64 processor has SSE2, and the unaligned load reads exactly the block.
    unsafe {
        let bytes = _mm_loadu_si128(block.as_ptr().cast());
        let mut found = _mm_setzero_si128();
        for [first, last] in ranges {
            let above = _mm_sub_epi8(bytes, _mm_set1_epi8(first as i8));
            let clamped = _mm_min_epu8(above, _mm_set1_epi8((last - first) as i8));
            found = _mm_or_si128(found, _mm_cmpeq_epi8(above, clamped));
        }
        _mm_movemask_epi8(found) as u32
    }
}

#[cfg(any(test, not(target_arch = "x86_64")))]
#[inline(always)]
pub(super) fn portable<const N: usize>(block: &[u8; 16], ranges: [[u8; 2]; N]) -> u32 {
    let mut flags = [0_u8; 16];
    for [first, last] in ranges {
        for (flag, byte) in flags.iter_mut().zip(block) {
            *flag |= u8::from(byte.wrapping_sub(first) <= last - first);
        }
    }
    // The multiplication moves bit `8 * i` to bit `56 + i`.
    let gather = |half: u128| ((half as u64).wrapping_mul(0x0102_0408_1020_4080) >> 56) as u32;
    let flags = u128::from_le_bytes(flags);
    gather(flags) | gather(flags >> 64) << 8
}
