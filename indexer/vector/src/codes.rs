//! Int8 quantization: each vector is stored as signed bytes (codes) with its own scale, and a bound on the
//! error of keys estimated from them. A *key* orders like the distance but is cheaper: −cosine, −inner
//! product, or the squared distance.
//!
//! A vector is scaled so that its largest magnitude becomes 127, then rounded; for cosine it is normalized
//! first. No code is −128. A per-vector scale preserves four more bits than a global one, because the largest
//! of 384 elements of a unit vector is only about 0.2.

use crate::error::VectorError;
use crate::kernels::{CODE_LANES, Kernels, Lanes, prefetch};
use crate::space::{Metric, VectorSpace};

/// Bounds the rounding error of a key, relative to the product of the lengths.
const ROUNDING: f32 = 32.0 * f32::EPSILON;

/// Returns the number of registers in a row of codes. The last is zero-padded.
pub(crate) const fn lanes(dimension: usize) -> usize {
    dimension.div_ceil(CODE_LANES)
}

/// The quantization parameters of a row.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(crate) struct QuantizationParams {
    /// Multiplying a code by this gives the element.
    pub(crate) scale: f32,
    /// The length of the original vector.
    pub(crate) length: f32,
    /// The length of the quantization error.
    pub(crate) error: f32,
}

/// Quantizes a vector of this length into `codes`, which has [`lanes`] elements.
pub(crate) fn encode(metric: Metric, vector: &[f32], length: f32, codes: &mut [Lanes]) -> QuantizationParams {
    let unit = if metric == Metric::Cosine { 1.0 / f64::from(length) } else { 1.0 };
    let largest = vector.iter().fold(0.0_f32, |largest, element| largest.max(element.abs()));
    codes.fill(Lanes::ZERO);
    let scale = (f64::from(largest) * unit / 127.0) as f32;
    if scale == 0.0 {
        // The zero vector, or one whose elements are too small to quantize: the error is the whole length.
        return QuantizationParams { scale, length, error: length };
    }
    let mut lost = 0.0_f64;
    for (element, code) in vector.iter().zip(codes.iter_mut().flat_map(|lanes| &mut lanes.0)) {
        let element = f64::from(*element) * unit;
        *code = (element / f64::from(scale)).round().clamp(-127.0, 127.0) as i8;
        lost += (element - f64::from(*code) * f64::from(scale)).powi(2);
    }
    // Round up, because it is a bound.
    QuantizationParams { scale, length, error: lost.sqrt() as f32 * (1.0 + f32::EPSILON) }
}

/// A quantized query vector.
#[derive(Clone, Debug)]
pub(crate) struct CodedQuery {
    pub(crate) metric: Metric,
    pub(crate) codes: Vec<Lanes>,
    pub(crate) term: QuantizationParams,
    /// Its length, or 1 for cosine.
    length: f32,
}

impl CodedQuery {
    pub(crate) fn new(space: &VectorSpace, vector: &[f32]) -> Result<Self, VectorError> {
        let length = space.check(vector).map_err(|reason| VectorError::Query { reason })?;
        let metric = space.metric();
        let mut codes = vec![Lanes::ZERO; lanes(vector.len())];
        let term = encode(metric, vector, length, &mut codes);
        Ok(Self { metric, codes, term, length: if metric == Metric::Cosine { 1.0 } else { length } })
    }

    /// Estimates the key from the dot product of the codes.
    #[inline]
    pub(crate) fn estimate(&self, dot: i32, row: &QuantizationParams) -> f32 {
        let dot = dot as f32 * self.term.scale * row.scale;
        match self.metric {
            Metric::Cosine | Metric::InnerProduct => -dot,
            Metric::L2 => self.length * self.length + row.length * row.length - 2.0 * dot,
        }
    }

    /// Bounds the error of the estimate: ⟨q, v⟩ − ⟨q̂, v̂⟩ = ⟨q, v − v̂⟩ + ⟨q − q̂, v̂⟩, where each term is
    /// at most the product of the lengths.
    #[inline]
    pub(crate) fn slack(&self, row: &QuantizationParams) -> f32 {
        let length = if self.metric == Metric::Cosine { 1.0 } else { row.length };
        let dot = self.length * row.error + self.term.error * (length + row.error);
        match self.metric {
            Metric::Cosine | Metric::InnerProduct => dot + ROUNDING * self.length * length,
            Metric::L2 => 2.0 * dot + 4.0 * ROUNDING * (self.length * self.length + length * length),
        }
    }
}

/// Codes of rows, in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Codes {
    lanes: usize,
    codes: Vec<Lanes>,
    terms: Vec<QuantizationParams>,
}

impl Codes {
    pub(crate) fn new(dimension: usize) -> Self {
        Self { lanes: lanes(dimension), codes: Vec::new(), terms: Vec::new() }
    }

    pub(crate) fn reserve(&mut self, rows: usize) {
        self.codes.reserve_exact(rows * self.lanes);
        self.terms.reserve_exact(rows);
    }

    pub(crate) fn len(&self) -> usize {
        self.terms.len()
    }

    /// Quantizes a vector and appends it as the next row.
    pub(crate) fn push(&mut self, metric: Metric, vector: &[f32], length: f32) {
        let start = self.codes.len();
        self.codes.resize(start + self.lanes, Lanes::ZERO);
        self.terms.push(encode(metric, vector, length, &mut self.codes[start..]));
    }

    /// Appends a row in its stored form.
    pub(crate) fn push_stored(&mut self, codes: &[u8], term: QuantizationParams) {
        self.codes
            .extend(codes.as_chunks::<CODE_LANES>().0.iter().map(|bytes| Lanes(bytes.map(u8::cast_signed))));
        self.terms.push(term);
    }

    #[inline]
    pub(crate) fn row(&self, row: u32) -> &[Lanes] {
        &self.codes[row as usize * self.lanes..][..self.lanes]
    }

    #[inline]
    pub(crate) fn term(&self, row: u32) -> &QuantizationParams {
        &self.terms[row as usize]
    }

    /// Prefetches what comparing some rows reads. The first loop overlaps their address translations.
    #[inline]
    pub(crate) fn prefetch(&self, rows: impl Iterator<Item = u32> + Clone) {
        for row in rows.clone() {
            prefetch(std::slice::from_ref(self.term(row)));
            prefetch(&self.row(row)[..1]);
        }
        rows.for_each(|row| prefetch(&self.row(row)[1..]));
    }

    /// Estimates the key of `row` for a query.
    #[inline]
    pub(crate) fn estimate(&self, kernels: &Kernels, query: &CodedQuery, row: u32) -> f32 {
        query.estimate(kernels.dot_codes(&query.codes, self.row(row)), self.term(row))
    }

    /// Estimates the key between two rows.
    #[inline]
    pub(crate) fn between(&self, kernels: &Kernels, metric: Metric, a: u32, b: u32) -> f32 {
        let (left, right) = (self.term(a), self.term(b));
        let dot = kernels.dot_codes(self.row(a), self.row(b)) as f32 * left.scale * right.scale;
        match metric {
            Metric::Cosine | Metric::InnerProduct => -dot,
            Metric::L2 => left.length * left.length + right.length * right.length - 2.0 * dot,
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.codes.capacity() * size_of::<Lanes>() + self.terms.capacity() * size_of::<QuantizationParams>()
    }
}
