use super::*;
use proptest::prelude::*;
use siltstone_format::manifest::LimitLevel::{self, Index, Namespace, Node, Shard};
use siltstone_format::manifest::LimitOwner;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

fn charge(level: LimitLevel, name: &str, amount: u64, per_s: u64, policy: LimitPolicy) -> Charge {
    let key = BucketKey {
        target: LimitTarget::new(level, name, LimitOwner::Cluster),
        member: None,
        unit: RateUnit::Entries,
    };
    Charge { key, amount, per_s: NonZeroU64::new(per_s).unwrap(), on_excess: policy.into() }
}

/// Each sender offers its request every so many milliseconds for 13 s, and never retries. Returns the times
/// at which its requests proceeded.
fn simulate(senders: &[(u32, Vec<Charge>)]) -> Vec<Vec<Duration>> {
    let (mut ledger, mut passed) = (RateLedger::default(), vec![Vec::new(); senders.len()]);
    for ms in 0..13_000 {
        for ((_, charges), passed) in
            senders.iter().zip(&mut passed).filter(|((every, _), _)| ms % every == 0)
        {
            match ledger.admit(charges, HOLD_MAX, ms * MS) {
                Verdict::Pass | Verdict::Borrow { .. } => passed.push(ms * MS),
                Verdict::Hold { wait, .. } => {
                    assert!(wait <= HOLD_MAX);
                    passed.push(ms * MS + wait);
                }
                Verdict::Reject { .. } => {}
            }
        }
    }
    passed
}

/// Checks the number of requests in the 10 s from a start time.
#[track_caller]
fn assert_within_two_percent(passed: &[Duration], start: Duration, expected: usize) {
    let found = passed.iter().filter(|at| (start..start + 10 * SECOND).contains(*at)).count();
    assert!(
        found.abs_diff(expected) * 50 <= expected,
        "{found} requests instead of {expected} from {start:?}"
    );
}

#[test]
fn a_limit_holds_within_two_percent_in_every_window_of_ten_seconds() {
    for policy in [LimitPolicy::Retry, LimitPolicy::Reject] {
        for every_ms in [1, 7, 19] {
            let passed = simulate(&[(every_ms, vec![charge(Namespace, "shop", 50, 1_000, policy)])]);
            (0..30).for_each(|tenth| assert_within_two_percent(&passed[0], tenth * 100 * MS, 200));
        }
    }
}

#[test]
fn the_tightest_of_combined_limits_holds_whichever_level_or_unit_it_has() {
    for policy in [LimitPolicy::Retry, LimitPolicy::Reject] {
        for tightest in 0..5 {
            let mut charges =
                [Node, Index, Namespace, Shard, Shard].map(|level| charge(level, "shop", 10, 1_500, policy));
            (charges[4].key.unit, charges[4].amount, charges[4].per_s) =
                (RateUnit::Bytes, 2_000, NonZeroU64::new(300_000).unwrap());
            charges[tightest].per_s = NonZeroU64::new(charges[tightest].amount * 100).unwrap();
            let passed = simulate(&[(3, charges.to_vec())]);
            (0..3).for_each(|second| assert_within_two_percent(&passed[0], second * SECOND, 1_000));
        }
    }
}

#[test]
fn namespaces_share_the_limit_of_the_node_within_their_own() {
    for policy in [LimitPolicy::Retry, LimitPolicy::Reject] {
        let of = |name, per_s| {
            vec![charge(Node, "", 10, 2_000, policy), charge(Namespace, name, 10, per_s, policy)]
        };
        let passed = simulate(&[(2, of("shop", 500)), (3, of("bank", 5_000))]);
        assert_within_two_percent(&passed[0], 2 * SECOND, 500);
        assert_within_two_percent(&passed.concat(), 2 * SECOND, 2_000);
    }
}

#[test]
fn a_namespace_over_its_limit_does_not_delay_another_on_the_same_node() {
    for policy in [LimitPolicy::Retry, LimitPolicy::Reject] {
        let node = charge(Node, "", 1, 2_000, policy);
        let passed =
            simulate(&[(1, vec![node.clone(), charge(Namespace, "storm", 1, 100, policy)]), (1, vec![node])]);
        assert_eq!(passed[1], (0..13_000).map(|ms| ms * MS).collect::<Vec<_>>());
    }
}

#[test]
fn an_oversized_request_passes_and_is_paid_off_before_the_next() {
    for (policy, hold_max, retry_after_ms) in [
        (LimitPolicy::Reject, HOLD_MAX, 4_400),
        (LimitPolicy::Retry, HOLD_MAX, 3_400),
        (LimitPolicy::Retry, MS, 4_399),
    ] {
        let (mut ledger, request) = (RateLedger::default(), [charge(Namespace, "shop", 500, 100, policy)]);
        assert_eq!(ledger.admit(&request, hold_max, Duration::ZERO), Verdict::Pass);
        let retry_after = retry_after_ms * MS;
        assert_eq!(
            ledger.admit(&request, hold_max, 500 * MS),
            Verdict::Reject { charge: 0, retry_after, offered_per_s: 1_000 }
        );
        assert!(matches!(ledger.admit(&request, hold_max, 499 * MS + retry_after), Verdict::Reject { .. }));
        let expected = if policy == LimitPolicy::Retry {
            Verdict::Hold { charge: 0, wait: hold_max }
        } else {
            Verdict::Pass
        };
        assert_eq!(ledger.admit(&request, hold_max, 500 * MS + retry_after), expected);
    }
}

#[test]
fn a_changed_rate_applies_to_the_next_request() {
    let (mut ledger, at) =
        (RateLedger::default(), |amount, per_s| [charge(Node, "", amount, per_s, LimitPolicy::Reject)]);
    assert_eq!(ledger.admit(&at(1_000, 1), HOLD_MAX, Duration::ZERO), Verdict::Pass);
    assert_eq!(ledger.admit(&at(1_000, 100_000), HOLD_MAX, MS), Verdict::Pass);
    assert_eq!(ledger.admit(&at(1_000, 1), HOLD_MAX, 2 * MS), Verdict::Pass);
    assert!(matches!(ledger.admit(&at(1, 1), HOLD_MAX, SECOND), Verdict::Reject { .. }));
}

#[test]
fn idle_buckets_are_removed_and_debts_are_retained() {
    let mut ledger = RateLedger::default();
    for (name, amount, second) in [("idle", 1, 0), ("indebted", 900, 0), ("new", 1, 60)] {
        ledger.admit(&[charge(Namespace, name, amount, 1, LimitPolicy::Retry)], HOLD_MAX, second * SECOND);
    }
    assert!(ledger.buckets.len() == 2 && ledger.buckets.keys().all(|key| key.target.namespace != "idle"));
}

#[test]
fn shared_requests_always_pass_and_leave_at_most_an_hour_of_debt() {
    let mut ledger = RateLedger::default();
    let own = [charge(Namespace, "shop", 10_000, 10, LimitPolicy::Reject)];
    let shared = [Charge { on_excess: ExcessAction::Borrow, ..own[0].clone() }];
    assert_eq!(ledger.admit(&shared, HOLD_MAX, Duration::ZERO), Verdict::Pass);
    for debt_s in [2_000, 3_000, 3_600, 3_600] {
        assert_eq!(ledger.admit(&shared, HOLD_MAX, Duration::ZERO), Verdict::Borrow { charge: 0 });
        let verdict = ledger.admit(&own, HOLD_MAX, Duration::ZERO);
        let expected = debt_s * SECOND - BURST;
        assert!(
            matches!(verdict, Verdict::Reject { retry_after, .. } if retry_after == expected),
            "{verdict:?}"
        );
    }
    assert_eq!(ledger.admit(&own, HOLD_MAX, DEBT_MAX), Verdict::Pass);
}

#[test]
fn the_policy_drop_allows_a_burst_of_a_minute_and_inherits_no_debt() {
    let mut ledger = RateLedger::default();
    ledger.admit(&[charge(Namespace, "shop", 10_000, 10, LimitPolicy::Retry)], HOLD_MAX, Duration::ZERO);
    let request = [charge(Namespace, "shop", 100, 10, LimitPolicy::Drop)];
    let mut passed = |now| (0..20).filter(|_| ledger.admit(&request, HOLD_MAX, now) == Verdict::Pass).count();
    assert_eq!([passed(SECOND), passed(31 * SECOND)], [7, 3]);
}

proptest! {
    #[test]
    fn no_amount_or_rate_causes_a_panic(requests: Vec<(u64, NonZeroU64, u32)>) {
        let mut ledger = RateLedger::default();
        for (amount, per_s, ms) in requests {
            ledger.admit(
                &[charge(Node, "", amount, 1 + (per_s.get() >> (1 + ms % 63)), LimitPolicy::Retry)],
                Duration::MAX,
                ms * MS,
            );
        }
    }
}
