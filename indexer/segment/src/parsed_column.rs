//! The labels that LogQL parsers extract from the rows of one chunk. The column is built from the slots that hold them, and cached like a field
//! column.

use crate::error::SegmentError;
use crate::field_column::ChunkVariables;
use rustc_hash::FxHashMap;
use siltstone_logql::{RecordId, Records, SlotParser, SlotTemplate, WantedLabels};
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum number of cached templates. If every line has its own pattern, no template is reused.
const TEMPLATES_MAX: usize = 1 << 15;

/// Parsed labels of a chunk's rows, which are numbered without gaps.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct ParsedColumn {
    /// `None` for a row whose labels cannot be determined from its slots.
    pub(crate) of_rows: Vec<Option<RecordId>>,
    pub(crate) records: Records,
}

impl ParsedColumn {
    pub(crate) const fn memory_bytes(&self) -> usize {
        self.of_rows.capacity() * size_of::<Option<RecordId>>() + self.records.memory_bytes()
    }
}

/// Builds parsed columns. A pattern is parsed on the first cache miss of a chunk that has it, and reused for all chunks.
#[derive(Debug)]
pub(crate) struct ColumnParser {
    /// The cache key for its columns.
    pub(crate) key: Arc<str>,
    parser: SlotParser,
    templates: Mutex<FxHashMap<Box<[u8]>, Arc<SlotTemplate>>>,
}

impl ColumnParser {
    pub(crate) fn new(wanted: &WantedLabels) -> Result<Self, SegmentError> {
        let parser = SlotParser::new(wanted).ok_or(SegmentError::corrupt("selection", "unknown parsers"))?;
        Ok(Self { key: format!("labels {:?}{}", wanted.names, wanted.parsers).into(), parser, templates: Mutex::default() })
    }

    /// Returns the number of cells per record; zero if nothing is parsed.
    pub(crate) const fn width(&self) -> usize {
        self.parser.width()
    }

    pub(crate) fn template(&self, pattern: &[u8]) -> Arc<SlotTemplate> {
        let mut templates = self.templates.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = templates.get(pattern) {
            return Arc::clone(known);
        }
        if templates.len() >= TEMPLATES_MAX {
            templates.clear();
        }
        let template = Arc::new(self.parser.template(pattern));
        templates.insert(pattern.into(), Arc::clone(&template));
        template
    }

    /// Builds the column, with records only for the given rows.
    pub(crate) fn column<V>(&self, variables: &V, rows: impl Iterator<Item = usize>) -> ParsedColumn
    where
        V: ChunkVariables,
    {
        let ids = variables.pattern_ids();
        let mut templates = vec![None; ids.iter().max().map_or(0, |last| *last as usize + 1)];
        let mut column = ParsedColumn { of_rows: vec![None; ids.len()], records: Records::default() };
        for row in rows {
            let (template, shared) = templates[ids[row] as usize].get_or_insert_with(|| (self.template(variables.pattern_bytes(row)), None));
            column.of_rows[row] = self.parser.record(template, |slot| variables.variable(row, slot), shared, &mut column.records);
        }
        column
    }
}
