//! A second copy of a chunk's entries, row by row in small pages, stored after its vectors.
//!
//! A chunk has pages only if it has no `row_slots`.

use super::row_records::{RecordWriter, get_record};
use crate::compress::{BlockCompressor, decompress};
use crate::rows::Rows;
use crate::wire::{DecodeError, WireReader, crc, put_bytes, put_varint, unzigzag, zigzag};
use siltstone_core::{Entry, EntryFlags};

pub(super) const BLOCK: &str = "a pack's row page";

pub(super) const PAGE_ROWS: usize = 128;

/// Only chunks with at least this many vector elements per row have pages.
pub(super) const ELEMENTS_PER_ROW_MIN: usize = 128;

/// Appends the pages of a chunk to its vector block, and the length and checksum of each to `directory`.
pub(super) fn put_row_pages(
    rows: &Rows,
    compressor: &mut BlockCompressor,
    directory: &mut Vec<u8>,
    out: &mut Vec<u8>,
) {
    let elements: usize = rows.vectors.iter().map(|column| column.values.len()).sum();
    if rows.len() <= PAGE_ROWS || elements < ELEMENTS_PER_ROW_MIN * rows.len() {
        return;
    }
    let mut page = Vec::new();
    let mut records = RecordWriter::new(rows);
    for first in (0..rows.len()).step_by(PAGE_ROWS) {
        page.clear();
        put_varint(&mut page, zigzag(rows.timestamps_ns[first]));
        for _ in first..rows.len().min(first + PAGE_ROWS) {
            put_bytes(&mut page, records.next(rows.timestamps_ns[first]));
        }
        let start = out.len();
        compressor.block(&page, out);
        put_varint(directory, (out.len() - start) as u64);
        directory.extend_from_slice(&crc(&out[start..]).to_le_bytes());
    }
}

/// Decodes one entry of a verified page, without its namespace and vectors.
pub(super) fn get_paged_entry(page: &[u8], row: usize) -> Result<(Entry, EntryFlags), DecodeError> {
    let raw = decompress(BLOCK, page)?;
    let mut page = WireReader::new(BLOCK, &raw);
    let first_ns = unzigzag(page.varint()?);
    (0..row).try_for_each(|_| page.prefixed().map(drop))?;
    get_record(WireReader::new(BLOCK, page.prefixed()?), first_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Small bytes are plausible lengths and types, so they reach the attributes.
        #[test]
        fn no_page_causes_a_panic(
            record in prop::collection::vec(prop_oneof![9 => 0_u8..5, 1 => any::<u8>()], 0..60),
            row in 0_usize..2,
        ) {
            let (mut raw, mut page) = (vec![1], Vec::new());
            put_bytes(&mut raw, &record);
            BlockCompressor::new(1).block(&raw, &mut page);
            prop_assert!(get_paged_entry(&page, row).is_err() || row == 0, "the page has one row");
            let _ = get_paged_entry(&record, row);
        }
    }
}
