//! Prints counts over time as a bar chart.

use super::{Screen, counted, duration_text, grouped, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use serde_json::json;
use siltstone_proto::v1::HistogramResponse;

/// Width of the longest bar, if the terminal is wide enough.
const BAR_COLUMNS: u64 = 60;

/// Width of the time and count columns, including padding.
const HEAD_COLUMNS: usize = 36;

pub(crate) fn print(
    screen: &mut Screen,
    output: Output,
    response: &HistogramResponse,
) -> Result<(), Failure> {
    if output != Output::Table {
        let records = response
            .buckets
            .iter()
            .map(|bucket| json!({"start": time_text(bucket.start_ns, 9), "count": bucket.count}));
        return screen.records(output, "start,count", records);
    }
    let columns = screen
        .style
        .width
        .map_or(BAR_COLUMNS, |width| BAR_COLUMNS.min(width.saturating_sub(HEAD_COLUMNS).max(1) as u64));
    let largest = response.buckets.iter().map(|bucket| bucket.count).max().unwrap_or(0).max(1);
    for bucket in &response.buckets {
        let bar = screen.paint("34", &bar_of(bucket.count, largest, columns));
        screen.line(&format!("{}  {:>12}  {bar}", time_text(bucket.start_ns, 0), grouped(bucket.count)))?;
    }
    let mut what = format!(
        "{} in {}",
        counted(response.count, "entry", "entries"),
        counted(response.buckets.len() as u64, "bucket", "buckets")
    );
    if !response.buckets.is_empty() {
        what = format!("{what} of {}", duration_text(response.step_ns));
    }
    summary(screen, &what, response.info.as_ref())
}

/// Draws a bar with a resolution of one eighth of a column. A non-zero count is always visible.
pub(crate) fn bar_of(count: u64, largest: u64, columns: u64) -> String {
    const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
    let eighths = (u128::from(count) * u128::from(columns * 8) / u128::from(largest)) as u64;
    let eighths = if count > 0 { eighths.max(1) } else { 0 };
    let full = "█".repeat(usize::try_from(eighths / 8).unwrap_or(0));
    full + EIGHTHS[(eighths % 8) as usize]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_in_proportion_and_never_hide_a_count() {
        assert_eq!(bar_of(0, 10, BAR_COLUMNS), "");
        assert_eq!(bar_of(1, 1_000_000, BAR_COLUMNS), "▏");
        assert_eq!(bar_of(10, 10, BAR_COLUMNS).chars().count() as u64, BAR_COLUMNS);
        assert_eq!(bar_of(u64::MAX, u64::MAX, BAR_COLUMNS).chars().count() as u64, BAR_COLUMNS);
        assert_eq!(bar_of(5, 10, 44), "█".repeat(22), "on 80 columns");
    }
}
