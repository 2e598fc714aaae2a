//! Arguments of `siltstone export`.

use super::{SelectionArgs, ServerArgs};
use clap::{Args, ValueEnum};

#[derive(Args, Debug)]
pub(crate) struct ExportArgs {
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t = ExportOutput::Ndjson)]
    pub output: ExportOutput,
    /// Print entry bodies only. Same as --output raw.
    #[arg(long, conflicts_with = "output")]
    pub raw: bool,
    /// Include the fields parsed from each line (JSON, logfmt, access log), as an object named fields.
    #[arg(long)]
    pub with_fields: bool,
    /// Sort order, by timestamp.
    #[arg(long, value_enum, default_value_t = ExportOrderArg::Newest)]
    pub order: ExportOrderArg,
    /// Maximum number of entries to export. Default: unlimited.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
    #[command(flatten)]
    pub server: ServerArgs,
}

/// Output format of an export.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExportOutput {
    /// One JSON object per line.
    Ndjson,
    /// Same as ndjson.
    Json,
    /// Comma-separated values with a header. Select the columns with | fields.
    Csv,
    /// Entry bodies only, byte for byte. On a terminal, control characters are escaped.
    Raw,
}

/// Sort order of an export.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(crate) enum ExportOrderArg {
    /// Newest first.
    Newest,
    /// Oldest first.
    Oldest,
}
