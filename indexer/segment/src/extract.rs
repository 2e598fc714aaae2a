//! Runs an extractor without assembling lines.
//!
//! A skeleton's pattern, with a further slot for each value that is in a column, serves as the pattern of its
//! rows. Only the slots that the extractor reads are decoded, and each distinct value is converted once. Rows
//! whose pattern does not determine the result are assembled and parsed.

use crate::column::{Column, ColumnBuilder, ValueKind, first_rows};
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::{Alphabet, ESCAPE_BYTE, SLOT_BYTE};
use siltstone_format::pack::{ChunkBodies, ColumnValues, FieldColumn, VALUE_MARKER, ValuePlace};
use siltstone_format::{DecodeError, Rows};
use std::borrow::Cow;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

/// Analyzing a pattern costs about as much as parsing this many lines.
const RULE_ROWS_MIN: usize = 3;

/// Several columns can repeat a long value, so their total size is limited.
const TEXT_BYTES_MAX: usize = 16 << 20;

/// Extracts columns from bodies by rules that the caller defines, such as the parsers of a query language.
pub trait BodyExtractor: Sync {
    /// Returns the cache key. For a given chunk, the same key always yields the same columns.
    fn key(&self) -> &Arc<str>;

    /// Returns the number of columns.
    fn width(&self) -> usize;

    /// If it splits lines at literal texts instead of parsing their fields, returns the bytes of those.
    fn delimiters(&self) -> Option<Alphabet>;

    /// Analyzes the shape that has a hash. Returns `None` if its lines must be parsed.
    fn rule(&self, hash: u128, shape: &dyn Fn() -> LineShape) -> Option<Arc<dyn PatternRule>>;

    /// Calls `each` with the column and the text of a line's values. The first text of a column counts.
    fn parse(&self, line: &[u8], each: &mut dyn FnMut(usize, &str));
}

/// A pattern in which some slots may stand for whole values. A JSON number or boolean is then in quotes,
/// unless the extractor has delimiters.
#[derive(Default)]
pub struct LineShape {
    /// The pattern.
    pub pattern: Vec<u8>,
    /// Whether any slot stands for a value.
    pub has_values: bool,
    /// Whether those values all belong to `key=value` pairs or words, and the line has no other quotes.
    pub is_logfmt: bool,
    /// The slots that stand for the elements of a JSON array, ascending.
    pub arrays: Vec<u32>,
    /// The delimiters that each slot may have. Empty without delimiters or values.
    pub alphabets: Vec<Alphabet>,
}

/// Appends the text of a slot.
pub type SlotWriter<'a> = dyn Fn(u32, &mut Vec<u8>) + 'a;

/// How a [`BodyExtractor`] reads the rows of one pattern.
pub trait PatternRule: Send + Sync {
    /// Returns the slots that must have only digits for the rule to apply to a row.
    fn numbers(&self) -> &[u32];

    /// Returns the slots that a column reads, and whether it depends on nothing else in the pattern.
    fn slots(&self, column: usize) -> (&[u32], bool);

    /// Returns the value of a column, or `None` if the line must be parsed.
    fn value<'b>(
        &self,
        column: usize,
        slot: &SlotWriter<'_>,
        buffer: &'b mut Vec<u8>,
    ) -> Option<Option<Cow<'b, str>>>;
}

/// The columns extracted from the bodies of one chunk.
#[derive(Debug)]
pub struct ExtractedColumns {
    /// The columns.
    pub columns: Vec<Arc<Column>>,
    /// The rows whose values did not fit.
    pub undecided: Block,
}

impl ExtractedColumns {
    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.columns.iter().map(|column| column.memory_bytes()).sum::<usize>()
    }
}

/// Returns the cache key of an extractor's columns for some rows, or for all.
pub(crate) fn cache_key(extractor: &dyn BodyExtractor, rows: Option<&Block>) -> Arc<str> {
    let Some(rows) = rows else { return Arc::clone(extractor.key()) };
    let hash = xxh3_128_with_seed(rows.0.map(u64::to_le_bytes).as_flattened(), 0);
    format!("{hash:x} {}", extractor.key()).into()
}

/// Builds the columns of an extractor.
struct Extraction<'a> {
    extractor: &'a dyn BodyExtractor,
    builders: Vec<ColumnBuilder>,
    buffer: Vec<u8>,
    text_bytes: usize,
    undecided: Block,
}

impl<'a> Extraction<'a> {
    /// Starts columns of this many rows.
    fn new(extractor: &'a dyn BodyExtractor, rows: usize) -> Self {
        let builders = (0..extractor.width()).map(|_| ColumnBuilder::new(rows)).collect();
        Self { extractor, builders, buffer: Vec::new(), text_bytes: 0, undecided: Block::EMPTY }
    }

    /// Sets the values of a row from its line.
    fn parse(&mut self, row: u16, line: &[u8]) {
        if self.text_bytes > TEXT_BYTES_MAX {
            return self.undecided.insert(row);
        }
        self.builders.iter_mut().for_each(|builder| builder.set(row, 0));
        self.extractor.parse(line, &mut |column, text| {
            let builder = &mut self.builders[column];
            if builder.codes()[usize::from(row)] == 0 {
                self.text_bytes += text.len();
                let code = builder.add_text(text);
                builder.set(row, code);
            }
        });
    }

    /// Returns the columns.
    fn finish(self) -> ExtractedColumns {
        let columns = self.builders.into_iter().map(|builder| Arc::new(builder.finish())).collect();
        ExtractedColumns { columns, undecided: self.undecided }
    }

    /// Applies a rule to its rows, and adds those that must be parsed to `unread`. `shared` returns the
    /// stored values of a slot.
    fn apply<'v>(
        &mut self,
        (rule, rows): (&dyn PatternRule, &[u16]),
        slot: &dyn Fn(u16, u32, &mut Vec<u8>),
        shared: &dyn Fn(u32) -> Option<(ColumnValues<'v>, ValueSource)>,
        known: &mut KnownCodes,
        unread: &mut Block,
    ) {
        for (number, row) in
            rule.numbers().iter().flat_map(|number| rows.iter().map(move |row| (*number, *row)))
        {
            self.buffer.clear();
            slot(row, number, &mut self.buffer);
            if !self.buffer.iter().all(u8::is_ascii_digit) {
                unread.insert(row);
            }
        }
        for (column, builder) in self.builders.iter_mut().enumerate() {
            let (slots, is_alone) = rule.slots(column);
            let shared = slots.first().filter(|_| is_alone).and_then(|slot| shared(*slot));
            let mut convert = |builder: &mut ColumnBuilder, row: u16| {
                (self.text_bytes <= TEXT_BYTES_MAX).then_some(())?;
                let Some(text) =
                    rule.value(column, &|number, out| slot(row, number, out), &mut self.buffer)?
                else {
                    return Some(0);
                };
                self.text_bytes += text.len();
                Some(if shared.is_some() {
                    builder.add_new(ValueKind::Text, &text)
                } else {
                    builder.add_text(&text)
                })
            };
            let mut set = |builder: &mut ColumnBuilder, row: u16, code: Option<u16>| match code {
                Some(code) => builder.set(row, code),
                None => unread.insert(row),
            };
            if slots.is_empty() {
                let code = convert(builder, rows[0]);
                rows.iter().take_while(|_| code != Some(0)).for_each(|row| set(builder, *row, code));
                continue;
            }
            let mut table = shared.map(|(values, source)| {
                let codes = known.entry((column, source)).or_insert_with(|| {
                    builder.reserve(values.distinct());
                    vec![None; values.distinct()]
                });
                (values, codes.as_mut_slice())
            });
            for row in rows.iter().copied() {
                let mut unshared = None;
                let stored =
                    table.as_mut().and_then(|(values, codes)| codes.get_mut(values.code(row.into())?));
                let code = stored.unwrap_or(&mut unshared);
                if code.is_none() {
                    *code = convert(builder, row);
                }
                set(builder, row, *code);
            }
        }
    }
}

/// The number of a stored column, and the place of a value in it.
type ValueSource = (u16, ValuePlace);

/// For each extracted column and source: the code of each stored value that was converted.
type KnownCodes = FxHashMap<(usize, ValueSource), Vec<Option<u16>>>;

/// Returns rows sorted by their pattern, of which there are `patterns`.
fn by_pattern(rows: &Block, patterns: usize, id: impl Fn(u16) -> usize) -> Vec<u16> {
    let mut starts = vec![0; patterns + 1];
    rows.iter().for_each(|row| starts[id(row) + 1] += 1);
    (0..patterns).for_each(|pattern| starts[pattern + 1] += starts[pattern]);
    let mut sorted = vec![0; starts[patterns]];
    for row in rows {
        let next = &mut starts[id(row)];
        sorted[*next] = row;
        *next += 1;
    }
    sorted
}

/// Returns the columns that an extractor finds in rows in memory.
pub(crate) fn extract_rows(
    rows: &Rows,
    extractor: &dyn BodyExtractor,
    only: Option<&Block>,
) -> ExtractedColumns {
    let mut found = Extraction::new(extractor, rows.len());
    let mut unread = Block::EMPTY;
    let id = |row: u16| rows.pattern_ids[usize::from(row)] as usize;
    let slot = |row: u16, slot: u32, out: &mut Vec<u8>| {
        out.extend_from_slice(rows.variable_of(row.into(), slot as usize))
    };
    let sorted = by_pattern(only.unwrap_or(&first_rows(rows.len())), rows.patterns.len(), id);
    for group in sorted.chunk_by(|left, right| id(*left) == id(*right)) {
        let pattern = rows.pattern(group[0].into());
        let shape = || LineShape { pattern: pattern.bytes.to_vec(), ..LineShape::default() };
        match (group.len() >= RULE_ROWS_MIN).then(|| extractor.rule(pattern.hash.0, &shape)).flatten() {
            Some(rule) => {
                found.apply((&*rule, group), &slot, &|_| None, &mut KnownCodes::default(), &mut unread)
            }
            None => group.iter().for_each(|row| unread.insert(*row)),
        }
    }
    let mut line = Vec::new();
    for row in &unread {
        line.clear();
        rows.body(row.into(), &mut line);
        found.parse(row, &line);
    }
    found.finish()
}

/// Where the text of a slot is stored.
#[derive(Clone, Copy)]
enum SlotSource<'a> {
    Skeleton(ColumnValues<'a>, usize),
    Column(ColumnValues<'a>, ValueSource),
}

/// Returns the columns that an extractor finds in a stored chunk.
pub(crate) fn extract(
    bodies: &ChunkBodies,
    extractor: &dyn BodyExtractor,
    only: Option<&Block>,
) -> Result<ExtractedColumns, DecodeError> {
    let mut found = Extraction::new(extractor, bodies.len());
    let mut unread = Block::EMPTY;
    let mut known = KnownCodes::default();
    let patterns = bodies.skeleton_patterns()?;
    let mut layouts = FxHashMap::default();
    let mut alphabets = FxHashMap::default();
    let (mut slots, mut sources) = (Vec::new(), Vec::new());
    let key = |row: u16| (patterns.id(row.into()), bodies.layout_ids()[usize::from(row)]);
    let sorted =
        by_pattern(only.unwrap_or(&first_rows(bodies.len())), patterns.count(), |row| key(row).0.into());
    for group in sorted.chunk_by(|left, right| key(*left) == key(*right)) {
        let skeleton = patterns.get(key(group[0]).0);
        let layout = match layouts.entry(key(group[0]).1) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert(MarkedLayout::new(
                bodies.marked_fields(group[0].into()).collect(),
                extractor.delimiters(),
                &mut alphabets,
            )?),
        };
        let fields = &layout.fields;
        let hash = xxh3_128_with_seed(skeleton, layout.seed);
        let is_plain = memchr::memchr(ESCAPE_BYTE, skeleton).is_none();
        let Some(rule) = is_plain.then(|| extractor.rule(hash, &|| shape_of(skeleton, layout))).flatten()
        else {
            group.iter().for_each(|row| unread.insert(*row));
            continue;
        };
        let read = (0..extractor.width()).flat_map(|column| rule.slots(column).0).chain(rule.numbers());
        slots.clear();
        slots
            .extend(slots_of(skeleton, fields).take(read.clone().max().map_or(0, |last| *last as usize + 1)));
        sources.clear();
        sources.resize(slots.len(), None);
        for slot in read.map(|slot| *slot as usize).filter(|slot| *slot < slots.len()) {
            sources[slot] = Some(match slots[slot].1 {
                Ok((column, place)) => SlotSource::Column(column.values()?, (column.number(), place)),
                Err(variable) => SlotSource::Skeleton(bodies.skeletons()?, variable),
            });
        }
        let source = |slot: u32| sources.get(slot as usize).copied().flatten();
        let slot = |row: u16, slot: u32, out: &mut Vec<u8>| match source(slot) {
            Some(SlotSource::Column(values, _)) => values.append(row.into(), out),
            Some(SlotSource::Skeleton(values, variable)) => values.append_variable(row.into(), variable, out),
            None => {}
        };
        let shared = |slot: u32| match source(slot)? {
            SlotSource::Column(values, source) => Some((values, source)),
            SlotSource::Skeleton(..) => None,
        };
        found.apply((&*rule, group), &slot, &shared, &mut known, &mut unread);
    }
    let mut line = Vec::new();
    for row in &unread {
        bodies.read(row.into(), &mut line)?;
        found.parse(row, &line);
    }
    Ok(found.finish())
}

type MarkedField<'a> = (FieldColumn<'a>, ValuePlace);

/// The fields that replace the markers of a layout's skeletons.
struct MarkedLayout<'a> {
    fields: Vec<MarkedField<'a>>,
    /// The delimiters that each field may have, if there are delimiters.
    alphabets: Vec<Alphabet>,
    /// Identifies everything that a shape takes from the layout.
    seed: u64,
}

impl<'a> MarkedLayout<'a> {
    /// `known` caches the alphabets of the chunk's columns.
    fn new(
        fields: Vec<MarkedField<'a>>,
        delimiters: Option<Alphabet>,
        known: &mut FxHashMap<u16, Alphabet>,
    ) -> Result<Self, DecodeError> {
        let mut alphabets = Vec::new();
        for (column, _) in &fields {
            let Some(delimiters) = delimiters else { break };
            alphabets.push(match known.entry(column.number()) {
                _ if delimiters.0 == 0 => delimiters,
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(place) => *place.insert(Alphabet(column.alphabet()?.0 & delimiters.0)),
            });
        }
        let mut identity = Vec::from_iter(fields.iter().map(|(_, place)| *place as u8));
        identity.extend(alphabets.iter().flat_map(|alphabet| alphabet.0.to_le_bytes()));
        Ok(Self { fields, alphabets, seed: xxh3_64(&identity) })
    }
}

/// Returns the position of each slot in a skeleton's pattern, with its field or else its variable's number.
fn slots_of<'a>(
    skeleton: &[u8],
    fields: &[MarkedField<'a>],
) -> impl Iterator<Item = (usize, Result<MarkedField<'a>, usize>)> {
    let (mut fields, mut variables) = (fields.iter().copied(), 0..);
    memchr::memchr2_iter(SLOT_BYTE, VALUE_MARKER, skeleton).filter_map(move |at| {
        Some((at, if skeleton[at] == SLOT_BYTE { Err(variables.next()?) } else { Ok(fields.next()?) }))
    })
}

fn shape_of(skeleton: &[u8], MarkedLayout { fields, alphabets, .. }: &MarkedLayout<'_>) -> LineShape {
    let are_pairs = fields.iter().all(|(_, place)| matches!(place, ValuePlace::Pair | ValuePlace::Compound));
    let is_logfmt = alphabets.is_empty() && are_pairs && has_only_quotes_of_pairs(skeleton);
    let mut shape = LineShape { has_values: !fields.is_empty(), is_logfmt, ..LineShape::default() };
    let mut copied = 0;
    let mut of_fields = alphabets.iter().copied();
    for (slot, (at, field)) in (0..).zip(slots_of(skeleton, fields)) {
        let place = field.ok().map(|(_, place)| place);
        shape.pattern.extend_from_slice(&skeleton[copied..at]);
        shape.pattern.extend_from_slice(if place == Some(ValuePlace::JsonBare) && alphabets.is_empty() {
            &[b'"', SLOT_BYTE, b'"']
        } else {
            &[SLOT_BYTE]
        });
        shape.arrays.extend((place == Some(ValuePlace::JsonArray)).then_some(slot));
        if !alphabets.is_empty() {
            shape.alphabets.push(place.and_then(|_| of_fields.next()).unwrap_or(Alphabet::VARIABLE));
        }
        copied = at + 1;
    }
    shape.pattern.extend_from_slice(&skeleton[copied..]);
    shape
}

/// Whether all quotes of a skeleton enclose the marker or the empty value of a pair, which ends its word.
fn has_only_quotes_of_pairs(skeleton: &[u8]) -> bool {
    skeleton.split(|byte| *byte <= b' ' && *byte != VALUE_MARKER && *byte != SLOT_BYTE).all(|word| {
        let key =
            word.strip_suffix(&[b'=', b'"', VALUE_MARKER, b'"']).or_else(|| word.strip_suffix(b"=\"\""));
        key.map_or_else(|| !word.contains(&b'"'), |key| !key.contains(&b'"') && !key.contains(&b'='))
    })
}
