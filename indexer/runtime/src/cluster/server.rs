//! The server for peer calls.

use super::message::{MESSAGE_BYTES_MAX, VERSION};
use super::peer::KEEPALIVE;
use super::{ClusterMembership, PeerMethod, PeerPort};
use async_trait::async_trait;
use siltstone_proto::peer::peer_server::{self, PeerServer};
use siltstone_proto::peer::{CallRequest, CallResponse};
use siltstone_tls::{Connection, Protocol, ServerStream};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::{Request, Response, Status};

/// The delay after a failed accept, for example when file descriptors are exhausted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Drops the handlers with the serving task. They reference the cluster, and the cycle would otherwise keep
/// the indexer alive.
pub(super) struct PeerListener(pub(super) Arc<ClusterMembership>);

impl Drop for PeerListener {
    fn drop(&mut self) {
        drop(std::mem::take(&mut *self.0.handlers.write()));
    }
}

impl PeerListener {
    pub(super) async fn run(self, port: PeerPort) {
        let incoming = futures::stream::unfold(port, |port| async {
            let stream: Box<dyn Connection> = Box::new(accept(&port).await);
            Some((Ok(stream), port))
        });
        let service = PeerServer::new(PeerService(Arc::downgrade(&self.0)))
            .max_decoding_message_size(MESSAGE_BYTES_MAX);
        // Hedged calls that lose the race are cancelled. By default, HTTP/2 treats more than twenty
        // cancellations as an attack.
        let server = Server::builder()
            .http2_keepalive_interval(Some(KEEPALIVE))
            .http2_max_pending_accept_reset_streams(Some(10_000));
        if let Err(error) = siltstone_tls::serve(server, Routes::new(service), Box::pin(incoming), None).await
        {
            tracing::error!(%error, "peer server failed");
        }
    }
}

async fn accept(port: &PeerPort) -> ServerStream {
    loop {
        match (
            port.listener.accept().await.and_then(|(stream, _)| stream.set_nodelay(true).map(|()| stream)),
            &port.tls,
        ) {
            (Ok(stream), Some((tls, _))) => return tls.accept(stream, Protocol::Http2),
            (Ok(stream), None) => return ServerStream::plain(stream),
            (Err(_), _) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

struct PeerService(Weak<ClusterMembership>);

#[async_trait]
impl peer_server::Peer for PeerService {
    async fn call(&self, request: Request<CallRequest>) -> Result<Response<CallResponse>, Status> {
        let CallRequest { incarnation, member, version, method, body } = request.into_inner();
        let stopping = || Status::unimplemented("it is shutting down");
        let joined = self.0.upgrade().ok_or_else(stopping)?;
        let of_operator = [
            PeerMethod::CostSummary,
            PeerMethod::PutIndex,
            PeerMethod::DropIndex,
            PeerMethod::PutAlertRule,
            PeerMethod::DeleteAlertRule,
            PeerMethod::SetRetention,
            PeerMethod::Rejections,
        ];
        let is_of_member = !of_operator.map(PeerMethod::as_str).contains(&method.as_str());
        if is_of_member && (incarnation != joined.incarnation.0 || member != joined.me.id.0) {
            return Err(Status::unimplemented("another process has its address now"));
        }
        if method == PeerMethod::Ping.as_str() {
            return Ok(Response::new(CallResponse::default()));
        }
        if is_of_member && version != VERSION {
            return Err(Status::unimplemented(format!(
                "it uses peer protocol version {VERSION}, not {version}"
            )));
        }
        let _under_way =
            joined.takes_calls.try_read().ok().filter(|takes_calls| **takes_calls).ok_or_else(stopping)?;
        let handler = joined.handlers.read().get(method.as_str()).cloned();
        let handler =
            handler.ok_or_else(|| Status::unimplemented(format!("it does not serve {method:?}")))?;
        Ok(Response::new(match handler(body).await {
            Ok(body) => CallResponse { body, ..CallResponse::default() },
            Err(error) => CallResponse {
                error_kind: error.kind().to_string(),
                error: error.to_string(),
                ..CallResponse::default()
            },
        }))
    }
}
