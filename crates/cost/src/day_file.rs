//! The records of one process and day, as they are stored (docs/formats/usage.md).

use crate::HOUR_MS;
use crate::record::Record;
use serde::{Deserialize, Serialize};
use std::io::Read;
use xxhash_rust::xxh3::xxh3_64;

/// The magic number and the version.
const HEADER: &[u8] = b"SiltUsge\x01\0\0\0";

/// Twice what 100,000 namespaces with every kind of work take.
const RECORD_BYTES_MAX: u64 = 128 << 20;

/// Records, each compressed by itself: neither writer nor reader holds more than an hour's unpacked.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct DayFile(pub(crate) Vec<Frame>);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Frame {
    pub(crate) hour_ms: i64,
    #[serde(with = "serde_bytes")]
    packed: Vec<u8>,
}

/// Why usage is not read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DayFileError {
    /// Another kind of file, or a later version.
    #[error("read usage records: they are not of version 1")]
    Version,
    /// The bytes are not those that were written.
    #[error("read usage records: they are damaged")]
    Damaged,
}

impl DayFile {
    pub(crate) fn push(&mut self, record: &Record) {
        let json = serde_json::to_vec(record).expect("its maps have texts as keys");
        self.0.push(Frame { hour_ms: record.hour_ms(), packed: zstd::bulk::compress(&json, 3).expect("zstd takes any bytes") });
    }

    /// The bytes to store.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = postcard::to_extend(self, HEADER.to_vec()).expect("its lengths are known");
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        bytes
    }

    /// What stored bytes hold.
    pub fn decode(bytes: &[u8]) -> Result<Self, DayFileError> {
        let (checked, _) =
            bytes.split_last_chunk().filter(|(checked, hash)| xxh3_64(checked).to_le_bytes() == **hash).ok_or(DayFileError::Damaged)?;
        postcard::from_bytes(checked.strip_prefix(HEADER).ok_or(DayFileError::Version)?).map_err(|_| DayFileError::Damaged)
    }
}

impl Frame {
    pub(crate) fn record(&self) -> Result<Record, DayFileError> {
        let mut json = Vec::new();
        let unpacked = zstd::Decoder::new(self.packed.as_slice()).and_then(|decoder| decoder.take(RECORD_BYTES_MAX).read_to_end(&mut json));
        let is_sound =
            |record: &Record| record.hour_ms() == self.hour_ms && (record.start_ms..=self.hour_ms.saturating_add(HOUR_MS)).contains(&record.end_ms);
        unpacked.ok().and_then(|_| serde_json::from_slice(&json).ok()).filter(is_sound).ok_or(DayFileError::Damaged)
    }
}
