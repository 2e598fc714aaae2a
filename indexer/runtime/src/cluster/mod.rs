//! The indexers that share a metadata group: membership, work placement and peer calls.
//!
//! Placement is a hint. Two processes may disagree about membership, which wastes work but never changes a
//! result. Not handled here: the implementations of the peer methods.

mod member;
mod message;
mod peer;
mod roster;
mod server;
mod upgrade;
mod upgrade_backup;

pub use member::Member;
pub use message::{PeerError, PeerMethod, decode, encode};
pub use upgrade::{StorageUpgrade, UpgradeConfig};
pub use upgrade_backup::{back_up_for_upgrade, backups as upgrade_backups};

use crate::retry_policy::RetryPolicy;
use crate::roles::{Role, Roles};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::RwLock;
use peer::Peer;
use siltstone_core::{Epoch, Incarnation, NamespaceId};
use siltstone_metadata_client::{ClientError, EpochKeeper, MetadataClient, MetadataClientExt};
use siltstone_tls::{ClientTls, ServerTls};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The number of members that hold a segment or the live rows of a namespace.
pub(crate) const COPIES: usize = 2;

/// How long a leaving process waits for peer calls to finish and for the group to record its departure.
/// Otherwise its lease expires.
const LEAVE_WAIT: Duration = Duration::from_secs(2);

/// The port on which a process serves its peers.
#[derive(Clone)]
pub struct PeerPort {
    /// The listening socket.
    pub listener: Arc<TcpListener>,
    /// The address that peers dial, as `host:port`.
    pub address: Arc<str>,
    /// Both sides of mutual TLS, or `None` for plaintext.
    pub tls: Option<(ServerTls, ClientTls)>,
}

type Handler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<Bytes, PeerError>> + Send + Sync>;

/// One process's view of the cluster. Cheap to clone. The default value represents a standalone process.
#[derive(Clone, Default)]
pub struct Cluster {
    joined: Option<Arc<ClusterMembership>>,
    changes: watch::Sender<()>,
}

struct ClusterMembership {
    metadata: Arc<dyn MetadataClient>,
    incarnation: Incarnation,
    me: Member,
    peers: RwLock<BTreeMap<Epoch, Arc<Peer>>>,
    tls: Option<ClientTls>,
    handlers: RwLock<BTreeMap<&'static str, Handler>>,
    /// Each peer call holds a read lock, so setting this to false waits for calls in progress.
    takes_calls: tokio::sync::RwLock<bool>,
    changes: watch::Sender<()>,
}

impl Cluster {
    /// Registers with the metadata group and serves peers for as long as the tasks run.
    pub async fn join(
        port: PeerPort,
        roles: Roles,
        metadata: Arc<dyn MetadataClient>,
        keeper: Arc<EpochKeeper>,
        retry_policy: RetryPolicy,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, ClientError> {
        let name = member::job_name(roles, &port.address);
        let held = keeper.hold(retry_policy.repeat(|| metadata.register_job(&name)).await?);
        let changes = watch::Sender::default();
        let joined = Arc::new(ClusterMembership {
            incarnation: metadata.incarnation(),
            metadata,
            me: Member { id: held.epoch(), address: port.address.clone(), roles },
            peers: RwLock::default(),
            tls: port.tls.as_ref().map(|(_, client)| client.clone()),
            handlers: RwLock::default(),
            takes_calls: true.into(),
            changes: changes.clone(),
        });
        joined.update(&joined.metadata.manifest());
        tasks.spawn(server::PeerListener(joined.clone()).run(port));
        tasks.spawn(joined.clone().follow(keeper, held));
        Ok(Self { joined: Some(joined), changes })
    }

    /// Stops accepting peer calls, waits for those in progress, and releases the membership.
    pub async fn leave(&self) {
        let Some(joined) = &self.joined else { return };
        let lease = joined
            .metadata
            .manifest()
            .jobs
            .get(member::rejoin_job_name(&joined.me).as_str())
            .copied()
            .unwrap_or(joined.me.id);
        let closing = joined.clone();
        // Spawned, so that new calls stay blocked even if an old one outlasts the timeout.
        let closed = tokio::spawn(async move { *closing.takes_calls.write().await = false });
        let _ = timeout(LEAVE_WAIT, async { tokio::join!(closed, joined.metadata.fence_epoch(lease)) }).await;
    }

    /// The id that the group assigned to this process at startup, or `None` for a standalone process.
    #[must_use]
    pub fn id(&self) -> Option<Epoch> {
        self.joined.as_ref().map(|joined| joined.me.id)
    }

    /// Whether a member is this process.
    #[must_use]
    pub fn is_me(&self, member: &Member) -> bool {
        self.id() == Some(member.id)
    }

    /// Returns this process and all other members that hold a lease, each with the reason if it is
    /// unreachable.
    #[must_use]
    pub fn roster(&self) -> Vec<(Member, Option<String>)> {
        let Some(joined) = &self.joined else { return Vec::new() };
        let mut roster = vec![(joined.me.clone(), None)];
        roster.extend(joined.peers.read().values().map(|peer| (peer.member.clone(), peer.failure())));
        roster
    }

    /// Returns the reachable members with a role, including this process. Empty for a standalone process.
    #[must_use]
    pub fn members(&self, role: Role) -> Vec<Member> {
        self.roster()
            .into_iter()
            .filter(|(member, failure)| member.roles.has(role) && failure.is_none())
            .map(|(member, _)| member)
            .collect()
    }

    /// Returns the reachable members with a role, in order of preference for a key.
    #[must_use]
    pub fn ranked(&self, role: Role, key: u64) -> Vec<Member> {
        let mut members = self.members(role);
        member::rank(&mut members, key);
        members
    }

    /// Whether no other member ranks above this process for a key.
    #[must_use]
    pub fn is_first(&self, role: Role, key: u64) -> bool {
        self.ranked(role, key).first().is_none_or(|first| self.is_me(first))
    }

    /// Returns the search members that hold a key, primary first.
    #[must_use]
    pub fn holders(&self, key: u64) -> Vec<Member> {
        self.ranked(Role::Search, key).into_iter().take(COPIES).collect()
    }

    /// Returns the members that hold the live rows of a namespace.
    #[must_use]
    pub fn live_holders(&self, namespace: NamespaceId) -> Vec<Member> {
        self.holders(u64::from(namespace.0))
    }

    /// Subscribes to members joining, leaving, or changing reachability.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Calls another member. Dropping the future cancels the call remotely. The call fails if the member
    /// stops responding to pings.
    pub async fn call(&self, to: &Member, method: PeerMethod, request: Bytes) -> Result<Bytes, PeerError> {
        let peer = self.joined.as_ref().and_then(|joined| joined.peers.read().get(&to.id).cloned());
        let gone = || PeerError::NotSent {
            address: to.address.to_string(),
            reason: "it has left the cluster".to_owned(),
        };
        peer.ok_or_else(gone)?.call(method, request).await
    }

    /// Registers the handler for a peer method.
    pub fn serve<F>(&self, method: PeerMethod, handler: F)
    where
        F: Fn(Bytes) -> BoxFuture<'static, Result<Bytes, PeerError>> + Send + Sync + 'static,
    {
        if let Some(joined) = &self.joined {
            joined.handlers.write().insert(method.as_str(), Arc::new(handler));
        }
    }
}
