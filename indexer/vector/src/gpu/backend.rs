//! The interface between a table and the device that stores and scans its rows.

use super::pass::Pass;
use super::{CodedRows, GpuError, PartKey};
use zerocopy::{FromBytes, IntoBytes};

/// A row that a pass found, with bounds on its Euclidean distance.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes)]
#[repr(C)]
pub(super) struct Match {
    /// A position in [`Pass::parts`].
    pub(super) part: u32,
    pub(super) row: u32,
    pub(super) low: f32,
    pub(super) high: f32,
}

/// The table guarantees that a part is allocated before any other call names it, that writes have its
/// dimension and stay within its rows, and that a pass has only parts whose rows and visibility were written.
pub(super) trait Backend {
    /// The most searches in one pass.
    fn searches_max(&self) -> usize;

    fn allocate(&mut self, key: PartKey, rows: u32, dimension: usize) -> Result<(), GpuError>;

    /// Rows are written in order.
    fn write_rows(&mut self, key: PartKey, first_row: u32, rows: &CodedRows) -> Result<(), GpuError>;

    /// `words` has a bit for each row, and no other bit is set.
    fn write_visible(&mut self, key: PartKey, words: &[u64]) -> Result<(), GpuError>;

    fn free(&mut self, key: PartKey);

    /// Returns, for each search, the rows whose lower bound is within its radius and within the upper bound
    /// of its last wanted row, or `None` if there are too many.
    fn run(&mut self, pass: &Pass<'_>) -> Result<Vec<Option<Vec<Match>>>, GpuError>;
}
