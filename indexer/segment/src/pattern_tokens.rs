//! The tokens of patterns as compact integers, for comparing a phrase with them.

use rustc_hash::FxHasher;
use siltstone_core::analyze::{PatternToken, tokens_of_pattern};
use std::hash::Hasher;

const SLOT: u32 = 1 << 31;

/// Returns whether a token is stored in slots in regular rows. The splitter turns every run with an ASCII digit into a variable.
pub(crate) fn is_slot_token(token: &str) -> bool {
    token.bytes().any(|byte| byte.is_ascii_digit())
}

/// A token of a pattern: the number of a slot, or the hash of a word.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Token(u32);

/// The hash of a word. Equal words have equal hashes; equal hashes must be verified.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TokenHash(u32);

impl TokenHash {
    pub(crate) fn of(word: &str) -> Self {
        let mut hasher = FxHasher::default();
        hasher.write(word.as_bytes());
        Self((hasher.finish() >> 32) as u32 & !SLOT)
    }
}

impl Token {
    pub(crate) const fn slot(&self) -> Option<u32> {
        if self.0 & SLOT == 0 { None } else { Some(self.0 & !SLOT) }
    }

    pub(crate) const fn is_word(&self, hash: TokenHash) -> bool {
        self.0 == hash.0
    }
}

/// Returns the tokens of a pattern, in order.
pub(crate) fn tokens_of(pattern: &[u8], scratch: &mut String) -> Vec<Token> {
    let mut tokens = Vec::with_capacity(pattern.len() / 4);
    tokens_of_pattern(pattern, scratch, |token| {
        tokens.push(match token {
            PatternToken::Slot(slot) => Token(slot | SLOT),
            PatternToken::Word(word) => Token(TokenHash::of(word).0),
        });
    });
    tokens
}
