//! Search results: field name resolution, hints, histograms and pagination. Each test runs on live rows first
//! and then on segments.

use futures::StreamExt;
use siltstone_access::AllowAllOnLoopback;
use siltstone_core::{Entry, RowAddress, Severity, Value};
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{QuerySpec, SearchRequest, TailRequest};
use siltstone_search::native::{
    HistogramParams, PageParams, PartSize, QueryRequest, QueryResponse, RowsRequest, SearchEngine,
    SearchError,
};
use siltstone_search::query::{FoundRow, Histogram, Order};
use siltstone_testkit_system::{
    MONDAY_NS, SECOND_NS, TestCluster, TestIndexer, TestServer, admin, query_in, scope_of,
};
use std::net::SocketAddr;
use std::sync::Arc;
use tonic::transport::Channel;

const HOUR_NS: i64 = 3_600 * SECOND_NS;

/// The bodies that a query finds, newest first, and its hints.
async fn find(indexer: &TestIndexer, query: &str) -> (Vec<String>, Vec<String>) {
    let QueryResponse { found, info } =
        indexer.search(RowsRequest { order: Order::Newest, ..request(query).into() }).await;
    (found.iter().map(|row| String::from_utf8(row.entry.body.to_vec()).unwrap()).collect(), info.hints)
}

async fn histogram(indexer: &TestIndexer, query: &str, step_ns: i64) -> Histogram {
    let params = HistogramParams { request: request(query), step_ns };
    indexer.engine.histogram(&admin(), params).await.unwrap().found
}

fn request(query: &str) -> QueryRequest {
    query_in(&["shop"], query)
}

fn entry(body: &str, after_ns: i64, attributes: &[(&str, Value)]) -> Entry {
    Entry {
        namespace: "shop".into(),
        body: body.into(),
        timestamp_ns: Some(MONDAY_NS + after_ns),
        attributes: attributes.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
        ..Entry::default()
    }
}

/// Runs the body twice: while the rows are live, and after they are sealed.
macro_rules! live_and_sealed {
    ($indexer:ident, $body:block) => {
        for is_sealed in [false, true] {
            if is_sealed {
                $indexer.compact().await;
            }
            $body
        }
    };
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn name_is_field_if_present_and_text_otherwise() {
    let indexer = TestIndexer::start().await;
    let bodies = [
        "dhcp offer to 44:61:32:d6:1d:5d on eth0",
        "dhcp offer to ee:db:65:0a:0b:0c on eth0",
        "server/db.go:77 query failed",
        "could not connect to the cache",
        "dial tcp 10.0.0.1:443: x509: certificate has expired",
        "GET /cart status=500",
    ];
    indexer
        .write(
            (0..)
                .zip(bodies)
                .map(|(at, body)| entry(body, at * SECOND_NS, &[("latency_ms", Value::Int(at))])),
        )
        .await;
    indexer
        .write(vec![entry(
            "order failed",
            9 * SECOND_NS,
            &[("code", Value::Int(500)), ("latency_ms", Value::Int(900))],
        )])
        .await;
    live_and_sealed!(indexer, {
        let one = |body: &str| vec![body.to_owned()];
        let (found, hints) = find(&indexer, "ee:db:65:0a:0b:0c").await;
        assert_eq!(
            (found, hints),
            (one(bodies[1]), one("ee:db:65:0a:0b:0c is read as text: no entry has a field ee"))
        );
        assert_eq!(find(&indexer, "db.go:77").await.0, one(bodies[2]));
        assert_eq!(find(&indexer, "-db.go:77 failed").await.0, one("order failed"));
        assert_eq!(find(&indexer, "x509: certificate has expired").await, (one(bodies[4]), vec![]));
        assert_eq!(find(&indexer, "10.0.0.1:443").await.0, one(bodies[4]));
        assert_eq!(
            find(&indexer, "code:500").await,
            (one("order failed"), vec![]),
            "it is a field, and text has no say"
        );
        assert_eq!(find(&indexer, "status=500").await.0, one(bodies[5]));
        let (found, hints) = find(&indexer, "latencyms>250").await;
        assert_eq!(
            (found, hints),
            (vec![], one("no entry has a field latencyms: did you mean latency_ms:?"))
        );
        assert_eq!(find(&indexer, "code=500").await, (one("order failed"), vec![]));
        assert_eq!(
            find(&indexer, "code = 500").await,
            (vec![], one("code = is treated as text; to match the field, write code:value"))
        );
        // If a model is already serving, the hint also suggests a semantic search.
        let (found, hints) = find(&indexer, "order cancelled").await;
        assert!(
            found.is_empty() && hints.len() == 1 && hints[0].starts_with("no entry has cancelled"),
            "{hints:?}"
        );
        assert_eq!(find(&indexer, "order severity:error").await, (vec![], vec![]), "the word is there");
        let explained = indexer.engine.explain(&admin(), request("db.go:77 code:500")).await.unwrap();
        assert_eq!(explained.found.canonical, "\"db go 77\" AND code:500");
        assert_eq!(indexer.count(request("db.go:77")).await, 1);

        let natural = indexer.search(request("could not connect")).await;
        assert_eq!(natural.found.len(), 1, "it is no question");
        assert!(natural.info.model.is_none());
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn level_matches_with_or_without_parsed_severity() {
    let indexer = TestIndexer::start().await;
    let (read, left) = ("payment refused", r#"{"level":"error","msg":"payment refused"}"#);
    let of_severity = |severity, body| Entry { severity, ..entry(body, 0, &[]) };
    indexer
        .write(vec![
            of_severity(Severity::ERROR, read),
            of_severity(Severity::UNSPECIFIED, left),
            of_severity(Severity::INFO, "payment booked"),
        ])
        .await;
    live_and_sealed!(indexer, {
        for query in ["level:error", "level:error message:refused", "msg:refused", "-level:info"] {
            let (mut found, hints) = find(&indexer, query).await;
            found.sort_unstable();
            assert_eq!((found, hints), (vec![read.to_owned(), left.to_owned()], vec![]), "{query}");
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_result_hints_where_the_term_occurs() {
    let indexer = TestIndexer::start().await;
    let text = |text: &str| Value::Str(text.to_owned());
    let attributes =
        [("trace_id", text("4bf92F35")), ("method", text("GET")), ("route", text("/api/v1/orders"))];
    let found = entry("payment refused", 0, &attributes);
    indexer
        .write(vec![Entry { deployment: "checkout".into(), pod: "checkout-7d9f-x2x4z".into(), ..found }])
        .await;
    live_and_sealed!(indexer, {
        for (query, hint) in [
            ("checkout refused", "no entry has checkout: did you mean deployment:checkout?"),
            ("4bf92F35", "no entry has 4bf92f35: did you mean trace_id:4bf92F35?"),
            ("/api/v1/orders", "no entry has \"api v1 orders\": did you mean route:\"/api/v1/orders\"?"),
            ("pod:checkout", "no entry has pod:checkout: did you mean pod:checkout*?"),
            ("method:get refused", "no entry has method:get: did you mean method:GET?"),
            ("deployment:cart", "no entry has deployment:cart"),
            ("level=error,", "level=error, is treated as text; to match the field, write level:error"),
        ] {
            assert_eq!(find(&indexer, query).await, (vec![], vec![hint.to_owned()]), "{query}");
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn namespace_names_are_revealed_only_to_readers() {
    let indexer = TestIndexer::start().await;
    indexer.write(vec![entry("order", 0, &[])]).await;
    let misspelt = || query_in(&["shpo"], "order");
    let info = indexer.engine.count(&admin(), misspelt()).await.unwrap().info;
    assert_eq!(info.hints, ["there is no namespace \"shpo\": did you mean shop?"]);
    let info = indexer.engine.count(&scope_of(&["shpo", "bank"]), misspelt()).await.unwrap().info;
    assert_eq!((info.hints, info.unknown_namespaces), (vec![], vec!["shpo".to_owned()]), "NS-2");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn matching_entries_determine_histogram_range() {
    let indexer = TestIndexer::start().await;
    let mut entries = vec![
        entry("sensor booted", 7 * SECOND_NS - MONDAY_NS, &[]),
        entry("modem booted", 946_684_800 * SECOND_NS - MONDAY_NS, &[]),
    ];
    entries.extend((0..6).map(|hour| entry("payment refused", hour * HOUR_NS + 141 * SECOND_NS, &[])));
    indexer.write(entries).await;
    live_and_sealed!(indexer, {
        for step_ns in [0, HOUR_NS] {
            let found = histogram(&indexer, "payment", step_ns).await;
            let bars = found.buckets.iter().filter(|(_, count)| *count > 0).count();
            assert_eq!((bars, found.is_sparse, found.total), (6, false, 6), "{found:?}");
        }
        // Entries from unset clocks are counted but do not widen the step.
        let all = histogram(&indexer, "*", 0).await;
        assert_eq!((all.buckets.len(), all.is_sparse, all.total), (8, true, 8), "{all:?}");
        assert!(all.step_ns <= HOUR_NS as u64);
        let hours = histogram(&indexer, "*", HOUR_NS).await;
        assert_eq!((hours.buckets.len(), hours.is_sparse, hours.step_ns), (8, true, HOUR_NS as u64));
        // Empty buckets are included as long as they fit.
        let years = histogram(&indexer, "*", 365 * 24 * HOUR_NS).await;
        assert_eq!((years.buckets.len(), years.is_sparse), (57, false));
        let none = histogram(&indexer, "nothing", 0).await;
        assert_eq!((none.buckets.len(), none.total), (0, 0));
    });
}

/// A part size that fits only a few rows.
const SMALL: PartSize = PartSize { bytes_max: 20_000, bytes_of: |row| row.entry.body.len() };

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_and_streams_match_full_result_in_order() {
    let cluster = TestCluster::default();
    let indexer = cluster.start().await;
    let body = |at: i64| format!("order {at} of 7 {}", "and more ".repeat(at as usize % 90));
    // Pairs of entries share a timestamp, and are sorted neither by time nor by length.
    let line = |at: i64| entry(&body(at), (at * 7 % 500 / 2) * SECOND_NS, &[]);
    indexer.write((0..300).map(line)).await;
    indexer.compact().await;
    indexer.write((300..500).map(line)).await;
    let addresses = |rows: &[FoundRow]| rows.iter().map(|row| row.address).collect::<Vec<RowAddress>>();
    let mut newest = Vec::new();
    for (query, order) in [
        ("*", Order::Newest),
        ("*", Order::Oldest),
        ("order OR more", Order::Best),
        ("timestamp<now", Order::Natural),
    ] {
        let search = || RowsRequest { order, limit: 450, ..RowsRequest::from(request(query)) };
        let whole = indexer.search(search()).await;
        let whole = addresses(&whole.found);
        assert_eq!(whole.len(), 450);

        let mut stream = indexer.engine.search_stream(&admin(), search(), SMALL).await.unwrap();
        let (mut streamed, mut infos) = (Vec::new(), Vec::new());
        while let Some(part) = stream.next().await {
            let (rows, info) = part.unwrap();
            streamed.extend(addresses(&rows));
            infos.push(info.is_some());
        }
        assert_eq!(streamed, whole, "{query}, {order:?}");
        assert!(infos.len() > 5 && infos[0] && infos[1..].iter().all(|has_info| !has_info));

        let (mut paged, mut after, mut pages) = (Vec::new(), None, 0);
        loop {
            let page = indexer
                .engine
                .search_page(&admin(), search(), PageParams { after, size: SMALL, is_limit_per_page: false })
                .await
                .unwrap()
                .found;
            assert!(page.rows.iter().map(SMALL.bytes_of).sum::<usize>() <= SMALL.bytes_max);
            paged.extend(addresses(&page.rows));
            pages += 1;
            // Concurrent writes appear on no later page, and advancing the clock does not change the query.
            indexer.write(vec![line(1_000 + pages)]).await;
            cluster.clock.advance_ns(SECOND_NS);
            after = page.next.map(|next| next.to_string().parse().unwrap());
            if after.is_none() {
                break;
            }
        }
        assert_eq!(paged, whole, "{query}, {order:?}");
        assert!(pages > 5);
        match order {
            Order::Newest => newest = indexer.search(RowsRequest { limit: 1_000, ..search() }).await.found,
            Order::Oldest => {
                let mut oldest = indexer.search(RowsRequest { limit: 1_000, ..search() }).await.found;
                oldest.retain(|row| newest.iter().any(|other| other.address == row.address));
                oldest.reverse();
                assert_eq!(addresses(&oldest), addresses(&newest), "one order is the other turned round");
            }
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn time_ordered_paging_resumes_without_server_state() {
    let cluster = TestCluster::default();
    let indexer = cluster.start().await;
    indexer.write((0..200).map(|at| entry(&"order ".repeat(100), at * SECOND_NS, &[]))).await;
    let search = || RowsRequest { order: Order::Newest, limit: 150, ..RowsRequest::from(request("*")) };
    let first = indexer
        .engine
        .search_page(&admin(), search(), PageParams { after: None, size: SMALL, is_limit_per_page: false })
        .await
        .unwrap()
        .found;
    indexer.write(vec![entry("newer", 1_000 * SECOND_NS, &[])]).await;
    let other = SearchEngine::new(indexer.views().clone(), indexer.models().clone(), cluster.clock.clone());
    let rest = PageParams { after: first.next, size: PartSize::ALL, is_limit_per_page: false };
    let second = other.search_page(&admin(), search(), rest).await.unwrap().found;
    let times: Vec<i64> = first
        .rows
        .iter()
        .chain(&second.rows)
        .map(|row| (row.entry.timestamp_ns.unwrap() - MONDAY_NS) / SECOND_NS)
        .collect();
    assert_eq!(times, (50..200).rev().collect::<Vec<_>>());
    assert!(
        "1-1.0"
            .parse::<siltstone_search::native::PageToken>()
            .is_err_and(|error| matches!(error, SearchError::Page))
    );
}

async fn serve(indexer: TestIndexer) -> (TestServer, SearchClient<Channel>) {
    let authenticator = AllowAllOnLoopback::for_binds(&[SocketAddr::from(([127, 0, 0, 1], 0))]).unwrap();
    let server = TestServer::start(indexer, Arc::new(authenticator)).await;
    let client = SearchClient::new(server.channel.clone());
    (server, client)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tail_does_not_block_shutdown() {
    let indexer = TestIndexer::start().await;
    indexer.write(vec![entry("order", 0, &[])]).await;
    let (server, mut client) = serve(indexer).await;
    let spec = QuerySpec { namespaces: vec!["shop".to_owned()], ..QuerySpec::default() };
    let mut tail = client.tail(TailRequest { spec: Some(spec), backlog: 1 }).await.unwrap().into_inner();
    assert_eq!(tail.message().await.unwrap().unwrap().rows.len(), 1);
    let ((), last) = tokio::join!(server.stop(), tail.message());
    assert!(last.unwrap().is_none(), "the stream ends without an error");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_results_fit_four_mib_client_limit() {
    let indexer = TestIndexer::start().await;
    indexer.write((0..1_500).map(|at| entry(&"order ".repeat(1_000), at * SECOND_NS, &[]))).await;
    let (server, mut client) = serve(indexer).await;
    let spec = QuerySpec { namespaces: vec!["shop".to_owned()], ..QuerySpec::default() };
    let mut request = SearchRequest { spec: Some(spec), limit: 10_000, ..SearchRequest::default() };
    assert!(client.search(request.clone()).await.is_err(), "in one message it is too long");

    let mut streamed = Vec::new();
    let mut stream = client.search_stream(request.clone()).await.unwrap().into_inner();
    while let Some(part) = stream.message().await.unwrap() {
        streamed.extend(part.rows.iter().map(|row| row.address));
    }
    request.paged = true;
    let mut paged = Vec::new();
    loop {
        let page = client.search(request.clone()).await.unwrap().into_inner();
        paged.extend(page.rows.iter().map(|row| row.address));
        if page.next_page.is_empty() {
            break;
        }
        request.page = page.next_page;
    }
    assert_eq!((streamed.len(), &paged), (1_500, &streamed));
    drop(client);
    server.stop().await;
}
