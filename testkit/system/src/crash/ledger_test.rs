use super::*;
use crate::crash::observation::{QueryObservation, SeenRow};
use siltstone_core::{CommitIndex, Incarnation};

fn ledger() -> Ledger {
    Ledger::new(11, LedgerConfig { producers: 2, entries_max: 4_000 })
}

fn ack(entries: usize, index: u64) -> Acknowledged {
    let token = CommitToken { incarnation: Incarnation(1), index: CommitIndex(index) };
    Acknowledged { accepted: entries as u64, duplicates: 0, rejected: 0, token: Some(token) }
}

/// Sends and acknowledges some new batches.
fn filled(count: u64) -> Ledger {
    let mut ledger = ledger();
    for index in 0..count {
        let request = ledger.next_request().unwrap();
        ledger.acknowledged(request.batch, &ack(request.entries.len(), index + 1));
    }
    ledger
}

/// Returns what a correct database would show.
fn correct_observation(ledger: &Ledger, namespace: &str) -> NamespaceObservation {
    let entries = ledger.batches.iter().flat_map(|batch| batch.numbers.clone().zip(batch.entries.iter()));
    let of_namespace = entries.filter(|(_, entry)| entry.namespace == namespace);
    let rows: Vec<SeenRow> = of_namespace
        .map(|(number, entry)| SeenRow { address: 5_000 + number as u64, entry: entry.clone() })
        .collect();
    NamespaceObservation {
        namespace: namespace.to_owned(),
        count: rows.len() as u64,
        rows,
        results: Vec::new(),
    }
}

fn ids(ledger: &mut Ledger, observation: &NamespaceObservation) -> Vec<&'static str> {
    let begin = ledger.begin_observation();
    ledger.check(begin, observation);
    ledger.take_violations().into_iter().map(|violation| violation.invariant).collect()
}

#[test]
fn sequences_stay_within_window_of_oldest_unacknowledged() {
    let mut ledger = ledger();
    let first = ledger.next_request().unwrap();
    let (mut sent, mut highest) = (0, 0);
    while let Some(request) = ledger.next_request() {
        assert!(request.sequence < 1 + WINDOW || request.producer != first.producer, "{}", request.sequence);
        if request.producer == first.producer && request.batch != first.batch {
            ledger.acknowledged(request.batch, &ack(request.entries.len(), 1));
            highest = highest.max(request.sequence);
        } else if request.batch == first.batch {
            ledger.record_no_response(request.batch);
        }
        sent += 1;
        if sent == 2_000 {
            break;
        }
    }
    assert_eq!(highest, WINDOW);
    ledger.acknowledged(first.batch, &ack(first.entries.len(), 1));
    let higher =
        (0..100).filter_map(|_| ledger.next_request()).map(|request| request.sequence).max().unwrap();
    assert!(higher > WINDOW, "{higher}");
}

#[test]
fn correct_database_has_no_violations() {
    let mut ledger = filled(40);
    for namespace in NAMESPACES {
        let observation = correct_observation(&ledger, namespace);
        assert!(!observation.rows.is_empty());
        assert_eq!(ids(&mut ledger, &observation), Vec::<&str>::new());
        assert_eq!(ids(&mut ledger, &observation), Vec::<&str>::new());
    }
}

#[test]
fn every_kind_of_loss_is_detected() {
    let honest = correct_observation(&filled(40), "shop");
    let found = |change: &dyn Fn(&mut NamespaceObservation)| {
        let mut ledger = filled(40);
        assert_eq!(ids(&mut ledger, &honest), Vec::<&str>::new());
        let mut observation = honest.clone();
        change(&mut observation);
        observation.count = observation.rows.len() as u64;
        ids(&mut ledger, &observation)
    };
    assert!(found(&|observation| drop(observation.rows.pop())).contains(&"AK-1"), "a lost row");
    assert!(
        found(&|observation| observation.rows[3].entry.body.to_mut().push(b'!')).contains(&"AK-2"),
        "a row that nobody sent"
    );
    assert!(
        found(&|observation| observation.rows[3].entry.pod.to_mut().push('x')).contains(&"AK-1"),
        "a row that has changed"
    );
    assert!(found(&|observation| observation.rows[3].address = 1).contains(&"RA-1"), "a row that has moved");
    let twice = |observation: &mut NamespaceObservation| {
        let row = SeenRow { address: 2, ..observation.rows[3].clone() };
        observation.rows.push(row);
    };
    assert!(found(&twice).contains(&"AK-2"), "a row that is there twice");
    assert!(
        found(&|observation| observation.rows[3].address = observation.rows[4].address).contains(&"RA-1"),
        "two rows of one address"
    );
    assert!(
        found(&|observation| observation.rows[0].entry.namespace = "bank".into()).contains(&"CT-1"),
        "a row of another namespace"
    );
}

#[test]
fn unacknowledged_batch_must_be_all_or_nothing() {
    let mut ledger = ledger();
    let request =
        std::iter::from_fn(|| ledger.next_request()).find(|request| request.entries.len() > 2).unwrap();
    let namespace = request.entries[0].namespace.clone();
    let mut observation = correct_observation(&ledger, &namespace);
    assert_eq!(ids(&mut ledger, &observation), Vec::<&str>::new());
    let of_batch = |row: &SeenRow| request.entries.iter().any(|entry| entry.body == row.entry.body);
    let at = observation.rows.iter().position(of_batch).unwrap();
    observation.rows.remove(at);
    observation.count -= 1;
    assert!(!ids(&mut ledger, &observation).is_empty());
}

#[test]
fn count_and_row_mismatch_is_detected() {
    let mut ledger = filled(40);
    let honest = correct_observation(&ledger, "bank");
    let question = crate::crash::question::Question::Own(ledger.by_body[&*honest.rows[0].entry.body]);
    let observed = |count, addresses| NamespaceObservation {
        results: vec![QueryObservation { question: question.clone(), count, addresses }],
        ..honest.clone()
    };
    assert_eq!(ids(&mut ledger, &observed(1, Some(vec![honest.rows[0].address]))), Vec::<&str>::new());
    assert_eq!(ids(&mut ledger, &observed(2, None)), ["CT-1"]);
    assert_eq!(ids(&mut ledger, &observed(1, Some(vec![honest.rows[1].address]))), ["CT-1"]);
    assert_eq!(ids(&mut ledger, &NamespaceObservation { count: 1, ..honest.clone() }), ["CT-1"]);
}

#[test]
fn impossible_acknowledgement_is_detected() {
    let mut ledger = ledger();
    let request = ledger.next_request().unwrap();
    let entries = request.entries.len();
    ledger.acknowledged(
        request.batch,
        &Acknowledged { accepted: 0, duplicates: entries as u64, ..ack(entries, 1) },
    );
    assert_eq!(ledger.take_violations()[0].invariant, "AK-2");
    let request = ledger.next_request().unwrap();
    ledger.acknowledged(request.batch, &ack(request.entries.len() + 1, 1));
    assert_eq!(ledger.take_violations()[0].invariant, "AK-1");
}
