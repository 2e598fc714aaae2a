//! Leader election: when a member campaigns, when a leader stops sending heartbeats, and leadership transfer.
//!
//! This module replaces openraft's election timer, and adds pre-vote, check-quorum and leadership transfer. A
//! member whose disk stalls neither campaigns nor leads.
//!
//! Not handled here: terms and vote counting (openraft), and responses to candidates (`network::handler`).
//! The group uses no leader leases: a linearizable read confirms leadership with a quorum.

mod contact;
mod disk_stalls;
mod elector;
mod leadership_transfer;

pub(crate) use contact::PeerContacts;
pub(crate) use disk_stalls::DiskStalls;
pub(crate) use elector::Elector;
