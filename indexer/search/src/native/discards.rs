//! The hints for a result over a period in which entries were discarded.

use jiff::Timestamp;
use siltstone_format::manifest::{DiscardCause, Manifest};
use siltstone_query::TimeRange;

/// The most namespaces that a hint names.
const NAMES_MAX: usize = 3;

/// Returns one hint for each cause. The caller must be allowed to read the namespaces.
pub(super) fn discard_hints<'a>(
    manifest: &Manifest,
    namespaces: impl Iterator<Item = &'a str>,
    range: TimeRange,
) -> Vec<String> {
    if !manifest.has_discards() {
        return Vec::new();
    }
    let records: Vec<_> =
        namespaces.filter_map(|name| Some((name, manifest.discards(*manifest.names.get(name)?)))).collect();
    let hint = |cause| {
        let (mut first_ns, mut last_ns) = (i64::MAX, i64::MIN);
        let mut names = Vec::new();
        for (name, record) in &records {
            for period in record.of(cause).filter(|period| range.overlaps(*period)) {
                (first_ns, last_ns) = (first_ns.min(period.0), last_ns.max(period.1));
                names.extend((names.last() != Some(name)).then_some(*name));
            }
        }
        let more = match names.len() {
            0 => return None,
            1..=NAMES_MAX => String::new(),
            count => format!(" and {} more namespaces", count - NAMES_MAX),
        };
        names.truncate(NAMES_MAX);
        let by = match cause {
            DiscardCause::Quota => "a storage quota",
            DiscardCause::Sampling => "a sampling rule",
            DiscardCause::RateLimit => "a rate limit with the policy drop",
        };
        let time = |ns: i64| Timestamp::from_second(ns.div_euclid(1_000_000_000)).ok();
        Some(format!(
            "the result may be incomplete: {by} discarded entries of {}{more} between {} and {}",
            names.join(", "),
            time(first_ns.max(range.start_ns))?,
            time(last_ns.saturating_add(1).min(range.end_ns))?,
        ))
    };
    DiscardCause::ALL.into_iter().filter_map(hint).collect()
}
