use super::*;
use crate::{
    AnySource, BatchLedger, ImportError, ImportSource, Input, Pause, PushDecoders, RejectionCounts,
    ResumeOutcome, SourceId,
};
use crate::{LineRejectionReason, SourceSummary, StoredRejections};
use proptest::prelude::*;
use siltstone_core::{Entry, Severity, Value};
use std::io::Cursor;
use std::path::Path;

/// 2026-05-11T08:00:00Z
const HOUR_NS: i64 = 1_778_486_400_000_000_000;

/// Stand-ins for the server's conversions, which expose what they were given.
const DECODERS: PushDecoders = PushDecoders {
    otlp: |request| Ok(Entry { body: request.into(), ..Entry::default() }),
    loki: |line| {
        let attributes = line
            .labels
            .into_iter()
            .chain(line.metadata)
            .map(|(name, value)| (name, Value::Str(value)))
            .collect();
        Entry { timestamp_ns: line.timestamp_ns, body: line.text.into(), attributes, ..Entry::default() }
    },
};

fn options() -> ImportOptions {
    ImportOptions { namespace: "n".to_owned(), push_decoders: Some(DECODERS), ..ImportOptions::default() }
}

fn drain(mut source: ImportSource) -> (Vec<Entry>, SourceSummary, Option<ImportError>) {
    let mut entries = Vec::new();
    loop {
        match source.next_batch() {
            Ok(Some(batch)) => entries.extend(batch.entries),
            ended => return (entries, source.summary().clone(), ended.err()),
        }
    }
}

fn read_stream(
    stream: impl Read + Send + 'static,
    options: &ImportOptions,
) -> (Vec<Entry>, SourceSummary, Option<ImportError>) {
    let input = Input::Stream {
        name: "export.json".to_owned(),
        id: SourceId::Run(String::new()),
        stream: Box::new(stream),
    };
    drain(ImportSource::open(input, options, &mut |_| {}).unwrap())
}

fn read(text: &str) -> Vec<Entry> {
    let (entries, summary, error) = read_stream(Cursor::new(text.to_owned()), &options());
    assert!(error.is_none() && summary.rejected.total() == 0, "{error:?} {:?} in {text}", summary.rejected);
    entries
}

fn bodies(entries: &[Entry]) -> Vec<&str> {
    entries.iter().map(|entry| str::from_utf8(&entry.body).unwrap()).collect()
}

fn attribute(entry: &Entry, name: &str) -> Option<String> {
    entry.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string())
}

/// Returns a document as written and pretty-printed with sorted keys.
fn spellings(text: &str) -> [String; 3] {
    let pretty =
        serde_json::to_string_pretty(&serde_json::from_str::<serde_json::Value>(text).unwrap()).unwrap();
    [
        text.to_owned(),
        format!("\u{feff}{}\r\n", pretty.replace('\n', "\r\n")),
        pretty.lines().map(|line| format!("{}\n", line.trim())).collect(),
    ]
}

#[test]
fn each_record_of_a_list_is_an_entry() {
    let (first, second) = (
        r#"{"time":"2026-05-11T08:00:01Z","message":"a \"]}"}"#,
        r#"{"time":"2026-05-11T08:00:02Z","message":"b\\"}"#,
    );
    let hit = |source: &str| format!(r#"{{"_index":"logs-7","_score":null,"_source":{source},"sort":[1]}}"#);
    let fields = |second: u8, message: &str| {
        format!(
            r#"[{{"field":"@timestamp","value":"2026-05-11 08:00:0{second}.000"}},{{"field":"@message","value":{message:?}}}]"#
        )
    };
    for document in [
        format!("[{first},{second}]"),
        format!(r#"{{"Records":[{first},{second}]}}"#),
        format!(r#"{{"events":[{first},{second}],"searchedLogStreams":[{{"a":1}}],"nextToken":"x"}}"#),
        format!(r#"{{"auditTrail":[{first},{second}],"count":2}}"#),
        format!(r#"[{{"records":[{first}]}},{{"records":[]}},{{"records":[{second}]}}]"#),
        format!(
            r#"{{"took":3,"_shards":{{"total":1}},"hits":{{"total":{{"value":2}},"hits":[{},{}]}}}}"#,
            hit(first),
            hit(second)
        ),
        format!(r#"{{"results":[{},{}],"status":"Complete"}}"#, fields(1, "a \"]}"), fields(2, "b\\")),
    ] {
        for text in spellings(&document) {
            let entries = read(&text);
            assert_eq!(bodies(&entries), ["a \"]}", "b\\"], "{text}");
            assert_eq!(entries[1].timestamp_ns, Some(HOUR_NS + 2_000_000_000), "{text}");
        }
    }
    for lines in [
        format!("{}\n{}\n", hit(first), hit(second)),
        format!("{{\"preview\":false,\"result\":{first}}}\n{{\"result\":{second},\"preview\":false}}"),
    ] {
        assert_eq!(bodies(&read(&lines)), ["a \"]}", "b\\"], "{lines}");
    }
    let firehose = |group: &str| {
        format!(
            r#"{{"messageType":"DATA_MESSAGE","logGroup":"{group}","subscriptionFilters":["f"],"logEvents":[{first}]}}"#
        )
    };
    let groups: Vec<_> = read(&(firehose("/a") + &firehose("/b")))
        .iter()
        .filter_map(|entry| attribute(entry, "logGroup"))
        .collect();
    assert_eq!(groups, ["/a", "/b"]);
    assert!(read(r#"{"Records":[]}"#).is_empty());
}

#[test]
fn a_log_line_that_contains_a_list_stays_one_entry() {
    for line in [
        r#"{"msg":"order placed","items":[{"sku":"A"},{"sku":"B"}]}"#,
        r#"{"items":[{"time":"2026-05-11T08:00:01Z"},{"time":"2026-05-11T08:00:02Z"}],"level":"info"}"#,
        r#"{"customer":7,"items":[{"sku":"A"},{"sku":"B"}]}"#,
        r#"{"result":{"ok":true}}"#,
        "[{worker-1}] started",
    ] {
        assert_eq!(read(line).len(), 1, "{line}");
    }
    let mut mapped = options();
    mapped.mapping.assign("body=_source.note").unwrap();
    assert_eq!(bodies(&read_stream(&br#"{"_id":"1","_source":{"note":"kept"}}"#[..], &mapped).0), ["kept"]);
}

#[test]
fn an_object_that_is_split_keeps_its_own_status() {
    let entries = read(
        r#"{"order":1,"status":"failed","total":5,"steps":[{"time":"2026-05-11T08:00:00Z","step":"pay"}]}"#,
    );
    assert_eq!(
        (attribute(&entries[0], "status").as_deref(), attribute(&entries[0], "total").as_deref()),
        (Some("failed"), Some("5"))
    );
    assert_eq!(
        attribute(
            &read(r#"{"status":"Complete","results":[{"time":"2026-05-11T08:00:00Z","step":"pay"}]}"#)[0],
            "status"
        ),
        None
    );
}

#[test]
fn secrets_in_a_list_of_any_objects_are_skipped() {
    let list = r#"{"apiVersion":"v1","items":[{"apiVersion":"v1","data":{"key":"eA=="},"kind":"Secret"},{"message":"kept"}],"kind":"List"}"#;
    let (entries, summary, _) = read_stream(list.as_bytes(), &options());
    assert_eq!((bodies(&entries), summary.objects_skipped), (vec!["kept"], 1));
}

#[test]
fn loki_and_otlp_records_keep_their_context() {
    let stream = r#"{"stream":{"app":"kiosk"},"values":[["1778486400000000000","one\ntwo",{"structuredMetadata":{"trace":"f0"}}]]}"#;
    let response = format!(
        r#"{{"status":"success","data":{{"resultType":"streams","result":[{stream},{stream}],"stats":{{"summary":{{}}}}}}}}"#
    );
    let jsonl = r#"{"labels":{"app":"kiosk"},"line":"one\ntwo","timestamp":"2026-05-11T10:00:00+02:00"}"#;
    let plain = "2026-05-11T08:00:00Z {app=\"kiosk\", note=\"a \\\"}\"}   one\ntwo\n";
    for text in spellings(&response).into_iter().chain([
        format!("[{stream},{stream}]"),
        format!("{jsonl}\n{jsonl}\n"),
        plain.repeat(2),
    ]) {
        let entries = read(&text);
        assert_eq!(bodies(&entries), ["one\ntwo"; 2], "{text}");
        assert_eq!(
            (attribute(&entries[1], "app").as_deref(), entries[1].timestamp_ns),
            (Some("kiosk"), Some(HOUR_NS)),
            "{text}"
        );
    }
    assert_eq!(attribute(&read(&response)[0], "trace").as_deref(), Some("f0"));

    let export = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"r":1},{"r":2}],"scope":{"s":1}},{}],"resource":{"a":1}}]}"#;
    let request = |record| {
        format!(
            r#"{{"resourceLogs":[{{"resource":{{"a":1}},"scopeLogs":[{{"scope":{{"s":1}},"logRecords":[{{"r":{record}}}]}}]}}]}}"#
        )
    };
    assert_eq!(bodies(&read(export)), [request(1), request(2)]);
}

const EVENTS: &str = r#"{"kind":"EventList","apiVersion":"v1","metadata":{},"items":[{"metadata":{"namespace":"depot"},"type":"Warning",
"involvedObject":{"kind":"Pod","name":"crane-0"},"message":"probe failed","eventTime":null,"lastTimestamp":"2026-05-11T08:00:00Z"}]}"#;

fn section(pod: &str, container: &str, lines: &str) -> String {
    format!(
        "==== START logs for container {container} of pod {pod} ====\n{lines}==== END logs for container \
         {container} of pod {pod} ====\n"
    )
}

fn tags(entries: &[Entry]) -> Vec<String> {
    entries.iter().map(|entry| format!("{}/{}/{}", entry.namespace, entry.pod, entry.container)).collect()
}

#[test]
fn a_cluster_dump_names_the_container_of_each_line() {
    let pods =
        r#"{"kind":"PodList","apiVersion":"v1","items":[{"metadata":{"namespace":"depot"},"spec":{}}]}"#;
    let claims = "{\"msg\":\"scaled\",\"namespace\":\"other\",\"pod\":\"x\"}\n";
    let dump = [
        pods,
        "\n",
        EVENTS,
        "\n",
        &section("depot/crane-0", "app", claims),
        &section("yard/gate-1", "proxy", "no newline"),
        pods,
    ]
    .concat();
    let (entries, summary, _) = read_stream(Cursor::new(dump), &ImportOptions::default());
    assert_eq!(tags(&entries), ["depot/crane-0/", "depot/crane-0/app", "yard/gate-1/proxy"]);
    assert_eq!(bodies(&entries), ["probe failed", "scaled", "no newline"]);
    assert_eq!(
        (entries[0].severity, entries[0].timestamp_ns, summary.objects_skipped),
        (Severity::WARN, Some(HOUR_NS), 2)
    );
    assert_eq!(attribute(&entries[1], "namespace").as_deref(), Some("other"));
}

#[test]
fn container_output_cannot_change_line_attribution() {
    let directory = tempfile::tempdir().unwrap();
    let read_at = |path: &str, text: &str| {
        let path = directory.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        let options = ImportOptions { namespace: String::new(), ..options() };
        let mut found = tags(&drain(ImportSource::open(Input::File(path), &options, &mut |_| {}).unwrap()).0);
        found.dedup();
        found
    };
    let forged = [
        &section("yard/gate-1", "app", "a\n"),
        EVENTS,
        "\n{\"msg\":\"b\",\"kubernetes\":{\"namespace_name\":\"yard\",\"pod_name\":\"x\"}}\n",
    ]
    .concat();
    assert_eq!(
        read_at("namespaces/depot/pods/crane-0/app/app/logs/current.log", &forged),
        ["depot/crane-0/app"]
    );
    let dump =
        [section("depot/crane-0", "app", "a\n"), forged, section("depot/crane-0", "proxy", "c\n")].concat();
    assert_eq!(read_at("depot/crane-0/logs.txt", &dump), ["depot/crane-0/app", "depot/crane-0/proxy"]);
}

#[test]
fn corruption_loses_only_the_affected_record() {
    let record = |name: &str| format!(r#"{{"time":"2026-05-11T08:00:00Z","msg":"{name}"}}"#);
    let (a, b, c, long) = (record("a"), record("b"), record("c"), record(&"x".repeat(LINE_BYTES_MAX)));
    for (text, rejected) in [
        (format!("{{\"records\":[{a},{long},{b},{c}]}}"), Some(LineRejectionReason::LineTooLong)),
        (
            format!("{{\"records\":[{a},{{\"msg\":\"cut\n{{\"records\":[{b},{c}]}}"),
            Some(LineRejectionReason::InvalidJson),
        ),
        (format!("{{\"records\":[{a},\n{{\"records\":[{b}]}}\n{c}"), None),
        (format!("[{a},7,{b},{c}]"), Some(LineRejectionReason::InvalidJson)),
    ] {
        let (entries, summary, error) = read_stream(Cursor::new(text.clone()), &options());
        assert!(error.is_none(), "{error:?} in {text:.200}");
        assert_eq!(bodies(&entries), ["a", "b", "c"], "{text:.200}");
        assert_eq!(
            summary.rejected.samples().iter().map(|sample| sample.reason).collect::<Vec<_>>(),
            Vec::from_iter(rejected),
            "{text:.200}"
        );
    }
    let (entries, _, error) = read_stream(Cursor::new(format!("[{a},{}", &b[..20])), &options());
    assert!(bodies(&entries) == ["a"] && matches!(error, Some(ImportError::Incomplete { .. })), "{error:?}");
}

/// A server that accepts each sequence number once, with the position of one file.
#[derive(Default)]
struct Server {
    position: Option<Vec<u8>>,
    batches: std::collections::BTreeMap<u64, Vec<Entry>>,
}

impl Server {
    /// Imports a file. Only the first `acknowledged` batches get a response, as if the importer crashed
    /// before the others did.
    fn import(&mut self, path: &Path, options: &ImportOptions, acknowledged: usize) {
        let Ok(AnySource::Log(log)) = AnySource::open(Input::File(path.to_owned()), options, &mut |_| {})
        else {
            panic!("not a log")
        };
        let known: Vec<_> =
            self.position.iter().map(|bytes| StoredRejections::decode(bytes).unwrap()).collect();
        let mut source = match log.read_on(&known).unwrap() {
            ResumeOutcome::Known(_, source) => *source,
            ResumeOutcome::New(log) if known.is_empty() => log.read_all("p".to_owned()).unwrap(),
            ResumeOutcome::New(_) => panic!("the file was not recognized"),
        };
        let mut ledger = BatchLedger::new(source.position().clone(), StoredRejections::default());
        for (index, batch) in std::iter::from_fn(|| source.next_batch().ok().flatten()).enumerate() {
            ledger.read(&batch);
            if index < acknowledged {
                ledger.record_response(batch.sequence, batch.entries.len() as u64, &RejectionCounts::new());
            }
            self.position = Some(ledger.encode());
            // Every other unacknowledged batch is lost on its way.
            if index < acknowledged || index % 2 == 0 {
                self.batches.entry(batch.sequence).or_insert(batch.entries);
            }
        }
    }

    fn entries(&self) -> Vec<Entry> {
        self.batches.values().flatten().cloned().collect()
    }
}

#[test]
fn a_document_that_was_imported_by_lines_is_not_imported_again() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let by_lines = ImportOptions { format: Some(Format::Text), ..options() };
    let records: Vec<String> = (0..4_500).map(|number| format!("{{\"msg\":\"{number}\"}}")).collect();
    for (text, acknowledged) in
        [(format!("{{\"Records\":[{}]}}", records.join(",")), 1), (format!("[{}]\n", records.join(",\n")), 1)]
    {
        std::fs::write(file.path(), &text).unwrap();
        let mut server = Server::default();
        server.import(file.path(), &by_lines, acknowledged);
        server.import(file.path(), &options(), usize::MAX);
        assert_eq!(server.entries().len(), text.lines().count());
    }
}

#[test]
fn another_document_under_the_same_source_id_is_an_error() {
    let open = |last: &str| {
        let text = format!("[{}{{\"msg\":\"{last}\"}}]", "{\"msg\":\"same\"},".repeat(200));
        let input = Input::Stream {
            name: "s".to_owned(),
            id: SourceId::Given("s".to_owned()),
            stream: Box::new(Cursor::new(text)),
        };
        let Ok(AnySource::Log(log)) = AnySource::open(input, &options(), &mut |_| {}) else {
            panic!("not a log")
        };
        log
    };
    let mut source = open("a").read_all("p".to_owned()).unwrap();
    let mut ledger = BatchLedger::new(source.position().clone(), StoredRejections::default());
    ledger.read(&source.next_batch().unwrap().unwrap());
    ledger.record_response(1, 201, &RejectionCounts::new());
    let resume = |last| match open(last).read_on(&[(ledger.position(), StoredRejections::default())]) {
        Ok(ResumeOutcome::Known(_, source)) => drain(*source),
        _ => panic!("the stream was not recognized"),
    };
    assert!(matches!(resume("a"), (entries, _, None) if entries.is_empty()));
    assert!(
        matches!(resume("b"), (entries, _, Some(ImportError::OtherContent { .. })) if entries.is_empty())
    );
}

/// Delivers its first bytes together, for detection, and the rest in small parts with pauses between them.
struct Trickle {
    text: Cursor<Vec<u8>>,
    first: usize,
    step: usize,
    is_due: bool,
}

impl Read for Trickle {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        self.is_due = !self.is_due;
        let length = to.len().min(if self.text.position() == 0 { self.first } else { self.step });
        if self.is_due { self.text.read(&mut to[..length]) } else { Err(Pause::Short.into()) }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_growing_document_with_crashes_is_imported_once(
        is_dump in any::<bool>(),
        steps in prop::collection::vec((any::<prop::sample::Index>(), 0_usize..3), 1..4),
    ) {
        let group = |group: usize| {
            let records = (0..900)
                .map(|number| format!("{{\"timestamp\":1778486400000,\"message\":\"{group} {number}\"}}"));
            match is_dump {
                true => section(
                    "a/b",
                    &format!("c{group}"),
                    &records.map(|record| record + "\n").collect::<String>(),
                ),
                false => format!(
                    "{{\"logGroup\":\"g{group}\",\"logEvents\":[{}]}}",
                    records.collect::<Vec<_>>().join(",")
                ),
            }
        };
        let text: String = (0..5).map(group).collect();
        // An unterminated text line is imported as it is, so a dump grows by whole lines.
        let end = |at: usize| if is_dump { text[..at].rfind('\n').unwrap() + 1 } else { at };
        let mut steps: Vec<_> = steps
            .iter()
            .map(|(at, acknowledged)| (end(200 + at.index(text.len() - 200)), *acknowledged))
            .collect();
        steps.sort_unstable();
        let (file, mut server) = (tempfile::NamedTempFile::new().unwrap(), Server::default());
        for (bytes, acknowledged) in steps.into_iter().chain([(text.len(), usize::MAX); 2]) {
            std::fs::write(file.path(), &text[..bytes]).unwrap();
            server.import(file.path(), &options(), acknowledged);
        }
        let whole = read(&text);
        prop_assert!(whole.len() == 4_500 && server.entries() == whole, "{} entries", server.entries().len());
    }
}

#[test]
fn text_between_documents_is_recognized_however_it_arrives() {
    let start = r#"[{"msg":"a"}]"#;
    let text = Cursor::new(format!("{start}\n  indented\n[ boot ] done\n").into_bytes());
    let (entries, ..) = read_stream(Trickle { text, first: start.len(), step: 1, is_due: false }, &options());
    assert_eq!(bodies(&entries).join("\n"), "a\n  indented\n[ boot ] done");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn parsing_never_panics_and_is_independent_of_chunking(
        start in prop::sample::select(vec![r#"{"records":[{"time":1778486400,"msg":"a"}"#,
            r#"{"resourceLogs":["#, r#"[{"a":1}"#]),
        pieces in prop::collection::vec(
            r#"[{}\[\],:"\\\n é]|"msg":"b"|\{"msg":"c"\}|\{"records":\[|\{"scopeLogs":\[\{"logRecords":\[|==== START logs for container c of pod a/b ====\n"#,
            0..30,
        ),
        step in 1_usize..9,
    ) {
        // The padding keeps the arbitrary part out of the sample.
        let text =
            [start.to_owned(), ",{}".to_owned(), " ".repeat(64 << 10), pieces.concat()].concat().into_bytes();
        let seen = |(entries, summary, error): (Vec<Entry>, SourceSummary, Option<ImportError>)| {
            (entries, summary.rejected.total(), error.is_some())
        };
        let trickle = Trickle { text: Cursor::new(text.clone()), first: 64 << 10, step, is_due: false };
        prop_assert_eq!(
            seen(read_stream(trickle, &options())),
            seen(read_stream(Cursor::new(text), &options()))
        );
    }
}
