//! Parses the short decimals of columns without a loop, which would mispredict their lengths.

use crate::column::ValueKind;
use siltstone_core::bytes::{ByteClass, DIGITS, LANES, lanes_at};
use std::ops::Range;

const POWERS_OF_TEN: [f64; LANES] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

/// A JSON number of up to 15 bytes, without a sign or an exponent.
pub(crate) struct Decimal {
    /// Its type in JSON.
    pub(crate) kind: ValueKind,
    pub(crate) number: f64,
    /// The length without the trailing zeros of a fraction. That text is how the number prints.
    pub(crate) printed_bytes: usize,
}

impl Decimal {
    /// Parses a part of a text. Returns `None` for anything but such a number.
    #[inline]
    pub(crate) fn at(text: &[u8], range: Range<usize>) -> Option<Self> {
        let length = Some(range.len()).filter(|length| (1..LANES).contains(length))?;
        let (lanes, within) = (lanes_at(text, range.start), (1 << length) - 1);
        let (digits, zeros) = (DIGITS.matches(&lanes) & within, ByteClass::of(b'0').matches(&lanes));
        // The only non-digit must be a point between digits.
        let whole = digits.trailing_ones() as usize;
        let point = ByteClass::of(b'.').matches(&lanes) & 1 << whole & digits << 1 & digits >> 1;
        if digits | point != within || zeros & digits >> 1 & 1 == 1 {
            return None;
        }
        let fraction = length.saturating_sub(whole + 1);
        // Aligns the digits with the last lane, without the point.
        let all = u128::from_le_bytes(lanes.map(|byte| byte & 15));
        let (before, after) = (all << (8 * (LANES - whole)), all << (8 * (LANES - length)));
        let aligned = before >> (8 * fraction) | after & !(u128::MAX >> (8 * fraction));
        let integer = eight_digits(aligned as u64) * 100_000_000 + eight_digits((aligned >> 64) as u64);
        Some(Self {
            kind: if point == 0 { ValueKind::Int } else { ValueKind::Float },
            // Both are exact floats, so their quotient is correctly rounded.
            number: integer.cast_signed() as f64 / POWERS_OF_TEN[fraction],
            printed_bytes: whole.max((u32::BITS - (digits & !zeros).leading_zeros()) as usize),
        })
    }
}

/// The first digit is in the lowest byte.
const fn eight_digits(digits: u64) -> u64 {
    let pairs = digits.wrapping_mul(10 << 8 | 1) >> 8 & 0x00ff_00ff_00ff_00ff;
    let fours = pairs.wrapping_mul(100 << 16 | 1) >> 16 & 0x0000_ffff_0000_ffff;
    fours.wrapping_mul(10_000 << 32 | 1) >> 32
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use siltstone_core::Value;
    use siltstone_line::ValueSyntax;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn a_decimal_is_parsed_and_printed_like_any_json_number(
            text in "[0-9]{0,16}|[0-9]{1,9}\\.[0-9]{0,5}0{0,3}|[1-9]\\.[0-9]{1,14}|[-.e01]{1,5}",
            following in "[.0-9]{0,20}",
        ) {
            let decimal = Decimal::at(format!("1{text}{following}").as_bytes(), 1..1 + text.len());
            let is_json = text.parse::<f64>().is_ok() && !text.starts_with('.') && !text.ends_with('.');
            let has_leading_zero = matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..]);
            let is_short = text.len() < 16 && !text.contains(['-', 'e']);
            prop_assert_eq!(decimal.is_some(), is_json && is_short && !has_leading_zero);
            if let Some(Decimal { kind, number, printed_bytes }) = decimal {
                let value = ValueSyntax::JsonBare.value(text.as_bytes()).unwrap();
                prop_assert_eq!(Ok(number), text.parse());
                prop_assert_eq!(value.to_string(), &text[..printed_bytes]);
                prop_assert_eq!(kind == ValueKind::Int, matches!(value, Value::Int(_)));
            }
        }
    }
}
