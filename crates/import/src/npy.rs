//! Vectors in a separate NPY file that accompanies a source, one row per record.
//!
//! Rows are read one at a time, in record order. Arrays must be two-dimensional and hold 16-, 32- or 64-bit
//! floats; anything else is an error. Source: NumPy's "NEP 1: a simple file format for NumPy arrays".

use crate::error::ImportError;
use crate::input::{HashProgress, fault_to_error, hash_content};
use half::f16;
use half::slice::HalfFloatSliceExt;
use siltstone_core::VECTOR_DIMENSION_MAX;
use std::fs::File;
use std::io::{BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

const MAGIC: &[u8] = b"\x93NUMPY";

/// The maximum header size. Headers of plain arrays have about a hundred bytes.
const HEADER_BYTES_MAX: u64 = 64 << 10;

const BUFFER_BYTES: usize = 256 << 10;

/// How much of a column-major array is transposed at a time. Each block takes one read per column.
const BLOCK_BYTES: usize = if cfg!(test) { 16 } else { 8 << 20 };

/// A file with the vectors for the records of a source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VectorsFile {
    /// The NPY file.
    pub path: PathBuf,
    /// The vector field to store them in.
    pub field: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum NpyFloatType {
    F16,
    F32,
    F64,
}

impl NpyFloatType {
    const fn bytes(self) -> usize {
        match self {
            Self::F16 => 2,
            Self::F32 => 4,
            Self::F64 => 8,
        }
    }

    /// Converts to `f32`, rounding 64-bit values to nearest.
    fn floats(self, data: &[u8]) -> Vec<f32> {
        match self {
            Self::F16 => {
                let halves: Vec<f16> = data.as_chunks().0.iter().copied().map(f16::from_le_bytes).collect();
                halves.to_f32_vec()
            }
            Self::F32 => data.as_chunks().0.iter().map(|bytes| f32::from_le_bytes(*bytes)).collect(),
            Self::F64 => data.as_chunks().0.iter().map(|bytes| f64::from_le_bytes(*bytes) as f32).collect(),
        }
    }
}

/// A sequential reader for the rows of an NPY file.
pub struct NpyRows {
    name: String,
    file: BufReader<File>,
    number: NpyFloatType,
    rows: u64,
    dimension: usize,
    rows_read: u64,
    row: Vec<u8>,
    /// For an array in Fortran order: the offset of the data, and the current block of rows, column by
    /// column.
    columns: Option<(u64, Vec<u8>)>,
    hash: blake3::Hash,
}

impl NpyRows {
    /// Hashes the file for its identity and parses its header.
    ///
    /// # Errors
    /// [`ImportError::Open`], [`ImportError::Read`], or [`ImportError::Npy`] if the file is not a
    /// two-dimensional float array.
    pub fn open(path: &Path) -> Result<Self, ImportError> {
        let name = path.display().to_string();
        let opened = File::open(path).and_then(|mut file| {
            let bytes = file.metadata()?.len();
            let mut start = Vec::new();
            file.by_ref().take(HEADER_BYTES_MAX).read_to_end(&mut start)?;
            Ok((file, bytes, start))
        });
        let (mut file, bytes, start) =
            opened.map_err(|error| ImportError::Open { source_name: name.clone(), error })?;
        let no_array = |detail: String| ImportError::Npy { source_name: name.clone(), detail };
        let header = Header::of(&start).map_err(no_array)?;
        if header.dimensions != 2 {
            return Err(no_array("the array has one dimension; expected two (records, values)".to_owned()));
        }
        let data = header
            .rows
            .checked_mul(header.dimension as u64)
            .and_then(|numbers| numbers.checked_mul(header.number.bytes() as u64));
        if data.and_then(|data| data.checked_add(header.end)) != Some(bytes) {
            let (rows, dimension) = (header.rows, header.dimension);
            return Err(no_array(format!(
                "the header specifies {rows} rows of {dimension} values, but the file size does not match"
            )));
        }
        let seek_error = |error| ImportError::Open { source_name: name.clone(), error };
        file.seek(SeekFrom::Start(0)).map_err(seek_error)?;
        let content = hash_content(&mut file, &mut |_: HashProgress| {})
            .map_err(|error| fault_to_error(error, &name, 0))?;
        file.seek(SeekFrom::Start(header.end)).map_err(seek_error)?;
        let row = vec![0; header.dimension * header.number.bytes()];
        let Header { number, rows, dimension, .. } = header;
        let columns = header.is_column_major.then(|| (header.end, Vec::new()));
        Ok(Self {
            name,
            file: BufReader::with_capacity(BUFFER_BYTES, file),
            number,
            rows,
            dimension,
            rows_read: 0,
            row,
            columns,
            hash: content.hash,
        })
    }

    /// Returns the number of rows.
    #[must_use]
    pub const fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns the number of values per row.
    #[must_use]
    pub const fn dimension(&self) -> usize {
        self.dimension
    }

    /// Returns the content hash.
    pub(crate) const fn hash(&self) -> &blake3::Hash {
        &self.hash
    }

    /// Returns the next row, or `None` after the last. 64-bit values are rounded to the nearest `f32`.
    pub fn next_row(&mut self) -> Result<Option<Vec<f32>>, ImportError> {
        if self.rows_read == self.rows {
            return Ok(None);
        }
        let read = self.read_row();
        let bytes = self.rows_read * self.row.len() as u64;
        read.map_err(|error| ImportError::Read { source_name: self.name.clone(), bytes, error })?;
        self.rows_read += 1;
        Ok(Some(self.number.floats(&self.row)))
    }

    fn read_row(&mut self) -> std::io::Result<()> {
        let Some((start, block)) = &mut self.columns else { return self.file.read_exact(&mut self.row) };
        let (width, block_rows) = (self.number.bytes(), (BLOCK_BYTES / self.row.len()).max(1) as u64);
        let at = (self.rows_read % block_rows) as usize;
        if at == 0 {
            let column_bytes = block_rows.min(self.rows - self.rows_read) as usize * width;
            block.resize(column_bytes * self.dimension, 0);
            // Bypass the buffer, which would read ahead after every seek.
            let file = self.file.get_mut();
            for (index, column) in (0..).zip(block.chunks_exact_mut(column_bytes)) {
                file.seek(SeekFrom::Start(*start + (index * self.rows + self.rows_read) * width as u64))?;
                file.read_exact(column)?;
            }
        }
        for (value, column) in
            self.row.chunks_exact_mut(width).zip(block.chunks_exact(block.len() / self.dimension))
        {
            value.copy_from_slice(&column[at * width..][..width]);
        }
        Ok(())
    }

    /// Checks that the number of records read equals the number of rows.
    pub(crate) fn check_end(&self, records: u64) -> Result<(), ImportError> {
        let detail = format!(
            "the file has {} rows, but the source has {records} records; each record needs a row",
            self.rows
        );
        if records == self.rows {
            Ok(())
        } else {
            Err(ImportError::Npy { source_name: self.name.clone(), detail })
        }
    }
}

/// Parses one vector from a JSON list of numbers, or from an NPY file with one row or one dimension.
///
/// # Errors
/// Returns a description of the problem.
pub fn read_vector(bytes: &[u8]) -> Result<Vec<f32>, String> {
    if bytes.trim_ascii_start().first() == Some(&b'[') {
        let numbers: Vec<f64> =
            serde_json::from_slice(bytes).map_err(|error| format!("not a JSON list of numbers: {error}"))?;
        return Ok(numbers.into_iter().map(|number| number as f32).collect());
    }
    if !bytes.starts_with(MAGIC) {
        return Err("expected an NPY file or a JSON list of numbers".to_owned());
    }
    let header = Header::of(bytes)?;
    if header.rows != 1 {
        return Err(format!("the array has {} rows; expected one", header.rows));
    }
    let data = &bytes[usize::try_from(header.end).unwrap_or(bytes.len()).min(bytes.len())..];
    if data.len() != header.dimension * header.number.bytes() {
        return Err("the file size does not match the header".to_owned());
    }
    Ok(header.number.floats(data))
}

struct Header {
    number: NpyFloatType,
    is_column_major: bool,
    dimensions: usize,
    rows: u64,
    dimension: usize,
    /// The offset of the data.
    end: u64,
}

impl Header {
    fn of(start: &[u8]) -> Result<Self, String> {
        let Some(rest) = start.strip_prefix(MAGIC) else { return Err("not an NPY file".to_owned()) };
        let (len, begin) = match rest {
            [1, _, low, high, ..] => (usize::from(u16::from_le_bytes([*low, *high])), 10),
            [2 | 3, _, a, b, c, d, ..] => (u32::from_le_bytes([*a, *b, *c, *d]) as usize, 12),
            [version, ..] => return Err(format!("unsupported NPY version {version}")),
            [] => return Err("the header is truncated".to_owned()),
        };
        let text = start.get(begin..begin + len).and_then(|text| std::str::from_utf8(text).ok());
        let text = text.ok_or("the header is truncated, too long or not valid text")?;
        let kind = quoted(after(text, "'descr'")?)?;
        let number = match kind {
            "<f2" => NpyFloatType::F16,
            "<f4" => NpyFloatType::F32,
            "<f8" => NpyFloatType::F64,
            other => {
                return Err(format!(
                    "unsupported data type {other}; expected little-endian 16-, 32- or 64-bit floats (<f2, \
                     <f4, <f8)"
                ));
            }
        };
        let is_column_major = after(text, "'fortran_order'")?.starts_with("True");
        let shape = after(text, "'shape'")?;
        let shape = shape
            .strip_prefix('(')
            .and_then(|shape| shape.split_once(')'))
            .ok_or("the header has no shape")?
            .0;
        let sizes: Vec<u64> = shape
            .split(',')
            .map(str::trim)
            .filter(|size| !size.is_empty())
            .map_while(|size| size.parse().ok())
            .collect();
        let (rows, dimension) = match sizes[..] {
            [rows, dimension] => (rows, dimension),
            // A single vector. Callers that expect many rows report this as an error.
            [dimension] => (1, dimension),
            _ => return Err(format!("the shape is ({shape}); expected two dimensions (records, values)")),
        };
        let dimension = usize::try_from(dimension)
            .ok()
            .filter(|dimension| (1..=VECTOR_DIMENSION_MAX).contains(dimension));
        let dimension = dimension.ok_or_else(|| {
            format!("the shape is ({shape}); a vector must have 1 to {VECTOR_DIMENSION_MAX} values")
        })?;
        Ok(Self {
            number,
            is_column_major,
            dimensions: sizes.len(),
            rows,
            dimension,
            end: (begin + len) as u64,
        })
    }
}

/// Returns the text after a key in the header dictionary.
fn after<'a>(text: &'a str, key: &str) -> Result<&'a str, String> {
    let rest = text.split_once(key).and_then(|(_, rest)| rest.trim_start().strip_prefix(':'));
    rest.map(str::trim_start).ok_or_else(|| format!("the header has no {key}"))
}

fn quoted(text: &str) -> Result<&str, String> {
    let text = text.strip_prefix('\'').and_then(|text| text.split_once('\''));
    text.map(|(text, _)| text)
        .ok_or_else(|| "structured data types are not supported; expected plain floats".to_owned())
}

#[cfg(test)]
#[path = "npy_test.rs"]
mod tests;
