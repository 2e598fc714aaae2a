//! The ids that replace those with a masked value.
//!
//! Masks first replace an id with its plain hash, which storage version 3 stores. A short value can be
//! recovered from that by trying all candidates, so later versions encrypt it. The encryption is
//! deterministic (a synthetic IV and a keystream, both from keyed BLAKE3), so that equal ids stay equal. It
//! is reversible, so that a writer can also replace the entries that were stored with the plain hash.

const PREFIX: &str = "masked-";

/// The hexadecimal digits of a hash.
const DIGITS: usize = 32;

pub(crate) fn plain_hash(id: &str) -> String {
    format!("{PREFIX}{:032x}", xxhash_rust::xxh3::xxh3_128(id.as_bytes()))
}

fn numbers<const N: usize>(id: &str) -> Option<[u128; N]> {
    let digits = id.strip_prefix(PREFIX).filter(|digits| digits.len() == N * DIGITS)?;
    let mut numbers = [0; N];
    for (at, digit) in digits.bytes().enumerate() {
        let value = char::from(digit).to_digit(16).filter(|_| !digit.is_ascii_uppercase())?;
        numbers[at / DIGITS] = numbers[at / DIGITS] << 4 | u128::from(value);
    }
    Some(numbers)
}

/// The key for the masked ids of one namespace. A sender to one namespace cannot use it to test guesses about
/// another.
pub struct MaskedIdKey([u8; 32]);

impl MaskedIdKey {
    /// Derives it from the cluster's secret.
    #[must_use]
    pub fn new(secret: &[u8; 32], namespace: &str) -> Self {
        Self(blake3::keyed_hash(secret, namespace.as_bytes()).into())
    }

    /// Whether an id is a plain hash.
    #[must_use]
    pub fn is_plain(id: &str) -> bool {
        numbers::<1>(id).is_some()
    }

    /// Whether an id has the form of an encrypted hash.
    #[must_use]
    pub fn is_encrypted(id: &str) -> bool {
        numbers::<2>(id).is_some()
    }

    fn hash(&self, purpose: u8, number: u128) -> u128 {
        let mut bytes = [0; 16];
        let mut hasher = blake3::Hasher::new_keyed(&self.0);
        hasher.update(&[purpose]).update(&number.to_le_bytes()).finalize_xof().fill(&mut bytes);
        u128::from_le_bytes(bytes)
    }

    /// Returns `None` unless the id is a plain hash.
    #[must_use]
    pub fn encrypt(&self, id: &str) -> Option<String> {
        let [plain] = numbers(id)?;
        let tag = self.hash(0, plain);
        Some(format!("{PREFIX}{tag:032x}{:032x}", plain ^ self.hash(1, tag)))
    }

    /// Returns `None` unless the id was encrypted with this key.
    #[must_use]
    pub fn decrypt(&self, id: &str) -> Option<String> {
        let [tag, encrypted] = numbers(id)?;
        let plain = encrypted ^ self.hash(1, tag);
        (self.hash(0, plain) == tag).then(|| format!("{PREFIX}{plain:032x}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_masked_id_is_stable_and_depends_on_the_secret_and_the_namespace() {
        let plain = plain_hash("4111111111111111");
        let key = MaskedIdKey::new(&[7; 32], "shop");
        let id = key.encrypt(&plain).unwrap();
        assert_eq!(plain, "masked-4f3e5d0119f66340358d12e6f0dddbcf");
        assert_eq!(id, "masked-e59ca5ade6062a0138db64598650e9ec43d84ccf0ca6a02ee685d79a29409ca9");
        assert_eq!((key.decrypt(&id), key.encrypt(&id)), (Some(plain.clone()), None));
        for other in [MaskedIdKey::new(&[8; 32], "shop"), MaskedIdKey::new(&[7; 32], "bank")] {
            assert!(other.encrypt(&plain).unwrap() != id && other.decrypt(&id).is_none());
        }
    }
}
