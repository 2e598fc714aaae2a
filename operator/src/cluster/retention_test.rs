use super::*;
use crate::cluster::ingest_rules::InvalidRules;
use crate::cluster::retention::wanted;
use serde_json::{Value, json};
use siltstone_access::kubernetes::KubernetesNamespace;
use siltstone_format::manifest::{MaskedValue, PendingRetention};
use std::sync::Arc;

const START: Timestamp = Timestamp::UNIX_EPOCH;

fn setting(key: &str, hours: u32) -> Setting {
    Setting { key: key.to_owned(), value: Retention::Hours(hours).encode() }
}

fn marker(key: &str, value: &[u8]) -> Setting {
    Setting { key: format!("{OPERATOR_MARKER_PREFIX}{key}"), value: value.to_vec() }
}

fn with_shop(uid: &str, is_terminating: bool) -> DesiredSettings {
    let namespaces =
        [("shop".to_owned(), KubernetesNamespace { uid: uid.to_owned(), created_at_ms: 0, is_terminating })]
            .into();
    DesiredSettings {
        namespaces,
        has_index_limits: true,
        are_shortenings_authorized: true,
        ..DesiredSettings::default()
    }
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

fn pending(previous: Option<u32>, target: u32) -> Setting {
    let pending =
        PendingRetention { previous: previous.map(Retention::Hours), effective_at_ms: 1_000, entries: 42 };
    let schedule = RetentionSchedule { target: Some(Retention::Hours(target)), pending: Some(pending) };
    Setting { key: "rt/shop".to_owned(), value: schedule.encode().unwrap() }
}

fn rules(actions: &[RuleAction]) -> Vec<u8> {
    let rule = |action: &RuleAction| IngestRule {
        name: action.as_str().to_owned(),
        query: "ping".to_owned(),
        action: action.clone(),
    };
    IngestRule::encode_all(&actions.iter().map(rule).collect::<Vec<_>>()).unwrap()
}

/// Returns the writes, except those of markers.
fn written(known: &[Setting], desired: &DesiredSettings) -> Vec<(String, Option<Vec<u8>>)> {
    let writes = plan(known, desired, START).writes.into_iter();
    writes.filter(|(key, _)| !key.starts_with(OPERATOR_MARKER_PREFIX)).collect()
}

fn removed(known: &[Setting], desired: &DesiredSettings) -> Vec<String> {
    written(known, desired).into_iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key).collect()
}

fn notices(known: &[Setting], desired: &DesiredSettings) -> String {
    plan(known, desired, START).notices.into_iter().map(|notice| notice.message).collect()
}

fn shop_wants(retention: &str) -> DesiredSettings {
    DesiredSettings {
        settings: wanted_of(&Value::Null, &[("shop", Some(retention))]),
        ..with_shop("one", false)
    }
}

#[test]
fn masks_stay_until_an_empty_list_and_inherited_rules_stay_whole() {
    let mask = || RuleAction::Mask(vec![MaskedValue::Email]);
    let stored = |actions: &[RuleAction]| {
        [marker("ik/shop", b"one"), Setting { key: "ik/shop".to_owned(), value: rules(actions) }]
    };
    let known = stored(&[RuleAction::Drop, mask()]);
    let live = with_shop("one", false);
    assert_eq!(written(&known, &live), [("ik/shop".to_owned(), Some(rules(&[mask()])))]);
    assert_eq!(written(&stored(&[mask()]), &live), []);
    assert!(notices(&stored(&[mask()]), &live).starts_with("namespace shop keeps masks"));
    assert_eq!(removed(&stored(&[RuleAction::Drop]), &live), ["ik/shop"]);

    let restored = with_shop("two", false);
    assert!(notices(&known, &restored).starts_with("namespace shop keeps ingest rules"));
    for desired in [restored, with_shop("one", true), DesiredSettings::default()] {
        assert_eq!(written(&known, &desired), [], "{desired:?}");
    }
    let cleared = DesiredSettings { cleared_rules: ["shop".to_owned()].into(), ..live };
    assert_eq!(removed(&known, &cleared), ["ik/shop"]);
}

#[test]
fn invalid_rules_keep_the_stored_ones_or_else_their_valid_masks() {
    let known = [marker("ik/shop", b"one"), Setting { key: "ik/shop".to_owned(), value: rules(&[]) }];
    let invalid_rules =
        [("shop".to_owned(), InvalidRules { valid_masks: Some(vec![7]), ..InvalidRules::default() })].into();
    let invalid = DesiredSettings { invalid_rules, ..with_shop("one", false) };
    assert_eq!(written(&[], &invalid), [("ik/shop".to_owned(), Some(vec![7]))]);
    assert_eq!(written(&known, &invalid), []);
}

#[test]
fn markers_come_first_and_the_default_last() {
    let desired = shop_wants("7d");
    let applied =
        [marker("rt/", MARKED), marker("rt/shop", b"one"), setting("rt/shop", 168), setting("rt/", 720)];
    assert_eq!(
        plan(&[setting("rt/", 24), setting("rt/by-hand", 24)], &desired, START).writes,
        applied.clone().map(|setting| (setting.key, Some(setting.value)))
    );
    assert_eq!(plan(&applied, &desired, START).writes, []);
}

#[test]
fn a_shorter_retention_is_left_to_an_indexer_and_reported_while_it_is_pending() {
    let desired = shop_wants("7d");
    assert_eq!(written(&[], &desired), []);
    assert_eq!(
        plan(&[], &desired, START).shortenings,
        [("shop".to_owned(), Retention::Hours(168)), (String::new(), Retention::Hours(720))]
    );
    let known = [setting("rt/", 720), pending(None, 168)];
    assert!(written(&known, &desired).is_empty() && plan(&known, &desired, START).shortenings.is_empty());
    assert!(notices(&known, &desired).contains("becomes 7d at 1970-01-01T00:00:01Z, which deletes up to 42"));
    assert_eq!(plan(&known, &desired, Timestamp::from_second(1).unwrap()).notices, []);
    let reverted = written(&known, &shop_wants("30d"));
    assert_eq!(reverted, [("rt/shop".to_owned(), Some(Retention::Hours(720).encode()))]);
}

#[test]
fn without_an_admission_policy_a_namespace_keeps_its_retention_even_if_the_default_is_shortened() {
    let desired = DesiredSettings { are_shortenings_authorized: false, ..shop_wants("1y") };
    assert_eq!(plan(&[], &desired, START).shortenings, [(String::new(), Retention::Hours(720))]);
    assert_eq!(written(&[], &desired), [("rt/shop".to_owned(), Some(Retention::Forever.encode()))]);
    assert!(notices(&[], &desired).ends_with("kubectl siltstone retention -n shop 365d"));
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
fn removing_a_resource_keeps_the_retention_and_undoes_a_pending_one() {
    let (known, live) = ([setting("rt/shop", 2_160), marker("rt/shop", b"one")], with_shop("one", false));
    for desired in [&live, &with_shop("one", true), &with_shop("two", false), &DesiredSettings::default()] {
        assert_eq!(plan(&known, desired, START).writes, [], "{desired:?}");
    }
    assert!(notices(&known, &live).starts_with("namespace shop keeps the retention 90d"));
    for previous in [None, Some(2_160)] {
        let restored = previous.map(|hours| Retention::Hours(hours).encode());
        let known = [pending(previous, 1), marker("rt/shop", b"one")];
        assert_eq!(written(&known, &live), [("rt/shop".to_owned(), restored)]);
    }
}

#[test]
fn index_limits_stay_until_the_index_resources_are_listed() {
    let known = ["wi/ default", "wT/bank"].map(|key| [marker(key, MARKED), setting(key, 1)]).concat();
    let [before, after] = [false, true]
        .map(|has_index_limits| DesiredSettings { has_index_limits, ..DesiredSettings::default() });
    assert_eq!(removed(&known, &before), ["wT/bank"]);
    assert_eq!(removed(&known, &after), ["wT/bank", "wi/ default"]);
    assert_eq!(removed(&known, &DesiredSettings { only: Some("shop".to_owned()), ..after }), ["wi/ default"]);
}

#[test]
fn an_unchanged_rule_keeps_the_query_that_an_earlier_release_stored() {
    let value = |query: &str| {
        let rule = IngestRule { name: "ok".to_owned(), query: query.to_owned(), action: RuleAction::Drop };
        IngestRule::encode_all(&[rule]).unwrap()
    };
    let key = RuleSource::Resource.key("shop");
    let known = [Setting { key: key.clone(), value: value("status=200") }, marker(&key, b"uid")];
    for (query, is_written) in [("status=200", false), ("status=204", true)] {
        let [name, action, query] = ["ok", "drop", query].map(str::to_owned);
        let rule = siltstone_rules::RuleDefinition { name, action, query, ..Default::default() };
        let settings = [(key.clone(), value(&IngestRule::try_from(rule).unwrap().query))].into();
        let desired = DesiredSettings { settings, ..with_shop("uid", false) };
        assert_eq!(written(&known, &desired).len(), usize::from(is_written));
    }
}
