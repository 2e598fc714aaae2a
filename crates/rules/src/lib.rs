//! Ingest rules: validates them (`definition`), and applies them to one entry at a time (`apply`). A rule
//! selects entries with a `filter`, and then drops them, samples them or masks their `sensitive` values.
//!
//! Not handled here: storing and counting (`siltstone-ingest`).

mod apply;
mod decode;
mod definition;
mod expression;
mod filter;
mod fingerprints;
mod folded;
mod mask;
mod masked_id;
mod sensitive;

#[cfg(test)]
mod mask_test;
#[cfg(test)]
mod rules_test;

pub use apply::{RuleEffect, RuleRun, RuleSet, text_bytes};
pub use definition::{RuleDefinition, RuleError, encode_rules, keep_unchanged_queries};
pub use masked_id::MaskedIdKey;
