//! The locations and checksums of an index's lists and refinements, and the interface through which a search
//! reads them.

use super::encode::{block_bytes, refinement_bytes};
use super::head::{ClusteredIndex, PAGE_ROWS};
use crate::error::VectorError;
use crate::format::ByteRange;
use crate::kernels::BLOCK_ROWS;
use bytes::Bytes;
use std::ops::Range;

/// A part of an index that is either in memory as a whole or read in small ranges.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Section {
    /// The 1-bit codes, read by list.
    Lists,
    /// The 4-bit codes, read by page.
    Refinements,
}

/// Supplies the bytes of the indexes of one search, which are numbered as in the request. The result does not
/// depend on what is in memory.
pub trait SectionSource {
    type Error;

    /// Returns a section if it is in memory and has passed [`ClusteredIndex::check_section`]. Called at most
    /// once for each.
    fn resident(&self, index: usize, section: Section) -> Option<&[u8]>;

    /// Reads ranges concurrently. They are relative to the start of their index.
    fn fetch(&self, ranges: &[(usize, ByteRange)]) -> Result<Vec<Bytes>, Self::Error>;

    /// Whether a fetch may take a network round trip. The search then reads ahead.
    fn is_remote(&self) -> bool;

    /// Whether a row must not be returned. It is called only for rows that are near enough to be candidates.
    fn is_deleted(&self, _index: usize, _row: u32) -> bool {
        false
    }

    /// Whether a row is within the time range of its index. It is called only for the few rows that are too
    /// near an end of the range for the index to decide.
    fn is_within_times(&self, index: usize, row: u32) -> Result<bool, Self::Error>;

    /// Runs a step that may take more than a few milliseconds.
    fn run_long<T>(&self, step: impl FnOnce() -> T) -> T {
        step()
    }

    /// Called regularly, so that a long search can be cancelled.
    fn check(&self) -> Result<(), Self::Error>;

    /// Converts an error in the data of an index.
    fn corrupt(&self, index: usize, error: VectorError) -> Self::Error;
}

impl ClusteredIndex {
    /// The location of a section in the index.
    #[must_use]
    pub fn section_range(&self, section: Section) -> ByteRange {
        let [lists, refinements] = self.section_bytes();
        match section {
            Section::Lists => self.head_bytes..self.head_bytes + lists,
            Section::Refinements => self.head_bytes + lists..self.head_bytes + lists + refinements,
        }
    }

    /// Verifies all checksums of a section.
    pub fn check_section(&self, section: Section, bytes: &[u8]) -> Result<(), VectorError> {
        let units = if section == Section::Lists {
            self.lists.len()
        } else {
            (self.rows() as usize).div_ceil(PAGE_ROWS)
        };
        (0..units as u32).try_for_each(|unit| {
            self.check_unit(section, unit, bytes.get(self.unit_range(section, unit)).unwrap_or_default())
        })
    }

    /// The location of a list or a page in its section.
    #[inline]
    pub(super) fn unit_range(&self, section: Section, unit: u32) -> Range<usize> {
        let (start, length) = match section {
            Section::Lists => {
                let (list, bytes) = (&self.lists[unit as usize], block_bytes(self.padded()));
                (list.first_block as usize * bytes, (list.rows as usize).div_ceil(BLOCK_ROWS) * bytes)
            }
            Section::Refinements => {
                let (rows, bytes) = (
                    ((self.rows() as usize) - unit as usize * PAGE_ROWS).min(PAGE_ROWS),
                    refinement_bytes(self.padded()),
                );
                (unit as usize * (PAGE_ROWS * bytes + 4), rows * bytes + 4)
            }
        };
        start..start + length
    }

    fn check_unit(&self, section: Section, unit: u32, bytes: &[u8]) -> Result<(), VectorError> {
        let (name, checked) = match section {
            Section::Lists => ("list", Some((bytes, self.lists[unit as usize].checksum))),
            Section::Refinements => (
                "refinements",
                bytes.split_last_chunk::<4>().map(|(page, checksum)| (page, u32::from_le_bytes(*checksum))),
            ),
        };
        let is_valid = bytes.len() == self.unit_range(section, unit).len()
            && checked.is_some_and(|(bytes, sum)| crc32c::crc32c(bytes) == sum);
        if is_valid {
            Ok(())
        } else {
            Err(VectorError::corrupt(format!("{name} {unit}"), "checksum mismatch"))
        }
    }
}

/// A list or a page that a search will read.
pub(super) struct Unit {
    pub(super) index: u32,
    pub(super) number: u32,
    pub(super) fetched: Option<Bytes>,
}

/// Reads one section of the indexes of a search.
pub(super) struct SectionReader<'s> {
    section: Section,
    /// `None` until the source was asked.
    resident: Vec<Option<Option<&'s [u8]>>>,
}

impl<'s> SectionReader<'s> {
    pub(super) fn new(section: Section, indexes: usize) -> Self {
        Self { section, resident: vec![None; indexes] }
    }

    /// Returns a unit and looks up whether its section is in memory.
    pub(super) fn unit(&mut self, source: &'s impl SectionSource, index: u32, number: u32) -> Unit {
        self.resident[index as usize].get_or_insert_with(|| source.resident(index as usize, self.section));
        Unit { index, number, fetched: None }
    }

    /// Whether a unit needs no fetch.
    #[inline]
    pub(super) fn has(&self, unit: &Unit) -> bool {
        unit.fetched.is_some() || self.resident[unit.index as usize].flatten().is_some()
    }

    /// Returns the verified bytes of a unit, or `None` if they must be fetched.
    #[inline]
    pub(super) fn bytes<'b>(&'b self, index: &ClusteredIndex, unit: &'b Unit) -> Option<&'b [u8]> {
        match &self.resident[unit.index as usize] {
            Some(Some(section)) => section.get(index.unit_range(self.section, unit.number)),
            _ => unit.fetched.as_deref(),
        }
    }

    /// Fetches and verifies the units that are not in memory. Repeated units are read once.
    pub(super) fn fetch<'u, 'i, S: SectionSource>(
        &self,
        source: &S,
        index_of: impl Fn(u32) -> &'i ClusteredIndex,
        units: impl Iterator<Item = &'u mut Unit>,
    ) -> Result<(), S::Error> {
        let mut units: Vec<_> = units.filter(|unit| !self.has(unit)).collect();
        units.sort_unstable_by_key(|unit| (unit.index, unit.number));
        let mut groups: Vec<_> =
            units.chunk_by_mut(|a, b| (a.index, a.number) == (b.index, b.number)).collect();
        let range_of = |unit: &Unit| {
            let index = index_of(unit.index);
            let (start, range) =
                (index.section_range(self.section).start, index.unit_range(self.section, unit.number));
            (unit.index as usize, start + range.start as u64..start + range.end as u64)
        };
        let mut fetched =
            source.fetch(&groups.iter().map(|group| range_of(group[0])).collect::<Vec<_>>())?.into_iter();
        for group in &mut groups {
            let (index, bytes) = (group[0].index, fetched.next().unwrap_or_default());
            index_of(index)
                .check_unit(self.section, group[0].number, &bytes)
                .map_err(|error| source.corrupt(index as usize, error))?;
            group.iter_mut().for_each(|unit| unit.fetched = Some(bytes.clone()));
        }
        Ok(())
    }
}
