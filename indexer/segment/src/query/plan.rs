//! Query plans: an expression annotated with dictionary entries. Keys are looked up first, so that the work
//! can be ordered by cardinality.

use super::body::BodyMatch;
use super::candidates::Candidates;
use super::ids::IdFilter;
use super::prose::ProsePhrase;
use super::span::SpanMatch;
use super::{Evaluator, MatchSet, PatternSet, field};
use crate::dictionary::{KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;

use crate::leaf::LeafPlan;
use rustc_hash::FxHashMap;
use siltstone_query::{Expr, Field, LineRegex, Needle, SpanWord, Text, TimeRange};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

/// A plan node with an upper bound on its rows.
#[derive(Debug)]
pub(crate) struct Node<'e> {
    pub(crate) expr: &'e Expr,
    pub(crate) kind: NodeKind<'e>,
    /// An upper bound on the row count; exact if `is_exact` is set.
    pub(crate) rows: u64,
    pub(crate) is_exact: bool,
}

/// The operation of a plan node.
#[derive(Debug)]
pub(crate) enum NodeKind<'e> {
    Nothing,
    All,
    /// The union of keys' postings.
    Keys(Vec<KeyEntry>),
    /// A phrase, with the dictionary entry of each word.
    Phrase(&'e [String], Vec<KeyEntry>),
    /// A phrase within an attribute.
    Prose(ProsePhrase<'e>),
    Time(TimeRange),
    /// Whole patterns.
    Patterns(PatternSet),
    /// A field of the body.
    Body(BodyMatch<'e>),
    Substring(&'e Needle, Arc<Candidates>),
    /// A phrase in a segment without positions.
    MaskedPhrase(&'e [String], Arc<Candidates>),
    /// The ids of unmasked patterns, and the rows that may have them.
    Unmasked(&'e [siltstone_core::pattern::PatternHash], MatchSet),
    /// Matches that were found while planning, as those of very many keys.
    Found(Arc<MatchSet>),
    /// Id tokens, which are not in the dictionary.
    Ids(IdFilter),
    Span(SpanMatch<'e>),
    /// A regular expression, and the rows that have a substring that it requires.
    Regex(&'e LineRegex, Box<Node<'e>>),
    /// Words, and the rows that may have them with escapes.
    Unescaped(&'e Text, Arc<MatchSet>),
    And(Vec<Node<'e>>),
    Or(Vec<Node<'e>>),
    Not(Box<Node<'e>>),
    /// A subexpression that occurs several times.
    Shared(Rc<SharedNode<'e>>),
}

/// A node that is planned and evaluated once for all its occurrences.
#[derive(Debug)]
pub(crate) struct SharedNode<'e> {
    pub(super) node: Node<'e>,
    pub(super) found: RefCell<Option<MatchSet>>,
}

/// The repeated subexpressions of a query, each with its node once it is planned.
type SharedNodes<'e> = FxHashMap<&'e Expr, Option<Rc<SharedNode<'e>>>>;

impl<'e> Evaluator<'_> {
    /// Plans an expression by looking up its keys.
    pub(crate) fn plan(&self, expr: &'e Expr) -> Result<Node<'e>, SegmentError> {
        self.plan_part(expr, &mut expr.repeated().into_iter().map(|(part, _)| (part, None)).collect())
            .map(|node| self.restrict(node))
    }

    fn plan_part(&self, expr: &'e Expr, shared: &mut SharedNodes<'e>) -> Result<Node<'e>, SegmentError> {
        let planned = match shared.get(expr) {
            None => return self.plan_once(expr, shared),
            Some(Some(planned)) => Rc::clone(planned),
            Some(None) => {
                let planned =
                    Rc::new(SharedNode { node: self.plan_once(expr, shared)?, found: RefCell::default() });
                shared.insert(expr, Some(Rc::clone(&planned)));
                planned
            }
        };
        Ok(Node {
            expr,
            rows: planned.node.rows,
            is_exact: planned.node.is_exact,
            kind: NodeKind::Shared(planned),
        })
    }

    fn plan_once(&self, expr: &'e Expr, shared: &mut SharedNodes<'e>) -> Result<Node<'e>, SegmentError> {
        let total = self.reader.row_count();
        let node = |kind, rows, is_exact| Node { expr, kind, rows, is_exact };
        let nothing = || node(NodeKind::Nothing, 0, true);
        let planned = match expr {
            Expr::All => node(NodeKind::All, total, true),
            Expr::Nothing => nothing(),
            Expr::Namespace(_) | Expr::Staged(_) => {
                return Err(SegmentError::Unfolded { part: "a condition of a namespace or a stage" });
            }
            Expr::Text(text) => {
                let bodies = self.or(expr, self.plan_bodies(expr, text)?, self.plan_unescaped(expr, text)?);
                self.or(expr, bodies, self.plan_prose(expr, text, None)?)
            }
            Expr::Contains(needle) => self.plan_substring(expr, needle)?,
            Expr::Regex(regex) => {
                let any = regex
                    .required()
                    .iter()
                    .map(|needle| self.plan_substring(expr, needle))
                    .collect::<Result<Vec<_>, _>>()?;
                let candidates =
                    if any.is_empty() { node(NodeKind::All, total, true) } else { self.unite(expr, any) };
                let rows = candidates.rows;
                if rows == 0 {
                    nothing()
                } else {
                    node(NodeKind::Regex(regex, Box::new(candidates)), rows, false)
                }
            }
            Expr::Boost(part, _) => self.plan_part(part, shared)?,
            Expr::Field(name, predicate) | Expr::FieldOrWords(name, predicate) => {
                let entries = field::entries(&self.reader.dictionary, name, predicate)?;
                let whole = if let Field::Attribute(_) = name {
                    self.keys(expr, entries)?
                } else {
                    self.disjoint_keys(expr, entries)?
                };
                let within = match (expr, predicate.words()) {
                    (Expr::FieldOrWords(Field::Attribute(name), _), Some(text)) => {
                        self.plan_prose(expr, &text, Some(name))?
                    }
                    _ => None,
                };
                let found = self.or(expr, whole, within);
                self.or_in_body(found, name, predicate)?
            }
            Expr::Severity(first, last) => {
                self.disjoint_keys(expr, field::severities(&self.reader.dictionary, *first, *last)?)?
            }
            Expr::Time(range) => {
                let (rows, is_exact) = self.count_time(range);
                if rows == 0 { nothing() } else { node(NodeKind::Time(*range), rows, is_exact) }
            }
            Expr::Patterns(hashes) | Expr::MaskedPatterns(hashes) => self.plan_patterns(expr, hashes)?,
            Expr::And(parts) => {
                // A substring search scans all patterns, so plan it only if the other parts match anything.
                let (late, early) = parts.iter().partition::<Vec<_>, _>(|part| contains_text(part));
                let mut nodes = early.into_iter().map(|part| self.plan_part(part, shared)).collect::<Result<
                    Vec<_>,
                    _,
                >>(
                )?;
                if nodes.iter().any(|node| node.rows == 0) {
                    return Ok(nothing());
                }
                for part in late {
                    nodes.push(self.plan_part(part, shared)?);
                }
                nodes.retain(|node| !matches!(node.kind, NodeKind::All));
                // Order by ascending row count. Nodes that read values come later, so they read only the
                // remaining chunks. Exclusions come last, when few rows are left.
                // The bound of a substring is whole chunks, but it usually leaves few lines to assemble.
                let is_exclusion = |node: &Node<'_>| matches!(node.kind, NodeKind::Not(_));
                let scans_substring = nodes.iter().any(|node| {
                    contains_text(node.expr)
                        && node.reads_values()
                        && !node.reads_lines()
                        && !is_exclusion(node)
                });
                nodes.sort_by_key(|node| {
                    (
                        is_exclusion(node),
                        scans_substring && node.reads_lines(),
                        node.reads_values(),
                        node.rows,
                    )
                });
                let rows = nodes.iter().map(|node| node.rows).min().unwrap_or(total);
                match nodes.len() {
                    _ if rows == 0 => nothing(),
                    0 => node(NodeKind::All, total, true),
                    1 => nodes.swap_remove(0),
                    _ => node(NodeKind::And(nodes), rows, false),
                }
            }
            Expr::Or(parts) => {
                let nodes =
                    parts.iter().map(|part| self.plan_part(part, shared)).collect::<Result<Vec<_>, _>>()?;
                self.unite(expr, nodes)
            }
            Expr::Not(part) => {
                let inner = self.plan_part(part, shared)?;
                let (rows, is_exact) =
                    if inner.is_exact { (total - inner.rows.min(total), true) } else { (total, false) };
                if rows == 0 { nothing() } else { node(NodeKind::Not(Box::new(inner)), rows, is_exact) }
            }
        };
        // A condition that all rows satisfy, such as a time range that covers them, needs no evaluation.
        let is_all = planned.is_exact && planned.rows == total && total > 0;
        Ok(if is_all { node(NodeKind::All, total, true) } else { planned })
    }

    fn plan_substring(&self, expr: &'e Expr, needle: &'e Needle) -> Result<Node<'e>, SegmentError> {
        Ok(Node::of_candidates(expr, self.needle_candidates(needle)?, |found| {
            NodeKind::Substring(needle, found)
        }))
    }

    /// Plans a text search in bodies.
    pub(super) fn plan_bodies(&self, expr: &'e Expr, text: &'e Text) -> Result<Node<'e>, SegmentError> {
        match text {
            Text::Term(term) => self.plan_word(expr, &SpanWord::Term(term.clone())),
            Text::Prefix(prefix) => self.plan_word(expr, &SpanWord::Prefix(prefix.clone())),
            Text::Matching(matcher) => self.plan_word(expr, &SpanWord::Matching(matcher.clone())),
            Text::Span(span) => self.plan_span(expr, span),
            Text::Phrase(words) if self.reader.is_masked() => {
                Ok(Node::of_candidates(expr, self.phrase_candidates(words)?, |found| {
                    NodeKind::MaskedPhrase(words, found)
                }))
            }
            Text::Phrase(words) => {
                let entries = words.iter().map(|word| self.token(word)).collect::<Result<Vec<_>, _>>()?;
                let mut rows = self.reader.row_count();
                for entry in &entries {
                    rows = rows.min(self.count_entry(entry)?.0);
                }
                let kind = if rows == 0 { NodeKind::Nothing } else { NodeKind::Phrase(words, entries) };
                Ok(Node { expr, kind, rows, is_exact: rows == 0 })
            }
        }
    }

    pub(super) fn or(&self, expr: &'e Expr, node: Node<'e>, other: Option<Node<'e>>) -> Node<'e> {
        match other {
            None => node,
            Some(other) => self.unite(expr, vec![node, other]),
        }
    }

    pub(super) fn unite(&self, expr: &'e Expr, mut nodes: Vec<Node<'e>>) -> Node<'e> {
        nodes.retain(|node| node.rows > 0);
        let rows = nodes.iter().map(|node| node.rows).sum::<u64>().min(self.reader.row_count());
        let has_all = nodes.iter().any(|node| matches!(node.kind, NodeKind::All));
        let is_exact = nodes.is_empty() || (nodes.len() == 1 && nodes[0].is_exact) || has_all;
        Node { expr, kind: if rows == 0 { NodeKind::Nothing } else { NodeKind::Or(nodes) }, rows, is_exact }
    }

    /// Plans the union of the keys' postings.
    pub(super) fn keys(&self, expr: &'e Expr, entries: Vec<KeyEntry>) -> Result<Node<'e>, SegmentError> {
        let may_meet = entries.len() > 1;
        let node = self.disjoint_keys(expr, entries)?;
        Ok(Node { is_exact: node.is_exact && !may_meet, ..node })
    }

    /// Like [`keys`](Self::keys), for keys with disjoint rows, whose counts add up.
    fn disjoint_keys(&self, expr: &'e Expr, mut entries: Vec<KeyEntry>) -> Result<Node<'e>, SegmentError> {
        let mut rows = 0;
        let mut is_exact = true;
        for entry in &entries {
            let (count, is_entry_exact) = self.count_entry(entry)?;
            rows += count;
            is_exact &= is_entry_exact;
        }
        entries.retain(|entry| *entry != KeyEntry::default());
        let kind = if entries.is_empty() { NodeKind::Nothing } else { NodeKind::Keys(entries) };
        Ok(Node { expr, kind, rows: rows.min(self.reader.row_count()), is_exact })
    }

    /// Returns an upper bound on a key's row count, and whether it is exact.
    pub(super) fn count_entry(&self, entry: &KeyEntry) -> Result<(u64, bool), SegmentError> {
        let by_rows = self.reader.rows_len(&entry.rows)?;
        let by_words = self.reader.word_rows(&entry.words)?;
        if by_rows.max(by_words) > self.reader.row_count() {
            return Err(SegmentError::corrupt("dictionary", "key has more rows than its segment"));
        }
        Ok((by_rows + by_words, entry.rows == RowsRef::None || entry.words == WordsRef::None))
    }
}

/// Returns whether an expression contains a substring search.
fn contains_text(expr: &Expr) -> bool {
    match expr {
        Expr::Contains(_) | Expr::Regex(_) => true,
        Expr::And(parts) | Expr::Or(parts) => parts.iter().any(contains_text),
        Expr::Not(part) | Expr::Boost(part, _) => contains_text(part),
        _ => false,
    }
}

impl<'e> Node<'e> {
    fn of_candidates(
        expr: &'e Expr,
        candidates: Arc<Candidates>,
        kind: impl FnOnce(Arc<Candidates>) -> NodeKind<'e>,
    ) -> Self {
        let (rows, is_exact) = (candidates.rows, candidates.chunks.is_empty());
        Self { expr, kind: if rows == 0 { NodeKind::Nothing } else { kind(candidates) }, rows, is_exact }
    }

    /// Splits a conjunction into its conditions on body fields and its other parts, if those are lookups.
    /// Otherwise returns the whole node, so that the conditions narrow the work of the other parts.
    pub(super) fn split_bodies(&self) -> (Vec<&BodyMatch<'e>>, Vec<&Self>) {
        let (mut bodies, mut rest) = (Vec::new(), Vec::new());
        for part in if let NodeKind::And(parts) = &self.kind { parts } else { std::slice::from_ref(self) } {
            match &part.kind {
                NodeKind::Body(body) => bodies.push(body),
                _ if part.is_lookup() => rest.push(part),
                _ => return (Vec::new(), vec![self]),
            }
        }
        (bodies, rest)
    }

    /// Returns whether evaluation only combines postings and sets of patterns.
    fn is_lookup(&self) -> bool {
        match &self.kind {
            NodeKind::All | NodeKind::Keys(_) | NodeKind::Patterns(_) | NodeKind::Found(_) => true,
            NodeKind::Substring(..) | NodeKind::MaskedPhrase(..) => self.is_exact,
            NodeKind::Or(parts) => parts.iter().all(Node::is_lookup),
            _ => false,
        }
    }

    /// Returns whether evaluation reads row values, which costs more than any lookup in the segment.
    pub(super) fn reads_values(&self) -> bool {
        match &self.kind {
            NodeKind::Shared(shared) => shared.node.reads_values(),
            NodeKind::Substring(..) | NodeKind::MaskedPhrase(..) => !self.is_exact,
            NodeKind::Unmasked(..)
            | NodeKind::Body(_)
            | NodeKind::Ids(_)
            | NodeKind::Regex(..)
            | NodeKind::Unescaped(..) => true,
            NodeKind::And(parts) | NodeKind::Or(parts) => parts.iter().any(Node::reads_values),
            NodeKind::Not(part) => part.reads_values(),
            _ => false,
        }
    }

    /// Returns whether evaluation usually assembles lines, which count toward the row limit of a query.
    fn reads_lines(&self) -> bool {
        match &self.kind {
            NodeKind::Shared(shared) => shared.node.reads_lines(),
            NodeKind::Regex(..) | NodeKind::Unescaped(..) | NodeKind::Span(_) | NodeKind::Prose(_) => true,
            NodeKind::And(parts) | NodeKind::Or(parts) => parts.iter().any(Node::reads_lines),
            NodeKind::Not(part) => part.reads_lines(),
            _ => false,
        }
    }

    /// Discards the results of shared nodes, which are only valid for the chunks that were evaluated.
    pub(super) fn reset(&self) {
        match &self.kind {
            NodeKind::Shared(shared) if shared.found.take().is_some() => shared.node.reset(),
            NodeKind::And(parts) | NodeKind::Or(parts) => parts.iter().for_each(Node::reset),
            NodeKind::Not(part) => part.reset(),
            _ => {}
        }
    }

    /// Describes the plan for users.
    pub(crate) fn explain(&self) -> LeafPlan {
        let parts = match &self.kind {
            NodeKind::And(parts) | NodeKind::Or(parts) => parts.iter().map(Node::explain).collect(),
            NodeKind::Not(part) => vec![part.explain()],
            NodeKind::Shared(shared) => vec![shared.node.explain()],
            _ => Vec::new(),
        };
        let action = match &self.kind {
            NodeKind::Nothing => format!("nothing: {}", self.expr),
            NodeKind::Shared(_) => format!("shared: {} is evaluated once", self.expr),
            NodeKind::All => "all rows".to_owned(),
            NodeKind::Keys(entries) => {
                let words = entries.iter().filter(|entry| entry.words != WordsRef::None).count();
                let tokens = entries.iter().filter(|entry| entry.rows != RowsRef::None).count();
                format!("look up {}: keys by pattern {words}, by row {tokens}", self.expr)
            }
            NodeKind::Phrase(..) => format!("match {}: pattern by pattern, then slots", self.expr),
            NodeKind::Prose(_) => format!("match {}: in attributes that have its words", self.expr),
            NodeKind::Time(_) => {
                format!("select {}: by chunk, then timestamps of chunks on the edge", self.expr)
            }
            NodeKind::Patterns(patterns) => format!("select {} patterns", patterns.len()),
            NodeKind::Body(body) => body.explain(self.expr),
            NodeKind::Unmasked(..) => {
                format!("match {}: read the chunks that may have it unmasked", self.expr)
            }
            NodeKind::Substring(_, candidates) | NodeKind::MaskedPhrase(_, candidates) => format!(
                "find {}: {} whole patterns, {} rows by a posting, others in the columns of {} chunks",
                self.expr,
                candidates.found.patterns.len(),
                candidates.found.rows.count(),
                candidates.chunks.len()
            ),
            NodeKind::Found(found) => {
                format!("find {}: {} whole patterns, others by tokens", self.expr, found.patterns.len())
            }
            NodeKind::Ids(ids) => {
                format!("find {}: scan the numbers and ids of {} chunks", self.expr, ids.ordinals.len())
            }
            NodeKind::Span(_) => {
                format!("match {}: pattern by pattern, then rows with its words in variables", self.expr)
            }
            NodeKind::Regex(..) => format!("match {}: read the lines that have its substrings", self.expr),
            NodeKind::Unescaped(..) => format!("match {}: decode the lines with escaped letters", self.expr),
            NodeKind::And(_) => "intersect, fewest rows first".to_owned(),
            NodeKind::Or(_) => "unite".to_owned(),
            NodeKind::Not(_) => "all rows except".to_owned(),
        };
        LeafPlan { action, rows: self.rows, is_exact: self.is_exact, parts }
    }
}
