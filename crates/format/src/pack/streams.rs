//! The streams of a chunk's body block. Bytes of the same kind are grouped, so that each stream compresses by
//! its own statistics.

use crate::columns::put_planes;
use crate::compress::{BlockCompressor, plane_cuts};
use crate::wire::put_bytes;

/// The output buffers of the body encoders. The field order is the order on disk.
#[derive(Default)]
pub(super) struct BodyStreams {
    /// Per row: the number of its pattern in the chunk.
    pub(super) ids: Vec<u8>,
    /// The encoding of each variable column.
    pub(super) heads: Vec<u8>,
    /// Numbers, as byte planes.
    pub(super) planes: Vec<u8>,
    /// Dictionary indexes, as byte planes.
    pub(super) distinct: Vec<u8>,
    /// Hexadecimal digits, two per byte.
    pub(super) hex: Vec<u8>,
    /// Lengths of text values.
    pub(super) lengths: Vec<u8>,
    /// Text values.
    pub(super) text: Vec<u8>,
    /// The bounds of the long planes in `planes`, which differ in their statistics. Not stored.
    pub(super) plane_cuts: Vec<usize>,
}

/// How many streams there are.
pub(super) const STREAMS: usize = 7;

impl BodyStreams {
    pub(super) fn clear(&mut self) {
        self.all_mut().into_iter().for_each(Vec::clear);
        self.plane_cuts.clear();
    }

    /// Writes a width and the planes of numbers.
    pub(super) fn put_numbers(&mut self, numbers: &[u64], width: u8) {
        self.heads.push(width);
        put_planes(&mut self.planes, numbers, width);
        self.plane_cuts.extend(plane_cuts(self.planes.len(), numbers.len(), width));
    }

    pub(super) fn all_mut(&mut self) -> [&mut Vec<u8>; STREAMS] {
        [
            &mut self.ids,
            &mut self.heads,
            &mut self.planes,
            &mut self.distinct,
            &mut self.hex,
            &mut self.lengths,
            &mut self.text,
        ]
    }

    /// Appends each stream as a length-prefixed compressed block. Returns their total uncompressed size.
    pub(super) fn compress(&mut self, compressor: &mut BlockCompressor, out: &mut Vec<u8>) -> usize {
        let mut block = Vec::new();
        let mut raw = 0;
        for stream in self.all_mut() {
            block.clear();
            compressor.block(stream, &mut block);
            put_bytes(out, &block);
            raw += stream.len();
        }
        raw
    }
}
