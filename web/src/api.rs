//! The endpoints of `/api/v1`: parameters in, JSON out. `docs/reference/http-api.md` has an example of each.

use crate::WebError;
use crate::backend::Backend;
use crate::params::Params;
use futures::{Stream, StreamExt};
use serde_json::{Map, Value, json};
use siltstone_client::neighbours;
use siltstone_core::SharedSort;
use siltstone_proto::v1::{self, AnswerInfo, Order, QuerySpec, Row};
use siltstone_query::{is_semantic_query, unknown_namespace_hint};
use siltstone_render::table::table_json;
use siltstone_render::{
    RowHighlights, Timeline, TraceId, changes_json, count_json, displayed_pattern, message_of, pattern_json,
    row_json, time_text, values_json, without_head,
};

const LIMIT_DEFAULT: u32 = 20;

/// Maximum number of rows, patterns or values per response.
const LIMIT_MAX: u32 = 1_000;

type ApiResult = Result<Value, WebError>;

/// Handles every endpoint except the streaming ones, `tail` and `export`.
pub(crate) async fn response(endpoint: &str, backend: &Backend, params: &Params) -> ApiResult {
    match endpoint {
        "search" => search(backend, params).await,
        "count" => count(backend, params).await,
        "histogram" => histogram(backend, params).await,
        "patterns" => patterns(backend, params).await,
        "changes" => changes(backend, params).await,
        "context" => context(backend, params).await,
        "trace" => trace(backend, params).await,
        "fields" => fields(backend, params).await,
        "explain" => explain(backend, params).await,
        "namespaces" => namespaces(backend, params).await,
        _ => {
            let known = "search, count, histogram, patterns, changes, context, trace, tail, export, fields, \
                         explain and namespaces"
                .to_owned();
            Err(WebError::NotFound { name: endpoint.to_owned(), known })
        }
    }
}

/// Builds the query specification for an endpoint that also accepts the parameters in `more`.
pub(crate) fn spec_of(params: &Params, more: &[&str]) -> Result<Option<QuerySpec>, WebError> {
    params.reject_unknown(&[Params::OF_SPEC, more].concat())?;
    params.spec()
}

fn with_info(mut response: Value, info: Option<AnswerInfo>) -> Value {
    let AnswerInfo {
        view,
        view_age_ms,
        elapsed_ms,
        mut hints,
        unknown_namespaces,
        degraded,
        patterns_waiting,
        unindexed_entries,
        ..
    } = info.unwrap_or_default();
    for unknown in unknown_namespaces.iter().map(|name| unknown_namespace_hint(name)) {
        if !hints.iter().any(|hint| hint.starts_with(&unknown)) {
            hints.push(unknown);
        }
    }
    hints.extend((patterns_waiting > 0).then(|| {
        format!("{patterns_waiting} patterns have no vector yet and can only be ranked by keywords")
    }));
    response["info"] = json!({"view": view, "view_age_ms": view_age_ms, "elapsed_ms": elapsed_ms,
        "hints": hints, "degraded": degraded});
    if unindexed_entries > 0 {
        response["info"]["unindexed_entries"] = unindexed_entries.into();
    }
    response
}

/// Renders rows like the CLI, with the line's message, fields and trace id added.
fn rows_json(rows: &[Row]) -> Value {
    let rows = rows.iter().map(|row| {
        let mut object = row_json(row);
        let message = message_of(row);
        let message = without_head(&message, row);
        if !row.highlights.is_empty() {
            object["highlights"] = RowHighlights::of(row).json(message);
        }
        object["message"] = message.into();
        if let Some(id) = TraceId::of_row(row) {
            object["trace_id"] = id.to_string().into();
        }
        object["fields"] = siltstone_line::fields(&row.body)
            .into_iter()
            .map(|(name, value)| (name, value.to_string()))
            .collect();
        object
    });
    rows.collect()
}

async fn search(backend: &Backend, params: &Params) -> ApiResult {
    // The page token includes the time of the first page, so that `since=15m` means the same on every page.
    let (now_ns, page) = match params.text("page") {
        None => (params.now_ns, ""),
        Some(token) => {
            let parts = token.split_once('_').and_then(|(now_ns, page)| Some((now_ns.parse().ok()?, page)));
            parts.ok_or_else(|| {
                WebError::parameter("page", "expected the next_page value of the previous response")
            })?
        }
    };
    let mut params = params.clone();
    params.now_ns = now_ns;
    let spec =
        spec_of(&params, &["near", "order", "collapse", "group", "limit", "page", "highlight", "language"])?;
    let detect_logql = match params.text("language") {
        None | Some("native") => false,
        Some("auto") => true,
        Some(_) => return Err(WebError::parameter("language", "expected native or auto")),
    };
    let order = match params.text("order") {
        None if spec.as_ref().is_some_and(|spec| is_semantic_query(&spec.query, now_ns)) => {
            Order::Unspecified
        }
        None | Some("newest") => Order::Newest,
        Some("oldest") => Order::Oldest,
        Some("best") => Order::Best,
        Some(_) => return Err(WebError::parameter("order", "expected newest, oldest or best")),
    };
    let request = v1::SearchRequest {
        spec,
        // The server's default depends on the query's stages.
        limit: if params.text("limit").is_some() { params.limit(LIMIT_DEFAULT, LIMIT_MAX)? } else { 0 },
        order: order.into(),
        collapse_patterns: params.parsed("collapse")?.unwrap_or(order == Order::Unspecified),
        with_vectors: false,
        paged: true,
        page: page.to_owned(),
        limit_per_page: true,
        group: params.parsed("group")?.unwrap_or(false),
        detect_logql,
    };
    let response = backend.search().search(request).await?.into_inner();
    let next_page = (!response.next_page.is_empty()).then(|| format!("{now_ns}_{}", response.next_page));
    let mut result =
        response.table.as_ref().map_or_else(|| json!({"rows": rows_json(&response.rows)}), table_json);
    if response.logql {
        result["language"] = "logql".into();
    }
    result["next_page"] = next_page.into();
    result["truncated"] = response.info.as_ref().is_some_and(|info| info.truncated).into();
    Ok(with_info(result, response.info))
}

async fn count(backend: &Backend, params: &Params) -> ApiResult {
    let (spec, limit) = (spec_of(params, &["by", "limit"])?, params.limit(LIMIT_DEFAULT, LIMIT_MAX)?);
    let Some(field) = params.parsed("by")? else {
        let response = backend.search().count(v1::CountRequest { spec }).await?.into_inner();
        return Ok(with_info(count_json(&response), response.info));
    };
    let response = backend
        .search()
        .count_by(v1::CountByRequest { spec, field, limit, step_ns: None })
        .await?
        .into_inner();
    Ok(with_info(values_json(&response), response.info))
}

async fn histogram(backend: &Backend, params: &Params) -> ApiResult {
    const VALUES_MAX: u32 = 100;
    let (spec, step_ns, limit) = (
        spec_of(params, &["step", "by", "limit"])?,
        params.step_ns()?,
        params.limit(LIMIT_DEFAULT, VALUES_MAX)?,
    );
    let Some(field) = params.parsed("by")? else {
        let response = backend.search().histogram(v1::HistogramRequest { spec, step_ns }).await?.into_inner();
        let buckets: Value = response
            .buckets
            .iter()
            .map(|bucket| json!({"start": time_text(bucket.start_ns, 9), "count": bucket.count}))
            .collect();
        return Ok(with_info(
            json!({"count": response.count, "step_s": response.step_ns as f64 / 1e9, "buckets": buckets}),
            response.info,
        ));
    };
    let response = backend
        .search()
        .count_by(v1::CountByRequest { spec, field, limit, step_ns: Some(step_ns) })
        .await?
        .into_inner();
    let series: Map<_, _> =
        response.values.into_iter().map(|value| (value.value, value.series.into())).collect();
    let start = (response.step_ns > 0).then(|| time_text(response.start_ns, 9));
    Ok(with_info(
        json!({"count": response.count, "start": start, "step_s": response.step_ns as f64 / 1e9,
            "series": series}),
        response.info,
    ))
}

async fn patterns(backend: &Backend, params: &Params) -> ApiResult {
    let (spec, limit) =
        (spec_of(params, &["near", "group", "limit", "rank"])?, params.limit(LIMIT_DEFAULT, LIMIT_MAX)?);
    let rank_by_bytes = match params.text("rank") {
        None | Some("count") => false,
        Some("bytes") => true,
        Some(_) => return Err(WebError::parameter("rank", "expected count or bytes")),
    };
    let request =
        v1::PatternsRequest { spec, limit, group: params.parsed("group")?.unwrap_or(false), rank_by_bytes };
    let response = backend.search().patterns(request).await?.into_inner();
    if rank_by_bytes && response.patterns.iter().any(|pattern| pattern.bytes.is_none()) {
        return Err(WebError::parameter("rank", "the server is too old to rank by bytes; upgrade it"));
    }
    let patterns = response.patterns.iter().map(|pattern| {
        let mut object = pattern_json(pattern);
        object["message"] = displayed_pattern(pattern).into();
        object
    });
    Ok(with_info(
        json!({"count": response.count, "patterns_total": response.patterns_total,
            "patterns": patterns.collect::<Value>()}),
        response.info,
    ))
}

async fn changes(backend: &Backend, params: &Params) -> ApiResult {
    let request = v1::ChangesRequest {
        spec: spec_of(params, &["new_since", "all", "limit"])?,
        new_since_ns: params.time_ns("new_since")?,
        limit: params.limit(LIMIT_DEFAULT, LIMIT_MAX)?,
        all_patterns: params.parsed("all")?.unwrap_or(false),
    };
    let is_diagnosed = !request.all_patterns;
    let response = backend.search().changes(request).await?.into_inner();
    let mut json = changes_json(&response);
    if !is_diagnosed {
        json["summary"] = "".into();
    }
    Ok(with_info(json, response.info))
}

async fn context(backend: &Backend, params: &Params) -> ApiResult {
    const NAMES: [&str; 7] = ["namespace", "deployment", "pod", "container", "address", "timestamp", "limit"];
    params.reject_unknown(&NAMES)?;
    let [namespace, deployment, pod, container, address, ..] =
        NAMES.map(|name| params.text(name).unwrap_or_default().to_owned());
    let missing = |name| WebError::parameter(name, "use the value from a search result row");
    let address = u64::from_str_radix(&address, 16).map_err(|_| missing("address"))?;
    let timestamp_ns = params.time_ns("timestamp")?.ok_or_else(|| missing("timestamp"))?;
    let (row, limit) = (
        Row { namespace, deployment, pod, container, address, timestamp_ns, ..Row::default() },
        params.limit(5, LIMIT_MAX)?,
    );
    let search = |request| async { backend.search().search(request).await };
    let mut before = neighbours(search, &row, Order::Newest, limit, "").await?;
    before.reverse();
    let after = neighbours(search, &row, Order::Oldest, limit, "").await?;
    Ok(json!({"before": rows_json(&before), "after": rows_json(&after)}))
}

async fn trace(backend: &Backend, params: &Params) -> ApiResult {
    params.reject_unknown(&["id", "namespace", "since", "until", "min_commit", "max_cost", "limit"])?;
    let id = params.text("id").and_then(TraceId::parse);
    let id = id.ok_or_else(|| {
        WebError::parameter("id", "expected a trace id, a request id or a log line that has one")
    })?;
    let (mut spec, limit) = (params.spec()?.unwrap_or_default(), params.limit(LIMIT_MAX, LIMIT_MAX)?);
    if spec.namespaces.is_empty() {
        spec.namespaces.push("*".to_owned());
    }
    let fields =
        backend.search().fields(v1::FieldsRequest { spec: Some(spec.clone()) }).await?.into_inner().names;
    let timeline = Timeline::new(
        &id,
        backend.search().search(Timeline::request(&id, spec, &fields, limit)).await?.into_inner(),
    );
    let mut rows = rows_json(&timeline.rows);
    rows.as_array_mut().into_iter().flatten().zip(timeline.steps()).for_each(|(row, step)| step.add_to(row));
    let result = json!({
        "trace_id": id.to_string(),
        "duration_ms": timeline.duration_ms(),
        "longest_gap_row": timeline.longest_gap(),
        "truncated": timeline.is_truncated,
        "rows": rows,
    });
    Ok(with_info(result, Some(timeline.info)))
}

async fn fields(backend: &Backend, params: &Params) -> ApiResult {
    params.reject_unknown(&["namespace", "index"])?;
    let response = backend.search().fields(v1::FieldsRequest { spec: params.spec()? }).await?.into_inner();
    Ok(with_info(json!({"fields": response.names}), response.info))
}

async fn explain(backend: &Backend, params: &Params) -> ApiResult {
    let request = v1::ExplainRequest {
        spec: spec_of(params, &["near", "analyze"])?,
        analyze: params.parsed("analyze")?.unwrap_or(false),
    };
    let response = backend.search().explain(request).await?.into_inner();
    Ok(with_info(siltstone_render::explain_json(&response), response.info))
}

async fn namespaces(backend: &Backend, params: &Params) -> ApiResult {
    params.reject_unknown(&[])?;
    let mut namespaces = backend.admin().status(v1::StatusRequest {}).await?.into_inner().namespaces;
    namespaces.shared_sort_by_key(|namespace| std::cmp::Reverse(namespace.rows));
    let namespaces = namespaces.iter().map(|namespace| match namespace.indexes.as_slice() {
        [] => json!({"name": namespace.name, "entries": namespace.rows}),
        indexes => json!({"name": namespace.name, "entries": namespace.rows, "indexes": indexes}),
    });
    Ok(json!({"namespaces": namespaces.collect::<Value>()}))
}

/// Streams rows as they arrive. If the stream fails, the error is the last item.
pub(crate) async fn tail(
    backend: &Backend,
    params: &Params,
) -> Result<impl Stream<Item = Value> + use<>, WebError> {
    let request = v1::TailRequest {
        spec: spec_of(params, &["backlog", "highlight"])?,
        backlog: params.parsed("backlog")?.unwrap_or(0).min(LIMIT_MAX),
    };
    Ok(backend.search().tail(request).await?.into_inner().map(|frame| match frame {
        Ok(frame) => json!({"rows": rows_json(&frame.rows), "dropped": frame.dropped}),
        Err(status) => WebError::from(status).json(),
    }))
}
