//! The stored forms of a set of pattern vectors. Version 1 has one dense row per pattern. Version 2 adds
//! shared rows and token rows. Version 3 shortens the hashes and compresses the scales.

use super::tokens::{ROW_TOKENS_MAX, TokenRows};
use super::{PatternVectors, PatternVectorsError, check_dimension, inconsistent, is_scale};
use crate::columns::{get_planes, put_planes};
use crate::compress::{append_zstd_frame, plane_cuts};
use crate::envelope::EnvelopeKind;
use crate::manifest::StorageVersion;
use crate::wire::WireReader;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use siltstone_core::ModelId;
use siltstone_core::pattern::PatternHash;

const VERSION_1: EnvelopeKind = EnvelopeKind { what: "pattern vectors", magic: *b"SLpv", version: 1 };
const VERSION_2: EnvelopeKind = EnvelopeKind { version: 2, ..VERSION_1 };
const VERSION_3: EnvelopeKind = EnvelopeKind { version: 3, ..VERSION_1 };

const ZSTD_LEVEL: i32 = 3;

/// Limits the allocation for the uncompressed row table: a row has a count, two lengths, a scale, and tokens
/// that may each be new to the vocabulary.
const TABLE_ROW_BYTES_MAX: usize = 20 + 6 * ROW_TOKENS_MAX;

#[derive(Serialize, Deserialize)]
struct StoredV1 {
    model: ModelId,
    dimension: u16,
    hashes: Vec<PatternHash>,
    scales: Vec<f32>,
    numbers: Vec<i8>,
}

#[derive(Serialize, Deserialize)]
struct StoredRows {
    model: ModelId,
    dimension: u16,
    hashes: ByteBuf,
    /// Empty if they are at the end of the table, as byte planes.
    scales: Vec<f32>,
    numbers: Vec<i8>,
    table_len: u64,
    /// The counts and the token rows, compressed.
    table: ByteBuf,
}

impl PatternVectors {
    /// Encodes the set in the newest format that `version` allows.
    pub fn encode(&self, version: StorageVersion) -> Result<Vec<u8>, PatternVectorsError> {
        match version {
            StorageVersion::V1 => self.encode_v1(),
            StorageVersion::V2 => self.encode_rows::<16>(VERSION_2),
            StorageVersion::V3 | StorageVersion::V4 => self.encode_rows::<6>(VERSION_3),
        }
    }

    /// Decodes and validates a set of any version that spans all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, PatternVectorsError> {
        let set = match VERSION_3.version_of(bytes) {
            Some(1) => Self::decode_v1(bytes)?,
            Some(2) => Self::decode_rows::<16>(VERSION_2, bytes)?,
            _ => Self::decode_rows::<6>(VERSION_3, bytes)?,
        };
        check_dimension(set.dimension())?;
        let (rows, patterns) =
            (set.counts.len(), set.counts.iter().map(|count| u64::from(*count)).sum::<u64>());
        let numbers = rows.checked_sub(set.tokens.len()).and_then(|dense| dense.checked_mul(set.dimension()));
        if set.scales.len() != rows
            || numbers != Some(set.numbers.len())
            || patterns != set.hashes.len() as u64
            || set.counts.contains(&0)
        {
            return Err(inconsistent("the lengths of hashes, scales and values do not match"));
        }
        if !set.scales.iter().all(|scale| is_scale(*scale)) {
            return Err(inconsistent("a scale is negative or not finite"));
        }
        if !set.tokens.is_valid() {
            return Err(inconsistent("a token row is out of range"));
        }
        Ok(set)
    }

    fn encode_v1(&self) -> Result<Vec<u8>, PatternVectorsError> {
        if self.tokens.len() > 0 {
            return Err(inconsistent("version 1 cannot store token rows"));
        }
        let mut vectors: Vec<_> = self.dense_vectors().collect();
        vectors.sort_unstable_by_key(|(hash, ..)| *hash);
        Ok(VERSION_1.encode(&StoredV1 {
            model: self.model.clone(),
            dimension: self.dimension,
            hashes: vectors.iter().map(|(hash, ..)| *hash).collect(),
            scales: vectors.iter().map(|(_, scale, _)| *scale).collect(),
            numbers: vectors.iter().map(|(.., numbers)| *numbers).collect::<Vec<_>>().concat(),
        })?)
    }

    fn decode_v1(bytes: &[u8]) -> Result<Self, PatternVectorsError> {
        let StoredV1 { model, dimension, hashes, scales, numbers } = VERSION_1.decode(bytes)?;
        if !hashes.windows(2).all(|pair| pair[0] < pair[1]) {
            return Err(inconsistent("the hashes are not ascending"));
        }
        Ok(Self {
            model,
            dimension,
            counts: vec![1; hashes.len()],
            hashes,
            scales,
            numbers,
            tokens: TokenRows::default(),
        })
    }

    fn encode_rows<const HASH_BYTES: usize>(
        &self,
        kind: EnvelopeKind,
    ) -> Result<Vec<u8>, PatternVectorsError> {
        let mut table = postcard::to_extend(&(&self.counts, &self.tokens), Vec::new())
            .map_err(|_| inconsistent("failed to encode the row table"))?;
        let cuts = Vec::from_iter(
            plane_cuts(table.len() + 4 * self.scales.len(), self.scales.len(), 4)
                .filter(|_| kind.version >= VERSION_3.version),
        );
        let mut scales = self.scales.clone();
        if !cuts.is_empty() {
            put_planes(
                &mut table,
                &Vec::from_iter(scales.drain(..).map(|scale| u64::from(scale.to_bits()))),
                4,
            );
        }
        let mut zstd = zstd::bulk::Compressor::new(ZSTD_LEVEL)
            .map_err(|_| inconsistent("failed to compress the row table"))?;
        let mut frame = Vec::new();
        append_zstd_frame(&mut zstd, &table, &cuts, &mut frame);
        let hashes =
            self.hashes.iter().flat_map(|hash| hash.0.to_le_bytes().into_iter().skip(16 - HASH_BYTES));
        Ok(kind.encode(&StoredRows {
            model: self.model.clone(),
            dimension: self.dimension,
            hashes: hashes.collect::<Vec<_>>().into(),
            scales,
            numbers: self.numbers.clone(),
            table_len: table.len() as u64,
            table: frame.into(),
        })?)
    }

    fn decode_rows<const HASH_BYTES: usize>(
        kind: EnvelopeKind,
        bytes: &[u8],
    ) -> Result<Self, PatternVectorsError> {
        let StoredRows { model, dimension, hashes, mut scales, mut numbers, table_len, table } =
            kind.decode(bytes)?;
        let corrupt = || inconsistent("the row table is corrupt");
        let (hashes, []) = hashes.as_chunks::<HASH_BYTES>() else {
            return Err(inconsistent("a hash is truncated"));
        };
        let len_max = (hashes.len() + 1).saturating_mul(TABLE_ROW_BYTES_MAX);
        let len = usize::try_from(table_len).ok().filter(|len| *len <= len_max).ok_or_else(corrupt)?;
        let table = zstd::bulk::decompress(&table, len)
            .ok()
            .filter(|table| table.len() == len)
            .ok_or_else(corrupt)?;
        let Ok(((counts, tokens), rest)) = postcard::take_from_bytes::<(Vec<u32>, TokenRows)>(&table) else {
            return Err(corrupt());
        };
        let mut rest = WireReader::new(kind.what, rest);
        if scales.is_empty() && kind.version >= VERSION_3.version {
            let bits = get_planes(&mut rest, counts.len(), 4).map_err(|_| corrupt())?;
            scales.extend(bits.into_iter().map(|bits| f32::from_bits(bits as u32)));
        }
        rest.end().map_err(|_| corrupt())?;
        scales.shrink_to_fit();
        numbers.shrink_to_fit();
        let hashes = hashes
            .iter()
            .map(|hash| {
                let mut whole = [0; 16];
                whole[16 - HASH_BYTES..].copy_from_slice(hash);
                PatternHash(u128::from_le_bytes(whole))
            })
            .collect();
        Ok(Self { model, dimension, hashes, counts, scales, numbers, tokens })
    }
}
