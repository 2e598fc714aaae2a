use super::*;
use crate::rules_test::{all_masks, entry, masked, rule};
use siltstone_core::{Entry, Value};
use siltstone_format::manifest::{MaskedValue, RuleAction};

fn regex_mask(pattern: &str) -> RuleSet {
    RuleSet::new("shop", &[rule("*", RuleAction::Mask(vec![MaskedValue::Regex(pattern.to_owned())]))])
        .unwrap()
}

/// Each case has its sensitive parts between « and », which must be all that is masked.
fn check(rules: &RuleSet, placeholder: &str, cases: &[&str]) {
    let results = cases.iter().map(|case| {
        let parts = case.split(['«', '»']).enumerate();
        let expected =
            String::from_iter(parts.map(|(at, part)| if at % 2 == 1 { placeholder } else { part }));
        (masked(rules, &case.replace(['«', '»'], "")), expected)
    });
    let wrong = Vec::from_iter(results.filter(|(actual, expected)| actual != expected));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Returns the body and the values of the attributes.
fn masked_record(rules: &RuleSet, body: &str, attributes: &[(&str, &str)]) -> Vec<String> {
    let value = |text: &str| text.parse().map_or_else(|_| Value::Str(text.to_owned()), Value::Int);
    let attributes = attributes.iter().map(|(name, text)| ((*name).to_owned(), value(text))).collect();
    let mut entry = Entry { attributes, ..entry(body) };
    RuleRun::new(rules).keeps(rules, &mut entry, &mut String::new(), 0);
    let values = entry.attributes.iter().map(|(_, value)| value.to_string());
    std::iter::once(String::from_utf8(entry.body.to_vec()).unwrap()).chain(values).collect()
}

#[test]
fn secrets_are_masked_whole_in_every_notation() {
    let cases = [
        "body=%7B%22password%22%3A%22«fern42»%22%7D",
        "next=%2Fa%3Fb%3D%252F%253Ftoken%253D«fern42»",
        r"POST {\x22password\x22:\x22«fern42»\x22} 200",
        "<a>{&quot;secret&quot;:&quot;«fern42»&quot;}</a>",
        "sent <Login><Password>«fern 42»</Password></Login>",
        r#"<wsse:Password Type="text"><![CDATA[«a<b»]]></wsse:Password>"#,
        r#"env [{"name":"DB_PASSWORD","value":"«fern42»"},{"name":"A","value":"b"}]"#,
        "- name: API_TOKEN\n  value: «fern42»\n- name: A",
        r#"params {"password"=>"«fern42»", "password_confirmation"=>"«fern42»"}"#,
        "user%5Bpassword%5D=«fern42»&commit=1",
        "Authorization: «Splunk fern42» sent",
        r#"Authorization: Digest «username="ann", response="fern42"» sent"#,
        "Authorization: «AWS4-HMAC-SHA256 Credential=a/b, Signature=fern42» sent",
        "Cookie: «theme=dark; sid=fern42» sent",
        r#"{"headers":{"cookie":"«a=1; sid=fern42»"}}"#,
        r#"dsn {"url":"postgres:\/\/app:«fern42»@db:5432"}"#,
        "postgres://app:«fern42»@db.example.com/shop",
        "key loaded\n-----BEGIN PRIVATE KEY-----«\nfern42\n»-----END PRIVATE KEY----- ok",
        "-----BEGIN RSA PRIVATE KEY-----«\nfern42»",
        "run mysql --password «fern42» --host db",
        r#"args ["--api-key","«fern42»","-v"]"#,
        "Server=db;Pwd=«fern 42»;Database=shop",
        "Password=«x»;Database=shop",
        "ALTER USER ann PASSWORD '«fern''s 42»' VALID",
        "CREATE USER ann IDENTIFIED BY '«fern42»';",
        r#"{"password":["«old","new»"],"n":1}"#,
        r#"{"m":"{\"password\":[\"«old\",\"new»\"]}"}"#,
        r"password=«ab\cd\nef» ok",
        r#"password=«ab"cd» ok"#,
        "password=«[ab]cd» ok",
        r#"{"m":"password=«ab\\cd\u0026e»\nnext"}"#,
        "db:\n  password: «correct horse battery»\n  user: ann",
        "login with password: «hunter» for ann",
        "login with password: «access»",
        "invalid API key: «fern42» given",
        r#"1,"{""password"":""«fern42»""}",2"#,
    ];
    check(&all_masks(), "[token]", &cases);
    assert_eq!(masked(&all_masks(), r#"{"password":{"old":"}","new":"b"}}"#), r#"{"password":"[token]"}"#);
    let key =
        masked(&all_masks(), "private_key=-----BEGIN PRIVATE KEY-----\nfern42\n-----END PRIVATE KEY-----");
    assert!(!key.contains("fern42"), "{key}");
}

#[test]
fn cards_and_their_security_codes_are_masked() {
    let cases = [
        "POST /pay card=«4111+1111+1111+1111»",
        "card=«4111%201111%201111%201111»&cvv=«123»&n=456",
        "«4111\u{a0}1111\u{a0}1111\u{202f}1111» paid",
        "«4111111111111111»|12/27|«123» «378282246310005» 01/2030 «1234»",
        r#"{"cvc2":"«012»","securityCode":"«1234»","code":200}"#,
        "<CardCode>«123»</CardCode> with CVV «456», security code: «789»",
        "«4111111111111111» 1250 «4111111111111111» 125.50",
    ];
    check(&all_masks(), "[card]", &cases);
}

#[test]
fn addresses_are_masked_in_every_encoding() {
    let cases = [
        r#"{"to":"«ann\u0040example.org»"}"#,
        "next=https%3A%2F%2Fshop.example%2Fu%3Fto%3D«ann%2Bx%40example.org»%26a%3D1",
        "<td>«ann&#64;example.org»</td>",
        "«ann@corp.local» «ann@example.org»:1234 GET /avatars/«ann@example.org.png»",
    ];
    check(&all_masks(), "[email]", &cases);
}

#[test]
fn harmless_text_is_unchanged() {
    let cases = [
        "failed to refresh token: context deadline exceeded",
        "could not read secret: permission denied",
        "failed to parse token: token is expired",
        r#"secret "tls" not found, the flag --password is required"#,
        "Started getty@tty1.service",
        "node rabbit@mq-0.mq.shop.svc.cluster.local is down",
        "GET /img/logo@2x.png 404",
        "cloning git@github.com:shop/cart.git",
        "app@db.shop.svc:5432 postgres://app@db.example.com:5432/shop",
        "reply sent time_to_first_token=0.41",
        r#"traceID=4111111111111111 pushed {"span_id":"4111111111111111"}"#,
        "PWD=/srv/app password= user=ann password.go:77 token=[token] cvv_result=200",
        "usage: login <password> [<user>]",
        "-----BEGIN CERTIFICATE-----\nabc",
    ];
    check(&all_masks(), "", &cases);
    let attributes = [("trace_id", "4111111111111111"), ("time_to_first_token", "0.41")];
    assert_eq!(masked_record(&all_masks(), "ok", &attributes), ["ok", "4111111111111111", "0.41"]);
}

#[test]
fn an_expression_sees_the_names_of_attributes_and_fields() {
    for pattern in [r"ssn=(\d+)", r#""ssn":"([^"]*)""#, r"(?i)\bSSN: *(\d+)"] {
        let rules = regex_mask(pattern);
        let attributes = [("ssn", "900112233"), ("user.ssn", "900445566"), ("zip", "12345")];
        assert_eq!(
            masked_record(&rules, "ok", &attributes),
            ["ok", "[masked]", "[masked]", "12345"],
            "{pattern}"
        );
        let cases = [r#"{"ssn":"«900112233»","zip":"12345"}"#, "a=1 ssn=«900112233»", "q=ssn%3D«900112233»"];
        check(&rules, "[masked]", &cases);
    }
    // A name does not count toward the length of a value.
    assert_eq!(masked_record(&regex_mask(r"\S{12,}"), "ok", &[("customer", "ann-lee")]), ["ok", "ann-lee"]);
}

#[test]
fn the_value_of_a_secret_attribute_is_also_masked_in_the_body() {
    let rules = all_masks();
    let row = [("user", "kim"), ("password", "a\"fern42"), ("cvv", "123"), ("note", "room 123")];
    assert_eq!(
        masked_record(&rules, r#"kim,"a""fern42",123,room 123"#, &row),
        [r#"kim,"[token]",[card],room 123"#, "kim", "[token]", "[card]", "room 123"]
    );
    let nested = [("env.name", "DB_PASSWORD"), ("env.value", "fern42"), ("password.next", "fern43")];
    assert_eq!(masked_record(&rules, "set", &nested), ["set", "DB_PASSWORD", "[token]", "[token]"]);
    assert_eq!(masked_record(&rules, "not examined", &[("password", "fern42"); 65])[0], "[token]");
}

#[test]
fn groups_narrow_a_mask_only_if_the_rest_is_a_label() {
    for (pattern, case) in [
        (r"\d+(\.\d+){3}|(pin|otp)=\d+", "from «198.51.100.23» with «pin=4711»"),
        (r"[A-Z]{2}\d{2}( ?\d{4}){4}", "to «AT61 1904 3002 3457 3201»."),
        (r"(\+49|0)\d{9}", "call «+49301234567»"),
        (r"(\+\d{1,3} )?\d{3}-\d{4}", "call «+1 555-0100»"),
        (r"(Ann|Bob) Lee", "by «Ann Lee»"),
        (r"(?i)(?:pin|otp)\s*[:=]\s*(\d+)|\d+(\.\d+){3}", "PIN = «4711» from «10.0.0.1»"),
        (r"(?<mask>\d{6})\d{4}", "«555010»0123"),
        (r"\d{9}$", "ssn «123456789»\n"),
    ] {
        check(&regex_mask(pattern), "[masked]", &[case]);
    }
}

#[test]
fn a_long_value_is_masked_instead_of_read_again() {
    assert!(masked(&all_masks(), &"pwd=/".repeat(2_000)) == "pwd=[token]");
}

#[test]
fn only_an_expression_that_rereads_a_line_is_stopped() {
    let line = r#"{"n":12345,"é":"b"},"#.repeat(3_000);
    for pattern in [r"\d{4,}", r#""n":([^,]*)"#, r"\b\d{5}\b"] {
        assert_eq!(masked(&regex_mask(pattern), &line), line.replace("12345", "\"[masked]\""), "{pattern}");
    }
    for pattern in [r".*password|\d{4,}", r"[ -~é]{0,2000}password|\d{5}"] {
        let stopped = masked(&regex_mask(pattern), &line);
        assert!(
            !stopped.contains("12345") && stopped.ends_with("[masked: rule test is too slow]"),
            "{pattern}"
        );
    }
}
