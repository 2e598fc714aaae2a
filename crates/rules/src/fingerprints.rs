//! Finds which of eight groups of short texts may occur, in one pass without branches. This is the first
//! stage of the Teddy algorithm. Libraries also verify each candidate, which costs several times as much.

/// How many bytes of a text are compared.
pub(crate) const FINGERPRINT_BYTES: usize = 4;

/// For each position in a fingerprint, the groups that allow a byte's low and its high four bits there.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Fingerprints([[[u8; 16]; 2]; FINGERPRINT_BYTES]);

impl Fingerprints {
    /// Adds the start of a text to a group below 8. Any bytes can follow a short text.
    pub(crate) fn insert(&mut self, group: usize, text: &[u8]) {
        for (at, [low, high]) in self.0.iter_mut().enumerate() {
            for byte in text.get(at).map_or(0..=u8::MAX, |byte| *byte..=*byte) {
                low[usize::from(byte & 15)] |= 1 << group;
                high[usize::from(byte >> 4)] |= 1 << group;
            }
        }
    }

    /// Returns a bit for each group that matches some [`FINGERPRINT_BYTES`] consecutive bytes. A group also
    /// matches combinations of its texts.
    pub(crate) fn find(&self, text: &[u8]) -> u8 {
        #[cfg(target_arch = "x86_64")]
        if let Some(last) = text.last_chunk()
            && is_x86_feature_detected!("avx2")
        {
            // SAFETY: the processor has AVX2.
            return unsafe { self.find_avx2(text, last) };
        }
        self.find_portable(text)
    }

    fn find_portable(&self, text: &[u8]) -> u8 {
        let packed =
            |half: usize, bits: usize| u32::from_le_bytes(self.0.each_ref().map(|at| at[half][bits]));
        let [low, high]: [[u32; 16]; 2] = [0, 1].map(|half| std::array::from_fn(|bits| packed(half, bits)));
        // Byte `i` of the state has the groups whose first `i + 1` positions match.
        let (mut state, mut found) = (0_u32, 0);
        for byte in text {
            state = (state << 8 | 0xff) & low[usize::from(byte & 15)] & high[usize::from(byte >> 4)];
            found |= state;
        }
        (found >> 24) as u8
    }

    /// `last` is the end of the text.
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "avx2")]
    fn find_avx2(&self, text: &[u8], last: &[u8; 32 + FINGERPRINT_BYTES - 1]) -> u8 {
        use std::arch::x86_64::*;
        // SAFETY: the unaligned load reads exactly the table.
        let load =
            |table: &[u8; 16]| _mm256_broadcastsi128_si256(unsafe { _mm_loadu_si128(table.as_ptr().cast()) });
        let (nibble, mut found) = (_mm256_set1_epi8(15), _mm256_setzero_si256());
        let mut add = |block: &[u8; 32 + FINGERPRINT_BYTES - 1]| {
            let mut groups = _mm256_set1_epi8(-1);
            for (at, [low, high]) in self.0.iter().enumerate() {
                // SAFETY: the unaligned load reads exactly the slice.
                let bytes = unsafe { _mm256_loadu_si256(block[at..at + 32].as_ptr().cast()) };
                let low = _mm256_shuffle_epi8(load(low), _mm256_and_si256(bytes, nibble));
                let high =
                    _mm256_shuffle_epi8(load(high), _mm256_and_si256(_mm256_srli_epi16(bytes, 4), nibble));
                groups = _mm256_and_si256(groups, _mm256_and_si256(low, high));
            }
            found = _mm256_or_si256(found, groups);
        };
        let mut rest = text;
        while let Some(block) = rest.first_chunk() {
            add(block);
            rest = &rest[32..];
        }
        add(last);
        let half = _mm_or_si128(_mm256_castsi256_si128(found), _mm256_extracti128_si256(found, 1));
        let word = _mm_cvtsi128_si64(half) | _mm_extract_epi64(half, 1);
        word.to_le_bytes().into_iter().fold(0, |all, groups| all | groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(len_max: usize) -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(b"abq\0\xe1".as_slice()), 0..=len_max)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn kernels_agree_with_a_plain_search(groups in prop::array::uniform8(text(6)), line in text(140)) {
            let (mut fingerprints, mut expected) = (Fingerprints::default(), 0);
            for (group, text) in groups.iter().enumerate() {
                fingerprints.insert(group, text);
                let start = &text[..text.len().min(FINGERPRINT_BYTES)];
                let is_found = line.windows(FINGERPRINT_BYTES).any(|window| window.starts_with(start));
                expected |= u8::from(is_found) << group;
            }
            prop_assert_eq!([fingerprints.find(&line), fingerprints.find_portable(&line)], [expected; 2]);
        }
    }
}
