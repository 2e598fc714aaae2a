//! The command line with the environment behind it. Templates of pods cannot leave a variable out, so what says nothing sets nothing.

use clap::{Arg, ArgAction, Command, Parser};
use std::env;
use std::ffi::{OsStr, OsString};

/// What switches a flag off, as clap's parser of switches reads it.
const OFF: [&str; 6] = ["false", "f", "no", "n", "off", "0"];

/// As [`Parser::parse_from`], but a variable that is set and empty counts as not set, and so does a switch that is off.
#[must_use]
pub fn parse<P: Parser>(args: impl IntoIterator<Item = OsString>) -> P {
    let mut matches = without_unsaid(P::command()).get_matches_from(args);
    P::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.format(&mut P::command()).exit())
}

/// Left in place, an empty variable would be an empty value, and a switch that is off would contradict what excludes it.
fn without_unsaid(command: Command) -> Command {
    command.mut_args(|arg| if is_unsaid(&arg) { arg.env(None::<&'static str>) } else { arg }).mut_subcommands(without_unsaid)
}

fn is_unsaid(arg: &Arg) -> bool {
    let value = arg.get_env().and_then(env::var_os);
    value.is_some_and(|value| value.is_empty() || matches!(arg.get_action(), ArgAction::SetTrue) && is_off(&value))
}

fn is_off(value: &OsStr) -> bool {
    value.to_str().is_some_and(|value| OFF.iter().any(|off| value.eq_ignore_ascii_case(off)))
}
