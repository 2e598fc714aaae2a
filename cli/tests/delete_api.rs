//! The CLI and the Loki routes for deletes: confirmation, permissions and the selection of entries.

use crate::failures::files_under;
use crate::support::{Server, cli_on_terminal, cli_with, dev, send, text, wait_until};
use serde_json::{Value, json};
use siltstone_proto::v1::SettleRequest;
use siltstone_proto::v1::admin_client::AdminClient;

const ROOT: &str = "root-root-root-root";
/// Administers shop, without permission to read it.
const ANN: &str = "ann-ann-ann-ann-ann";
/// Reads and writes everything.
const BOB: &str = "bob-bob-bob-bob-bob";
/// Administers everything, but may not delete.
const EDITOR: &str = "editor-editor-editor";
/// May only delete, in shop.
const ERASER: &str = "eraser-eraser-eraser";

/// 2026-01-09T21:00:00Z
const START_S: usize = 1_767_992_400;

/// Imports pairs of a pod and a body, one second apart.
fn import(server: &Server, namespace: &str, lines: &[(&str, &str)]) {
    let entry = |(at, (pod, body))| {
        format!("{}\n", json!({"timestamp_ms": (START_S + at) * 1_000, "pod": pod, "body": body}))
    };
    let lines: String = lines.iter().copied().enumerate().map(entry).collect();
    let output = cli_with(
        &["import", "-", "-n", namespace, "--format", "ndjson", "--token", ROOT],
        Some(server.grpc),
        Some(lines.as_bytes()),
    );
    assert!(output.status.success(), "{}", text(&output.stderr));
}

/// Starts a server with the same lines in shop and bank. Its log is in the file `log`.
fn filled(lines: &[(&str, &str)]) -> (tempfile::TempDir, Server) {
    let data = tempfile::tempdir().unwrap();
    let tokens = json!([
        {"token": ROOT, "principal": "root", "read": ["*"], "write": ["*"], "administer": ["*"],
            "delete": ["*"]},
        {"token": ANN, "principal": "ann", "administer": ["shop"], "delete": ["shop"]},
        {"token": BOB, "principal": "bob", "read": ["*"], "write": ["*"]},
        {"token": EDITOR, "principal": "editor", "write": ["*"], "administer": ["*"]},
        {"token": ERASER, "principal": "eraser", "delete": ["shop"]},
    ]);
    std::fs::write(data.path().join("tokens"), tokens.to_string()).unwrap();
    let mut command =
        dev("data".as_ref(), &["--tokens", "tokens", "--gc-keep-ms-min", "0", "--gc-round-ms", "50"]);
    command.current_dir(data.path()).env("RUST_LOG", "warn,siltstone=debug");
    let server = Server::spawn(command.stderr(std::fs::File::create(data.path().join("log")).unwrap()));
    import(&server, "shop", lines);
    import(&server, "bank", lines);
    (data, server)
}

fn bodies(server: &Server, namespace: &str) -> Vec<String> {
    server
        .ok(&["export", "-n", namespace, "-o", "raw", "--order", "oldest", "--token", ROOT])
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Runs `siltstone delete` and returns the JSON objects that it prints.
fn delete(server: &Server, token: &str, args: &[&str]) -> Vec<Value> {
    server
        .ok(&[&["delete"], args, &["-o", "json", "--token", token]].concat())
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn assert_fails(server: &Server, token: &str, args: &[&str], exit_code: i32, reason: &str) {
    let output = server.cli(&[&["delete"], args, &["--token", token]].concat());
    assert!(
        output.status.code() == Some(exit_code) && text(&output.stderr).contains(reason),
        "{args:?}: {output:?}"
    );
}

const LINES: [(&str, &str); 3] =
    [("cart", "password hunter2 set"), ("cart", "order placed"), ("auth", "login with hunter2")];

#[test]
fn nothing_is_deleted_without_confirmation_and_later_entries_stay() {
    let (data, server) = filled(&LINES);
    let preview = &delete(&server, ANN, &["-n", "shop", "hunter2", "--dry-run", "--yes"])[0];
    assert_eq!(
        (&preview["count"], &preview["dry_run"], &preview["id"]),
        (&json!(2), &json!(true), &Value::Null)
    );
    assert_eq!(
        delete(&server, ANN, &["-n", "shop", "hunter2", "--dry-run", "--since", "2026-01-09T21:00:01Z"])[0]["count"],
        1
    );
    assert_fails(&server, ANN, &["-n", "shop", "hunter2"], 2, "pass --yes");
    for query in ["", " ", "hunter2 | limit 1", "near:hunter2", "(hunter2", "status"] {
        assert_fails(&server, ANN, &["-n", "shop", query, "--yes"], 2, "error: ");
    }
    let delete_with_input =
        |query, input| cli_on_terminal(&server, &["delete", "-n", "shop", query, "--token", ANN], &[], input);
    for input in ["\n", "no\n", "\x04"] {
        let (exit_code, screen) = delete_with_input("hunter2", input);
        assert!(
            exit_code == 1
                && screen.contains("Delete 2 entries in namespace shop?")
                && screen.contains("nothing was deleted"),
            "{screen}"
        );
    }
    let (exit_code, screen) = delete_with_input("absent", "");
    assert!(exit_code == 0 && screen.contains("0 entries") && !screen.contains("[y/N]"), "{screen}");
    assert_eq!((bodies(&server, "shop").len(), delete(&server, ANN, &["status"]).len()), (3, 0));

    let (exit_code, screen) = delete_with_input("hunter2", "y\n");
    assert!(exit_code == 0 && screen.contains("deleted 2 entries in namespace shop"), "{screen}");
    assert_eq!(
        (bodies(&server, "shop"), bodies(&server, "bank").len()),
        (vec!["order placed".to_owned()], 3)
    );
    import(&server, "shop", &[("cart", "hunter2 again")]);
    let status = &delete(&server, ANN, &["status", "--wait"])[0];
    assert_eq!(
        (&status["state"], &status["count"], &status["remaining"]),
        (&json!("purged"), &json!(2), &json!([]))
    );
    assert_eq!(bodies(&server, "shop"), ["hunter2 again", "order placed"]);
    let shown = server.ok(&["delete", "status", "--token", ANN]);
    assert!(shown.contains("purged at") && !shown.contains("hunter2"), "{shown}");
    assert!(!std::fs::read_to_string(data.path().join("log")).unwrap().contains("hunter2"));
}

#[test]
fn unknown_field_in_delete_neither_matches_text_nor_everything() {
    let (_data, server) = filled(&[
        ("auth", r#"{"user":"alice"}"#),
        ("auth", "failed password for user alice"),
        ("auth", "ready"),
    ]);
    let deleted = |query: &str| delete(&server, ANN, &["-n", "shop", query, "--yes"])[0]["count"].as_u64();
    for query in ["usr!=alice", "usr:alice", "usr=alice", "ready OR usr:alice"] {
        assert_fails(&server, ANN, &["-n", "shop", query, "--yes"], 2, "no entry has a field \"usr\"");
    }
    assert_eq!([deleted("user:alice"), deleted("ready -level:debug")], [Some(1), Some(1)]);
    assert_eq!(bodies(&server, "shop"), ["failed password for user alice"]);
}

#[test]
fn a_delete_of_the_last_entry_with_a_field_can_be_repeated_but_not_negated() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &["--purge-deadline", "876000h"]);
    import(&server, "shop", &[("auth", "login user=alice"), ("auth", "ready")]);
    for count in [1, 0] {
        assert_eq!(delete(&server, ROOT, &["-n", "shop", "user=alice", "--yes"])[0]["count"], count);
    }
    assert_fails(&server, ROOT, &["-n", "shop", "user!=alice", "--yes"], 2, "no entry has a field");
}

#[test]
fn a_delete_reads_a_pair_as_a_field_and_rejects_ambiguous_forms() {
    let invited = "user_id=12 invited_by_user_id=4711";
    let (_data, server) = filled(&[("auth", r#"{"user_id":4711}"#), ("auth", invited)]);
    for query in ["user_id = 4711", "user_id: 4711", "pod=auth", "user_id=4711 or user_id=12"] {
        assert_fails(&server, ANN, &["-n", "shop", query, "--yes"], 2, "ambiguous");
    }
    assert_eq!(delete(&server, ANN, &["-n", "shop", "user_id=4711", "--yes"])[0]["count"], 1);
    assert_eq!(bodies(&server, "shop"), [invited]);
}

#[test]
fn a_delete_matches_an_address_only_as_a_whole() {
    let kept = ["sent to=ann@example.org.uk", "sent to=mary.ann@example.org"];
    let whole = ["sent to=ann@example.org", "bounced: <Ann@example.org>."];
    let (_data, server) =
        filled(&[("mail", whole[0]), ("cart", whole[1]), ("mail", kept[0]), ("mail", kept[1])]);
    for (query, count) in [
        (r#"to:"ann@example.org"~0"#, 1),
        ("pod:mail (ann@example.org OR ann@example.org.uk)", 2),
        ("ann@example.org mary.ann@example.org", 0),
        ("-ann@example.org", 0),
        ("@example.org", 3),
        (r#"contains("ann@example.org")"#, 3),
    ] {
        assert_eq!(delete(&server, ANN, &["-n", "shop", query, "--dry-run"])[0]["count"], count, "{query}");
    }
    let preview = server.cli(&["delete", "-n", "shop", r#""ann@example.org""#, "--dry-run", "--token", ROOT]);
    let shown = text(&preview.stderr) + &text(&preview.stdout);
    assert!(shown.contains("kept: 2") && shown.contains(whole[0]) && !shown.contains("mary"), "{shown}");
    assert_eq!(delete(&server, ANN, &["-n", "shop", r#""ann@example.org""#, "--yes"])[0]["count"], 2);
    assert_eq!(bodies(&server, "shop"), kept);
}

#[test]
fn only_an_administrator_deletes_entries_or_a_namespace_and_sees_the_status() {
    let (_data, server) = filled(&LINES);
    for (token, name) in [(BOB, "shop"), (ANN, "bank"), (ANN, "absent")] {
        for args in [
            &["-n", name, "*", "--yes"][..],
            &["-n", name, "*", "--dry-run"],
            &["namespace", name, "--yes"],
            &["status", "-n", name],
        ] {
            assert_fails(&server, token, args, 1, "permission denied");
        }
    }
    for name in ["absent", "sh*", "shop,bank"] {
        assert!(
            !server.cli(&["delete", "-n", name, "*", "--yes", "--token", ROOT]).status.success(),
            "{name}"
        );
    }
    assert_fails(&server, ANN, &["namespace", "shop"], 2, "pass --yes");
    assert_eq!(delete(&server, ANN, &["namespace", "shop", "--dry-run"])[0]["count"], 3);
    assert_eq!((bodies(&server, "shop").len(), bodies(&server, "bank").len()), (3, 3));

    assert_eq!(delete(&server, ROOT, &["-n", "bank", "pod:auth", "--yes"])[0]["count"], 1);
    let removed = &delete(&server, ANN, &["namespace", "shop", "--yes"])[0];
    assert!(removed["count"] == 3 && !server.ok(&["status", "--token", ROOT]).contains("shop"), "{removed}");
    let listed = |token| delete(&server, token, &["status"]);
    assert_eq!((listed(ROOT).len(), listed(ANN).len(), listed(BOB).len()), (2, 1, 0));
    assert_eq!((&listed(ANN)[0]["id"], &listed(ANN)[0]["whole_namespace"]), (&removed["id"], &json!(true)));
    import(&server, "shop", &[("cart", "a new start")]);
    assert_eq!((bodies(&server, "shop"), bodies(&server, "bank").len()), (vec!["a new start".to_owned()], 2));
}

/// Sends a request to Loki's delete route.
fn loki(server: &Server, method: &str, token: &str, tenant: &str, query: &str, more: &str) -> (u16, String) {
    let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let head = format!("authorization: Bearer {token}\r\nx-scope-orgid: {tenant}\r\n");
    let (status, body) =
        send(server.http, method, &format!("/loki/api/v1/delete?query={query}&{more}"), &head, b"");
    (status, text(&body))
}

#[test]
fn lokis_delete_api_removes_exactly_the_lines_of_the_log_query() {
    let lines = [
        ("cart", "key=12"),
        ("cart", "key=ab"),
        ("auth", "key=34"),
        ("cart", "KEY=56"),
        ("cart", "key=78 test"),
        ("cart", "key=90"),
    ];
    let (data, server) = filled(&lines);
    let (all, start) = (r#"{namespace="shop"}"#, "start=0000000001");
    for (method, token, tenant, query, more, status, reason) in [
        ("POST", "unknown-unknown-unknown", "shop", all, start, 401, "token"),
        ("POST", BOB, "shop", all, start, 403, "permission denied"),
        ("POST", ANN, "", r#"{namespace="bank"}"#, start, 403, "permission denied"),
        ("POST", ROOT, "shop\r\norigin: https://example.com", all, start, 403, "web page"),
        ("POST", ROOT, "", all, "", 400, "missing parameter start"),
        ("POST", ROOT, "", all, "start=0000000002&end=0000000001", 400, "time range"),
        ("POST", ROOT, "", all, "start=1767992403000", 400, "exactly 10 digits"),
        ("POST", ROOT, "", all, "start=20260109", 400, "exactly 10 digits"),
        ("POST", ROOT, "", all, "start=1767992400&end=1.8e12", 400, "exactly 10 digits"),
        ("POST", ROOT, "shop|bank", r#"{pod="cart"}"#, start, 400, "exactly one namespace"),
        ("POST", ROOT, "", r#"{namespace=~"s.+"}"#, start, 400, "exactly one namespace"),
        ("POST", ROOT, "shop", r#"{pod="cart"} | logfmt | key > 5"#, start, 400, "line filters"),
        ("POST", ROOT, "shop", r#"rate({pod="cart"}[1m])"#, start, 400, "log query"),
        ("DELETE", ROOT, "shop", "", "request_id=1", 400, "cannot be cancelled"),
    ] {
        let response = loki(&server, method, token, tenant, query, more);
        assert!(
            response.0 == status && response.1.contains(reason),
            "{method} {tenant} {query} {more}: {response:?}"
        );
    }
    assert_eq!(
        (bodies(&server, "shop").len(), loki(&server, "GET", ROOT, "", "", "")),
        (6, (200, "[]".to_owned()))
    );

    // The index cannot decide these filters. The end is inclusive.
    let (query, range) =
        (r#"{pod=~"ca.t"} |~ `key=\d+` !~ "t.st""#, format!("start={START_S}&end={}", START_S + 4));
    assert_eq!(loki(&server, "POST", ANN, "shop", query, &range).0, 204);
    assert_eq!(bodies(&server, "shop"), ["key=ab", "key=34", "KEY=56", "key=78 test", "key=90"]);
    assert_eq!(loki(&server, "PUT", ANN, "", r#"{namespace="shop"} |= "key=""#, &range).0, 204);
    assert_eq!(
        (bodies(&server, "shop"), bodies(&server, "bank").len()),
        (vec!["KEY=56".to_owned(), "key=90".to_owned()], 6)
    );

    delete(&server, ANN, &["status", "--wait"]);
    let (_, listed) = loki(&server, "GET", ANN, "shop", "", "");
    let deletes: Vec<Value> = serde_json::from_str(&listed).unwrap();
    let summary: Vec<_> = deletes
        .iter()
        .map(|delete| (delete["status"].as_str().unwrap(), delete["deleted_lines"].as_u64().unwrap()))
        .collect();
    assert_eq!(summary, [("processed", 1), ("processed", 3)]);
    assert_eq!(loki(&server, "GET", BOB, "", "", "").1, "[]");
    assert_eq!(loki(&server, "GET", ANN, "eu", "", "").1, listed, "a tenant need not be a namespace");
    assert!(!(listed + &std::fs::read_to_string(data.path().join("log")).unwrap()).contains("t.st"));
}

#[test]
fn deleting_is_a_separate_permission() {
    let (_data, server) = filled(&LINES);
    assert_fails(&server, EDITOR, &["-n", "shop", "*", "--yes"], 1, "cannot delete in namespace");
    assert_fails(&server, EDITOR, &["namespace", "shop", "--dry-run"], 1, "cannot delete in namespace");
    assert_eq!(loki(&server, "POST", EDITOR, "", r#"{namespace="shop"}"#, "start=0000000001").0, 403);
    assert_fails(&server, ERASER, &["-n", "bank", "*", "--yes"], 1, "permission denied");
    assert_eq!(delete(&server, ERASER, &["-n", "shop", "hunter2", "--yes"])[0]["count"], 2);
    assert_eq!([EDITOR, ERASER].map(|token| delete(&server, token, &["status", "-n", "shop"]).len()), [1, 1]);
}

#[test]
fn equality_matches_and_deletes_only_whole_values() {
    let (_data, server) = filled(&LINES);
    let login = |user| format!("{}\n", json!({"message": format!("login of {user}"), "user": user}));
    let lines = ["Ann", "Ann Lee", "Mary Ann Smith", "Bob"].map(login).concat();
    let args = ["import", "-", "-n", "shop", "--token", ROOT];
    assert!(cli_with(&args, Some(server.grpc), Some(lines.as_bytes())).status.success());
    let search = |query| server.cli(&["search", "-n", "shop", query, "-o", "json", "--token", ROOT]);
    for (query, count) in [
        (r#"user:"Ann""#, 1),
        ("| where user = Ann", 1),
        ("login user:* user!=Ann", 3),
        ("user:Ann", 3),
        (r#"user:"ann"~0"#, 3),
    ] {
        assert_eq!(text(&search(query).stdout).lines().count(), count, "{query}");
    }
    let hint = text(&server.cli(&["search", "-n", "shop", r#"user:"Ann Smith""#, "--token", ROOT]).stderr);
    assert!(hint.contains(r#"did you mean user:"ann smith"~0?"#), "{hint}");

    let preview = |token, query| {
        text(&server.cli(&["delete", "-n", "shop", query, "--dry-run", "--token", token]).stderr)
    };
    let shown = preview(ROOT, "user:Ann*");
    for part in ["login of Ann Lee", "user has 2 values", "  Ann (1 entry)", r#"write user:"WORDS"~0"#] {
        assert!(shown.contains(part) && !shown.contains("Mary"), "{part}: {shown}");
    }
    assert!(!preview(ANN, "user:Ann*").contains("Lee"), "the preview requires permission to read");
    assert_fails(&server, ANN, &["-n", "shop", "login -user:Ann", "--yes"], 2, "only as words");
    assert_eq!(delete(&server, ANN, &["-n", "shop", "user:* -user:Bob", "--dry-run"])[0]["count"], 3);
    assert_eq!(delete(&server, ANN, &["-n", "shop", "user:Ann", "--yes"])[0]["count"], 1);
    assert_eq!(text(&search("user:*").stdout).lines().count(), 3);
}

#[tokio::test]
async fn escaped_words_are_found_and_deleted_by_their_decoded_spelling() {
    let lines = [
        ("cart", r#"{"msg": "order for J\u00fcrgen M\u00fcller"}"#),
        ("cart", r#"{"msg": "\u041e\u0448\u0438\u0431\u043a\u0430 7"}"#),
        ("cart", r#"{"msg": "\u041e\u0448\u0438\u0431\u043a\u0430\u043c\u0438"}"#),
        ("cart", "size M üller"),
    ];
    let (_data, server) = filled(&lines);
    for is_sealed in [false, true] {
        for query in ["Müller", r#""Jürgen Müller""#, "m*ller", "muller~0", "mül*", "ошибка"] {
            let found = delete(&server, ANN, &["-n", "shop", query, "--dry-run"]);
            assert_eq!(found[0]["count"], 1, "{query}, sealed: {is_sealed}");
        }
        let mut request = tonic::Request::new(SettleRequest {});
        request.metadata_mut().insert("authorization", format!("Bearer {ROOT}").parse().unwrap());
        AdminClient::connect(format!("http://{}", server.grpc)).await.unwrap().settle(request).await.unwrap();
    }
    assert_eq!(delete(&server, ANN, &["-n", "shop", "Müller OR Ошибка", "--yes"])[0]["count"], 2);
    assert_eq!(bodies(&server, "shop"), [lines[2].1, lines[3].1]);
}

#[test]
fn giving_up_a_damaged_object_needs_the_delete_permission_shows_the_count_and_is_audited() {
    let (data, server) = filled(&LINES);
    let mut key = String::new();
    server.kill();
    for file in files_under(&data.path().join("data/objects")) {
        let name = file.to_str().unwrap();
        if name.contains("/batches/") {
            std::fs::write(&file, "").unwrap();
            key = key.max(name[name.find("/v1/").unwrap() + 1..].to_owned());
        }
    }
    let mut server = Server::spawn(dev("data".as_ref(), &["--tokens", "tokens"]).current_dir(data.path()));
    let advice = format!("siltstone delete damaged {key}");
    wait_until("the status names the command", || {
        text(&server.cli(&["status", "-o", "json", "--token", ROOT]).stdout).contains(&advice)
    });
    assert_fails(&server, ROOT, &["damaged", &key], 2, "--yes");
    assert_fails(&server, EDITOR, &["damaged", &key, "--yes"], 1, "permission denied");
    for flag in ["--dry-run", "--yes"] {
        let [result] = &delete(&server, ROOT, &["damaged", &key, flag])[..] else { panic!("one namespace") };
        assert_eq!([&result["namespace"], &result["count"]], [&json!("bank"), &json!(3)]);
    }
    assert_eq!(bodies(&server, "bank"), [""; 0]);
    for (user, outcome, entries) in
        [("editor", "denied", None), ("root", "ok", Some(3)), ("root", "ok", Some(3))]
    {
        let event: Value = serde_json::from_str(&server.process.line()).unwrap();
        assert_eq!([&event["user"], &event["action"], &event["outcome"]], [user, "delete_damaged", outcome]);
        assert!(
            event["details"]["entries"].as_u64() == entries && event["details"]["object"] == key,
            "{event}"
        );
    }
}

#[test]
fn deletes_are_audited_without_an_audit_log() {
    let (_data, mut server) = filled(&LINES);
    assert_fails(&server, BOB, &["namespace", "shop", "--yes"], 1, "permission denied");
    assert_eq!(bodies(&server, "shop").len(), 3);
    delete(&server, ANN, &["-n", "shop", "hunter2", "--yes"]);
    loki(&server, "POST", ROOT, "", r#"{namespace="bank"}"#, "start=0000000001");
    for (user, action, outcome, entries) in [
        ("bob", "remove_namespace", "denied", None),
        ("ann", "delete_entries", "ok", Some(2)),
        ("root", "delete_entries", "ok", Some(3)),
    ] {
        let line = server.process.line();
        let event: Value = serde_json::from_str(&line).unwrap();
        assert_eq!([&event["user"], &event["action"], &event["outcome"]], [user, action, outcome], "{line}");
        assert!(event["details"]["entries"].as_u64() == entries && !line.contains("hunter2"), "{line}");
    }
}
