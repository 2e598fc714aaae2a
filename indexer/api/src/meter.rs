//! What every call passes: it is timed and counted, and its body is read only as there is memory for it.
//!
//! Bytes count as they arrive, so whoever is slow or silent holds nothing. While there is no room, a body is not read on, which slows its sender
//! down; past some seconds the call is refused as one to be repeated: bodies that wait for each other would wait for ever. What is deliberately not
//! here: a bound on one message (the services have theirs).

use super::loki;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;
use siltstone_indexer::CallMetrics;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::{Code, Status};

/// What a byte of a body takes until its entries are rows: itself, the message that it is a part of, and the entry made of that.
const BYTES_A_BYTE: usize = 3;

/// Log lines are packed to about a tenth.
const UNPACKED: usize = 10;

/// Shorter than senders wait: the OpenTelemetry collector gives up after 5 s, and would send the same again beside what is still here.
const ROOM_WAIT: Duration = Duration::from_secs(3);

/// What calls pass through. Clones share the room and the counts.
#[derive(Clone)]
pub(super) struct Meter {
    counters: Arc<CallMetrics>,
    room: Arc<Semaphore>,
    room_bytes: usize,
}

impl Meter {
    /// Lets bodies take so many bytes at once.
    pub(super) fn new(counters: Arc<CallMetrics>, room_bytes: usize) -> Self {
        Self { counters, room: Arc::new(Semaphore::new(room_bytes)), room_bytes }
    }
}

/// Answers a call, as middleware of the routes.
pub(super) async fn measure(State(meter): State<Meter>, request: Request, next: Next) -> Response {
    let (begun, path) = (Instant::now(), request.uri().path().to_owned());
    // Loki's senders pack without a word.
    let a_byte = if is_packed(request.headers()) || path == loki::PUSH { BYTES_A_BYTE * UNPACKED } else { BYTES_A_BYTE };
    // Held until there is an answer: only then are the entries gone.
    let held = Held::default();
    let request = request.map(|body| Body::new(CountedBody { body, meter: meter.clone(), held: held.clone(), a_byte, waiting: None }));
    let response = next.run(request).await;
    meter.counters.learn(&path, code_of(&response), begun.elapsed());
    response
}

fn is_packed(headers: &HeaderMap) -> bool {
    let encoding = headers.get("grpc-encoding").or_else(|| headers.get(header::CONTENT_ENCODING));
    encoding.is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity"))
}

/// gRPC's code of an answer: errors stand in the headers, and a call that streams has not failed yet.
fn code_of(response: &Response) -> Code {
    if let Some(code) = response.headers().get("grpc-status") {
        return Code::from_bytes(code.as_bytes());
    }
    match response.status() {
        status if status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS => Code::Ok,
        StatusCode::BAD_REQUEST | StatusCode::UNSUPPORTED_MEDIA_TYPE => Code::InvalidArgument,
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED => Code::Unimplemented,
        StatusCode::PAYLOAD_TOO_LARGE | StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
        StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
        _ => Code::Internal,
    }
}

/// The room that a body has taken.
#[derive(Clone, Default)]
struct Held(Arc<Mutex<Option<OwnedSemaphorePermit>>>);

impl Held {
    fn bytes(&self) -> usize {
        self.0.lock().as_ref().map_or(0, OwnedSemaphorePermit::num_permits)
    }

    fn add(&self, more: OwnedSemaphorePermit) {
        let mut held = self.0.lock();
        match held.as_mut() {
            Some(held) => held.merge(more),
            None => *held = Some(more),
        }
    }
}

type Room = Pin<Box<dyn Future<Output = Option<OwnedSemaphorePermit>> + Send>>;

/// A body that is read as there is room.
struct CountedBody {
    body: Body,
    meter: Meter,
    held: Held,
    a_byte: usize,
    /// What came and has no room yet.
    waiting: Option<(Frame<Bytes>, Room)>,
}

impl CountedBody {
    /// Room for so many bytes more. A body that needs more than there is has all of it in the end, alone.
    fn room_for(&self, bytes: usize) -> Option<Room> {
        let wanted = (bytes * self.a_byte).min(self.meter.room_bytes - self.held.bytes());
        let wanted = u32::try_from(wanted).unwrap_or(u32::MAX);
        if let Ok(permit) = self.meter.room.clone().try_acquire_many_owned(wanted) {
            self.held.add(permit);
            return None;
        }
        let room = self.meter.room.clone();
        Some(Box::pin(async move { tokio::time::timeout(ROOM_WAIT, room.acquire_many_owned(wanted)).await.ok()?.ok() }))
    }
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.waiting.is_none() {
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                end => return Poll::Ready(end.map(|end| end.map_err(Into::into))),
            };
            match frame.data_ref().and_then(|bytes| self.room_for(bytes.len())) {
                None => return Poll::Ready(Some(Ok(frame))),
                Some(room) => self.waiting = Some((frame, room)),
            }
        }
        let Some((_, room)) = &mut self.waiting else { return Poll::Ready(None) };
        let room = ready!(room.as_mut().poll(context));
        let frame = self.waiting.take().map(|(frame, _)| frame);
        match room {
            Some(room) => {
                self.held.add(room);
                Poll::Ready(frame.map(Ok))
            }
            // Not RESOURCE_EXHAUSTED: the OpenTelemetry collector drops what is refused so, unless it is told when to come back.
            None => Poll::Ready(Some(Err(Box::new(Status::unavailable(NO_ROOM))))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.waiting.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// What a sender is told.
pub(super) const NO_ROOM: &str =
    "take a request in: others take all the memory for requests; send it again in a moment, or give the server more memory (--memory)";

/// Whether a body could not be read for want of room.
pub(super) fn is_no_room(error: &(dyn std::error::Error + 'static)) -> bool {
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

    const FRAME: usize = 100;

    fn body(meter: &Meter, held: &Held, frames: usize) -> Body {
        let frames = futures::stream::iter((0..frames).map(|_| Ok::<_, Status>(Bytes::from(vec![b'x'; FRAME]))));
        Body::new(CountedBody { body: Body::from_stream(frames), meter: meter.clone(), held: held.clone(), a_byte: 1, waiting: None })
    }

    async fn read(body: Body) -> Result<usize, axum::Error> {
        axum::body::to_bytes(body, usize::MAX).await.map(|bytes| bytes.len())
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_is_read_as_others_make_room_and_refused_when_they_do_not() {
        let meter = Meter::new(Arc::default(), 3 * FRAME);
        let (first, second) = (Held::default(), Held::default());
        assert_eq!(read(body(&meter, &first, 2)).await.expect("there is room"), 2 * FRAME);
        let refused = read(body(&meter, &second, 2)).await.expect_err("the first keeps its room until it is answered");
        assert!(is_no_room(&refused), "{refused}");
        drop(second);
        let waits = tokio::spawn(read(body(&meter, &Held::default(), 2)));
        tokio::task::yield_now().await;
        drop(first);
        assert_eq!(waits.await.expect("it ends").expect("room was made"), 2 * FRAME);
        assert_eq!(meter.room.available_permits(), 3 * FRAME, "all is given back");
    }

    #[tokio::test]
    async fn a_body_that_is_larger_than_the_room_is_read_alone() {
        let meter = Meter::new(Arc::default(), 3 * FRAME);
        assert_eq!(read(body(&meter, &Held::default(), 10)).await.expect("nobody else is here"), 10 * FRAME);
    }
}
