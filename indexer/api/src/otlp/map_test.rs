use super::*;
use opentelemetry_proto::tonic::common::v1::{ArrayValue, KeyValueList};
use opentelemetry_proto::tonic::logs::v1::ScopeLogs;
use opentelemetry_proto::tonic::resource::v1::Resource;

/// 2026-03-02T04:02:21Z
const NOW_NS: i64 = 1_772_424_141_000_000_000;

fn text(text: &str) -> AnyValue {
    AnyValue { value: Some(Any::StringValue(text.to_owned())) }
}

fn pair(key: &str, value: AnyValue) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(value), ..KeyValue::default() }
}

fn request(attributes: Vec<KeyValue>, records: Vec<LogRecord>) -> Vec<ResourceLogs> {
    let scope = InstrumentationScope { name: "checkout".to_owned(), ..InstrumentationScope::default() };
    vec![ResourceLogs {
        resource: Some(Resource { attributes, ..Resource::default() }),
        scope_logs: vec![ScopeLogs { scope: Some(scope), log_records: records, ..ScopeLogs::default() }],
        ..ResourceLogs::default()
    }]
}

fn all(resources: Vec<ResourceLogs>) -> Vec<IncomingEntry> {
    arrivals_of(resources, OtlpMapping::default(), NOW_NS, &mut WriteMemory::default()).expect("they are few")
}

fn one(attributes: Vec<KeyValue>, record: LogRecord) -> Entry {
    all(request(attributes, vec![record])).remove(0).entry
}

fn qualified(attributes: Vec<KeyValue>, record: LogRecord) -> Entry {
    let mapping = OtlpMapping { qualify_with_cluster: true };
    arrivals_of(request(attributes, vec![record]), mapping, NOW_NS, &mut WriteMemory::default())
        .expect("one record")
        .remove(0)
        .entry
}

fn attribute(entry: &Entry, name: &str) -> Option<String> {
    entry.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string())
}

#[test]
fn kubernetes_resources_become_tags() {
    let attributes = vec![
        pair("service.name", text("checkout-svc")),
        pair("k8s.replicaset.name", text("checkout-5d9c")),
        pair("k8s.deployment.name", text("checkout")),
        pair("k8s.namespace.name", text("shop")),
        pair("k8s.pod.name", text("checkout-5d9c-x2x")),
        pair("k8s.container.name", text("server")),
        pair("k8s.cluster.name", text("eu-1")),
        pair("host.name", text("node-7")),
    ];
    let entry = one(attributes.clone(), LogRecord::default());
    assert_eq!((entry.namespace.as_str(), entry.deployment.as_str()), ("shop", "checkout"));
    assert_eq!((entry.pod.as_str(), entry.container.as_str()), ("checkout-5d9c-x2x", "server"));
    for (name, value) in
        [("host.name", "node-7"), ("otel.scope.name", "checkout"), ("k8s.replicaset.name", "checkout-5d9c")]
    {
        assert_eq!(attribute(&entry, name).as_deref(), Some(value));
    }
    assert_eq!(attribute(&entry, "k8s.deployment.name"), None, "it is a tag");
    assert_eq!(qualified(attributes, LogRecord::default()).namespace, "eu-1/shop");
}

#[test]
fn records_supply_tags_missing_from_resource() {
    let tags =
        |pairs: &[(&str, &str)]| pairs.iter().map(|(key, value)| pair(key, text(value))).collect::<Vec<_>>();
    let record = |pairs: &[(&str, &str)]| LogRecord { attributes: tags(pairs), ..LogRecord::default() };
    let request = record(&[
        ("k8s.namespace.name", "shop"),
        ("k8s.pod.name", "web-1"),
        ("k8s.container.name", "app"),
        ("k8s.deployment.name", "web"),
        ("k8s.cluster.name", "eu-1"),
    ]);
    let entry = one(tags(&[("service.name", "envoy")]), request.clone());
    assert_eq!(
        [&entry.namespace, &entry.deployment, &entry.pod, &entry.container],
        ["shop", "web", "web-1", "app"]
    );
    assert_eq!(qualified(Vec::new(), request.clone()).namespace, "eu-1/shop");
    let gateway = tags(&[
        ("k8s.namespace.name", "edge"),
        ("k8s.pod.name", "gateway-1"),
        ("k8s.deployment.name", "gateway"),
    ]);
    let entry = one(gateway, request);
    assert_eq!(
        [&entry.namespace, &entry.deployment, &entry.pod, &entry.container],
        ["edge", "gateway", "gateway-1", "app"]
    );
    for (name, value) in
        [("k8s.namespace.name", "shop"), ("k8s.pod.name", "web-1"), ("k8s.deployment.name", "web")]
    {
        assert_eq!(attribute(&entry, name).as_deref(), Some(value), "what the request was about is kept");
    }
    // As the collector's k8s_events sends them.
    for (kind, pod, deployment) in [("Pod", "web-1", ""), ("Deployment", "", "web-1"), ("Node", "", "")] {
        let event = record(&[("k8s.namespace.name", "shop"), ("k8s.event.reason", "BackOff")]);
        let entry = one(tags(&[("k8s.object.kind", kind), ("k8s.object.name", "web-1")]), event);
        assert_eq!([&entry.namespace, &entry.pod, &entry.deployment], ["shop", pod, deployment], "{kind}");
        assert_eq!(attribute(&entry, "k8s.object.name").as_deref(), Some("web-1"));
    }
}

#[test]
fn excessive_shared_data_is_rejected_before_allocation() {
    let resource = vec![pair("k8s.namespace.name", text("shop")), pair("config", text(&"x".repeat(1 << 20)))];
    let error = arrivals_of(
        request(resource, vec![LogRecord::default(); 1_000]),
        OtlpMapping::default(),
        NOW_NS,
        &mut WriteMemory::default(),
    )
    .expect_err("a gigabyte");
    assert!(matches!(error, IngestError::TooLarge { .. }), "{error}");
}

#[test]
fn a_namespace_is_never_guessed() {
    let entry = qualified(
        vec![pair("service.name", text("shop")), pair("k8s.cluster.name", text("eu-1"))],
        LogRecord::default(),
    );
    assert_eq!((entry.namespace.as_str(), entry.deployment.as_str()), ("", "shop"));
}

#[test]
fn times_severities_bodies_and_ids_are_preserved() {
    let list = AnyValue { value: Some(Any::ArrayValue(ArrayValue { values: vec![text("a"), text("b")] })) };
    let map =
        Any::KvlistValue(KeyValueList { values: vec![pair("error", text("refused")), pair("parts", list)] });
    let record = LogRecord {
        observed_time_unix_nano: 77,
        severity_text: "Warning".to_owned(),
        body: Some(AnyValue { value: Some(map) }),
        trace_id: vec![0xab; 16],
        span_id: vec![0; 8],
        attributes: vec![pair("latency_ms", AnyValue { value: Some(Any::IntValue(250)) })],
        ..LogRecord::default()
    };
    let arrival = all(request(Vec::new(), vec![record])).remove(0);
    assert_eq!((arrival.entry.timestamp_ns, arrival.observed_ns), (None, Some(77)));
    assert_eq!(arrival.entry.severity, Severity::WARN);
    assert_eq!(arrival.entry.body, br#"{"error":"refused","parts":["a","b"]}"#);
    assert!(arrival.entry.attributes.contains(&("latency_ms".to_owned(), Value::Int(250))));
    assert!(arrival.entry.attributes.contains(&("trace_id".to_owned(), Value::Str("ab".repeat(16)))));
    assert!(!arrival.entry.attributes.iter().any(|(name, _)| name == "span_id"), "all zeros means none");
}

#[test]
fn out_of_range_time_does_not_drop_entry() {
    let late = LogRecord { time_unix_nano: u64::MAX, observed_time_unix_nano: 7, ..LogRecord::default() };
    let arrival = all(request(Vec::new(), vec![late])).remove(0);
    assert_eq!((arrival.entry.timestamp_ns, arrival.observed_ns), (None, Some(7)));
    assert_eq!(attribute(&arrival.entry, "time_unix_nano"), Some(u64::MAX.to_string()));
}

#[test]
fn opentelemetrys_short_names_are_severities() {
    for (text, number) in [
        ("INFO2", 10),
        ("ERROR3", 19),
        ("Fatal4", 24),
        ("DEBUG2", 6),
        ("TRACE", 1),
        ("warning", 13),
        ("INFO5", 0),
        ("loud2", 0),
    ] {
        let entry = one(Vec::new(), LogRecord { severity_text: text.to_owned(), ..LogRecord::default() });
        assert_eq!(entry.severity.number(), number, "{text}");
    }
}

#[test]
fn the_severity_text_is_kept_unless_it_can_be_derived() {
    let kept = |number: i32, text: &str| {
        let record =
            LogRecord { severity_number: number, severity_text: text.to_owned(), ..LogRecord::default() };
        attribute(&one(Vec::new(), record), "severity_text")
    };
    for (number, text) in [(9, "INFO"), (0, "WARN"), (18, "ERROR"), (17, ""), (0, "UNSPECIFIED")] {
        assert_eq!(kept(number, text), None, "{number} {text}");
    }
    for (number, text) in [
        (17, "Error"),
        (0, "warning"),
        (10, "NOTICE"),
        (0, "loud"),
        (17, "WARN"),
        (21, "emergency"),
        (9, "INFO3"),
        (0, "Crit"),
    ] {
        assert_eq!(kept(number, text).as_deref(), Some(text), "{number} {text}");
    }
}

#[test]
fn scopes_and_flags_are_kept() {
    let mut request = request(
        Vec::new(),
        vec![
            LogRecord { flags: 0x101, dropped_attributes_count: 2, ..LogRecord::default() },
            LogRecord::default(),
        ],
    );
    request[0].scope_logs[0].scope = Some(InstrumentationScope {
        name: "lib".to_owned(),
        version: "1.2".to_owned(),
        attributes: vec![pair("team", text("pay"))],
        ..Default::default()
    });
    let all: Vec<_> = all(request).into_iter().map(|arrival| arrival.entry).collect();
    for (name, value) in
        [("otel.scope.name", "lib"), ("otel.scope.version", "1.2"), ("otel.scope.team", "pay")]
    {
        assert!(
            all.iter()
                .all(|entry| entry.attributes.contains(&(name.to_owned(), Value::Str(value.to_owned())))),
            "{name}"
        );
    }
    assert_eq!(
        (attribute(&all[0], "trace_flags").as_deref(), attribute(&all[1], "trace_flags")),
        (Some("01"), None)
    );
    assert_eq!(attribute(&all[0], "otel.dropped_attributes_count").as_deref(), Some("2"));
}

#[test]
fn a_deeply_nested_body_keeps_its_innermost_part() {
    let mut value = text("the cause");
    for _ in 0..60 {
        value = AnyValue { value: Some(Any::ArrayValue(ArrayValue { values: vec![value] })) };
    }
    let entry = one(Vec::new(), LogRecord { body: Some(value), ..LogRecord::default() });
    assert_eq!(entry.body, format!("{}\"the cause\"{}", "[".repeat(60), "]".repeat(60)).into_bytes());
}

fn map(pairs: Vec<KeyValue>) -> AnyValue {
    AnyValue { value: Some(Any::KvlistValue(KeyValueList { values: pairs })) }
}

#[test]
fn missing_severity_comes_from_attributes_or_body() {
    let severity = |number, attributes, body| {
        one(
            Vec::new(),
            LogRecord { severity_number: number, attributes, body: Some(body), ..LogRecord::default() },
        )
        .severity
    };
    assert_eq!(severity(0, Vec::new(), text("E0302 04:02:21.373461 1 sync.go:7] lost")), Severity::ERROR);
    assert_eq!(severity(0, Vec::new(), map(vec![pair("level", text("warn"))])), Severity::WARN);
    assert_eq!(
        severity(0, Vec::new(), map(vec![pair("MESSAGE", text("x")), pair("PRIORITY", text("3"))])),
        Severity::ERROR
    );
    assert_eq!(severity(0, vec![pair("LEVEL", text("debug"))], text("ERROR lost")), Severity::DEBUG);
    assert_eq!(severity(9, vec![pair("level", text("debug"))], text("ERROR lost")), Severity::INFO);
}

#[test]
fn times_in_larger_units_are_scaled() {
    for unit in [1, 1_000, 1_000_000, 1_000_000_000] {
        let number = NOW_NS.unsigned_abs() / unit;
        let arrival = all(request(
            Vec::new(),
            vec![LogRecord {
                time_unix_nano: number,
                observed_time_unix_nano: number,
                ..LogRecord::default()
            }],
        ))
        .remove(0);
        assert_eq!((arrival.entry.timestamp_ns, arrival.observed_ns), (Some(NOW_NS), Some(NOW_NS)));
    }
}

#[test]
fn nested_maps_are_flattened_unless_their_name_is_long() {
    let user = || map(vec![pair("user", map(vec![pair("id", text("42"))])), pair("empty", map(Vec::new()))]);
    let long = "x".repeat(200);
    let entry = one(
        vec![pair("owner", user())],
        LogRecord { attributes: vec![pair("context", user()), pair(&long, user())], ..LogRecord::default() },
    );
    for (name, value) in [("owner.user.id", "42"), ("context.user.id", "42"), ("context.empty", "{}")] {
        assert_eq!(attribute(&entry, name).as_deref(), Some(value), "{name}");
    }
    assert!(attribute(&entry, &long).is_some_and(|json| json.contains(r#""user":{"id":"42"}"#)));
}

#[test]
fn non_deployment_workload_keeps_its_kind() {
    let entry = one(
        vec![pair("service.name", text("db")), pair("k8s.statefulset.name", text("orders"))],
        LogRecord::default(),
    );
    assert_eq!(entry.deployment, "orders");
    assert_eq!(
        ["k8s.statefulset.name", "service.name"].map(|name| attribute(&entry, name)),
        ["orders", "db"].map(|name| Some(name.to_owned()))
    );
}

#[test]
fn fluent_bit_metadata_supplies_tags_from_the_attributes_or_the_body() {
    let metadata = map(vec![
        pair("namespace_name", text("shop")),
        pair("pod_name", text("web-1")),
        pair("container_name", text("app")),
        pair("labels", map(vec![pair("app", text("web"))])),
    ]);
    let kubernetes = pair("kubernetes", metadata);
    let attributes = vec![pair("kubernetes.namespace_name", text("bank")), kubernetes.clone()];
    let plain = LogRecord { attributes, body: Some(text("paid")), ..LogRecord::default() };
    let body = map(vec![pair("stream", text("stdout")), pair("msg", text("paid")), kubernetes]);
    let merged = LogRecord { body: Some(body), ..LogRecord::default() };
    let logged = map(vec![pair("kubernetes", map(vec![pair("namespace_name", text("bank"))]))]);
    let forged = LogRecord { body: Some(logged), ..plain.clone() };
    for (record, line) in [
        (plain, "paid"),
        (merged, r#"{"msg":"paid"}"#),
        (forged, r#"{"kubernetes":{"namespace_name":"bank"}}"#),
    ] {
        let entry = one(Vec::new(), record.clone());
        assert_eq!(
            [&entry.namespace, &entry.deployment, &entry.pod, &entry.container],
            ["shop", "web", "web-1", "app"]
        );
        assert_eq!(entry.body, line.as_bytes());
        assert_eq!(attribute(&entry, "kubernetes.pod_name").as_deref(), Some("web-1"));
        let entry = one(vec![pair("k8s.namespace.name", text("edge"))], record);
        assert_eq!([&entry.namespace, &entry.pod], ["edge", ""], "the resource wins");
    }
}

#[test]
fn the_keys_of_a_line_do_not_choose_its_namespace() {
    let metadata = map(vec![pair("namespace_name", text("shop")), pair("pod_name", text("web-1"))]);
    let logged = [
        pair("k8s.namespace.name", text("bank")),
        pair("k8s", map(vec![pair("namespace", map(vec![pair("name", text("bank"))]))])),
        pair("kubernetes.namespace_name", text("bank")),
        pair("k8s.cluster.name", text("us-1")),
        pair("k8s.pod.name", text("vault-0")),
    ];
    for key in logged {
        let mut attributes = vec![key, pair("kubernetes", metadata.clone())];
        for _ in 0..2 {
            attributes.reverse();
            let record = LogRecord { attributes: attributes.clone(), ..LogRecord::default() };
            let entry = qualified(Vec::new(), record.clone());
            assert_eq!([&entry.namespace, &entry.pod], ["shop", "web-1"], "{attributes:?}");
            for name in ["k8s.namespace.name", "kubernetes.namespace_name"] {
                assert_eq!(qualified(vec![pair(name, text("edge"))], record.clone()).namespace, "edge");
            }
        }
    }
}
