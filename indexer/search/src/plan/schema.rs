//! Collectors that describe leaves instead of their matches.

use super::{Collector, LeafInput, StateMemory};
use crate::view::PackReads;
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;
use siltstone_query::Expr;
use siltstone_segment::SegmentError;
use std::collections::BTreeSet;

/// Collects field names.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Names {
    Attributes,
    /// Attributes and body fields. The list may be incomplete without being marked as such.
    All,
}

/// Field names.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct NameSet {
    pub(crate) names: BTreeSet<String>,
    /// Whether a leaf has too many attributes to list them.
    pub(crate) is_incomplete: bool,
}

impl Collector for Names {
    const NAME: &'static str = "field names";
    const DESCRIBES_LEAVES: bool = true;
    type State = NameSet;

    fn collect(&self, input: &LeafInput<'_>, state: &mut NameSet) -> Result<(), SegmentError> {
        let names = match self {
            Self::Attributes => input.leaf.attribute_names()?,
            Self::All => Some(input.leaf.field_names()?),
        };
        self.merge(
            state,
            NameSet { is_incomplete: names.is_none(), names: names.unwrap_or_default() },
            input.memory,
        );
        Ok(())
    }

    fn merge(&self, state: &mut NameSet, other: NameSet, _: &StateMemory) {
        state.names.extend(other.names);
        state.is_incomplete |= other.is_incomplete;
    }
}

/// Describes how each leaf would evaluate the filter.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Explain;

impl Collector for Explain {
    const NAME: &'static str = "explain";
    const DESCRIBES_LEAVES: bool = true;
    /// The namespace, the row count and the plan of each leaf.
    type State = Vec<(NamespaceId, u64, String)>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        state.push((input.namespace, input.leaf.row_count(), input.leaf.explain(input.expr)?.to_string()));
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }
}

/// Opens leaves, so that they are in memory when a query needs them.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Warm;

impl Collector for Warm {
    const NAME: &'static str = "warm";
    type State = ();

    fn collect(&self, input: &LeafInput<'_>, (): &mut ()) -> Result<(), SegmentError> {
        input.leaf.count(&Expr::All).map(drop)
    }

    fn pack_reads(&self) -> PackReads {
        PackReads::Scattered
    }

    fn merge(&self, (): &mut (), (): (), _: &StateMemory) {}
}
