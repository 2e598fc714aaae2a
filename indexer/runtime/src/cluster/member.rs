//! Cluster membership according to a manifest, and placement of keys on members. Pure functions.
//!
//! A member is a job epoch named `member ROLES ADDRESS`. This gives it a unique id and a lease, and removes
//! it from the manifest when the lease expires. A process that rejoins keeps its id and appends it to the
//! name.

use crate::roles::Roles;
use siltstone_core::Epoch;
use siltstone_format::manifest::Manifest;
use std::cmp::Reverse;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const JOB_PREFIX: &str = "member ";

/// An indexer process of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    /// The id assigned by the metadata group.
    pub id: Epoch,
    /// The peer address, as `host:port`.
    pub address: Arc<str>,
    /// Its roles.
    pub roles: Roles,
}

impl Member {
    /// Returns the position of the member that ranks first for a key, or 0 if there is none.
    #[must_use]
    pub fn first_for(members: &[Self], key: u64) -> usize {
        if members.len() < 2 {
            return 0;
        }
        (0..members.len()).max_by_key(|at| preference(&members[*at], key)).unwrap_or_default()
    }
}

pub(super) fn job_name(roles: Roles, address: &str) -> String {
    format!("{JOB_PREFIX}{roles} {address}")
}

pub(super) fn rejoin_job_name(member: &Member) -> String {
    format!("{} {}", job_name(member.roles, &member.address), member.id.0)
}

/// Returns all members that hold a lease.
pub(super) fn members_of(manifest: &Manifest) -> impl Iterator<Item = Member> {
    manifest.jobs.iter().filter_map(|(name, epoch)| {
        let mut words = name.strip_prefix(JOB_PREFIX)?.split(' ');
        let (roles, address) = (words.next()?, words.next()?);
        let id = words.next().map_or(Ok(epoch.0), str::parse).ok()?;
        Some(Member { id: Epoch(id), address: address.into(), roles: roles.parse().ok()? })
    })
}

/// Rendezvous hashing by address, so that a restarted container gets its work back.
pub(super) fn rank(members: &mut [Member], key: u64) {
    members.sort_by_cached_key(|member| Reverse(preference(member, key)));
}

fn preference(member: &Member, key: u64) -> (u64, Epoch) {
    (xxh3_64_with_seed(member.address.as_bytes(), key), member.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(count: u64) -> Vec<Member> {
        (0..count)
            .map(|id| Member {
                id: Epoch(id),
                address: format!("10.0.0.{id}:7073").into(),
                roles: Roles::ALL,
            })
            .collect()
    }

    #[test]
    fn keys_spread_evenly_and_move_only_to_new_member() {
        let first = |count, key| {
            let mut members = members(count);
            let first = Member::first_for(&members, key);
            rank(&mut members, key);
            assert_eq!(members[0].id.0 as usize, first);
            members[0].id.0 as usize
        };
        let mut shares = [0; 4];
        for key in 0..4_000 {
            let (before, after) = (first(3, key), first(4, key));
            assert!(after == before || after == 3, "key {key}");
            shares[after] += 1;
        }
        assert!(shares.iter().all(|share| (900..1_100).contains(share)), "{shares:?}");
    }

    #[test]
    fn members_are_distinguished_from_other_jobs() {
        let mut manifest = Manifest::default();
        for name in
            [&job_name(Roles::ALL, "10.0.0.0:7073"), "seal", "member search", "member flying 10.0.0.1:7073"]
        {
            manifest.jobs.insert_mut(name.into(), Epoch(0));
        }
        manifest.jobs.insert_mut(rejoin_job_name(&members(2)[1]).into(), Epoch(9));
        assert_eq!(members_of(&manifest).collect::<Vec<_>>(), members(2));
    }
}
