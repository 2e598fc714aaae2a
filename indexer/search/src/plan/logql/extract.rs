//! The labels of `| json` and `| logfmt` as columns. Each pattern is parsed once per query, and each row only contributes its slots.

use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::bitmap::Block;
use siltstone_logql::{Records, SlotParser, SlotTemplate, WantedLabels};
use siltstone_segment::{BodyExtractor, ChunkVariables, ColumnBuilder, ExtractedColumns, PatternRule};
use std::any::Any;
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
    by_pattern: FxHashMap<u128, Arc<LabelRule>>,
    distinct: FxHashSet<Arc<LabelRule>>,
}

#[derive(PartialEq, Eq, Hash)]
struct LabelRule(SlotTemplate);

impl PatternRule for LabelRule {
    fn slots(&self) -> Vec<u32> {
        self.0.slots()
    }
}

impl LabelExtractor {
    /// Returns `None` if there are no parsers.
    pub(super) fn new(wanted: &WantedLabels) -> Option<Self> {
        let parser = SlotParser::new(wanted).filter(|parser| parser.width() > 0)?;
        Some(Self { key: format!("labels {:?}{}", wanted.names, wanted.parsers).into(), parser, templates: Mutex::default() })
    }

    fn template(&self, pattern: &[u8]) -> Arc<LabelRule> {
        let hash = xxh3_128(pattern);
        if let Some(known) = self.templates.lock().by_pattern.get(&hash) {
            return Arc::clone(known);
        }
        let (template, mut templates) = (Arc::new(LabelRule(self.parser.template(pattern))), self.templates.lock());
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

    fn rule(&self, pattern: &[u8]) -> Arc<dyn PatternRule> {
        self.template(pattern)
    }

    fn extract(&self, variables: &dyn ChunkVariables, rules: &[Option<&dyn PatternRule>], rows: &Block) -> ExtractedColumns {
        let ids = variables.pattern_ids();
        // Each pattern's template, and its record if all its rows share one.
        let mut templates: Vec<_> = rules.iter().map(|rule| (rule.and_then(|rule| (rule as &dyn Any).downcast_ref::<LabelRule>()), None)).collect();
        let mut builders: Vec<_> = (0..self.parser.width()).map(|_| ColumnBuilder::new(ids.len())).collect();
        let (mut records, mut undecided) = (Records::default(), Block::EMPTY);
        for row in rows {
            let index = usize::from(row);
            let (template, shared) = &mut templates[ids[index] as usize];
            let Some(record) =
                template.and_then(|template| self.parser.record(&template.0, |slot| variables.variable(index, slot), shared, &mut records))
            else {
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
