use super::*;
use proptest::prelude::*;
use serde_json::Value as Json;
use siltstone_core::pattern::{Split, split};

fn text(value: &str) -> Value {
    Value::Str(value.to_owned())
}

#[test]
fn json_object_yields_typed_fields() {
    let line = br#"{"msg":"done","took":12,"ratio":0.5,"ok":true,"none":null,"http":{"route":"/a","status":502},"tags":["a","b"],"big":18446744073709551616}"#;
    let wanted = [
        ("msg", text("done")),
        ("took", Value::Int(12)),
        ("ratio", Value::Float(0.5)),
        ("ok", Value::Bool(true)),
        ("http.route", text("/a")),
        ("http.status", Value::Int(502)),
        ("tags", text(r#"["a","b"]"#)),
        ("big", text("18446744073709551616")),
    ];
    assert_eq!(fields(line), wanted.map(|(name, value)| (name.to_owned(), value)));
}

#[test]
fn json_object_may_follow_timestamp_and_level() {
    assert_eq!(
        field(b"2026-03-02T04:02:25Z INFO {\"msg\":\"boom\",\"port\":8080}", "port"),
        Some(Value::Int(8080))
    );
    assert_eq!(fields(b"an empty map is written {}"), []);
    assert_eq!(fields(b"{\"cut\": "), []);
}

#[test]
fn stack_trace_may_follow_json_line() {
    let error = "2026-03-02T04:02:25Z\tERROR\tReconciler error\t{\"controller\": \"pod\", \"took\": 50}";
    for trace in ["main.run()\n\t/app/main.go:7", "at pay (shop.js:7) {\n  code: 7\n}", "  key=value"] {
        let entry = format!("{error}\n{trace}");
        assert_eq!(
            fields(entry.as_bytes()),
            [("controller".to_owned(), text("pod")), ("took".to_owned(), Value::Int(50))],
            "{entry}"
        );
    }
    assert_eq!(field(b"{\n  \"took\": 50\n}", "took"), Some(Value::Int(50)));
}

#[test]
fn invalid_json_in_object_is_text() {
    let line = br#"{"ratio":NaN,"low":-Infinity,"id":12ab,"zip":01234,"big":1e16,"small":1e-7,"bad":"\q \ud800!","tab":"a	b"}"#;
    let wanted = [
        ("ratio", text("NaN")),
        ("low", text("-Infinity")),
        ("id", text("12ab")),
        ("zip", text("01234")),
        ("big", Value::Float(1e16)),
        ("small", Value::Float(1e-7)),
        ("bad", text("\\q \u{fffd}!")),
        ("tab", text("a\tb")),
    ];
    assert_eq!(fields(line), wanted.map(|(name, value)| (name.to_owned(), value)));
    assert_eq!(object_in(line), str::from_utf8(line).ok());
    for line in
        [r#"{"a":}"#, r#"{"a":1,}"#, r#"{"a" 1}"#, r#"{"a":1}}"#, r#"{a:1}"#, r#"{"a":1 2}"#, r#"{"a":[1}"#]
    {
        assert_eq!(object_in(line.as_bytes()), None, "{line}");
    }
    assert_eq!(field(b"{\"a\":\"\xff!\"}", "a"), Some(text("\u{fffd}!")));
}

#[test]
fn last_value_of_repeated_name_wins() {
    assert_eq!(field(br#"{"a":1,"a":2}"#, "a"), Some(Value::Int(2)));
    assert_eq!(field(br#"{"a":1,"a":null}"#, "a"), Some(Value::Int(1)));
    assert_eq!(field(b"a=1 a=2", "a"), Some(text("2")));
}

#[test]
fn key_value_pairs_are_found_among_words() {
    let line = br#"request done status=502 path=/cart?id=7 err="dial tcp: \"db\" refused" a==b 1=2 5="x y=z" trace.id=ab3f"#;
    let wanted = [
        ("status", "502"),
        ("path", "/cart?id=7"),
        ("err", "dial tcp: \"db\" refused"),
        ("trace.id", "ab3f"),
    ];
    assert_eq!(fields(line), wanted.map(|(name, value)| (name.to_owned(), text(value))));
    assert!(!is_logfmt(line));
    assert!(is_logfmt(b"level=info msg=\"all is well\""));
    assert!(!is_logfmt(b"1=2 a=b c=d"));
}

#[test]
fn message_is_found_under_common_logger_keys() {
    let of = |line: &str| message(line.as_bytes()).map(|message| (message.text, message.error));
    assert_eq!(of(r#"{"ts":1,"level":"error","msg":"request failed","error":"connection refused"}"#), {
        Some(("request failed".to_owned(), Some("connection refused".to_owned())))
    });
    assert_eq!(of(r#"ts=1 level=info msg="started" port=80"#), Some(("started".to_owned(), None)));
    assert_eq!(of(r#"{"error":"no space left"}"#), Some(("no space left".to_owned(), None)));
    assert_eq!(of("plain text with status=5"), None);
    assert_eq!(
        of(r#"ERROR controller Reconciler error {"error":"boom"}"#),
        None,
        "the text before the object says it"
    );
    assert_eq!(of(r#"{"a":1}"#), None);
}

#[test]
fn pattern_distinguishes_constants_from_variables() {
    let in_pattern = |line: &str, name: &str| {
        let mut parts = Split::default();
        split(line.as_bytes(), &mut parts);
        FieldName::new(name).in_pattern(parts.pattern())
    };
    let line = r#"{"level":"error","took":12,"k8s":{"pod":"a-1"},"k8s.node":"n"}"#;
    assert_eq!(in_pattern(line, "level"), PatternField::Constant(text("error")));
    assert_eq!(in_pattern(line, "msg"), PatternField::Absent);
    assert!(matches!(in_pattern(line, "took"), PatternField::Varying(template) if template.is_always()
            && template.slots().eq([0])));
    assert!(matches!(in_pattern(line, "k8s.pod"), PatternField::Varying(template) if !template.is_always()
            && template.slots().eq([1, 2])));
    assert!(matches!(in_pattern(line, "x9.node"),
            PatternField::Varying(template) if template.value(&|_| b"k8s").is_none()));
}

/// Flattens an object parsed by serde_json according to this crate's rules.
fn flattened(object: &Json, path: &str, found: &mut Vec<(String, Value)>) {
    for (key, value) in object.as_object().expect("an object") {
        let name = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
        let value = match value {
            Json::Null => continue,
            Json::Object(_) => {
                flattened(value, &name, found);
                continue;
            }
            Json::Bool(truth) => Value::Bool(*truth),
            Json::Number(number) => match number.as_i64() {
                Some(whole) => Value::Int(whole),
                None if number.is_u64() => text(&number.to_string()),
                None => Value::Float(number.as_f64().expect("a number")),
            },
            Json::String(value) => text(value),
            Json::Array(_) => text(&value.to_string()),
        };
        found.push((name, value));
    }
}

fn json() -> impl Strategy<Value = Json> {
    let leaf = prop_oneof![
        Just(Json::Null),
        any::<bool>().prop_map(Json::from),
        any::<i64>().prop_map(Json::from),
        any::<u64>().prop_map(Json::from),
        (-1e12..1e12).prop_map(Json::from),
        (0_i32..9).prop_map(|quarter| Json::from(f64::from(quarter) / 4.0)),
        "\\PC{0,6}".prop_map(Json::from),
        prop::sample::select(vec!["a\"b", "\\", "é\n12", "/x", "{\"a\":1}", "\u{1}", "😀5"])
            .prop_map(Json::from),
    ];
    let value = leaf.prop_recursive(3, 16, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Json::from),
            members(inner).prop_map(Json::from)
        ]
    });
    members(value).prop_map(Json::from)
}

fn members<S>(value: S) -> impl Strategy<Value = serde_json::Map<String, Json>>
where
    S: Strategy<Value = Json>,
{
    let key = prop_oneof![
        prop::sample::select(vec!["level", "msg", "k8s", "p99", "größe", "größe5", "a/b", "<i1>", "x"])
            .prop_map(str::to_owned),
        "\\PC{1,4}",
    ];
    prop::collection::vec((key, value), 0..5).prop_map(|members| members.into_iter().collect())
}

/// JSON as emitted by writers that escape all non-ASCII characters.
fn escaped(json: &str) -> String {
    let mut out = String::new();
    for character in json.chars() {
        if character.is_ascii() && !matches!(character, '<' | '>') {
            out.push(character);
        } else {
            character
                .encode_utf16(&mut [0; 2])
                .iter()
                .for_each(|unit| out.push_str(&format!("\\u{unit:04x}")));
        }
    }
    out
}

const ACCESS: &str = r#"192.0.2.7 - alice [02/Mar/2026:04:02:21 +0000] "GET /v1/cart?id=7 HTTP/1.1" 502 12 "https://shop.example/" "curl/8.0 (x)""#;

const ACCESS_LINES: [&str; 5] = [
    ACCESS,
    r#"[2026-03-02T04:02:21.373Z] "PUT /v2/tea?cups=2 HTTP/2" 503 UF,URX 4 91 12 - "192.0.2.1" "kettle/1.0" "7f3a" "tea.example" "192.0.2.9:80""#,
    r#"[2026-03-02T04:02:21.373Z] "GET /tea HTTP/1.1" 200 - via_upstream - "no tls 1" 0 503 12 11 "-" "kettle/1.0" "7f3a" "tea.example" "-" in"#,
    r#"lb haproxy[7]: 192.0.2.7:5123 [02/Mar/2026:04:02:21.373] web tea/s1 1/0/2/-1/9 504 194 - - sH-- 1/1/0/0/0 0/0 {a b} "GET /tea HTTP/1.1""#,
    r#"h2 2026-03-02T04:02:21.373461Z app/lb/5e 192.0.2.7:5123 - -1 -1 -1 502 - 34 366 "GET https://tea.example:443/pot?a HTTP/2.0" "kettle/1.0" -"#,
];

#[test]
fn proxy_logs_have_web_server_fields() {
    let read = |line: &str| {
        fields(line.as_bytes())
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect::<Vec<_>>()
            .join(" ")
    };
    let wanted = [
        "method=PUT path=/v2/tea status=503 bytes=91 user_agent=kettle/1.0",
        "method=GET path=/tea status=200 bytes=503 user_agent=kettle/1.0",
        "remote_addr=192.0.2.7 status=504 bytes=194 method=GET path=/tea",
        "remote_addr=192.0.2.7 status=502 bytes=366 method=GET path=/pot user_agent=kettle/1.0",
    ];
    assert_eq!(ACCESS_LINES[1..].iter().map(|line| read(line)).collect::<Vec<_>>(), wanted);
    assert_eq!(read(r#"2026-03-02T04:02:21Z INFO sent 3 of 4 "GET /tea HTTP/1.1" 200 12"#), "");
}

#[test]
fn access_log_fields_are_positional() {
    let read = |line: &str| {
        fields(line.as_bytes())
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect::<Vec<_>>()
            .join(" ")
    };
    let all = "remote_addr=192.0.2.7 remote_user=alice method=GET path=/v1/cart status=502 bytes=12 referer=https://shop.example/ user_agent=curl/8.0 (x)";
    assert_eq!(read(ACCESS), all);
    assert_eq!(
        read(&format!("Mar  2 04:02:21 web nginx[7]: {ACCESS} 431 [shop-80] rt=0.5")),
        format!("{all} rt=0.5")
    );
    assert_eq!(
        read(r#"::1 - - [02/Dec/2026:04:02:21 -0500] "\x16\x03 a" 400 -"#),
        "remote_addr=::1 status=400"
    );
    assert_eq!(read(r#"one of them [main] "GET /" 200 12"#), "");
}

/// What follows [`ACCESS`], and its fields.
const TIMINGS: [(&str, &str); 12] = [
    (
        "88 0.250 [tea-80] [] 10.0.0.5:80 12 0.249 502 7f3a",
        "request_length=88 request_time=0.250 proxy_upstream_name=tea-80 upstream_addr=10.0.0.5:80 \
         upstream_response_length=12 upstream_response_time=0.249 upstream_status=502 req_id=7f3a",
    ),
    (
        "88 5.003 [tea] [new] a:1, b:1 : c:1 0, 0 : 12 5.000, - : 0.003 504, - : 502 7f3a zone=b",
        "request_length=88 request_time=5.003 proxy_upstream_name=tea proxy_alternative_upstream_name=new \
         upstream_addr=a:1, b:1 : c:1 upstream_response_length=0, 0 : 12 \
         upstream_response_time=5.000, - : 0.003 upstream_status=504, - : 502 req_id=7f3a zone=b",
    ),
    ("0 0.000 [] [] - - - - 7f3a", "request_length=0 request_time=0.000 req_id=7f3a"),
    ("0 0.000 [] - - - - zone=b", "request_length=0 request_time=0.000 zone=b"),
    ("88 0.250 [] [] a:1 0.249 12 502", "request_length=88 request_time=0.250"),
    ("12.250\n", "request_time=12.250"),
    (r#""192.0.2.1, 192.0.2.2" 0.250"#, "request_time=0.250"),
    ("0.250 0.249", ""),
    ("TLSv1.3", ""),
    ("2.75", ""),
    ("1772424141.373", ""),
    ("250", ""),
];

const COLORED: [&str; 4] = [
    "\x1b[33mWARN\x1b[0m[0007] poured \x1b[33mcups\x1b[0m=2 \x1b[33mtea\x1b[0m=\"earl grey\"",
    "poured \x1b[3mcups\x1b[0m\x1b[2m=\x1b[0m2 \x1b[36mtea=\x1b[m\x1b[1;31m\"earl grey\"\x1b[0m",
    "\x1b[31mpoured cups=2\x1b[0m tea=\"earl grey\" in\x1b[1mword=1",
    "\x1b[32m{\"cups\":\"2\",\"tea\":\"earl grey\"}\x1b[39m",
];

#[test]
fn timings_follow_the_combined_format() {
    for (end, wanted) in TIMINGS {
        let found = fields(format!("{ACCESS} {end}").as_bytes()).split_off(access::NAMES.len());
        let found = Vec::from_iter(found.iter().map(|(name, value)| format!("{name}={value}")));
        assert_eq!(found.join(" "), wanted, "{end}");
    }
}

#[test]
fn color_codes_are_not_part_of_fields() {
    let wanted = [("cups", "2"), ("tea", "earl grey")];
    for line in COLORED {
        assert_eq!(fields(line.as_bytes()), wanted.map(|(name, value)| (name.to_owned(), text(value))));
        for (name, value) in wanted {
            assert_eq!(&line[field_with_range(line.as_bytes(), name).unwrap().1], value, "{line:?}");
        }
    }
}

#[test]
fn timings_do_not_change_pattern_ids() {
    let (_, pattern) = pattern_of_line(format!("{ACCESS} {}", TIMINGS[0].0).as_bytes());
    let pattern = String::from_utf8(pattern).unwrap().replace('\x11', "*");
    assert!(pattern.ends_with("\" * *.* [tea-*] [] *.*.*.*:* * *.* * *\x10"), "{pattern}");
}

fn without_timings(line: &[u8]) -> Vec<(String, Value)> {
    fields(line).into_iter().filter(|(name, _)| !is_timing_field(name)).collect()
}

/// Adds lines with the fields that the scanner omits, and near misses of them.
fn any_line() -> impl Strategy<Value = Vec<u8>> {
    let samples = TIMINGS.iter().map(|(end, _)| format!("{ACCESS} {end}")).chain(COLORED.map(str::to_owned));
    let edit = (any::<prop::sample::Index>(), "(\x1b\\[[1;]{0,3}m|[ a1.,:=\"\x1b]){0,2}", 0..3_usize);
    let edited =
        (prop::sample::select(Vec::from_iter(samples)), edit).prop_map(|(line, (at, inside, cut))| {
            let (before, after) = line.split_at(at.index(line.len() + 1));
            [before, &inside, after.get(cut..).unwrap_or_default()].concat().into_bytes()
        });
    prop_oneof![2 => line(), 1 => edited]
}

/// Lines that resemble JSON, logfmt or an access log.
fn line() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop::sample::select(vec![
        "{",
        "}",
        "[",
        "]",
        "\"",
        "\\",
        ":",
        ",",
        "=",
        " ",
        ".",
        "-",
        "{\"",
        "\":",
        "\",\"",
        "a",
        "a1",
        "12",
        "0.5",
        "k8s",
        "null",
        "true",
        "\\u00e9",
        "\\n1",
        "a=",
        "a1=",
        "a=\"",
        "{\"a\":",
        "{\"a1\":\"",
        ",\"a\":",
        "\u{11}",
        "\u{10}",
        "é",
        "é1",
        "1e5",
    ]);
    let pieces = prop::collection::vec(piece, 0..14).prop_map(|pieces| pieces.concat().into_bytes());
    prop_oneof![
        4 => pieces.clone(),
        6 => (pieces.clone(), prop::sample::select(&ACCESS_LINES[..]), any::<prop::sample::Index>(),
            0..4_usize).prop_map(|(inside, line, at, cut)| {
            let (before, after) = line.as_bytes().split_at(at.index(line.len()));
            [before, &inside, after.get(cut..).unwrap_or_default()].concat()
        }),
        2 => pieces.prop_map(|inside| [b"{\"a\":\"1\",\"b\":\"", inside.as_slice(),
            b"\",\"a1\":7}"].concat()),
        2 => json().prop_map(|json| json.to_string().into_bytes()),
        1 => json().prop_map(|json| escaped(&json.to_string()).into_bytes()),
        1 => prop::collection::vec(prop_oneof![
            3 => prop::sample::select(b"{}[]\"\\:=, .u0a\n".to_vec()), 1 => any::<u8>()], 0..80),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_reused_scanner_finds_the_same_fields_as_the_parser(
        lines in prop::collection::vec((line(), prop::option::weighted(0.3, line())), 1..4),
    ) {
        let mut scanner = FieldScanner::default();
        for line in lines.into_iter().map(|(first, second)| [first, second.unwrap_or_default()].concat()) {
            let found = scanner.scan(&line).map(|field| {
                (field.name().to_owned(), field.syntax.value(&line[field.value]).expect("not null"))
            });
            prop_assert_eq!(found.collect::<Vec<_>>(), without_timings(&line), "{}", line.escape_ascii());
        }
    }

    #[test]
    fn the_scanner_notices_every_difference_from_a_known_line(
        line in line(),
        edits in prop::collection::vec(
            (any::<prop::sample::Index>(), prop::sample::select(b"{}[]\"\\:=, 0a".to_vec()), any::<bool>()),
            12,
        ),
    ) {
        let mut scanner = FieldScanner::default();
        for (at, byte, replaces) in edits {
            let (at, mut edited) = (at.index(line.len() + 1), line.clone());
            edited.splice(at..line.len().min(at + usize::from(replaces)), [byte]);
            for line in [&line, &edited] {
                let found = scanner.scan(line).map(|field| {
                    (field.name().to_owned(), field.syntax.value(&line[field.value]).expect("not null"))
                });
                prop_assert_eq!(found.collect::<Vec<_>>(), without_timings(line), "{}", line.escape_ascii());
            }
        }
    }

    #[test]
    fn objects_parse_like_reference_json_parser(object in json(), is_escaped: bool) {
        let mut wanted = Vec::new();
        flattened(&object, "", &mut wanted);
        let line = if is_escaped { escaped(&object.to_string()) } else { object.to_string() };
        // Arrays are kept verbatim.
        let is_list = |value: &Value| matches!(value, Value::Str(text) if text.starts_with('['));
        for (found, wanted) in fields(line.as_bytes()).iter().zip(&wanted) {
            prop_assert!(
                found == wanted || is_escaped && found.0 == wanted.0 && is_list(&found.1),
                "{found:?} is not {wanted:?}"
            );
        }
        prop_assert_eq!(fields(line.as_bytes()).len(), wanted.len());
    }

    #[test]
    fn arbitrary_bytes_never_panic(line in any_line()) {
        let found = fields(&line);
        let _ = (
            message(&line),
            crate::read_line(&line, crate::LineContext::default(), &crate::ConventionalKeys),
        );
        for (name, _) in &found {
            let last = found.iter().rev().find(|(other, _)| other == name).map(|(_, value)| value.clone());
            prop_assert_eq!(format!("{:?}", field(&line, name)), format!("{last:?}"));
        }
    }

    #[test]
    fn a_pattern_has_the_fields_of_its_lines(line in any_line(), other in any_line()) {
        let mut parts = Split::default();
        split(&line, &mut parts);
        let variables = parts.variables(&line).collect::<Vec<_>>();
        let names = names_of_pattern(parts.pattern());
        let names_of_line = fields(&line).into_iter().chain(fields(&other)).map(|(name, _)| name);
        for name in names_of_line.chain(["a", "a1", "k8s.a", "é", "status", "path"].map(str::to_owned)) {
            let wanted = field(&line, &name);
            let wanted_name = FieldName::new(&name);
            let found = match wanted_name.in_pattern(parts.pattern()) {
                PatternField::Absent => None,
                PatternField::Constant(value) => Some(value),
                PatternField::Varying(template) => {
                    let value = template.value(&|slot| variables[slot as usize]);
                    prop_assert!(value.is_some() || !template.is_always());
                    value
                }
            };
            prop_assert_eq!(format!("{found:?}"), format!("{wanted:?}"), "{}", &name);
            if wanted.is_some() {
                prop_assert!(names.has_more || names.known.contains(&name));
                let has = |run: &str| {
                    colored::uncolored(&line).split(|byte| !byte.is_ascii_alphanumeric() && *byte < 0x80)
                        .any(|other| other == run.as_bytes())
                };
                let is_named = wanted_name.runs().into_iter().flatten().all(has);
                prop_assert!(
                    is_named || wanted_name.words_of_unnamed().iter().copied().any(has),
                    "{}",
                    &name
                );
            }
        }
    }
}

#[test]
fn array_elements_inherit_enclosing_keys() {
    let elements = |text: &str| {
        crate::json_elements(text)
            .into_iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(
        elements(r#"[ "a\"]" , 1.5,null, [true,[]], {"b":{"c":[2,{"d":"x"}]}}, {} ]"#),
        r#"=a"] =1.5 =true b.c=2 b.c.d=x"#
    );
    for other in [
        "[]",
        "[main]",
        "[1,]",
        "[1] [2]",
        "[1 2]",
        "[\"a]",
        "[{]",
        "[",
        &format!("{}1{}", "[".repeat(9_000), "]".repeat(9_000)),
    ] {
        assert_eq!(elements(other), "", "{other}");
    }
}

#[test]
fn id_with_a_leading_zero_and_an_exponent_is_text() {
    assert_eq!(crate::ValueSyntax::JsonBare.value(b"012e3"), Some(text("012e3")));
}

#[test]
fn members_do_not_each_hold_a_long_key() {
    let line = format!(r#"{{"{}":{{{}"a":1}},"b":2}}"#, "é".repeat(5_000), r#""a":1,"#.repeat(999));
    let mut scanner = FieldScanner::default();
    for _ in 0..2 {
        let lengths = Vec::from_iter(scanner.scan(line.as_bytes()).map(|field| field.name().len()));
        assert_eq!(lengths, [vec![FIELD_NAME_BYTES_MAX + 2; 1_000], vec![1]].concat());
    }
}
