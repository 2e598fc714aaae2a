//! Builds rows from entries, one at a time, at the speed of the splitter.

use super::intern::{TagIntern, hash_of};
use super::splitter::{BodySplitter, trim};
use super::vectors::{check_vectors, push_vectors, vector_bytes};
use super::{ATTRIBUTE_BYTES, AttributeColumn, AttributeValues, ROWS_BYTES_MAX, Rows, RowsError, TagColumn};
use hashbrown::HashTable;
use siltstone_core::{CHUNK_ROWS_MAX, EntryFlags, EntryVector, NamespaceId, Severity, Value};

/// The splitter writes up to this many items beyond the end of a column.
const SPARE_ITEMS: usize = 64;

/// A borrowed entry whose namespace and timestamp ingest has resolved.
#[derive(Clone, Copy, Debug)]
pub struct EntryRef<'a> {
    /// The line, byte for byte.
    pub body: &'a [u8],
    /// Nanoseconds since the Unix epoch.
    pub timestamp_ns: i64,
    /// The severity.
    pub severity: Severity,
    /// Flags set at arrival.
    pub flags: EntryFlags,
    /// The workload, empty if unknown.
    pub deployment: &'a str,
    /// The pod, empty if unknown.
    pub pod: &'a str,
    /// The container, empty if unknown.
    pub container: &'a str,
    /// All other fields. If a name repeats, the last value wins.
    pub attributes: &'a [(String, Value)],
    /// Vectors supplied with the entry. If a field repeats, the last one wins.
    pub vectors: &'a [EntryVector],
}

impl EntryRef<'_> {
    /// An upper bound on the entry's size as counted against [`ROWS_BYTES_MAX`]. The body counts twice,
    /// because every byte may need an escape.
    #[must_use]
    pub fn block_bytes(&self) -> usize {
        let attribute = |(name, value): &(String, Value)| {
            let text = if let Value::Str(text) = value { text.len() } else { 0 };
            name.len() + text + ATTRIBUTE_BYTES
        };
        let tags = self.deployment.len() + self.pod.len() + self.container.len();
        let vectors =
            self.vectors.iter().map(|vector| vector_bytes(&vector.field, vector.values.len())).sum::<usize>();
        2 * self.body.len() + tags + self.attributes.iter().map(attribute).sum::<usize>() + vectors
    }
}

/// Collects the entries of one namespace (NS-1) into [`Rows`]. Reuse it across blocks to keep its tables
/// allocated.
#[derive(Default)]
pub struct RowsBuilder {
    rows: Rows,
    /// An upper bound on [`Rows::block_bytes`].
    bytes: usize,
    bodies: BodySplitter,
    deployment: TagIntern,
    pod: TagIntern,
    container: TagIntern,
    names: HashTable<u32>,
    columns: Vec<NamedColumns>,
}

/// The columns of one attribute name, by type.
struct NamedColumns {
    name: String,
    /// One more than the last row that has the attribute.
    rows_seen: u32,
    strings: TagIntern,
    /// By [`AttributeValues::type_order`].
    by_type: [Option<AttributeColumn>; 4],
}

impl RowsBuilder {
    /// A builder of blocks of one namespace.
    #[must_use]
    pub fn new(namespace: NamespaceId) -> Self {
        Self { rows: Rows { namespace, ..Rows::default() }, ..Self::default() }
    }

    /// Discards the pushed rows and starts a block for `namespace`.
    pub fn restart(&mut self, namespace: NamespaceId) {
        self.rows = Rows { namespace, ..Rows::default() };
        self.bytes = 0;
        self.bodies.restart(&mut self.rows);
        for tags in [&mut self.deployment, &mut self.pod, &mut self.container] {
            tags.clear();
        }
        self.names.clear();
        self.columns.clear();
    }

    /// How many rows were pushed since the last block.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether no rows were pushed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The block's size so far as counted against [`ROWS_BYTES_MAX`]: roughly its memory use, excluding about
    /// 60 bytes per row.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Reserves room for further rows, whose bodies have a total size.
    pub fn reserve(&mut self, additional: usize, body_bytes: usize) {
        let rows = &mut self.rows;
        // Typical lines need less. Trimming a column once costs less than growing it repeatedly.
        self.bodies.pattern_bytes.reserve(body_bytes + SPARE_ITEMS);
        rows.variable_bytes.reserve(body_bytes / 2 + SPARE_ITEMS);
        rows.variable_ends.reserve(body_bytes / 8 + SPARE_ITEMS);
        rows.timestamps_ns.reserve(additional);
        let tags = [&mut rows.deployment.ids, &mut rows.pod.ids, &mut rows.container.ids];
        for column in tags.into_iter().chain([&mut rows.pattern_ids, &mut rows.variable_starts]) {
            column.reserve(additional);
        }
    }

    /// Appends an entry.
    ///
    /// # Errors
    /// [`RowsError::Full`] if the block has [`CHUNK_ROWS_MAX`] rows or would exceed [`ROWS_BYTES_MAX`]:
    /// finish it and push again.
    /// [`RowsError::EntryTooLong`] if no block can hold the entry. [`RowsError::Dimension`] if a vector's
    /// dimension differs from its field's. On error, the builder is unchanged.
    pub fn push(&mut self, entry: &EntryRef<'_>) -> Result<(), RowsError> {
        let bytes = entry.block_bytes();
        if bytes > ROWS_BYTES_MAX {
            return Err(RowsError::EntryTooLong { bytes });
        }
        if self.len() == CHUNK_ROWS_MAX || self.bytes + bytes > ROWS_BYTES_MAX {
            return Err(RowsError::Full);
        }
        check_vectors(&self.rows.vectors, entry.vectors)?;
        // The body's exact size is added after splitting.
        self.bytes += bytes - 2 * entry.body.len();
        let row = self.len() as u32;
        self.bytes += self.bodies.push(&mut self.rows, entry.body, 0..entry.body.len());
        self.rows.timestamps_ns.push(entry.timestamp_ns);
        self.rows.severities.push(entry.severity.number());
        self.rows.flags.push(entry.flags.0);
        self.deployment.push(&mut self.rows.deployment, entry.deployment);
        self.pod.push(&mut self.rows.pod, entry.pod);
        self.container.push(&mut self.rows.container, entry.container);
        // Backwards, so that the last value of a name is the first one seen.
        for (name, value) in entry.attributes.iter().rev() {
            self.push_attribute(row, name, value);
        }
        push_vectors(&mut self.rows.vectors, row, entry.vectors);
        Ok(())
    }

    fn push_attribute(&mut self, row: u32, name: &str, value: &Value) {
        let hash = hash_of(name.as_bytes());
        let columns = &mut self.columns;
        let number = match self.names.find(hash, |number| columns[*number as usize].name == name) {
            Some(number) => *number,
            None => {
                let number = columns.len() as u32;
                columns.push(NamedColumns {
                    name: name.to_owned(),
                    rows_seen: 0,
                    strings: TagIntern::default(),
                    by_type: [const { None }; 4],
                });
                self.names
                    .insert_unique(hash, number, |number| hash_of(columns[*number as usize].name.as_bytes()));
                number
            }
        };
        self.columns[number as usize].push(row, value);
    }

    /// Returns the pushed rows and resets the builder for the same namespace.
    #[must_use]
    pub fn finish(&mut self) -> Rows {
        let mut rows = std::mem::take(&mut self.rows);
        self.bodies.finish(&mut rows);
        trim(&mut rows.variable_bytes);
        trim(&mut rows.timestamps_ns);
        let tags = [&mut rows.deployment.ids, &mut rows.pod.ids, &mut rows.container.ids];
        let others = [&mut rows.variable_ends, &mut rows.pattern_ids, &mut rows.variable_starts];
        tags.into_iter().chain(others).for_each(trim);
        self.columns.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        rows.attributes =
            self.columns.drain(..).flat_map(|columns| columns.by_type.into_iter().flatten()).collect();
        rows.vectors.sort_unstable_by(|left, right| left.field.cmp(&right.field));
        self.restart(rows.namespace);
        rows
    }
}

impl Rows {
    /// Copies some rows into a new block, whose dictionaries have no value of the other rows. Vectors without
    /// loaded values are omitted.
    pub fn select(&self, rows: impl IntoIterator<Item = usize>) -> Result<Self, RowsError> {
        let mut builder = RowsBuilder::new(self.namespace);
        for row in rows {
            let mut entry = self.entry(row, "");
            entry.vectors.retain(|vector| !vector.values.is_empty());
            builder.push(&EntryRef {
                body: &entry.body,
                timestamp_ns: self.timestamps_ns[row],
                severity: entry.severity,
                flags: self.flags(row),
                deployment: &entry.deployment,
                pod: &entry.pod,
                container: &entry.container,
                attributes: &entry.attributes,
                vectors: &entry.vectors,
            })?;
        }
        Ok(builder.finish())
    }
}

impl NamedColumns {
    fn push(&mut self, row: u32, value: &Value) {
        if self.rows_seen > row {
            return;
        }
        self.rows_seen = row + 1;
        let empty = match value {
            Value::Str(_) => AttributeValues::Str(TagColumn::default()),
            Value::Int(_) => AttributeValues::Int(Vec::new()),
            Value::Float(_) => AttributeValues::Float(Vec::new()),
            Value::Bool(_) => AttributeValues::Bool(Vec::new()),
        };
        let column = self.by_type[empty.type_order() as usize].get_or_insert_with(|| AttributeColumn {
            name: self.name.clone(),
            rows: Vec::new(),
            values: empty,
        });
        column.rows.push(row);
        match (&mut column.values, value) {
            (AttributeValues::Str(column), Value::Str(text)) => self.strings.push(column, text),
            (AttributeValues::Int(values), Value::Int(number)) => values.push(*number),
            (AttributeValues::Float(values), Value::Float(number)) => values.push(*number),
            (AttributeValues::Bool(values), Value::Bool(truth)) => values.push(*truth),
            _ => unreachable!("a column is chosen by the type of the value"),
        }
    }
}
