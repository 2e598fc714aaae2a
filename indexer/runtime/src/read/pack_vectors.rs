//! Reads entry vectors from packs, which hold their only full copy: single rows for scoring, and whole fields
//! for building.

use super::memory::{CacheKey, ChunkForm};
use super::packs::{OpenedPack, entry_of};
use super::{PackCache, PackedChunk, ReadError, ReadSize};
use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use siltstone_core::{ChunkId, Entry, EntryFlags, EntryVector, NamespaceId, RowAddress};
use siltstone_format::manifest::{ByteRange, Manifest, NamespaceManifest, PackRecord, VectorIndexRecord};
use siltstone_format::pack::{PackColumn, RowSlot, VectorLayout};
use siltstone_format::{TagColumn, VectorColumn};
use siltstone_store::ObjectKey;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of chunks that a build reads concurrently.
const CONCURRENT_CHUNKS: usize = 4;

/// A chunk without slots.
struct LocatedChunk {
    key: ObjectKey,
    /// `None` for a pack before version 3.
    layout: Option<VectorLayout>,
}

/// The vectors of one field in one chunk.
pub struct FieldVectors {
    pub addresses: Vec<RowAddress>,
    /// Of all rows of the chunk.
    deployments: TagColumn,
    timestamps_ns: Vec<i64>,
    columns: Arc<[VectorColumn]>,
    column: Option<usize>,
}

impl FieldVectors {
    /// The concatenated vectors, in the order of the addresses.
    #[must_use]
    pub fn values(&self) -> &[f32] {
        self.column.map_or(&[], |column| &self.columns[column].values)
    }

    /// The deployment and timestamp of each vector's row.
    pub fn tags(&self) -> impl Iterator<Item = (&str, i64)> {
        let rows = self.column.iter().flat_map(|column| &self.columns[*column].rows);
        rows.map(|row| (self.deployments.value(*row as usize), self.timestamps_ns[*row as usize]))
    }
}

impl PackCache {
    /// Reads the footer of a pack, so that a later read of one of its rows saves a round trip.
    pub async fn warm(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<(), ReadError> {
        self.open(manifest, at, ReadSize::Exact).await.map(drop)
    }

    /// Like [`row_slot`](Self::row_slot), but returns `None` where that would wait or fail.
    pub fn try_row_slot(&self, manifest: &Manifest, at: PackedChunk<'_>, offset: usize) -> Option<RowSlot> {
        let opened = self.memory.get_linked::<OpenedPack>(&CacheKey::Pack(at.pack.id))?;
        // NS-1: the stored pack may belong to another namespace.
        let entry = opened.reader.chunk(at.chunk).filter(|_| opened.reader.namespace() == at.namespace)?;
        let (layout, range) = entry.slot_of(entry.row_at(offset)?)?;
        let size = self.reader.size_for_scattered(manifest.totals.pack_bytes);
        let bytes = self.reader.try_read_unverified(&opened.key, at.pack.range, range, size)?;
        RowSlot::new(layout, RowAddress::new(at.chunk, offset), bytes).ok()
    }

    /// Reads the slot of a row, which has its vector and its entry. Returns `None` if the chunk has no slots.
    pub async fn row_slot(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        offset: usize,
    ) -> Result<Option<RowSlot>, ReadError> {
        let opened = self.open(manifest, at, ReadSize::Exact).await?;
        let entry = entry_of(&opened, at.chunk)?;
        let address = RowAddress::new(at.chunk, offset);
        let Some((layout, range)) = entry.row_at(offset).and_then(|row| entry.slot_of(row)) else {
            return match entry.slots {
                Some(_) => Err(ReadError::NoRow { address }),
                None => Ok(None),
            };
        };
        let size = self.reader.size_for_scattered(manifest.totals.pack_bytes);
        if let Some(bytes) = self.reader.read_unverified(&opened.key, at.pack.range, range, size).await
            && let Ok(slot) = RowSlot::new(layout, address, bytes)
        {
            return Ok(Some(slot));
        }
        let what = || format!("a row of chunk {}", at.chunk);
        let read = self.read(&opened.key, at.pack.range, what, range, size);
        // The disk cache may return a slice of a much larger block, which the slot would keep in memory.
        let bytes = Bytes::copy_from_slice(&Box::pin(read).await?);
        RowSlot::new(layout, address, bytes).map(Some).map_err(self.corrupt(&opened.key, what))
    }

    /// For a chunk without slots, returns the vectors of a row, or only that of one field. From a remote
    /// store, this also prefetches the row's page.
    pub async fn row_vectors(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        offset: usize,
        field: Option<&str>,
    ) -> Result<Vec<EntryVector>, ReadError> {
        let (located, size) = self.locate(manifest, at).await?;
        let (is_wanted, no_row) = (
            |name: &str| field.is_none_or(|field| field == name),
            ReadError::NoRow { address: RowAddress::new(at.chunk, offset) },
        );
        let Some(layout) = &located.layout else {
            let row =
                self.chunk_offsets(manifest, at).await?.binary_search(&(offset as u16)).map_err(|_| no_row)?
                    as u32;
            let of_row = |column: &VectorColumn| {
                Some(EntryVector { field: column.field.clone(), values: column.of_row(row)?.to_vec() })
            };
            return Ok(self
                .chunk_vectors(manifest, at)
                .await?
                .iter()
                .filter(|column| is_wanted(&column.field))
                .filter_map(of_row)
                .collect());
        };
        let (row, what, mut vectors) = (
            layout.entry().row_at(offset).ok_or(no_row)?,
            || format!("a vector of chunk {}", at.chunk),
            Vec::new(),
        );
        if let Some(page) = layout.page_of(row) {
            self.reader.prefetch(&located.key, at.pack.range, page.range(), size);
        }
        let ranges: Vec<(String, ByteRange)> = layout
            .vectors_of(row)
            .filter(|(name, _)| is_wanted(name))
            .map(|(name, at)| (name.to_owned(), at))
            .collect();
        for (field, range) in ranges {
            let bytes = self.read(&located.key, at.pack.range, what, range, size).await?;
            vectors.push(EntryVector {
                field,
                values: layout.decode_vector(&bytes).map_err(self.corrupt(&located.key, what))?,
            });
        }
        Ok(vectors)
    }

    /// Reads an entry from its row page, without its namespace. Returns `None` if the chunk has no pages.
    pub async fn paged_entry(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        offset: usize,
    ) -> Result<Option<(Entry, EntryFlags)>, ReadError> {
        let (located, size) = self.locate(manifest, at).await?;
        let Some(layout) = &located.layout else { return Ok(None) };
        let Some((row, page)) =
            layout.entry().row_at(offset).and_then(|row| Some((row, layout.page_of(row)?)))
        else {
            return Ok(None);
        };
        let what = || format!("a row page of chunk {}", at.chunk);
        let bytes = self.read(&located.key, at.pack.range, what, page.range(), size).await?;
        layout.decode_entry(row, &bytes).map(Some).map_err(self.corrupt(&located.key, what))
    }

    /// Starts reading what [`paged_entry`](Self::paged_entry) needs into the disk cache, or the chunk if it
    /// has no pages.
    pub async fn prefetch_row(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        offset: usize,
    ) -> Result<(), ReadError> {
        let (located, size) = self.locate(manifest, at).await?;
        let Some(page) =
            located.layout.as_ref().and_then(|layout| layout.page_of(layout.entry().row_at(offset)?))
        else {
            return self.prefetch(manifest, at).await;
        };
        self.reader.prefetch(&located.key, at.pack.range, page.range(), size);
        Ok(())
    }

    async fn locate(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<(Arc<LocatedChunk>, ReadSize), ReadError> {
        let size = self.reader.size_for_scattered(manifest.totals.pack_bytes);
        let read = async {
            let opened = self.open(manifest, at, ReadSize::Exact).await?;
            let (entry, key, what) = (entry_of(&opened, at.chunk)?, opened.key.clone(), || {
                format!("vector fields of chunk {}", at.chunk)
            });
            if !entry.has_field_columns {
                return Ok::<_, ReadError>((LocatedChunk { key, layout: None }, size_of::<LocatedChunk>()));
            }
            if size == ReadSize::Blocks {
                // The vector is then in transit together with the layout that locates it.
                self.reader.prefetch(&key, at.pack.range, entry.range_of_all(), size);
            }
            let bytes = self
                .read(&key, at.pack.range, what, entry.range(PackColumn::VectorFields).range(), size)
                .await?;
            let layout = VectorLayout::decode(entry, &bytes).map_err(self.corrupt(&key, what))?;
            let bytes = layout.memory_bytes() + key.as_str().len();
            Ok((LocatedChunk { key, layout: Some(layout) }, bytes))
        };
        // Most calls find the layout, and the read is a large future.
        let located = match self.memory.get(&at.key(ChunkForm::VectorLayout)) {
            Some(located) => located,
            None => Box::pin(self.memory.get_or_read(at.key(ChunkForm::VectorLayout), read)).await?,
        };
        Ok((located, size))
    }

    async fn chunk_tags(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<(TagColumn, Vec<i64>), ReadError> {
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        let entry = entry_of(&opened, at.chunk)?;
        let what = || format!("tags of chunk {}", at.chunk);
        let range = entry.range(PackColumn::Meta).range();
        let bytes = self.read(&opened.key, at.pack.range, what, range, ReadSize::Blocks).await?;
        opened.reader.decode_tags(entry, &bytes).map_err(self.corrupt(&opened.key, what))
    }

    /// Reads the vectors of an index's rows, in order.
    pub fn index_vectors<'a>(
        &'a self,
        manifest: &'a Manifest,
        namespace: &NamespaceManifest,
        record: &'a VectorIndexRecord,
    ) -> impl Stream<Item = Result<FieldVectors, ReadError>> + Send + use<'a> {
        let wanted: BTreeSet<ChunkId> = record.chunks.iter().collect();
        let chunks = namespace
            .packs
            .values()
            .flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack)));
        let chunks: BTreeMap<_, _> = chunks
            .filter(|(chunk, _)| wanted.contains(chunk))
            .map(|(chunk, pack)| (chunk, pack.clone()))
            .collect();
        self.field_vectors(manifest, namespace.id, (&record.field, record.dimension), Vec::from_iter(chunks))
    }

    /// Reads the vectors of a field from some chunks, in order, without adding them to the cache.
    pub fn field_vectors<'a>(
        &'a self,
        manifest: &'a Manifest,
        namespace: NamespaceId,
        (field, dimension): (&'a str, u16),
        chunks: Vec<(ChunkId, Arc<PackRecord>)>,
    ) -> impl Stream<Item = Result<FieldVectors, ReadError>> + Send + 'a {
        let read = move |(chunk, pack): (ChunkId, Arc<PackRecord>)| async move {
            let at = PackedChunk { namespace, pack: &pack, chunk };
            let (columns, offsets) =
                (self.chunk_vectors_once(manifest, at).await?, self.chunk_offsets(manifest, at).await?);
            let Some(column) = columns.iter().position(|column| column.field == field) else {
                return Ok(FieldVectors {
                    addresses: Vec::new(),
                    deployments: TagColumn::default(),
                    timestamps_ns: Vec::new(),
                    columns,
                    column: None,
                });
            };
            if columns[column].dimension != u32::from(dimension) {
                return Err(ReadError::VectorDimension { chunk, field: field.to_owned() });
            }
            let address = |row: &u32| Some(RowAddress::new(chunk, usize::from(*offsets.get(*row as usize)?)));
            let addresses = columns[column]
                .rows
                .iter()
                .map(address)
                .collect::<Option<_>>()
                .ok_or(ReadError::NoChunk { chunk })?;
            let (deployments, timestamps_ns) = self.chunk_tags(manifest, at).await?;
            Ok(FieldVectors { addresses, deployments, timestamps_ns, columns, column: Some(column) })
        };
        stream::iter(chunks).map(read).buffered(CONCURRENT_CHUNKS)
    }
}

/// Returns the rows of a chunk or slice that have a vector in a field, each with that vector.
pub fn field_vectors<'a>(
    chunk: ChunkId,
    columns: &'a [VectorColumn],
    (field, dimension): (&str, usize),
) -> Result<impl Iterator<Item = (u32, &'a [f32])> + use<'a>, ReadError> {
    let column = columns.iter().find(|column| column.field == field);
    if column.is_some_and(|column| column.dimension as usize != dimension || !column.is_loaded()) {
        return Err(ReadError::VectorDimension { chunk, field: field.to_owned() });
    }
    Ok(column
        .into_iter()
        .flat_map(|column| column.rows.iter().enumerate().map(|(at, row)| (*row, column.vector(at)))))
}
