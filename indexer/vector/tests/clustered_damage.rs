//! Corruption of clustered indexes: every modification is detected, and corruption that passes the checksums
//! never causes a panic.

use crate::common::clustered::{Access, Corpus, Stored, request, write_labelled};
use crate::common::{fuzzing, log_vectors};
use siltstone_core::ErrorKind;
use siltstone_testkit::Rng;
use siltstone_vector::clustered::{ClusteredIndex, ClusteredRequest, Section};
use siltstone_vector::{Metric, Threads, VectorError};

const ROWS: usize = 50;
const QUERY: [f32; 5] = [0.5, -0.5, 0.25, 1.0, 0.0];

/// An index with labels, times, a few lists and four pages of refinements.
fn sample() -> Vec<u8> {
    let labels: Vec<_> = (0..ROWS).map(|row| format!("app-{}", row % 3)).collect();
    write_labelled(&log_vectors(&mut Rng::new(5), ROWS, QUERY.len()), &labels, Threads::new(1))
}

fn corpus(bytes: Vec<u8>) -> Result<Corpus, VectorError> {
    Ok(Corpus { vectors: vec![Vec::new(); ROWS], parts: vec![Stored::open(bytes.into())?], router: None })
}

#[test]
fn every_flipped_byte_is_detected() {
    let sound = sample();
    // With this limit, a search reads every list and page.
    let request = ClusteredRequest { limit: ROWS, ..request(&QUERY, Metric::Cosine) };
    let intact = corpus(sound.clone()).unwrap();
    intact.parts[0].check().unwrap();
    assert_eq!(intact.search(&request, |_| true, Access::Local).unwrap().0.len(), ROWS);
    for at in 0..sound.len() {
        let mut bytes = sound.clone();
        bytes[at] ^= 1 << (at % 8);
        let errors = match corpus(bytes) {
            Ok(corpus) => vec![
                corpus.parts[0].check().err(),
                corpus.search(&request, |_| true, [Access::Local, Access::Remote][at % 2]).err(),
            ],
            Err(error) => vec![Some(error)],
        };
        for error in errors {
            assert!(
                matches!(
                    error.as_ref().map(VectorError::kind),
                    Some(ErrorKind::Corrupt | ErrorKind::Unsupported)
                ),
                "byte {at}: {error:?}"
            );
        }
    }
}

#[test]
fn every_truncation_is_detected() {
    let sound = sample();
    let index = ClusteredIndex::open(&sound, sound.len() as u64).unwrap();
    for length in 0..sound.len() {
        assert_eq!(
            ClusteredIndex::open(&sound[..length], length as u64).unwrap_err().kind(),
            ErrorKind::Corrupt,
            "{length} bytes"
        );
    }
    assert_eq!(ClusteredIndex::open(&sound, sound.len() as u64 + 1).unwrap_err().kind(), ErrorKind::Corrupt);
    for section in [Section::Lists, Section::Refinements] {
        let range = index.section_range(section);
        for end in range.clone() {
            assert_eq!(
                index.check_section(section, &sound[range.start as usize..end as usize]).unwrap_err().kind(),
                ErrorKind::Corrupt
            );
        }
    }
}

#[test]
fn version_1_is_not_read_as_a_clustered_index() {
    let bytes = include_bytes!("golden/exact-v1.bin");
    assert_eq!(ClusteredIndex::open(bytes, bytes.len() as u64).unwrap_err().kind(), ErrorKind::Corrupt);
}

#[test]
fn invalid_content_with_valid_checksums_never_panics() {
    let sound = sample();
    let head = ClusteredIndex::open(&sound, sound.len() as u64).unwrap().section_range(Section::Lists).start
        as usize;
    let (mut random, rounds) = fuzzing(2_000);
    let (mut rejected, mut searched) = (0, 0);
    for round in 0..rounds {
        let mut bytes = sound.clone();
        for _ in 0..=round % 4 {
            let at = random.next() as usize % [64, head, sound.len()][round % 3];
            bytes[at] = [0, 1, 0x7f, 0x80, 0xff, random.next() as u8][random.next() as usize % 6];
        }
        let checksum = crc32c::crc32c(&bytes[..head - 4]);
        bytes[head - 4..head].copy_from_slice(&checksum.to_le_bytes());
        let Ok(corpus) = corpus(bytes) else {
            rejected += 1;
            continue;
        };
        // A search trusts resident sections, so they need no new checksums.
        let metric = [Metric::Cosine, Metric::L2, Metric::InnerProduct][random.next() as usize % 3];
        let request = ClusteredRequest { within: (round % 5 == 0).then_some(1.0), ..request(&QUERY, metric) };
        if let Ok((found, _)) = corpus.search(&request, |row| row % 7 != round % 14, Access::Resident) {
            assert!(found.iter().all(|row| *row < ROWS), "round {round}: {found:?}");
            searched += 1;
        }
    }
    assert!(rejected > rounds / 10 && searched > rounds / 10, "{rejected} rejected, {searched} searched");
}
