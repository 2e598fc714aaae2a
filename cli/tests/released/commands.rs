//! The recorded command lines and gRPC calls: the commands that talk to a server, their flags, and their
//! error cases.

use super::data::{JOURNAL, JOURNAL_IMPORT, MODEL};
use super::features::ticket;
use super::steps::Step;
use siltstone_proto::metadata::v1::ListSettingsRequest;
use siltstone_proto::v1::{Attribute, LogEntry, SettleRequest, Value, Vector, WriteRequest, value::Kind};
use siltstone_proto::v1::{
    ExecuteRequest, Parameter, ParameterType, ParameterValue, PrepareRequest, QuerySpec, parameter_value,
};
use tonic_health::pb::HealthCheckRequest;

/// Values that the recorded steps refer to and that are only known once the data directory exists.
pub struct RecordedIds {
    /// The commit token of the last import.
    pub token: String,
    /// The address of an entry with a vector.
    pub address: String,
    /// The id of a pattern in `shop`.
    pub pattern: String,
    /// The built-in model and the added one.
    pub models: [String; 2],
    /// The start and end of a period that contains the usage record.
    pub usage_period: [String; 2],
    /// The handle of [`prepare_request`].
    pub handle: Vec<u8>,
}

/// A request with three entries in `logs-0.ndjson`.
pub const TRACE_ID: &str = "f2bf78e4024454e7635b1938b42f0cff";

/// Valid queries.
const QUERIES: &[&str] = &[
    "",
    "error",
    "timeout OR refused OR declined",
    "deployment:checkout severity>=warn",
    "order -declined latency_ms>100",
    "\"review load\"",
    "conn*",
    "severity:[warn TO fatal] pod:checkout* -container:none",
    "timestamp:[2026-01-09 TO 2026-01-10]",
    "trace_id:*",
    "namespace:payments order",
    "and order",
    "ord*r",
    "status!=500",
    "timout~1",
];

/// Queries on `tickets` that are only searched: the newer filter syntax, then stages, then errors.
const TICKET_QUERIES: &[&str] = &[
    "re?unds && !depot",
    "/dep(ot|th)/ || \"bank decl\"*",
    "\"bank refunds\"~1 OR parcel^2",
    "span_near(parcel, depot, 4) OR span_ordered(bank, refund*, 1)",
    "span_first(bank, 2) span_not(refunds, \"no refunds\")",
    r#"contains("nk dec") contains_any_case("BANK") line_regex("took=\d{3}ms")"#,
    "took>1s amount < 100",
    "client:10.0.8.0/23 region!=eu",
    "| stats count() as n, sum(amount), avg(amount), min(amount), max(timestamp), range(amount) by region",
    "| stats count_distinct(region), median(amount), p99(amount), stddev(amount), first(amount), last(amount)",
    "| stats count() as n by time(5m), deployment | where n > 1 | sort n desc, time | limit 2",
    "| where amount >= 50 | sort amount desc | limit 2 | fields timestamp, amount as price, took",
    "| stats count() as n | sort m",
    "/a{2,1}/",
];

/// Invalid queries.
const INVALID_QUERIES: &[&str] = &["severity>=loud", "\"open", "a OR near:\"x\"", "(a OR", "timout~3"];

pub fn non_empty_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty())
}

/// Parses a command line.
pub fn line(text: &str) -> Step {
    let mut args = Vec::new();
    // Single quotes group words, as in a shell.
    for (at, part) in text.split('\'').enumerate() {
        if at % 2 == 1 { args.push(part) } else { args.extend(part.split_whitespace()) }
    }
    Step::command(&args)
}

fn queries(ids: &RecordedIds) -> Vec<Step> {
    let mut list = Vec::new();
    for query in QUERIES.iter().chain(INVALID_QUERIES) {
        list.push(Step::command(&["search", "-n", "shop", "-n", "payments", query, "-l", "2", "-o", "json"]));
        list.push(Step::command(&["count", "-n", "shop", "-n", "payments", query, "-o", "json"]));
    }
    for query in TICKET_QUERIES {
        list.push(Step::command(&["search", "-n", "tickets", query, "-o", "json"]));
    }
    let RecordedIds {
        token,
        address,
        pattern,
        models: [built_in, other],
        usage_period: [cost_since, cost_until],
        ..
    } = ids;
    let lines = format!(
        r#"
        search -n odd * -o json -l 100
        search -n odd * -o raw
        search -n odd *
        search -n odd 'status:500' -o json
        search -n odd 'status:(404 OR >=500) latency_ms:[100 TO 250]' -o json
        search -n odd '(cached:true OR "näme with spaces":*)' -o json
        search -n odd 'whole<0' -o json
        search -n odd '日本語*' -o json
        search -n odd 'caf* lait' -o json
        search -n shop 'order OR payment' --order best -l 3 -o json
        search -n shop 'order OR payment' --order newest -l 3 -o json
        search -n shop * --since 2026-01-09T06:00:00Z --until 2026-01-09T12:00:00Z -l 4 -o json
        search -n shop * --since 1h -o json
        search -n shop order -l 2 --min-commit {token} -o json
        search -n shop order --min-commit 1-1
        search -n shop order --min-commit nonsense
        search -n shop -n nowhere order -l 2
        search -n 'Not A Name!' order
        search -n shop 'pattern:{pattern}' -l 3 -o json
        search -n shop 'near:"the database refuses connections"' -l 3 --wait-vectors -o json
        search -n shop 'near:"the database refuses connections" severity>=warn' -l 3 --wait-vectors --collapse pattern
        search -n shop 'near:"payment trouble" order' -l 3 --wait-vectors -o json
        search -n shop 'why was the payment declined?' -l 3 --wait-vectors -o json
        search -n shop 'near:"out of memory"' -l 3 --wait-vectors --model {other} -o json
        search -n shop near:x --model nobody+p1
        search -n shop near:x --order newest
        search -n shop x --collapse pattern
        search -n shards * --vector query.json -l 5 -o json --with-vectors
        search -n shards deployment:cart --vector query.npy --vector-field text --metric l2 -l 5 -o json
        search -n shards * --vector query.npy --metric dot --vector-search exact -l 5
        search -n shards 'row<100' --vector query.npy --within 0.4 --vector-search graph -l 10 -o json
        search -n shards * --like {address} -l 3 -o json
        search -n shards * --vector short.json
        search -n shards * --like 00000000000007ff
        search -n shards * --vector query.json --vector-field sound
        search -n shop * --vector query.json
        search -n shards * --within 0.5
        count -n shop -n payments -n odd -n shards *
        count -n shop * -o raw
        count -n nowhere *
        count -n shop near:x
        count -n shards * --vector query.json --within 0.3 -o json
        count -n shards deployment:web --vector query.json --metric cosine -o json
        patterns -n shop * -l 3 -o json
        patterns -n shop -n payments 'error OR failed' -l 3
        patterns -n odd * -o raw
        patterns -n shop * --near 'running out of "memory"' -l 4 --wait-vectors -o json
        patterns -n shop * --near memory -l 3 --wait-vectors
        histogram -n shop * -o json
        histogram -n shop -n payments severity>=warn --step 3h
        histogram -n shop * --step 7
        histogram -n shop near:x
        histogram -n nowhere *
        model list
        model list -o json
        model compare {built_in} {other} -n shop --queries questions.txt -l 2 -o json
        model compare {built_in} {other} -n shop -n payments --queries questions.txt -l 1
        model use nobody+p1
        model remove nobody+p1
        model remove {built_in}
        model add /nowhere/at/all
        model add relative
        count -n shop,payments * -o json
        count -n 'p*' -n 's*' severity>=warn -o json
        count -n 'nothing-*' * -o json
        count -n shop * --by deployment -l 3 -o json
        count -n shop * --by severity -o raw
        count -n odd * --by status -o json
        count -n shop order --max-cost 1 -o json
        count -n shop order --max-cost 0
        search -n odd status:500 --fields status,latency_ms
        search -n odd status:404 --raw
        search -n odd status:404 --context 1 -o json
        patterns -n changes --new-since 2026-01-05T01:00:00Z --since 2026-01-05T00:00:00Z --until 2026-01-05T02:00:00Z -o json
        patterns -n changes --new-since nonsense
        count -n expired * -o json
        retention -o json
        retention -n payments -o json
        cost --since {cost_since} --until {cost_until} --by pool,kind,namespace,resource -o json
        cost --since 2001-01-01 --until 2001-01-02 -o csv
        cost --settings
        count -n tickets,archive,removed * -o json
        search -n tickets '| stats count() by region'
        search -n tickets --index prose 'the refund was declined' -l 2 -o json
        search -n tickets --index prose the
        search -n tickets --index fields 'title:parcel region:us amount>50' -l 2 -o json
        search -n tickets --index obsolete *
        count -n tickets,payments --index everywhere * -o json
        search -n archive * --vector query.json -l 3 -o json
        search -n archive 'row<100' --vector query.json --recall 0.99 --beyond 0.2 -l 2 -o json
        search -n archive * --index nearest --vector query.json -l 2 -o json
        search -n archive '| sort distance desc | limit 2 | fields row, distance' --vector query.json -o json
        export -n tickets revision:2
        export -n tickets region:eu -o csv --order oldest -l 2
        export -n tickets '| stats count() by region' -o csv
        export -n tickets --index prose parcels --raw
        export -n tickets '| fields amount' --raw
        trace {TRACE_ID} -o json
        trace -n odd -q status:500 -o json
        patterns -n tickets * --group -o json
        search -n tickets 'near:"money back"' --collapse group --wait-vectors -o json
        write-limit list -o json
        delete status -n removed -o json
        ingest-rule list -n guarded -o json
        ingest-rule create tried -n guarded served --drop --dry-run -o json
        alert list -o json
        alert test failures -n guarded --since 2026-01-07T00:00Z --until 2026-01-07T00:10Z -o json
        search -n tickets '| extract "took=<took_ms>ms" | eval twice = amount * 2 | sort number | limit 2 | fields took_ms, twice' -o json
        search -n tickets '| dedup region | rename region as area | fields area, number' -o json
        search -n tickets '| top region' -o json
        convert-rules rules.yaml --datasource logs
        "#
    );
    list.extend(non_empty_lines(&lines).map(line));
    for (args, lines_awaited) in
        [("tail -n shop 'order OR payment' --backlog 3 -o json", 3), ("tail -n odd * --backlog 1 -o raw", 1)]
    {
        list.push(Step { lines_awaited: Some(lines_awaited), ..line(args) });
    }
    list
}

/// Steps that modify data, and queries that observe the result.
fn changes(ids: &RecordedIds) -> Vec<Step> {
    let [built_in, other] = &ids.models;
    let attribute =
        |name: &str, kind: Kind| Attribute { name: name.to_owned(), value: Some(Value { kind: Some(kind) }) };
    let entry = LogEntry {
        namespace: "shop".to_owned(),
        deployment: "till".to_owned(),
        pod: "till-1".to_owned(),
        container: "app".to_owned(),
        timestamp_ns: Some(1_767_400_000_000_000_001),
        severity_number: 10,
        body: b"later: sold one".to_vec().into(),
        attributes: vec![
            attribute("text", Kind::StringValue("x".to_owned())),
            attribute("whole", Kind::IntValue(-7)),
            attribute("float", Kind::DoubleValue(f64::INFINITY)),
            attribute("truth", Kind::BoolValue(true)),
        ],
        vectors: vec![Vector { field: "image".to_owned(), values: vec![0.5, -0.5] }],
        id: String::new(),
    };
    let flat = LogEntry {
        vectors: vec![Vector { field: "image".to_owned(), values: vec![0.0, 0.0] }],
        ..entry.clone()
    };
    let write = |sequence| WriteRequest {
        producer: "till".to_owned(),
        sequence,
        entries: vec![entry.clone(), flat.clone(), LogEntry::default()],
        flush: true,
        in_order: true,
    };
    let otlp = |attributes: &str| {
        format!(
            r#"{{"resourceLogs":[{{"resource":{{"attributes":[{attributes}]}},"scopeLogs":[{{"logRecords":[{{"timeUnixNano":"1767400000000000002","severityText":"ERROR","body":{{"stringValue":"later: from a collector"}},"attributes":[{{"key":"n","value":{{"intValue":"5"}}}}]}}]}}]}}]}}"#
        )
    };
    let namespace = r#"{"key":"k8s.namespace.name","value":{"stringValue":"shop"}},{"key":"k8s.deployment.name","value":{"stringValue":"collected"}}"#;
    let post = "POST /v1/logs HTTP/1.1\ncontent-type: application/json";
    let text = "2026-01-03T00:00:00Z later: standard input\n2026-01-03T00:00:01Z later: has two lines\n";
    let from_input = "import - --format text -n odd --deployment d --pod p --container c --severity error \
                      --source-id one --json";
    let appended = r#"{"timestamp_ms":1767657600002,"namespace":"journal","body":"later: appended"}"#;
    let mut list = vec![
        line("import later.ndjson --json"),
        // Repeating an import adds nothing.
        line("import later.ndjson --json"),
        line("import later.ndjson --json --strict --map body=message,body --in-flight 1 -n odd"),
        line("import shards-2.ndjson --vectors shards-2.npy --vector-field text --json"),
        line("import shards-2.ndjson --vectors query.npy --vector-field text --json"),
        line("import nowhere.txt"),
        Step { input: text.to_owned(), ..line(from_input) },
        Step { input: text.to_owned(), ..line(from_input) },
        // These two resume from the read position and refusal count in the archive.
        Step { input: JOURNAL.to_owned(), ..line(JOURNAL_IMPORT) },
        Step { input: format!("{JOURNAL}{appended}\n"), ..line(JOURNAL_IMPORT) },
        line("import shards table.ndjson -n references --json"),
        Step::call("/siltstone.v1.Ingest/Write", &write(1)),
        Step::call("/siltstone.v1.Ingest/Write", &write(1)),
        Step::call("/siltstone.v1.Ingest/Write", &write(2)),
        Step::http(post, &otlp(namespace)),
        Step::http(post, &otlp("")),
        Step::http(post, "{\"resourceLogs\": 7}"),
        Step::http("POST /v1/logs HTTP/1.1\ncontent-type: text/plain", "hello"),
        Step::http("GET /ready HTTP/1.1", ""),
        Step::http("GET /elsewhere HTTP/1.1", ""),
        Step::call("/grpc.health.v1.Health/Check", &HealthCheckRequest::default()),
        Step::call(
            "/grpc.health.v1.Health/Check",
            &HealthCheckRequest { service: "siltstone.v1.Ingest".to_owned() },
        ),
        // Flush and compact, so that the remaining steps do not depend on background timing.
        Step::call("/siltstone.v1.Admin/Settle", &SettleRequest {}),
    ];
    let lines = format!(
        r#"
        status -o json
        search -n shop -n new -n odd later -o json
        search -n shop * --vector short.json --vector-field image -o json --with-vectors
        explain -n shop -n odd 'deployment:checkout severity>=warn "connection refused" (timeout OR refused) -retry latency_ms>250' -o json
        explain -n nowhere 'timeout and retry'
        explain -n shop 'near:"database trouble" refused' -o json
        explain -n shards deployment:web --vector query.json -o json
        explain -n shop 'a AND'
        model use {other}
        search -n shop 'near:"the database refuses connections"' -l 3 --wait-vectors -o json
        model use {built_in}
        model remove {other}
        model add {MODEL} --wait
        model use {other} --force
        model list -o json
        search -n references shard.uri:* -o json
        shard get table.ndjson
        retention -n odd forever -o json
        retention -n payments default -o json
        retention 30m
        retention -o json
        cost --settings pods.json
        "#
    );
    list.extend(non_empty_lines(&lines).map(line));
    list
}

pub fn prepare_request() -> PrepareRequest {
    let parameter =
        |name: &str, kind: ParameterType| Parameter { name: name.to_owned(), r#type: kind.into() };
    PrepareRequest {
        query: "$words amount>$min | fields number, revision".to_owned(),
        parameters: vec![parameter("words", ParameterType::Text), parameter("min", ParameterType::Integer)],
    }
}

/// Prepares a query, and executes the handle that the release returned.
fn prepared_queries(ids: &RecordedIds) -> Vec<Step> {
    let value = |name: &str, kind| ParameterValue { name: name.to_owned(), kind: Some(kind) };
    let execute = ExecuteRequest {
        handle: ids.handle.clone(),
        values: vec![
            value("words", parameter_value::Kind::TextValue("refunds".to_owned())),
            value("min", parameter_value::Kind::IntValue(70)),
        ],
        spec: Some(QuerySpec { namespaces: vec!["tickets".to_owned()], ..QuerySpec::default() }),
        ..ExecuteRequest::default()
    };
    vec![
        Step::call("/siltstone.v1.Search/Prepare", &prepare_request()),
        Step::call("/siltstone.v1.Search/Execute", &execute),
    ]
}

/// Steps that change entries by id, deletes, indexes and limits. They start on a settled server.
fn administration() -> Vec<Step> {
    let write = |entries| {
        let request = WriteRequest { entries, flush: true, ..WriteRequest::default() };
        Step::call("/siltstone.v1.Ingest/Write", &request)
    };
    let before_writes = "
        index list -o json
        index describe fields --wait -o json
        index describe obsolete
        explain -n tickets refunds --analyze -o json
    ";
    let writes = [
        // These replace two stored entries, and add one whose id was deleted.
        write(vec![ticket(1, 3), ticket(14, 3), ticket(4, 3)]),
        // The stored quota rejects this.
        write(vec![LogEntry { namespace: "archive".to_owned(), ..ticket(0, 1) }]),
    ];
    let after_writes = "
        write-limit unset storage -n archive -o json
        write-limit unset storage -n archive -o json
        write-limit set namespace --entries-per-s 500000 --bytes-per-s 1GiB -o json
        write-limit set node --bytes 1GiB
        write-limit list -o json
        import shards corrections.ndjson -n references --replace --json
        import shards corrections.ndjson -n references --replace --json
        count -n references * -o json
        delete -n tickets region:us --dry-run -o json
        delete -n tickets region:us
        delete -n tickets near:parcel --yes
        delete -n tickets region:us --since 2026-01-07T00:05:00Z --until 2026-01-07T00:10:00Z --yes -o json
        delete namespace references --dry-run -o json
        delete namespace references --yes -o json
        export -n tickets,references '| fields number, revision' -o csv
        index create empty -n nowhere --text title:analyzer=keyword --stemming german -o json
        index update prose --stemming none -o json
        index drop fields -o json
        ingest-rule create cards -n tickets --mask card -o json
        ingest-rule delete cards -n tickets
        alert create late -n tickets parcel --every 5m -o json
        alert delete late -n tickets
    ";
    let settle = Step::call("/siltstone.v1.Admin/Settle", &SettleRequest {});
    let after_backfill = "
        count -n tickets --index prose 'refund OR depot' -o json
        count -n tickets --index fields * -o json
    ";
    let lines = |text| non_empty_lines(text).map(line);
    let steps = lines(before_writes).chain(writes).chain(lines(after_writes));
    steps.chain([settle]).chain(lines(after_backfill)).collect()
}

/// The steps for the data directory, in order.
pub fn on_data(ids: &RecordedIds) -> Vec<Step> {
    [queries(ids), prepared_queries(ids), changes(ids), administration()].concat()
}

/// The steps for the single-member group, in order.
pub fn on_group() -> Vec<Step> {
    let lines = r"
        metadata status --json
        metadata backups --json
        metadata backups --store store --json
        metadata backups copy first --store store --to copy
        metadata backup --name second
        metadata backup --name second
        metadata backup --name 'no name'
        metadata backups remove first
        metadata backups remove first
        metadata backups --json
        metadata snapshot
        metadata transfer-lead
        metadata members vote 1
        metadata members vote 1 9
        metadata members vote 9
        metadata members remove --id 1
        metadata members remove --id 9
        metadata members move --id 9 --address 127.0.0.1:9
        metadata status --json
        metadata gpu-pool show --json
    ";
    // These requests contain the log index of the previous change, which differs between runs, so only the
    // command lines can be replayed.
    let budget_changes = r"
        metadata gpu-pool set --peak 09:00-18:00 --time-zone UTC --price-per-hour 2 --daily-cap 30 --monthly-cap 500 --hard-query-ms 80
        metadata gpu-pool show --json
        metadata gpu-pool set --peak never --time-zone UTC --price-per-hour 2 --daily-cap 30 --monthly-cap 500
        metadata gpu-pool off
        metadata gpu-pool show --json
    ";
    let budget_changes =
        non_empty_lines(budget_changes).map(|text| Step { is_command_only: true, ..line(text) });
    let owners = ListSettingsRequest { prefix: "owner/".to_owned() };
    let owners = Step::call("/siltstone.metadata.v1.Group/ListSettings", &owners);
    non_empty_lines(lines).map(line).chain(budget_changes).chain([owners]).collect()
}
