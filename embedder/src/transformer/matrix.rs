//! Matrix products on slices, as a safe interface to the `gemm-f32` library.

use gemm_common::Parallelism;
use std::ops::Range;

/// A view of numbers as a matrix. The constructors keep every element within the slice.
#[derive(Clone, Copy)]
pub(super) struct Matrix<'a> {
    numbers: &'a [f32],
    rows: usize,
    columns: usize,
    row_stride: usize,
    column_stride: usize,
}

impl<'a> Matrix<'a> {
    /// Views consecutive rows of `width` numbers.
    pub(super) fn new(numbers: &'a [f32], width: usize) -> Self {
        Self::columns(numbers, width, 0..width)
    }

    /// Views some columns of consecutive rows of `width` numbers.
    pub(super) fn columns(numbers: &'a [f32], width: usize, columns: Range<usize>) -> Self {
        assert!(!columns.is_empty() && columns.end <= width, "columns {columns:?} of {width}");
        Self {
            numbers: &numbers[columns.start..],
            rows: numbers.len() / width,
            columns: columns.len(),
            row_stride: width,
            column_stride: 1,
        }
    }

    pub(super) fn transposed(self) -> Self {
        Self {
            numbers: self.numbers,
            rows: self.columns,
            columns: self.rows,
            row_stride: self.column_stride,
            column_stride: self.row_stride,
        }
    }
}

/// Adds `scale · left · right` to a matrix whose rows start `stride` numbers apart in `sums`. Large products
/// use all cores.
pub(super) fn add_product(sums: &mut [f32], stride: usize, scale: f32, left: Matrix<'_>, right: Matrix<'_>) {
    let Some(last_row) = left.rows.checked_sub(1) else { return };
    assert!(left.columns == right.rows && right.columns <= stride, "the shapes do not match");
    assert!(last_row.saturating_mul(stride).saturating_add(right.columns) <= sums.len(), "too few sums");
    // The kernels expect a column-major result, so this computes the transposed product.
    let (left, right) = (right.transposed(), left.transposed());
    // SAFETY: the views lie within their slices, and their inner dimensions are equal. The rows of `sums` do
    // not overlap and lie within its slice, which is borrowed exclusively.
    unsafe {
        gemm_f32::gemm::f32::get_gemm_fn()(
            left.rows,
            right.columns,
            left.columns,
            sums.as_mut_ptr(),
            stride as isize,
            1,
            true,
            left.numbers.as_ptr(),
            left.column_stride as isize,
            left.row_stride as isize,
            right.numbers.as_ptr(),
            right.column_stride as isize,
            right.row_stride as isize,
            1.0,
            scale,
            false,
            false,
            false,
            Parallelism::Rayon(0),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_testkit::Rng;

    #[test]
    fn product_matches_scalar_loops() {
        let mut rng = Rng::new(1);
        for case in 0..300 {
            // The first cases are large enough to run on several threads.
            let least = if case < 4 { 100 } else { 1 };
            let [rows, inner, columns] = [70, 40, 70].map(|range| least + rng.index(range));
            let (skipped, stride) = (rng.index(4), columns + rng.index(4));
            let width = skipped + inner + rng.index(4);
            let (left, right) = (rng.vector(rows * width), rng.vector(inner * columns));
            let is_transposed = case % 2 == 0;
            let mut sums = rng.vector((rows - 1) * stride + columns);

            let mut expected = sums.clone();
            for (row, column) in (0..rows).flat_map(|row| (0..columns).map(move |column| (row, column))) {
                for at in 0..inner {
                    let factor =
                        right[if is_transposed { column * inner + at } else { at * columns + column }];
                    expected[row * stride + column] += 0.5 * left[row * width + skipped + at] * factor;
                }
            }

            let left = Matrix::columns(&left, width, skipped..skipped + inner);
            let right = if is_transposed {
                Matrix::new(&right, inner).transposed()
            } else {
                Matrix::new(&right, columns)
            };
            add_product(&mut sums, stride, 0.5, left, right);
            assert!(
                sums.iter().zip(&expected).all(|(sum, expected)| (sum - expected).abs() < 1e-4),
                "{case}"
            );
        }
    }

    #[test]
    #[should_panic = "too few sums"]
    fn product_never_writes_past_its_slice() {
        let square = Matrix::new(&[1.0; 4], 2);
        add_product(&mut [0.0; 4], 3, 1.0, square, square);
    }
}
