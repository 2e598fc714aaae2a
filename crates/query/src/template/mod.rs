//! Queries with typed `$name` parameters, for prepared queries.
//!
//! Binding writes each value as one literal, so a value cannot change the structure of the query. Not handled
//! here: whether a value is valid for its field, such as a severity name. Parsing the bound text reports
//! that.

mod check;
mod error;
mod placeholder;

pub use error::TemplateError;

use crate::expr::{Number, TimeRange};
use crate::parse::{ParseError, ParseProblem, Span, TEXT_BYTES_MAX, quote};
use crate::words::text_of;
use placeholder::Placeholder;

/// Maximum number of parameters and of placeholders. Checking a template parses it up to three times per
/// placeholder.
pub const PLACEHOLDERS_MAX: usize = 128;

/// The type of a parameter.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ParameterType {
    /// A search term or the value of a field.
    Text,
    /// The value of a field, a bound or a limit.
    Number,
    /// A term that restricts the timestamp.
    TimeRange,
    /// The vector of a vector search. It does not appear in the text.
    Vector,
}

/// The value of a parameter.
#[derive(Clone, PartialEq, Debug)]
pub enum ParameterValue {
    /// Any text. As a full-text term, it needs a letter or a digit.
    Text(String),
    /// A finite number.
    Number(Number),
    /// A non-empty range.
    TimeRange(TimeRange),
    /// A vector, which is returned unchanged.
    Vector(Vec<f32>),
}

impl ParameterValue {
    const fn kind(&self) -> ParameterType {
        match self {
            Self::Text(_) => ParameterType::Text,
            Self::Number(_) => ParameterType::Number,
            Self::TimeRange(_) => ParameterType::TimeRange,
            Self::Vector(_) => ParameterType::Vector,
        }
    }
}

/// A query with the values of its parameters.
#[derive(Clone, PartialEq, Debug)]
pub struct BoundQuery {
    /// The query text.
    pub text: String,
    /// The value of the vector parameter, if there is one.
    pub vector: Option<Vec<f32>>,
}

/// A valid query with parameters.
#[derive(Clone, Debug)]
pub struct Template {
    text: String,
    parameters: Vec<(String, ParameterType)>,
    /// In text order.
    placeholders: Vec<Placeholder>,
}

impl Template {
    /// Checks a query and its parameters, whose names are given without the `$`.
    pub fn new(text: &str, parameters: &[(String, ParameterType)]) -> Result<Self, TemplateError> {
        if text.len() > TEXT_BYTES_MAX {
            let error =
                ParseError::new(text, ParseProblem::TooLong { bytes: text.len() }, Span { start: 0, end: 0 });
            return Err(TemplateError::Syntax(Box::new(error)));
        }
        check_declarations(parameters)?;
        let mut template = Self {
            text: text.to_owned(),
            parameters: parameters.to_vec(),
            placeholders: placeholder::find(text, parameters)?,
        };
        template.check()?;
        for (index, (name, kind)) in parameters.iter().enumerate() {
            if *kind != ParameterType::Vector
                && template.placeholders.iter().all(|placeholder| placeholder.parameter != index)
            {
                return Err(TemplateError::Unused { name: name.clone() });
            }
        }
        Ok(template)
    }

    /// Replaces the placeholders. Every parameter needs exactly one value of its type.
    pub fn bind(&self, values: &[(String, ParameterValue)]) -> Result<BoundQuery, TemplateError> {
        let values = self.in_declared_order(values)?;
        let mut literals = Vec::with_capacity(self.placeholders.len());
        let mut bytes = self.text.len()
            - self
                .placeholders
                .iter()
                .map(|placeholder| placeholder.span.end - placeholder.span.start)
                .sum::<usize>();
        for placeholder in &self.placeholders {
            let bad_value = |reason| TemplateError::BadValue {
                name: self.parameters[placeholder.parameter].0.clone(),
                reason,
            };
            let literal = literal(values[placeholder.parameter], placeholder).map_err(bad_value)?;
            bytes += literal.len();
            if bytes > TEXT_BYTES_MAX {
                return Err(TemplateError::TooLong);
            }
            literals.push(literal);
        }
        let vector = values.iter().find_map(|value| {
            if let ParameterValue::Vector(vector) = value { Some(vector.clone()) } else { None }
        });
        Ok(BoundQuery { text: self.substitute(&literals).0, vector })
    }

    fn in_declared_order<'a>(
        &self,
        values: &'a [(String, ParameterValue)],
    ) -> Result<Vec<&'a ParameterValue>, TemplateError> {
        let mut ordered = vec![None; self.parameters.len()];
        for (name, value) in values {
            let index = self.parameters.iter().position(|(declared, _)| declared == name);
            let index = index.ok_or_else(|| TemplateError::Unknown { name: name.clone() })?;
            let (expected, found) = (self.parameters[index].1, value.kind());
            if expected != found {
                return Err(TemplateError::WrongType { name: name.clone(), expected, found });
            }
            if ordered[index].replace(value).is_some() {
                return Err(TemplateError::Duplicate { name: name.clone() });
            }
        }
        ordered
            .into_iter()
            .zip(&self.parameters)
            .map(|(value, (name, _))| value.ok_or_else(|| TemplateError::Missing { name: name.clone() }))
            .collect()
    }

    /// Returns the text with one literal per placeholder, and the spans of the literals in it.
    fn substitute(&self, literals: &[impl AsRef<str>]) -> (String, Vec<Span>) {
        let (mut text, mut spans, mut copied) = (String::new(), Vec::with_capacity(literals.len()), 0);
        for (placeholder, literal) in self.placeholders.iter().zip(literals) {
            text.push_str(&self.text[copied..placeholder.span.start]);
            let start = text.len();
            text.push_str(literal.as_ref());
            spans.push(Span { start, end: text.len() });
            copied = placeholder.span.end;
        }
        (text + &self.text[copied..], spans)
    }
}

fn check_declarations(parameters: &[(String, ParameterType)]) -> Result<(), TemplateError> {
    if parameters.len() > PLACEHOLDERS_MAX {
        return Err(TemplateError::TooMany);
    }
    for (index, (name, _)) in parameters.iter().enumerate() {
        if !placeholder::is_parameter_name(name) {
            return Err(TemplateError::BadName { name: name.clone() });
        }
        if parameters[..index].iter().any(|(other, _)| other == name) {
            return Err(TemplateError::Duplicate { name: name.clone() });
        }
    }
    if parameters.iter().filter(|(_, kind)| *kind == ParameterType::Vector).count() > 1 {
        Err(TemplateError::SecondVector)
    } else {
        Ok(())
    }
}

/// Returns the text that replaces a placeholder, or why the value is invalid.
fn literal(value: &ParameterValue, placeholder: &Placeholder) -> Result<String, &'static str> {
    match value {
        ParameterValue::Text(text) if placeholder.needs_words && text_of(text).is_none() => {
            Err("it has no letter or digit to search for")
        }
        ParameterValue::Text(text) => Ok(quote(text)),
        ParameterValue::Number(Number::Float(number)) if !number.is_finite() => {
            Err("the number is not finite")
        }
        ParameterValue::Number(number) if placeholder.needs_brackets => Ok(format!("[{number}]")),
        ParameterValue::Number(number) => {
            let text = number.to_string();
            Ok(if placeholder.escapes_minus && text.starts_with('-') { format!("\\{text}") } else { text })
        }
        ParameterValue::TimeRange(range) if range.start_ns >= range.end_ns => {
            Err("the time range must start before it ends")
        }
        ParameterValue::TimeRange(range) => Ok(format!("({range})")),
        ParameterValue::Vector(_) => Err("a vector cannot appear in the query text"),
    }
}
