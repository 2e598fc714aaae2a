//! The entry point of the write path: takes the entries of a request and returns a receipt.

use super::admit::{AdmittedEntry, IncomingEntry, WritePermissions, admit};
use super::append::{ClientBatch, command_bytes, with_digest};
use super::error::IngestError;
use super::flush::Flusher;
use super::forward::{self, Forwarder};
use super::group::GroupHealth;
use super::inbox::{AdmittedRequest, WriterInbox};
use super::pending_writes::PendingWrites;
use super::placement::writer_of;
use super::push::SlicePusher;
use super::receipt::{AcceptedPart, WriteReceipt};
use super::rejection::{RejectReason, RejectedEntry};
use super::router::WriteRouter;
use super::updates::{IdResolver, RowFinder};
use super::writer::{COMMAND_BYTES, WriteOutcome, Writer, WriterConfig, WriterParts};
use crate::discards::DiscardRecorder;
use crate::limits::{DeferNamespace, LimitError, SenderRetry};
use crate::masked_ids::encrypt_ids;
use crate::memory::WriteMemory;
use crate::metrics::IngestMetrics;
use crate::rules::{RequestRules, RuleCache, RuleCount};
use crate::tenants;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{BatchId, Clock, CommitToken, Entry, EntryVector, ErrorKind, NamespaceId, SharedSort};
use siltstone_format::command::{ClientKey, NAME_LEN_MAX, Rejection};
use siltstone_format::manifest::{
    DiscardCause, Manifest, ProducerKey, Retention, SEQUENCE_WINDOW, StorageVersion, is_namespace_name,
};
use siltstone_metadata_client::{ClientError, MetadataClient, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::keys;
use siltstone_runtime::memory::Reservation;
use siltstone_runtime::storage::StorageOutage;
use siltstone_runtime::usage::{UsageTracker, WorkKind};
use siltstone_store::ObjectKey;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// Ingest configuration.
#[derive(Clone, Copy, Debug)]
pub struct IngestConfig {
    /// Writer configuration.
    pub writer: WriterConfig,
    /// Whether writing to an unknown namespace creates it.
    pub auto_create_namespaces: bool,
    /// A request without a key is rejected if its response would take longer than this. The OpenTelemetry
    /// collector retries after 5 s and its SDKs after 10 s, which would create duplicates.
    pub response_timeout_ms: u64,
}

impl Default for IngestConfig {
    fn default() -> Self {
        Self { writer: WriterConfig::default(), auto_create_namespaces: false, response_timeout_ms: 4_000 }
    }
}

/// The idempotency key of a request, for exactly-once delivery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestKey {
    /// The producer's name.
    pub producer: String,
    /// Ascending from 1.
    pub sequence: u64,
    /// Whether the client guarantees that it never sends a sequence 64 or more ahead of an unacknowledged
    /// one. If so, a sequence that far behind the newest is a duplicate. Otherwise it cannot be checked and
    /// is an error.
    pub is_in_order: bool,
}

/// How a request is written.
#[derive(Default)]
pub struct WriteOptions<'a> {
    pub key: Option<RequestKey>,
    /// For a request without a key: nothing is stored if a request with this digest was stored recently.
    /// Before storage version 2, the digest is ignored.
    pub digest: Option<u128>,
    /// Whether to flush immediately, for the last request of a source.
    pub flush: bool,
    pub memory: WriteMemory,
    /// Set if the sender has a queue from which it retries the limited namespaces of a request.
    pub defer: Option<DeferNamespace<'a>>,
    /// The request's Loki tenant, unless tenants may share namespaces.
    pub exclusive_tenant: Option<&'a str>,
}

/// The ingest role of an indexer.
#[derive(Clone)]
pub struct Ingest {
    inner: Arc<Inner>,
}

/// The entries of a request for one namespace.
struct NamespaceEntries {
    namespace: NamespaceId,
    /// Its part of the receipt, if accepted.
    accepted: AcceptedPart,
    /// The positions of its entries in the request, with their timestamps.
    positions: Vec<(usize, i64)>,
}

/// The dimensions of the vector fields declared during this request.
type Dimensions = FxHashMap<(NamespaceId, String), u16>;

struct Inner {
    config: IngestConfig,
    metadata: Arc<dyn MetadataClient>,
    clock: Arc<dyn Clock>,
    inbox: Arc<WriterInbox>,
    router: WriteRouter,
    rules: RuleCache,
    discards: DiscardRecorder,
    counters: Arc<IngestMetrics>,
    usage: UsageTracker,
    /// The key of a batch that is never committed.
    spare_key: ObjectKey,
}

/// The maximum number of requests queued for the writer thread. Their bytes are bounded separately.
const INBOX_LEN: usize = 1_024;

/// The maximum size of a request, with bodies counted twice, regardless of the memory limit. Larger requests
/// must be split.
pub const REQUEST_BYTES_MAX: usize = 128 << 20;

impl Ingest {
    /// Returns the time of the clock that stamps entries.
    #[must_use]
    pub fn now_ns(&self) -> i64 {
        self.inner.clock.now_ns()
    }

    /// Registers a new epoch for the writer and starts its thread. The keeper renews the lease.
    ///
    /// # Errors
    /// [`IngestError::Metadata`] if the group is unreachable.
    pub async fn start(
        mut config: IngestConfig,
        retired_kept: Duration,
        runtime: &Runtime,
        counters: &Arc<IngestMetrics>,
        finder: Arc<dyn RowFinder>,
    ) -> Result<Self, IngestError> {
        let Runtime {
            store,
            storage,
            metadata,
            keeper,
            readers,
            memory,
            duplicate_writers,
            clock,
            cluster,
            usage,
            ..
        } = runtime;
        config.writer.writer = cluster.id().map_or(config.writer.writer, writer_of);
        let (store, metadata, keeper, live) =
            (store.clone(), metadata.clone(), keeper.clone(), readers.live.clone());
        let (duplicate_writers, clock) = (duplicate_writers.clone(), clock.clone());
        let retry_policy = config.writer.retry_policy;
        let held = keeper.hold(retry_policy.repeat(|| metadata.register_writer(config.writer.writer)).await?);
        let epoch = held.epoch();
        let spare = BatchId(retry_policy.repeat(|| metadata.allocate_ids(epoch, 1)).await?);
        let spare_key = keys::of_batch(&metadata.manifest(), epoch, spare);
        let group = GroupHealth::new(retry_policy.waited_out());
        let pusher = SlicePusher::new(cluster.clone());
        let ids = IdResolver { finder, metadata: metadata.clone(), retry_policy };
        let flusher = Flusher {
            store,
            metadata: metadata.clone(),
            live,
            pusher,
            retry_policy,
            storage: storage.clone(),
            group: group.clone(),
            ids: ids.clone(),
        };
        let (messages, inbox) = mpsc::channel(INBOX_LEN);
        let parts = WriterParts {
            flusher,
            clock: clock.clone(),
            keeper,
            held,
            duplicate_writers,
            inbox,
            runtime: tokio::runtime::Handle::current(),
            counters: counters.clone(),
        };
        let (writer, context) = (Writer::new(config.writer, parts), usage.background(WorkKind::Ingest));
        // A dedicated thread, because splitting a megabyte of bodies takes milliseconds, which is too long
        // for an async task.
        std::thread::Builder::new()
            .name("siltstone-writer".to_owned())
            .spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
                match runtime {
                    Ok(runtime) => runtime.block_on(context.scope(writer.run())),
                    Err(error) => tracing::error!(%error, "failed to start the writer's runtime"),
                }
            })
            .map_err(|_| IngestError::WriterFailed)?;
        let inbox = Arc::new(WriterInbox {
            messages,
            memory: memory.clone(),
            storage: storage.clone(),
            group,
            pace: PendingWrites::default(),
            ids,
            response_timeout: Duration::from_millis(config.response_timeout_ms),
        });
        forward::serve(cluster, inbox.clone(), metadata.clone());
        let forwarder = Forwarder {
            cluster: cluster.clone(),
            metadata: metadata.clone(),
            retry_policy,
            retired_kept,
            named_batches: Default::default(),
        };
        let router = WriteRouter::new(inbox.clone(), forwarder, counters.clone());
        if usage.metric_namespaces_max() == 0 {
            counters.limits.names.hide();
            counters.rule_names.hide();
        }
        Ok(Self {
            inner: Arc::new(Inner {
                config,
                discards: DiscardRecorder::start(metadata.clone()),
                metadata,
                clock,
                inbox,
                router,
                rules: RuleCache::default(),
                counters: counters.clone(),
                usage: usage.clone(),
                spare_key,
            }),
        })
    }

    /// Writes the entries of a request. Returns when the admitted entries are durable and visible.
    ///
    /// # Errors
    /// [`IngestError`]. No entry was acknowledged, and the whole request can be retried.
    pub async fn write<I>(
        &self,
        permissions: &WritePermissions,
        key: Option<RequestKey>,
        arrivals: I,
    ) -> Result<WriteReceipt, IngestError>
    where
        I: IntoIterator<Item = IncomingEntry>,
    {
        self.write_with(permissions, WriteOptions { key, ..WriteOptions::default() }, arrivals).await
    }

    /// Reserves the memory of a request before it is decoded. The caller expects to add `spare_bytes` to it.
    pub async fn reserve(&self, bytes: u64, spare_bytes: u64) -> Result<WriteMemory, IngestError> {
        WriteMemory::reserve(&self.inner.inbox.memory, bytes, spare_bytes).await
    }

    /// Records the entries among `rejections` that a limit rejected. Only the caller knows that their sender
    /// will not retry them.
    pub fn count_limited_as_dropped(&self, rejections: &[RejectedEntry]) {
        let limited = || rejections.iter().filter(|rejection| rejection.reason.limit().is_some());
        self.inner.counters.count_dropped(limited());
        let mut periods = FxHashMap::default();
        for RejectedEntry { namespace, reason, timestamp_ns, .. } in limited() {
            let Some(time_ns) = *timestamp_ns else { continue };
            let cause = match reason.limit() {
                Some(LimitError::Quota { .. }) => DiscardCause::Quota,
                _ => DiscardCause::RateLimit,
            };
            let (_, period) = periods.entry(namespace).or_insert((cause, (time_ns, time_ns)));
            *period = (period.0.min(time_ns), period.1.max(time_ns));
        }
        for (namespace, (cause, period)) in periods {
            self.inner.discards.note(namespace, cause, period);
        }
    }

    /// Like [`write`](Self::write), with all options.
    pub async fn write_with<I>(
        &self,
        permissions: &WritePermissions,
        options: WriteOptions<'_>,
        arrivals: I,
    ) -> Result<WriteReceipt, IngestError>
    where
        I: IntoIterator<Item = IncomingEntry>,
    {
        let context = self.inner.usage.begin(WorkKind::Ingest);
        let outcome = context.scope(self.take(permissions, options, arrivals)).await;
        context.share_among(
            outcome.iter().flat_map(|receipt| &receipt.parts).map(|part| (&part.namespace, part.body_bytes)),
        );
        self.inner.counters.learn(&outcome);
        outcome
    }

    async fn take<I>(
        &self,
        permissions: &WritePermissions,
        options: WriteOptions<'_>,
        arrivals: I,
    ) -> Result<WriteReceipt, IngestError>
    where
        I: IntoIterator<Item = IncomingEntry>,
    {
        let WriteOptions { key, digest, flush, memory, defer, exclusive_tenant } = options;
        let retry = match key {
            Some(_) => SenderRetry::Keyed,
            None => defer.map_or(SenderRetry::Whole, SenderRetry::Deferred),
        };
        let memory = memory.finish();
        let digest =
            digest.filter(|_| self.inner.metadata.manifest().storage_version() >= StorageVersion::V2);
        if let Some(key) = &key {
            check_key(key)?;
        }
        self.inner.inbox.check(key.is_some())?;
        let until = key.is_none().then(|| Instant::now() + self.inner.inbox.response_timeout);
        let mut rules = RequestRules::new(&self.inner.rules, self.inner.metadata.manifest());
        let (mut admitted, mut rejections) =
            admit(permissions, &mut rules, arrivals, self.inner.clock.now_ns())?;
        let sampled = rules.sampled();
        let dropped = rules.finish(&self.inner.counters);
        encrypt_ids(&*self.inner.metadata, &mut admitted).await?;
        let is_in_order = key.as_ref().is_none_or(|key| key.is_in_order);
        let key = key.map(|key| ClientKey {
            principal: permissions.writes.principal().0.clone(),
            producer: key.producer,
            sequence: key.sequence,
        });
        self.reject_existing_ids(&mut admitted, key.as_ref(), &mut rejections).await?;
        let (batches, mut parts) =
            self.route(admitted, key.as_ref(), exclusive_tenant, &mut rejections).await?;
        for (namespace, period) in sampled {
            self.inner.discards.note(&namespace, DiscardCause::Sampling, period);
        }
        let namespaces: Vec<_> = batches.iter().map(|batch| batch.namespace).collect();
        let check_known = || match &key {
            Some(key) if !is_in_order => self.check_known(key, &namespaces),
            _ => Ok(()),
        };
        check_known()?;
        let (batches, known) = self.without_known_duplicates(batches);
        if batches.is_empty() {
            rejections.shared_sort_by_key(|rejection| rejection.index);
            return Ok(WriteReceipt {
                token: known.as_ref().map(|known| known.token),
                accepted: 0,
                duplicates: known.map_or(0, |known| known.duplicates),
                dropped,
                rejections,
                parts: Vec::new(),
            });
        }
        let written_to: FxHashSet<&str> = parts.iter().map(|part| part.accepted.namespace.as_str()).collect();
        let omitted =
            rejections.iter().filter(|rejection| written_to.contains(rejection.namespace.as_str())).count();
        let batches = with_digest(batches, digest, omitted);
        let (written, limited) = self.hand_over(batches, flush, until, memory, retry).await?;
        if written.duplicates > 0 {
            // The manifest may have been stale during the earlier check.
            check_known()?;
        }
        let duplicates = written.duplicates + known.map_or(0, |known| known.duplicates);
        for part in &parts {
            let namespace = &part.accepted.namespace;
            let reason = match limited.iter().find(|(id, _)| *id == part.namespace) {
                Some((_, error)) => RejectReason::Limited(Arc::new(error.clone())),
                None if written.dropped.contains(&part.namespace) => {
                    RejectReason::NamespaceDropped(namespace.clone())
                }
                None => continue,
            };
            let rejection = |&(index, timestamp_ns): &(usize, i64)| RejectedEntry {
                index,
                timestamp_ns: Some(timestamp_ns),
                reason: reason.clone(),
                namespace: namespace.clone(),
                deployment: String::new(),
            };
            rejections.extend(part.positions.iter().map(rejection));
        }
        rejections.shared_sort_by_key(|rejection| rejection.index);
        parts.retain(|part| written.namespaces.contains(&part.namespace));
        let parts = parts.into_iter().map(|part| part.accepted).collect();
        Ok(WriteReceipt {
            token: Some(written.token),
            accepted: written.accepted,
            duplicates,
            dropped,
            rejections,
            parts,
        })
    }

    /// Returns the effects of a namespace's ingest rules on the requests that this member received.
    #[must_use]
    pub fn rule_counts(&self, namespace: &str) -> Vec<RuleCount> {
        self.inner.rules.counts(namespace)
    }

    /// A key that is never committed, for probing whether the store accepts writes.
    pub fn spare_key(&self) -> &ObjectKey {
        &self.inner.spare_key
    }

    /// Returns the object store or metadata group outage that currently blocks writes, if any.
    #[must_use]
    pub fn outage(&self) -> Option<StorageOutage> {
        self.inner.inbox.outage()
    }

    /// Closes every open chunk and waits until all earlier writes are committed.
    pub async fn close_all(&self) -> Result<CommitToken, IngestError> {
        self.inner.inbox.close_all().await
    }

    /// Rejects the inserts whose ids exist. Those of a repeated request are left to count as duplicates.
    async fn reject_existing_ids(
        &self,
        admitted: &mut Vec<(usize, AdmittedEntry)>,
        key: Option<&ClientKey>,
        rejections: &mut Vec<RejectedEntry>,
    ) -> Result<(), IngestError> {
        if !admitted.iter().any(|(_, admitted)| admitted.is_insert) {
            return Ok(());
        }
        let manifest = self.inner.metadata.manifest();
        let mut by_namespace: FxHashMap<&str, Vec<_>> = FxHashMap::default();
        for positioned in admitted.iter().filter(|(_, admitted)| admitted.has_id) {
            by_namespace.entry(positioned.1.entry.namespace.as_str()).or_default().push(positioned);
        }
        let mut conflicts = FxHashSet::default();
        for (name, entries) in by_namespace {
            let namespace = manifest.names.get(name);
            if !key.zip(namespace).is_some_and(|(key, id)| is_known_duplicate(&manifest, *id, key)) {
                conflicts.extend(self.inner.inbox.ids.conflicts(name, &entries).await?);
            }
        }
        for (index, rejected) in admitted.extract_if(.., |(index, _)| conflicts.contains(index)) {
            rejections.push(RejectedEntry::new(index, &rejected.entry, RejectReason::IdExists));
        }
        Ok(())
    }

    /// Groups entries by namespace. An unknown namespace is created, or its entries are rejected.
    async fn route(
        &self,
        admitted: Vec<(usize, AdmittedEntry)>,
        key: Option<&ClientKey>,
        tenant: Option<&str>,
        rejections: &mut Vec<RejectedEntry>,
    ) -> Result<(Vec<ClientBatch>, Vec<NamespaceEntries>), IngestError> {
        let (manifest, now_ns) = (self.inner.metadata.manifest(), self.inner.clock.now_ns());
        let mut batches: Vec<ClientBatch> = Vec::new();
        // The retention and cutoff of each batch. Entries that would expire immediately are rejected, so that
        // the sender knows.
        let mut kept: Vec<(Retention, i64)> = Vec::new();
        let mut dimensions = Dimensions::default();
        let mut parts: Vec<NamespaceEntries> = Vec::new();
        let mut places: FxHashMap<String, Result<usize, RejectReason>> = FxHashMap::default();
        let mut counts: FxHashMap<String, usize> = FxHashMap::default();
        for run in admitted.chunk_by(|(_, left), (_, right)| left.entry.namespace == right.entry.namespace) {
            *counts.entry(run[0].1.entry.namespace.to_string()).or_default() += run.len();
        }
        for (index, mut admitted) in admitted {
            if admitted.has_id && manifest.storage_version() < StorageVersion::V2 {
                rejections.push(RejectedEntry::new(index, &admitted.entry, RejectReason::IdUnsupported));
                continue;
            }
            // An older writer would replace a concurrent entry. With its id as a mere attribute, both remain.
            if admitted.is_insert && manifest.storage_version() < StorageVersion::V4 {
                (admitted.has_id, admitted.is_insert) = (false, false);
            }
            let name = admitted.entry.namespace.as_str();
            if !places.contains_key(name) {
                let place = match self.namespace_for(&manifest, name, tenant).await? {
                    Ok(namespace) => {
                        batches.push(ClientBatch {
                            namespace,
                            key: key.cloned(),
                            entries: Vec::with_capacity(counts[name]),
                        });
                        let retention = manifest.retention_of(name);
                        kept.push((
                            retention,
                            retention.ns().map_or(i64::MIN, |ns| now_ns.saturating_sub(ns)),
                        ));
                        let accepted = AcceptedPart { namespace: name.to_owned(), ..AcceptedPart::default() };
                        parts.push(NamespaceEntries { namespace, accepted, positions: Vec::new() });
                        Ok(batches.len() - 1)
                    }
                    Err(reason) => Err(reason),
                };
                places.insert(name.to_owned(), place);
            }
            match &places[name] {
                Ok(place) => {
                    let batch = &mut batches[*place];
                    let (retention, oldest_ns) = kept[*place];
                    if admitted.timestamp_ns < oldest_ns {
                        rejections.push(RejectedEntry::new(
                            index,
                            &admitted.entry,
                            RejectReason::OlderThanRetention(name.to_owned(), retention),
                        ));
                        continue;
                    }
                    if !admitted.entry.vectors.is_empty()
                        && let Some(reason) = self
                            .dimension_rejection_reason(
                                &manifest,
                                batch.namespace,
                                &admitted.entry,
                                &mut dimensions,
                            )
                            .await?
                    {
                        rejections.push(RejectedEntry::new(index, &admitted.entry, reason));
                        continue;
                    }
                    parts[*place].positions.push((index, admitted.timestamp_ns));
                    let part = &mut parts[*place].accepted;
                    part.entries += 1;
                    part.body_bytes += admitted.entry.body.len() as u64;
                    part.timestamps_observed += u64::from(admitted.flags.is_timestamp_observed());
                    batch.entries.push(admitted);
                }
                Err(reason) => rejections.push(RejectedEntry::new(index, &admitted.entry, reason.clone())),
            }
        }
        // All entries of a namespace may have been rejected.
        batches.retain(|batch| !batch.entries.is_empty());
        parts.retain(|part| part.accepted.entries > 0);
        Ok((batches, parts))
    }

    /// Checks vector dimensions. The first vector written to a field fixes its dimension in the namespace.
    /// New fields are declared here.
    async fn dimension_rejection_reason(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        entry: &Entry,
        dimensions: &mut Dimensions,
    ) -> Result<Option<RejectReason>, IngestError> {
        for EntryVector { field, values } in &entry.vectors {
            let known = manifest
                .namespace(namespace)
                .and_then(|namespace| namespace.vector_fields.get(field.as_str()));
            let known = known
                .map(|record| record.dimension)
                .or_else(|| dimensions.get(&(namespace, field.clone())).copied());
            let dimension = match known {
                Some(dimension) => dimension,
                None => {
                    let wanted = u16::try_from(values.len()).unwrap_or(u16::MAX);
                    match self.inner.metadata.declare_vector_field(namespace, field, wanted).await {
                        Ok(dimension) => _ = dimensions.insert((namespace, field.clone()), dimension),
                        Err(error) if error.kind() == ErrorKind::InvalidInput => {
                            return Ok(Some(RejectReason::TooManyVectorFields(field.clone())));
                        }
                        Err(ClientError::Rejected(Rejection::UnknownNamespace { .. })) => {
                            return Ok(Some(RejectReason::NamespaceDropped(entry.namespace.to_string())));
                        }
                        Err(error) => return Err(error.into()),
                    }
                    dimensions[&(namespace, field.clone())]
                }
            };
            if usize::from(dimension) != values.len() {
                return Ok(Some(RejectReason::VectorDimension(field.clone(), values.len(), dimension)));
            }
        }
        Ok(None)
    }

    /// Like `namespace_id`, and checks that the namespace is not another tenant's.
    async fn namespace_for(
        &self,
        manifest: &Manifest,
        name: &str,
        tenant: Option<&str>,
    ) -> Result<Result<NamespaceId, RejectReason>, IngestError> {
        let found = self.namespace_id(manifest, name).await?;
        if let (Ok(namespace), Some(tenant)) = (&found, tenant)
            && !tenants::claim(self.inner.metadata.as_ref(), *namespace, tenant).await?
        {
            return Ok(Err(RejectReason::OtherTenant(name.to_owned())));
        }
        Ok(found)
    }

    async fn namespace_id(
        &self,
        manifest: &Manifest,
        name: &str,
    ) -> Result<Result<NamespaceId, RejectReason>, IngestError> {
        if let Some(namespace) = manifest.namespace_by_name(name) {
            return Ok(Ok(namespace.id));
        }
        if !is_namespace_name(name) {
            let why = "expected 1 to 253 of a-z, 0-9, '-', '.', '_', a letter or digit at both ends, and an \
                       optional 'cluster/' prefix";
            return Ok(Err(RejectReason::InvalidNamespace(name.chars().take(64).collect(), why.to_owned())));
        }
        if !self.inner.config.auto_create_namespaces {
            return Ok(Err(RejectReason::UnknownNamespace(name.to_owned())));
        }
        Ok(Ok(self.inner.metadata.create_namespace(name).await?))
    }

    /// Checks that the sequence is within the deduplication window in each of these namespaces.
    fn check_known(&self, key: &ClientKey, namespaces: &[NamespaceId]) -> Result<(), IngestError> {
        let manifest = self.inner.metadata.manifest();
        let producer = ProducerKey { principal: key.principal.clone(), producer: key.producer.clone() };
        let states = namespaces.iter().filter_map(|id| manifest.namespace(*id)?.producers.get(&producer));
        match states.map(|state| state.last).find(|last| last.saturating_sub(key.sequence) >= SEQUENCE_WINDOW)
        {
            Some(newest) => Err(IngestError::TooFarBehind { sequence: key.sequence, newest }),
            None => Ok(()),
        }
    }

    /// Filters out batches that the manifest already knows as duplicates (AK-2). If the manifest is stale,
    /// the commit detects the rest.
    fn without_known_duplicates(
        &self,
        batches: Vec<ClientBatch>,
    ) -> (Vec<ClientBatch>, Option<WriteOutcome>) {
        let Some(key) = batches.iter().find_map(|batch| batch.key.clone()) else {
            return (batches, None);
        };
        let manifest = self.inner.metadata.manifest();
        let is_known = |batch: &ClientBatch| is_known_duplicate(&manifest, batch.namespace, &key);
        let (known, new): (Vec<_>, Vec<_>) = batches.into_iter().partition(is_known);
        let duplicates = known.iter().map(|batch| batch.entries.len() as u64).sum();
        (
            new,
            (!known.is_empty())
                .then(|| WriteOutcome { duplicates, ..WriteOutcome::nothing(manifest.token()) }),
        )
    }

    /// Sends entries to their writers before the deadline `until` and waits for the outcome.
    async fn hand_over(
        &self,
        batches: Vec<ClientBatch>,
        is_last: bool,
        until: Option<Instant>,
        memory: Option<Arc<Reservation>>,
        retry: SenderRetry<'_>,
    ) -> Result<(WriteOutcome, Vec<(NamespaceId, LimitError)>), IngestError> {
        if batches.iter().map(|batch| command_bytes(&batch.key)).sum::<usize>() > COMMAND_BYTES {
            return Err(IngestError::TooManyNamespaces { namespaces: batches.len() });
        }
        let delivery = AdmittedRequest {
            batches: batches.into_iter().map(Arc::new).collect(),
            is_urgent: is_last,
            until,
            memory,
        };
        match delivery.bytes() {
            bytes if bytes > REQUEST_BYTES_MAX => {
                Err(IngestError::TooLarge { bytes, bytes_max: REQUEST_BYTES_MAX })
            }
            _ => self.inner.router.write(delivery, retry).await,
        }
    }
}

fn is_known_duplicate(manifest: &Manifest, namespace: NamespaceId, key: &ClientKey) -> bool {
    let producer = ProducerKey { principal: key.principal.clone(), producer: key.producer.clone() };
    let state = manifest.namespace(namespace).and_then(|namespace| namespace.producers.get(&producer));
    state.is_some_and(|state| state.is_duplicate(key.sequence))
}

fn check_key(key: &RequestKey) -> Result<(), IngestError> {
    if key.producer.is_empty() || key.producer.len() > NAME_LEN_MAX {
        return Err(IngestError::Key { reason: "a producer name must have 1 to 1,024 bytes" });
    }
    if key.sequence == 0 {
        return Err(IngestError::Key { reason: "sequence numbers must start at 1" });
    }
    Ok(())
}
