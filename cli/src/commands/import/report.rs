//! What an import came to, for people and for scripts, and what to do about what was refused.

use super::{ImportArgs, Outcome, Remarks, is_stdin};
use crate::failure::Failure;
use crate::output::{Screen, counted, grouped};
use serde_json::json;
use siltstone_import::{LineKind, Summary};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Refused lines of a file that are shown; all are counted.
const SAMPLES_SHOWN: usize = 5;

/// Prints the summary. As JSON also when the import failed.
pub(super) fn report(args: &ImportArgs, screen: &mut Screen, outcome: &Outcome, failure: Option<&Failure>, elapsed: Duration) -> Result<(), Failure> {
    if args.json {
        return screen.json(&json_of(outcome, failure, elapsed));
    }
    let sent = &outcome.sent;
    // What was taken before it failed, or was interrupted, is there.
    if failure.is_some() && sent.accepted == 0 {
        return Ok(());
    }
    let seconds = elapsed.as_secs_f64().max(1e-9);
    screen.line(&format!(
        "imported {} ({:.1} MB of bodies) in {seconds:.1} s: {}/s, {:.1} MB/s",
        counted(sent.accepted, "entry", "entries"),
        sent.body_bytes as f64 / 1e6,
        grouped((sent.accepted as f64 / seconds) as u64),
        sent.body_bytes as f64 / 1e6 / seconds,
    ))?;
    if let Some(kinds) = kinds(outcome) {
        screen.line(&format!("read as {kinds}"))?;
    }
    if sent.duplicates > 0 {
        let before = if args.files.iter().any(|file| is_stdin(file)) { " under this source id" } else { "" };
        screen.line(&format!("{} there before, from an earlier import{before}", counted(sent.duplicates, "entry was", "entries were")))?;
    }
    if sent.timestamps_observed > 0 {
        let what = counted(sent.timestamps_observed, "imported entry had", "imported entries had");
        screen.line(&format!("{what} no timestamp that could be read: the time of arrival stands in for it"))?;
    }
    let (unreadable, zones) = (outcome.sum(|summary| summary.timestamps_unreadable), outcome.sum(|summary| summary.zones_unknown));
    if unreadable > 0 {
        let zones = if zones > 0 {
            format!(" ({} for a time zone that is not known, or that several countries have)", grouped(zones))
        } else {
            String::new()
        };
        screen.line(&format!("{} a timestamp that is not understood{zones}", counted(unreadable, "line had", "lines had")))?;
    }
    let ahead = outcome.sum(|summary| summary.timestamps_ahead);
    if ahead > 0 {
        let what = counted(ahead, "entry is", "entries are");
        screen
            .line(&format!("{what} dated more than a day after the input was last written: a time without a year gets the year nearest to that"))?;
    }
    let severities = outcome.sum(|summary| summary.severities_unreadable);
    if severities > 0 {
        screen.line(&format!("{} a severity that is not understood: it is an attribute", counted(severities, "line had", "lines had")))?;
    }
    for remark in remarks(&outcome.remarks) {
        screen.line(&remark)?;
    }
    refusals(screen, outcome)?;
    if let Some(token) = &sent.token {
        screen.line(&format!("commit token {token}  (give it to a query as --min-commit)"))?;
    }
    Ok(())
}

/// What the lines were recognised as, the commonest first.
fn kinds(outcome: &Outcome) -> Option<String> {
    let mut kinds: BTreeMap<LineKind, u64> = BTreeMap::new();
    for (kind, count) in outcome.read.iter().flat_map(|(_, summary)| &summary.kinds) {
        *kinds.entry(*kind).or_default() += count;
    }
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(_, count)| Reverse(*count));
    let texts: Vec<String> = kinds.iter().map(|(kind, count)| format!("{kind} ({})", grouped(*count))).collect();
    (!texts.is_empty()).then(|| texts.join(", "))
}

/// What numbers alone do not tell.
fn remarks(remarks: &Remarks) -> Vec<String> {
    let mut lines = Vec::new();
    if remarks.lines_grown > 0 {
        let what =
            counted(remarks.lines_grown, "line has grown since an earlier import read it", "lines have grown since an earlier import read them");
        lines.push(format!("{what}: what was read then stays there too"));
    }
    if let Some(first) = remarks.perhaps_shorter.first() {
        let what = counted(remarks.perhaps_shorter.len() as u64, "file", "files");
        lines.push(format!(
            "{what} ({first}{}) may have been imported by an older version of this program while shorter, which can't be known: then the first part is \
             there twice",
            if remarks.perhaps_shorter.len() > 1 { ", …" } else { "" }
        ));
    }
    if remarks.has_old_server {
        lines.push("this server keeps no positions: a file that grows is added again as a whole, until the server is of this version too".to_owned());
    }
    if remarks.positions_forgotten > 0 {
        let what = counted(remarks.positions_forgotten, "log was", "logs were");
        lines
            .push(format!("{what} forgotten by the server to remember these, those that have not grown for longest: importing them adds them again"));
    }
    lines
}

fn refusals(screen: &mut Screen, outcome: &Outcome) -> Result<(), Failure> {
    if outcome.refused() == 0 {
        return Ok(());
    }
    screen.line(&format!("refused {}:", counted(outcome.refused(), "entry", "entries")))?;
    for (reason, count) in &outcome.reasons() {
        screen.line(&format!("  {:>12}  {reason}", grouped(*count)))?;
    }
    for (name, summary) in &outcome.read {
        for sample in summary.refused.samples().iter().take(SAMPLES_SHOWN) {
            let detail = if sample.detail.is_empty() { String::new() } else { format!(" ({})", sample.detail) };
            screen.line(&format!("  {name}: line {}, byte {}: {}{detail}", sample.line, sample.offset, sample.reason.as_str()))?;
        }
    }
    for (_, example) in outcome.sent.refused.values() {
        screen.line(&format!("  {example}"))?;
    }
    let earlier = outcome.refused_earlier.values().copied().fold(0, u64::saturating_add);
    if earlier > 0 {
        screen.line(&format!(
            "  {} of them by an earlier import: those lines are not read again, so import them from a file of their own",
            grouped(earlier)
        ))?;
    }
    screen.line(&format!("  help: {}", advice(outcome)))
}

fn json_of(outcome: &Outcome, failure: Option<&Failure>, elapsed: Duration) -> serde_json::Value {
    let sent = &outcome.sent;
    let sum = |count: fn(&Summary) -> u64| outcome.sum(count);
    let mut object = json!({
        "accepted": sent.accepted, "duplicates": sent.duplicates, "refused": outcome.refused(), "refused_by_reason": outcome.reasons(),
        "body_bytes": sent.body_bytes, "elapsed_s": elapsed.as_secs_f64(), "commit_token": sent.token, "namespaces": sent.namespaces,
        "timestamps_observed": sent.timestamps_observed, "timestamps_missing": sum(|summary| summary.timestamps_missing),
        "timestamps_unreadable": sum(|summary| summary.timestamps_unreadable), "severities_unreadable": sum(|summary| summary.severities_unreadable),
        "timestamps_ahead": sum(|summary| summary.timestamps_ahead),
    });
    if let Some(kinds) = kinds(outcome) {
        object["read_as"] = json!(kinds);
    }
    let remarks = remarks(&outcome.remarks);
    if !remarks.is_empty() {
        object["remarks"] = json!(remarks);
    }
    if let Some(failure) = failure {
        object["error"] = json!(failure.message);
    }
    object
}

/// What to do about the commonest reason.
pub(super) fn advice(outcome: &Outcome) -> &'static str {
    let reasons = outcome.reasons();
    let commonest = reasons.iter().max_by_key(|(_, count)| **count).map_or("", |(reason, _)| reason.as_str());
    let is_array = || {
        let samples = outcome.read.iter().flat_map(|(_, summary)| summary.refused.samples());
        samples.into_iter().any(|sample| sample.detail.contains("sequence"))
    };
    match commonest {
        "namespace_missing" | "missing_namespace" => {
            "say which namespace the entries belong to: --namespace NAME for all of them, or --map namespace=KEY for the key that names it"
        }
        "not_allowed" => "the token must have the right to write to that namespace (docs/access.md): give another with --token, or ask the operator",
        "invalid_namespace" => {
            "a namespace's name has a-z, 0-9, '-', '.' and '_': map another key with --map namespace=KEY, or give --namespace NAME"
        }
        "unknown_namespace" => "this server does not create namespaces by writing to them: ask its operator to create it",
        "invalid_json" if is_array() => {
            "a line holds a JSON array: make a line of each of its elements first, with jq -c '.[]' FILE | siltstone import -"
        }
        "invalid_json" => "each line must be one JSON object: jq -c . FILE makes such lines; --format text takes lines as they are",
        "uri_missing" => "say which column tells where a shard lies: --map uri=COLUMN",
        "body_missing" => "say which key holds the line itself: --map body=KEY",
        "line_too_long" | "body_too_large" | "entry_too_large" => "a line has at most 1 MiB: split what is longer at its source",
        _ => "the examples above say what is wrong; docs/import.md lists all reasons",
    }
}
