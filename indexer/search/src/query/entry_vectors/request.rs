//! Vector search requests and the resolution of their field and query vector.

use super::VectorTarget;
use crate::query::QueryError;
use crate::view::NamespaceView;
use siltstone_core::{RowAddress, VectorFault};
use siltstone_vector::Metric;

/// A search by entry vectors.
#[derive(Clone, PartialEq, Debug)]
pub struct EntryVectorQuery {
    /// The query vector.
    pub like: VectorSource,
    /// The vector field. `None` selects the only field that exists.
    pub field: Option<String>,
    /// The distance metric.
    pub metric: Metric,
    /// If set, only vectors closer than this match.
    pub within: Option<f32>,
    /// The search mode.
    pub way: VectorSearchMode,
}

/// Selects between exact and graph search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum VectorSearchMode {
    /// The planner chooses.
    #[default]
    Planned,
    /// Compares every vector that passes the filter.
    Exact,
    /// Uses the graph if the index has one.
    Graph,
}

/// The source of a query vector.
#[derive(Clone, PartialEq, Debug)]
pub enum VectorSource {
    /// An explicit vector.
    Vector(Vec<f32>),
    /// The vector of the entry at this address.
    Row(RowAddress),
}

/// A vector search with its field and query vector resolved.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct ResolvedVectorQuery {
    /// The field.
    pub(super) field: String,
    /// The query vector and metric.
    pub(super) target: VectorTarget,
    /// If set, only vectors closer than this match.
    pub(super) within: Option<f32>,
    /// The search mode.
    pub(super) way: VectorSearchMode,
}

fn error(reason: String) -> QueryError {
    QueryError::EntryVectors { reason }
}

impl EntryVectorQuery {
    /// Resolves the field and the query vector. Blocks if a row's vector must be read.
    ///
    /// # Errors
    /// [`QueryError::EntryVectors`] if the field or row does not exist, the field is ambiguous, or the dimension differs.
    pub(super) fn resolve(&self, views: &[NamespaceView]) -> Result<ResolvedVectorQuery, QueryError> {
        if self.within.is_some_and(f32::is_nan) {
            return Err(error("the distance must be a number".to_owned()));
        }
        let (field, values) = match &self.like {
            VectorSource::Vector(values) => (self.field_of(known_fields(views)).map_err(error)?, values.clone()),
            VectorSource::Row(address) => self.vector_of(views, *address)?,
        };
        // A zero vector is invalid only for the cosine metric.
        if let Some(fault) = VectorFault::of(&values).filter(|fault| *fault != VectorFault::Zero || self.metric == Metric::Cosine) {
            return Err(error(format!("invalid query vector: {fault}")));
        }
        for view in views {
            if let Some(dimension) = view.vector_dimension(&field).filter(|dimension| *dimension != values.len()) {
                let (found, name) = (values.len(), view.name());
                return Err(error(format!("the query vector has {found} dimensions, but field {field:?} in {name:?} has {dimension}")));
            }
        }
        Ok(ResolvedVectorQuery { field, target: VectorTarget::new(values, self.metric), within: self.within, way: self.way })
    }

    /// Returns the requested field, or the only one. The error is a bare reason, so that callers can add context.
    fn field_of(&self, mut known: Vec<String>) -> Result<String, String> {
        let Some(asked) = &self.field else {
            return match known.len() {
                0 => Err("no entry in these namespaces has a vector".to_owned()),
                1 => Ok(known.remove(0)),
                _ => Err(format!("there are several vector fields, choose one: {}", known.join(", "))),
            };
        };
        if known.contains(asked) {
            return Ok(asked.clone());
        }
        let there = if known.is_empty() { "there are no vector fields".to_owned() } else { format!("available fields: {}", known.join(", ")) };
        Err(format!("no entry in these namespaces has a vector field {asked:?}; {there}"))
    }

    fn vector_of(&self, views: &[NamespaceView], address: RowAddress) -> Result<(String, Vec<f32>), QueryError> {
        let view = views.iter().find(|view| view.has_chunk(address.chunk()));
        let nowhere = || error(format!("no entry in these namespaces has the address {address}"));
        let vectors = match view.ok_or_else(nowhere)?.entry_vectors_of(address) {
            Err(siltstone_runtime::read::ReadError::NoRow { .. }) => return Err(nowhere()),
            vectors => vectors?,
        };
        let field = self.field_of(vectors.iter().map(|vector| vector.field.clone()).collect());
        let field = field.map_err(|reason| error(format!("entry {address}: {reason}")))?;
        let values = vectors.into_iter().find(|vector| vector.field == field).map(|vector| vector.values);
        Ok((field, values.unwrap_or_default()))
    }
}

fn known_fields(views: &[NamespaceView]) -> Vec<String> {
    let mut fields: Vec<String> = views.iter().flat_map(NamespaceView::vector_fields).map(str::to_owned).collect();
    fields.sort_unstable();
    fields.dedup();
    fields
}
