//! Import options. All of them except the format override and the clock affect the resulting entries, and are therefore hashed into the producer
//! name.

use crate::input::Format;
use crate::limits::{PARQUET_READER_VERSION, READER_VERSION};
use crate::mapping::Mapping;
use crate::npy::VectorsFile;
use siltstone_core::Severity;

/// Options for reading a source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportOptions {
    /// Overrides format detection by file name and content.
    pub format: Option<Format>,
    /// Maps source keys to entry fields. Not used for plain text.
    pub mapping: Mapping,
    /// The default namespace. If empty, entries without a namespace are rejected.
    pub namespace: String,
    /// The default deployment.
    pub deployment: String,
    /// The default pod.
    pub pod: String,
    /// The default container.
    pub container: String,
    /// The default severity.
    pub severity: Severity,
    /// Whether a timestamp at the start of a plain text line becomes the entry's timestamp. It stays in the body either way.
    pub detect_timestamps: bool,
    /// A file with a vector for each record.
    pub vectors: Option<VectorsFile>,
    /// The Parquet columns to import as vectors; `None` selects all lists of floats. Other columns become attributes.
    pub vector_columns: Option<Vec<String>>,
    /// The current time, in nanoseconds since the Unix epoch. Used to infer missing years in a stream. Not part of the producer name.
    pub now_ns: Option<i64>,
}

impl Default for ImportOptions {
    fn default() -> Self {
        Self {
            format: None,
            mapping: Mapping::default(),
            namespace: String::new(),
            deployment: String::new(),
            pod: String::new(),
            container: String::new(),
            severity: Severity::UNSPECIFIED,
            detect_timestamps: true,
            vectors: None,
            vector_columns: None,
            now_ns: None,
        }
    }
}

impl ImportOptions {
    /// Returns a digest of every option that affects the entries produced from given content, except a separate vectors file.
    pub(crate) fn digest(&self, format: Format) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_derive_key("siltstone import options");
        let version = if format == Format::Parquet { PARQUET_READER_VERSION } else { READER_VERSION };
        hasher.update(&version.to_le_bytes());
        hasher.update(&[format as u8, self.severity.number(), u8::from(self.detect_timestamps)]);
        for text in [&self.namespace, &self.deployment, &self.pod, &self.container] {
            hasher.update(&(text.len() as u64).to_le_bytes());
            hasher.update(text.as_bytes());
        }
        self.mapping.digest_into(&mut hasher);
        if let Some(columns) = &self.vector_columns {
            hasher.update(b"vector columns");
            for column in columns {
                hasher.update(&(column.len() as u64).to_le_bytes());
                hasher.update(column.as_bytes());
            }
        }
        hasher.finalize()
    }
}
