//! Tests of the body block on lines with fields, and on near misses of them.

use super::body_writer::BodyWriter;
use super::layout::HAS_PROXY_FIELDS;
use super::tests::{Opened, pack_of};
use super::*;
use crate::Rows;
use crate::compress::{BlockCompressor, decompress};
use crate::manifest::StorageVersion;
use crate::rows::tests::{Sample, bodies, build};
use crate::wire::{DecodeError, WireReader, put_bytes};
use memchr::memmem;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use siltstone_core::bitmap::Block;

const ACCESS: &str =
    r#"10.0.0.1 - bob [10/Oct/2020:13:55:36 +0000] "GET /a?b=7 HTTP/1.1" 200 7 "-" "curl/8 a=1" b=2"#;

pub(super) fn line() -> impl Strategy<Value = Vec<u8>> {
    let value = || {
        prop_oneof![
            4 => "-?[0-9]{1,3}(\\.[0-9])?|0[0-9]{3}|[0-9]{19,22}|true|null|1e\\+?2",
            4 => "\"([0-9a-f]{8}|[0-9A-F]{8}|v[0-9]{1,2}ms|[a é=]{0,3}|-7)\"",
            1 => "\"(a\\\\n7|\\\\u0037|\\\\\"|\u{10}7|\u{11}|\u{12}|\u{fffd})\"|\\[1,\"a\"\\]|\\{\"a\":[0-9]\\}",
        ]
    };
    let members = || prop::collection::vec((select(vec!["a", "b", "a.a", "p99", ""]), value()), 0..5);
    let json = members().prop_map(|all| {
        format!(
            "{{{}}}",
            all.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect::<Vec<_>>().join(",")
        )
    });
    let pairs =
        members().prop_map(|all| all.iter().map(|(name, value)| format!("{name}={value} ")).collect());
    let intact = (
        select(vec!["", "", "I7 ", "a=1 ", "1.2.3 a=4:5:6,7 ", "[1-abcd-2 0123456789abcdef] "]),
        prop_oneof![3 => json, 3 => pairs, 1 => Just(ACCESS.to_owned())],
    );
    let byte = prop_oneof![select(b"\x10\x11\x12\"\\{}=: \n7\xff".to_vec()), any::<u8>()];
    let edited =
        (intact, prop::option::weighted(0.3, (any::<Index>(), byte))).prop_map(|((prefix, line), edit)| {
            let mut line = format!("{prefix}{line}").into_bytes();
            edit.into_iter().for_each(|(at, byte)| line.insert(at.index(line.len() + 1), byte));
            line
        });
    prop_oneof![5 => edited, 1 => bodies()]
}

/// Mixed lines, or enough lines of one shape for their variables to be stored in columns.
fn lines() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let uniform = (any::<u64>(), 1..400_u64, 1..700_u64).prop_map(|(seed, distinct, count)| {
        let line = |row: u64| {
            let id = (row % distinct).wrapping_mul(seed);
            format!(
                r#"I{row:04} {{"a":{},"b":"{id:016x}-{:02X} v{}ms","p99":"{id}"}}"#,
                row * 3,
                id % 256,
                id % 7
            )
            .into_bytes()
        };
        (0..count).map(line).collect()
    });
    prop_oneof![5 => prop::collection::vec(line(), 0..40), 1 => uniform, 1 => (1..60_usize).prop_map(timed_lines)]
}

const fn time_ns(row: usize) -> i64 {
    (row as i64 + 1).pow(3) * 7_654_321 + 1_700_000_000_000_000_000 + row as i64 * 987
}

/// Lines with a time in several precisions, slightly before their timestamps.
fn timed_lines(count: usize) -> Vec<Vec<u8>> {
    let line = |row| {
        let ns = time_ns(row) - (row % 3) as i64;
        let (second, fraction) = (ns / 1_000_000_000 % 60, format!("{:09}", ns % 1_000_000_000));
        format!(
            "1:2:{second:02}.{}Z {} {} {} {} {}",
            fraction.trim_end_matches('0'),
            &fraction[..6],
            &fraction[..3],
            ns / 1_000_000_000,
            ns / 1_000_000,
            ns / 1_000
        )
        .into_bytes()
    };
    (0..count).map(line).collect()
}

#[test]
fn times_near_their_timestamps_take_less_than_a_byte() {
    assert!(block_of(&timed_lines(1000)).len() < 1000);
}

pub(super) fn rows_of(lines: &[Vec<u8>]) -> Rows {
    let rows = build(&lines.iter().map(|line| Sample::of_body(line)).collect::<Vec<_>>());
    Rows { timestamps_ns: (0..lines.len()).map(time_ns).collect(), ..rows }
}

fn block_of(lines: &[Vec<u8>]) -> Vec<u8> {
    let mut block = Vec::new();
    BodyWriter::new(StorageVersion::V3).put(&rows_of(lines), &mut BlockCompressor::new(1), &mut block);
    block
}

/// Changes the head of a block before it is compressed, as another writer would. The head has the directory
/// and the small pieces.
fn with_edited_head(block: &[u8], edit: impl FnOnce(&mut [u8])) -> bytes::Bytes {
    let mut reader = WireReader::new("a test", block);
    let (mut head, mut compressed, mut edited) =
        (decompress("a test", reader.prefixed().unwrap()).unwrap(), Vec::new(), Vec::new());
    edit(&mut head);
    BlockCompressor::new(1).block(&head, &mut compressed);
    put_bytes(&mut edited, &compressed);
    edited.extend_from_slice(&block[block.len() - reader.remaining()..]);
    edited.into()
}

fn open(block: &bytes::Bytes, rows: usize) -> Result<ChunkBodies, DecodeError> {
    let mut meta = Vec::new();
    super::meta::put_meta(&rows_of(&vec![Vec::new(); rows]), true, &mut BlockCompressor::new(1), &mut meta);
    ChunkBodies::open(block, meta.into(), rows)
}

/// Calls every accessor. Errors are acceptable.
fn read_all(bodies: &ChunkBodies) -> Result<(), DecodeError> {
    for part in ["7", ""].map(memmem::Finder::new) {
        let _ =
            bodies.rows_with_variable(&VariableSearch { part, lengths: 2..=usize::MAX, accepts: &|_| true });
    }
    for text in ["7", "a\":1", "v1ms"] {
        let substring = super::Substring::new(text.as_bytes(), true);
        let _ = bodies.rows_containing(&substring, &Block::FULL);
        if let Some((parts, _)) = bodies.decoded_parts(None, usize::MAX) {
            let _ = parts.to_bodies().rows_containing(&substring, &Block::FULL);
        }
    }
    for row in 0..bodies.len() {
        let _ = bodies.read(row, &mut Vec::new());
        for (column, _) in bodies.marked_fields(row) {
            let _ = (
                column.bounds(),
                column.places(),
                column.values().map(|values| values.append_variable(row, 1, &mut Vec::new())),
            );
        }
    }
    let _ = bodies.field("a");
    let _ = bodies.rows_with_phrase(&["a", "7"].map(String::from), &Block::FULL);
    let _ = bodies.line_lengths();
    let _ = bodies.count_variables(b"17");
    bodies
        .skeleton_patterns()
        .map(|patterns| (0..bodies.len()).for_each(|row| _ = patterns.get(patterns.id(row))))
}

proptest! {
    #[test]
    fn equal_variables_are_counted_as_by_a_scan(lines in lines(), picks in any::<[Index; 8]>()) {
        let rows = rows_of(&lines);
        let stored = Opened::new(&pack_of(std::slice::from_ref(&rows), StorageVersion::V3)).stored(0);
        let variables = (0..rows.len()).flat_map(|row| rows.variables(row));
        let variables = Vec::from_iter(variables.chain([b"7".as_slice()]));
        let picked = picks.map(|pick| pick.get(&variables).to_ascii_lowercase());
        for text in picked.iter().flat_map(|text| [text, &text[usize::from(text.len() > 1)..]]) {
            let count = |row| rows.variables(row).filter(|own| own.eq_ignore_ascii_case(text)).count() as u32;
            let wanted = Vec::from_iter((0..rows.len()).map(count));
            prop_assert_eq!(stored.bodies().unwrap().count_variables(text).unwrap(), wanted);
        }
    }

    #[test]
    fn bodies_are_read_back_byte_for_byte(
        chunks in prop::collection::vec(lines(), 1..3),
        version in select(vec![StorageVersion::V2, StorageVersion::V3]),
    ) {
        let rows = chunks.iter().map(|lines| rows_of(lines)).collect::<Vec<_>>();
        let (opened, mut body) = (Opened::new(&pack_of(&rows, version)), Vec::new());
        for (index, lines) in chunks.iter().enumerate() {
            let stored = opened.stored(index);
            for (row, line) in lines.iter().enumerate().rev() {
                stored.bodies().unwrap().read(row, &mut body).unwrap();
                prop_assert_eq!(body.escape_ascii().to_string(), line.escape_ascii().to_string());
            }
            prop_assert!(stored.rows().unwrap() == rows[index]);
        }
    }

    #[test]
    fn a_variable_search_finds_the_same_rows_as_a_scan(
        lines in lines(),
        part in "[0-9a-f]{0,2}",
        length_min in 1..18_usize,
        more in 0..40_usize,
    ) {
        let rows = rows_of(&lines);
        let search = VariableSearch {
            part: memmem::Finder::new(&part),
            lengths: length_min..=length_min + more,
            accepts: &|variable| memmem::find(variable, part.as_bytes()).is_some()
                && !variable.ends_with(b"1"),
        };
        let is_match = |variable: Vec<u8>| {
            search.lengths.contains(&variable.len()) && (search.accepts)(&variable)
        };
        let wanted = (0..rows.len() as u16)
            .filter(|row| rows.variables(usize::from(*row)).map(<[u8]>::to_ascii_lowercase).any(is_match));
        for version in [StorageVersion::V1, StorageVersion::V2, StorageVersion::V3] {
            let stored = Opened::new(&pack_of(std::slice::from_ref(&rows), version)).stored(0);
            let found = stored.bodies().unwrap().rows_with_variable(&search).unwrap();
            prop_assert_eq!(
                found.iter().collect::<Vec<_>>(),
                wanted.clone().collect::<Vec<_>>(),
                "{:?}",
                version
            );
        }
    }

    #[test]
    fn a_substring_search_finds_the_same_rows_as_a_scan(
        mut lines in lines(),
        cuts in prop::collection::vec((any::<[Index; 2]>(), prop_oneof![1..6_usize, 1..40_usize, 60..70_usize]), 12),
    ) {
        lines.extend((0..5).map(|row| format!("a=\u{212a}{row}\u{17f} b=k{row}S 1.1.1.{row}").into_bytes()));
        // Long substrings of these differ only near their end.
        lines.extend((0..4).map(|row| format!("{} b={row} {}", "a=tea ".repeat(11), "c=pot ".repeat(9)).into()));
        let packs = [StorageVersion::V1, StorageVersion::V2, StorageVersion::V3]
            .map(|version| Opened::new(&pack_of(&[rows_of(&lines)], version)));
        let mut copies: [Option<super::SearchedColumns>; 3] = Default::default();
        for (([line, start], length), ignores_case) in cuts.into_iter().zip([false, true].repeat(6)) {
            let line = line.get(&lines);
            let text = Vec::from_iter(line.iter().copied().skip(start.index(line.len() + 1)).take(length));
            let substring = super::Substring::new(&text, ignores_case);
            let fold = |text: &[u8]| match ignores_case {
                true => super::fold_case(text, &mut Vec::new()).to_vec(),
                false => text.to_vec(),
            };
            let has_text =
                |row: &u16| memchr::memmem::find(&fold(&lines[usize::from(*row)]), &fold(&text)).is_some();
            let wanted = Vec::from_iter((0..lines.len() as u16).filter(has_text));
            for (pack, copy) in packs.iter().zip(&mut copies) {
                let chunk = &pack.stored(0);
                let found = chunk.bodies().unwrap().rows_containing(&substring, &Block::FULL).unwrap();
                let of_copy = copy.as_ref().and_then(|copy| copy.rows_containing(&substring, &Block::FULL));
                prop_assert_eq!(of_copy.unwrap_or(found), found);
                *copy = super::SearchedColumns::copy_of(chunk, copy.as_ref());
                prop_assert_eq!(chunk.bodies().unwrap().rows_containing(&substring, &found), Ok(found));
                prop_assert_eq!(&Vec::from_iter(&found), &wanted, "{}", text.escape_ascii());
                for row in wanted.iter().copied().step_by(3) {
                    let alone = chunk.bodies().unwrap().rows_containing(&substring, &Block::from_iter([row]));
                    prop_assert!(alone.unwrap().contains(row), "row {}: {}", row, text.escape_ascii());
                }
            }
        }
    }

    #[test]
    fn line_lengths_are_those_of_the_text(lines in lines()) {
        let wanted = Vec::from_iter(lines.iter().map(|line| String::from_utf8_lossy(line).len() as u32));
        for version in [StorageVersion::V1, StorageVersion::V2, StorageVersion::V3] {
            let stored = Opened::new(&pack_of(&[rows_of(&lines)], version)).stored(0);
            prop_assert_eq!(&stored.bodies().unwrap().line_lengths().unwrap(), &wanted);
        }
    }

    #[test]
    fn a_damaged_directory_never_causes_a_panic(
        lines in lines(),
        edits in prop::collection::vec((any::<Index>(), prop_oneof![any::<u8>(), 0..9_u8]), 12),
    ) {
        let block = block_of(&lines);
        for (at, byte) in edits {
            let damaged = with_edited_head(&block, |head| *at.get_mut(head) = byte);
            let _ = open(&damaged, lines.len()).and_then(|bodies| read_all(&bodies));
            prop_assert!(
                open(&block[..at.index(block.len())].to_vec().into(), lines.len()).is_err()
            );
        }
    }
}

#[test]
fn a_column_has_the_last_value_of_each_row_and_the_bounds_of_its_numbers() {
    let lines = [r#"{"a":99,"a":7,"b":"x","c":[1]}"#, r#"a="-2.5" b="#, "no fields"]
        .map(|line| line.as_bytes().to_vec());
    let stored = Opened::new(&pack_of(&[rows_of(&lines)], StorageVersion::V2)).stored(0);
    let bodies = stored.bodies().unwrap();
    let column = |name| {
        if let FieldStorage::Column(column) = bodies.field(name) {
            column
        } else {
            panic!("{name} has no column")
        }
    };
    assert_eq!(
        ["a", "b", "c"].map(|name| column(name).bounds()),
        [NumberBounds { min: -2.5, max: 7.0 }, NumberBounds::NONE, NumberBounds::ANY]
    );
    assert_eq!(column("a").places(), [Some(ValuePlace::JsonBare), Some(ValuePlace::Pair), None]);
    let mut values = Vec::new();
    (0..3).for_each(|row| column("a").values().unwrap().append(row, &mut values));
    assert_eq!(values, b"7-2.5");
    assert!(matches!(bodies.field("d"), FieldStorage::Absent));
}

#[test]
fn fields_beyond_column_limit_stay_in_lines() {
    let lines = (0..600).map(|row| format!("a={row} n{row}=v").into_bytes()).collect::<Vec<_>>();
    let rows = [rows_of(&lines), rows_of(&lines[599..])];
    let opened = Opened::new(&pack_of(&rows, StorageVersion::V2));
    let (many, few) = (opened.stored(0), opened.stored(1));
    assert!(matches!(
        ["n510", "n511"].map(|name| many.bodies().unwrap().field(name)),
        [FieldStorage::Column(_), FieldStorage::InLines]
    ));
    assert!(matches!(
        ["n599", "n511"].map(|name| few.bodies().unwrap().field(name)),
        [FieldStorage::Column(_), FieldStorage::Absent]
    ));
    assert!([many.rows().unwrap(), few.rows().unwrap()] == rows);
}

#[test]
fn access_log_fields_are_read_from_the_lines_unless_the_writer_knew_proxies() {
    let envoy = r#"[2026-03-02T04:02:21.373Z] "GET /tea HTTP/1.1" 503 - 0 91 12 11 "-" "kettle/1.0""#;
    let lines = [envoy, "status=200 cups=2"].map(|line| line.as_bytes().to_vec());
    let storage = |flags_mask: u8| {
        let bodies =
            open(&with_edited_head(&block_of(&lines), |head| head[0] &= flags_mask), lines.len()).unwrap();
        ["status", "referer", "cups", "pots"].map(|name| match bodies.field(name) {
            FieldStorage::Column(column) => {
                format!("column in {} layouts", column.places().iter().flatten().count())
            }
            FieldStorage::InLines => "lines".to_owned(),
            FieldStorage::Absent => "absent".to_owned(),
        })
    };
    assert_eq!(storage(u8::MAX), ["column in 2 layouts", "absent", "column in 1 layouts", "absent"]);
    // A writer that did not know proxies left their lines out of these columns, or made no column. Other
    // fields keep theirs.
    assert_eq!(storage(!HAS_PROXY_FIELDS), ["lines", "lines", "column in 1 layouts", "absent"]);
}

#[test]
fn a_footer_with_huge_sizes_does_not_overflow_the_memory_estimate() {
    let stored = Opened::new(&pack_of(&[rows_of(&[b"a=1".to_vec()])], StorageVersion::V2)).stored(0);
    let entry = ChunkEntry { raw_bytes: u64::MAX, ..stored.entry().clone() };
    assert!(
        StoredChunk::new(
            stored.rows().unwrap().namespace,
            &entry,
            &PackPatterns::default(),
            bytes::Bytes::new()
        )
        .memory_bytes()
            > 0
    );
}

#[test]
fn values_that_follow_from_the_layout_take_little_space() {
    let mut rng = siltstone_testkit::Rng::new(1);
    let kinds = Vec::from_iter((0..2_000).map(|_| ["w", "x", "y", "z"][rng.index(4)]));
    let line = |(row, kind)| format!("{kind}=on a={kind} b={}", if row % 500 == 7 { "odd" } else { kind });
    let lines = Vec::from_iter(kinds.into_iter().enumerate().map(line).map(String::into_bytes));
    let block = block_of(&lines);
    // The layouts alone take two bits per row.
    assert!(block.len() < 1_000, "{}", block.len());
    let (bodies, mut read) = (open(&block.into(), lines.len()).unwrap(), Vec::new());
    for (row, line) in lines.iter().enumerate() {
        bodies.read(row, &mut read).unwrap();
        assert_eq!(&read, line);
    }
}

#[test]
fn a_field_with_a_long_name_is_read_from_the_lines() {
    let name = "n".repeat(300);
    let bodies = open(&block_of(&[format!("{name}=1 a=2").into_bytes()]).into(), 1).unwrap();
    assert!(matches!(
        [bodies.field(&name), bodies.field("a")],
        [FieldStorage::InLines, FieldStorage::Column(_)]
    ));
}

#[test]
fn the_uncompressed_size_includes_the_prefixes_that_patterns_share() {
    let lines = Vec::from_iter((b'a'..=b'z').map(|last| [b"word ".repeat(200), vec![last]].concat()));
    let mut writer = BodyWriter::new(StorageVersion::V3);
    assert!(writer.put(&rows_of(&lines), &mut BlockCompressor::new(1), &mut Vec::new()).0 > 26_000);
}
