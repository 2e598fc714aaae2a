//! Costs by kind of work and namespace. A namespace that is idle has no account. Pure.

use super::{Cost, WorkKind};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// An account is closed when nothing was booked to it for so long. Whoever reads more often than this misses nothing.
const IDLE: Duration = Duration::from_secs(15 * 60);

const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// 2^64 divided by the golden ratio: its multiples are spread evenly.
const PHASE_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// What the work of one process has cost. For each kind, `totals` is exactly the sum of `namespaces`, `closed` and `unassigned`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UsageReport {
    /// The pool of the process.
    pub pool: &'static str,
    /// Everything.
    pub totals: BTreeMap<WorkKind, Cost>,
    /// The open accounts, by kind and name.
    pub namespaces: Vec<NamespaceUsage>,
    /// What was on accounts when they were closed, after 15 idle minutes.
    pub closed: BTreeMap<WorkKind, Cost>,
    /// What was done for no namespace in particular.
    pub unassigned: BTreeMap<WorkKind, Cost>,
}

/// One account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamespaceUsage {
    /// Whose.
    pub namespace: String,
    /// For what.
    pub kind: WorkKind,
    /// Another number than at the last reading means that the account was closed and began at zero again.
    pub generation: u64,
    /// Since it was opened.
    pub cost: Cost,
}

struct Account {
    generation: u64,
    booked_at: Instant,
    cost: Cost,
    unbilled: Cost,
}

#[derive(Default)]
struct Book {
    accounts: BTreeMap<String, Account>,
    total: Cost,
    closed: Cost,
    unassigned: Cost,
    /// Of no open account.
    unbilled: Cost,
    phase: u64,
}

pub(super) struct Ledger {
    books: [Book; WorkKind::ALL.len()],
    swept_at: Instant,
    sweeps: u64,
    /// Queries that were stopped, by the code of the reason.
    pub(super) stopped: BTreeMap<&'static str, u64>,
}

impl Ledger {
    pub(super) fn new(now: Instant) -> Self {
        Self { books: Default::default(), swept_at: now, sweeps: 0, stopped: BTreeMap::new() }
    }

    /// Books a cost to namespaces, by their weights.
    pub(super) fn book(&mut self, kind: WorkKind, shares: &[(String, u64)], cost: Cost, now: Instant) {
        self.sweep(now);
        let book = &mut self.books[kind as usize];
        book.total += cost;
        if shares.is_empty() {
            book.unassigned += cost;
            book.unbilled += cost;
        }
        book.phase = book.phase.wrapping_add(PHASE_STEP);
        for ((name, _), cost) in shares.iter().zip(cost.split(shares.iter().map(|(_, weight)| *weight), book.phase)) {
            if let Some(account) = book.accounts.get_mut(name) {
                account.cost += cost;
                account.unbilled += cost;
                account.booked_at = now;
            } else {
                book.accounts.insert(name.clone(), Account { generation: self.sweeps, booked_at: now, cost, unbilled: cost });
            }
        }
    }

    pub(super) fn take_unbilled(&mut self) -> Vec<(String, WorkKind, Cost)> {
        let mut taken = Vec::new();
        for (kind, book) in WorkKind::ALL.into_iter().zip(&mut self.books) {
            let accounts = book.accounts.iter_mut().map(|(name, account)| (name.as_str(), &mut account.unbilled));
            let unbilled = accounts.chain([("", &mut book.unbilled)]).filter(|(_, cost)| **cost != Cost::default());
            taken.extend(unbilled.map(|(name, cost)| (name.to_owned(), kind, std::mem::take(cost))));
        }
        taken
    }

    fn sweep(&mut self, now: Instant) {
        if now.duration_since(self.swept_at) < SWEEP_EVERY {
            return;
        }
        (self.swept_at, self.sweeps) = (now, self.sweeps + 1);
        for book in &mut self.books {
            for (_, account) in book.accounts.extract_if(.., |_, account| now.duration_since(account.booked_at) >= IDLE) {
                book.closed += account.cost;
                book.unbilled += account.unbilled;
            }
        }
    }

    pub(super) fn report(&mut self, pool: &'static str, now: Instant) -> UsageReport {
        self.sweep(now);
        let books = || WorkKind::ALL.into_iter().zip(&self.books);
        let by_kind = |cost: fn(&Book) -> Cost| books().map(|(kind, book)| (kind, cost(book))).collect();
        let accounts = books().flat_map(|(kind, book)| {
            book.accounts.iter().map(move |(name, &Account { generation, cost, .. })| NamespaceUsage {
                namespace: name.clone(),
                kind,
                generation,
                cost,
            })
        });
        UsageReport {
            pool,
            totals: by_kind(|book| book.total),
            namespaces: accounts.collect(),
            closed: by_kind(|book| book.closed),
            unassigned: by_kind(|book| book.unassigned),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::usage::Resource::PutRequests;

    #[test]
    fn single_requests_are_shared_by_weight_and_idle_accounts_are_closed_without_a_loss() {
        let (start, put, kind) = (Instant::now(), Cost::of(PutRequests, 1), WorkKind::Ingest);
        let (mut ledger, shares) = (Ledger::new(start), [("bank".to_owned(), 1), ("shop".to_owned(), 9)]);
        (0..1_000).for_each(|_| ledger.book(kind, &shares, put, start));
        let before = ledger.report("pool", start).namespaces;
        assert!(before[0].cost[PutRequests].abs_diff(100) <= 2, "{before:?}");
        ledger.book(kind, &[], put, start);
        ledger.book(kind, &shares[..1], put, start + IDLE);
        let UsageReport { totals, namespaces, closed, unassigned, .. } = ledger.report("pool", start + IDLE);
        assert_eq!([totals, closed, unassigned].map(|costs| costs[&kind][PutRequests]), [1_002, 1_000, 1]);
        assert!(namespaces.len() == 1 && namespaces[0].cost == put && namespaces[0].generation != before[0].generation, "{namespaces:?}");
    }
}
