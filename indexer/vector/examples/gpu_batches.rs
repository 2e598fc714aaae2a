//! Times passes over a table, without a server. `bench/capacity/gpu.py` runs it with the argument `cuda`.
//!
//! It reads commands from standard input, and prints one line for each:
//!
//! - `add FILE` adds the vectors of an NPY file as a part, and prints its number.
//! - `search FILE COUNT` searches all parts for the ten nearest rows of the file's vectors, `COUNT` at a
//!   time. It prints JSON: the milliseconds of each pass, and each vector's candidates as `[part, row]`.

use half::f16;
use half::slice::HalfFloatSliceExt;
use siltstone_core::{CommitIndex, NamespaceId, VectorIndexId};
use siltstone_vector::gpu::{CodedRows, PartKey, SearchedPart, TableQuery, TableSearch, VectorTable};
use std::error::Error;
use std::time::Instant;
use zerocopy::FromBytes;

const DIMENSION: usize = 384;

/// The size of NumPy's header for a matrix.
const HEADER_BYTES: usize = 128;

/// The rows that are converted and encoded together, within a core's cache.
const STEP_ROWS: usize = 512;

type Failure = Box<dyn Error>;

fn main() -> Result<(), Failure> {
    let backend = std::env::args().nth(1).ok_or("usage: gpu_batches cuda|cpu")?;
    let mut table = VectorTable::open(backend.parse()?, u64::MAX)?;
    let mut parts = Vec::new();
    for line in std::io::stdin().lines() {
        match line?.split(' ').collect::<Vec<_>>()[..] {
            ["add", path] => {
                let key = PartKey { namespace: NamespaceId(1), index: VectorIndexId(parts.len() as u64) };
                add(&mut table, key, halves(&std::fs::read(path)?)?)?;
                parts.push(SearchedPart { key, filter: None });
                println!("{}", key.index);
            }
            ["search", path, count] => {
                search(&mut table, &parts, &halves(&std::fs::read(path)?)?.to_f32_vec(), count.parse()?)?;
            }
            _ => return Err("expected `add FILE` or `search FILE COUNT`".into()),
        }
    }
    Ok(())
}

fn halves(file: &[u8]) -> Result<&[f16], Failure> {
    let values = file.get(HEADER_BYTES..).and_then(|bytes| <[f16]>::ref_from_bytes(bytes).ok());
    Ok(values.ok_or("expected an NPY file of half-precision numbers")?)
}

fn add(table: &mut VectorTable, key: PartKey, vectors: &[f16]) -> Result<(), Failure> {
    let rows = vectors.len() / DIMENSION;
    table.create(key, rows as u32, DIMENSION)?;
    for step in vectors.chunks(STEP_ROWS * DIMENSION) {
        table.append(
            key,
            &CodedRows::encode(DIMENSION, &step.to_f32_vec(), vec![0; step.len() / DIMENSION])?,
        )?;
    }
    Ok(table.set_visible(key, vec![u64::MAX; rows.div_ceil(64)], CommitIndex(0))?)
}

fn search(
    table: &mut VectorTable,
    parts: &[SearchedPart],
    vectors: &[f32],
    count: usize,
) -> Result<(), Failure> {
    let mut searches = Vec::new();
    for vector in vectors.chunks(DIMENSION) {
        searches.push(TableSearch {
            query: TableQuery::new(vector)?,
            limit: 10,
            within: None,
            times: i64::MIN..=i64::MAX,
            version: CommitIndex(0),
            parts: parts.to_vec(),
        });
    }
    let mut pass_ms = Vec::new();
    let mut candidates = Vec::new();
    while candidates.len() < searches.len() {
        let mut joins = table.pass_admission();
        let pass = searches[candidates.len()..].iter().take(count).take_while(|search| joins(search));
        let begun = Instant::now();
        let shortlists = table.search(&Vec::from_iter(pass))?;
        pass_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        for shortlist in shortlists {
            let rows = shortlist.candidates.ok_or("too many rows are equally near")?.into_iter();
            candidates.push(Vec::from_iter(rows.map(|found| [found.part.index.0, found.row.into()])));
        }
    }
    println!(r#"{{"pass_ms": {pass_ms:?}, "candidates": {candidates:?}}}"#);
    Ok(())
}
