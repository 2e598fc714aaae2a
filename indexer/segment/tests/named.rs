//! A named index returns the results of an oracle that reads whole entries, whether its segment is built,
//! merged or missing (IX-2).

use crate::common::generate::{Case, Row};
use crate::common::{Formats, Memory, NAMESPACE, referee};
use crate::differential::{joined, top_k, with_deletions};
use proptest::prelude::*;
use rust_stemmers::{Algorithm, Stemmer};
use siltstone_core::analyze::is_whole_word;
use siltstone_core::{IndexId, Value};
use siltstone_format::manifest::{
    Analyzer, FieldKind, IndexDefinition, IndexField, IndexName, IndexRecord, KeyPrefix, Language,
    TextOptions,
};
use siltstone_query::{Expr, Field, Literal, Matcher, MatcherSource, Number, Predicate, Text};
use siltstone_segment::{
    IndexLeaf, IndexMapping, IndexSegmentBuilder, Leaf, TextStatistics, TimeOrder, WordSearch,
};
use siltstone_testkit::{Line, words};
use std::sync::Arc;

/// Those of the generated words.
const STOP_WORDS: [&str; 8] = ["to", "a", "retry", "be", "do", "as", "at", "an"];

fn mapping(prefixes: &[&str], fields: Vec<(&str, FieldKind)>) -> IndexMapping {
    let prefixes = prefixes.iter().map(|prefix| KeyPrefix::parse(prefix, None)).collect();
    let fields = fields.into_iter().map(|(name, kind)| IndexField { name: name.to_owned(), kind }).collect();
    let (name, definition) =
        (IndexName { owner: None, name: "prose".to_owned() }, IndexDefinition { prefixes, fields });
    IndexMapping::new(
        Arc::new(IndexRecord { name, id: IndexId(1), defined_at_ms: 0, definition }),
        "shop",
        WordSearch::Declared,
    )
}

fn english() -> FieldKind {
    let language = Some(Language::English);
    FieldKind::Text(TextOptions {
        stop_list: language,
        stop_words: vec!["Retry".to_owned()],
        stemming: language,
        ..TextOptions::default()
    })
}

/// Returns the leaves of an index: none if it has no entries.
fn built(
    index: &Arc<IndexMapping>,
    memory: &Memory,
    case: Option<&Case>,
    piece_chunks_max: usize,
) -> Vec<Box<dyn Leaf>> {
    let mut builder = IndexSegmentBuilder::new(
        IndexMapping::new(index.record().clone(), "shop", WordSearch::Declared),
        NAMESPACE,
        piece_chunks_max,
    );
    memory.chunks.iter().for_each(|(id, chunk)| builder.add(*id, &chunk.rows, &chunk.offsets).unwrap());
    let stored = memory
        .source_by_range(memory.build(|_| true))
        .excluding(case.map(|case| case.deleted.clone()).unwrap_or_default());
    let segment = builder.finish().unwrap().map(|built| memory.reader(built.bytes).segment().clone());
    segment
        .map(|segment| Box::new(IndexLeaf::new(index.clone(), stored, segment)) as Box<dyn Leaf>)
        .into_iter()
        .collect()
}

/// The definition of an index, as the oracle needs it.
#[derive(Clone, Debug)]
struct Declared {
    prefixes: Vec<&'static str>,
    /// The text fields, each with whether it has stop words and stemming.
    texts: Vec<(&'static str, bool)>,
    tags: Vec<&'static str>,
    numbers: Vec<&'static str>,
}

fn declared() -> impl Strategy<Value = Declared> {
    let prefixes =
        prop::sample::subsequence(vec!["shop/a", "shop/b/", "shop//a", "shop/B/ab/b", "cart/"], 1..4);
    let texts = vec![
        vec![],
        vec![("body", false)],
        vec![("body", true)],
        vec![("error", false), ("body", true)],
        vec![("error", true)],
    ];
    let tags = prop::sample::subsequence(vec!["co", "code.co", "cö", "ok\0", "k8s.co", "level"], 0..6);
    (
        prop_oneof![Just(vec!["sh"]), prefixes],
        prop::sample::select(texts),
        tags,
        prop::sample::subsequence(vec!["code", "p99"], 0..3),
    )
        .prop_map(|(prefixes, texts, tags, numbers)| Declared { prefixes, texts, tags, numbers })
}

impl Declared {
    fn mapping(&self) -> IndexMapping {
        let texts = self.texts.iter().map(|(name, is_english)| {
            (*name, if *is_english { english() } else { FieldKind::Text(TextOptions::default()) })
        });
        let values = self
            .tags
            .iter()
            .map(|name| (*name, FieldKind::Tag))
            .chain(self.numbers.iter().map(|name| (*name, FieldKind::Numeric)));
        mapping(&self.prefixes, texts.chain(values).collect())
    }

    fn contains(&self, row: &Row) -> bool {
        self.prefixes.iter().any(|prefix| format!("shop/{}/", row.tags.join("/")).starts_with(prefix))
    }

    /// Returns `None` for a condition that has only stop words.
    fn is_match(&self, expr: &Expr, row: &Row, has_other_words: bool) -> Option<bool> {
        match expr {
            Expr::And(parts) => parts
                .iter()
                .filter_map(|part| self.is_match(part, row, has_other_words))
                .reduce(|all, one| all && one),
            Expr::Or(parts) => parts
                .iter()
                .filter_map(|part| self.is_match(part, row, has_other_words))
                .reduce(|any, one| any || one),
            Expr::Not(part) => self.is_match(part, row, false).map(|is_match| !is_match),
            Expr::Boost(part, _) => self.is_match(part, row, has_other_words),
            Expr::Text(text) if !self.texts.is_empty() => {
                let found: Vec<_> = self.texts.iter().map(|field| has_text(*field, text, row)).collect();
                let is_optional = has_other_words && matches!(text, Text::Term(_)) && found.contains(&None);
                found.into_iter().flatten().reduce(|any, one| any || one).filter(|_| !is_optional)
            }
            Expr::Field(Field::Attribute(name), predicate)
            | Expr::FieldOrWords(Field::Attribute(name), predicate) => {
                let values = || referee::values_of(row, name).into_iter();
                match (
                    self.texts.iter().find(|(field, _)| field == name),
                    referee::text_of(predicate),
                    predicate,
                ) {
                    (Some(field), Some(text), _) => has_text(*field, &text, row),
                    _ if self.tags.contains(&name.as_str()) => {
                        Some(values().any(|value| referee::is_value_match(&value, predicate)))
                    }
                    (.., Predicate::Equals(Literal { number: Some(wanted), .. }))
                        if self.numbers.contains(&name.as_str()) =>
                    {
                        // Numeric text is a number, unless it is an element of an array.
                        let is_equal = |text: String| {
                            Number::from_text(&text).is_some_and(|number| number.compare(*wanted).is_eq())
                        };
                        Some(
                            texts_of(row, name).into_iter().any(is_equal)
                                || values().any(|value| referee::is_value_match(&value, predicate)),
                        )
                    }
                    _ => Some(referee::is_match(expr, row)),
                }
            }
            _ => Some(referee::is_match(expr, row)),
        }
    }
}

fn texts_of(row: &Row, name: &str) -> Vec<String> {
    let text = |value: Value| if value == Value::Float(0.0) { "0".to_owned() } else { value.to_string() };
    referee::attribute(row, name)
        .cloned()
        .into_iter()
        .chain(siltstone_line::field(&row.body, name))
        .map(text)
        .collect()
}

/// Spans, and phrases that cross from an attribute to a field of the body, are only compared between the
/// leaves.
fn has_text((name, is_english): (&str, bool), text: &Text, row: &Row) -> Option<bool> {
    let stem = |word: &str| match is_english && !word.bytes().any(|byte| byte.is_ascii_digit()) {
        true => Stemmer::create(Algorithm::English).stem(word).into_owned(),
        false => word.to_owned(),
    };
    let is_stop_word = |word: &str| is_english && STOP_WORDS.contains(&word);
    let terms = |words: &[String]| {
        words.iter().filter(|word| !is_stop_word(word)).map(|word| stem(word)).collect::<Vec<_>>()
    };
    let own = terms(&if name == "body" {
        words(&row.body)
    } else {
        words(texts_of(row, name).join(" ").as_bytes())
    });
    let has_phrase = |words: &[String]| {
        Some(terms(words))
            .filter(|terms| !terms.is_empty())
            .map(|terms| own.windows(terms.len()).any(|at| at == terms))
    };
    match text {
        Text::Term(word) => has_phrase(std::slice::from_ref(word)),
        Text::Phrase(words) => has_phrase(words),
        Text::Prefix(start) => Some(
            own.iter().any(|term| term.starts_with(start))
                || has_phrase(std::slice::from_ref(start)) == Some(true),
        ),
        Text::Matching(matcher) => {
            let matcher = if let MatcherSource::Fuzzy(word, edits) = matcher.source() {
                &Matcher::fuzzy(&stem(word), *edits).unwrap()
            } else {
                matcher
            };
            Some(own.iter().any(|term| !term.chars().any(is_whole_word) && matcher.is_match(term)))
        }
        Text::Span(_) => unreachable!("the oracle skips spans"),
    }
}

fn has_other_words(expr: &Expr) -> bool {
    match expr {
        Expr::Text(text) => !matches!(text, Text::Term(word) if STOP_WORDS.contains(&word.as_str())),
        _ => !matches!(expr, Expr::Not(_)) && expr.parts().iter().any(has_other_words),
    }
}

fn has_span(expr: &Expr) -> bool {
    matches!(expr, Expr::Text(Text::Span(_)) | Expr::Field(_, Predicate::Span(_)))
        || expr.parts().iter().any(has_span)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn built_and_scanned_leaves_agree_with_the_oracle(case in with_deletions(), declared in declared()) {
        let (index, memory, expr) = (Arc::new(declared.mapping()), case.memory(Formats::V3), &case.expr);
        let scanning =
            |leaf: Arc<dyn Leaf>| vec![Box::new(IndexLeaf::scanning(index.clone(), leaf)) as Box<dyn Leaf>];
        let (live, terms) = (scanning(Arc::new(case.scan(|_| true))), index.scoring_terms(expr));
        let (rows, statistics) =
            (live[0].rows(expr).unwrap().iter().collect::<Vec<_>>(), live[0].statistics(&terms).unwrap());
        let mut entries = referee::all(&case);
        entries.retain(|found| declared.contains(found.row));
        prop_assert!(declared.texts.is_empty() || statistics.rows == entries.len() as u64);
        entries.retain(|found| {
            if has_span(expr) {
                rows.contains(&found.position.address)
            } else {
                declared.is_match(expr, found.row, has_other_words(expr)) != Some(false)
            }
        });
        prop_assert_eq!(
            &rows,
            &entries.iter().map(|found| found.position.address).collect::<Vec<_>>(),
            "{}",
            expr
        );
        let best = top_k(&live, &case, &terms, &statistics);
        prop_assert_eq!(best.len(), rows.len().min(case.limit));
        let queued =
            scanning(Arc::new(memory.source(memory.build(|_| true)).excluding(case.deleted.clone())));
        let (whole, merged) =
            (built(&index, &memory, Some(&case), 100), built(&index, &memory, Some(&case), 1));
        for (name, leaves) in [("live", &live), ("queued", &queued), ("built", &whole), ("merged", &merged)] {
            let Some(leaf) = leaves.first() else {
                prop_assert!(rows.is_empty());
                continue;
            };
            prop_assert_eq!(
                &leaf.rows(expr).unwrap().iter().collect::<Vec<_>>(),
                &rows,
                "{}: {}",
                name,
                expr
            );
            prop_assert_eq!(leaf.count(expr).unwrap(), rows.len() as u64, "CT-1: {}: {}", name, expr);
            prop_assert!(leaf.explain(expr).unwrap().rows >= rows.len() as u64);
            prop_assert_eq!(joined(leaves, &case), referee::patterns(&entries), "{}: {}", name, expr);
            let newest =
                |leaf: &dyn Leaf| leaf.by_time(expr, TimeOrder::Newest, case.limit, case.before).unwrap();
            prop_assert_eq!(newest(&**leaf), newest(&*live[0]), "{}: {}", name, expr);
            prop_assert_eq!(&leaf.statistics(&terms).unwrap(), &statistics, "RK-1: {}: {}", name, expr);
            prop_assert_eq!(&top_k(leaves, &case, &terms, &statistics), &best, "RK-1: {}: {}", name, expr);
        }
    }
}

const LINES: [&str; 6] = [
    "The refund was declined",
    "refunds are declining",
    "refund was not declined",
    r#"{"msg":"it ships today","part":"IT-500"}"#,
    r#"{"msg":"shipped 500 boxes","part":"IT-5000"}"#,
    "trace 4bf92f3577b34da6 支付失败",
];

fn catalog() -> (Arc<IndexMapping>, Box<dyn Leaf>) {
    let keyword = FieldKind::Text(TextOptions { analyzer: Analyzer::Keyword, ..TextOptions::default() });
    let index = Arc::new(mapping(&["shop/"], vec![("body", english()), ("part", keyword)]));
    let memory = Memory::of_lines(
        &LINES.map(|body| Line { body: body.to_owned(), ..Line::default() }),
        1,
        Formats::V3,
    );
    (index.clone(), built(&index, &memory, None, 100).remove(0))
}

fn parse(query: &str) -> Expr {
    siltstone_query::parse(query, &siltstone_query::ParseOptions { now_ns: 0 }).unwrap().expr
}

#[test]
fn each_field_has_its_own_analyzer() {
    let (_, leaf) = catalog();
    for (query, expected) in [
        ("the refund was declined", &[0, 1, 2][..]),
        ("\"refunding is declined\"", &[0, 1]),
        ("\"refund declined\"~1 -not", &[0, 1]),
        ("part:it_500", &[3]),
        ("part:500", &[]),
        ("IT-500", &[3, 4]),
        ("ship", &[3, 4]),
        ("declined*", &[0, 1, 2]),
        ("declinde~1", &[0, 1, 2]),
        ("/^ref[^x]nd$/", &[0, 1, 2]),
        ("4bf92f3577b34da6 失败", &[5]),
        ("contains(\"The\") OR part:IT-5000", &[0, 4]),
    ] {
        assert_eq!(
            leaf.rows(&parse(query)).unwrap().iter().map(|address| address.offset()).collect::<Vec<_>>(),
            expected,
            "{query}"
        );
    }
}

#[test]
fn the_stop_words_of_one_field_remain_words_of_the_others() {
    let index = Arc::new(mapping(
        &["shop/"],
        vec![("body", FieldKind::Text(TextOptions::default())), ("msg", english())],
    ));
    let memory = Memory::of_lines(
        &LINES.map(|body| Line { body: body.to_owned(), ..Line::default() }),
        1,
        Formats::V3,
    );
    let leaf = built(&index, &memory, None, 100).remove(0);
    let counts = ["the", "refund -the", "refund \"was the\"", "the refund"]
        .map(|query| leaf.count(&parse(query)).unwrap());
    assert_eq!(counts, [1, 1, 0, 2]);
}

#[test]
fn stop_words_do_not_count_and_are_not_highlighted() {
    let (index, leaf) = catalog();
    let prose = mapping(&["shop/"], vec![("body", english())]);
    let queries = ["the", "it OR was", "the timestamp>2026-01-01", "the severity:error", "the refund", "*"];
    assert_eq!(
        queries.map(|query| prose.has_only_stop_words(&parse(query))),
        [true, true, true, false, false, false]
    );
    assert!(!index.has_only_stop_words(&parse("the")), "the keyword field has no stop words");
    let TextStatistics { rows, row_frequencies, .. } =
        leaf.statistics(&index.scoring_terms(&parse("the refunded"))).unwrap();
    // The second term is that of the keyword field.
    assert_eq!((rows, row_frequencies), (6, vec![3, 0]));
    let body = LINES[0].as_bytes();
    let found = siltstone_query::highlight(
        &index.highlight_expr(&parse("the refunds decline"), body),
        body,
        siltstone_query::predicate::is_matching,
    );
    assert_eq!(found.into_iter().map(|range| &LINES[0][range]).collect::<Vec<_>>(), ["refund", "declined"]);
}

/// Stems are stored, so a change of the stemmer needs a new format.
#[test]
fn terms_keep_their_stored_form() {
    let terms = |language, word| {
        let index = mapping(
            &["shop/"],
            vec![(
                "body",
                FieldKind::Text(TextOptions { stemming: Some(language), ..TextOptions::default() }),
            )],
        );
        index.scoring_terms(&parse(word)).terms().join(" ")
    };
    let found = [
        (Language::English, "generously"),
        (Language::German, "Häuser"),
        (Language::English, "retries2"),
        (Language::French, "日"),
    ];
    assert_eq!(
        found.map(|(language, word)| terms(language, word)),
        ["ggggenerous", "ggghaus", "gggretries2", "oooogjhkf"]
    );
}
