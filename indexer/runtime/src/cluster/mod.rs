//! The indexers under one metadata group: who they are, which of them a piece of work is placed on, and calls between them.
//!
//! Placement is a hint. Two processes may disagree about who is there; that costs work, and changes no answer. What is deliberately not here: what
//! peers ask of each other.

mod member;
mod message;
mod peer;
mod roster;
mod server;

pub use member::Member;
pub use message::{Method, PeerError, decode, encode};

use crate::patience::Patience;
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

/// On how many members a segment, or the live rows of a namespace, are placed.
pub(crate) const COPIES: usize = 2;

/// How long a process that leaves waits for its peers' calls to end, and for the group to hear of it. Its lease tells the group otherwise.
const LEAVE_WAIT: Duration = Duration::from_secs(2);

/// Where the peers of a process call it.
#[derive(Clone)]
pub struct PeerPort {
    /// Where it listens.
    pub listener: Arc<TcpListener>,
    /// What peers dial to get there, as `host:port`.
    pub address: Arc<str>,
    /// Both sides of mutual TLS. Left out: in the clear.
    pub tls: Option<(ServerTls, ClientTls)>,
}

type Handler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<Bytes, PeerError>> + Send + Sync>;

/// A cluster as one of its processes sees it. Cheap to clone. The default is that of a process that works alone.
#[derive(Clone, Default)]
pub struct Cluster {
    joined: Option<Arc<Joined>>,
    changes: watch::Sender<()>,
}

struct Joined {
    metadata: Arc<dyn MetadataClient>,
    incarnation: Incarnation,
    me: Member,
    peers: RwLock<BTreeMap<Epoch, Arc<Peer>>>,
    tls: Option<ClientTls>,
    handlers: RwLock<BTreeMap<&'static str, Handler>>,
    /// Each call of a peer holds it for reading, so that whoever turns it off waits for them.
    takes_calls: tokio::sync::RwLock<bool>,
    changes: watch::Sender<()>,
}

impl Cluster {
    /// Gets an identity from the group, and serves peers for as long as the tasks run.
    pub async fn join(
        port: PeerPort,
        roles: Roles,
        metadata: Arc<dyn MetadataClient>,
        keeper: Arc<EpochKeeper>,
        patience: Patience,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, ClientError> {
        let name = member::job_name(roles, &port.address);
        let held = keeper.hold(patience.repeat(|| metadata.register_job(&name)).await?);
        let changes = watch::Sender::default();
        let joined = Arc::new(Joined {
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
        tasks.spawn(server::Serving(joined.clone()).run(port));
        tasks.spawn(joined.clone().follow(keeper, held));
        Ok(Self { joined: Some(joined), changes })
    }

    /// Takes no more calls of peers, lets those end that are under way, and gives its identity back.
    pub async fn leave(&self) {
        let Some(joined) = &self.joined else { return };
        let lease = joined.metadata.manifest().jobs.get(member::job_name_again(&joined.me).as_str()).copied().unwrap_or(joined.me.id);
        let closing = joined.clone();
        // A task, so that no new call comes in where an old one outlasts the wait.
        let closed = tokio::spawn(async move { *closing.takes_calls.write().await = false });
        let _ = timeout(LEAVE_WAIT, async { tokio::join!(closed, joined.metadata.fence_epoch(lease)) }).await;
    }

    /// The identity that the group gave this process at its start; `None` where it works alone.
    #[must_use]
    pub fn id(&self) -> Option<Epoch> {
        self.joined.as_ref().map(|joined| joined.me.id)
    }

    /// Whether a member is this process.
    #[must_use]
    pub fn is_me(&self, member: &Member) -> bool {
        self.id() == Some(member.id)
    }

    /// This process and all others that hold a lease, each with the reason why it is not reached, if it is not.
    #[must_use]
    pub fn roster(&self) -> Vec<(Member, Option<String>)> {
        let Some(joined) = &self.joined else { return Vec::new() };
        let mut roster = vec![(joined.me.clone(), None)];
        roster.extend(joined.peers.read().values().map(|peer| (peer.member.clone(), peer.trouble())));
        roster
    }

    /// The members with a role that are reached, this process included. None where it works alone.
    #[must_use]
    pub fn members(&self, role: Role) -> Vec<Member> {
        self.roster().into_iter().filter(|(member, trouble)| member.roles.has(role) && trouble.is_none()).map(|(member, _)| member).collect()
    }

    /// The same, in the order in which a key is placed on them.
    #[must_use]
    pub fn ranked(&self, role: Role, key: u64) -> Vec<Member> {
        let mut members = self.members(role);
        member::rank(&mut members, key);
        members
    }

    /// Whether no other member comes before this process for a key.
    #[must_use]
    pub fn is_first(&self, role: Role, key: u64) -> bool {
        self.ranked(role, key).first().is_none_or(|first| self.is_me(first))
    }

    /// The members that keep something for searches, the first copy first.
    #[must_use]
    pub fn holders(&self, key: u64) -> Vec<Member> {
        self.ranked(Role::Search, key).into_iter().take(COPIES).collect()
    }

    /// Those that keep the live rows of a namespace.
    #[must_use]
    pub fn live_holders(&self, namespace: NamespaceId) -> Vec<Member> {
        self.holders(u64::from(namespace.0))
    }

    /// Tells when a member has come, has gone, or is reached again or no longer.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Calls another member. Dropping the call cancels it there; it ends when the member stops answering pings.
    pub async fn call(&self, to: &Member, method: Method, request: Bytes) -> Result<Bytes, PeerError> {
        let peer = self.joined.as_ref().and_then(|joined| joined.peers.read().get(&to.id).cloned());
        let gone = || PeerError::NotSent { address: to.address.to_string(), reason: "it has left the cluster".to_owned() };
        peer.ok_or_else(gone)?.call(method, request).await
    }

    /// Says what answers peers that call a method.
    pub fn serve<F>(&self, method: Method, handler: F)
    where
        F: Fn(Bytes) -> BoxFuture<'static, Result<Bytes, PeerError>> + Send + Sync + 'static,
    {
        if let Some(joined) = &self.joined {
            joined.handlers.write().insert(method.as_str(), Arc::new(handler));
        }
    }
}
