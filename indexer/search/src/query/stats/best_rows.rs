//! Applies `where`, `sort` and `limit` to the rows of a table. The stages up to the first `limit` are applied
//! while the rows are offered, so only those that can be in the result are ever built.

use siltstone_query::{Datum, Operation, Scalar, SortKey, Stats, TableStage};
use std::cmp::Ordering;

pub(super) type Row = Vec<Datum<'static>>;

/// The first rows after the stages.
pub(super) struct BestRows<'a> {
    conditions: Vec<&'a Scalar>,
    order: Vec<SortKey<usize>>,
    /// Starts with a limit.
    late: &'a [TableStage],
    key_count: usize,
    width: usize,
    limit: usize,
    /// The first `limit` are sorted once the buffer has been full.
    rows: Vec<Row>,
    is_full: bool,
    /// The size of the texts in the rows.
    pub(super) text_bytes: usize,
    /// The rows that a condition removed because it could not compare their values.
    incomparable: u64,
}

/// Evaluates an expression on the columns of a row.
pub(super) fn evaluate<'v>(scalar: &'v Scalar, value: &impl Fn(usize) -> Datum<'v>) -> Datum<'v> {
    scalar.evaluate(&|input| if let Operation::Column(index) = input { value(*index) } else { Datum::Null })
}

impl<'a> BestRows<'a> {
    pub(super) fn new(stats: &'a Stats, limit: usize) -> Self {
        let early = stats.stages.iter().take_while(|stage| !matches!(stage, TableStage::Limit(_))).count();
        let (early, late) = stats.stages.split_at(early);
        let limit = if let Some(TableStage::Limit(rows)) = late.first() { *rows as usize } else { limit };
        let conditions = early
            .iter()
            .filter_map(|stage| if let TableStage::Where(condition) = stage { Some(condition) } else { None })
            .collect();
        // Sorts are stable, so each earlier one breaks the ties of the next.
        let sorts = early.iter().rev().filter_map(|stage| {
            if let TableStage::Sort(keys) = stage { Some(keys.iter().cloned()) } else { None }
        });
        let (key_count, width) = (stats.by.len(), stats.column_names().count());
        let order =
            sorts.flatten().chain((0..key_count).map(|by| SortKey { by, is_descending: false })).collect();
        Self {
            conditions,
            order,
            late,
            key_count,
            width,
            limit,
            rows: Vec::new(),
            is_full: false,
            text_bytes: 0,
            incomparable: 0,
        }
    }

    /// If only the rows with the largest values of an aggregate are needed, returns its index and their
    /// number.
    pub(super) fn largest(&self) -> Option<(usize, usize)> {
        let key = self
            .order
            .first()
            .filter(|key| key.is_descending && self.conditions.is_empty() && !self.late.is_empty())?;
        Some((key.by.checked_sub(self.key_count)?, self.limit))
    }

    fn compare<'v>(&self, left: &impl Fn(usize) -> Datum<'v>, right: &Row) -> Ordering {
        // Keys such as `1` and `1.0` are equal numbers but different groups.
        let by_text = |column: usize| {
            left(column).into_text().as_deref().cmp(&right[column].borrowed().into_text().as_deref())
        };
        compare(&self.order, left, right)
            .then_with(|| (0..self.key_count).map(by_text).fold(Ordering::Equal, Ordering::then))
    }

    pub(super) fn offer<'v>(&mut self, value: &impl Fn(usize) -> Datum<'v>)
    where
        'a: 'v,
    {
        if self.conditions.iter().all(|condition| holds(&evaluate(condition, value), &mut self.incomparable))
            && (!self.is_full || self.compare(value, &self.rows[self.limit - 1]).is_lt())
        {
            let row = (0..self.width).map(|column| value(column).into_owned()).collect();
            self.text_bytes += text_bytes(&row);
            self.rows.push(row);
            if self.rows.len() > 2 * self.limit {
                self.cut();
                self.is_full = true;
            }
        }
    }

    fn cut(&mut self) {
        let mut rows = std::mem::take(&mut self.rows);
        rows.sort_by(|left, right| self.compare(&|column| left[column].borrowed(), right));
        rows.truncate(self.limit);
        self.text_bytes = rows.iter().map(text_bytes).sum();
        self.rows = rows;
    }

    /// Returns the rows, and the number that a condition could not compare.
    pub(super) fn finish(mut self) -> (Vec<Row>, u64) {
        self.cut();
        for stage in self.late {
            match stage {
                TableStage::Where(condition) => {
                    self.rows.retain(|row| {
                        holds(&evaluate(condition, &|column| row[column].borrowed()), &mut self.incomparable)
                    });
                }
                TableStage::Sort(keys) => {
                    self.rows.sort_by(|left, right| compare(keys, &|column| left[column].borrowed(), right))
                }
                TableStage::Limit(limit) => self.rows.truncate(*limit as usize),
            }
        }
        (self.rows, self.incomparable)
    }
}

fn holds(result: &Datum<'_>, incomparable: &mut u64) -> bool {
    *incomparable += u64::from(!result.is_true() && !matches!(result, Datum::Bool(_) | Datum::Null));
    result.is_true()
}

fn text_bytes(row: &Row) -> usize {
    row.iter().map(|value| if let Datum::Text(text) = value { text.len() } else { 0 }).sum()
}

fn compare<'v>(keys: &[SortKey<usize>], left: &impl Fn(usize) -> Datum<'v>, right: &Row) -> Ordering {
    keys.iter()
        .map(|key| left(key.by).order(&right[key.by], key.is_descending))
        .find(|order| order.is_ne())
        .unwrap_or(Ordering::Equal)
}
