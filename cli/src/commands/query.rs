//! search, count, patterns, histogram, explain.

use super::changes::{ChangesArgs, changes};
use super::context::MatchContext;
use super::{pattern_texts, spec_of, spec_with_vectors};
use crate::args::{
    CollapseArg, CountArgs, CountByArgs, ExplainArgs, HistogramArgs, OrderArg, Output, PatternsArgs, RankArg,
    SearchArgs,
};
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::table::{Table, TableItem};
use crate::output::{self, Screen};
use crate::similar::similar;
use siltstone_core::Clock;
use siltstone_cost::Micros;
use siltstone_proto::v1::{
    AnswerInfo, CostEstimate, CountByRequest, CountRequest, ExplainRequest, HistogramRequest, Order,
    PatternsRequest, QuerySpec, SearchRequest, SearchResponse, StatusRequest,
};
use siltstone_query::{EntryField, ParseOptions, Pipeline};

pub(crate) async fn search(args: &SearchArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let output = args.rows.output(args.query.output)?;
    let spec = QuerySpec {
        highlight: screen.shows_highlights(output),
        ..spec_with_vectors(&args.query, &args.vectors, clock)?
    };
    // The server reports a query that does not parse.
    let pipeline = siltstone_query::parse(&spec.query, &ParseOptions { now_ns: clock.now_ns() })
        .ok()
        .and_then(|query| query.pipeline);
    let returns_table = pipeline.as_ref().is_some_and(Pipeline::returns_table);
    if returns_table && (args.around > 0 || !args.rows.fields.is_empty() || args.with_vectors) {
        return Err(Failure::usage(
            "--context, --fields and --with-vectors apply to entries, but a query with | stats or | fields \
             returns a table",
        ));
    }
    let order = match args.order {
        None if pipeline.as_ref().is_some_and(has_own_order) => Order::Unspecified,
        // Interactive users usually want the latest entries. The default order for scripts stays as it was
        // released.
        None if output.is_tabular() && is_keyword_query(&spec, clock) => Order::Newest,
        None => Order::Unspecified,
        Some(OrderArg::Best) => Order::Best,
        Some(OrderArg::Newest) => Order::Newest,
    };
    let collapse = match args.collapse {
        None if output.is_tabular() && siltstone_query::is_semantic_query(&spec.query, clock.now_ns()) => {
            if order == Order::Unspecified && pipeline.is_none() && spec.vector.is_none() {
                CollapseArg::Group
            } else {
                CollapseArg::None
            }
        }
        collapse => collapse.unwrap_or(CollapseArg::None),
    };
    let request = SearchRequest {
        spec: Some(spec.clone()),
        // With 0, the server applies the query's `limit` stage or the default.
        limit: args.limit.unwrap_or(0),
        order: order.into(),
        collapse_patterns: !matches!(collapse, CollapseArg::None),
        group: matches!(collapse, CollapseArg::Group),
        with_vectors: args.with_vectors,
        detect_logql: true,
        ..SearchRequest::default()
    };
    let client = connect(&args.query.server).await?;
    let mut response = client.search().search(request).await?.into_inner();
    if !response.logql && siltstone_logql::is_logql(&spec.query) {
        return Err(Failure::unsupported("LogQL in a search"));
    }
    suggest_namespaces(&client, output, response.info.as_mut()).await;
    if returns_table || response.table.is_some() {
        return print_table(&client, spec, response, output, screen).await;
    }
    let surrounded = match args.around {
        0 => None,
        count => Some(MatchContext::fetch(&client, &response.rows, count, &spec.min_commit).await?),
    };
    let items = surrounded
        .as_ref()
        .map_or_else(|| response.rows.iter().map(TableItem::Row).collect(), MatchContext::items);
    let mut columns = args.rows.fields.clone();
    if let (Some(Pipeline::Entries(stages)), true) = (pipeline, columns.is_empty()) {
        columns.extend(
            stages
                .attributes
                .into_iter()
                .filter(|named| named.field != EntryField::null())
                .map(|named| named.name),
        );
    }
    let mut table = Table::new(screen.style, args.query.namespace_count(), columns);
    // Leave room for the summary and the next prompt.
    let height = screen.style.height.saturating_sub(2);
    output::rows::print_header(screen, output, &table, &items)?;
    output::rows::print(screen, output, &mut table, &items, height)?;
    if output == Output::Table {
        let what = output::counted(response.rows.len() as u64, "entry", "entries");
        let first = if response.info.as_ref().is_some_and(|info| info.truncated) { "the first " } else { "" };
        output::summary(screen, &format!("{first}{what} shown"), response.info.as_ref())?;
    }
    output::remarks_for_scripts(screen, output, response.info.as_ref())?;
    if !args.rows.fields.is_empty() {
        output::unknown_fields(&args.rows.fields, &response.rows).iter().for_each(|note| screen.note(note));
    }
    output::truncated(screen, response.rows.len(), response.info.as_ref())
}

async fn print_table(
    client: &Client,
    spec: QuerySpec,
    response: SearchResponse,
    output: Output,
    screen: &mut Screen,
) -> Result<(), Failure> {
    // An older server searches for the stages as text.
    let mut table = response.table.ok_or_else(|| Failure::unsupported("| stats and | fields"))?;
    if output == Output::Table
        && let Err(failure) = pattern_texts::add_to(&mut table, client, spec).await
    {
        screen.note(&format!("note: failed to look up the texts of the patterns: {}", failure.message));
    }
    output::columns::print(screen, output, &table, response.info.as_ref())
}

const fn has_own_order(pipeline: &Pipeline) -> bool {
    match pipeline {
        Pipeline::Entries(stages) => !stages.sort.is_empty(),
        Pipeline::Stats(_) => true,
    }
}

/// Whether a query has no ranking of its own: it is not a question, a `near:` query or a vector search.
fn is_keyword_query(spec: &QuerySpec, clock: &dyn Clock) -> bool {
    spec.vector.is_none() && !siltstone_query::is_semantic_query(&spec.query, clock.now_ns())
}

async fn count(args: &CountArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let request = CountRequest { spec: Some(spec_with_vectors(&args.query, &args.vectors, clock)?) };
    let client = connect(&args.query.server).await?;
    let mut response = client.search().count(request).await?.into_inner();
    suggest_namespaces(&client, args.query.output, response.info.as_mut()).await;
    output::count::print(screen, args.query.output, &response)
}

pub(crate) async fn count_by(
    args: &CountByArgs,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    super::hint_if_logql(&args.count.query.selection.query, screen);
    let (Some(field), CountArgs { query, vectors }) = (&args.by, &args.count) else {
        return count(&args.count, clock, screen).await;
    };
    let mut spec = spec_with_vectors(query, vectors, clock)?;
    let request =
        CountByRequest { spec: Some(spec.clone()), field: field.clone(), limit: args.limit, step_ns: None };
    let client = connect(&query.server).await?;
    let mut response = client.search().count_by(request).await?.into_inner();
    // A field whose name contains a comma takes precedence over a list, as released.
    if response.values_total == 0 && field.contains(',') && !field.starts_with('"') {
        spec.query += &count_stages(field);
        let request =
            SearchRequest { spec: Some(spec.clone()), limit: args.limit, ..SearchRequest::default() };
        let response = client.search().search(request).await?.into_inner();
        return print_table(&client, spec, response, query.output, screen).await;
    }
    suggest_namespaces(&client, query.output, response.info.as_mut()).await;
    output::count::print_values(screen, query.output, field, &response)?;
    output::remarks_for_scripts(screen, query.output, response.info.as_ref())
}

/// Returns the stages that count by comma-separated fields, most frequent first.
fn count_stages(fields: &str) -> String {
    let keys: Vec<String> =
        fields.split(',').map(|name| EntryField::of_name(name.trim()).to_string()).collect();
    let count = if keys.iter().any(|key| key == "count") { "entries" } else { "count" };
    format!(" | stats count() as {count} by {} | sort {count} desc", keys.join(", "))
}

pub(crate) async fn patterns(
    args: &PatternsArgs,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    if args.new_since.is_some() {
        let args = ChangesArgs {
            query: args.query.clone(),
            new_since: args.new_since.clone(),
            limit: args.limit,
            fail_on_suspect: false,
            deployment: None,
        };
        return changes(&args, clock, screen).await;
    }
    super::hint_if_logql(&args.query.selection.query, screen);
    let mut spec = spec_of(&args.query, clock)?;
    if let Some(near) = &args.near {
        spec.query = format!("{} {}", siltstone_query::near_query(near, ""), spec.query);
    }
    let group = args.group.unwrap_or(args.query.output.is_tabular());
    let rank_by_bytes = args.rank == Some(RankArg::Bytes);
    let request = PatternsRequest { spec: Some(spec), limit: args.limit, group, rank_by_bytes };
    let client = connect(&args.query.server).await?;
    let mut response = client.search().patterns(request).await?.into_inner();
    if rank_by_bytes && response.patterns.iter().any(|pattern| pattern.bytes.is_none()) {
        return Err(Failure::unsupported("--rank bytes"));
    }
    suggest_namespaces(&client, args.query.output, response.info.as_mut()).await;
    output::patterns::print(screen, args.query.output, &response)?;
    output::remarks_for_scripts(screen, args.query.output, response.info.as_ref())
}

pub(crate) async fn histogram(
    args: &HistogramArgs,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    super::hint_if_logql(&args.query.selection.query, screen);
    let step_ns = match &args.step {
        None => 0,
        Some(text) => {
            let now_ns = clock.now_ns();
            let ago_ns = siltstone_query::parse_time(text, now_ns)
                .map_err(|error| Failure::usage(format!("invalid --step {text:?}: {error}")))?;
            let step_ns = now_ns.saturating_sub(ago_ns);
            if step_ns <= 0 {
                return Err(Failure::usage(format!(
                    "invalid --step {text:?}: expected a duration such as 30s, 5m or 1h"
                )));
            }
            step_ns
        }
    };
    let spec = Some(spec_of(&args.query, clock)?);
    let client = connect(&args.query.server).await?;
    if let Some(field) = args.by.clone() {
        let request = CountByRequest { spec, field, limit: args.limit, step_ns: Some(step_ns) };
        let mut response = client.search().count_by(request).await?.into_inner();
        suggest_namespaces(&client, args.query.output, response.info.as_mut()).await;
        return output::series::print(screen, args.query.output, &response);
    }
    let mut response = client.search().histogram(HistogramRequest { spec, step_ns }).await?.into_inner();
    suggest_namespaces(&client, args.query.output, response.info.as_mut()).await;
    output::histogram::print(screen, args.query.output, &response)?;
    output::remarks_for_scripts(screen, args.query.output, response.info.as_ref())
}

pub(crate) async fn explain(
    args: &ExplainArgs,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    super::hint_if_logql(&args.query.selection.query, screen);
    let request = ExplainRequest {
        spec: Some(spec_with_vectors(&args.query, &args.vectors, clock)?),
        analyze: args.analyze,
    };
    let client = connect(&args.query.server).await?;
    let mut response = client.search().explain(request).await?.into_inner();
    suggest_namespaces(&client, args.query.output, response.info.as_mut()).await;
    if args.analyze && response.stages.is_empty() {
        screen.note("note: the server reported no execution stages; it may be too old for --analyze");
    }
    if args.query.output.has_records() {
        return screen.record(args.query.output, &siltstone_render::explain_json(&response));
    }
    screen.line(&format!("parsed as  {}", output::printable(response.canonical.as_bytes())))?;
    screen.line("")?;
    response.plan.trim_end().lines().try_for_each(|line| screen.line(&output::printable(line.as_bytes())))?;
    if let Some(CostEstimate { cost_micros, cpu_ns, get_requests, .. }) =
        response.cost.filter(|cost| cost.cpu_ns > 0)
    {
        let (cost, cpu_ms, requests) = (
            Micros(cost_micros),
            cpu_ns.div_ceil(1_000_000),
            output::counted(get_requests, "request", "requests"),
        );
        screen.line(&format!(
            "\nestimated cost ${cost} with empty caches: {cpu_ms} ms of CPU, {requests} to the object store"
        ))?;
    }
    output::summary(screen, if args.analyze { "analyzed" } else { "explained" }, response.info.as_ref())
}

/// Adds "did you mean" hints for unknown namespaces, except to JSON output. This takes an extra request, so
/// it is done only if a name is unknown.
pub(super) async fn suggest_namespaces(client: &Client, output: Output, info: Option<&mut AnswerInfo>) {
    let Some(info) = info.filter(|_| output != Output::Json) else { return };
    // Newer servers add this hint themselves.
    info.unknown_namespaces.retain(|name| {
        !info.hints.iter().any(|hint| hint.starts_with(&siltstone_query::unknown_namespace_hint(name)))
    });
    if info.unknown_namespaces.is_empty() {
        return;
    }
    // If the request fails, only the plain note is shown.
    let Ok(status) = client.admin().status(StatusRequest {}).await else { return };
    let known = status.into_inner().namespaces;
    info.unknown_namespaces.retain(|name| {
        match similar(name, known.iter().map(|namespace| namespace.name.as_str())) {
            Some(similar) => {
                info.hints.push(format!("there is no namespace {name:?}: did you mean {similar}?"));
                false
            }
            None => true,
        }
    });
}
