//! Metadata queries: streams, their labels and sizes, and their patterns. All are computed from counts, without reading rows.

use super::context::LogQlContext;
use super::groups::{GroupBy, GroupCountRequest, LabelGroup, LabelGroupCounts};
use super::shard_filters::{with_shard_lookback, without_shards_matcher};
use super::shards::is_shard;
use super::{LogPattern, LogQlError, LogStats};
use crate::plan::logql::labels::LEVEL;
use crate::query;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::pattern::{PatternHash, PatternPiece, pieces};
use siltstone_logql::{Labels, PushdownFilters, Selector, Steps};
use siltstone_query::{Expr, TimeRange};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of streams in a result: more than a user can inspect, but few enough for a browser.
const STREAMS_MAX: usize = 100_000;

/// The maximum number of patterns in a result.
const PATTERNS_MAX: usize = 300;

/// The placeholder for a variable in a pattern.
const PLACE: &str = "<_>";

impl LogQlContext {
    /// Counts the streams that match a selector, grouped by `names`.
    fn streams(&self, selector: &Selector, range: TimeRange, names: GroupBy) -> Result<LabelGroupCounts, LogQlError> {
        let of_shards = without_shards_matcher(selector);
        let selector = of_shards.as_ref().unwrap_or(selector);
        let expr = self.narrow(&PushdownFilters { matchers: &selector.matchers, ..PushdownFilters::default() })?.expr;
        let expr = if of_shards.is_some() { Expr::And(vec![expr, is_shard()]) } else { expr };
        let ask = GroupCountRequest { selector, expr, names, by_pattern: false, cuts_ns: vec![range.start_ns, range.end_ns] };
        let groups = self.groups(&ask)?.filter(|groups| groups.len() <= STREAMS_MAX);
        let mut groups = groups.ok_or(LogQlError::TooManyStreams { max: STREAMS_MAX })?;
        groups.retain(|group, _| selector.matches(&group.labels));
        Ok(groups)
    }

    pub(super) fn series(&self, selectors: &[Selector], range: TimeRange) -> Result<Vec<Labels>, LogQlError> {
        let mut series = BTreeSet::new();
        for selector in selectors {
            series.extend(self.streams(selector, with_shard_lookback(selector, range), GroupBy::Stream)?.into_keys().map(|group| group.labels));
        }
        Ok(series.into_iter().collect())
    }

    /// Returns the values of a label, which may also be structured metadata.
    pub(super) fn label_values(&self, name: &str, selector: &Selector, range: TimeRange) -> Result<BTreeSet<String>, LogQlError> {
        let names = GroupBy::these(names_of(selector).chain([name]));
        let value = |group: LabelGroup| group.labels.get(name).or_else(|| group.metadata.get(name)).map(str::to_owned);
        Ok(self.streams(selector, range, names)?.into_keys().filter_map(value).collect())
    }

    /// Bytes and chunks are estimated from namespace averages. They indicate how much a query would read, so reading it to find out would be
    /// pointless.
    pub(super) fn stats(&self, selector: &Selector, range: TimeRange) -> Result<LogStats, LogQlError> {
        let mut stats = LogStats::default();
        for (group, counts) in self.streams(selector, range, GroupBy::Stream)? {
            let entries: u64 = counts.iter().sum();
            stats.streams += 1;
            stats.entries += entries;
            stats.bytes += self.bytes_of(&group, entries);
        }
        stats.chunks = stats.entries.div_ceil(CHUNK_ROWS_MAX as u64);
        Ok(stats)
    }

    /// Returns bytes grouped by the selector's labels, or by stream for an empty selector, largest first. They are estimated from the namespace's
    /// mean entry size.
    pub(super) fn volume(&self, selector: &Selector, range: TimeRange, limit: usize) -> Result<Vec<(Labels, u64)>, LogQlError> {
        let names = if selector.matchers.is_empty() { GroupBy::Stream } else { GroupBy::these(names_of(selector)) };
        let mut volumes: BTreeMap<Labels, u64> = BTreeMap::new();
        for (group, counts) in self.streams(selector, range, names)? {
            let bytes = self.bytes_of(&group, counts.iter().sum());
            *volumes.entry(group.labels).or_default() += bytes;
        }
        let mut volumes: Vec<(Labels, u64)> = volumes.into_iter().collect();
        volumes.sort_by_key(|(_, bytes)| Reverse(*bytes));
        volumes.truncate(limit);
        Ok(volumes)
    }

    fn bytes_of(&self, group: &LabelGroup, entries: u64) -> u64 {
        let view = self.view.namespaces().iter().find(|view| view.name() == group.namespace);
        view.map_or(0, |view| (entries as f64 * view.mean_body_bytes()) as u64)
    }

    /// The most frequent patterns over time, by level.
    pub(super) fn patterns(&self, selector: &Selector, range: TimeRange, step_ns: i64) -> Result<Vec<LogPattern>, LogQlError> {
        let expr =
            Expr::And(vec![Expr::Time(range), self.narrow(&PushdownFilters { matchers: &selector.matchers, ..PushdownFilters::default() })?.expr]);
        let steps = Steps::aligned(range.start_ns, range.end_ns, step_ns)?;
        let mut cuts_ns: Vec<i64> = (0..steps.len()).map(|step| steps.time_ns(step)).collect();
        cuts_ns.extend(cuts_ns.last().map(|last| last.saturating_add(step_ns)));
        cuts_ns.dedup();
        let counted = |expr: &Expr, cuts_ns: Vec<i64>, names: GroupBy| -> Result<LabelGroupCounts, LogQlError> {
            let ask = GroupCountRequest { selector, expr: expr.clone(), names, by_pattern: true, cuts_ns };
            let mut groups = self.groups(&ask)?.ok_or(LogQlError::TooManyStreams { max: STREAMS_MAX })?;
            groups.retain(|group, _| selector.matches(&group.labels));
            Ok(groups)
        };
        // Find the top patterns first and count them over time afterwards, because non-repeating text has one pattern per line.
        let whole = vec![range.start_ns, range.end_ns];
        let mut totals: BTreeMap<PatternHash, u64> = BTreeMap::new();
        for (group, counts) in counted(&expr, whole, GroupBy::these(names_of(selector)))? {
            if let Some(pattern) = group.pattern {
                *totals.entry(pattern).or_default() += counts.iter().sum::<u64>();
            }
        }
        let mut ranked: Vec<(u64, PatternHash)> = totals.into_iter().map(|(pattern, count)| (count, pattern)).collect();
        ranked.sort_by_key(|(count, _)| Reverse(*count));
        ranked.truncate(PATTERNS_MAX);
        let mut hashes: Vec<PatternHash> = ranked.iter().map(|(_, pattern)| *pattern).collect();
        hashes.sort_unstable();
        if hashes.is_empty() {
            return Ok(Vec::new());
        }
        let of_them = Expr::Patterns(hashes.into());
        let mut found: BTreeMap<(PatternHash, String), Vec<u64>> = BTreeMap::new();
        let names = GroupBy::these(names_of(selector).chain([LEVEL]));
        for (group, counts) in counted(&Expr::And(vec![of_them.clone(), expr]), cuts_ns.clone(), names)? {
            let Some(pattern) = group.pattern else { continue };
            let level = group.metadata.get(LEVEL).or_else(|| group.labels.get(LEVEL)).unwrap_or_default().to_owned();
            let sums = found.entry((pattern, level)).or_insert_with(|| vec![0; counts.len()]);
            sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
        }
        let texts = self.texts_of(&Expr::And(vec![Expr::Time(range), of_them]))?;
        let mut patterns = Vec::new();
        for (_, pattern) in ranked {
            for ((_, level), counts) in found.range((pattern, String::new())..).take_while(|((other, _), _)| *other == pattern) {
                let samples = cuts_ns.iter().copied().zip(counts.iter().copied()).filter(|(_, count)| *count > 0).collect();
                patterns.push(LogPattern { pattern: texts.get(&pattern).cloned().unwrap_or_default(), level: level.clone(), samples });
            }
        }
        Ok(patterns)
    }

    /// Formats patterns in LogQL syntax, such as `GET <_> took <_>`.
    fn texts_of(&self, of_patterns: &Expr) -> Result<BTreeMap<PatternHash, String>, LogQlError> {
        Ok(query::pattern_bytes(self.view.namespaces(), of_patterns)?.into_iter().map(|(hash, bytes)| (hash, text_of(&bytes))).collect())
    }
}

fn names_of(selector: &Selector) -> impl Iterator<Item = &str> {
    selector.matchers.iter().map(|matcher| matcher.name.as_str())
}

fn text_of(pattern: &[u8]) -> String {
    let mut text = Vec::new();
    for piece in pieces(pattern) {
        match piece {
            PatternPiece::Literal(bytes) => text.extend_from_slice(bytes),
            PatternPiece::Slot => text.extend_from_slice(PLACE.as_bytes()),
        }
    }
    String::from_utf8_lossy(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::pattern::{Split, split};

    #[test]
    fn a_pattern_reads_as_a_filter_of_lines() {
        let mut parts = Split::default();
        split(b"GET /cart took 5ms from 10.0.0.1", &mut parts);
        assert_eq!(text_of(parts.pattern()), "GET /cart took <_> from <_>.<_>.<_>.<_>");
    }
}
