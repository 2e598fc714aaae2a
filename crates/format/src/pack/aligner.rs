//! Finds the parts of a pattern in which a searched text can match.
//!
//! The text is a sequence of *units*, which are bytes or words. A set of units has a bit for each.

use std::ops::Range;

/// The most units that a search can have.
pub(super) const UNITS_MAX: usize = u64::BITS as usize;

/// How many units an element of a pattern has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UnitCount {
    One,
    AtLeastOne,
    Any,
}

impl UnitCount {
    /// Returns the units at which a partial match can be after an element, given those before it.
    #[inline(always)]
    const fn advance(self, before: u64, first: u64, units: u64) -> u64 {
        let entered = (before << 1 | first) & units;
        let repeated = (entered.wrapping_add(units) ^ units) & units | entered;
        match self {
            Self::One => entered,
            Self::AtLeastOne => repeated,
            Self::Any => repeated | before,
        }
    }
}

/// An element of a pattern that continues a possible match.
struct AlignedElement {
    range: Range<usize>,
    count: UnitCount,
    units: u64,
    /// The units that can precede it, and those at which it can end.
    before: u64,
    after: u64,
}

/// Finds the windows of a pattern with a bit-parallel automaton, which runs forward and then backward.
pub(super) struct Aligner {
    last: u64,
    state: u64,
    elements: Vec<AlignedElement>,
}

impl Aligner {
    /// Creates the automaton for a sequence of 1 to [`UNITS_MAX`] units.
    pub(super) const fn new(units: usize) -> Self {
        Self { last: 1 << (units - 1), state: 0, elements: Vec::new() }
    }

    /// Starts a new pattern.
    pub(super) fn clear(&mut self) {
        self.state = 0;
        self.elements.clear();
    }

    /// Adds the next element, given the units that it may have.
    #[inline(always)]
    pub(super) fn push(&mut self, range: Range<usize>, count: UnitCount, units: u64) {
        let before = self.state;
        self.state = count.advance(before, 1, units);
        if self.state != 0 {
            self.elements.push(AlignedElement { range, count, units, before, after: self.state });
        }
    }

    /// Returns the windows from last to first, each with whether it has several elements.
    pub(super) fn windows(&self) -> Vec<(Range<usize>, bool)> {
        let mut windows: Vec<(Range<usize>, bool)> = Vec::new();
        // The units from which the following elements can complete a match, with their bits reversed.
        let (mut following, mut is_joined) = (0, false);
        for element in self.elements.iter().rev() {
            if following == 0 && element.after & self.last == 0 {
                continue;
            }
            following =
                element.count.advance(following, self.last.reverse_bits(), element.units.reverse_bits());
            let continues_match = element.before << 1 & following.reverse_bits() != 0;
            match windows.last_mut() {
                Some(window) if is_joined => *window = (element.range.start..window.0.end, true),
                _ if continues_match || element.count.advance(0, 1, element.units) & self.last != 0 => {
                    windows.push((element.range.clone(), false));
                }
                _ => {}
            }
            is_joined = continues_match;
            following = if is_joined { following } else { 0 };
        }
        windows
    }
}
