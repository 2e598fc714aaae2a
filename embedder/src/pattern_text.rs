//! Converts a pattern to the text that a model embeds.
//!
//! The rule, version [`PATTERN_TEXT_RULE`], keeps only the constant words. A word is a run of letters,
//! including non-ASCII letters in valid UTF-8. Variables and punctuation become a space. Compound identifiers
//! are split: `KafkaController` becomes `Kafka Controller`, `ISRState` becomes `ISR State`, and
//! `become_leader` becomes `become leader`. The text depends only on the pattern's bytes.
//!
//! Typed placeholders (`<ip>`, `<duration>`, …) measured worse: variables carry nothing that operators search
//! for, and every placeholder dilutes the mean (`docs/internals/decisions/vectors.md`).
//!
//! Not handled here: extracting the pattern from a body (`siltstone_core::pattern`).

use siltstone_core::pattern::{PatternPiece, Split, pieces, split};

/// The version of the rule, shown as `+p1` in a model's id. Vectors from different versions are never
/// compared.
pub const PATTERN_TEXT_RULE: u32 = 1;

/// Returns a pattern's text under rule [`PATTERN_TEXT_RULE`], which is empty if the pattern has no letters.
/// Accepts any bytes.
#[must_use]
pub fn pattern_text(pattern: &[u8]) -> String {
    let mut words = Words { text: String::with_capacity(pattern.len()), before: [None; 2] };
    for piece in pieces(pattern) {
        words.end();
        let PatternPiece::Literal(bytes) = piece else { continue };
        if bytes.is_ascii() {
            // The mask lets the compiler drop the branches for other characters.
            bytes.iter().for_each(|byte| words.push(char::from(byte & 0x7f)));
            continue;
        }
        for chunk in bytes.utf8_chunks() {
            chunk.valid().chars().for_each(|char| words.push(char));
            if !chunk.invalid().is_empty() {
                words.end();
            }
        }
    }
    words.text
}

/// Applies the same rule to a query, because digits never match a pattern. A query with no words left is used
/// unchanged.
#[must_use]
pub fn query_text(query: &str) -> String {
    let mut parts = Split::default();
    split(query.as_bytes(), &mut parts);
    let text = pattern_text(parts.pattern());
    if text.is_empty() { query.trim().to_owned() } else { text }
}

/// Accumulates words.
struct Words {
    text: String,
    /// The previous two characters in the current run of letters.
    before: [Option<char>; 2],
}

impl Words {
    #[inline(always)]
    fn push(&mut self, char: char) {
        if !char.is_alphabetic() {
            self.end();
            return;
        }
        match self.before {
            [_, None] => self.space(),
            [_, Some(last)] if last.is_lowercase() && char.is_uppercase() => self.space(),
            // The last capital in a run of capitals starts the next word: "ISRState".
            [Some(first), Some(last)]
                if first.is_uppercase() && last.is_uppercase() && char.is_lowercase() =>
            {
                self.text.pop();
                self.space();
                self.text.push(last);
            }
            _ => {}
        }
        self.text.push(char);
        self.before = [self.before[1], Some(char)];
    }

    fn end(&mut self) {
        self.before = [None; 2];
    }

    fn space(&mut self) {
        if !self.text.is_empty() {
            self.text.push(' ');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(body: &str) -> String {
        let mut parts = Split::default();
        split(body.as_bytes(), &mut parts);
        pattern_text(parts.pattern())
    }

    #[test]
    fn pattern_text_consists_of_its_words() {
        assert_eq!(
            text(
                "2024-01-02 10:20:30,123 CET [10384] LOG S-0x7f3bdaf17d80: shop/user1@example.com:5432 new \
                 connection (from 192.0.2.7:41072)"
            ),
            "CET LOG S shop example com new connection from"
        );
        assert_eq!(
            text("[main] ReplicaStateMachine.java:144 - become_leader ISRState"),
            "main Replica State Machine java become leader ISR State"
        );
        assert_eq!(text("127.0.0.1 -- 42%"), "");
    }

    #[test]
    fn non_ascii_letters_stay_and_invalid_utf8_splits_words() {
        assert_eq!(text("Größe überschritten: 12"), "Größe überschritten");
        assert_eq!(pattern_text(b"ab\xffcd\xc3"), "ab cd");
        assert_eq!(pattern_text(b"a\x10\x11b\x11c\x10"), "a b c");
    }

    #[test]
    fn any_bytes_give_a_text_without_digits_or_double_spaces() {
        let mut rng = siltstone_testkit::Rng::new(1);
        for _ in 0..2_000 {
            let bytes: Vec<u8> = (0..40).map(|_| rng.next() as u8).collect();
            let text = pattern_text(&bytes);
            assert!(
                !text.contains("  ")
                    && text.trim() == text
                    && !text.bytes().any(|byte| byte.is_ascii_digit()),
                "{text:?} from {bytes:?}"
            );
        }
    }

    #[test]
    fn query_is_normalized_like_patterns_unless_all_digits() {
        assert_eq!(query_text("HTTP 404 not found"), "HTTP not found");
        assert_eq!(query_text(" 0x80070005 "), "0x80070005");
    }
}
