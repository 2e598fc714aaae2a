//! Locates the vectors and the page of a single row in a chunk of a version 3 pack.

use super::footer::{ChunkEntry, PackColumn};
use super::row_pages::{self, PAGE_ROWS, get_paged_entry};
use super::vectors::{FIELDS, VALUES, get_vector, get_vector_directory, is_half, stride};
use crate::manifest::{ByteRange, CheckedRange};
use crate::wire::{DecodeError, WireReader, check_range};
use siltstone_core::{Entry, EntryFlags, EntryVector};

/// The layout of a chunk's vector block.
#[derive(Debug)]
pub struct VectorLayout {
    entry: ChunkEntry,
    fields: Vec<FieldLayout>,
    is_half: bool,
    pages: Vec<CheckedRange>,
}

#[derive(Debug)]
struct FieldLayout {
    name: String,
    stride: u32,
    /// The rows that have a vector, or `None` if all do.
    rows: Option<Vec<u32>>,
    /// The position of the first vector in the object.
    offset: u64,
}

impl FieldLayout {
    fn range(&self, row: usize) -> Option<ByteRange> {
        let index = self.rows.as_ref().map_or(Some(row), |rows| rows.binary_search(&(row as u32)).ok())?;
        Some(ByteRange { offset: self.offset + index as u64 * u64::from(self.stride), len: self.stride })
    }
}

impl VectorLayout {
    /// Decodes the bytes of the chunk's [`PackColumn::VectorFields`] block.
    pub fn decode(entry: &ChunkEntry, bytes: &[u8]) -> Result<Self, DecodeError> {
        check_range(FIELDS, bytes, &entry.range(PackColumn::VectorFields))?;
        let ((columns, pages), block) =
            (get_vector_directory(entry, bytes)?, entry.range(PackColumn::Vectors).range());
        let values_end = pages.first().map_or(block.end(), |page| page.offset);
        let (is_half, mut offset, mut fields) =
            (is_half(&columns, (values_end - block.offset) as usize), block.offset, Vec::new());
        for column in columns {
            let (stride, count) = (stride(&column, is_half) as u32, column.rows.len());
            fields.push(FieldLayout {
                name: column.field,
                stride,
                rows: (count < entry.rows as usize).then_some(column.rows),
                offset,
            });
            offset += count as u64 * u64::from(stride);
        }
        if offset != values_end || !entry.has_field_columns {
            return Err(DecodeError::Corrupt {
                block: VALUES,
                what: "its length does not match its vectors",
            });
        }
        Ok(Self { entry: entry.clone(), fields, is_half, pages })
    }

    /// The chunk's entry in the footer of its pack.
    #[must_use]
    pub const fn entry(&self) -> &ChunkEntry {
        &self.entry
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let fields = self.fields.iter().map(|field| {
            size_of::<FieldLayout>() + field.name.len() + 4 * field.rows.as_ref().map_or(0, Vec::len)
        });
        size_of::<Self>() + fields.sum::<usize>() + size_of_val(self.pages.as_slice())
    }

    /// The fields in which a row has a vector, and the location of each in the object.
    pub fn vectors_of(&self, row: usize) -> impl Iterator<Item = (&str, ByteRange)> {
        self.fields.iter().filter_map(move |field| Some((field.name.as_str(), field.range(row)?)))
    }

    /// Verifies and decodes a vector from the bytes of its range.
    pub fn decode_vector(&self, bytes: &[u8]) -> Result<Vec<f32>, DecodeError> {
        let mut values = Vec::new();
        get_vector(&mut WireReader::new(VALUES, bytes), bytes.len(), self.is_half, &mut values)
            .map(|()| values)
    }

    /// The location of a row's page, or `None` if the chunk has no pages.
    #[must_use]
    pub fn page_of(&self, row: usize) -> Option<CheckedRange> {
        self.pages.get(row / PAGE_ROWS).copied()
    }

    /// Verifies the bytes of a row's page and decodes its entry. It has no namespace, and only the field
    /// names of its vectors.
    pub fn decode_entry(&self, row: usize, page: &[u8]) -> Result<(Entry, EntryFlags), DecodeError> {
        check_range(row_pages::BLOCK, page, &self.page_of(row).unwrap_or_default())?;
        let (entry, flags) = get_paged_entry(page, row % PAGE_ROWS)?;
        let vectors = self
            .vectors_of(row)
            .map(|(field, _)| EntryVector { field: field.to_owned(), values: Vec::new() })
            .collect();
        Ok((Entry { vectors, ..entry }, flags))
    }
}
