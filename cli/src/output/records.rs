//! Prints records as JSON lines or as CSV. A CSV column has the name and the value of a JSON member, so a
//! command describes its records only once.

use super::Screen;
use super::text::harmless;
use crate::args::Output;
use crate::failure::Failure;
use serde_json::Value;
use siltstone_render::csv;

impl Screen {
    /// Prints objects as CSV with the comma-separated `columns`, or whole as JSON lines.
    pub(crate) fn records(
        &mut self,
        output: Output,
        columns: &str,
        objects: impl IntoIterator<Item = Value>,
    ) -> Result<(), Failure> {
        let mut objects = objects.into_iter();
        if output != Output::Csv {
            return objects.try_for_each(|object| self.json(&object));
        }
        self.csv(columns.split(','))?;
        objects.try_for_each(|object| self.csv(columns.split(',').map(|name| value_text(&object[name]))))
    }

    /// Prints a single object with all its members.
    pub(crate) fn record(&mut self, output: Output, object: &Value) -> Result<(), Failure> {
        let (Output::Csv, Some(members)) = (output, object.as_object()) else { return self.json(object) };
        self.csv(members.keys())?;
        self.csv(members.values().map(value_text))
    }

    /// Prints one line of CSV. On a terminal, control characters are escaped.
    pub(super) fn csv(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) -> Result<(), Failure> {
        let mut line = Vec::new();
        csv::record(cells, &mut line, |cell, out| match self.style.width {
            Some(_) => csv::text(&harmless(cell.as_ref()), out),
            None => csv::text(cell.as_ref(), out),
        });
        self.bytes(&line)
    }
}

/// Returns the text of a CSV cell. Arrays and objects stay JSON.
pub(super) fn value_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        _ => value.to_string(),
    }
}
