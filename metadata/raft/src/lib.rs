//! A member of the metadata group: the pure state machine of `siltstone-machine`, replicated with openraft.
//!
//! ```text
//! propose ─► openraft ─► storage: log, state machine, snapshots ─► applied entries, manifests
//!              ▲  ▲
//!   network ◄──┘  └── election, membership, leases
//! ```
//! The `serve` feature adds gRPC between members and for clients.
//!
//! Not handled here: command semantics (`siltstone-machine`), log files (`siltstone-wal`), the encoding of
//! commands, manifests and snapshots (`siltstone-format`), and the client trait
//! (`siltstone-metadata-client`).

mod blocking;
mod config;
mod election;
mod error;
mod error_text;
mod feed;
mod leases;
mod membership;
mod metrics;
mod network;
mod node;
mod recovery;
mod sabotage;
#[cfg(feature = "serve")]
pub mod serve;
mod storage;
mod types;

pub use blocking::{BlockingMode, SteppedLog};
pub use config::{NodeConfig, NodeParts, OnFatal};
pub use error::{FatalError, StartError};
pub use feed::{Delta, DeltaCursor, FeedError};
pub use membership::{BootstrapPhase, MembershipError};
pub use metrics::{NodeMetrics, NodeMetricsSnapshot, PROPOSAL_BUCKETS_MS};
pub use network::{
    AppendResponse, Candidate, NoPeers, Peer, PeerError, PeerHello, PeerRequest, PeerResponse, PreVote,
    SnapshotRequest, Transport, TransportError,
};
pub use network::{InProcessNetwork, MemberTransport, WireLogId, WireRequest, WireResponse, WireVote};
pub use node::{GroupStatus, MemberStatus, MetadataNode, RaftRole};
pub use recovery::{
    DirectoryBuilder, DirectoryError, FirstMember, SurvivingMember, check_empty, earlier_attempt,
    read_surviving_member,
};
pub use sabotage::Sabotage;
#[cfg(siltstone_sabotage)]
pub use sabotage::sabotage;
pub use siltstone_machine::{IncarnationError, Machine};
pub use storage::{StateMachine, describe_record, describe_snapshot};
pub use types::{Applied, Proposal, RaftTypes, SnapshotBytes};
