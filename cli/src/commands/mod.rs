//! One module per command. Each turns arguments into requests and responses into output.

pub(crate) mod alert;
pub(crate) mod changes;
mod compare;
pub(crate) mod completions;
mod context;
pub(crate) mod convert_rules;
pub(crate) mod cost;
pub(crate) mod delete;
pub(crate) mod demo;
pub(crate) mod dev;
pub(crate) mod export;
pub(crate) mod fields;
pub(crate) mod import;
pub(crate) mod index;
pub(crate) mod indexer;
pub(crate) mod ingest_rule;
#[cfg(feature = "kubernetes")]
pub(crate) mod kubectl;
pub(crate) mod load;
mod location;
pub(crate) mod mcp;
pub(crate) mod model;
pub(crate) mod namespaces;
mod pattern_texts;
pub(crate) mod query;
pub(crate) mod retention;
pub(crate) mod shard;
pub(crate) mod status;
pub(crate) mod tail;
pub(crate) mod trace;
mod vectors;
pub(crate) mod write_limit;

use crate::args::{QueryArgs, SelectionArgs, VectorArgs};
use crate::failure::Failure;
use crate::output::Screen;
use siltstone_core::Clock;
use siltstone_proto::v1::QuerySpec;

/// The help text for an invalid time.
const TIME_HELP: &str =
    "use 15m, 2h, 21:10, 2026-01-31 or 2026-01-31T08:00:00Z; times without an offset are UTC";

/// Parses the time given in a flag, in nanoseconds.
fn time_of(flag: &str, text: Option<&str>, now_ns: i64) -> Result<Option<i64>, Failure> {
    let usage_error = |error| Failure::usage(format!("invalid {flag}: {error}\n  help: {TIME_HELP}"));
    text.map(|text| siltstone_query::parse_time(text, now_ns).map_err(usage_error)).transpose()
}

/// Commands other than `search` take LogQL as words, which would look like an empty result.
fn hint_if_logql(query: &str, screen: &mut Screen) {
    if siltstone_logql::is_logql(query) {
        screen.note("hint: this query looks like LogQL, which only `siltstone search` runs; here it is text");
    }
}

/// Builds the query specification from the arguments, with absolute times.
fn spec_of_selection(args: &SelectionArgs, clock: &dyn Clock) -> Result<QuerySpec, Failure> {
    let now_ns = clock.now_ns();
    Ok(QuerySpec {
        namespaces: args.namespace.iter().map(|name| name.trim().to_owned()).collect(),
        query: args.query.clone(),
        start_ns: time_of("--since", args.since.as_deref(), now_ns)?,
        end_ns: time_of("--until", args.until.as_deref(), now_ns)?,
        min_commit: args.min_commit.clone(),
        index: args.index.clone(),
        max_cost_micros: args.max_cost.map(|cost| cost.0),
        ..QuerySpec::default()
    })
}

/// Like [`spec_of_selection`], including the semantic search options.
pub(crate) fn spec_of(args: &QueryArgs, clock: &dyn Clock) -> Result<QuerySpec, Failure> {
    Ok(QuerySpec {
        wait_vectors: args.wait_vectors,
        model: args.model.clone(),
        ..spec_of_selection(&args.selection, clock)?
    })
}

/// Like [`spec_of`], including the vector search options.
pub(crate) fn spec_with_vectors(
    args: &QueryArgs,
    vectors: &VectorArgs,
    clock: &dyn Clock,
) -> Result<QuerySpec, Failure> {
    Ok(QuerySpec { vector: vectors::vector_query(vectors)?, ..spec_of(args, clock)? })
}
