//! The id filter, which maps the hashes of id tokens to the chunks that may have them.
//!
//! Trace ids and similar tokens are random and nearly unique, so a dictionary would store them a second time.
//! The filter takes two or three bytes for each token and chunk, and a search verifies the chunks that it
//! names.

use crate::error::SegmentError;
use crate::wire::{Cursor, POSITIONS_VERSION, PagedBlock, put_varint};
use siltstone_core::bytes::{ByteClass, DIGITS, lanes_at};
use siltstone_core::pattern::PatternHash;
use std::ops::Range;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const BLOCK: &str = "ids";

/// Shorter tokens repeat often enough to belong in the dictionary.
pub(crate) const ID_BYTES_MIN: usize = 8;

/// The mean number of entries per page. A lookup decodes half a page. Pages of common decimals are larger.
const PAGE_ENTRIES: usize = 1024;

/// A shorter gap is nearly always between chunks with the same key, and is likely followed by another.
const SHORT_GAP_END: u64 = 63;

const fn is_short(gap: u64, version: u32) -> bool {
    version > POSITIONS_VERSION && gap < SHORT_GAP_END
}

/// Whether a text can be part of an id token.
pub(crate) fn is_hexadecimal(text: &[u8]) -> bool {
    text.iter().fold(true, |is_hex, byte| is_hex & (byte.is_ascii_digit() | (b'a'..=b'f').contains(byte)))
}

/// Whether a token is an id. Those without a digit are words of patterns.
pub(crate) fn is_id(token: &str) -> bool {
    token.len() >= ID_BYTES_MIN
        && is_hexadecimal(token.as_bytes())
        && token.bytes().any(|byte| byte.is_ascii_digit())
}

/// Whether a token is a *number*, in any case: digits with an optional `z`, an id, or a group of a UUID.
/// Version 4 finds numbers in columns.
#[inline]
pub(crate) fn is_number(token: &[u8]) -> bool {
    is_number_at(token, 0..token.len())
}

/// Like [`is_number`], for a part of a text.
#[inline(always)]
pub(crate) fn is_number_at(text: &[u8], token: Range<usize>) -> bool {
    let end = DIGITS.skip(text, token.clone());
    (matches!(text[end..token.end], [] | [b'z' | b'Z']) && end > token.start)
        || ((token.len() == 4 || token.len() >= ID_BYTES_MIN)
            && ByteClass([*b"09", *b"AF", *b"af"]).skip(text, token.clone()) == token.end
            && DIGITS.find(text, token).is_some())
}

/// Whether the filter has a number. The others occur in most chunks, or only in times.
#[inline]
pub(crate) fn is_selective(number: &[u8]) -> bool {
    number.len() > 4 && !matches!(number, [.., b'z' | b'Z'])
}

/// Returns the seconds of a number that has the length of a time since the epoch.
#[inline]
pub(crate) fn epoch_seconds(number: &[u8]) -> Option<i64> {
    (matches!(number.len(), 10 | 13 | 16 | 19) && DIGITS.skip(number, 0..number.len()) == number.len())
        .then(|| number[..10].iter().fold(0, |seconds, digit| 10 * seconds + i64::from(digit - b'0')))
}

/// Whether a time is within a second of a chunk's timestamps. Version 4 has no entry for such a number's
/// value, because the chunk is found by its time range.
pub(crate) fn is_time_of(seconds: i64, (first_ns, last_ns): (i64, i64)) -> bool {
    (first_ns / 1_000_000_000 - 1..=last_ns / 1_000_000_000 + 1).contains(&seconds)
}

/// Returns the value of a token that can be a part of an IPv4 address.
#[inline]
pub(crate) fn octet(token: &[u8]) -> Option<u8> {
    short_decimal(token, 0..token.len()).and_then(|(value, is_octet)| is_octet.then_some(value))
}

/// If a token has one to four digits, returns the low byte of its value and whether it is an octet. Most
/// variables are such tokens, and a branch on their value would be unpredictable.
#[inline(always)]
pub(crate) fn short_decimal(text: &[u8], token: Range<usize>) -> Option<(u8, bool)> {
    let (bytes, length) = (lanes_at(text, token.start), token.len());
    (length.wrapping_sub(1) < (DIGITS.matches(&bytes) & 0xf).trailing_ones() as usize).then(|| {
        let digits = (u128::from_le_bytes(bytes) as u32 & 0x0f0f_0f0f) << (32 - 8 * length);
        let pairs = 10 * digits + (digits >> 8);
        let value = 100 * (pairs & 0xff) + (pairs >> 16 & 0xff);
        (value as u8, (value < 256) & (value >= [0, 10, 100, 1000][length - 1]))
    })
}

/// The lengths of span and trace ids. Without longer numbers, a substring of this length is a whole token.
pub(crate) const ID_LENGTHS: [usize; 2] = [16, 32];

/// The lengths in [`FilterKey::AfterLetters`]. Shorter numbers cannot extend a selective one, and longer
/// ones count as the last length, which is that of a 64-bit integer.
pub(crate) const LENGTHS_AFTER_LETTERS: Range<usize> = 6..21;

/// The last three letters before a number, such as those of `INV` in `INV-2026-0001234`. Hexadecimal digits
/// are skipped, because those of ids would give every number its own letters.
#[derive(Clone, Copy)]
pub(crate) struct PrecedingLetters(u32);

impl PrecedingLetters {
    /// The limit on their distance from the number, which keeps indexing linear in a list of numbers.
    const DISTANCE_MAX: usize = 32;

    /// Finds them in the pieces of the text before a number, which are ordered from last to first.
    #[inline]
    pub(crate) fn of<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> Option<Self> {
        let (mut letters, mut left) = (0_u32, Self::DISTANCE_MAX);
        for piece in pieces {
            for byte in piece.iter().rev().take(left).filter(|byte| matches!(*byte | 0x20, b'g'..=b'z')) {
                letters = letters << 8 | u32::from(*byte);
                if letters >= 1 << 16 {
                    return Some(Self(letters));
                }
            }
            left = left.checked_sub(piece.len())?;
        }
        None
    }
}

/// What the filter records of a chunk. Version 3 has only tokens.
#[derive(Clone, Copy)]
pub(crate) enum FilterKey<'a> {
    /// A number, or the last [`ID_BYTES_MIN`] bytes of one before a dash, which may be those of a UUID.
    Token(&'a [u8]),
    /// Four consecutive tokens.
    Address(u32),
    /// An unmasked pattern that differs from its masked form.
    Pattern(PatternHash),
    /// A number that is longer than one of [`ID_LENGTHS`].
    Longer(usize),
    /// A number of one of [`LENGTHS_AFTER_LETTERS`] after some letters.
    AfterLetters(PrecedingLetters, usize),
    /// A word of ASCII letters that a row in its posting may spell differently, as with capitals or escapes.
    Normalized(&'a [u8]),
}

impl FilterKey<'_> {
    #[inline]
    pub(crate) fn hash(self, version: u32) -> u32 {
        let hash = match self {
            Self::Token(token) if version <= POSITIONS_VERSION => return (xxh3_64(token) >> 32) as u32,
            Self::Token(token) if matches!(token.len(), 5 | 6) && token.iter().all(u8::is_ascii_digit) => {
                let value = token.iter().fold(0, |value, digit| 10 * value + u32::from(digit - b'0'));
                return HASHED_END + value;
            }
            Self::Pattern(hash) => return DECIMALS_END + hash.0 as u32 % (PATTERNS_END - DECIMALS_END),
            Self::Token(token) => xxh3_64(token),
            Self::Address(octets) => xxh3_64_with_seed(&octets.to_be_bytes(), 1),
            Self::Longer(length) => xxh3_64_with_seed(&[length as u8], 2),
            Self::Normalized(word) => xxh3_64_with_seed(word, 4),
            // Adjacent hashes nearly always share a page.
            Self::AfterLetters(PrecedingLetters(letters), length) => {
                (xxh3_64_with_seed(&letters.to_le_bytes()[..3], 3) >> 33) + length as u64
            }
        };
        hash as u32 % HASHED_END
    }
}

/// Version 4 has three ranges of hashes, and an entry in a denser one takes fewer bits. With 3,000 hashed
/// keys per chunk, a lookup names one wrong chunk in 600. Short decimals need no hash. Unmasked patterns
/// are rarely looked up.
const HASHED_END: u32 = 7 << 18;
const DECIMALS_END: u32 = HASHED_END + 1_000_000;
const PATTERNS_END: u32 = DECIMALS_END + (1 << 16);

const fn hashes_end(version: u32) -> u64 {
    if version > POSITIONS_VERSION { PATTERNS_END as u64 } else { 1 << 32 }
}

/// An entry of the filter: the hash in the high half, and the chunk ordinal in the low half.
pub(crate) const fn id_entry(hash: u32, ordinal: u32) -> u64 {
    (hash as u64) << 32 | ordinal as u64
}

/// Returns the page that has a hash. Pages divide the hashes into equal ranges.
pub(crate) const fn page_of(hash: u32, pages: usize, version: u32) -> usize {
    (hash as u64 * pages as u64 / hashes_end(version)) as usize
}

/// Encodes entries. A page has their count, the first as `hash * chunks + ordinal`, a Rice parameter, and the
/// Rice-coded gaps. After a short gap, a set bit selects an Elias gamma code instead.
pub(crate) fn encode(mut entries: Vec<u64>, chunks: usize, version: u32) -> PagedBlock {
    sort_entries(&mut entries);
    entries.dedup();
    let (pages, mut block, mut rest) =
        (entries.len().div_ceil(PAGE_ENTRIES), PagedBlock::default(), entries.as_slice());
    let value = |entry: &u64| (entry >> 32) * chunks as u64 + u64::from(*entry as u32);
    for number in 0..pages {
        let own;
        (own, rest) = rest
            .split_at(rest.partition_point(|entry| page_of((entry >> 32) as u32, pages, version) == number));
        let (first, last) = (own.first().map_or(0, value), own.last().map_or(0, value));
        let gaps = own.windows(2).map(|pair| value(&pair[1]) - value(&pair[0]) - 1);
        let long = own.len() - gaps.clone().filter(|gap| is_short(*gap, version)).count();
        let shift = ((last - first) / long.max(1) as u64).max(1).ilog2();
        let mut page = BitWriter::default();
        [own.len() as u64, first, u64::from(shift)]
            .into_iter()
            .for_each(|number| put_varint(&mut page.bytes, number));
        let mut was_short = false;
        for gap in gaps {
            let is_short = is_short(gap, version);
            if std::mem::replace(&mut was_short, is_short) {
                page.put(is_short.into(), 1);
                if is_short {
                    let bits = (gap + 1).ilog2();
                    page.put(((gap + 1 - (1 << bits)) << 1 | 1) << bits, 2 * bits + 1);
                    continue;
                }
            }
            (0..(gap >> shift) / 32).for_each(|_| page.put(0, 32));
            page.put(1 << ((gap >> shift) % 32), ((gap >> shift) % 32) as u32 + 1);
            page.put(gap & ((1 << shift) - 1), shift);
        }
        page.put(0, 7);
        block.push(page.bytes.len(), &page.bytes);
    }
    debug_assert!(rest.is_empty(), "every hash belongs to a page");
    block
}

/// Hashes are uniform, so a comparison sort mispredicts most branches.
fn sort_entries(entries: &mut Vec<u64>) {
    // Two passes cover the hashes of version 4.
    const DIGIT_BITS: u32 = 11;
    let bits = entries.iter().fold(0, |bits, entry| bits | entry);
    let mut sorted = vec![0; entries.len()];
    for shift in (32..u64::BITS - bits.leading_zeros()).step_by(DIGIT_BITS as usize) {
        let digit = |entry: &u64| (entry >> shift) as usize % (1 << DIGIT_BITS);
        let mut places = [0_usize; 1 << DIGIT_BITS];
        entries.iter().for_each(|entry| places[digit(entry)] += 1);
        places.iter_mut().fold(0, |start, place| start + std::mem::replace(place, start));
        for entry in entries.iter() {
            sorted[places[digit(entry)]] = *entry;
            places[digit(entry)] += 1;
        }
        std::mem::swap(entries, &mut sorted);
    }
    // The ordinals of a hash are out of order only if the inputs of a merge interleave.
    entries.chunk_by_mut(|left, right| left >> 32 == right >> 32).for_each(<[u64]>::sort_unstable);
}

/// Calls `each` with the hash and the chunk ordinal of a page's entries in order, until it returns `false`.
pub(crate) fn decode(
    page: &[u8],
    chunks: usize,
    version: u32,
    mut each: impl FnMut(u32, u32) -> bool,
) -> Result<(), SegmentError> {
    let (chunks, mut is_valid) = (chunks.max(1) as u64, true);
    for_each_value(page, version, 0, |value| {
        is_valid = value / chunks < hashes_end(version);
        is_valid && each((value / chunks) as u32, (value % chunks) as u32)
    })?;
    is_valid.then_some(()).ok_or(SegmentError::corrupt(BLOCK, "a hash is out of range"))
}

/// Returns the ordinals of the chunks that a page has for a hash.
pub(crate) fn look_up(page: &[u8], chunks: usize, version: u32, hash: u32) -> Result<Vec<u32>, SegmentError> {
    let (wanted, mut ordinals) =
        (u64::from(hash) * chunks as u64..(u64::from(hash) + 1) * chunks as u64, Vec::new());
    for_each_value(page, version, wanted.start, |value| {
        if wanted.contains(&value) {
            ordinals.push((value - wanted.start) as u32);
        }
        value < wanted.end
    })?;
    Ok(ordinals)
}

/// Calls `each` with a page's entries in order, until it returns `false`. May omit those below `from`.
fn for_each_value(
    page: &[u8],
    version: u32,
    from: u64,
    mut each: impl FnMut(u64) -> bool,
) -> Result<(), SegmentError> {
    let mut cursor = Cursor::new(BLOCK, page);
    let (count, mut value, shift) = (
        cursor.varint()?,
        cursor.varint()?,
        cursor.bounded(u64::from(WORD_BITS), "invalid Rice parameter")? as usize,
    );
    let (bytes, mut at) = (cursor.rest(), 0);
    let word = |at: usize| {
        let rest = bytes.get(at / 8..).unwrap_or_default();
        let padded = || rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
        rest.first_chunk().map_or_else(padded, |word| u64::from_le_bytes(*word)) >> (at % 8)
    };
    let mut was_short = false;
    let mut left = count;
    while left > 0 {
        let mut bits = word(at);
        // A key that is in consecutive chunks has two set bits for each.
        let run = u64::from(bits.trailing_ones().min(WORD_BITS) / 2);
        if was_short && run > 1 && run < left && value.saturating_add(run) < from {
            (left, value, at) = (left - run, value + run, at + 2 * run as usize);
            continue;
        }
        left -= 1;
        if !each(value) || left == 0 {
            break;
        }
        let is_gamma = was_short && bits & 1 == 1;
        at += usize::from(was_short);
        bits >>= u32::from(was_short);
        let start = at;
        while bits.trailing_zeros() >= WORD_BITS && at < 8 * bytes.len() {
            at += WORD_BITS as usize;
            bits = word(at);
        }
        let unary = bits.trailing_zeros() as usize + 1;
        at += unary;
        let zeros = at - 1 - start;
        let shift = if is_gamma { zeros.min(WORD_BITS as usize) } else { shift };
        let low = if unary + shift <= WORD_BITS as usize { bits >> unary } else { word(at) };
        let mask = (1 << shift) - 1;
        let gap = (low & mask) + if is_gamma { mask } else { (zeros as u64) << shift };
        at += shift;
        was_short = is_short(gap, version);
        match value.checked_add(gap).and_then(|value| value.checked_add(1)) {
            Some(next) if at <= 8 * bytes.len() => value = next,
            _ => return Err(cursor.corrupt("invalid gap")),
        }
    }
    Ok(())
}

/// The bits that one unaligned read provides. A value has at most 53.
const WORD_BITS: u32 = 56;

#[derive(Default)]
struct BitWriter {
    bytes: Vec<u8>,
    pending: u64,
    pending_bits: u32,
}

impl BitWriter {
    /// Appends the low bits of a number, lowest first.
    fn put(&mut self, number: u64, bits: u32) {
        self.pending |= number << self.pending_bits;
        self.pending_bits += bits;
        let whole = self.pending_bits / 8;
        self.bytes.extend_from_slice(&self.pending.to_le_bytes());
        self.bytes.truncate(self.bytes.len() - 8 + whole as usize);
        (self.pending, self.pending_bits) = (self.pending >> (8 * whole), self.pending_bits % 8);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_key_that_most_chunks_have_takes_few_bits() {
        let entries = (0..10).flat_map(|key| (0..100).map(move |ordinal| id_entry(key << 18, ordinal)));
        assert!(encode(entries.collect(), 100, 4).bytes.len() < 1_000 * 3 / 8);
    }

    #[test]
    fn a_hash_that_belongs_to_no_page_is_rejected() {
        let is_valid = |hash| decode(&encode(vec![id_entry(hash, 0)], 1, 3).bytes, 1, 4, |_, _| true).is_ok();
        assert!(is_valid(PATTERNS_END - 1) && !is_valid(PATTERNS_END));
    }

    #[test]
    fn a_lookup_after_a_run_of_consecutive_chunks_finds_all_of_its_own() {
        for chunks in 1..100 {
            // The run of the first key continues with those of the next two.
            let keys = [(7, 0..chunks), (8, 0..chunks), (9, 0..chunks / 2), (10, chunks / 2..chunks)];
            let entries = keys.iter().flat_map(|(hash, all)| all.clone().map(|at| id_entry(*hash, at)));
            let page = encode(entries.collect(), chunks as usize, 4).bytes;
            for (hash, all) in keys.into_iter().chain([(11, 0..0)]) {
                assert_eq!(look_up(&page, chunks as usize, 4, hash).unwrap(), Vec::from_iter(all));
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn entries_are_sorted_by_hash_and_ordinal(
            pairs in prop::collection::vec((prop_oneof![any::<u32>(), 0..9_u32], 0..50_u32), 0..300),
        ) {
            let mut entries = Vec::from_iter(pairs.into_iter().map(|(hash, at)| id_entry(hash, at)));
            let mut expected = entries.clone();
            expected.sort_unstable();
            sort_entries(&mut entries);
            prop_assert_eq!(entries, expected);
        }

        #[test]
        fn every_entry_is_found_in_its_page(
            entries in prop::collection::btree_set((prop_oneof![any::<u32>(), 0..9_u32, Just(u32::MAX)],
                any::<u32>()), 0..3000),
            chunks in prop::sample::select(vec![1, 7, 500, crate::layout::CHUNKS_MAX]),
            version in 3..=4_u32,
        ) {
            let entries: BTreeSet<_> = entries
                .into_iter()
                .map(|(hash, ordinal)| {
                    (((u64::from(hash) * hashes_end(version)) >> 32) as u32, ordinal % chunks as u32)
                })
                .collect();
            let joined = entries.iter().map(|(hash, ordinal)| id_entry(*hash, *ordinal));
            let block = encode(joined.collect(), chunks, version);
            let mut rest = block.bytes.as_slice();
            let pages: Vec<&[u8]> =
                block.lengths.iter().map(|(_, bytes)| rest.split_off(..*bytes).unwrap()).collect();
            let mut decoded = Vec::new();
            for page in &pages {
                decode(page, chunks, version, |hash, ordinal| {
                    decoded.push((hash, ordinal));
                    true
                })
                .unwrap();
            }
            prop_assert_eq!(&decoded, &Vec::from_iter(entries.iter().copied()));
            for (hash, _) in entries.iter().step_by(97) {
                let expected: Vec<u32> =
                    entries.range((*hash, 0)..=(*hash, u32::MAX)).map(|(_, ordinal)| *ordinal).collect();
                prop_assert_eq!(
                    look_up(pages[page_of(*hash, pages.len(), version)], chunks, version, *hash).unwrap(),
                    expected
                );
            }
        }

        #[test]
        fn any_page_is_decoded_or_rejected(
            page in prop::collection::vec(prop_oneof![any::<u8>(), 0..9_u8, Just(0xff)], 0..40),
            version in 3..=4_u32,
        ) {
            let mut entries = 0;
            let _ = decode(&page, 3, version, |_, _| {
                entries += 1;
                true
            });
            prop_assert!(entries <= 8 * page.len());
            prop_assert!(look_up(&page, 3, version, 40).map_or(0, |found| found.len()) <= 3);
        }
    }
}
