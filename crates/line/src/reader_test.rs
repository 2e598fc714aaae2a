use super::*;
use crate::{ConventionalKeys, complete_entry, severity_of_fields};
use proptest::prelude::*;
use siltstone_core::Entry;

/// 2026-03-02T04:02:00Z
const MINUTE_NS: i64 = 1_772_424_120_000_000_000;
const SECOND_NS: i64 = 1_000_000_000;
const CONTEXT: LineContext = LineContext { written_ns: None, reference_ns: Some(MINUTE_NS) };

/// Returns the second within the test minute, and the severity.
fn read(line: &str) -> (Option<i64>, &'static str) {
    let header = read_line(line.as_bytes(), CONTEXT, &ConventionalKeys);
    assert_eq!(read_severity(line.as_bytes(), CONTEXT), header.severity, "{line}");
    (
        header.timestamp_ns(CONTEXT).map(|ns| (ns - MINUTE_NS) / SECOND_NS),
        header.severity.unwrap_or_default().name(),
    )
}

/// Lines that are dated to second 21 or not at all.
const LINES: [(&str, &str); 19] = [
    ("W0302 04:02:21.000001       1 sync.go:7] lease expires", "warn"),
    (r#"level=error msg="kettle is empty""#, "error"),
    (r#"ts=2026-03-02T04:02:21Z caller=a.go:7 LEVEL=info msg="an ERROR was retried""#, "info"),
    (r#"{"msg":"boiled","SeverityText":"Warning"}"#, "warn"),
    (r#"{"level":50,"time":1772424141000,"msg":"spilled"}"#, "error"),
    (r#"{"log":"ERROR kettle is empty\n","stream":"stderr"}"#, "error"),
    (r#"{"level":"info","record":{"error_severity":"FATAL"}}"#, "fatal"),
    (r#"{"pid":7,"error_severity":"ERROR","message":"deadlock"}"#, "error"),
    ("panic: tea is cold", "fatal"),
    ("Traceback (most recent call last):", "error"),
    ("fail: Tea.Kettle[3]", "error"),
    ("[error] 7#7: open() failed", "error"),
    ("2026-03-02 04:02:21,373 CRITICAL no water", "fatal"),
    ("[2026-03-02 04:02:21] staging.WARNING: no milk", "warn"),
    ("[02-Mar-2026 04:02:21 UTC] PHP Parse error:  unexpected token", "fatal"),
    ("2026-03-02T04:02:21.373Z warning kettled[7] lid is open", "warn"),
    ("\x1b[31mERROR\x1b[0m kettle is empty", "error"),
    ("poured 3 cups without an error", "unspecified"),
    (r#"{"msg":"queued","priority":1,"s":500}"#, "unspecified"),
];

#[test]
fn a_line_has_the_same_severity_after_any_prefix() {
    let prefixes = [
        "2026-03-02T04:02:21.373461000Z ",
        "2026-03-02T04:02:21.373461000Z stderr F ",
        "Mar  2 04:02:21 node-1 kettle[7]: ",
        "2026-03-02T04:02:21+0000 node-1 kettle[7]: ",
        r#"2026-03-02T04:02:21Z {app="debug", pod="a} b"}   "#,
        "2026-03-02T04:02:21Z {} ",
        "kettle  | 2026-03-02T04:02:21.373461000Z ",
        "[pod/kettle-0/debug] 2026-03-02T04:02:21.373461000Z ",
    ];
    for (line, severity) in LINES {
        assert_eq!(read(line).1, severity, "{line}");
        for prefix in prefixes {
            assert_eq!(read(&format!("{prefix}{line}")), (Some(21), severity), "{prefix}{line}");
        }
    }
    // These names could be words of a message, so they count only before the obvious start of a line.
    for (line, severity) in &LINES[..10] {
        for prefix in [
            "2026-03-02T04:02:21.373000+00:00 ecs/kettle/7f3a ",
            "Mar  2 04:02:21 node-1 kettle: ",
            "kettle-0 app ",
        ] {
            assert_eq!(read(&format!("{prefix}{line}")).1, *severity, "{prefix}{line}");
        }
    }
}

#[test]
fn an_earlier_level_wins_over_the_fields_of_the_message() {
    assert_eq!(read("2026-03-02 04:02:21 WARNING level=debug x=1").1, "warn");
    assert_eq!(read(r#"<11>Mar  2 04:02:21 node-1 kettle[7]: {"level":"info"}"#).1, "error");
    assert_eq!(read("2026-03-02T04:02:21Z alert was sent severity=critical to=7").1, "unspecified");
}

#[test]
fn a_time_near_the_start_is_found_after_tags_but_not_after_words() {
    for line in [
        r#"[GIN] 2026/03/02 - 04:02:21 | 200 |  1.2ms | 192.0.2.7 | GET "/tea""#,
        "192.0.2.7:5123 [02/Mar/2026:04:02:21.373] web tea/s1 1/0/2/3/9 200 194",
        "https 2026-03-02T04:02:21.373461Z app/lb/5e 192.0.2.7:5123",
        "[Nest] 7  - 03/02/2026, 4:02:21 AM     LOG [Kettle] ready",
        "[pid: 7|app: 0|req: 1/1] 192.0.2.7 () {34 vars in 512 bytes} [Mon Mar  2 04:02:21 2026] GET /tea",
        "kettle-0 app 2026-03-02T04:02:21.373461000Z ready",
        "# Time: 2026-03-02T04:02:21.169604Z",
        r#"kettle  | {"ts":1772424141.5}"#,
        r#"{"start_time":"2026-03-02T04:02:21.373Z","response_code":200}"#,
        r#"{"TimeCreated":"\/Date(1772424141000)\/"}"#,
    ] {
        assert_eq!(read(line).0, Some(21), "{line}");
    }
    for line in [
        "expires on 2026-03-02 04:02:21",
        "Date: Mon, 02 Mar 2026 04:02:21 GMT",
        "  job-7 2026-03-02 04:02:21",
        "took=7 time=12",
    ] {
        assert_eq!(read_line(line.as_bytes(), CONTEXT, &ConventionalKeys).format, LineFormat::Text, "{line}");
    }
}

#[test]
fn a_small_number_is_a_severity_only_if_the_record_shows_its_scale() {
    for (line, severity) in [
        (r#"{"Level":2,"LevelDisplayName":"Error"}"#, "error"),
        (r#"{"Level":4,"LevelDisplayName":"Information"}"#, "info"),
        (r#"{"Level":2}"#, "unspecified"),
        (r#"{"level":1}"#, "unspecified"),
        (r#"{"LogLevel":2}"#, "info"),
        (r#"{"reqId":"a","level":4}"#, "fatal"),
        (r#"{"level":3,"short_message":"x"}"#, "error"),
        (r#"{"PRIORITY":"4"}"#, "warn"),
        (r#"{"priority":3,"facility":1}"#, "error"),
    ] {
        assert_eq!(read(line).1, severity, "{line}");
    }
    assert_eq!(
        severity_of_fields([("job", "error"), ("detected_level", "unknown"), ("Level", "WARN")]),
        Some(Severity::WARN)
    );
}

#[test]
fn an_implausible_time_in_a_shipped_line_yields_to_the_arrival() {
    for (line, expected) in [
        (r#"{"msg":"booked","date":"2025-05-02T04:02:00Z"}"#, None),
        ("level=info event_time=2026-03-01T04:02:00Z", None),
        (r#"{"msg":"booked","time":"2027-03-02T04:02:00Z"}"#, None),
        ("2026-03-02 06:02:00 INFO local time", None),
        (r#"{"msg":"booked","date":"2026-03-02T04:02:00Z"}"#, Some(MINUTE_NS)),
        (r#"{"msg":"backlog","time":"2026-03-01T04:02:00Z"}"#, Some(MINUTE_NS - 86_400 * SECOND_NS)),
    ] {
        let mut entry = Entry { body: line.into(), ..Entry::default() };
        complete_entry(&mut entry, None, MINUTE_NS);
        assert_eq!(entry.timestamp_ns, expected, "{line}");
    }
}

#[test]
fn explicit_time_wins_and_zoneless_time_yields_to_observed() {
    let (own_ns, hour_ns) = (MINUTE_NS + 21 * SECOND_NS, 3_600 * SECOND_NS);
    let time = |timestamp_ns, observed_ns| {
        let mut entry =
            Entry { timestamp_ns, body: b"2026-03-02 04:02:21 INFO ready".into(), ..Entry::default() };
        complete_entry(&mut entry, observed_ns, MINUTE_NS);
        entry.timestamp_ns
    };
    assert_eq!(time(Some(MINUTE_NS / SECOND_NS), None), Some(MINUTE_NS));
    assert_eq!(
        [7, i64::MIN, 2_000_000_000].map(|number| time(Some(number), None)),
        [7, i64::MIN, 2_000_000_000].map(Some)
    );
    for observed_ns in
        [None, Some(own_ns + SECOND_NS), Some(own_ns + hour_ns * 5 / 4), Some(own_ns + 48 * hour_ns)]
    {
        assert_eq!(time(None, observed_ns), Some(own_ns), "{observed_ns:?}");
    }
    assert_eq!([-2, 5].map(|hours| time(None, Some(own_ns + hours * hour_ns + SECOND_NS))), [None; 2]);
}

#[test]
fn a_long_mapped_key_is_compared_whole() {
    use crate::{HeaderKey, severity::SeverityScale};

    struct LevelKey(String);

    impl HeaderKeys for LevelKey {
        fn header_key(&self, name: &str) -> Option<HeaderKey> {
            ConventionalKeys.header_key("level").filter(|_| name == self.0)
        }

        fn name_bytes_max(&self) -> usize {
            self.0.len()
        }

        fn with_scale(
            &self,
            _: HeaderKey,
            _: &mut dyn FnMut(&mut SeverityScale) -> Option<Severity>,
        ) -> Option<Severity> {
            None
        }
    }

    for key in [256, 257, 300].map(|length| "k".repeat(length)) {
        let line = format!(r#"{{"{key}":"warn","{key}s":"error"}}"#);
        assert_eq!(read_line(line.as_bytes(), CONTEXT, &LevelKey(key)).severity, Some(Severity::WARN));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn no_line_panics_and_the_fast_path_agrees(pieces in prop::collection::vec(prop::sample::select(&[
        "2026-03-02T04:02:21Z", "2026-03-02 04:02:21", "Mar  2 04:02:21", "E0302 04:02:21", " ", " ", " ",
        "\t", "\n", "INFO ", "error", "a", "a-1",
        "a[1]:", "a |", "[", "]", "{", "}", "\"", "=", "level=warn", "{\"log\":\"", "\"}", "[pod/", "[pid: ",
        "[Nest] 1 - 03/02/2026", "M", "é", "<3>",
    ][..]), 0..10)) {
        let line = pieces.concat().into_bytes();
        let reader = LayerReader { context: CONTEXT, keys: &ConventionalKeys, needs_time: true };
        let header = reader.read(&line, PREFIXES_MAX);
        prop_assert!(header.prefix.as_ref().is_none_or(|prefix| line.get(prefix.names.clone()).is_some()));
        if let Some(usual) = read_usual_line(&line, CONTEXT) {
            prop_assert_eq!(usual.severity, header.severity, "{}", line.escape_ascii());
        }
    }
}
