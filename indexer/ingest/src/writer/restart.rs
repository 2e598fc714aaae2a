//! A writer's new life, and what those hear who wait for the old one.
//!
//! The old epoch is fenced by the new one, so that nothing of it can come into existence later (EP-1). Most requests are known not to be there before
//! that. One whose commit was under way may be: its sender waits for the fence, and then hears what is true.

use super::{Message, OnItsWay, Waiting, Writer, written};
use crate::append::Appender;
use crate::error::IngestError;
use crate::flush::{Flushed, Progress};
use siltstone_core::{BatchId, ErrorKind};
use siltstone_format::manifest::{EpochOwner, Fate};
use siltstone_metadata_client::MetadataClientExt;
use tokio::time::Instant;

/// Requests whose batch may be committed.
pub(super) struct Doubted {
    pub(super) batch: BatchId,
    pub(super) waiting: Vec<Waiting>,
}

impl Writer {
    /// Begins a new life: what was not committed is gone, and its senders are told.
    pub(super) async fn restart(&mut self, cause: &IngestError, mut doubted: Vec<Doubted>) {
        let former = self.held.epoch();
        if let Some(times) = self.restarts.worth_a_line(&cause.to_string()) {
            tracing::error!(error = %cause, epoch = former.0, times, "the writer begins a new life");
        }
        self.rivals.look(&self.flusher.metadata.manifest(), &EpochOwner::Writer(self.config.writer), former);
        self.newest = None;
        for OnItsWay { batch, task, progress, waiting, closers } in std::mem::take(&mut self.on_its_way) {
            task.abort();
            // Until it has ended it may begin to commit. It may also have been done before it heard of this.
            if let Ok(Ok(flushed)) = task.await {
                self.acknowledge(waiting, closers, &flushed);
                continue;
            }
            match *progress.borrow() {
                Progress::Preparing => self.waiting.extend(waiting),
                Progress::Committing | Progress::Committed => doubted.push(Doubted { batch, waiting }),
            }
            self.closers.extend(closers);
        }
        self.appender = Appender::default();
        self.batch_ids = 0..0;
        self.keys.clear();
        let kind = match cause.kind() {
            kind @ (ErrorKind::Exhausted | ErrorKind::PermissionDenied) => kind,
            _ => ErrorKind::Unavailable,
        };
        let error = IngestError::Restarted { cause: format!("this failed: {cause}"), kind };
        self.answer_all(&error);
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
                // Without a group, or with nobody left who would be told, there is no need for a fence: the next process registers, and so fences.
                Err(error) if error.is_final() || self.inbox.is_closed() => return refuse(doubted, &unknown),
                Err(error) => {
                    tracing::warn!(%error, "register the writer");
                    // They do not wait for ever.
                    if begun.elapsed() >= self.config.patience.unknown_outcome_max() {
                        refuse(std::mem::take(&mut doubted), &unknown);
                    }
                    self.refuse_inbox();
                    tokio::time::sleep(self.config.patience.retry()).await;
                }
            }
        }
        // It holds the registration, so it holds whatever the former epoch has done.
        let manifest = self.flusher.metadata.manifest();
        for Doubted { batch, waiting } in doubted {
            let exists = matches!(manifest.batch_fate(former, batch), Fate::Named | Fate::Retired { .. });
            for Waiting { counts, key, reply, .. } in waiting {
                // Under a key, a repeat says what is new and what was there.
                let answer = match exists && key.is_none() {
                    true => Ok(written(&counts, None, &Flushed { token: manifest.token(), duplicates: Vec::new(), dropped: Vec::new() })),
                    false => Err(error.clone()),
                };
                let _ = reply.send(answer);
            }
        }
    }

    /// While the group is away, what came in before that was known is refused: nothing of it was begun.
    fn refuse_inbox(&mut self) {
        while let Some(error) = self.flusher.group.trouble() {
            match self.inbox.try_recv() {
                Ok(Message::Write(job)) => drop(job.reply.send(Err(error.into()))),
                Ok(Message::CloseAll(reply)) => drop(reply.send(Err(error.into()))),
                Ok(Message::Flush) => {}
                Err(_) => return,
            }
        }
    }

    /// Tells all whose entries are certainly not there.
    fn answer_all(&mut self, error: &IngestError) {
        self.waiting.drain(..).for_each(|waiting| drop(waiting.reply.send(Err(error.clone()))));
        self.closers.drain(..).for_each(|closer| drop(closer.send(Err(error.clone()))));
        self.parked.drain(..).for_each(|job| drop(job.reply.send(Err(error.clone()))));
    }
}

fn refuse(doubted: Vec<Doubted>, error: &IngestError) {
    doubted.into_iter().flat_map(|doubted| doubted.waiting).for_each(|waiting| drop(waiting.reply.send(Err(error.clone()))));
}
