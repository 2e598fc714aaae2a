//! Turns sources of logs into batches of entries: files and streams, plain text, NDJSON and Parquet, plain or compressed with gzip or zstd.
//!
//! Data passes through the modules in this order: `input` (raw bytes, identity, decompression, what the content is), `lines` (lines of bounded
//! length), `reader` or `parquet` (entries from lines or rows, by way of `entry`, which knows the mapping), `source` (batches).
//!
//! A log is read on where an earlier import ended ([`AnySource`], [`Ledger`]): what may have been sent before is cut into the same batches with the
//! same (producer, sequence) keys, so a server that remembers keys adds nothing twice (AK-2). Parquet is known by its whole content, and cut by that
//! alone.
//!
//! Rows about log shards ([`Mapping::of_shards`]) become entries that say where the shards lie.
//!
//! Memory does not grow with the source: it is bounded by a batch, a line, and the windows of the decompressors; for Parquet by a page a column.
//!
//! ```
//! use siltstone_import::{ImportOptions, ImportSource, Input, SourceId};
//!
//! let lines = "{\"namespace\": \"shop\", \"body\": \"connection refused\", \"status\": 502}\n{\"body\": \"whose?\"}\n";
//! let input = Input::Stream { name: "example".into(), id: SourceId::Given("example".into()), stream: Box::new(lines.as_bytes()) };
//! let mut source = ImportSource::open(input, &ImportOptions::default(), &mut |_| {})?;
//! while let Some(batch) = source.next_batch()? {
//!     assert_eq!((batch.sequence, batch.entries[0].body.as_slice()), (1, &b"connection refused"[..]));
//! }
//! assert_eq!(source.summary().refused.samples()[0].to_string(), "line 2 (byte 67): no namespace");
//! # Ok::<(), siltstone_import::ImportError>(())
//! ```
//!
//! What is deliberately not here: the network (the caller sends batches), splitting a batch by namespace, progress bars, checks of names against
//! the server's rules, and the substitution of a missing timestamp (the server's, so that it happens once).

#![cfg_attr(not(feature = "parquet"), allow(dead_code, unused_imports, reason = "a few lines that only Parquet needs stay where they are"))]

mod batch;
mod entry;
mod error;
mod input;
mod kind;
mod limits;
mod lines;
mod log;
mod mapping;
mod npy;
mod options;
#[cfg(feature = "parquet")]
mod parquet;
#[cfg(not(feature = "parquet"))]
#[path = "parquet_left_out.rs"]
mod parquet;
mod reader;
mod source;

pub use batch::{Batch, Behind, Refusal, RefusalReason, Refusals, Summary};
pub use error::{ImportError, MappingError};
pub use input::{Compression, Follow, Format, HashProgress, Input, PRODUCER_PREFIX, Pause, SourceFacts, SourceId, decompressed};
pub use kind::LineKind;
pub use limits::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, ENTRY_BYTES_MAX, LINE_BYTES_MAX, PARQUET_READER_VERSION, READER_VERSION};
pub use log::{AnySource, BatchEnd, KeptRefusals, Ledger, LogSource, ReadOn, RefusalCounts, add_refusal_counts};
pub use mapping::{Field, Mapping};
pub use npy::{NpyRows, VectorsFile, read_vector};
pub use options::ImportOptions;
pub use source::ImportSource;
