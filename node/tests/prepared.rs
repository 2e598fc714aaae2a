//! Prepared queries over gRPC: a handle is portable, grants no permissions, and keeps values out of the query
//! syntax.

use crate::export::{SearchApi, codes, entry, spec, with_token};
use siltstone_core::{Entry, EntryVector};
use siltstone_proto::v1::parameter_value::Kind;
use siltstone_proto::v1::{
    ExecuteRequest, Order, Parameter, ParameterType, ParameterValue, PrepareRequest, QuerySpec,
    SearchResponse, TimeRange, VectorValue,
};
use siltstone_render::table::row_line;
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS};
use tonic::{Code, Status};

async fn prepare(
    server: &SearchApi,
    query: &str,
    parameters: &[(&str, ParameterType)],
) -> Result<Vec<u8>, Status> {
    let parameters = parameters
        .iter()
        .map(|&(name, kind)| Parameter { name: name.to_owned(), r#type: kind.into() })
        .collect();
    Ok(server
        .client()
        .prepare(with_token("shop", PrepareRequest { query: query.to_owned(), parameters }))
        .await?
        .into_inner()
        .handle)
}

async fn execute(server: &SearchApi, request: ExecuteRequest) -> Result<SearchResponse, Status> {
    Ok(server.client().execute(with_token("shop", request)).await?.into_inner())
}

fn request(handle: &[u8], values: Vec<(&str, Kind)>) -> ExecuteRequest {
    let values = values
        .into_iter()
        .map(|(name, kind)| ParameterValue { name: name.to_owned(), kind: Some(kind) })
        .collect();
    ExecuteRequest { handle: handle.to_vec(), values, spec: Some(spec("")), ..ExecuteRequest::default() }
}

fn text(value: &str) -> Kind {
    Kind::TextValue(value.to_owned())
}

fn bodies(response: SearchResponse) -> Vec<String> {
    response.rows.into_iter().map(|row| String::from_utf8(row.body).unwrap()).collect()
}

fn orders() -> Vec<Entry> {
    (0..10).map(|second| entry(second, format!("order {second}"))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_handle_works_on_a_server_that_never_saw_it() {
    let parameters = [
        ("app", ParameterType::Text),
        ("low", ParameterType::Integer),
        ("high", ParameterType::Float),
        ("when", ParameterType::TimeRange),
    ];
    let first = SearchApi::start(orders()).await;
    let entries = prepare(&first, "deployment:$app n>=$low n<$high $when", &parameters).await.unwrap();
    let table = prepare(&first, "deployment:$app | stats count() as total", &parameters[..1]).await.unwrap();
    drop(first);

    let second = SearchApi::start(orders()).await;
    let values = |app: &str, end_ns: Option<i64>| {
        let when = Kind::TimeRange(TimeRange { start_ns: None, end_ns });
        vec![("app", text(app)), ("low", Kind::IntValue(2)), ("high", Kind::DoubleValue(7.5)), ("when", when)]
    };
    let oldest = ExecuteRequest {
        order: Order::Oldest.into(),
        ..request(&entries, values("cart", Some(MONDAY_NS + 6 * SECOND_NS)))
    };
    assert_eq!(bodies(execute(&second, oldest).await.unwrap()), ["order 2", "order 4"]);
    let newest =
        ExecuteRequest { order: Order::Newest.into(), limit: 2, ..request(&entries, values("web", None)) };
    assert_eq!(bodies(execute(&second, newest).await.unwrap()), ["order 7", "order 5"]);
    let table = execute(&second, request(&table, vec![("app", text("web"))])).await.unwrap().table.unwrap();
    assert_eq!(row_line(&table.columns, &table.rows[0]), r#"{"total":5}"#);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_handle_grants_no_permissions() {
    let server =
        SearchApi::start(vec![entry(0, "order"), Entry { namespace: "bank".into(), ..entry(1, "transfer") }])
            .await;
    let all = request(&prepare(&server, "*", &[]).await.unwrap(), Vec::new());
    assert_eq!(bodies(execute(&server, all.clone()).await.unwrap()), ["order"]);
    let denied = server.client().execute(with_token("bank", all.clone())).await.unwrap_err();
    assert_eq!(codes(&denied), (Code::PermissionDenied, "not_allowed"));
    let readable = ExecuteRequest {
        spec: Some(QuerySpec { namespaces: vec!["*".to_owned()], ..QuerySpec::default() }),
        ..all.clone()
    };
    assert_eq!(
        bodies(server.client().execute(with_token("bank", readable)).await.unwrap().into_inner()),
        ["transfer"]
    );
    assert_eq!(server.client().execute(all).await.unwrap_err().code(), Code::Unauthenticated);
    assert_eq!(
        server.client().prepare(PrepareRequest::default()).await.unwrap_err().code(),
        Code::Unauthenticated
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn query_syntax_in_a_text_value_remains_a_value() {
    let names = [
        "ada",
        "*",
        "a*",
        "x OR *",
        "x\" OR \"ada",
        "x\\",
        "x) OR (ada",
        "x | stats count()",
        "$user",
        "/.*/",
        "[a TO z]",
        "x\nOR *",
    ];
    // A tag is compared whole, whereas an attribute with spaces also matches by its words.
    let of_user = |(second, name): (i64, &str)| Entry { pod: name.into(), ..entry(second, name) };
    let server = SearchApi::start((0..).zip(names).map(of_user).collect()).await;
    let handle = prepare(&server, "pod:$user", &[("user", ParameterType::Text)]).await.unwrap();
    for name in names {
        assert_eq!(
            bodies(execute(&server, request(&handle, vec![("user", text(name))])).await.unwrap()),
            [name]
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_vector_parameter_is_the_query_vector() {
    let with_vector = |second, body: &str, values: [f32; 2]| Entry {
        vectors: vec![EntryVector { field: "text".to_owned(), values: values.to_vec() }],
        ..entry(second, body)
    };
    let server =
        SearchApi::start(vec![with_vector(0, "east", [1.0, 0.0]), with_vector(1, "north", [0.0, 1.0])]).await;
    let handle = prepare(&server, "*", &[("target", ParameterType::Vector)]).await.unwrap();
    for (values, expected) in [(vec![0.9, 0.1], ["east", "north"]), (vec![0.1, 0.9], ["north", "east"])] {
        assert_eq!(
            bodies(
                execute(&server, request(&handle, vec![("target", Kind::Vector(VectorValue { values }))]))
                    .await
                    .unwrap()
            ),
            expected
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_handle_is_rejected() {
    let server = SearchApi::start(orders()).await;
    let handle = prepare(&server, "n>$low", &[("low", ParameterType::Integer)]).await.unwrap();
    for at in 0..handle.len() {
        let mut flipped = handle.clone();
        flipped[at] ^= 1 << (at % 8);
        for damaged in [&flipped[..], &handle[..at]] {
            let error =
                execute(&server, request(damaged, vec![("low", Kind::IntValue(1))])).await.unwrap_err();
            assert_eq!(codes(&error), (Code::InvalidArgument, "handle"), "{damaged:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_queries_and_values_are_rejected() {
    let server = SearchApi::start(orders()).await;
    for (query, kind, code) in
        [("(n>$low", ParameterType::Integer, "query"), ("n>$low", ParameterType::Unspecified, "parameter")]
    {
        assert_eq!(
            codes(&prepare(&server, query, &[("low", kind)]).await.unwrap_err()),
            (Code::InvalidArgument, code),
            "{query}"
        );
    }
    let handle = prepare(&server, "n>$low", &[("low", ParameterType::Integer)]).await.unwrap();
    let low = || ("low", Kind::IntValue(1));
    for values in [
        vec![],
        vec![low(), low()],
        vec![low(), ("other", text("x"))],
        vec![("low", text("1"))],
        vec![("low", Kind::DoubleValue(1.5))],
    ] {
        assert_eq!(
            codes(&execute(&server, request(&handle, values)).await.unwrap_err()),
            (Code::InvalidArgument, "parameter")
        );
    }
    let with_query = ExecuteRequest { spec: Some(spec("order")), ..request(&handle, vec![low()]) };
    assert_eq!(codes(&execute(&server, with_query).await.unwrap_err()), (Code::InvalidArgument, "query"));
}
