//! OTLP over gRPC.
//!
//! The generated server is not used, because it decodes a request before authentication, rejects it for a
//! single invalid byte, and returns gRPC's codes where senders expect OTLP's.

use super::failure::RequestFailure;
use super::{OtlpReceiver, failure::Encoding};
use crate::caller::AuthenticatedCaller;
use crate::meter::BodyMemory;
use crate::raw_call::{RawResponse, serve_raw};
use crate::tenant::{QUEUE_HEADER, WriteOrigin};
use axum::http::{Request, Response};
use bytes::Bytes;
use futures::future::BoxFuture;
use opentelemetry_proto::tonic::collector::logs::v1::logs_service_server::SERVICE_NAME;
use prost::Message;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::{Code, Status};

/// The service's only method.
const EXPORT: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

/// The service.
#[derive(Clone)]
pub(crate) struct OtlpService(pub(crate) OtlpReceiver);

impl NamedService for OtlpService {
    const NAME: &'static str = SERVICE_NAME;
}

impl Service<Request<Body>> for OtlpService {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let otlp = self.0.clone();
        Box::pin(async move { Ok(handle(otlp, request).await) })
    }
}

async fn handle(otlp: OtlpReceiver, request: Request<Body>) -> Response<Body> {
    if request.uri().path() != EXPORT {
        return Status::unimplemented(format!("{SERVICE_NAME} only has the method Export")).into_http();
    }
    let headers = request.headers().clone();
    // Before the body is read, which would otherwise wait in memory.
    let response = match otlp.identify(&headers).await.map(Arc::new) {
        Ok(caller) => {
            serve_raw(request, otlp.bytes_max, &|request| export(otlp.clone(), caller.clone(), request)).await
        }
        Err(error) => RequestFailure::from(error).into_status().into_http(),
    };
    // On success, the status is in the trailers.
    let Some(status) = Status::from_header_map(response.headers()) else { return response };
    let is_unauthenticated = status.code() == Code::Unauthenticated;
    let failure = RequestFailure::from(status);
    otlp.note(&headers, &failure).await;
    // A token can expire during an outage of the API server, and the sender would drop its whole queue.
    if is_unauthenticated && headers.contains_key(QUEUE_HEADER) {
        return RequestFailure::unavailable(failure.message().to_owned()).into_status().into_http();
    }
    failure.into_status().into_http()
}

fn export(
    otlp: OtlpReceiver,
    caller: Arc<AuthenticatedCaller>,
    request: tonic::Request<Bytes>,
) -> RawResponse {
    let (metadata, extensions, body) = request.into_parts();
    let (headers, memory) = (metadata.into_headers(), BodyMemory::of(&extensions));
    let taken = async move {
        let origin = WriteOrigin::of_queue(&headers, &body);
        otlp.take(&caller, &headers, origin, (Encoding::Protobuf, body, memory)).await
    };
    Box::pin(async {
        taken
            .await
            .map(|response| tonic::Response::new(response.encode_to_vec().into()))
            .map_err(RequestFailure::into_status)
    })
}
