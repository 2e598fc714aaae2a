//! Templates for `line_format` and `label_format`: Go's `text/template` language, with the functions commonly used in LogQL.
//!
//! Not supported: `now`, because a result must not depend on when it is computed; named time zones; and nested templates (`define`, `template`,
//! `block`). Each is rejected with an error that names it.

mod functions;
mod layout;
mod lexer;
mod parser;
mod printf;
mod run;
mod value;

use crate::line::Line;
use std::fmt;
use std::sync::Arc;

/// A parsed template. Two are equal if their source text is equal.
#[derive(Clone)]
pub struct Template {
    text: String,
    nodes: Arc<[parser::Node]>,
}

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    /// Returns a description of the problem, without a full stop.
    pub fn parse(text: &str) -> Result<Self, String> {
        let nodes = parser::parse(text).map_err(|problem| format!("invalid template {text:?}: {problem}"))?;
        Ok(Self { text: text.to_owned(), nodes: nodes.into() })
    }

    /// Returns the original text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Renders the template for a line.
    pub(crate) fn render(&self, line: &Line<'_>) -> Result<String, String> {
        run::render(&self.nodes, line)
    }
}

impl PartialEq for Template {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Template {}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Template({:?})", self.text)
    }
}

#[cfg(test)]
#[path = "template_test.rs"]
mod tests;
