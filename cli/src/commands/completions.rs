//! `siltstone completions`: prints a shell completion script.

use crate::args::Cli;
use crate::failure::Failure;
use crate::output::Screen;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

#[derive(Args, Debug)]
pub(crate) struct CompletionsArgs {
    /// The shell that loads the script.
    shell: Shell,
}

pub(crate) fn completions(args: &CompletionsArgs, screen: &mut Screen) -> Result<(), Failure> {
    // The generator panics on write errors, such as a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "siltstone", &mut script);
    screen.bytes(&script)
}
