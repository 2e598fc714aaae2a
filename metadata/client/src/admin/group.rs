//! Connects to members and finds the leader.

use crate::admin::call_failure::CallFailure;
use crate::admin::error::{AdminError, MemberConnectFailure};
use siltstone_core::{text_with_causes, with_causes};
use siltstone_proto::metadata::LEADER_TRAILER;
use siltstone_proto::metadata::v1::{self as pb, group_client::GroupClient};
use siltstone_tls::ClientTls;
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Response, Status};

/// Long enough for a loaded machine, short enough to skip a dead member quickly.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A membership change waits for two commits.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

/// A status request only takes longer if the member's process is stopped or its host hangs. Such a member is
/// skipped.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Electing a leader may take several rounds.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
const ELECTION_POLL: Duration = Duration::from_millis(100);

/// A gRPC client for one member.
pub type Client = GroupClient<Channel>;

/// An admin client for a metadata group.
#[derive(Clone, Debug)]
pub struct GroupAdmin {
    members: Vec<String>,
    tls: Option<ClientTls>,
    reached_at: BTreeMap<String, String>,
}

impl GroupAdmin {
    /// Creates a client from member addresses (HOST:PORT). Any reachable member is sufficient.
    #[must_use]
    pub const fn new(members: Vec<String>, tls: Option<ClientTls>) -> Self {
        Self { members, tls, reached_at: BTreeMap::new() }
    }

    /// Maps advertised member addresses to addresses that are reachable from here. Used when following a
    /// redirect to the leader.
    #[must_use]
    pub fn reached_at(mut self, by_own_address: BTreeMap<String, String>) -> Self {
        self.reached_at = by_own_address;
        self
    }

    /// Connects to a member.
    async fn connect(&self, address: &str) -> Result<Client, AdminError> {
        let unreachable = |reason: String| unreachable(address, reason);
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|error| unreachable(error.to_string()))?;
        let endpoint = endpoint.connect_timeout(CONNECT_TIMEOUT).timeout(CALL_TIMEOUT);
        let channel = siltstone_tls::connect(endpoint, self.tls.as_ref()).await;
        Ok(GroupClient::new(channel.map_err(|error| unreachable(with_causes(&error)))?))
    }

    /// Returns a client for the member at `address`, and that member's status.
    pub async fn fetch_status(&self, address: &str) -> Result<(Client, pb::StatusResponse), AdminError> {
        let mut client = self.connect(address).await?;
        match timeout(RESPONSE_TIMEOUT, client.status(pb::StatusRequest {})).await {
            Ok(Ok(response)) => Ok((client, response.into_inner())),
            // A status with a source is a transport error, not a response from the member.
            Ok(Err(status)) if status.source().is_some() => {
                Err(unreachable(address, text_with_causes(status.message().to_owned(), status.source())))
            }
            Ok(Err(status)) => Err(status.into()),
            Err(_) => {
                let waited_s = RESPONSE_TIMEOUT.as_secs();
                let reason = format!(
                    "connected, but no response within {waited_s} s; the process is stopped or its host \
                     hangs"
                );
                Err(unreachable(address, reason))
            }
        }
    }

    /// Calls the leader, following redirects from followers. Waits if an election is in progress.
    ///
    /// # Errors
    /// If several members fail, returns the most informative [`AdminError`].
    pub async fn leader<T, F, Fut>(&self, call: F) -> Result<T, AdminError>
    where
        F: Fn(Client) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + ELECTION_TIMEOUT;
        loop {
            match self.leader_once(&call).await {
                Ok(response) => return Ok(response),
                Err(best_failure) if best_failure.may_change() && Instant::now() < deadline => {
                    sleep(ELECTION_POLL).await
                }
                Err(best_failure) => return Err(best_failure.error),
            }
        }
    }

    async fn leader_once<T, F, Fut>(&self, call: &F) -> Result<T, CallFailure>
    where
        F: Fn(Client) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let mut tried = Vec::new();
        let mut waiting: Vec<String> = self.members.iter().rev().cloned().collect();
        let mut failures = Vec::new();
        let mut best_failure: Option<CallFailure> = None;
        while let Some(address) = waiting.pop() {
            if tried.contains(&address) {
                continue;
            }
            tried.push(address.clone());
            let new = match self.fetch_status(&address).await {
                Ok((client, member)) => match call(client).await {
                    Ok(response) => return Ok(response.into_inner()),
                    Err(status) if status.code() == Code::Unavailable => {
                        let leader =
                            status.metadata().get(LEADER_TRAILER).and_then(|address| address.to_str().ok());
                        waiting.extend(leader.map(|leader| {
                            self.reached_at.get(leader).map_or(leader, String::as_str).to_owned()
                        }));
                        CallFailure::by_member(&member, status)
                    }
                    Err(status) => return Err(CallFailure::by_member(&member, status)),
                },
                Err(AdminError::Unreachable(members)) => {
                    failures.extend(members);
                    continue;
                }
                Err(error) => CallFailure::without_member(error),
            };
            best_failure = Some(match best_failure {
                Some(earlier) => earlier.or(new),
                None => new,
            });
        }
        Err(best_failure.unwrap_or_else(|| CallFailure::without_member(AdminError::Unreachable(failures))))
    }
}

fn unreachable(address: &str, reason: String) -> AdminError {
    AdminError::Unreachable(vec![MemberConnectFailure { address: address.to_owned(), reason }])
}
