//! The names of the aggregation functions. A new function needs a variant of [`Function`], and entries in
//! `SIMPLE` and [`Function::name`].

use crate::pipeline::{EntryField, Function};

/// The functions that have a fixed name and no argument other than a field.
const SIMPLE: [Function; 12] = [
    Function::Count,
    Function::CountDistinct,
    Function::Sum,
    Function::Avg,
    Function::Min,
    Function::Max,
    Function::Range,
    Function::Stddev,
    Function::Variance,
    Function::FirstValue,
    Function::LastValue,
    Function::Rate,
];

/// The function whose second argument is a percentage.
pub(crate) const PERCENTILE: &str = "percentile";

/// The function whose argument is a condition.
pub(crate) const COUNT_IF: &str = "count_if";

impl Function {
    /// Returns the canonical name, such as `sum` or `p99.9`.
    #[must_use]
    pub fn name(&self) -> String {
        let name = match self {
            Self::Count | Self::Kinds => "count",
            Self::CountDistinct => "count_distinct",
            Self::Sum => "sum",
            Self::Avg => "avg",
            Self::Min => "min",
            Self::Max => "max",
            Self::Range => "range",
            Self::Percentile(fraction) => return format!("p{}", percentage(*fraction)),
            Self::Stddev => "stddev",
            Self::Variance => "variance",
            Self::First | Self::FirstValue => "first",
            Self::Last | Self::LastValue | Self::NewestRow => "last",
            Self::Rate => "rate",
        };
        name.to_owned()
    }

    /// Returns the function with this lower-case name, except for [`PERCENTILE`], which needs its argument.
    pub(crate) fn of_name(name: &str) -> Option<Self> {
        if name == "median" {
            return Some(Self::Percentile(0.5));
        }
        SIMPLE
            .into_iter()
            .find(|function| function.name() == name)
            .or_else(|| Self::of_digits(name.strip_prefix('p')?))
    }

    /// Parses what follows the `p` of `p50`, `p99.9` or `p999`.
    fn of_digits(digits: &str) -> Option<Self> {
        if digits.len() <= 2 || digits == "100" || digits.contains('.') {
            return Self::of_percentage(digits);
        }
        // `p1000` would be the 10th percentile, which is unlikely to be intended.
        let (whole, decimals) = digits.split_at_checked(2).filter(|_| !digits.ends_with('0'))?;
        Self::of_percentage(&format!("{whole}.{decimals}"))
    }

    /// Parses a percentage from 0 to 100.
    pub(crate) fn of_percentage(text: &str) -> Option<Self> {
        if !text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
            return None;
        }
        // Dividing by 100 would round twice: 99.9 / 100 is not 0.999.
        format!("{text}e-2").parse().ok().filter(|fraction| *fraction <= 1.0).map(Self::Percentile)
    }

    /// Returns the names to suggest for an unknown function.
    pub(crate) fn names() -> Vec<String> {
        SIMPLE
            .iter()
            .map(Self::name)
            .chain(["median", "p99", PERCENTILE, COUNT_IF].map(str::to_owned))
            .collect()
    }

    /// Whether the function can be called without a field.
    pub(crate) const fn is_field_optional(self) -> bool {
        matches!(self, Self::Count | Self::Rate)
    }

    /// Whether the function can be applied to times.
    #[must_use]
    pub const fn accepts_timestamp(self) -> bool {
        matches!(self, Self::Min | Self::Max | Self::Range | Self::FirstValue | Self::LastValue)
    }

    /// Whether the function skips values that are not numbers or quantities.
    #[must_use]
    pub const fn is_numeric(self) -> bool {
        !matches!(self, Self::Count | Self::CountDistinct | Self::FirstValue | Self::LastValue)
    }

    /// Returns the canonical text of a call, which is also the default name of its column.
    pub(crate) fn call(self, field: Option<&EntryField>) -> String {
        format!("{}({})", self.name(), field.map(EntryField::to_string).unwrap_or_default())
    }
}

/// Formats a fraction as a percentage by moving the decimal point, which is exact.
fn percentage(fraction: f64) -> String {
    let text = fraction.to_string();
    let (whole, decimals) = text.split_once('.').unwrap_or((&text, ""));
    let decimals = format!("{decimals:0<2}");
    let (moved, rest) = decimals.split_at(2);
    let whole: u32 = format!("{whole}{moved}").parse().unwrap_or_default();
    if rest.is_empty() { whole.to_string() } else { format!("{whole}.{rest}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_have_several_spellings_and_one_name() {
        let spellings = [
            ("p0", 0.0, "p0"),
            ("p5", 0.05, "p5"),
            ("median", 0.5, "p50"),
            ("p999", 0.999, "p99.9"),
            ("p0.1", 0.001, "p0.1"),
        ];
        for (written, fraction, name) in
            spellings.into_iter().chain([("p99.99", 0.9999, "p99.99"), ("p100", 1.0, "p100")])
        {
            assert_eq!(Function::of_name(written), Some(Function::Percentile(fraction)), "{written}");
            assert_eq!(Function::Percentile(fraction).name(), name);
        }
        for name in ["p", "p.", "p1000", "p100.1", "p-1", "p9e", "p9é9", "p1.2.3", "pod"] {
            assert_eq!(Function::of_name(name), None, "{name}");
        }
    }
}
