//! The storage version: the newest set of formats that indexers may write.

use super::Manifest;

/// The key of the setting that holds the storage version.
pub const STORAGE_VERSION_KEY: &str = "storage-version";

/// A set of formats that every metadata member and every indexer of a cluster supports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum StorageVersion {
    /// Segment 2, pack 1 and 2, pattern vectors 1.
    V1 = 1,
    /// Segment 3, pack 3, pattern vectors 2.
    V2 = 2,
}

impl Manifest {
    /// The newest storage version that may be written. It never decreases.
    #[must_use]
    pub fn storage_version(&self) -> StorageVersion {
        if self.settings.contains_key(STORAGE_VERSION_KEY) { StorageVersion::V2 } else { StorageVersion::V1 }
    }
}
