use super::*;
use crate::batch::{Batch, SourceSummary};
use flate2::write::GzEncoder;
use proptest::prelude::*;
use siltstone_format::manifest::{ProducerState, SEQUENCE_WINDOW};
use siltstone_testkit::Rng;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

/// A fake metadata group and server: stores positions and accepts each keyed batch once.
#[derive(Default)]
struct Group {
    positions: BTreeMap<(String, String), Vec<u8>>,
    producers: BTreeMap<String, ProducerState>,
    bodies: Vec<Vec<u8>>,
    /// The number of producer names issued.
    names: u64,
}

impl Group {
    fn known(&self, key: &str) -> Vec<(String, ReadPosition)> {
        let own = self.positions.iter().filter(|((of, _), _)| of == key);
        own.map(|((_, file), position)| (file.clone(), ReadPosition::decode(position).unwrap())).collect()
    }

    fn keep(&mut self, key: &str, file: &str, position: &ReadPosition) {
        self.positions.insert((key.to_owned(), file.to_owned()), position.encode());
    }

    /// Returns how many of the batch's entries are now stored.
    fn write(&mut self, producer: &str, batch: &Batch) -> u64 {
        let entries = batch.entries.len() as u64;
        match self.producers.get_mut(producer) {
            Some(state) if state.is_duplicate(batch.sequence) => return entries,
            Some(state) => state.accept(batch.sequence, 0),
            None => _ = self.producers.insert(producer.to_owned(), ProducerState::first(batch.sequence, 0)),
        }
        self.bodies.extend(batch.entries.iter().map(|entry| entry.body.to_vec()));
        entries
    }
}

/// The steps remaining until a simulated crash, which can happen between any two steps.
struct CrashSchedule {
    steps: usize,
    /// Selects which request completes next.
    rng: Rng,
}

impl CrashSchedule {
    fn step(&mut self) -> Option<()> {
        self.steps = self.steps.checked_sub(1)?;
        Some(())
    }
}

fn options() -> ImportOptions {
    ImportOptions { namespace: "n".to_owned(), ..ImportOptions::default() }
}

fn open(path: &Path) -> LogSource {
    match AnySource::open(Input::File(path.to_owned()), &options(), &mut |_| {}).unwrap() {
        AnySource::Log(log) => *log,
        AnySource::Whole(_) => panic!("{} is lines", path.display()),
    }
}

/// Imports a file as the CLI does. Returns `None` if the simulated process crashed first.
fn import(path: &Path, group: &mut Group, life: &mut CrashSchedule) -> Option<SourceSummary> {
    const IN_FLIGHT: usize = 3;
    let log = open(path);
    let key = log.key().to_owned();
    let known = group.known(&key);
    let names: Vec<&str> = known.iter().map(|(name, _)| name.as_str()).collect();
    let new_name = log.file_key(&names);
    let positions: Vec<_> =
        known.iter().map(|(_, position)| (position.clone(), StoredRejections::default())).collect();
    let (file, mut source) = match log.read_on(&positions).unwrap() {
        ResumeOutcome::Known(index, source) => (known[index].0.clone(), source),
        ResumeOutcome::New(log) => {
            group.names += 1;
            (new_name, Box::new(log.read_all(format!("producer {}", group.names)).unwrap()))
        }
    };
    let producer = source.producer().to_owned();
    let mut ledger = BatchLedger::new(source.position().clone(), StoredRejections::default());
    let mut sent: Vec<Batch> = Vec::new();
    loop {
        life.step()?;
        let batch = source.next_batch().unwrap();
        let is_end = batch.is_none();
        if let Some(batch) = batch {
            if ledger.read(&batch) {
                life.step()?;
                group.keep(&key, &file, &ledger.position());
            }
            sent.push(batch);
        }
        while !sent.is_empty() && (is_end || sent.len() > IN_FLIGHT) {
            life.step()?;
            let batch = sent.swap_remove(life.rng.index(sent.len()));
            let taken = group.write(&producer, &batch);
            life.step()?;
            ledger.record_response(batch.sequence, taken, &RejectionCounts::new());
        }
        if is_end {
            break;
        }
    }
    life.step()?;
    group.keep(&key, &file, &ledger.position());
    assert!(ledger.position().batch_ends.is_empty());
    Some(source.summary().clone())
}

fn import_all(path: &Path, group: &mut Group) -> SourceSummary {
    import(path, group, &mut CrashSchedule { steps: usize::MAX, rng: Rng::new(1) }).unwrap()
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

fn lines(count: usize) -> Vec<u8> {
    (0..count).flat_map(|number| format!("order {number} placed\n").into_bytes()).collect()
}

fn sorted(mut bodies: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    bodies.sort_unstable();
    bodies
}

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, name: &str, text: &[u8]) -> PathBuf {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }
}

#[test]
fn import_resumes_after_growth_rotation_and_compression() {
    let (folder, mut group) = (Folder::new(), Group::default());
    let text = lines(6_000);
    let parts: Vec<usize> = [10, 2_500, 2_500, 4_000].map(|count| lines(count).len()).into();
    for (name, bytes) in ["app.log", "app.log", "app.log.1", "app.log-20260302"].into_iter().zip(parts) {
        import_all(&folder.write(name, &text[..bytes]), &mut group);
    }
    import_all(&folder.write("app.log-20260302.gz", &gzip(&text)), &mut group);
    let bodies: Vec<Vec<u8>> =
        text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).map(<[u8]>::to_vec).collect();
    assert!(
        sorted(group.bodies.clone()) == sorted(bodies.clone()),
        "{} of {}",
        group.bodies.len(),
        bodies.len()
    );
    assert_eq!(group.positions.len(), 1);
    import_all(&folder.write("app.log", b"order 0 placed\n"), &mut group);
    assert_eq!(
        group.bodies.len(),
        bodies.len() + 1,
        "a new file of the same name is a new log, also if it begins alike"
    );
}

#[test]
fn identical_files_with_different_names_and_days_are_distinct() {
    let (folder, mut group) = (Folder::new(), Group::default());
    for name in [
        "pod-a.log",
        "pod-b.log",
        "backup-2026-03-01.log",
        "backup-2026-03-02.log",
        "pod-a.log",
        "backup-2026-03-01.log.gz",
    ] {
        let text = b"done\n";
        import_all(
            &folder.write(name, &if name.ends_with("gz") { gzip(text) } else { text.to_vec() }),
            &mut group,
        );
    }
    assert_eq!(group.bodies.len(), 4);
}

#[test]
fn files_with_same_prefix_are_distinguished_by_last_read() {
    let (folder, mut group) = (Folder::new(), Group::default());
    let banner = vec![b'#'; 2_000];
    let text = |more: &str| [&banner[..], b"\n", more.as_bytes()].concat();
    import_all(&folder.write("app.log", &text("one\ntwo\n")), &mut group);
    import_all(&folder.write("app.log", &text("uno\ndue\ntre\n")), &mut group);
    import_all(&folder.write("app.log.1", &text("one\ntwo\nthree\n")), &mut group);
    assert_eq!(group.bodies.len(), 3 + 4 + 1);
}

#[test]
fn unterminated_line_is_reread_when_it_grows() {
    let (folder, mut group) = (Folder::new(), Group::default());
    import_all(&folder.write("app.log", b"one\ntw"), &mut group);
    assert_eq!(import_all(&folder.write("app.log", b"one\ntwo\nthree"), &mut group).lines_grown, 1);
    assert_eq!(import_all(&folder.write("app.log", b"one\ntwo\nthree\r\nfour\n"), &mut group).lines_grown, 0);
    assert_eq!(group.bodies, [&b"one"[..], b"tw", b"two", b"three", b"four"]);
}

#[test]
fn stream_resumes_by_id_and_rejects_different_content() {
    let (mut known, text) = (Vec::new(), lines(5_000));
    let open = |text: &[u8]| {
        let input = Input::Stream {
            name: "s".to_owned(),
            id: SourceId::Given("s".to_owned()),
            stream: Box::new(Cursor::new(text.to_vec())),
        };
        let AnySource::Log(log) = AnySource::open(input, &options(), &mut |_| {}).unwrap() else {
            panic!("it is lines")
        };
        log
    };
    for count in [3_000, 5_000] {
        let mut source = match open(&lines(count)).read_on(&known).unwrap() {
            ResumeOutcome::Known(_, source) => source,
            ResumeOutcome::New(log) => Box::new(log.read_all("p".to_owned()).unwrap()),
        };
        let mut ledger = BatchLedger::new(source.position().clone(), StoredRejections::default());
        while let Some(batch) = source.next_batch().unwrap() {
            ledger.read(&batch);
            ledger.record_response(batch.sequence, batch.entries.len() as u64, &RejectionCounts::new());
        }
        assert_eq!(ledger.entries(), count as u64);
        known = vec![StoredRejections::decode(&ledger.encode()).unwrap()];
    }
    let mut other = text;
    let middle = lines(4_990).len();
    other[middle] = b'?';
    assert!(matches!(open(&other).read_on(&known), Err(ImportError::OtherContent { .. })));
    assert!(matches!(open(b"something else\n").read_on(&known), Ok(ResumeOutcome::New(_))));
}

#[test]
fn import_from_first_release_is_resumed() {
    let (folder, mut group) = (Folder::new(), Group::default());
    let text = lines(9_000);
    let path = folder.write("app.log", &text);
    let producer = open(&path).released_producer(&mut |_| {}).unwrap();
    // Of the five batches, the server accepted the first, second and fourth.
    let mut batches = open(&path).read_all(producer.clone()).unwrap();
    for sequence in 1..=4 {
        let batch = batches.next_batch().unwrap().unwrap();
        if sequence != 3 {
            group.write(&producer, &batch);
        }
    }
    let mut log = open(&path);
    let position = log.released_position(producer, 4, 2).unwrap();
    group.keep(log.key(), "x", &position);
    import_all(&path, &mut group);
    let bodies: Vec<Vec<u8>> =
        text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).map(<[u8]>::to_vec).collect();
    assert!(sorted(group.bodies) == sorted(bodies));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    /// A file that grows in arbitrary steps, under any of its names, with imports that crash anywhere:
    /// nothing is lost or duplicated.
    #[test]
    fn incremental_imports_equal_one_import(
        count in 1_usize..9_000,
        cuts in prop::collection::vec((any::<prop::sample::Index>(), 0_usize..4, 0_usize..60, any::<u64>()),
            1..6),
    ) {
        let (folder, mut group) = (Folder::new(), Group::default());
        let text = lines(count);
        let mut steps: Vec<_> = cuts
            .iter()
            .map(|(at, name, life, seed)| (at.index(text.len()) + 1, *name, *life, *seed))
            .collect();
        steps.sort_unstable();
        steps.push((text.len(), 0, usize::MAX, 1));
        let mut grown = 0;
        for (bytes, name, life, seed) in steps {
            let part = &text[..bytes];
            let name = ["app.log", "app.log.2", "app.log.3.gz", "app.log.old"][name];
            let stored = if name.ends_with("gz") { gzip(part) } else { part.to_vec() };
            let path = folder.write(name, &stored);
            // A crashed import may have read an unterminated line, which the next one reads again.
            grown += import(&path, &mut group, &mut CrashSchedule { steps: life, rng: Rng::new(seed) })
                .map_or(1, |summary| summary.lines_grown);
        }
        prop_assert_eq!(group.positions.len(), 1);
        let whole: Vec<Vec<u8>> =
            text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).map(<[u8]>::to_vec).collect();
        let mut left = sorted(whole);
        let mut cut = Vec::new();
        for body in group.bodies {
            match left.binary_search(&body) {
                Ok(at) => _ = left.remove(at),
                Err(_) => cut.push(body),
            }
        }
        prop_assert!(left.is_empty(), "{} lines are lost", left.len());
        prop_assert!(cut.len() as u64 <= grown, "{} more than the {grown} lines that were cut", cut.len());
        prop_assert!(cut.iter().all(|cut| b"order".starts_with(&cut[..cut.len().min(5)])));
    }

    /// No in-flight request is so far ahead that the server would forget another one.
    #[test]
    fn ledger_retains_batch_ends_after_oldest_response(
        responses in prop::collection::vec(any::<prop::sample::Index>(), 1..200),
    ) {
        let mut ledger = BatchLedger::new(ReadPosition::default(), StoredRejections::default());
        let (mut waiting, mut next) = (Vec::new(), 1);
        for response in responses {
            while waiting.first().is_none_or(|oldest| next < oldest + SEQUENCE_WINDOW) {
                let end = BatchEnd { offset: next * 10, ..BatchEnd::default() };
                ledger.read(&Batch {
                    sequence: next,
                    end,
                    entries: vec![siltstone_core::Entry::default()],
                    ..Batch::default()
                });
                waiting.push(next);
                next += 1;
            }
            ledger.record_response(waiting.remove(response.index(waiting.len())), 1, &RejectionCounts::new());
            let position = ledger.position();
            let oldest = waiting.first().copied().unwrap_or(next);
            prop_assert_eq!((position.sequence, position.offset), (oldest - 1, (oldest - 1) * 10));
            prop_assert_eq!(position.batch_ends.len() as u64, next - oldest);
            prop_assert!(position.encode().len() <= siltstone_format::manifest::READ_POSITION_LEN_MAX);
        }
    }
}

#[test]
fn retryable_batch_holds_position_within_sequence_window() {
    let mut ledger = BatchLedger::new(ReadPosition::default(), StoredRejections::default());
    let (denied, none) = (RejectionCounts::from([("not_allowed".to_owned(), 2)]), RejectionCounts::new());
    for sequence in 1..=SEQUENCE_WINDOW {
        let end = BatchEnd { offset: sequence * 10, ..BatchEnd::default() };
        ledger.read(&Batch {
            sequence,
            end,
            entries: vec![siltstone_core::Entry::default()],
            ..Batch::default()
        });
        ledger.record_response(sequence, 1, if sequence == 1 { &denied } else { &none });
        let (position, rejections) = StoredRejections::decode(&ledger.encode()).unwrap();
        assert_eq!(
            (position.sequence, &rejections.counts),
            if sequence < SEQUENCE_WINDOW { (0, &none) } else { (sequence, &denied) }
        );
    }
}
