//! Communication between members: message types, the transport trait, openraft's network on top of it, and
//! request handling.
//!
//! The transport between processes is gRPC, in `serve`. `wire` converts messages to plain values and bytes
//! for it.

mod handler;
mod hello;
mod in_process;
mod raft_network;
mod transport;
mod wire;

pub use handler::PeerError;
pub use in_process::{InProcessNetwork, MemberTransport};
pub(crate) use raft_network::Network;
pub use transport::{
    AppendResponse, Candidate, NoPeers, Peer, PeerHello, PeerRequest, PeerResponse, PreVote, SnapshotRequest,
    Transport, TransportError,
};
pub use wire::{WireLogId, WireRequest, WireResponse, WireVote};
