//! Metadata queries: streams, their labels and their patterns. They are computed from counts, without reading
//! rows.

use super::context::LogQlContext;
use super::groups::{GroupBy, GroupCountRequest, LabelGroup, LabelGroupCounts};
use super::shard_filters::{with_shard_lookback, without_shards_matcher};
use super::shards::is_shard;
use super::{LogPattern, LogQlError, LogStats};
use crate::plan::logql::labels::LEVEL;
use crate::query;
use siltstone_core::pattern::{PatternHash, PatternPiece, pieces};
use siltstone_core::{CHUNK_ROWS_MAX, SharedSort};
use siltstone_logql::{Labels, PushdownFilters, Selector, Steps};
use siltstone_query::{Expr, TimeRange};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of streams in a result: more than a user can inspect, but few enough for a browser.
const STREAMS_MAX: usize = 100_000;

/// The maximum number of patterns in a result.
const PATTERNS_MAX: usize = 300;
/// The maximum number of stored patterns that they are merged from.
const STORED_PATTERNS_MAX: usize = 1_000;

/// The placeholder for a variable in a pattern.
const PLACE: &str = "<_>";

impl LogQlContext {
    /// Counts the streams that match a selector, grouped by `names`.
    pub(super) fn streams(
        &self,
        selector: &Selector,
        range: TimeRange,
        names: GroupBy,
    ) -> Result<LabelGroupCounts, LogQlError> {
        let of_shards = without_shards_matcher(selector);
        let selector = of_shards.as_ref().unwrap_or(selector);
        let expr = self
            .narrow(&PushdownFilters { matchers: &selector.matchers, ..PushdownFilters::default() })?
            .expr;
        let expr = if of_shards.is_some() { Expr::And(vec![expr, is_shard()]) } else { expr };
        let request = GroupCountRequest {
            selector,
            expr,
            names,
            by_pattern: false,
            cuts_ns: vec![range.start_ns, range.end_ns],
        };
        let groups = self.groups(&request)?.filter(|groups| groups.len() <= STREAMS_MAX);
        let mut groups = groups.ok_or(LogQlError::TooManyStreams { max: STREAMS_MAX })?;
        groups.retain(|group, _| selector.matches(&group.labels));
        Ok(groups)
    }

    pub(super) fn series(&self, selectors: &[Selector], range: TimeRange) -> Result<Vec<Labels>, LogQlError> {
        let mut series = BTreeSet::new();
        for selector in selectors {
            series.extend(
                self.streams(selector, with_shard_lookback(selector, range), GroupBy::Stream)?
                    .into_keys()
                    .map(|group| group.labels),
            );
        }
        Ok(series.into_iter().collect())
    }

    /// Returns the values of a label, which may also be structured metadata.
    pub(super) fn label_values(
        &self,
        name: &str,
        selector: &Selector,
        range: TimeRange,
    ) -> Result<BTreeSet<String>, LogQlError> {
        let names = GroupBy::these(names_of(selector).chain([name]));
        let value = |group: LabelGroup| {
            group.labels.get(name).or_else(|| group.metadata.get(name)).map(str::to_owned)
        };
        Ok(self.streams(selector, range, names)?.into_keys().filter_map(value).collect())
    }

    pub(super) fn stats(&self, selector: &Selector, range: TimeRange) -> Result<LogStats, LogQlError> {
        let streams = self.streams(selector, range, GroupBy::Stream)?;
        let entries: u64 = streams.values().flatten().sum();
        let bytes = self.volume(selector, Some(&[]), range)?.iter().map(|(_, bytes)| bytes).sum();
        Ok(LogStats {
            streams: streams.len() as u64,
            chunks: entries.div_ceil(CHUNK_ROWS_MAX as u64),
            bytes,
            entries,
        })
    }

    /// The most frequent patterns over time, by level.
    pub(super) fn patterns(
        &self,
        selector: &Selector,
        range: TimeRange,
        step_ns: i64,
    ) -> Result<Vec<LogPattern>, LogQlError> {
        let expr = Expr::And(vec![
            Expr::Time(range),
            self.narrow(&PushdownFilters { matchers: &selector.matchers, ..PushdownFilters::default() })?
                .expr,
        ]);
        let steps = Steps::aligned(range.start_ns, range.end_ns, step_ns)?;
        let mut cuts_ns: Vec<i64> = (0..steps.len()).map(|step| steps.time_ns(step)).collect();
        cuts_ns.extend(cuts_ns.last().map(|last| last.saturating_add(step_ns)));
        cuts_ns.dedup();
        let counted =
            |expr: &Expr, cuts_ns: Vec<i64>, names: GroupBy| -> Result<LabelGroupCounts, LogQlError> {
                let request =
                    GroupCountRequest { selector, expr: expr.clone(), names, by_pattern: true, cuts_ns };
                let mut groups =
                    self.groups(&request)?.ok_or(LogQlError::TooManyStreams { max: STREAMS_MAX })?;
                groups.retain(|group, _| selector.matches(&group.labels));
                Ok(groups)
            };
        // Find the top patterns first and count them over time afterwards, because non-repeating text has one
        // pattern per line.
        let whole = vec![range.start_ns, range.end_ns];
        let mut totals: BTreeMap<PatternHash, u64> = BTreeMap::new();
        for (group, counts) in counted(&expr, whole, GroupBy::these(names_of(selector)))? {
            if let Some(pattern) = group.pattern {
                *totals.entry(pattern).or_default() += counts.iter().sum::<u64>();
            }
        }
        let mut ranked: Vec<(u64, PatternHash)> =
            totals.into_iter().map(|(pattern, count)| (count, pattern)).collect();
        ranked.sort_by_key(|(count, _)| Reverse(*count));
        ranked.truncate(STORED_PATTERNS_MAX);
        if ranked.is_empty() {
            return Ok(Vec::new());
        }
        let texts = self.texts_of(&Expr::And(vec![
            Expr::Time(range),
            any_pattern(ranked.iter().map(|(_, pattern)| *pattern)),
        ]))?;
        let mut by_text: BTreeMap<&str, (u64, Vec<PatternHash>)> = BTreeMap::new();
        for (count, pattern) in ranked {
            let Some(text) = texts.get(&pattern) else { continue };
            let (total, patterns) = by_text.entry(text).or_default();
            *total += count;
            patterns.push(pattern);
        }
        let mut ranked: Vec<_> = by_text.into_iter().collect();
        ranked.shared_sort_by_key(|(_, (count, _))| Reverse(*count));
        ranked.truncate(PATTERNS_MAX);

        let ranks: BTreeMap<PatternHash, usize> = ranked
            .iter()
            .enumerate()
            .flat_map(|(rank, (_, (_, patterns)))| patterns.iter().map(move |pattern| (*pattern, rank)))
            .collect();
        let mut found: BTreeMap<(usize, String), Vec<u64>> = BTreeMap::new();
        let names = GroupBy::these(names_of(selector).chain([LEVEL]));
        for (group, counts) in
            counted(&Expr::And(vec![any_pattern(ranks.keys().copied()), expr]), cuts_ns.clone(), names)?
        {
            let Some(rank) = group.pattern.and_then(|pattern| ranks.get(&pattern)) else { continue };
            let level =
                group.metadata.get(LEVEL).or_else(|| group.labels.get(LEVEL)).unwrap_or_default().to_owned();
            let sums = found.entry((*rank, level)).or_insert_with(|| vec![0; counts.len()]);
            sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
        }
        let pattern = |((rank, level), counts): ((usize, String), Vec<u64>)| {
            let samples = cuts_ns.iter().copied().zip(counts).filter(|(_, count)| *count > 0).collect();
            LogPattern { pattern: ranked[rank].0.to_owned(), level, samples }
        };
        Ok(found.into_iter().map(pattern).collect())
    }

    /// Formats patterns in LogQL syntax, such as `GET <_> took <_>`.
    fn texts_of(&self, of_patterns: &Expr) -> Result<BTreeMap<PatternHash, String>, LogQlError> {
        Ok(query::pattern_bytes(self.view.namespaces(), of_patterns)?
            .into_iter()
            .map(|(hash, bytes)| (hash, text_of(&bytes)))
            .collect())
    }
}

fn names_of(selector: &Selector) -> impl Iterator<Item = &str> {
    selector.matchers.iter().map(|matcher| matcher.name.as_str())
}

fn any_pattern(patterns: impl Iterator<Item = PatternHash>) -> Expr {
    let mut hashes: Vec<PatternHash> = patterns.collect();
    hashes.sort_unstable();
    Expr::MaskedPatterns(hashes.into())
}

/// Returns a line filter that matches all lines of a pattern. A placeholder matches any text, so `<_>.<_>` is
/// written as one: otherwise it would be counted apart from `<_>`, whose filter finds its lines too.
fn text_of(pattern: &[u8]) -> String {
    let mut bytes = Vec::new();
    for piece in pieces(pattern) {
        match piece {
            PatternPiece::Literal(literal) => bytes.extend_from_slice(literal),
            PatternPiece::Slot => bytes.extend_from_slice(PLACE.as_bytes()),
        }
    }
    let written = String::from_utf8_lossy(&bytes);
    let (mut text, mut rest) = (String::new(), &*written);
    while let Some(at) = rest.find('<') {
        text.push_str(&rest[..at]);
        // The syntax has no escapes, so a literal such as `<nil>` becomes a placeholder too.
        let behind =
            rest[at + 1..].trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
        if behind.starts_with('>') && rest.len() - behind.len() > at + 1 {
            let before = text.trim_end_matches(['.', ',', ':', '-', '+', '/', '_']);
            if before.ends_with(PLACE) {
                text.truncate(before.len())
            } else {
                text.push_str(PLACE)
            }
            rest = &behind[1..];
        } else {
            text.push('<');
            rest = &rest[at + 1..];
        }
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::pattern::{Split, split};

    #[test]
    fn pattern_converts_to_line_filter() {
        for (line, expected) in [
            ("GET /cart took 5ms from 10.0.0.1", "GET /cart took <_> from <_>"),
            ("2026-03-02T04:10:00.5Z error=<nil> <b><i>x</i> <> a<7", "<_> error=<_> <_>x</i> <> a<<_>"),
        ] {
            let mut parts = Split::default();
            split(line.as_bytes(), &mut parts);
            assert_eq!(text_of(parts.pattern()), expected);
            assert!(
                siltstone_logql::LinePattern::without_names(expected).expect("a filter").matches(line),
                "{line}"
            );
        }
    }
}
