//! Runs plans for other members of the cluster.

use super::remote::{PeerRequest, PeerResponse};
use super::run;
use crate::plan::aggregate::{Aggregate, CountLargest, CountPatternSeries, FieldInput};
use crate::plan::count::{Count, Probe};
use crate::plan::logql::SampleProgram;
use crate::plan::patterns::{
    PatternDetails, PatternMessages, PatternSizes, PatternTexts, PatternTotals, PatternsOfRows,
};
use crate::plan::rank::{ByTime, Statistics, TopK};
use crate::plan::sample::SampleLines;
use crate::plan::schema::{Explain, Names, Warm};
use crate::plan::sort::Sort;
use crate::plan::values::RowsWithValues;
use crate::plan::{Bitmaps, Collector, Fetch, Plan};
use crate::view::{NamespaceSegments, NamespaceView, Views};
use bytes::Bytes;
use siltstone_core::{ErrorKind, with_causes};
use siltstone_format::manifest::Manifest;
use siltstone_runtime::cluster::{Cluster, PeerError, PeerMethod, decode, encode};
use siltstone_runtime::peer_handler::serve_with;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::{self, UsageTracker, WorkContext};
use std::sync::Arc;
use std::time::Duration;

/// How long a member waits for the sender's manifest version. One that is further behind leaves the work to
/// others.
const VERSION_WAIT: Duration = Duration::from_millis(200);

/// Decodes a plan, runs it, and encodes the response.
type Handler = fn(&[NamespaceView], &[u8], u64) -> Result<Bytes, PeerError>;

/// Every collector, by name.
const HANDLERS: [(&str, Handler); 23] = [
    handler::<Aggregate<FieldInput>>(),
    handler::<Aggregate<SampleProgram>>(),
    handler::<Bitmaps>(),
    handler::<ByTime>(),
    handler::<Count>(),
    handler::<CountLargest>(),
    handler::<CountPatternSeries>(),
    handler::<Explain>(),
    handler::<Fetch>(),
    handler::<Names>(),
    handler::<PatternDetails>(),
    handler::<PatternMessages>(),
    handler::<PatternSizes>(),
    handler::<PatternTexts>(),
    handler::<PatternTotals>(),
    handler::<PatternsOfRows>(),
    handler::<Probe>(),
    handler::<RowsWithValues>(),
    handler::<SampleLines>(),
    handler::<Sort>(),
    handler::<Statistics>(),
    handler::<TopK>(),
    handler::<Warm>(),
];

const fn handler<C: Collector>() -> (&'static str, Handler) {
    (C::NAME, |views, plan, state_bytes_max| {
        let plan = Arc::new(decode::<Plan<C>>(plan)?);
        let (state, _memory) = run(views, plan, &|_, _| true, Some(state_bytes_max))
            .map_err(|error| rejected(error.kind(), &error))?;
        encode(&PeerResponse {
            segments: views.iter().map(|view| view.leaves().len()).sum(),
            reads: WorkContext::current().reads(),
            state: state.into_typed::<C>(),
        })
    })
}

/// Makes queries on these views use the members of a cluster, and serves the queries of those members. Does
/// nothing in a standalone process.
pub fn join(views: &Views, cluster: &Cluster, usage: &UsageTracker) {
    if cluster.id().is_some() {
        views.join(cluster, usage);
        serve_with(cluster, PeerMethod::WaitForCommit, views, |views, request| async move {
            views
                .manifest(Some(decode(&request)?))
                .await
                .map(|_| Bytes::new())
                .map_err(|error| rejected(error.kind(), &error))
        });
        let (views, usage) = (views.clone(), usage.clone());
        cluster
            .serve(PeerMethod::Plan, move |request| Box::pin(serve(views.clone(), usage.clone(), request)));
    }
}

/// The sender has admitted the query and enforces its deadline by dropping the call.
async fn serve(views: Views, usage: UsageTracker, request: Bytes) -> Result<Bytes, PeerError> {
    let request: PeerRequest = decode(&request)?;
    let failed = |kind, reason: &str| PeerError::Rejected {
        kind,
        message: format!("failed to run a query part: {reason}"),
    };
    let (_, handler) = HANDLERS
        .into_iter()
        .find(|(name, _)| *name == request.collector)
        .ok_or_else(|| failed(ErrorKind::Unsupported, "unknown collector"))?;
    if find(&views.metadata().manifest(), &request).is_none() {
        let _ = tokio::time::timeout(VERSION_WAIT, views.metadata().wait_for(request.version)).await;
    }
    let manifest = views.metadata().manifest();
    let segments = find(&manifest, &request).ok_or_else(|| {
        failed(ErrorKind::NotFound, "its segments are not known here yet, or have been replaced")
    })?;
    let shares = segments
        .iter()
        .map(|(namespace, records)| {
            (namespace.name.to_string(), records.iter().map(|(record, _)| record.rows).sum())
        })
        .collect();
    let part = async {
        let mut namespaces =
            views.open_segments(&manifest, &segments, request.collector == RowsWithValues::NAME);
        for view in &mut namespaces {
            if let Some((index, word_search)) = request
                .indexes
                .get(&view.id())
                .and_then(|(id, search)| Some((manifest.indexes.by_id(*id)?, *search)))
            {
                view.use_index(index, word_search);
            }
        }
        usage::spawn_blocking(move || handler(&namespaces, &request.plan, request.state_bytes_max))
            .await
            .map_err(ReadError::from)
    };
    usage
        .run_part(shares, part)
        .await
        .map_err(ReadError::from)
        .flatten()
        .map_err(|error| rejected(error.kind(), &error))?
}

/// Each segment is looked up only within its namespace (NS-1).
fn find(manifest: &Manifest, request: &PeerRequest) -> Option<Vec<NamespaceSegments>> {
    request.indexes.values().try_for_each(|(index, _)| manifest.indexes.by_id(*index).map(drop))?;
    let namespaces = request.segments.iter().map(|(namespace, ids)| {
        let namespace = manifest.namespaces.get(namespace)?;
        Some((
            Arc::clone(namespace),
            ids.iter()
                .map(|(id, deleted)| Some((namespace.segments.get(id)?.clone(), deleted.clone())))
                .collect::<Option<_>>()?,
        ))
    });
    namespaces.collect()
}

fn rejected(kind: ErrorKind, error: &(dyn std::error::Error + 'static)) -> PeerError {
    PeerError::Rejected { kind, message: with_causes(error) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::aggregate::Groups;
    use proptest::prelude::*;
    use siltstone_query::Expr;
    use std::collections::BTreeSet;

    #[test]
    fn collectors_have_distinct_names() {
        assert_eq!(HANDLERS.iter().map(|(name, _)| name).collect::<BTreeSet<_>>().len(), HANDLERS.len());
    }

    #[test]
    fn an_expression_that_is_nested_too_deeply_is_rejected() {
        let once = encode(&Expr::Not(Box::new(Expr::All))).unwrap();
        let nested = |levels: usize| decode::<Expr>(&[vec![once[0]; levels], vec![once[1]]].concat());
        assert!(nested(1_000_000).is_err());
        assert!(nested(256).is_ok(), "as deep as a query may be");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_rejected_or_decode_to_no_more_data(
            bytes in proptest::collection::vec(prop_oneof![4 => 0..4_u8, 1 => any::<u8>()], 0..64),
        ) {
            if let Ok(request) = decode::<PeerRequest>(&bytes) {
                prop_assert!(encode(&request).unwrap().len() <= bytes.len());
            }
            if let Ok(response) = decode::<PeerResponse<Groups>>(&bytes) {
                prop_assert!(encode(&response).unwrap().len() <= bytes.len());
            }
            for (_, handler) in HANDLERS {
                prop_assert!(handler(&[], &bytes, 0).map_or(true, |response| response.len() < 16));
            }
        }
    }
}
