//! Measures a backend's queries per second by batch size. `gpu_batches cuda 1000000 10` searches ten indexes
//! of a million vectors each.
//!
//! The indexes are identical, but a GPU stores each separately. The last batch of each size is checked
//! against the CPU backend.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use siltstone_core::NamespaceId;
use siltstone_vector::gpu::{Backend, BackendKind, CpuBackend, GpuError};
use siltstone_vector::{CodeSet, Metric, Shortlist, VectorSpace};
use std::error::Error;
use std::time::{Duration, Instant};

const DIMENSION: usize = 384;

fn main() -> Result<(), Box<dyn Error>> {
    let [_, backend, rows, indexes] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: batches cuda|cpu ROWS INDEXES".into());
    };
    let (mut backend, rows, indexes): (_, u64, u64) =
        (backend.parse::<BackendKind>()?.open()?, rows.parse()?, indexes.parse()?);
    let mut rng = StdRng::seed_from_u64(1);
    let mut vector = || (0..DIMENSION).map(|_| rng.random_range(-1.0..1.0)).collect::<Vec<f32>>();
    let mut set =
        CodeSet::new(VectorSpace::new(NamespaceId(1), "text", DIMENSION, Metric::Cosine)?, rows as usize);
    (0..rows).try_for_each(|_| set.extend(&vector()))?;
    // An empty batch copies a table to the device.
    (0..indexes).try_for_each(|key| backend.search(key, set.table(), &mut []))?;
    println!("batch  queries/s  GB/s of codes");
    for batch in [1, 16, 64, 128] {
        let queries = (0..batch)
            .map(|_| Shortlist::new(set.space(), &vector(), 10, None, None))
            .collect::<Result<Vec<_>, _>>()?;
        let (begun, mut passes, mut found) = (Instant::now(), 0.0, Vec::new());
        while begun.elapsed() < Duration::from_secs(2) {
            for key in 0..indexes {
                found = search(backend.as_mut(), key, &set, queries.clone())?;
            }
            passes += 1.0;
        }
        let rate = passes / begun.elapsed().as_secs_f64();
        if found != search(&mut CpuBackend, 0, &set, queries)? {
            return Err("the results differ from those of the CPU backend".into());
        }
        println!(
            "{batch:>5}  {:>9.1}  {:>13.2}",
            rate * f64::from(batch),
            rate * (rows * indexes) as f64 * DIMENSION as f64 / 1e9
        );
    }
    Ok(())
}

fn search(
    backend: &mut dyn Backend,
    key: u64,
    set: &CodeSet,
    mut queries: Vec<Shortlist>,
) -> Result<Vec<Vec<(u32, f32)>>, GpuError> {
    backend.search(key, set.table(), &mut queries)?;
    Ok(queries.into_iter().map(Shortlist::finish).collect())
}
