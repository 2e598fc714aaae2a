//! The TLS implementation, based on rustls and ring.

mod client;
mod handshake;
mod pem;
mod server;

pub use client::ClientTls;
pub use server::ServerTls;
