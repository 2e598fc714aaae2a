//! The envelope of segment versions 1 and 2, which are read whole: header, blocks, directory and trailer. All
//! checksums are verified on open.

use super::BlockKind;
use crate::error::SegmentError;
use bytes::Bytes;
use siltstone_core::NamespaceId;

pub(crate) const HEADER_MAGIC: [u8; 8] = *b"SLTSEGMT";
pub(crate) const TRAILER_MAGIC: [u8; 8] = *b"SLTSEGND";

/// The newest format version.
pub(crate) const VERSION: u32 = 4;

/// The newest version with unmasked patterns and the positions of variables.
pub(crate) const POSITIONS_VERSION: u32 = 3;

/// The newest version that is read whole. Version 1 does not index words within attributes.
pub(crate) const WHOLE_VERSION: u32 = 2;

pub(crate) const HEADER_BYTES: usize = 16;

/// Returns the first bytes of a segment.
pub(crate) fn header(magic: [u8; 8], version: u32, namespace: NamespaceId) -> Vec<u8> {
    [&magic[..], &version.to_le_bytes(), &namespace.0.to_le_bytes()].concat()
}

/// Returns the namespace in the header of a segment of any version, without verifying a checksum.
#[must_use]
pub fn namespace_of(segment: &[u8]) -> Option<NamespaceId> {
    (segment.len() >= HEADER_BYTES && segment.starts_with(&HEADER_MAGIC))
        .then(|| NamespaceId(u32_at(segment, 12)))
}

/// Directory offset u64, directory length u32, checksum u32, magic.
const TRAILER_BYTES: usize = 24;
/// Kind u32, length u64, checksum u32.
const DIRECTORY_ENTRY_BYTES: usize = 16;

/// The number of blocks in versions 1 and 2.
const BLOCKS: usize = BlockKind::Slots as usize + 1;

/// Concatenates blocks into a segment.
pub(crate) struct EnvelopeWriter {
    bytes: Vec<u8>,
    directory: Vec<u8>,
    next: usize,
}

impl EnvelopeWriter {
    pub(crate) fn new(namespace: NamespaceId) -> Self {
        Self { bytes: header(HEADER_MAGIC, WHOLE_VERSION, namespace), directory: Vec::new(), next: 0 }
    }

    /// Adds the next block. Every kind must be added, in order.
    pub(crate) fn push(&mut self, kind: BlockKind, block: &[u8]) {
        assert_eq!(kind as usize, self.next, "blocks are pushed in the order of their kinds");
        self.next += 1;
        self.directory.extend_from_slice(&(kind as u32).to_le_bytes());
        self.directory.extend_from_slice(&(block.len() as u64).to_le_bytes());
        self.directory.extend_from_slice(&crc32c::crc32c(block).to_le_bytes());
        self.bytes.extend_from_slice(block);
    }

    pub(crate) fn finish(mut self) -> Vec<u8> {
        assert_eq!(self.next, BLOCKS, "all blocks must be written");
        let mut tail = std::mem::take(&mut self.directory);
        let directory_bytes = tail.len() as u32;
        tail.extend_from_slice(&(self.bytes.len() as u64).to_le_bytes());
        tail.extend_from_slice(&directory_bytes.to_le_bytes());
        // The header is covered by the same checksum as the directory.
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&self.bytes[..HEADER_BYTES]), &tail);
        self.bytes.extend_from_slice(&tail);
        self.bytes.extend_from_slice(&checksum.to_le_bytes());
        self.bytes.extend_from_slice(&TRAILER_MAGIC);
        self.bytes
    }
}

/// A segment's blocks, with verified checksums.
pub(crate) struct Envelope {
    pub(crate) version: u32,
    pub(crate) namespace: NamespaceId,
    /// Each block with its offset.
    blocks: Vec<(u64, Bytes)>,
}

impl Envelope {
    pub(crate) fn open(bytes: &Bytes) -> Result<Self, SegmentError> {
        let header_error = |reason| SegmentError::corrupt("header", reason);
        let trailer_error = |reason| SegmentError::corrupt("trailer", reason);
        if bytes.len() < HEADER_BYTES + TRAILER_BYTES {
            return Err(header_error("shorter than an empty segment"));
        }
        if bytes[..8] != HEADER_MAGIC {
            return Err(header_error("not a segment"));
        }
        let version = u32_at(bytes, 8);
        if !(1..=WHOLE_VERSION).contains(&version) {
            // A flipped bit in the version of a valid segment also ends up here; it is not read either way.
            return Err(SegmentError::Version { version, known: VERSION });
        }
        let trailer = bytes.len() - TRAILER_BYTES;
        if bytes[trailer + 16..] != TRAILER_MAGIC {
            return Err(trailer_error("invalid trailer magic"));
        }
        let directory = u64_at(bytes, trailer);
        let directory_bytes = u32_at(bytes, trailer + 8) as usize;
        if directory.checked_add(directory_bytes as u64) != Some(trailer as u64)
            || directory < HEADER_BYTES as u64
        {
            return Err(trailer_error("invalid directory location"));
        }
        let directory = directory as usize;
        let checksum =
            crc32c::crc32c_append(crc32c::crc32c(&bytes[..HEADER_BYTES]), &bytes[directory..trailer + 12]);
        if checksum != u32_at(bytes, trailer + 12) {
            return Err(SegmentError::corrupt("directory", "checksum mismatch"));
        }
        Ok(Self {
            version,
            namespace: NamespaceId(u32_at(bytes, 12)),
            blocks: blocks(bytes, directory, directory_bytes)?,
        })
    }

    pub(crate) fn block(&self, kind: BlockKind) -> &(u64, Bytes) {
        &self.blocks[kind as usize]
    }
}

fn blocks(
    bytes: &Bytes,
    directory: usize,
    directory_bytes: usize,
) -> Result<Vec<(u64, Bytes)>, SegmentError> {
    let directory_error = |reason| SegmentError::corrupt("directory", reason);
    if directory_bytes != BLOCKS * DIRECTORY_ENTRY_BYTES {
        return Err(directory_error("wrong number of blocks"));
    }
    let mut start = HEADER_BYTES;
    let mut blocks = Vec::with_capacity(BLOCKS);
    for (index, kind) in BlockKind::ALL[..BLOCKS].iter().enumerate() {
        let at = directory + index * DIRECTORY_ENTRY_BYTES;
        let length = u64_at(bytes, at + 4);
        if u32_at(bytes, at) != index as u32 || length > (directory - start) as u64 {
            return Err(directory_error("invalid block location"));
        }
        let block = bytes.slice(start..start + length as usize);
        if crc32c::crc32c(&block) != u32_at(bytes, at + 12) {
            return Err(SegmentError::corrupt(kind.name(), "checksum mismatch"));
        }
        blocks.push((start as u64, block));
        start += length as usize;
    }
    if start == directory {
        Ok(blocks)
    } else {
        Err(directory_error("gap between the blocks and the directory"))
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let mut word = [0; 4];
    word.copy_from_slice(&bytes[at..at + 4]);
    u32::from_le_bytes(word)
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    let mut word = [0; 8];
    word.copy_from_slice(&bytes[at..at + 8]);
    u64::from_le_bytes(word)
}
