//! A text as it stands in bodies, whatever words it is made of.

use serde::{Deserialize, Serialize};

/// A text that bodies are to have in them, letter by letter, wherever their words begin and end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Needle {
    /// Never empty.
    pub text: String,
    /// Whether the small and the capital form of a letter of ASCII are the same, and what else Unicode takes for it: `ſ` is an `s`, and the sign of
    /// Kelvin a `k`.
    pub ignores_case: bool,
}
