//! Builds the segments of named indexes.
//!
//! Sealing and rewriting build them together with the default segments.
//! [`Backfiller`] builds the missing ones from packs: those of a new or changed index, and those of default
//! segments that a bulk import wrote. Not handled here: vector fields (`vector_index`)
//! and the contents of the segments (`siltstone-segment`).

mod backfill;
mod build;
mod merge;
mod metrics;
mod upload;

pub(crate) use backfill::Backfiller;
pub(crate) use build::{IndexBuilders, NewCoverage, is_covered};
pub(crate) use merge::merge_coverage;
pub(crate) use metrics::IndexMetrics;
pub(crate) use upload::CoverageWriter;
