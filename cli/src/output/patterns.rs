//! Prints patterns with their counts.
//!
//! On a terminal, a pattern is displayed like an entry, with placeholders for its variables and without the
//! timestamp, level and colour codes. Other outputs get the full pattern.

use super::table::{INDENT, WIDE, laid_out, short_time};
use super::text::{harmless, width_of};
use super::{Screen, counted, grouped, printable, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_proto::v1::{Pattern, PatternsResponse};
use siltstone_render::{VARIABLE, displayed_pattern, pattern_json};

/// Minimum and maximum terminal lines per pattern. The minimum lets most patterns be shown in full.
const LINES: (usize, usize) = (2, 6);

pub(crate) fn print(screen: &mut Screen, output: Output, response: &PatternsResponse) -> Result<(), Failure> {
    match output {
        Output::Json => response.patterns.iter().try_for_each(|pattern| screen.json(&pattern_json(pattern))),
        Output::Csv => {
            const COLUMNS: &str = "pattern,count,share,bytes,similarity,first_seen,last_seen,id,query";
            screen.records(output, COLUMNS, response.patterns.iter().map(pattern_json))?;
            if response.patterns_total > response.patterns.len() as u64 {
                let total = grouped(response.patterns_total);
                screen.note(&format!("truncated: there are {total} patterns; raise --limit"));
            }
            Ok(())
        }
        Output::Raw => {
            response.patterns.iter().try_for_each(|pattern| screen.line(&printable(pattern.text.as_bytes())))
        }
        Output::Table => table(screen, response),
    }
}

fn table(screen: &mut Screen, response: &PatternsResponse) -> Result<(), Failure> {
    let style = screen.style;
    let by_meaning = response.info.as_ref().is_some_and(|info| !info.model.is_empty());
    let by_bytes = response.patterns.iter().any(|pattern| pattern.bytes.is_some());
    let is_narrow = style.width.is_some_and(|width| width < WIDE);
    let (count_width, time_width) = if is_narrow { (8, 12) } else { (12, 20) };
    let head = |rank: &str, count: &str, share: &str, first: &str, last: &str| {
        let rank = match (by_bytes, by_meaning) {
            (true, _) => format!("{rank:>15}  "),
            (_, true) => format!("{rank:<4}  "),
            _ => String::new(),
        };
        format!("{rank}{count:>count_width$} {share:>7}  {first:<time_width$} {last:<time_width$}  ")
    };
    let seen = |time_ns| {
        let time = time_text(time_ns, 0);
        if is_narrow { short_time(&time, "21:00") } else { time }
    };
    if !response.patterns.is_empty() {
        let rank = if by_bytes { "BYTES" } else { "LIKE" };
        screen.line(&(head(rank, "COUNT", "SHARE", "FIRST SEEN", "LAST SEEN") + "PATTERN"))?;
    }
    let next = format!("\n{:INDENT$}", "");
    let most = (style.height / response.patterns.len().max(1)).clamp(LINES.0, LINES.1);
    for pattern in &response.patterns {
        let like =
            pattern.similarity.map_or_else(|| "   -".to_owned(), |similarity| format!("{similarity:.2}"));
        let share = format!("{:.1}%", pattern.share * 100.0);
        let head = head(
            &pattern.bytes.map_or(like, grouped),
            &grouped(pattern.count),
            &share,
            &seen(pattern.first_seen_ns),
            &seen(pattern.last_seen_ns),
        );
        let (lines, more) = match style.width {
            Some(width) => laid_out(
                &paragraphs(pattern),
                width.saturating_sub(width_of(&head)),
                width.saturating_sub(INDENT),
                most,
            ),
            None => (vec![printable(pattern.text.as_bytes())], String::new()),
        };
        let text = lines.join(next.as_str()).replace(VARIABLE, &style.paint("36", VARIABLE));
        screen.line(&format!("{head}{text}{}", style.paint("2", &more)))?;
    }
    let what = format!(
        "{} in {}",
        counted(response.count, "entry", "entries"),
        counted(response.patterns_total, "pattern", "patterns")
    );
    summary(screen, &what, response.info.as_ref())
}

/// Returns the lines of a pattern, formatted like its entries.
fn paragraphs(pattern: &Pattern) -> Vec<String> {
    let text = displayed_pattern(pattern);
    text.lines()
        .map(|line| harmless(line.replace('\t', "    ").trim_end()).into_owned())
        .filter(|line| !line.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_proto::v1::Row;

    /// 2026-01-09T21:00:31.847Z
    const TIME_NS: i64 = 1_767_992_431_847_000_000;

    #[test]
    fn patterns_are_displayed_like_entries() {
        let json = r#"{"level":"error","ts":1767992431.8,"msg":"acquire connection","order":"ORD-77","error":"timeout after 5s","ok":1}"#;
        let trace = "2026-01-09 21:00:31,847 ERROR [exec-7] c.e.Orders - order 61 failed\nSQLException: \
                     closed\n\tat c.e.Orders.save(Orders.java:82)";
        for (line, shown) in [
            (json, &["acquire connection: timeout after <*>"][..]),
            (
                trace,
                &[
                    "[<*>] c.e.Orders - order <*> failed",
                    "SQLException: closed",
                    "    at c.e.Orders.save(Orders.java:<*>)",
                ],
            ),
            (
                "\x1b[2m2026-01-09T21:00:31.847Z\x1b[0m \x1b[31mERROR\x1b[0m dial tcp 10.0.3.4:5432: refused",
                &["dial tcp <*>: refused"],
            ),
            ("支付失败：数据库连接超时", &["支付失败：数据库连接超时"]),
        ] {
            let row = Row {
                body: line.as_bytes().to_vec(),
                timestamp_ns: TIME_NS,
                severity_number: 17,
                ..Row::default()
            };
            assert_eq!(paragraphs(&Pattern { example: Some(row), ..Pattern::default() }), shown);
        }
        let plain = Pattern { text: "order <*> placed in <*> ms".to_owned(), ..Pattern::default() };
        assert_eq!(paragraphs(&plain), [plain.text]);
    }
}
