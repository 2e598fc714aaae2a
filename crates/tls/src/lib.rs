//! TLS with certificates that are renewed while the program runs.
//!
//! A server ([`ServerTls`]) and a client ([`ClientTls`]) look at their PEM files when a connection is made ([`crate::reread`]): what was renewed
//! counts from then on, connections that live are not cut, and a broken new file keeps the old one in use. What is deliberately not here: flags, and
//! what a person should do about a failure; [`Fault`] only tells what it is.

#![cfg_attr(not(feature = "rustls"), allow(dead_code, reason = "a few lines that only TLS needs stay where they are"))]

mod error;
mod fault;
mod files;
pub mod reread;
#[cfg(feature = "rustls")]
mod secure;
#[cfg(not(feature = "rustls"))]
#[path = "secure_left_out.rs"]
mod secure;
mod stream;

pub use error::TlsError;
pub use fault::Fault;
pub use files::{Authorities, ClientFiles, Protocol, ServerFiles};
pub use secure::{ClientTls, ServerTls};
pub use stream::ServerStream;
