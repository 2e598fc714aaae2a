//! TLS with certificate rotation, dual-stack listeners ([`listen`]) and the gRPC server ([`serve`]).
//!
//! A server ([`ServerTls`]) and a client ([`ClientTls`]) check their PEM files for each new connection
//! ([`crate::reread`]). Renewed files apply from then on, existing connections stay open, and an invalid new
//! file leaves the old one in use. Not handled here: flags, and advice on fixing a failure; [`TlsFault`] only
//! classifies it.

#![cfg_attr(not(feature = "rustls"), allow(dead_code, reason = "some shared code is only used with TLS"))]

mod channel;
mod error;
mod fault;
mod files;
mod listener;
pub mod reread;
#[cfg(feature = "rustls")]
mod secure;
#[cfg(not(feature = "rustls"))]
#[path = "secure_disabled.rs"]
mod secure;
mod server;
mod stream;

pub use channel::connect;
pub use error::TlsError;
pub use fault::TlsFault;
pub use files::{Authorities, ClientFiles, Protocol, ServerFiles};
pub use listener::listen;
pub use secure::{ClientTls, ServerTls};
pub use server::{Connection, serve};
pub use stream::ServerStream;
