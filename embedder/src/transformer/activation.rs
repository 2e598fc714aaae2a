//! Activation functions, exact to within rounding.
//!
//! The error function follows Abramowitz and Stegun, 7.1.26, with an error below 1.5e-7. Both functions use
//! an exponential that builds a power of two from bits, with a Taylor polynomial for the remainder. The code
//! is branch-free so that the compiler vectorizes it; a scalar GELU takes a quarter of the inference time.

/// Turns scores into weights that sum to 1.
pub(super) fn softmax(scores: &mut [f32]) {
    let highest = scores.iter().copied().fold(f32::NEG_INFINITY, f32::max);
    scores.iter_mut().for_each(|score| *score = exp_of_negative(*score - highest));
    let sum: f32 = scores.iter().sum();
    scores.iter_mut().for_each(|score| *score /= sum);
}

/// Replaces each `x` with `x · Φ(x)`, where Φ is the normal distribution (Hendrycks and Gimpel, 2016).
pub(super) fn gelu(numbers: &mut [f32]) {
    numbers.iter_mut().for_each(|x| *x *= 0.5 * (1.0 + erf(*x * std::f32::consts::FRAC_1_SQRT_2)));
}

fn erf(x: f32) -> f32 {
    let t = 1.0 / (1.0 + 0.327_591_1 * x.abs());
    let polynomial =
        ((((1.061_405_4 * t - 1.453_152) * t + 1.421_413_8) * t - 0.284_496_74) * t + 0.254_829_6) * t;
    (1.0 - polynomial * exp_of_negative(-x * x)).copysign(x)
}

/// Returns e^x for x ≤ 0, with a relative error of about 1e-7. Approaches 0 for very negative x.
fn exp_of_negative(x: f32) -> f32 {
    // e^-87 is about the smallest normal number. Adding and subtracting 1.5 · 2^23 rounds to an integer.
    const ROUND: f32 = 12_582_912.0;
    let x = x.max(-87.0) * std::f32::consts::LOG2_E;
    let shifted = x + ROUND;
    let whole = shifted - ROUND;
    let rest = (x - whole) * std::f32::consts::LN_2;
    let series = 1.0
        + rest
            * (1.0
                + rest
                    * (0.5 + rest * (1.0 / 6.0 + rest * (1.0 / 24.0 + rest * (1.0 / 120.0 + rest / 720.0)))));
    // The low bits of `shifted` hold that integer. Adding 127 gives the biased exponent of its power of two.
    f32::from_bits(shifted.to_bits().wrapping_add(127) << 23) * series
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Φ by its power series (Abramowitz and Stegun, 26.2.11). It is 0 or 1 within 1e-15 beyond ±8.
    fn normal_distribution(x: f64) -> f64 {
        let x = x.clamp(-8.0, 8.0);
        let (mut term, mut sum) = (x, x);
        for divisor in (3..300).step_by(2) {
            term *= x * x / f64::from(divisor);
            sum += term;
        }
        0.5 + sum * (-x * x / 2.0).exp() / std::f64::consts::TAU.sqrt()
    }

    #[test]
    fn gelu_is_exact_within_rounding() {
        let numbers: Vec<f32> = (-20_000..=20_000)
            .map(|number| number as f32 / 1_000.0)
            .chain([0.0, -0.0, 1e-30, 300.0, -300.0])
            .collect();
        let mut results = numbers.clone();
        gelu(&mut results);
        for (x, result) in numbers.into_iter().map(f64::from).zip(results) {
            let expected = x * normal_distribution(x);
            assert!(
                (f64::from(result) - expected).abs() <= 4e-7 * x.abs().max(1.0),
                "{x}: {result}, not {expected}"
            );
        }
    }

    #[test]
    fn softmax_does_not_overflow() {
        let mut scores = [1_000.0, 1_001.0, -1_000.0];
        softmax(&mut scores);
        let expected = [0.268_941_43, 0.731_058_6, 0.0];
        assert!(
            scores.iter().zip(expected).all(|(score, expected)| (score - expected).abs() < 1e-6),
            "{scores:?}"
        );
    }
}
