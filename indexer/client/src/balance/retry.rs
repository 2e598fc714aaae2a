//! Sends one request, with failover across servers.

use super::send;
use super::servers::{ChosenServer, Servers};
use crate::client::{CONNECT_TIMEOUT, RESPONSE_BYTES_MAX};
use crate::error::innermost;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited, StreamBody};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::body::Body;
use tonic::codegen::StdError;
use tonic::codegen::http::{Request, Response};
use tonic::transport::Channel;
use tonic::{Code, ConnectError, Status};

/// How long a request is retried after its first failure. Servers take over each other's work within this
/// time.
const RETRY_FOR: Duration = Duration::from_secs(3);

/// The pause after all servers were tried.
const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// Extra time that a non-retryable request waits for a silent server. A server that is shutting down ignores
/// probes but still finishes its requests.
const DRAIN: Duration = Duration::from_secs(1);

/// When a request may be retried.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Retryability {
    /// Always, because it is idempotent.
    Always,
    /// Until its response stream has started.
    BeforeStream,
    /// Only if it was never sent to a server.
    IfNotSent,
}

impl Retryability {
    fn of(path: &str, body: &[u8]) -> Self {
        match path.strip_prefix("/siltstone.v1.").and_then(|name| name.split_once('/')) {
            Some(("Search", "Tail" | "SearchStream" | "Export")) => Self::BeforeStream,
            Some(
                ("Search", _)
                | ("Alerts", "ListAlertRules" | "TestAlertRule")
                | ("IngestRules", "ListIngestRules" | "TestIngestRule")
                | ("Costs", "GetCosts")
                | ("Admin", "ListWriteLimits")
                | ("Ingest", "GetReadPositions" | "GetProducer")
                | ("Admin", "Status" | "Settle" | "ListModels" | "GetRetention" | "GetDeleteStatus"),
            ) => Self::Always,
            // Uncompressed flag, four length bytes, then the tag of `producer`. prost writes field 1 first,
            // and only if it is not empty.
            Some(("Ingest", "Write")) if matches!(body, [0, _, _, _, _, 0x0a, ..]) => Self::Always,
            _ => Self::IfNotSent,
        }
    }
}

pub(super) async fn call(servers: Arc<Servers>, request: Request<Body>) -> Result<Response<Body>, StdError> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let repeat = Retryability::of(head.uri.path(), &body);
    let mut first_failure: Option<Instant> = None;
    loop {
        timeout(CONNECT_TIMEOUT, servers.ready())
            .await
            .map_err(|_| Status::unavailable("none of the servers is responding"))?;
        let (mut tried, mut failure, mut without_role) = (Vec::new(), None, None);
        while let Some(server) = servers.choose(&tried) {
            let address = server.address();
            tried.push(address);
            let request = Request::from_parts(head.clone(), Body::new(Full::new(body.clone())));
            match attempt(server, request, repeat).await {
                Ok(response) => match response
                    .headers()
                    .get(Status::GRPC_STATUS)
                    .map(|code| Code::from_bytes(code.as_bytes()))
                {
                    Some(Code::Unimplemented) => without_role = Some(response),
                    Some(Code::Unavailable)
                        if repeat != Retryability::IfNotSent && !is_over(&mut first_failure) =>
                    {
                        failure = Some(Ok(response))
                    }
                    _ => return Ok(response),
                },
                Err(error) if error.is::<LengthLimitError>() => {
                    return Err(Status::out_of_range("the response is too large").into());
                }
                Err(error) => {
                    let status = Status::unavailable(format!(
                        "request to {address} failed: {}",
                        innermost(error.as_ref())
                    ));
                    if repeat == Retryability::IfNotSent && was_sent(error.as_ref()) {
                        return Err(status.into());
                    }
                    failure = Some(Err(status.into()));
                }
            }
        }
        // A server with the required role may not have answered its first probe yet, so a missing role is
        // retried too.
        if let Some(outcome) = failure.or(without_role.map(Ok)).filter(|_| is_over(&mut first_failure)) {
            return outcome;
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// Sends a request to a single address. A server that shuts down cancels requests that are queued on its
/// connection; behind a load balancer, the next connection reaches another server.
pub(super) async fn call_single(
    channel: Channel,
    request: Request<Body>,
) -> Result<Response<Body>, StdError> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let may_repeat = Retryability::of(head.uri.path(), &body) != Retryability::IfNotSent;
    let first = Request::from_parts(head.clone(), Body::new(Full::new(body.clone())));
    match send(channel.clone(), first).await {
        Err(error) if may_repeat && was_cancelled(error.as_ref()) => {
            send(channel, Request::from_parts(head, Body::new(Full::new(body)))).await
        }
        outcome => outcome,
    }
}

fn was_cancelled(error: &(dyn Error + 'static)) -> bool {
    std::iter::successors(Some(error), |&error| error.source())
        .any(|error| error.downcast_ref().is_some_and(hyper::Error::is_canceled))
}

/// Records a failure, and returns whether the retry period is over.
fn is_over(first_failure: &mut Option<Instant>) -> bool {
    first_failure.get_or_insert_with(Instant::now).elapsed() >= RETRY_FOR
}

fn was_sent(error: &(dyn Error + 'static)) -> bool {
    !std::iter::successors(Some(error), |&error| error.source()).any(|error| error.is::<ConnectError>())
}

/// A unary response is read completely here, because a server may crash partway through it.
async fn attempt(
    server: ChosenServer,
    request: Request<Body>,
    repeat: Retryability,
) -> Result<Response<Body>, StdError> {
    let exchange = async {
        let response = send(server.channel(), request).await?;
        if repeat == Retryability::BeforeStream {
            return Ok::<_, StdError>(response);
        }
        let (head, body) = response.into_parts();
        Ok(Response::from_parts(head, Body::new(Limited::new(body, RESPONSE_BYTES_MAX).collect().await?)))
    };
    let lost = async {
        server.lost().await;
        if repeat == Retryability::IfNotSent {
            sleep(DRAIN).await;
            server.lost().await;
        }
    };
    let response = tokio::select! {
        biased;
        response = exchange => response?,
        () = lost => return Err("the server stopped responding".into()),
    };
    Ok(if repeat == Retryability::BeforeStream {
        response.map(|body| until_lost(body, server))
    } else {
        response
    })
}

/// Wraps a stream so that it fails instead of hanging when its server stops responding.
fn until_lost(body: Body, server: ChosenServer) -> Body {
    Body::new(StreamBody::new(futures::stream::try_unfold((body, server), |(mut body, server)| async move {
        let frame = tokio::select! {
            biased;
            frame = body.frame() => frame.transpose()?,
            () = server.lost() => return Err(Status::unavailable(format!("failed to read from {}: the server stopped responding", server.address()))),
        };
        Ok(frame.map(|frame| (frame, (body, server))))
    })))
}
