//! A regular expression that matches a whole text.

use super::{CharacterSet, MatcherError, MatcherState};
use regex_automata::dfa::{Automaton, StartKind, dense};
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::util::primitives::StateID;
use regex_automata::util::start;
use regex_automata::{Anchored, MatchKind, meta};
use regex_syntax::ast::{self, Ast, ClassSetItem, Visitor};
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Class, Hir, HirKind, Look};
use siltstone_core::analyze::continues_word;
use std::convert::Infallible;
use std::sync::OnceLock;

/// The memory limit of each compiled form of an expression.
pub(super) const COMPILED_BYTES_MAX: usize = 1 << 20;

/// These bound the time and memory of parsing.
pub(super) const PATTERN_BYTES_MAX: usize = 2_048;
pub(super) const WIDE_CLASSES_MAX: usize = 12;

pub(super) struct WholeRegex {
    hir: Hir,
    /// Covers only ASCII, which keeps it small and quick to build. `None` if it has too many states.
    ascii: Option<(dense::DFA<Vec<u32>>, StateID)>,
    general: OnceLock<meta::Regex>,
}

/// Counts the parts of classes that span many characters. Folding the case of one takes milliseconds, before
/// any size limit applies.
struct WideClasses(usize);

impl Visitor for WideClasses {
    type Output = usize;
    type Err = Infallible;

    fn finish(self) -> Result<usize, Infallible> {
        Ok(self.0)
    }

    fn visit_pre(&mut self, ast: &Ast) -> Result<(), Infallible> {
        self.0 += usize::from(matches!(ast, Ast::ClassUnicode(_)));
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        self.0 += usize::from(match item {
            ClassSetItem::Range(range) => !range.end.c.is_ascii(),
            ClassSetItem::Ascii(class) => class.negated,
            ClassSetItem::Unicode(_) | ClassSetItem::Perl(_) | ClassSetItem::Bracketed(_) => true,
            _ => false,
        });
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ast::ClassSetBinaryOp) -> Result<(), Infallible> {
        self.0 += 1;
        Ok(())
    }
}

/// Parses a user's expression. `is_word` makes it ignore case and lets `.` match a line break.
pub(super) fn parse(pattern: &str, is_word: bool) -> Result<Hir, MatcherError> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(MatcherError::TooLong);
    }
    translate(pattern, is_word)
}

/// Whether a part of an expression matches only characters that no word has.
pub(crate) fn has_separator(pattern: &str) -> bool {
    fn visit(hir: &Hir) -> bool {
        match hir.kind() {
            HirKind::Literal(literal) => !String::from_utf8_lossy(&literal.0).chars().all(continues_word),
            HirKind::Class(Class::Unicode(class)) => {
                !class.iter().any(|range| (range.start()..=range.end()).take(256).any(continues_word))
            }
            kind => kind.subs().iter().any(visit),
        }
    }
    parse(pattern, false).is_ok_and(|hir| visit(&hir))
}

fn translate(pattern: &str, is_word: bool) -> Result<Hir, MatcherError> {
    let invalid = |reason: &dyn ToString| MatcherError::Syntax { reason: reason.to_string() };
    let tree = ast::parse::ParserBuilder::new()
        .nest_limit(50)
        .build()
        .parse(pattern)
        .map_err(|error| invalid(error.kind()))?;
    let Ok(wide_classes) = ast::visit(&tree, WideClasses(0));
    if wide_classes > WIDE_CLASSES_MAX {
        return Err(MatcherError::TooLong);
    }
    let mut translator =
        TranslatorBuilder::new().case_insensitive(is_word).dot_matches_new_line(is_word).build();
    translator.translate(pattern, &tree).map_err(|error| invalid(error.kind()))
}

impl WholeRegex {
    pub(super) fn wildcard(pattern: &str) -> Result<Self, MatcherError> {
        let (mut translated, mut characters) = (String::new(), pattern.chars());
        while let Some(character) = characters.next() {
            match character {
                '*' => translated.push_str(".*"),
                '?' => translated.push('.'),
                _ => {
                    let literal =
                        if character == '\\' { characters.next().unwrap_or(character) } else { character };
                    regex_syntax::escape_into(literal.encode_utf8(&mut [0; 4]), &mut translated);
                }
            }
        }
        Self::compile(translate(&translated, true)?)
    }

    pub(super) fn new(pattern: &str) -> Result<Self, MatcherError> {
        Self::compile(parse(pattern, true)?)
    }

    fn compile(hir: Hir) -> Result<Self, MatcherError> {
        let hir = Hir::concat(vec![Hir::look(Look::Start), hir, Hir::look(Look::End)]);
        let config = thompson::Config::new()
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(COMPILED_BYTES_MAX));
        let nfa = thompson::Compiler::new()
            .configure(config)
            .build_from_hir(&hir)
            .map_err(|_| MatcherError::TooLarge)?;
        let config = dense::Config::new()
            .start_kind(StartKind::Anchored)
            .match_kind(MatchKind::All)
            .accelerate(false)
            .unicode_word_boundary(true)
            .dfa_size_limit(Some(COMPILED_BYTES_MAX))
            .determinize_size_limit(Some(COMPILED_BYTES_MAX));
        let dfa = dense::Builder::new()
            .configure((0x80..=0xff).fold(config, |config, byte| config.quit(byte, true)))
            .build_from_nfa(&nfa);
        let ascii = dfa.ok().and_then(|dfa| {
            dfa.start_state(&start::Config::new().anchored(Anchored::Yes)).ok().map(|start| (dfa, start))
        });
        Ok(Self { hir, ascii, general: OnceLock::new() })
    }

    pub(super) fn required(&self) -> CharacterSet {
        CharacterSet::required_by(&self.hir)
    }

    pub(super) fn required_text(&self) -> Vec<u8> {
        match super::line::required(&self.hir).as_slice() {
            [only] if only.text.is_ascii() => only.text.to_ascii_lowercase().into(),
            _ => Vec::new(),
        }
    }

    pub(super) fn lengths(&self) -> std::ops::RangeInclusive<usize> {
        let properties = self.hir.properties();
        properties.minimum_len().unwrap_or(0)..=properties.maximum_len().unwrap_or(usize::MAX)
    }

    pub(super) fn start(&self) -> Option<MatcherState> {
        self.ascii.as_ref().map(|(_, start)| state_of(*start))
    }

    #[inline]
    pub(super) fn step(&self, state: &MatcherState, byte: u8) -> Option<MatcherState> {
        let (dfa, _) = self.ascii.as_ref()?;
        Some(dfa.next_state(id_of(state), byte)).filter(|next| !dfa.is_dead_state(*next)).map(state_of)
    }

    #[inline]
    pub(super) fn accepts(&self, state: &MatcherState) -> bool {
        self.ascii.as_ref().is_some_and(|(dfa, _)| dfa.is_match_state(dfa.next_eoi_state(id_of(state))))
    }

    #[inline]
    pub(super) fn is_ascii_match(&self, text: &[u8]) -> bool {
        let Some(start) = self.start() else { return self.is_match(text) };
        text.iter()
            .try_fold(start, |state, byte| self.step(&state, *byte))
            .is_some_and(|state| self.accepts(&state))
    }

    pub(super) fn is_match(&self, text: &[u8]) -> bool {
        let build = || {
            let config =
                meta::Config::new().nfa_size_limit(None).which_captures(WhichCaptures::Implicit).dfa(false);
            meta::Builder::new()
                .configure(config)
                .build_from_hir(&self.hir)
                .expect("the expression compiled before, with a size limit")
        };
        self.general.get_or_init(build).is_match(text)
    }
}

#[inline]
const fn state_of(id: StateID) -> MatcherState {
    MatcherState([id.as_u64(), 0, 0, 0, 0])
}

#[inline]
const fn id_of(state: &MatcherState) -> StateID {
    StateID::new_unchecked(state.0[0] as usize)
}
