//! Collects the first rows by the values of fields. Only sort keys and addresses are kept.

use super::cell::Cell;
use super::computed::FieldReader;
use super::fields::cell_in;
use super::{Collector, LeafInput, StateMemory, keep_first};
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;
use siltstone_query::{Datum, EntryField, Expr, Number, SortKey};
use siltstone_segment::{Batch, Column, RowPosition, SegmentError, StoredColumn, intersection};
use std::cmp::Ordering;
use std::sync::Arc;

/// Text is compared by at most this many bytes, which bounds the memory of a state.
const KEY_BYTES_MAX: usize = 1_024;

/// Collects the first `limit` rows. Ties are ordered newest first.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Sort {
    pub(crate) keys: Vec<SortKey<EntryField>>,
    pub(crate) limit: usize,
}

/// A row with its sort keys.
#[derive(Serialize, Deserialize)]
pub(crate) struct SortedRow {
    pub(crate) namespace: NamespaceId,
    pub(crate) position: RowPosition,
    keys: Vec<Cell>,
}

impl Sort {
    fn compare<'a>(&self, left: impl Iterator<Item = Datum<'a>>, right: &[Cell]) -> Ordering {
        let orders = self
            .keys
            .iter()
            .zip(left)
            .zip(right)
            .map(|((key, left), right)| left.order(&right.datum(), key.is_descending));
        orders.into_iter().find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    fn keep(&self, rows: &mut Vec<SortedRow>) {
        keep_first(rows, self.limit, |left, right| {
            self.compare(left.keys.iter().map(Cell::datum), &right.keys)
                .then(right.position.cmp(&left.position))
        });
    }

    /// `state` is sorted before and after.
    fn add(
        &self,
        batch: &dyn Batch,
        input: &LeafInput<'_>,
        reader: &mut FieldReader<'_>,
        state: &mut Vec<SortedRow>,
    ) -> Result<(), SegmentError> {
        let mut column = |key: &SortKey<EntryField>, rows| match key.by {
            EntryField::Severity => batch.column(&StoredColumn::Severity),
            _ => reader.of(batch, &rows).column(&key.by),
        };
        let (Some(first_key), mut rows) = (self.keys.first(), *batch.matches()) else { return Ok(()) };
        let (first, last) = (column(first_key, rows)?, state.get(self.limit.wrapping_sub(1)));
        // Most rows lose on the first key, which is decided once per distinct value.
        if let Some(bound) = last.and_then(|last| last.keys.first()).map(Cell::datum) {
            let bound = bound
                .measure()
                .filter(|measure| !measure.1.is_beyond_integers())
                .map_or(bound, Datum::Measure);
            let may_win = (0..first.code_count() as u16)
                .map(|code| value_of(&first, code).order(&bound, first_key.is_descending).is_le());
            rows = intersection(&rows, &first.select(&rows, &may_win.collect::<Vec<_>>()));
        }
        if rows.is_empty() {
            return Ok(());
        }
        let others = self.keys.iter().skip(1).map(|key| column(key, rows));
        let (columns, times) = (
            std::iter::once(Ok(first)).chain(others).collect::<Result<Vec<Arc<Column>>, _>>()?,
            batch.timestamps()?,
        );
        let mut winners = Vec::new();
        for row in &rows {
            let position = RowPosition { timestamp_ns: times[usize::from(row)], address: batch.address(row) };
            let values = columns.iter().map(|column| value_of(column, column.code(row)));
            if last.is_none_or(|last| {
                self.compare(values, &last.keys).then(last.position.cmp(&position)).is_lt()
            }) {
                let keys = columns
                    .iter()
                    .zip(&self.keys)
                    .map(|(column, key)| shortened(cell_in(column, &key.by, row)))
                    .collect();
                winners.push(SortedRow { namespace: input.namespace, position, keys });
            }
        }
        if !winners.is_empty() {
            self.merge(state, winners, input.memory);
        }
        Ok(())
    }
}

#[inline]
fn value_of(column: &Column, code: u16) -> Datum<'_> {
    let text = || {
        column
            .text(code)
            .map_or(Datum::Null, |text| Datum::Text(text[..text.floor_char_boundary(KEY_BYTES_MAX)].into()))
    };
    match column.number(code) {
        Some(number) if number.is_beyond_integers() => column.datum(code),
        number => number.map_or_else(text, Datum::number),
    }
}

/// Converts a cell to the form in which it compares fastest.
fn shortened(cell: Cell) -> Cell {
    let Cell::Text(text) = &cell else { return cell };
    Number::from_text(text).filter(|number| !number.is_beyond_integers()).map_or_else(
        || Cell::Text(text[..text.floor_char_boundary(KEY_BYTES_MAX)].to_owned()),
        Cell::of_number,
    )
}

impl Collector for Sort {
    const NAME: &'static str = "sort by values";
    type State = Vec<SortedRow>;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError> {
        let mut reader = FieldReader::new(input);
        input.scan(|batch| self.add(batch, input, &mut reader, state).map(|()| true))
    }

    fn merge(&self, state: &mut Self::State, other: Self::State, _: &StateMemory) {
        state.extend(other);
        self.keep(state);
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        true
    }

    fn is_valid(&self, state: &Self::State) -> bool {
        state.iter().all(|row| {
            row.keys.len() == self.keys.len()
                && !row.keys.iter().any(|key| key.as_float().is_some_and(f64::is_nan))
        })
    }
}
