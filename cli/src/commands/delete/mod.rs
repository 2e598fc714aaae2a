//! `siltstone delete`: deletes entries or a namespace, after showing which entries that affects.

mod args;
mod damaged;
mod status;

pub(crate) use args::DeleteArgs;

use super::time_of;
use crate::args::Output;
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, counted, printable, time_text};
use args::{DeleteCommand, DeleteOptions};
use serde_json::json;
use siltstone_core::Clock;
use siltstone_proto::v1::{DeleteEntriesRequest, DeleteResult, MatchedValue, RemoveNamespaceRequest};
use std::io::{self, IsTerminal, Write};
use tonic::Code;

/// The entries to delete.
enum DeleteTarget<'a> {
    Matches(DeleteEntriesRequest),
    Namespace(&'a str),
}

pub(crate) async fn delete(args: &DeleteArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    match &args.command {
        None => run(&DeleteTarget::Matches(request_of(args, clock.now_ns())?), &args.options, screen).await,
        Some(DeleteCommand::Namespace(args)) => {
            run(&DeleteTarget::Namespace(&args.name), &args.options, screen).await
        }
        Some(DeleteCommand::Damaged(args)) => damaged::damaged(args, screen).await,
        Some(DeleteCommand::Status(args)) => status::status(args, screen).await,
    }
}

fn request_of(args: &DeleteArgs, now_ns: i64) -> Result<DeleteEntriesRequest, Failure> {
    let (namespace, query) =
        (args.namespace.clone().unwrap_or_default(), args.query.clone().unwrap_or_default());
    // After an option, the name of a subcommand is parsed as a query, which is unlikely to be intended.
    if let Some(word @ ("status" | "namespace" | "damaged")) = query.split_whitespace().next() {
        return Err(Failure::usage(format!(
            "ambiguous query: for the subcommand, put {word} directly after delete; to delete entries with \
             that word, write '\"{word}\"'"
        )));
    }
    Ok(DeleteEntriesRequest {
        namespace,
        query,
        start_ns: time_of("--since", args.since.as_deref(), now_ns)?,
        end_ns: time_of("--until", args.until.as_deref(), now_ns)?,
        min_commit: args.min_commit.clone(),
        dry_run: false,
    })
}

fn must_confirm(options: &DeleteOptions) -> Result<bool, Failure> {
    let must_confirm = !options.yes && !options.dry_run;
    if must_confirm && !io::stdin().is_terminal() {
        return Err(Failure::usage(
            "cannot ask for confirmation, because standard input is not a terminal; pass --yes to delete, \
             or --dry-run to count",
        ));
    }
    Ok(must_confirm)
}

async fn run(target: &DeleteTarget<'_>, options: &DeleteOptions, screen: &mut Screen) -> Result<(), Failure> {
    let must_confirm = must_confirm(options)?;
    let client = connect(&options.server).await?;
    let mut hints_shown = Vec::new();
    if must_confirm || options.dry_run {
        let preview = target.send(&client, true).await?;
        print_hints(screen, &preview, &mut hints_shown);
        if must_confirm || !options.output.has_records() {
            print_matches(screen, &preview);
        }
        if options.dry_run || (preview.count == 0 && matches!(target, DeleteTarget::Matches(_))) {
            target.report(screen, options.output, &preview)?;
            if !options.dry_run {
                screen.note(
                    "hint: --yes also purges the stored versions of entries that were replaced by id, which \
                     no query matches",
                );
            }
            return Ok(());
        }
        confirm(&format!("Delete {}? This cannot be undone. [y/N] ", target.describe(preview.count))).await?;
    }
    let result = target.send(&client, false).await?;
    print_hints(screen, &result, &mut hints_shown);
    target.report(screen, options.output, &result)
}

fn print_hints(screen: &mut Screen, result: &DeleteResult, shown: &mut Vec<String>) {
    result
        .hints
        .iter()
        .filter(|hint| !shown.contains(hint))
        .for_each(|hint| screen.note(&format!("hint: {}", printable(hint.as_bytes()))));
    shown.clone_from(&result.hints);
}

fn print_matches(screen: &mut Screen, preview: &DeleteResult) {
    if !preview.samples.is_empty() {
        screen.note("newest matches:");
    }
    for sample in &preview.samples {
        screen.note(&format!("  {}", printable(sample.as_bytes())));
    }
    for field in preview.fields.iter().filter(|field| field.values_total > 0) {
        let values = counted(field.values_total, "value", "values");
        screen.note(&format!("{} has {values}:", printable(field.name.as_bytes())));
        for MatchedValue { value, count } in &field.values {
            screen.note(&format!(
                "  {} ({})",
                printable(value.as_bytes()),
                counted(*count, "entry", "entries")
            ));
        }
    }
}

async fn confirm(question: &str) -> Result<(), Failure> {
    let failed =
        |error| Failure::failed(format!("failed to ask for confirmation: {error}; nothing was deleted"));
    io::stderr().write_all(question.as_bytes()).map_err(failed)?;
    // The connection needs the runtime's threads while the user decides.
    let read = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await;
    let reply = read.map_err(io::Error::other).and_then(|line| line).map_err(failed)?.unwrap_or_default();
    let is_confirmed = ["y", "yes"].iter().any(|word| reply.trim().eq_ignore_ascii_case(word));
    if is_confirmed { Ok(()) } else { Err(Failure::failed("cancelled; nothing was deleted")) }
}

impl DeleteTarget<'_> {
    fn namespace(&self) -> &str {
        match self {
            Self::Matches(request) => &request.namespace,
            Self::Namespace(name) => name,
        }
    }

    fn describe(&self, count: u64) -> String {
        let (entries, name) = (counted(count, "entry", "entries"), self.namespace());
        match self {
            Self::Matches(_) => format!("{entries} in namespace {name}"),
            Self::Namespace(_) => format!("namespace {name} with its {entries}"),
        }
    }

    async fn send(&self, client: &Client, dry_run: bool) -> Result<DeleteResult, Failure> {
        let mut admin = client.admin();
        let result = match self {
            Self::Matches(request) => admin
                .delete_entries(DeleteEntriesRequest { dry_run, ..request.clone() })
                .await
                .map(|response| response.into_inner().result),
            Self::Namespace(name) => {
                let request = RemoveNamespaceRequest { namespace: (*name).to_owned(), dry_run };
                admin.remove_namespace(request).await.map(|response| response.into_inner().result)
            }
        };
        result.map(Option::unwrap_or_default).map_err(|status| match status.code() {
            Code::Unimplemented if status.message().is_empty() => {
                Failure::failed("the server does not support deletes; upgrade it")
            }
            Code::Unavailable | Code::Unknown | Code::Cancelled | Code::DeadlineExceeded if !dry_run => {
                let message = Failure::from(status).message;
                Failure::failed(format!(
                    "{message}\n  help: the delete may have taken effect; check with --dry-run, and repeat \
                     it if necessary"
                ))
            }
            _ => status.into(),
        })
    }

    fn report(&self, screen: &mut Screen, output: Output, result: &DeleteResult) -> Result<(), Failure> {
        let deadline = result.deadline_ms.map(time_ms_text);
        if output.has_records() {
            // An id can exceed the integers that JSON parsers read exactly.
            let id = result.id.map(|id| id.to_string());
            return screen.record(
                output,
                &json!({
                    "namespace": self.namespace(),
                    "count": result.count,
                    "dry_run": id.is_none(),
                    "id": id,
                    "commit_token": result.commit_token,
                    "deadline": deadline,
                }),
            );
        }
        screen.line(&format!(
            "{} {}",
            if result.id.is_some() { "deleted" } else { "would delete" },
            self.describe(result.count)
        ))?;
        if result.id.is_some() && matches!(self, Self::Namespace(_)) {
            screen.note(
                "files that were imported into it still count as imported; rename them to import them again",
            );
        }
        if let Some(deadline) = deadline {
            screen.note(&format!(
                "the bytes are due to be purged from storage by {deadline}; `siltstone delete status` shows \
                 the progress"
            ));
        }
        Ok(())
    }
}

fn time_ms_text(time_ms: i64) -> String {
    time_text(time_ms.saturating_mul(1_000_000), 0)
}
