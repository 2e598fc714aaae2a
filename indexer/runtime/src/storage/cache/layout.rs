//! The name and content of a cache file.
//!
//! The name is `{store identity}-{number}-{start}-{length}-{key}.range`, with `+` for each `/` of the key, so
//! a directory listing is enough to rebuild the index. The content is the block, followed by a little-endian
//! CRC-32C for each page. Each checksum also covers the name and the page's position, so a torn, corrupt or
//! renamed file fails its verified reads, and nothing needs a sync. A different layout needs a different
//! suffix.

use super::block::CacheBlock;
use super::identity::StoreIdentity;
use bytes::Bytes;
use siltstone_disk::DiskFile;
use siltstone_store::ObjectKey;
use std::io;
use std::ops::Range;

/// Each page of a block has a checksum, so that a small read need not read the whole block.
const PAGE_BYTES: usize = 16 << 10;

const CHECKSUM_BYTES: usize = 4;

/// The allocation unit of typical file systems.
const ALLOCATION_BYTES: u64 = 4 << 10;

/// Longer keys could exceed the limit of 255 bytes for a file name. The keys of batches and objects have 61
/// bytes.
pub(super) const KEY_BYTES_MAX: usize = 160;

const SUFFIX: &str = ".range";

/// Release 475c973 named its files `{number}.block`.
const LEGACY_SUFFIX: &str = ".block";

/// The parts of a file name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct CacheFileName {
    pub(super) store: StoreIdentity,
    /// Increases with each write, so a block that is cached again gets a new file.
    pub(super) number: u64,
    pub(super) block: CacheBlock,
}

impl CacheFileName {
    pub(super) fn format(store: StoreIdentity, number: u64, block: &CacheBlock) -> String {
        format!(
            "{:x}-{number}-{}-{}-{}{SUFFIX}",
            store.0,
            block.range.start,
            block.len(),
            block.key.as_str().replace('/', "+")
        )
    }

    pub(super) fn parse(name: &str) -> Option<Self> {
        let mut fields = name.strip_suffix(SUFFIX)?.splitn(5, '-');
        // Reject other spellings of a number, because the file would not be found under its formatted name.
        let mut next = |radix| {
            let field = fields.next().filter(|field| *field == "0" || !field.starts_with(['0', '+']))?;
            u64::from_str_radix(field, radix)
                .ok()
                .filter(|_| !field.bytes().any(|byte| byte.is_ascii_uppercase()))
        };
        let (store, number, start, len) = (StoreIdentity(next(16)?), next(10)?, next(10)?, next(10)?);
        let key = ObjectKey::parse(&fields.next()?.replace('+', "/")).ok()?;
        // The upper bound keeps sums of sizes from overflowing.
        (1..=u64::from(u32::MAX)).contains(&len).then_some(Self {
            store,
            number,
            block: CacheBlock { key, range: start..start.checked_add(len)? },
        })
    }
}

pub(super) fn is_legacy(name: &str) -> bool {
    name.strip_suffix(LEGACY_SUFFIX).is_some_and(|number| number.parse::<u64>().is_ok())
}

/// The disk space that a block's file uses.
pub(super) const fn allocated_bytes(block: &CacheBlock) -> u64 {
    (block.len() + block.len().div_ceil(PAGE_BYTES as u64) * CHECKSUM_BYTES as u64)
        .next_multiple_of(ALLOCATION_BYTES)
}

pub(super) fn write(file: &dyn DiskFile, name: &str, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(bytes, 0)?;
    file.write_all_at(&checksums(name, 0, bytes).collect::<Vec<_>>(), bytes.len() as u64)
}

/// Reads and verifies a range of a block that has `len` bytes.
pub(super) fn read(file: &dyn DiskFile, name: &str, len: usize, within: &Range<usize>) -> io::Result<Bytes> {
    let pages = within.start / PAGE_BYTES..within.end.div_ceil(PAGE_BYTES);
    let (start, end) = (pages.start * PAGE_BYTES, (pages.end * PAGE_BYTES).min(len));
    let stored = len + pages.start * CHECKSUM_BYTES..len + pages.end * CHECKSUM_BYTES;
    // The checksums follow the last page, so one read gets both.
    let (bytes, expected) = if end == len {
        let bytes = Bytes::from(file.read_exact_at(start as u64, stored.end - start)?);
        let expected = bytes.slice(stored.start - start..);
        (bytes, expected)
    } else {
        (
            file.read_exact_at(start as u64, end - start)?.into(),
            file.read_exact_at(stored.start as u64, stored.len())?.into(),
        )
    };
    if !checksums(name, pages.start, &bytes[..end - start]).eq(expected.iter().copied()) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "checksum mismatch"));
    }
    Ok(bytes.slice(within.start - start..within.end - start))
}

/// The encoded checksums of consecutive pages.
fn checksums(name: &str, first_page: usize, bytes: &[u8]) -> impl Iterator<Item = u8> {
    let seed = crc32c::crc32c(name.as_bytes());
    bytes
        .chunks(PAGE_BYTES)
        .zip(first_page as u32..)
        .flat_map(move |(page, number)| crc32c::crc32c_append(seed ^ number, page).to_le_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_name_that_parses_is_canonical(
            name in "[+0aA]?[0-9a-f]{0,16}(-[+0]?[0-9]{1,9}){2,3}-[a-z+.-]{0,8}\\.range|.*",
        ) {
            if let Some(parsed) = CacheFileName::parse(&name) {
                prop_assert_eq!(CacheFileName::format(parsed.store, parsed.number, &parsed.block), name);
            }
        }

        #[test]
        fn a_name_round_trips(
            store: u64,
            number: u64,
            start in 0..u64::MAX / 2,
            len in 1..=u32::MAX,
            key in "[a-z=-]{1,9}(/[0-9][a-z.]{0,9}){0,3}",
        ) {
            let block =
                CacheBlock { key: ObjectKey::parse(&key).unwrap(), range: start..start + u64::from(len) };
            let store = StoreIdentity(store);
            prop_assert_eq!(
                CacheFileName::parse(&CacheFileName::format(store, number, &block)),
                Some(CacheFileName { store, number, block })
            );
        }
    }
}
