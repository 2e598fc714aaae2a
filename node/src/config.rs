//! What a process is started with, and which of it makes sense together.

use crate::memory;
use crate::{NodeEnd, RemoteConfig, Role, Roles};
use siltstone_core::Clock;
use siltstone_disk::Disk;
use siltstone_indexer::IndexerConfig;
use siltstone_raft::NodeConfig as MemberConfig;
use siltstone_runtime::cluster::PeerPort;
use siltstone_store::ObjectStoreConfig;
use std::path::PathBuf;
use std::sync::Arc;

/// What a process is started with.
pub struct NodeConfig {
    /// Where everything is kept. The caller holds its lock.
    pub data: PathBuf,
    /// What the process does. One without [`Role::Metadata`] follows a group.
    pub roles: Roles,
    /// Another object store than `data/objects`.
    pub store: Option<ObjectStoreConfig>,
    /// The indexer's settings.
    pub indexer: IndexerConfig,
    /// The memory that all those settings are made for, where they are made for any.
    pub memory_bytes_max: Option<u64>,
    /// The settings of the metadata group inside.
    pub metadata: MemberConfig,
    /// The metadata group in other processes that is followed where there is none inside.
    pub group: Option<RemoteConfig>,
    /// Where the other indexers under that group call this one. Left out: it works alone.
    pub peers: Option<PeerPort>,
    /// How long a start under such a group waits for it, and for the object store: they may be starting, too. Without an end where it is the largest
    /// number.
    pub group_ready_ms_max: u64,
}

impl NodeConfig {
    /// Some roles on a directory, as in a cluster: somebody administers it.
    #[must_use]
    pub fn new(data: PathBuf, roles: Roles) -> Self {
        let (indexer, metadata) = (IndexerConfig::default(), MemberConfig::single());
        Self { data, roles, store: None, indexer, memory_bytes_max: None, metadata, group: None, peers: None, group_ready_ms_max: u64::MAX }
    }

    /// `siltstone dev` on a directory: every role, and namespaces are made by writing to them.
    #[must_use]
    pub fn dev(data: PathBuf) -> Self {
        let mut config = Self::new(data, Roles::ALL);
        config.indexer.ingest.auto_create_namespaces = true;
        // Nobody tunes a laptop: what was written is in packs within the hour, so that the live tier stays small.
        config.indexer.ingest.writer.chunk_age_ms_max = 3_600_000;
        config
    }

    /// The same within so many bytes of memory: whatever grows gets a bound, unless it has a lower one.
    #[must_use]
    pub fn within(mut self, memory_bytes_max: u64) -> Self {
        memory::fit(&mut self.indexer, self.roles, memory_bytes_max);
        self.indexer.costs.memory_bytes = memory_bytes_max;
        Self { memory_bytes_max: Some(memory_bytes_max), ..self }
    }

    /// The same without a metadata group inside: this one is followed.
    #[must_use]
    pub fn following(self, group: RemoteConfig) -> Self {
        Self { roles: self.roles.without(Role::Metadata), group: Some(group), ..self }
    }

    /// Refuses what could do no work.
    ///
    /// Roles that leave work to others are no mistake: those may run elsewhere, or here in a later life.
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let roles = self.roles;
        match (roles.has(Role::Metadata), &self.group) {
            _ if roles.is_empty() => Err(ConfigError::Idle),
            (true, Some(_)) => Err(ConfigError::TwoGroups { roles }),
            (false, None) => Err(ConfigError::NoGroup { roles }),
            (true, None) if roles.without(Role::Metadata).is_empty() => Err(ConfigError::Unheard),
            _ => Ok(()),
        }
    }
}

/// Why a configuration makes no sense.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConfigError {
    /// There is nothing to do.
    #[error("choose roles: there is none; they are {}", Roles::ALL)]
    Idle,
    /// A group inside and another one.
    #[error("choose roles {roles}: metadata is a group inside this process, and another group is to be followed as well; leave out one of the two")]
    TwoGroups {
        /// What was chosen.
        roles: Roles,
    },
    /// None inside and no other one.
    #[error("choose roles {roles}: they need a metadata group; add the role metadata, or say where the members of a group are")]
    NoGroup {
        /// What was chosen.
        roles: Roles,
    },
    /// A group that nobody can reach.
    #[error(
        "choose roles metadata: the group inside this process is for its other roles alone, and there is none; siltstone metadata serve is a member for \
         other processes"
    )]
    Unheard,
}

/// What the outside world gives: injected, so that tests choose it.
pub struct NodeParts {
    /// Where `data` lies.
    pub disk: Arc<dyn Disk>,
    /// The time.
    pub clock: Arc<dyn Clock>,
    /// A fresh random number, not 0: the life that a new group begins, and the seed of retries.
    pub random: u64,
    /// Told once when the process must end. Must not block.
    pub on_fatal: Arc<dyn Fn(NodeEnd) + Send + Sync>,
    /// Told again and again what a start waits for, if it does. Must not block.
    pub on_wait: Arc<dyn Fn(String) + Send + Sync>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(roles: &str, group: bool) -> Result<(), ConfigError> {
        let group = group.then(|| RemoteConfig::new(vec!["127.0.0.1:7401".to_owned()]));
        NodeConfig { group, ..NodeConfig::new("data".into(), roles.parse().expect("roles")) }.check()
    }

    #[test]
    fn roles_that_could_do_no_work_are_refused() {
        for roles in ["metadata,ingest,build,search,embed", "metadata,ingest", "metadata,search"] {
            assert_eq!(check(roles, false), Ok(()));
            assert!(matches!(check(roles, true), Err(ConfigError::TwoGroups { .. })));
        }
        for roles in ["ingest", "search,embed", "build"] {
            assert_eq!(check(roles, true), Ok(()));
            assert!(matches!(check(roles, false), Err(ConfigError::NoGroup { .. })));
        }
        assert_eq!(check("metadata", false), Err(ConfigError::Unheard));
        let idle = Roles::ALL;
        let idle = Role::ALL.into_iter().fold(idle, Roles::without);
        assert_eq!(NodeConfig::new("data".into(), idle).check(), Err(ConfigError::Idle));
    }

    #[test]
    fn a_process_that_follows_a_group_has_none_inside() {
        let config = NodeConfig::dev("data".into()).following(RemoteConfig::new(vec!["127.0.0.1:7401".to_owned()]));
        assert_eq!((config.check(), config.roles.to_string()), (Ok(()), "ingest,build,search,embed".to_owned()));
    }
}
