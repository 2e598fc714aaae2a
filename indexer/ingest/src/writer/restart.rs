//! Restarts a writer in a new epoch and responds to the requests of the old one.
//!
//! The new epoch fences the old one, so nothing from it can be committed later (EP-1). Most requests are
//! already known to have failed. A request whose commit was in progress waits for the fence and then gets its
//! actual outcome.

use super::{AppendedRequest, InFlightFlush, Writer, WriterMessage, written};
use crate::append::Appender;
use crate::error::IngestError;
use crate::flush::{FlushProgress, FlushResult};
use siltstone_core::{BatchId, ErrorKind};
use siltstone_format::manifest::{EpochOwner, GcStatus};
use siltstone_metadata_client::MetadataClientExt;
use tokio::time::Instant;

/// Requests whose batch may have been committed.
pub(super) struct InDoubtBatch {
    pub(super) batch: BatchId,
    pub(super) waiting: Vec<AppendedRequest>,
}

impl Writer {
    /// Starts a new epoch. Uncommitted entries are discarded, and their senders get an error.
    pub(super) async fn restart(&mut self, cause: &IngestError, mut doubted: Vec<InDoubtBatch>) {
        let former = self.held.epoch();
        if let Some(times) = self.restarts.should_log(&cause.to_string()) {
            tracing::error!(error = %cause, epoch = former.0, times, "restarting the writer in a new epoch");
        }
        self.duplicate_writers.observe(
            &self.flusher.metadata.manifest(),
            &EpochOwner::Writer(self.config.writer),
            former,
        );
        self.newest = None;
        for InFlightFlush { batch, task, progress, waiting, closers } in std::mem::take(&mut self.on_its_way)
        {
            task.abort();
            // The task can start committing until it has stopped, and may have finished before the abort.
            if let Ok(Ok(flushed)) = task.await {
                self.acknowledge(waiting, closers, &flushed);
                continue;
            }
            match *progress.borrow() {
                FlushProgress::Preparing => self.waiting.extend(waiting),
                FlushProgress::Committing | FlushProgress::Committed => {
                    doubted.push(InDoubtBatch { batch, waiting })
                }
            }
            self.closers.extend(closers);
        }
        self.appender = Appender::new(self.config.chunks);
        self.batch_ids = 0..0;
        self.keys.clear();
        let kind = match cause.kind() {
            kind @ (ErrorKind::Exhausted | ErrorKind::PermissionDenied) => kind,
            _ => ErrorKind::Unavailable,
        };
        let error = IngestError::Restarted { cause: cause.to_string(), kind };
        self.fail_all(&error);
        let unknown = IngestError::OutcomeUnknown { cause: cause.to_string() };
        let begun = Instant::now();
        loop {
            let registered = self.flusher.metadata.register_writer(self.config.writer).await;
            self.flusher.group.learn(&registered);
            match registered {
                Ok(epoch) => {
                    self.held = self.keeper.hold(epoch);
                    break;
                }
                // No fence is needed if the group is gone or no senders remain. The next process fences the
                // epoch when it registers.
                Err(error) if error.is_final() || self.inbox.is_closed() => return reject(doubted, &unknown),
                Err(error) => {
                    tracing::warn!(%error, "failed to register the writer");
                    // In-doubt requests do not wait forever.
                    if begun.elapsed() >= self.config.retry_policy.unknown_outcome_max() {
                        reject(std::mem::take(&mut doubted), &unknown);
                    }
                    self.reject_queued();
                    tokio::time::sleep(self.config.retry_policy.retry()).await;
                }
            }
        }
        // This manifest includes the registration, and therefore everything that the previous epoch
        // committed.
        let manifest = self.flusher.metadata.manifest();
        for InDoubtBatch { batch, waiting } in doubted {
            let exists =
                matches!(manifest.batch_fate(former, batch), GcStatus::Named | GcStatus::Retired { .. });
            for AppendedRequest { counts, key, reply, .. } in waiting {
                // A request with a key gets an error, and its retry reports which entries are new and which
                // are duplicates.
                let result = match exists && key.is_none() {
                    true => Ok(written(
                        &counts,
                        None,
                        &FlushResult { token: manifest.token(), duplicates: Vec::new(), dropped: Vec::new() },
                    )),
                    false => Err(error.clone()),
                };
                let _ = reply.send(result);
            }
        }
    }

    /// While the group is unavailable, rejects the requests queued before the outage was detected. None of
    /// them has started.
    fn reject_queued(&mut self) {
        while let Some(error) = self.flusher.group.outage() {
            match self.inbox.try_recv() {
                Ok(WriterMessage::Write(job)) => drop(job.reply.send(Err(error.into()))),
                Ok(WriterMessage::CloseAll(reply)) => drop(reply.send(Err(error.into()))),
                Ok(WriterMessage::Flush) => {}
                Err(_) => return,
            }
        }
    }

    /// Fails all requests whose entries are definitely not stored.
    fn fail_all(&mut self, error: &IngestError) {
        self.waiting.drain(..).for_each(|waiting| drop(waiting.reply.send(Err(error.clone()))));
        self.closers.drain(..).for_each(|closer| drop(closer.send(Err(error.clone()))));
        self.parked.drain(..).for_each(|job| drop(job.reply.send(Err(error.clone()))));
    }
}

fn reject(doubted: Vec<InDoubtBatch>, error: &IngestError) {
    doubted
        .into_iter()
        .flat_map(|doubted| doubted.waiting)
        .for_each(|waiting| drop(waiting.reply.send(Err(error.clone()))));
}
