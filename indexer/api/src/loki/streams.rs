//! Converts pushed streams to entries.
//!
//! Stream labels map to the fixed fields of an entry where possible, and to attributes of the same name otherwise. `loki.labels` records which
//! names were labels, so that queries see them as labels again. Structured metadata becomes attributes.
//!
//! Sources: Loki's documentation, "Ingest logs" and `discover_service_name` in "Grafana Loki configuration parameters".

use siltstone_core::{Entry, Severity, Value};
use siltstone_ingest::{IncomingEntry, IngestError, REQUEST_BYTES_MAX};

/// The attribute that lists a stream's label names, sorted and separated by commas.
const LABELS: &str = "loki.labels";

/// The labels that supply an entry's namespace, workload, pod and container. Collectors use different names; the first one present is used.
const NAMESPACES: [&str; 4] = ["namespace", "kubernetes_namespace_name", "k8s_namespace_name", "kubernetes_namespace"];
const DEPLOYMENTS: [&str; 5] = ["deployment", "k8s_deployment_name", "kubernetes_deployment_name", "app", "app_kubernetes_io_name"];
const PODS: [&str; 4] = ["pod", "kubernetes_pod_name", "k8s_pod_name", "pod_name"];
const CONTAINERS: [&str; 4] = ["container", "kubernetes_container_name", "k8s_container_name", "container_name"];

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

/// The labels, structured metadata and body fields that supply the severity.
const LEVELS: [&str; 7] = ["detected_level", "level", "severity", "severity_text", "lvl", "log.level", "log_level"];

/// Name-value pairs.
pub(super) type Pairs = Vec<(String, String)>;

/// Lines with the same labels, as they were pushed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct PushedStream {
    pub(super) labels: Pairs,
    pub(super) lines: Vec<PushedLine>,
}

/// A line, and its structured metadata.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct PushedLine {
    pub(super) timestamp_ns: Option<i64>,
    pub(super) text: Vec<u8>,
    pub(super) metadata: Pairs,
}

/// Converts every line of a request, in order. `tenant` is the namespace of streams that have none.
///
/// # Errors
/// [`IngestError::TooLarge`] if copying the labels to every line would use too much memory.
pub(super) fn arrivals_of(streams: Vec<PushedStream>, tenant: &str) -> Result<Vec<IncomingEntry>, IngestError> {
    let mut arrivals = Vec::new();
    let mut bytes = 0_usize;
    for PushedStream { labels, lines } in streams {
        let shared = shared_of(labels, tenant);
        let text: usize = shared.attributes.iter().map(|(name, value)| name.len() + text_len(value)).sum();
        bytes = bytes.saturating_add((text + size_of_val(shared.attributes.as_slice())).saturating_mul(lines.len()));
        if bytes > REQUEST_BYTES_MAX {
            return Err(IngestError::TooLarge { bytes, bytes_max: REQUEST_BYTES_MAX });
        }
        arrivals.extend(lines.into_iter().map(|line| IncomingEntry::from(entry_of(&shared, line))));
    }
    Ok(arrivals)
}

fn text_len(value: &Value) -> usize {
    if let Value::Str(text) = value { text.len() } else { 0 }
}

/// Builds the fields shared by all entries of a stream.
fn shared_of(mut labels: Pairs, tenant: &str) -> Entry {
    // A label with an empty value is treated as absent.
    labels.retain(|(_, value)| !value.is_empty());
    if value_of(&labels, &[SERVICE]).is_none()
        && let Some(service) = value_of(&labels, &SERVICES).map(str::to_owned)
    {
        labels.push((SERVICE.to_owned(), service));
    }
    let tag = |names: &[&str]| value_of(&labels, names).unwrap_or_default().to_owned();
    let mut entry = Entry {
        namespace: value_of(&labels, &NAMESPACES).unwrap_or(tenant).to_owned(),
        deployment: tag(&DEPLOYMENTS),
        pod: tag(&PODS),
        container: tag(&CONTAINERS),
        severity: severity_of(&labels),
        ..Entry::default()
    };
    let mut names: Vec<&str> = labels.iter().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    let names = names.join(",");
    // A label named like a fixed field needs no attribute.
    let has_place = |name: &str| [NAMESPACES[0], DEPLOYMENTS[0], PODS[0], CONTAINERS[0]].contains(&name);
    let attributes = labels.into_iter().filter(|(name, _)| !has_place(name)).map(|(name, value)| (name, Value::Str(value)));
    entry.attributes = attributes.chain([(LABELS.to_owned(), Value::Str(names))]).collect();
    entry
}

fn entry_of(shared: &Entry, line: PushedLine) -> Entry {
    let mut entry = shared.clone();
    let of_metadata = severity_of(&line.metadata);
    if of_metadata != Severity::UNSPECIFIED {
        entry.severity = of_metadata;
    } else if entry.severity == Severity::UNSPECIFIED {
        entry.severity = severity_in(&line.text);
    }
    // A line's metadata cannot override a stream label.
    let is_free = |name: &str| !shared.attributes.iter().any(|(known, _)| known == name);
    entry.attributes.extend(line.metadata.into_iter().filter(|(name, _)| is_free(name)).map(|(name, value)| (name, Value::Str(value))));
    entry.timestamp_ns = line.timestamp_ns;
    entry.body = line.text;
    entry
}

/// Returns the value of the first of these names that is present.
fn value_of<'a>(pairs: &'a [(String, String)], names: &[&str]) -> Option<&'a str> {
    names.iter().find_map(|name| pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str()))
}

fn severity_of(pairs: &[(String, String)]) -> Severity {
    value_of(pairs, &LEVELS).map_or(Severity::UNSPECIFIED, |word| Severity::from_name(word.trim()))
}

/// Parses the severity from the fields of a line.
fn severity_in(line: &[u8]) -> Severity {
    let fields = siltstone_line::fields(line);
    let levels = LEVELS.iter().filter_map(|level| fields.iter().find(|(name, _)| name == level));
    levels.map(|(_, value)| Severity::from_name(&value.to_string())).find(|severity| *severity != Severity::UNSPECIFIED).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(pairs: &[(&str, &str)]) -> Pairs {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn one(labels: &[(&str, &str)], text: &str, metadata: &[(&str, &str)]) -> Entry {
        let line = PushedLine { timestamp_ns: Some(7), text: text.into(), metadata: pairs(metadata) };
        arrivals_of(vec![PushedStream { labels: pairs(labels), lines: vec![line] }], "tenant").expect("one line").remove(0).entry
    }

    fn attribute<'a>(entry: &'a Entry, name: &str) -> Option<&'a str> {
        entry
            .attributes
            .iter()
            .find(|(known, _)| known == name)
            .and_then(|(_, value)| if let Value::Str(text) = value { Some(text.as_str()) } else { None })
    }

    #[test]
    fn labels_become_places_and_attributes_and_are_known_as_labels() {
        let entry =
            one(&[("namespace", "shop"), ("pod", "web-1"), ("app", "web"), ("stream", "stderr"), ("empty", "")], "hello", &[("trace", "f00")]);
        assert_eq!((entry.namespace.as_str(), entry.deployment.as_str(), entry.pod.as_str(), entry.container.as_str()), ("shop", "web", "web-1", ""));
        assert_eq!(attribute(&entry, LABELS), Some("app,namespace,pod,service_name,stream"));
        assert_eq!((attribute(&entry, "service_name"), attribute(&entry, "trace"), attribute(&entry, "pod")), (Some("web"), Some("f00"), None));
        assert_eq!((entry.timestamp_ns, entry.body.as_slice()), (Some(7), b"hello".as_slice()));
    }

    #[test]
    fn a_namespace_is_named_by_a_label_or_else_by_the_tenant() {
        assert_eq!(one(&[("job", "x")], "", &[]).namespace, "tenant");
        assert_eq!(one(&[("kubernetes_namespace_name", "bank")], "", &[]).namespace, "bank");
        assert_eq!(attribute(&one(&[("job", "x")], "", &[]), LABELS), Some("job,service_name"), "the tenant is no label");
    }

    #[test]
    fn how_bad_a_line_is_stands_in_metadata_labels_or_the_line() {
        let severity = |labels: &[(&str, &str)], text: &str, metadata: &[(&str, &str)]| one(labels, text, metadata).severity;
        assert_eq!(severity(&[("level", "warn")], "level=info", &[("detected_level", "error")]), Severity::ERROR);
        assert_eq!(severity(&[("level", "warn")], "level=info", &[]), Severity::WARN);
        assert_eq!(severity(&[], r#"{"severity":"ERROR"}"#, &[]), Severity::ERROR);
        assert_eq!(severity(&[], "level=info msg=hello", &[]), Severity::INFO);
        assert_eq!(severity(&[], "an error", &[]), Severity::UNSPECIFIED);
    }

    #[test]
    fn labels_of_too_many_lines_are_refused_before_they_take_memory() {
        let lines = vec![PushedLine::default(); 100_000];
        let stream = PushedStream { labels: vec![("long".to_owned(), "x".repeat(10_000))], lines };
        assert!(matches!(arrivals_of(vec![stream], "shop"), Err(IngestError::TooLarge { .. })));
    }
}
