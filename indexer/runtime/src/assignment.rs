//! Which namespaces a job of this process works on.
//!
//! Each namespace belongs to the first member with the job's role, in rendezvous order. That saves work and is no lock: where two members disagree
//! about who is there, both build, one commit loses its compare-and-swap, and its object is garbage (MF-1).

use crate::cluster::{Cluster, Member};
use crate::roles::Role;
use rustc_hash::FxHashSet;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// Work for the whole cluster is placed as if it were this namespace's. No namespace has the id.
pub const CLUSTER_WIDE: NamespaceId = NamespaceId(0);

/// Some namespaces.
pub enum Assignment {
    /// Those for which this process is the first with a role: all, where it works alone.
    Placed(Cluster, Role),
    /// Those that a member has asked for, whoever they belong to.
    Listed(FxHashSet<NamespaceId>),
}

impl Assignment {
    pub fn contains(&self, namespace: NamespaceId) -> bool {
        match self {
            Self::Placed(cluster, role) => cluster.is_first(*role, u64::from(namespace.0)),
            Self::Listed(namespaces) => namespaces.contains(&namespace),
        }
    }

    /// Those of a manifest's namespaces that are among them.
    pub fn of<'m>(&self, manifest: &'m Manifest) -> impl Iterator<Item = &'m Arc<NamespaceManifest>> {
        manifest.namespaces.values().filter(|namespace| self.contains(namespace.id))
    }

    /// Tells when they may be others.
    pub fn changes(&self) -> Reassignments {
        match self {
            Self::Placed(cluster, _) => Reassignments(Some(cluster.changes())),
            Self::Listed(_) => Reassignments(None),
        }
    }
}

/// Wakes a job when members come or go. A member that stops answering changes no manifest until its lease has run out.
pub struct Reassignments(Option<watch::Receiver<()>>);

impl Reassignments {
    pub async fn next(&mut self) {
        if let Some(members) = &mut self.0
            && members.changed().await.is_ok()
        {
            return;
        }
        std::future::pending().await
    }
}

/// The members with a role, in the order in which a namespace falls to them.
pub fn candidates(cluster: &Cluster, role: Role, namespace: NamespaceId) -> Vec<Member> {
    cluster.ranked(role, u64::from(namespace.0))
}

/// Sorts namespaces by the member that they belong to. Empty where nobody has the role.
pub fn by_owner(cluster: &Cluster, role: Role, namespaces: &[NamespaceId]) -> Vec<(Member, Vec<NamespaceId>)> {
    let mut owners = BTreeMap::new();
    for namespace in namespaces {
        if let Some(owner) = candidates(cluster, role, *namespace).into_iter().next() {
            owners.entry(owner.id).or_insert_with(|| (owner, Vec::new())).1.push(*namespace);
        }
    }
    owners.into_values().collect()
}
