//! The regular expression of a mask: which parts of its matches are masked, how it sees the name of a field,
//! and how much it may read.

use crate::sensitive::{OnValue, Pairs, SecretKind, name_end, name_start};
use memchr::memmem::Finder;
use regex_automata::Input;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::util::pool::Pool;
use regex_syntax::hir::{Class, Hir, HirKind};
use siltstone_query::{LineRegex, MatcherError};

/// A search can read far beyond its match, as `.*password|\d+` does, so finding all matches can take
/// quadratic time. This many searches in a text are not measured. The others may read it as many times in
/// total, and [`SPARE_BYTES`] more.
const PASSES_MAX: usize = 8;
const SPARE_BYTES: usize = 4_096;

/// The texts before a field's name, between it and the value, and after the value.
const SPELLINGS: [[&str; 3]; 8] = [
    ["", "=", ""],
    ["", "=\"", "\""],
    ["", ": ", ""],
    ["", ":", ""],
    ["\"", "\":\"", "\""],
    ["\"", "\": \"", "\""],
    ["\"", "\":", ","],
    ["\"", "\": ", ","],
];

/// A group whose name starts with this is masked instead of its match, whatever surrounds it.
const MASK_GROUP: &str = "mask";

type CachePool = Pool<Cache, Box<dyn Fn() -> Cache + Send + Sync>>;

pub(crate) struct MaskExpression {
    pub(crate) regex: LineRegex,
    /// The groups that are masked instead of the matches in which they take part.
    groups: Vec<usize>,
    /// Its literal words in lower case. It may refer to a field whose name contains one.
    words: Vec<Finder<'static>>,
    match_bytes_max: usize,
    /// Repeats a search to measure it, which the regular expression's own engines do not report. It
    /// gives up where `\b` meets a character outside ASCII.
    meter: Option<(DFA, CachePool)>,
}

impl MaskExpression {
    pub(crate) fn new(pattern: &str) -> Result<Self, MatcherError> {
        let regex = LineRegex::new(pattern)?;
        let hir = regex_syntax::parse(pattern)
            .map_err(|error| MatcherError::Syntax { reason: error.to_string() })?;
        let mut literals = Vec::new();
        add_literals(&hir, &mut literals);
        let words = literals.split(|byte| !byte.is_ascii_alphabetic()).filter(|word| word.len() > 1);
        let words = words.map(|word| Finder::new(&word.to_ascii_lowercase()).into_owned()).collect();
        let match_bytes_max = hir.properties().maximum_len().unwrap_or(usize::MAX);
        Ok(Self { regex, groups: masked_groups(&hir), words, match_bytes_max, meter: meter_of(&hir) })
    }

    /// Otherwise [`find`](Self::find) needs no text in lower case.
    pub(crate) fn has_words(&self) -> bool {
        !self.words.is_empty()
    }

    /// Finds the values in a text and in its fields. Returns the position from which it was not examined, if
    /// that took too much work.
    pub(crate) fn find(&self, text: &[u8], lower: &[u8], found: OnValue<'_>) -> Option<usize> {
        let pairs = Pairs::new(lower);
        for word in &self.words {
            let mut at = 0;
            while let Some(offset) = word.find(&lower[at..]) {
                let name = name_start(lower, at + offset)..name_end(lower, at + offset);
                at = name.end;
                if let Some(value) = pairs.value_after(name.end, SecretKind::Token) {
                    let shifted = &mut |part: std::ops::Range<usize>| {
                        found(value.start + part.start..value.start + part.end);
                    };
                    self.find_in_field(&text[name], &text[value.clone()], shifted);
                    at = value.end;
                }
            }
        }
        self.find_in_text(text, found)
    }

    /// Whether the expression may refer to a field, whose name is in lower case.
    pub(crate) fn mentions(&self, name: &[u8]) -> bool {
        self.words.iter().any(|word| word.find(name).is_some())
    }

    /// Finds the parts of a field's value that would be masked if it were written with its name, in any of
    /// the usual ways.
    pub(crate) fn find_in_field(&self, name: &[u8], value: &[u8], found: OnValue<'_>) {
        let member = memchr::memrchr(b'.', name).map(|dot| &name[dot + 1..]);
        let mut text = Vec::new();
        for (name, spelling) in
            member.into_iter().chain([name]).flat_map(|name| SPELLINGS.map(|one| (name, one)))
        {
            let [before, between, after] = spelling.map(str::as_bytes);
            text.clear();
            [before, name, between, value, after].into_iter().for_each(|part| text.extend_from_slice(part));
            let start = before.len() + name.len() + between.len();
            let clipped = |at: usize| at.saturating_sub(start).min(value.len());
            let rest = self.find_in_text(&text, &mut |part| found(clipped(part.start)..clipped(part.end)));
            rest.into_iter().for_each(|at| found(clipped(at)..value.len()));
        }
    }

    fn find_in_text(&self, text: &[u8], found: OnValue<'_>) -> Option<usize> {
        let mut budget = PASSES_MAX * text.len() + SPARE_BYTES;
        let mut at = 0;
        for (count, captures) in self.regex.captures_iter(text).enumerate() {
            let whole = captures.get_match()?.range();
            let mut groups = self.groups.iter().filter_map(|group| captures.get_group(*group)).peekable();
            if groups.peek().is_none() {
                found(whole.clone());
            }
            groups.for_each(|group| found(group.range()));
            if count >= PASSES_MAX {
                let Some(left) = budget.checked_sub(self.bytes_read(text, at, whole.start)) else {
                    return Some(whole.end);
                };
                budget = left;
            }
            at = whole.end;
        }
        None
    }

    /// Returns an upper bound on the bytes that the search from `at` has read to find a match at `start`.
    fn bytes_read(&self, text: &[u8], at: usize, start: usize) -> usize {
        let measured = self.meter.as_ref().and_then(|(dfa, caches)| {
            let cache = &mut *caches.get();
            let mut state = dfa.start_state_forward(cache, &Input::new(text).range(at..)).ok()?;
            for (count, byte) in text[at..].iter().enumerate() {
                state = dfa.next_state(cache, state, *byte).ok().filter(|state| !state.is_quit())?;
                if state.is_dead() {
                    return Some(count);
                }
            }
            None
        });
        measured.unwrap_or(text.len().min(start.saturating_add(self.match_bytes_max)) - at)
    }
}

fn meter_of(hir: &Hir) -> Option<(DFA, CachePool)> {
    let config = thompson::Config::new().which_captures(WhichCaptures::None);
    let nfa = thompson::Compiler::new().configure(config).build_from_hir(hir).ok()?;
    let dfa = DFA::builder().configure(DFA::config().unicode_word_boundary(true)).build_from_nfa(nfa).ok()?;
    let owner = dfa.clone();
    Some((dfa, Pool::new(Box::new(move || owner.create_cache()))))
}

/// Returns the letter of a class such as `[Ss]`, which `(?i)` makes of a literal.
fn letter_of(class: &Class) -> Option<u8> {
    let Class::Unicode(class) = class else { return None };
    let [upper, lower, others @ ..] = class.ranges() else { return None };
    let is_pair = upper.start().is_ascii_uppercase() && lower.start() == upper.start().to_ascii_lowercase();
    let is_letter = is_pair && others.len() <= 1 && class.iter().all(|range| range.start() == range.end());
    is_letter.then(|| lower.start() as u8)
}

/// Appends the literal texts, with a space between those that are not adjacent.
fn add_literals(hir: &Hir, texts: &mut Vec<u8>) {
    match hir.kind() {
        HirKind::Literal(literal) => texts.extend_from_slice(&literal.0),
        HirKind::Class(class) => texts.push(letter_of(class).unwrap_or(b' ')),
        HirKind::Concat(parts) => parts.iter().for_each(|part| add_literals(part, texts)),
        other => other.subs().iter().for_each(|part| {
            texts.push(b' ');
            add_literals(part, texts);
            texts.push(b' ');
        }),
    }
}

/// Whether an expression matches only given words, spaces and punctuation, and so no part of a value. The
/// contents of groups count only if `with_groups`.
fn is_label(hir: &Hir, with_groups: bool) -> bool {
    let has_alphanumerics =
        |first: u32, last: u32| (first..=last).filter_map(char::from_u32).any(char::is_alphanumeric);
    match hir.kind() {
        HirKind::Class(class) if letter_of(class).is_some() => true,
        HirKind::Class(Class::Unicode(class)) => {
            !class.iter().any(|range| has_alphanumerics(range.start().into(), range.end().into()))
        }
        HirKind::Class(Class::Bytes(class)) => {
            !class.iter().any(|range| has_alphanumerics(range.start().into(), range.end().into()))
        }
        HirKind::Capture(_) if !with_groups => true,
        // A group has only the last of its repetitions.
        HirKind::Repetition(repetition) if repetition.max != Some(1) => is_label(&repetition.sub, true),
        other => other.subs().iter().all(|part| is_label(part, with_groups)),
    }
}

/// Appends the number of each group whose name is accepted, and that is not repeated.
fn add_groups(hir: &Hir, accepts: &dyn Fn(&str) -> bool, groups: &mut Vec<usize>) {
    match hir.kind() {
        HirKind::Repetition(repetition) if repetition.max != Some(1) => {}
        HirKind::Capture(group) if accepts(group.name.as_deref().unwrap_or_default()) => {
            groups.push(group.index as usize);
        }
        other => other.subs().iter().for_each(|part| add_groups(part, accepts, groups)),
    }
}

/// Parentheses also repeat and list alternatives, so groups narrow a mask only where the rest of their
/// alternative is a label, as in `ssn=(\d+)`.
fn masked_groups(hir: &Hir) -> Vec<usize> {
    if let HirKind::Alternation(branches) = hir.kind() {
        return branches.iter().flat_map(masked_groups).collect();
    }
    let mut groups = Vec::new();
    add_groups(hir, &|name| name.starts_with(MASK_GROUP), &mut groups);
    if groups.is_empty() && is_label(hir, false) && !is_label(hir, true) {
        add_groups(hir, &|_| true, &mut groups);
    }
    groups
}
