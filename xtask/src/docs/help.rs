//! Parses the `--help` output of a command. Clap has a one-line and a multi-line layout; both give the same
//! result.

/// Descriptions are indented further than this, and the names of arguments and options are not.
const NAME_INDENT_MAX: usize = 6;

/// The help of one command.
#[derive(Default)]
pub(super) struct CommandHelp {
    /// The full command, such as `siltstone model add`.
    pub(super) name: String,
    pub(super) about: String,
    pub(super) usage: String,
    pub(super) subcommands: Vec<String>,
    pub(super) arguments: Vec<Parameter>,
    /// All options except `--help`.
    pub(super) options: Vec<Parameter>,
    /// All other text, such as examples, verbatim.
    pub(super) notes: String,
}

/// A positional argument or an option.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Parameter {
    /// For example `-n, --namespace <NS>`.
    pub(super) syntax: String,
    /// The unwrapped description. Each possible value is a paragraph.
    pub(super) paragraphs: Vec<String>,
}

impl Parameter {
    /// The long name of an option, or the syntax if there is none.
    pub(super) fn name(&self) -> &str {
        self.syntax.split(' ').find(|word| word.starts_with("--")).unwrap_or(&self.syntax)
    }
}

impl CommandHelp {
    pub(super) fn parse(name: &str, help: &str) -> Self {
        let mut command = Self { name: name.to_owned(), ..Self::default() };
        let lines: Vec<&str> = help.lines().map(str::trim_end).collect();
        // A block is an unindented line and the indented or blank lines after it.
        for block in lines.chunk_by(|_, next| next.is_empty() || next.starts_with(' ')) {
            let (text, body) = (block.join("\n") + "\n", &block[1..]);
            match block[0] {
                line if line.to_lowercase().ends_with("commands:") => {
                    command.subcommands.extend(subcommands(body))
                }
                "Arguments:" => command.arguments = parameters(body),
                line if line.to_lowercase().ends_with("options:") => command.options.extend(parameters(body)),
                line if line.starts_with("Usage:") => {
                    command.usage =
                        text["Usage:".len()..].trim().lines().map(str::trim).collect::<Vec<_>>().join("\n")
                }
                _ if command.usage.is_empty() => command.about += &text,
                _ => command.notes += &text,
            }
        }
        command.options.retain(|option| option.name() != "--help");
        command
    }
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn subcommands(lines: &[&str]) -> Vec<String> {
    let names =
        lines.iter().filter(|line| indent(line) == 2).filter_map(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help").map(str::to_owned).collect()
}

fn parameters(lines: &[&str]) -> Vec<Parameter> {
    let parse = |entry: &[&str]| {
        let first = entry[0].trim_start();
        let (syntax, description) = first.split_once("  ").unwrap_or((first, ""));
        Parameter {
            syntax: syntax.to_owned(),
            paragraphs: paragraphs(&[&[description][..], &entry[1..]].concat()),
        }
    };
    lines.chunk_by(|_, next| next.is_empty() || indent(next) > NAME_INDENT_MAX).map(parse).collect()
}

/// Unwraps a description. Annotations such as `[default: 20]` join the preceding paragraph, as they do in the
/// one-line layout.
fn paragraphs(lines: &[&str]) -> Vec<String> {
    let mut paragraphs: Vec<String> = Vec::new();
    let (mut follows_blank, mut is_value_list) = (false, false);
    for line in lines {
        let line = line.split_whitespace().collect::<Vec<_>>().join(" ").replace("=]", "]");
        is_value_list |= line == "Possible values:";
        let starts_paragraph = (follows_blank && (is_value_list || !line.starts_with('[')))
            || (is_value_list && line.starts_with("- "));
        follows_blank = line.is_empty();
        if line.is_empty() {
            continue;
        }
        match paragraphs.last_mut() {
            Some(paragraph) if !starts_paragraph => *paragraph += &format!(" {line}"),
            _ => paragraphs.push(line),
        }
    }
    paragraphs
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(lines: &[&str]) -> CommandHelp {
        CommandHelp::parse("a", &lines.join("\n"))
    }

    #[test]
    fn a_help_text_is_split_into_its_sections() {
        let help = parse(&[
            "A tool",
            "",
            "Usage: a <FILE>",
            "",
            "Commands:",
            "  one   Does one thing",
            "        and another",
            "  help  Print this",
            "",
            "Arguments:",
            "  <FILE>  The input",
            "",
            "Options:",
            "  -h, --help  Print help",
            "",
            "Examples:",
            "  a one",
        ]);
        assert_eq!(
            (help.about.trim(), help.usage.as_str(), help.notes.as_str()),
            ("A tool", "a <FILE>", "Examples:\n  a one\n")
        );
        assert_eq!(help.subcommands, ["one"]);
        assert_eq!(
            help.arguments,
            [Parameter { syntax: "<FILE>".to_owned(), paragraphs: vec!["The input".to_owned()] }]
        );
        assert!(help.options.is_empty());
    }

    #[test]
    fn both_layouts_give_the_same_option() {
        let short = parse(&[
            "Options:",
            "      --ca <FILE>  Requires",
            "                   --tls [env:",
            "                   CA=]",
        ]);
        let long =
            parse(&["Options:", "      --ca <FILE>", "          Requires --tls", "", "          [env: CA=]"]);
        assert_eq!(short.options, long.options);
        assert_eq!(long.options[0].paragraphs, ["Requires --tls [env: CA]"]);
    }

    #[test]
    fn possible_values_are_separate_paragraphs() {
        let help = parse(&[
            "Options:",
            "  -o, --output <FORMAT>",
            "          Output format",
            "",
            "          Possible values:",
            "          - json: One object",
            "            per line",
            "          - raw:  Bodies",
            "",
            "          [default: json]",
        ]);
        assert_eq!(help.options[0].name(), "--output");
        assert_eq!(
            help.options[0].paragraphs,
            [
                "Output format",
                "Possible values:",
                "- json: One object per line",
                "- raw: Bodies",
                "[default: json]"
            ]
        );
    }
}
