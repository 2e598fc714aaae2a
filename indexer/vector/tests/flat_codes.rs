//! Flat codes, compared with brute force.

use crate::common::{distance, fuzzing, log_vectors};
use siltstone_vector::Metric;
use siltstone_vector::clustered::{FlatCodes, FlatQuery};

#[test]
fn flat_codes_keep_the_nearest_rows_and_exclude_most_others() {
    const ROWS: usize = 1_001;
    const QUERIES: usize = 10;
    let (mut random, _) = fuzzing(1);
    for dimension in [3, 100, 384] {
        let mut vectors = log_vectors(&mut random, ROWS + QUERIES, dimension);
        for (row, vector) in vectors.iter_mut().enumerate() {
            vector.iter_mut().for_each(|element| *element *= 5.0 + 0.1 * (row % 7) as f32);
        }
        let rows: Vec<_> = (0..).step_by(2).zip(vectors[..ROWS].iter().map(Vec::as_slice)).collect();
        let mut codes = FlatCodes::new(dimension);
        codes.within(&FlatQuery::new(&vectors[0], Metric::L2), 1.0, &mut |row| panic!("found {row}"));
        rows.chunks(7).for_each(|rows| codes.extend(rows));
        for metric in [Metric::Cosine, Metric::L2, Metric::InnerProduct] {
            let mut candidates = 0;
            for vector in &vectors[ROWS..] {
                let within = |distance: f32| {
                    let mut found = Vec::new();
                    codes.within(&FlatQuery::new(vector, metric), distance, &mut |row| found.push(row));
                    found
                };
                assert!(within(f32::INFINITY).iter().eq(rows.iter().map(|(row, _)| row)));
                let mut nearest: Vec<_> =
                    rows.iter().map(|(row, other)| (distance(metric, vector, other), row)).collect();
                nearest.sort_by(|left, right| left.0.total_cmp(&right.0));
                let found = within(nearest[4].0 as f32);
                assert!(nearest[..5].iter().all(|(_, row)| found.contains(row)), "{dimension}, {metric:?}");
                candidates += found.len();
            }
            assert!(candidates < ROWS * QUERIES / 2, "{dimension}, {metric:?}: {candidates}");
        }
    }
}
