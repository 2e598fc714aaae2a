use super::*;
use proptest::prelude::*;
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::{IngestRule, MaskedValue, RuleAction};

pub(crate) fn rule(query: &str, action: RuleAction) -> IngestRule {
    IngestRule { name: "test".to_owned(), query: query.to_owned(), action }
}

pub(crate) fn entry(body: &str) -> Entry {
    Entry { body: body.into(), ..Entry::default() }
}

pub(crate) fn all_masks() -> RuleSet {
    let regex = MaskedValue::Regex(r"ssn=(\d+)|DE\d{20}".to_owned());
    let values = vec![MaskedValue::Email, MaskedValue::Card, MaskedValue::Token, regex];
    RuleSet::new("shop", &[rule("*", RuleAction::Mask(values))]).unwrap()
}

pub(crate) fn masked(rules: &RuleSet, body: &str) -> String {
    let mut entry = entry(body);
    assert!(RuleRun::new(rules).keeps(rules, &mut entry, &mut String::new(), 0));
    String::from_utf8(entry.body.into_owned()).unwrap()
}

#[test]
fn values_are_masked_in_their_usual_spellings() {
    let rules = all_masks();
    for (body, expected) in [
        ("mail to Ann.O'Lee+x@Mail.example.co.uk.", "mail to [email]."),
        ("'a@b.de','jörg@müller.de'", "'[email]','[email]'"),
        (r#"{"m":"hi\nann@b.de \u003cbob@b.de\u003e"}"#, r#"{"m":"hi\n[email] \u003c[email]\u003e"}"#),
        ("GET /u?to=ann%40b.de&x=1", "GET /u?to=[email]&x=1"),
        ("paid 4111111111111111, 4111 1111 1111 1111 123", "paid [card], [card] [card]"),
        ("12 3782-822463-10005 5555555555554444", "12 [card] [card]"),
        (r#"{"card":4111111111111111,"m":"\n4111111111111111"}"#, r#"{"card":"[card]","m":"\n[card]"}"#),
        ("\x1b[32m4111111111111111\x1b[0m", "\x1b[32m[card]\x1b[0m"),
        ("Authorization: Basic YW5uOnB3 ok", "Authorization: Basic [token] ok"),
        ("sent bearer abcdefgh12345678.", "sent bearer [token]"),
        ("map[Authorization:[Bearer abc]] x", "map[Authorization:[[token]]] x"),
        ("jwt eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln, AKIAIOSFODNN7EXAMPLE/s3", "jwt [token], [token]/s3"),
        (
            r#"{"db_password": "a \"b\\","apiKey":7,"n":1}"#,
            r#"{"db_password": "[token]","apiKey":"[token]","n":1}"#,
        ),
        (r#"{"body":"{\"secret\":\"a\\\"b\",\"n\":1}"}"#, r#"{"body":"{\"secret\":\"[token]\",\"n\":1}"}"#),
        ("?access_token=a,b&page=2 X-Api-Key: k1", "?access_token=[token]&page=2 X-Api-Key: [token]"),
        ("redis://:p@ss@cache:6379/0", "redis://:[token]@cache:6379/0"),
        ("secretKey=a accessKey=b privateKey=c", "secretKey=[token] accessKey=[token] privateKey=[token]"),
        ("https://ci-token:a@h/r,password: b", "https://ci-token:[token]@h/r,password: [token]"),
        ("https://ghp_0123456789abcdefghijklmnopqrstuvwxyz:x@h/r", "https://[token]:[token]@h/r"),
        ("sqlserver://db:1433;password=p@ss x", "sqlserver://db:[token] x"),
        ("https://h?access_token=a&t=12:00&by=b@c", "https://h?access_token=[token]&t=12:[token]@c"),
        ("{url:redis://cache,password:p@ss} x", "{url:redis://cache,password:[token] x"),
        ("?token=https://u:p&word@h", "?token=[token]@h"),
        ("token=a,password: b c", "token=[token] [token] c"),
        ("ssn=123 DE89370400440532013000", "ssn=[masked] [masked]"),
        ("password=ann@b.de&1 x", "password=[token] x"),
        (r"jos\u00e9@m\u00fcller.de 请联系ann@b.de获取", "[email] 请联系[email]获取"),
        (
            "\x1b[36mpassword\x1b[0m=a \x1b[36msecret=\x1b[0mb",
            "\x1b[36mpassword\x1b[0m=[token] \x1b[36msecret=\x1b[0m[token]",
        ),
        (
            r"\u001b[3mtoken\u001b[0m\u001b[2m=\u001b[0ma",
            r"\u001b[3mtoken\u001b[0m\u001b[2m=\u001b[0m[token]",
        ),
        ("\x1b[38;5;208m4111111111111111", "\x1b[38;5;208m[card]"),
        (r#"SecretAccessKey: Some("a") api.key=b"#, r#"SecretAccessKey: Some("[token]") api.key=[token]"#),
        (r#"{"cards":[1, 4111111111111111]}"#, r#"{"cards":[1, "[card]"]}"#),
    ] {
        assert_eq!(masked(&rules, body), expected);
    }
}

#[test]
fn cards_are_found_at_every_offset() {
    let rules = all_masks();
    for card in ["4222222222222", "4222 222 222 222", "3782-822463-10005", "4111 1111 1111 1111"] {
        for before in (0..130).map(|len| ".".repeat(len)) {
            assert_eq!(masked(&rules, &format!("{before}{card}")), format!("{before}[card]"));
        }
    }
}

#[test]
fn similar_values_are_kept() {
    let rules = all_masks();
    for body in [
        "pulled nginx@sha256:4111111111111111ab and left-pad@1.3.0 for root@localhost",
        "at 1772424141000 4111111111111112 0.4111111111111111 id-a4111111111111111",
        "2026-03-02 04:02:21 41111111-1111-1111-1111-111111111111",
        r#"{"tokens":5,"cache_key":"a","token":null,"secret":{"name":"tls"}}"#,
        r#"{"url":"/login?token=","m":"enter password: "}"#,
        "the bearer of a token in asia-southeast1-production http://cart:80/a@b",
    ] {
        assert_eq!(masked(&rules, body), body);
    }
}

#[test]
fn attributes_and_ids_are_masked_and_counted_once() {
    let text = |text: &str| Value::Str(text.to_owned());
    let attributes = |pairs: [(&str, Value); 4]| pairs.map(|(name, value)| (name.to_owned(), value)).to_vec();
    let uri = ("shard.uri", text("s3://logs/a@b.de"));
    let sent = [
        ("http.Authorization", text("a b")),
        ("pan", Value::Int(4_111_111_111_111_111)),
        ("by.a@b.de", Value::Bool(true)),
        uri.clone(),
    ];
    let (rules, mut ids) = (all_masks(), ["a@b.de", "c@b.de", "s3://logs/a@b.de"].map(str::to_owned));
    let mut run = RuleRun::new(&rules);
    for id in &mut ids {
        let mut entry = Entry {
            attributes: attributes(sent.clone()).into(),
            pod: "4111111111111111".into(),
            ..entry("paid")
        };
        run.keeps(&rules, &mut entry, id, 0);
        let stored = [
            ("http.Authorization", text("[token]")),
            ("pan", text("[card]")),
            ("[email]", Value::Bool(true)),
            uri.clone(),
        ];
        assert_eq!((&*entry.attributes, &*entry.pod), (&attributes(stored), "[card]"));
    }
    assert!(ids[0].starts_with("masked-") && ids[0] != ids[1] && ids[2] == "s3://logs/a@b.de", "{ids:?}");
    assert_eq!(run.effects, [RuleEffect { entries: 3, bytes: 3 * (3 + 2 * 16 + 9) + 2 * 6 }]);
}

#[test]
fn samples_keep_requests_whole_and_within_larger_samples() {
    let kept = |share: u32, line: &dyn Fn(u64) -> String| {
        let rules = RuleSet::new("shop", &[rule("*", RuleAction::Sample(share))]).unwrap();
        let mut run = RuleRun::new(&rules);
        let keeps = |id: &u64| run.keeps(&rules, &mut entry(&line(*id)), &mut String::new(), *id as i64);
        Vec::from_iter((1..5_000).filter(keeps))
    };
    let tenth = kept(100_000, &|id| format!(r#"{{"msg":"paid","trace_id":"1a{id:030x}"}}"#));
    assert_eq!(tenth, kept(100_000, &|id| format!("traceparent: 00-1A{id:030X}-00aa11bb22cc33dd-01")));
    for name in ["X-Request-ID", "reqId", "correlation_id", "@tr"] {
        assert_eq!(tenth, kept(100_000, &|id| format!(r#"{{"{name}":"1a{id:030x}"}}"#)), "{name}");
    }
    let access = r#"10.0.0.1 - - [02/Mar/2026:04:02:21 +0000] "GET / HTTP/1.1" 200 12 "-" "curl/8" 80 0.003"#;
    let upstream = "[shop-cart-80] [] 10.1.0.5:80 12 0.003 200";
    assert_eq!(tenth, kept(100_000, &|id| format!("{access} {upstream} 1a{id:030x}")));
    let half = kept(500_000, &|id| format!("level=info traceId=1a{id:030x}"));
    assert!(tenth.iter().all(|id| half.contains(id)) && (430..570).contains(&tenth.len()));
    assert!((430..570).contains(&kept(100_000, &|_| "heartbeat".to_owned()).len()));
}

fn kept_of(share: u32, entries: impl Iterator<Item = Entry>) -> Vec<bool> {
    let rules = RuleSet::new("shop", &[rule("*", RuleAction::Sample(share))]).unwrap();
    let mut run = RuleRun::new(&rules);
    entries.map(|mut entry| run.keeps(&rules, &mut entry, &mut String::new(), 0)).collect()
}

#[test]
fn samples_keep_requests_whole_whose_ids_are_only_in_the_text() {
    let forms =
        ["INFO [request_id=#] started", "[#] queried the cart", "done, X-Request-ID: #", "req_id=# ok"];
    let ids = (0..400).map(|number| format!("cd613e30-d8f1-4adf-91b7-{number:012x}"));
    let kept = kept_of(250_000, ids.flat_map(|id| forms.map(|form| entry(&form.replace('#', &id)))));
    assert!(kept.chunks(forms.len()).all(|request| request.iter().all(|line| *line == request[0])));
    assert!((280..520).contains(&kept.iter().filter(|line| **line).count()));
}

#[test]
fn equal_lines_are_sampled_individually_and_alike_in_a_retry() {
    for body in ["cache miss", "request_id=worker-1 msg=miss"] {
        let lines = || std::iter::repeat_n(Entry { timestamp_ns: Some(7), ..entry(body) }, 20_000);
        let kept = kept_of(250_000, lines());
        assert!((4_750..5_250).contains(&kept.iter().filter(|line| **line).count()), "{body}");
        assert_eq!(kept, kept_of(250_000, lines()));
    }
}

#[test]
fn a_rule_is_suspended_until_an_entry_has_the_field_that_it_negates() {
    for query in ["-kind:audit", "kind!=audit", "-(kind:audit OR kind:login)", "a -kind:*"] {
        let compiled = || RuleSet::new("shop", &[rule(query, RuleAction::Drop)]).unwrap();
        let keeps = |rules: &RuleSet, body: &str| {
            RuleRun::new(rules).keeps(rules, &mut entry(body), &mut String::new(), 0)
        };
        let rules = compiled();
        assert!(keeps(&rules, "a=1 knd=audit") && rules.missing_fields(0).eq(["kind"]), "{query}");
        assert!(keeps(&rules, "a=1 kind=audit") && !keeps(&rules, "a=1 b=2"), "{query}");
        let next = compiled();
        next.inherit_fields(&rules);
        assert_eq!(next.missing_fields(0).count(), 0);
    }
    for (query, missing) in [
        ("-severity:error -pod:a", &["severity", "pod"][..]),
        ("-(-kind:a) -word", &[]),
        ("-level:error -msg:audit", &["severity"]),
    ] {
        let rules = RuleSet::new("shop", &[rule(query, RuleAction::Sample(1))]).unwrap();
        assert_eq!(Vec::from_iter(rules.missing_fields(0)), missing);
    }
}

#[test]
fn a_pair_compares_the_whole_message() {
    for query in ["msg=ping", "body=ping"] {
        let stored = siltstone_query::to_stored_text(query);
        let rules = RuleSet::new("shop", &[rule(&stored, RuleAction::Drop)]).unwrap();
        let keeps = |body: &str| RuleRun::new(&rules).keeps(&rules, &mut entry(body), &mut String::new(), 0);
        assert_eq!(
            ["ping", "ping failed", r#"a=1 msg="no ping""#].map(keeps),
            [false, true, true],
            "{query}"
        );
    }
}

#[test]
fn every_word_of_a_long_query_is_found() {
    let words = Vec::from_iter((0..100).map(|number| format!("w{number}")));
    let rules = RuleSet::new("shop", &[rule(&words.join(" OR "), RuleAction::Drop)]).unwrap();
    let keeps = |body: &str| RuleRun::new(&rules).keeps(&rules, &mut entry(body), &mut String::new(), 0);
    for (number, word) in words.iter().enumerate() {
        assert!(!keeps(&format!("{}{word}", " ".repeat(number))) && keeps(&format!("{word}x")), "{word}");
    }
}

#[test]
fn a_short_value_is_found_at_the_end_of_an_id_of_any_length() {
    let mask = RuleAction::Mask(vec![MaskedValue::Regex("zqx".to_owned())]);
    let rules = RuleSet::new("shop", &[rule("*", mask)]).unwrap();
    for mut id in (0..64).map(|len| " ".repeat(len) + "zqx") {
        RuleRun::new(&rules).keeps(&rules, &mut entry(""), &mut id, 0);
        assert!(id.starts_with("masked-"), "{id}");
    }
}

#[test]
fn invalid_rules_are_rejected_with_their_reason() {
    for (action, query, keep_percent, regex, reason) in [
        ("drop", "", None, "", "needs a query"),
        ("drop", "a | stats count()", None, "", "without stages"),
        ("drop", "timestamp>now-1h", None, "", "times"),
        ("drop", "(a", None, "", "invalid ingest rule \"r\""),
        ("drop", "a", None, "b", "only a query"),
        ("sample", "a", Some(f64::NAN), "", "percentage"),
        ("sample", "a", Some(101.0), "", "percentage"),
        ("mask", "", None, "", "values"),
        ("mask", "", None, "(", "regular expression"),
    ] {
        let [name, action, query, regex] = ["r", action, query, regex].map(str::to_owned);
        let definition = RuleDefinition { name, query, action, keep_percent, values: Vec::new(), regex };
        let error = IngestRule::try_from(definition).and_then(|rule| encode_rules(&[rule])).unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
    assert_eq!(encode_rules(&vec![rule("a", RuleAction::Drop); 33]), Err(RuleError::TooMany));
}

#[test]
fn a_pair_is_a_field_filter_in_a_new_rule_and_words_in_one_of_an_earlier_release() {
    let dropped = |setting: &[u8]| {
        let rules = RuleSet::new("shop", &IngestRule::decode_all(setting).unwrap()).unwrap();
        ["status=200", "status=502 upstream_status=200"]
            .map(|body| !RuleRun::new(&rules).keeps(&rules, &mut entry(body), &mut String::new(), 0))
    };
    let setting = |query: &str| {
        let [name, action, query] = ["test", "drop", query].map(str::to_owned);
        let definition = RuleDefinition { name, action, query, ..RuleDefinition::default() };
        encode_rules(&[definition.try_into().unwrap()]).unwrap()
    };
    assert_eq!(dropped(&setting("status=200")), [true, false]);

    let earlier = rule("status=200", RuleAction::Drop);
    let stored = IngestRule::encode_all(std::slice::from_ref(&earlier)).unwrap();
    assert_eq!(dropped(&stored), [true, true]);
    assert_eq!(dropped(&setting(&RuleDefinition::from(earlier).query)), [true, true], "as it is listed");
    assert_eq!(keep_unchanged_queries(setting("status=200"), &stored), stored);
    assert_eq!(dropped(&keep_unchanged_queries(setting("status:[200]"), &stored)), [true, false]);
}

const NOISE: &str = concat!(
    r#"(token|password|_key|bearer |://|eyj|%40|\\u00|\x1b\[|0m|4111|1111|cvv|ssn|"#,
    r#"cookie|authorization|value|&#|-----begin |[ a1é@%:=\\"'.,;<>/\[\]{}\x00-]){0,24}"#
);

proptest! {
    #[test]
    fn no_value_survives_in_any_surroundings(before in NOISE, after in NOISE) {
        static RULES: std::sync::LazyLock<RuleSet> = std::sync::LazyLock::new(all_masks);
        for value in ["zoe@example.org", "5555555555554444", "ghp_0123456789abcdefghijklmnopqrstuvwxyz"] {
            let stored = masked(&RULES, &format!("{before}; {value}; {after}"));
            prop_assert!(!stored.contains(value), "{stored}");
        }
    }
}
