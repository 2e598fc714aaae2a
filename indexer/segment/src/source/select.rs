//! Selects columns of all matching rows, for callers that compute with values and do not need the lines.

use super::{GroupColumn, GroupCounts, Grouper, RowPosition};
use crate::error::SegmentError;
use crate::parsed_column::{ColumnParser, ParsedColumn};
use crate::scan::number_rows;
use serde::{Deserialize, Serialize};
use siltstone_core::RowAddress;
use siltstone_core::bitmap::Block;
use siltstone_format::Rows;
use siltstone_logql::{RecordId, Records, WantedLabels};

/// The data to select for each row.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ColumnSelection {
    /// The columns that determine its group.
    pub columns: Vec<GroupColumn>,
    /// The labels to parse into its record.
    pub labels: WantedLabels,
    /// If more rows match, nothing is selected.
    pub rows_max: usize,
}

/// The selected rows and their data.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SelectedRows {
    /// The rows, in unspecified order.
    pub rows: Vec<SelectedRow>,
    /// The column values of each group.
    pub groups: Vec<Vec<Option<String>>>,
    /// The labels parsed from the bodies.
    pub records: Records,
}

impl SelectedRows {
    /// Appends another source's rows for the same selection. Groups may be duplicated as a result.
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
    pub position: RowPosition,
    /// The index of its group.
    pub group: u32,
    /// `None` if the labels can only be determined by reading the body.
    pub record: Option<RecordId>,
}

/// Collects selected rows, chunk by chunk.
pub(crate) struct SelectedRowsCollector<'c> {
    selection: &'c ColumnSelection,
    pub(crate) grouper: Grouper<'c>,
    pub(crate) parser: ColumnParser,
    selected: SelectedRows,
    matching_rows: usize,
}

impl ColumnSelection {
    /// Returns the rows that `fill` adds, or `None` if there were too many.
    pub(crate) fn collect<F>(&self, fill: F) -> Result<Option<SelectedRows>, SegmentError>
    where
        F: FnOnce(&mut SelectedRowsCollector<'_>) -> Result<(), SegmentError>,
    {
        // Without time intervals it counts nothing and has no limit on groups.
        let mut groups = GroupCounts::new(self.columns.clone(), Vec::new(), 0);
        let (grouper, parser) = (Grouper::new(&mut groups), ColumnParser::new(&self.labels)?);
        let mut collector = SelectedRowsCollector { selection: self, grouper, parser, selected: SelectedRows::default(), matching_rows: 0 };
        fill(&mut collector)?;
        let SelectedRowsCollector { selected, matching_rows, .. } = collector;
        Ok((matching_rows <= self.rows_max).then(|| SelectedRows { groups: groups.into_groups(), ..selected }))
    }
}

impl SelectedRowsCollector<'_> {
    /// Reserves room for the next rows. Returns `false` if the limit is exceeded.
    pub(crate) fn reserve(&mut self, rows: usize) -> bool {
        self.matching_rows += rows;
        let has_room = self.matching_rows <= self.selection.rows_max;
        if has_room {
            self.selected.rows.reserve(rows);
        }
        has_room
    }

    /// Adds some rows for which all columns are in memory.
    pub(crate) fn scan(&mut self, rows: &Rows, among: &Block, address_of: impl Fn(usize) -> RowAddress) {
        self.grouper.begin();
        for (index, column) in self.selection.columns.iter().enumerate() {
            number_rows(rows, among, index, column, &mut self.grouper);
        }
        let parsed = (self.parser.width() > 0).then(|| self.parser.column(rows, among.iter().map(usize::from)));
        self.add(among, &rows.timestamps_ns, parsed.as_ref(), |row| (usize::from(row), address_of(usize::from(row))));
    }

    /// Adds rows whose values were passed to the grouper. `locate` returns a row's index in `times` and `parsed`, and its address.
    pub(crate) fn add(&mut self, among: &Block, times: &[i64], parsed: Option<&ParsedColumn>, locate: impl Fn(u16) -> (usize, RowAddress)) {
        let (SelectedRows { rows, records, .. }, width) = (&mut self.selected, self.parser.width());
        // Rows that share a parsed record also share its copy.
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
            rows.push(SelectedRow { position: RowPosition { timestamp_ns, address }, group: group as u32, record });
        }
    }
}
