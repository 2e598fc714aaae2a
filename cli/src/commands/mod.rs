//! One file a command; each turns arguments into calls and answers into output.

mod compare;
mod context;
pub(crate) mod demo;
pub(crate) mod dev;
pub(crate) mod import;
pub(crate) mod indexer;
#[cfg(feature = "kubernetes")]
pub(crate) mod kubectl;
pub(crate) mod load;
pub(crate) mod model;
mod place;
pub(crate) mod query;
pub(crate) mod retention;
pub(crate) mod shard;
pub(crate) mod status;
pub(crate) mod tail;
mod vectors;

use crate::args::{QueryArgs, VectorArgs};
use crate::failure::Failure;
use siltstone_core::Clock;
use siltstone_proto::v1::QuerySpec;

/// What to do about a time that is not understood.
const TIME_HELP: &str = "write 15m, 2h, 21:10, 2026-01-31 or 2026-01-31T08:00:00Z; without an offset it is UTC";

/// What a query's arguments ask, with times made absolute.
pub(crate) fn spec_of(args: &QueryArgs, clock: &dyn Clock) -> Result<QuerySpec, Failure> {
    let now_ns = clock.now_ns();
    let time = |flag: &str, text: &Option<String>| match text {
        None => Ok(None),
        Some(text) => {
            let told = |error| Failure::usage(format!("read {flag}: {error}\n  help: {TIME_HELP}"));
            siltstone_query::parse_time(text, now_ns).map(Some).map_err(told)
        }
    };
    Ok(QuerySpec {
        namespaces: args.namespace.clone(),
        query: args.query.clone(),
        start_ns: time("--since", &args.since)?,
        end_ns: time("--until", &args.until)?,
        min_commit: args.min_commit.clone(),
        wait_vectors: args.wait_vectors,
        model: args.model.clone(),
        vector: None,
        max_cost_micros: None,
    })
}

/// As [`spec_of`], with what is asked of entries' vectors.
pub(crate) fn spec_with_vectors(args: &QueryArgs, vectors: &VectorArgs, clock: &dyn Clock) -> Result<QuerySpec, Failure> {
    Ok(QuerySpec { vector: vectors::vector_query(vectors)?, ..spec_of(args, clock)? })
}

/// The part of a query that ranks by likeness to a text.
pub(crate) fn near_of(text: &str) -> String {
    format!("near:\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
