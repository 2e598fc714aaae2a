//! Searches for parts of lines whose values are masked, compared with the oracle.

use crate::body_columns::{case_of, line as broken_line};
use crate::common::{Formats, referee};
use crate::differential::{arrangements, top_k};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use siltstone_core::analyze::tokens;
use siltstone_query::{Expr, Matcher, Needle, SpanQuery, Text};
use siltstone_segment::{Leaf, ScoringTerms, merge};

fn text() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        6 => "tea|Tea|pot|no|m|cafe|z|é|日本|ſet|\u{212a}|→",
        4 => "[137]{1,3}|012|31|1200[12]|1[23]Z|7ms|[1a]{4}|[1aA]{8,9}|[12]{16,17}|[1b]{32,33}",
        1 => r"[12](\.[12]){3,4}|1[1a]{7,9}-[1a]{4}-4abc-abcd-1[1a]{11}",
        8 => "[ ./:-]|, ",
        3 => r#"\\n|\\u0074|\\u00e9|\\u0020|\\u0031|\\"|\\\\|C:\\|#|\x1b\[|\\u001b\[|;|\u{301}|\n\tat "#,
    ];
    prop::collection::vec(piece, 0..7).prop_map(|pieces| pieces.concat())
}

fn line() -> impl Strategy<Value = Vec<u8>> {
    let form = select(vec![
        r#"{"msg":"%","a":"%","b":["%",7],"tea":"%"}"#,
        r#"% a=% b="%" pot=% no=1"#,
        r#"1.1.1.2 - tea [10/Oct/2020:13:55:36 +0000] "GET /%?% HTTP/1.1" 200 7 "%" "%""#,
        "%%%%",
    ]);
    let filled = (form, prop::collection::vec(text(), 4)).prop_map(|(form, texts)| {
        texts.iter().fold(form.to_owned(), |line, text| line.replacen('%', text, 1)).into_bytes()
    });
    prop_oneof![6 => filled, 1 => broken_line()]
}

/// Returns queries of every kind for one place in a line.
fn queries(line: &[u8], at: Index, length: usize) -> Vec<Expr> {
    let mut words = Vec::new();
    tokens(line, &mut String::new(), |word, _| words.push(word.to_owned()));
    words.extend(["tea", "1"].map(String::from));
    let words = Vec::from_iter(words[at.index(words.len() - 1)..].iter().take(2 + length % 4).cloned());
    let prefix = String::from_iter(words[0].chars().take(length));
    let word = words[0].clone();
    let texts = [
        Text::Term(words[0].clone()),
        Text::Matching(
            Matcher::wildcard(&format!("?{}", String::from_iter(words[0].chars().skip(1)))).unwrap(),
        ),
        Text::Prefix(prefix),
        Text::Span(SpanQuery::Sloppy(vec![words[0].clone(), words[words.len() - 1].clone()], 1)),
        Text::Phrase(words),
    ];
    let letters = Vec::from_iter(String::from_utf8_lossy(line).chars().chain(['x']));
    let text = String::from_iter(letters[at.index(letters.len())..].iter().take(length));
    let substrings = [text, word].into_iter().flat_map(|text| {
        [false, true].map(|ignores_case| Expr::Contains(Needle { text: text.clone(), ignores_case }))
    });
    let ids = [referee::pattern_of(line), siltstone_line::pattern_of_line(line).0]
        .map(|id| Expr::Patterns([id].into()));
    texts.map(Expr::Text).into_iter().chain(substrings).chain(ids).collect()
}

proptest! {
    #[test]
    fn parts_of_lines_are_found_and_ranked_as_by_the_oracle(
        chunks in prop::collection::vec(prop::collection::vec(line(), 1..4), 2..6),
        cuts in prop::collection::vec((any::<[Index; 2]>(), prop_oneof![1..6_usize, 1..36_usize]), 16),
        copies in select(vec![1, 1, 1, 9]),
        formats in select(vec![Formats::V3, Formats::V3, Formats::V3, Formats::V2]),
    ) {
        let lines = chunks.concat();
        let mut case = case_of(chunks.into_iter().map(|lines| vec![lines; copies].concat()).collect());
        case.limit = 3;
        let memory = case.memory(formats);
        let halves = [0, 1].map(|half| memory.reader(memory.build(|id| id.0 % 2 == half)));
        let segment = memory.source_by_range(merge(&halves.each_ref()).unwrap());
        let leaves: [Box<dyn Leaf>; 2] = [Box::new(segment), Box::new(case.scan(|_| true))];
        for expr in cuts.iter().flat_map(|([line, at], length)| queries(&line.get(&lines)[..], *at, *length)) {
            case.expr = expr.clone();
            let wanted = Vec::from_iter(referee::matching(&case).iter().map(|row| row.position.address));
            for leaf in &leaves {
                prop_assert_eq!(&Vec::from_iter(leaf.rows(&expr).unwrap().iter()), &wanted, "{}", expr);
                prop_assert_eq!(leaf.count(&expr).unwrap(), wanted.len() as u64, "CT-1: {}", expr);
            }
            let terms = ScoringTerms::of(&expr);
            let statistics = leaves[1].statistics(&terms).unwrap();
            prop_assert_eq!(&leaves[0].statistics(&terms).unwrap(), &statistics, "{}", expr);
            let top = |leaf: usize| top_k(&leaves[leaf..=leaf], &case, &terms, &statistics);
            prop_assert_eq!(top(0), top(1), "RK-1: {}", expr);
        }
    }
}

/// Returns runs of equal lines whose names and values have the same few words. Postings of long runs are
/// grouped by chunk, and the others are flat.
fn mixed_words() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let name = "(tea|pot|cup)(_tea|_pot){0,2}";
    let masked = (name, "(tea|pot|cup)(/tea|/pot|/old){0,4}")
        .prop_map(|(name, value)| format!(r#"{{"{name}":"{value}","a":1,"b":2,"c":3}}"#));
    // Before version 4, a word is in a variable if it follows a colour sequence.
    let line = prop_oneof![masked, r"(\x1b\[1m(tea|pot) |tea |pot |old ){1,5}"];
    let lines = (line, select(vec![1, 1, 1, 30])).prop_map(|(line, copies)| vec![line.into_bytes(); copies]);
    prop::collection::vec(lines, 1..5).prop_map(|runs| runs.concat())
}

proptest! {
    #[test]
    fn words_in_both_patterns_and_values_are_counted_and_ranked_as_by_a_scan(
        chunks in prop::collection::vec(mixed_words(), 2..9),
        limit in 1..4_usize,
        deleted_step in select(vec![3, usize::MAX]),
        formats in select(vec![Formats::V3, Formats::V3, Formats::V2]),
    ) {
        let mut case = case_of(chunks);
        let deleted = referee::all(&case).into_iter().step_by(deleted_step).skip(1);
        (case.limit, case.deleted) = (limit, deleted.map(|row| row.position.address).collect());
        let (arrangements, scan) =
            (arrangements(&case, formats), [Box::new(case.scan(|_| true)) as Box<dyn Leaf>]);
        let [tea, pot, old] = ["tea", "pot", "old"].map(|word| Expr::Text(Text::Term(word.to_owned())));
        for expr in [
            Expr::And(vec![tea.clone(), pot.clone()]),
            Expr::And(vec![tea.clone(), Expr::Not(pot.clone().into())]),
            Expr::Or(vec![tea.clone(), pot.clone(), old]),
            Expr::Not(pot.into()),
            tea,
        ] {
            case.expr = expr.clone();
            let (terms, count) = (ScoringTerms::of(&expr), referee::matching(&case).len() as u64);
            let statistics = referee::statistics(&case, &terms);
            let wanted = top_k(&scan, &case, &terms, &statistics);
            for (name, leaves) in &arrangements {
                let found: u64 = leaves.iter().map(|leaf| leaf.count(&expr).unwrap()).sum();
                prop_assert_eq!(found, count, "CT-1: {}: {}", name, expr);
                let top = top_k(leaves, &case, &terms, &statistics);
                prop_assert_eq!(&top, &wanted, "RK-1: {}: {}", name, expr);
            }
        }
    }
}

#[test]
fn a_rare_phrase_of_common_words_is_ranked_as_by_a_scan() {
    // From either end, ranking rejects enough chunks to start a scan before it finds a match.
    let line = |n: u32| if matches!(n, 19 | 21) { "step 1 2" } else { "step 2 1" };
    let mut case = case_of((0..41).map(|n| vec![line(n).into()]).collect());
    (case.expr, case.limit) = (Expr::Text(Text::Phrase(vec!["1".into(), "2".into()])), 3);
    let memory = case.memory(Formats::V3);
    let leaves: [Box<dyn Leaf>; 2] =
        [Box::new(memory.source_by_range(memory.build(|_| true))), Box::new(case.scan(|_| true))];
    let terms = ScoringTerms::of(&case.expr);
    let statistics = leaves[1].statistics(&terms).unwrap();
    let top = |leaf: usize| top_k(&leaves[leaf..=leaf], &case, &terms, &statistics);
    assert_eq!(top(0).len(), 2);
    assert_eq!(top(0), top(1), "RK-1");
}

#[test]
fn ids_and_addresses_are_searched_in_one_chunk() {
    let line = |n: u32| {
        format!(
            r#"{{"n":1,"id":"{:032x}","uuid":"{n:08}-1a1a-4abc-abcd-12345678901{n}","peer":"10.0.0.{n}"}}"#,
            0xabc00 + n
        )
    };
    let memory = case_of((0..9).map(|n| vec![line(n).into_bytes()]).collect()).memory(Formats::V3);
    let segment = memory.source(memory.build(|_| true));
    let contains = |text: String| Expr::Contains(Needle { text, ignores_case: false });
    for expr in [
        contains(format!("{:032x}", 0xabc03)),
        contains("00000003-1a".to_owned()),
        Expr::Text(Text::Phrase(["10", "0", "0", "3"].map(String::from).to_vec())),
    ] {
        assert_eq!((segment.explain(&expr).unwrap().rows, segment.count(&expr).unwrap()), (1, 1), "{expr}");
    }
}

proptest! {
    #[test]
    fn substrings_that_end_within_a_number_are_found(
        lines in prop::collection::vec(
            concat!(
                r"((SKU|id|x|z1|ſ|\u{212a}|é|\\n|\\u0074|\x10|\x11|[1a]{4}|1{13})?[ =-]){1,6}",
                r"([12]{5,7}z?|[1aA]{8,9}|[12]{19,22})( x)?"
            ),
            1..5,
        ),
    ) {
        let chunks = lines.iter().map(|line| vec![line.clone().into_bytes()]);
        let memory = case_of(chunks.collect()).memory(Formats::V3);
        let segment = memory.source(memory.build(|_| true));
        for line in &lines {
            let ends = [0, 1, 2, 3, 14].map(|cut| line.floor_char_boundary(line.len().saturating_sub(cut)));
            let starts = |end: usize| line[..end].char_indices().map(move |(start, _)| start..end);
            for text in ends.into_iter().flat_map(starts).map(|range| &line[range]) {
                let count = |text: &str, ignores_case| {
                    segment.count(&Expr::Contains(Needle { text: text.to_owned(), ignores_case })).unwrap()
                };
                let wanted = lines.iter().filter(|line| line.contains(text)).count() as u64;
                prop_assert_eq!(count(text, false), wanted, "{:?}", text);
                prop_assert!(count(&text.to_ascii_lowercase(), true) >= wanted, "{:?}", text);
            }
        }
    }
}

#[test]
fn numbers_next_to_unusual_bytes_are_found_by_their_start() {
    let lines = [
        // The letters are 32 bytes before the number in the line, and 33 in its pattern.
        "SKU \x10 1111111111111 11111111111 1234567",
        "SKU é1234567",
        "SKU 1234567é",
        "SKU \x1b[1234567m",
        "SKU \x1b[1m1234567",
        r"SKU \n1234567",
        r"SKU \u00201234567",
    ];
    let memory =
        case_of(lines.iter().map(|line| vec![line.as_bytes().to_vec()]).collect()).memory(Formats::V3);
    let segment = memory.source(memory.build(|_| true));
    for text in lines.map(|line| &line[..line.find('7').unwrap()]) {
        let expr = Expr::Contains(Needle { text: text.to_owned(), ignores_case: false });
        assert_eq!(segment.count(&expr).unwrap(), 1, "{text:?}");
    }
}

#[test]
fn epoch_times_are_found_inside_and_outside_their_chunks_time_range() {
    let numbers =
        |seconds: i64| ["", "999", "999999", "999999999"].map(|fraction| format!("{seconds}{fraction}"));
    let times = 1_700_000_000..1_700_000_008;
    let lines = Vec::from_iter(
        times.clone().map(|seconds| format!("posts {} ", numbers(seconds).join(" posts ")).into_bytes()),
    );
    let mut case = case_of(vec![lines; 3]);
    case.chunks[1].rows.iter_mut().for_each(|(_, row)| row.timestamp_ns = 1_700_000_003_500_000_000);
    let memory = case.memory(Formats::V3);
    let halves = [0, 1].map(|half| memory.reader(memory.build(|id| id.0 % 2 == half)));
    let segment = memory.source_by_range(merge(&halves.each_ref()).unwrap());
    for number in times.flat_map(numbers) {
        let substring = Expr::Contains(Needle { text: format!(" {number} "), ignores_case: false });
        let start = Expr::Contains(Needle {
            text: format!("posts {}", &number[..number.len() - 1]),
            ignores_case: false,
        });
        // Without its last digit, a number of seconds is the start of those in all lines.
        assert_eq!(segment.count(&start).unwrap(), if number.len() == 10 { 24 } else { 3 }, "{start}");
        for expr in [substring, Expr::Text(Text::Term(number))] {
            assert_eq!(segment.count(&expr).unwrap(), 3, "{expr}");
        }
    }
}
