//! Records the entries and requests rejected in the last day, with sender and reason. Most senders discard
//! such responses, so the server also reports them in its status and in its log, with at most one line per
//! reason, sender and minute.
//!
//! A caller that can read a namespace sees its rejections. A rejection without a namespace is visible only to
//! its sender and to administrators of all namespaces. The records are held in bounded memory.

use axum::http::{HeaderMap, header};
use parking_lot::Mutex;
use siltstone_core::{AdministerScope, Clock, Principal, ReadScope, SharedSort};
use siltstone_format::manifest::is_namespace_name;
use siltstone_ingest::RejectedEntry;
use siltstone_proto::v1::RefusedEntries;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The reason for a request that cannot be parsed.
pub(super) const MALFORMED: &str = "request_malformed";

/// The maximum number of distinct combinations of reason and source.
const KEPT_MAX: usize = 200;

/// The maximum number of combinations from one request. The rest are counted by reason only.
const KEPT_OF_REQUEST: usize = 20;

/// A record expires this long after its last occurrence.
const KEPT_MS: i64 = 24 * 3_600_000;

const MINUTE_MS: i64 = 60_000;

/// The maximum number of log lines per minute across all senders.
const LINES_MAX: usize = 30;

/// The maximum number of characters in a sender-supplied text or a message.
const TEXT_MAX: usize = 400;

/// The recent rejections. Clones share state.
#[derive(Clone)]
pub(super) struct RejectionLog {
    kept: Arc<Mutex<RejectionLogState>>,
    clock: Arc<dyn Clock>,
}

#[derive(Default)]
struct RejectionLogState {
    records: Vec<RejectionRecord>,
    /// The times of the recent log lines.
    lines_ms: Vec<i64>,
}

/// A rejection and its repeats.
struct RejectionRecord {
    summary: RefusedEntries,
    /// When it was last logged. `unlogged` counts the entries or whole requests rejected since.
    logged_ms: Option<i64>,
    unlogged: u64,
}

/// The permissions of a caller that lists rejections.
pub(super) struct RejectionViewer<'a> {
    pub(super) reads: &'a ReadScope,
    pub(super) administers: &'a AdministerScope,
    /// The call restricts itself to some namespaces, so it may be made on behalf of another user.
    pub(super) is_narrowed: bool,
}

/// Returns the sender's user agent.
pub(super) fn agent_of(headers: &HeaderMap) -> &str {
    headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

impl RejectionLog {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { kept: Arc::default(), clock }
    }

    /// Records the rejected entries of a request.
    pub(super) fn note(&self, principal: &Principal, agent: &str, rejections: &[RejectedEntry]) {
        let mut groups: BTreeMap<(&str, &str, &str), (u64, &RejectedEntry)> = BTreeMap::new();
        for rejection in rejections {
            let (reason, namespace) = (rejection.reason.code(), rejection.namespace.as_str());
            let key = (
                reason,
                if is_namespace_name(namespace) { namespace } else { "" },
                rejection.deployment.as_str(),
            );
            let key = if groups.len() < KEPT_OF_REQUEST || groups.contains_key(&key) {
                key
            } else {
                (reason, "", "")
            };
            groups.entry(key).or_insert((0, rejection)).0 += 1;
        }
        // One time for the whole request, so that its groups are always listed in the same order.
        let now_ms = self.clock.now_ms();
        for ((reason, namespace, deployment), (entries, example)) in groups {
            self.add(
                now_ms,
                RefusedEntries {
                    reason: reason.to_owned(),
                    entries,
                    namespace: namespace.to_owned(),
                    principal: principal.0.clone(),
                    user_agent: plain(agent),
                    deployment: plain(deployment),
                    message: plain(&example.reason.to_string()),
                    ..RefusedEntries::default()
                },
            );
        }
    }

    /// Records the namespaces whose entries a limit rejected and whose sender will retry them. The entries
    /// are not counted, because they are not lost.
    pub(super) fn note_retried(&self, principal: &Principal, agent: &str, rejections: &[RejectedEntry]) {
        let mut examples = BTreeMap::new();
        rejections.iter().for_each(|rejection| _ = examples.insert(&rejection.namespace, &rejection.reason));
        for (namespace, reason) in examples.into_iter().take(KEPT_OF_REQUEST) {
            let new = RefusedEntries {
                reason: reason.code().to_owned(),
                namespace: namespace.clone(),
                principal: principal.0.clone(),
                user_agent: plain(agent),
                message: plain(&reason.to_string()),
                ..RefusedEntries::default()
            };
            self.add(self.clock.now_ms(), new);
        }
    }

    /// Records a request that was rejected as a whole.
    pub(super) fn note_request(
        &self,
        principal: Option<&Principal>,
        agent: &str,
        reason: &str,
        message: &str,
    ) {
        self.add(
            self.clock.now_ms(),
            RefusedEntries {
                reason: reason.to_owned(),
                principal: principal.map(|principal| principal.0.clone()).unwrap_or_default(),
                user_agent: plain(agent),
                message: plain(message),
                ..RefusedEntries::default()
            },
        );
    }

    fn add(&self, now_ms: i64, new: RefusedEntries) {
        if let Some((count, new)) = self.kept.lock().add(new, now_ms) {
            let RefusedEntries { reason, namespace, principal, user_agent, deployment, message, .. } = new;
            // The message can quote the request, to which no mask was applied.
            let message = if reason == MALFORMED { "see `siltstone status` for the cause" } else { &message };
            tracing::warn!(
                reason,
                count,
                principal,
                user_agent,
                deployment,
                namespace,
                message,
                "rejected data"
            );
        }
    }

    /// Returns the rejections of the last day.
    pub(super) fn recent(&self) -> Vec<RefusedEntries> {
        let since_ms = self.clock.now_ms() - KEPT_MS;
        self.kept
            .lock()
            .records
            .iter()
            .map(|known| &known.summary)
            .filter(|summary| summary.last_at_ms > since_ms)
            .cloned()
            .collect()
    }
}

/// Adds up the rejections that several indexers have in common, and sorts them, newest first.
pub(super) fn merged(mut all: Vec<RefusedEntries>) -> Vec<RefusedEntries> {
    all.shared_sort_by_key(|summary| Reverse(summary.last_at_ms));
    let mut positions = BTreeMap::new();
    let mut merged: Vec<RefusedEntries> = Vec::new();
    for summary in &all {
        let position = *positions.entry(key_of(summary)).or_insert(merged.len());
        match merged.get_mut(position) {
            Some(newer) => {
                newer.entries = newer.entries.saturating_add(summary.entries);
                newer.requests = newer.requests.saturating_add(summary.requests);
                newer.first_at_ms = newer.first_at_ms.min(summary.first_at_ms);
            }
            None => merged.push(summary.clone()),
        }
    }
    merged
}

impl RejectionLogState {
    /// Counts a rejection. If a log line is due, returns the number of similar rejections not logged yet.
    fn add(&mut self, new: RefusedEntries, now_ms: i64) -> Option<(u64, RefusedEntries)> {
        let at = self.records.iter().position(|known| key_of(&known.summary) == key_of(&new)).unwrap_or_else(
            || {
                self.make_room(now_ms);
                let summary = RefusedEntries { entries: 0, first_at_ms: now_ms, ..new.clone() };
                self.records.push(RejectionRecord { summary, logged_ms: None, unlogged: 0 });
                self.records.len() - 1
            },
        );
        let known = &mut self.records[at];
        known.summary.entries += new.entries;
        known.summary.requests += 1;
        known.summary.last_at_ms = now_ms;
        known.summary.message.clone_from(&new.message);
        known.unlogged += new.entries.max(1);

        let is_recent = |ms: &i64| now_ms - *ms < MINUTE_MS;
        let is_alike = |known: &RejectionRecord| {
            (&known.summary.reason, &known.summary.principal, &known.summary.user_agent)
                == (&new.reason, &new.principal, &new.user_agent)
        };
        self.lines_ms.retain(is_recent);
        let was_logged = self
            .records
            .iter()
            .any(|known| is_alike(known) && known.logged_ms.as_ref().is_some_and(is_recent));
        if was_logged || self.lines_ms.len() >= LINES_MAX {
            return None;
        }
        self.lines_ms.push(now_ms);
        self.records[at].logged_ms = Some(now_ms);
        let count = self
            .records
            .iter_mut()
            .filter(|known| is_alike(known))
            .map(|known| std::mem::take(&mut known.unlogged))
            .sum();
        Some((count, new))
    }

    /// Evicts expired records and, if still full, the oldest record of the sender with the most, so that one
    /// sender cannot displace others.
    fn make_room(&mut self, now_ms: i64) {
        self.records.retain(|known| now_ms - known.summary.last_at_ms < KEPT_MS);
        if self.records.len() < KEPT_MAX {
            return;
        }
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        self.records.iter().for_each(|known| *counts.entry(&known.summary.principal).or_default() += 1);
        let least = self.records.iter().enumerate().max_by_key(|(_, known)| {
            (counts[known.summary.principal.as_str()], Reverse(known.summary.last_at_ms))
        });
        if let Some(least) = least.map(|(at, _)| at) {
            self.records.swap_remove(least);
        }
    }
}

/// Rejections with the same key differ only in counts, times and message.
fn key_of(summary: &RefusedEntries) -> [&str; 5] {
    [&summary.reason, &summary.principal, &summary.user_agent, &summary.namespace, &summary.deployment]
}

impl RejectionViewer<'_> {
    pub(super) fn may_see(&self, summary: &RefusedEntries) -> bool {
        let is_own = !self.is_narrowed
            && !summary.principal.is_empty()
            && self.reads.principal().0 == summary.principal;
        is_own
            || self.administers.administers_all()
            || (!summary.namespace.is_empty() && self.reads.may_read(&summary.namespace))
    }
}

/// Truncates untrusted text and replaces its control characters.
fn plain(text: &str) -> String {
    text.chars().take(TEXT_MAX).map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{ManualClock, NamespaceSet};
    use siltstone_ingest::RejectReason;
    use std::collections::BTreeSet;

    struct ClockedLog {
        rejections: RejectionLog,
        clock: Arc<ManualClock>,
    }

    impl ClockedLog {
        fn new() -> Self {
            let clock = Arc::new(ManualClock::at_ns(1_700_000_000_000_000_000));
            Self { rejections: RejectionLog::new(clock.clone()), clock }
        }

        fn note(&self, principal: &str, agent: &str, namespaces: &[&str]) {
            let rejection = |(index, namespace): (usize, &&str)| {
                let reason = if namespace.is_empty() {
                    RejectReason::MissingNamespace
                } else {
                    RejectReason::UnknownNamespace((*namespace).to_owned())
                };
                RejectedEntry {
                    index,
                    reason,
                    namespace: (*namespace).to_owned(),
                    deployment: "web".to_owned(),
                    timestamp_ns: None,
                }
            };
            self.rejections.note(
                &Principal(principal.to_owned()),
                agent,
                &namespaces.iter().enumerate().map(rejection).collect::<Vec<_>>(),
            );
        }

        /// The rejections visible to a caller with these read and administer scopes.
        fn visible(
            &self,
            principal: &str,
            reads: &[&str],
            administers: NamespaceSet,
            is_narrowed: bool,
        ) -> Vec<(String, u64)> {
            let reads = NamespaceSet::Only(reads.iter().map(|name| (*name).to_owned()).collect());
            let reads = ReadScope::from_authenticator(Principal(principal.to_owned()), reads);
            let administers = AdministerScope::from_authenticator(reads.principal().clone(), administers);
            let viewer = RejectionViewer { reads: &reads, administers: &administers, is_narrowed };
            self.rejections
                .recent()
                .into_iter()
                .filter(|summary| viewer.may_see(summary))
                .map(|summary| (summary.namespace, summary.entries))
                .collect()
        }
    }

    fn nothing() -> NamespaceSet {
        NamespaceSet::Only(BTreeSet::new())
    }

    #[test]
    fn rejections_are_visible_to_namespace_readers_or_sender() {
        let log = ClockedLog::new();
        log.note("agent", "collector", &["", "", "shop"]);
        log.clock.advance_ns(1_000_000);
        log.note("other", "sdk", &["bank", "Not A Name", ""]);
        let visible = |principal, reads: &[&str]| log.visible(principal, reads, nothing(), false);
        assert_eq!(visible("alice", &["shop"]), [("shop".to_owned(), 1)]);
        assert_eq!(visible("alice", &[]), []);
        assert_eq!(visible("agent", &[]).len(), 2, "it was told before");
        assert_eq!(visible("agent", &["bank"]).len(), 3);
        assert_eq!(
            log.visible("agent", &["shop"], nothing(), true),
            [("shop".to_owned(), 1)],
            "a narrowed call may be made for somebody else"
        );
        assert_eq!(log.visible("admin", &[], NamespaceSet::All, false).len(), 5);
        assert_eq!(log.visible("admin", &[], NamespaceSet::Only(["bank".to_owned()].into()), false), []);
    }

    #[test]
    fn the_same_rejection_on_two_indexers_is_listed_once() {
        let summary = |namespace: &str, entries, first_at_ms, last_at_ms| RefusedEntries {
            namespace: namespace.to_owned(),
            entries,
            first_at_ms,
            last_at_ms,
            ..RefusedEntries::default()
        };
        assert_eq!(
            merged(vec![summary("shop", 1, 1, 2), summary("bank", 2, 3, 4), summary("shop", 4, 5, 6)]),
            [summary("shop", 5, 1, 6), summary("bank", 2, 3, 4)]
        );
    }

    #[test]
    fn whole_request_rejection_is_visible_to_sender_and_administrators() {
        let log = ClockedLog::new();
        log.rejections.note_request(
            Some(&Principal("agent".to_owned())),
            "collector",
            "request_too_large",
            "it has\u{1b}[31m 9 bytes",
        );
        log.rejections.note_request(None, "sdk", "request_unauthenticated", "no token");
        let all = NamespaceSet::All;
        assert_eq!(
            (log.visible("agent", &[], nothing(), false).len(), log.visible("", &[], nothing(), false).len()),
            (1, 0)
        );
        assert_eq!(log.visible("admin", &[], all, false).len(), 2);
        let summary = log.rejections.recent();
        let large = summary.iter().find(|summary| summary.reason == "request_too_large").expect("it is told");
        assert_eq!((large.requests, large.entries, large.message.as_str()), (1, 0, "it has [31m 9 bytes"));
    }

    #[test]
    fn log_is_throttled_per_reason_sender_and_minute() {
        let mut kept = RejectionLogState::default();
        let new = |reason: &str, agent: &str, deployment: &str| RefusedEntries {
            reason: reason.to_owned(),
            user_agent: agent.to_owned(),
            deployment: deployment.to_owned(),
            entries: 10,
            ..RefusedEntries::default()
        };
        let mut add = |new: RefusedEntries, now_ms| kept.add(new, now_ms).map(|(count, _)| count);
        assert_eq!(add(new("missing_namespace", "sdk", "web"), 0), Some(10));
        assert_eq!(add(new("missing_namespace", "sdk", "api"), 1), None);
        assert_eq!(add(new("missing_namespace", "sdk", "web"), 59_999), None);
        assert_eq!(add(new("not_allowed", "sdk", "web"), 59_999), Some(10));
        assert_eq!(add(new("missing_namespace", "collector", "web"), 59_999), Some(10));
        assert_eq!(add(new("missing_namespace", "sdk", "web"), 60_000), Some(30), "with what came meanwhile");
        let lines = (0..1_000)
            .filter(|number| add(new("not_allowed", &format!("agent {number}"), ""), 200_000).is_some())
            .count();
        assert_eq!(lines, LINES_MAX);
    }

    #[test]
    fn memory_is_bounded_and_senders_cannot_evict_others() {
        let log = ClockedLog::new();
        log.note("agent", "collector", &["shop"]);
        for number in 0..1_000 {
            log.clock.advance_ns(1_000_000);
            log.note("noise", &format!("agent {number}"), &[""]);
        }
        assert_eq!(log.visible("admin", &[], NamespaceSet::All, false).len(), KEPT_MAX);
        assert_eq!(log.visible("alice", &["shop"], nothing(), false), [("shop".to_owned(), 1)]);
        let many: Vec<_> = (0..1_000).map(|number| format!("n{number}")).collect();
        log.note("one", "collector", &many.iter().map(String::as_str).collect::<Vec<_>>());
        let visible = log.visible("one", &[], nothing(), false);
        assert_eq!(
            (visible.len(), visible.iter().map(|(_, entries)| entries).sum::<u64>()),
            (KEPT_OF_REQUEST + 1, 1_000),
            "all are counted"
        );
        log.clock.advance_ns(KEPT_MS * 1_000_000);
        assert_eq!(log.visible("admin", &[], NamespaceSet::All, false), []);
    }
}
