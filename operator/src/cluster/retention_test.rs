use super::*;
use serde_json::{Value, json};

const START: Timestamp = Timestamp::UNIX_EPOCH;

fn setting(key: &str, hours: u32) -> Setting {
    Setting { key: key.to_owned(), value: Retention::Hours(hours).encode() }
}

fn marker(key: &str, value: &[u8]) -> Setting {
    Setting { key: format!("{NOTED}{key}"), value: value.to_vec() }
}

fn with_shop(uid: &str, is_terminating: bool) -> DesiredSettings {
    let namespaces =
        [("shop".to_owned(), KubernetesNamespace { uid: uid.to_owned(), created_at_ms: 0, is_terminating })]
            .into();
    DesiredSettings { namespaces, has_index_limits: true, ..DesiredSettings::default() }
}

fn wanted_of(bounds: &Value, retentions: &[(&str, Option<&str>)]) -> Settings {
    let resource = |kind, namespace, spec| {
        json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": kind,
        "metadata": {"name": "default", "namespace": namespace}, "spec": spec})
    };
    let cluster = resource(
        "SearchCluster",
        "obs",
        json!({"store": {"bucket": "b"}, "retention": "30d", "namespaces": bounds}),
    );
    let namespaces = retentions
        .iter()
        .map(|(name, retention)| resource("LogNamespace", name, json!({"retention": retention})));
    let namespaces: Vec<_> =
        namespaces.map(|namespace| Arc::new(serde_json::from_value(namespace).unwrap())).collect();
    wanted(&serde_json::from_value(cluster).unwrap(), &namespaces).unwrap()
}

/// Returns the keys that are removed immediately, and those that are removed after the delay.
fn removed(known: &[Setting], desired: &DesiredSettings) -> [Vec<String>; 2] {
    let mut missing_since = MissingSince::new();
    [START, START + REMOVAL_DELAY].map(|now| {
        let changes = changes(known, desired, &mut missing_since, now).into_iter();
        changes
            .filter(|(key, value)| value.is_none() && !key.starts_with(NOTED))
            .map(|(key, _)| key)
            .collect()
    })
}

#[test]
fn ingest_rules_outlast_a_mistake_and_their_namespace_but_not_its_successor() {
    let known = [marker("ik/shop", b"one"), setting("ik/shop", 1)];
    let invalid_rules =
        [("shop".to_owned(), InvalidRules { valid_masks: Some(vec![7]), ..InvalidRules::default() })].into();
    let invalid = DesiredSettings { invalid_rules, ..with_shop("one", false) };
    let written = |known: &[Setting]| changes(known, &invalid, &mut MissingSince::new(), START).pop();
    assert_eq!([written(&[]), written(&known)], [Some(("ik/shop".to_owned(), Some(vec![7]))), None]);
    let (none, rules) = (Vec::<String>::new(), vec!["ik/shop".to_owned()]);
    for (desired, expected) in [
        (invalid.clone(), &none),
        (with_shop("one", true), &none),
        (DesiredSettings::default(), &none),
        (with_shop("one", false), &rules),
        (with_shop("two", false), &rules),
    ] {
        assert_eq!(&removed(&known, &desired)[1], expected, "{desired:?}");
    }
}

#[test]
fn markers_come_first_and_the_default_last() {
    let desired = DesiredSettings {
        settings: wanted_of(&Value::Null, &[("shop", Some("7d")), ("web", None)]),
        ..with_shop("one", false)
    };
    let applied =
        [marker("rt/", MARKED), marker("rt/shop", b"one"), setting("rt/shop", 168), setting("rt/", 720)];
    let changes = |known: &[Setting]| changes(known, &desired, &mut MissingSince::new(), START);
    assert_eq!(
        changes(&[setting("rt/", 24), setting("rt/by-hand", 24)]),
        applied.clone().map(|setting| (setting.key, Some(setting.value)))
    );
    assert_eq!(changes(&applied), []);
}

#[test]
fn a_namespace_gets_the_nearest_retention_within_the_bounds() {
    let retentions = [("brief", Some("1h")), ("long", Some("999y")), ("shop", Some("2w"))];
    let shown = |bounds| {
        let settings = wanted_of(&bounds, &retentions).into_iter();
        settings
            .map(|(key, value)| format!("{key}={}", Retention::decode(&value).unwrap()))
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(shown(json!({})), "rt/=30d rt/brief=1h rt/long=forever rt/shop=14d");
    let bounded =
        "retention-bound/max=20d retention-bound/min=7d rt/=30d rt/brief=7d rt/long=20d rt/shop=14d";
    assert_eq!(shown(json!({"minRetention": "7d", "maxRetention": "20d"})), bounded);
    assert!(
        shown(json!({"minRetention": "60d", "maxRetention": "20d"}))
            .ends_with("rt/brief=60d rt/long=60d rt/shop=60d")
    );
}

#[test]
fn retention_is_removed_only_while_its_namespace_exists() {
    let known = [setting("rt/shop", 2_160), marker("rt/shop", b"one")];
    let (never, late, immediately) = ([0, 0], [0, 1], [1, 1]);
    let versions = [("shop".to_owned(), (None, Some(2)))].into();
    for (what, desired, expected) in [
        ("it is deleted", DesiredSettings::default(), never),
        ("it is terminating", with_shop("one", true), never),
        ("it was recreated", with_shop("two", false), never),
        (
            "it is not watched",
            DesiredSettings { only: Some("bank".to_owned()), ..with_shop("one", false) },
            never,
        ),
        ("only the LogNamespace is deleted", with_shop("one", false), late),
        ("only the field is removed", DesiredSettings { versions, ..with_shop("one", false) }, immediately),
    ] {
        assert_eq!(removed(&known, &desired).map(|keys| keys.len()), expected, "{what}");
    }
    assert_eq!(
        removed(&[marker("rt/shop", MARKED)], &with_shop("one", false))[1],
        ["rt/shop"],
        "an older operator recorded no UID"
    );
}

#[test]
fn index_limits_stay_until_the_index_resources_are_listed() {
    let known = [marker("wi/ default", MARKED), marker("wT/bank", MARKED)];
    let [before, after] = [false, true]
        .map(|has_index_limits| DesiredSettings { has_index_limits, ..DesiredSettings::default() });
    assert_eq!(removed(&known, &before)[0], ["wT/bank"]);
    assert_eq!(removed(&known, &after)[0], ["wT/bank", "wi/ default"]);
    assert_eq!(
        removed(&known, &DesiredSettings { only: Some("shop".to_owned()), ..after })[0],
        ["wi/ default"]
    );
}
