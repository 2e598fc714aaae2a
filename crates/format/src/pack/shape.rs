//! Detects the common shape of a variable column's values, which determines its encoding.

/// The shape of values after removing their common prefix and suffix.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ValueShape {
    /// Decimal numbers below 2^64 without leading zeros.
    Decimal,
    /// Decimal numbers of this many digits, leading zeros included.
    Digits(u8),
    /// This many hexadecimal digits, an even number, in lower case.
    HexLower(u8),
    /// The same in upper case.
    HexUpper(u8),
    /// Arbitrary bytes of this length.
    TextFixed(u8),
    /// Arbitrary bytes.
    Text,
}

/// The maximum number of decimal digits that always fits in 64 bits.
pub(super) const DIGITS_MAX: usize = 19;

const DIGIT: u8 = 1;
const LOWER: u8 = 2;
const UPPER: u8 = 4;
const OTHER: u8 = 8;

const CLASSES: [u8; 256] = {
    let mut classes = [OTHER; 256];
    let mut byte = 0;
    while byte < 256 {
        classes[byte] = match byte as u8 {
            b'0'..=b'9' => DIGIT,
            b'a'..=b'f' => LOWER,
            b'A'..=b'F' => UPPER,
            _ => OTHER,
        };
        byte += 1;
    }
    classes
};

/// Returns the lengths of the common prefix and suffix of `values`, which must not be empty. The affixes
/// never overlap, and the inner end of each is a non-digit.
pub(super) fn common_affixes(values: &[&[u8]]) -> (usize, usize) {
    let first = values[0];
    // Fast path: most columns are plain numbers, which have no affixes.
    let is_digit = |byte: &u8| byte.is_ascii_digit();
    let mut prefix = first.iter().rposition(|byte| !is_digit(byte)).map_or(0, |last| last + 1);
    if prefix == 0 {
        return (0, 0);
    }
    let mut suffix = first.iter().position(|byte| !is_digit(byte)).map_or(0, |at| first.len() - at);
    for value in &values[1..] {
        prefix = first[..prefix].iter().zip(*value).take_while(|(left, right)| left == right).count();
        suffix = first[first.len() - suffix..]
            .iter()
            .rev()
            .zip(value.iter().rev())
            .take_while(|(left, right)| left == right)
            .count();
        if prefix + suffix == 0 {
            return (0, 0);
        }
    }
    let prefix = first[..prefix].iter().rposition(|byte| !is_digit(byte)).map_or(0, |last| last + 1);
    let shortest = values.iter().map(|value| value.len()).min().unwrap_or(0);
    let suffix = suffix.min(shortest - prefix);
    let suffix =
        first[first.len() - suffix..].iter().position(|byte| !is_digit(byte)).map_or(0, |at| suffix - at);
    (prefix, suffix)
}

/// The most specific shape that all values have.
pub(super) fn shape_of<'a, I>(values: I) -> ValueShape
where
    I: Iterator<Item = &'a [u8]> + Clone,
{
    let mut seen = 0;
    let mut has_leading_zero = false;
    let (mut shortest, mut longest) = (usize::MAX, 0);
    for value in values {
        shortest = shortest.min(value.len());
        longest = longest.max(value.len());
        has_leading_zero |= value.first() == Some(&b'0') && value.len() > 1;
        seen |= value.iter().fold(0, |seen, byte| seen | CLASSES[*byte as usize]);
    }
    let fixed = u8::try_from(longest).ok().filter(|_| shortest == longest && longest > 0);
    match (seen, fixed) {
        (DIGIT, _) if !has_leading_zero && shortest > 0 && longest <= DIGITS_MAX => ValueShape::Decimal,
        (DIGIT, Some(digits)) if longest <= DIGITS_MAX => ValueShape::Digits(digits),
        (_, Some(digits)) if digits % 2 == 0 && seen & !(DIGIT | LOWER) == 0 => ValueShape::HexLower(digits),
        (_, Some(digits)) if digits % 2 == 0 && seen & !(DIGIT | UPPER) == 0 => ValueShape::HexUpper(digits),
        (_, Some(length)) => ValueShape::TextFixed(length),
        _ => ValueShape::Text,
    }
}

/// Parses at most [`DIGITS_MAX`] decimal digits.
pub(super) fn parse_decimal(digits: &[u8]) -> u64 {
    digits.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'))
}

/// Appends a number with at least `digits_min` digits.
#[inline]
pub(super) fn write_decimal(mut value: u64, digits_min: usize, out: &mut Vec<u8>) {
    // All eight digits are computed in one register, because a loop would mispredict its length.
    if value < 100_000_000 && digits_min <= 8 {
        let fours = (value / 10_000) | (value % 10_000) << 32;
        let hundreds = (fours * 10_486) >> 20 & 0x7f_0000_007f;
        let pairs = hundreds | (fours - 100 * hundreds) << 16;
        let tens = (pairs * 103) >> 10 & 0x000f_000f_000f_000f;
        let digits = tens | (pairs - 10 * tens) << 8;
        let length = (8 - digits.trailing_zeros() as usize / 8).max(digits_min).max(1);
        out.extend_from_slice(&((digits | 0x3030_3030_3030_3030) >> (64 - 8 * length)).to_le_bytes());
        return out.truncate(out.len() - 8 + length);
    }
    let mut digits = [b'0'; 20];
    let mut start = digits.len();
    while value > 0 {
        start -= 1;
        digits[start] = b'0' + (value % 10) as u8;
        value /= 10;
    }
    let start = start.min(digits.len() - digits_min.clamp(1, digits.len()));
    out.extend_from_slice(&digits[start..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(values: &[&str]) -> ValueShape {
        shape_of(values.iter().map(|value| value.as_bytes()))
    }

    #[test]
    fn values_have_the_most_specific_shape() {
        assert_eq!(shape(&["1", "20", "0"]), ValueShape::Decimal);
        assert_eq!(shape(&["10", "20"]), ValueShape::Decimal);
        assert_eq!(shape(&["01", "20"]), ValueShape::Digits(2));
        assert_eq!(shape(&["01", "200"]), ValueShape::Text);
        assert_eq!(shape(&["0f", "20"]), ValueShape::HexLower(2));
        assert_eq!(shape(&["0F", "20"]), ValueShape::HexUpper(2));
        assert_eq!(shape(&["0f", "2F"]), ValueShape::TextFixed(2));
        assert_eq!(shape(&["", ""]), ValueShape::Text);
        assert_eq!(shape(&["18446744073709551615"]), ValueShape::HexLower(20));
        assert_eq!(shape(&["184467440737095516151"]), ValueShape::TextFixed(21));
    }

    #[test]
    fn affixes_end_at_non_digit_boundary() {
        let affixes = |values: &[&str]| {
            common_affixes(&values.iter().map(|value| value.as_bytes()).collect::<Vec<_>>())
        };
        assert_eq!(affixes(&["12ms", "13ms"]), (0, 2));
        assert_eq!(affixes(&["v12", "v13"]), (1, 0));
        assert_eq!(affixes(&["v12", "v12"]), (1, 0));
        assert_eq!(affixes(&["100", "101"]), (0, 0));
        assert_eq!(affixes(&["a1b", "a1b"]), (3, 0));
        assert_eq!(affixes(&["a1a", "a1ba"]), (1, 1));
        assert_eq!(affixes(&["aa1", "a1"]), (1, 0));
        assert_eq!(affixes(&["1aa", "1a"]), (2, 0));
        assert_eq!(affixes(&["1aa", "2a"]), (0, 1));
        assert_eq!(affixes(&["a", "a"]), (1, 0));
        assert_eq!(affixes(&["", "a"]), (0, 0));
    }

    #[test]
    fn numbers_keep_zero_padding() {
        for (value, digits, text) in [
            (0, 0, "0"),
            (0, 2, "00"),
            (7, 3, "007"),
            (1234, 3, "1234"),
            (u64::MAX, 0, "18446744073709551615"),
        ] {
            let mut out = Vec::new();
            write_decimal(value, digits, &mut out);
            assert_eq!(out, text.as_bytes());
        }
        assert_eq!(parse_decimal(b"9999999999999999999"), 9_999_999_999_999_999_999);
    }
}
