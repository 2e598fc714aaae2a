//! Long answers in pages. A token says where the next one begins; the server remembers for some minutes what it was looking at.

use super::AnswerError;
use crate::query::{FoundRow, Given};
use parking_lot::Mutex;
use siltstone_core::{CommitToken, RowAddress};
use siltstone_format::manifest::Manifest;
use siltstone_segment::Position;
use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;

/// How long a view is remembered. What it names stays on the store for longer.
const KEPT_NS: i64 = 10 * 60 * 1_000_000_000;

/// Views that are remembered at most. They share nearly all of what they name.
const KEPT_MAX: usize = 64;

/// How large a part of an answer may get, in the words of whoever sends it.
#[derive(Clone, Copy, Debug)]
pub struct PartSize {
    /// Bytes at most, but for a single row that has more.
    pub bytes_max: usize,
    /// The bytes of a row.
    pub bytes_of: fn(&FoundRow) -> usize,
}

impl PartSize {
    /// Everything is one part.
    pub const ALL: Self = Self { bytes_max: usize::MAX, bytes_of: |_| 0 };
}

/// Which page.
#[derive(Clone, Copy, Debug)]
pub struct PageAsk {
    /// The one behind this; `None` for the first.
    pub after: Option<PageToken>,
    /// How large it may get.
    pub size: PartSize,
    /// The limit is that of each page, not of all together.
    pub is_limit_per_page: bool,
}

/// A page of rows.
#[derive(Clone, PartialEq, Debug)]
pub struct Page {
    /// In the order that was asked for.
    pub rows: Vec<FoundRow>,
    /// Where there are more.
    pub next: Option<PageToken>,
}

/// Where the next page begins. Its text is for whoever wrote it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PageToken {
    pub(super) view: CommitToken,
    pub(super) now_ns: i64,
    pub(super) given: Given,
}

impl fmt::Display for PageToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { view, now_ns, given: Given { rows, last } } = self;
        write!(f, "{view}.{now_ns}.{rows}.{}.{}", last.timestamp_ns, last.address)
    }
}

impl FromStr for PageToken {
    type Err = AnswerError;

    fn from_str(text: &str) -> Result<Self, AnswerError> {
        let read = || {
            let mut parts = text.split('.');
            let mut next = || parts.next();
            let view = next()?.parse().ok()?;
            let now_ns = next()?.parse().ok()?;
            let rows = next()?.parse::<u32>().ok()? as usize;
            let timestamp_ns = next()?.parse().ok()?;
            let address = RowAddress::from_u64(u64::from_str_radix(next()?, 16).ok()?);
            let token = Self { view, now_ns, given: Given { rows, last: Position { timestamp_ns, address } } };
            parts.next().is_none().then_some(token)
        };
        read().ok_or(AnswerError::Page)
    }
}

/// The views of answers that go on, the last used last.
#[derive(Default)]
pub(super) struct KeptViews(Mutex<VecDeque<(i64, Manifest)>>);

impl KeptViews {
    pub(super) fn keep(&self, manifest: &Manifest, now_ns: i64) {
        let mut kept = self.0.lock();
        kept.retain(|(used_ns, other)| other.token() != manifest.token() && now_ns.saturating_sub(*used_ns) < KEPT_NS);
        kept.push_back((now_ns, manifest.clone()));
        if kept.len() > KEPT_MAX {
            kept.pop_front();
        }
    }

    pub(super) fn get(&self, view: CommitToken) -> Option<Manifest> {
        self.0.lock().iter().find(|(_, manifest)| manifest.token() == view).map(|(_, manifest)| manifest.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_comes_back_as_it_was_and_nothing_else_is_one() {
        let last = Position { timestamp_ns: -5, address: RowAddress::from_u64(0xabc) };
        let token = PageToken { view: "7e09f474ac3c-35".parse().expect("a commit"), now_ns: 7, given: Given { rows: 20, last } };
        let text = token.to_string();
        assert_eq!(text.parse::<PageToken>().expect("a token"), token);
        for wrong in ["", "7e09f474ac3c-35", &text[1..text.len() - 17], &format!("{text}.1"), &text.replace("20", "-20"), "1-1.1.1.1.x"] {
            assert!(matches!(wrong.parse::<PageToken>(), Err(AnswerError::Page)), "{wrong}");
        }
    }
}
