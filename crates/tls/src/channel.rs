//! Opens a gRPC channel, with or without TLS.

use crate::ClientTls;
use std::pin::Pin;
use tonic::transport::{Channel, Endpoint, Error};

/// Connects immediately to an endpoint given as `http://HOST:PORT`.
pub fn connect(
    endpoint: Endpoint,
    tls: Option<&ClientTls>,
) -> Pin<Box<dyn Future<Output = Result<Channel, Error>> + Send + '_>> {
    // Boxed so that the HTTP/2 client is not compiled again in every crate that awaits it.
    Box::pin(async move {
        match tls {
            Some(tls) => tls.connect(endpoint).await,
            None => endpoint.connect().await,
        }
    })
}
