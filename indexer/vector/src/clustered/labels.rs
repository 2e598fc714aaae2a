//! One label for each row of an index, such as its deployment. A filter on labels needs no bitmap: it selects
//! lists through an inverted index, and then the blocks of those lists.

use crate::error::VectorError;
use crate::format::Cursor;
use crate::kernels::{BLOCK_ROWS, bits_of, prefetch};
use std::collections::HashMap;
use std::ops::Range;

/// The names of an index may take this many bytes, because they stay in memory.
const NAME_BYTES_MAX: usize = 1 << 20;

/// Collects the labels of consecutive rows.
#[derive(Default)]
pub(super) struct LabelsBuilder {
    numbers: HashMap<String, u16>,
    names: Vec<String>,
    name_bytes: usize,
    of_row: Vec<u16>,
    is_full: bool,
}

impl LabelsBuilder {
    pub(super) fn push(&mut self, name: &str) {
        if let Some(number) = self.numbers.get(name) {
            return self.of_row.push(*number);
        }
        self.name_bytes = self.name_bytes.saturating_add(name.len());
        match u16::try_from(self.names.len()).ok().filter(|_| self.name_bytes <= NAME_BYTES_MAX) {
            Some(number) => {
                self.numbers.insert(name.to_owned(), number);
                self.names.push(name.to_owned());
                self.of_row.push(number);
            }
            None => self.is_full = true,
        }
    }

    /// Whether each of this many rows has a label, and there are not too many.
    pub(super) const fn is_complete(&self, rows: usize) -> bool {
        !self.is_full && self.of_row.len() == rows
    }

    pub(super) fn finish(self, list_of_row: &[u16]) -> Option<RowLabels> {
        self.is_complete(list_of_row.len()).then(|| RowLabels::new(self.names, self.of_row, list_of_row))
    }
}

/// Tests adjacent labels against a selection.
#[derive(Clone, Copy)]
pub(super) struct LabelTest<'a> {
    labels: &'a RowLabels,
    selected: &'a [bool],
    /// Set if one label is selected, which is usual and needs no lookup for each row.
    only: Option<u16>,
}

impl<'a> LabelTest<'a> {
    pub(super) fn new(labels: &'a RowLabels, selected: &'a [bool]) -> Self {
        let mut numbers = (0..=u16::MAX).zip(selected).filter(|(_, is_selected)| **is_selected);
        let only = numbers.next().filter(|_| numbers.next().is_none()).map(|(number, _)| number);
        Self { labels, selected, only }
    }

    /// Returns one bit for each of the 64 rows of a bitmap's word.
    #[inline(always)]
    pub(super) fn word_bits(self, word: usize) -> u64 {
        self.bits::<64>(self.labels.of_row.get(64 * word..).unwrap_or_default())
    }

    /// Returns one bit for each row of the block that starts at a slot.
    #[inline(always)]
    pub(super) fn block_bits(self, slot: usize) -> u16 {
        self.bits::<BLOCK_ROWS>(self.labels.of_slot.get(slot..).unwrap_or_default()) as u16
    }

    pub(super) fn prefetch_slots(self, slots: Range<usize>) {
        prefetch(self.labels.of_slot.get(slots).unwrap_or_default());
    }

    #[inline(always)]
    fn bits<const N: usize>(self, labels: &[u16]) -> u64 {
        match (self.only, labels.first_chunk::<N>()) {
            (Some(only), Some(labels)) => bits_of(labels, |label| label == only),
            _ => labels.iter().take(N).rfold(0, |bits, label| {
                bits << 1 | u64::from(self.selected.get(usize::from(*label)).copied().unwrap_or(false))
            }),
        }
    }
}

/// The labels of an index. A label's number is the position of its name.
#[derive(Debug)]
pub struct RowLabels {
    names: Vec<String>,
    of_row: Vec<u16>,
    /// The same in the order of the lists, so that a list's labels are adjacent.
    of_slot: Vec<u16>,
    /// The number of rows of each label.
    rows: Vec<u32>,
    /// The lists that have a row of each label.
    lists: Vec<Vec<u16>>,
}

impl RowLabels {
    /// All numbers in `of_row` must have a name.
    fn new(names: Vec<String>, of_row: Vec<u16>, list_of_row: &[u16]) -> Self {
        let mut rows = vec![0; names.len()];
        let mut lists = vec![Vec::new(); names.len()];
        let mut slots = vec![0; list_of_row.iter().max().map_or(0, |list| usize::from(*list) + 1)];
        list_of_row.iter().for_each(|list| slots[usize::from(*list)] += 1);
        slots.iter_mut().fold(0, |first, slot| first + std::mem::replace(slot, first));
        let mut of_slot = vec![0; of_row.len()];
        for (label, list) in of_row.iter().zip(list_of_row) {
            of_slot[slots[usize::from(*list)]] = *label;
            slots[usize::from(*list)] += 1;
        }
        let mut first = 0;
        for (list, end) in (0..=u16::MAX).zip(slots) {
            for label in of_slot[first..end].iter().map(|label| usize::from(*label)) {
                rows[label] += 1;
                if lists[label].last() != Some(&list) {
                    lists[label].push(list);
                }
            }
            first = end;
        }
        lists.iter_mut().for_each(Vec::shrink_to_fit);
        Self { names, of_row, of_slot, rows, lists }
    }

    /// The names, by number.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Whether a row has one of the selected labels, given a flag for each name.
    #[inline]
    #[must_use]
    pub fn is_selected(&self, selected: &[bool], row: u32) -> bool {
        self.of_row.get(row as usize).and_then(|label| selected.get(usize::from(*label))) == Some(&true)
    }

    /// Returns the number of rows and the lists of each selected label.
    pub(super) fn selected(&self, selected: &[bool]) -> impl Iterator<Item = (u32, &[u16])> {
        let all = self.rows.iter().zip(&self.lists).zip(selected);
        all.filter(|(_, is_selected)| **is_selected).map(|((rows, lists), _)| (*rows, lists.as_slice()))
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let labels = self.names.iter().zip(&self.lists);
        4 * self.of_row.len() + labels.map(|(name, lists)| 64 + name.len() + 2 * lists.len()).sum::<usize>()
    }

    pub(super) fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.extend((self.names.len() as u32).to_le_bytes());
        for name in &self.names {
            bytes.extend((name.len() as u32).to_le_bytes());
            bytes.extend_from_slice(name.as_bytes());
        }
        bytes.extend(self.of_row.iter().flat_map(|label| label.to_le_bytes()));
    }

    pub(super) fn decode(cursor: &mut Cursor<'_>, list_of_row: &[u16]) -> Result<Self, VectorError> {
        let mut names = Vec::new();
        for _ in 0..cursor.u32()? {
            let length = cursor.u32()? as usize;
            let name = std::str::from_utf8(cursor.take(length)?);
            names.push(name.map_err(|_| cursor.corrupt("a label is not valid UTF-8"))?.to_owned());
        }
        let of_row = cursor.u16s(list_of_row.len())?;
        if of_row.iter().copied().max().is_some_and(|label| usize::from(label) >= names.len()) {
            return Err(cursor.corrupt("a row has an unknown label"));
        }
        Ok(Self::new(names, of_row, list_of_row))
    }
}
