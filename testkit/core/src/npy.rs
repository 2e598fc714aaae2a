//! Reads the NPY files of the real data set. Only version 1, little-endian, C order is supported.

use std::path::Path;

/// The rows of a file of 16-bit floats.
///
/// # Panics
/// If the file cannot be read.
#[must_use]
pub fn halves(path: &Path, dimension: usize) -> Vec<Vec<f32>> {
    let bytes = numbers(path);
    let rows = bytes.chunks_exact(2 * dimension);
    rows.map(|row| row.as_chunks::<2>().0.iter().map(|half| single(u16::from_le_bytes(*half))).collect())
        .collect()
}

/// The numbers of a file of 32-bit floats.
///
/// # Panics
/// If the file cannot be read.
#[must_use]
pub fn singles(path: &Path) -> Vec<f32> {
    numbers(path).as_chunks::<4>().0.iter().map(|bytes| f32::from_le_bytes(*bytes)).collect()
}

/// Returns the data after the header.
fn numbers(path: &Path) -> Vec<u8> {
    let mut bytes =
        std::fs::read(path).unwrap_or_else(|error| panic!("failed to read {}: {error}", path.display()));
    let start = 10 + usize::from(u16::from_le_bytes([bytes[8], bytes[9]]));
    bytes.drain(..start);
    bytes
}

fn single(half: u16) -> f32 {
    let magnitude = match half >> 10 & 0x1f {
        0 => f32::from(half & 0x3ff) * 2.0_f32.powi(-24),
        exponent => (1.0 + f32::from(half & 0x3ff) / 1_024.0) * 2.0_f32.powi(i32::from(exponent) - 15),
    };
    if half & 0x8000 == 0 { magnitude } else { -magnitude }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn f16_values_round_trip() {
        let wanted = [
            (0x0000, 0.0),
            (0x3c00, 1.0),
            (0xc000, -2.0),
            (0x3555, 0.333_251_95),
            (0x0001, 5.960_464_5e-8),
            (0x7bff, 65_504.0),
        ];
        for (half, number) in wanted {
            assert_eq!(single(half), number);
        }
    }
}
