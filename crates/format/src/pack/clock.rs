//! The seconds and fractions of a time in a line, which are stored as differences from its entry's timestamp.
//! This needs no knowledge of time formats or zones.

use super::shape::parse_decimal;
use crate::wire::{unzigzag, zigzag};

/// A part of a time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ClockPart {
    pub(super) digits: u8,
    /// Whether trailing zeros are omitted, as Go does.
    pub(super) is_trimmed: bool,
    modulus: i64,
}

impl ClockPart {
    /// The position is the stored number.
    pub(super) const ALL: [Self; 10] = [
        Self { digits: 2, is_trimmed: false, modulus: 60 },
        Self::decimal(3, false),
        Self::decimal(6, false),
        Self::decimal(9, false),
        Self::decimal(3, true),
        Self::decimal(6, true),
        Self::decimal(9, true),
        // Seconds, milliseconds and microseconds since the epoch.
        Self::decimal(10, false),
        Self::decimal(13, false),
        Self::decimal(16, false),
    ];

    pub(super) const fn decimal(digits: u8, is_trimmed: bool) -> Self {
        Self { digits, is_trimmed, modulus: 10_i64.pow(digits as u32) }
    }

    /// Fills `differences`, and returns whether the values have this form and are mostly near their times.
    pub(super) fn encode<'a>(
        self,
        values: impl Iterator<Item = (&'a [u8], i64)>,
        differences: &mut Vec<u64>,
    ) -> bool {
        differences.clear();
        let near = (self.modulus / 16).min(self.units(60_000_000_000));
        let mut far = 0;
        for (text, time_ns) in values {
            let Some(number) = self.parse(text) else { return false };
            let half = self.modulus / 2;
            let difference = self.wrap(number - self.wrap(self.units(time_ns)) + half) - half;
            far += usize::from(difference.abs() > near);
            if far > 1 + differences.len() / 4 {
                return false;
            }
            differences.push(zigzag(difference));
        }
        true
    }

    pub(super) const fn decode(self, difference: u64, time_ns: i64) -> u64 {
        self.wrap(self.wrap(self.units(time_ns)).wrapping_add(unzigzag(difference))) as u64
    }

    // The divisors are constants, because dividing by a variable is slower.
    const fn units(self, time_ns: i64) -> i64 {
        match self.digits {
            2 | 10 => time_ns / 1_000_000_000,
            3 | 13 => time_ns / 1_000_000,
            6 | 16 => time_ns / 1_000,
            _ => time_ns,
        }
    }

    const fn wrap(self, number: i64) -> i64 {
        match self.digits {
            _ if 0 <= number && number < self.modulus => number,
            2 => number.rem_euclid(60),
            3 => number.rem_euclid(1_000),
            6 => number.rem_euclid(1_000_000),
            9 => number.rem_euclid(1_000_000_000),
            _ => number.rem_euclid(self.modulus),
        }
    }

    /// Returns the number that is written as exactly this text.
    pub(super) fn parse(self, text: &[u8]) -> Option<i64> {
        let omitted = usize::from(self.digits).checked_sub(text.len())?;
        let has_form = if self.is_trimmed { *text.last()? != b'0' } else { omitted == 0 };
        (has_form && text.iter().all(u8::is_ascii_digit))
            .then(|| parse_decimal(text) as i64 * 10_i64.pow(omitted as u32))
            .filter(|number| *number < self.modulus)
    }
}
