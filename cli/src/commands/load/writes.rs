//! The entries of a load test: the beginning of a file, sent repeatedly.

use crate::client::Client;
use crate::failure::Failure;
use siltstone_client::wire_entries;
use siltstone_import::{ImportOptions, ImportSource, Input, VectorsFile};
use siltstone_proto::v1::{LogEntry, WriteRequest};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Semaphore;
use tonic::Status;

/// Limits on the part of the file held in memory, and on the bytes in flight.
const FILE_BYTES_MAX: u64 = 64 << 20;
const IN_FLIGHT_BYTES_MAX: usize = 256 << 20;

/// Writes have idempotency keys so that the client can retry them. Each producer may have 64 in flight.
const PRODUCERS: u64 = 32;

/// Placeholder for a missing namespace, replaced when the entry is sent. It is not a valid namespace name.
const UNNAMED: &str = "--namespace";

pub(super) struct WriteLoad {
    entries: Vec<LogEntry>,
    namespaces: Vec<String>,
    batch: usize,
    /// Unique to this run. With the keys of an earlier run, every write would be a duplicate.
    producer: String,
    sent: u64,
    room: Arc<Semaphore>,
    batch_bytes: u32,
}

impl WriteLoad {
    pub(super) fn open(
        path: &Path,
        vectors: Option<PathBuf>,
        namespaces: &[String],
        batch: usize,
        now_ns: i64,
    ) -> Result<Self, Failure> {
        let wrong = |reason: &dyn std::fmt::Display| {
            Failure::usage(format!("invalid --writes {}: {reason}", path.display()))
        };
        let vectors = vectors.map(|path| VectorsFile { path, field: "vector".to_owned() });
        let options = ImportOptions {
            namespace: UNNAMED.to_owned(),
            vectors,
            now_ns: Some(now_ns),
            ..ImportOptions::default()
        };
        let mut source = ImportSource::open(Input::File(path.to_owned()), &options, &mut |_| {})
            .map_err(|error| wrong(&error))?;
        let (mut entries, mut bytes) = (Vec::new(), 0);
        while bytes < FILE_BYTES_MAX
            && let Some(read) = source.next_batch().map_err(|error| wrong(&error))?
        {
            let vector_bytes: usize = read
                .entries
                .iter()
                .flat_map(|entry| &entry.vectors)
                .map(|vector| size_of_val(vector.values.as_slice()))
                .sum();
            bytes += read.bytes_read + (read.entries.len() * size_of::<LogEntry>() + vector_bytes) as u64;
            entries.extend(wire_entries(read.entries));
        }
        if namespaces.is_empty() && entries.iter().any(|entry| entry.namespace == UNNAMED) {
            return Err(wrong(&"some entries have no namespace; specify one with --namespace"));
        }
        let entry_bytes =
            bytes.checked_div(entries.len() as u64).ok_or_else(|| wrong(&"the file contains no entries"))?;
        let (producer, room) = (
            format!("load-{now_ns:x}-{}", std::process::id()),
            Arc::new(Semaphore::new(IN_FLIGHT_BYTES_MAX)),
        );
        let batch_bytes = u32::try_from(entry_bytes * batch as u64).unwrap_or(u32::MAX);
        Ok(Self { entries, namespaces: namespaces.to_vec(), batch, producer, sent: 0, room, batch_bytes })
    }

    pub(super) fn next_call(
        &mut self,
        client: &Client,
        now_ns: i64,
    ) -> impl Future<Output = Result<(), Status>> + use<> {
        let request = self
            .room
            .clone()
            .try_acquire_many_owned(self.batch_bytes)
            .map(|room| (room, self.next_request(now_ns)));
        let client = client.clone();
        async move {
            let (_room, request) =
                request.map_err(|_| Status::resource_exhausted("too many write bytes in flight"))?;
            let rejection = client.write(&request).await?.into_inner().refusals.pop();
            rejection.map_or(Ok(()), |rejection| Err(Status::invalid_argument(rejection.message)))
        }
    }

    fn next_request(&mut self, now_ns: i64) -> WriteRequest {
        let number = self.sent;
        self.sent += 1;
        let first = number as usize * self.batch;
        let entries = (first..first + self.batch).map(|at| {
            let mut entry =
                LogEntry { timestamp_ns: Some(now_ns), ..self.entries[at % self.entries.len()].clone() };
            if entry.namespace == UNNAMED {
                entry.namespace.clone_from(&self.namespaces[number as usize % self.namespaces.len()]);
            }
            entry
        });
        let producer = format!("{}-{}", self.producer, number % PRODUCERS);
        WriteRequest {
            producer,
            sequence: number / PRODUCERS + 1,
            entries: entries.collect(),
            ..WriteRequest::default()
        }
    }
}
