//! From the keys and values of one line or row to an entry: the mapping, the habits of loggers, the fallbacks and the refusals, for every format
//! alike.

mod given;
mod keys;
mod made;
mod shard;
mod tags;

pub(crate) use given::{Given, text_or_hexadecimal};
pub(crate) use keys::{Slot, is_near};
pub(crate) use made::{Made, Notes, Outer};

use crate::batch::RefusalReason;
use crate::input::SourceFacts;
use crate::limits::ENTRY_BYTES_MAX;
use crate::mapping::Field;
use crate::options::ImportOptions;
use keys::Keys;
use made::vector_of;
use shard::Shard;
use siltstone_core::{Entry, EntryVector, Severity, Value};
use siltstone_line::timestamp::Stamp;
use std::borrow::Cow;
use std::collections::HashMap;
use tags::{PathTags, deployment_of_pod};

/// Objects nested deeper than this are not flattened but kept as JSON text: it bounds the work, because each level is scanned once more, and no
/// human writes such a path.
pub(crate) const FLATTENED_LEVELS_MAX: usize = 16;

/// A record has one key for each field at most, with few exceptions.
const FOUND_USUAL: usize = 8;

/// Why a line or row gives no entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Refused {
    pub(crate) reason: RefusalReason,
    pub(crate) detail: String,
}

impl Refused {
    pub(crate) fn because(reason: RefusalReason) -> Self {
        Self { reason, detail: String::new() }
    }
}

/// An entry, or why there is none.
pub(crate) type Outcome = Result<Made, Refused>;

/// Makes entries of one source.
pub(crate) struct EntryMaker {
    keys: Keys,
    /// The mapping says which keys are the body: a record that has none of them is refused.
    is_body_mapped: bool,
    /// Every entry gets a vector, and need not have a body.
    has_vectors: bool,
    vector_columns: Option<Vec<String>>,
    /// Records are about log shards.
    is_of_shards: bool,
    /// Near which time the lines were written.
    reference_ns: Option<i64>,
    /// What entries get that bring no value of their own. Its body and attributes are empty.
    fallback: Entry,
}

impl EntryMaker {
    pub(crate) fn new(options: &ImportOptions, facts: &SourceFacts) -> Self {
        let tags = facts.path.as_deref().map(PathTags::of).unwrap_or_default();
        let given_or = |given: &str, told: &str| if given.is_empty() { told.to_owned() } else { given.to_owned() };
        let deployment = if options.pod.is_empty() { deployment_of_pod(&tags.pod).unwrap_or_default() } else { "" };
        let fallback = Entry {
            namespace: given_or(&options.namespace, &tags.namespace),
            deployment: given_or(&options.deployment, deployment),
            pod: given_or(&options.pod, &tags.pod),
            container: given_or(&options.container, &tags.container),
            severity: options.severity,
            ..Entry::default()
        };
        Self {
            keys: Keys::new(options),
            is_body_mapped: options.mapping.names(Field::Body),
            has_vectors: options.vectors.is_some(),
            vector_columns: options.vector_columns.clone(),
            is_of_shards: options.mapping.is_of_shards(),
            reference_ns: facts.reference_ns,
            fallback,
        }
    }

    /// Near which time a line was written, of which that time may be known.
    pub(crate) fn reference_ns(&self, written_ns: Option<i64>) -> Option<i64> {
        written_ns.or(self.reference_ns)
    }

    /// Whether entries that bring no namespace get one.
    pub(crate) const fn has_namespace(&self) -> bool {
        !self.fallback.namespace.is_empty()
    }

    /// An entry whose source is a body alone, with what that says of itself.
    pub(crate) fn entry_of_body(&self, body: &[u8], timestamp_ns: Option<i64>, severity: Option<Severity>, notes: Notes) -> Outcome {
        if self.fallback.namespace.is_empty() {
            return Err(Refused::because(RefusalReason::NamespaceMissing));
        }
        let severity = severity.unwrap_or(self.fallback.severity);
        // Most tags are empty, and a copy of nothing costs something.
        let copied = |tag: &str| if tag.is_empty() { String::new() } else { tag.to_owned() };
        let entry = Entry {
            namespace: copied(&self.fallback.namespace),
            deployment: copied(&self.fallback.deployment),
            pod: copied(&self.fallback.pod),
            container: copied(&self.fallback.container),
            timestamp_ns,
            severity,
            body: body.to_vec(),
            attributes: Vec::new(),
            vectors: Vec::new(),
        };
        Ok(Made::new(entry, notes))
    }

    /// The field that a key fills.
    pub(crate) fn field_of(&self, path: &str) -> Option<Field> {
        self.keys.find(path).map(|at| self.keys.get(at)).filter(|known| !known.is_weak()).map(|known| known.key.field)
    }

    /// The time and the severity among the fields of a line.
    pub(crate) fn time_and_severity<'f, F>(&self, fields: F, outer: &Outer) -> (Option<Stamp>, Option<Severity>)
    where
        F: Iterator<Item = (Cow<'f, str>, Given<'f>)>,
    {
        let (mut stamp, mut severity) = (None, None);
        for (name, value) in fields {
            let Some(known) = self.keys.find(&name).map(|at| self.keys.get(at)) else { continue };
            match known.key.field {
                Field::Timestamp if stamp.is_none() => stamp = known.timestamp(&value, outer.timestamp_ns, self.reference_ns),
                Field::Severity if severity.is_none() => severity = known.severity(&value),
                _ => {}
            }
            if stamp.is_some() && severity.is_some() {
                break;
            }
        }
        (stamp, severity)
    }

    /// Whether a list of floats of this name is a vector.
    pub(crate) fn takes_vector(&self, name: &str) -> bool {
        let is_chosen = self.vector_columns.as_ref().is_none_or(|columns| columns.iter().any(|column| column == name));
        is_chosen && !self.keys.is_mapped(name)
    }

    /// Whether a nested value under this key is taken whole, as text, and not flattened.
    pub(crate) fn takes_whole(&self, path: &str) -> bool {
        self.keys.find(path).map(|at| self.keys.get(at)).is_some_and(|known| known.key.field == Field::Body && known.is_mapped)
    }

    /// Begins to gather the keys and values of one source record, which was written at that time if it is known.
    pub(crate) fn gather<'a>(&'a self, written_ns: Option<i64>) -> Gather<'a> {
        Gather { maker: self, written_ns, found: Vec::with_capacity(FOUND_USUAL), attributes: Vec::new(), vectors: Vec::new(), bytes: 0 }
    }
}

/// A record as the source writes it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Record<'a> {
    /// An object: its names and values are all in the text, and queries find them there.
    Object(&'a str),
    /// A row, whose names stand elsewhere.
    Row(&'a str),
    /// No text.
    Typed,
}

/// The keys and values of one source record, on the way to an entry.
pub(crate) struct Gather<'a> {
    maker: &'a EntryMaker,
    written_ns: Option<i64>,
    /// The values of keys that fill fields.
    found: Vec<Found<'a>>,
    attributes: Vec<(String, Value)>,
    vectors: Vec<EntryVector>,
    /// Bytes of attributes so far.
    bytes: usize,
}

/// A value under a key that fills a field.
struct Found<'a> {
    /// The position of the key.
    at: usize,
    /// The key as the source writes it, where that differs.
    name: Option<Box<str>>,
    value: Given<'a>,
}

impl<'a> Gather<'a> {
    /// Where the value of a key belongs that fills a field.
    pub(crate) fn slot(&self, path: &str) -> Option<Slot> {
        self.maker.keys.slot(path)
    }

    /// Whether a nested value under this key is taken whole.
    pub(crate) fn takes_whole(&self, path: &str) -> bool {
        self.maker.takes_whole(path)
    }

    /// Takes the value of a key that fills a field. The last one wins where a source repeats a key.
    #[inline]
    pub(crate) fn fill(&mut self, slot: Slot, path: &str, value: Given<'a>) {
        let Slot { at, is_spelled_so } = slot;
        let is_same = |found: &&mut Found<'_>| found.at == at && found.name.as_deref() == (!is_spelled_so).then_some(path);
        match self.found.iter_mut().find(is_same) {
            Some(found) => found.value = value,
            None if is_spelled_so => self.found.push(Found { at, name: None, value }),
            None => self.found.push(Found { at, name: Some(path.into()), value }),
        }
    }

    /// Takes any other value.
    pub(crate) fn attribute(&mut self, path: &str, value: &Given<'_>) -> Result<(), Refused> {
        self.bytes += path.len() + value.bytes();
        if self.bytes > ENTRY_BYTES_MAX {
            let detail = format!("more than {ENTRY_BYTES_MAX} bytes when flattened");
            return Err(Refused { reason: RefusalReason::EntryTooLarge, detail });
        }
        self.attributes.push((path.to_owned(), value.to_value()));
        Ok(())
    }

    /// Takes a vector.
    pub(crate) fn vector(&mut self, field: &str, values: Vec<f32>) -> Result<(), Refused> {
        self.vectors.push(vector_of(field, values)?);
        Ok(())
    }

    /// Makes the entry. For each field the first key with a usable value wins; other values become attributes. Without a message, the record as it is
    /// written is the body.
    pub(crate) fn finish(mut self, record: Record<'_>) -> Outcome {
        let maker = self.maker;
        let mut found = std::mem::take(&mut self.found);
        found.sort_by_key(|found| found.at);
        let mut entry = Entry::default();
        let (mut body, mut severity, mut notes) = (None, None, Notes::default());
        let mut shard = Shard::default();
        for Found { at, name, value } in &mut found {
            let known = maker.keys.get(*at);
            match known.key.field {
                Field::Timestamp => match known.timestamp(value, self.written_ns, maker.reference_ns) {
                    Some(Stamp::At(ns)) if entry.timestamp_ns.is_none() => {
                        entry.timestamp_ns = Some(ns);
                        continue;
                    }
                    Some(Stamp::At(_)) | None => {}
                    Some(stamp) => {
                        notes.timestamp_unreadable = true;
                        notes.zone_unknown |= stamp == Stamp::UnknownZone;
                    }
                },
                Field::Severity => match known.severity(value) {
                    Some(told) if severity.is_none() => {
                        severity = Some(told);
                        continue;
                    }
                    told => notes.severity_unreadable |= told.is_none() && !known.is_weak(),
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
                        *place = value.take_text();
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
                place.push_str(fallback);
            }
        }
        if entry.namespace.is_empty() {
            return Err(Refused::because(RefusalReason::NamespaceMissing));
        }
        if maker.is_of_shards {
            let entry = Entry { severity: maker.fallback.severity, vectors: self.vectors, ..entry };
            return shard.into_entry(entry, self.attributes, notes).and_then(within_limit);
        }
        // A time or severity that is unreadable beside a readable one does no harm: it became an attribute.
        notes.timestamp_unreadable &= entry.timestamp_ns.is_none();
        notes.zone_unknown &= notes.timestamp_unreadable;
        notes.severity_unreadable &= severity.is_none();
        notes.has_severity = severity.is_some();
        entry.severity = severity.unwrap_or(maker.fallback.severity);
        let is_only_time_and_tags = !found.is_empty() && severity.is_none() && self.attributes.is_empty();
        entry.body = match (body, record) {
            (Some(body), _) => body,
            // What has a vector can be found by it: a reference to a shard of logs needs no body.
            (None, _) if maker.has_vectors || !self.vectors.is_empty() => Vec::new(),
            (None, Record::Object(line)) if !maker.is_body_mapped && !is_only_time_and_tags => {
                self.attributes.clear();
                line.as_bytes().to_vec()
            }
            (None, Record::Row(row)) if !maker.is_body_mapped => row.as_bytes().to_vec(),
            (None, _) => return Err(Refused::because(RefusalReason::BodyMissing)),
        };
        entry.vectors = self.vectors;
        entry.attributes = self.attributes;
        keep_last_of_each_name(&mut entry.attributes);
        within_limit(Made::new(entry, notes))
    }
}

fn within_limit(made: Made) -> Outcome {
    if made.bytes > ENTRY_BYTES_MAX {
        return Err(Refused { reason: RefusalReason::EntryTooLarge, detail: format!("{} bytes, more than {ENTRY_BYTES_MAX}", made.bytes) });
    }
    Ok(made)
}

/// Where a name is repeated, the last value stays, in its place.
fn keep_last_of_each_name(attributes: &mut Vec<(String, Value)>) {
    /// Up to here comparing each with each is faster than hashing.
    const PAIRWISE_MAX: usize = 16;
    let repeats = if attributes.len() <= PAIRWISE_MAX {
        (1..attributes.len()).any(|index| attributes[..index].iter().any(|(name, _)| *name == attributes[index].0))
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
