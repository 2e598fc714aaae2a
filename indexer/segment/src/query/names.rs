//! Lists field names: attributes from the dictionary, body fields from patterns. The list only serves hints about unknown names, so the work is
//! bounded and the newest data comes first.

use super::Evaluator;
use crate::error::SegmentError;
use crate::key;
use crate::leaf::TimeOrder;
use crate::scan::{NAMES_MAX, add_field_names};
use siltstone_line::names_of_pattern;
use std::collections::BTreeSet;

/// The maximum number of patterns read for field names. Non-repetitive text has one pattern per row.
const PATTERNS_MAX: usize = 1 << 14;

/// The maximum number of chunks read for names with a variable part, such as `p99`.
const CHUNKS_MAX: usize = 4;

impl Evaluator<'_> {
    pub(crate) fn field_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        if let Some(known) = self.reader.field_names.get() {
            return Ok(known.clone());
        }
        let mut names = self.read_attribute_names()?;
        let mut is_read = vec![false; self.reader.patterns.len()];
        let (mut patterns, mut chunks) = (0, 0);
        for ordinal in self.reader.chunks_by_time(TimeOrder::Newest).iter().copied() {
            let mut has_more = false;
            for pattern in self.reader.layout.cells.patterns(ordinal).iter().copied() {
                if !std::mem::replace(&mut is_read[pattern as usize], true) {
                    let found = names_of_pattern(self.reader.patterns.bytes(pattern)?);
                    has_more |= found.has_more;
                    names.extend(found.known);
                    patterns += 1;
                }
            }
            if has_more && chunks < CHUNKS_MAX {
                chunks += 1;
                add_field_names(&self.rows_of_chunk(ordinal)?.rows, &mut names);
            }
            if patterns >= PATTERNS_MAX || names.len() >= NAMES_MAX {
                break;
            }
        }
        Ok(self.reader.field_names.get_or_init(|| names).clone())
    }

    /// Returns the names of all attributes, or `None` if there are too many.
    pub(crate) fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError> {
        if let Some(known) = self.reader.attribute_names.get() {
            return Ok(known.clone());
        }
        let names = Some(self.read_attribute_names()?).filter(|names| names.len() < NAMES_MAX);
        Ok(self.reader.attribute_names.get_or_init(|| names).clone())
    }

    fn read_attribute_names(&self) -> Result<BTreeSet<String>, SegmentError> {
        let mut names = BTreeSet::new();
        let mut from = Some(key::ATTRIBUTES.to_vec());
        while let Some(first) = from.take_if(|_| names.len() < NAMES_MAX) {
            let mut entries = self.reader.dictionary.from(&first)?;
            if let Some(name) = entries.next()?.and_then(|(key, _)| key::attribute_name(key)) {
                // Keys in a corrupt dictionary could lead backwards and loop forever.
                from = key::after_prefix(&key::attribute(name)).filter(|next| *next > first);
                names.insert(name.to_owned());
            }
        }
        Ok(names)
    }
}
