//! The headings of the help. `xtask docs` recognizes them by their last word.

use clap::Command;

pub(super) const CONNECTION: &str = "Connection options";
pub(super) const SEMANTIC: &str = "Semantic search options";
pub(super) const VECTOR: &str = "Vector search options";

/// The commands of the binary and of the kubectl plugin, with summaries that fit in 80 columns.
const GROUPS: [(&str, &[(&str, &str)]); 5] = [
    (
        "Query",
        &[
            ("search", "Search and aggregate log entries"),
            ("tail", "Stream matching entries as they arrive"),
            ("count", "Count matching entries, optionally by field"),
            ("histogram", "Count matching entries over time"),
            ("patterns", "Group matching entries by log pattern"),
            ("changes", "Show what changed, and the likely cause of an incident"),
            ("trace", "Follow a request across services"),
            ("fields", "List the fields that queries can use"),
            ("namespaces", "List the namespaces that you can read"),
            ("explain", "Show a query's execution plan and estimated cost"),
        ],
    ),
    (
        "Data",
        &[
            ("import", "Import logs from files or standard input"),
            ("export", "Stream all matching entries as NDJSON, CSV or raw lines"),
            ("delete", "Delete matching entries or a namespace"),
            ("shard", "Download a registered log shard"),
        ],
    ),
    (
        "Administration",
        &[
            ("status", "Show health and storage usage"),
            ("server-status", "Show storage usage, rejected senders and problems"),
            ("cost", "Show costs by pool, kind of work, team and namespace"),
            ("alert", "Manage and test alert rules"),
            ("retention", "Show or configure the retention period"),
            ("write-limit", "Manage write limits and storage quotas"),
            ("ingest-rule", "Drop, sample or mask entries before they are stored"),
            ("index", "Manage named indexes"),
            ("model", "Manage the embedding models of semantic search"),
        ],
    ),
    (
        "Server",
        &[
            ("demo", "Run a local server with sample logs and an incident"),
            ("dev", "Run a single-process server on a local directory"),
            ("indexer", "Run an indexer of a cluster"),
            ("metadata", "Run or manage the metadata group"),
            ("operator", "Run the Kubernetes operator"),
            ("web", "Serve the web UI on localhost"),
            ("mcp", "Run a Model Context Protocol server for AI assistants"),
        ],
    ),
    (
        "Other",
        &[
            ("kubectl", "Query a Kubernetes cluster with your kubeconfig"),
            ("convert-rules", "Convert Loki rules to a Grafana provisioning file"),
            ("load", "Run a load test"),
            ("completions", "Print a shell completion script"),
        ],
    ),
];

/// Lists subcommands under several headings, which clap supports only for options.
pub(crate) trait GroupedHelp {
    fn grouped_help(self) -> Self;
}

impl GroupedHelp for Command {
    fn grouped_help(self) -> Self {
        let (header, literal) = (*self.get_styles().get_header(), *self.get_styles().get_literal());
        let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
        for (group, commands) in GROUPS {
            let lines: Vec<String> = commands
                .iter()
                .filter(|(name, _)| self.find_subcommand(name).is_some())
                .map(|(name, summary)| format!("  {literal}{name:<13}{literal:#}  {summary}\n"))
                .collect();
            if !lines.is_empty() {
                template += &format!("{header}{group} commands:{header:#}\n{}\n", lines.concat());
            }
        }
        self.help_template(format!("{template}{header}Options:{header:#}\n{{options}}{{after-help}}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::args::Cli;
    use clap::CommandFactory;

    #[test]
    fn every_command_is_listed_in_one_group() {
        let cli = Cli::command();
        for parent in [&cli, cli.find_subcommand("kubectl").unwrap()] {
            let help = parent.clone().render_help().to_string();
            assert!(help.contains("Query commands:\n  search "), "{help}");
            for command in parent.get_subcommands() {
                assert_eq!(help.matches(&format!("\n  {command} ")).count(), 1, "{command}: {help}");
            }
        }
    }

    #[test]
    fn short_help_of_search_fits_a_screen() {
        let mut search = Cli::command().find_subcommand("search").unwrap().clone().term_width(110);
        let help = search.render_help().to_string();
        assert!(help.lines().count() <= 42 && !help.contains("--recall"), "{help}");
        assert!(search.render_long_help().to_string().contains("--recall"));
    }
}
