//! The summary of an import, as text or JSON, with advice on rejected entries.

use super::{ImportArgs, ImportOutcome, ImportWarnings, is_stdin};
use crate::failure::Failure;
use crate::output::{Screen, counted, grouped};
use serde_json::json;
use siltstone_import::{LineKind, SourceSummary};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Number of rejected lines shown per file. All of them are counted.
const SAMPLES_SHOWN: usize = 5;

/// Number of files whose rejected lines are shown, and of namespaces listed in the text summary.
const FILES_SHOWN: usize = 10;
const NAMESPACES_SHOWN: usize = 20;

/// Prints the summary. The JSON form is printed even if the import failed.
pub(super) fn report(
    args: &ImportArgs,
    screen: &mut Screen,
    outcome: &ImportOutcome,
    failure: Option<&Failure>,
    elapsed: Duration,
) -> Result<(), Failure> {
    if args.json {
        return screen.json(&json_of(outcome, failure, elapsed));
    }
    let sent = &outcome.sent;
    // Entries accepted before a failure or interruption are stored, so they are still reported.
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
    if let joined @ 1.. = outcome.sum(|summary| summary.lines_joined) {
        screen.line(&format!(
            "{} joined to a preceding entry; --format text keeps lines apart",
            counted(joined, "line was", "lines were")
        ))?;
    }
    for line in namespaces(args, outcome).into_iter().chain(files(args, outcome)) {
        screen.line(&line)?;
    }
    if sent.duplicates > 0 {
        let before = if args.files.iter().any(|file| is_stdin(file)) { " under this source id" } else { "" };
        screen.line(&format!(
            "{} already imported{before}",
            counted(sent.duplicates, "entry was", "entries were")
        ))?;
    }
    if sent.dropped > 0 {
        screen.line(&format!("ingest rules discarded {}", counted(sent.dropped, "entry", "entries")))?;
    }
    if sent.timestamps_observed > 0 {
        let what = counted(sent.timestamps_observed, "imported entry had", "imported entries had");
        screen.line(&format!("{what} no readable timestamp; the ingestion time was used instead"))?;
    }
    let (unreadable, zones) =
        (outcome.sum(|summary| summary.timestamps_unreadable), outcome.sum(|summary| summary.zones_unknown));
    if unreadable > 0 {
        let zones = if zones > 0 {
            format!(" ({} with an unknown or ambiguous time zone)", grouped(zones))
        } else {
            String::new()
        };
        screen.line(&format!(
            "{} an unrecognized timestamp{zones}",
            counted(unreadable, "line had", "lines had")
        ))?;
    }
    let is_of_table = |summary: &SourceSummary| {
        summary.kinds.contains_key(&LineKind::Csv) && summary.timestamps_unreadable > summary.zones_unknown
    };
    if args.date_order.is_none() && outcome.read.iter().any(|(_, summary)| is_of_table(summary)) {
        screen.line(
            "  help: a date such as 3/2/2026 is ambiguous without --date-order mdy or dmy; choose another \
             column with --map timestamp=COLUMN",
        )?;
    }
    let ahead = outcome.sum(|summary| summary.timestamps_ahead);
    if ahead > 0 {
        let what = counted(ahead, "entry is", "entries are");
        screen.line(&format!(
            "{what} dated more than a day after the input was last modified; a timestamp without a year \
             gets the year closest to that time"
        ))?;
    }
    let severities = outcome.sum(|summary| summary.severities_unreadable);
    if severities > 0 {
        screen.line(&format!(
            "{} an unrecognized severity, which is stored as an attribute",
            counted(severities, "line had", "lines had")
        ))?;
    }
    for remark in remarks(&outcome.remarks) {
        screen.line(&remark)?;
    }
    print_rejections(screen, outcome)?;
    if let Some(token) = &sent.token {
        screen.line(&format!("commit token {token}  (pass it to a query with --min-commit)"))?;
    }
    Ok(())
}

/// Lists the number of entries by namespace, largest first, unless all went to the one that the user named.
fn namespaces(args: &ImportArgs, outcome: &ImportOutcome) -> Option<String> {
    let mut counts: Vec<_> = outcome.sent.namespaces.iter().collect();
    counts.iter().find(|(name, _)| **name != args.namespace)?;
    counts.sort_by_key(|(_, entries)| Reverse(**entries));
    let mut texts: Vec<String> = counts
        .iter()
        .take(NAMESPACES_SHOWN)
        .map(|(name, entries)| format!("{name} ({})", grouped(**entries)))
        .collect();
    if counts.len() > NAMESPACES_SHOWN {
        texts.push(format!("and {} more, which --json lists", counts.len() - NAMESPACES_SHOWN));
    }
    Some(format!(
        "written to {} {}",
        if counts.len() == 1 { "namespace" } else { "namespaces" },
        texts.join(", ")
    ))
}

/// Describes what was found in directories and archives, and what the input lacked.
fn files(args: &ImportArgs, outcome: &ImportOutcome) -> Vec<String> {
    let mut lines = Vec::new();
    if outcome.bundles.files > 0 {
        lines.push(format!(
            "found {} in directories and archives",
            counted(outcome.bundles.files, "log file", "log files")
        ));
    }
    lines.extend(skipped(outcome));
    lines.extend(outcome.remarks.without_logs.iter().map(|name| format!("found no log files in {name}")));
    let objects = outcome.sum(|summary| summary.objects_skipped);
    if objects > 0 {
        lines.push(format!(
            "skipped {} other than events",
            counted(objects, "Kubernetes object", "Kubernetes objects")
        ));
    }
    if !args.vector_columns.is_empty()
        && outcome.sum(|summary| summary.entries) > 0
        && outcome.sum(|summary| summary.vectors) == 0
    {
        lines.push(format!(
            "no entry has a vector: found no list of numbers under {}",
            args.vector_columns.join(" or ")
        ));
    }
    lines
}

/// Returns a line for each reason for which files were skipped.
pub(super) fn skipped(outcome: &ImportOutcome) -> impl Iterator<Item = String> {
    outcome.bundles.skipped.iter().map(|(reason, (count, first))| {
        format!(
            "skipped {} ({reason}): {}{}",
            counted(*count, "file", "files"),
            first.escape_debug(),
            if *count > 1 { ", …" } else { "" }
        )
    })
}

/// Lists the detected line formats, most common first.
fn kinds(outcome: &ImportOutcome) -> Option<String> {
    let mut kinds: BTreeMap<LineKind, u64> = BTreeMap::new();
    for (kind, count) in outcome.read.iter().flat_map(|(_, summary)| &summary.kinds) {
        *kinds.entry(*kind).or_default() += count;
    }
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(_, count)| Reverse(*count));
    let texts: Vec<String> =
        kinds.iter().map(|(kind, count)| format!("{kind} ({})", grouped(*count))).collect();
    (!texts.is_empty()).then(|| texts.join(", "))
}

/// Formats the warnings that the counts alone do not convey.
fn remarks(remarks: &ImportWarnings) -> Vec<String> {
    let mut lines = Vec::new();
    if remarks.lines_grown > 0 {
        let what = counted(
            remarks.lines_grown,
            "line has grown since an earlier import read it",
            "lines have grown since an earlier import read them",
        );
        lines.push(format!("{what}: the truncated text remains stored as well"));
    }
    if let Some(first) = remarks.perhaps_shorter.first() {
        let what = counted(remarks.perhaps_shorter.len() as u64, "file", "files");
        lines.push(format!(
            "{what} ({first}{}) may have been imported by an older version of siltstone before growing; if \
             so, the first part is now duplicated",
            if remarks.perhaps_shorter.len() > 1 { ", …" } else { "" }
        ));
    }
    if remarks.has_old_server {
        lines.push(
            "this server does not store read positions, so a file that has grown is imported again in full; \
             upgrade the server"
                .to_owned(),
        );
    }
    if remarks.positions_forgotten > 0 {
        let what = counted(remarks.positions_forgotten, "log", "logs");
        lines.push(format!(
            "the server evicted the read positions of {what} (least recently updated first); importing \
             those again creates duplicates"
        ));
    }
    lines
}

fn print_rejections(screen: &mut Screen, outcome: &ImportOutcome) -> Result<(), Failure> {
    if outcome.rejected_count() == 0 {
        return Ok(());
    }
    screen.line(&format!("rejected {}:", counted(outcome.rejected_count(), "entry", "entries")))?;
    for (reason, count) in &outcome.reasons() {
        screen.line(&format!("  {:>12}  {reason}", grouped(*count)))?;
    }
    for (name, summary) in
        outcome.read.iter().filter(|(_, summary)| summary.rejected.total() > 0).take(FILES_SHOWN)
    {
        for sample in summary.rejected.samples().iter().take(SAMPLES_SHOWN) {
            let detail =
                if sample.detail.is_empty() { String::new() } else { format!(" ({})", sample.detail) };
            screen.line(&format!(
                "  {name}: line {}, byte {}: {}{detail}",
                sample.line,
                sample.offset,
                sample.reason.as_str()
            ))?;
        }
    }
    for (_, example) in outcome.sent.rejected.values() {
        screen.line(&format!("  {example}"))?;
    }
    let earlier = outcome.rejected_earlier.values().copied().fold(0, u64::saturating_add);
    if earlier > 0 {
        screen.line(&format!(
            "  {} of them by an earlier import: those lines are not read again, so import them from a \
             separate file",
            grouped(earlier)
        ))?;
    }
    screen.line(&format!("  help: {}", advice(outcome)))
}

fn json_of(outcome: &ImportOutcome, failure: Option<&Failure>, elapsed: Duration) -> serde_json::Value {
    let sent = &outcome.sent;
    let sum = |count: fn(&SourceSummary) -> u64| outcome.sum(count);
    let mut object = json!({
        "accepted": sent.accepted, "duplicates": sent.duplicates, "refused": outcome.rejected_count(),
        "refused_by_reason": outcome.reasons(), "dropped": sent.dropped,
        "body_bytes": sent.body_bytes, "elapsed_s": elapsed.as_secs_f64(), "commit_token": sent.token,
        "namespaces": sent.namespaces.keys().collect::<Vec<_>>(),
        "accepted_by_namespace": sent.namespaces,
        "lines_joined": sum(|summary| summary.lines_joined),
        "timestamps_observed": sent.timestamps_observed,
        "timestamps_missing": sum(|summary| summary.timestamps_missing),
        "timestamps_unreadable": sum(|summary| summary.timestamps_unreadable),
        "severities_unreadable": sum(|summary| summary.severities_unreadable),
        "timestamps_ahead": sum(|summary| summary.timestamps_ahead),
    });
    if let Some(kinds) = kinds(outcome) {
        object["read_as"] = json!(kinds);
    }
    if outcome.bundles.files > 0 || !outcome.bundles.skipped.is_empty() {
        let skipped: BTreeMap<_, _> =
            outcome.bundles.skipped.iter().map(|(reason, (count, _))| (reason.to_string(), count)).collect();
        object["files"] = json!({"read": outcome.bundles.files, "unreadable": outcome.bundles.unreadable,
            "skipped_by_reason": skipped});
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

/// Returns advice for the most common rejection reason.
pub(super) fn advice(outcome: &ImportOutcome) -> &'static str {
    let reasons = outcome.reasons();
    let commonest = reasons.iter().max_by_key(|(_, count)| **count).map_or("", |(reason, _)| reason.as_str());
    let is_array = || {
        let samples = outcome.read.iter().flat_map(|(_, summary)| summary.rejected.samples());
        let error = siltstone_line::JsonError::UnexpectedArray.to_string();
        samples.into_iter().any(|sample| sample.detail.starts_with(&error))
    };
    match commonest {
        "namespace_missing" | "missing_namespace" => {
            "specify the namespace: --namespace NAME for all entries, or --map namespace=KEY to read it from \
             a key"
        }
        "not_allowed" => {
            "the token needs write permission for that namespace (docs/guides/permissions.md): use another \
             --token, or contact an administrator"
        }
        "invalid_namespace" => {
            "a namespace name may only contain a-z, 0-9, '-', '.' and '_': map another key with --map \
             namespace=KEY, or use --namespace NAME"
        }
        "unknown_namespace" => {
            "this server does not create namespaces automatically: ask an administrator to create the \
             namespace"
        }
        "invalid_json" if is_array() => {
            "a line contains a JSON array: convert it to one element per line with jq -c '.[]' FILE | \
             siltstone import -"
        }
        "invalid_json" => {
            "each line must be one JSON object: convert the file with jq -c . FILE, or import it as plain \
             text with --format text"
        }
        "uri_missing" => "specify the column that contains the shard's URI: --map uri=COLUMN",
        "body_missing" => "specify the key that contains the log message: --map body=KEY",
        "line_too_long" | "body_too_large" | "entry_too_large" => {
            "the maximum line length is 1 MiB: split longer lines at the source"
        }
        _ => "see the examples above for details; docs/reference/errors.md lists all reasons",
    }
}
