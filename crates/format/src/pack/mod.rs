//! A pack holds the columns of chunks of one namespace (NS-1), as a byte range of an object. See `docs/internals/formats/pack.md` for the layout.
//!
//! The footer records the location of every block and the summaries that queries use to skip chunks. A chunk has three blocks: bodies, meta
//! (timestamps, severities, flags, tags) and attributes, plus two more if rows have vectors. Patterns shared by several chunks are stored once
//! per pack. Reconstructing a row requires its chunk's body block and the shared patterns, which the reader retains.
//!
//! Not handled here: I/O (the caller fetches the ranges that the reader returns), and assigning chunks to packs.

mod bodies;
mod body;
mod cells;
mod column;
mod column_reader;
mod error;
mod footer;
mod meta;
mod patterns;
mod reader;
mod shape;
mod streams;
mod writer;

pub use bodies::ChunkBodies;
pub use error::PackError;
pub use footer::{ChunkEntry, PackColumn, footer_of_pack};
pub use meta::ChunkMeta;
pub use patterns::PackPatterns;
pub use reader::PackReader;
pub use writer::{PackBytes, PackWriter};

/// The version written if no row has vectors.
pub const PACK_VERSION: u32 = 1;

/// The version written if any row has vectors.
pub const PACK_VERSION_VECTORS: u32 = 2;

#[cfg(test)]
#[path = "pack_test.rs"]
mod tests;
