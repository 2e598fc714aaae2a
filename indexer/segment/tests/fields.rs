//! Queries on body fields that were not extracted at ingest: examples, and reading them from the columns of
//! packs.

use crate::common::generate::{Case, ChunkOfEntries, Row, case};
use crate::common::{Formats, referee};
use proptest::prelude::*;
use siltstone_core::Value;
use siltstone_query::{Expr, Field, Number, ParseOptions, Predicate, parse};
use siltstone_segment::Leaf;
use std::ops::Bound;

/// The same rows as segments of all formats, and then as live rows.
fn sources() -> Vec<(String, Box<dyn Leaf>)> {
    let bodies = [
        r#"{"level":"info","msg":"done","duration_ms":5,"trace_id":"4BF92F35","http":{"status":"502"}}"#,
        r#"{"level":"error","msg":"slow","duration_ms":20001,"trace_id":"4bf92f35","http":{"status":"200"}}"#,
        r#"level=error msg="slow query" duration_ms=30000 trace_id=a1-b2 k8s.pod=web-7"#,
        r#"level=info duration_ms=12 trace_id=a1-b3 k8s.pod=web-8"#,
        "a text without fields: duration_ms 99999",
        r#"{"price":"€500","ratio":0.50}"#,
        r#"{"price":500,"ratio":1e-3}"#,
        "attributes alone",
    ];
    let rows = bodies.iter().map(|body| Row {
        body: body.as_bytes().to_vec(),
        timestamp_ns: 0,
        severity: 9,
        tags: ["", "", ""],
        attributes: match *body {
            "attributes alone" => vec![
                ("status".to_owned(), Value::Str("502".to_owned())),
                ("duration_ms".to_owned(), Value::Int(50_000)),
            ],
            _ => Vec::new(),
        },
    });
    let chunks = vec![ChunkOfEntries { id: 3, rows: (0..).zip(rows).collect() }];
    let (case, mut sources) = (
        Case { chunks, expr: Expr::All, limit: 1, before: None, deleted: Default::default() },
        Vec::<(String, Box<dyn Leaf>)>::new(),
    );
    for formats in Formats::ALL {
        let memory = case.memory(formats);
        sources.push((format!("{formats:?}"), Box::new(memory.source(memory.build(|_| true)))));
        sources.push((
            format!("{formats:?} by range"),
            Box::new(memory.source_by_range(memory.build(|_| true))),
        ));
    }
    sources.push(("live".to_owned(), Box::new(case.memory(Formats::V2).scan())));
    sources
}

#[test]
fn line_fields_are_queryable() {
    for (name, source) in sources() {
        for (query, wanted) in [
            ("duration_ms>20000", 3),
            ("duration_ms:5", 1),
            (r#"duration_ms:"5""#, 0),
            (r#"duration_ms:"12""#, 1),
            ("level:error", 2),
            ("level:*", 4),
            ("-level:*", 4),
            ("trace_id:4bf92f35", 1),
            ("trace_id:a1-b2", 1),
            ("trace_id:a1*", 2),
            ("http.status>=500", 1),
            (r#"http.status:"502""#, 1),
            ("status>=500", 1),
            ("k8s.pod:web-7", 1),
            ("k8s.pod:*", 2),
            ("price:500", 1),
            ("ratio:0.5", 1),
            ("ratio<0.01", 1),
            ("level:error duration_ms>20001", 1),
            ("unknown:*", 0),
        ] {
            let expr = parse(query, &ParseOptions { now_ns: 0 }).expect("a query").expr;
            assert_eq!(source.count(&expr).expect("a count"), wanted, "{name}: {query}");
        }
    }
}

#[test]
fn all_field_names_are_listed() {
    for (name, source) in sources() {
        let names = source.field_names().expect("names");
        for wanted in ["level", "http.status", "k8s.pod", "price", "status", "duration_ms"] {
            assert!(names.contains(wanted), "{name}: {wanted} is not among {names:?}");
        }
        assert!(!names.contains("fields"));
    }
}

#[test]
fn explain_reports_how_bodies_are_searched() {
    for (_, segment) in sources().into_iter().filter(|(name, _)| name != "live") {
        let explain = |query: &str| {
            segment
                .explain(&parse(query, &ParseOptions { now_ns: 0 }).expect("a query").expr)
                .expect("a plan")
                .to_string()
        };
        assert!(
            explain("level:error").contains("in bodies: read the field's column in 1 chunks"),
            "{}",
            explain("level:error")
        );
        let reads =
            ["trace_id:a1-b2", "trace_id:a1-absent"].map(|query| explain(query).contains("in 1 chunks"));
        assert_eq!(reads, [true, false]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn stored_columns_give_the_same_results_as_whole_lines(mut case in case(), formats in Formats::any()) {
        let memory = case.memory(formats);
        let source = memory.source_by_range(memory.build(|_| true));
        let predicates = [
            Predicate::Range(Bound::Excluded(Number::Int(5)), Bound::Unbounded),
            Predicate::Prefix("a".to_owned()),
            Predicate::Exists,
        ];
        for name in ["code", "co", "k8s", "k8s.co", "p99"] {
            for predicate in &predicates {
                case.expr = Expr::Field(Field::Attribute(name.to_owned()), predicate.clone());
                let wanted: Vec<_> =
                    referee::matching(&case).iter().map(|row| row.position.address).collect();
                prop_assert_eq!(
                    source.rows(&case.expr).expect("rows").iter().collect::<Vec<_>>(),
                    wanted,
                    "{}",
                    case.expr
                );
            }
        }
    }
}
