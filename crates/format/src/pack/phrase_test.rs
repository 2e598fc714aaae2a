//! Phrase searches in columns, compared with tokenizing each line.

use super::bodies_test::{line as broken_line, rows_of};
use super::tests::{Opened, pack_of};
use super::*;
use crate::manifest::StorageVersion;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use siltstone_core::analyze::{PhraseFinder, tokens};
use siltstone_core::bitmap::Block;

fn line() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop_oneof![
        20 => "tea|Tea|pot|m|[137]|012|033|31m|v1",
        14 => "[ ./:-]",
        2 => "é|日|\u{212a}|→",
        3 => r#"\\n|\\u0074|\\u001b|\\"|C:\\\\|[#\[;^]|\^\[\[1|#033\[1"#,
    ];
    let text = prop::collection::vec(piece, 0..5).prop_map(|pieces| pieces.concat());
    let form = select(vec![
        r#"{"tea":"%","a":"%","b":["%",7],"pot":"%"}"#,
        r#"% a=% b="%" pot=% 1.3.7 tea"#,
        r#"% - % [10/Oct/2020:13:55:36 +0000] "GET /%?% HTTP/1.1" 200 7 "-" "tea""#,
        r#"%:1 [10/Oct/2020:13:55:36.1] a b/c 1/1/1/1/1 200 7 - - ---- 1/1/1/1/1 0/0 "GET /% HTTP/1.1" % %"#,
    ]);
    let filled = (form, prop::collection::vec(text, 4)).prop_map(|(form, texts)| {
        texts.iter().fold(form.to_owned(), |line, text| line.replacen('%', text, 1)).into_bytes()
    });
    prop_oneof![6 => filled, 1 => broken_line()]
}

fn words_of(line: &[u8]) -> Vec<String> {
    let mut words = Vec::new();
    tokens(line, &mut String::new(), |word, _| words.push(word.to_owned()));
    words
}

fn stored(lines: &[Vec<u8>], version: StorageVersion) -> StoredChunk {
    Opened::new(&pack_of(&[rows_of(lines)], version)).stored(0)
}

proptest! {
    #[test]
    fn decided_rows_have_the_result_of_a_scan(
        lines in prop::collection::vec(line(), 1..6),
        cuts in prop::collection::vec((any::<[Index; 2]>(), 1..5_usize, any::<bool>()), 24),
        // Patterns with many rows store their variables in columns.
        copies in prop_oneof![3 => Just(1), 1 => Just(12)],
        skipped in 0..6_u16,
        version in select(vec![StorageVersion::V1, StorageVersion::V2, StorageVersion::V3, StorageVersion::V3]),
    ) {
        let varied = |copy: u8| {
            let vary = move |byte: &u8| if *byte == b'7' { b'0' + (7 + copy) % 10 } else { *byte };
            lines.iter().map(move |line| Vec::from_iter(line.iter().map(vary)))
        };
        let lines = Vec::from_iter((0..copies).flat_map(varied));
        let mut searched = Block::FULL;
        searched.remove(skipped);
        let mut copy: Option<SearchedColumns> = None;
        for ([line, start], length, is_tokenized) in cuts {
            // The plain runs of a line are near misses of its tokens.
            let line = line.get(&lines);
            let plain = line.iter().map(|byte| if byte.is_ascii_alphanumeric() { *byte } else { b' ' });
            let mut words = words_of(&if is_tokenized { line.clone() } else { plain.collect() });
            words.push("tea".to_owned());
            let words = Vec::from_iter(words[start.index(words.len())..].iter().take(length).cloned());
            let chunk = stored(&lines, version);
            let matches = chunk.bodies().unwrap().rows_with_phrase(&words, &searched).unwrap();
            let of_copy = copy.as_ref().and_then(|copy| copy.rows_with_phrase(&words, &searched));
            for (row, line) in (0..).zip(&lines).filter(|(row, _)| *row != skipped) {
                let wanted = words_of(line).windows(words.len()).any(|own| own == words);
                let results = [
                    Some(PhraseFinder::new(&words).is_in_line(line)),
                    (!matches.undecided.contains(row)).then(|| matches.found.contains(row)),
                    of_copy.map(|found| found.contains(row)),
                ];
                prop_assert!(!results.contains(&Some(!wanted)), "{words:?} in {}", line.escape_ascii());
            }
            copy = SearchedColumns::copy_of(&chunk, copy.as_ref());
        }
    }
}

#[test]
fn a_search_decodes_only_the_columns_of_its_windows() {
    let line = |row: usize| {
        let agent = ["Kettle/1.0", "Kettle/2.0", "Mug/1.0"][row % 3];
        format!(r#"{{"agent":"{agent}","status":{},"id":"x{row}"}}"#, 200 + row % 5).into_bytes()
    };
    let lines = Vec::from_iter((0..300).map(line));
    let count = |copy: &SearchedColumns, text: &str| {
        let counts = [
            copy.rows_with_phrase(&words_of(text.as_bytes()), &Block::FULL),
            copy.rows_containing(&Substring::new(text.as_bytes(), false), &Block::FULL),
        ];
        counts.map(|rows| rows.map(|rows| rows.count()))
    };
    let search = |text: &str, version, earlier| {
        let chunk = stored(&lines, version);
        chunk.bodies().unwrap().rows_with_phrase(&words_of(text.as_bytes()), &Block::FULL).unwrap();
        SearchedColumns::copy_of(&chunk, earlier).unwrap()
    };
    let texts = ["Kettle/2.0", r#""status":203"#, r#""id":"x7""#];
    let first = search("kettle 1 0", StorageVersion::V3, None);
    assert_eq!(texts.map(|text| count(&first, text)), [[Some(100); 2], [None; 2], [None; 2]]);
    let both = search("status 200", StorageVersion::V3, Some(&first));
    assert_eq!(texts.map(|text| count(&both, text)), [[Some(100); 2], [Some(60); 2], [None; 2]]);
    assert!(both.memory_bytes() >= first.memory_bytes() + 2 * lines.len());
    // The parts of another encoding are dropped.
    let rewritten = search("status 200", StorageVersion::V2, Some(&first));
    assert_eq!(texts.map(|text| count(&rewritten, text)), [[None; 2], [Some(60); 2], [None; 2]]);
}

#[test]
fn a_control_sequence_continues_after_a_value() {
    let rest = r#":2 [10/Oct/2020:13:55:36.1] a b/c 1/1/1/1/1 200 7 - - ---- 1/1/1/1/1 0/0 "GET / HTTP/1.1""#;
    let lines = ["1", "^[[1"].map(|host| format!("{host}{rest}").into_bytes());
    let words = words_of(b"2 10");
    assert_eq!(lines.each_ref().map(|line| PhraseFinder::new(&words).is_in_line(line)), [true, false]);
    let chunk = stored(&lines, StorageVersion::V3);
    let matches = chunk.bodies().unwrap().rows_with_phrase(&words, &Block::FULL).unwrap();
    // The first row is undecided only because it shares the column with the second.
    assert_eq!(Vec::from_iter(matches.undecided.iter()), [0, 1]);
}

#[test]
fn a_copy_is_limited_in_size() {
    let key = |number: u8| String::from_iter([b'a' + number / 10, b'a' + number % 10].map(char::from));
    let line = |row: u64| {
        let fields =
            (0..60).map(|number| format!("{}={}", key(number), row * row % (u64::from(number) + 900)));
        Vec::from_iter(fields).join(" ").into_bytes()
    };
    let pack = Opened::new(&pack_of(&[rows_of(&Vec::from_iter((0..1_300).map(line)))], StorageVersion::V3));
    let words = |number| [key(number), "1".to_owned()];
    let mut copy: Option<SearchedColumns> = None;
    let mut has_first = Vec::new();
    for number in 0..60 {
        let chunk = pack.stored(0);
        chunk.bodies().unwrap().rows_with_phrase(&words(number), &Block::FULL).unwrap();
        copy = SearchedColumns::copy_of(&chunk, copy.as_ref());
        let copy = copy.as_ref().unwrap();
        assert!(copy.rows_with_phrase(&words(number), &Block::FULL).is_some());
        has_first.push(copy.rows_with_phrase(&words(0), &Block::FULL).is_some());
    }
    assert_eq!([has_first[1], has_first[59]], [true, false]);
    let chunk = pack.stored(0);
    for number in 0..30 {
        chunk.bodies().unwrap().codes(Some(number)).unwrap();
    }
    assert!(SearchedColumns::copy_of(&chunk, None).is_none());
    let chunk = pack.stored(0);
    chunk.bodies().unwrap().read(0, &mut Vec::new()).unwrap();
    assert!(SearchedColumns::copy_of(&chunk, None).is_none());
}

#[test]
fn a_scan_of_ids_is_not_copied() {
    let line = |row: u64| format!("id={:032x} n={}", u128::from(row).wrapping_mul(u128::MAX / 997), row % 7);
    let lines = Vec::from_iter((0..1_300).map(|row| line(row).into_bytes()));
    let is_copied = |text: &str| {
        let chunk = stored(&lines, StorageVersion::V3);
        chunk.bodies().unwrap().rows_with_phrase(&words_of(text.as_bytes()), &Block::FULL).unwrap();
        SearchedColumns::copy_of(&chunk, None).is_some()
    };
    assert_eq!(["n 3", "id 3f"].map(is_copied), [true, false]);
}

#[test]
fn a_substring_is_not_searched_in_variables_that_lack_its_letters() {
    let line = |row: u64| {
        let numbers = [3, 5, 7, 11].map(|factor| (row.pow(4) * factor).to_string());
        format!("n={} unit=x{}", numbers.join("-"), row % 2).into_bytes()
    };
    let lines = Vec::from_iter((0..1_300).map(line));
    let search = |text: &str, ignores_case| {
        let chunk = stored(&lines, StorageVersion::V3);
        let rows = chunk
            .bodies()
            .unwrap()
            .rows_containing(&Substring::new(text.as_bytes(), ignores_case), &Block::FULL);
        (rows.unwrap().count(), SearchedColumns::copy_of(&chunk, None).is_some())
    };
    assert_eq!([search("1-a1", false), search("X1", true)], [(0, true), (650, true)]);
    let with_text = lines.iter().filter(|line| memchr::memmem::find(line, b"3-5").is_some()).count();
    assert_eq!(search("3-5", false), (with_text as u32, false));
}

#[test]
fn a_substring_is_searched_first_in_the_column_of_its_latest_match() {
    let line = |row: usize| {
        let [drink, role] = [["tea", "milk"][row % 2], ["owner", "admin", "guest"][row % 3]];
        format!(r#"{{"a":"{drink}","role":"{role}","z":"{drink}"}}"#).into_bytes()
    };
    let lines = Vec::from_iter((0..6).map(line));
    let [owner, admin, tea] = ["owner", "admin", "tea"].map(|text| Substring::new(text.as_bytes(), false));
    let [owners, admins] = [[0, 3], [1, 4]].map(Block::from_iter);
    let search = || {
        let chunk = stored(&lines, StorageVersion::V3);
        assert_eq!(chunk.bodies().unwrap().rows_containing(&owner, &owners), Ok(owners));
        SearchedColumns::copy_of(&chunk, None).unwrap()
    };
    let first = search();
    assert_eq!(first.rows_containing(&owner, &owners), Some(owners));
    let second = search();
    assert!(second.memory_bytes() < first.memory_bytes());
    assert_eq!(second.rows_containing(&admin, &admins), Some(admins));
    assert_eq!(second.rows_containing(&tea, &Block::from_iter([0])), None);
}

#[test]
fn only_phrases_and_patterns_beyond_the_limits_need_lines() {
    let line = |pairs: usize, last: &str| format!("a=x{} b={last}", " to 1".repeat(pairs)).into_bytes();
    let lines = [line(40, "tea"), line(40, "pot"), line(20_000, "tea")];
    let chunk = stored(&lines, StorageVersion::V3);
    let search = |length: usize| {
        let words = words_of(&lines[0]);
        let matches = chunk.bodies().unwrap().rows_with_phrase(&words[words.len() - length..], &Block::FULL);
        let RowMatches { found, undecided } = matches.unwrap();
        [found, undecided].map(|rows| Vec::from_iter(rows.iter().take_while(|row| *row < 3)))
    };
    assert_eq!(search(64), [vec![0], vec![2]]);
    assert_eq!(search(65), [vec![], vec![0, 1, 2]]);
}
