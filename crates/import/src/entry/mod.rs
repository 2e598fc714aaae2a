//! Builds an entry from the keys and values of one line or row. The mapping, logger conventions, defaults and
//! rejection rules are shared by all formats.

mod export;
mod keys;
mod parsed_entry;
mod shard;
mod source_value;
mod tags;

pub(crate) use keys::KeyMatch;
pub(crate) use parsed_entry::{LineEnvelope, ParseNotes, ParsedEntry};
pub(crate) use source_value::{SourceValue, text_or_hexadecimal};
pub(crate) use tags::PathTags;

use crate::batch::LineRejectionReason;
use crate::input::SourceMetadata;
use crate::limits::ENTRY_BYTES_MAX;
use crate::mapping::Field;
use crate::options::{DateOrder, ImportOptions, PushDecoders};
use keys::FieldKeys;
use parsed_entry::{vector_in, vector_of};
use shard::ShardFields;
use siltstone_core::{Entry, EntryVector, Severity, Value};
use siltstone_line::severity::implied_by_keys;
use siltstone_line::timestamp::ParsedTimestamp;
use siltstone_line::{HeaderKeys, LineContext};
use std::collections::HashMap;
use tags::deployment_of_pod;

/// Objects nested deeper than this are kept as JSON text instead of being flattened. This bounds the work,
/// because each level is scanned again, and such deep paths are not queried in practice.
pub(crate) const FLATTENED_LEVELS_MAX: usize = 16;

/// A record usually has at most one key per field.
const FOUND_USUAL: usize = 8;

/// Why a line or row was rejected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RecordRejection {
    pub(crate) reason: LineRejectionReason,
    pub(crate) detail: String,
}

impl RecordRejection {
    pub(crate) fn because(reason: LineRejectionReason) -> Self {
        Self { reason, detail: String::new() }
    }
}

/// An entry, or the reason for rejecting it.
pub(crate) type EntryResult = Result<ParsedEntry, RecordRejection>;

/// Builds the entries of one source.
pub(crate) struct EntryFactory {
    keys: FieldKeys,
    /// Whether the body is explicitly mapped. If so, a record with none of its keys is rejected.
    is_body_mapped: bool,
    /// Whether every entry gets a vector, which makes the body optional.
    has_vectors: bool,
    vector_columns: Option<Vec<String>>,
    /// Whether the records describe log shards.
    is_of_shards: bool,
    /// Whether the source is one container's log.
    is_container_log: bool,
    date_order: Option<DateOrder>,
    push_decoders: Option<PushDecoders>,
    /// The approximate time at which the lines were written.
    reference_ns: Option<i64>,
    /// Default field values. The body and attributes are empty.
    fallback: Entry,
}

impl EntryFactory {
    pub(crate) fn new(options: &ImportOptions, facts: &SourceMetadata) -> Self {
        Self::with_tags(options, facts, &facts.tags())
    }

    pub(crate) fn with_tags(options: &ImportOptions, facts: &SourceMetadata, tags: &PathTags) -> Self {
        let given_or =
            |given: &str, tag: &str| if given.is_empty() { tag.to_owned() } else { given.to_owned() };
        let deployment =
            if options.pod.is_empty() { deployment_of_pod(&tags.pod).unwrap_or_default() } else { "" };
        let fallback = Entry {
            namespace: given_or(&options.namespace, &tags.namespace).into(),
            deployment: given_or(&options.deployment, deployment).into(),
            pod: given_or(&options.pod, &tags.pod).into(),
            container: given_or(&options.container, &tags.container).into(),
            severity: options.severity,
            ..Entry::default()
        };
        Self {
            keys: FieldKeys::new(options, tags.is_container().then_some(&fallback)),
            is_container_log: tags.is_container(),
            date_order: options.date_order,
            push_decoders: options.push_decoders,
            is_body_mapped: options.mapping.names(Field::Body),
            has_vectors: options.vectors.is_some(),
            vector_columns: options.vector_columns.clone(),
            is_of_shards: options.mapping.is_of_shards(),
            reference_ns: facts.reference_ns,
            fallback,
        }
    }

    /// Returns the reference time for a line: its write time if known, otherwise that of the source.
    pub(crate) fn reference_ns(&self, written_ns: Option<i64>) -> Option<i64> {
        self.context(written_ns).reference()
    }

    /// Returns the context of a line with this write time.
    pub(crate) const fn context(&self, written_ns: Option<i64>) -> LineContext {
        LineContext { written_ns, reference_ns: self.reference_ns }
    }

    /// Returns whether there is a default namespace.
    pub(crate) fn has_namespace(&self) -> bool {
        !self.fallback.namespace.is_empty()
    }

    pub(crate) const fn is_container_log(&self) -> bool {
        self.is_container_log
    }

    pub(crate) const fn date_order(&self) -> Option<DateOrder> {
        self.date_order
    }

    pub(crate) const fn push_decoders(&self) -> Option<PushDecoders> {
        self.push_decoders
    }

    /// Returns whether the mapping names a key nested in this one.
    pub(crate) fn maps_within(&self, name: &str) -> bool {
        self.keys.maps_within(name)
    }

    /// Builds an entry from a bare body and the timestamp and severity detected in it.
    pub(crate) fn entry_of_body(
        &self,
        body: &[u8],
        timestamp_ns: Option<i64>,
        severity: Option<Severity>,
        notes: ParseNotes,
    ) -> EntryResult {
        if self.fallback.namespace.is_empty() {
            return Err(RecordRejection::because(LineRejectionReason::NamespaceMissing));
        }
        let severity = severity.unwrap_or(self.fallback.severity);
        // Most tags are empty, and even cloning an empty string has a cost.
        let copied = |tag: &str| if tag.is_empty() { String::new() } else { tag.to_owned() };
        let entry = Entry {
            namespace: copied(&self.fallback.namespace).into(),
            deployment: copied(&self.fallback.deployment).into(),
            pod: copied(&self.fallback.pod).into(),
            container: copied(&self.fallback.container).into(),
            timestamp_ns,
            severity,
            body: body.into(),
            attributes: Default::default(),
            vectors: Vec::new(),
        };
        Ok(ParsedEntry::new(entry, notes))
    }

    /// Returns the field that a key fills.
    pub(crate) fn field_of(&self, path: &str) -> Option<Field> {
        self.keys
            .find(path)
            .map(|at| self.keys.get(at))
            .filter(|known| !known.is_weak())
            .map(|known| known.key.field)
    }

    /// Returns the keys of timestamps and severities under the mapping.
    pub(crate) fn header_keys(&self) -> &dyn HeaderKeys {
        &self.keys
    }

    /// Returns whether the user chose the vector columns.
    pub(crate) const fn has_vector_columns(&self) -> bool {
        self.vector_columns.is_some()
    }

    /// Returns whether a list of floats with this name is imported as a vector.
    pub(crate) fn takes_vector(&self, name: &str) -> bool {
        let is_chosen =
            self.vector_columns.as_ref().is_none_or(|columns| columns.iter().any(|column| column == name));
        is_chosen && !self.keys.is_mapped(name)
    }

    /// Returns whether a nested value under this key is kept as text instead of being flattened.
    pub(crate) fn takes_whole(&self, path: &str) -> bool {
        self.keys
            .find(path)
            .map(|at| self.keys.get(at))
            .is_some_and(|known| known.key.field == Field::Body && known.is_mapped)
    }

    /// Starts collecting the keys and values of one record. `written_ns` is its write time, if known.
    pub(crate) fn gather<'a>(&'a self, written_ns: Option<i64>) -> RecordBuilder<'a> {
        RecordBuilder {
            maker: self,
            written_ns,
            found: Vec::with_capacity(FOUND_USUAL),
            attributes: Vec::new(),
            vectors: Vec::new(),
            bytes: 0,
        }
    }
}

/// The source text of a record.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RecordText<'a> {
    /// A JSON object. Its text contains all names and values, so queries can find them there.
    Object(&'a str),
    /// A table row. Its column names are not part of the text.
    Row(&'a str),
    /// A typed record without source text.
    Typed,
}

/// Collects the keys and values of one record and turns them into an entry.
pub(crate) struct RecordBuilder<'a> {
    maker: &'a EntryFactory,
    written_ns: Option<i64>,
    /// The values of keys that fill fields.
    found: Vec<FieldCandidate<'a>>,
    attributes: Vec<(String, Value)>,
    vectors: Vec<EntryVector>,
    /// The size of the attributes so far.
    bytes: usize,
}

/// A value under a key that fills a field.
struct FieldCandidate<'a> {
    /// The index of the key.
    at: usize,
    /// The key as spelled in the source, if different.
    name: Option<Box<str>>,
    value: SourceValue<'a>,
}

impl<'a> RecordBuilder<'a> {
    /// Looks up a key that fills a field.
    pub(crate) fn slot(&self, path: &str) -> Option<KeyMatch> {
        self.maker.keys.slot(path)
    }

    /// Returns whether a nested value under this key is kept as text.
    pub(crate) fn takes_whole(&self, path: &str) -> bool {
        self.maker.takes_whole(path)
    }

    /// Adds the value of a key that fills a field. If the key is repeated, the last value wins.
    #[inline]
    pub(crate) fn fill(&mut self, slot: KeyMatch, path: &str, value: SourceValue<'a>) {
        let KeyMatch { at, is_spelled_so } = slot;
        let is_same = |found: &&mut FieldCandidate<'_>| {
            found.at == at && found.name.as_deref() == (!is_spelled_so).then_some(path)
        };
        match self.found.iter_mut().find(is_same) {
            Some(found) => found.value = value,
            None if is_spelled_so => self.found.push(FieldCandidate { at, name: None, value }),
            None => self.found.push(FieldCandidate { at, name: Some(path.into()), value }),
        }
    }

    /// Adds any other value as an attribute, or as a vector if the user chose its key as one.
    pub(crate) fn attribute(&mut self, path: &str, value: &SourceValue<'_>) -> Result<(), RecordRejection> {
        if self
            .maker
            .vector_columns
            .as_ref()
            .is_some_and(|columns| columns.iter().any(|column| column == path))
        {
            let values = vector_in(path, value)?;
            return if values.is_empty() { Ok(()) } else { self.vector(path, values) };
        }
        self.bytes += path.len() + value.bytes();
        if self.bytes > ENTRY_BYTES_MAX {
            let detail = format!("more than {ENTRY_BYTES_MAX} bytes when flattened");
            return Err(RecordRejection { reason: LineRejectionReason::EntryTooLarge, detail });
        }
        self.attributes.push((path.to_owned(), value.to_value()));
        Ok(())
    }

    /// Adds a vector.
    pub(crate) fn vector(&mut self, field: &str, values: Vec<f32>) -> Result<(), RecordRejection> {
        self.vectors.push(vector_of(field, values)?);
        Ok(())
    }

    /// Builds the entry. For each field, the first key with a usable value wins; other values become
    /// attributes. If the record has no message, its source text becomes the body.
    pub(crate) fn finish(mut self, record: RecordText<'_>) -> EntryResult {
        let maker = self.maker;
        let mut found = std::mem::take(&mut self.found);
        found.sort_by_key(|found| found.at);
        let mut entry = Entry::default();
        let (mut body, mut severity, mut notes) = (None, None, ParseNotes::default());
        let mut shard = ShardFields::default();
        // GELF's message key identifies its numeric levels.
        let is_gelf = found.iter().any(|found| maker.keys.get(found.at).key.path == "short_message");
        for FieldCandidate { at, name, value } in &mut found {
            let known = maker.keys.get(*at);
            let has_key = |key: &str| {
                is_gelf && key == "short_message" || self.attributes.iter().any(|(name, _)| name == key)
            };
            match known.key.field {
                Field::Timestamp => match known.timestamp(value, self.written_ns, maker.reference_ns) {
                    Some(ParsedTimestamp::At(ns)) if entry.timestamp_ns.is_none() => {
                        entry.timestamp_ns = Some(ns);
                        continue;
                    }
                    Some(ParsedTimestamp::At(_)) | None => {}
                    Some(stamp) => {
                        notes.timestamp_unreadable = true;
                        notes.zone_unknown |= stamp == ParsedTimestamp::UnknownZone;
                    }
                },
                Field::Severity => match maker.keys.severity_of(
                    *at,
                    name.as_deref().unwrap_or(&known.key.path),
                    value,
                    &has_key,
                ) {
                    Some(parsed) if severity.is_none() => {
                        severity = Some(parsed);
                        continue;
                    }
                    parsed => notes.severity_unreadable |= parsed.is_none() && !known.is_weak(),
                },
                Field::Body if body.is_none() && known.is_body(value) => {
                    notes.is_raw = known.is_raw();
                    body = Some(value.take_body(known.is_mapped));
                    continue;
                }
                Field::Body => {}
                Field::Uri | Field::Bytes | Field::Start | Field::End => {
                    if shard.take(known, value, maker.reference_ns, &mut notes) {
                        continue;
                    }
                }
                Field::Namespace | Field::Deployment | Field::Pod | Field::Container => {
                    let place = match known.key.field {
                        Field::Namespace => &mut entry.namespace,
                        Field::Deployment => &mut entry.deployment,
                        Field::Pod => &mut entry.pod,
                        _ => &mut entry.container,
                    };
                    if place.is_empty() && value.is_scalar() {
                        *place = value.take_text().into();
                        continue;
                    }
                }
            }
            self.attribute(name.as_deref().unwrap_or(&known.key.path), value)?;
        }
        for (place, fallback) in [
            (&mut entry.namespace, &maker.fallback.namespace),
            (&mut entry.deployment, &maker.fallback.deployment),
            (&mut entry.pod, &maker.fallback.pod),
            (&mut entry.container, &maker.fallback.container),
        ] {
            if place.is_empty() {
                place.to_mut().push_str(fallback);
            }
        }
        if entry.namespace.is_empty() {
            return Err(RecordRejection::because(LineRejectionReason::NamespaceMissing));
        }
        if maker.is_of_shards {
            let entry = Entry { severity: maker.fallback.severity, vectors: self.vectors, ..entry };
            return shard.into_entry(entry, self.attributes, notes).and_then(within_limit);
        }
        let has_key = |key: &str| {
            found.iter().any(|found| maker.keys.get(found.at).key.path == key)
                || self.attributes.iter().any(|(name, _)| name == key)
        };
        let severity = severity.or_else(|| implied_by_keys(has_key));
        // An unparsable timestamp or severity is harmless if another one parsed: it became an attribute.
        notes.timestamp_unreadable &= entry.timestamp_ns.is_none();
        notes.zone_unknown &= notes.timestamp_unreadable;
        notes.severity_unreadable &= severity.is_none();
        notes.has_severity = severity.is_some();
        entry.severity = severity.unwrap_or(maker.fallback.severity);
        let is_only_time_and_tags = !found.is_empty() && severity.is_none() && self.attributes.is_empty();
        entry.body = match (body, record) {
            (Some(body), _) => body.into(),
            // An entry with a vector is searchable without a body, for example a reference to a log shard.
            (None, _) if maker.has_vectors || !self.vectors.is_empty() => Default::default(),
            (None, RecordText::Object(line)) if !maker.is_body_mapped && !is_only_time_and_tags => {
                self.attributes.clear();
                line.into()
            }
            (None, RecordText::Row(row)) if !maker.is_body_mapped => row.into(),
            (None, _) => return Err(RecordRejection::because(LineRejectionReason::BodyMissing)),
        };
        entry.vectors = self.vectors;
        entry.attributes = self.attributes.into();
        keep_last_of_each_name(&mut entry.attributes);
        within_limit(ParsedEntry::new(entry, notes))
    }
}

fn within_limit(made: ParsedEntry) -> EntryResult {
    if made.bytes > ENTRY_BYTES_MAX {
        return Err(RecordRejection {
            reason: LineRejectionReason::EntryTooLarge,
            detail: format!("{} bytes exceed the limit of {ENTRY_BYTES_MAX}", made.bytes),
        });
    }
    Ok(made)
}

/// Keeps only the last attribute of each name, in its original position.
fn keep_last_of_each_name(attributes: &mut Vec<(String, Value)>) {
    /// Up to this length, pairwise comparison is faster than hashing.
    const PAIRWISE_MAX: usize = 16;
    let repeats = if attributes.len() <= PAIRWISE_MAX {
        (1..attributes.len())
            .any(|index| attributes[..index].iter().any(|(name, _)| *name == attributes[index].0))
    } else {
        true
    };
    if !repeats {
        return;
    }
    let mut last = HashMap::with_capacity(attributes.len());
    for (index, (name, _)) in attributes.iter().enumerate() {
        last.insert(name.as_str(), index);
    }
    if last.len() == attributes.len() {
        return;
    }
    let mut stays = vec![false; attributes.len()];
    last.into_values().for_each(|index| stays[index] = true);
    let mut stays = stays.into_iter();
    attributes.retain(|_| stays.next().unwrap_or(false));
}

#[cfg(test)]
#[path = "entry_test.rs"]
mod tests;
