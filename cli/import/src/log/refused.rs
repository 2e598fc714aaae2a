//! What was refused of a log, kept with its read position: those lines are not read again, and every import of the log must still tell of them.

use serde::{Deserialize, Serialize};
use siltstone_format::envelope::{EnvelopeError, Kind};
use siltstone_format::manifest::{Fingerprint, ReadPosition};
use std::collections::BTreeMap;

const RECORD: Kind = Kind { what: "refusals of a log", magic: *b"SLrf", version: 1 };

/// Numbers of refused entries, by the name of the reason.
pub type RefusalCounts = BTreeMap<String, u64>;

/// The refusals that belong to a read position.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KeptRefusals {
    /// Those before the position.
    pub(super) counts: RefusalCounts,
    /// The reason under which the last line is counted, if it had no line end yet.
    pub(super) open_line: Option<String>,
    /// Where reading ended and what stood before that, if the position was held back for entries that are to be sent again.
    pub(super) read_to: Option<(u64, Fingerprint)>,
}

impl KeptRefusals {
    /// A position and its refusals from what the group keeps.
    ///
    /// # Errors
    /// [`EnvelopeError`] for any other bytes.
    pub fn decode(bytes: &[u8]) -> Result<(ReadPosition, Self), EnvelopeError> {
        let (refusals, rest) = if RECORD.version_of(bytes).is_some() { RECORD.decode_prefix(bytes)? } else { (Self::default(), bytes) };
        Ok((ReadPosition::decode(rest)?, refusals))
    }

    /// What the group keeps. Most logs have no refusals, and their position stands alone.
    pub(super) fn encode(&self, position: &ReadPosition) -> Vec<u8> {
        let own = if *self == Self::default() { Vec::new() } else { RECORD.encode(self).expect("a few reasons fit one record") };
        [own, position.encode()].concat()
    }

    /// Goes on behind the last line. One that was refused while half written does not count once it has grown: it is read again.
    pub(super) fn close_line(&mut self, has_grown: bool) {
        if let Some(count) = self.open_line.take().filter(|_| has_grown).and_then(|reason| self.counts.get_mut(&reason)) {
            *count = count.saturating_sub(1);
            self.counts.retain(|_, count| *count > 0);
        }
    }
}

/// Adds counts to a sum of them.
pub fn add_refusal_counts(sum: &mut RefusalCounts, more: &RefusalCounts) {
    for (reason, count) in more {
        let sum = sum.entry(reason.clone()).or_default();
        *sum = sum.saturating_add(*count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_format::envelope::HEADER_LEN;

    #[test]
    fn refusals_have_the_bytes_of_version_1_and_damage_is_noticed() {
        let position = ReadPosition { offset: 7, ..ReadPosition::default() };
        assert_eq!(KeptRefusals::decode(&position.encode()), Ok((position.clone(), KeptRefusals::default())));
        let read_to = Some((9, Fingerprint { bytes: 4, hash: *b"0123456789abcdef" }));
        let refusals = KeptRefusals { counts: [("other".to_owned(), 3)].into(), open_line: Some("other".to_owned()), read_to };
        let bytes = refusals.encode(&position);
        assert!(bytes.starts_with(b"SLrf\x01\0"));
        assert_eq!(bytes[HEADER_LEN..], [&b"\x01\x05other\x03\x01\x05other\x01\x09\x040123456789abcdef"[..], &position.encode()].concat());
        assert_eq!(KeptRefusals::decode(&bytes), Ok((position, refusals)));
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert!(KeptRefusals::decode(&flipped).is_err() && KeptRefusals::decode(&bytes[..at]).is_err(), "{at}");
        }
    }
}
