//! openraft's network on a [`Transport`].

use super::hello::HELLO_TIMEOUT;
use super::transport::{
    AppendResponse, Peer, PeerRequest, PeerResponse, SnapshotRequest, Transport, TransportError,
};
use crate::election::PeerContacts;
use crate::types::{RaftTypes, Snapshot, SnapshotBytes, Vote};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, OptionalSend};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

type RpcError = RPCError<RaftTypes>;

/// Backoff periods to wait after a member rejects a snapshot. A member with the wrong directory rejects them
/// until an administrator intervenes.
const BACKOFFS_REJECTED: u32 = 10;

/// Creates a member's connections to its peers.
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) contacts: Arc<PeerContacts>,
    /// How long to wait before retrying an unreachable member.
    pub(crate) backoff: Duration,
}

/// The connection to one peer.
pub(crate) struct PeerNetwork {
    peer: Peer,
    transport: Arc<dyn Transport>,
    contacts: Arc<PeerContacts>,
    backoff: Duration,
}

impl RaftNetworkFactory<RaftTypes> for Network {
    type Network = PeerNetwork;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> PeerNetwork {
        PeerNetwork {
            peer: Peer::from_text(target, &node.addr),
            transport: self.transport.clone(),
            contacts: self.contacts.clone(),
            backoff: self.backoff,
        }
    }
}

impl PeerNetwork {
    /// Sends a request. openraft leaves its timeout to the network.
    async fn call(&self, request: PeerRequest, option: &RPCOption) -> Result<PeerResponse, RpcError> {
        let moved = self.contacts.redirected(self.peer.id).map(|address| Peer { address, ..self.peer });
        let call = self.transport.call(moved.as_ref().unwrap_or(&self.peer), request);
        let response = tokio::time::timeout(option.hard_ttl(), call).await;
        // openraft backs off after `Unreachable`. A peer that rejects one request rejects the next too, but a
        // lost message is sent again immediately.
        Ok(response
            .map_err(|elapsed| NetworkError::new(&elapsed))?
            .map_err(|error| Unreachable::new(&error))?)
    }

    /// After a failed snapshot transfer, waits until the peer responds with the expected directory id. Pauses
    /// longer first if it rejected the snapshot.
    async fn wait_until_reachable<C>(
        &self,
        own_id: u64,
        error: &TransportError,
        mut cancel: C,
    ) -> Result<(), ReplicationClosed>
    where
        C: Future<Output = ReplicationClosed> + Unpin,
    {
        let is_rejected = matches!(error, TransportError::Rejected { .. });
        let mut pause = if is_rejected { BACKOFFS_REJECTED * self.backoff } else { self.backoff };
        loop {
            tokio::select! {
                biased;
                closed = &mut cancel => return Err(closed),
                () = tokio::time::sleep(pause) => {}
            }
            pause = self.backoff;
            let hello = tokio::time::timeout(
                HELLO_TIMEOUT,
                self.transport.call(&self.peer, PeerRequest::Hello { from: own_id }),
            );
            tokio::select! {
                biased;
                closed = &mut cancel => return Err(closed),
                response = hello => match response {
                    Ok(Ok(PeerResponse::Hello(hello))) if self.peer.directory == 0
                    || hello.directory == self.peer.directory => return Ok(()),
                    _ => {}
                },
            }
        }
    }
}

impl RaftNetworkV2<RaftTypes> for PeerNetwork {
    type SnapshotData = SnapshotBytes;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<AppendResult<RaftTypes>, RpcError> {
        if self.contacts.is_silent() {
            return Err(no_longer_leader().into());
        }
        let (sent, before, last) = (Instant::now(), request.prev_log_id, request.last_log_id());
        let result = match (self.call(PeerRequest::Append(request), &option).await?, before) {
            (PeerResponse::Append(AppendResponse::HigherVote(vote)), _) => {
                return Ok(Err(AppendError::HigherVote(vote)));
            }
            (PeerResponse::Append(AppendResponse::Success), _) => Ok(last),
            (PeerResponse::Append(AppendResponse::PartialSuccess(part)), _) => Ok(part),
            (PeerResponse::Append(AppendResponse::Conflict), Some(log_id)) => {
                Err(AppendError::Conflict { log_id, hint: None })
            }
            (other, _) => return Err(unexpected(&other).into()),
        };
        self.contacts.heard_follower(self.peer.id, sent);
        Ok(result)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RpcError> {
        match self.call(PeerRequest::Vote(request), &option).await? {
            PeerResponse::Vote(response) => Ok(response),
            other => Err(unexpected(&other).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        if self.contacts.is_silent() {
            return Err(no_longer_leader().into());
        }
        tokio::pin!(cancel);
        let request = SnapshotRequest { vote, meta: snapshot.meta, machine: snapshot.snapshot };
        let call = self.transport.call(&self.peer, PeerRequest::Snapshot(request));
        let response = tokio::select! {
            biased;
            closed = &mut cancel => return Err(closed.into()),
            response = tokio::time::timeout(option.hard_ttl(), call) => response,
        };
        match response.map_err(|elapsed| NetworkError::new(&elapsed))? {
            Ok(PeerResponse::Snapshot(response)) => Ok(response),
            Ok(other) => Err(unexpected(&other).into()),
            Err(error) => {
                // openraft rereads the snapshot for each attempt and applies nothing in the meantime.
                self.wait_until_reachable(vote.leader_id.node_id, &error, cancel).await?;
                Err(Unreachable::new(&error).into())
            }
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(self.backoff)))
    }
}

fn no_longer_leader() -> Unreachable<RaftTypes> {
    Unreachable::from_string("this member is no longer the leader")
}

fn unexpected(response: &PeerResponse) -> NetworkError<RaftTypes> {
    NetworkError::from_string(format!("unexpected response {response:?}"))
}
