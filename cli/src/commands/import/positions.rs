//! How far logs were read, as the server keeps it: asked for before a log is read, and written before anything of it is sent.

use super::patience::Patience;
use crate::client::Client;
use crate::failure::Failure;
use siltstone_format::manifest::ReadPosition;
use siltstone_import::{Batch, KeptRefusals, Ledger};
use siltstone_proto::v1::{self, GetReadPositionsRequest, PutReadPositionRequest};
use std::collections::BTreeSet;
use tonic::Code;

/// The positions of one log: of its file that is written, and of those that rotation left.
pub(super) struct Known {
    log: String,
    positions: Vec<v1::ReadPosition>,
}

impl Known {
    /// Asks for them. `None` where the server is of a version that keeps none.
    pub(super) async fn ask(client: &Client, patience: &Patience, log: &str) -> Result<Option<Self>, Failure> {
        let request = GetReadPositionsRequest { source: log.to_owned() };
        let call = || {
            let (mut ingest, request) = (client.ingest(), request.clone());
            async move { ingest.get_read_positions(request).await }
        };
        match patience.until_answered(call).await {
            Ok(answer) => Ok(Some(Self { log: log.to_owned(), positions: answer.positions })),
            Err(status) if status.code() == Code::Unimplemented => Ok(None),
            Err(status) => Err(Failure::from_status(&status)),
        }
    }

    /// What they say.
    pub(super) fn decode(&self) -> Result<Vec<(ReadPosition, KeptRefusals)>, Failure> {
        let positions: Result<Vec<_>, _> = self.positions.iter().map(|known| KeptRefusals::decode(&known.position)).collect();
        positions.map_err(|error| {
            Failure::failed(format!(
                "find out how far the log was read: {error}\n  help: a newer version of this program read it: import it with that one"
            ))
        })
    }

    pub(super) fn names(&self) -> Vec<&str> {
        self.positions.iter().map(|known| known.file.as_str()).collect()
    }

    /// The keeper of one of them.
    pub(super) fn keeper(self, index: usize, start: &ReadPosition, refusals: KeptRefusals) -> Keeper {
        let v1::ReadPosition { file, position, version } = self.positions[index].clone();
        Keeper::new(self.log, file, version, position, Ledger::new(start.clone(), refusals))
    }

    /// The keeper of one that is not there yet.
    pub(super) fn new_keeper(self, file: String, start: &ReadPosition) -> Keeper {
        Keeper::new(self.log, file, 0, Vec::new(), Ledger::new(start.clone(), KeptRefusals::default()))
    }
}

/// What came of writing a position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kept {
    Yes,
    /// Another import has read on in the same file. What this one read and did not send yet is that one's.
    ByOther,
}

/// Writes how far one file is read.
pub(crate) struct Keeper {
    log: String,
    file: String,
    /// What the server has: 0 and nothing for a new file.
    version: u64,
    value: Vec<u8>,
    /// The same when the import began.
    first_value: Vec<u8>,
    pub(super) ledger: Ledger,
    namespaces: BTreeSet<String>,
    /// Positions of other files that the server forgot, to keep this one.
    pub(super) forgotten: u64,
}

impl Keeper {
    fn new(log: String, file: String, version: u64, value: Vec<u8>, ledger: Ledger) -> Self {
        let first_value = value.clone();
        Self { log, file, version, value, first_value, ledger, namespaces: BTreeSet::new(), forgotten: 0 }
    }

    /// To be called before these batches are sent.
    pub(super) async fn read(&mut self, client: &Client, patience: &Patience, batches: &[Batch]) -> Result<Kept, Failure> {
        let mut is_new = false;
        for batch in batches {
            is_new |= self.ledger.read(batch);
            for entry in &batch.entries {
                if !self.namespaces.contains(&entry.namespace) {
                    self.namespaces.insert(entry.namespace.clone());
                }
            }
        }
        if is_new { self.write(client, patience, self.ledger.encode()).await } else { Ok(Kept::Yes) }
    }

    /// To be called at the end, when all that was sent is answered.
    pub(super) async fn finish(&mut self, client: &Client, patience: &Patience, was_all_refused: bool) -> Result<Kept, Failure> {
        // Whoever refused it may take it later: a namespace is created, a right is given. Nothing of it exists, so it may begin anew.
        let value = if was_all_refused { self.first_value.clone() } else { self.ledger.encode() };
        if value == self.value || self.namespaces.is_empty() { Ok(Kept::Yes) } else { self.write(client, patience, value).await }
    }

    async fn write(&mut self, client: &Client, patience: &Patience, value: Vec<u8>) -> Result<Kept, Failure> {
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
        match patience.until_answered(call).await {
            Ok(answer) => {
                self.version = answer.version;
                self.forgotten += answer.forgotten;
            }
            // Nothing of these namespaces will be taken either, so nothing can be there twice.
            Err(status) if status.code() == Code::PermissionDenied => return Ok(Kept::Yes),
            // It may have been this very write, whose answer was lost.
            Err(status) if status.code() == Code::Aborted => {
                let known = Known::ask(client, patience, &self.log).await?;
                let own = known.and_then(|known| known.positions.into_iter().find(|known| known.file == self.file));
                match own.filter(|own| own.position == value) {
                    Some(own) => self.version = own.version,
                    None => return Ok(Kept::ByOther),
                }
            }
            Err(status) => {
                let message = Failure::from_status(&status).message;
                return Err(Failure::failed(format!("keep how far the log is read: {message}\n  help: repeat the import: nothing is added twice")));
            }
        }
        self.value = value;
        Ok(Kept::Yes)
    }
}
