//! Tests for each line format and for multi-line entries.

use super::*;
use crate::lines::Lines;
use crate::mapping::Mapping;
use proptest::prelude::*;
use siltstone_core::{Entry, Severity, Value};
use std::path::PathBuf;

/// 2026-03-02T04:02:00Z
const MINUTE_NS: i64 = 1_772_424_120_000_000_000;
const SECOND_NS: i64 = 1_000_000_000;

fn options() -> ImportOptions {
    ImportOptions { namespace: "shop".to_owned(), ..ImportOptions::default() }
}

/// The output of a source.
pub(super) struct Read {
    pub(super) entries: Vec<Entry>,
    rejected: Vec<RecordRejection>,
    kinds: Vec<LineKind>,
    lines: u64,
}

fn read_with(text: &[u8], options: &ImportOptions, facts: &SourceMetadata) -> Read {
    let mut reader = LineReader::new(options.format.unwrap_or(Format::Text), options, facts);
    let mut lines = Lines::new(text);
    let mut ready = Vec::new();
    while let Some((line, place)) = lines.next().unwrap() {
        reader.take(&line, place);
        ready.extend(reader.steps());
    }
    reader.finish();
    ready.extend(reader.steps());
    assert_eq!(reader.held_from(), None);
    let (mut read, mut bytes) =
        (Read { entries: Vec::new(), rejected: Vec::new(), kinds: Vec::new(), lines: 0 }, 0);
    for ReadItem { outcome, place } in ready {
        match outcome {
            Some(Ok(made)) => {
                read.kinds.extend(made.kinds.into_iter().flatten());
                read.entries.push(made.entry);
            }
            Some(Err(rejected)) => read.rejected.push(rejected),
            None => {}
        }
        read.lines += place.lines;
        bytes += place.bytes;
    }
    // A source of only zeros produces nothing.
    assert!(
        bytes == text.len() as u64 || text.iter().all(|byte| *byte == 0),
        "every byte belongs to something"
    );
    read
}

pub(super) fn read(text: &str) -> Read {
    read_with(
        text.as_bytes(),
        &options(),
        &SourceMetadata { path: None, link: None, reference_ns: Some(MINUTE_NS) },
    )
}

/// Returns each entry's second within the test minute, its severity and its body.
pub(super) fn seen(text: &str) -> Vec<(Option<i64>, &'static str, String)> {
    let second = |entry: &Entry| entry.timestamp_ns.map(|ns| (ns - MINUTE_NS) / SECOND_NS);
    read(text)
        .entries
        .iter()
        .map(|entry| {
            (second(entry), entry.severity.name(), String::from_utf8_lossy(&entry.body).into_owned())
        })
        .collect()
}

pub(super) fn bodies(text: &str) -> Vec<String> {
    seen(text).into_iter().map(|(_, _, body)| body).collect()
}

pub(super) fn attribute<'e>(entry: &'e Entry, name: &str) -> Option<&'e Value> {
    entry.attributes.iter().find(|(found, _)| found == name).map(|(_, value)| value)
}

#[test]
fn a_stack_trace_is_one_entry_with_the_line_before_it() {
    let text = "2026-03-02 04:02:01,500 ERROR order 7 failed\nio.shop.PayException: refused\n\tat \
                io.shop.Pay.run(Pay.java:7)\n\nCaused by: java.net.ConnectException\n\t... 12 \
                more\n2026-03-02 04:02:02,500 INFO  next order\n";
    let (trace, next) = text.trim_end().rsplit_once('\n').unwrap();
    assert_eq!(seen(text), [(Some(1), "error", trace.to_owned()), (Some(2), "info", next.to_owned())]);
    assert_eq!(read(text).lines, 7);
}

#[test]
fn stack_traces_are_joined_without_timestamps() {
    let python = "Traceback (most recent call last):\n  File \"shop.py\", line 3, in <module>\n    \
                  pay(7)\nValueError: no such order";
    let go = "panic: no such order\n\ngoroutine 1 [running]:\nmain.pay(0x7)\n\t/app/shop.go:7 +0x1d\nexit \
              status 2";
    let java = "java.lang.IllegalStateException: no such order\n\tat io.shop.Pay.run(Pay.java:7)\n\tat \
                io.shop.Main.main(Main.java:3)";
    let rust = "thread 'main' panicked at src/main.rs:3:5:\nno such order\nnote: run with `RUST_BACKTRACE=1`";
    let all =
        ["opening the shop", python, "opening again", go, "once more", java, "and again", rust, "giving up"];
    assert_eq!(bodies(&all.join("\n")), all);
    let severities: Vec<_> = seen(&all.join("\n")).into_iter().map(|(_, severity, _)| severity).collect();
    assert_eq!((severities[1], severities[3], severities[7]), ("error", "fatal", "error"));
}

#[test]
fn lines_of_a_file_without_times_are_entries() {
    let lines = ["starting", "  listening on 8080", "ready", "GET /", "stopping"];
    assert_eq!(bodies(&lines.join("\n")), lines);
    let lines = ["INFO starting", "WARN slow disk", "INFO ready"];
    assert_eq!(bodies(&lines.join("\r\n")), lines);
}

#[test]
fn line_with_level_starts_entry_without_timestamp() {
    let text = "2026-03-02T04:02:01Z INFO ready\nWARNING: the cache is cold\n$ systemctl stop \
                shop\n2026-03-02T04:02:09Z INFO bye\n";
    let wanted = [(Some(1), "info"), (Some(1), "warn"), (Some(1), "unspecified"), (Some(9), "info")];
    assert_eq!(
        seen(text).into_iter().map(|(second, severity, _)| (second, severity)).collect::<Vec<_>>(),
        wanted
    );
    // The trace of a logged error may start with its own "Error:". After a non-error line, that starts a new
    // entry.
    assert_eq!(
        bodies("2026-03-02T04:02:01Z ERROR cannot pay\nError: refused\n    at pay (shop.js:7)\n").len(),
        1
    );
    assert_eq!(bodies("2026-03-02T04:02:01Z INFO ready\nError: refused\n    at pay (shop.js:7)\n").len(), 2);
}

#[test]
fn lines_before_first_timestamp_inherit_it() {
    let text = "  Shop 1.4\n  ========\n2026-03-02T04:02:05Z ready\n2026-03-02T04:02:06Z open\n";
    assert_eq!(seen(text).into_iter().map(|(second, ..)| second).collect::<Vec<_>>(), [5, 5, 5, 6].map(Some));
    let text =
        "> shop@1.4.0 start\n\n{\"time\":\"2026-03-02T04:02:05Z\",\"msg\":\"ready\"}\n{\"msg\":\"open\"}\n";
    assert_eq!(seen(text).into_iter().map(|(second, ..)| second).collect::<Vec<_>>(), [5, 5, 5].map(Some));
}

#[test]
fn multiline_entry_length_is_bounded() {
    let long = format!("2026-03-02T04:02:01Z dump\n{}", "some words\n".repeat(2_000));
    let entries = read(&long).entries;
    assert!(entries.len() > 1_000 && entries[0].body.len() < 10_000, "{} entries", entries.len());
    let overflow = format!(
        "2026-03-02T04:02:01Z java.lang.StackOverflowError\n{}",
        "\tat io.shop.Rule.apply(Rule.java:7)\n".repeat(3_000)
    );
    assert_eq!(read(&overflow).entries.len(), 1);
    let wide = format!("2026-03-02T04:02:01Z dump\n{}", format!(" {}\n", "x".repeat(100_000)).repeat(30));
    assert!(read(&wide).entries.iter().all(|entry| entry.body.len() <= LINE_BYTES_MAX));
}

#[test]
fn container_prefix_is_stripped_and_partial_lines_joined() {
    let text = "2026-03-02T04:02:01.5Z stdout F \
                {\"level\":\"warn\",\"msg\":\"slow\",\"took_ms\":900}\n2026-03-02T04:02:02.5Z stdout P a \
                line that \n2026-03-02T04:02:02.6Z stderr F ERROR in between\n2026-03-02T04:02:02.7Z stdout \
                P is written \n2026-03-02T05:02:02.8+01:00 stdout F in parts\n2026-03-02T04:02:03.5Z stdout \
                F \n2026-03-02T04:02:04.5Z stderr F\n2026-03-02T04:02:05.5Z stdout F bye\n";
    let wanted = [
        (1, "warn", "slow"),
        (2, "unspecified", "a line that is written in parts"),
        (2, "error", "ERROR in between"),
        (5, "unspecified", "bye"),
    ];
    assert_eq!(seen(text), wanted.map(|(second, severity, body)| (Some(second), severity, body.to_owned())));
    let Read { entries, kinds, lines, .. } = read(text);
    assert_eq!(
        (attribute(&entries[0], "took_ms"), attribute(&entries[2], "log.iostream")),
        (Some(&Value::Int(900)), Some(&Value::Str("stderr".into())))
    );
    assert_eq!((kinds[..2].to_vec(), lines), (vec![LineKind::Json, LineKind::Cri], 8));
}

#[test]
fn docker_lines_are_unpacked() {
    let text = r#"{"log":"ready\n","stream":"stdout","time":"2026-03-02T04:02:01.5Z"}
{"log":"{\"level\":\"error\",\"msg\":\"no disk\"}\n","stream":"stderr","time":"2026-03-02T04:02:02.5Z"}
{ "log": "half a ", "stream": "stdout", "time": "2026-03-02T04:02:03.5Z" }
{"log":"line\r\n","stream":"stdout","time":"2026-03-02T04:02:03.6Z"}
{"log":"line\n","stream":"stdout","attrs":{"tag":"cart"},"time":"2026-03-02T04:02:04.5Z"}"#;
    let found = seen(text);
    assert_eq!(found[0], (Some(1), "unspecified", "ready".to_owned()));
    assert_eq!(found[1], (Some(2), "error", "no disk".to_owned()));
    assert_eq!(attribute(&read(text).entries[1], "log.iostream"), Some(&Value::Str("stderr".into())));
    assert_eq!((found[2].2.as_str(), found[3].2.as_str(), found.len()), ("half a line", "line", 4));
    assert_eq!(attribute(&read(text).entries[3], "attrs.tag"), Some(&Value::Str("cart".into())));
}

#[test]
fn container_in_other_zone_uses_runtime_timestamp() {
    let text = "2026-03-02T04:02:01.5Z stdout F 2026-03-02 09:32:01 INFO ready\n2026-03-02T04:02:02.5Z \
                stdout F {\"time\":\"2026-03-02 09:32:02\",\"msg\":\"open\"}\n";
    assert_eq!(seen(text).into_iter().map(|(second, ..)| second).collect::<Vec<_>>(), [1, 2].map(Some));
}

#[test]
fn container_names_are_stripped_and_lines_kept_separate() {
    let text = "db-1   | 2026-03-02 04:02:05.373 UTC [1] ERROR:  no such table\nweb-1  | \
                {\"level\":\"warn\",\"msg\":\"slow\"}\ndb-1   | \tSELECT 1\nweb-1  |\n[pod/cart-0/app] \
                2026-03-02T04:02:06Z INFO ready\n";
    let wanted = [
        (5, "error", "2026-03-02 04:02:05.373 UTC [1] ERROR:  no such table\n\tSELECT 1"),
        (5, "warn", "slow"),
        (6, "info", "2026-03-02T04:02:06Z INFO ready"),
    ];
    assert_eq!(seen(text), wanted.map(|(second, severity, body)| (Some(second), severity, body.to_owned())));
    let tags: Vec<_> = read(text).entries.into_iter().map(|entry| (entry.pod, entry.container)).collect();
    assert_eq!(
        tags,
        [("", "db-1"), ("", "web-1"), ("cart-0", "app")]
            .map(|(pod, container)| (pod.into(), container.into()))
    );
    for line in ["id | name", "step-a | done", "[pod] starting", "web-1 is up"] {
        assert_eq!(bodies(line), [line]);
    }
}

#[test]
fn later_container_output_starts_new_entry() {
    let text = "2026-03-02T04:02:01.1Z stdout F 2026-03-02 04:02:01 ERROR cannot \
                pay\n2026-03-02T04:02:01.1Z stdout F order 7 is open\n2026-03-02T04:02:04.5Z stdout F \tat \
                io.shop.Pay.run(Pay.java:7)\n2026-03-02T04:02:08.5Z stdout F \
                closing\n2026-03-02T04:02:09.5Z stdout F   and gone\n";
    let trace = "2026-03-02 04:02:01 ERROR cannot pay\norder 7 is open\n\tat io.shop.Pay.run(Pay.java:7)";
    let wanted = [(1, "error", trace), (8, "unspecified", "closing"), (9, "unspecified", "  and gone")];
    assert_eq!(seen(text), wanted.map(|(second, severity, body)| (Some(second), severity, body.to_owned())));
}

#[test]
fn dotnet_message_joins_its_category_line() {
    let lines = "warn: Shop.Pay[7]\n      slow\nfail: Shop.Pay[8]\n      refused\n      System.Exception: \
                 no card\n         at Shop.Pay.Run()\ninfo: ready";
    let severities = seen(lines).into_iter().map(|(_, severity, _)| severity).collect::<Vec<_>>();
    assert_eq!(severities, ["warn", "error", "info"]);
    assert_eq!(bodies(lines)[0], "warn: Shop.Pay[7]\n      slow");
}

#[test]
fn stdout_and_stderr_traces_stay_separate() {
    let stream =
        |second: i64, stream: &str, line: &str| format!("2026-03-02T04:02:{second:02}Z {stream} F {line}\n");
    let text = [
        stream(1, "stdout", "2026-03-02 04:02:01 ERROR cannot pay"),
        stream(1, "stderr", "2026-03-02 04:02:01 ERROR cannot ship"),
        stream(1, "stdout", "\tat io.shop.Pay.run(Pay.java:7)"),
        stream(1, "stderr", "\tat io.shop.Ship.run(Ship.java:7)"),
        stream(2, "stdout", "2026-03-02 04:02:02 INFO next"),
    ];
    let wanted = [
        "2026-03-02 04:02:01 ERROR cannot pay\n\tat io.shop.Pay.run(Pay.java:7)",
        "2026-03-02 04:02:01 ERROR cannot ship\n\tat io.shop.Ship.run(Ship.java:7)",
    ];
    assert_eq!(bodies(&text.concat())[..2], wanted);
}

#[test]
fn common_json_logger_formats_are_parsed() {
    for line in [
        r#"{"level":"error","ts":1772424125.25,"caller":"shop/pay.go:7","msg":"refused"}"#,
        r#"{"level":"error","time":1772424125,"message":"refused"}"#,
        r#"{"level":50,"time":1772424125250,"pid":7,"hostname":"a","msg":"refused"}"#,
        r#"{"name":"shop","hostname":"a","pid":7,"level":50,"msg":"refused","time":"2026-03-02T04:02:05.250Z","v":0}"#,
        r#"{"time":"2026-03-02T05:02:05.25+01:00","level":"ERROR","msg":"refused","order":7}"#,
        r#"{"asctime":"2026-03-02 04:02:05,250","levelname":"ERROR","message":"refused"}"#,
        r#"{"@timestamp":"2026-03-02T04:02:05.250Z","@version":"1","message":"refused","level":"ERROR","level_value":40000}"#,
        r#"{"@timestamp":"2026-03-02T04:02:05.250Z","log.level":"error","message":"refused","ecs.version":"1.2.0"}"#,
        r#"{"@timestamp":"2026-03-02T04:02:05.250Z","log":{"level":"error","logger":"pay"},"message":"refused"}"#,
        r#"{"__REALTIME_TIMESTAMP":"1772424125250000","PRIORITY":"3","MESSAGE":"refused","_SYSTEMD_UNIT":"shop.service"}"#,
        r#"{"__REALTIME_TIMESTAMP":"1772424125250000","PRIORITY":"3","MESSAGE":[114,101,102,117,115,101,100]}"#,
        r#"{"Timestamp":"2026-03-02T04:02:05.25Z","LogLevel":"Error","Category":"Shop","Message":"refused"}"#,
        r#"{"timestamp":"2026-03-02T04:02:05.25Z","level":"ERROR","fields":{"message":"refused"},"target":"shop"}"#,
        r#"{"t":{"$date":"2026-03-02T04:02:05.250+00:00"},"s":"E","c":"NETWORK","id":22943,"ctx":"listener","msg":"refused"}"#,
        r#"{"event":"refused","level":"error","timestamp":"2026-03-02T04:02:05.250Z"}"#,
        r#"{"instant":{"epochSecond":1772424125,"nanoOfSecond":250000000},"thread":"main","level":"ERROR","message":"refused"}"#,
        r#"{"severity":"ERROR","timestamp":{"seconds":1772424125,"nanos":250000000},"message":"refused"}"#,
        r#"{"severity":"ERROR","timestampSeconds":1772424125,"timestampNanos":250000000,"message":"refused"}"#,
        r#"{"date":1772424125.25,"stream":"stderr","log":"ERROR refused\n","kubernetes":{"namespace_name":"other","pod_name":"cart-0"}}"#,
    ] {
        let Read { entries, .. } = read(line);
        let entry = &entries[0];
        assert_eq!(
            (entry.timestamp_ns.map(|ns| (ns - MINUTE_NS) / SECOND_NS), entry.severity),
            (Some(5), Severity::ERROR),
            "{line}"
        );
        assert!(entry.body.ends_with(b"refused"), "{line}");
        assert_eq!(entry.namespace, "shop", "{line}");
    }
    let kubernetes = r#"{"log":"ready\n","kubernetes":{"namespace_name":"bank","pod_name":"till-0","container_name":"app"}}"#;
    let entry =
        &read_with(kubernetes.as_bytes(), &ImportOptions::default(), &SourceMetadata::default()).entries[0];
    assert_eq!(
        (entry.namespace.as_str(), entry.pod.as_str(), entry.container.as_str(), &entry.body[..]),
        ("bank", "till-0", "app", &b"ready"[..])
    );
}

#[test]
fn embedded_line_supplies_fields_missing_from_record() {
    for text in [
        r#"{"log":"{\"level\":\"error\",\"msg\":\"refused\"}\n","@timestamp":"2026-03-02T04:02:05Z"}"#,
        r#"{"log":"{\"level\":\"error\",\"ts\":1772424125.5,\"msg\":\"refused\"}\n"}"#,
        r#"{"message":"2026-03-02 04:02:05 ERROR refused","host":{"name":"a"}}"#,
        r#"{"line":"level=error msg=refused","timestamp":"1772424125373460000"}"#,
        "_raw,_time\n\"2026-03-02 04:02:05 ERROR refused\",2026-03-02T04:02:05.000+0000",
        "@timestamp,@message\n2026-03-02 04:02:05.000,\"{\"\"level\"\":\"\"error\"\"}\"",
    ] {
        let found = seen(text);
        assert_eq!((found.len(), found[0].0, found[0].1), (1, Some(5), "error"), "{text}");
    }
    assert_eq!(seen(r#"{"time":1772424125,"level":"info","message":"ERROR is a word"}"#)[0].1, "info");
}

#[test]
fn an_object_without_a_message_is_its_own_body() {
    let line = r#"{"time_iso8601":"2026-03-02T04:02:05+00:00","status":"502","request":"GET /cart"}"#;
    let entry = &read(line).entries[0];
    assert_eq!(
        (entry.timestamp_ns, &entry.body[..], entry.attributes.len()),
        (Some(MINUTE_NS + 5 * SECOND_NS), line.as_bytes(), 0)
    );
    // A duration is not a timestamp.
    let entry = &read(r#"{"msg":"done","time":0.25}"#).entries[0];
    assert_eq!((entry.timestamp_ns, attribute(entry, "time")), (None, Some(&Value::Float(0.25))));
}

#[test]
fn mapping_overrides_conventions() {
    let mut options = options();
    options.mapping = Mapping::from_text("body = \"what\"\ntimestamp = \"when\"").unwrap();
    let line = br#"{"what":"paid","message":"m","when":1772424125,"time":1772424126,"level":"warn"}"#;
    let entry = &read_with(line, &options, &SourceMetadata::default()).entries[0];
    assert_eq!(
        (&entry.body[..], entry.timestamp_ns, entry.severity),
        (&b"paid"[..], Some(MINUTE_NS + 5 * SECOND_NS), Severity::WARN)
    );
    assert_eq!(
        entry.attributes.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(),
        ["message", "time"]
    );
    let rejected = read_with(br#"{"message":"m"}"#, &options, &SourceMetadata::default()).rejected;
    assert_eq!(rejected[0].reason, LineRejectionReason::BodyMissing);
}

#[test]
fn format_is_detected_per_line() {
    let text = "shop 1.4\n{\"time\":\"2026-03-02T04:02:01Z\",\"level\":\"info\",\"msg\":\"ready\"}\npanic: \
                no such order\ngoroutine 1 \
                [running]:\nmain.main()\n{\"time\":\"2026-03-02T04:02:03Z\",\"level\":\"error\",\"msg\":\"\
                loss\",\"loss\":NaN,\"limits\":[-Infinity,\"NaN\"]}\n{not json}\n2026-03-02T04:02:04Z \
                {\"level\":\"warn\",\"msg\":\"behind a time\"}\n";
    let wanted = [
        (1, "unspecified", "shop 1.4"),
        (1, "info", "ready"),
        (1, "fatal", "panic: no such order\ngoroutine 1 [running]:\nmain.main()"),
        (3, "error", "loss"),
        (3, "unspecified", "{not json}"),
        (4, "warn", "behind a time"),
    ];
    assert_eq!(seen(text), wanted.map(|(second, severity, body)| (Some(second), severity, body.to_owned())));
    let entry = &read(text).entries[3];
    assert_eq!(attribute(entry, "loss"), Some(&Value::Str("NaN".into())));
    assert_eq!(attribute(entry, "limits"), Some(&Value::Str("[\"-Infinity\",\"NaN\"]".into())));
}

#[test]
fn multiline_objects_and_array_elements_are_parsed() {
    let object =
        "{\n  \"time\": \"2026-03-02T04:02:01Z\",\n  \"msg\": \"a\",\n  \"user\": {\n    \"id\": 7\n  }\n}";
    assert_eq!(attribute(&read(object).entries[0], "user.id"), Some(&Value::Int(7)));
    let indented: String = object.lines().map(|line| format!("  {line}\n")).collect();
    for text in [
        format!("{object}\n{object}\n"),
        format!("{},\n{}\n", indented.trim_end(), indented.trim_end()),
        "[{\"msg\":\"a\"}, {\"msg\":\"a\"}]\n".to_owned(),
    ] {
        assert_eq!(bodies(&text), ["a", "a"], "{text}");
    }
    for text in [
        "{\"msg\":\"a\"},\n{\"msg\":\"a\"},\n",
        "{\"msg\":\"a\"}{\"msg\":\"a\"}",
        "\u{1e}{\"msg\":\"a\"}\n\u{1e}{\"msg\":\"a\"}\n",
    ] {
        assert_eq!(bodies(text), ["a", "a"], "{text}");
    }
    let container = "2026-03-02T04:02:05Z stderr F [{\"msg\":\"a\"},{\"msg\":\"a\"}]\n";
    assert_eq!(seen(container).into_iter().map(|(second, ..)| second).collect::<Vec<_>>(), [Some(5); 2]);
    // Timestamp and level are extracted even if the line is not strict JSON.
    assert_eq!(seen("{\"time\":\"2026-03-02T04:02:05Z\",\"level\":\"error\",\"loss\":nan}\n")[0].1, "error");
    // Scripts print objects that are not JSON, and some are never closed.
    assert_eq!(bodies("{\n  level: 'info'\n}\nnext\n"), ["{\n  level: 'info'\n}", "next"]);
    assert_eq!(bodies("{\n  level: 'info'\nnext\n"), ["{\n  level: 'info'", "next"]);
    assert_eq!(bodies("2026-03-02T04:02:01Z INFO answer:\n{\n  \"a\": 1\n}\n").len(), 1);
}

#[test]
fn text_formats_yield_time_and_severity() {
    for (line, kind, severity) in [
        ("<11>1 2026-03-02T04:02:05.003Z web1 shop 7 - - payment refused", LineKind::Syslog, "error"),
        ("<13>Mar  2 04:02:05 web1 shop[7]: payment taken", LineKind::Syslog, "info"),
        ("Mar  2 04:02:05 web1 shop[7]: payment taken", LineKind::Syslog, "unspecified"),
        ("W0302 04:02:05.373461       1 shop.go:7] slow payment", LineKind::Klog, "warn"),
        (
            "192.0.2.7 - ann [02/Mar/2026:04:02:05 +0000] \"GET /error HTTP/1.1\" 500 12 \"-\" \"curl\"",
            LineKind::Access,
            "unspecified",
        ),
        (
            "time=\"2026-03-02T04:02:05Z\" level=warning msg=\"slow payment\" order=7",
            LineKind::Logfmt,
            "warn",
        ),
        ("ts=2026-03-02T04:02:05.1Z caller=shop.go:7 level=error err=\"refused\"", LineKind::Logfmt, "error"),
        ("2026-03-02T04:02:05Z\tERROR\tshop/pay.go:7\trefused", LineKind::Dated, "error"),
        (
            "\u{1b}[2m2026-03-02 04:02:05.373\u{1b}[0;39m \u{1b}[31mERROR\u{1b}[0;39m refused",
            LineKind::Dated,
            "error",
        ),
        (
            "\u{1b}[90m2026-03-02T04:02:05Z\u{1b}[0m \u{1b}[1m\u{1b}[33mWARN\u{1b}[0m slow",
            LineKind::Dated,
            "warn",
        ),
        ("[2026-03-02 04:02:05] [error] refused", LineKind::Dated, "error"),
    ] {
        let Read { entries, kinds, .. } = read(line);
        assert_eq!(
            (entries[0].timestamp_ns.map(|ns| (ns - MINUTE_NS) / SECOND_NS), kinds[0]),
            (Some(5), kind),
            "{line}"
        );
        assert_eq!((entries[0].severity.name(), &entries[0].body[..]), (severity, line.as_bytes()), "{line}");
    }
}

#[test]
fn node_log_path_supplies_tags_unless_options_do() {
    let path = PathBuf::from(
        "/var/log/pods/bank_till-7d4b9c6f5d-x2x4z_8f0c3f1e-5f0a-4a3c-9b0e-2d7c6a1b4e5f/app/0.log",
    );
    let facts = SourceMetadata { path: Some(path), link: None, reference_ns: None };
    let tags = |options: &ImportOptions| {
        let entry = read_with(b"2026-03-02T04:02:01Z stdout F ready\n", options, &facts).entries.remove(0);
        [entry.namespace, entry.deployment, entry.pod, entry.container]
    };
    assert_eq!(tags(&ImportOptions::default()), ["bank", "till", "till-7d4b9c6f5d-x2x4z", "app"]);
    assert_eq!(tags(&options()), ["shop", "till", "till-7d4b9c6f5d-x2x4z", "app"]);
    assert_eq!(tags(&ImportOptions { pod: "p".into(), ..options() }), ["shop", "", "p", "app"]);
}

#[test]
fn requested_format_is_enforced() {
    let text = "2026-03-02T04:02:01Z stdout F ready\n\tat x\n \n{\"msg\":\"a\"}\n";
    let as_text = read_with(
        text.as_bytes(),
        &ImportOptions { format: Some(Format::Text), ..options() },
        &SourceMetadata::default(),
    );
    assert_eq!(
        as_text.entries.iter().map(|entry| &entry.body[..]).collect::<Vec<_>>(),
        text.lines().map(str::as_bytes).collect::<Vec<_>>()
    );
    let as_json = read_with(
        text.as_bytes(),
        &ImportOptions { format: Some(Format::Ndjson), ..options() },
        &SourceMetadata::default(),
    );
    assert_eq!((as_json.entries.len(), as_json.rejected.len()), (1, 2));
    let undated = read_with(
        b"2026-03-02T04:02:01Z a\nb\n",
        &ImportOptions { detect_timestamps: false, ..options() },
        &SourceMetadata::default(),
    );
    assert_eq!(undated.entries.iter().map(|entry| entry.timestamp_ns).collect::<Vec<_>>(), [None, None]);
}

/// Generates meaningful line fragments in any order.
fn any_log() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        Just("2026-03-02T04:02:01Z "),
        Just("stdout "),
        Just("stderr "),
        Just("F "),
        Just("P "),
        Just("{\"msg\":\"a\"}"),
        Just("{"),
        Just("}"),
        Just("["),
        Just("]"),
        Just(","),
        Just("\"log\":"),
        Just("\"a\\n\""),
        Just("\tat a.b(c)"),
        Just("Traceback (most recent call last)"),
        Just("panic: "),
        Just("ERROR "),
        Just("time"),
        Just("message"),
        Just("level=info "),
        Just("\u{1b}[31m"),
        Just("\0"),
        Just(" "),
        Just("x"),
        Just("\n"),
        Just("\n"),
        Just("\n"),
        Just("<3>"),
        Just("E0302 04:02:01.5 "),
        Just("\"")
    ];
    proptest::collection::vec(piece, 0..60).prop_map(|pieces| pieces.concat())
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic_or_lose_lines(text in proptest::collection::vec(any::<u8>(), 1..400)) {
        prop_assume!(!text.starts_with(b"\xef\xbb\xbf"));
        // Zeros before a line are skipped, so they are not a line by themselves.
        prop_assume!(
            text.split_inclusive(|byte| *byte == b'\n')
                .next_back()
                .is_some_and(|last| last.iter().any(|byte| *byte != 0))
        );
        let Read { lines, .. } = read_with(&text, &options(), &SourceMetadata::default());
        prop_assert_eq!(lines as usize, text.split_inclusive(|byte| *byte == b'\n').count());
    }

    #[test]
    fn line_endings_do_not_affect_entries(text in any_log()) {
        let windows = text.replace('\n', "\r\n");
        prop_assert_eq!(read(&text).entries, read(&windows).entries);
    }

    #[test]
    fn fast_path_for_dated_logs_matches_full_detection(text in any_log()) {
        let read = |looks_for_all: bool| {
            let mut reader = LineReader::new(
                Format::Text,
                &options(),
                &SourceMetadata { path: None, link: None, reference_ns: Some(MINUTE_NS) },
            );
            let (mut lines, mut steps) = (Lines::new(text.as_bytes()), Vec::new());
            while let Some((line, place)) = lines.next().unwrap() {
                reader.is_dated &= !looks_for_all;
                reader.take(&line, place);
                steps.extend(reader.steps());
            }
            reader.finish();
            steps.extend(reader.steps());
            let seen = |ReadItem { outcome, place }| {
                (outcome.map(|made| made.map(|made| (made.entry, made.bytes, made.notes, made.kinds))), place)
            };
            steps.into_iter().map(seen).collect::<Vec<_>>()
        };
        prop_assert_eq!(read(false), read(true));
    }

    #[test]
    fn held_offset_equals_bytes_emitted(text in any_log()) {
        let mut reader = LineReader::new(Format::Text, &options(), &SourceMetadata::default());
        let mut lines = Lines::new(text.as_bytes());
        let mut given = 0;
        while let Some((line, place)) = lines.next().unwrap() {
            let end = place.end;
            reader.take(&line, place);
            given += reader.steps().map(|step| step.place.bytes).sum::<u64>();
            prop_assert_eq!(given, reader.held_from().unwrap_or(end));
        }
    }
}
