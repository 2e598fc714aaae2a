//! Grouped counts by value and time: every layout of the same rows must match an oracle that reads whole entries.

use crate::common::generate::{Case, Row, case};
use crate::common::referee::{self, Match};
use crate::differential::arrangements;
use proptest::prelude::*;
use proptest::sample::select;
use siltstone_core::Value;
use siltstone_core::pattern::{PatternHash, Split, split};
use siltstone_segment::{GroupColumn, GroupCounts};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Groups with their row count in each time interval.
type Groups = BTreeMap<Vec<Option<String>>, Vec<u64>>;

const SECOND: i64 = 1_000_000_000;

fn columns() -> impl Strategy<Value = Vec<GroupColumn>> {
    let column = select(vec![
        GroupColumn::Deployment,
        GroupColumn::Pod,
        GroupColumn::Container,
        GroupColumn::Severity,
        GroupColumn::Attribute("code".to_owned()),
        GroupColumn::Attribute("error".to_owned()),
        GroupColumn::Attribute("none".to_owned()),
        GroupColumn::InBody("level".to_owned()),
        GroupColumn::InBody("code".to_owned()),
        GroupColumn::InBody("k8s.co".to_owned()),
        GroupColumn::Pattern,
    ]);
    prop::collection::vec(column, 0..4)
}

fn cuts() -> impl Strategy<Value = Vec<i64>> {
    let cut = prop_oneof![4 => (0_i64..13).prop_map(|second| second * SECOND), 1 => select(vec![i64::MIN, i64::MAX, 1, 5 * SECOND + 1])];
    prop::collection::btree_set(cut, 2..6).prop_map(|cuts| cuts.into_iter().collect())
}

fn text_of(value: &Value) -> String {
    if *value == Value::Float(0.0) { "0".to_owned() } else { value.to_string() }
}

fn value_of(column: &GroupColumn, row: &Row) -> Option<String> {
    let tag = |index: usize| Some(row.tags[index].to_owned()).filter(|tag| !tag.is_empty());
    match column {
        GroupColumn::Deployment => tag(0),
        GroupColumn::Pod => tag(1),
        GroupColumn::Container => tag(2),
        GroupColumn::Severity => Some(row.severity.to_string()),
        GroupColumn::Attribute(name) => row.attributes.iter().rev().find(|(other, _)| other == name).map(|(_, value)| text_of(value)),
        GroupColumn::InBody(name) => siltstone_line::field(&row.body, name).as_ref().map(text_of),
        GroupColumn::Pattern => {
            let mut parts = Split::default();
            split(&row.body, &mut parts);
            Some(PatternHash::of(parts.pattern()).to_string())
        }
    }
}

fn expected(case: &Case, columns: &[GroupColumn], cuts: &[i64]) -> Groups {
    let mut groups = Groups::new();
    for Match { position, row } in referee::matching(case) {
        let time_ns = position.timestamp_ns;
        let is_in = |part: &[i64]| part[0] <= time_ns && (time_ns < part[1] || (time_ns == i64::MAX && part[1] == time_ns));
        let Some(part) = cuts.windows(2).position(is_in) else { continue };
        let values = columns.iter().map(|column| value_of(column, row)).collect();
        groups.entry(values).or_insert_with(|| vec![0; cuts.len() - 1])[part] += 1;
    }
    groups
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn groups_of_all_arrangements_are_those_of_the_referee(case in case(), columns in columns(), cuts in cuts()) {
        let expected = expected(&case, &columns, &cuts);
        for (name, sources) in arrangements(&case) {
            let mut counts = GroupCounts::new(columns.clone(), cuts.clone(), usize::MAX);
            for source in &sources {
                source.count_groups(&case.expr, &mut counts).expect("counts");
            }
            let found = counts.finish().expect("there is room for all");
            let texts = |values: Vec<Option<Arc<str>>>| values.into_iter().map(|value| value.map(|value| value.to_string())).collect();
            let found: Groups = found.into_iter().map(|(values, counts)| (texts(values), counts)).collect();
            prop_assert_eq!(&found, &expected, "{:?} of {}: {}", columns, name, case.expr);

            let names = sources.iter().filter_map(|source| source.attribute_names().expect("names")).flatten();
            let attributes = case.chunks.iter().flat_map(|chunk| &chunk.rows).flat_map(|(_, row)| &row.attributes);
            let (found, wanted): (BTreeSet<String>, BTreeSet<String>) = (names.collect(), attributes.map(|(name, _)| name.clone()).collect());
            prop_assert_eq!(found, wanted, "names of attributes of {}", name);
        }
    }
}
