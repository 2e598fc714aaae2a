//! Maps request fields to CLI flags. Server errors name request fields in backticks, but CLI users know the
//! flags.
//!
//! Not handled here: reading the trailers of a status (`failure`).

/// Returns a (field, flag) pair for each of the comma-separated `fields` that has a flag.
pub(crate) fn flags_of(fields: &str) -> Vec<(&str, &'static str)> {
    let flag_of = |field| match field {
        "namespaces" => Some("--namespace"),
        "start_ns" => Some("--since"),
        "end_ns" => Some("--until"),
        "new_since_ns" => Some("--new-since"),
        "min_commit" => Some("--min-commit"),
        "wait_vectors" => Some("--wait-vectors"),
        "model" => Some("--model"),
        "vector" => Some("--vector"),
        "max_cost_micros" => Some("--max-cost"),
        "limit" => Some("--limit"),
        "order" => Some("--order"),
        "collapse_patterns" => Some("--collapse"),
        "with_vectors" => Some("--with-vectors"),
        "with_fields" => Some("--with-fields"),
        "rank_by_bytes" => Some("--rank"),
        "step_ns" => Some("--step"),
        "backlog" => Some("--backlog"),
        _ => None,
    };
    fields.split(',').filter_map(|field| Some((field, flag_of(field)?))).collect()
}

/// Rewrites a server error for the CLI: replaces the invalid fields with their flags, and suggests a command
/// that helps with the error.
pub(crate) fn rewrite_error(message: &str, code: &str, fields: &str) -> String {
    let mut text = message.to_owned();
    for (field, flag) in flags_of(fields) {
        text = text.replace(&format!("`{field}`"), flag);
    }
    match code {
        "no_namespace" => text.replace("--namespace", "--namespace NAME"),
        "unknown_model" => text + "; `siltstone model list` shows the available models",
        "no_model" => text + ", see `siltstone model list`",
        "near_without_order" => text + " (`siltstone patterns --near` shows ids with --output json)",
        "collapse_without_near" => text + " with `siltstone patterns`",
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Cli;
    use clap::CommandFactory;

    #[test]
    fn request_fields_map_to_cli_flags() {
        assert_eq!(flags_of("start_ns,end_ns"), [("start_ns", "--since"), ("end_ns", "--until")]);
        assert_eq!(flags_of("query"), [], "it has no flag");
        assert_eq!(flags_of(""), []);
        let message =
            "invalid vector search: results are ordered by distance; omit `order` and `collapse_patterns`";
        let expected = "invalid vector search: results are ordered by distance; omit --order and --collapse";
        assert_eq!(rewrite_error(message, "vector_and_order", "order,collapse_patterns"), expected);
        assert_eq!(
            rewrite_error("search `order` 17", "query", "query"),
            "search `order` 17",
            "a word of the query is no field"
        );
        let unknown = rewrite_error("semantic search failed: unknown model x", "unknown_model", "model");
        assert_eq!(
            unknown,
            "semantic search failed: unknown model x; `siltstone model list` shows the available models"
        );
        assert_eq!(
            rewrite_error("from an older server: leave out --order", "", ""),
            "from an older server: leave out --order"
        );
    }

    #[test]
    fn every_mapped_flag_exists() {
        let cli = Cli::command();
        let known: Vec<String> = cli
            .get_subcommands()
            .flat_map(clap::Command::get_arguments)
            .filter_map(|arg| Some(format!("--{}", arg.get_long()?)))
            .collect();
        let fields = "namespaces,start_ns,end_ns,min_commit,wait_vectors,model,vector,limit,order,\
                      collapse_patterns,with_vectors,step_ns,backlog";
        let flags = flags_of(fields);
        assert_eq!(flags.len(), fields.split(',').count());
        assert!(flags.iter().all(|(_, flag)| known.iter().any(|known| known == flag)), "{flags:?}");
    }
}
