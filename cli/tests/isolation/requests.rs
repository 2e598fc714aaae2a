//! Random requests for every query API. They name readable, forbidden, misspelled and unknown things.

use super::data::{NAMESPACES, SECOND_NS, START_S, namespace_name};
use serde_json::{Value, json};
use siltstone_proto::v1::parameter_value::Kind;
use siltstone_proto::v1::{self, ExportFormat, Order, ParameterType, QuerySpec};
use siltstone_testkit::Rng;

/// In all templates, `MARK` is a marker or a misspelling of one, and `SPACE` is a namespace.
const TERMS: &[&str] = &[
    "timeout",
    "refused",
    "\"order paid\"",
    "severity>=warn",
    "status>=500",
    "took<400",
    "deployment:web",
    "user:*",
    "-namespace:SPACE",
    "namespace:SPACE",
    "namespace:team*",
    "MARK",
    "MARK*",
    "MARKland",
    "pod:MARK",
    "pod:MARK-1",
    "deployment:MARK",
    "region:MARK*",
    "MARK_size>50",
    "MARK_json:1",
    "MARK_pair=yes",
    "namespace IN (SPACE, MARK)",
    // All namespaces share these values, so a subquery that read too much would change the matches.
    "status:in(region:MARK* | fields status)",
    "-deployment:in(namespace:SPACE | fields deployment)",
    "status:in(* | top 1 status | fields status)",
    "user:in(MARK_size>50 | fields FIELD)",
];

const FIELDS: &[&str] = &[
    "namespace",
    "namespace",
    "pod",
    "deployment",
    "container",
    "severity",
    "pattern",
    "user",
    "region",
    "status",
    "MARK_size",
];

const STAGES: &[&str] = &[
    "stats count() as n by FIELD",
    "stats count(), count_distinct(FIELD), sum(took), p90(took), min(timestamp)",
    "stats count() as n, max(MARK_size), last(took) by namespace, time(20m) | where n > 1 | sort n desc | \
     limit 5",
    "stats count_distinct(pod) as pods by FIELD | sort pods desc",
    "sort took desc | limit 5",
    "sort FIELD | limit 8 | fields timestamp, namespace, pod, body, region",
    "fields FIELD, body",
    "limit 3",
    "stats unknown(FIELD)",
    r#"extract "in <who> after <ms> ms" | stats p95(ms), first(body) by who"#,
    r#"regexp "^(?<who>[a-z]+)" from pod | dedup who | rename who as name"#,
    "eval total = took + coalesce(MARK_size, 0) | where total > 300",
    "dedup FIELD",
    "dedup status",
    "top 3 FIELD",
    "stats count() as n, count_if(region:MARK*) as own, sum(user) by FIELD | eval pct = 100 * own / n",
    "stats rate(), count_if(status:in(pod:MARK-1 | fields status)) by each(region), time(20m)",
    r#"stats last(user) by time(10m, "Asia/Tokyo", fill), FIELD"#,
    "where status:in(MARK | fields status)",
];

const SELECTORS: &[&str] = &[
    r#"{namespace=~".+"}"#,
    r#"{namespace=~"team.*"}"#,
    r#"{namespace="SPACE"}"#,
    r#"{namespace=~"SPACE|ops.*"}"#,
    r#"{namespace!="SPACE", pod=~".+"}"#,
    r#"{deployment="web"}"#,
    r#"{pod=~"MARK.*"}"#,
];

const LOGQL_STAGES: &[&str] = &[
    "",
    "",
    r#"|= "refused""#,
    r#"|~ "MARK""#,
    r#"| json | __error__="""#,
    r#"| logfmt | status >= 404 | __error__="""#,
    r#"| region=~"MARK.*""#,
];

const LOGQL_METRICS: &[&str] = &[
    "sum(count_over_time(LINES [1h]))",
    "sum by (namespace) (count_over_time(LINES [20m]))",
    "topk(3, sum by (pod, region) (bytes_over_time(LINES [1h])))",
    "count(sum by (user) (count_over_time(LINES [1h])))",
    r#"quantile_over_time(0.5, LINES | logfmt | unwrap took | __error__="" [1h]) by (namespace)"#,
    "absent_over_time(LINES [1h])",
];

#[derive(Clone, Debug)]
pub(super) enum Request {
    Search(v1::SearchRequest),
    SearchStream(v1::SearchRequest),
    Count(v1::CountRequest),
    Histogram(v1::HistogramRequest),
    Patterns(v1::PatternsRequest),
    CountBy(v1::CountByRequest),
    Fields(v1::FieldsRequest),
    Changes(v1::ChangesRequest),
    Explain(v1::ExplainRequest),
    Export(v1::ExportRequest),
    /// The administrator prepares the query, and the caller executes it.
    Execute(v1::PrepareRequest, v1::ExecuteRequest),
    /// A JSON object posted to the JSON API or to MCP.
    Post {
        path: String,
        body: Value,
    },
    /// `tenants` is the header `X-Scope-OrgID`.
    Loki {
        path: String,
        parameters: Vec<(&'static str, String)>,
        tenants: Option<String>,
    },
}

/// The request types. The generator cycles through them, so that a short run covers all.
pub(super) const ENDPOINTS: &[&str] = &[
    "grpc search",
    "grpc search_stream",
    "grpc logql",
    "grpc count",
    "grpc histogram",
    "grpc patterns",
    "grpc count_by",
    "grpc fields",
    "grpc changes",
    "grpc explain",
    "grpc export",
    "grpc execute",
    "json search",
    "json logql",
    "json count",
    "json histogram",
    "json patterns",
    "json changes",
    "json fields",
    "json explain",
    "json namespaces",
    "json export",
    "mcp search",
    "mcp count",
    "mcp histogram",
    "mcp patterns",
    "mcp what_changed",
    "mcp namespaces",
    "loki query_range",
    "loki query",
    "loki labels",
    "loki label/NAME/values",
    "loki series",
    "loki index/stats",
    "loki index/volume",
    "loki patterns",
    "loki detected_labels",
    "loki detected_fields",
    "loki explain",
];

pub(super) struct RequestGenerator {
    pub(super) random: Rng,
    pub(super) readable: &'static [usize],
}

impl RequestGenerator {
    fn namespace(&mut self) -> String {
        let any = namespace_name(self.random.below(NAMESPACES.len() as u64) as usize);
        match self.random.below(12) {
            0 | 1 => any,
            2 => any[..any.len() - 1].to_owned(),
            _ => namespace_name(*self.random.choose(self.readable)),
        }
    }

    fn namespaces(&mut self) -> Vec<String> {
        let marker = self.random.choose(&NAMESPACES).1;
        match self.random.below(10) {
            0..3 => vec!["*".to_owned()],
            3 => vec!["team-*".to_owned(), self.namespace()],
            4 => vec![format!("*-{}*", &marker[..3])],
            5 | 6 => vec![self.namespace(), self.namespace()],
            _ => vec![self.namespace()],
        }
    }

    /// Picks a template and fills it in. A marker without its last letter invites a hint that completes it.
    fn fill(&mut self, templates: &[&str]) -> String {
        let (template, marker) = (*self.random.choose(templates), self.random.choose(&NAMESPACES).1);
        let marker = &marker[..marker.len() - usize::from(self.random.once_in(3))];
        template
            .replace("FIELD", self.random.choose::<&str>(FIELDS))
            .replace("MARK", marker)
            .replace("SPACE", &self.namespace())
    }

    fn filter(&mut self) -> String {
        let (first, second) = (self.fill(TERMS), self.fill(TERMS));
        match self.random.below(8) {
            0 | 1 => "*".to_owned(),
            2 => format!("{first} OR {second}"),
            3 => format!("{first} {second}"),
            4 => format!("({first} OR {second}) AND NOT ({first} AND timeout)"),
            _ => first,
        }
    }

    fn query(&mut self, endpoint: &str) -> String {
        let takes_stages = ["search", "search_stream", "explain", "export"].contains(&endpoint);
        let has_stages = if takes_stages { !self.random.once_in(3) } else { self.random.once_in(5) };
        if has_stages { format!("{} | {}", self.filter(), self.fill(STAGES)) } else { self.filter() }
    }

    fn logql(&mut self) -> String {
        let lines = format!("{} {}", self.fill(SELECTORS), self.fill(LOGQL_STAGES));
        if self.random.once_in(2) { lines } else { self.fill(LOGQL_METRICS).replace("LINES", &lines) }
    }

    pub(super) fn request(&mut self, endpoint: &str) -> Request {
        match endpoint.split_once(' ').unwrap() {
            ("grpc", method) => self.grpc(method),
            ("json", "logql") => {
                let body = json!({"namespace": self.namespaces(), "query": self.logql(), "language": "auto",
                    "since": "2026-03-02T00:00:00Z", "until": "2026-03-02T01:00:00Z"});
                Request::Post { path: "/api/v1/search".to_owned(), body }
            }
            ("json", name) => {
                Request::Post { path: format!("/api/v1/{name}"), body: self.arguments(name, false) }
            }
            ("mcp", name) => {
                let params = json!({"name": name, "arguments": self.arguments(name, true)});
                Request::Post {
                    path: "/mcp".to_owned(),
                    body: json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}),
                }
            }
            (_, path) => self.loki(path),
        }
    }

    fn grpc(&mut self, method: &str) -> Request {
        let start_ns = self.random.once_in(4).then_some((START_S + 1_000) * SECOND_NS);
        let end_ns = (matches!(method, "changes" | "logql") || self.random.once_in(4))
            .then_some((START_S + 3_300) * SECOND_NS);
        let spec = Some(QuerySpec {
            namespaces: self.namespaces(),
            query: if method == "logql" { self.logql() } else { self.query(method) },
            start_ns,
            end_ns,
            ..QuerySpec::default()
        });
        let (limit, order) = (
            *self.random.choose(&[0, 0, 4]),
            i32::from(*self.random.choose(&[Order::Newest, Order::Oldest])),
        );
        match method {
            "search" => {
                let order = if self.random.once_in(4) { Order::Best.into() } else { order };
                Request::Search(v1::SearchRequest { spec, limit, order, ..v1::SearchRequest::default() })
            }
            "search_stream" | "logql" => Request::SearchStream(v1::SearchRequest {
                detect_logql: true,
                spec,
                limit,
                order,
                ..v1::SearchRequest::default()
            }),
            "count" => Request::Count(v1::CountRequest { spec }),
            "histogram" => Request::Histogram(v1::HistogramRequest {
                spec,
                step_ns: *self.random.choose(&[0, 600 * SECOND_NS]),
            }),
            "patterns" => Request::Patterns(v1::PatternsRequest {
                spec,
                limit,
                group: false,
                rank_by_bytes: self.random.once_in(2),
            }),
            "count_by" => Request::CountBy(v1::CountByRequest {
                spec,
                field: self.fill(FIELDS),
                limit,
                step_ns: self.random.once_in(3).then_some(0),
            }),
            "fields" => Request::Fields(v1::FieldsRequest { spec }),
            "changes" => {
                let new_since_ns = Some((START_S + 2_400) * SECOND_NS);
                Request::Changes(v1::ChangesRequest {
                    spec,
                    new_since_ns,
                    limit,
                    all_patterns: self.random.once_in(2),
                })
            }
            "explain" => Request::Explain(v1::ExplainRequest { spec, analyze: !self.random.once_in(3) }),
            "export" => {
                let format = i32::from(*self.random.choose(&[
                    ExportFormat::Ndjson,
                    ExportFormat::Csv,
                    ExportFormat::Raw,
                ]));
                Request::Export(v1::ExportRequest {
                    spec,
                    order,
                    format,
                    limit: limit.into(),
                    with_fields: false,
                })
            }
            _ => {
                let parameter = |name: &str, kind: ParameterType| v1::Parameter {
                    name: name.to_owned(),
                    r#type: kind.into(),
                };
                let value = |name: &str, kind| v1::ParameterValue { name: name.to_owned(), kind: Some(kind) };
                let (filter, text) = *self.random.choose(&[
                    ("pod:$text", "MARK-1"),
                    ("namespace:$text", "SPACE"),
                    ("region:$text", "MARKland"),
                ]);
                let query = format!("{filter} OR took>$took | {}", self.fill(STAGES));
                let parameters =
                    vec![parameter("text", ParameterType::Text), parameter("took", ParameterType::Integer)];
                let values = vec![
                    value("text", Kind::TextValue(self.fill(&[text]))),
                    value("took", Kind::IntValue(*self.random.choose(&[300, 900]))),
                ];
                let spec = spec.map(|spec| QuerySpec { query: String::new(), ..spec });
                Request::Execute(
                    v1::PrepareRequest { query, parameters },
                    v1::ExecuteRequest { handle: Vec::new(), values, spec, limit, order },
                )
            }
        }
    }

    /// The arguments of an endpoint of the JSON API, or of an MCP tool.
    fn arguments(&mut self, name: &str, is_mcp: bool) -> Value {
        let mut arguments = match name {
            "namespaces" => return json!({}),
            "fields" => return json!({"namespace": self.namespaces().join(",")}),
            "changes" | "what_changed" => {
                json!({"new_since": "2026-03-02T00:40:00Z", "until": "2026-03-02T01:00:00Z"})
            }
            "count" if self.random.once_in(2) => json!({"by": self.fill(FIELDS)}),
            "histogram" if !is_mcp && self.random.once_in(2) => json!({"by": self.fill(FIELDS)}),
            "search" | "patterns" if self.random.once_in(8) => json!({"near": "the database is down"}),
            "explain" => json!({"analyze": self.random.once_in(2)}),
            "export" => json!({"format": self.random.choose(&["ndjson", "csv", "raw"])}),
            _ => json!({}),
        };
        arguments["namespace"] = self.namespaces().join(",").into();
        arguments["query"] = self.query(name).into();
        arguments
    }

    fn loki(&mut self, path: &str) -> Request {
        let selector = self.fill(SELECTORS);
        let lines = format!("{selector} {}", self.fill(LOGQL_STAGES));
        let metric = self.fill(LOGQL_METRICS).replace("LINES", &lines);
        let time = |offset_s: i64| ((START_S + offset_s) * SECOND_NS).to_string();
        let mut parameters = vec![("start", time(0)), ("end", time(3_600))];
        match path {
            "query" => parameters = vec![("query", metric), ("time", time(3_600))],
            "query_range" | "explain" => parameters.extend([
                ("query", if self.random.once_in(2) { lines } else { metric }),
                ("step", "900".to_owned()),
            ]),
            "series" => parameters.push(("match[]", selector)),
            "labels" | "label/NAME/values" if self.random.once_in(2) => {}
            _ => parameters.push(("query", selector)),
        }
        let tenants = self.random.once_in(5).then(|| format!("{}|{}", self.namespace(), self.namespace()));
        Request::Loki {
            path: format!("/loki/api/v1/{}", path.replace("NAME", &self.fill(FIELDS))),
            parameters,
            tenants,
        }
    }
}
