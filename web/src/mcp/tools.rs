//! The MCP tools: their descriptions, parameters and API endpoints.

use super::brief;
use crate::backend::Backend;
use crate::params::Params;
use crate::{WebError, api};
use serde_json::{Map, Value, json};
use siltstone_core::{Clock, SystemClock};
use siltstone_query::{ParseOptions, Pipeline};

/// Limits are small, because every line costs the assistant tokens.
const LIMIT_DEFAULT: u32 = 10;
const LIMIT_MAX: u32 = 50;

/// A parameter's name and description.
type Parameter = (&'static str, &'static str);

const NAMESPACE: Parameter =
    ("namespace", "A namespace, a comma-separated list, or a glob such as team-* or *.");
const QUERY: Parameter = (
    "query",
    "A filter, such as: deployment:checkout severity>=warn \"connection refused\" (timeout OR reset) -retry \
     latency_ms>250 pod:web-*. Words are ANDed. Also: *Exception, /time(out|d)/ (one word), timout~1, \"a \
     b\"~3, contains(\"x=\"), line_regex(\"a.+b\"), status!=500, took>1s, client:10.0.0.0/8. Default: all \
     entries.",
);
const SINCE: Parameter =
    ("since", "Start time: 15m, 2h, 21:10 or 2026-01-31T08:00:00Z. Default: all retained entries.");
const UNTIL: Parameter = ("until", "End time, such as 5m or 2026-01-31T09:00:00Z. Default: now.");
const NEAR: Parameter =
    ("near", "Semantic search: a plain-language description, for when the exact words are unknown.");
const INDEX: Parameter = (
    "index",
    "A named index from `namespaces`. It covers only some entries, and may stem words. Default: all entries.",
);
const LIMIT: Parameter = ("limit", "Maximum number of results.");
const AS_FOUND: &str = "The exact value from the search result row.";

pub(super) struct Tool {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    endpoint: &'static str,
    required: &'static [Parameter],
    optional: &'static [Parameter],
    /// Builds the tool result from the endpoint's response and the call's arguments.
    brief: fn(&Value, &Value) -> Value,
}

pub(super) static TOOLS: [Tool; 8] = [
    Tool {
        name: "namespaces",
        description: "Lists the namespaces that you have permission to read, largest first.",
        endpoint: "namespaces",
        required: &[],
        optional: &[],
        brief: brief::namespaces,
    },
    Tool {
        name: "what_changed",
        description: "Start here in an incident. Ranks the deployments that may have caused it, with \
                      evidence (new errors, slowdowns, missing steps). Also lists log patterns that are \
                      new, disappeared or changed rate, and rollouts.",
        endpoint: "changes",
        required: &[NAMESPACE],
        optional: &[
            (
                "new_since",
                "When the incident may have started: 30m, 21:00 or 2026-01-31T08:00:00Z. Default: the last \
                 hour.",
            ),
            UNTIL,
            QUERY,
            LIMIT,
            INDEX,
        ],
        brief: brief::changes,
    },
    Tool {
        name: "patterns",
        description: "Groups matching lines into patterns with exact counts, most frequent first. Use it \
                      before search. A pattern's `query` shows its lines.",
        endpoint: "patterns",
        required: &[NAMESPACE],
        optional: &[QUERY, NEAR, SINCE, UNTIL, LIMIT, INDEX, ("rank", "count (default) or bytes.")],
        brief: brief::patterns,
    },
    Tool {
        name: "count",
        description: "Counts matching lines exactly, in total or grouped by the most frequent values of a \
                      field.",
        endpoint: "count",
        required: &[NAMESPACE],
        optional: &[
            QUERY,
            ("by", "deployment, pod, container, severity, or any attribute or field of the line."),
            SINCE,
            UNTIL,
            LIMIT,
            INDEX,
        ],
        brief: brief::count,
    },
    Tool {
        name: "histogram",
        description: "Counts matching lines over time: shows when something started, peaked and ended. \
                      Empty buckets are omitted.",
        endpoint: "histogram",
        required: &[NAMESPACE],
        optional: &[QUERY, SINCE, UNTIL, INDEX],
        brief: brief::histogram,
    },
    Tool {
        name: "search",
        description: "Returns individual lines, newest first. Long lines are truncated; a smaller limit \
                      shows more of each. Stages after the query's filter sort or aggregate: `status>=500 | \
                      stats count() as n, p99(duration_ms) as p by deployment, time(5m) | where n > 10 | \
                      sort n desc | limit 10`, or `* | sort duration_ms desc | limit 10 | fields timestamp, \
                      path, duration_ms`. Functions: count, count_distinct, sum, avg, min, max, median and \
                      percentiles such as p99. With stats or fields, the result is a table of up to 50 \
                      rows, as arrays in the order of `columns`.",
        endpoint: "search",
        required: &[NAMESPACE],
        optional: &[
            QUERY,
            NEAR,
            SINCE,
            UNTIL,
            ("order", "newest, oldest or best."),
            LIMIT,
            ("page", "The page token from `next`."),
            ("language", "auto also accepts LogQL as the query."),
            INDEX,
        ],
        brief: brief::search,
    },
    Tool {
        name: "context",
        description: "Returns the lines that the same container logged before and after a line. Pass each \
                      of these fields that the row has.",
        endpoint: "context",
        required: &[("namespace", AS_FOUND), ("address", AS_FOUND), ("timestamp", AS_FOUND)],
        optional: &[("deployment", AS_FOUND), ("pod", AS_FOUND), ("container", AS_FOUND), LIMIT],
        brief: brief::context,
    },
    Tool {
        name: "trace",
        description: "Follows one request across namespaces: all lines with its id, oldest first, each with \
                      the time since the first line (`offset_ms`) and since the previous one (`gap_ms`). \
                      The longest gap shows where the request waited.",
        endpoint: "trace",
        required: &[("id", "The trace_id of a search result row, or any trace id or request id.")],
        optional: &[
            (
                "namespace",
                "Namespaces or globs, separated by commas. Default: all that you have permission to read.",
            ),
            SINCE,
            UNTIL,
        ],
        brief: brief::trace,
    },
];

impl Tool {
    fn parameters(&self) -> impl Iterator<Item = Parameter> {
        self.required.iter().chain(self.optional).copied()
    }

    pub(super) fn schema(&self) -> Map<String, Value> {
        let properties = self.parameters().map(|(name, description)| match name {
            "limit" => (
                name,
                json!({"type": "integer", "minimum": 1, "maximum": LIMIT_MAX,
                "default": LIMIT_DEFAULT, "description": description}),
            ),
            _ => (name, json!({"type": "string", "description": description})),
        });
        let required = self.required.iter().map(|(name, _)| *name).collect();
        Map::from_iter([
            ("type".into(), json!("object")),
            ("properties".into(), properties.collect()),
            ("required".into(), required),
        ])
    }

    /// The default must not cut a `limit` stage or a table of aggregates, whose rows are short.
    fn default_limit(&self, params: &Params) -> u32 {
        let query = params.text("query").filter(|_| self.endpoint == "search");
        match query.and_then(|query| {
            siltstone_query::parse(query, &ParseOptions { now_ns: params.now_ns }).ok()?.pipeline
        }) {
            Some(Pipeline::Stats(_)) => LIMIT_MAX,
            Some(Pipeline::Entries(stages)) => {
                stages.limit.map_or(LIMIT_DEFAULT, |limit| limit.min(LIMIT_MAX))
            }
            None => LIMIT_DEFAULT,
        }
    }

    pub(super) async fn call(
        &self,
        backend: &Backend,
        arguments: Map<String, Value>,
    ) -> Result<Value, WebError> {
        let mut params = Params::new(SystemClock.now_ns());
        params.add_json(&arguments);
        params.reject_unknown(&self.parameters().map(|(name, _)| name).collect::<Vec<_>>())?;
        if self.optional.contains(&LIMIT) {
            params.add_form(
                format!("limit={}", params.limit(self.default_limit(&params), LIMIT_MAX)?).as_bytes(),
            );
        }
        if matches!(self.endpoint, "patterns" | "search") {
            params.add_form(b"group=true");
        }
        let response = api::response(self.endpoint, backend, &params).await?;
        Ok(brief::with_hints((self.brief)(&response, &arguments.into()), &response))
    }
}
