//! Counts by what rows have, and by time.

use super::memory::{MemoryBudget, MemoryUse};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use siltstone_core::{CHUNK_ROWS_MAX, Value};
use std::sync::Arc;

/// What a group takes, and each of its columns and parts: in tables that double, and once more when they are finished.
const GROUP_BYTES: usize = 128;
const COLUMN_BYTES: usize = 32;
const PART_BYTES: usize = 24;

/// What a value takes beside its text while its source is counted.
const VALUE_BYTES: usize = 96;

/// What tells rows apart. All values are told as text.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum GroupColumn {
    /// The workload.
    Deployment,
    /// The pod.
    Pod,
    /// The container.
    Container,
    /// The number of the severity.
    Severity,
    /// The attribute of this name, and no field of the body.
    Attribute(String),
    /// The field of this name in the body, and no attribute.
    InBody(String),
    /// The body's pattern, by its hash.
    Pattern,
}

/// What the rows of a group have, column by column; `None` where they have nothing.
pub type GroupValues = Vec<Option<Arc<str>>>;

/// How many rows there are, by what they have in some columns and by parts of time.
///
/// It holds a number for each group and part, and gives up where there are too many.
#[derive(Clone)]
pub struct GroupCounts {
    columns: Vec<GroupColumn>,
    cuts_ns: Vec<i64>,
    cells_max: usize,
    places: FxHashMap<GroupValues, usize>,
    /// Group by group, part by part.
    counts: Vec<u64>,
    memory: MemoryUse,
    is_full: bool,
    /// The part that was asked for last, from where to where: rows come nearly in the order of time.
    last: (i64, i64, usize),
}

/// The parts that a closed interval of times lies in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Parts {
    None,
    One(usize),
    Several,
}

impl GroupCounts {
    /// No rows yet. Each part of time begins at one of `cuts_ns`, which ascend, and ends before the next; times outside are not counted. The last
    /// nanosecond of 64 bits ends nothing.
    #[must_use]
    pub fn new(columns: Vec<GroupColumn>, cuts_ns: Vec<i64>, cells_max: usize) -> Self {
        debug_assert!(cuts_ns.is_sorted_by(|left, right| left < right), "cuts ascend");
        Self {
            columns,
            cuts_ns,
            cells_max,
            places: FxHashMap::default(),
            counts: Vec::new(),
            memory: MemoryUse::default(),
            is_full: false,
            last: (0, 0, 0),
        }
    }

    /// Gives up, too, where a budget has no more memory.
    #[must_use]
    pub fn within(mut self, budget: Arc<dyn MemoryBudget>) -> Self {
        self.memory.budget = Some(budget);
        self
    }

    /// What groups are told apart by.
    #[must_use]
    pub fn columns(&self) -> &[GroupColumn] {
        &self.columns
    }

    /// Where the first part begins, and where the last one ends.
    #[must_use]
    pub fn bounds_ns(&self) -> (i64, i64) {
        (self.cuts_ns.first().copied().unwrap_or(0), self.cuts_ns.last().copied().unwrap_or(0))
    }

    /// The groups with their rows in each part of time; `None` where there were too many.
    #[must_use]
    pub fn finish(self) -> Option<Vec<(GroupValues, Vec<u64>)>> {
        let parts = self.parts();
        let counts_of = |place: usize| self.counts[place * parts..(place + 1) * parts].to_vec();
        if self.is_full { None } else { Some(self.places.iter().map(|(values, place)| (values.clone(), counts_of(*place))).collect()) }
    }

    /// What [`new`](Self::new) takes for counts that can be merged into these.
    #[must_use]
    pub fn shape(&self) -> (Vec<GroupColumn>, Vec<i64>, usize) {
        (self.columns.clone(), self.cuts_ns.clone(), self.cells_max)
    }

    /// Adds what counts of this [`shape`](Self::shape) have finished with.
    pub fn merge(&mut self, groups: Option<Vec<(GroupValues, Vec<u64>)>>) {
        self.is_full |= groups.is_none();
        let parts = self.parts();
        for (mut values, counts) in groups.into_iter().flatten() {
            values.resize(self.columns.len(), None);
            let Some(place) = self.place_of(values) else { return };
            self.counts[place * parts..(place + 1) * parts].iter_mut().zip(counts).for_each(|(sum, rows)| *sum += rows);
        }
    }

    /// The groups in the order of their places.
    pub(crate) fn into_groups(self) -> Vec<Vec<Option<String>>> {
        let mut groups = vec![Vec::new(); self.places.len()];
        self.places.into_iter().for_each(|(values, place)| groups[place] = values.iter().map(|value| value.as_deref().map(str::to_owned)).collect());
        groups
    }

    fn parts(&self) -> usize {
        self.cuts_ns.len().saturating_sub(1)
    }

    fn part_of(&mut self, time_ns: i64) -> Option<usize> {
        let (start_ns, end_ns, part) = self.last;
        if start_ns <= time_ns && time_ns < end_ns {
            return Some(part);
        }
        let behind = self.cuts_ns.partition_point(|cut| *cut <= time_ns);
        let part = match behind.checked_sub(1)? {
            part if part < self.parts() => part,
            _ if time_ns == i64::MAX && self.cuts_ns.last() == Some(&time_ns) => return self.parts().checked_sub(1),
            _ => return None,
        };
        self.last = (self.cuts_ns[part], self.cuts_ns[part + 1], part);
        Some(part)
    }

    /// Where a group's counts lie; `None` where there is no room for more.
    fn place_of(&mut self, values: GroupValues) -> Option<usize> {
        if let Some(place) = self.places.get(&values) {
            return Some(*place);
        }
        let place = self.places.len();
        let value_bytes: usize = values.iter().map(|value| COLUMN_BYTES + value.as_deref().map_or(0, str::len)).sum();
        self.memory.group_bytes += GROUP_BYTES + value_bytes + self.parts() * PART_BYTES;
        if self.is_full || (place + 1) * self.parts() > self.cells_max || !self.memory.fits() {
            self.is_full = true;
            return None;
        }
        self.counts.resize((place + 1) * self.parts(), 0);
        self.places.insert(values, place);
        Some(place)
    }
}

/// A value as text. Both zeros are one.
pub(crate) fn text_of(value: &Value) -> String {
    match value {
        Value::Float(number) if *number == 0.0 => "0".to_owned(),
        value => value.to_string(),
    }
}

/// Counts rows whose values are numbered, column by column: comparing numbers is cheap, and each group is named once. 0 is for no value.
pub(crate) struct Grouper<'c> {
    counts: &'c mut GroupCounts,
    columns: Vec<Numbers>,
    /// Per group: where its counts lie.
    places: Vec<Option<usize>>,
}

/// The numbers of a column's values.
#[derive(Default)]
struct Numbers {
    values: Vec<Arc<str>>,
    known: FxHashMap<Arc<str>, u32>,
    /// What all rows of the source have.
    fixed: Option<u32>,
    /// Per row at hand: the number of its value.
    of_rows: Vec<u32>,
    /// Numbers for what the columns before this one and this one have together.
    pairs: FxHashMap<(u32, u32), u32>,
    members: Vec<(u32, u32)>,
    /// By what the columns before have: the value and the pair that came last. A pod has one deployment, so this spares most lookups.
    latest: Vec<(u32, u32)>,
}

impl Numbers {
    #[inline]
    fn pair(&mut self, before: u32, number: u32) -> u32 {
        match self.latest.get(before as usize) {
            Some((latest, pair)) if *latest == number => *pair,
            _ => self.look_up(before, number),
        }
    }

    fn look_up(&mut self, before: u32, number: u32) -> u32 {
        let next = self.members.len() as u32;
        let pair = *self.pairs.entry((before, number)).or_insert(next);
        if pair == next {
            self.members.push((before, number));
        }
        if self.latest.len() <= before as usize {
            self.latest.resize(before as usize + 1, (u32::MAX, 0));
        }
        self.latest[before as usize] = (number, pair);
        pair
    }
}

impl<'c> Grouper<'c> {
    pub(crate) fn new(counts: &'c mut GroupCounts) -> Self {
        let columns = counts.columns.iter().map(|_| Numbers::default()).collect();
        counts.memory.source_bytes = 0;
        Self { counts, columns, places: Vec::new() }
    }

    /// The number of a value.
    pub(crate) fn number(&mut self, column: usize, value: &str) -> u32 {
        let numbers = &mut self.columns[column];
        if let Some(known) = numbers.known.get(value) {
            return *known;
        }
        let shared: Arc<str> = value.into();
        numbers.values.push(Arc::clone(&shared));
        let number = numbers.values.len() as u32;
        numbers.known.insert(shared, number);
        self.reserve_value(value);
        number
    }

    /// Takes memory for a copy of a value.
    pub(crate) fn reserve_value(&mut self, value: &str) {
        self.counts.memory.source_bytes += VALUE_BYTES + value.len();
        self.counts.is_full = self.counts.is_full || !self.counts.memory.fits();
    }

    /// The value that [`number`](Self::number) gave a number for.
    pub(crate) fn value(&self, column: usize, number: u32) -> &str {
        &self.columns[column].values[number as usize - 1]
    }

    /// Says that all rows have the same in a column: then nobody need say it of each. Before any row is counted.
    pub(crate) fn fix(&mut self, column: usize, number: u32) {
        self.columns[column].fixed = Some(number);
    }

    /// Whether all rows have the same in all columns.
    pub(crate) fn is_fixed(&self) -> bool {
        self.columns.iter().all(|column| column.fixed.is_some())
    }

    /// Whether there is no room for more: then nothing is counted any more.
    pub(crate) const fn is_full(&self) -> bool {
        self.counts.is_full
    }

    /// Begins with the rows of another chunk, which have no values yet.
    pub(crate) fn begin(&mut self) {
        for column in self.columns.iter_mut().filter(|column| column.fixed.is_none()) {
            column.of_rows.clear();
            column.of_rows.resize(CHUNK_ROWS_MAX, 0);
        }
    }

    /// Says what a row has in a column that is not fixed.
    #[inline]
    pub(crate) fn set(&mut self, column: usize, row: u16, number: u32) {
        if let Some(value) = self.columns[column].of_rows.get_mut(usize::from(row)) {
            *value = number;
        }
    }

    /// The same for all rows, by their cells. Burned offsets and rows of a cell with 0 keep what they have.
    pub(crate) fn set_by_cell(&mut self, column: usize, cell_of_row: &[u16], of_cell: &[u32]) {
        for (value, cell) in self.columns[column].of_rows.iter_mut().zip(cell_of_row) {
            let number = of_cell.get(usize::from(*cell)).copied().unwrap_or(0);
            *value = std::hint::select_unpredictable(number == 0, *value, number);
        }
    }

    /// Counts some rows of the chunk at hand. Column by column, so that each loop is short and its loads overlap.
    pub(crate) fn add_all(&mut self, rows: &[u16], part: usize) {
        let mut columns = self.columns.iter_mut().filter(|column| column.fixed.is_none());
        let Some(first) = columns.next() else { return self.add_rows(0, part, rows.len() as u64) };
        let mut groups: Vec<u32> = rows.iter().map(|row| first.of_rows[usize::from(*row)]).collect();
        for column in columns {
            groups.iter_mut().zip(rows).for_each(|(group, row)| *group = column.pair(*group, column.of_rows[usize::from(*row)]));
        }
        groups.into_iter().for_each(|group| self.add_rows(group, part, 1));
    }

    pub(crate) fn part_of(&mut self, time_ns: i64) -> Option<usize> {
        self.counts.part_of(time_ns)
    }

    /// The part that the first of some times lies in, and how many from it on are known to lie there too: one at least.
    pub(crate) fn run_of(&mut self, first_ns: i64, later: &[i64]) -> (Option<usize>, usize) {
        let part = self.counts.part_of(first_ns);
        let times = part.map_or(0..0, |part| self.counts.cuts_ns[part]..self.counts.cuts_ns[part + 1]);
        (part, 1 + later.iter().position(|time_ns| !times.contains(time_ns)).unwrap_or(later.len()))
    }

    pub(crate) fn parts_of(&mut self, first_ns: i64, last_ns: i64) -> Parts {
        let (start_ns, end_ns) = self.counts.bounds_ns();
        match (self.counts.part_of(first_ns), self.counts.part_of(last_ns)) {
            (Some(first), Some(last)) if first == last => Parts::One(first),
            (None, None) if last_ns < start_ns || end_ns <= first_ns => Parts::None,
            _ => Parts::Several,
        }
    }

    /// Counts a row of the chunk at hand.
    #[inline]
    pub(crate) fn add(&mut self, row: u16, part: usize) {
        let group = self.group_of(row);
        self.add_rows(group, part, 1);
    }

    /// The place of the group of a row of the chunk at hand.
    #[inline]
    pub(crate) fn place_of_row(&mut self, row: u16) -> Option<usize> {
        let group = self.group_of(row);
        self.place_of(group)
    }

    #[inline]
    fn group_of(&mut self, row: u16) -> u32 {
        let mut group = None;
        for column in self.columns.iter_mut().filter(|column| column.fixed.is_none()) {
            let number = column.of_rows[usize::from(row)];
            group = Some(group.map_or(number, |before| column.pair(before, number)));
        }
        group.unwrap_or(0)
    }

    /// Counts rows of a group. Where all columns are fixed its number is 0, and where one is not, that of the value there.
    #[inline]
    pub(crate) fn add_rows(&mut self, group: u32, part: usize, rows: u64) {
        if rows > 0
            && let Some(place) = self.place_of(group)
        {
            let parts = self.counts.parts();
            self.counts.counts[place * parts + part] += rows;
        }
    }

    #[inline]
    fn place_of(&mut self, group: u32) -> Option<usize> {
        self.places.get(group as usize).copied().flatten().or_else(|| self.first_place_of(group))
    }

    #[cold]
    fn first_place_of(&mut self, group: u32) -> Option<usize> {
        let first = self.columns.iter().position(|column| column.fixed.is_none());
        let (mut values, mut rest) = (vec![None; self.columns.len()], group);
        for (index, column) in self.columns.iter().enumerate().rev() {
            let number = match column.fixed {
                Some(number) => number,
                None if Some(index) == first => rest,
                None => {
                    let (before, number) = column.members[rest as usize];
                    rest = before;
                    number
                }
            };
            values[index] = number.checked_sub(1).map(|place| Arc::clone(&column.values[place as usize]));
        }
        let place = self.counts.place_of(values)?;
        if self.places.len() <= group as usize {
            self.places.resize(group as usize + 1, None);
        }
        self.places[group as usize] = Some(place);
        Some(place)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_lie_in_their_parts() {
        let mut counts = GroupCounts::new(Vec::new(), vec![10, 20, i64::MAX], 10);
        let parts = [9, 10, 19, 20, 10, i64::MAX, i64::MIN].map(|time_ns| counts.part_of(time_ns));
        assert_eq!(parts, [None, Some(0), Some(0), Some(1), Some(0), Some(1), None]);
        let mut grouper = Grouper::new(&mut counts);
        assert_eq!(
            [(0, 9), (10, 12), (12, 20), (0, 30)].map(|(first, last)| grouper.parts_of(first, last)),
            [Parts::None, Parts::One(0), Parts::Several, Parts::Several]
        );
    }

    #[test]
    fn groups_are_by_all_columns_until_there_are_too_many() {
        let columns = vec![GroupColumn::Pod, GroupColumn::Severity, GroupColumn::Container];
        let mut counts = GroupCounts::new(columns, vec![0, 10, 20], 8);
        let mut grouper = Grouper::new(&mut counts);
        let (a, b, error) = (grouper.number(0, "a"), grouper.number(0, "b"), grouper.number(1, "17"));
        grouper.fix(2, 0);
        grouper.begin();
        for (row, pod, severity) in [(0, a, error), (1, b, error), (2, a, error), (3, a, 0)] {
            grouper.set(0, row, pod);
            grouper.set(1, row, severity);
            grouper.add(row, usize::from(row == 2));
        }
        let mut found = counts.clone().finish().expect("three groups");
        found.sort();
        let of = |pod: &str, severity: Option<&str>| -> GroupValues { vec![Some(pod.into()), severity.map(Into::into), None] };
        assert_eq!(found, [(of("a", None), vec![1, 0]), (of("a", Some("17")), vec![1, 1]), (of("b", Some("17")), vec![1, 0])]);
        let mut grouper = Grouper::new(&mut counts);
        grouper.begin();
        for row in 0..2 {
            let number = grouper.number(0, &format!("c{row}"));
            grouper.set(0, row, number);
            grouper.add(row, 0);
        }
        assert!(grouper.is_full() && counts.finish().is_none());
    }
}
