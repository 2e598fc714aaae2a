use super::*;
use crate::error::FetchError;
use crate::source::{CachedValue, SegmentKey, SegmentSource};
use crate::wire::{BLOCKS, BlockKind, Cursor, PageTable, SegmentFile};
use bytes::Bytes;
use proptest::prelude::*;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// Retains pages, so that later searches use their trigrams.
struct CachingSource(Bytes, Mutex<HashMap<SegmentKey, CachedValue>>);

impl SegmentSource for CachingSource {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        self.0.read(range)
    }

    fn get_or_load(
        &self,
        key: SegmentKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        let known = self.1.lock().unwrap().get(&key).cloned();
        let value = known.or_else(|| Some(load()?.0))?;
        self.1.lock().unwrap().insert(key, value.clone());
        Some(value)
    }
}

/// Builds entries with contiguous stream offsets, as a writer produces them.
fn placed(keys: Vec<(Vec<u8>, u8, u32)>) -> BTreeMap<Vec<u8>, KeyEntry> {
    let mut next = [0_u64; 3];
    let mut place = |stream: usize, bytes: u64| {
        next[stream] += bytes;
        next[stream] - bytes
    };
    let distinct: BTreeMap<_, _> =
        keys.into_iter().map(|(key, kind, number)| (key, (kind, number))).collect();
    let entry = |(key, (kind, number)): (Vec<u8>, (u8, u32))| {
        let bytes = u64::from(number % 1000) + 1;
        let words = match kind % 3 {
            0 => WordsRef::None,
            1 => WordsRef::One(number),
            _ => WordsRef::Many { at: place(0, bytes), bytes },
        };
        let rows = match kind / 3 % 3 {
            0 => RowsRef::None,
            1 => RowsRef::One { row: number, slot: number % 300 },
            _ => {
                let at = place(1, bytes);
                let slots_bytes = u64::from(number % 7);
                RowsRef::Many { at, bytes, slots_at: place(2, slots_bytes), slots_bytes }
            }
        };
        (key, KeyEntry { words, rows })
    };
    distinct.into_iter().map(entry).collect()
}

/// Returns the dictionary and its page count.
fn written(entries: &BTreeMap<Vec<u8>, KeyEntry>, is_version_4: bool) -> (Dictionary, usize) {
    let mut writer = DictionaryWriter::default();
    writer.is_version_4 = is_version_4;
    entries.iter().for_each(|(key, entry)| writer.push(key, entry));
    let ((block, keys), mut table, mut tables) =
        (writer.finish(), Vec::new(), <[PageTable; BLOCKS]>::default());
    block.put_table(true, &mut table);
    tables[BlockKind::Dictionary as usize] =
        PageTable::read(&mut Cursor::new("footer", &table), true).expect("our own bytes");
    let source = CachingSource(block.bytes.into(), Mutex::default());
    let file = SegmentFile::new(tables.into(), None, Arc::new(source));
    (Dictionary::open(&Arc::new(file), &keys.into()), block.lengths.len())
}

fn key() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        8 => "[abc]{1,5}[0-9]{0,3}".prop_map(String::into_bytes),
        1 => proptest::collection::vec(any::<u8>(), 1..60),
        1 => (1_usize..400).prop_map(|length| vec![b'a'; length]),
    ]
}

proptest! {
    #[test]
    fn a_dictionary_is_a_sorted_map(
        keys in proptest::collection::vec((key(), any::<u8>(), any::<u32>()), 0..400),
        wanted in proptest::collection::vec(key(), 0..40),
    ) {
        let entries = placed(keys);
        let (dictionary, _) = written(&entries, entries.len().is_multiple_of(2));
        for key in entries.keys().chain(&wanted) {
            prop_assert_eq!(dictionary.get(key).expect("sound pages"), entries.get(key).copied());
        }
        for start in wanted.iter().chain(entries.keys().take(3)) {
            let mut from = dictionary.from(start).expect("sound pages");
            for (key, entry) in entries.range(start.clone()..) {
                let next = from.next().expect("sound pages").map(|(key, entry)| (key.to_vec(), entry));
                prop_assert_eq!(next, Some((key.clone(), *entry)));
            }
            prop_assert!(from.next().expect("sound pages").is_none());
        }
    }

    #[test]
    fn a_substring_search_visits_every_key_with_the_text(
        keys in proptest::collection::vec((key(), any::<u8>(), any::<u32>()), 1..400),
        cuts in proptest::collection::vec((any::<[prop::sample::Index; 2]>(), 1..7_usize), 20),
    ) {
        let entries = placed(keys);
        let (dictionary, _) = written(&entries, true);
        let keys = Vec::from_iter(entries.keys().cloned());
        for ([key, start], length) in cuts {
            let (prefix, rest) = key.get(&keys).split_at(1);
            let text = Vec::from_iter(rest.iter().skip(start.index(rest.len() + 1)).take(length).copied());
            let has_text = |key: &Vec<u8>| memchr::memmem::find(&key[1..], &text).is_some();
            let mut visited = Vec::new();
            let mut visit = |key: &[u8], _| {
                visited.push(key.to_vec());
                Ok(())
            };
            dictionary.containing(prefix, &text, &mut visit).expect("sound pages");
            visited.retain(has_text);
            let wanted = keys.iter().filter(|key| key.starts_with(prefix) && has_text(key));
            prop_assert_eq!(visited, Vec::from_iter(wanted.cloned()));
        }
    }
}

#[test]
fn a_dictionary_of_many_pages_is_walked_and_looked_up() {
    let keys = (0..60_000_u32)
        .map(|number| (format!("{:08x}", number.wrapping_mul(2_654_435_761)).into_bytes(), 4, number))
        .collect();
    let entries = placed(keys);
    let versions = [false, true].map(|is_version_4| written(&entries, is_version_4));
    assert!(1 < versions[0].1 && versions[0].1 < versions[1].1, "version 4 starts with smaller pages");
    for (dictionary, _) in versions {
        for (key, entry) in entries.iter().step_by(97) {
            assert_eq!(dictionary.get(key).expect("sound pages"), Some(*entry));
            assert_eq!(dictionary.get(&[key.as_slice(), b"!"].concat()).expect("sound pages"), None);
        }
        let mut all = dictionary.from(b"").expect("sound pages");
        let mut count = 0;
        while all.next().expect("sound pages").is_some() {
            count += 1;
        }
        assert_eq!(count, entries.len());
    }
}
