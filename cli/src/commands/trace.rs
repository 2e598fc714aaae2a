//! `siltstone trace`: all entries of one request, as a timeline.

use super::time_of;
use crate::args::{Output, ServerArgs};
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{self, Screen};
use clap::Args;
use siltstone_core::Clock;
use siltstone_proto::v1::{FieldsRequest, Order, QuerySpec, SearchRequest};
use siltstone_render::{Timeline, TraceId};

/// The number of matches of `--query` that are checked for an id.
const MATCHES_MAX: u32 = 100;

#[derive(Args, Debug)]
pub(crate) struct TraceArgs {
    /// A trace id or request id, a traceparent header, or a pasted log line that has one.
    #[arg(value_name = "ID", required_unless_present = "query", conflicts_with = "query")]
    id: Option<String>,
    /// Follow the request of the newest entry that matches this query and has an id.
    #[arg(long, short, value_name = "QUERY", allow_hyphen_values = true)]
    query: Option<String>,
    /// Namespaces to search: shop, shop,bank or 'team-*'. Can be repeated. Default: all that you have
    /// permission to read.
    #[arg(
        long = "namespace",
        short,
        value_name = "NS",
        default_value = "*",
        hide_default_value = true,
        value_delimiter = ','
    )]
    namespaces: Vec<String>,
    /// Start of the time range, in UTC. Relative (15m, 2h, 7d) or absolute (21:10, 2026-01-31,
    /// 2026-01-31T08:00:00Z).
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End of the time range, exclusive. Same formats as --since.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Maximum number of entries to return.
    #[arg(long, short, default_value_t = 1_000, value_name = "K",
        value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: u32,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    pub server: ServerArgs,
}

pub(crate) async fn trace(args: &TraceArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let invalid = || {
        Failure::usage(
            "invalid ID: expected a trace id, a request id or a log line that has one; to search for a \
             line, use --query",
        )
    };
    let given = args.id.as_deref().map(|text| TraceId::parse(text).ok_or_else(invalid)).transpose()?;
    let spec = QuerySpec {
        namespaces: args.namespaces.iter().map(|name| name.trim().to_owned()).collect(),
        start_ns: time_of("--since", args.since.as_deref(), clock.now_ns())?,
        end_ns: time_of("--until", args.until.as_deref(), clock.now_ns())?,
        ..QuerySpec::default()
    };
    args.query.iter().for_each(|query| super::hint_if_logql(query, screen));
    let client = connect(&args.server).await?;
    let id = match given {
        Some(id) => id,
        None => {
            newest_id(
                &client,
                QuerySpec { query: args.query.clone().unwrap_or_default(), ..spec.clone() },
                clock,
            )
            .await?
        }
    };
    let fields = client.search().fields(FieldsRequest { spec: Some(spec.clone()) }).await?.into_inner().names;
    let response =
        client.search().search(Timeline::request(&id, spec, &fields, args.limit)).await?.into_inner();
    output::timeline::print(screen, args.output, &id, &Timeline::new(&id, response))
}

async fn newest_id(client: &Client, spec: QuerySpec, clock: &dyn Clock) -> Result<TraceId, Failure> {
    let order = if siltstone_query::is_semantic_query(&spec.query, clock.now_ns()) {
        Order::Unspecified
    } else {
        Order::Newest
    };
    let request = SearchRequest {
        spec: Some(spec),
        limit: MATCHES_MAX,
        order: order.into(),
        paged: true,
        ..SearchRequest::default()
    };
    let rows = client.search().search(request).await?.into_inner().rows;
    rows.iter().find_map(TraceId::of_row).ok_or_else(|| match rows.len() {
        0 => Failure::failed("no entry matches --query"),
        count => Failure::failed(format!(
            "found no trace id or request id in {}",
            output::counted(count as u64, "match", "matches")
        )),
    })
}
