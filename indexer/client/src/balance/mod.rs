//! Calls over several servers: each goes to the one with the fewest calls under way, and is repeated at another where that is safe.
//!
//! `servers` knows who answers, `retry` makes one call. What is deliberately not here: repeating a stream that has begun, or a call that a server
//! refused for its load, which would add to it.

mod retry;
mod servers;

pub(crate) use servers::{Resolver, Servers, are_several, system_resolver};

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tonic::TimeoutExpired;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service, StdError};
use tonic::transport::Channel;

/// The way to one server or to several. Clones share the connections.
#[derive(Clone)]
pub struct BalancedChannel {
    /// Where one address was given: used until its name turns out to stand for several servers.
    pub(crate) single: Option<Channel>,
    pub(crate) servers: Arc<Servers>,
    pub(crate) call_timeout: Option<Duration>,
}

impl Service<Request<Body>> for BalancedChannel {
    type Response = Response<Body>;
    type Error = StdError;
    type Future = BoxFuture<Response<Body>, StdError>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if let Some(channel) = self.single.clone().filter(|_| !self.servers.has_any_answered()) {
            return Box::pin(retry::call_single(channel, request));
        }
        let call = retry::call(self.servers.clone(), request);
        match self.call_timeout {
            Some(timeout) => Box::pin(async move { tokio::time::timeout(timeout, call).await.map_err(|_| TimeoutExpired(()))? }),
            None => Box::pin(call),
        }
    }
}

async fn send(mut channel: Channel, request: Request<Body>) -> Result<Response<Body>, StdError> {
    std::future::poll_fn(|context| channel.poll_ready(context)).await?;
    Ok(channel.call(request).await?)
}

#[cfg(test)]
#[path = "balance_test.rs"]
mod tests;
