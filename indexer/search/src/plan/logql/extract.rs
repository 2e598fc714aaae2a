//! The labels of parsers as columns. Each pattern is parsed once per query, and each row only contributes its
//! slots. `| regexp` runs on assembled lines.

use crate::plan::fields::line_of;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::Alphabet;
use siltstone_logql::{SlotParser, SlotTemplate, WantedLabels};
use siltstone_segment::{
    Batch, BodyExtractor, ExtractedColumns, LineShape, PatternRule, SegmentError, SlotWriter,
};
use std::borrow::Cow;
use std::sync::Arc;

/// The maximum number of cached rules.
const RULES_MAX: usize = 1 << 15;

/// Extracts one column for each parser and wanted label.
pub(super) struct LabelExtractor {
    key: Arc<str>,
    parser: SlotParser,
    rules: Mutex<FxHashMap<u128, Option<Arc<dyn PatternRule>>>>,
}

struct LabelRule(SlotTemplate);

impl PatternRule for LabelRule {
    fn numbers(&self) -> &[u32] {
        self.0.numbers()
    }

    fn slots(&self, column: usize) -> (&[u32], bool) {
        self.0.slots(column)
    }

    fn value<'b>(
        &self,
        column: usize,
        slot: &SlotWriter<'_>,
        buffer: &'b mut Vec<u8>,
    ) -> Option<Option<Cow<'b, str>>> {
        self.0.value(column, slot, buffer)
    }
}

impl LabelExtractor {
    /// Returns `None` if there are no parsers.
    pub(super) fn new(wanted: &WantedLabels) -> Option<Self> {
        let parser = SlotParser::new(wanted).filter(|parser| parser.width() > 0)?;
        Some(Self {
            key: format!("labels {:?}{}", wanted.names, wanted.parsers).into(),
            parser,
            rules: Mutex::default(),
        })
    }

    /// Returns columns that are valid for some rows of a batch.
    pub(super) fn read(
        &self,
        batch: &dyn Batch,
        rows: &Block,
    ) -> Result<Arc<ExtractedColumns>, SegmentError> {
        // Captures may need lines, which are too expensive to assemble for other rows.
        batch.extract(self, self.delimiters().map(|_| rows))
    }
}

impl BodyExtractor for LabelExtractor {
    fn key(&self) -> &Arc<str> {
        &self.key
    }

    fn width(&self) -> usize {
        self.parser.width()
    }

    fn delimiters(&self) -> Option<Alphabet> {
        self.parser.delimiters()
    }

    fn rule(&self, hash: u128, shape: &dyn Fn() -> LineShape) -> Option<Arc<dyn PatternRule>> {
        if let Some(known) = self.rules.lock().get(&hash) {
            return known.clone();
        }
        let LineShape { pattern, has_values, is_logfmt, arrays, alphabets } = shape();
        let template = match has_values {
            _ if self.delimiters().is_some() => self.parser.template_of_captures(&pattern, &alphabets),
            true => self.parser.template_with_values(&pattern, is_logfmt, &arrays),
            false => self.parser.template(&pattern, &[]),
        };
        let mut rules = self.rules.lock();
        if rules.len() >= RULES_MAX {
            rules.clear();
        }
        rules.entry(hash).or_insert(template.map(|template| Arc::new(LabelRule(template)) as _)).clone()
    }

    fn parse(&self, line: &[u8], each: &mut dyn FnMut(usize, &str)) {
        self.parser.parse(&line_of(line), each);
    }
}
