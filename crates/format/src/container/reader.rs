//! Reads object footers and verifies whole objects.

use super::{HEADER_BYTES, OBJECT_VERSION, ObjectKind, SectionKind, TRAILER_BYTES};
use crate::manifest::CheckedRange;
use crate::wire::{DecodeError, WireReader, check_crc, check_range};

const FOOTER: &str = "an object's footer";
const HEADER: &str = "an object's header";
const TRAILER: &str = "an object's trailer";

/// A section of an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ObjectSection {
    /// The section's type.
    pub kind: SectionKind,
    /// The section's location and checksum.
    pub range: CheckedRange,
}

impl ObjectSection {
    /// Checks the section's bytes against its length and checksum.
    pub fn verify(&self, bytes: &[u8]) -> Result<(), DecodeError> {
        check_range("an object's section", bytes, &self.range)
    }
}

/// An object's table of contents.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ObjectFooter {
    /// Its sections, in order, without gaps.
    pub sections: Vec<ObjectSection>,
}

/// Verifies and decodes a footer from the bytes of its range.
pub fn read_footer(bytes: &[u8], range: &CheckedRange) -> Result<ObjectFooter, DecodeError> {
    check_range(FOOTER, bytes, range)?;
    let mut reader = WireReader::new(FOOTER, bytes);
    let version = reader.u8()?;
    if u32::from(version) != OBJECT_VERSION {
        return Err(DecodeError::Version { block: FOOTER, found: u32::from(version) });
    }
    // A kind, a length of one byte, a checksum.
    const SECTION_BYTES_MIN: usize = 6;
    let count = reader.count(SECTION_BYTES_MIN)?;
    let mut offset = HEADER_BYTES as u64;
    let mut sections = Vec::with_capacity(count);
    for _ in 0..count {
        let kind =
            SectionKind::from_number(reader.u8()?).ok_or_else(|| reader.corrupt("unknown section kind"))?;
        let (len, crc32c) = (reader.varint_u32()?, reader.u32()?);
        sections.push(ObjectSection { kind, range: CheckedRange { offset, len, crc32c } });
        offset += u64::from(len);
    }
    reader.end()?;
    if offset == range.offset {
        Ok(ObjectFooter { sections })
    } else {
        Err(reader.corrupt("the sections do not end at the footer"))
    }
}

/// Verifies every byte of an object (header, sections, footer and trailer) and returns the first error.
/// Sections are verified by checksum only.
pub fn verify(bytes: &[u8]) -> Result<(ObjectKind, ObjectFooter), DecodeError> {
    let short = DecodeError::Corrupt { block: TRAILER, what: "the object is too short" };
    let Some(inner) = bytes.len().checked_sub(HEADER_BYTES + TRAILER_BYTES) else { return Err(short) };
    let kind = verify_header(&bytes[..HEADER_BYTES])?;
    let mut trailer = WireReader::new(TRAILER, &bytes[HEADER_BYTES + inner..]);
    let numbers = trailer.bytes(8)?;
    check_crc(TRAILER, numbers, trailer.u32()?)?;
    if trailer.bytes(8)? != kind.magic() {
        return Err(trailer.corrupt("the magic number differs from the header's"));
    }
    let mut numbers = WireReader::new(TRAILER, numbers);
    let (len, crc32c) = (numbers.u32()?, numbers.u32()?);
    let before = inner.checked_sub(len as usize).ok_or(short)?;
    let range = CheckedRange { offset: (HEADER_BYTES + before) as u64, len, crc32c };
    let footer = read_footer(&bytes[HEADER_BYTES + before..][..len as usize], &range)?;
    for section in &footer.sections {
        // The sections end where the footer begins, so each is within the object.
        let start = section.range.offset as usize;
        section.verify(&bytes[start..start + section.range.len as usize])?;
    }
    Ok((kind, footer))
}

fn verify_header(bytes: &[u8]) -> Result<ObjectKind, DecodeError> {
    let mut header = WireReader::new(HEADER, bytes);
    let kind =
        ObjectKind::from_magic(header.bytes(8)?).ok_or_else(|| header.corrupt("invalid magic number"))?;
    let version = header.u32()?;
    check_crc(HEADER, &bytes[..12], header.u32()?)?;
    if version == OBJECT_VERSION {
        Ok(kind)
    } else {
        Err(DecodeError::Version { block: HEADER, found: version })
    }
}
