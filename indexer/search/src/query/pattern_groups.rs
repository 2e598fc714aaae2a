//! Groups the stored patterns that are variants of one message, and builds a query for each group.

use super::{QueryError, RowFilter};
use crate::executor::execute;
use crate::plan::Plan;
use crate::plan::patterns::{PatternMessages, PatternTotal, PatternTotals};
use crate::view::NamespaceView;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::SharedSort;
use siltstone_core::pattern::PatternHash;
use siltstone_grouping::{VaryingWords, phrases};
use siltstone_query::{Expr, ParseOptions};

/// The maximum number of patterns that one query groups. Their messages take at most 50 MB.
pub(super) const GROUPED_MAX: usize = 50_000;
/// A group's query lists this many ids without trying phrases, and never more than the maximum, so that it
/// fits in a URL.
const IDS_FEW: usize = 8;
const IDS_MAX: usize = 100;
const PHRASES_MAX: usize = 5;
const PHRASE_BYTES_MAX: usize = 200;
/// Checking a group's phrases takes a round over the data. After this many, it is done only for groups with
/// too many ids.
const CHECKS_MAX: usize = 20;

/// The messages of patterns, with `0` for each variable.
pub(super) type Messages = FxHashMap<PatternHash, Box<str>>;

/// What distinguishes a group from a stored pattern.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PatternGroup {
    /// The number of stored patterns.
    pub variants: u64,
    /// The words of the example that are not common to the group.
    pub varying: VaryingWords,
    /// A query for the group's rows among the matches.
    pub query: String,
}

/// Restricts a filter to some patterns.
pub(super) fn of_patterns(filter: &RowFilter, hashes: impl IntoIterator<Item = PatternHash>) -> RowFilter {
    let mut hashes: Vec<PatternHash> = hashes.into_iter().collect();
    hashes.sort_unstable();
    hashes.dedup();
    let expr = if hashes.is_empty() {
        Expr::Nothing
    } else {
        Expr::And(vec![Expr::MaskedPatterns(hashes.into()), filter.expr.clone()])
    };
    RowFilter { expr, range: filter.range }
}

pub(super) fn read_messages(
    views: &[NamespaceView],
    filter: &RowFilter,
    hashes: impl IntoIterator<Item = PatternHash>,
) -> Result<Messages, QueryError> {
    execute(views, Plan { filter: of_patterns(filter, hashes), collector: PatternMessages })
}

fn message_of<'m>(messages: &'m Messages, hash: &PatternHash) -> &'m str {
    messages.get(hash).map_or("", |message| message)
}

/// Groups patterns. Each group keeps their order, and the groups are ordered by their first pattern.
pub(super) fn group(hashes: &[PatternHash], messages: &Messages, by_route: bool) -> Vec<Vec<PatternHash>> {
    let message = |at: usize| message_of(messages, &hashes[at]);
    let groups = siltstone_grouping::group((0..hashes.len()).map(message));
    let groups = if by_route { siltstone_grouping::split_by_route(groups, message) } else { groups };
    groups.into_iter().map(|group| group.into_iter().map(|at| hashes[at]).collect()).collect()
}

/// Describes the groups of one result.
pub(super) struct GroupDescriber<'a> {
    pub(super) views: &'a [NamespaceView],
    pub(super) filter: &'a RowFilter,
    pub(super) totals: &'a FxHashMap<PatternHash, PatternTotal>,
    pub(super) messages: Messages,
    pub(super) checks: usize,
}

impl GroupDescriber<'_> {
    /// The first member is the pattern of the example.
    pub(super) fn describe(&mut self, members: &[PatternHash]) -> Result<PatternGroup, QueryError> {
        let mut messages = members.iter().map(|hash| message_of(&self.messages, hash));
        let example = messages.next().unwrap_or_default();
        let varying = VaryingWords::new(example, messages);
        let template = varying.template(example);
        let query = self
            .phrase_query(members, &template)?
            .unwrap_or_else(|| any_of(&members[..members.len().min(IDS_MAX)]));
        Ok(PatternGroup { variants: members.len() as u64, varying, query })
    }

    /// Builds a query from the group's phrases, with the ids of the patterns for which they are wrong.
    /// Returns `None` if ids alone are better.
    fn phrase_query(
        &mut self,
        members: &[PatternHash],
        template: &str,
    ) -> Result<Option<String>, QueryError> {
        let can_list = members.len() <= IDS_MAX;
        // A named index may not support phrases.
        if members.len() <= IDS_FEW
            || (can_list && self.checks >= CHECKS_MAX)
            || self.views.iter().any(|view| view.index().is_some())
        {
            return Ok(None);
        }
        // In a JSON line, an escaped newline can be stored as a part of the next word.
        let phrases = phrases(template.lines().next().unwrap_or_default());
        // Words that are adjacent in the example may have a variable between them in other variants.
        let is_common = |text: &str| {
            text.len() <= PHRASE_BYTES_MAX
                && members.iter().all(|hash| message_of(&self.messages, hash).contains(text))
        };
        let parts = phrases
            .into_iter()
            .flat_map(|phrase| if is_common(phrase) { vec![phrase] } else { phrase.split(' ').collect() });
        let mut query = parts
            .filter(|part| is_common(part))
            .take(PHRASES_MAX)
            .map(|part| format!("\"{part}\""))
            .collect::<Vec<_>>()
            .join(" ");
        let Some(parsed) =
            siltstone_query::parse(&query, &ParseOptions { now_ns: 0 }).ok().filter(|_| !query.is_empty())
        else {
            return Ok(None);
        };
        self.checks += 1;
        let filter = RowFilter {
            expr: Expr::And(vec![parsed.expr, self.filter.expr.clone()]).simplify(),
            range: self.filter.range,
        };
        let found = execute(self.views, Plan { filter, collector: PatternTotals { with_outcomes: false } })?;
        let rows = |totals: &FxHashMap<PatternHash, PatternTotal>, hash: &PatternHash| {
            totals.get(hash).map_or(0, |total| total.rows)
        };
        let mut missing: Vec<PatternHash> =
            members.iter().copied().filter(|hash| rows(&found, hash) < rows(self.totals, hash)).collect();
        let is_member: FxHashSet<&PatternHash> = members.iter().collect();
        let mut extra: Vec<PatternHash> =
            found.keys().copied().filter(|hash| !is_member.contains(hash)).collect();
        if can_list && missing.len() + extra.len() >= members.len() {
            return Ok(None);
        }
        extra.shared_sort_by_key(|hash| (std::cmp::Reverse(rows(&found, hash)), *hash));
        missing.truncate(IDS_MAX);
        extra.truncate(IDS_MAX - missing.len());
        if !extra.is_empty() {
            query = format!("{query} -{}", any_of(&extra));
        }
        Ok(Some(if missing.is_empty() { query } else { format!("(({query}) OR {})", any_of(&missing)) }))
    }
}

fn any_of(hashes: &[PatternHash]) -> String {
    let clauses = hashes.iter().map(|hash| format!("pattern:{hash}")).collect::<Vec<_>>().join(" OR ");
    if hashes.len() > 1 { format!("({clauses})") } else { clauses }
}
