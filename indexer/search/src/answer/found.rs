//! What is answered: what was found, and what is to be said beside it.

use crate::query::FoundRow;
use crate::view::Searched;
use siltstone_core::{CommitToken, ModelId};
use siltstone_runtime::costs::CostEstimate;
use std::time::Duration;

/// What was found, and what is to be said beside it.
#[derive(Clone, PartialEq, Debug)]
pub struct Answer<T> {
    /// What was found.
    pub found: T,
    /// What is to be said beside it.
    pub info: AnswerInfo,
}

/// What is to be said beside an answer.
#[derive(Clone, PartialEq, Debug)]
pub struct AnswerInfo {
    /// The view that answered.
    pub view: CommitToken,
    /// How long before that the metadata group was last heard.
    pub view_age: Duration,
    /// What the view covers, and who has searched it.
    pub searched: Searched,
    /// How long it took.
    pub elapsed: Duration,
    /// What is valid but perhaps not what was meant.
    pub hints: Vec<String>,
    /// Namespaces that were named and do not exist: they are empty.
    pub unknown_namespaces: Vec<String>,
    /// Patterns without a vector, where the order is by meaning: they rank by words alone.
    pub patterns_waiting: u64,
    /// The model whose vectors rank, where the order is by meaning.
    pub model: Option<ModelId>,
    /// Why it took longer than it should. The answer is right all the same.
    pub degraded: Vec<String>,
    /// Where vectors of entries were searched: `gpu` if the GPU pool took part, else `cpu`.
    pub ran_on: Option<&'static str>,
}

/// How a query is understood and would be answered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Explanation {
    /// The query in canonical form.
    pub canonical: String,
    /// A line a step, indented.
    pub plan: String,
    /// What it is expected to cost.
    pub estimate: CostEstimate,
}

/// Rows that arrived.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct TailFrame {
    /// Oldest first.
    pub rows: Vec<FoundRow>,
    /// Rows that were left out before these, because the caller reads too slowly.
    pub dropped: u64,
}
