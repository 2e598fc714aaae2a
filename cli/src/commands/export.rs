//! `siltstone export`: copies a stream of all matches to standard output, one message at a time.
//!
//! Not handled here: formatting the rows, which the server does.

use super::query::suggest_namespaces;
use super::spec_of_selection;
use crate::args::{ExportArgs, ExportOrderArg, ExportOutput, Output};
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{self, Screen};
use siltstone_core::Clock;
use siltstone_proto::v1::{ExportFormat, ExportRequest, Order};
use tonic::{Code, Status};

pub(crate) async fn export(args: &ExportArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    super::hint_if_logql(&args.selection.query, screen);
    let format = match if args.raw { ExportOutput::Raw } else { args.output } {
        ExportOutput::Ndjson | ExportOutput::Json => ExportFormat::Ndjson,
        ExportOutput::Csv => ExportFormat::Csv,
        ExportOutput::Raw => ExportFormat::Raw,
    };
    let order = match args.order {
        ExportOrderArg::Newest => Order::Newest,
        ExportOrderArg::Oldest => Order::Oldest,
    };
    let spec = Some(spec_of_selection(&args.selection, clock)?);
    let request = ExportRequest {
        spec,
        order: order.into(),
        format: format.into(),
        limit: args.limit.unwrap_or(0),
        with_fields: args.with_fields,
    };
    let client = connect(&args.server).await?;
    let mut stream = client.search().export(request).await.map_err(|status| rejected(&status))?.into_inner();
    // JSON has its own escapes.
    let mut escaper =
        (screen.style.width.is_some() && format != ExportFormat::Ndjson).then(LineEscaper::default);
    let (mut rows, mut has_output) = (0, false);
    let mut info = loop {
        let message = match stream.message().await {
            Ok(Some(message)) => message,
            Ok(None) => return Err(incomplete(rows, "the server ended the stream early")),
            Err(status) if has_output => return Err(incomplete(rows, &Failure::from(status).message)),
            Err(status) => return Err(status.into()),
        };
        if args.with_fields && !message.with_fields {
            return Err(Failure::unsupported("--with-fields"));
        }
        // A slow reader blocks this write, and flow control then pauses the server.
        match &mut escaper {
            Some(escaper) => screen.bytes(escaper.push(&message.data).as_bytes())?,
            None => screen.bytes(&message.data)?,
        }
        screen.flush()?;
        rows += message.rows;
        has_output |= !message.data.is_empty();
        if let Some(info) = message.info {
            break info;
        }
    };
    suggest_namespaces(&client, Output::Raw, Some(&mut info)).await;
    output::remarks(screen, &info);
    if info.truncated {
        let is_cut_by_flag = args.limit == Some(rows);
        let advice = if is_cut_by_flag {
            "omit --limit to export all of them"
        } else {
            "this is the maximum for | stats and | sort"
        };
        screen.note(&format!(
            "truncated: the result has more than {}; {advice}",
            output::counted(rows, "row", "rows")
        ));
    }
    Ok(())
}

fn rejected(status: &Status) -> Failure {
    // An unknown method has no message, unlike a missing role.
    if status.code() == Code::Unimplemented && status.message().is_empty() {
        return Failure::unsupported("export");
    }
    Failure::from_status(status)
}

fn incomplete(rows: u64, reason: &str) -> Failure {
    Failure::failed(format!(
        "the output is incomplete: the export failed after {}: {reason}",
        output::counted(rows, "row", "rows")
    ))
}

/// Escapes a stream for a terminal. It works on whole lines, because a message may end within a character.
#[derive(Default)]
struct LineEscaper {
    partial_line: Vec<u8>,
}

impl LineEscaper {
    /// Returns the lines that `data` completes. Every row ends with a newline, so nothing remains at the end
    /// of an export.
    fn push(&mut self, data: &[u8]) -> String {
        self.partial_line.extend_from_slice(data);
        let end = self.partial_line.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let text = String::from_utf8_lossy(&self.partial_line[..end])
            .lines()
            .map(|line| output::printable(line.as_bytes()) + "\n")
            .collect();
        self.partial_line.drain(..end);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::LineEscaper;

    #[test]
    fn terminal_output_is_escaped_wherever_a_message_ends() {
        let data = "a\x1b[2Jb,日本\r\n\nc\rd\n".as_bytes();
        for at in 0..=data.len() {
            let mut escaper = LineEscaper::default();
            assert_eq!(
                [escaper.push(&data[..at]), escaper.push(&data[at..])].concat(),
                "a\\u{1b}[2Jb,日本\n\nc\\rd\n"
            );
        }
    }
}
