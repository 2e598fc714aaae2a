//! The labels of `| json` and `| logfmt` as columns. Each pattern is parsed once per query, and each row only
//! contributes its slots. `| pattern` and `| regexp` run on assembled lines.

use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::bitmap::Block;
use siltstone_logql::{Records, SlotParser, SlotTemplate, WantedLabels};
use siltstone_segment::{
    Batch, BodyExtractor, ChunkVariables, ColumnBuilder, ExtractedColumns, PatternRule, SegmentError,
};
use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// The maximum number of cached patterns, at 32 bytes each, and of the distinct templates that they share.
const PATTERNS_MAX: usize = 1 << 17;
const TEMPLATES_MAX: usize = 1 << 15;

/// Extracts one column for each parser and wanted label.
pub(super) struct LabelExtractor {
    key: Arc<str>,
    parser: SlotParser,
    templates: Mutex<Templates>,
}

#[derive(Default)]
struct Templates {
    by_pattern: FxHashMap<u128, Option<Arc<LabelRule>>>,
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
        Some(Self {
            key: format!("labels {:?}{}", wanted.names, wanted.parsers).into(),
            parser,
            templates: Mutex::default(),
        })
    }

    /// Returns columns that are valid for some rows of a batch.
    pub(super) fn read(
        &self,
        batch: &dyn Batch,
        rows: &Block,
    ) -> Result<Arc<ExtractedColumns>, SegmentError> {
        if !self.parser.reads_lines() {
            return batch.extract(self);
        }
        let hash = xxh3_128_with_seed(rows.0.map(u64::to_le_bytes).as_flattened(), 0);
        batch.cached_columns(&format!("{hash:x} {}", self.key).into(), &|| {
            let mut builders: Vec<_> =
                (0..self.parser.width()).map(|_| ColumnBuilder::new(batch.row_count())).collect();
            for (row, body) in rows.iter().zip(batch.bodies(rows)?) {
                self.parser.captures(&line_of(&body), |cell, text| {
                    if builders[cell].codes()[usize::from(row)] == 0 {
                        let code = builders[cell].add_text(text);
                        builders[cell].set(row, code);
                    }
                });
            }
            let columns = builders.into_iter().map(|builder| Arc::new(builder.finish())).collect();
            Ok(ExtractedColumns { columns, undecided: Block::EMPTY })
        })
    }

    /// Returns the cached result of `parse` for a pattern. `kind` distinguishes the ways to parse it.
    fn template(
        &self,
        pattern: &[u8],
        kind: u64,
        parse: impl Fn() -> Option<SlotTemplate>,
    ) -> Option<Arc<dyn PatternRule>> {
        let hash = xxh3_128_with_seed(pattern, kind);
        if let Some(known) = self.templates.lock().by_pattern.get(&hash) {
            return known.clone().map(|rule| rule as _);
        }
        let (template, mut templates) =
            (parse().map(|template| Arc::new(LabelRule(template))), self.templates.lock());
        if templates.by_pattern.len() >= PATTERNS_MAX || templates.distinct.len() >= TEMPLATES_MAX {
            *templates = Templates::default();
        }
        let template =
            template.map(|template| templates.distinct.get(&template).cloned().unwrap_or(template));
        templates.distinct.extend(template.clone());
        templates.by_pattern.insert(hash, template.clone());
        template.map(|rule| rule as _)
    }
}

impl BodyExtractor for LabelExtractor {
    fn key(&self) -> &Arc<str> {
        &self.key
    }

    fn rule(&self, pattern: &[u8]) -> Arc<dyn PatternRule> {
        self.template(pattern, 0, || Some(self.parser.template(pattern)))
            .unwrap_or_else(|| Arc::new(LabelRule(self.parser.template(pattern))))
    }

    fn rule_with_values(&self, pattern: &[u8], is_logfmt: bool) -> Option<Arc<dyn PatternRule>> {
        self.template(pattern, 1 + u64::from(is_logfmt), || {
            self.parser.template_with_values(pattern, is_logfmt)
        })
    }

    fn extract(
        &self,
        variables: &dyn ChunkVariables,
        rules: &[Option<&dyn PatternRule>],
        rows: &Block,
    ) -> ExtractedColumns {
        let ids = variables.pattern_ids();
        // Each pattern's template, and its record if all its rows share one.
        let mut templates: Vec<_> = rules
            .iter()
            .map(|rule| (rule.and_then(|rule| (rule as &dyn Any).downcast_ref::<LabelRule>()), None))
            .collect();
        let mut builders: Vec<_> = (0..self.parser.width()).map(|_| ColumnBuilder::new(ids.len())).collect();
        let (mut records, mut undecided) = (Records::default(), Block::EMPTY);
        for row in rows {
            let index = usize::from(row);
            let (template, shared) = &mut templates[ids[index] as usize];
            let Some(record) = template.and_then(|template| {
                self.parser.record(&template.0, |slot| variables.variable(index, slot), shared, &mut records)
            }) else {
                undecided.insert(row);
                continue;
            };
            for (cell, builder) in builders.iter_mut().enumerate() {
                let code = records.get(record, cell).map_or(0, |text| builder.add_text(text));
                builder.set(row, code);
            }
        }
        ExtractedColumns {
            columns: builders.into_iter().map(|builder| Arc::new(builder.finish())).collect(),
            undecided,
        }
    }
}

/// Like [`String::from_utf8_lossy`], which is several times slower on valid text.
pub(super) fn line_of(body: &[u8]) -> Cow<'_, str> {
    str::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::Borrowed)
}
