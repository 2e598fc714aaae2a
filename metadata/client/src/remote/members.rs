//! Connections to the members, and the cached leader address.

use crate::remote::config::RemoteConfig;
use crate::remote::error::FollowError;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use siltstone_core::SharedSort;
use siltstone_proto::metadata::MESSAGE_BYTES_MAX;
use siltstone_proto::metadata::v1::group_client::GroupClient;
use std::collections::BTreeMap;
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};

/// A member on a lost node does not close its connections. These two add up to just over one election, so
/// calls resume soon after a failover.
const PING_AFTER: Duration = Duration::from_millis(500);
const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// The purpose of a connection. Watches use their own, so that a large snapshot does not delay responses to
/// calls.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionKind {
    Calls,
    Watch,
}

pub(crate) struct MemberConnections {
    config: RemoteConfig,
    state: Mutex<State>,
}

struct State {
    channels: BTreeMap<(ConnectionKind, String), Channel>,
    leader: Option<String>,
    /// Tried last, because it may be down and detecting that is slow.
    former_leader: Option<String>,
    random: StdRng,
}

impl MemberConnections {
    pub(crate) fn new(config: RemoteConfig, seed: u64) -> Result<Self, FollowError> {
        if config.addresses.is_empty() {
            return Err(FollowError::Address {
                address: String::new(),
                reason: "no member address was given".to_owned(),
            });
        }
        let state = State {
            channels: BTreeMap::new(),
            leader: None,
            former_leader: None,
            random: StdRng::seed_from_u64(seed),
        };
        let members = Self { config, state: Mutex::new(state) };
        members
            .config
            .addresses
            .iter()
            .try_for_each(|address| members.client(address, ConnectionKind::Calls).map(drop))?;
        Ok(members)
    }

    pub(crate) const fn config(&self) -> &RemoteConfig {
        &self.config
    }

    /// Returns a client for a member. It connects on first use.
    pub(crate) fn client(
        &self,
        address: &str,
        lane: ConnectionKind,
    ) -> Result<GroupClient<Channel>, FollowError> {
        let mut state = self.state.lock();
        let key = (lane, address.to_owned());
        let channel = match state.channels.get(&key) {
            Some(channel) => channel.clone(),
            None => {
                let endpoint = self.endpoint(address)?;
                let channel = match &self.config.tls {
                    Some(tls) => tls.connect_lazy(endpoint),
                    None => endpoint.connect_lazy(),
                };
                // Retain the configured members. Any other address came from an earlier leader redirect.
                state.channels.retain(|(_, known), _| self.config.addresses.contains(known));
                state.channels.insert(key, channel.clone());
                channel
            }
        };
        Ok(GroupClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX))
    }

    fn endpoint(&self, address: &str) -> Result<Endpoint, FollowError> {
        // Without this check, the scheme's default port would be used.
        if address.contains('/')
            || address.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err())
        {
            return Err(FollowError::Address {
                address: address.to_owned(),
                reason: "expected HOST:PORT".to_owned(),
            });
        }
        let invalid = |error: tonic::transport::Error| FollowError::Address {
            address: address.to_owned(),
            reason: error.to_string(),
        };
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(invalid)?;
        Ok(endpoint
            .connect_timeout(Duration::from_millis(self.config.connect_ms_max))
            .tcp_nodelay(true)
            .http2_keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true))
    }

    /// Returns all members, starting at a random one, which spreads watchers. For calls, the leader comes
    /// first.
    pub(crate) fn order(&self, lane: ConnectionKind) -> Vec<String> {
        let mut state = self.state.lock();
        let mut order = self.config.addresses.clone();
        let first = state.random.random_range(0..order.len());
        order.rotate_left(first);
        order.shared_sort_by_key(|address| state.former_leader.as_ref() == Some(address));
        if let Some(leader) = state.leader.clone().filter(|_| lane == ConnectionKind::Calls) {
            order.retain(|address| *address != leader);
            order.insert(0, leader);
        }
        order
    }

    /// Returns the leader's address, if known.
    pub(crate) fn leader(&self) -> Option<String> {
        self.state.lock().leader.clone()
    }

    pub(crate) fn note_leader(&self, address: &str) {
        self.state.lock().leader = Some(address.to_owned());
    }

    /// Records that a member is not the leader. If another leader was learned in the meantime, it is kept.
    pub(crate) fn note_no_leader(&self, address: &str) {
        let mut state = self.state.lock();
        if state.leader.as_deref() == Some(address) {
            state.former_leader = state.leader.take();
        }
    }

    /// Returns the backoff after this many consecutive failures.
    pub(crate) fn backoff(&self, failures: u32) -> Duration {
        let longest = self
            .config
            .backoff_ms_min
            .saturating_mul(1 << failures.min(16))
            .min(self.config.backoff_ms_max)
            .max(1);
        Duration::from_millis(self.state.lock().random.random_range(longest / 2..=longest))
    }
}
