//! Wildcards, spans, units, networks and array elements in field predicates, on attributes and body fields,
//! in segments and live rows.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::{Formats, referee};
use proptest::prelude::*;
use siltstone_core::Value;
use siltstone_line::ValueSyntax;
use siltstone_query::{Expr, ParseOptions, parse};
use siltstone_segment::Leaf;

/// Values as JSON.
const VALUES: [&str; 28] = [
    r#""1.5s""#,
    r#""250ms""#,
    r#""2m30s""#,
    r#""1250.5 ms""#,
    r#""12MB""#,
    r#""1KiB""#,
    "503",
    "20000000",
    "1500.5",
    r#""503""#,
    "true",
    r#""""#,
    r#""198.51.100.7""#,
    r#""198.51.100.70:8080""#,
    r#""::ffff:198.51.100.9""#,
    r#""198.51.101.7""#,
    r#""198.51.100.0/24""#,
    r#""[2001:db8::7]:443""#,
    r#""Zoë""#,
    r#""java.net.SocketTimeoutException: read timed out""#,
    r#""[prod]""#,
    r#"["prod","eu"]"#,
    "[200,[503]]",
    r#"["30s","198.51.100.1",true]"#,
    r#"[{"sku":"A1","n":7},{"sku":["B2"]}]"#,
    r#"[{"sku":"\u00411"}]"#,
    "[]",
    "5e2",
];

/// Queries on the field `v`, and the indexes of the values that match.
const QUERIES: [(&str, &[usize]); 27] = [
    ("v>1s", &[0, 2, 3, 23]),
    ("v:[250ms TO 1.5s}", &[1, 3]),
    ("v>=10MB", &[4, 7]),
    ("v:[1000B TO 1KiB]", &[5]),
    ("v:198.51.100.0/24", &[12, 13, 14, 16, 23]),
    ("v:2001:db8::/32", &[17]),
    ("v:5?3", &[6, 9, 22]),
    ("v:/.+ms/", &[1, 3]),
    ("v:ZOE~0", &[18]),
    ("v:zo?", &[18]),
    ("v:prd~1", &[21]),
    ("v:*Timeout*", &[19]),
    ("v:\"read out\"~1", &[19]),
    ("v:span_first(timed, 4)", &[]),
    ("v:prod", &[21]),
    ("v:pro*", &[21]),
    ("v:503", &[6, 9, 22]),
    ("v:500", &[27]),
    ("v:[100 TO 300]", &[22]),
    ("v:true", &[10, 23]),
    ("v:A1", &[]),
    ("v.sku:A1", &[24, 25]),
    ("v.sku:b?", &[24]),
    ("v.sku:*", &[24, 25]),
    ("v.n>5", &[24]),
    ("v.n:8", &[]),
    ("v.other:*", &[]),
];

/// Where an entry has the value.
#[derive(Clone, Copy, Debug)]
enum Place {
    Attribute,
    Json,
    Logfmt,
}

fn row(name: &str, json: &str, place: Place, pod: &'static str) -> Row {
    let value = match json.strip_prefix('"') {
        Some(text) => Value::Str(text.trim_end_matches('"').to_owned()),
        None => ValueSyntax::JsonBare.value(json.as_bytes()).unwrap(),
    };
    let (body, attributes) = match place {
        Place::Attribute => ("served".to_owned(), vec![(name.to_owned(), value)]),
        Place::Json => (format!(r#"{{"msg":"served","{name}":{json}}}"#), Vec::new()),
        Place::Logfmt => (format!("msg=served {name}={json}"), Vec::new()),
    };
    Row { body: body.into_bytes(), timestamp_ns: 0, severity: 9, tags: ["", pod, ""], attributes }
}

/// Small chunks, so that the bounds of their columns exclude some.
fn case_of(rows: &[Row], chunk_rows: usize) -> Case {
    let chunks = (1..)
        .zip(rows.chunks(chunk_rows))
        .map(|(id, rows)| ChunkOfEntries { id, rows: (0..).zip(rows.iter().cloned()).collect() });
    Case { chunks: chunks.collect(), expr: Expr::All, limit: 1, before: None, deleted: Default::default() }
}

fn leaves(case: &Case, formats: Formats) -> [Box<dyn Leaf>; 2] {
    let memory = case.memory(formats);
    [Box::new(memory.source_by_range(memory.build(|_| true))), Box::new(memory.scan())]
}

fn expr(text: &str) -> Expr {
    parse(text, &ParseOptions { now_ns: 0 }).unwrap().expr
}

#[test]
fn each_query_finds_the_listed_values() {
    for (place, formats) in [Place::Attribute, Place::Json]
        .into_iter()
        .flat_map(|place| Formats::ALL.map(|formats| (place, formats)))
    {
        let case = case_of(&VALUES.map(|json| row("v", json, place, "")), 1);
        let addresses: Vec<_> = referee::all(&case).iter().map(|row| row.position.address).collect();
        for leaf in leaves(&case, formats) {
            for (query, wanted) in QUERIES {
                let found: Vec<_> = leaf
                    .rows(&expr(query))
                    .unwrap()
                    .iter()
                    .map(|row| addresses.binary_search(&row).unwrap())
                    .collect();
                assert_eq!(found, wanted, "{query}, {place:?}, {formats:?}");
            }
        }
    }
}

#[test]
fn a_name_can_specify_the_unit_of_its_numbers() {
    let names = ["took_ms", "tookMs", "took.seconds", "took", "RPS"];
    let rows = names
        .map(|name| [row(name, "1500.5", Place::Json, ""), row(name, "2", Place::Attribute, "")])
        .concat();
    for leaf in leaves(&case_of(&rows, 3), Formats::V3) {
        assert_eq!(names.map(|name| leaf.count(&expr(&format!("{name}>1.5s"))).unwrap()), [1, 1, 2, 0, 0]);
    }
}

fn any_row() -> impl Strategy<Value = Row> {
    use prop::sample::select;
    let places = select(&[Place::Attribute, Place::Json, Place::Logfmt][..]);
    (
        select(&["v", "v", "v.sku", "w"][..]),
        select(&VALUES[..]),
        places,
        select(&["", "web-1", "Web-22", "db-1", "5s"][..]),
    )
        .prop_map(|(name, json, place, pod)| row(name, json, place, pod))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn segments_and_live_rows_agree_with_brute_force(
        rows in prop::collection::vec(any_row(), 1..40),
        chunk_rows in 1..9_usize,
        formats in Formats::any(),
    ) {
        thread_local! {
            static EXPRS: Vec<Expr> = {
                let others = ["pod:web-?", "pod:/.*-1/", "pod:web-2~1", "pod:{db-1 TO web-1]",
                    "pod:\"1 web\"~2", "v.sku>1s", "v:*?"];
                QUERIES.map(|(query, _)| query).into_iter().chain(others).flat_map(|query| [expr(query),
                    expr(&format!("-{query} -pod:5s"))]).collect()
            };
        }
        let mut case = case_of(&rows, chunk_rows);
        let leaves = leaves(&case, formats);
        for expr in EXPRS.with(Clone::clone) {
            case.expr = expr;
            let wanted: Vec<_> = referee::matching(&case).iter().map(|row| row.position.address).collect();
            for leaf in &leaves {
                prop_assert_eq!(
                    &leaf.rows(&case.expr).unwrap().iter().collect::<Vec<_>>(),
                    &wanted,
                    "{}",
                    case.expr
                );
                prop_assert_eq!(leaf.count(&case.expr).unwrap(), wanted.len() as u64, "{}", case.expr);
            }
        }
    }
}
