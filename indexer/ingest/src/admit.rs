//! Per-entry validation. Rejecting an entry does not affect the others in its request.
//!
//! Not handled here: write limits (`limits`), truncating oversized entries (`fit`), and appending.

use super::rejection::{RejectReason, RejectedEntry, shown};
use super::truncate::fit;
use crate::error::IngestError;
use crate::rules::RequestRules;
use rustc_hash::FxHashSet;
use siltstone_core::entry::{ID_ATTRIBUTE, SHARD_URI_ATTRIBUTE};
use siltstone_core::{
    DeleteScope, Entry, EntryAttributes, EntryFlags, EntryVector, Value, VectorFault, WriteScope,
};
use siltstone_format::manifest::{VECTOR_FIELD_LEN_MAX, VECTOR_FIELDS_MAX};

/// A timestamp more than this far ahead of arrival is flagged and stored in separate chunks (DESIGN section
/// 3, Time).
pub const FUTURE_NS_MAX: i64 = 3_600 * 1_000_000_000;

/// The maximum length of an id: that of an S3 key, with room for the scheme and the bucket.
pub(super) const ID_BYTES_MAX: usize = 2_048;

/// An accepted entry with its effective timestamp.
#[derive(Clone, PartialEq, Debug)]
pub struct AdmittedEntry {
    /// The entry. Its namespace is not empty, and the caller may write to it.
    pub entry: Entry,
    /// The entry's own timestamp or, flagged, the time of arrival.
    pub timestamp_ns: i64,
    /// Flags set during admission.
    pub flags: EntryFlags,
    /// Whether it has an id, which is then its last attribute.
    pub has_id: bool,
    /// Whether an existing entry with its id is kept instead of being replaced.
    pub is_insert: bool,
}

impl AdmittedEntry {
    pub(crate) fn id(&self) -> Option<&str> {
        match self.has_id.then(|| self.entry.attributes.last())?? {
            (_, Value::Str(id)) => Some(id),
            _ => None,
        }
    }

    /// Whether its id is its shard's URI. It then also replaces the entries of that shard that have no id.
    pub(crate) fn is_shard_update(&self) -> bool {
        self.id().is_some_and(|id| is_shard_uri(&self.entry, id))
    }
}

fn is_shard_uri(entry: &Entry, id: &str) -> bool {
    !id.is_empty()
        && entry
            .attributes
            .iter()
            .any(|(name, value)| name == SHARD_URI_ATTRIBUTE && matches!(value, Value::Str(uri) if uri == id))
}

/// An incoming entry before validation.
#[derive(Clone, PartialEq, Debug)]
pub struct IncomingEntry {
    /// The entry.
    pub entry: Entry,
    /// When a collector observed the entry. It replaces a missing timestamp and is stable across retries.
    pub observed_ns: Option<i64>,
    /// If not empty, the entry replaces the one with the same id in its namespace.
    pub id: String,
    /// Whether the entry is rejected instead if its id exists, as it is without permission to delete.
    pub is_insert: bool,
}

impl IncomingEntry {
    /// Whether it is meant to replace other entries, which requires permission to delete.
    #[must_use]
    pub const fn is_update(&self) -> bool {
        !self.id.is_empty() && !self.is_insert
    }
}

/// The permissions of a sender.
#[derive(Clone, Debug)]
pub struct WritePermissions {
    /// The namespaces that it may write to.
    pub writes: WriteScope,
    /// Needed only if an entry [is an update](IncomingEntry::is_update).
    pub deletes: Option<DeleteScope>,
}

impl WritePermissions {
    fn may_delete(&self, namespace: &str) -> bool {
        self.deletes.as_ref().is_some_and(|scope| scope.may_delete(namespace))
    }
}

impl From<WriteScope> for WritePermissions {
    fn from(writes: WriteScope) -> Self {
        Self { writes, deletes: None }
    }
}

impl From<Entry> for IncomingEntry {
    fn from(entry: Entry) -> Self {
        Self { entry, observed_ns: None, id: String::new(), is_insert: false }
    }
}

/// The accepted entries of a request, with their positions, and the rejected ones. Both keep their order.
pub(crate) type AdmittedAndRejected = (Vec<(usize, AdmittedEntry)>, Vec<RejectedEntry>);

/// Entries that a rule discards are in neither list.
pub(crate) fn admit<I>(
    permissions: &WritePermissions,
    rules: &mut RequestRules<'_>,
    arrivals: I,
    arrived_ns: i64,
) -> Result<AdmittedAndRejected, IngestError>
where
    I: IntoIterator<Item = IncomingEntry>,
{
    let arrivals = arrivals.into_iter();
    let mut admitted = Vec::with_capacity(arrivals.size_hint().0);
    let mut rejections = Vec::new();
    for (index, mut arrival) in arrivals.enumerate() {
        if let Some(reason) = rejection_reason(permissions, &arrival.entry, &arrival.id) {
            // Rejections are logged with their deployment, which is not masked yet.
            if rules.has_rules_for(&arrival.entry.namespace) {
                arrival.entry.deployment.to_mut().clear();
            }
            rejections.push(RejectedEntry::new(index, &arrival.entry, reason));
            continue;
        }
        // Before truncation, which could leave a part of a value that no mask recognizes.
        if !rules.keeps(&mut arrival, arrived_ns.wrapping_add(index as i64))? {
            continue;
        }
        let IncomingEntry { mut entry, observed_ns, id, is_insert } = arrival;
        keep_last_of_each_name(&mut entry.attributes);
        fit(&mut entry);
        let has_id = !id.is_empty();
        let is_insert = has_id && (is_insert || !permissions.may_delete(&entry.namespace));
        if has_id {
            // Added last, so that it is neither truncated nor moved to the overflow.
            entry.attributes.retain(|(name, _)| name != ID_ATTRIBUTE);
            entry.attributes.push((ID_ATTRIBUTE.to_owned(), Value::Str(id)));
        }
        let (timestamp_ns, flags) = stamp(entry.timestamp_ns, observed_ns, arrived_ns);
        admitted.push((index, AdmittedEntry { entry, timestamp_ns, flags, has_id, is_insert }));
    }
    Ok((admitted, rejections))
}

fn rejection_reason(permissions: &WritePermissions, entry: &Entry, id: &str) -> Option<RejectReason> {
    if entry.namespace.is_empty() {
        return Some(RejectReason::MissingNamespace);
    }
    if !permissions.writes.may_write(&entry.namespace) {
        return Some(RejectReason::NotAllowed(shown(&entry.namespace)));
    }
    // This also removes entries that were written without an id, and so without consent to be replaced.
    if is_shard_uri(entry, id) && !permissions.may_delete(&entry.namespace) {
        return Some(RejectReason::ReplaceNotAllowed(shown(&entry.namespace)));
    }
    if id.len() > ID_BYTES_MAX {
        return Some(RejectReason::IdTooLong(id.len()));
    }
    vector_rejection_reason(&entry.vectors)
}

pub(super) fn vector_rejection_reason(vectors: &[EntryVector]) -> Option<RejectReason> {
    if vectors.len() > VECTOR_FIELDS_MAX {
        return Some(RejectReason::TooManyVectors(vectors.len()));
    }
    vectors.iter().find_map(|EntryVector { field, values }| {
        if field.is_empty() || field.len() > VECTOR_FIELD_LEN_MAX {
            return Some(RejectReason::VectorFieldName(field.len()));
        }
        VectorFault::of(values).map(|fault| RejectReason::Vector(field.clone(), fault))
    })
}

/// If an attribute name is repeated, the last value wins.
fn keep_last_of_each_name(attributes: &mut EntryAttributes) {
    /// Up to this many names, pairwise comparison is faster than hashing.
    const FEW: usize = 32;
    let repeats = if attributes.len() <= FEW {
        attributes
            .iter()
            .enumerate()
            .any(|(at, (name, _))| attributes[at + 1..].iter().any(|(later, _)| later == name))
    } else {
        let mut seen = FxHashSet::default();
        attributes.iter().any(|(name, _)| !seen.insert(name.as_str()))
    };
    if !repeats {
        return;
    }
    let mut seen = FxHashSet::default();
    let mut kept: EntryAttributes =
        std::mem::take(attributes).into_iter().rev().filter(|(name, _)| seen.insert(name.clone())).collect();
    kept.reverse();
    *attributes = kept;
}

fn stamp(own_ns: Option<i64>, observed_ns: Option<i64>, arrived_ns: i64) -> (i64, EntryFlags) {
    let timestamp_ns = own_ns.or(observed_ns).unwrap_or(arrived_ns);
    let observed = if own_ns.is_none() { EntryFlags::TIMESTAMP_OBSERVED } else { 0 };
    let future = if timestamp_ns > arrived_ns.saturating_add(FUTURE_NS_MAX) {
        EntryFlags::TIMESTAMP_FUTURE
    } else {
        0
    };
    (timestamp_ns, EntryFlags(observed | future))
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{NamespaceSet, Principal};

    fn scope() -> WritePermissions {
        let (principal, shop) =
            (Principal("test".to_owned()), NamespaceSet::Only(["shop".to_owned()].into()));
        WritePermissions {
            writes: WriteScope::from_authenticator(principal.clone(), shop.clone()),
            deletes: Some(DeleteScope::from_authenticator(principal, shop)),
        }
    }

    fn without_rules(
        scope: &WritePermissions,
        arrivals: impl IntoIterator<Item = IncomingEntry>,
        arrived_ns: i64,
    ) -> AdmittedAndRejected {
        let cache = Default::default();
        super::admit(scope, &mut RequestRules::new(&cache, Default::default()), arrivals, arrived_ns).unwrap()
    }

    fn admit(
        scope: &WritePermissions,
        entries: Vec<Entry>,
        arrived_ns: i64,
    ) -> (Vec<AdmittedEntry>, Vec<RejectedEntry>) {
        let (admitted, rejections) =
            without_rules(scope, entries.into_iter().map(IncomingEntry::from), arrived_ns);
        (admitted.into_iter().map(|(_, admitted)| admitted).collect(), rejections)
    }

    #[test]
    fn attributes_stay_shared_until_they_change() {
        let attributes = EntryAttributes::shared(vec![("app".to_owned(), Value::Str("cart".to_owned()))]);
        let arrival = |id: &str| IncomingEntry {
            id: id.to_owned(),
            ..Entry { attributes: attributes.clone(), ..entry("shop") }.into()
        };
        let (admitted, _) = without_rules(&scope(), [arrival("a"), arrival("")], 9);
        assert_eq!((admitted[0].1.entry.attributes.len(), attributes.len()), (2, 1));
        assert_eq!(admitted[1].1.entry.attributes.as_ptr(), attributes.as_ptr());
    }

    fn entry(namespace: &str) -> Entry {
        Entry {
            namespace: namespace.into(),
            body: b"hello".into(),
            timestamp_ns: Some(5),
            ..Entry::default()
        }
    }

    #[test]
    fn rejected_entries_do_not_block_others() {
        let of_web = Entry { deployment: "web".into(), ..entry("bank") };
        let (admitted, rejections) =
            admit(&scope(), vec![entry(""), entry("shop"), of_web, entry("shop")], 9);
        assert_eq!(admitted.len(), 2);
        let reported: Vec<_> = rejections
            .iter()
            .map(|rejection| {
                (
                    rejection.index,
                    rejection.reason.code(),
                    rejection.namespace.as_str(),
                    rejection.deployment.as_str(),
                )
            })
            .collect();
        assert_eq!(reported, [(0, "missing_namespace", "", ""), (2, "not_allowed", "bank", "web")]);
    }

    #[test]
    fn replacing_a_shard_by_its_uri_requires_permission_to_delete() {
        let writer = WritePermissions::from(scope().writes);
        let shard = Entry {
            attributes: vec![(SHARD_URI_ATTRIBUTE.to_owned(), Value::Str("s3://logs/a".to_owned()))].into(),
            ..entry("shop")
        };
        let rejected = |scope: &WritePermissions, id: &str| {
            without_rules(scope, [IncomingEntry { id: id.to_owned(), ..shard.clone().into() }], 9).1.len()
        };
        assert_eq!(
            [rejected(&writer, "s3://logs/a"), rejected(&writer, "a"), rejected(&scope(), "s3://logs/a")],
            [1, 0, 0]
        );
    }

    #[test]
    fn a_missing_timestamp_becomes_the_observed_one_and_a_future_one_is_flagged() {
        let missing = Entry { timestamp_ns: None, ..entry("shop") };
        let future = Entry { timestamp_ns: Some(10 + FUTURE_NS_MAX), ..entry("shop") };
        let past = Entry { timestamp_ns: Some(i64::MIN), ..entry("shop") };
        let (admitted, rejections) = admit(&scope(), vec![missing, future, past], 9);
        assert!(rejections.is_empty());
        assert!(admitted[0].flags.is_timestamp_observed() && admitted[0].timestamp_ns == 9);
        assert!(admitted[1].flags.is_timestamp_future() && admitted[1].timestamp_ns == 10 + FUTURE_NS_MAX);
        assert!(admitted[2].flags == EntryFlags::default() && admitted[2].timestamp_ns == i64::MIN);
    }

    #[test]
    fn the_last_value_of_a_repeated_attribute_wins() {
        let attributes = vec![
            ("a".to_owned(), Value::Int(1)),
            ("b".to_owned(), Value::Int(2)),
            ("a".to_owned(), Value::Int(3)),
        ];
        let (admitted, _) =
            admit(&scope(), vec![Entry { attributes: attributes.into(), ..entry("shop") }], 9);
        assert_eq!(
            *admitted[0].entry.attributes,
            [("b".to_owned(), Value::Int(2)), ("a".to_owned(), Value::Int(3))]
        );
        let attributes: Vec<_> =
            (0..100).map(|number| (format!("a{}", number % 50), Value::Int(number))).collect();
        let (admitted, _) =
            admit(&scope(), vec![Entry { attributes: attributes.clone().into(), ..entry("shop") }], 9);
        assert_eq!(*admitted[0].entry.attributes, attributes[50..]);
    }

    #[test]
    fn invalid_vectors_are_rejected_with_reason() {
        let with = |vectors: Vec<(&str, Vec<f32>)>| {
            let vectors = vectors
                .into_iter()
                .map(|(field, values)| EntryVector { field: field.to_owned(), values })
                .collect();
            Entry { vectors, ..entry("shop") }
        };
        let entries = vec![
            with(vec![("text", vec![0.5, 1.0]), ("image", vec![1.0])]),
            with(vec![("text", vec![])]),
            with(vec![("text", vec![1.0, f32::NAN])]),
            with(vec![("text", vec![0.0, 0.0])]),
            with(vec![("", vec![1.0])]),
            with(vec![("text", vec![1.0; 4_097])]),
            with(vec![("text", vec![1.0]); 33]),
        ];
        let (admitted, rejections) = admit(&scope(), entries, 9);
        assert_eq!(admitted.len(), 1);
        let codes: Vec<_> = rejections.iter().map(|rejection| rejection.reason.code()).collect();
        let expected = [
            "vector_length",
            "vector_not_finite",
            "vector_zero",
            "vector_field_name",
            "vector_length",
            "too_many_vectors",
        ];
        assert_eq!(codes, expected);
        assert_eq!(
            rejections[1].reason.to_string(),
            "invalid vector \"text\": its value at position 1 is NaN or infinite"
        );
    }
}
