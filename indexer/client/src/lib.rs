//! Calls to a Siltstone server, for whoever is not one of its own roles: the CLI, the operator, peers, tests.
//!
//! [`Client::connect`] makes sure that a server answers, and gives generated clients that carry the caller's token. What these return as a
//! `tonic::Status` becomes a [`CallError`] by `?`, where a program must decide by it. With several servers, reads and writes that have a key are
//! repeated at another. What is deliberately not here: repeating calls to a single server, flags and hints for people (`cli`), and the
//! metadata group (`siltstone-metadata-client`).

mod balance;
mod client;
mod context;
mod dial;
mod error;
mod greeting;
mod token;

pub use balance::BalancedChannel;
pub use client::{Authorization, AuthorizedChannel, Client, ClientConfig};
pub use context::neighbours;
pub use error::{CODE_TRAILER, CallError, ClientError, FIELD_TRAILER};
pub use siltstone_tls::{Authorities, Fault};
