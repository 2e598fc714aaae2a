//! Applies the import options to entries from the exports of Siltstone, Loki and OTLP.

use super::{EntryFactory, EntryResult, ParseNotes, ParsedEntry, RecordRejection, within_limit};
use crate::batch::LineRejectionReason;
use siltstone_core::{Entry, Severity, Value};

impl EntryFactory {
    /// Returns whether Siltstone's exports are recognized. A user who maps the body or selects vectors has
    /// described the records instead.
    pub(crate) const fn reads_own_exports(&self) -> bool {
        !self.is_body_mapped && !self.is_of_shards && self.vector_columns.is_none()
    }

    /// A flag takes precedence over a label, as it does over a shipper's keys. The replaced value becomes an
    /// attribute, named as Prometheus does.
    pub(crate) fn entry_of_export(&self, mut entry: Entry) -> EntryResult {
        for (name, tag, given) in [
            ("exported_namespace", &mut entry.namespace, &self.fallback.namespace),
            ("exported_deployment", &mut entry.deployment, &self.fallback.deployment),
            ("exported_pod", &mut entry.pod, &self.fallback.pod),
            ("exported_container", &mut entry.container, &self.fallback.container),
        ] {
            if !given.is_empty() && tag != given {
                let replaced = std::mem::replace(tag, given.clone());
                entry.attributes.extend(
                    (!replaced.is_empty()).then(|| (name.to_owned(), Value::Str(replaced.into_owned()))),
                );
            }
        }
        if entry.namespace.is_empty() {
            return Err(RecordRejection::because(LineRejectionReason::NamespaceMissing));
        }
        if entry.severity == Severity::UNSPECIFIED {
            entry.severity = self.fallback.severity;
        }
        within_limit(ParsedEntry::new(entry, ParseNotes { is_alone: true, ..ParseNotes::default() }))
    }
}
