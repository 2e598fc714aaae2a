//! The mapping from entries to Loki labels, defined only here.
//!
//! A stream has `namespace`, `deployment`, `pod` and `container` if known, the labels that the sender
//! supplied, and `service_name`. All other attributes are structured metadata, as is `detected_level`.
//! Entries that were not pushed as Loki streams also have the labels of `otlp`.

use super::otlp::{
    K8S_CONTAINER, K8S_DEPLOYMENT, K8S_NAMESPACE, K8S_POD, OTHER_WORKLOADS, OtlpAliases, SEVERITY_NUMBER,
    SEVERITY_TEXT, is_resource_label, unqualified,
};
use rustc_hash::FxHashSet;
use siltstone_core::entry::TENANT_ATTRIBUTE;
use siltstone_core::{Severity, Value};
use siltstone_logql::{Entry, Labels};
use siltstone_segment::StoredColumn;
use std::borrow::Cow;
use std::sync::Arc;

/// The attribute that lists the sender's label names, sorted and separated by commas. It is not exposed as a
/// label.
pub(crate) const SENT: &str = "loki.labels";

pub(crate) const NAMESPACE: &str = "namespace";
pub(crate) const DEPLOYMENT: &str = "deployment";
pub(crate) const POD: &str = "pod";
pub(crate) const CONTAINER: &str = "container";
pub(crate) const SERVICE: &str = "service_name";
pub(crate) const LEVEL: &str = "detected_level";

/// The service name of entries with no source information.
pub(crate) const UNKNOWN_SERVICE: &str = "unknown_service";

/// The level of entries that have none.
pub(crate) const UNKNOWN_LEVEL: &str = "unknown";

/// Body fields that supply the level if the entry has no severity. The first valid one is used.
pub(crate) const LEVEL_FIELDS: [&str; 4] = ["level", "severity", "lvl", "loglevel"];

/// The maximum number of interned label sets, which is many times the number in a typical result.
const SHARED_MAX: usize = 100_000;

/// The stored fields of an entry other than its body: all of them, or the requested subset.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct StoredFields {
    pub(crate) namespace: String,
    pub(crate) deployment: String,
    pub(crate) pod: String,
    pub(crate) container: String,
    pub(crate) severity: Severity,
    /// The severity parsed from the body, used if `severity` is unspecified.
    pub(crate) severity_of_line: Severity,
    /// Attribute names and their values as text.
    pub(crate) attributes: Vec<(String, String)>,
}

impl StoredFields {
    /// Builds the fields from the values of some columns.
    pub(crate) fn of_columns<'v>(
        namespace: &str,
        columns: &[StoredColumn],
        values: impl Iterator<Item = Option<&'v str>>,
    ) -> Self {
        let mut stored = Self { namespace: namespace.to_owned(), ..Self::default() };
        for (column, value) in columns.iter().zip(values).filter_map(|(column, value)| Some((column, value?)))
        {
            match column {
                StoredColumn::Deployment => stored.deployment = value.to_owned(),
                StoredColumn::Pod => stored.pod = value.to_owned(),
                StoredColumn::Container => stored.container = value.to_owned(),
                StoredColumn::Severity => {
                    stored.severity = value.parse().map_or(Severity::UNSPECIFIED, Severity::from_number)
                }
                StoredColumn::Attribute(name) => stored.attributes.push((name.clone(), value.to_owned())),
                StoredColumn::InBody(_) if stored.severity_of_line == Severity::UNSPECIFIED => {
                    stored.severity_of_line = severity_of_word(value)
                }
                StoredColumn::InBody(_) | StoredColumn::Pattern | StoredColumn::LineLength => {}
            }
        }
        stored
    }

    /// Returns an entry with the labels and the structured metadata, but without a time and a line.
    pub(crate) fn to_entry(&self, aliases: OtlpAliases) -> Entry {
        let (labels, metadata, implied) = self.labels(aliases);
        Entry { labels: Arc::new(labels), metadata, implied, ..Entry::default() }
    }

    /// Returns the labels of the stream, the structured metadata, and the names among them that a parsed
    /// field replaces.
    fn labels(&self, aliases: OtlpAliases) -> (Labels, Labels, Vec<&'static str>) {
        let sent = self.attributes.iter().find(|(name, _)| name == SENT).map(|(_, names)| names.as_str());
        let is_label = |name: &str| {
            sent.map_or_else(|| is_resource_label(name), |sent| sent.split(',').any(|other| other == name))
        };
        let aliases = if sent.is_none() { aliases } else { OtlpAliases::default() };
        let mut implied = Vec::new();
        if sent.is_some() || aliases.resource {
            implied
                .extend([NAMESPACE, DEPLOYMENT, POD, CONTAINER].into_iter().filter(|name| !is_label(name)));
        }
        let mut labels = Labels::new();
        labels.set(NAMESPACE, self.namespace.as_str());
        for (name, value) in [(DEPLOYMENT, &self.deployment), (POD, &self.pod), (CONTAINER, &self.container)]
        {
            if !value.is_empty() {
                labels.set(name, value.as_str());
            }
        }
        for (name, value) in
            self.attributes.iter().filter(|(name, value)| is_label(name) && !value.is_empty())
        {
            labels.set(label_name(name), value.as_str());
        }
        if aliases.resource {
            self.add_resource_aliases(&mut labels);
        }
        if labels.get(SERVICE).is_none() {
            let known =
                [&self.deployment, &self.container, &self.pod].into_iter().find(|name| !name.is_empty());
            labels.set(SERVICE, known.map_or(UNKNOWN_SERVICE, String::as_str));
        }
        let mut metadata = Labels::new();
        for (name, value) in self.attributes.iter().filter(|(name, value)| {
            name != SENT && name != TENANT_ATTRIBUTE && !is_label(name) && !value.is_empty()
        }) {
            let name = label_name(name);
            // If several names map to the same label name, the first wins. Metadata that repeats a label is
            // omitted.
            if metadata.get(&name).is_none() && labels.get(&name) != Some(value.as_str()) {
                metadata.set(name, value.as_str());
            }
        }
        let severity =
            if self.severity == Severity::UNSPECIFIED { self.severity_of_line } else { self.severity };
        if severity != Severity::UNSPECIFIED {
            metadata.set(LEVEL, severity.name());
        } else if metadata.get(LEVEL).is_none() && labels.get(LEVEL).is_none() {
            metadata.set(LEVEL, UNKNOWN_LEVEL);
        }
        if aliases.severity && self.severity != Severity::UNSPECIFIED {
            for (name, value) in [
                (SEVERITY_TEXT, self.severity.name().to_ascii_uppercase()),
                (SEVERITY_NUMBER, self.severity.number().to_string()),
            ] {
                if metadata.get(name).is_none() {
                    metadata.set(name, value);
                    implied.push(name);
                }
            }
        }
        (labels, metadata, implied)
    }

    fn add_resource_aliases(&self, labels: &mut Labels) {
        let is_other_kind = self
            .attributes
            .iter()
            .any(|(name, value)| *value == self.deployment && OTHER_WORKLOADS.contains(&name.as_str()));
        let deployment = if is_other_kind { "" } else { &self.deployment };
        for (name, value) in [
            (K8S_NAMESPACE, unqualified(&self.namespace)),
            (K8S_DEPLOYMENT, deployment),
            (K8S_POD, &self.pod),
            (K8S_CONTAINER, &self.container),
        ] {
            if !value.is_empty() && labels.get(name).is_none() {
                labels.set(name, value);
            }
        }
    }
}

/// Converts an attribute name to a label name: letters, digits and `_`, not starting with a digit.
pub(crate) fn label_name(name: &str) -> Cow<'_, str> {
    let first = name.starts_with(|first: char| first.is_ascii_digit()).then_some('_');
    if first.is_none() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return name.into();
    }
    first
        .into_iter()
        .chain(name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' }))
        .collect()
}

/// Parses a level word from a body.
pub(crate) fn severity_of_word(word: &str) -> Severity {
    Severity::of_word(word.trim()).unwrap_or_default()
}

fn severity_of_line(line: &[u8]) -> Severity {
    let words = LEVEL_FIELDS.iter().filter_map(|name| siltstone_line::field(line, name));
    words
        .map(|word| severity_of_word(&word.to_string()))
        .find(|severity| *severity != Severity::UNSPECIFIED)
        .unwrap_or_default()
}

/// Interns stream labels, so that the entries of a stream share them.
pub(crate) struct StreamInterner {
    known: FxHashSet<Arc<Labels>>,
    aliases: OtlpAliases,
}

impl StreamInterner {
    pub(crate) fn new(aliases: OtlpAliases) -> Self {
        Self { known: FxHashSet::default(), aliases }
    }

    pub(crate) fn entry_of(&mut self, entry: siltstone_core::Entry) -> Entry {
        let severity_of_line = if entry.severity == Severity::UNSPECIFIED {
            severity_of_line(&entry.body)
        } else {
            Severity::UNSPECIFIED
        };
        let stored = StoredFields {
            namespace: entry.namespace.into_owned(),
            deployment: entry.deployment.into_owned(),
            pod: entry.pod.into_owned(),
            container: entry.container.into_owned(),
            severity: entry.severity,
            severity_of_line,
            attributes: entry
                .attributes
                .into_iter()
                .map(|(name, value)| {
                    (name, if let Value::Str(text) = value { text } else { value.to_string() })
                })
                .collect(),
        };
        let (labels, metadata, implied) = stored.labels(self.aliases);
        let line = String::from_utf8(entry.body.into_owned())
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned());
        Entry {
            timestamp_ns: entry.timestamp_ns.unwrap_or_default(),
            labels: self.share(labels),
            metadata,
            implied,
            line,
        }
    }

    fn share(&mut self, labels: Labels) -> Arc<Labels> {
        if let Some(known) = self.known.get(&labels) {
            return Arc::clone(known);
        }
        if self.known.len() >= SHARED_MAX {
            self.known.clear();
        }
        let labels = Arc::new(labels);
        self.known.insert(Arc::clone(&labels));
        labels
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::Entry as StoredEntry;

    fn entry(attributes: &[(&str, &str)], deployment: &str, severity: Severity, body: &str) -> Entry {
        let entry = StoredEntry {
            namespace: "shop".into(),
            deployment: deployment.into(),
            severity,
            body: body.into(),
            attributes: attributes
                .iter()
                .map(|(name, value)| ((*name).to_owned(), Value::Str((*value).to_owned())))
                .collect(),
            ..StoredEntry::default()
        };
        StreamInterner::new(OtlpAliases::default()).entry_of(entry)
    }

    #[test]
    fn kubernetes_tags_are_labels_and_attributes_are_metadata() {
        let entry = entry(&[("http.route", "/cart"), ("service.name", "web")], "web", Severity::WARN, "x");
        assert_eq!(entry.labels.to_string(), r#"{deployment="web", namespace="shop", service_name="web"}"#);
        assert_eq!(entry.metadata.to_string(), r#"{detected_level="warn", http_route="/cart"}"#);
    }

    #[test]
    fn pushed_labels_are_returned_as_labels() {
        let sent = [("app", "web"), ("loki.labels", "app,job"), ("job", "logs"), ("trace", "f00")];
        let of_tenant = entry(&sent, "", Severity::UNSPECIFIED, "plain");
        assert_eq!(
            of_tenant.labels.to_string(),
            r#"{app="web", job="logs", namespace="shop", service_name="unknown_service"}"#
        );
        assert_eq!(of_tenant.metadata.to_string(), r#"{detected_level="unknown", trace="f00"}"#);
        let sent = [("loki.labels", "namespace,service_name"), ("service_name", "pay")];
        assert_eq!(
            entry(&sent, "", Severity::UNSPECIFIED, "").labels.to_string(),
            r#"{namespace="shop", service_name="pay"}"#
        );
    }

    #[test]
    fn level_falls_back_to_line_content() {
        let level =
            |severity, line: &str| entry(&[], "", severity, line).metadata.get(LEVEL).map(str::to_owned);
        assert_eq!(level(Severity::UNSPECIFIED, r#"{"level":"WARNING"}"#).as_deref(), Some("warn"));
        assert_eq!(level(Severity::UNSPECIFIED, "lvl=crit msg=x").as_deref(), Some("fatal"));
        assert_eq!(level(Severity::INFO, "level=error").as_deref(), Some("info"));
    }
}
