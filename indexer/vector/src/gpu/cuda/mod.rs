//! The CUDA backend. A pass is one copy to the device, the launches of `cuda/scan.cu`, and a copy of the
//! nearest rows back.

mod driver;
mod layout;

use super::backend::{Backend, Match};
use super::codes::{Precision, RowTerms};
use super::pass::{Pass, Stripe};
use super::{CodedRows, GpuError, PartKey};
use crate::codes::lanes;
use crate::kernels::CODE_LANES;
use driver::{Buffer, Device, Kernel};
use layout::{DeviceBatch, DevicePart, DeviceQuery, QUERIES_MAX, SCAN_THREADS, TIGHTEN_THREADS};
use rustc_hash::FxHashMap;
use std::rc::Rc;
use zerocopy::IntoBytes;

/// Devices before compute capability 8.0 have only a smaller 8-bit product.
const PTX_75: &str = include_str!("../../../cuda/scan-75.ptx");
const PTX_80: &str = include_str!("../../../cuda/scan-80.ptx");

/// Each step reads 2^N times as many stripes as those before it, and so finds about as many matches for each
/// wanted row.
const STEP_GROWTH_BITS: u32 = 3;

/// The matches and the inputs of a pass each get 1/N of the device's memory, up to these sizes.
const BUFFER_SHARE: usize = 64;
const MATCHES_MAX: usize = 1 << 18;
const INPUT_BYTES_MAX: usize = 128 << 20;

/// A search may return 1/N of the matches that it has room for.
const RESULT_SHARE: u32 = 8;

const REFINE_BLOCKS: u32 = 32;
const REFINE_THREADS: u32 = 128;
const GATHER_THREADS: u32 = 128;

/// Searches on an NVIDIA GPU.
pub(super) struct CudaBackend {
    device: Rc<Device>,
    scan: Kernel,
    refine: Kernel,
    tighten: Kernel,
    gather: Kernel,
    /// Each with the offsets of its arrays.
    parts: FxHashMap<PartKey, (Buffer, DevicePart)>,
    /// Allocated first, so that a full device can still search.
    inputs: Buffer,
    matches: Buffer,
    results: Buffer,
    /// For each search.
    matches_max: u32,
}

impl CudaBackend {
    pub(super) fn open(driver: &str, capability_max: u32) -> Result<Self, GpuError> {
        let device = Device::open(driver)?;
        let ptx = if device.capability()?.min(capability_max) >= 80 { PTX_80 } else { PTX_75 };
        let [scan, refine, tighten, gather] =
            device.load(ptx, [c"scan", c"refine", c"tighten", c"gather"])?;
        let buffer_bytes = device.memory_bytes()? / BUFFER_SHARE;
        let matches_max = MATCHES_MAX.min(buffer_bytes / QUERIES_MAX / size_of::<Match>());
        let match_bytes = matches_max * QUERIES_MAX * size_of::<Match>();
        Ok(Self {
            scan,
            refine,
            tighten,
            gather,
            parts: FxHashMap::default(),
            inputs: device.allocate(buffer_bytes.min(INPUT_BYTES_MAX))?,
            matches: device.allocate(match_bytes)?,
            results: device.allocate(match_bytes / RESULT_SHARE as usize)?,
            matches_max: matches_max as u32,
            device,
        })
    }

    const fn kept_max(&self) -> u32 {
        self.matches_max / RESULT_SHARE
    }

    /// Copies the inputs of a pass to the device, except its queries, which come first. Returns the address
    /// of the stripes too.
    fn upload(&mut self, pass: &Pass<'_>, stripes: &[Stripe]) -> Result<(DeviceBatch, u64), GpuError> {
        let dimension = pass.searches[0].query.dimension;
        let mut bytes = vec![0; QUERIES_MAX * size_of::<DeviceQuery>()];
        let mut append = |more: &[u8]| {
            // A warp's loads then do not straddle cache lines.
            let start = bytes.len().next_multiple_of(128);
            bytes.resize(start, 0);
            bytes.extend_from_slice(more);
            start as u64
        };
        let vectors =
            Vec::from_iter(pass.searches.iter().map(|search| search.query.unit.as_slice())).concat();
        let parts = pass.parts.iter().map(|key| &self.parts[key]);
        let parts = Vec::from_iter(parts.map(|(buffer, offsets)| offsets.at(buffer.address())));
        let offsets = [
            layout::query_operands(pass.searches, lanes(dimension)).as_bytes(),
            vectors.as_bytes(),
            parts.as_bytes(),
            pass.selections.as_bytes(),
            pass.filters.as_bytes(),
            stripes.as_bytes(),
        ]
        .map(&mut append);
        if bytes.len() > self.inputs.len() {
            self.inputs = self.device.allocate(bytes.len())?;
        }
        self.inputs.write(0, &bytes)?;
        let queries = self.inputs.address();
        let [query_codes, query_vectors, parts, selections, filters, stripes] =
            offsets.map(|offset| queries + offset);
        let Precision { step_error, sum_error } = Precision::of(dimension);
        let batch = DeviceBatch {
            queries,
            query_codes,
            query_vectors,
            parts,
            selections,
            filters,
            matches: self.matches.address(),
            matches_max: self.matches_max,
            query_count: pass.searches.len() as u32,
            words: (lanes(dimension) * CODE_LANES / 16) as u32,
            step_error,
            sum_error,
            padding: 0,
        };
        Ok((batch, stripes))
    }

    /// Runs all steps, and replaces `queries` with their final states.
    fn run_steps(
        &mut self,
        batch: &DeviceBatch,
        mut stripes: u64,
        steps: &[Vec<Stripe>],
        queries: &mut [DeviceQuery],
    ) -> Result<(), GpuError> {
        self.inputs.write(0, queries.as_bytes())?;
        let count = batch.query_count;
        let batch = batch.as_bytes();
        let results = [batch, &self.results.address().to_ne_bytes(), &self.kept_max().to_ne_bytes()];
        // SAFETY: these are the parameters and block sizes of the kernels. `upload` wrote every array of the
        // batch, `Pass::plan` keeps stripes and filters within their parts, and the table admits at most
        // `QUERIES_MAX` searches, each with room for its matches and results.
        unsafe {
            for step in steps {
                self.scan.launch([step.len() as u32, 1], SCAN_THREADS, &[batch, stripes.as_bytes()])?;
                self.refine.launch([REFINE_BLOCKS, count], REFINE_THREADS, &[batch])?;
                self.tighten.launch([count, 1], TIGHTEN_THREADS, &[batch])?;
                stripes += size_of_val(step.as_slice()) as u64;
            }
            self.gather.launch([count, 1], GATHER_THREADS, &results)?;
        }
        self.inputs.read(queries.as_mut_bytes())
    }
}

impl Backend for CudaBackend {
    fn searches_max(&self) -> usize {
        QUERIES_MAX
    }

    fn allocate(&mut self, key: PartKey, rows: u32, dimension: usize) -> Result<(), GpuError> {
        let (offsets, bytes) = DevicePart::offsets(rows, dimension);
        self.parts.insert(key, (self.device.allocate(bytes)?, offsets));
        Ok(())
    }

    fn write_rows(&mut self, key: PartKey, first_row: u32, rows: &CodedRows) -> Result<(), GpuError> {
        let (buffer, offsets) = &self.parts[&key];
        let code_bytes = lanes(rows.dimension) * CODE_LANES;
        let arrays = [
            (offsets.high, code_bytes, rows.high.as_bytes()),
            (offsets.low, code_bytes, rows.low.as_bytes()),
            (offsets.times, size_of::<i64>(), rows.times.as_bytes()),
            (offsets.terms, size_of::<RowTerms>(), rows.terms.as_bytes()),
        ];
        arrays.into_iter().try_for_each(|(start, row_bytes, bytes)| {
            buffer.write(start as usize + first_row as usize * row_bytes, bytes)
        })
    }

    fn write_visible(&mut self, key: PartKey, words: &[u64]) -> Result<(), GpuError> {
        let (buffer, offsets) = &self.parts[&key];
        buffer.write(offsets.visible as usize, words.as_bytes())
    }

    fn free(&mut self, key: PartKey) {
        self.parts.remove(&key);
    }

    fn run(&mut self, pass: &Pass<'_>) -> Result<Vec<Option<Vec<Match>>>, GpuError> {
        let steps = steps_of(&pass.stripes);
        let (batch, stripes) = self.upload(pass, &steps.concat())?;
        let searches = pass.searches.iter();
        let mut queries =
            Vec::from_iter(searches.clone().map(|search| DeviceQuery::new(search, search.first_radius())));
        self.run_steps(&batch, stripes, &steps, &mut queries)?;
        let kept_max = self.kept_max();
        // The matches that fitted have shrunk the radius, so a second pass finds fewer, unless they are ties.
        if queries.iter().any(|query| query.has_overflowed != 0 && query.kept <= kept_max) {
            for (query, search) in queries.iter_mut().zip(searches) {
                *query = DeviceQuery::new(search, query.radius);
            }
            self.run_steps(&batch, stripes, &steps, &mut queries)?;
        }
        let gathered = |query: &DeviceQuery| if query.kept <= kept_max { query.kept as usize } else { 0 };
        let mut matches = vec![Match::default(); queries.iter().map(gathered).sum()];
        self.results.read(matches.as_mut_bytes())?;
        let mut matches = matches.into_iter();
        let of_query = |query: &DeviceQuery| {
            let own = matches.by_ref().take(gathered(query)).collect();
            (query.has_overflowed == 0 && query.kept <= kept_max).then_some(own)
        };
        Ok(queries.iter().map(of_query).collect())
    }
}

/// Divides stripes into steps. Each is spread evenly, so it samples every large namespace and time range.
fn steps_of(stripes: &[Stripe]) -> Vec<Vec<Stripe>> {
    let mut steps = vec![Vec::new(); (usize::BITS / STEP_GROWTH_BITS) as usize + 1];
    for (number, stripe) in (1_usize..).zip(stripes) {
        steps[(number.trailing_zeros() / STEP_GROWTH_BITS) as usize].push(*stripe);
    }
    steps.into_iter().rev().filter(|step| !step.is_empty()).collect()
}
