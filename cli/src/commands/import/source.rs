//! Imports one source: finds out how far it was read, and reads it on from there.

use super::patience::Stop;
use super::positions::{Keeper, Known};
use super::send::{Ended, Way, send_source};
use super::streams::Piped;
use super::{Outcome, Progress};
use crate::failure::Failure;
use siltstone_format::manifest::ReadPosition;
use siltstone_import::{
    AnySource, ImportError, ImportOptions, ImportSource, Input, KeptRefusals, LogSource, PRODUCER_PREFIX, ReadOn, SourceId, VectorsFile,
    add_refusal_counts,
};
use siltstone_proto::v1::{GetProducerRequest, GetProducerResponse};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;
use tonic::Code;

/// What the import of any source needs.
#[derive(Clone)]
pub(super) struct Importer {
    pub(super) way: Way,
    options: ImportOptions,
    /// Whether files are read behind their present ends.
    follows: bool,
    /// Tells this process from others.
    run: String,
    stdin_id: SourceId,
    /// When entries last came from a program that kept no positions.
    unpositioned_ms: Arc<OnceCell<i64>>,
    producers: Arc<AtomicU64>,
}

/// The other import is given a moment, so that not both read and send the same.
const TAKEN_OVER_PAUSE: Duration = Duration::from_millis(500);

/// Where a log is read on, and who keeps that.
type Begun = (ImportSource, Keeper);

impl Importer {
    pub(super) fn new(way: Way, options: ImportOptions, run: String, stdin_id: SourceId, follows: bool) -> Self {
        Self { way, options, follows, run, stdin_id, unpositioned_ms: Arc::default(), producers: Arc::default() }
    }

    /// The same for a source whose records have their vectors in this file.
    pub(super) fn with_vectors(&self, vectors: Option<VectorsFile>) -> Self {
        let mut importer = self.clone();
        importer.options.vectors = vectors;
        importer
    }

    /// Imports standard input to its end.
    pub(super) async fn import_stdin(&self, outcome: &mut Outcome) -> Result<(), Failure> {
        let stream = Box::new(Piped::stdin(self.way.stop.clone()));
        let ended = self.import_once("stdin", Input::Stream { name: "stdin".to_owned(), id: self.stdin_id.clone(), stream }, outcome, true).await?;
        outcome.read.push(("stdin".to_owned(), ended.read));
        match ended.failure {
            None if ended.is_taken_over => Err(Failure::failed("read stdin: another import with this source id is under way")),
            failure => failure.map_or(Ok(()), Err),
        }
    }

    /// Imports a file to its end. Another import of it may read on while this one does; then it goes on where that one is.
    /// `input` gets what tells a reader that nobody waits for it any more.
    pub(super) async fn import(&self, name: &str, input: impl Fn(Stop) -> Input, outcome: &mut Outcome) -> Result<(), Failure> {
        let mut is_first = true;
        loop {
            let own = self.way.stop.child();
            let ended = self.import_once(name, input(own.clone()), outcome, is_first).await;
            own.set();
            let ended = ended?;
            outcome.read.push((name.to_owned(), ended.read));
            match ended.failure {
                Some(failure) => return Err(failure),
                None if ended.is_taken_over && !self.way.stop.is_set() => {
                    is_first = false;
                    tokio::time::sleep(TAKEN_OVER_PAUSE).await;
                }
                None => return Ok(()),
            }
        }
    }

    async fn import_once(&self, name: &str, input: Input, outcome: &mut Outcome, is_first: bool) -> Result<Ended, Failure> {
        let (opened, progress) =
            self.blocking(name, move |options, progress| AnySource::open(input, options, &mut |done| progress.hashed(&done))).await?;
        let log = match opened {
            AnySource::Whole(mut source) => {
                let released = source.released_producer().filter(|_| source.raw_bytes_total().is_some()).map(str::to_owned);
                if let Some(released) = released
                    && self.is_released(&released).await?
                {
                    source.send_as_released();
                }
                return Ok(send_source(&self.way, *source, None, progress, &mut outcome.sent).await);
            }
            AnySource::Log(log) => log,
        };
        let Some(known) = Known::ask(&self.way.client, &self.way.patience, log.key()).await? else {
            if self.follows {
                return Err(Failure::failed("follow a file: this server keeps no positions; it is of an older version"));
            }
            outcome.remarks.has_old_server = true;
            let whole = self.blocking(name, |options, progress| log.read_whole(options, &mut |done| progress.hashed(&done)));
            let (source, progress) = whole.await?;
            return Ok(send_source(&self.way, source, None, progress, &mut outcome.sent).await);
        };
        let (source, mut keeper) = self.read_on(name, log, known, outcome).await?;
        if is_first {
            outcome.sent.duplicates += keeper.ledger.entries();
        }
        let ended = send_source(&self.way, source, Some(&mut keeper), progress, &mut outcome.sent).await;
        if is_first {
            add_refusal_counts(&mut outcome.refused_earlier, keeper.ledger.refused_earlier());
        }
        outcome.remarks.lines_grown += ended.read.lines_grown;
        outcome.remarks.positions_forgotten += keeper.forgotten;
        Ok(ended)
    }

    /// Goes on from the position that is this log's, or begins it.
    async fn read_on(&self, name: &str, log: Box<LogSource>, known: Known, outcome: &mut Outcome) -> Result<Begun, Failure> {
        let positions = known.decode()?;
        let file = log.file_key(&known.names());
        let asked = positions.clone();
        let mut log = match self.blocking(name, move |_, _| log.read_on(&asked)).await?.0 {
            ReadOn::Known(index, source) => {
                let keeper = known.keeper(index, source.position(), positions[index].1.clone());
                return Ok((*source, keeper));
            }
            ReadOn::New(log) => log,
        };
        // A log that began later was not imported by such a program, and neither was a table of shards.
        let newest_ms = if self.options.mapping.is_of_shards() { 0 } else { self.unpositioned_ms().await? };
        if newest_ms > 0 && log.first_timestamp_ns().is_none_or(|ns| ns / 1_000_000 <= newest_ms) {
            let (position, back) = self.released(name, log).await?;
            log = back;
            match position {
                Some(position) => {
                    if let ReadOn::Known(_, source) = self.blocking(name, move |_, _| log.read_on(&[(position, KeptRefusals::default())])).await?.0 {
                        let keeper = known.new_keeper(file, source.position());
                        return Ok((*source, keeper));
                    }
                    return Err(Failure::failed(format!("read {name}: it changed while it was imported; repeat the import")));
                }
                // An id stands for one content, which the server then does not have.
                None if log.is_stream() => {}
                None => outcome.remarks.perhaps_shorter.push(name.to_owned()),
            }
        }
        let producer = self.new_producer(log.key());
        let (source, _) = self.blocking(name, move |_, _| log.read_all(producer)).await?;
        let keeper = known.new_keeper(file, source.position());
        Ok((source, keeper))
    }

    /// Whether a program that kept no positions imported a file that is known by its whole content: by the name that it gave to the producer.
    async fn is_released(&self, producer: &str) -> Result<bool, Failure> {
        Ok(self.unpositioned_ms().await? > 0 && self.producer(producer).await?.is_none_or(|known| known.sequence > 0))
    }

    /// When entries last came from such a program; 0: never.
    async fn unpositioned_ms(&self) -> Result<i64, Failure> {
        self.unpositioned_ms.get_or_try_init(|| self.ask_unpositioned_ms()).await.copied()
    }

    /// A server that can't tell takes entries from nobody else.
    async fn ask_unpositioned_ms(&self) -> Result<i64, Failure> {
        Ok(self.producer("").await?.map_or(i64::MAX, |known| known.hexadecimal_newest_ms))
    }

    /// How far such a program imported it, if it is unchanged since.
    async fn released(&self, name: &str, mut log: Box<LogSource>) -> Result<(Option<ReadPosition>, Box<LogSource>), Failure> {
        let read =
            move |_: &ImportOptions, progress: &mut Progress| log.released_producer(&mut |done| progress.hashed(&done)).map(|name| (name, log));
        let ((producer, mut log), _) = self.blocking(name, read).await?;
        let Some(known) = self.producer(&producer).await?.filter(|known| known.sequence > 0) else { return Ok((None, log)) };
        let read = move |_: &ImportOptions, _: &mut Progress| {
            // The last batch is sent once more: by its answer it is known where the entries are, so that the position can be kept.
            let settled = known.settled_sequence.min(known.sequence - 1);
            log.released_position(producer, known.sequence, settled).map(|position| (Some(position), log))
        };
        Ok(self.blocking(name, read).await?.0)
    }

    /// What the server knows of a producer. `None` where it is of a version that can't tell.
    async fn producer(&self, name: &str) -> Result<Option<GetProducerResponse>, Failure> {
        let request = GetProducerRequest { producer: name.to_owned() };
        let call = || {
            let (mut ingest, request) = (self.way.client.ingest(), request.clone());
            async move { ingest.get_producer(request).await }
        };
        match self.way.patience.until_answered(call).await {
            Ok(answer) => Ok(Some(answer)),
            Err(status) if status.code() == Code::Unimplemented => Ok(None),
            Err(status) => Err(Failure::from_status(&status)),
        }
    }

    /// A name that no producer had: the server forgets positions, but never a producer.
    fn new_producer(&self, log: &str) -> String {
        let number = self.producers.fetch_add(1, Ordering::Relaxed);
        format!("{PRODUCER_PREFIX}{log}-{}-{number:x}", self.run)
    }

    /// Does what reads files, aside.
    async fn blocking<T>(
        &self,
        name: &str,
        work: impl FnOnce(&ImportOptions, &mut Progress) -> Result<T, ImportError> + Send + 'static,
    ) -> Result<(T, Progress), Failure>
    where
        T: Send + 'static,
    {
        // Several bars at once would write over each other.
        let (mut progress, options) = (if self.follows { Progress::hidden() } else { Progress::new(name) }, self.options.clone());
        let done = tokio::task::spawn_blocking(move || work(&options, &mut progress).map(|done| (done, progress))).await;
        done.map_err(|error| Failure::failed(format!("read {name}: {error}")))?.map_err(|error| Failure::failed(error.to_string()))
    }
}
