use super::*;
use crate::manifest::StorageVersion::{V1, V2, V3};
use proptest::prelude::*;
use std::collections::BTreeMap;

fn model(name: &str) -> ModelId {
    ModelId::new(name).unwrap()
}

fn unit(seed: u64, dimension: usize) -> Vec<f32> {
    let mut state = seed | 1;
    let mut next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 40) as f32 / (1_u64 << 24) as f32 - 0.5
    };
    let vector: Vec<f32> = (0..dimension).map(|_| next()).collect();
    let length = vector.iter().map(|number| number * number).sum::<f32>().sqrt();
    vector.into_iter().map(|number| number / length).collect()
}

fn set(seeds: &[u64]) -> PatternVectors {
    let vectors: Vec<_> =
        seeds.iter().map(|seed| (PatternHash(u128::from(*seed) << 40), unit(*seed, 64))).collect();
    PatternVectors::new(
        &model("m+p1"),
        64,
        &vectors.iter().map(|(hash, vector)| (*hash, vector.as_slice())).collect::<Vec<_>>(),
    )
    .unwrap()
}

/// Scores a set with a model in which a token's product is its id.
fn scores(set: &PatternVectors, query: &[f32]) -> BTreeMap<PatternHash, f32> {
    set.similarities(&QueryVector::new(query), |token| Some(f32::from(token))).unwrap().collect()
}

fn token_set(rows: &[(u128, &[u16], f32)]) -> PatternVectors {
    let vectors =
        rows.iter().map(|&(hash, tokens, scale)| TokenVector { pattern: PatternHash(hash), tokens, scale });
    PatternVectors::of_tokens(&model("m+p1"), 2, vectors.collect()).unwrap()
}

/// Has dense and token rows, each with a shared and a zero vector.
fn mixed_set() -> PatternVectors {
    let dense = [
        (PatternHash(9), &[0.6, -0.8][..]),
        (PatternHash(u128::MAX), &[0.6, -0.8]),
        (PatternHash(8), &[0.0, 0.0]),
    ];
    let tokens = token_set(&[
        (1, &[7, 300, 7], 0.5),
        (2, &[7, 7, 300], 0.5),
        (3, &[7, 65_535, 7], 0.25),
        (4, &[], 0.0),
    ]);
    PatternVectors::join(&[&tokens, &PatternVectors::new(&model("m+p1"), 2, &dense).unwrap()]).unwrap()
}

#[test]
fn similarity_is_within_a_hundredth_of_cosine() {
    let seeds: Vec<u64> = (1..200).collect();
    let set = set(&seeds);
    let query = unit(77, 64);
    let scores = scores(&set, &query);
    for seed in seeds {
        let exact: f32 = unit(seed, 64).iter().zip(&query).map(|(left, right)| left * right).sum();
        assert!((scores[&PatternHash(u128::from(seed) << 40)] - exact).abs() < 0.01, "{seed}");
    }
}

#[test]
fn sets_round_trip_and_merge_without_duplicates() {
    let (left, right) = (set(&[5, 1, 9]), set(&[9, 2]));
    for version in [V1, V2] {
        assert_eq!(PatternVectors::decode(&left.encode(version).unwrap()), Ok(left.clone()));
    }
    let joined = PatternVectors::join(&[&left, &right]).unwrap();
    assert_eq!(joined, set(&[1, 2, 5, 9]));
    let other = PatternVectors::new(&model("other+p1"), 64, &[]).unwrap();
    assert!(matches!(PatternVectors::join(&[&left, &other]), Err(PatternVectorsError::Inconsistent { .. })));
}

#[test]
fn invalid_vectors_are_rejected() {
    let (hash, id) = (PatternHash(1), model("m+p1"));
    assert!(matches!(
        PatternVectors::new(&id, 3, &[(hash, &[1.0, 2.0])]),
        Err(PatternVectorsError::Dimension { found: 2, .. })
    ));
    for number in [f32::NAN, f32::INFINITY] {
        assert!(matches!(
            PatternVectors::new(&id, 2, &[(hash, &[1.0, number])]),
            Err(PatternVectorsError::NotFinite { .. })
        ));
    }
    for dimension in [0, DIMENSION_MAX + 1, 70_000] {
        assert!(PatternVectors::new(&id, dimension, &[]).is_err(), "{dimension}");
    }
    let zero = PatternVectors::new(&id, 2, &[(hash, &[0.0, 0.0])]).unwrap();
    assert_eq!(scores(&zero, &[1.0, f32::NAN])[&hash], 0.0);
}

#[test]
fn equal_vectors_share_a_row_that_version_1_repeats() {
    let vectors =
        [(PatternHash(3), &[1.0, 0.0][..]), (PatternHash(2), &[0.0, 1.0]), (PatternHash(1), &[1.0, 0.0])];
    let set = PatternVectors::new(&model("m+p1"), 2, &vectors).unwrap();
    let read = PatternVectors::decode(&set.encode(V1).unwrap()).unwrap();
    assert_eq!((set.counts.len(), read.counts.len()), (2, 3));
    assert_eq!(scores(&read, &[0.6, 0.8]), scores(&set, &[0.6, 0.8]));
    assert_eq!(PatternVectors::join(&[&read]), Ok(set));
}

#[test]
fn token_rows_require_version_2_and_known_tokens() {
    let set = mixed_set();
    assert_eq!(set.counts.len(), 5);
    assert!(set.encode(V1).is_err());
    assert!(
        set.similarities(&QueryVector::new(&[1.0, 0.0]), |token| (token < 1_000).then_some(1.0)).is_err()
    );
}

/// Compares the decoded set, because the compressed bytes may change with the zstd version.
#[test]
fn golden_files_are_readable() {
    assert_eq!(golden_set(V2), mixed_set());
    let hashes = mixed_set().hashes.into_iter().map(PatternHash::shortened).collect();
    assert_eq!(golden_set(V3), PatternVectors { hashes, ..mixed_set() });
    assert_eq!(PatternVectors::decode(&mixed_set().encode(V3).unwrap()), Ok(golden_set(V3)));
}

#[test]
fn version_3_stores_the_high_six_bytes_of_a_hash() {
    let hash = PatternHash(u128::from_le_bytes(*b"0123456789abcdef"));
    let bytes = token_set(&[(hash.0, &[7], 1.0)]).encode(V3).unwrap();
    assert!(bytes.windows(7).any(|stored| stored == b"\x06abcdef"));
    assert_eq!(PatternVectors::decode(&bytes).unwrap().hashes(), [hash.shortened()]);
}

#[test]
fn only_version_3_moves_many_scales_into_the_table() {
    // These have low bits, which every size of set must keep (RK-1).
    let scale_of = |token: u16| 0.123 + f32::from(token);
    let scale = scale_of(0);
    for rows in [63, 64, 300] {
        let tokens = Vec::from_iter(0..rows);
        let rows_of_set =
            tokens.chunks(1).map(|token| (u128::from(token[0]) << 96, token, scale_of(token[0])));
        let mut set = token_set(&Vec::from_iter(rows_of_set));
        set.hashes.iter_mut().for_each(|hash| *hash = hash.shortened());
        for version in [V2, V3] {
            let bytes = set.encode(version).unwrap();
            assert_eq!(
                bytes.windows(4).any(|stored| stored == scale.to_le_bytes()),
                version == V2 || rows < 64
            );
            assert_eq!(PatternVectors::decode(&bytes).unwrap(), set);
        }
    }
}

fn golden_set(version: crate::manifest::StorageVersion) -> PatternVectors {
    let path = &format!("{}/tests/golden/pattern-vectors-v{}.hex", env!("CARGO_MANIFEST_DIR"), version as u8);
    if std::env::var_os("SILTSTONE_BLESS").is_some() {
        let hex: String =
            mixed_set().encode(version).unwrap().iter().map(|byte| format!("{byte:02x}")).collect();
        std::fs::write(path, format!("pattern_vectors {hex}\n")).unwrap();
    }
    let text = std::fs::read_to_string(path).unwrap();
    let hex = text.split_whitespace().nth(1).unwrap();
    let bytes: Vec<u8> =
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
    PatternVectors::decode(&bytes).unwrap()
}

#[test]
fn a_changed_byte_with_a_valid_checksum_causes_no_panic() {
    let bytes = mixed_set().encode(V2).unwrap();
    for (at, value) in (14..bytes.len()).flat_map(|at| (0..=u8::MAX).map(move |value| (at, value))) {
        let mut forged = bytes.clone();
        forged[at] = value;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&forged[..10]), &forged[14..]);
        forged[10..14].copy_from_slice(&checksum.to_le_bytes());
        if let Ok(set) = PatternVectors::decode(&forged) {
            assert_eq!(
                scores(&PatternVectors::join(&[&set]).unwrap(), &[1.0, 0.0]).len(),
                scores(&set, &[1.0, 0.0]).len()
            );
        }
    }
}

#[test]
fn every_changed_byte_is_detected() {
    let bytes = mixed_set().encode(V2).unwrap();
    for at in 0..bytes.len() {
        for bit in 0..8 {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << bit;
            assert!(PatternVectors::decode(&damaged).is_err(), "byte {at} bit {bit}");
        }
        assert!(PatternVectors::decode(&bytes[..at]).is_err(), "cut at {at}");
    }
}

proptest! {
    #[test]
    fn token_rows_score_as_plain_sums_after_a_merge(
        rows in prop::collection::vec(prop::collection::vec(0_u16..6, 0..8), 0..60),
        cut in 0_usize..60,
    ) {
        let rows: Vec<(u128, &[u16], f32)> =
            (0..).zip(&rows).map(|(hash, tokens)| (hash, tokens.as_slice(), 0.5)).collect();
        let cut = cut.min(rows.len());
        let joined = PatternVectors::join(&[&token_set(&rows[..cut]), &token_set(&rows[cut / 2..])]).unwrap();
        prop_assert_eq!(&joined, &token_set(&rows));
        let read = PatternVectors::decode(&joined.encode(V2).unwrap()).unwrap();
        let expected = rows
            .iter()
            .map(|(hash, tokens, scale)| (PatternHash(*hash), f32::from(tokens.iter().sum::<u16>()) * scale));
        prop_assert_eq!(scores(&read, &[1.0, 0.0]), expected.collect::<BTreeMap<_, _>>());
    }

    #[test]
    fn largest_values_do_not_overflow(seed: u64, rows in 1_usize..3) {
        let vector = vec![if seed & 1 == 0 { 1.0 } else { -1.0 }; DIMENSION_MAX];
        let vectors: Vec<_> = (0..rows).map(|row| (PatternHash(row as u128), vector.as_slice())).collect();
        let set = PatternVectors::new(&model("wide"), DIMENSION_MAX, &vectors).unwrap();
        let found = scores(&set, &vector)[&PatternHash(rows as u128 - 1)];
        prop_assert!((found - DIMENSION_MAX as f32).abs() < 1.0, "{}", found);
    }
}
