use super::*;
use proptest::prelude::*;

/// Returns the displayed patterns of `line` with each of the comma-separated `values` in place of `%`.
fn templates(line: &str, values: &str) -> Vec<String> {
    let lines: Vec<String> = values.split(',').map(|value| line.replace('%', value)).collect();
    let template = |group: Vec<usize>| {
        let example = &lines[group[0]];
        VaryingWords::new(example, group.iter().map(|at| lines[*at].as_str())).template(example)
    };
    split_by_route(group(lines.iter().map(String::as_str)), |at| lines[at].as_str())
        .into_iter()
        .map(template)
        .collect()
}

#[test]
fn a_timestamp_an_address_or_an_id_is_one_placeholder() {
    for value in [
        "2026-03-02T10:20:30.123Z",
        "2026-03-02 10:20:30,123 CET",
        "Mon Mar  2 10:20:30 2026",
        "02/Mar/2026:10:20:30 +0100",
        "10.0.3.4:5432",
        "fe80::1c2d:beef:3",
        "00:1a:ff:ab:22:0e",
        "9b2e61c0-face-4a11-beef-0242ac120002",
        "cart-6d9f7c-xkwqz",
        "84ms",
    ] {
        assert_eq!(
            VaryingWords::default().template(&format!("lease renewed ({value}).")),
            "lease renewed (<*>).",
            "{value}"
        );
    }
    let constant = "GET /api/orders/17/items failed in Orders.save(Orders.java:82)";
    assert_eq!(
        VaryingWords::default().template(constant),
        "GET /api/orders/<*>/items failed in Orders.save(Orders.java:<*>)"
    );
}

#[test]
fn variants_differing_by_name_are_grouped() {
    for (line, names) in [
        ("sign-in blocked for user % after 0 tries", "user,ada,u0"),
        ("sent the invoice to % by mail", "ada,bob,eve"),
        ("payout delayed, tenant=% region=north", "acme,globex"),
        ("no mailbox for %: bounced", "ada@example.com,b.c@mail.example"),
        ("cannot open %: read-only", "/srv/a.conf,/etc/shop/b"),
        ("dial %: timeout", "mail.example.com:0,queue.shop.svc:0,0.0.0.0:0"),
        ("rebuilt the index \"%\" in 0", "open_orders,cancelled"),
        ("0 INFO [%] quota was refreshed", "main,scheduler"),
        ("parcel left the depot, trackingId: %", "qwzxr,plmtk"),
    ] {
        assert_eq!(templates(line, names), [line.replace(['%', '0'], "<*>")]);
    }
}

#[test]
fn lists_units_and_stack_frames_do_not_make_variants() {
    for (line, values) in [
        ("lagging replicas: [%]", "0,0 0,0 0 0"),
        ("assigned % to the worker", "shard=0 slot=0,shard=0 slot=0; shard=0 slot=0"),
        ("uploaded % to the archive", "0 bytes,0.0 MB"),
        ("IllegalStateException: closed\n\tat %(Main.java:0)", "a.Cart.add,b.Pay.run"),
    ] {
        assert_eq!(templates(line, values).len(), 1, "{line}");
    }
}

#[test]
fn unrelated_messages_are_not_grouped() {
    for (line, words) in [
        ("the connection to the peer was %", "refused,reset,closed,established,lost"),
        ("account of the user % today", "created,deleted,login,logout"),
        ("request ended badly with error=%", "quota,auth,disk,dns,tls"),
        ("audit trail event: %", "token_refresh,password_change,login_failed,role_grant"),
        ("cannot reach % right now", "postgres,redis"),
        ("caught in the handler: %", "KeyError,ValueError,TypeError,OSError,IndexError"),
        ("the job moved from Queued to %", "Active,Idle,Stale,Lame"),
        ("% = 0", "log.flush.ms,log.roll.ms,queue.max"),
        ("0 % 0", "支付失败,支付成功,订单取消,库存不足"),
    ] {
        assert_eq!(templates(line, words).len(), words.split(',').count(), "{line}");
    }
}

#[test]
fn access_logs_keep_their_routes_but_not_the_names_in_them() {
    let routes = |paths: &str| {
        let found = templates(r#"0 - - [0/Mar/0:0:0:0 +0] "GET % HTTP/0.0" 0 0"#, paths);
        Vec::from_iter(found.iter().map(|template| template.split(' ').nth(5).unwrap())).join(" ")
    };
    assert_eq!(routes("/tea/0/cups,/pots?0,/tea/t-0/cups,/"), "/tea/<*>/cups /pots?<*> /");
    let names = Vec::from_iter((1..60).map(|length| format!("/api/users/{}", "x".repeat(length)))).join(",");
    assert_eq!(routes(&format!("{names},/api/pots")), "/api/users/<*> /api/pots");
    assert_eq!(routes(&names.replace("/api/users", "")), "/<*>");
    assert_eq!(templates(r#"0 "GET % HTTP/0.0" took 0"#, "/tea,/pots").len(), 1);
    assert_eq!(templates(r#"upstream timed out, request: "GET % HTTP/0.0""#, "/tea,/pots").len(), 1);
}

#[test]
fn an_address_with_a_port_is_not_part_of_a_time() {
    assert_eq!(templates("sent % 0", "0.0.0.0:0"), ["sent <*> <*>"]);
    assert_eq!(templates("sent % 0", "0:0:0"), ["sent <*>"]);
}

#[test]
fn a_run_of_slashes_is_one_token() {
    let texts: Vec<&str> =
        tokens::tokens("a ////-/. / b", usize::MAX).iter().map(|token| token.text).collect();
    assert_eq!(texts, ["a", "////-/", "/", "b"]);
}

#[test]
fn phrases_are_the_plain_words_between_placeholders() {
    assert_eq!(phrases("no seat for <*> on \"night train\" pool_a"), ["no seat for", "night train", "on"]);
}

proptest! {
    #[test]
    fn any_text_is_in_exactly_one_group(
        lines in prop::collection::vec("(user|\"GET /| HTTP/|://|\"a/0|Mar|[a-cA-Bé0 .:=@/'?\"\\[\\]\\\\\n]){0,14}", 0..30),
    ) {
        let groups = group(lines.iter().map(String::as_str));
        let mut all = groups.concat();
        all.sort_unstable();
        prop_assert!(all.into_iter().eq(0..lines.len()));
        for group in groups {
            let example = &lines[group[0]];
            let template =
                VaryingWords::new(example, group.iter().map(|at| lines[*at].as_str())).template(example);
            prop_assert!(!template.contains('0'));
            prop_assert!(
                phrases(&template)
                    .iter()
                    .all(|phrase| phrase.chars().all(|letter| letter == ' ' || letter.is_ascii_alphabetic()))
            );
        }
    }
}
