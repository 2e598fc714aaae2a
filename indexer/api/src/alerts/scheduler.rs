//! Evaluates the rules of the namespaces that are placed on this process.
//!
//! A namespace's rules run one at a time, which bounds their cost. Two processes may briefly evaluate the
//! same rule: Alertmanager deduplicates the alerts, and only one that could store a change resolves any.

use super::alertmanager::{Alertmanager, PostedAlert};
use super::error::AlertError;
use super::evaluate::RuleWindow;
use super::rule::{Labels, Rule, SECOND_NS, fingerprint, shortened};
use super::service::owner_of;
use bytes::Bytes;
use futures::future::join_all;
use siltstone_core::{Clock, CommitIndex, Epoch};
use siltstone_format::manifest::AlertRecord;
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_render::time_text;
use siltstone_runtime::cluster::{Cluster, PeerMethod};
use siltstone_runtime::roles::Role;
use siltstone_search::native::SearchEngine;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

const TICK: Duration = Duration::from_millis(500);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Alerts are sent together, so a slow replica delays few evaluations.
const BATCH_TIME_MAX: Duration = Duration::from_secs(5);
const BATCH_RULES_MAX: usize = 32;

/// A window ends this long ago, or a quarter of its length, because shippers deliver entries late.
const DELAY_NS_MAX: i64 = 10 * SECOND_NS;

/// An alert stays valid long enough for a failover or a restart. It is sent again whether or not its rule
/// runs, and sooner after a failure.
const VALID_NS: i64 = 240 * SECOND_NS;
const RESEND_NS: i64 = 60 * SECOND_NS;
const RETRY_NS: i64 = 10 * SECOND_NS;

/// Leaves at least half of the default query slots to users.
const CONCURRENCY: usize = 8;
const SLOT_WAIT: Duration = Duration::from_secs(60);

const ERROR_BYTES_MAX: usize = 500;

pub(crate) struct Scheduler {
    pub(crate) engine: SearchEngine,
    pub(crate) metadata: Arc<dyn MetadataClient>,
    pub(crate) cluster: Cluster,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) destination: Arc<Alertmanager>,
    /// The address of the web UI.
    pub(crate) base_url: String,
}

/// What an evaluator remembers of a rule. The rest is in its record.
#[derive(Default)]
struct RuleRun {
    /// The interval of the last evaluation, and the time that it was scheduled for.
    last: Option<(i64, i64)>,
    /// When to repeat a failed evaluation, because a previous evaluator's alerts would expire otherwise.
    retry_ns: Option<i64>,
    retries: i64,
    firing: BTreeMap<u64, PostedAlert>,
    /// Not yet delivered, with the time at which each resolved.
    resolved: BTreeMap<u64, (PostedAlert, i64)>,
    send_ns: i64,
    delivery_error: Option<String>,
}

impl RuleRun {
    fn resolve(&mut self, now_ns: i64, is_gone: impl Fn(&u64) -> bool) {
        for (row, alert) in self.firing.extract_if(.., |row, _| is_gone(row)) {
            self.resolved.insert(row, (alert, now_ns));
            self.send_ns = i64::MIN;
        }
        self.resolved.retain(|row, (_, at_ns)| !self.firing.contains_key(row) && now_ns - *at_ns < VALID_NS);
    }

    fn has_alerts(&self) -> bool {
        !self.firing.is_empty() || !self.resolved.is_empty()
    }
}

impl Scheduler {
    pub(crate) async fn run(self) -> Infallible {
        self.cluster.serve(PeerMethod::EvaluatesAlerts, |_| Box::pin(async { Ok(Bytes::new()) }));
        let (scheduler, mut evaluators) = (Arc::new(self), BTreeSet::new());
        let slots = Arc::new(Semaphore::new(CONCURRENCY));
        let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<String, AbortHandle>::new());
        loop {
            let manifest = scheduler.metadata.manifest();
            let namespaces = BTreeSet::from_iter(manifest.alert_rules(None).iter().map(|rule| rule.0));
            if !namespaces.is_empty() {
                evaluators = scheduler.evaluators(&evaluators).await;
            }
            while tasks.try_join_next().is_some() {}
            running.retain(|_, task| !task.is_finished());
            for namespace in namespaces {
                // The first member for this key also holds the namespace's live rows.
                let key = manifest.names.get(namespace).map_or(0, |id| u64::from(id.0));
                let first = scheduler
                    .cluster
                    .ranked(Role::Search, key)
                    .into_iter()
                    .find(|member| evaluators.contains(&member.id));
                if first.is_none_or(|first| scheduler.cluster.is_me(&first)) {
                    let start = |name: &String| {
                        tasks.spawn(scheduler.clone().run_namespace(name.clone(), slots.clone()))
                    };
                    running.entry(namespace.to_owned()).or_insert_with_key(start);
                } else if let Some(task) = running.remove(namespace) {
                    task.abort();
                }
            }
            drop(manifest);
            sleep(TICK).await;
        }
    }

    /// During a rolling update, some members have no destination or predate alerts.
    async fn evaluators(&self, known: &BTreeSet<Epoch>) -> BTreeSet<Epoch> {
        let calls = self.cluster.members(Role::Search).into_iter().map(|member| async move {
            let call = self.cluster.call(&member, PeerMethod::EvaluatesAlerts, Bytes::new());
            let is_known = known.contains(&member.id) || self.cluster.is_me(&member);
            (is_known || matches!(timeout(CALL_TIMEOUT, call).await, Ok(Ok(_)))).then_some(member.id)
        });
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// Ends when the namespace has no rules.
    async fn run_namespace(self: Arc<Self>, namespace: String, slots: Arc<Semaphore>) {
        let mut runs: BTreeMap<String, RuleRun> = BTreeMap::new();
        loop {
            let (began, mut due) = (Instant::now(), self.due_rules(&namespace, &mut runs).into_iter());
            while began.elapsed() < BATCH_TIME_MAX
                && let Some((name, record, changed_at)) = due.next()
                && let Ok(_slot) = timeout(SLOT_WAIT, slots.acquire()).await
            {
                let rule = Rule {
                    namespace: namespace.clone(),
                    name: name.clone(),
                    definition: record.definition.clone(),
                };
                self.run_rule(&rule, record, changed_at, runs.entry(name).or_default()).await;
            }
            self.deliver(&mut runs).await;
            if runs.is_empty() {
                return;
            }
            if due.next().is_none() {
                sleep(TICK).await;
            }
        }
    }

    async fn deliver(&self, runs: &mut BTreeMap<String, RuleRun>) {
        let now_ns = self.clock.now_ns();
        let mut waiting =
            Vec::from_iter(runs.values_mut().filter(|run| run.has_alerts() && run.send_ns <= now_ns));
        let mut error = None;
        for runs in waiting.chunks_mut(BATCH_RULES_MAX) {
            let mut batch = Vec::new();
            for run in &*runs {
                batch.extend(run.firing.values().map(|alert| ending(alert, now_ns + VALID_NS)));
                batch.extend(run.resolved.values().map(|(alert, at_ns)| ending(alert, *at_ns)));
            }
            if error.is_none() {
                error = self.destination.send(&batch).await.err().map(|error| error.to_string());
            }
            for run in runs {
                run.resolved.retain(|_, _| error.is_some());
                run.send_ns = now_ns + if error.is_some() { RETRY_NS } else { RESEND_NS };
                run.delivery_error.clone_from(&error);
            }
        }
    }

    /// Returns the most overdue first, and resolves the alerts of deleted rules.
    fn due_rules(
        &self,
        namespace: &str,
        runs: &mut BTreeMap<String, RuleRun>,
    ) -> Vec<(String, AlertRecord, CommitIndex)> {
        let (manifest, now_ns) = (self.metadata.manifest(), self.clock.now_ns());
        let rules = manifest.alert_rules(Some(namespace));
        runs.retain(|name, run| {
            let is_deleted = rules.binary_search_by_key(&name.as_str(), |rule| rule.1).is_err();
            run.resolve(now_ns, |_| is_deleted);
            !is_deleted || run.has_alerts()
        });
        let mut due = BTreeMap::new();
        for (_, name, setting) in rules {
            let Ok(record) = AlertRecord::decode(&setting.value) else { continue };
            let (last, retry_ns) = runs.get(name).map_or((None, None), |run| (run.last, run.retry_ns));
            let due_ns = last
                .map_or(i64::MIN, |(_, last_ns)| last_ns.saturating_add(record.definition.every_ns))
                .min(retry_ns.unwrap_or(i64::MAX));
            // The clock may have been set back.
            if due_ns <= now_ns || last.is_some_and(|(_, last_ns)| last_ns > now_ns) {
                due.insert((due_ns, name), (name.to_owned(), record, setting.changed_at));
            }
        }
        due.into_values().collect()
    }

    /// If the evaluation fails, the firing alerts keep firing.
    async fn run_rule(&self, rule: &Rule, stored: AlertRecord, changed_at: CommitIndex, run: &mut RuleRun) {
        let (now_ns, every_ns) = (self.clock.now_ns(), rule.definition.every_ns.max(SECOND_NS));
        // Each rule has its own phase, which spreads the load and is the same on every indexer.
        let phase_ns = (fingerprint(&rule.labels()) % every_ns.unsigned_abs()) as i64;
        let slot_ns = now_ns - (now_ns - phase_ns).rem_euclid(every_ns);
        let last = run.last.replace((every_ns, slot_ns)).filter(|(interval_ns, _)| *interval_ns == every_ns);
        let missed = last.map_or(0, |(_, last_ns)| ((slot_ns - last_ns) / every_ns - 1).max(0));
        let end_ns = slot_ns - DELAY_NS_MAX.min(rule.definition.window_ns / 4);
        let window = RuleWindow { engine: &self.engine, rule, end_ns };

        let mut record = stored.clone();
        let found = self.firing_alerts(&window, &mut record).await;
        let is_evaluated = found.is_ok();
        let late =
            (missed > 1).then(|| "evaluations were missed: the namespace's rules take too long".to_owned());
        if let Some(error) =
            found.as_ref().err().map(ToString::to_string).or(run.delivery_error.take()).or(late)
        {
            record.error = shortened(&error, ERROR_BYTES_MAX);
        }
        run.firing.extend(found.unwrap_or_default());
        let is_unsent =
            record.active.iter().any(|(row, alert)| alert.is_firing && !run.firing.contains_key(row));
        run.retries = if is_unsent { run.retries + 1 } else { 0 };
        run.retry_ns =
            (1..=VALID_NS / RETRY_NS).contains(&run.retries).then(|| self.clock.now_ns() + RETRY_NS);
        let is_stored = record == stored || self.store(rule, &record, changed_at).await;
        run.resolve(now_ns, |row| is_stored && !record.active.contains_key(row));
        run.send_ns = i64::MIN;
        let mut counts = self.destination.counts.lock();
        counts.evaluations[usize::from(!is_evaluated || !is_stored)] += 1;
        counts.missed_evaluations += missed.unsigned_abs();
    }

    /// Evaluates a window and updates the state in `record`.
    async fn firing_alerts(
        &self,
        window: &RuleWindow<'_>,
        record: &mut AlertRecord,
    ) -> Result<Vec<(u64, PostedAlert)>, AlertError> {
        let (manifest, namespace) = (self.metadata.manifest(), &window.rule.namespace);
        if let Some(uid) = record.owner.as_mut().filter(|uid| !manifest.is_owner_or_heir_of(namespace, uid)) {
            // Otherwise a later heir of the current owner would get this rule.
            uid.clear();
            record.active.clear();
            return Err(AlertError::FormerOwner);
        }
        record.owner = owner_of(&manifest, namespace);
        drop(manifest);
        let mut found = window.evaluate(&record.active).await?;
        (record.active, record.error) = (found.active, found.warning.unwrap_or_default());
        found.rows.retain(|row, _| record.active[row].is_firing);
        window.add_samples(&mut found.rows).await;
        let alerts = found.rows.into_iter().map(|(fingerprint, row)| {
            let since_ns = record.active[&fingerprint].since_ns;
            let link = window.link(&self.base_url, &row, since_ns);
            let alert = PostedAlert {
                labels: row.labels,
                annotations: Labels::from_iter(
                    row.annotations.into_iter().chain([("link".to_owned(), link.clone())]),
                ),
                starts_at: time_text(since_ns, 3),
                ends_at: String::new(),
                generator_url: link,
            };
            (fingerprint, alert)
        });
        Ok(alerts.collect())
    }

    async fn store(&self, rule: &Rule, record: &AlertRecord, changed_at: CommitIndex) -> bool {
        let (key, Ok(value)) = (AlertRecord::key(&rule.namespace, &rule.name), record.encode()) else {
            return false;
        };
        matches!(
            timeout(CALL_TIMEOUT, self.metadata.put_setting(&key, Some(value), Some(changed_at))).await,
            Ok(Ok(_))
        )
    }
}

fn ending(alert: &PostedAlert, at_ns: i64) -> PostedAlert {
    PostedAlert { ends_at: time_text(at_ns, 3), ..alert.clone() }
}
