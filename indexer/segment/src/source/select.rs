//! Some columns of all matching rows: for whoever computes with values, and needs no lines.

use super::{Column, GroupCounts, Grouper, Position};
use crate::error::SegmentError;
use crate::parsed_column::{ColumnParser, ParsedColumn};
use crate::scan::number_rows;
use serde::{Deserialize, Serialize};
use siltstone_core::RowAddress;
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_logql::{RecordId, Records, WantedLabels};

/// What is wanted of each row.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Selection {
    /// What tells its group.
    pub columns: Vec<Column>,
    /// What its record has.
    pub labels: WantedLabels,
    /// Where more rows match, none is wanted.
    pub rows_max: usize,
}

/// Rows with what was wanted of them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SelectedRows {
    /// In no order.
    pub rows: Vec<SelectedRow>,
    /// What rows have in the columns.
    pub groups: Vec<Vec<Option<String>>>,
    /// What parsers make of their bodies.
    pub records: Records,
}

impl SelectedRows {
    /// Adds the rows that another source gave for the same selection. A group may be there twice then.
    pub fn append(&mut self, other: Self) {
        let (first_group, first_record) = (self.groups.len() as u32, self.records.append(&other.records));
        self.groups.extend(other.groups);
        self.rows.extend(other.rows.into_iter().map(|row| {
            let record = row.record.and_then(|record| record.checked_add(first_record?));
            SelectedRow { group: row.group.saturating_add(first_group), record, ..row }
        }));
    }
}

/// One of [`SelectedRows`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SelectedRow {
    /// Its time and address.
    pub position: Position,
    /// Its place among the groups.
    pub group: u32,
    /// `None` where the body must be read to know it.
    pub record: Option<RecordId>,
}

/// Collects selected rows, chunk by chunk.
pub(crate) struct Collector<'c> {
    selection: &'c Selection,
    pub(crate) grouper: Grouper<'c>,
    pub(crate) parser: ColumnParser,
    selected: SelectedRows,
    matching_rows: usize,
}

impl Selection {
    /// The rows that `fill` adds; `None` where there was no room for them.
    pub(crate) fn collect<F>(&self, fill: F) -> Result<Option<SelectedRows>, SegmentError>
    where
        F: FnOnce(&mut Collector<'_>) -> Result<(), SegmentError>,
    {
        // Without parts of time it counts nothing, and has room for all groups.
        let mut groups = GroupCounts::new(self.columns.clone(), Vec::new(), 0);
        let (grouper, parser) = (Grouper::new(&mut groups), ColumnParser::new(&self.labels)?);
        let mut collector = Collector { selection: self, grouper, parser, selected: SelectedRows::default(), matching_rows: 0 };
        fill(&mut collector)?;
        let Collector { selected, matching_rows, .. } = collector;
        Ok((matching_rows <= self.rows_max).then(|| SelectedRows { groups: groups.into_groups(), ..selected }))
    }
}

impl Collector<'_> {
    /// Makes room for rows that are added next, if there is any.
    pub(crate) fn reserve(&mut self, rows: usize) -> bool {
        self.matching_rows += rows;
        let has_room = self.matching_rows <= self.selection.rows_max;
        if has_room {
            self.selected.rows.reserve(rows);
        }
        has_room
    }

    /// Adds some of the rows that are at hand with all their columns.
    pub(crate) fn scan(&mut self, rows: &Rows, among: &Block, address_of: impl Fn(usize) -> RowAddress) {
        self.grouper.begin();
        for (index, column) in self.selection.columns.iter().enumerate() {
            number_rows(rows, among, index, column, &mut self.grouper);
        }
        let parsed = (self.parser.width() > 0).then(|| self.parser.column(rows, among.iter().map(usize::from)));
        self.add(among, &rows.timestamps_ns, parsed.as_ref(), |row| (usize::from(row), address_of(usize::from(row))));
    }

    /// Adds rows whose values the grouper was told. `locate` gives a row's place in `times` and `parsed`, and its address.
    pub(crate) fn add(&mut self, among: &Block, times: &[i64], parsed: Option<&ParsedColumn>, locate: impl Fn(u16) -> (usize, RowAddress)) {
        let (SelectedRows { rows, records, .. }, width) = (&mut self.selected, self.parser.width());
        // Rows that share a record there share its copy.
        let mut copies = vec![None; parsed.map_or(0, |parsed| parsed.records.cell_count())];
        for row in among {
            let (place, address) = locate(row);
            let (Some(timestamp_ns), Some(group)) = (times.get(place).copied(), self.grouper.place_of_row(row)) else { continue };
            let record = parsed.map_or(Some(0), |parsed| {
                let record = (*parsed.of_rows.get(place)?)?;
                let copy = &mut copies[record as usize];
                *copy = copy.or_else(|| records.copy(&parsed.records, record, width));
                *copy
            });
            rows.push(SelectedRow { position: Position { timestamp_ns, address }, group: group as u32, record });
        }
    }
}
