use super::*;
use openraft::vote::leader_id_adv::LeaderId;
use openraft::{EntryPayload, LogId};

fn entry(term: u64, index: u64) -> (Entry, usize) {
    (Entry { log_id: LogId::new(LeaderId { term, node_id: 1 }, index), payload: EntryPayload::Blank }, 100)
}

fn places(read: Option<Vec<Entry>>) -> Option<Vec<(u64, u64)>> {
    read.map(|entries| {
        entries.iter().map(|entry| (entry.log_id.leader_id.term, entry.log_id.index)).collect()
    })
}

#[test]
fn appended_entries_hit_and_missing_ones_miss() {
    let cache = EntryCache::default();
    assert_eq!(places(cache.read(0, 1, 1_000)), None);
    cache.push((5..9).map(|index| entry(1, index)).collect());
    assert_eq!(places(cache.read(5, 9, 1_000)), Some(vec![(1, 5), (1, 6), (1, 7), (1, 8)]));
    assert_eq!(places(cache.read(4, 6, 1_000)), None, "the entry before the first is in the log alone");
    assert_eq!(places(cache.read(8, 10, 1_000)), None);
    assert_eq!(places(cache.read(7, 7, 1_000)), None);
    assert_eq!(places(cache.read(6, 9, 250)), Some(vec![(1, 6), (1, 7)]), "bounded in bytes");
    assert_eq!(places(cache.read(6, 9, 1)), Some(vec![(1, 6)]), "at least one");
}

#[test]
fn truncated_entries_are_never_returned() {
    let cache = EntryCache::default();
    cache.push((5..9).map(|index| entry(1, index)).collect());
    cache.truncate(7);
    assert_eq!(places(cache.read(6, 8, 1_000)), None);
    cache.push(vec![entry(2, 7)]);
    assert_eq!(places(cache.read(6, 8, 1_000)), Some(vec![(1, 6), (2, 7)]));
    // Truncate before all cached entries, as when a new leader's log diverges earlier.
    cache.truncate(3);
    cache.push(vec![entry(3, 3)]);
    assert_eq!(places(cache.read(3, 4, 1_000)), Some(vec![(3, 3)]));
    assert_eq!(places(cache.read(3, 8, 1_000)), None);
}

#[test]
fn purge_evicts_entries_and_gap_resets_cache() {
    let cache = EntryCache::default();
    cache.push((5..9).map(|index| entry(1, index)).collect());
    cache.purge(6);
    assert_eq!(places(cache.read(6, 9, 1_000)), None);
    assert_eq!(places(cache.read(7, 9, 1_000)), Some(vec![(1, 7), (1, 8)]));
    // A snapshot replaces all of these entries.
    cache.purge(20);
    cache.push(vec![entry(1, 21)]);
    assert_eq!(places(cache.read(21, 22, 1_000)), Some(vec![(1, 21)]));
    assert_eq!(places(cache.read(8, 22, 1_000)), None);
}

#[test]
fn cache_is_bounded_in_entries_and_bytes() {
    let cache = EntryCache::default();
    cache.push((0..10_000).map(|index| entry(1, index)).collect());
    assert_eq!(
        places(cache.read(10_000 - ENTRIES_MAX as u64, 10_000, usize::MAX)).map(|read| read.len()),
        Some(ENTRIES_MAX)
    );
    assert_eq!(places(cache.read(10_000 - ENTRIES_MAX as u64 - 1, 10_000, usize::MAX)), None);
    let (large, _) = entry(1, 10_000);
    cache.push(vec![(large, BYTES_MAX)]);
    assert_eq!(places(cache.read(10_000, 10_001, usize::MAX)), Some(vec![(1, 10_000)]));
    assert_eq!(places(cache.read(9_999, 10_001, usize::MAX)), None);
}
