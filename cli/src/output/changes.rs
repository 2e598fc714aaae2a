//! Prints changes: suspects, then patterns, most surprising first, then shifts and rollouts.

use super::table::{INDENT, laid_out, short_time};
use super::text::{harmless, padded, width_of};
use super::{Screen, counted, grouped, printable, summary, time_text};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_core::Severity;
use siltstone_proto::v1::{Change, ChangeKind, ChangesResponse, EvidenceKind};
use siltstone_render::{
    VARIABLE, change_message, changes_json, explanation, kind_name, rollout_text, severity_of,
    suspects_summary,
};

/// Maximum number of terminal lines per change.
const LINES_MAX: usize = 2;

/// Only the first suspects are shown with their evidence.
const DETAILED_SUSPECTS: usize = 3;

pub(crate) fn print(screen: &mut Screen, output: Output, response: &ChangesResponse) -> Result<(), Failure> {
    match output {
        Output::Json => screen.json(&changes_json(response)),
        Output::Csv => csv(screen, response),
        Output::Raw => {
            response.changes.iter().try_for_each(|change| screen.line(&printable(change.text.as_bytes())))
        }
        Output::Table => table(screen, response),
    }
}

/// Prints the suspects, changes, shifts and rollouts as one table, in which `change` is the kind of a row.
fn csv(screen: &mut Screen, response: &ChangesResponse) -> Result<(), Failure> {
    const COLUMNS: &str = "change,at,namespace,deployment,severity,count,baseline_count,factor,message,query";
    let json = changes_json(response);
    let list = |name: &str| json[name].as_array().cloned().unwrap_or_default();
    let [mut suspects, changes, mut shifts, mut rollouts] =
        ["suspects", "changes", "shifts", "rollouts"].map(list);
    for suspect in &mut suspects {
        suspect["change"] = "suspect".into();
        suspect["message"] = suspect["evidence"][0]["message"].clone();
    }
    shifts.iter_mut().for_each(|shift| shift["change"] = shift["kind"].clone());
    rollouts.iter_mut().for_each(|rollout| rollout["change"] = "rollout".into());
    screen.records(Output::Csv, COLUMNS, [suspects, changes, shifts, rollouts].concat())?;
    if response.changes_total > response.changes.len() as u64 {
        screen.note(&format!(
            "truncated: there are {} changes; raise --limit",
            grouped(response.changes_total)
        ));
    }
    Ok(())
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

fn at(time_ns: i64) -> String {
    short_time(&time_text(time_ns, 0), "21:00:31")
}

/// Prints the first `detailed_max` suspects with their evidence, and the names of the others.
pub(crate) fn suspects(
    screen: &mut Screen,
    response: &ChangesResponse,
    detailed_max: usize,
) -> Result<(), Failure> {
    if response.suspects.is_empty() {
        screen.note(&suspects_summary(response));
        return Ok(());
    }
    let (detailed, others) = response.suspects.split_at(response.suspects.len().min(detailed_max));
    screen.line("SUSPECTS")?;
    for (suspect, rank) in detailed.iter().zip(1..) {
        screen.line(&format!(
            "{rank}. {} since {}",
            screen.paint("1", &place(&suspect.namespace, &suspect.deployment)),
            at(suspect.at_ns)
        ))?;
        let fields = suspect.fields.iter().map(|value| {
            let [share, other_share] = [value.share, value.other_share].map(|share| (100.0 * share).round());
            format!(
                "{}={} in {share}% of these lines and {other_share}% of its others",
                value.field, value.value
            )
        });
        for text in suspect.evidence.iter().map(|evidence| evidence.message.clone()).chain(fields) {
            let text = vec![harmless(&text).into_owned()];
            let (lines, more) = match screen.style.width.map(|width| width.saturating_sub(INDENT)) {
                Some(width) => laid_out(&text, width, width, LINES_MAX),
                None => (text, String::new()),
            };
            screen.line(&format!(
                "{:INDENT$}{}{}",
                "",
                lines.join(&format!("\n{:INDENT$}", "")),
                screen.paint("2", &more)
            ))?;
        }
        if let Some(evidence) = suspect.evidence.first() {
            // Not wrapped, so that it can be copied.
            screen.line(&format!(
                "{:INDENT$}{}",
                "",
                screen.paint("2", &format!("query: {}", harmless(&evidence.query)))
            ))?;
        }
    }
    if !others.is_empty() {
        let names: Vec<_> =
            others.iter().map(|suspect| place(&suspect.namespace, &suspect.deployment)).collect();
        screen.line(&format!("Also affected: {}", names.join(", ")))?;
    }
    screen.line("")
}

fn table(screen: &mut Screen, response: &ChangesResponse) -> Result<(), Failure> {
    suspects(screen, response, DETAILED_SUSPECTS)?;
    if !response.chain.is_empty() {
        screen.line("EXPLANATION")?;
        explanation(response).lines().chain([""]).try_for_each(|line| screen.line(&harmless(line)))?;
    }
    let changes = response.changes.iter().filter_map(|change| {
        let row = change.example.as_ref()?;
        let level = Some(severity_of(row))
            .filter(|level| *level != Severity::UNSPECIFIED)
            .map_or("-", Severity::name);
        let variants = if change.variants > 1 {
            format!("  ({} variants)", grouped(change.variants))
        } else {
            String::new()
        };
        let text = change_message(change) + &variants;
        Some([
            label(change),
            grouped(change.count),
            at(change.at_ns),
            level.to_owned(),
            place(&row.namespace, &row.deployment),
            text,
        ])
    });
    let rollouts = response.rollouts.iter().map(|rollout| {
        [
            "rollout".to_owned(),
            String::new(),
            at(rollout.at_ns),
            String::new(),
            place(&rollout.namespace, &rollout.deployment),
            rollout_text(rollout),
        ]
    });
    let shifts = response.shifts.iter().map(|shift| {
        let label = match shift.kind() {
            EvidenceKind::Slowdown => "slower",
            EvidenceKind::MissingStep => "missing",
            _ => "shift",
        };
        [
            label.to_owned(),
            String::new(),
            at(shift.at_ns),
            String::new(),
            place(&shift.namespace, &shift.deployment),
            shift.message.clone(),
        ]
    });
    let mut rows: Vec<_> = changes.chain(shifts).chain(rollouts).collect();
    if !rows.is_empty() {
        rows.insert(0, ["CHANGE", "COUNT", "AT", "LEVEL", "WHERE", "PATTERN"].map(str::to_owned));
    }
    let [count_width, time_width, place_width] =
        [1, 2, 4].map(|column| rows.iter().map(|row| width_of(&row[column])).max().unwrap_or(0));
    for [kind, count, time, level, place, text] in rows {
        let head = format!(
            "{kind:<7} {count:>count_width$}  {time:<time_width$}  {level:<5}  {}  ",
            padded(&place, place_width)
        );
        let text = vec![harmless(&text).into_owned()];
        let (lines, more) = match screen.style.width {
            Some(width) => laid_out(
                &text,
                width.saturating_sub(width_of(&head)),
                width.saturating_sub(INDENT),
                LINES_MAX,
            ),
            None => (text, String::new()),
        };
        let text = lines.join(&format!("\n{:INDENT$}", "")).replace(VARIABLE, &screen.paint("36", VARIABLE));
        screen.line(&format!("{head}{text}{}", screen.paint("2", &more)))?;
    }
    let [baseline, start, end] =
        [response.start_ns, response.new_since_ns, response.end_ns].map(|time_ns| time_text(time_ns, 0));
    screen.note(&format!("{start} to {end}, compared with the time since {baseline}"));
    let rollouts = counted(response.rollouts.len() as u64, "rollout", "rollouts");
    summary(
        screen,
        &format!("{} and {rollouts}", counted(response.changes_total, "change", "changes")),
        response.info.as_ref(),
    )
}
