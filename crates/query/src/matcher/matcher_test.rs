use super::*;
use proptest::prelude::*;

fn is_wildcard_match(pattern: &[char], text: &[char]) -> bool {
    match pattern {
        [] => text.is_empty(),
        ['*', rest @ ..] => (0..=text.len()).any(|skipped| is_wildcard_match(rest, &text[skipped..])),
        [first, rest @ ..] => {
            text.first().is_some_and(|other| *first == '?' || other == first)
                && is_wildcard_match(rest, &text[1..])
        }
    }
}

fn distance(left: &[char], right: &[char]) -> usize {
    let ([a, ..], [b, ..]) = (left, right) else { return left.len() + right.len() };
    let replaced = usize::from(a != b) + distance(&left[1..], &right[1..]);
    let swapped = if left.get(1) == Some(b) && right.get(1) == Some(a) {
        1 + distance(&left[2..], &right[2..])
    } else {
        usize::MAX
    };
    replaced.min(swapped).min(1 + distance(&left[1..], right)).min(1 + distance(left, &right[1..]))
}

/// Folds the letters that the tests use.
fn plain(text: &str) -> Vec<char> {
    text.to_lowercase().replace('é', "e").chars().collect()
}

fn characters(text: &str) -> CharacterSet {
    let mut set = CharacterSet::default();
    set.extend(text.as_bytes());
    set
}

fn passes_filters(matcher: &Matcher, text: &str) -> bool {
    let has_text = text.to_lowercase().contains(str::from_utf8(matcher.required_text()).unwrap());
    matcher.may_match_characters(characters(text))
        && (!text.is_ascii() || (has_text && matcher.ascii_lengths().contains(&text.len())))
}

#[test]
fn only_a_text_of_every_match_is_required() {
    let found = [".+BEEF", "abc|def", "(abc)?1"].map(|pattern| Matcher::regex(pattern).unwrap());
    assert_eq!(found.each_ref().map(Matcher::required_text), [b"beef".as_slice(), b"", b""]);
}

proptest! {
    #[test]
    fn a_text_made_from_a_wildcard_passes_its_filters(pattern in "[aEks1*?]{0,12}", any in "[a1]{0,2}") {
        let text = pattern.replace('*', &any).replace('?', "B");
        prop_assert!(passes_filters(&Matcher::wildcard(&pattern).unwrap(), &text));
    }

    #[test]
    fn wildcards_match_as_by_backtracking(pattern in "[aeEéж1.*?]{0,5}", text in "[aAeÉéж1.]{0,5}") {
        let (matcher, expected) =
            (Matcher::wildcard(&pattern).unwrap(), is_wildcard_match(&plain(&pattern), &plain(&text)));
        prop_assert_eq!(matcher.is_match(&text), expected);
        prop_assert!(!expected || passes_filters(&matcher, &text));
    }

    #[test]
    fn no_text_makes_compiling_panic(pattern in r"[a(){}\[\]|*+?\\^$,0-9bpw-]{0,10}|\PC{0,8}") {
        for matcher in [Matcher::regex(&pattern), Matcher::wildcard(&pattern), Matcher::fuzzy(&pattern, 2)]
            .into_iter()
            .flatten()
        {
            prop_assert!(!matcher.is_match("0123456789ab") || matcher.may_match_hexadecimal());
            prop_assert!(!matcher.is_match("é") || matcher.may_match_characters(characters("é")));
        }
        drop(LineRegex::new(&pattern));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, ..ProptestConfig::default() })]

    #[test]
    fn fuzzy_words_match_within_their_edit_distance(
        word in "[abeéж]{0,5}",
        text in "[abBeéж]{0,5}",
        edits in 0..=EDITS_MAX,
    ) {
        let (matcher, expected) = (
            Matcher::fuzzy(&word, edits).unwrap(),
            distance(&plain(&word), &plain(&text)) <= usize::from(edits),
        );
        prop_assert_eq!(matcher.is_match(&text), expected);
        prop_assert!(!expected || passes_filters(&matcher, &text));
    }
}

#[test]
fn a_regular_expression_matches_whole_words_regardless_of_case_and_accents() {
    let matcher = Matcher::regex("time(out|d)|strasse").unwrap();
    let found = ["timeout", "TIMED", "tímed", "Straße", "time", "timeouts", "untimed"]
        .map(|word| matcher.is_match(word));
    assert_eq!(found, [true, true, true, true, false, false, false]);
}

#[test]
fn a_pattern_with_too_many_states_still_matches_exactly() {
    let matcher = Matcher::wildcard(&format!("*a{}", "?".repeat(24))).unwrap();
    assert!(matcher.start().is_none());
    assert!(
        matcher.is_match(&format!("xa{}", "b".repeat(24)))
            && !matcher.is_match(&format!("ax{}", "b".repeat(24)))
    );
}

#[test]
fn limits_are_errors() {
    assert_eq!(Matcher::regex(r"(\w{100}){100}"), Err(MatcherError::TooLarge));
    assert_eq!(LineRegex::new(r"(\w{100}){100}"), Err(MatcherError::TooLarge));
    assert_eq!(Matcher::regex(&r"[\w\W]".repeat(300)), Err(MatcherError::TooLong));
    assert_eq!(LineRegex::new(&"a".repeat(2_049)), Err(MatcherError::TooLong));
    assert!(LineRegex::new(r"key=\w{32}").unwrap().is_match(b"key=0123456789abcdef0123456789abcdef"));
    assert_eq!(Matcher::fuzzy("word", 3), Err(MatcherError::Fuzzy));
    assert_eq!(Matcher::fuzzy(&"a".repeat(64), 1), Err(MatcherError::Fuzzy));
    assert!(Matcher::fuzzy(&"a".repeat(63), 1).unwrap().is_match(&"a".repeat(64)));
    assert!(matches!(Matcher::regex("a)|(b"), Err(MatcherError::Syntax { .. })));
}

#[test]
fn only_patterns_that_fit_an_id_need_the_id_columns() {
    let found = ["*beef", "a?c*", "????????", "*exception", "ab?d", "ab?de", "1?z"]
        .map(|pattern| Matcher::wildcard(pattern).unwrap().may_match_hexadecimal());
    assert_eq!(found, [true, true, true, false, true, false, true]);
}

#[test]
fn a_line_expression_names_the_substrings_that_it_requires() {
    let required = |pattern: &str| {
        LineRegex::new(pattern)
            .unwrap()
            .required()
            .iter()
            .map(|needle| (needle.text.clone(), needle.ignores_case))
            .collect::<Vec<_>>()
    };
    assert_eq!(required(r"took \d+ms to connect"), [("ms to connect".to_owned(), false)]);
    assert_eq!(required("(?i)disk"), [("disk".to_owned(), true)]);
    assert_eq!(
        required("a(refused|timeout)+"),
        [("refused".to_owned(), false), ("timeout".to_owned(), false)]
    );
    assert_eq!((required("(refused)?x"), required("refused|.")), (vec![], vec![]));
}
