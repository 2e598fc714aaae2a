//! Read positions stored on the server. They are fetched before a log is read, and written before its entries
//! are sent.

use super::retry::ImportRetryPolicy;
use crate::client::Client;
use crate::failure::Failure;
use siltstone_format::manifest::ReadPosition;
use siltstone_import::{Batch, BatchLedger, StoredRejections};
use siltstone_proto::v1::{self, GetReadPositionsRequest, PutReadPositionRequest};
use std::collections::BTreeSet;
use tonic::Code;

/// The read positions of one log: its current file and its rotated files.
pub(super) struct StoredPositions {
    log: String,
    positions: Vec<v1::ReadPosition>,
}

impl StoredPositions {
    /// Fetches the positions. Returns `None` if the server is too old to store them.
    pub(super) async fn fetch(
        client: &Client,
        retry_policy: &ImportRetryPolicy,
        log: &str,
    ) -> Result<Option<Self>, Failure> {
        let request = GetReadPositionsRequest { source: log.to_owned() };
        let call = || {
            let (mut ingest, request) = (client.ingest(), request.clone());
            async move { ingest.get_read_positions(request).await }
        };
        match retry_policy.call_with_retries(call).await {
            Ok(response) => Ok(Some(Self { log: log.to_owned(), positions: response.positions })),
            Err(status) if status.code() == Code::Unimplemented => Ok(None),
            Err(status) => Err(Failure::from_status(&status)),
        }
    }

    /// Decodes the positions.
    pub(super) fn decode(&self) -> Result<Vec<(ReadPosition, StoredRejections)>, Failure> {
        let positions: Result<Vec<_>, _> =
            self.positions.iter().map(|known| StoredRejections::decode(&known.position)).collect();
        positions.map_err(|error| {
            Failure::failed(format!(
                "failed to decode the log's read position: {error}\n  help: it was written by a newer \
                 version of siltstone; import with that version"
            ))
        })
    }

    pub(super) fn names(&self) -> Vec<&str> {
        self.positions.iter().map(|known| known.file.as_str()).collect()
    }

    /// Returns the writer for an existing position.
    pub(super) fn keeper(
        self,
        index: usize,
        start: &ReadPosition,
        rejections: StoredRejections,
    ) -> PositionWriter {
        let v1::ReadPosition { file, position, version } = self.positions[index].clone();
        PositionWriter::new(self.log, file, version, position, BatchLedger::new(start.clone(), rejections))
    }

    /// Returns the writer for a new position.
    pub(super) fn new_keeper(self, file: String, start: &ReadPosition) -> PositionWriter {
        PositionWriter::new(
            self.log,
            file,
            0,
            Vec::new(),
            BatchLedger::new(start.clone(), StoredRejections::default()),
        )
    }
}

/// The result of writing a position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PositionWrite {
    Yes,
    /// Another import has advanced in the same file, and now owns what this one has read but not sent.
    ByOther,
}

/// Writes the read position of one file.
pub(crate) struct PositionWriter {
    log: String,
    file: String,
    /// The version and value on the server: 0 and empty for a new file.
    version: u64,
    value: Vec<u8>,
    /// The value when the import started.
    first_value: Vec<u8>,
    pub(super) ledger: BatchLedger,
    namespaces: BTreeSet<String>,
    /// Number of positions of other files that the server evicted to store this one.
    pub(super) forgotten: u64,
}

impl PositionWriter {
    fn new(log: String, file: String, version: u64, value: Vec<u8>, ledger: BatchLedger) -> Self {
        let first_value = value.clone();
        Self { log, file, version, value, first_value, ledger, namespaces: BTreeSet::new(), forgotten: 0 }
    }

    /// Records batches as read. Call this before sending them.
    pub(super) async fn read(
        &mut self,
        client: &Client,
        retry_policy: &ImportRetryPolicy,
        batches: &[Batch],
    ) -> Result<PositionWrite, Failure> {
        let mut is_new = false;
        for batch in batches {
            is_new |= self.ledger.read(batch);
            self.namespaces.extend(batch.namespaces().into_iter().map(str::to_owned));
        }
        if is_new {
            self.write(client, retry_policy, self.ledger.encode()).await
        } else {
            Ok(PositionWrite::Yes)
        }
    }

    /// Writes the final position. Call this after every request has been answered.
    pub(super) async fn finish(
        &mut self,
        client: &Client,
        retry_policy: &ImportRetryPolicy,
        was_all_rejected: bool,
    ) -> Result<PositionWrite, Failure> {
        // Rejected entries may be accepted later, once a namespace is created or a permission granted.
        // Nothing was stored, so reset the position.
        let value = if was_all_rejected { self.first_value.clone() } else { self.ledger.encode() };
        if value == self.value || self.namespaces.is_empty() {
            Ok(PositionWrite::Yes)
        } else {
            self.write(client, retry_policy, value).await
        }
    }

    async fn write(
        &mut self,
        client: &Client,
        retry_policy: &ImportRetryPolicy,
        value: Vec<u8>,
    ) -> Result<PositionWrite, Failure> {
        let request = PutReadPositionRequest {
            source: self.log.clone(),
            file: self.file.clone(),
            position: value.clone(),
            version: self.version,
            namespaces: self.namespaces.iter().cloned().collect(),
        };
        let call = || {
            let (mut ingest, request) = (client.ingest(), request.clone());
            async move { ingest.put_read_position(request).await }
        };
        match retry_policy.call_with_retries(call).await {
            Ok(response) => {
                self.version = response.version;
                self.forgotten += response.forgotten;
            }
            // Entries for these namespaces will be rejected too, so there can be no duplicates.
            Err(status) if status.code() == Code::PermissionDenied => return Ok(PositionWrite::Yes),
            // The conflict may be with this same write, if its response was lost.
            Err(status) if status.code() == Code::Aborted => {
                let known = StoredPositions::fetch(client, retry_policy, &self.log).await?;
                let own =
                    known.and_then(|known| known.positions.into_iter().find(|known| known.file == self.file));
                match own.filter(|own| own.position == value) {
                    Some(own) => self.version = own.version,
                    None => return Ok(PositionWrite::ByOther),
                }
            }
            Err(status) => {
                let message = Failure::from_status(&status).message;
                return Err(Failure::failed(format!(
                    "failed to save the read position: {message}\n  help: repeat the import; it creates no \
                     duplicates"
                )));
            }
        }
        self.value = value;
        Ok(PositionWrite::Yes)
    }
}
