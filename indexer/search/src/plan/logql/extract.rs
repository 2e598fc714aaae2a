//! The labels of `| json` and `| logfmt` as columns. Each pattern is parsed once per query, and each row only contributes its slots.

use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::bitmap::Block;
use siltstone_logql::{Records, SlotParser, SlotTemplate, WantedLabels};
use siltstone_segment::{BodyExtractor, ChunkVariables, ColumnBuilder, ExtractedColumns};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// The maximum number of cached patterns, at 32 bytes each, and of the distinct templates that they share.
const PATTERNS_MAX: usize = 1 << 19;
const TEMPLATES_MAX: usize = 1 << 15;

/// Extracts one column for each parser and wanted label.
pub(super) struct LabelExtractor {
    key: Arc<str>,
    parser: SlotParser,
    templates: Mutex<Templates>,
}

#[derive(Default)]
struct Templates {
    by_pattern: FxHashMap<u128, Arc<SlotTemplate>>,
    distinct: FxHashSet<Arc<SlotTemplate>>,
}

impl LabelExtractor {
    /// Returns `None` if there are no parsers.
    pub(super) fn new(wanted: &WantedLabels) -> Option<Self> {
        let parser = SlotParser::new(wanted).filter(|parser| parser.width() > 0)?;
        Some(Self { key: format!("labels {:?}{}", wanted.names, wanted.parsers).into(), parser, templates: Mutex::default() })
    }

    fn template(&self, pattern: &[u8]) -> Arc<SlotTemplate> {
        let hash = xxh3_128(pattern);
        if let Some(known) = self.templates.lock().by_pattern.get(&hash) {
            return Arc::clone(known);
        }
        let (template, mut templates) = (Arc::new(self.parser.template(pattern)), self.templates.lock());
        if templates.by_pattern.len() >= PATTERNS_MAX || templates.distinct.len() >= TEMPLATES_MAX {
            *templates = Templates::default();
        }
        let template = templates.distinct.get(&template).cloned().unwrap_or(template);
        templates.distinct.insert(Arc::clone(&template));
        templates.by_pattern.insert(hash, Arc::clone(&template));
        template
    }
}

impl BodyExtractor for LabelExtractor {
    fn key(&self) -> &Arc<str> {
        &self.key
    }

    fn slots(&self, pattern: &[u8]) -> Vec<u32> {
        self.template(pattern).slots()
    }

    fn extract(&self, variables: &dyn ChunkVariables, rows: &Block) -> ExtractedColumns {
        let ids = variables.pattern_ids();
        let mut templates = vec![None; ids.iter().max().map_or(0, |last| *last as usize + 1)];
        let mut builders: Vec<_> = (0..self.parser.width()).map(|_| ColumnBuilder::new(ids.len())).collect();
        let (mut records, mut undecided) = (Records::default(), Block::EMPTY);
        for row in rows {
            let index = usize::from(row);
            let (template, shared) = templates[ids[index] as usize].get_or_insert_with(|| (self.template(variables.pattern_bytes(index)), None));
            let Some(record) = self.parser.record(template, |slot| variables.variable(index, slot), shared, &mut records) else {
                undecided.insert(row);
                continue;
            };
            for (cell, builder) in builders.iter_mut().enumerate() {
                let code = records.get(record, cell).map_or(0, |text| builder.add_text(text));
                builder.set(row, code);
            }
        }
        ExtractedColumns { chunk_rows: ids.len(), columns: builders.into_iter().map(|builder| Arc::new(builder.finish())).collect(), undecided }
    }
}
