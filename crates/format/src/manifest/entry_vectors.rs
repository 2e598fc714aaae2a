//! Entry vectors: the vector fields of a namespace and their indexes.

use super::{ByteRange, CheckedRange, ChunkList};
use serde::{Deserialize, Serialize};
use siltstone_core::{ObjectId, VectorIndexId};

/// Maximum length of a vector field name in bytes.
pub const VECTOR_FIELD_LEN_MAX: usize = 255;

/// Maximum number of vector fields per namespace. Each field has its own indexes.
pub const VECTOR_FIELDS_MAX: usize = 32;

/// A vector field in a namespace. It is declared by the first entry that uses it and never changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct VectorFieldRecord {
    /// Its name, 1 to [`VECTOR_FIELD_LEN_MAX`] bytes.
    pub name: String,
    /// The vector dimension, 1 to [`DIMENSION_MAX`](crate::vectors::DIMENSION_MAX).
    pub dimension: u16,
}

/// An index over one vector field in sealed chunks of one namespace (NS-1), stored as a byte range of an object. A chunk is in at most one index
/// per field. Row addresses never change, so the underlying packs can be merged without affecting the index.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct VectorIndexRecord {
    /// Its id, from a block allocated to its object's epoch.
    pub id: VectorIndexId,
    /// The object that contains it.
    pub object: ObjectId,
    /// The field.
    pub field: String,
    /// The field's vector dimension.
    pub dimension: u16,
    /// Number of vectors.
    pub vectors: u32,
    /// The location of its vectors' row addresses.
    pub addresses: CheckedRange,
    /// The location of the index.
    pub range: ByteRange,
    /// The chunks it covers, some of which may have no vectors.
    pub chunks: ChunkList,
}
