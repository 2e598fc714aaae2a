//! Lays out entries as terminal lines. It does no I/O, and its only state is what it remembers of earlier
//! rows.
//!
//! The layout fills the terminal: the fewer entries there are, the more lines of each are shown. Other
//! outputs get each entry in full on one line.

use super::entry::{fields_of, workload};
use super::text::{ELLIPSIS, broken, cut, cut_within, harmless, padded, width_of};
use super::{TerminalStyle, grouped, time_text};
use siltstone_core::Severity;
use siltstone_proto::v1::Row;
use siltstone_render::{RowHighlights, message_of, severity_of, without_head};
use std::collections::{BTreeMap, BTreeSet};

/// Minimum terminal width for full dates.
pub(super) const WIDE: usize = 100;

/// If fewer columns than this remain after the prefix, the text starts on the next line.
const BESIDE_MIN: usize = 24;

/// Indentation of an entry's continuation lines.
pub(super) const INDENT: usize = 4;

/// The colour of matches: bold red, as in grep.
const HIGHLIGHT: &str = "1;31";

/// One item of a table.
#[derive(Clone, Copy)]
pub(crate) enum TableItem<'r> {
    /// An entry.
    Row(&'r Row),
    /// A matching entry, shown among context entries.
    Match(&'r Row),
    /// A context entry near a match.
    Near(&'r Row),
    /// A separator for omitted entries.
    Gap,
}

impl<'r> TableItem<'r> {
    pub(super) const fn row(self) -> Option<&'r Row> {
        match self {
            Self::Row(row) | Self::Match(row) | Self::Near(row) => Some(row),
            Self::Gap => None,
        }
    }
}

/// The layout of entries. It remembers earlier rows so that the columns stay aligned.
pub(crate) struct Table {
    style: TerminalStyle,
    has_namespaces: bool,
    pub(super) fields: Vec<String>,
    source_width: usize,
    /// The containers seen for each namespace and workload.
    containers: BTreeMap<(String, String), BTreeSet<String>>,
}

/// The prefix and text of an entry.
struct FormattedEntry<'r> {
    /// The parts of the prefix, each with its colour code.
    head: Vec<(&'static str, String)>,
    paragraphs: Vec<String>,
    highlights: RowHighlights<'r>,
    is_near: bool,
}

impl Table {
    /// Creates a table for entries from `namespaces` namespaces, with `fields` shown next to each message.
    pub(crate) fn new(style: TerminalStyle, namespaces: usize, fields: Vec<String>) -> Self {
        Self { style, has_namespaces: namespaces > 1, fields, source_width: 0, containers: BTreeMap::new() }
    }

    /// Lays out the items in about `height` terminal lines.
    pub(crate) fn lines(&mut self, items: &[TableItem<'_>], height: usize) -> Vec<String> {
        let rows: Vec<&Row> = items.iter().filter_map(|item| item.row()).collect();
        for row in &rows {
            let key = (row.namespace.clone(), workload(row).to_owned());
            self.containers.entry(key).or_default().insert(row.container.clone());
        }
        let widest =
            rows.iter().map(|row| width_of(&self.source_of(row))).max().unwrap_or(0).max(self.source_width);
        self.source_width = self.style.width.map_or(widest, |width| widest.min((width / 4).max(8)));
        let shown: Vec<Option<FormattedEntry<'_>>> = items.iter().map(|item| self.shown(*item)).collect();
        let Some(width) = self.style.width else {
            return shown
                .iter()
                .map(|shown| shown.as_ref().map_or_else(gap, |shown| self.whole(shown)))
                .collect();
        };
        let needs: Vec<usize> = shown
            .iter()
            .map(|shown| shown.as_ref().map_or(1, |shown| self.fitted(shown, width, height.max(1)).len()))
            .collect();
        let most = share(&needs, height);
        shown
            .iter()
            .flat_map(|shown| {
                shown.as_ref().map_or_else(|| vec![gap()], |shown| self.fitted(shown, width, most))
            })
            .collect()
    }

    fn source_of(&self, row: &Row) -> String {
        let key = (row.namespace.clone(), workload(row).to_owned());
        let has_several = self.containers.get(&key).is_some_and(|containers| containers.len() > 1);
        let namespace = if self.has_namespaces { row.namespace.as_str() } else { "" };
        let container = if has_several || key.1.is_empty() { row.container.as_str() } else { "" };
        let parts = [namespace, &key.1, container]
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join("/");
        if parts.is_empty() { "-".to_owned() } else { harmless(&parts).into_owned() }
    }

    fn shown<'r>(&self, item: TableItem<'r>) -> Option<FormattedEntry<'r>> {
        let row = item.row()?;
        let severity = severity_of(row);
        let name = if severity == Severity::UNSPECIFIED { "-" } else { severity.name() };
        let colour = match severity {
            severity if severity >= Severity::ERROR => "31",
            severity if severity >= Severity::WARN => "33",
            _ => "32",
        };
        let time = time_text(row.timestamp_ns, 3);
        let time = if self.style.width.is_some_and(|width| width < WIDE) {
            short_time(&time, "21:00:31")
        } else {
            time
        };
        let mark = match item {
            TableItem::Match(_) => "> ",
            TableItem::Near(_) => "  ",
            _ => "",
        };
        let rank = match (&row.ranks, row.distance) {
            (Some(ranks), _) => format!("{:.2} ×{:<6} ", row.score, grouped(ranks.pattern_count)),
            (None, Some(distance)) => format!("{distance:.4}  "),
            (None, None) => String::new(),
        };
        let source = padded(&cut_within(&self.source_of(row), self.source_width), self.source_width);
        let head = vec![
            ("1", mark.to_owned()),
            ("35", rank),
            ("2", format!("{time} ")),
            (colour, format!("{name:<5} ")),
            ("36", source + "  "),
        ];
        Some(FormattedEntry {
            head,
            paragraphs: self.paragraphs(row),
            highlights: RowHighlights::of(row),
            is_near: matches!(item, TableItem::Near(_)),
        })
    }

    fn paragraphs(&self, row: &Row) -> Vec<String> {
        let message = message_of(row);
        let fields = if self.fields.is_empty() { String::new() } else { fields_of(row, &self.fields) + "  " };
        if self.style.width.is_none() {
            return vec![harmless(&(fields + &message)).into_owned()];
        }
        let clean = |line: &str| harmless(line.replace('\t', "    ").trim_end()).into_owned();
        let mut lines: Vec<String> =
            without_head(&message, row).lines().map(clean).filter(|line| !line.is_empty()).collect();
        if !fields.is_empty() {
            let first = if lines.is_empty() { String::new() } else { lines.remove(0) };
            lines.insert(0, harmless(&fields).into_owned() + &first);
        }
        lines
    }

    fn whole(&self, shown: &FormattedEntry<'_>) -> String {
        self.painted(shown) + &shown.paragraphs.concat()
    }

    fn painted(&self, shown: &FormattedEntry<'_>) -> String {
        shown
            .head
            .iter()
            .map(|(colour, text)| self.style.paint(if shown.is_near { "2" } else { colour }, text))
            .collect()
    }

    /// Colours the matches in one line of an entry's text.
    fn highlighted(&self, line: &str, highlights: &RowHighlights<'_>) -> String {
        let (mut painted, mut at) = (String::new(), 0);
        for range in highlights.within(line.strip_suffix(ELLIPSIS).unwrap_or(line)) {
            painted += &line[at..range.start];
            at = range.end;
            painted += &self.style.paint(HIGHLIGHT, &line[range]);
        }
        painted + &line[at..]
    }

    /// Wraps an entry to `width` columns and at most `most` lines.
    fn fitted(&self, shown: &FormattedEntry<'_>, width: usize, most: usize) -> Vec<String> {
        let head: usize = shown.head.iter().map(|(_, text)| width_of(text)).sum();
        let beside = width.saturating_sub(head);
        let is_below = beside < BESIDE_MIN;
        let (next, first) =
            (width.saturating_sub(INDENT), if is_below { width.saturating_sub(INDENT) } else { beside });
        // Text that starts below the prefix needs at least one line.
        let most = if is_below { most.saturating_sub(1).max(1) } else { most };
        let (texts, rest) = laid_out(&shown.paragraphs, first, next, most);
        let paint = |text: &str| {
            if shown.is_near {
                self.style.paint("2", text)
            } else {
                self.highlighted(text, &shown.highlights)
            }
        };
        let mut lines = vec![self.painted(shown)];
        for (at, text) in texts.iter().enumerate() {
            match lines.last_mut() {
                Some(head) if at == 0 && !is_below => head.push_str(&paint(text)),
                _ => lines.push(format!("{:INDENT$}{}", "", paint(text))),
            }
        }
        if let Some(last) = lines.last_mut() {
            last.push_str(&self.style.paint("2", &rest));
        }
        lines
    }
}

/// Formats a time without the year for narrow terminals, with the same precision as `like`.
pub(super) fn short_time(time: &str, like: &str) -> String {
    match time.get(5..10).zip(time.get(11..11 + like.len())) {
        Some((day, clock)) => format!("{day} {clock}Z"),
        None => time.to_owned(),
    }
}

fn gap() -> String {
    "--".to_owned()
}

/// Returns the number of lines that each entry may use so that all fit. Short entries leave their unused
/// lines to the others.
fn share(needs: &[usize], height: usize) -> usize {
    let fits = |most: &usize| needs.iter().map(|need| need.min(most)).sum::<usize>() <= height;
    let needed = needs.iter().copied().max().unwrap_or(1);
    (2..=needed).take_while(fits).last().unwrap_or(1)
}

/// Wraps paragraphs to at most `most` lines. Also returns a suffix that counts the omitted lines.
pub(super) fn laid_out(
    paragraphs: &[String],
    first: usize,
    next: usize,
    most: usize,
) -> (Vec<String>, String) {
    let (mut lines, mut width) = (Vec::new(), first);
    for (at, paragraph) in paragraphs.iter().enumerate() {
        let mut rest = paragraph.as_str();
        loop {
            if lines.len() + 1 >= most {
                let more = match paragraphs.len() - at - 1 {
                    0 => String::new(),
                    1 => "  +1 line".to_owned(),
                    behind => format!("  +{} lines", grouped(behind as u64)),
                };
                lines.push(cut(rest, width.saturating_sub(width_of(&more))).into_owned());
                return (lines, more);
            }
            let line;
            (line, rest) = broken(rest, width);
            lines.push(line.to_owned());
            width = next;
            if rest.is_empty() {
                break;
            }
        }
    }
    (lines, String::new())
}

#[cfg(test)]
#[path = "table_test.rs"]
mod tests;
