//! The rows of all indexes of a worker, ordered by namespace, index and address, which is about the order of
//! time.

use super::backend::{Backend, Match};
use super::codes::cosine_distance_of;
use super::cpu::CpuBackend;
use super::cuda::CudaBackend;
use super::pass::{Part, Pass, STRIPE_ROWS};
use super::{Candidate, CodedRows, GpuError, PartKey, Shortlist, TableSearch};
use siltstone_core::CommitIndex;
use std::cmp::Reverse;
use std::str::FromStr;

/// A search joins a pass only while the filters before it are smaller than this.
const FILTER_BYTES_MAX: usize = 64 << 20;

/// The backend selection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum BackendKind {
    /// The first NVIDIA GPU.
    #[default]
    Cuda,
    /// One CPU core.
    Cpu,
}

impl FromStr for BackendKind {
    type Err = GpuError;

    fn from_str(name: &str) -> Result<Self, GpuError> {
        match name {
            "cuda" => Ok(Self::Cuda),
            "cpu" => Ok(Self::Cpu),
            _ => Err(GpuError::Backend(name.to_owned())),
        }
    }
}

/// Vectors on a device. It belongs to the thread that opened it.
pub struct VectorTable {
    backend: Box<dyn Backend>,
    /// Ordered by key.
    parts: Vec<Part>,
}

impl VectorTable {
    /// Opens an empty table. Only the CPU backend keeps rows in main memory, up to `host_bytes_max`.
    pub fn open(kind: BackendKind, host_bytes_max: u64) -> Result<Self, GpuError> {
        match kind {
            BackendKind::Cuda => Self::open_cuda("libcuda.so.1", u32::MAX),
            BackendKind::Cpu => {
                Ok(Self { backend: Box::new(CpuBackend::new(host_bytes_max)), parts: Vec::new() })
            }
        }
    }

    /// Opens a table through the driver library of this name or path, with the kernels for at most this
    /// compute capability, such as 75.
    pub fn open_cuda(driver: &str, capability_max: u32) -> Result<Self, GpuError> {
        Ok(Self { backend: Box::new(CudaBackend::open(driver, capability_max)?), parts: Vec::new() })
    }

    fn position(&self, key: PartKey) -> Result<usize, usize> {
        self.parts.binary_search_by_key(&key, |part| part.key)
    }

    /// Adds a part with room for its rows.
    ///
    /// # Errors
    /// [`GpuError::OutOfMemory`] if it does not fit.
    pub fn create(&mut self, key: PartKey, rows: u32, dimension: usize) -> Result<(), GpuError> {
        let at = self.position(key).err().ok_or(GpuError::Table("the part already exists"))?;
        self.backend.allocate(key, rows, dimension)?;
        let stripe_times = vec![[i64::MAX, i64::MIN]; rows.div_ceil(STRIPE_ROWS) as usize];
        self.parts
            .insert(at, Part { key, dimension, rows, rows_written: 0, stripe_times, version_min: None });
        Ok(())
    }

    /// Writes the next rows of a part.
    pub fn append(&mut self, key: PartKey, rows: &CodedRows) -> Result<(), GpuError> {
        let at = self.position(key).map_err(|_| NO_PART)?;
        let part = &mut self.parts[at];
        if rows.dimension != part.dimension || rows.times.len() > (part.rows - part.rows_written) as usize {
            return Err(GpuError::Table("the rows do not fit their part"));
        }
        self.backend.write_rows(key, part.rows_written, rows)?;
        for time in &rows.times {
            let [first, last] = &mut part.stripe_times[(part.rows_written / STRIPE_ROWS) as usize];
            *first = *time.min(first);
            *last = *time.max(last);
            part.rows_written += 1;
        }
        Ok(())
    }

    /// Makes the rows of a complete part that have a bit in `words` searchable, by searches of `version_min`
    /// and later versions.
    pub fn set_visible(
        &mut self,
        key: PartKey,
        mut words: Vec<u64>,
        version_min: CommitIndex,
    ) -> Result<(), GpuError> {
        let at = self.position(key).map_err(|_| NO_PART)?;
        let part = &mut self.parts[at];
        if part.rows_written != part.rows {
            return Err(GpuError::Table("the part lacks rows"));
        }
        words.resize(part.rows.div_ceil(64) as usize, 0);
        if let Some(last) = words.last_mut() {
            *last &= u64::MAX >> (part.rows.wrapping_neg() % 64);
        }
        part.version_min = None;
        self.backend.write_visible(key, &words)?;
        part.version_min = Some(version_min);
        Ok(())
    }

    /// Removes a part, if it exists.
    pub fn remove(&mut self, key: PartKey) {
        if let Ok(at) = self.position(key) {
            self.parts.remove(at);
            self.backend.free(key);
        }
    }

    /// Returns a test of whether each next search can join a pass with those that it accepted before.
    pub fn pass_admission(&self) -> impl FnMut(&TableSearch) -> bool + use<> {
        let mut searches_left = self.backend.searches_max();
        let mut filter_bytes = 0;
        let mut dimension = None;
        move |search| {
            let joins = searches_left > 0
                && filter_bytes < FILTER_BYTES_MAX
                && *dimension.get_or_insert(search.query.dimension) == search.query.dimension;
            if joins {
                searches_left -= 1;
                filter_bytes += search.filter_bytes();
            }
            joins
        }
    }

    /// Runs searches that [`pass_admission`](Self::pass_admission) accepts in one pass.
    pub fn search(&mut self, searches: &[&TableSearch]) -> Result<Vec<Shortlist>, GpuError> {
        if !searches.iter().copied().all(self.pass_admission()) {
            return Err(GpuError::Table("the searches cannot share a pass"));
        }
        // A stripe is compared with all searches between the first and the last that want it.
        let mut order = Vec::from_iter(0..searches.len());
        order.sort_by_key(|at| {
            let TableSearch { parts, times, .. } = searches[*at];
            (Reverse(parts.len()), parts.first().map(|part| part.key), *times.start())
        });
        let ordered = Vec::from_iter(order.iter().map(|at| searches[*at]));
        let pass = Pass::plan(&self.parts, &ordered);
        let found = match pass.stripes.is_empty() {
            true => vec![Some(Vec::new()); searches.len()],
            false => self.backend.run(&pass)?,
        };
        let candidate = |found: Match| {
            let part = pass.parts.get(found.part as usize).ok_or(NO_PART)?;
            Ok(Candidate { part: *part, row: found.row, distance_min: cosine_distance_of(found.low) })
        };
        let mut shortlists = vec![Shortlist { candidates: None, missing: Vec::new() }; searches.len()];
        for ((at, matches), missing) in order.into_iter().zip(found).zip(pass.missing) {
            let candidates = matches.map(|matches| matches.into_iter().map(candidate).collect());
            shortlists[at] = Shortlist { candidates: candidates.transpose()?, missing };
        }
        Ok(shortlists)
    }
}

const NO_PART: GpuError = GpuError::Table("the part does not exist");
