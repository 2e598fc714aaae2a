//! Serves a unary gRPC call without decoding its message, so that a write can reserve its memory first.

use axum::http::{Request, Response};
use bytes::{Buf, BufMut, Bytes};
use futures::future::BoxFuture;
use tonic::Status;
use tonic::body::Body;
use tonic::codec::{
    Codec, CompressionEncoding, DecodeBuf, Decoder, EnabledCompressionEncodings, EncodeBuf, Encoder,
};
use tonic::server::{Grpc, UnaryService};

/// The encoded response to an encoded request.
pub(crate) type RawResponse = BoxFuture<'static, Result<tonic::Response<Bytes>, Status>>;

/// Calls `handle` with the decompressed message, which has at most `bytes_max` bytes.
pub(crate) async fn serve_raw(
    request: Request<Body>,
    bytes_max: usize,
    handle: &(dyn Fn(tonic::Request<Bytes>) -> RawResponse + Sync),
) -> Response<Body> {
    let mut encodings = EnabledCompressionEncodings::default();
    encodings.enable(CompressionEncoding::Gzip);
    let grpc =
        Grpc::new(RawCodec).apply_compression_config(encodings, EnabledCompressionEncodings::default());
    grpc.apply_max_message_size_config(Some(bytes_max), None).unary(Handler(handle), request).await
}

struct Handler<'a>(&'a (dyn Fn(tonic::Request<Bytes>) -> RawResponse + Sync));

impl UnaryService<Bytes> for Handler<'_> {
    type Response = Bytes;
    type Future = RawResponse;

    fn call(&mut self, request: tonic::Request<Bytes>) -> RawResponse {
        self.0(request)
    }
}

/// A codec that passes messages through as bytes.
#[derive(Clone, Copy)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}
