//! Strips the prefix that a logger puts before the message of a text line.

use crate::severity_of;
use siltstone_core::Severity;
use siltstone_line::timestamp::{ParsedTimestamp, timestamp_at_start};
use siltstone_proto::v1::Row;

const NS_OF_SECOND: u64 = 1_000_000_000;

/// Strips the leading timestamp and level from a text line if they match those of the entry, because they
/// have their own columns. A prefix that is unreadable without them is stripped as a whole.
#[must_use]
pub fn without_head<'t>(text: &'t str, row: &Row) -> &'t str {
    after_head(text, row).map(str::trim_start).filter(|rest| !rest.is_empty()).unwrap_or(text)
}

fn after_head<'t>(text: &'t str, row: &Row) -> Option<&'t str> {
    let (ParsedTimestamp::At(time_ns), length) = timestamp_at_start(text.as_bytes(), Some(row.timestamp_ns))?
    else {
        return None;
    };
    let (head, rest) = text.split_at_checked(length)?;
    let head = head.trim_start();
    // Keep any other prefix before the timestamp, such as a process or an access log's client. klog's level
    // is one letter: `E0302`.
    let is_time_alone = !head.chars().skip(1).any(|letter| letter == '[')
        && head
            .trim_start_matches([' ', '[', '(', '"'])
            .chars()
            .take(2)
            .any(|letter| letter.is_ascii_digit());
    if !is_time_alone || time_ns.abs_diff(row.timestamp_ns) >= NS_OF_SECOND {
        return None;
    }
    if head.starts_with(char::is_alphabetic) {
        // klog: `7 sync.go:31] `
        return split_in_line(rest, "] ").map(|(_, message)| message);
    }
    let is_open = head.starts_with(['[', '(', '"']) && !head.ends_with([']', ')', '"']);
    let Some(rest) = (if is_open { rest.strip_prefix([']', ')', '"']) } else { Some(rest) }) else {
        // Celery: `[TIME: ERROR/Worker-3] `
        let (inside, message) = split_in_line(rest, "] ")?;
        return inside.split([' ', '/']).any(|word| is_level(word, row)).then_some(message);
    };
    let rest = after_separator(rest);
    let word_end =
        if rest.starts_with('[') { rest.find(']').map(|at| at + 1) } else { rest.find(char::is_whitespace) };
    let (word, behind) = rest.split_at(word_end.unwrap_or(rest.len()));
    if !is_level(word, row) {
        return Some(rest);
    }
    let rest = after_separator(behind);
    // Spring Boot: `1 --- [thread] logger : `
    if rest.trim_start_matches(|letter: char| letter.is_ascii_digit()).starts_with(" --- [") {
        return split_in_line(rest, " : ").map(|(_, message)| message);
    }
    Some(rest)
}

fn is_level(word: &str, row: &Row) -> bool {
    Severity::range_of_name(word.trim_matches(|letter: char| !letter.is_ascii_alphanumeric()))
        .is_some_and(|(first, last)| (first..=last).contains(&severity_of(row)))
}

fn after_separator(text: &str) -> &str {
    let text = text.trim_start();
    ["|", "- ", ": ", ", "].into_iter().find_map(|sign| text.strip_prefix(sign)).unwrap_or(text).trim_start()
}

fn split_in_line<'t>(text: &'t str, separator: &str) -> Option<(&'t str, &'t str)> {
    text.split_once(separator).filter(|(before, _)| !before.contains('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_stripped_whole_or_kept() {
        let row = Row { timestamp_ns: 1_772_424_141_373_000_000, severity_number: 17, ..Row::default() };
        for (head, message) in [
            ("[TIME: ERROR/PoolWorker-2] ", "task [7] failed"),
            ("[TIME ERROR tea::kettle] ", "no water"),
            ("E0302 04:02:21.373461       7 sync.go:31] ", "\"no water\" pots=[a] cups=2"),
            ("TIME ERROR 1 --- [tea] [   main] c.e.Kettle   : ", "no water : 0 l"),
            ("TIME - ERROR - ", "-1 cups"),
            ("TIME | ERROR | ", "no water"),
            ("[TIME][ERROR ]", "[kettle] no water"),
            ("[TIME] ", "\"GET /tea HTTP/1.1\" 503"),
            ("TIME ", "WARN is not the entry's level"),
            ("", "[TIME: WARNING/PoolWorker-2] no milk"),
            ("", "TIME ERROR 1 --- [main] no water\nlevel : 0"),
            ("", "TIME ERROR"),
        ] {
            let [head, message] = [head, message].map(|text| text.replace("TIME", "2026-03-02 04:02:21,373"));
            assert_eq!(without_head(&(head + &message), &row), message);
        }
    }
}
