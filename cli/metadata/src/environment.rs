//! Command-line parsing with environment variables. Pod templates cannot omit a variable, so an empty value
//! is treated as unset.

use clap::{Arg, ArgAction, Command, Parser};
use std::env;
use std::ffi::{OsStr, OsString};

/// The values that clap's boolean parser reads as false.
const OFF: [&str; 6] = ["false", "f", "no", "n", "off", "0"];

/// Like [`Parser::parse_from`], but treats an environment variable as unset if it is empty, or if it sets a
/// boolean flag to false.
#[must_use]
pub fn parse<P: Parser>(args: impl IntoIterator<Item = OsString>) -> P {
    let mut matches = without_unset_env(P::command()).get_matches_from(args);
    P::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.format(&mut P::command()).exit())
}

/// Otherwise an empty variable would be parsed as an empty value, and a false flag would still trigger
/// `conflicts_with`.
fn without_unset_env(command: Command) -> Command {
    command
        .mut_args(|arg| if is_env_unset(&arg) { arg.env(None::<&'static str>) } else { arg })
        .mut_subcommands(without_unset_env)
}

fn is_env_unset(arg: &Arg) -> bool {
    let value = arg.get_env().and_then(env::var_os);
    value.is_some_and(|value| {
        value.is_empty() || matches!(arg.get_action(), ArgAction::SetTrue) && is_off(&value)
    })
}

fn is_off(value: &OsStr) -> bool {
    value.to_str().is_some_and(|value| OFF.iter().any(|off| value.eq_ignore_ascii_case(off)))
}
