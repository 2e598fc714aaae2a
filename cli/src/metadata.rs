//! `siltstone metadata`, whose commands are in their own crate.

pub(crate) use siltstone_metadata_commands::{MetadataCommand, TlsArgs, parse};

use crate::failure::Failure;

pub(crate) async fn metadata(command: &MetadataCommand) -> Result<(), Failure> {
    let outcome = siltstone_metadata_commands::run(command, &mut std::io::stdout()).await;
    outcome.map_err(|error| Failure { message: error.to_string(), exit_code: error.exit_code() })
}
