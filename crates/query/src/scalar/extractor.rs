//! The patterns of `extract` and `regexp`.

use crate::matcher::{LineRegex, without_line_end};
use crate::needle::Needle;
use memchr::memmem::Finder;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Finds named parts of a text. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Extractor {
    /// Placeholders, each with the literal that ends it. The first is unnamed, and an empty literal stands
    /// for the start or the end of the text.
    Pattern(Arc<[(Option<String>, Delimiter)]>),
    /// An expression with named groups.
    Regex(LineRegex),
}

/// A literal of a pattern, prepared for searching.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Delimiter(Finder<'static>);

impl Delimiter {
    /// Returns its text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        str::from_utf8(self.0.needle()).unwrap_or_default()
    }
}

impl From<String> for Delimiter {
    fn from(text: String) -> Self {
        Self(Finder::new(&text).into_owned())
    }
}

impl From<Delimiter> for String {
    fn from(delimiter: Delimiter) -> Self {
        delimiter.as_str().to_owned()
    }
}

impl PartialEq for Delimiter {
    fn eq(&self, other: &Self) -> bool {
        self.0.needle() == other.0.needle()
    }
}

impl Eq for Delimiter {}

impl std::hash::Hash for Delimiter {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.0.needle().hash(state);
    }
}

impl std::fmt::Debug for Delimiter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.as_str().fmt(f)
    }
}

impl Extractor {
    /// Parses `took <ms> ms`. Returns `None` if two placeholders are adjacent.
    pub(crate) fn pattern(text: &str) -> Option<Self> {
        let mut pieces = text.split('<');
        let mut parts = vec![(None, pieces.next()?.to_owned())];
        for piece in pieces {
            let is_name = |name: &str| {
                name.starts_with(|first: char| first.is_alphabetic() || first == '_')
                    && name.chars().all(|next| next.is_alphanumeric() || matches!(next, '_' | '.'))
            };
            match piece.split_once('>').filter(|(name, _)| is_name(name) || *name == "*") {
                Some(_) if parts.len() > 1 && parts.last()?.1.is_empty() => return None,
                Some(("_" | "*", literal)) => parts.push((None, literal.to_owned())),
                Some((name, literal)) => parts.push((Some(name.to_owned()), literal.to_owned())),
                None => parts.last_mut()?.1.extend(["<", piece]),
            }
        }
        Some(Self::Pattern(
            parts.into_iter().map(|(name, text)| (name, text.replace("&lt;", "<").into())).collect(),
        ))
    }

    /// Returns the names of the captures.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        match self {
            Self::Pattern(parts) => parts.iter().filter_map(|(name, _)| name.as_deref()).collect(),
            Self::Regex(regex) => regex.group_names().flatten().collect(),
        }
    }

    /// Returns substrings, at least one of which is in every text with captures. Empty if none are known.
    #[must_use]
    pub fn required(&self) -> Vec<Needle> {
        match self {
            Self::Regex(regex) => regex.required().to_vec(),
            Self::Pattern(parts) => {
                let letters = |text: &&str| text.bytes().filter(u8::is_ascii_alphabetic).count();
                let best = parts.iter().map(|(_, text)| text.as_str()).max_by_key(letters);
                let needle = |text: &str| Needle { text: text.to_owned(), ignores_case: false };
                Vec::from_iter(best.filter(|text| letters(text) > 1).map(needle))
            }
        }
    }

    /// If a text matches, calls `each` with the index and the text of every capture.
    pub fn captures(&self, text: &str, each: &mut dyn FnMut(usize, &str)) {
        let parts = match self {
            Self::Regex(regex) => return regex.captures(text, each),
            Self::Pattern(parts) => parts,
        };
        let (mut rest, mut found) = (text, Vec::new());
        for (index, (name, Delimiter(literal))) in parts.iter().enumerate() {
            let is_end = index > 0 && literal.needle().is_empty();
            let rest_bytes = rest.as_bytes();
            let end =
                if is_end { Some(without_line_end(rest_bytes).len()) } else { literal.find(rest_bytes) };
            let Some(at) = end else { return };
            found.extend(name.as_ref().map(|_| &rest[..at]));
            rest = &rest[at + literal.needle().len()..];
        }
        found.into_iter().enumerate().for_each(|(index, text)| each(index, text));
    }
}
