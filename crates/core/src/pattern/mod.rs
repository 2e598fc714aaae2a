//! The pattern splitter: splits a body into constant text and variables, and reconstructs the exact bytes.
//!
//! A *run* is a maximal sequence of bytes that are ASCII letters, ASCII digits or at least `0x80`. A run that
//! contains an ASCII digit is a *variable*. Everything else stays in the *pattern*, where one placeholder
//! byte represents each variable. Placeholder and escape bytes in a body are escaped, so every byte sequence
//! round-trips exactly.
//!
//! The rules are purely lexical: no training, no state, and the same result everywhere. The splitter splits
//! only at non-alphanumeric ASCII bytes, as does every analyzer that shares pattern postings, so a token is
//! always within one literal piece or one variable.
//!
//! Not handled here: pattern numbering (each block of rows numbers its own), storage, and tokens (`analyze`).

mod alphabet;
mod columns;
mod copy;
mod hash;
#[cfg(target_arch = "x86_64")]
mod kernel;
mod pieces;
mod split;

#[cfg(test)]
#[path = "pattern_test.rs"]
mod tests;

pub use alphabet::Alphabet;
pub use columns::SplitColumns;
pub use copy::join;
pub use hash::PatternHash;
pub use pieces::{PatternPiece, PatternPieces, for_each_slot, literal_bytes, pieces, slot_count};
pub use split::{BODY_BYTES_MAX, Split, split};

use crate::bytes::ByteClass;

/// The version of the splitting rules and of the pattern's escapes. Patterns of different versions never
/// share a hash.
pub const SPLITTER_VERSION: u32 = 1;

/// Marks the position of a variable in a pattern. ASCII "device control 1" is rare in text and never part of
/// a token.
pub const SLOT_BYTE: u8 = 0x11;

/// Marks the next byte of a pattern as a literal rather than a slot or an escape. ASCII "data link escape".
pub const ESCAPE_BYTE: u8 = 0x10;

/// The bytes that [`is_run`] accepts.
pub const RUN_BYTES: ByteClass<4> = ByteClass([*b"09", *b"AZ", *b"az", [0x80, 0xff]]);

/// Whether a byte belongs to a run, and so can be part of a variable.
#[must_use]
#[inline]
pub const fn is_run(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii()
}
