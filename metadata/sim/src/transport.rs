//! The simulated transport between members. Messages may be delayed, lost, reordered or duplicated.

use crate::checks::{LogId, SeenEntry};
use crate::event;
use crate::sim_process::SimProcess;
use crate::world::World;
use async_trait::async_trait;
use openraft::EntryPayload;
use siltstone_raft::{Peer, PeerRequest, PeerResponse, Transport, TransportError};
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::oneshot;

/// A connection that is idle for this long counts as dead. Most calls time out sooner, but snapshot transfers
/// do not.
const KEEP_ALIVE: Duration = Duration::from_secs(4);

/// The transport of one simulated process.
pub(crate) struct SimTransport {
    world: Weak<World>,
    life: Arc<SimProcess>,
}

type CallResult = Result<PeerResponse, TransportError>;

impl SimTransport {
    /// Creates the transport of a process.
    #[must_use]
    pub(crate) fn new(world: &Arc<World>, life: Arc<SimProcess>) -> Self {
        Self { world: Arc::downgrade(world), life }
    }
}

#[async_trait]
impl Transport for SimTransport {
    async fn call(&self, to: &Peer, request: PeerRequest) -> CallResult {
        let response = self
            .world
            .upgrade()
            .filter(|_| !self.life.is_over())
            .map(|world| send(&world, &self.life, to, request));
        let Some(response) = response else { return std::future::pending().await };
        match tokio::time::timeout(KEEP_ALIVE, response).await {
            Ok(Ok(response)) => response,
            // A lost request or response is only noticed when the connection times out.
            Ok(Err(_)) => {
                tokio::time::sleep(KEEP_ALIVE).await;
                Err(unreachable(to, "the connection is dead"))
            }
            Err(_) => Err(unreachable(to, "the connection is dead")),
        }
    }
}

fn unreachable(to: &Peer, reason: &str) -> TransportError {
    TransportError::Unreachable { to: to.id, address: to.address.clone(), reason: reason.to_owned() }
}

/// Sends a request, and sometimes a duplicate.
fn send(
    world: &Arc<World>,
    life: &Arc<SimProcess>,
    to: &Peer,
    request: PeerRequest,
) -> oneshot::Receiver<CallResult> {
    see(world, life, &request);
    let (sender, receiver) = oneshot::channel();
    let message =
        Message { world: world.clone(), from: life.clone(), to: to.clone(), number: world.net.number() };
    event!(world.trace, "{message} {}", RequestDisplay(&request));
    // Simulate a network-level retry. A request to campaign is not a Raft message and is never duplicated.
    let is_doubled = world.net.is_twice() && !matches!(request, PeerRequest::Campaign);
    if is_doubled {
        let (unheard, _) = oneshot::channel();
        message.clone().go(request.clone(), unheard);
    }
    message.go(request, sender);
    receiver
}

/// Records what a request reveals about the log and the sender's vote.
fn see(world: &World, life: &SimProcess, request: &PeerRequest) {
    if let PeerRequest::Vote(request) = request {
        world
            .log
            .lock()
            .record_sent_vote(life.member, (request.vote.leader_id.term, request.vote.leader_id.node_id));
    }
    let PeerRequest::Append(append) = request else { return };
    let leader = append.vote.leader_id;
    world.require(world.log.lock().leads(leader.term, leader.node_id, life.number));
    if append.entries.is_empty() {
        return;
    }
    let before = append.prev_log_id.map(|id| LogId {
        term: id.leader_id.term,
        leader: id.leader_id.node_id,
        index: id.index,
    });
    let entries = append.entries.iter().map(|entry| {
        let id = LogId {
            term: entry.log_id.leader_id.term,
            leader: entry.log_id.leader_id.node_id,
            index: entry.log_id.index,
        };
        let (text, voters) = match &entry.payload {
            EntryPayload::Normal(proposal) => (format!("{proposal:?}"), None),
            EntryPayload::Blank => ("blank".to_owned(), None),
            EntryPayload::Membership(membership) => {
                (format!("{membership:?}"), Some(membership.get_joint_config().clone()))
            }
        };
        SeenEntry { id, text, voters }
    });
    world.require(world.log.lock().sent(before, entries));
}

#[derive(Clone)]
struct Message {
    world: Arc<World>,
    from: Arc<SimProcess>,
    to: Peer,
    number: u64,
}

impl Message {
    fn go(self, request: PeerRequest, reply: oneshot::Sender<CallResult>) {
        let (from, to) = (self.from.member, self.to.id);
        match self.world.net.delay_ms(from, to) {
            None => event!(self.world.trace, "{self} is lost"),
            Some(delay_ms) => drop(tokio::spawn(self.arrive(delay_ms, request, reply))),
        }
    }

    async fn arrive(self, delay_ms: u64, request: PeerRequest, reply: oneshot::Sender<CallResult>) {
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
        let (from, to) = (self.from.member, self.to.id);
        if self.world.net.is_cut(from, to) {
            event!(self.world.trace, "{self} is cut off");
            return;
        }
        let Some((life, node)) = self.world.running(to) else {
            // A host that is up without the process rejects the connection immediately.
            event!(self.world.trace, "{self} finds no process");
            self.reply(Err(unreachable(&self.to, "connection refused")), reply).await;
            return;
        };
        event!(self.world.trace, "{self} arrives");
        let result = node.handle(self.to.directory, request).await;
        let result = result.map_err(|error| TransportError::Rejected { to: 0, reason: error.to_string() });
        self.world.observe();
        if !life.is_over() {
            if let Ok(PeerResponse::Vote(vote)) = &result
                && vote.vote_granted
            {
                self.world
                    .log
                    .lock()
                    .record_sent_vote(to, (vote.vote.leader_id.term, vote.vote.leader_id.node_id));
            }
            event!(self.world.trace, "{self} is answered {}", ResponseDisplay(&result));
            self.reply(result, reply).await;
        }
    }

    async fn reply(&self, result: CallResult, reply: oneshot::Sender<CallResult>) {
        let (from, to) = (self.to.id, self.from.member);
        let Some(delay_ms) = self.world.net.delay_ms(from, to) else {
            event!(self.world.trace, "{self} loses its answer");
            return;
        };
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
        if !self.world.net.is_cut(from, to) && !self.from.is_over() {
            // The caller may have given up.
            drop(reply.send(result));
            tokio::task::yield_now().await;
            self.world.observe();
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}>{} #{}", self.from.member, self.to.id, self.number)
    }
}

/// Formats a request for the trace.
struct RequestDisplay<'r>(&'r PeerRequest);

impl fmt::Display for RequestDisplay<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let index = |id: Option<u64>| id.map_or(-1, |index| i64::try_from(index).unwrap_or(i64::MAX));
        match self.0 {
            PeerRequest::Append(append) => write!(
                f,
                "append {} after {} +{} commit {}",
                append.vote,
                index(append.prev_log_id.map(|id| id.index)),
                append.entries.len(),
                index(append.leader_commit.map(|id| id.index)),
            ),
            PeerRequest::Vote(vote) => {
                write!(f, "vote {} last {}", vote.vote, index(vote.last_log_id.map(|id| id.index)))
            }
            PeerRequest::PreVote(vote) => {
                write!(f, "pre-vote last {}", index(vote.last_log_id.map(|id| id.index)))
            }
            PeerRequest::Campaign => f.write_str("campaign"),
            PeerRequest::Hello { .. } => f.write_str("hello"),
            PeerRequest::Snapshot(snapshot) => write!(
                f,
                "snapshot {} at {}",
                snapshot.vote,
                index(snapshot.meta.last_log_id.map(|id| id.index))
            ),
        }
    }
}

/// Formats a response for the trace.
struct ResponseDisplay<'a>(&'a CallResult);

impl fmt::Display for ResponseDisplay<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Ok(PeerResponse::Append(response)) => write!(f, "{response:?}"),
            Ok(PeerResponse::Vote(response)) => {
                write!(f, "{} granted {}", response.vote, response.vote_granted)
            }
            Ok(PeerResponse::PreVote { is_granted, is_copy }) => {
                write!(f, "granted {is_granted}, copy {is_copy}")
            }
            Ok(PeerResponse::Campaign) => f.write_str("yes"),
            Ok(PeerResponse::Hello(hello)) => write!(f, "{:?} {:016x}", hello.phase, hello.directory),
            Ok(PeerResponse::Snapshot(response)) => write!(f, "{}", response.vote),
            Err(error) => write!(f, "error: {error}"),
        }
    }
}
