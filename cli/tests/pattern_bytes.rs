//! Patterns ranked by the bytes of their lines.

use crate::logql_search::{api, import};
use crate::support::{Server, settle};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn bytes_are_exact_for_live_sealed_filtered_and_grouped_entries() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let frequent = ["ok 1", "ok 22", "ok 333"];
    let masked = ["msg=payé a=1 b=2 city=Zurich", "msg=payé a=1 b=2 city=Rome"];
    let variants = ["cannot read the file /srv/shop/a.conf", "cannot read the file /etc/b.conf"];
    let write = |pod: &str| {
        let bodies = frequent.iter().chain(&masked).chain(&variants);
        import(&server, "shop", bodies.map(|body| json!({"body": body, "pod": pod})));
    };
    let listed = |params: Value| -> Value {
        let response = api(&server, "patterns?namespace=shop&rank=bytes", &params);
        let patterns = response["patterns"].as_array().unwrap_or_else(|| panic!("{response}"));
        patterns.iter().map(|pattern| json!([pattern["count"], pattern["bytes"]])).collect()
    };
    let check = |copies: usize| {
        let of = |bodies: &[&str]| [copies * bodies.len(), copies * bodies.concat().len()];
        assert_eq!(listed(json!({"limit": 2})), json!([of(&masked), of(&variants[..1])]));
        assert_eq!(listed(json!({"group": true})), json!([of(&variants), of(&masked), of(&frequent)]));
        assert_eq!(listed(json!({"query": "Rome"})), json!([of(&masked[1..])]));
        assert_eq!(listed(json!({"until": "2026-03-02T04:00:30Z"})), json!([of(&frequent[..2])]));
        assert_eq!(listed(json!({"rank": "count", "limit": 1})), json!([[copies * 3, null]]));
    };
    write("sealed");
    settle(&server).await;
    check(1);
    write("live");
    check(2);
    let semantic = api(&server, "patterns?namespace=shop&rank=bytes", &json!({"near": "payment"}));
    assert_eq!(semantic["code"], "near_without_order");
}
