//! `| shard_like="s3://…"` selects the log shards whose vectors are nearest to that of the given shard.
//!
//! The search ignores the time range, so that results agree across the requests that Grafana splits a long range into.

use super::LogQlError;
use super::context::LogQlContext;
use crate::gpu::GpuPool;
use crate::plan::rank::ByTime;
use crate::query::{self, EntryVectorQuery, Metric, RowFilter, VectorSearchMode, VectorSource};
use siltstone_logql::Matcher;
use siltstone_query::{Expr, Field, Literal, Predicate, TimeRange};
use siltstone_segment::TimeOrder;

/// The attribute that holds the location of a log shard.
const URI: &str = "shard.uri";

/// The number of nearest shards selected.
const LIKE_SHARDS: usize = 20;

impl LogQlContext {
    /// Selects the nearest shards among those that the matchers select. An empty URI means the newest of them, because a dashboard starts with an
    /// empty field.
    pub(super) fn shards_like(&self, uri: &str, matchers: &[Matcher]) -> Result<Expr, LogQlError> {
        // The attributes of the query's time range are not enough to narrow all time.
        let attributes = query::attribute_names(self.view.namespaces(), TimeRange::ALL)?;
        let all_time = Self { view: self.view.clone(), near: Default::default(), is_plain: false, attributes, is_approximate: false.into() };
        let among = Expr::And(matchers.iter().map(|matcher| all_time.of_matcher(matcher)).collect());
        let with_uri = |predicate| Expr::Field(Field::Attribute(URI.to_owned()), predicate);
        let shards = RowFilter { expr: Expr::And(vec![among, with_uri(Predicate::Exists)]), range: TimeRange::ALL };
        let named = RowFilter { expr: with_uri(Predicate::Equals(Literal::bare(uri))), range: TimeRange::ALL };
        let Some(example) = self
            .view
            .find(if uri.is_empty() { &shards } else { &named }, ByTime { order: TimeOrder::Newest, limit: 1, after: None, stages: None })?
            .pop()
        else {
            return if uri.is_empty() { Ok(Expr::Nothing) } else { Err(LogQlError::NoShard { uri: uri.to_owned() }) };
        };
        let ask = EntryVectorQuery {
            like: VectorSource::Row(example.address),
            field: None,
            metric: Metric::Cosine,
            within: None,
            way: VectorSearchMode::Planned,
        };
        let mut nearest = Vec::new();
        for hit in query::search_entry_vectors(self.view.namespaces(), &shards, &ask, LIKE_SHARDS, &GpuPool::default())?.rows {
            let uri = self.view.read(&hit)?.entry.attributes.into_iter().find(|(name, _)| name == URI);
            nearest.extend(uri.map(|(_, uri)| with_uri(Predicate::Equals(Literal::bare(uri.to_string())))));
        }
        Ok(Expr::Or(nearest).simplify())
    }
}
