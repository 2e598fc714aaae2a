//! Reads a zip archive in the order of its central directory, one record at a time. Source: PKWARE's
//! "APPNOTE.TXT", including ZIP64.

use super::{MemberHeader, SkipReason, corrupt};
use flate2::CrcReader;
use flate2::read::DeflateDecoder;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};

const END_BYTES: usize = 22;
const LOCATOR_BYTES: usize = 20;
const RECORD_BYTES: usize = 46;
const LOCAL_HEADER_BYTES: usize = 30;

const STORED: u64 = 0;
const DEFLATE: u64 = 8;
const ZSTD: u64 = 93;

/// Office documents and Java archives are zip files whose first member has one of these names. They contain
/// no logs.
const PACKAGE_NAMES: [&[u8]; 6] =
    [b"[Content_Types].xml", b"_rels/", b"docProps/", b"xl/", b"mimetype", b"META-INF/"];

/// A zip archive.
pub(super) struct ZipReader {
    file: File,
    /// The offset of the next record of the central directory, and of its end.
    next: u64,
    end: u64,
    current: MemberLocation,
}

#[derive(Clone, Copy, Default)]
struct MemberLocation {
    offset: u64,
    method: u64,
    compressed_bytes: u64,
    bytes: u64,
    checksum: u64,
}

/// Returns whether a file that starts with these bytes is an archive of ordinary files.
pub(super) fn is_archive(start: &[u8]) -> bool {
    let name = start.get(LOCAL_HEADER_BYTES..).unwrap_or_default();
    start.starts_with(b"PK\x05\x06")
        || start.starts_with(b"PK\x03\x04") && !PACKAGE_NAMES.iter().any(|package| name.starts_with(package))
}

impl ZipReader {
    pub(super) fn new(mut file: File) -> io::Result<Self> {
        let bytes = file.metadata()?.len();
        // A comment of up to 64 KiB may follow the end record.
        let tail_bytes = bytes.min((LOCATOR_BYTES + END_BYTES) as u64 + u64::from(u16::MAX));
        let tail = read_at(&mut file, bytes - tail_bytes, tail_bytes as usize)?;
        let at = memchr::memmem::rfind_iter(&tail, b"PK\x05\x06")
            .find(|at| at + END_BYTES + field(&tail, at + 20, 2) as usize <= tail.len());
        let at = at.ok_or_else(|| corrupt("the archive is truncated: it has no central directory"))?;
        let (mut size, mut next) = (field(&tail, at + 12, 4), field(&tail, at + 16, 4));
        if let Some(locator) =
            at.checked_sub(LOCATOR_BYTES).filter(|locator| tail[*locator..].starts_with(b"PK\x06\x07"))
        {
            let end = read_at(&mut file, field(&tail, locator + 8, 8), 56)?;
            (size, next) = (field(&end, 40, 8), field(&end, 48, 8));
        }
        let end = next
            .checked_add(size)
            .filter(|end| *end <= bytes)
            .ok_or_else(|| corrupt("the central directory is outside the file"))?;
        Ok(Self { file, next, end, current: MemberLocation::default() })
    }

    /// Advances to the next member that is not a directory.
    pub(super) fn next_member(&mut self) -> io::Result<Option<MemberHeader>> {
        while self.next < self.end {
            let record = read_at(&mut self.file, self.next, RECORD_BYTES)?;
            if !record.starts_with(b"PK\x01\x02") {
                return Err(corrupt("the central directory is invalid"));
            }
            let get = |at, bytes| field(&record, at, bytes);
            let (name_bytes, extra_bytes) = (get(28, 2) as usize, get(30, 2) as usize);
            let mut name =
                read_at(&mut self.file, self.next + RECORD_BYTES as u64, name_bytes + extra_bytes)?;
            let extra = name.split_off(name_bytes);
            self.next += (RECORD_BYTES + name_bytes + extra_bytes) as u64 + get(32, 2);
            // Some Windows tools write backslashes.
            name.iter_mut().filter(|byte| **byte == b'\\').for_each(|byte| *byte = b'/');
            if name.ends_with(b"/") {
                continue;
            }
            // The ZIP64 field holds only the values that overflowed, in this order.
            let mut large =
                extra_field(&extra, 1).as_chunks().0.iter().map(|bytes| u64::from_le_bytes(*bytes));
            let [bytes, compressed_bytes, offset] = [get(24, 4), get(20, 4), get(42, 4)].map(|value| {
                if value == u64::from(u32::MAX) { large.next().unwrap_or(value) } else { value }
            });
            self.current =
                MemberLocation { offset, method: get(10, 2), compressed_bytes, bytes, checksum: get(16, 4) };
            let is_link = get(5, 1) == 3 && (get(38, 4) >> 16) & 0o170_000 == 0o120_000;
            let skip = match self.current.method {
                _ if is_link => Some(SkipReason::Link),
                _ if get(8, 2) & 1 != 0 => Some(SkipReason::Unsupported("encrypted data")),
                STORED | DEFLATE | ZSTD => None,
                _ => Some(SkipReason::Unsupported("a zip compression method other than deflate or zstd")),
            };
            return Ok(Some(MemberHeader { name, modified_s: seconds_of_date(get(14, 2)), skip }));
        }
        Ok(None)
    }

    /// Returns the content of the current member. Reading it fails at the end if its size or checksum is
    /// wrong.
    pub(super) fn content(&mut self) -> io::Result<impl Read + '_> {
        let location = self.current;
        let header = read_at(&mut self.file, location.offset, LOCAL_HEADER_BYTES)?;
        if !header.starts_with(b"PK\x03\x04") {
            return Err(corrupt("a member header is invalid"));
        }
        self.file.seek(SeekFrom::Current((field(&header, 26, 2) + field(&header, 28, 2)).cast_signed()))?;
        let stored = (&mut self.file).take(location.compressed_bytes);
        let stream: Box<dyn Read + '_> = match location.method {
            DEFLATE => Box::new(DeflateDecoder::new(stored)),
            ZSTD => Box::new(zstd::stream::read::Decoder::new(stored)?),
            _ => Box::new(stored),
        };
        Ok(VerifiedContent { stream: CrcReader::new(stream), location, bytes: 0 })
    }
}

struct VerifiedContent<R> {
    stream: CrcReader<R>,
    location: MemberLocation,
    bytes: u64,
}

impl<R: Read> Read for VerifiedContent<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.stream.read(to)?;
        self.bytes += read as u64;
        let is_intact =
            self.bytes == self.location.bytes && u64::from(self.stream.crc().sum()) == self.location.checksum;
        if self.bytes > self.location.bytes || read == 0 && !to.is_empty() && !is_intact {
            return Err(corrupt("the content does not match its size and checksum"));
        }
        Ok(read)
    }
}

fn read_at(file: &mut File, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
    let mut buffer = vec![0; bytes];
    file.seek(SeekFrom::Start(offset))?;
    file.read_exact(&mut buffer)?;
    Ok(buffer)
}

/// Returns a little-endian number, or 0 if it is outside the bytes.
fn field(bytes: &[u8], at: usize, size: usize) -> u64 {
    bytes
        .get(at..at + size)
        .unwrap_or_default()
        .iter()
        .rev()
        .fold(0, |number, byte| number << 8 | u64::from(*byte))
}

fn extra_field(mut extra: &[u8], id: u64) -> &[u8] {
    while let Some((data, rest)) =
        extra.get(4..).and_then(|rest| rest.split_at_checked(field(extra, 2, 2) as usize))
    {
        if field(extra, 0, 2) == id {
            return data;
        }
        extra = rest;
    }
    &[]
}

/// Returns the end of an MS-DOS date. The time of day is ignored, because it has no zone and only the year is
/// inferred from the result.
fn seconds_of_date(date: u64) -> Option<i64> {
    let date =
        jiff::civil::Date::new(1980 + (date >> 9) as i16, (date >> 5 & 15) as i8, (date & 31) as i8).ok()?;
    Some(jiff::tz::TimeZone::UTC.to_timestamp(date.at(23, 59, 59, 0)).ok()?.as_second())
}
