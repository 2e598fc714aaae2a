//! Costs by kind of work and namespace. An idle namespace has no account.

use super::{WorkCost, WorkKind};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// An account is closed after this long without activity. A reader that polls more often misses nothing.
const IDLE: Duration = Duration::from_secs(15 * 60);

const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// 2^64 divided by the golden ratio: its multiples are spread evenly.
const PHASE_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// The costs of consecutive work with the same list of at least this many namespaces are split together.
const SUMMED_SHARES_MIN: usize = 8;

/// The namespaces that pay for some work, each with a weight.
pub type Shares = Arc<[(String, u64)]>;

/// The usage of one process. For each kind, `totals` is exactly the sum of `namespaces`, `closed` and
/// `unassigned`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UsageReport {
    /// The pool of the process.
    pub pool: &'static str,
    /// Everything.
    pub totals: BTreeMap<WorkKind, WorkCost>,
    /// The open accounts, by kind and name.
    pub namespaces: Vec<NamespaceUsage>,
    /// The final usage of accounts that were closed after 15 idle minutes.
    pub closed: BTreeMap<WorkKind, WorkCost>,
    /// Usage not attributed to a namespace.
    pub unassigned: BTreeMap<WorkKind, WorkCost>,
}

/// One account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamespaceUsage {
    /// The namespace.
    pub namespace: String,
    /// The kind of work.
    pub kind: WorkKind,
    /// Changes when the account is closed and restarts at zero.
    pub generation: u64,
    /// The usage since the account was opened.
    pub cost: WorkCost,
}

struct Account {
    generation: u64,
    booked_at: Instant,
    cost: WorkCost,
    unbilled: WorkCost,
}

#[derive(Default)]
struct Book {
    accounts: BTreeMap<String, Account>,
    total: WorkCost,
    closed: WorkCost,
    unassigned: WorkCost,
    /// Unbilled usage that belongs to no open account.
    unbilled: WorkCost,
    phase: u64,
}

pub(super) struct Ledger {
    books: [Book; WorkKind::ALL.len()],
    /// A cost that is not split among its namespaces yet.
    summed: Option<(WorkKind, Shares, WorkCost, Instant)>,
    swept_at: Instant,
    sweeps: u64,
    /// The number of stopped queries, by reason code.
    pub(super) stopped: BTreeMap<&'static str, u64>,
    /// Unbilled CPU time by namespace and named index. It is also in the namespace's account.
    pub(super) index_cpu_ns: BTreeMap<(String, String), u64>,
}

impl Ledger {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            books: Default::default(),
            summed: None,
            swept_at: now,
            sweeps: 0,
            stopped: BTreeMap::new(),
            index_cpu_ns: BTreeMap::new(),
        }
    }

    /// Like [`book`](Self::book), but repeated queries of many namespaces do not update every account.
    pub(super) fn book_shared(&mut self, kind: WorkKind, shares: &Shares, cost: WorkCost, now: Instant) {
        match &mut self.summed {
            _ if shares.len() < SUMMED_SHARES_MIN => self.book(kind, shares, cost, now),
            Some((other_kind, other, sum, at)) if *other_kind == kind && Arc::ptr_eq(other, shares) => {
                *sum += cost;
                *at = now;
            }
            _ => {
                self.split_summed();
                self.summed = Some((kind, Arc::clone(shares), cost, now));
            }
        }
    }

    fn split_summed(&mut self) {
        if let Some((kind, shares, cost, at)) = self.summed.take() {
            self.book(kind, &shares, cost, at);
        }
    }

    /// Charges a cost to namespaces in proportion to their weights.
    pub(super) fn book(&mut self, kind: WorkKind, shares: &[(String, u64)], cost: WorkCost, now: Instant) {
        self.sweep(now);
        let book = &mut self.books[kind as usize];
        book.total += cost;
        if shares.is_empty() {
            book.unassigned += cost;
            book.unbilled += cost;
        }
        book.phase = book.phase.wrapping_add(PHASE_STEP);
        for ((name, _), cost) in
            shares.iter().zip(cost.split(shares.iter().map(|(_, weight)| *weight), book.phase))
        {
            if let Some(account) = book.accounts.get_mut(name) {
                account.cost += cost;
                account.unbilled += cost;
                account.booked_at = now;
            } else {
                book.accounts.insert(
                    name.clone(),
                    Account { generation: self.sweeps, booked_at: now, cost, unbilled: cost },
                );
            }
        }
    }

    pub(super) fn take_unbilled(&mut self) -> Vec<(String, WorkKind, WorkCost)> {
        self.split_summed();
        let mut taken = Vec::new();
        for (kind, book) in WorkKind::ALL.into_iter().zip(&mut self.books) {
            let accounts =
                book.accounts.iter_mut().map(|(name, account)| (name.as_str(), &mut account.unbilled));
            let unbilled =
                accounts.chain([("", &mut book.unbilled)]).filter(|(_, cost)| **cost != WorkCost::default());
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
            for (_, account) in
                book.accounts.extract_if(.., |_, account| now.duration_since(account.booked_at) >= IDLE)
            {
                book.closed += account.cost;
                book.unbilled += account.unbilled;
            }
        }
    }

    pub(super) fn report(&mut self, pool: &'static str, now: Instant) -> UsageReport {
        self.split_summed();
        self.sweep(now);
        let books = || WorkKind::ALL.into_iter().zip(&self.books);
        let by_kind = |cost: fn(&Book) -> WorkCost| books().map(|(kind, book)| (kind, cost(book))).collect();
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
    fn summed_costs_reach_their_namespaces_before_reports_and_bills() {
        let (now, put, kind) = (Instant::now(), WorkCost::of(PutRequests, 8), WorkKind::Query);
        let shares_of = |team: &str| (0..8).map(|number| (format!("{team}-{number}"), 1)).collect::<Shares>();
        let (mut ledger, bank, shop) = (Ledger::new(now), shares_of("bank"), shares_of("shop"));
        [&bank, &bank, &shop, &bank].iter().for_each(|shares| ledger.book_shared(kind, shares, put, now));
        let accounts = ledger.report("pool", now).namespaces;
        let puts: Vec<_> = accounts.iter().map(|account| account.cost[PutRequests]).collect();
        assert_eq!(puts, [[3; 8], [1; 8]].concat());
        ledger.book_shared(kind, &shop, put, now);
        assert_eq!(ledger.take_unbilled().iter().map(|(.., cost)| cost[PutRequests]).sum::<u64>(), 40);
    }

    #[test]
    fn requests_split_by_weight_and_idle_accounts_close_losslessly() {
        let (start, put, kind) = (Instant::now(), WorkCost::of(PutRequests, 1), WorkKind::Ingest);
        let (mut ledger, shares) = (Ledger::new(start), [("bank".to_owned(), 1), ("shop".to_owned(), 9)]);
        (0..1_000).for_each(|_| ledger.book(kind, &shares, put, start));
        let before = ledger.report("pool", start).namespaces;
        assert!(before[0].cost[PutRequests].abs_diff(100) <= 2, "{before:?}");
        ledger.book(kind, &[], put, start);
        ledger.book(kind, &shares[..1], put, start + IDLE);
        let UsageReport { totals, namespaces, closed, unassigned, .. } = ledger.report("pool", start + IDLE);
        assert_eq!([totals, closed, unassigned].map(|costs| costs[&kind][PutRequests]), [1_002, 1_000, 1]);
        assert!(
            namespaces.len() == 1
                && namespaces[0].cost == put
                && namespaces[0].generation != before[0].generation,
            "{namespaces:?}"
        );
    }
}
