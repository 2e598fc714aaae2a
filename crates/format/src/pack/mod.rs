//! A pack holds the columns of chunks of one namespace (NS-1), as a byte range of an object. See
//! `docs/internals/formats/pack.md` for the layout.
//!
//! The footer records the location of every block and the summaries that queries use to skip chunks. A chunk
//! has three blocks: bodies, meta (timestamps, severities, flags, tags) and attributes, plus two more if rows
//! have vectors. The body block has a column for each field of the lines. Versions 1 and 2 store whole lines
//! instead, with patterns that the chunks of a pack share.
//!
//! Not handled here: I/O (the caller fetches the ranges that the reader returns), and assigning chunks to
//! packs.

mod aligner;
mod bodies;
mod body_search;
mod body_writer;
mod chunk;
mod clock;
mod column;
mod compounds;
mod error;
mod footer;
mod indexes;
mod layout;
mod meta;
mod pattern_list;
mod patterns;
mod phrase;
mod reader;
mod row_pages;
mod row_records;
mod row_slots;
mod searched;
mod shape;
mod slots;
mod streams;
mod substring;
mod text_writer;
mod texts;
mod vector_layout;
mod vectors;
mod windows;
mod writer;

pub use bodies::{ChunkBodies, ColumnPatterns, ColumnValues, FieldColumn, FieldStorage};
pub use chunk::StoredChunk;
pub use error::PackError;
pub use footer::{ChunkEntry, PackColumn, footer_of_pack};
pub use layout::{NumberBounds, VALUE_MARKER, ValuePlace};
pub use patterns::PackPatterns;
pub use reader::PackReader;
pub use row_slots::{RowSlot, SlotLayout};
pub use searched::SearchedColumns;
pub use substring::{Substring, fold_case};
pub use texts::VariableSearch;
pub use vector_layout::VectorLayout;
pub use windows::RowMatches;
pub use writer::{PackBytes, PackWriter};

/// The version written for storage version 1 if no row has vectors.
pub const PACK_VERSION: u32 = 1;

/// The version written for storage version 1 if any row has vectors.
pub const PACK_VERSION_VECTORS: u32 = 2;

/// The version written for storage version 2.
pub const PACK_VERSION_FIELDS: u32 = 3;

/// The version written since storage version 3.
pub const PACK_VERSION_SLOTS: u32 = 4;

#[cfg(test)]
#[path = "pack_test.rs"]
mod tests;

#[cfg(test)]
mod bodies_test;

#[cfg(test)]
mod phrase_test;
