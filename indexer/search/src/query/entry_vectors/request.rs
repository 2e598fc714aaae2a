//! Vector search requests and the resolution of their field and query vector.

use super::selection::is_on_deployment;
use super::target::VectorTarget;
use crate::query::QueryError;
use crate::view::NamespaceView;
use serde::{Deserialize, Serialize};
use siltstone_core::{RowAddress, VectorFault};
use siltstone_query::{DistanceRange, Expr};
use siltstone_vector::Metric;
use siltstone_vector::clustered::RECALL_DEFAULT;
use std::collections::BTreeSet;

/// A search by entry vectors.
#[derive(Clone, PartialEq, Debug)]
pub struct EntryVectorQuery {
    /// The query vector.
    pub like: VectorSource,
    /// The vector field. `None` selects the only field that the index declares, or else the only one that
    /// exists.
    pub field: Option<String>,
    /// The distance metric. `None` is the one that the index declares, or else the cosine.
    pub metric: Option<Metric>,
    /// The distances that match.
    pub distances: DistanceRange,
    /// The fraction of the true nearest rows that an approximate search aims for. `None` is the default for
    /// the cosine and for a declared field, and exact otherwise.
    pub recall: Option<f32>,
    /// Whether the farthest rows are returned instead of the nearest.
    pub is_farthest_first: bool,
    /// The search mode.
    pub way: VectorSearchMode,
}

/// Selects between exact and approximate search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum VectorSearchMode {
    /// The planner chooses.
    #[default]
    Planned,
    /// Compares every vector that passes the filter.
    Exact,
    /// Uses the layout's graph over rows under any filter, and waits for it to be built.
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
    pub(super) distances: DistanceRange,
    /// `None` if the search must be exact.
    pub(super) recall: Option<f32>,
    pub(super) is_farthest_first: bool,
    pub(super) way: VectorSearchMode,
}

impl ResolvedVectorQuery {
    /// Whether the result has the nearest rows, the only ones that graphs and GPU workers find.
    pub(super) const fn is_nearest(&self) -> bool {
        self.distances.beyond.is_none() && !self.is_farthest_first
    }

    /// The codes of GPU workers hold only directions.
    pub(super) fn can_use_gpu(&self) -> bool {
        self.is_nearest() && self.target.metric() == Metric::Cosine && self.way != VectorSearchMode::Graph
    }

    /// The upper bound for an index, which rounds differently.
    pub(super) fn index_within(&self) -> Option<f32> {
        self.distances.within.map(with_rounding)
    }
}

/// The maximum difference between a cosine distance computed by an index and the exact one.
const ROUNDING: f32 = 1e-4;

pub(super) fn with_rounding(distance: f32) -> f32 {
    distance + ROUNDING * distance.abs().max(1.0)
}

fn error(reason: String) -> QueryError {
    QueryError::EntryVectors { reason }
}

impl EntryVectorQuery {
    /// Creates a search for the nearest rows, with the default field and metric.
    #[must_use]
    pub fn nearest(like: VectorSource) -> Self {
        let (distances, way) = Default::default();
        Self { like, field: None, metric: None, distances, recall: None, is_farthest_first: false, way }
    }

    /// Whether a search with this filter is approximate and needs no segment, so that it usually takes about
    /// a millisecond.
    pub(crate) fn is_short(&self, filter: &Expr) -> bool {
        self.way == VectorSearchMode::Planned
            && self.metric.is_none_or(|metric| metric == Metric::Cosine)
            && self.recall.is_none_or(|recall| recall < 1.0)
            && self.distances.beyond.is_none()
            && !self.is_farthest_first
            && is_on_deployment(&filter.split_time().0)
    }

    /// Resolves the field and the query vector. Blocks if a row's vector must be read.
    ///
    /// # Errors
    /// [`QueryError::EntryVectors`] if the field or row does not exist, the field is ambiguous, or the
    /// dimension or metric differs.
    pub(super) fn resolve(&self, views: &[NamespaceView]) -> Result<ResolvedVectorQuery, QueryError> {
        if [self.distances.beyond, self.distances.within].into_iter().flatten().any(f32::is_nan) {
            return Err(error("the distance must be a number".to_owned()));
        }
        if let Some(recall) = self.recall.filter(|recall| !(*recall > 0.0 && *recall <= 1.0)) {
            return Err(error(format!(
                "the recall target is {recall}; expected a number above 0 and at most 1"
            )));
        }
        let all_views = views;
        let views = NamespaceView::with_distinct_vector_fields(views);
        let (field, values) = match &self.like {
            VectorSource::Vector(values) => {
                (self.field_of(views, known_fields(views)).map_err(error)?, values.clone())
            }
            VectorSource::Row(address) => self.vector_of(all_views, *address)?,
        };
        let (metric, is_declared) = self.metric_of_field(views, &field).map_err(error)?;
        // A zero vector is invalid only for the cosine metric.
        if let Some(fault) =
            VectorFault::of(&values).filter(|fault| *fault != VectorFault::Zero || metric == Metric::Cosine)
        {
            return Err(error(format!("invalid query vector: {fault}")));
        }
        for view in views {
            if let Some(dimension) =
                view.vector_dimension(&field).filter(|dimension| *dimension != values.len())
            {
                let (found, name) = (values.len(), view.name());
                return Err(error(format!(
                    "the query vector has {found} dimensions, but field {field:?} in {name:?} has \
                     {dimension}"
                )));
            }
        }
        let Self { distances, is_farthest_first, way, .. } = *self;
        let is_exact =
            way == VectorSearchMode::Exact || is_farthest_first || VectorFault::of(&values).is_some();
        let recall = self
            .recall
            .or((metric == Metric::Cosine || is_declared).then_some(RECALL_DEFAULT))
            .filter(|recall| *recall < 1.0 && !is_exact);
        Ok(ResolvedVectorQuery {
            field,
            target: VectorTarget::new(values, metric),
            distances,
            recall,
            is_farthest_first,
            way,
        })
    }

    /// Returns the metric, and whether the field is declared in every namespace that has it. Distances of
    /// different metrics cannot be merged.
    fn metric_of_field(&self, views: &[NamespaceView], field: &str) -> Result<(Metric, bool), String> {
        let (mut first, mut is_declared) = (None, true);
        for view in views.iter().filter(|view| view.vector_dimension(field).is_some()) {
            let (name, declared) = (view.name(), view.declared_vector_field(field).map(|(metric, _)| metric));
            let metric = declared.or(self.metric).unwrap_or(Metric::Cosine);
            if let Some(requested) = self.metric.filter(|requested| *requested != metric) {
                let (declared, requested) = (metric.as_str(), requested.as_str());
                return Err(format!(
                    "the index declares field {field:?} in {name:?} with metric {declared}, not \
                     {requested}; omit the metric"
                ));
            }
            let (first_name, first_metric) = *first.get_or_insert((name, metric));
            if first_metric != metric {
                let (one, other) = (first_metric.as_str(), metric.as_str());
                return Err(format!(
                    "field {field:?} has metric {one} in {first_name:?}, but {other} in {name:?}; search \
                     these namespaces separately"
                ));
            }
            is_declared &= declared.is_some();
        }
        Ok((first.map_or(Metric::Cosine, |(_, metric)| metric), is_declared))
    }

    /// Returns the requested field, or the only one. The error is a bare reason, so that callers can add
    /// context.
    fn field_of(&self, views: &[NamespaceView], mut known: Vec<String>) -> Result<String, String> {
        let Some(requested) = &self.field else {
            let is_declared =
                |field: &String| views.iter().any(|view| view.declared_vector_field(field).is_some());
            if known.iter().any(is_declared) {
                known.retain(is_declared);
            }
            return match known.len() {
                0 => Err("no entry in these namespaces has a vector".to_owned()),
                1 => Ok(known.remove(0)),
                _ => Err(format!("there are several vector fields, choose one: {}", known.join(", "))),
            };
        };
        if known.contains(requested) {
            return Ok(requested.clone());
        }
        let there = if known.is_empty() {
            "there are no vector fields".to_owned()
        } else {
            format!("available fields: {}", known.join(", "))
        };
        Err(format!("no entry in these namespaces has a vector field {requested:?}; {there}"))
    }

    fn vector_of(
        &self,
        views: &[NamespaceView],
        address: RowAddress,
    ) -> Result<(String, Vec<f32>), QueryError> {
        let view = views.iter().find(|view| view.has_chunk(address.chunk()));
        let place = if view.is_some_and(NamespaceView::has_partial_index) {
            "this index"
        } else {
            "these namespaces"
        };
        let nowhere = || error(format!("no entry in {place} has the address {address}"));
        let vectors = match view.ok_or_else(nowhere)?.entry_vectors_of(address) {
            Err(siltstone_runtime::read::ReadError::NoRow { .. }) => return Err(nowhere()),
            vectors => vectors?,
        };
        let field = self.field_of(views, vectors.iter().map(|vector| vector.field.clone()).collect());
        let field = field.map_err(|reason| error(format!("entry {address}: {reason}")))?;
        let values = vectors.into_iter().find(|vector| vector.field == field).map(|vector| vector.values);
        Ok((field, values.unwrap_or_default()))
    }
}

fn known_fields(views: &[NamespaceView]) -> Vec<String> {
    let fields: BTreeSet<&str> =
        views.iter().flat_map(NamespaceView::vector_fields).fold(BTreeSet::new(), |mut fields, field| {
            fields.insert(field);
            fields
        });
    fields.into_iter().map(str::to_owned).collect()
}
