//! The gRPC client for a Siltstone server, used by the CLI, the operator, peers and tests.
//!
//! [`Client::connect`] verifies that a server responds, and provides generated clients that carry the
//! caller's token. A `tonic::Status` from them converts to a [`CallError`] with `?`, for code that must act
//! on it. With several servers, reads and keyed writes are retried on another server. Not handled here:
//! retries against a single server, flags and user-facing hints (`cli`), and the metadata group
//! (`siltstone-metadata-client`).

mod balance;
mod client;
mod context;
mod dial;
mod entries;
mod error;
mod greeting;
mod token;

pub use balance::BalancedChannel;
pub use client::{Authorization, AuthorizedChannel, Client, ClientConfig};
pub use context::neighbours;
pub use entries::wire_entries;
pub use error::{CODE_TRAILER, CallError, ClientError, FIELD_TRAILER, RETRY_AFTER_TRAILER};
pub use siltstone_tls::{Authorities, TlsFault};
