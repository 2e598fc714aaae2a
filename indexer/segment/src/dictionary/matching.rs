//! Finds the keys that contain a text, or that the automaton of a wildcard, a regular expression or a fuzzy
//! word accepts.
//!
//! Keys share the states of their common prefix. Blocks that lack a required character are skipped, and so
//! are all keys with a prefix that cannot match. One page is held at a time.

use super::page::{DictionaryPage, shared_and_rest};
use super::trigrams::TrigramSet;
use super::writer::PageKey;
use super::{Dictionary, KeyEntry};
use crate::error::SegmentError;
use siltstone_query::{CharacterSet, Matcher, MatcherState};

/// Receives a matching key and its entry.
type KeyVisitor<'a> = dyn FnMut(&[u8], KeyEntry) -> Result<(), SegmentError> + 'a;

impl Dictionary {
    /// Visits the keys with a prefix that contain a text after their kind, and possibly others with that
    /// prefix.
    pub(crate) fn containing(
        &self,
        prefix: &[u8],
        text: &[u8],
        each: &mut KeyVisitor<'_>,
    ) -> Result<(), SegmentError> {
        let mut key = Vec::new();
        let characters = CharacterSet::of_ascii(text);
        let mut trigrams = TrigramSet::default();
        trigrams.extend(text);
        let finder = memchr::memmem::Finder::new(text);
        let pages = self.keys.iter().enumerate().skip(PageKey::page_of(&self.keys, prefix).unwrap_or(0));
        for (number, page_key) in pages.take_while(|(_, page)| !is_after(&page.first_key, prefix)) {
            self.file.check_cancelled()?;
            let page = self.load(number)?;
            let of_blocks = if text.len() > 2 { page.trigrams()? } else { None };
            for block in page.block_of(prefix)?..page.blocks() {
                let may_contain = match text.len() {
                    0 => true,
                    1 | 2 => page.characters()?[block].has_all(characters),
                    _ => of_blocks.is_none_or(|sets| sets[block].has_all(&trigrams)),
                };
                if !may_contain
                    || (!text.is_empty() && finder.find(page.join_keys(block, &mut key)?).is_none())
                {
                    continue;
                }
                let (mut keys, mut values) = (page.keys(block)?, page.values(block, page_key.base)?);
                for _ in 0..page.block_keys(block) {
                    let ((shared, rest), entry) = (shared_and_rest(&mut keys)?, values.next()?);
                    key.truncate(shared);
                    key.extend_from_slice(rest);
                    if key.starts_with(prefix) {
                        each(&key, entry)?;
                    } else if is_after(&key, prefix) {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    /// Visits the keys whose rest after `prefix` matches.
    pub(crate) fn matching(
        &self,
        prefix: &[u8],
        matcher: &Matcher,
        each: &mut dyn FnMut(KeyEntry) -> Result<(), SegmentError>,
    ) -> Result<(), SegmentError> {
        self.matching_until(prefix, None, matcher, &mut |_, entry| each(entry))
    }

    /// Visits the keys that match between `prefix` and the first `terminator`.
    pub(crate) fn matching_until(
        &self,
        prefix: &[u8],
        terminator: Option<u8>,
        matcher: &Matcher,
        each: &mut KeyVisitor<'_>,
    ) -> Result<(), SegmentError> {
        let mut walk = KeyWalk {
            prefix,
            terminator,
            matcher,
            key: Vec::new(),
            states: Vec::from_iter(matcher.start()),
            rejected: None,
        };
        let (mut target, mut number) = (prefix.to_vec(), PageKey::page_of(&self.keys, prefix).unwrap_or(0));
        while let Some(page_key) = self.keys.get(number).filter(|page| !is_after(&page.first_key, prefix)) {
            self.file.check_cancelled()?;
            let page = self.load(number)?;
            let (characters, mut block, mut next_page) =
                (page.characters()?, page.block_of(&target)?, number + 1);
            while block < page.blocks() {
                block += 1;
                // The last key of a page shows which of the following pages can be skipped.
                if block < page.blocks() && !matcher.may_match_characters(characters[block - 1]) {
                    continue;
                }
                if !walk.visit_block(&page, block - 1, page_key, each)? {
                    return Ok(());
                }
                if walk.next_target(&mut target) {
                    if self.keys.get(next_page).is_some_and(|next| *next.first_key <= *target) {
                        next_page = PageKey::page_of(&self.keys, &target).unwrap_or(0).max(next_page);
                        break;
                    }
                    block = block.max(page.block_of(&target)?);
                }
            }
            number = next_page;
        }
        Ok(())
    }
}

/// Whether a key sorts after all keys with a prefix.
fn is_after(key: &[u8], prefix: &[u8]) -> bool {
    key > prefix && !key.starts_with(prefix)
}

/// A matcher's progress through ascending keys.
struct KeyWalk<'a> {
    prefix: &'a [u8],
    terminator: Option<u8>,
    matcher: &'a Matcher,
    key: Vec<u8>,
    /// The states after 0, 1, … bytes of the key's rest. Empty if the matcher has no automaton.
    states: Vec<MatcherState>,
    /// The index of the key's byte after which nothing can match.
    rejected: Option<usize>,
}

impl KeyWalk<'_> {
    /// Returns `false` if the keys with the prefix have ended.
    fn visit_block(
        &mut self,
        page: &DictionaryPage,
        block: usize,
        page_key: &PageKey,
        each: &mut KeyVisitor<'_>,
    ) -> Result<bool, SegmentError> {
        let (mut keys, mut values, mut values_read) =
            (page.keys(block)?, page.values(block, page_key.base)?, 0);
        self.key.clear();
        self.rejected = None;
        for index in 0..page.block_keys(block) {
            let (shared, rest) = shared_and_rest(&mut keys)?;
            if self.rejected.is_some_and(|rejected| shared > rejected) {
                continue;
            }
            if shared > self.key.len() {
                return Err(keys.corrupt("shared prefix longer than the previous key"));
            }
            self.rejected = None;
            self.key.truncate(shared);
            self.key.extend_from_slice(rest);
            self.states.truncate(shared.saturating_sub(self.prefix.len()) + 1);
            if self.states.len() <= 1 && !self.key.starts_with(self.prefix) {
                if is_after(&self.key, self.prefix) {
                    return Ok(false);
                }
            } else if self.is_match() {
                (values_read..index).try_for_each(|_| values.next().map(drop))?;
                values_read = index + 1;
                each(&self.key, values.next()?)?;
            }
        }
        Ok(true)
    }

    fn is_match(&mut self) -> bool {
        let text = &self.key[self.prefix.len()..];
        let text = &text
            [..self.terminator.and_then(|terminator| memchr::memchr(terminator, text)).unwrap_or(text.len())];
        let is_whole_match = || str::from_utf8(text).is_ok_and(|text| self.matcher.is_match(text));
        let Some(mut state) = self.states.last().copied() else { return is_whole_match() };
        for (at, byte) in text.iter().enumerate().skip(self.states.len() - 1) {
            if !byte.is_ascii() {
                return is_whole_match();
            }
            let Some(next) = self.matcher.step(&state, *byte) else {
                self.rejected = Some(self.prefix.len() + at);
                return false;
            };
            state = next;
            self.states.push(state);
        }
        self.matcher.accepts(&state)
    }

    /// If the last key was rejected early, sets `target` to a lower bound of the next match. Any character
    /// beyond ASCII may fold to a match.
    fn next_target(&self, target: &mut Vec<u8>) -> bool {
        let (Some(at), Some(state)) = (self.rejected, self.states.last()) else { return false };
        target.clear();
        target.extend_from_slice(&self.key[..at]);
        target.push(
            (self.key[at] + 1..0x80).find(|byte| self.matcher.step(state, *byte).is_some()).unwrap_or(0x80),
        );
        true
    }
}
