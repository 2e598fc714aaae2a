//! Converts pushed streams to entries.
//!
//! Stream labels map to the fixed fields of an entry where possible, and to attributes of the same name
//! otherwise. `loki.labels` records which names were labels, so that queries see them as labels again.
//! Structured metadata becomes attributes.
//!
//! Sources: Loki's documentation, "Ingest logs" and `discover_service_name` in "Grafana Loki configuration
//! parameters".

use siltstone_core::{Entry, EntryAttributes, EntryBody, Severity, Tag, Value};
use siltstone_ingest::{IncomingEntry, IngestError, WriteMemory};

/// The attribute that lists a stream's label names, sorted and separated by commas.
const LABELS: &str = "loki.labels";

/// The labels that supply an entry's namespace, workload, pod and container. Collectors use different names;
/// the first one present is used. Structured metadata supplies those that no label does, except the
/// namespace.
const NAMESPACES: [&str; 5] = [
    "namespace",
    "kubernetes_namespace_name",
    "k8s_namespace_name",
    "kubernetes_namespace",
    "namespace_name",
];
const DEPLOYMENTS: [&str; 5] =
    ["deployment", "k8s_deployment_name", "kubernetes_deployment_name", "app", "app_kubernetes_io_name"];
const PODS: [&str; 4] = ["pod", "kubernetes_pod_name", "k8s_pod_name", "pod_name"];
const CONTAINERS: [&str; 4] =
    ["container", "kubernetes_container_name", "k8s_container_name", "container_name"];

/// The label that Logs Drilldown starts from, and its fallbacks.
const SERVICE: &str = "service_name";
const SERVICES: [&str; 13] = [
    "service",
    "app",
    "application",
    "name",
    "app_kubernetes_io_name",
    "container",
    "container_name",
    "k8s_container_name",
    "component",
    "workload",
    "job",
    "k8s_job_name",
    "kubernetes_container_name",
];

/// Lines with equal structured metadata, such as a level, share their attributes. A stream remembers only a
/// few variants, because metadata with an id never repeats.
const VARIANTS_MAX: usize = 8;

/// Larger metadata rarely repeats, and the memory of a request does not include the copy in a variant.
const VARIANT_BYTES_MAX: usize = 40;

/// Name-value pairs.
pub(super) type Pairs = Vec<(String, String)>;

/// Lines with the same labels, as they were pushed.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct PushedStream {
    pub(super) labels: Pairs,
    pub(super) lines: Vec<PushedLine>,
}

/// A line, and its structured metadata.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct PushedLine {
    pub(super) timestamp_ns: Option<i64>,
    pub(super) text: EntryBody,
    pub(super) metadata: Pairs,
}

/// Converts every line of a request, in order. The namespace of a stream without such a label stays empty.
///
/// # Errors
/// [`IngestError`] if copying the labels to every line would use too much memory.
pub(super) fn arrivals_of(
    streams: Vec<PushedStream>,
    now_ns: i64,
    memory: &mut WriteMemory,
) -> Result<Vec<IncomingEntry>, IngestError> {
    let mut arrivals = Vec::with_capacity(streams.iter().map(|stream| stream.lines.len()).sum());
    for PushedStream { labels, lines } in streams {
        let (shared, names) = shared_of(labels);
        memory.add((shared.memory_bytes() - size_of::<Entry>()).saturating_mul(lines.len()))?;
        let mut variants: Vec<(Pairs, Entry)> = Vec::new();
        arrivals.extend(lines.into_iter().map(|PushedLine { timestamp_ns, text, metadata }| {
            let fields = if metadata.is_empty() {
                shared.clone()
            } else if let Some((_, fields)) = variants.iter().find(|(known, _)| *known == metadata) {
                fields.clone()
            } else if variants.len() < VARIANTS_MAX && is_small(&metadata) {
                let mut fields = with_metadata(shared.clone(), &names, metadata.clone());
                fields.attributes = EntryAttributes::shared(fields.attributes.into_iter().collect());
                variants.push((metadata, fields.clone()));
                fields
            } else {
                with_metadata(shared.clone(), &names, metadata)
            };
            IncomingEntry::from(entry_of(fields, timestamp_ns, text, now_ns))
        }));
    }
    Ok(arrivals)
}

/// Converts one line as a push does, for imports of files that were exported from Loki.
#[must_use]
pub fn entry_of_loki_export(
    labels: Pairs,
    timestamp_ns: Option<i64>,
    text: Vec<u8>,
    metadata: Pairs,
    now_ns: i64,
) -> Entry {
    let (shared, names) = shared_of(labels);
    entry_of(with_metadata(shared, &names, metadata), timestamp_ns, text.into(), now_ns)
}

/// Returns the fields shared by all entries of a stream, and the sorted names of its labels.
fn shared_of(mut labels: Pairs) -> (Entry, Vec<String>) {
    // A label with an empty value is treated as absent.
    labels.retain(|(_, value)| !value.is_empty());
    if value_of(&labels, &[SERVICE]).is_none()
        && let Some(service) = value_of(&labels, &SERVICES).map(str::to_owned)
    {
        labels.push((SERVICE.to_owned(), service));
    }
    let tag =
        |names: &[&str]| value_of(&labels, names).map(|tag| Tag::Shared(tag.into())).unwrap_or_default();
    let mut entry = Entry {
        namespace: tag(&NAMESPACES),
        deployment: tag(&DEPLOYMENTS),
        pod: tag(&PODS),
        container: tag(&CONTAINERS),
        severity: severity_of(&labels).unwrap_or_default(),
        ..Entry::default()
    };
    let mut names: Vec<String> = labels.iter().map(|(name, _)| name.clone()).collect();
    names.sort_unstable();
    names.dedup();
    // A label named like a fixed field needs no attribute.
    let has_place = |name: &str| [NAMESPACES[0], DEPLOYMENTS[0], PODS[0], CONTAINERS[0]].contains(&name);
    let attributes = labels
        .into_iter()
        .filter(|(name, _)| !has_place(name))
        .map(|(name, value)| (name, Value::Str(value)));
    entry.attributes = EntryAttributes::shared(
        attributes.chain([(LABELS.to_owned(), Value::Str(names.join(",")))]).collect(),
    );
    (entry, names)
}

fn is_small(metadata: &[(String, String)]) -> bool {
    metadata.iter().map(|(name, value)| name.len() + value.len() + 1).sum::<usize>() <= VARIANT_BYTES_MAX
}

fn with_metadata(mut entry: Entry, labels: &[String], mut metadata: Pairs) -> Entry {
    entry.severity = severity_of(&metadata).unwrap_or(entry.severity);
    metadata.retain(|(name, value)| !value.is_empty() && name != LABELS);
    for (tag, names) in [
        (&mut entry.deployment, &DEPLOYMENTS[..]),
        (&mut entry.pod, &PODS),
        (&mut entry.container, &CONTAINERS),
    ] {
        if tag.is_empty() {
            *tag = value_of(&metadata, names).unwrap_or_default().into();
        }
    }
    for (mut name, value) in metadata {
        // As in Loki, metadata cannot override a stream label.
        if labels.binary_search(&name).is_ok() {
            name.push_str("_extracted");
        }
        entry.attributes.push((name, Value::Str(value)));
    }
    entry
}

fn entry_of(fields: Entry, timestamp_ns: Option<i64>, body: EntryBody, now_ns: i64) -> Entry {
    let mut entry = Entry { timestamp_ns, body, ..fields };
    siltstone_line::complete_entry(&mut entry, None, now_ns);
    entry
}

/// Returns the value of the first of these names that is present.
fn value_of<'a>(pairs: &'a [(String, String)], names: &[&str]) -> Option<&'a str> {
    names
        .iter()
        .find_map(|name| pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str()))
}

fn severity_of(pairs: &[(String, String)]) -> Option<Severity> {
    siltstone_line::severity_of_fields(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_NS: i64 = 1_772_000_000_000_000_000;

    fn pairs(pairs: &[(&str, &str)]) -> Pairs {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn one(labels: &[(&str, &str)], text: &str, metadata: &[(&str, &str)]) -> Entry {
        let line = PushedLine { timestamp_ns: Some(NOW_NS), text: text.into(), metadata: pairs(metadata) };
        arrivals_of(
            vec![PushedStream { labels: pairs(labels), lines: vec![line] }],
            NOW_NS,
            &mut WriteMemory::default(),
        )
        .expect("one line")
        .remove(0)
        .entry
    }

    fn attribute<'a>(entry: &'a Entry, name: &str) -> Option<&'a str> {
        entry
            .attributes
            .iter()
            .find(|(known, _)| known == name)
            .and_then(|(_, value)| if let Value::Str(text) = value { Some(text.as_str()) } else { None })
    }

    #[test]
    fn labels_become_tags_and_attributes_marked_as_labels() {
        let entry = one(
            &[("namespace", "shop"), ("pod", "web-1"), ("app", "web"), ("stream", "stderr"), ("empty", "")],
            "hello",
            &[("trace", "f00")],
        );
        assert_eq!(
            (
                entry.namespace.as_str(),
                entry.deployment.as_str(),
                entry.pod.as_str(),
                entry.container.as_str()
            ),
            ("shop", "web", "web-1", "")
        );
        assert_eq!(attribute(&entry, LABELS), Some("app,namespace,pod,service_name,stream"));
        assert_eq!(
            (attribute(&entry, "service_name"), attribute(&entry, "trace"), attribute(&entry, "pod")),
            (Some("web"), Some("f00"), None)
        );
        assert_eq!((entry.timestamp_ns, entry.body.as_slice()), (Some(NOW_NS), b"hello".as_slice()));
    }

    #[test]
    fn sharing_attributes_does_not_change_entries() {
        let labels = pairs(&[("namespace", "shop"), ("job", "web")]);
        let large = pairs(&[("trace_id", &"f".repeat(32))]);
        let mut variants = vec![large, Pairs::new(), pairs(&[("level", "warn")]), pairs(&[("job", "warn")])];
        variants.extend((0..VARIANTS_MAX).map(|pod| pairs(&[("pod", &pod.to_string())])));
        let lines = Vec::from_iter(["ERROR one", "two"].into_iter().flat_map(|text| {
            variants.iter().zip(NOW_NS..).map(move |(metadata, time_ns)| PushedLine {
                timestamp_ns: Some(time_ns),
                text: text.into(),
                metadata: metadata.clone(),
            })
        }));
        let alone = Vec::from_iter(lines.iter().cloned().map(|line| {
            entry_of_loki_export(labels.clone(), line.timestamp_ns, line.text.to_vec(), line.metadata, NOW_NS)
        }));
        let arrivals =
            arrivals_of(vec![PushedStream { labels, lines }], NOW_NS, &mut WriteMemory::default()).unwrap();
        let entries = Vec::from_iter(arrivals.into_iter().map(|arrival| arrival.entry));
        assert_eq!(entries, alone);
        let (first, second) = entries.split_at(variants.len());
        let is_shared = |at: usize| std::ptr::eq(&*first[at].attributes, &*second[at].attributes);
        let shared = Vec::from_iter((0..variants.len()).filter(|at| is_shared(*at)));
        assert_eq!(shared, Vec::from_iter(1..=VARIANTS_MAX + 1));
    }

    #[test]
    fn the_namespace_comes_only_from_a_label() {
        assert_eq!(one(&[("job", "x")], "", &[("namespace", "bank")]).namespace, "");
        for name in NAMESPACES {
            assert_eq!(one(&[(name, "bank")], "", &[]).namespace, "bank");
        }
    }

    #[test]
    fn metadata_supplies_missing_tags_and_is_renamed_where_a_label_has_its_name() {
        let metadata = [
            ("k8s_pod_name", "web-1"),
            ("k8s_deployment_name", "web"),
            ("container", "other"),
            ("job", "inner"),
        ];
        let entry = one(&[("container", "nginx"), ("job", "outer")], "", &metadata);
        assert_eq!(
            (entry.deployment.as_str(), entry.pod.as_str(), entry.container.as_str()),
            ("web", "web-1", "nginx")
        );
        let found = ["job", "job_extracted", "container_extracted"].map(|name| attribute(&entry, name));
        assert_eq!(found, [Some("outer"), Some("inner"), Some("other")]);
    }

    #[test]
    fn severity_comes_from_metadata_labels_or_line() {
        let severity = |labels: &[(&str, &str)], text: &str, metadata: &[(&str, &str)]| {
            one(labels, text, metadata).severity
        };
        assert_eq!(
            severity(&[("level", "warn")], "level=info", &[("detected_level", "error")]),
            Severity::ERROR
        );
        assert_eq!(severity(&[("level", "warn")], "level=info", &[]), Severity::WARN);
        assert_eq!(severity(&[], r#"{"severity":"ERROR"}"#, &[]), Severity::ERROR);
        assert_eq!(severity(&[], "level=info msg=hello", &[]), Severity::INFO);
        assert_eq!(severity(&[], "ERROR disk full", &[]), Severity::ERROR);
        assert_eq!(severity(&[], "an error", &[]), Severity::UNSPECIFIED);
    }

    #[test]
    fn excessive_label_expansion_is_rejected_before_allocation() {
        let lines = vec![PushedLine::default(); 100_000];
        let stream = PushedStream { labels: vec![("long".to_owned(), "x".repeat(10_000))], lines };
        assert!(matches!(
            arrivals_of(vec![stream], NOW_NS, &mut WriteMemory::default()),
            Err(IngestError::TooLarge { .. })
        ));
    }
}
