//! Sets of pattern vectors, stored by the embedder per namespace (NS-1) and model. See
//! `docs/internals/formats/pattern-vectors.md`.
//!
//! A set has rows, and patterns with the same vector share one. A *dense* row holds a vector quantized to
//! 8-bit integers, which changes the cosine of unit vectors by about 0.003. A *token* row holds only the
//! tokens whose vectors a static model adds up. Not handled here: entry vectors (`siltstone-vector`), models,
//! and similarity search over patterns.

#[path = "vectors_codec.rs"]
mod codec;
#[path = "vectors_tokens.rs"]
mod tokens;

pub use tokens::{ROW_TOKENS_MAX, TokenVector};

use crate::envelope::EnvelopeError;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{ErrorKind, ModelId};
use tokens::TokenRows;

/// The largest quantized component.
const NUMBER_MAX: f32 = 127.0;

/// Maximum vector dimension.
pub const DIMENSION_MAX: usize = 4_096;

/// The vectors of some patterns.
#[derive(Clone, PartialEq, Debug)]
pub struct PatternVectors {
    model: ModelId,
    dimension: u16,
    /// In row order.
    hashes: Vec<PatternHash>,
    /// The number of patterns of each row. Dense rows come before token rows.
    counts: Vec<u32>,
    /// The factor of each row.
    scales: Vec<f32>,
    /// The components of the dense rows, in row-major order.
    numbers: Vec<i8>,
    tokens: TokenRows,
}

/// A pattern with the scale and components of its quantized vector.
type DenseVector<'a> = (PatternHash, f32, &'a [i8]);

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
    #[error(
        "failed to store the vector of pattern {pattern}: it has {found} dimensions, but model {model} has \
         {dimension}"
    )]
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
    #[error(
        "failed to store the vector of pattern {pattern}: model {model} returned a value that is not finite"
    )]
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

const fn inconsistent(detail: &'static str) -> PatternVectorsError {
    PatternVectorsError::Inconsistent { detail }
}

impl PatternVectors {
    /// Builds a set of dense rows from a model's vectors, given in any order. If a pattern occurs twice, the
    /// first vector is kept.
    pub fn new(
        model: &ModelId,
        dimension: usize,
        vectors: &[(PatternHash, &[f32])],
    ) -> Result<Self, PatternVectorsError> {
        let (mut scales, mut numbers) = (Vec::with_capacity(vectors.len()), Vec::new());
        for &(pattern, vector) in vectors {
            if vector.len() != dimension {
                return Err(PatternVectorsError::Dimension {
                    pattern,
                    model: model.clone(),
                    dimension,
                    found: vector.len(),
                });
            }
            if !vector.iter().all(|number| number.is_finite()) {
                return Err(PatternVectorsError::NotFinite { pattern, model: model.clone() });
            }
            let scale = vector.iter().fold(0_f32, |most, number| most.max(number.abs())) / NUMBER_MAX;
            scales.push(scale);
            numbers.extend(
                vector.iter().map(|number| if scale == 0.0 { 0 } else { (number / scale).round() as i8 }),
            );
        }
        let dense = vectors
            .iter()
            .zip(scales)
            .enumerate()
            .map(|(row, ((hash, _), scale))| (*hash, scale, &numbers[row * dimension..][..dimension]));
        Self::build(model, dimension, dense.collect(), Vec::new())
    }

    /// Builds a set of token rows, which version 1 cannot store. If a pattern occurs twice, the first
    /// vector is kept.
    pub fn of_tokens(
        model: &ModelId,
        dimension: usize,
        vectors: Vec<TokenVector<'_>>,
    ) -> Result<Self, PatternVectorsError> {
        if let Some(vector) = vectors.iter().find(|vector| !is_scale(vector.scale)) {
            return Err(PatternVectorsError::NotFinite { pattern: vector.pattern, model: model.clone() });
        }
        if vectors.iter().any(|vector| vector.tokens.len() > ROW_TOKENS_MAX) {
            return Err(inconsistent("a row has too many tokens"));
        }
        Self::build(model, dimension, Vec::new(), vectors)
    }

    /// Merges one or more sets of the same model (VE-1). If a pattern occurs twice, a dense vector is
    /// preferred, and then the first.
    pub fn join(sets: &[&Self]) -> Result<Self, PatternVectorsError> {
        Self::join_filtered(sets, &|_| true)
    }

    /// Like [`join`](Self::join), for only some patterns. Tokens that only the other patterns have are not
    /// retained.
    pub fn join_filtered(
        sets: &[&Self],
        is_kept: &dyn Fn(PatternHash) -> bool,
    ) -> Result<Self, PatternVectorsError> {
        let first = sets.first().ok_or(inconsistent("no sets to merge"))?;
        if sets.iter().any(|set| set.model != first.model || set.dimension != first.dimension) {
            return Err(inconsistent("cannot merge vectors from different models"));
        }
        let expanded: Vec<_> = sets.iter().map(|set| set.tokens.expand()).collect();
        let mut vectors = Vec::new();
        for (set, rows) in sets.iter().zip(&expanded) {
            for ((hashes, scale), tokens) in set.rows().skip(set.dense_rows()).zip(rows.iter()) {
                vectors.extend(
                    hashes.iter().filter(|pattern| is_kept(**pattern)).map(|&pattern| TokenVector {
                        pattern,
                        tokens,
                        scale,
                    }),
                );
            }
        }
        let dense = sets.iter().flat_map(|set| set.dense_vectors()).filter(|(pattern, ..)| is_kept(*pattern));
        Self::build(&first.model, first.dimension(), dense.collect(), vectors)
    }

    fn build(
        model: &ModelId,
        dimension: usize,
        mut dense: Vec<DenseVector<'_>>,
        mut vectors: Vec<TokenVector<'_>>,
    ) -> Result<Self, PatternVectorsError> {
        let dimension = check_dimension(dimension)?;
        let mut seen = FxHashSet::with_capacity_and_hasher(dense.len() + vectors.len(), Default::default());
        dense.retain(|(hash, ..)| seen.insert(*hash));
        vectors.retain(|vector| seen.insert(vector.pattern));
        drop(seen);

        // Dense rows are ordered by their lowest hash.
        dense.sort_unstable_by_key(|(hash, ..)| *hash);
        let mut lowest = FxHashMap::default();
        let mut dense: Vec<_> = dense
            .into_iter()
            .map(|vector @ (hash, scale, numbers)| {
                (*lowest.entry((scale.to_bits(), numbers)).or_insert(hash), vector)
            })
            .collect();
        dense.sort_by_key(|(lowest, _)| *lowest);
        let (mut hashes, mut counts, mut scales, mut numbers) =
            (Vec::with_capacity(dense.len() + vectors.len()), Vec::new(), Vec::new(), Vec::new());
        for row in dense.chunk_by(|left, right| left.0 == right.0) {
            let (_, (_, scale, components)) = row[0];
            hashes.extend(row.iter().map(|(_, (hash, ..))| *hash));
            counts.push(row.len() as u32);
            scales.push(scale);
            numbers.extend_from_slice(components);
        }
        let tokens = TokenRows::build(&vectors, |row| {
            hashes.extend(row.iter().map(|at| vectors[*at].pattern));
            counts.push(row.len() as u32);
            scales.push(vectors[row[0]].scale);
        });
        Ok(Self { model: model.clone(), dimension, hashes, counts, scales, numbers, tokens })
    }

    /// The model that produced the vectors.
    #[must_use]
    pub const fn model(&self) -> &ModelId {
        &self.model
    }

    /// The vector dimension.
    #[must_use]
    pub fn dimension(&self) -> usize {
        usize::from(self.dimension)
    }

    /// The patterns, in no particular order. Their hashes may be [shortened](PatternHash::shortened).
    #[must_use]
    pub fn hashes(&self) -> &[PatternHash] {
        &self.hashes
    }

    /// Heap size in bytes.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        size_of_val(&*self.hashes)
            + size_of_val(&*self.counts)
            + size_of_val(&*self.scales)
            + self.numbers.len()
            + self.tokens.heap_bytes()
    }

    /// Returns each pattern with the inner product of its vector and the query's. `token_product` returns the
    /// inner product of the query's vector and a token's, or `None` if the model has no such token.
    pub fn similarities<'a, F>(
        &'a self,
        query: &'a QueryVector,
        token_product: F,
    ) -> Result<impl Iterator<Item = (PatternHash, f32)> + use<'a, F>, PatternVectorsError>
    where
        F: FnMut(u16) -> Option<f32>,
    {
        let dense = self.numbers.chunks_exact(self.dimension()).map(|numbers| {
            let products =
                numbers.iter().zip(&query.numbers).map(|(left, right)| i32::from(*left) * i32::from(*right));
            (products.sum::<i32>() as f32, query.scale)
        });
        let sums = self
            .tokens
            .sums(token_product)
            .ok_or(inconsistent("a token is not in the model's vocabulary"))?;
        let rows = self.rows().zip(dense.chain(sums.map(|sum| (sum, 1.0))));
        Ok(rows.flat_map(|((hashes, scale), (sum, query_scale))| {
            hashes.iter().map(move |hash| (*hash, sum * scale * query_scale))
        }))
    }

    /// The patterns and the scale of each row.
    fn rows(&self) -> impl Iterator<Item = (&[PatternHash], f32)> {
        let mut start = 0;
        self.counts.iter().zip(&self.scales).map(move |(count, scale)| {
            let hashes = &self.hashes[start..][..*count as usize];
            start += hashes.len();
            (hashes, *scale)
        })
    }

    fn dense_rows(&self) -> usize {
        self.numbers.len() / self.dimension()
    }

    fn dense_vectors(&self) -> impl Iterator<Item = DenseVector<'_>> {
        let rows = self.rows().zip(self.numbers.chunks_exact(self.dimension()));
        rows.flat_map(|((hashes, scale), numbers)| hashes.iter().map(move |hash| (*hash, scale, numbers)))
    }
}

fn check_dimension(dimension: usize) -> Result<u16, PatternVectorsError> {
    if (1..=DIMENSION_MAX).contains(&dimension) {
        Ok(dimension as u16)
    } else {
        Err(inconsistent("the dimension must be 1 to 4096"))
    }
}

fn is_scale(scale: f32) -> bool {
    scale.is_finite() && scale >= 0.0
}

/// A query vector, quantized so that the sum of [`DIMENSION_MAX`] products with a stored vector fits in 32
/// bits.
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
        let scale =
            vector.iter().map(finite).fold(0_f32, |most, number| most.max(number.abs())) / QUERY_NUMBER_MAX;
        let numbers = vector
            .iter()
            .map(finite)
            .map(|number| if scale == 0.0 { 0 } else { (number / scale).round() as i16 })
            .collect();
        Self { numbers, scale }
    }

    /// The components after quantization.
    #[must_use]
    pub fn components(&self) -> Vec<f32> {
        self.numbers.iter().map(|number| f32::from(*number) * self.scale).collect()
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
