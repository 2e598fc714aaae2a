//! How a line is divided: its plain field values are stored in one column per name, and the rest of the line
//! in the *skeleton*.

use serde::de::IgnoredAny;
use siltstone_core::bytes::{ByteClass, DIGITS};
use siltstone_line::ValueSyntax;
use std::ops::Range;

/// Replaces each value in a skeleton that is stored in a column.
pub const VALUE_MARKER: u8 = 0x12;

/// A flag of a body block: some field names have no column.
pub(super) const HAS_OTHER_FIELDS: u8 = 1;

/// A flag of a body block: its writer knew the access logs of proxies. Otherwise, the columns of access log
/// fields may lack rows.
pub(super) const HAS_PROXY_FIELDS: u8 = 2;

/// A flag of a body block: it may have the places and the clock layout of version 4.
pub(super) const HAS_TYPED_VALUES: u8 = 4;

/// A flag of a body block with typed values: a line may have color codes around its fields.
pub(super) const HAS_COLORED_FIELDS: u8 = 8;

/// With more brackets, an array could exceed the nesting limit of LogQL's parser.
const BRACKETS_MAX: usize = 80;

/// Returns the number of bits that a layout has for each place.
pub(super) const fn place_bits(flags: u8) -> usize {
    if flags & HAS_TYPED_VALUES == 0 { 3 } else { 4 }
}

/// The maximum number of field columns per chunk. Names that are ids would otherwise make a column for each
/// row.
pub(super) const COLUMNS_MAX: usize = 512;

/// Where a row stores the value of a field.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum ValuePlace {
    /// In the column: a JSON string.
    JsonText,
    /// In the column: a JSON number or boolean.
    JsonBare,
    /// In the column: the value of a `key=value` pair.
    Pair,
    /// In the column: an access log field.
    Positional,
    /// Nowhere, because it is the empty text.
    Empty,
    /// In the skeleton, because it has special characters. Reading it means parsing the line.
    Skeleton,
    /// In the column: a JSON string with valid escapes.
    JsonEscaped,
    /// In the column: a valid JSON array, without its brackets.
    JsonArray,
    /// In a column that is not a field: a time, an address or an id within text.
    Compound,
}

impl ValuePlace {
    pub(super) const ALL: [Self; 9] = [
        Self::JsonText,
        Self::JsonBare,
        Self::Pair,
        Self::Positional,
        Self::Empty,
        Self::Skeleton,
        Self::JsonEscaped,
        Self::JsonArray,
        Self::Compound,
    ];

    /// Whether the value is in the column, and belongs to a JSON object.
    #[must_use]
    pub const fn is_json(self) -> bool {
        matches!(self, Self::JsonText | Self::JsonBare) || self.has_quotes()
    }

    /// Whether the value in the column may have quotes and backslashes.
    pub(super) const fn has_quotes(self) -> bool {
        matches!(self, Self::JsonEscaped | Self::JsonArray)
    }

    /// Returns the place and the stored range of an array or an escaped string that every parser accepts.
    pub(super) fn of_json(
        syntax: ValueSyntax,
        line: &[u8],
        value: &Range<usize>,
    ) -> Option<(Self, Range<usize>)> {
        let (place, inner) = match (syntax, &line[value.clone()]) {
            (ValueSyntax::JsonText, _) => (Self::JsonEscaped, value.clone()),
            (ValueSyntax::JsonNested, array @ [b'[', _, .., b']'])
                if memchr::memchr2_iter(b'[', b'{', array).nth(BRACKETS_MAX).is_none() =>
            {
                (Self::JsonArray, value.start + 1..value.end - 1)
            }
            _ => return None,
        };
        let json = str::from_utf8(&line[inner.start - 1..=inner.end]).ok()?;
        let has_control = json.bytes().fold(false, |found, byte| found | (byte < b' '));
        (!has_control && serde_json::from_str::<IgnoredAny>(json).is_ok()).then_some((place, inner))
    }

    /// Whether the value is in the column, and a marker in the skeleton.
    #[must_use]
    pub const fn is_in_column(self) -> bool {
        !matches!(self, Self::Empty | Self::Skeleton)
    }

    /// A value goes to the column if every parser reads it verbatim and would parse the rest of the line
    /// alike with any other such value.
    #[inline]
    pub(super) fn of(syntax: ValueSyntax, line: &[u8], range: Range<usize>) -> Self {
        const SPECIAL: ByteClass<3> = ByteClass([[0, 0x1f], [b'"'; 2], [b'\\'; 2]]);
        const PLAIN: ByteClass<3> = ByteClass([*b" !", *b"#[", *b"]\x7f"]);
        let value = &line[range.clone()];
        let is_text = PLAIN.skip(line, range.clone()) == range.end
            || (SPECIAL.find(line, range.clone()).is_none()
                && str::from_utf8(value).is_ok_and(|text| !text.contains(char::REPLACEMENT_CHARACTER)));
        match syntax {
            _ if value.is_empty() => Self::Empty,
            ValueSyntax::JsonText if is_text => Self::JsonText,
            ValueSyntax::JsonBare if is_decimal(line, range) || matches!(value, b"true" | b"false") => {
                Self::JsonBare
            }
            ValueSyntax::Pair if is_text && !value.contains(&b'=') => Self::Pair,
            ValueSyntax::PairText if is_text => Self::Pair,
            ValueSyntax::Positional if is_text => Self::Positional,
            _ => Self::Skeleton,
        }
    }
}

fn is_decimal(line: &[u8], Range { start, end }: Range<usize>) -> bool {
    let after_digits = |from: usize| Some(DIGITS.skip(line, from..end)).filter(|after| *after > from);
    after_digits(start + usize::from(line[start] == b'-'))
        .is_some_and(|at| at == end || (line[at] == b'.' && after_digits(at + 1) == Some(end)))
}

/// How the codes of a column refer to its values.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum CodeKind {
    /// 0 is the next new value, and other codes count back from it. Suits ids, which repeat soon.
    #[default]
    Backward,
    /// 0 is the next new value, and other codes count from the first. Frequent values appear early.
    Forward,
    /// 0 is the value of the previous row with the same layout, and other codes count from the first.
    ByLayout,
}

/// The fields of a row: each one's column and place. Those in columns are in line order.
pub(super) type RowLayout = Vec<(u16, ValuePlace)>;

/// The smallest and the largest number among the values of a field, rounded to floats. `min` exceeds `max` if
/// there are none.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct NumberBounds {
    /// No number is smaller.
    pub min: f64,
    /// No number is larger.
    pub max: f64,
}

impl NumberBounds {
    /// The bounds of no numbers.
    pub const NONE: Self = Self { min: f64::INFINITY, max: f64::NEG_INFINITY };
    /// Bounds that exclude nothing.
    pub const ANY: Self = Self { min: f64::NEG_INFINITY, max: f64::INFINITY };

    pub(super) fn add(&mut self, value: &[u8]) {
        if value.iter().all(|byte| byte.is_ascii_digit() || matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E'))
            && let Some(number) = str::from_utf8(value).ok().and_then(|text| text.parse::<f64>().ok())
        {
            (self.min, self.max) = (self.min.min(number), self.max.max(number));
        } else if let [b'[', .., b']'] = value {
            // Comparisons also apply to the elements of an array.
            *self = Self::ANY;
        }
    }

    /// Whether a number may be within both bounds.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        self.min.max(other.min) <= self.max.min(other.max)
    }
}
