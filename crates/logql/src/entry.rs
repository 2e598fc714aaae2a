//! What goes into a log query, and what comes out of it.

use crate::labels::Labels;
use crate::line::Line;
use crate::query::LogQuery;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::sync::Arc;

/// An entry as a query sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Entry {
    /// Nanoseconds since the Unix epoch.
    pub timestamp_ns: i64,
    /// What selectors look at: the labels of its stream, shared by all entries of it.
    pub labels: Arc<Labels>,
    /// Structured metadata: further names with values, of this entry alone.
    pub metadata: Labels,
    /// The text.
    pub line: String,
}

impl Entry {
    /// Its labels and structured metadata as one set. Metadata under the name of a label gets `_extracted` behind its own.
    #[must_use]
    pub fn all_labels(&self) -> Labels {
        Line::new(self).labels()
    }
}

/// Which lines an answer begins with.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    /// The oldest.
    Forward,
    /// The newest.
    Backward,
}

/// A line of an answer, with its labels by where they come from.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogLine {
    /// Nanoseconds since the Unix epoch.
    pub timestamp_ns: i64,
    /// What is left of the entry's labels.
    pub stream: Arc<Labels>,
    /// What is left of its structured metadata.
    pub metadata: Labels,
    /// What the query made: fields of the line, and labels that it formatted. `__error__` too.
    pub parsed: Labels,
    /// The text, as the query left it.
    pub line: String,
}

impl LogLine {
    /// All labels as one set.
    #[must_use]
    pub fn labels(&self) -> Labels {
        self.stream.iter().chain(self.metadata.iter()).chain(self.parsed.iter()).collect()
    }
}

impl LogQuery {
    /// The first lines of the answer, at most `limit`, for entries in the order of time.
    ///
    /// Backward, it looks at all entries and holds the last lines. Who can read entries backward is done sooner: with [`LogQuery::line`] up to the
    /// limit.
    #[must_use]
    pub fn lines<'e>(&self, entries: impl IntoIterator<Item = &'e Entry>, limit: usize, direction: Direction) -> Vec<LogLine> {
        let lines = entries.into_iter().filter_map(|entry| self.line(entry));
        if direction == Direction::Forward {
            return lines.take(limit).collect();
        }
        let mut last = VecDeque::new();
        for line in lines {
            last.push_front(line);
            last.truncate(limit);
        }
        last.into()
    }
}

/// Lines with the same labels.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Stream {
    /// What all of its lines have.
    pub labels: Arc<Labels>,
    /// The lines, in the order in which they were given.
    pub lines: Vec<StreamLine>,
}

/// A line of a [`Stream`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StreamLine {
    /// Nanoseconds since the Unix epoch.
    pub timestamp_ns: i64,
    /// The text.
    pub line: String,
    /// Its structured metadata; empty where the stream's labels have it.
    pub metadata: Labels,
    /// Its parsed labels; empty where the stream's labels have them.
    pub parsed: Labels,
}

/// Where the labels of an answer's lines stand.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamForm {
    /// All of them are the stream's: lines of one stream in the log may be in many here.
    Merged,
    /// A stream has the indexed labels alone, and each line its own others (`categorize-labels`).
    Categorized,
}

/// Puts lines of the same labels together. Streams stand in the order of their first lines.
#[must_use]
pub fn streams(lines: impl IntoIterator<Item = LogLine>, form: StreamForm) -> Vec<Stream> {
    let mut streams: Vec<Stream> = Vec::new();
    let mut places: FxHashMap<Arc<Labels>, usize> = FxHashMap::default();
    for line in lines {
        let (labels, metadata, parsed) = match form {
            StreamForm::Merged => (Arc::new(line.labels()), Labels::new(), Labels::new()),
            StreamForm::Categorized => (line.stream, line.metadata, line.parsed),
        };
        let place = *places.entry(labels).or_insert_with_key(|labels| {
            streams.push(Stream { labels: Arc::clone(labels), lines: Vec::new() });
            streams.len() - 1
        });
        streams[place].lines.push(StreamLine { timestamp_ns: line.timestamp_ns, line: line.line, metadata, parsed });
    }
    streams
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Query, parse};

    fn line(timestamp_ns: i64, stream: &str, user: &str) -> LogLine {
        let labels = |name: &str, value: &str| Labels::from_iter([(name, value)]);
        LogLine { timestamp_ns, stream: Arc::new(labels("app", stream)), parsed: labels("user", user), ..LogLine::default() }
    }

    #[test]
    fn the_first_lines_are_the_oldest_or_the_newest() {
        let Ok(Query::Log(query)) = parse(r#"{app="a"} |= "x""#) else { panic!("a query for lines") };
        let labels = Arc::new(Labels::from_iter([("app", "a")]));
        let entry = |timestamp_ns: i64| Entry {
            timestamp_ns,
            labels: Arc::clone(&labels),
            line: if timestamp_ns == 3 { "y" } else { "x" }.to_owned(),
            ..Entry::default()
        };
        let entries: Vec<Entry> = (1..=5).map(entry).collect();
        let times = |limit, direction| query.lines(&entries, limit, direction).iter().map(|line| line.timestamp_ns).collect::<Vec<_>>();
        assert_eq!((times(3, Direction::Forward), times(3, Direction::Backward)), (vec![1, 2, 4], vec![5, 4, 2]));
        assert_eq!((times(9, Direction::Forward), times(9, Direction::Backward)), (vec![1, 2, 4, 5], vec![5, 4, 2, 1]));
    }

    #[test]
    fn streams_are_by_all_labels_or_by_the_indexed_ones() {
        let lines = [line(1, "a", "x"), line(2, "b", "x"), line(3, "a", "y"), line(4, "a", "x")];
        let times = |form| {
            let streams = streams(lines.clone(), form);
            streams.iter().map(|stream| stream.lines.iter().map(|line| line.timestamp_ns).collect::<Vec<_>>()).collect::<Vec<_>>()
        };
        assert_eq!(times(StreamForm::Merged), [vec![1, 4], vec![2], vec![3]]);
        assert_eq!(times(StreamForm::Categorized), [vec![1, 3, 4], vec![2]]);
        let merged = streams(lines.clone(), StreamForm::Merged);
        assert_eq!((merged[0].labels.to_string(), merged[0].lines[0].parsed.len()), (r#"{app="a", user="x"}"#.to_owned(), 0));
        let apart = streams(lines.clone(), StreamForm::Categorized);
        assert_eq!((apart[0].labels.to_string(), apart[0].lines[1].parsed.get("user")), (r#"{app="a"}"#.to_owned(), Some("y")));
    }
}
