//! The times for which a query has numbers.

use super::EvalError;
use std::ops::Range;

/// More numbers than a screen has pixels are not shown by anybody. Prometheus has the same limit.
const STEPS_MAX: usize = 11_000;

/// Times at equal distances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Steps {
    start_ns: i64,
    step_ns: i64,
    count: usize,
    is_instant: bool,
}

impl Steps {
    /// One time alone.
    #[must_use]
    pub const fn instant(time_ns: i64) -> Self {
        Self { start_ns: time_ns, step_ns: 1, count: 1, is_instant: true }
    }

    /// From a start on, up to the end or the last step before it.
    ///
    /// # Errors
    /// [`EvalError`] for an impossible range, and for too many steps.
    pub fn range(start_ns: i64, end_ns: i64, step_ns: i64) -> Result<Self, EvalError> {
        if step_ns <= 0 {
            return Err(EvalError::NoStep);
        }
        let length_ns = u128::try_from(i128::from(end_ns) - i128::from(start_ns)).map_err(|_| EvalError::SwappedRange)?;
        let count = length_ns / u128::from(step_ns.unsigned_abs()) + 1;
        match usize::try_from(count) {
            Ok(count) if count <= STEPS_MAX => Ok(Self { start_ns, step_ns, count, is_instant: false }),
            _ => Err(EvalError::TooManySteps { count, max: STEPS_MAX }),
        }
    }

    /// As [`Steps::range`], at multiples of the step that have the range between them: so that a dashboard that moves on asks for the same times
    /// again.
    ///
    /// # Errors
    /// [`EvalError`] for an impossible range, and for too many steps.
    pub fn aligned(start_ns: i64, end_ns: i64, step_ns: i64) -> Result<Self, EvalError> {
        if step_ns <= 0 {
            return Err(EvalError::NoStep);
        }
        if end_ns < start_ns {
            return Err(EvalError::SwappedRange);
        }
        let start_ns = start_ns.saturating_sub(start_ns.rem_euclid(step_ns));
        let past_ns = end_ns.rem_euclid(step_ns);
        Self::range(start_ns, if past_ns == 0 { end_ns } else { end_ns.saturating_add(step_ns - past_ns) }, step_ns)
    }

    /// How many there are: one at least.
    #[must_use]
    #[allow(clippy::len_without_is_empty, reason = "there is always one")]
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether it's one time alone, for which an answer has no history.
    #[must_use]
    pub const fn is_instant(&self) -> bool {
        self.is_instant
    }

    /// The time of a step.
    #[must_use]
    pub const fn time_ns(&self, index: usize) -> i64 {
        self.start_ns.saturating_add(self.step_ns.saturating_mul(index as i64))
    }

    /// The first and the last step whose windows of a length have a time in them: each window ends at its step, which belongs to it, and its begin
    /// does not. `None` where there is none.
    pub(super) fn windows_with(&self, time_ns: i128, range_ns: i64) -> Option<(usize, usize)> {
        let windows = self.windows(time_ns, range_ns);
        (!windows.is_empty()).then(|| (windows.start, windows.end - 1))
    }

    /// The same steps as a range. Both of its ends ascend with the time, also where it is empty.
    pub(super) fn windows(&self, time_ns: i128, range_ns: i64) -> Range<usize> {
        let index = |time_ns: i128| {
            let past_ns = time_ns - i128::from(self.start_ns);
            // Rounded up: the first step at or behind the time.
            (-(-past_ns).div_euclid(i128::from(self.step_ns))).clamp(0, self.count as i128) as usize
        };
        index(time_ns)..index(time_ns + i128::from(range_ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn steps_are_aligned_around_the_range() {
        let steps = Steps::aligned(107, 203, 15).unwrap();
        assert_eq!((steps.time_ns(0), steps.time_ns(steps.len() - 1)), (105, 210));
        assert_eq!(Steps::range(0, 100, 30).unwrap().len(), 4);
        assert_eq!(Steps::range(0, 1 << 60, 1).unwrap_err(), EvalError::TooManySteps { count: (1 << 60) + 1, max: STEPS_MAX });
        assert_eq!((Steps::range(1, 0, 1), Steps::aligned(0, 1, 0)), (Err(EvalError::SwappedRange), Err(EvalError::NoStep)));
        assert!(Steps::range(i64::MIN, i64::MAX, i64::MAX).is_ok() && Steps::aligned(i64::MIN, i64::MAX, i64::MAX).is_ok());
    }

    proptest! {
        #[test]
        fn a_time_lies_in_exactly_these_windows(start in -50..50_i64, length in 0..60_i64, step in 1..20_i64, range in 1..40_i64, time in -100..200_i64) {
            let steps = Steps::range(start, start + length, step).unwrap();
            let windows: Vec<usize> = (0..steps.len()).filter(|index| (steps.time_ns(*index) - range + 1..=steps.time_ns(*index)).contains(&time)).collect();
            let expected = windows.first().copied().zip(windows.last().copied());
            prop_assert_eq!(steps.windows_with(i128::from(time), range), expected);
        }
    }
}
