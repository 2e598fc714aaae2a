//! Client authentication flags.

use super::help::CONNECTION;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use std::path::PathBuf;

/// The caller's token, or a file that contains it. Implemented manually because the clap derive does not
/// expose the source of a value.
#[derive(Debug, Clone, Default)]
pub(crate) struct TokenArgs {
    pub token: Option<String>,
    pub token_file: Option<PathBuf>,
    /// Set by commands that obtain the token themselves.
    pub renewed_token: Option<tokio::sync::watch::Receiver<String>>,
}

impl Args for TokenArgs {
    fn augment_args(command: Command) -> Command {
        let token = Arg::new("token")
            .long("token")
            .env("SILTSTONE_TOKEN")
            .hide_env_values(true)
            .value_name("TOKEN")
            .help_heading(CONNECTION);
        let file = Arg::new("token_file")
            .long("token-file")
            .env("SILTSTONE_TOKEN_FILE")
            .value_name("FILE")
            .help_heading(CONNECTION)
            .hide_short_help(true)
            .value_parser(value_parser!(PathBuf));
        command.arg(token.help("Authentication token")).arg(file.help(
            "File that contains the authentication token, used if --token is not given. Reloaded when it \
             changes",
        ))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for TokenArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        // The command line takes precedence over the environment: an explicit file overrides an exported
        // token.
        let is_file = matches.value_source("token_file") > matches.value_source("token");
        let token = matches.get_one::<String>("token").filter(|_| !is_file).cloned();
        Ok(Self { token, token_file: matches.get_one::<PathBuf>("token_file").cloned(), renewed_token: None })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_file_flag_overrides_environment_token() {
        // Use a variable that is set in every test environment.
        let command = TokenArgs::augment_args(Command::new("test"))
            .no_binary_name(true)
            .mut_arg("token", |token| token.env("PATH"));
        let has_token = |flags: &[&str]| {
            let matches = command.clone().try_get_matches_from(flags).expect("they are flags");
            TokenArgs::from_arg_matches(&matches).expect("both are known").token.is_some()
        };
        assert!(has_token(&[]) && !has_token(&["--token-file", "file"]));
        assert!(
            has_token(&["--token", "mine", "--token-file", "file"]),
            "of two that are typed it is the token"
        );
    }
}
