//! Reads stored and computed fields as columns. An expression is evaluated once for each distinct combination
//! of its inputs in a batch, instead of once for each row.

use super::LeafInput;
use super::aggregate::{Combinations, add_amount, list_of};
use super::captures::capture_columns;
use super::fields::{column_of, typed};
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_core::{RowAddress, Value};
use siltstone_query::{Datum, EntryField, Expr, Extractor, MeasureKind, Operation, Scalar};
use siltstone_runtime::usage;
use siltstone_segment::{Batch, Column, ColumnBuilder, ScanRequest, SegmentError, intersection, union};
use std::sync::Arc;

/// The most text that is computed for one batch.
const TEXT_BYTES_MAX: usize = 32 << 20;

/// From this many rows in a batch, it is cheaper to search the leaf for an extractor's literal than to
/// assemble lines that cannot match.
const PREFILTER_ROWS_MIN: usize = 256;

/// Reads fields from the batches of one leaf.
pub(crate) struct FieldReader<'a> {
    input: &'a LeafInput<'a>,
    /// The matches of the filters within expressions, by the first address of their batch.
    filters: Vec<(Expr, FxHashMap<RowAddress, Block>)>,
}

/// Reads fields of some rows of one batch, and each of them only once.
pub(crate) struct BatchFields<'r, 'a> {
    reader: &'r mut FieldReader<'a>,
    batch: &'r dyn Batch,
    rows: Block,
    columns: Vec<(EntryField, Arc<Column>)>,
    captures: Vec<(Extractor, Vec<Arc<Column>>)>,
    text_bytes: usize,
}

/// The column of an expression's input, and its field if it is a stored one.
type BoundInput<'s> = (Arc<Column>, Option<&'s EntryField>);

impl<'a> FieldReader<'a> {
    pub(crate) const fn new(input: &'a LeafInput<'a>) -> Self {
        Self { input, filters: Vec::new() }
    }

    pub(crate) fn of<'r>(&'r mut self, batch: &'r dyn Batch, rows: &Block) -> BatchFields<'r, 'a> {
        BatchFields {
            reader: self,
            batch,
            rows: *rows,
            columns: Vec::new(),
            captures: Vec::new(),
            text_bytes: 0,
        }
    }

    /// The index evaluates a filter for the whole leaf when its first batch needs it.
    fn matching(&mut self, batch: &dyn Batch, filter: &Expr) -> Result<Block, SegmentError> {
        let index = self.filters.iter().position(|(known, _)| known == filter).unwrap_or(self.filters.len());
        if index == self.filters.len() {
            let LeafInput { leaf, expr, namespace_name, part, .. } = *self.input;
            let expr = Expr::And(vec![expr.without_staged(), filter.clone()]).fold_namespace(namespace_name);
            let mut found = FxHashMap::default();
            leaf.scan(&ScanRequest { expr: &expr, order: None, part }, &mut |batch| {
                found.insert(batch.address(0), *batch.matches());
                Ok(usage::check().is_ok())
            })?;
            self.filters.push((filter.clone(), found));
        }
        Ok(self.filters[index].1.get(&batch.address(0)).copied().unwrap_or(Block::EMPTY))
    }
}

impl BatchFields<'_, '_> {
    pub(crate) fn column(&mut self, field: &EntryField) -> Result<Arc<Column>, SegmentError> {
        if let Some((_, column)) = self.columns.iter().find(|(known, _)| known == field) {
            return Ok(Arc::clone(column));
        }
        let column = match field {
            EntryField::Computed(scalar) => self.compute(scalar)?,
            _ => column_of(self.batch, self.reader.input.namespace_name, field, &self.rows)?,
        };
        self.columns.push((field.clone(), Arc::clone(&column)));
        Ok(column)
    }

    /// Returns the rows for which a condition is true.
    pub(super) fn select(&mut self, condition: &Scalar) -> Result<Block, SegmentError> {
        let column = self.compute(condition)?;
        let is_true =
            Vec::from_iter((0..column.code_count() as u16).map(|code| column.datum(code).is_true()));
        Ok(column.select(&self.rows, &is_true))
    }

    fn compute(&mut self, scalar: &Scalar) -> Result<Arc<Column>, SegmentError> {
        let mut inputs = Vec::new();
        let bound = self.bind(scalar, &mut inputs)?;
        let is_input = match (&bound.operation, bound.operands.first().map(|operand| &operand.operation)) {
            (
                Operation::Amount { kind: None | Some(MeasureKind::Number), .. },
                Some(Operation::Column(_)),
            ) => inputs[0].0.is_numeric(),
            (operation, _) => matches!(operation, Operation::Column(_)),
        };
        if is_input && inputs[0].1 != Some(&EntryField::Timestamp) {
            return Ok(inputs.swap_remove(0).0);
        }
        let rows = list_of(&self.rows);
        let varying = inputs.iter().filter_map(|(column, _)| Some((column.codes()?, column.code_count())));
        let Combinations { of_rows, examples } = Combinations::of(&rows, varying);
        let mut builder = ColumnBuilder::new(self.batch.row_count());
        let mut codes = vec![0; examples.len()];
        // The executor reports a query that was stopped.
        let running = examples
            .into_iter()
            .enumerate()
            .take_while(|(index, _)| index % 128 != 127 || usage::check().is_ok());
        for (index, row) in running {
            codes[index] = match bound.evaluate(&|input| value_of(&inputs, input, row)) {
                Datum::Text(text) => {
                    self.add_bytes(text.len())?;
                    builder.add_text(&text)
                }
                value if matches!(bound.operation, Operation::Amount { .. }) => {
                    add_amount(&mut builder, &value)
                }
                other => other.into_value().map_or(0, |value| builder.add_value(&value)),
            };
        }
        rows.into_iter().zip(of_rows).for_each(|(row, index)| builder.set(row, codes[index as usize]));
        Ok(Arc::new(builder.finish()))
    }

    fn add_bytes(&mut self, bytes: usize) -> Result<(), SegmentError> {
        self.text_bytes += bytes;
        if self.text_bytes > TEXT_BYTES_MAX { Err(SegmentError::ComputedTooLarge) } else { Ok(()) }
    }

    /// Reads the inputs of an expression, and returns it with their indexes in their place.
    fn bind<'s>(
        &mut self,
        scalar: &'s Scalar,
        inputs: &mut Vec<BoundInput<'s>>,
    ) -> Result<Scalar, SegmentError> {
        let input = match (&scalar.operation, scalar.operands.as_slice()) {
            (Operation::Field(field), _) => (self.column(field)?, Some(field)),
            (Operation::Filter(filter), _) => {
                (truth_column(self.batch, &self.reader.matching(self.batch, filter)?), None)
            }
            (Operation::Matches(filter), [operand]) => {
                let column = self.column(&operand.clone().into())?;
                let rows = filter.clauses().into_iter().fold(Block::EMPTY, |rows, clause| match clause {
                    Expr::Field(_, test) | Expr::FieldOrWords(_, test) => {
                        union(&rows, &column.matching(test))
                    }
                    _ => rows,
                });
                (truth_column(self.batch, &rows), None)
            }
            (
                Operation::Capture(extractor, index),
                [Scalar { operation: Operation::Field(EntryField::Body), .. }],
            ) => (
                self.captures(extractor)?
                    .get(*index)
                    .map_or_else(|| Arc::new(Column::constant(None)), Arc::clone),
                None,
            ),
            (Operation::Column(_), _) => return Err(SegmentError::Unfolded { part: "a column of a table" }),
            (operation, operands) => {
                let operands = operands.iter().map(|operand| self.bind(operand, inputs));
                return Ok(operation.clone().of(operands.collect::<Result<Vec<_>, _>>()?));
            }
        };
        inputs.push(input);
        Ok(Operation::Column(inputs.len() - 1).of([]))
    }

    fn captures(&mut self, extractor: &Extractor) -> Result<&[Arc<Column>], SegmentError> {
        let index =
            self.captures.iter().position(|(known, _)| known == extractor).unwrap_or(self.captures.len());
        if index == self.captures.len() {
            let mut rows = self.rows;
            let required = Vec::from_iter(extractor.required().into_iter().map(Expr::Contains));
            // A filter on the text has usually selected the right lines already.
            let is_on_text = |clause: &Expr| {
                matches!(clause, Expr::Text(_) | Expr::Contains(_) | Expr::Regex(_) | Expr::Patterns(_))
            };
            let is_selected = self.reader.input.expr.clauses().into_iter().any(is_on_text);
            if !required.is_empty() && !is_selected && rows.count() as usize >= PREFILTER_ROWS_MIN {
                rows = intersection(&rows, &self.reader.matching(self.batch, &Expr::Or(required))?);
            }
            let columns =
                if rows.is_empty() { Vec::new() } else { capture_columns(self.batch, &rows, extractor)? };
            self.add_bytes(columns.iter().map(|column| column.memory_bytes()).sum())?;
            self.captures.push((extractor.clone(), columns));
        }
        Ok(&self.captures[index].1)
    }
}

#[inline]
fn value_of<'c>(inputs: &'c [BoundInput<'_>], input: &Operation, row: u16) -> Datum<'c> {
    let Operation::Column(index) = input else { return Datum::Null };
    let (column, field) = &inputs[*index];
    let value = column.datum(column.code(row));
    if let Some(field) = field { typed(value, field) } else { value }
}

/// Returns a column that is true in some rows and null in the others.
fn truth_column(batch: &dyn Batch, rows: &Block) -> Arc<Column> {
    let mut builder = ColumnBuilder::new(batch.row_count());
    let code = builder.add_value(&Value::Bool(true));
    rows.iter().for_each(|row| builder.set(row, code));
    Arc::new(builder.finish())
}
