//! Collectors of the patterns of matches. All patterns are counted in one round, and the details of the
//! chosen ones are read in another.

use super::{Collector, CollectorKey, LeafInput, StateMemory};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::{PatternHash, PatternPiece, pieces};
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_embedder::pattern_text;
use siltstone_line::LineMessage;
use siltstone_query::Expr;
use siltstone_segment::{LeafPatterns, PatternCount, SegmentError, StoredColumn};
use siltstone_vector::fusion::TextOutcome;
use std::collections::hash_map::Entry;

/// Counts the matches of each pattern.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternTotals {
    /// Whether to read each pattern's text for the outcome that it describes.
    pub(crate) with_outcomes: bool,
}

/// The matches of one pattern.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PatternTotal {
    pub(crate) rows: u64,
    /// An upper bound on their timestamps, as in [`siltstone_segment::PatternRows`].
    pub(crate) latest_ns: i64,
    /// `None` if the pattern describes neither a failure nor a success, or was not read.
    is_failure: Option<bool>,
}

impl PatternTotal {
    pub(crate) const fn outcome(&self) -> TextOutcome {
        match self.is_failure {
            None => TextOutcome::Open,
            Some(true) => TextOutcome::Failure,
            Some(false) => TextOutcome::Success,
        }
    }

    fn add(&mut self, rows: u64, latest_ns: i64) {
        self.rows = self.rows.saturating_add(rows);
        self.latest_ns = self.latest_ns.max(latest_ns);
    }
}

impl Collector for PatternTotals {
    const NAME: &'static str = "count patterns";
    type State = FxHashMap<PatternHash, PatternTotal>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let LeafPatterns { rows, lookup } = input.leaf.patterns(input.expr)?;
        state.reserve(rows.len().saturating_sub(state.len()));
        for pattern in rows {
            match state.entry(pattern.hash) {
                Entry::Occupied(known) => known.into_mut().add(pattern.rows, pattern.latest_ns),
                Entry::Vacant(place) => {
                    let outcome = if self.with_outcomes {
                        TextOutcome::of(&pattern_text(&lookup.bytes(pattern.number)?))
                    } else {
                        TextOutcome::Open
                    };
                    let is_failure =
                        (outcome != TextOutcome::Open).then_some(outcome == TextOutcome::Failure);
                    place.insert(PatternTotal {
                        rows: pattern.rows,
                        latest_ns: pattern.latest_ns,
                        is_failure,
                    });
                }
            }
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        for (hash, more) in other {
            state.entry(hash).and_modify(|known| known.add(more.rows, more.latest_ns)).or_insert(more);
        }
    }
}

/// Sums the lengths of the bodies of each pattern's matches. No index has them, so it reads the lines.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternSizes;

impl PatternSizes {
    fn add(state: &mut <Self as Collector>::State, hash: PatternHash, bytes: u64) {
        let sum = state.entry(hash).or_default();
        *sum = sum.saturating_add(bytes);
    }
}

impl Collector for PatternSizes {
    const NAME: &'static str = "pattern sizes";
    type State = FxHashMap<PatternHash, u64>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        input.scan(|batch| {
            let patterns = batch.column(&StoredColumn::Pattern)?;
            let mut sums = vec![0_u64; patterns.code_count()];
            for (row, body) in batch.matches().iter().zip(batch.bodies(batch.matches())?) {
                sums[usize::from(patterns.code(row))] += body.len() as u64;
            }
            for (code, bytes) in sums.into_iter().enumerate().filter(|(_, bytes)| *bytes > 0) {
                if let Some(hash) =
                    patterns.text(code as u16).and_then(|id| u128::from_str_radix(id, 16).ok())
                {
                    Self::add(state, PatternHash(hash), bytes);
                }
            }
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        other.into_iter().for_each(|(hash, bytes)| Self::add(state, hash, bytes));
    }

    fn cache_key(&self, _: u64, _: (i64, i64)) -> Option<CollectorKey> {
        Some(CollectorKey::default())
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        true
    }
}

/// Collects all details of each pattern, with the namespace of its example.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternDetails {
    /// Whether to keep the bytes of the patterns.
    pub(crate) with_bytes: bool,
}

impl PatternDetails {
    fn add(state: &mut <Self as Collector>::State, namespace: NamespaceId, pattern: PatternCount) {
        let join = |(of_example, known): &mut (NamespaceId, PatternCount)| {
            if pattern.example > known.example {
                *of_example = namespace;
            }
            known.join(&pattern);
        };
        state.entry(pattern.hash).and_modify(join).or_insert((namespace, pattern));
    }
}

impl Collector for PatternDetails {
    const NAME: &'static str = "pattern details";
    type State = FxHashMap<PatternHash, (NamespaceId, PatternCount)>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let LeafPatterns { rows, lookup } = input.leaf.patterns(input.expr)?;
        for pattern in rows {
            let pattern = lookup.pattern(pattern.number)?;
            Self::add(
                state,
                input.namespace,
                if self.with_bytes { pattern } else { PatternCount { bytes: Box::default(), ..pattern } },
            );
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        other.into_values().for_each(|(namespace, pattern)| Self::add(state, namespace, pattern));
    }
}

/// Collects each pattern as `siltstone_core::pattern` writes it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternTexts;

impl Collector for PatternTexts {
    const NAME: &'static str = "pattern texts";
    type State = FxHashMap<PatternHash, Box<[u8]>>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let LeafPatterns { rows, lookup } = input.leaf.patterns(input.expr)?;
        for pattern in rows {
            if let Entry::Vacant(place) = state.entry(pattern.hash) {
                place.insert(lookup.bytes(pattern.number)?.into());
            }
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }
}

/// Collects the start of each pattern's message, with `0` for each variable.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternMessages;

impl PatternMessages {
    /// Enough for the words that grouping and ranking compare.
    const BYTES_MAX: usize = 1_024;

    fn of(pattern: &[u8]) -> Box<str> {
        let parts: Vec<&[u8]> = pieces(pattern)
            .map(|piece| if let PatternPiece::Literal(text) = piece { text } else { b"0" })
            .collect();
        let line = parts.concat();
        let message = match siltstone_line::message(&line) {
            Some(LineMessage { text, error: Some(error) }) => format!("{text}: {error}"),
            Some(LineMessage { text, error: None }) => text,
            None => String::from_utf8_lossy(&line).into_owned(),
        };
        message[..message.floor_char_boundary(Self::BYTES_MAX)].into()
    }
}

impl Collector for PatternMessages {
    const NAME: &'static str = "pattern messages";
    type State = FxHashMap<PatternHash, Box<str>>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let LeafPatterns { rows, lookup } = input.leaf.patterns(input.expr)?;
        for pattern in rows {
            if let Entry::Vacant(place) = state.entry(pattern.hash) {
                place.insert(Self::of(&lookup.bytes(pattern.number)?));
            }
        }
        Ok(())
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }
}

/// Looks up the patterns of some rows.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PatternsOfRows(pub(crate) Vec<RowAddress>);

impl Collector for PatternsOfRows {
    const NAME: &'static str = "patterns of rows";
    type State = FxHashMap<RowAddress, PatternHash>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        self.0.iter().try_for_each(|address| {
            input.leaf.pattern_of(*address).map(|hash| state.extend(hash.map(|hash| (*address, hash))))
        })
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
    }
}
