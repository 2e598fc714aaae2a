//! Queries over log shards: those that overlap a period, and those whose vectors are nearest to that of a
//! given shard.
//!
//! `| shard_like="s3://…"` chooses regardless of the time range, so that results agree across the requests
//! that Grafana splits a long range into, and returns the part of them that is in the range. The filters of a
//! [`ShardQuery`] also return shards that start outside it.

use super::LogQlError;
use super::context::LogQlContext;
use super::shard_filters::ShardQuery;
use crate::plan::logql::labels::StreamInterner;
use crate::plan::rank::ByTime;
use crate::query::{self, EntryVectorQuery, Hit, QueryError, RowFilter, VectorSource};
use siltstone_core::SharedSort;
use siltstone_logql::{Direction, LogLine, LogQuery, Matcher};
use siltstone_query::{Expr, Field, Literal, Number, Predicate, TimeRange};
use siltstone_segment::TimeOrder;
use std::ops::Bound;

/// The attributes that hold the location of a log shard and the time of its last line.
const URI: &str = "shard.uri";
const END_NS: &str = "shard.end_ns";

/// The structured metadata that is added to a neighbour.
const RANK: &str = "shard_rank";
const DISTANCE: &str = "shard_distance";

/// The number of nearest shards selected.
const LIKE_SHARDS: usize = 20;

/// The number of nearest shards that are read to fill a result when filters that the index cannot apply
/// reject some of them.
const CANDIDATES_MAX: usize = 1_000;

/// Matches the entries that are log shards.
pub(super) fn is_shard() -> Expr {
    with_uri(Predicate::Exists)
}

fn with_uri(predicate: Predicate) -> Expr {
    Expr::Field(Field::Attribute(URI.to_owned()), predicate)
}

/// Matches the shards that overlap a period. A shard includes its end, and one without an end covers only its
/// timestamp.
fn overlapping(period: TimeRange) -> Expr {
    let from_start = Predicate::Range(Bound::Included(Number::Int(period.start_ns)), Bound::Unbounded);
    Expr::Or(vec![Expr::Time(period), Expr::Field(Field::Attribute(END_NS.to_owned()), from_start)])
}

impl LogQlContext {
    /// Selects the nearest shards among those that the matchers select. An empty URI means the newest of
    /// them, because a dashboard starts with an empty field.
    pub(super) fn shards_like(&self, uri: &str, matchers: &[Matcher]) -> Result<Expr, LogQlError> {
        let all_time = self.over_all_time()?;
        let among = Expr::And(matchers.iter().map(|matcher| all_time.of_matcher(matcher)).collect());
        let shards = RowFilter {
            expr: Expr::And(vec![among, is_shard(), self.tenants.clone()]),
            range: TimeRange::ALL,
        };
        let Some(example) = self.example(uri, &shards)? else { return Ok(Expr::Nothing) };
        let mut nearest = Vec::new();
        for hit in self.nearest(&example, &shards, LIKE_SHARDS)? {
            let uri = self.view.read(&hit)?.entry.attributes.into_iter().find(|(name, _)| name == URI);
            nearest.extend(uri.map(|(_, uri)| with_uri(Predicate::Equals(Literal::bare(uri.to_string())))));
        }
        Ok(Expr::Or(nearest).simplify())
    }

    /// Runs a log query with shard filters.
    pub(super) fn shard_lines(
        &self,
        query: &ShardQuery,
        range: TimeRange,
        limit: usize,
        direction: Direction,
    ) -> Result<Vec<LogLine>, LogQlError> {
        let mut needs = query.rest.needs();
        // The index does not have these labels.
        needs
            .labels
            .retain(|need| need.filter.tests().iter().all(|(name, _)| ![RANK, DISTANCE].contains(name)));
        let narrowed = self.over_all_time()?.narrow(&needs)?;
        let RowFilter { expr, .. } = self.filter_of(&query.rest.selector, &narrowed, TimeRange::ALL);
        let shards = RowFilter {
            expr: Expr::And(vec![expr, is_shard(), query.overlaps.map_or(Expr::All, overlapping)]).simplify(),
            range: query
                .overlaps
                .map_or(TimeRange::ALL, |period| TimeRange { end_ns: period.end_ns, ..TimeRange::ALL }),
        };
        let Some(uri) = &query.neighbors_of else {
            return self.first_lines(&query.rest, &shards, None, limit, direction);
        };
        let until_end = RowFilter {
            expr: shards.expr.clone(),
            range: TimeRange { end_ns: range.end_ns, ..TimeRange::ALL },
        };
        let Some(example) = self.example(uri, if query.overlaps.is_some() { &shards } else { &until_end })?
        else {
            return Ok(Vec::new());
        };
        let hits = self.nearest(&example, &shards, limit)?;
        let mut lines = self.ranked_lines(&query.rest, &hits, limit)?;
        if lines.len() < limit && hits.len() == limit && limit < CANDIDATES_MAX {
            lines =
                self.ranked_lines(&query.rest, &self.nearest(&example, &shards, CANDIDATES_MAX)?, limit)?;
        }
        // Clients expect the lines of a stream in time order.
        lines.shared_sort_by_key(|line| line.timestamp_ns);
        if direction == Direction::Backward {
            lines.reverse();
        }
        Ok(lines)
    }

    /// Returns the first `limit` hits that pass the query. Only those take a rank.
    fn ranked_lines(&self, query: &LogQuery, hits: &[Hit], limit: usize) -> Result<Vec<LogLine>, LogQlError> {
        let (mut streams, mut lines) = (StreamInterner::new(self.aliases), Vec::new());
        for hit in hits {
            if lines.len() == limit {
                break;
            }
            self.view.begin_part();
            let mut entry = streams.entry_of(self.view.read(hit)?.entry);
            entry.metadata.set(RANK, (lines.len() + 1).to_string());
            entry.metadata.set(DISTANCE, format!("{:.6}", hit.distance.unwrap_or_default()));
            lines.extend(query.line(&entry).inspect(|_| self.view.keep_part()));
        }
        Ok(lines)
    }

    /// The attributes of the query's time range are not enough to narrow all time.
    fn over_all_time(&self) -> Result<Self, LogQlError> {
        let attributes = query::attribute_names(self.view.namespaces(), TimeRange::ALL)?;
        Ok(Self {
            view: self.view.clone(),
            tenants: self.tenants.clone(),
            near: self.near.clone(),
            is_plain: false,
            attributes,
            is_approximate: false.into(),
            is_truncated: false.into(),
            aliases: self.aliases,
            options: self.options,
        })
    }

    /// Finds the shard with this URI, or the newest of `shards` for an empty one. Returns `None` if it has no
    /// vector to compare with.
    fn example(&self, uri: &str, shards: &RowFilter) -> Result<Option<Hit>, LogQlError> {
        let newest = |filter: &RowFilter| {
            self.view
                .find(filter, ByTime { order: TimeOrder::Newest, limit: 1, after: None, stages: None })
                .map(|mut hits| hits.pop())
        };
        let named = |uri: &str| {
            let expr = Expr::And(vec![with_uri(Predicate::Equals(Literal::bare(uri))), self.tenants.clone()])
                .simplify();
            newest(&RowFilter { expr, range: TimeRange::ALL })
        };
        // A pasted URI often has whitespace around it, but an object key may also end with a space.
        let example = match uri.trim() {
            "" => newest(shards)?,
            trimmed => match named(uri)? {
                Some(exact) => Some(exact),
                None => Some(named(trimmed)?.ok_or_else(|| LogQlError::NoShard { uri: trimmed.to_owned() })?),
            },
        };
        let Some(example) = example else { return Ok(None) };
        let vectors = self.view.namespaces()[example.namespace]
            .entry_vectors_of(example.address)
            .map_err(QueryError::from)?;
        Ok((!vectors.is_empty()).then_some(example))
    }

    /// Returns the nearest of `shards`, nearest first.
    fn nearest(&self, example: &Hit, shards: &RowFilter, limit: usize) -> Result<Vec<Hit>, LogQlError> {
        let request = EntryVectorQuery::nearest(VectorSource::Row(example.address));
        Ok(query::search_entry_vectors(self.view.namespaces(), shards, &request, limit)?.rows)
    }
}
