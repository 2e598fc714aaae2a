//! Sets of pattern vectors, stored by the embedder per namespace (NS-1) and model. See `docs/internals/formats/pattern-vectors.md`.
//!
//! Vectors are quantized to 8-bit integers with a scale. This takes a quarter of the space and changes the cosine of unit vectors by about 0.003.
//! Not handled here: entry vectors (`siltstone-vector`), models, and similarity search over patterns.

use crate::envelope::{EnvelopeError, EnvelopeKind};
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{ErrorKind, ModelId};

const VECTORS: EnvelopeKind = EnvelopeKind { what: "pattern vectors", magic: *b"SLpv", version: 1 };

/// The largest quantized component.
const NUMBER_MAX: f32 = 127.0;

/// Maximum vector dimension.
pub const DIMENSION_MAX: usize = 4_096;

/// Pattern vectors, in ascending hash order.
#[derive(Clone, PartialEq, Debug)]
pub struct PatternVectors {
    stored: StoredPatternVectors,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct StoredPatternVectors {
    model: ModelId,
    dimension: u16,
    hashes: Vec<PatternHash>,
    /// Per-vector factors by which the quantized components are multiplied.
    scales: Vec<f32>,
    /// Quantized components in row-major order.
    numbers: Vec<i8>,
}

/// An error building or reading pattern vectors.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PatternVectorsError {
    /// The record envelope is invalid.
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    /// The data is inconsistent.
    #[error("invalid pattern vectors: {detail}")]
    Inconsistent {
        /// A description of the inconsistency.
        detail: &'static str,
    },
    /// A vector has the wrong dimension.
    #[error("failed to store the vector of pattern {pattern}: it has {found} dimensions, but model {model} has {dimension}")]
    Dimension {
        /// The pattern.
        pattern: PatternHash,
        /// The model.
        model: ModelId,
        /// The expected dimension.
        dimension: usize,
        /// The actual dimension.
        found: usize,
    },
    /// NaN or infinity.
    #[error("failed to store the vector of pattern {pattern}: model {model} returned a value that is not finite")]
    NotFinite {
        /// The pattern.
        pattern: PatternHash,
        /// The model.
        model: ModelId,
    },
}

impl PatternVectorsError {
    /// The kind of error, which determines how the caller handles it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Envelope(error) => error.kind(),
            Self::Inconsistent { .. } => ErrorKind::Corrupt,
            Self::Dimension { .. } | Self::NotFinite { .. } => ErrorKind::InvalidInput,
        }
    }
}

impl PatternVectors {
    /// Builds a set from a model's vectors, given in any order. If a pattern occurs twice, the first vector is kept.
    ///
    /// # Errors
    /// [`PatternVectorsError::Dimension`], [`PatternVectorsError::NotFinite`]; [`PatternVectorsError::Inconsistent`] for a dimension of 0 or above
    /// [`DIMENSION_MAX`].
    pub fn new(model: &ModelId, dimension: usize, vectors: &[(PatternHash, &[f32])]) -> Result<Self, PatternVectorsError> {
        let mut stored = StoredPatternVectors::empty(model, dimension)?;
        let mut order: Vec<usize> = (0..vectors.len()).collect();
        order.sort_by_key(|at| vectors[*at].0);
        order.dedup_by_key(|at| vectors[*at].0);
        for at in order {
            let (pattern, vector) = vectors[at];
            if vector.len() != dimension {
                return Err(PatternVectorsError::Dimension { pattern, model: model.clone(), dimension, found: vector.len() });
            }
            if !vector.iter().all(|number| number.is_finite()) {
                return Err(PatternVectorsError::NotFinite { pattern, model: model.clone() });
            }
            let scale = vector.iter().fold(0_f32, |most, number| most.max(number.abs())) / NUMBER_MAX;
            stored.hashes.push(pattern);
            stored.scales.push(scale);
            stored.numbers.extend(vector.iter().map(|number| if scale == 0.0 { 0 } else { (number / scale).round() as i8 }));
        }
        Ok(Self { stored })
    }

    /// Merges several sets of the same model (VE-1). If a pattern occurs twice, the first vector is kept.
    ///
    /// # Errors
    /// [`PatternVectorsError::Inconsistent`] if the sets differ in model or dimension, or `sets` is empty.
    pub fn join(sets: &[&Self]) -> Result<Self, PatternVectorsError> {
        let Some(first) = sets.first() else {
            return Err(PatternVectorsError::Inconsistent { detail: "no sets to merge" });
        };
        if sets.iter().any(|set| set.model() != first.model() || set.dimension() != first.dimension()) {
            return Err(PatternVectorsError::Inconsistent { detail: "cannot merge vectors from different models" });
        }
        let mut stored = StoredPatternVectors::empty(first.model(), first.dimension())?;
        let mut rows: Vec<(PatternHash, usize, usize)> =
            sets.iter().enumerate().flat_map(|(at, set)| set.hashes().iter().enumerate().map(move |(row, hash)| (*hash, at, row))).collect();
        rows.sort_unstable();
        rows.dedup_by_key(|(hash, ..)| *hash);
        for (hash, at, row) in rows {
            stored.hashes.push(hash);
            stored.scales.push(sets[at].stored.scales[row]);
            stored.numbers.extend_from_slice(sets[at].numbers(row));
        }
        Ok(Self { stored })
    }

    /// Encodes the set.
    ///
    /// # Errors
    /// [`PatternVectorsError::Envelope`] above 4 GiB.
    pub fn encode(&self) -> Result<Vec<u8>, PatternVectorsError> {
        Ok(VECTORS.encode(&self.stored)?)
    }

    /// Decodes and validates a set that spans all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, PatternVectorsError> {
        let stored: StoredPatternVectors = VECTORS.decode(bytes)?;
        let inconsistent = |detail| PatternVectorsError::Inconsistent { detail };
        let (rows, dimension) = (stored.hashes.len(), usize::from(stored.dimension));
        if dimension == 0 || dimension > DIMENSION_MAX || stored.scales.len() != rows || Some(stored.numbers.len()) != rows.checked_mul(dimension) {
            return Err(inconsistent("the lengths of hashes, scales and values do not match"));
        }
        if !stored.hashes.windows(2).all(|pair| pair[0] < pair[1]) {
            return Err(inconsistent("the hashes are not ascending"));
        }
        if !stored.scales.iter().all(|scale| scale.is_finite() && *scale >= 0.0) {
            return Err(inconsistent("a scale is negative or not finite"));
        }
        Ok(Self { stored })
    }

    /// The model that produced the vectors.
    #[must_use]
    pub const fn model(&self) -> &ModelId {
        &self.stored.model
    }

    /// The vector dimension.
    #[must_use]
    pub fn dimension(&self) -> usize {
        usize::from(self.stored.dimension)
    }

    /// The pattern hash of each row, ascending.
    #[must_use]
    pub fn hashes(&self) -> &[PatternHash] {
        &self.stored.hashes
    }

    /// The row of a pattern.
    #[must_use]
    pub fn row_of(&self, pattern: PatternHash) -> Option<usize> {
        self.stored.hashes.binary_search(&pattern).ok()
    }

    /// Heap size in bytes.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        self.stored.numbers.len() + self.stored.hashes.len() * (size_of::<PatternHash>() + size_of::<f32>())
    }

    /// The inner product of a row's vector and a query's.
    #[must_use]
    pub fn similarity(&self, row: usize, query: &QueryVector) -> f32 {
        let products = self.numbers(row).iter().zip(&query.numbers).map(|(left, right)| i32::from(*left) * i32::from(*right));
        products.sum::<i32>() as f32 * self.stored.scales[row] * query.scale
    }

    fn numbers(&self, row: usize) -> &[i8] {
        &self.stored.numbers[row * self.dimension()..][..self.dimension()]
    }
}

impl StoredPatternVectors {
    fn empty(model: &ModelId, dimension: usize) -> Result<Self, PatternVectorsError> {
        match u16::try_from(dimension) {
            Ok(stored @ 1..) if dimension <= DIMENSION_MAX => {
                Ok(Self { model: model.clone(), dimension: stored, hashes: Vec::new(), scales: Vec::new(), numbers: Vec::new() })
            }
            _ => Err(PatternVectorsError::Inconsistent { detail: "the dimension must be 1 to 4096" }),
        }
    }
}

/// A query vector, quantized so that the sum of [`DIMENSION_MAX`] products with a stored vector fits in 32 bits.
#[derive(Clone, PartialEq, Debug)]
pub struct QueryVector {
    numbers: Vec<i16>,
    scale: f32,
}

/// The largest quantized query component: 4,096 × 127 × 4,000 < 2³¹.
const QUERY_NUMBER_MAX: f32 = 4_000.0;

impl QueryVector {
    /// Quantizes a query vector. Non-finite components are treated as 0.
    #[must_use]
    pub fn new(vector: &[f32]) -> Self {
        let finite = |number: &f32| if number.is_finite() { *number } else { 0.0 };
        let scale = vector.iter().map(finite).fold(0_f32, |most, number| most.max(number.abs())) / QUERY_NUMBER_MAX;
        let numbers = vector.iter().map(finite).map(|number| if scale == 0.0 { 0 } else { (number / scale).round() as i16 }).collect();
        Self { numbers, scale }
    }

    /// Whether all components are zero.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.numbers.iter().all(|number| *number == 0)
    }
}

#[cfg(test)]
#[path = "vectors_test.rs"]
mod tests;
