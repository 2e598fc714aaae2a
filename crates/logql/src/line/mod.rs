//! Pipeline evaluation for a single line.

mod color;
mod json;
mod logfmt;
mod pattern;
mod slotted;
mod stages;
mod state;

pub use json::{JsonPath, json_label_paths};
pub use pattern::LinePattern;
pub use siltstone_core::IpRange;

pub(crate) use json::{JsonStep, quoted, walk, walk_object};
pub(crate) use slotted::SlottedText;
pub(crate) use state::{Line, LineError, is_label_of};

/// The label with the kind of an error.
pub const ERROR_LABEL: &str = "__error__";

/// The label with the details of an error.
pub const ERROR_DETAILS_LABEL: &str = "__error_details__";

#[cfg(test)]
#[path = "line_test.rs"]
mod tests;
