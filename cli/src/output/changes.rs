//! Prints changes: patterns, most surprising first, then rollouts.

use super::table::{INDENT, laid_out, short_time};
use super::text::{harmless, padded, width_of};
use super::{Screen, counted, grouped, printable, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_core::Severity;
use siltstone_proto::v1::{Change, ChangeKind, ChangesResponse};
use siltstone_render::{VARIABLE, change_message, changes_json, kind_name, rollout_text, severity_of};

/// Maximum number of terminal lines per change.
const LINES_MAX: usize = 2;

pub(crate) fn print(screen: &mut Screen, output: Output, answer: &ChangesResponse) -> Result<(), Failure> {
    match output {
        Output::Json => screen.json(&changes_json(answer)),
        Output::Raw => answer.changes.iter().try_for_each(|change| screen.line(&printable(change.text.as_bytes()))),
        Output::Table => table(screen, answer),
    }
}

fn place(namespace: &str, workload: &str) -> String {
    harmless(format!("{namespace}/{workload}").trim_end_matches('/')).into_owned()
}

fn label(change: &Change) -> String {
    match (change.kind(), change.factor) {
        (ChangeKind::More, Some(factor)) => format!("×{factor:.*}", usize::from(factor < 10.0)),
        (ChangeKind::Fewer, Some(factor)) => format!("-{:.0}%", 100.0 * (1.0 - factor)),
        (kind, _) => kind_name(kind).to_owned(),
    }
}

fn table(screen: &mut Screen, answer: &ChangesResponse) -> Result<(), Failure> {
    let at = |time_ns| short_time(&time_text(time_ns, 0), "21:00:31");
    let changes = answer.changes.iter().filter_map(|change| {
        let row = change.example.as_ref()?;
        let level = Some(severity_of(row)).filter(|level| *level != Severity::UNSPECIFIED).map_or("-", Severity::name);
        let variants = if change.variants > 1 { format!("  ({} variants)", grouped(change.variants)) } else { String::new() };
        let text = change_message(change) + &variants;
        Some([label(change), grouped(change.count), at(change.at_ns), level.to_owned(), place(&row.namespace, &row.deployment), text])
    });
    let rollouts = answer.rollouts.iter().map(|rollout| {
        ["rollout".to_owned(), String::new(), at(rollout.at_ns), String::new(), place(&rollout.namespace, &rollout.deployment), rollout_text(rollout)]
    });
    let mut rows: Vec<_> = changes.chain(rollouts).collect();
    if !rows.is_empty() {
        rows.insert(0, ["CHANGE", "COUNT", "AT", "LEVEL", "WHERE", "PATTERN"].map(str::to_owned));
    }
    let [count_width, time_width, place_width] = [1, 2, 4].map(|column| rows.iter().map(|row| width_of(&row[column])).max().unwrap_or(0));
    for [kind, count, time, level, place, text] in rows {
        let head = format!("{kind:<7} {count:>count_width$}  {time:<time_width$}  {level:<5}  {}  ", padded(&place, place_width));
        let text = vec![harmless(&text).into_owned()];
        let (lines, more) = match screen.look.width {
            Some(width) => laid_out(&text, width.saturating_sub(width_of(&head)), width.saturating_sub(INDENT), LINES_MAX),
            None => (text, String::new()),
        };
        let text = lines.join(&format!("\n{:INDENT$}", "")).replace(VARIABLE, &screen.paint("36", VARIABLE));
        screen.line(&format!("{head}{text}{}", screen.paint("2", &more)))?;
    }
    let [baseline, start, end] = [answer.start_ns, answer.new_since_ns, answer.end_ns].map(|time_ns| time_text(time_ns, 0));
    screen.note(&format!("{start} to {end}, compared with the time since {baseline}"));
    let rollouts = counted(answer.rollouts.len() as u64, "rollout", "rollouts");
    summary(screen, &format!("{} and {rollouts}", counted(answer.changes_total, "change", "changes")), answer.info.as_ref())
}
