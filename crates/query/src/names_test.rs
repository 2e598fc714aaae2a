use super::*;
use crate::{ParseOptions, Text, parse};

fn query(text: &str) -> Query {
    parse(text, &ParseOptions { now_ns: 0 }).unwrap_or_else(|error| panic!("{}", error.render()))
}

fn set(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// Returns the interpretation of a query when none of its fields exists.
fn as_text(text: &str) -> String {
    let query = query(text);
    let missing = query.fields().map(str::to_owned).collect();
    query.where_missing(MissingFields::ForGood(&missing)).to_string()
}

#[test]
fn unknown_field_name_is_treated_as_text() {
    assert_eq!(as_text("db.go:77"), "\"db go 77\"");
    assert_eq!(as_text("ERROR:conn*ion"), "\"error conn ion\" OR span_ordered(error, conn*ion, 0)");
    assert_eq!(as_text("ee:db:65:0a:0b:0c refused"), "\"ee db 65 0a 0b 0c\" AND refused");
    assert_eq!(as_text("-localhost:8080"), "NOT \"localhost 8080\"");
    assert_eq!(as_text("reason:\"not found\""), "\"reason not found\"");
    assert_eq!(as_text("code:(404 OR 500)"), "\"code 404\" OR \"code 500\"");
    for field in [
        "\"weird name\":x",
        "latency_ms>250",
        "x:[1 TO 5]",
        "trace_id:*",
        "route:\"/api\"*",
        "pod:web",
        "\"a\":1 AND a:2",
    ] {
        assert_eq!(as_text(field), query(field).expr.to_string(), "nothing but a field can be meant");
    }
}

#[test]
fn existing_field_names_keep_their_meaning() {
    let query = query("status:500 db.go:77");
    assert_eq!(
        query.where_missing(MissingFields::ForGood(&set(&["db.go"]))).to_string(),
        "status:500 AND \"db go 77\""
    );
    assert_eq!(query.where_missing(MissingFields::ForGood(&set(&[]))), query.expr);
}

#[test]
fn original_spelling_of_term_is_recovered() {
    let query = query("failed (\"4bf92F35\" OR /api/v1/Orders) \"not found\"");
    let written = |text: &str| query.written(&text_of(text).expect("a word"));
    assert_eq!((written("4BF92f35"), written("api v1 orders")), (Some("4bf92F35"), Some("/api/v1/Orders")));
    assert_eq!(written("not found"), None, "it is no single word");
}

#[test]
fn missing_field_matches_future_entries_or_text() {
    let query = query("cause:quota");
    assert_eq!(
        query.where_missing(MissingFields::SoFar(&set(&["cause"]))).to_string(),
        "cause:quota OR \"cause quota\""
    );
}

#[test]
fn hints_explain_field_names_and_suggest_alternatives() {
    let known = set(&["latency_ms", "status", "server.port", "userId"]);
    let hints = |text: &str| {
        let query = query(text);
        let missing = query.fields().filter(|name| !known.contains(*name)).map(str::to_owned).collect();
        query.hints_of_missing(&missing, &known).join("; ")
    };
    assert_eq!(hints("status:500 latency_ms>5"), "");
    assert_eq!(hints("db.go:77"), "db.go:77 is read as text: no entry has a field db.go");
    assert_eq!(hints("db.go:77 a.go:1"), "db.go:77, a.go:1 are read as text: no entry has such fields");
    assert_eq!(
        hints("sttaus:500"),
        "no entry has a field sttaus, so it is read as text: did you mean status:?"
    );
    assert_eq!(
        hints("latencyms>250 latencyms<900"),
        "no entry has a field latencyms: did you mean latency_ms:?"
    );
    assert_eq!(hints("\"level\":error"), "no entry has a field level: did you mean severity:?");
    assert_eq!(hints("level>30"), "no entry has a field level: did you mean severity:?");
    assert_eq!(hints("level:error Message:refused"), "");
    assert_eq!(hints("Pod:x"), "no entry has a field Pod, so it is read as text: did you mean pod:?");
    assert_eq!(hints("zone:*"), "no entry has a field zone");
}

#[test]
fn similar_name_suggestions_are_limited() {
    let known = ["latency_ms", "status", "server.port", "userId", "id", "host", "k8s.node.name"];
    let similar = |name: &str| similar_name(name, known);
    for (name, meant) in [
        ("latency", Some("latency_ms")),
        ("latencyMs", Some("latency_ms")),
        ("lateny_ms", Some("latency_ms")),
        ("port", Some("server.port")),
        ("user_id", Some("userId")),
        ("hots", Some("host")),
        ("hosts", Some("host")),
        ("statuss", Some("status")),
        ("ee", None),
        ("ip", None),
        ("db.go", None),
        ("", None),
        ("__", None),
    ] {
        assert_eq!(similar(name), meant, "{name}");
    }
}

/// Whether a line matches the words of an expression.
fn finds(expr: &Expr, line: &[String]) -> bool {
    match expr {
        Expr::All => true,
        Expr::And(parts) => parts.iter().all(|part| finds(part, line)),
        Expr::Or(parts) => parts.iter().any(|part| finds(part, line)),
        Expr::Not(part) => !finds(part, line),
        Expr::Text(Text::Term(term)) => line.contains(term),
        Expr::Text(Text::Phrase(words)) => line.windows(words.len()).any(|window| window == words),
        Expr::Text(Text::Matching(matcher)) => line.iter().any(|token| matcher.is_match(token)),
        Expr::Text(Text::Span(query)) => !query.find(line).is_empty(),
        Expr::Boost(part, _) => finds(part, line),
        // `level=error` gave the line its severity.
        Expr::Severity(..) => true,
        // Likewise, `msg` gave it its message.
        Expr::Regex(whole) => whole.is_match(b"dial tcp: i/o timeout"),
        // No entry has a field.
        Expr::Field(..) | Expr::FieldOrWords(..) => false,
        other => panic!("{other} is no text"),
    }
}

#[test]
fn pasted_lines_match_themselves() {
    for line in [
        "x509: certificate has expired",
        "db.go:77",
        "ee:db:65:0a:0b:0c",
        "localhost:8080",
        "10.0.0.1:443",
        "[::1]:8080",
        "java.net.ConnectException: refused",
        "[main] ERROR c.e.Agent: failed",
        "status=500",
        "\"GET /a HTTP/1.1\" 500",
        "dial tcp 10.0.0.1:443: connect: connection refused",
        "192.0.2.1 - - [02/Mar/2026:05:00:01 +0000] \"GET /a?b=c HTTP/1.1\" 500 123 \"-\" \"curl/8.0 (x; y)\"",
        "2026/03/02 05:00:01 [error] 31#31: *6843 upstream timed out (110: Connection timed out) while reading response header from upstream, \
            client: 10.1.1.123, server: shop.example, request: \"GET /a?b=c HTTP/1.1\", upstream: \"http://10.0.4.3:8080/a?b=c\", host: \"shop.example\"",
        "2026-03-02 05:00:01,123 - payments - ERROR - charge failed: card_declined",
        "2026-03-02 05:00:01.123 | INFO     | __main__:main:12 - hello",
        "2026-03-02T05:00:01Z  INFO 1 --- [shop] [nio-8080-exec-3] c.e.ProductController       : GET /products/7 -> 404 in 12 ms (trace=1df7)",
        "E0302 05:00:01.123456       1 reflector.go:147] pkg/client.go:229: Failed to watch v1.Pod: unknown",
        "<34>Oct 11 22:14:15 host su[123]: 'su root' failed for lonvick on /dev/pts/8",
        "level=error ts=2026-03-02T05:00:01Z caller=db.go:77 msg=\"dial tcp: i/o timeout\" took=1.5s",
        "{\"level\":\"error\",\"msg\":\"boom: (x\",\"port\":8080,\"tags\":[\"a\"],\"ok\":true}",
        "\"level\": \"error\", \"port\": 8080,",
        "\tat com.example.Net.write(Net.java:7)",
        "Exception in thread \"main\" java.lang.IllegalStateException: pool is closed",
        "thread 'main' panicked at src/main.rs:7:5:",
        "goroutine 1 [running]: main.main()",
        "  File \"/app/main.py\", line 7, in <module>",
        "FATAL:  password authentication failed for user \"shop\"",
        "Warning  BackOff  2m (x5 over 3m)  kubelet  Back-off restarting failed container app in pod web-7d9f_shop(1f2e)",
        "C:\\Windows\\System32\\drivers\\etc\\hosts: access denied",
        "redis://cache:6379/0: READONLY You can't write against a read only replica.",
        "[Eden: 45.0M(45.0M)->0.0B(47.0M) Heap: 373.4M(1024.0M)->328.2M(1024.0M)]",
        "INFO: \"10.0.0.2 GET /opscenter/js/lib/ HTTP/1.1\" 200 11381 (MainThread)",
        "connect to shop@10.0.0.1:5432 failed; retrying in 5s...",
        "expected Vec<u8>, found Option<String>",
        "statement: UPDATE t SET balance = balance + -2113 WHERE id = 1; INSERT INTO h VALUES (6, -1766, NOW)",
        "*** result is <200,Response[status=0]> ***",
        "Is the server running on host \"db\" (10.0.0.1) and accepting TCP/IP connections?",
        "unknown flag 'x': did you mean 'y'? (see usage)",
        "SELECT t.* FROM t WHERE id=? AND kind IN (?, ?) LIMIT ?",
        "Accept: text/*, */* for *.example.com at /api/*/orders",
        "assertion failed: left != right, err!=nil",
        "queue depth > 250 after waiting >= 1.5s",
        "running make && ./check || exit 1",
        "reset to HEAD~1, saved notes.txt~ in ~/.cache, ~5 left ^~~~",
        "needs 2^10 slots for (n+1)^2 items",
        "ratio > 0.50 after retries > 007 in operator~() at /api(v1)/ and span_first(self)",
        "reading /etc/conf.d/ and /var/log/app.1/",
        "bound to addr:0.0.0.0/0 and tcp:*:80",
    ] {
        let query = query(line);
        let missing = query.fields().map(str::to_owned).collect();
        let expr = query.where_missing(MissingFields::ForGood(&missing));
        assert!(finds(&expr, &crate::words::tokens_of(line)), "{line}: {expr}");
    }
}
