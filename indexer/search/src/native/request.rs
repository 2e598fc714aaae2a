//! Request types, and parsers for the fields that every transport receives as text.

use super::SearchError;
use crate::query::{EntryVectorQuery, Order, VectorSource};
use siltstone_core::{CommitToken, ModelId, RowAddress};
use siltstone_cost::Micros;

/// The default and the maximum number of rows or patterns in a result.
pub(super) const LIMIT_DEFAULT: u32 = 20;
pub(crate) const LIMIT_MAX: u32 = 10_000;

/// The fields of every request: the namespaces, the query, and the required freshness.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct QueryRequest {
    /// At least one.
    pub namespaces: Vec<String>,
    /// A query, or a question in plain English where rows are searched without an order. Empty for
    /// everything.
    pub query: String,
    /// Entries from this time on.
    pub start_ns: Option<i64>,
    /// Entries before this time.
    pub end_ns: Option<i64>,
    /// The commit that the result must include.
    pub min_commit: Option<CommitToken>,
    /// For semantic search: whether to wait until every pattern has a vector.
    pub wait_pattern_vectors: bool,
    /// The model whose vectors rank; `None` for the one that serves.
    pub model: Option<ModelId>,
    /// Entries by their own vectors.
    pub entry_vectors: Option<EntryVectorQuery>,
    /// The query is rejected if its estimated cost is higher.
    pub max_cost: Option<Micros>,
    /// Whether the rows of a search or a tail report which parts of their bodies match.
    pub highlight: bool,
    /// The named index to search. Empty for the default index.
    pub index: String,
}

/// Rows, the first ones of an order.
#[derive(Clone, PartialEq, Debug)]
pub struct RowsRequest {
    /// Which.
    pub request: QueryRequest,
    /// The maximum number of rows. 0 means the query's `limit` stage, or the default.
    pub limit: u32,
    /// Which come first. [`Order::Natural`] lets the query decide, which may then be a question or ask for
    /// vectors.
    pub order: Order,
    /// For semantic search: whether to return one row per pattern.
    pub collapse_patterns: bool,
    /// With `collapse_patterns`: whether the variants of a message count as one pattern.
    pub group: bool,
    /// Whether rows include the elements of their vectors.
    pub with_entry_vectors: bool,
}

/// The patterns of rows.
#[derive(Clone, PartialEq, Debug)]
pub struct PatternsParams {
    /// Of which.
    pub request: QueryRequest,
    /// Patterns at most; 0 for 20.
    pub limit: u32,
    /// Whether the variants of a message count as one pattern.
    pub group: bool,
    /// Whether to rank by the bytes of the bodies instead of by count.
    pub rank_by_bytes: bool,
}

/// How many rows there are in each step of time.
#[derive(Clone, PartialEq, Debug)]
pub struct HistogramParams {
    /// Of which.
    pub request: QueryRequest,
    /// The width of a step; 0 lets the service choose.
    pub step_ns: i64,
}

/// Rows as they arrive.
#[derive(Clone, PartialEq, Debug)]
pub struct TailParams {
    /// Which.
    pub request: QueryRequest,
    /// The newest ones that are there, to begin with.
    pub backlog: u32,
}

impl From<QueryRequest> for RowsRequest {
    fn from(request: QueryRequest) -> Self {
        Self {
            request,
            limit: 0,
            order: Order::Natural,
            collapse_patterns: false,
            group: false,
            with_entry_vectors: false,
        }
    }
}

/// The commit that a text names; `None` for an empty one.
pub fn commit_token_of(text: &str) -> Result<Option<CommitToken>, SearchError> {
    if text.is_empty() { Ok(None) } else { Ok(Some(text.parse()?)) }
}

/// The model that a text names; `None` for an empty one.
pub fn model_id_of(text: &str) -> Result<Option<ModelId>, SearchError> {
    if text.is_empty() { Ok(None) } else { Ok(Some(ModelId::new(text)?)) }
}

/// What entries are to be like, of which exactly one is given: numbers, or an entry's address.
pub fn like_of(values: Vec<f32>, address: Option<u64>) -> Result<VectorSource, SearchError> {
    match (values.is_empty(), address) {
        (false, None) => Ok(VectorSource::Vector(values)),
        (true, Some(address)) => Ok(VectorSource::Row(RowAddress::from_u64(address))),
        (true, None) => {
            Err(SearchError::Like { what: "specify a vector, or the address of an entry that has one" })
        }
        (false, Some(_)) => {
            Err(SearchError::Like { what: "specify a vector or the address of an entry, not both" })
        }
    }
}

pub(crate) fn limit_of(limit: u32) -> Result<usize, SearchError> {
    match limit {
        0 => Ok(LIMIT_DEFAULT as usize),
        limit if limit <= LIMIT_MAX => Ok(limit as usize),
        limit => Err(SearchError::Limit { limit }),
    }
}
