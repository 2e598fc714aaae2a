//! A regular expression that is searched for in a whole line.

use super::MatcherError;
use super::regex::{COMPILED_BYTES_MAX, parse};
use crate::needle::Needle;
use regex_automata::util::captures::Captures;
use regex_automata::{PatternID, meta};
use regex_syntax::hir::{Class, Hir, HirKind, Look};
use serde::{Deserialize, Serialize};
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

/// Shorter substrings occur in too many lines to be worth a lookup.
const LITERAL_BYTES_MIN: usize = 3;

/// The most substrings that are looked up for one expression.
const LITERALS_MAX: usize = 16;

/// A compiled expression in the syntax of the `regex` crate, case-sensitive unless it has `(?i)`. Cheap to
/// clone, and compared by its text.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LineRegex(Arc<Compiled>);

struct Compiled {
    pattern: String,
    regex: meta::Regex,
    required: Vec<Needle>,
    /// Whether it has `$`, which also matches before the line end.
    has_end: bool,
}

/// Removes the final line break, which some senders keep.
pub(crate) fn without_line_end(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\n").map_or(line, |line| line.strip_suffix(b"\r").unwrap_or(line))
}

impl LineRegex {
    /// Compiles an expression.
    pub fn new(pattern: &str) -> Result<Self, MatcherError> {
        let hir = parse(pattern, false)?;
        // It has no DFA, which leaves more memory for repetitions of Unicode classes, such as `\w{32}`.
        let config = meta::Config::new().nfa_size_limit(Some(2 * COMPILED_BYTES_MAX)).dfa(false);
        let regex = meta::Builder::new()
            .configure(config)
            .build_from_hir(&hir)
            .map_err(|_| MatcherError::TooLarge)?;
        let has_end = hir.properties().look_set().contains(Look::End);
        Ok(Self(Arc::new(Compiled { pattern: pattern.to_owned(), regex, required: required(&hir), has_end })))
    }

    /// Returns the original text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0.pattern
    }

    /// Whether a line has a match.
    #[must_use]
    pub fn is_match(&self, line: &[u8]) -> bool {
        self.0.regex.is_match(line)
            || (self.0.has_end && line.ends_with(b"\n") && self.0.regex.is_match(without_line_end(line)))
    }

    /// Returns the byte ranges of the matches in a line.
    pub fn find_iter<'a>(&'a self, line: &'a [u8]) -> impl Iterator<Item = Range<usize>> + 'a {
        self.0.regex.find_iter(self.searched(line)).map(|found| found.range())
    }

    /// Returns the matches in a line with their groups.
    pub fn captures_iter<'a>(&'a self, line: &'a [u8]) -> impl Iterator<Item = Captures> + 'a {
        // Most lines have no match, and testing for one allocates nothing.
        self.is_match(line).then(|| self.0.regex.captures_iter(self.searched(line))).into_iter().flatten()
    }

    /// Omits the line end if `$` may match before it.
    fn searched<'a>(&self, line: &'a [u8]) -> &'a [u8] {
        let short = without_line_end(line);
        if self.0.has_end && short.len() < line.len() && self.0.regex.is_match(short) { short } else { line }
    }

    /// Returns the name of each group, if it has one.
    pub(crate) fn group_names(&self) -> impl Iterator<Item = Option<&str>> {
        self.0.regex.group_info().pattern_names(PatternID::ZERO)
    }

    /// Calls `each` with the named groups of the first match, numbered from 0.
    pub(crate) fn captures(&self, text: &str, each: &mut dyn FnMut(usize, &str)) {
        let mut slots = vec![None; self.0.regex.group_info().slot_len()];
        let mut finds = |line: &[u8]| self.0.regex.search_slots(&line.into(), &mut slots).is_some();
        let line = without_line_end(text.as_bytes());
        if !(finds(line) || (line.len() < text.len() && finds(text.as_bytes()))) {
            return;
        }
        let named = slots.chunks(2).zip(self.group_names()).filter(|(_, name)| name.is_some());
        for (index, (bounds, _)) in named.enumerate() {
            if let [Some(start), Some(end)] = bounds {
                each(index, text.get(start.get()..end.get()).unwrap_or_default());
            }
        }
    }

    /// Returns substrings, at least one of which is in every matching line. Empty if none are known.
    #[must_use]
    pub fn required(&self) -> &[Needle] {
        &self.0.required
    }
}

pub(super) fn required(hir: &Hir) -> Vec<Needle> {
    match hir.kind() {
        HirKind::Literal(_) => best_of(std::slice::from_ref(hir)),
        HirKind::Concat(parts) => best_of(parts),
        HirKind::Capture(capture) => required(&capture.sub),
        HirKind::Repetition(repetition) if repetition.min > 0 => required(&repetition.sub),
        HirKind::Alternation(branches) => {
            let all: Option<Vec<_>> =
                branches.iter().map(|branch| Some(required(branch)).filter(|any| !any.is_empty())).collect();
            all.map(|all| all.concat()).filter(|any| any.len() <= LITERALS_MAX).unwrap_or_default()
        }
        _ => Vec::new(),
    }
}

/// Returns the alternatives of a sequence whose shortest substring is longest.
fn best_of(parts: &[Hir]) -> Vec<Needle> {
    let mut candidates = Vec::new();
    for run in parts.chunk_by(|left, right| literal(left).is_some() && literal(right).is_some()) {
        let join = |all: Needle, next: Needle| Needle {
            text: all.text + &next.text,
            ignores_case: all.ignores_case || next.ignores_case,
        };
        candidates.push(match run.iter().filter_map(literal).reduce(join) {
            Some(needle) => Vec::from_iter((needle.text.len() >= LITERAL_BYTES_MIN).then_some(needle)),
            None if matches!(run[0].kind(), HirKind::Literal(_)) => Vec::new(),
            None => required(&run[0]),
        });
    }
    candidates
        .into_iter()
        .max_by_key(|any| any.iter().map(|needle| needle.text.len()).min())
        .unwrap_or_default()
}

/// Returns the text of a literal, or of a class that has only the cases of one ASCII letter.
pub(super) fn literal(hir: &Hir) -> Option<Needle> {
    match hir.kind() {
        HirKind::Literal(literal) => {
            Some(Needle { text: str::from_utf8(&literal.0).ok()?.to_owned(), ignores_case: false })
        }
        HirKind::Class(Class::Unicode(class)) => {
            let letter = Some(class.ranges().first()?.start().to_ascii_lowercase())
                .filter(char::is_ascii_lowercase)?;
            let is_same = |other: char| {
                other.to_ascii_lowercase() == letter
                    || matches!((letter, other), ('s', 'ſ') | ('k', '\u{212a}'))
            };
            let is_one_letter =
                class.iter().all(|range| range.start() == range.end() && is_same(range.start()));
            is_one_letter.then(|| Needle { text: letter.to_string(), ignores_case: true })
        }
        _ => None,
    }
}

impl TryFrom<String> for LineRegex {
    type Error = MatcherError;

    fn try_from(pattern: String) -> Result<Self, MatcherError> {
        Self::new(&pattern)
    }
}

impl From<LineRegex> for String {
    fn from(regex: LineRegex) -> Self {
        regex.as_str().to_owned()
    }
}

impl PartialEq for LineRegex {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for LineRegex {}

impl Hash for LineRegex {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl std::fmt::Debug for LineRegex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LineRegex({:?})", self.as_str())
    }
}
