//! Stands in for a service whose role this process does not have: every call is answered with the reason, not with a bare "unimplemented".
//!
//! It asks nobody who he is: which roles a process has, its health tells everybody as well.

use super::status::status_of;
use axum::http::{Request, Response};
use siltstone_runtime::roles::RoleError;
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::marker::PhantomData;
use std::task::{Context, Poll};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;

/// Answers for the service `S`.
pub(super) struct Absent<S> {
    status: Status,
    service: PhantomData<fn() -> S>,
}

impl<S> Absent<S> {
    pub(super) fn new(reason: &RoleError) -> Self {
        Self { status: status_of(reason.kind(), reason), service: PhantomData }
    }
}

impl<S> Clone for Absent<S> {
    fn clone(&self) -> Self {
        Self { status: self.status.clone(), service: PhantomData }
    }
}

impl<S: NamedService> NamedService for Absent<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for Absent<S> {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Request<Body>) -> Self::Future {
        ready(Ok(self.status.clone().into_http()))
    }
}
