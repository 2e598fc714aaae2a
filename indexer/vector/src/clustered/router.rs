//! Yields the lists of several indexes by ascending distance of their centres.
//!
//! HNSW graphs over the centres are walked best first with one shared frontier, so a search can take as many
//! lists as it turns out to need. Each index stores its own graph. A [`SharedRouter`] replaces those of many
//! indexes, which would each cost a descent.

use super::eligible::{EligibleLists, SearchedIndex};
use super::group_walk::GroupWalk;
use super::query::PreparedQuery;
use super::shared_router::SharedRouter;
use crate::codes::Codes;
use crate::graph::{self, BuildOptions, Graph, NONE};
use crate::kernels::prefetch;
use crate::space::Metric;
use crate::threads::Threads;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Comparing this many adjacent centres costs as much as entering a graph.
pub(super) const FLAT_LISTS_MAX: usize = 768;

/// A graph is walked only if at least 1/N of its lists may be searched.
const ELIGIBLE_SHARE: usize = 4;

/// The lists of a time range are spread evenly, so the shared router finds them while they are 1/N of all.
const TIMED_SHARE: usize = 64;

const DEGREE: usize = 16;
const BUILD_EFFORT: usize = 80;
const SPREAD: f32 = 1.2;

/// The number of centres that are expanded in each graph before the graphs compete.
const SEED_EXPANSIONS: usize = 12;

/// A list is yielded once this many others are expanded too, and one more for every N that were yielded.
const SLACK_MIN: usize = 12;
const SLACK_SHARE: usize = 32;

/// The number of centres that are prefetched ahead of their comparison.
const CENTRES_AHEAD: usize = 32;

/// Builds the graph over some centres, or returns `None` if there are few.
pub(super) fn graph_over(centres: &Codes, threads: Threads) -> Option<Graph> {
    let options = BuildOptions { degree: DEGREE, effort: BUILD_EFFORT, spread: SPREAD, threads };
    (centres.len() > FLAT_LISTS_MAX).then(|| graph::build(centres, Metric::L2, &options))
}

/// The centres of an index that the shared router lacks.
#[derive(Clone, Copy)]
struct CentreSet<'a> {
    /// The number of its first centre among those of all sets.
    first: u32,
    centres: &'a Codes,
    /// `None` if its eligible centres enter the frontier without being reached from others.
    graph: Option<&'a Graph>,
    index: u32,
}

/// A centre's key above its number. Keys are not negative, so their bits order like they do.
pub(super) type Node = Reverse<u64>;

pub(super) fn node(key: f32, number: u32) -> Node {
    Reverse(u64::from(key.to_bits()) << 32 | u64::from(number))
}

pub(super) const fn key_of(node: Node) -> f32 {
    f32::from_bits((node.0 >> 32) as u32)
}

/// A walk over the lists of a search.
pub(super) struct ListWalk<'a> {
    query: &'a PreparedQuery,
    eligible: &'a [EligibleLists<'a>],
    /// Saves a cache miss for each list of a search without a filter.
    has_all: bool,
    sets: Vec<CentreSet<'a>>,
    shared: Option<GroupWalk<'a>>,
    /// The index in this search of each member of the shared router.
    members: Vec<Option<u32>>,
    seen: Vec<u64>,
    frontier: BinaryHeap<Node>,
    /// Expanded lists, each with its index. They wait here because a nearer one may still be found.
    ready: BinaryHeap<(Node, u32)>,
    yielded: usize,
    centres_compared: u64,
}

impl<'a> ListWalk<'a> {
    pub(super) fn new(
        query: &'a PreparedQuery,
        indexes: &'a [SearchedIndex<'a>],
        eligible: &'a [EligibleLists<'a>],
        router: Option<&'a SharedRouter>,
    ) -> Self {
        let mut next = 0;
        let mut member_of = |id| router?.member(id, next).inspect(|member| next = member + 1);
        let members: Vec<_> = indexes.iter().map(|searched| member_of(searched.id)).collect();
        let covered = || eligible.iter().zip(&members).filter(|(_, member)| member.is_some());
        let at_any_time: usize = covered().map(|(lists, _)| lists.count_at_any_time).sum();
        let covered: usize = covered().map(|(lists, _)| lists.count).sum();
        let router = router.filter(|router| {
            at_any_time * ELIGIBLE_SHARE >= router.list_count()
                && covered * TIMED_SHARE >= router.list_count()
        });
        let mut of_member = vec![None; router.map_or(0, |router| router.ids.len())];
        let (mut sets, mut first) = (Vec::new(), 0);
        for (number, ((searched, lists), member)) in (0..).zip(indexes.iter().zip(eligible).zip(members)) {
            if let Some(member) = member.and_then(|member| of_member.get_mut(member)) {
                *member = Some(number);
            } else if lists.count > 0 {
                let index = searched.index;
                let graph = index.graph.as_ref().filter(|_| {
                    lists.count > FLAT_LISTS_MAX && lists.count * ELIGIBLE_SHARE >= index.lists.len()
                });
                sets.push(CentreSet { first, centres: &index.centres, graph, index: number });
                first += index.lists.len() as u32;
            }
        }
        Self {
            query,
            eligible,
            has_all: eligible.iter().all(EligibleLists::has_all),
            sets,
            shared: router.map(|router| GroupWalk::new(query, router, covered as f32 / at_any_time as f32)),
            members: of_member,
            seen: vec![0; (first as usize).div_ceil(64)],
            frontier: BinaryHeap::with_capacity(SEED_EXPANSIONS * 2 * DEGREE),
            ready: BinaryHeap::with_capacity(2 * SLACK_MIN),
            yielded: 0,
            centres_compared: 0,
        }
    }

    /// Predicts how many centres [`start`](Self::start) compares.
    pub(super) fn start_centres(&self) -> usize {
        let centres = |set: &CentreSet<'_>| {
            set.graph.map_or(self.eligible[set.index as usize].count, |_| FLAT_LISTS_MAX)
        };
        self.sets.iter().map(centres).sum()
    }

    /// Must be called before [`next`](Self::next).
    pub(super) fn start(mut self) -> Self {
        let mut nodes = Vec::with_capacity(2 * FLAT_LISTS_MAX);
        (0..self.sets.len()).for_each(|set| self.seed(set, &mut nodes));
        self.frontier = nodes.into();
        self
    }

    /// Finds the first nodes of a set. A graph is searched briefly on its own, because the shared frontier
    /// would never expand a poor entry point.
    fn seed(&mut self, set: usize, nodes: &mut Vec<Node>) {
        let (CentreSet { first, centres, graph, index }, query) = (self.sets[set], self.query);
        let Some(graph) = graph else {
            let eligible = &self.eligible[index as usize];
            let lists = eligible.numbers();
            for lists in lists.chunks(CENTRES_AHEAD) {
                centres.prefetch(lists.iter().copied());
                nodes.extend(lists.iter().map(|list| node(query.centre_key(centres, *list), first + list)));
            }
            self.centres_compared += lists.len() as u64;
            return;
        };
        // Only the entry point is guaranteed to reach every centre.
        for list in [graph.descend(centres, &|list| query.centre_key(centres, list), 0), graph.entry] {
            if self.is_new(first + list) {
                self.frontier.push(node(query.centre_key(centres, list), first + list));
            }
        }
        for _ in 0..SEED_EXPANSIONS {
            let Some(nearest) = self.frontier.pop() else { break };
            self.expand(set, nearest.0 as u32 - first);
            nodes.push(nearest);
        }
        nodes.extend(self.frontier.drain());
    }

    #[inline]
    fn is_new(&mut self, number: u32) -> bool {
        let (word, bit) = (&mut self.seen[number as usize / 64], 1 << (number % 64));
        std::mem::replace(word, *word | bit) & bit == 0
    }

    /// Adds the unseen neighbors of a centre to the frontier.
    fn expand(&mut self, set: usize, list: u32) {
        let CentreSet { first, centres, graph: Some(graph), .. } = self.sets[set] else { return };
        for links in graph.base_links(list).chunks(2 * DEGREE) {
            let (mut fresh, mut count) = ([0; 2 * DEGREE], 0);
            for link in links.iter().take_while(|link| **link != NONE) {
                fresh[count] = *link;
                count += usize::from(self.is_new(first + link));
            }
            centres.prefetch(fresh[..count].iter().copied());
            for link in &fresh[..count] {
                self.frontier.push(node(self.query.centre_key(centres, *link), first + link));
            }
            self.centres_compared += count as u64;
        }
    }

    pub(super) fn centres_compared(&self) -> u64 {
        self.centres_compared + self.shared.as_ref().map_or(0, GroupWalk::centres_compared) as u64
    }

    fn locate(&self, node: Node) -> (usize, u32) {
        let set = self.sets.partition_point(|set| set.first <= node.0 as u32) - 1;
        (set, node.0 as u32 - self.sets[set].first)
    }

    /// Takes the nearest centre from the shared router or the frontier. Returns its index if the list is
    /// eligible, its list and its key.
    fn take_nearest(&mut self) -> Option<(Option<u32>, u32, f32)> {
        let key_max = self.frontier.peek().map_or(f32::INFINITY, |nearest| key_of(*nearest));
        let is_eligible = |index: u32, list| self.has_all || self.eligible[index as usize].contains(list);
        let is_wanted =
            |member: usize, list| self.members[member].is_some_and(|index| is_eligible(index, list));
        if let Some((member, list, key)) =
            self.shared.as_mut().and_then(|shared| shared.next(key_max, is_wanted))
        {
            return Some((self.members[member], list, key));
        }
        let nearest = self.frontier.pop()?;
        if let Some((set, list)) = self.frontier.peek().map(|next| self.locate(*next)) {
            prefetch(self.sets[set].graph.map_or(&[], |graph| graph.base_links(list)));
        }
        let (set, list) = self.locate(nearest);
        self.expand(set, list);
        let index = self.sets[set].index;
        Some((self.eligible[index as usize].contains(list).then_some(index), list, key_of(nearest)))
    }

    /// Returns the next list: its index, its number, and half the squared distance to its centre.
    pub(super) fn next(&mut self) -> Option<(u32, u32, f32)> {
        // The shared router has its own slack.
        let slack = if self.sets.is_empty() { 1 } else { SLACK_MIN + self.yielded / SLACK_SHARE };
        while self.ready.len() < slack
            && let Some((index, list, key)) = self.take_nearest()
        {
            if let Some(index) = index {
                self.ready.push((node(key, list), index));
            }
        }
        self.yielded += 1;
        self.ready.pop().map(|(nearest, index)| (index, nearest.0 as u32, key_of(nearest)))
    }
}
