//! The storage version: the newest formats and commands that may be written.
//!
//! Each storage version has its own command version, and takes effect when the log is raised to it. A binary
//! that does not support it can read neither that command nor a later snapshot, so it never sees a manifest
//! that references newer data (SV-1).
//!
//! Not handled here: checking the indexers (`siltstone-runtime`, `cluster`) and the metadata members
//! (`siltstone-raft`) before a raise.

use super::Manifest;
use crate::command::COMMAND_VERSION_BASE;

/// A set of formats and commands that every metadata member and every indexer of a cluster supports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum StorageVersion {
    /// Segment 2, pack 1 and 2, pattern vectors 1.
    #[default]
    V1 = 1,
    /// Segment 3, pack 3, pattern vectors 2, vector index 2, batches that are committed sealed, deletes,
    /// updates and named indexes.
    V2 = 2,
    /// Segment 4, pack 4, pattern vectors 3 and vector index 3.
    V3 = 3,
    /// The objects of version 3, and version 2 of settings.
    V4 = 4,
}

impl StorageVersion {
    /// The newest version that this binary supports.
    pub const NEWEST: Self = Self::V4;

    const ALL: [Self; 4] = [Self::V1, Self::V2, Self::V3, Self::V4];

    /// The number in snapshots, logs and metrics.
    #[must_use]
    pub const fn number(self) -> u16 {
        self as u16
    }

    /// Returns the version with this number, if this binary supports it.
    #[must_use]
    pub fn from_number(number: u16) -> Option<Self> {
        Self::ALL.into_iter().find(|version| version.number() == number)
    }

    /// The command version that enables this storage version.
    #[must_use]
    pub const fn command_version(self) -> u16 {
        COMMAND_VERSION_BASE + self.number() - 1
    }

    /// The newest storage version that a command version enables.
    #[must_use]
    pub fn enabled_by(command_version: u16) -> Self {
        Self::ALL
            .into_iter()
            .rfind(|version| version.command_version() <= command_version)
            .unwrap_or_default()
    }
}

impl Manifest {
    /// The newest storage version that may be written. It never decreases.
    #[must_use]
    pub const fn storage_version(&self) -> StorageVersion {
        self.storage_version
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::COMMAND_VERSION;
    use crate::snapshot::{decode_blob, encode_blob};
    use siltstone_core::Incarnation;

    #[test]
    fn the_newest_command_version_enables_the_newest_storage_version() {
        assert_eq!(
            (StorageVersion::NEWEST.command_version(), StorageVersion::ALL.last()),
            (COMMAND_VERSION, Some(&StorageVersion::NEWEST))
        );
        assert_eq!(
            [0, 3, 4, 5, 6].map(|version| StorageVersion::enabled_by(version).number()),
            [1, 1, 2, 3, 4]
        );
    }

    #[test]
    fn only_a_raised_manifest_has_a_snapshot_that_released_binaries_reject() {
        for (storage_version, root_version) in [(StorageVersion::V1, 2), (StorageVersion::V2, 4)] {
            let manifest = Manifest { incarnation: Incarnation(1), storage_version, ..Manifest::default() };
            let bytes = encode_blob(&manifest).unwrap();
            assert_eq!((bytes[4], decode_blob(&bytes)), (root_version, Ok(manifest)));
        }
    }

    #[test]
    fn a_snapshot_of_a_later_storage_version_is_rejected() {
        let manifest = Manifest {
            incarnation: Incarnation(1),
            storage_version: StorageVersion::NEWEST,
            ..Manifest::default()
        };
        let mut bytes = encode_blob(&manifest).unwrap();
        bytes[14] += 1;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&bytes[..10]), &bytes[14..]);
        bytes[10..14].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(decode_blob(&bytes).unwrap_err().kind(), siltstone_core::ErrorKind::Unsupported);
    }
}
