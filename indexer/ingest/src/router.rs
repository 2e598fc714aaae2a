//! Splits a request among the writers of its namespaces and fails over to others. The last resort is the
//! local writer, since any writer can accept any namespace.
//!
//! Not handled here: the number of writers per namespace (`placement`), and whether a failed forward can be
//! retried (`forward`).

use super::append::ClientBatch;
use super::error::IngestError;
use super::forward::{FORWARD_BYTES_MAX, ForwardError, Forwarder};
use super::inbox::{AdmittedRequest, WriterInbox};
use super::placement::{WriterCounts, choose};
use super::writer::WriteOutcome;
use crate::limits::{Admission, Hold, LimitError, SenderRetry, WriteLimiter};
use crate::metrics::IngestMetrics;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use siltstone_core::{Epoch, ErrorKind, NamespaceId};
use siltstone_format::manifest::{LimitLevel, LimitTarget};
use siltstone_runtime::assignment::candidates;
use siltstone_runtime::cluster::Member;
use siltstone_runtime::roles::Role;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// After this many members have failed, the rest of the request is written locally.
const FAILED_MEMBERS_MAX: usize = 2;

/// Routes entries to writers.
pub(super) struct WriteRouter {
    inbox: Arc<WriterInbox>,
    forwarder: Forwarder,
    limiter: WriteLimiter,
    counters: Arc<IngestMetrics>,
    writers: Mutex<WriterCounts>,
}

/// The outcome of one writer's part of a request.
enum Attempt {
    Written(WriteOutcome),
    /// This member did not accept the part, and it can be sent to another.
    Resend(Epoch, AdmittedRequest),
    /// The local writer did not accept the part, but may later.
    Rejected(IngestError, AdmittedRequest),
    Failed(IngestError),
}

impl WriteRouter {
    pub(super) fn new(inbox: Arc<WriterInbox>, forwarder: Forwarder, counters: Arc<IngestMetrics>) -> Self {
        let limiter = WriteLimiter::start(forwarder.cluster.clone(), inbox.memory.clone(), counters.clone());
        Self { inbox, forwarder, limiter, counters, writers: Mutex::default() }
    }

    /// Also returns the namespaces that their own limits rejected.
    pub(super) async fn write(
        &self,
        delivery: AdmittedRequest,
        retry: SenderRetry<'_>,
    ) -> Result<(WriteOutcome, Vec<(NamespaceId, LimitError)>), IngestError> {
        let (until, bytes) = (delivery.until, delivery.memory.as_ref().map_or(0, |memory| memory.bytes()));
        let mut parts = self.split(delivery, &[]);
        let mut batches = Vec::new();
        for (to, part) in &parts {
            batches.extend(part.batches.iter().map(|batch| (to.as_ref(), &**batch)));
        }
        let manifest = self.forwarder.metadata.manifest();
        let Admission { rejected, hold } = self
            .limiter
            .admit(manifest, batches, bytes, retry, |target| self.add_shard_if_full(target))
            .await?;
        let is_held = |batch: &mut Arc<ClientBatch>| {
            hold.as_ref().is_some_and(|hold| hold.namespaces.contains(&batch.namespace))
        };
        let mut held = Vec::new();
        for (to, part) in &mut parts {
            part.batches.retain(|batch| rejected.iter().all(|(namespace, _)| *namespace != batch.namespace));
            let batches: Vec<_> = part.batches.extract_if(.., is_held).collect();
            held.push((to.clone(), AdmittedRequest { batches, ..part.clone() }, hold.as_ref()));
        }
        let parts = parts.into_iter().map(|(to, part)| (to, part, None)).chain(held);
        let parts = parts.filter(|(_, part, _)| !part.batches.is_empty()).collect();
        Ok((self.write_parts(parts, until).await?, rejected))
    }

    async fn write_parts(
        &self,
        mut parts: Vec<(Option<Member>, AdmittedRequest, Option<&Hold>)>,
        until: Option<Instant>,
    ) -> Result<WriteOutcome, IngestError> {
        // Without a copy for a retry, the writer frees the entries when it has appended them.
        if let [(None, _, None)] = parts.as_slice() {
            return self.inbox.write(parts.remove(0).1, None).await;
        }
        let mut written = WriteOutcome::nothing(self.forwarder.metadata.manifest().token());
        let (mut failed_members, mut rejected, mut failure) = (Vec::new(), Vec::new(), None::<IngestError>);
        let mut attempts = FuturesUnordered::new();
        for (to, part, hold) in parts {
            attempts.push(self.attempt(to, part, hold.map(|hold| hold.wait)));
        }
        while let Some(outcome) = attempts.next().await {
            match outcome {
                Attempt::Written(part) => written.add(part),
                Attempt::Resend(member, part) => {
                    failed_members.push(member);
                    for (to, part) in self.split(part, &failed_members) {
                        attempts.push(self.attempt(to, part, None));
                    }
                }
                Attempt::Rejected(error, part) => rejected.push((error, part)),
                // If the outcome of one part is unknown, so is that of the request.
                Attempt::Failed(error) => {
                    failure = failure.filter(|first| first.kind() == ErrorKind::Unknown).or(Some(error))
                }
            }
        }
        let (errors, parts): (Vec<_>, Vec<_>) = rejected.into_iter().unzip();
        // Only requests without a key have a deadline, and only they are harmed by a partial write.
        let Some(until) = until.filter(|_| written.accepted > 0) else {
            return failure.or(errors.into_iter().next()).map_or(Ok(written), Err);
        };
        let rest = match failure {
            Some(error) => Err(error),
            None if parts.is_empty() => return Ok(written),
            None => self.write_rest(parts, until).await,
        };
        let accepted = written.accepted;
        written.add(rest.map_err(|error| IngestError::MaybeWritten {
            cause: format!("{accepted} were stored, and the rest failed: {error}"),
        })?);
        Ok(written)
    }

    /// A shard limit protects one writer, so a namespace that reaches it gets another.
    fn add_shard_if_full(&self, target: &LimitTarget) {
        if target.level == LimitLevel::Shard
            && let Some(namespace) = self.forwarder.metadata.manifest().names.get(target.namespace.as_str())
        {
            self.writers.lock().note_full_shard(
                *namespace,
                self.forwarder.cluster.members(Role::Ingest).len(),
                Instant::now(),
            );
        }
    }

    /// An error would make the sender repeat the stored part, so the rest is retried for twice the usual
    /// timeout.
    async fn write_rest(
        &self,
        parts: Vec<AdmittedRequest>,
        until: Instant,
    ) -> Result<WriteOutcome, IngestError> {
        let until = until + self.inbox.response_timeout;
        let memory = parts.first().and_then(|part| part.memory.clone());
        let batches = parts.into_iter().flat_map(|part| part.batches).collect();
        let rest = AdmittedRequest { batches, is_urgent: false, until: Some(until), memory };
        loop {
            match self.inbox.write(rest.clone(), None).await {
                Err(error) if is_passing(&error) && Instant::now() < until => {
                    tokio::time::sleep(self.forwarder.retry_policy.retry()).await
                }
                outcome => return outcome,
            }
        }
    }

    /// Splits a delivery by target member. `None` is the local writer.
    fn split(&self, delivery: AdmittedRequest, failed: &[Epoch]) -> Vec<(Option<Member>, AdmittedRequest)> {
        let Some(me) = self.forwarder.cluster.id().filter(|_| failed.len() < FAILED_MEMBERS_MAX) else {
            return vec![(None, delivery)];
        };
        let (manifest, now) = (self.forwarder.metadata.manifest(), Instant::now());
        let AdmittedRequest { batches, is_urgent, until, memory } = delivery;
        let mut parts = BTreeMap::new();
        for batch in batches {
            let members = candidates(&self.forwarder.cluster, Role::Ingest, batch.namespace);
            // Writers that commit ids to the same namespace conflict, and must repeat their lookups.
            let count =
                if batch.has_ids() { 1 } else { self.writers.lock().of(&manifest, batch.namespace, now) };
            let writers: Vec<Epoch> = members
                .iter()
                .map(|member| member.id)
                .filter(|id| !failed.contains(id))
                .take(count)
                .collect();
            let turn = self.writers.lock().next_turn(batch.namespace);
            let chosen = choose(&writers, me, batch.key.as_ref(), turn);
            let to = members.into_iter().find(|member| member.id == chosen && chosen != me);
            parts
                .entry(chosen)
                .or_insert_with(|| {
                    (to, AdmittedRequest { batches: Vec::new(), is_urgent, until, memory: memory.clone() })
                })
                .1
                .batches
                .push(batch);
        }
        parts
            .into_values()
            .map(|(to, part)| (to.filter(|_| part.bytes() <= FORWARD_BYTES_MAX), part))
            .collect()
    }

    async fn attempt(&self, to: Option<Member>, part: AdmittedRequest, wait: Option<Duration>) -> Attempt {
        if let Some(wait) = wait {
            tokio::time::sleep(wait).await;
        }
        let Some(to) = to else {
            return match self.inbox.write(part.clone(), None).await {
                Ok(written) => Attempt::Written(written),
                Err(error) if is_passing(&error) => Attempt::Rejected(error, part),
                Err(error) => Attempt::Failed(error),
            };
        };
        let (result, attempt) = match self.forwarder.forward(&to, &part).await {
            Ok(written) => ("written", Attempt::Written(written)),
            Err(ForwardError::Resend(cause)) => {
                tracing::debug!(
                    member = &*to.address,
                    cause,
                    "resending forwarded entries to another writer"
                );
                ("resent", Attempt::Resend(to.id, part))
            }
            Err(ForwardError::Unknown(cause)) => {
                ("unknown", Attempt::Failed(IngestError::MaybeWritten { cause }))
            }
        };
        self.counters.forwarded(result);
        attempt
    }
}

/// Whether the error is transient and the writer has definitely not stored the entries.
fn is_passing(error: &IngestError) -> bool {
    error.kind() == ErrorKind::Unavailable && !matches!(error, IngestError::WriterFailed)
}
