//! Middleware that records call metrics and limits the memory used by request bodies.
//!
//! Bytes are counted as they arrive, so a slow or idle sender reserves nothing in advance. At the limit,
//! reading pauses, which applies backpressure. After a few seconds the call fails with a retryable error,
//! because partly read bodies could otherwise deadlock. Not handled here: the size limit of a single message,
//! which each service sets, and the memory of decoded requests (`decoded_size`).

use crate::CallMetrics;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::http::{Extensions, HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use futures::FutureExt;
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;
use siltstone_ingest::{Ingest, IngestError, MEMORY_WAIT, WriteMemory};
use siltstone_runtime::memory::{MemoryPool, MemoryUse, Reservation};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;
use tonic::{Code, Status};

/// Loki's current and former push routes. Their bodies are usually compressed without a header that says so.
pub(super) const LOKI_PUSH: [&str; 2] = ["/loki/api/v1/push", "/api/prom/push"];

/// The typical compression ratio of log lines.
const UNPACKED: usize = 10;

/// The state of the middleware.
#[derive(Clone)]
pub(super) struct RequestMeter {
    pub(super) counters: Arc<CallMetrics>,
    pub(super) memory: Arc<MemoryPool>,
}

/// The middleware function.
pub(super) async fn measure(State(meter): State<RequestMeter>, mut request: Request, next: Next) -> Response {
    let (begun, path) = (Instant::now(), request.uri().path().to_owned());
    // Loki clients compress without setting a header.
    let is_packed = is_packed(request.headers()) || LOKI_PUSH.contains(&path.as_str());
    let held = BodyMemory::new(&meter.memory);
    request.extensions_mut().insert(held.clone());
    let bytes_per_byte = if is_packed { UNPACKED } else { 1 };
    let request = request.map(|body| Body::new(CountedBody { body, held, bytes_per_byte, waiting: None }));
    let response = next.run(request).await;
    meter.counters.learn(&path, code_of(&response), begun.elapsed());
    response
}

fn is_packed(headers: &HeaderMap) -> bool {
    let encoding = headers.get("grpc-encoding").or_else(|| headers.get(header::CONTENT_ENCODING));
    encoding.is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity"))
}

/// Returns the gRPC code of a response. Errors are in the headers, and a call that is streaming has not
/// failed yet.
pub(super) fn code_of(response: &Response) -> Code {
    if let Some(code) = response.headers().get("grpc-status") {
        return Code::from_bytes(code.as_bytes());
    }
    match response.status() {
        status if status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS => Code::Ok,
        StatusCode::BAD_REQUEST | StatusCode::UNSUPPORTED_MEDIA_TYPE => Code::InvalidArgument,
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED => {
            Code::Unimplemented
        }
        StatusCode::PAYLOAD_TOO_LARGE | StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
        StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
        _ => Code::Internal,
    }
}

/// The memory of a request's body. The middleware adds it to the request's extensions.
#[derive(Clone)]
pub(super) struct BodyMemory {
    pool: Arc<MemoryPool>,
    held: Arc<Mutex<Reservation>>,
}

impl BodyMemory {
    fn new(pool: &Arc<MemoryPool>) -> Self {
        Self { pool: Arc::clone(pool), held: Arc::new(Mutex::new(pool.reservation(MemoryUse::Bodies))) }
    }

    pub(super) fn of(extensions: &Extensions) -> Option<Self> {
        extensions.get().cloned()
    }

    /// Returns a future that waits for more memory, unless it is available now.
    fn grow(&self, bytes: u64) -> Option<PendingMemory> {
        if self.held.lock().try_grow(bytes) {
            return None;
        }
        let memory = self.clone();
        Some(Box::pin(async move {
            let empty = memory.pool.reservation(MemoryUse::Bodies);
            let mut held = std::mem::replace(&mut *memory.held.lock(), empty);
            let has_grown = tokio::time::timeout(MEMORY_WAIT, held.grow(bytes)).await.is_ok();
            *memory.held.lock() = held;
            has_grown
        }))
    }
}

/// Exchanges the memory of a decompressed body for that of the decoded request, which needs `bytes` and
/// probably `spare_bytes` more.
pub(super) async fn reserve_decoded(
    ingest: &Ingest,
    memory: Option<BodyMemory>,
    body: &[u8],
    bytes: u64,
    spare_bytes: u64,
) -> Result<WriteMemory, IngestError> {
    // The body may have been compressed better than expected, and must be counted while it waits.
    let is_counted = memory.as_ref().is_none_or(|memory| {
        let mut held = memory.held.lock();
        let missing = (body.len() as u64).saturating_sub(held.bytes());
        missing == 0 || held.try_grow(missing)
    });
    let reserving = ingest.reserve(bytes, spare_bytes);
    let reserved =
        if is_counted { reserving.await } else { reserving.now_or_never().unwrap_or(Err(IngestError::Busy)) };
    memory.inspect(|memory| memory.held.lock().resize(0));
    reserved
}

/// Returns whether the memory became available in time.
type PendingMemory = Pin<Box<dyn Future<Output = bool> + Send>>;

/// A body that is read only as memory becomes available.
struct CountedBody {
    body: Body,
    held: BodyMemory,
    bytes_per_byte: usize,
    /// A received frame that is waiting for memory.
    waiting: Option<(Frame<Bytes>, PendingMemory)>,
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.waiting.is_none() {
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                end => return Poll::Ready(end.map(|end| end.map_err(Into::into))),
            };
            match frame
                .data_ref()
                .and_then(|bytes| self.held.grow((bytes.len() * self.bytes_per_byte) as u64))
            {
                None => return Poll::Ready(Some(Ok(frame))),
                Some(room) => self.waiting = Some((frame, room)),
            }
        }
        let Some((_, room)) = &mut self.waiting else { return Poll::Ready(None) };
        let has_grown = ready!(room.as_mut().poll(context));
        let frame = self.waiting.take().map(|(frame, _)| frame);
        match has_grown {
            true => Poll::Ready(frame.map(Ok)),
            // Not RESOURCE_EXHAUSTED, which makes the OpenTelemetry collector drop the data unless it has a
            // retry delay.
            false => Poll::Ready(Some(Err(Box::new(Status::unavailable(IngestError::Busy.to_string()))))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.waiting.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Whether reading a body failed because of the memory limit.
pub(super) fn is_out_of_request_memory(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut cause = Some(error);
    while let Some(error) = cause {
        if error.downcast_ref::<Status>().is_some_and(|status| status.code() == Code::Unavailable) {
            return true;
        }
        cause = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_runtime::memory::MemoryShares;

    const FRAME: usize = 100;

    /// With borrowing, three frames fit.
    fn pool() -> Arc<MemoryPool> {
        let mut shares = MemoryShares::default();
        shares[MemoryUse::Bodies] = 3 * FRAME as u64 / 2;
        MemoryPool::without_caches(shares)
    }

    fn body(held: &BodyMemory, frames: usize) -> Body {
        let frames =
            futures::stream::iter((0..frames).map(|_| Ok::<_, Status>(Bytes::from(vec![b'x'; FRAME]))));
        Body::new(CountedBody {
            body: Body::from_stream(frames),
            held: held.clone(),
            bytes_per_byte: 1,
            waiting: None,
        })
    }

    async fn read(body: Body) -> Result<usize, axum::Error> {
        axum::body::to_bytes(body, usize::MAX).await.map(|bytes| bytes.len())
    }

    #[tokio::test(start_paused = true)]
    async fn body_waits_for_memory_or_is_rejected() {
        let pool = pool();
        let (first, second) = (BodyMemory::new(&pool), BodyMemory::new(&pool));
        assert_eq!(read(body(&first, 2)).await.expect("there is room"), 2 * FRAME);
        let error = read(body(&second, 2)).await.expect_err("the first keeps its room until it is answered");
        assert!(is_out_of_request_memory(&error), "{error}");
        drop(second);
        let waits = tokio::spawn(read(body(&BodyMemory::new(&pool), 2)));
        tokio::task::yield_now().await;
        drop(first);
        assert_eq!(waits.await.expect("it ends").expect("room was made"), 2 * FRAME);
        assert_eq!(pool.held(MemoryUse::Bodies).bytes, 0);
    }

    #[tokio::test]
    async fn body_larger_than_budget_is_read_alone() {
        let pool = pool();
        assert_eq!(read(body(&BodyMemory::new(&pool), 10)).await.expect("nobody else is here"), 10 * FRAME);
    }
}
