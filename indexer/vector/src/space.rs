//! Vector spaces. Vectors are comparable only if they share a namespace, source, dimension and metric.

use crate::error::{InvalidVectorReason, VectorError};
use siltstone_core::NamespaceId;

/// The maximum dimension. It is far above any model's, and keeps a row within a few blocks.
pub const DIMENSION_MAX: usize = 8_192;

/// The maximum length of a source name, in bytes.
pub const SOURCE_BYTES_MAX: usize = 255;

/// The distance metric. A smaller distance means higher similarity.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Metric {
    /// 1 − cosine: 0 for the same direction, 2 for opposite directions. Undefined for a zero vector.
    Cosine,
    /// The inner product, negated.
    InnerProduct,
    /// The Euclidean distance (not squared).
    L2,
}

impl Metric {
    /// Returns the name used in configuration and output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cosine => "cosine",
            Self::InnerProduct => "inner_product",
            Self::L2 => "l2",
        }
    }
}

/// The properties that all vectors of an index share. Vectors from different spaces are never mixed (NS-1,
/// and likewise for models).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct VectorSpace {
    namespace: NamespaceId,
    source: Box<str>,
    dimension: usize,
    metric: Metric,
}

impl VectorSpace {
    /// Creates a space. `source` is the model id, or the name of the field that supplied the vectors.
    ///
    /// # Errors
    /// [`VectorError::Space`] if the name is empty or too long, or the dimension is not between 1 and
    /// [`DIMENSION_MAX`].
    pub fn new(
        namespace: NamespaceId,
        source: &str,
        dimension: usize,
        metric: Metric,
    ) -> Result<Self, VectorError> {
        if source.is_empty() || source.len() > SOURCE_BYTES_MAX {
            return Err(VectorError::Space { reason: "the source name must be 1 to 255 bytes long" });
        }
        if dimension == 0 || dimension > DIMENSION_MAX {
            return Err(VectorError::Space { reason: "the dimension must be between 1 and 8,192" });
        }
        Ok(Self { namespace, source: source.into(), dimension, metric })
    }

    /// Returns the namespace.
    #[must_use]
    pub const fn namespace(&self) -> NamespaceId {
        self.namespace
    }

    /// The model or field.
    #[must_use]
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns the vector dimension.
    #[must_use]
    pub const fn dimension(&self) -> usize {
        self.dimension
    }

    /// Returns the distance metric.
    #[must_use]
    pub const fn metric(&self) -> Metric {
        self.metric
    }

    /// Like [`check`](Self::check) for the cosine, but with a vectorized sum, which may differ in the last
    /// bit.
    #[inline(always)]
    pub(crate) fn norm(&self, vector: &[f32]) -> Result<f32, InvalidVectorReason> {
        let ((parts, rest), mut sums) = (vector.as_chunks::<16>(), [0.0_f64; 16]);
        for part in parts {
            for lane in 0..16 {
                sums[lane] += f64::from(part[lane]) * f64::from(part[lane]);
            }
        }
        let squared = sums.iter().sum::<f64>()
            + rest.iter().map(|element| f64::from(*element) * f64::from(*element)).sum::<f64>();
        if vector.len() == self.dimension && (1e-30..1e30).contains(&squared) {
            return Ok(squared.sqrt() as f32);
        }
        Self { metric: Metric::Cosine, ..self.clone() }.check(vector)
    }

    /// Validates a vector and returns its length.
    pub(crate) fn check(&self, vector: &[f32]) -> Result<f32, InvalidVectorReason> {
        if vector.len() != self.dimension {
            return Err(InvalidVectorReason::Dimension { got: vector.len(), expected: self.dimension });
        }
        if let Some(element) = vector.iter().position(|element| !element.is_finite()) {
            return Err(InvalidVectorReason::NotFinite { element });
        }
        let squared: f64 = vector.iter().map(|element| f64::from(*element) * f64::from(*element)).sum();
        // Multiply by four, because the squared distance between two vectors must also be finite.
        if !(squared as f32 * 4.0).is_finite() {
            return Err(InvalidVectorReason::Length);
        }
        if self.metric == Metric::Cosine {
            if vector.iter().all(|element| *element == 0.0) {
                return Err(InvalidVectorReason::Zero);
            }
            // A reciprocal must be finite.
            if squared < f64::from(f32::MIN_POSITIVE) {
                return Err(InvalidVectorReason::Length);
            }
        }
        Ok(squared.sqrt() as f32)
    }
}
