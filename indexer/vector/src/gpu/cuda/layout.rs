//! The structures and constants that the kernels in `cuda/scan.cu` share with the host.

use crate::codes::lanes;
use crate::gpu::TableSearch;
use crate::gpu::codes::RowTerms;
use crate::kernels::CODE_LANES;
use zerocopy::{FromBytes, Immutable, IntoBytes};

pub(super) const QUERIES_MAX: usize = 128;
pub(super) const SCAN_THREADS: u32 = 128;
pub(super) const TIGHTEN_THREADS: u32 = 256;
const GROUP_QUERIES: usize = 16;

/// An address on the device.
pub(super) type Address = u64;

#[derive(Clone, Copy, Immutable, IntoBytes)]
#[repr(C)]
pub(super) struct DevicePart {
    pub(super) high: Address,
    pub(super) low: Address,
    pub(super) times: Address,
    pub(super) terms: Address,
    pub(super) visible: Address,
    pub(super) rows: u64,
}

impl DevicePart {
    /// Returns the offsets of the arrays of a part, and its size.
    pub(super) const fn offsets(rows: u32, dimension: usize) -> (Self, usize) {
        let rows = rows as u64;
        let low = rows * (lanes(dimension) * CODE_LANES) as u64;
        let times = 2 * low;
        let terms = times + rows * size_of::<i64>() as u64;
        let visible = terms + rows * size_of::<RowTerms>() as u64;
        (Self { high: 0, low, times, terms, visible, rows }, (visible + rows.div_ceil(64) * 8) as usize)
    }

    pub(super) const fn at(self, start: Address) -> Self {
        Self {
            high: start + self.high,
            low: start + self.low,
            times: start + self.times,
            terms: start + self.terms,
            visible: start + self.visible,
            rows: self.rows,
        }
    }
}

#[derive(Clone, Copy, Default, FromBytes, Immutable, IntoBytes)]
#[repr(C)]
pub(super) struct DeviceQuery {
    times: [i64; 2],
    error: f32,
    half_length: f32,
    pub(super) radius: f32,
    limit: u32,
    pub(super) kept: u32,
    count: u32,
    pub(super) has_overflowed: u32,
    padding: u32,
}

impl DeviceQuery {
    pub(super) fn new(search: &TableSearch, radius: f32) -> Self {
        Self {
            times: [*search.times.start(), *search.times.end()],
            error: search.query.terms.error,
            half_length: 0.5 / search.query.terms.scale,
            radius,
            limit: search.limit,
            ..Self::default()
        }
    }
}

#[derive(Immutable, IntoBytes)]
#[repr(C)]
pub(super) struct DeviceBatch {
    pub(super) queries: Address,
    pub(super) query_codes: Address,
    pub(super) query_vectors: Address,
    pub(super) parts: Address,
    pub(super) selections: Address,
    pub(super) filters: Address,
    pub(super) matches: Address,
    pub(super) matches_max: u32,
    pub(super) query_count: u32,
    pub(super) words: u32,
    pub(super) step_error: f32,
    pub(super) sum_error: f32,
    pub(super) padding: u32,
}

/// Arranges the high bytes of queries as operands of the tensor cores.
///
/// A lane loads 16 of a row's next 64 bytes, and multiplies them in two halves. For each half it needs the
/// same eight bytes of two queries, interleaved in fours.
pub(super) fn query_operands(searches: &[&TableSearch], lanes: usize) -> Vec<[i8; 4]> {
    let mut operands = vec![[0; 4]; lanes * QUERIES_MAX * CODE_LANES / 4];
    for (number, search) in searches.iter().enumerate() {
        for (step, codes) in search.query.high.iter().enumerate() {
            let group = (step * QUERIES_MAX + number) / GROUP_QUERIES;
            for (four, bytes) in codes.0.as_chunks::<4>().0.iter().enumerate() {
                let half = 2 * group + four / 2 % 2;
                let lane = number % 8 * 4 + four / 4;
                let register = four % 2 * 2 + number / 8 % 2;
                operands[(half * 32 + lane) * 4 + register] = *bytes;
            }
        }
    }
    operands
}
