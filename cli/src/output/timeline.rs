//! Prints the entries of a request with their offsets and the gaps between them.

use super::entry::workload;
use super::text::{cut, cut_within, harmless, padded, width_of};
use super::{Screen, counted, remarks_for_scripts, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_core::Severity;
use siltstone_proto::v1::Row;
use siltstone_render::csv::ENTRY_COLUMNS;
use siltstone_render::{Timeline, TraceId, message_of, row_json, severity_of, without_head};

/// The width of the columns before the source.
const PREFIX_WIDTH: usize = 29;
const MESSAGE_WIDTH_MIN: usize = 20;

pub(crate) fn print(
    screen: &mut Screen,
    output: Output,
    id: &TraceId,
    timeline: &Timeline,
) -> Result<(), Failure> {
    match output {
        Output::Table => table(screen, id, timeline)?,
        Output::Raw => timeline
            .rows
            .iter()
            .try_for_each(|row| screen.bytes(&row.body).and_then(|()| screen.bytes(b"\n")))?,
        Output::Json | Output::Csv => {
            let records = timeline.rows.iter().zip(timeline.steps()).map(|(row, step)| {
                let mut object = row_json(row);
                object["trace_id"] = id.to_string().into();
                step.add_to(&mut object);
                object
            });
            screen.records(output, &(ENTRY_COLUMNS.join(",") + ",trace_id,offset_ms,gap_ms"), records)?;
        }
    }
    remarks_for_scripts(screen, output, Some(&timeline.info))?;
    if timeline.is_truncated {
        screen.note("truncated: the request has later entries; raise --limit, or continue with --since");
    }
    Ok(())
}

fn table(screen: &mut Screen, id: &TraceId, timeline: &Timeline) -> Result<(), Failure> {
    let (rows, steps, longest) = (&timeline.rows, timeline.steps(), timeline.longest_gap());
    let sources: Vec<String> = rows.iter().map(source_of).collect();
    let widest = sources.iter().map(|source| width_of(source)).max().unwrap_or(0);
    let source_width = screen.style.width.map_or(widest, |width| widest.min(width / 4)).max("WHERE".len());
    if let Some(first) = rows.first() {
        screen.line(&format!(
            "trace {id}: {} from {}",
            elapsed_text(timeline.duration_ms()),
            time_text(first.timestamp_ns, 3)
        ))?;
        screen.line(&screen.paint(
            "1",
            &format!("{:>9} {:>10}  LEVEL  {}  MESSAGE", "OFFSET", "GAP", padded("WHERE", source_width)),
        ))?;
    }
    for (at, ((row, step), source)) in rows.iter().zip(&steps).zip(&sources).enumerate() {
        let gap = format!(
            "{:>10}",
            if at == 0 { String::new() } else { format!("+{}", elapsed_text(step.gap_ms)) }
        );
        let gap = screen.paint(if longest == Some(at) { "1;33" } else { "2" }, &gap);
        let (colour, level) = match severity_of(row) {
            Severity::UNSPECIFIED => ("2", "-"),
            severity if severity >= Severity::ERROR => ("31", severity.name()),
            severity if severity >= Severity::WARN => ("33", severity.name()),
            severity => ("32", severity.name()),
        };
        let level = screen.paint(colour, &format!("{level:<5}"));
        let source = screen.paint("36", &padded(&cut_within(source, source_width), source_width));
        let message = message_of(row);
        let message = harmless(without_head(&message, row));
        let room = screen.style.width.map_or(usize::MAX, |width| {
            width.saturating_sub(PREFIX_WIDTH + source_width + 2).max(MESSAGE_WIDTH_MIN)
        });
        screen.line(&format!(
            "{:>9} {gap}  {level}  {source}  {}",
            elapsed_text(step.offset_ms),
            cut(&message, room)
        ))?;
    }
    if let Some(at) = longest {
        screen.line(&format!(
            "longest gap: {} from {} to {}",
            elapsed_text(steps[at].gap_ms),
            sources[at.saturating_sub(1)],
            sources[at]
        ))?;
    }
    summary(screen, &counted(rows.len() as u64, "entry", "entries"), Some(&timeline.info))
}

fn source_of(row: &Row) -> String {
    harmless(format!("{}/{}", row.namespace, workload(row)).trim_end_matches('/')).into_owned()
}

fn elapsed_text(ms: f64) -> String {
    match ms {
        ..10.0 if ms.fract() > 0.0 => format!("{ms:.2} ms"),
        ..1_000.0 => format!("{ms:.0} ms"),
        ..600_000.0 => format!("{:.2} s", ms / 1e3),
        ..36_000_000.0 => format!("{:.1} min", ms / 6e4),
        _ => format!("{:.1} h", ms / 36e5),
    }
}
