//! Lines with their tags: made by the generator of logs, or read from the test material.

use crate::shared::{find_shared_data, shared_data};
use flate2::read::MultiGzDecoder;
use serde::{Deserialize, Serialize};
use siltstone_loggen::{Config, Generator};
use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

/// 2026-03-01T00:00:00Z: the time after the last of our own lines.
const END_MS: i64 = 1_772_323_200_000;

/// A line and its tags.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Line {
    /// Milliseconds since the Unix epoch. Our own lines all have a time, of the real ones 9 % have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp_ms: Option<i64>,
    /// A logger's word.
    pub severity: String,
    /// The namespace.
    pub namespace: String,
    /// The workload.
    pub deployment: String,
    /// The pod.
    pub pod: String,
    /// The container.
    pub container: String,
    /// The line itself.
    pub body: String,
}

/// A day of a cluster in so many lines, without their attributes: the same ones in every run.
#[must_use]
pub fn own_lines(count: u64) -> Vec<Line> {
    let line = |entry: siltstone_loggen::LogEntry| Line {
        timestamp_ms: Some(entry.timestamp_ms),
        severity: entry.severity.to_owned(),
        namespace: entry.namespace.to_owned(),
        deployment: entry.deployment.to_owned(),
        pod: entry.pod,
        container: entry.container.to_owned(),
        body: entry.body,
    };
    Generator::new(&Config::day(1, count, END_MS)).map(line).collect()
}

/// Lines as a file of JSON objects, one a line.
#[must_use]
pub fn write_ndjson(lines: &[Line]) -> Vec<u8> {
    let mut text = Vec::new();
    for line in lines {
        serde_json::to_writer(&mut text, line).expect("a line is text and numbers");
        text.push(b'\n');
    }
    text
}

/// Lines of the test material.
#[derive(Clone, Debug)]
pub struct RealLines {
    /// Every `step`-th line of the file, from the first on.
    pub lines: Vec<Line>,
    /// 1 where these are all.
    pub step: usize,
    /// Where the file lies, and what else is known of its lines.
    pub folder: PathBuf,
}

impl RealLines {
    /// Whether these are all lines of the file: only then what is known of the file holds for them.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.step == 1
    }
}

/// All lines of a file of the test material, for who measures; `None` where there is none.
///
/// # Panics
/// When the file is not there or not whole.
#[must_use]
pub fn all_real_lines(file: &str) -> Option<Vec<Line>> {
    find_shared_data().map(|folder| read(folder, file, usize::MAX).lines)
}

/// Lines of a file of the test material for the test of this name, which is skipped where there is no material: about `count`, evenly from the whole
/// file, or as many as `SILTSTONE_REAL_LINES` says (`cargo xtask soak real`: all).
///
/// # Panics
/// When the file is not there or not whole.
#[must_use]
pub fn real_lines(test: &str, file: &str, count: usize) -> Option<RealLines> {
    let folder = shared_data(test)?;
    let count = std::env::var("SILTSTONE_REAL_LINES").map_or(count, |count| count.parse().expect("SILTSTONE_REAL_LINES is a number"));
    Some(read(folder, file, count))
}

fn read(folder: PathBuf, file: &str, count: usize) -> RealLines {
    let path = folder.join(file);
    let mut text = String::new();
    let opened = File::open(&path).and_then(|file| MultiGzDecoder::new(file).read_to_string(&mut text));
    opened.unwrap_or_else(|error| panic!("read {}: {error}", path.display()));
    let step = text.lines().count().div_ceil(count.max(1)).max(1);
    let line = |line: &str| serde_json::from_str(line).unwrap_or_else(|error| panic!("{}: {error}: {line}", path.display()));
    RealLines { lines: text.lines().step_by(step).map(line).collect(), step, folder }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_lines_are_many_kinds_of_many_workloads_and_come_back_from_json() {
        let lines = own_lines(5_000);
        let distinct = |of: fn(&Line) -> &str| lines.iter().map(of).collect::<std::collections::HashSet<_>>().len();
        assert_eq!(lines.len(), 5_000);
        assert!(distinct(|line| &line.namespace) == 7 && distinct(|line| &line.deployment) >= 30 && distinct(|line| &line.body) > 4_000);
        let text = String::from_utf8(write_ndjson(&lines)).expect("UTF-8");
        assert!(text.lines().map(|line| serde_json::from_str::<Line>(line).expect("an object")).eq(lines));
    }
}
