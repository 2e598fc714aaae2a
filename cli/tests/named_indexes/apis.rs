//! Every query API can name an index.

use super::{LINES, STEMMED, count, json_of, words, write};
use crate::isolation::percent_encoded;
use crate::support::{Server, WAIT_TIMEOUT, get, settle, spec, text};
use serde_json::{Value, json};
use siltstone_proto::v1::{self, QuerySpec};
use std::io::Write;
use std::net::TcpStream;
use tokio::time::timeout;
use tonic::Code;

fn get_json(server: &Server, path: &str) -> Value {
    let response = get(server.http, path);
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1)
        .unwrap_or_else(|_| response.clone().into())
}

/// Runs an instant LogQL query.
pub(super) fn loki(server: &Server, query: &str) -> Value {
    get_json(server, &format!("/loki/api/v1/query?query={}", percent_encoded(query)))
}

fn in_prose(query: &str) -> Option<QuerySpec> {
    Some(QuerySpec { index: "prose".to_owned(), highlight: true, ..spec(&["shop".to_owned()], query) })
}

fn highlighted(rows: &[v1::Row]) -> Vec<String> {
    let parts = rows.iter().flat_map(|row| {
        row.highlights.iter().map(|range| text(&row.body[range.start as usize..range.end as usize]))
    });
    let mut parts: Vec<_> = parts.collect();
    parts.sort_unstable();
    parts
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_query_api_searches_the_named_index() {
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    write(
        &server,
        "shop",
        &[&LINES[..], &[("web", r#"{"sku":"none"}"#), ("checkout", "see sku:none")]].concat(),
        "",
    )
    .await;
    settle(&server).await;
    server.ok(&words(&format!("{STEMMED} --wait")));

    // Only the index finds anything for this word.
    let mut search = server.search().await;
    let spec = || in_prose("refunding");
    let rows = search
        .search(v1::SearchRequest { spec: in_prose("the refunding"), ..Default::default() })
        .await
        .unwrap()
        .into_inner()
        .rows;
    assert_eq!(highlighted(&rows), ["refund", "refunds"]);
    let handle = search
        .prepare(v1::PrepareRequest { query: "refunding".to_owned(), parameters: Vec::new() })
        .await
        .unwrap()
        .into_inner()
        .handle;
    let mut streamed = search
        .search_stream(v1::SearchRequest { spec: spec(), ..Default::default() })
        .await
        .unwrap()
        .into_inner();
    let counts = [
        streamed.message().await.unwrap().unwrap().rows.len() as u64,
        search
            .execute(v1::ExecuteRequest { handle, spec: in_prose(""), ..Default::default() })
            .await
            .unwrap()
            .into_inner()
            .rows
            .len() as u64,
        search.histogram(v1::HistogramRequest { spec: spec(), step_ns: 0 }).await.unwrap().into_inner().count,
        search
            .patterns(v1::PatternsRequest { spec: spec(), limit: 0, group: true, rank_by_bytes: false })
            .await
            .unwrap()
            .into_inner()
            .count,
        search
            .changes(v1::ChangesRequest { spec: spec(), all_patterns: true, ..Default::default() })
            .await
            .unwrap()
            .into_inner()
            .count,
        count(&server, "-n shop --index prose refunding --by deployment"),
        server.ok(&words("export -n shop --index prose refunding")).lines().count() as u64,
        server
            .ok(&[
                "search",
                "-n",
                "shop",
                "--index",
                "prose",
                "refunding | stats count() by deployment",
                "-o",
                "json",
            ])
            .lines()
            .count() as u64,
        get_json(&server, "/api/v1/count?namespace=shop&index=prose&query=refunding")["count"]
            .as_u64()
            .unwrap(),
    ];
    assert_eq!((counts, count(&server, "-n shop refunding")), ([2; 9], 0));
    assert!(
        json_of(&server, "explain -n shop --index prose refunding")["plan"]
            .as_str()
            .unwrap()
            .starts_with("index shop/prose\n")
    );

    // `sku` is a field only outside the index, so a shared plan would make one of the two queries miss its
    // entry.
    let bodies = |index| server.ok(&["search", "-n", "shop", "--index", index, "sku:none", "--raw"]);
    assert_eq!(
        ["default", "prose", "default"].map(bodies),
        ["{\"sku\":\"none\"}\n", "see sku:none\n", "{\"sku\":\"none\"}\n"]
    );

    assert_eq!(get_json(&server, "/api/v1/namespaces")["namespaces"][0]["indexes"], json!(["prose"]));
    let arguments = json!({"namespace": "shop", "index": "prose", "query": "refunding"});
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
        "params": {"name": "count", "arguments": arguments}});
    let head = "content-type: application/json\r\naccept: application/json, text/event-stream\r\n";
    let response = post_locally(&server, "/mcp", head, &call.to_string());
    let result = &serde_json::from_str::<Value>(&response).expect(&response)["result"]["structuredContent"];
    assert_eq!((&result["count"], &result["next"][0]["arguments"]["index"]), (&json!(2), &json!("prose")));

    let lines = |selector: &str| {
        loki(&server, &format!("sum(count_over_time({selector} |= \"refund\" [1h]))"))["data"]["result"][0]
            ["value"][1]
            .take()
    };
    assert_eq!(
        [r#"{namespace="shop", __index__="prose"}"#, r#"{namespace="shop", __index__=""}"#].map(lines),
        ["2", "3"]
    );
    for (query, message) in [
        (r#"count_over_time({__index__=~"prose"}[1h])"#, "one __index__ matcher"),
        (
            r#"count_over_time({__index__="prose"}[1h]) / count_over_time({namespace="shop"}[1h])"#,
            "the same __index__",
        ),
    ] {
        assert!(loki(&server, query).to_string().contains(message), "{query}: {}", loki(&server, query));
    }
    let delete = format!(
        "/loki/api/v1/delete?start=0000000001&query={}",
        percent_encoded(r#"{namespace="shop", __index__="prose"}"#)
    );
    assert!(post_locally(&server, &delete, "", "").contains("cannot delete with __index__"));
    assert_eq!(count(&server, "-n shop"), 6);

    let mut tail = search.tail(v1::TailRequest { spec: spec(), backlog: 5 }).await.unwrap().into_inner();
    assert_eq!(
        highlighted(&timeout(WAIT_TIMEOUT, tail.message()).await.unwrap().unwrap().unwrap().rows),
        ["refund", "refunds"]
    );
    write(&server, "shop", &[("web", "refund elsewhere"), ("checkout", "it was refunded")], "").await;
    assert_eq!(
        highlighted(&timeout(WAIT_TIMEOUT, tail.message()).await.unwrap().unwrap().unwrap().rows),
        ["refunded"]
    );
    server.ok(&words("index drop prose"));
    assert_eq!(timeout(WAIT_TIMEOUT, tail.message()).await.unwrap().unwrap_err().code(), Code::NotFound);
}

/// Returns the body of the response. A server without tokens accepts only local host names on these routes.
fn post_locally(server: &Server, path: &str, head: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(server.http).unwrap();
    write!(
        stream,
        "POST {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: \
         {}\r\n{head}\r\n{body}",
        body.len()
    )
    .unwrap();
    std::io::read_to_string(stream).unwrap().split_once("\r\n\r\n").unwrap().1.to_owned()
}
