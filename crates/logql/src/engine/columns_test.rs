//! Parsing on slots must match the evaluator on whole lines.

use crate::*;
use proptest::prelude::*;
use proptest::sample::select;
use siltstone_core::pattern::{Alphabet, Split, split};

/// Returns the labels of a line unless it must be parsed, and the slots that were read.
fn labels_of(wanted: &WantedLabels, line: &[u8]) -> Option<(Vec<Option<String>>, Vec<u32>)> {
    let mut parts = Split::default();
    split(line, &mut parts);
    let template = SlotParser::new(wanted).unwrap().template(parts.pattern(), &[])?;
    read(&template, wanted.names.len(), &Vec::from_iter(parts.variables(line)))
}

fn read(
    template: &SlotTemplate,
    cells: usize,
    variables: &[&[u8]],
) -> Option<(Vec<Option<String>>, Vec<u32>)> {
    let mut slots = template.numbers().to_vec();
    slots.iter().all(|slot| variables[*slot as usize].iter().all(u8::is_ascii_digit)).then_some(())?;
    let label = |cell| {
        let (own, _) = template.slots(cell);
        slots.extend(own);
        let append = |slot, out: &mut Vec<u8>| {
            assert!(own.contains(&slot), "slot {slot} was not named");
            out.extend(variables[slot as usize]);
        };
        Some(template.value(cell, &append, &mut Vec::new())?.map(String::from))
    };
    Some(((0..cells).map(label).collect::<Option<_>>()?, slots))
}

#[test]
fn paths_lead_into_arrays_and_escapes_are_decoded() {
    let wanted =
        wanted(r#"| json a="list[1].b", b="list[2]", list, text"#, &["a", "b", "list", "text", ERROR_LABEL]);
    let pattern = b"{\"list\":[\x11],\"text\":\"\x11\"}";
    let template = SlotParser::new(&wanted).unwrap().template_with_values(pattern, false, &[0]).unwrap();
    let (labels, _) = read(&template, 5, &[br#"1,{"b":"x\ty"}"#, br"\u00e9\n"]).unwrap();
    assert_eq!(
        Vec::from_iter(labels.iter().map(Option::as_deref)),
        [Some("x\ty"), None, Some(r#"[1,{"b":"x\ty"}]"#), Some("é\n"), None]
    );
}

fn wanted(parsers: &str, names: &[&str]) -> WantedLabels {
    WantedLabels { parsers: parsers.to_owned(), names: names.iter().map(|name| (*name).to_owned()).collect() }
}

/// Generates JSON and logfmt lines with variables in every awkward position, occasionally corrupted.
fn tricky_line() -> impl Strategy<Value = Vec<u8>> {
    let names = select(vec!["a", "b", "a.b", "a_b", "p99", "p50", " a", r"\u0061", "é", ""]);
    let values = r#"5 -0.50 007 1e5 1e-5 1x 1.2.3 5é true null x "" "5ms" "a1-b2" "é5" "\u0035" "\n5" "\\5" "\"5" "\x5" [1,2x] {"b":7} {"b":"v2"}"#;
    let pairs = prop::collection::vec((names, select(values.split(' ').collect::<Vec<_>>())), 0..5);
    let damage = prop::collection::vec(
        (any::<prop::sample::Index>(), select(b"\"\\{}[ =,5\x10\x11\xff\xc3".to_vec())),
        0..2,
    );
    (pairs, any::<bool>(), damage).prop_map(|(pairs, is_json, damage)| {
        let pair = |(name, value): &(&str, &str)| {
            if is_json { format!("\"{name}\":{value}") } else { format!("{name}={value}") }
        };
        let pairs: Vec<String> = pairs.iter().map(pair).collect();
        let mut line =
            if is_json { format!("{{{}}}", pairs.join(",")) } else { pairs.join(" ") }.into_bytes();
        damage.into_iter().for_each(|(at, byte)| line.insert(at.index(line.len() + 1), byte));
        line
    })
}

#[test]
fn a_label_is_read_in_its_own_slots_and_numbers_are_checked() {
    let wanted = wanted("| json", &["took"]);
    let found = labels_of(&wanted, br#"{"id":"f00-b4","size":17,"took":"2.5s","user":"u7"}"#);
    assert_eq!(found, Some((vec![Some("2.5s".to_owned())], vec![2, 3, 4])));
    assert_eq!(
        labels_of(&wanted, br#"{"size":17x,"took":"2.5s"}"#),
        None,
        "it has the pattern of JSON, and is none"
    );
    assert!(labels_of(&wanted, b"GET /cart/17 took 5ms").unwrap().1.is_empty());
}

#[test]
fn a_word_in_brackets_is_not_an_array() {
    assert_eq!(labels_of(&wanted(r#"| json a="[0]""#, &["a"]), b"[worker1] started"), None);
}

#[test]
fn long_pipeline_keeps_record_width_bounded() {
    for (parser, width) in [("", 16), ("| json", 3 * 3)] {
        let stages: String = (0..30).map(|number| format!("{parser} | a{number} > 1 ")).collect();
        let Ok(Query::Log(query)) = parse(&format!(r#"{{app="a"}} | json {stages}"#)) else {
            panic!("{stages}")
        };
        assert_eq!(SlotParser::new(query.column_plan().unwrap().wanted()).unwrap().width(), width);
    }
}

#[test]
fn captures_need_lines_only_if_a_slot_may_have_a_delimiter() {
    let parser = SlotParser::new(&wanted(r#"| pattern `<_> "-" <_> <ms> <_>`"#, &["ms"])).unwrap();
    let slots = |second: &str| {
        let alphabets = ["-/", second].map(|text| text.bytes().collect());
        let template = parser.template_of_captures(b"\"GET \x11\" \"-\" \x11 \x11 -", &alphabets)?;
        Some(template.slots(0).0.to_vec())
    };
    assert_eq!([slots("-"), slots(" ")], [Some(vec![2]), None]);
    let is_decided = |delimiter: &str, pattern: &str| {
        let parser = SlotParser::new(&wanted(&format!("| pattern `<a>{delimiter}`"), &["a"])).unwrap();
        parser.template_of_captures(pattern.as_bytes(), &[]).is_some()
    };
    assert!(is_decided(" ms", "\x11 ms") && !is_decided("ms", "\x11 ms"));
    assert!(is_decided(&"-".repeat(64), "x") && !is_decided(&"-".repeat(65), "x"));
    assert!(!is_decided(" ", &"x".repeat(129)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_500))]

    #[test]
    fn captures_on_slots_match_those_on_lines(
        parts in prop::collection::vec((r"[n \\-]{1,2}|é|7", any::<bool>()), 0..9),
        expression in "[n-]?<[a_]>([n -]{1,3}<[ab_]>){0,2}[ -]<b>-?",
    ) {
        let parser = SlotParser::new(&wanted(&format!("| pattern `{expression}`"), &["a", "b"])).unwrap();
        let line: String = parts.iter().map(|(text, _)| text.as_str()).collect();
        let pattern: String = parts.iter().map(|part| if part.1 { "\x11" } else { &part.0 }).collect();
        let values = Vec::from_iter(parts.iter().filter(|part| part.1).map(|part| part.0.as_bytes()));
        let alphabets = Vec::from_iter(values.iter().map(|value| Alphabet::from_iter(value.to_vec())));
        let mut expected = vec![None; 2];
        parser.parse(&line, &mut |cell, text| _ = expected[cell].get_or_insert_with(|| text.to_owned()));
        if let Some(template) = parser.template_of_captures(pattern.as_bytes(), &alphabets) {
            prop_assert_eq!(read(&template, 2, &values).unwrap().0, expected);
        }
    }

    #[test]
    fn slot_labels_match_line_parser(
        line in tricky_line(),
        parser in select(vec!["| json", r#"| json a, b="a.b""#, r#"| json a="b[0]""#, "| logfmt",
            "| logfmt --strict --keep-empty", r#"| logfmt a="p99""#]),
        last in select(vec!["a_b", "_", "b_b", "p99"]),
    ) {
        let names = [ERROR_LABEL, "a", "b", last];
        let Ok(Query::Log(query)) = parse(&format!(r#"{{app=""}} {parser}"#)) else { panic!("{parser}") };
        let entry = Entry { line: String::from_utf8_lossy(&line).into_owned(), ..Entry::default() };
        let expected = query.line(&entry).unwrap().parsed;
        if let Some((labels, _)) = labels_of(&wanted(parser, &names), &line) {
            prop_assert_eq!(
                [0, 1, 2, 3].map(|cell| labels[cell].as_deref()),
                names.map(|name| expected.get(name)),
                "{}",
                entry.line
            );
        }
    }
}
