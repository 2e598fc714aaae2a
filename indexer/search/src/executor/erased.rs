//! Plans without the type of their collector, so that the executor is compiled once and not for each of them.
//! A dynamic call covers at least a part of a leaf, never a single row.

use super::remote::PeerResponse;
use crate::plan::{Collector, CollectorKey, LeafInput, Plan, RowFilter, StateMemory};
use crate::view::PackReads;
use bytes::Bytes;
use siltstone_core::NamespaceId;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::cluster::{decode, encode};
use siltstone_segment::{SegmentError, TimeOrder};
use std::any::Any;

/// Holds for every downcast: a received state is decoded by the plan, and states never move between plans.
const OWN_STATE: &str = "a plan only gets states that it created";

/// A [`Collector::State`].
pub(super) struct State(Box<dyn Any + Send>);

impl State {
    pub(super) fn into_typed<C: Collector>(self) -> C::State {
        *self.0.downcast().expect(OWN_STATE)
    }

    fn typed<C: Collector>(&self) -> &C::State {
        self.0.downcast_ref().expect(OWN_STATE)
    }

    fn typed_mut<C: Collector>(&mut self) -> &mut C::State {
        self.0.downcast_mut().expect(OWN_STATE)
    }
}

/// A [`Plan`]. Methods without a comment are those of its [`Collector`].
pub(super) trait ErasedPlan: Send + Sync {
    /// The plan's filter.
    fn filter(&self) -> &RowFilter;
    /// Encodes the plan for a peer, restricted to `range`.
    fn encode(&self, range: TimeRange) -> Option<Bytes>;
    /// Decodes a peer's response.
    fn decode_response(&self, body: &[u8]) -> Option<PeerResponse<State>>;
    /// Encodes a state for the cache.
    fn encode_state(&self, state: &State, first_bucket: i64) -> Option<Bytes>;
    /// Decodes a cached state, and numbers its buckets for this plan.
    fn decode_state(&self, bytes: &[u8], first_bucket: i64) -> Option<State>;
    /// The summary of no leaves.
    fn empty_state(&self) -> State;
    fn name(&self) -> &'static str;
    fn describes_leaves(&self) -> bool;
    fn cache_key(&self, rows: u64, bounds_ns: (i64, i64)) -> Option<CollectorKey>;
    fn is_cacheable(&self, state: &State, rows: u64) -> bool;
    fn collect(&self, input: &LeafInput<'_>, state: &mut State) -> Result<(), SegmentError>;
    fn merge(&self, state: &mut State, other: State, memory: &StateMemory);
    fn is_divisible(&self, expr: &Expr) -> bool;
    fn collect_whole(&self, namespace: NamespaceId, rows: u64, state: &mut State) -> bool;
    fn order(&self) -> Option<TimeOrder>;
    fn pack_reads(&self) -> PackReads;
    fn lookup(&self) -> Option<Expr>;
    fn remaining(&self, state: &State) -> Option<TimeRange>;
    fn is_valid(&self, state: &State) -> bool;
}

impl<C: Collector> ErasedPlan for Plan<C> {
    fn filter(&self) -> &RowFilter {
        &self.filter
    }

    fn encode(&self, range: TimeRange) -> Option<Bytes> {
        let filter = RowFilter { expr: self.filter.expr.clone(), range: self.filter.range.intersect(&range) };
        encode(&Plan { filter, collector: &self.collector }).ok()
    }

    fn decode_response(&self, body: &[u8]) -> Option<PeerResponse<State>> {
        let PeerResponse::<C::State> { segments, reads, state } = decode(body).ok()?;
        Some(PeerResponse { segments, reads, state: State(Box::new(state)) })
    }

    fn cache_key(&self, rows: u64, bounds_ns: (i64, i64)) -> Option<CollectorKey> {
        self.collector.cache_key(rows, bounds_ns)
    }

    fn is_cacheable(&self, state: &State, rows: u64) -> bool {
        self.collector.is_cacheable(state.typed::<C>(), rows)
    }

    fn encode_state(&self, state: &State, first_bucket: i64) -> Option<Bytes> {
        encode(&(first_bucket, state.typed::<C>())).ok()
    }

    fn decode_state(&self, bytes: &[u8], first_bucket: i64) -> Option<State> {
        let (cached_bucket, mut state) = decode::<(i64, C::State)>(bytes).ok()?;
        C::shift_buckets(&mut state, first_bucket - cached_bucket);
        Some(State(Box::new(state)))
    }

    fn empty_state(&self) -> State {
        State(Box::<C::State>::default())
    }

    fn name(&self) -> &'static str {
        C::NAME
    }

    fn describes_leaves(&self) -> bool {
        C::DESCRIBES_LEAVES
    }

    fn collect(&self, input: &LeafInput<'_>, state: &mut State) -> Result<(), SegmentError> {
        self.collector.collect(input, state.typed_mut::<C>())
    }

    fn merge(&self, state: &mut State, other: State, memory: &StateMemory) {
        self.collector.merge(state.typed_mut::<C>(), other.into_typed::<C>(), memory);
    }

    fn is_divisible(&self, expr: &Expr) -> bool {
        self.collector.is_divisible(expr)
    }

    fn collect_whole(&self, namespace: NamespaceId, rows: u64, state: &mut State) -> bool {
        self.collector.collect_whole(namespace, rows, state.typed_mut::<C>())
    }

    fn order(&self) -> Option<TimeOrder> {
        self.collector.order()
    }

    fn pack_reads(&self) -> PackReads {
        self.collector.pack_reads()
    }

    fn lookup(&self) -> Option<Expr> {
        self.collector.lookup()
    }

    fn remaining(&self, state: &State) -> Option<TimeRange> {
        self.collector.remaining(state.typed::<C>())
    }

    fn is_valid(&self, state: &State) -> bool {
        self.collector.is_valid(state.typed::<C>())
    }
}
