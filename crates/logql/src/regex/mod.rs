//! Regular expressions as LogQL has them: in the syntax of Go (RE2), compiled once a query, and bounded in size.

mod class;
mod needed;
mod syntax;

pub use needed::{AnyText, NeededText};

use regex::{Captures, RegexBuilder};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// The memory that a compiled expression may take: so much for itself, and so much for each byte of its text. Repetitions need the first, long lists
/// of names the second. Together this bounds a query, whose length is bounded too.
const COMPILED_BYTES_MAX: (usize, usize) = (1 << 20, 256);

/// A regular expression. It keeps its text: two of the same text are equal.
#[derive(Clone)]
pub struct Regex {
    text: String,
    compiled: Arc<regex::Regex>,
    needed: Vec<AnyText>,
}

impl Regex {
    /// One that matches anywhere in a text, as line filters do.
    ///
    /// # Errors
    /// What is wrong with it, as a sentence without a full stop.
    pub fn anywhere(text: &str) -> Result<Self, String> {
        Self::compile(text, |translated| translated)
    }

    /// One that matches a text as a whole, line ends included, as selectors and label filters do.
    ///
    /// # Errors
    /// What is wrong with it, as a sentence without a full stop.
    pub fn whole(text: &str) -> Result<Self, String> {
        // Most queries of dashboards have one of these, for a variable that is set to "All".
        static ANY: OnceLock<Result<Regex, String>> = OnceLock::new();
        static NOT_EMPTY: OnceLock<Result<Regex, String>> = OnceLock::new();
        let compile = || Self::compile(text, |translated| format!(r"\A(?s:{translated})\z"));
        match text {
            ".*" => ANY.get_or_init(compile).clone(),
            ".+" => NOT_EMPTY.get_or_init(compile).clone(),
            _ => compile(),
        }
    }

    fn compile(text: &str, surround: impl FnOnce(String) -> String) -> Result<Self, String> {
        let tree = syntax::parse(text).map_err(|problem| format!("the regular expression {text:?} is wrong: {problem}"))?;
        let mut builder = RegexBuilder::new(&surround(tree.to_string()));
        let (own, each) = COMPILED_BYTES_MAX;
        let compiled = builder.size_limit(own + each * text.len()).build().map_err(|error| match error {
            regex::Error::CompiledTooBig(_) => format!("the regular expression {text:?} is too large"),
            // The last line says what is wrong; those before it show the translated text, which nobody wrote.
            error => format!("the regular expression {text:?} is wrong: {}", error.to_string().lines().last().unwrap_or_default().trim()),
        })?;
        Ok(Self { text: text.to_owned(), compiled: Arc::new(compiled), needed: tree.needed() })
    }

    /// As it was written.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether it matches.
    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        // These two match any text that is one line, as a whole or anywhere.
        (matches!(self.text.as_str(), ".*" | ".+") && !text.is_empty() && !text.contains('\n')) || self.compiled.is_match(text)
    }

    /// What every text has that it matches: of each of these sets, at least one text. None where nothing is known.
    #[must_use]
    pub fn needed(&self) -> &[AnyText] {
        &self.needed
    }

    /// The compiled expression.
    pub(crate) fn compiled(&self) -> &regex::Regex {
        &self.compiled
    }

    pub(crate) fn captures<'t>(&self, text: &'t str) -> Option<Captures<'t>> {
        self.compiled.captures(text)
    }

    /// The names of its groups.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.compiled.capture_names().flatten()
    }
}

impl PartialEq for Regex {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Regex {}

impl fmt::Debug for Regex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Regex({:?})", self.text)
    }
}

#[cfg(test)]
#[path = "regex_test.rs"]
mod tests;
