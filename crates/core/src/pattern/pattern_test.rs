use super::*;
use proptest::prelude::*;

fn split_of(body: &[u8]) -> (Vec<u8>, Vec<Vec<u8>>) {
    let mut parts = Split::default();
    split(body, &mut parts);
    let variables = parts.variables(body).map(<[u8]>::to_vec).collect::<Vec<_>>();
    assert_eq!(parts.slots(), variables.len());
    (parts.pattern().to_vec(), variables)
}

/// A byte-by-byte reference implementation.
fn split_plainly(body: &[u8]) -> (Vec<u8>, Vec<Vec<u8>>) {
    let is_run = |byte: u8| byte.is_ascii_alphanumeric() || byte >= 0x80;
    let (mut pattern, mut variables) = (Vec::new(), Vec::new());
    for run in body.chunk_by(|left, right| is_run(*left) == is_run(*right)) {
        if is_run(run[0]) && run.iter().any(u8::is_ascii_digit) {
            pattern.push(SLOT_BYTE);
            variables.push(run.to_vec());
            continue;
        }
        for byte in run {
            if *byte == SLOT_BYTE || *byte == ESCAPE_BYTE {
                pattern.push(ESCAPE_BYTE);
            }
            pattern.push(*byte);
        }
    }
    (pattern, variables)
}

fn assert_lossless(body: &[u8]) {
    let (pattern, variables) = split_of(body);
    assert_eq!((&pattern, &variables), (&split_plainly(body).0, &split_plainly(body).1));
    assert_eq!(slot_count(&pattern), variables.len());
    let mut joined = Vec::new();
    let mut parts = Split::default();
    split(body, &mut parts);
    join(&pattern, body, parts.ranges(), &mut joined);
    assert_eq!(joined, body);
    let text = [b"7", body, b"7"].concat();
    let expected_ends = variables.iter().scan(1, |end, variable| {
        *end += variable.len() as u32;
        Some(*end)
    });
    let expected_ends = Vec::from_iter([1].into_iter().chain(expected_ends));
    for is_portable in [false, true] {
        let (mut patterns, mut bytes, mut ends) = (vec![b'p'], vec![b'v'], vec![1]);
        let mut columns = SplitColumns { patterns: &mut patterns, variables: &mut bytes, ends: &mut ends };
        let push = if is_portable { SplitColumns::push_portably } else { SplitColumns::push };
        push(&mut columns, &text, 1..text.len() - 1);
        assert_eq!((&patterns[1..], &bytes[1..], &ends), (&*pattern, &*variables.concat(), &expected_ends));
    }
}

#[test]
fn tokens_with_digits_become_variables() {
    let (pattern, variables) = split_of(b"GET /v1/users/42?id=ab3f took 17ms \xe2\x9c\x93 ok");
    assert_eq!(pattern, b"GET /\x11/users/\x11?id=\x11 took \x11 \xe2\x9c\x93 ok");
    assert_eq!(variables, [b"v1".to_vec(), b"42".to_vec(), b"ab3f".to_vec(), b"17ms".to_vec()]);
}

#[test]
fn runs_that_cross_blocks_are_one_variable() {
    for length in 0..200 {
        for digit in 0..length {
            let mut body = vec![b'x'; length];
            body[digit] = b'7';
            assert_lossless(&body);
            body.push(b' ');
            body.splice(0..0, *b"- ");
            assert_lossless(&body);
        }
    }
}

#[test]
fn hundred_thousand_slots_round_trip() {
    let body = b"1 ".repeat(100_000);
    assert_lossless(&body);
    assert_lossless(&b"a7".repeat(500_000));
    assert_lossless(&[SLOT_BYTE; 1000]);
}

#[test]
fn hashes_are_stable() {
    assert_eq!(PatternHash::of(b"").to_string(), "d9265cc53bb2b9ae6131b78f753823cd");
    assert_eq!(PatternHash::of(b"user \x11 logged in").to_string(), "71e8c378fcffd6f8dce2324fa3149338");
}

fn bodies() -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![
        4 => prop::sample::select(b"0123456789".to_vec()),
        4 => prop::sample::select(b"abzAZ".to_vec()),
        4 => prop::sample::select(b" /:@[`{.-".to_vec()),
        2 => prop::sample::select(vec![SLOT_BYTE, ESCAPE_BYTE, 0x0f, 0x12, 0x90, 0x91]),
        1 => any::<u8>(),
    ];
    // The kernel stops at the first escape.
    let plain = prop::sample::select(b"09azAZ/:@[`{\x0f\x12\x7f\x80\x90\xff".to_vec());
    let bodies = [byte.boxed(), plain.boxed(), any::<u8>().boxed()];
    prop::strategy::Union::new(bodies.map(|byte| prop::collection::vec(byte, 0..300)))
}

proptest! {
    #[test]
    fn arbitrary_bodies_round_trip(body in bodies()) {
        assert_lossless(&body);
    }

    #[test]
    fn arbitrary_bytes_parse_as_pattern(pattern in bodies()) {
        let slots = slot_count(&pattern);
        let mut out = Vec::new();
        join(&pattern, &[], std::iter::repeat_n(0..0, slots), &mut out);
        prop_assert!(out.len() <= pattern.len());
    }
}

/// Splits and rejoins all lines, and returns the number of distinct patterns.
fn patterns_of(lines: &[siltstone_testkit::Line]) -> usize {
    let mut patterns = std::collections::HashSet::new();
    let (mut parts, mut joined) = (Split::default(), Vec::new());
    for line in lines {
        let body = line.body.as_bytes();
        split(body, &mut parts);
        joined.clear();
        join(parts.pattern(), body, parts.ranges(), &mut joined);
        assert_eq!(joined, body);
        patterns.insert(PatternHash::of(parts.pattern()));
    }
    patterns.len()
}

#[test]
fn lines_round_trip_and_share_patterns() {
    let patterns = patterns_of(&siltstone_testkit::own_lines(20_000));
    assert!(patterns < 4_000, "{patterns} patterns");
}

#[test]
#[ignore = "needs shared/data/logs.jsonl.gz"]
fn real_lines_round_trip() {
    let real = siltstone_testkit::real_lines("logs.jsonl.gz", 10_000);
    let patterns = patterns_of(&real.lines);
    if real.is_whole() {
        assert_eq!((real.lines.len(), patterns), (237_764, 12_836));
    }
}
