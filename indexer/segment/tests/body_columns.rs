//! The field columns of packs, compared with parsing each line.

use crate::common::generate::{Case, ChunkOfEntries, Row};
use crate::common::{Formats, referee};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use siltstone_core::Value;

use siltstone_core::pattern::{Alphabet, PatternPiece, pieces, slot_count};
use siltstone_query::{Expr, Field, Literal, Number, Predicate};
use siltstone_segment::{BodyExtractor, Leaf, LineShape, PatternRule, ScanRequest, SlotWriter, StoredColumn};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::{Arc, Mutex};

const ACCESS: &str =
    r#"10.0.0.1 - bob [10/Oct/2020:13:55:36 +0000] "GET /a?b=7 HTTP/1.1" 200 7 "-" "curl/8 a=1" status=2"#;

fn value() -> impl Strategy<Value = String> {
    prop_oneof![
        5 => "-?[0-9]{1,2}(\\.[0-9]0?)?|900719925474099[1-3]|[0-9]{20}|1e[+-]?2|\\+7|\\.5|true|null|NaN|inf|ab",
        4 => "\"(-?[0-9]{1,2}|1e2|4[bB]f92f35|[ab é=/-]{0,4}|true)\"",
        2 => r#""(a|7|C:)?(\\n|\\u0037|\\u0061|\\"|\\\\|\\/|\\u0020|#012|\x10|\x11|\x12|\x1b\[0m|\u{301})(b|7)?""#,
        2 => r#"\[1,"a"\]|\[\]|\{\}|\{"(a|b)":([0-9]|"ab"|\{"a":7\})\}"#,
    ]
}

pub(crate) fn line() -> impl Strategy<Value = Vec<u8>> {
    let name = || select(vec!["a", "a", "b", "a.a", "p99", "status", "", "é", "\\u00e9", "a\\tb", "7", "_"]);
    let members = |format: fn(&str, &str) -> String, separator| {
        prop::collection::vec((name(), value()), 0..5).prop_map(move |all| {
            all.iter().map(|(name, value)| format(name, value)).collect::<Vec<_>>().join(separator)
        })
    };
    let json = members(|name, value| format!("\"{name}\":{value}"), ",")
        .prop_map(|members| format!("{{{members}}}"));
    let core = prop_oneof![4 => json, 3 => members(|name, value| format!("{name}={value}"), " "),
        1 => members(|name, value| format!("\x1b[36m{name}\x1b[0m={value}"), " "),
        1 => Just(ACCESS.replace("status=2", "7 0.250 [a] [] b 7 0.249 200 7f")),
        1 => Just(ACCESS.to_owned())];
    let prefix =
        select(vec!["", "", "", "", "I0101 7 ", "a=1 ", "\u{1b}[31m", "\\n", "C:\\", "#012", ACCESS]);
    let byte = prop_oneof![select(b"\x12\"\\{}=: \n7\xff".to_vec()), any::<u8>()];
    (
        prefix,
        core,
        select(vec!["", "", "", " ", "\nb=2"]),
        prop::option::weighted(0.2, (any::<Index>(), byte)),
    )
        .prop_map(|(prefix, core, suffix, edit)| {
            let mut line = format!("{prefix}{core}{suffix}").into_bytes();
            edit.into_iter().for_each(|(at, byte)| line.insert(at.index(line.len() + 1), byte));
            line
        })
}

pub(crate) fn case_of(chunks: Vec<Vec<Vec<u8>>>) -> Case {
    let row = |body| Row { body, timestamp_ns: 0, severity: 9, tags: ["", "", ""], attributes: Vec::new() };
    // Every other chunk has burned offsets.
    let chunk = |(id, lines): (u64, Vec<Vec<u8>>)| ChunkOfEntries {
        id,
        rows: (0..).step_by(1 + id as usize % 2).zip(lines.into_iter().map(row)).collect(),
    };
    Case {
        chunks: (0..).zip(chunks).map(chunk).collect(),
        expr: Expr::All,
        limit: 1,
        before: None,
        deleted: Default::default(),
    }
}

/// Small chunks, so that their bounds differ.
fn case() -> impl Strategy<Value = Case> {
    prop::collection::vec(prop::collection::vec(line(), 1..6), 1..4).prop_map(case_of)
}

/// Returns predicates that match a value, or just miss it.
fn predicates_near(value: &Value) -> Vec<Predicate> {
    let text = value.to_string();
    let mut predicates =
        vec![Predicate::Equals(Literal::bare(&text)), Predicate::Prefix(text.chars().take(2).collect())];
    if let Some(number) = Number::from_text(&text) {
        for bound in [Bound::Included(number), Bound::Excluded(number)] {
            predicates.extend([
                Predicate::Range(bound, Bound::Unbounded),
                Predicate::Range(Bound::Unbounded, bound),
            ]);
        }
    }
    predicates.push(Predicate::Equals(Literal { text, number: None, truth: None }));
    predicates
}

fn check_field(case: &Case, source: &dyn Leaf, name: &str) {
    let rows = referee::all(case);
    let wanted: Vec<_> = rows.iter().map(|found| siltstone_line::field(&found.row.body, name)).collect();
    let mut found = Vec::new();
    let scanned = source.scan(&ScanRequest::of(&Expr::All), &mut |batch| {
        let column = batch.column(&StoredColumn::InBody(name.to_owned()))?;
        found.extend(batch.matches().iter().map(|row| (batch.address(row), column.value(column.code(row)))));
        Ok(true)
    });
    scanned.expect("a scan");
    found.sort_by_key(|(address, _)| *address);
    assert_eq!(found.into_iter().map(|(_, value)| value).collect::<Vec<_>>(), wanted, "column {name:?}");
    for predicate in wanted.iter().flatten().take(6).flat_map(predicates_near).chain([Predicate::Exists]) {
        let expr = Expr::Field(Field::Attribute(name.to_owned()), predicate);
        let wanted: Vec<_> = rows
            .iter()
            .filter(|found| referee::is_match(&expr, found.row))
            .map(|found| found.position.address)
            .collect();
        assert_eq!(source.rows(&expr).expect("rows").iter().collect::<Vec<_>>(), wanted, "{expr:?}");
    }
}

/// Extracts each whole line, by joining its pattern and variables.
struct LineExtractor {
    key: Arc<str>,
    accepts_values: bool,
    delimiters: Option<Alphabet>,
}

struct LineRule(Vec<u8>, Vec<u32>, Vec<Alphabet>);

impl PatternRule for LineRule {
    fn numbers(&self) -> &[u32] {
        &[]
    }

    fn slots(&self, _: usize) -> (&[u32], bool) {
        (&self.1, false)
    }

    fn value<'b>(
        &self,
        _: usize,
        slot: &SlotWriter<'_>,
        line: &'b mut Vec<u8>,
    ) -> Option<Option<Cow<'b, str>>> {
        line.clear();
        let mut slots = 0..;
        pieces(&self.0).for_each(|piece| match piece {
            PatternPiece::Literal(text) => line.extend(text),
            PatternPiece::Slot => {
                let (number, start) = (slots.next().unwrap(), line.len());
                slot(number, line);
                let found = Alphabet::from_iter(line[start..].iter().copied());
                assert!(self.2.get(number as usize).is_none_or(|declared| found.0 & !declared.0 == 0));
            }
        });
        Some(Some(String::from_utf8_lossy(line)))
    }
}

impl BodyExtractor for LineExtractor {
    fn key(&self) -> &Arc<str> {
        &self.key
    }

    fn width(&self) -> usize {
        1
    }

    fn delimiters(&self) -> Option<Alphabet> {
        self.delimiters
    }

    fn rule(&self, hash: u128, shape: &dyn Fn() -> LineShape) -> Option<Arc<dyn PatternRule>> {
        let LineShape { pattern, has_values, alphabets, .. } = shape();
        if self.delimiters.is_some() {
            static SEEN: Mutex<BTreeMap<u128, Vec<Alphabet>>> = Mutex::new(BTreeMap::new());
            let first = SEEN.lock().unwrap().entry(hash).or_insert_with(|| alphabets.clone()).clone();
            assert_eq!(first, alphabets, "the hash identifies the shape");
        }
        let slots = (0..slot_count(&pattern) as u32).collect();
        (self.accepts_values || !has_values).then(|| Arc::new(LineRule(pattern, slots, alphabets)) as _)
    }

    fn parse(&self, line: &[u8], each: &mut dyn FnMut(usize, &str)) {
        each(0, &String::from_utf8_lossy(line));
    }
}

proptest! {
    #[test]
    fn stored_columns_have_the_values_that_the_parser_finds(case in case(), formats in Formats::any()) {
        let memory = case.memory(formats);
        // Without a cache, each filter is pruned by the bounds of the column.
        let source = memory.source(memory.build(|_| true));
        let fields =
            referee::all(&case).into_iter().flat_map(|found| siltstone_line::fields(&found.row.body));
        for name in fields.map(|(name, _)| name).chain(["a".to_owned()]).collect::<BTreeSet<_>>() {
            check_field(&case, &source, &name);
        }
    }

    #[test]
    fn an_extractor_receives_every_part_of_each_line(
        case in case(),
        formats in Formats::any(),
        accepts_values: bool,
        has_delimiters: bool,
    ) {
        let delimiters = has_delimiters.then_some(Alphabet(u128::MAX));
        let (memory, extractor) =
            (case.memory(formats), LineExtractor { key: "lines".into(), accepts_values, delimiters });
        // A pattern with values has quotes around JSON numbers and booleans.
        let has_quotes = accepts_values && !has_delimiters;
        let comparable = |line: &str| if has_quotes { line.replace('"', "") } else { line.to_owned() };
        let scanned =
            memory.source_by_range(memory.build(|_| true)).scan(&ScanRequest::of(&Expr::All), &mut |batch| {
                let first = &batch.extract(&extractor, Some(&[0].into_iter().collect()))?.columns[0];
                assert_eq!(Vec::from_iter(first.present()), [0]);
                let column = &batch.extract(&extractor, None)?.columns[0];
                for (index, (_, row)) in (0..).zip(&case.chunks[batch.chunk().0 as usize].rows) {
                    assert_eq!(
                        column.text(column.code(index)).map(comparable),
                        Some(comparable(&String::from_utf8_lossy(&row.body)))
                    );
                }
                Ok(true)
            });
        scanned.expect("a scan");
    }
}

#[test]
fn timings_and_colored_fields_are_the_same_in_every_format() {
    let access = ACCESS.trim_end_matches(" status=2");
    let lines = [
        format!("{access} 88 0.250 [tea-80] [] 10.0.0.5:80 7 0.249 200 4bf92f3577b34da6"),
        format!("{access} 1.500"),
        format!("\x12 {access} 2.500"),
        format!("status=ok {access} 3.500"),
        format!("{access} TLSv1.3"),
        format!("{access} 88 0.250 [] request_time=9"),
        "request_time=3 cups=1 p99=4".to_owned(),
        "poured \x1b[36mcups\x1b[0m=20 \x1b[1;36mp99=\x1b[m4bf92f3577b34da6 a=b c=d e=f".to_owned(),
        "\x1b[31mpoured cups=300\x1b[0m".to_owned(),
        "\x1b[31m{\"cups\":4000,\"p99\":\"tea\"}\x1b[0m".to_owned(),
    ]
    .map(String::into_bytes);
    let case = case_of(lines.chunks(1).chain([&lines[..]]).map(<[_]>::to_vec).collect());
    for formats in Formats::ALL {
        let memory = case.memory(formats);
        let source = memory.source(memory.build(|_| true));
        assert!(source.field_names().unwrap().contains("upstream_response_time"));
        for name in ["request_time", "req_id", "proxy_upstream_name", "cups", "p99"] {
            check_field(&case, &source, name);
            check_field(&case, &case.scan(|_| true), name);
        }
    }
}

#[test]
fn fields_beyond_the_column_limit_are_parsed_from_lines() {
    let wide = format!(
        "{{{}}}",
        (0..600).map(|number| format!("\"n{number}\":-{number}")).collect::<Vec<_>>().join(",")
    );
    let narrow = (0..600).map(|row| format!("a={} n{row}={row}", row % 3).into_bytes()).collect();
    let case = case_of(vec![narrow, vec![wide.into_bytes(), b"a=7 n599=x".to_vec()]]);
    let memory = case.memory(Formats::V3);
    let source = memory.source(memory.build(|_| true));
    ["a", "n0", "n510", "n511", "n599", "n600"]
        .into_iter()
        .for_each(|name| check_field(&case, &source, name));
}

#[test]
fn rows_beyond_the_size_limit_of_an_extraction_are_undecided() {
    let case =
        case_of(vec![(0..20).map(|row| format!("{row} {}", "x".repeat(1 << 20)).into_bytes()).collect()]);
    let extractor = LineExtractor { key: "lines".into(), accepts_values: true, delimiters: None };
    let mut undecided = Vec::new();
    let memory = case.memory(Formats::V3);
    let scanned = memory.source(memory.build(|_| true)).scan(&ScanRequest::of(&Expr::All), &mut |batch| {
        undecided.extend(&batch.extract(&extractor, None)?.undecided);
        Ok(true)
    });
    scanned.expect("a scan");
    assert_eq!(undecided, [16, 17, 18, 19]);
}
