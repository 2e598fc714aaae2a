//! Serves gRPC on accepted connections. Nothing here is generic, so callers do not compile an HTTP/2 server.

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::service::Routes;
use tonic::transport::server::{Connected, TcpConnectInfo};
use tonic::transport::{Error, Server};

/// An accepted connection.
pub trait Connection:
    AsyncRead + AsyncWrite + Connected<ConnectInfo = TcpConnectInfo> + Send + Unpin
{
}

impl<T: AsyncRead + AsyncWrite + Connected<ConnectInfo = TcpConnectInfo> + Send + Unpin> Connection for T {}

impl Connected for Box<dyn Connection> {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.as_ref().connect_info()
    }
}

/// Serves `routes`. Once `stop` completes, it accepts no more connections and waits for the calls in flight.
pub fn serve(
    server: Server,
    routes: Routes,
    incoming: BoxStream<'static, io::Result<Box<dyn Connection>>>,
    stop: Option<BoxFuture<'static, ()>>,
) -> BoxFuture<'static, Result<(), Error>> {
    let routes = routes.prepare();
    match stop {
        Some(stop) => Box::pin(server.serve_with_incoming_shutdown(routes, incoming, stop)),
        None => Box::pin(server.serve_with_incoming(routes, incoming)),
    }
}
