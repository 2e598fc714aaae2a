//! Lists the commands, flags, gRPC definitions and metrics of a binary as lines of text. Every released line
//! must still exist.

use super::binary::Binary;
use super::http;
use prost_reflect::{DescriptorPool, Kind};
use std::collections::BTreeSet;
use std::path::Path;

/// Every command, flag and flag value in `--help`, such as `search --order best`.
pub fn commands(binary: &Binary) -> BTreeSet<String> {
    let (mut lines, mut waiting) = (BTreeSet::new(), vec![String::new()]);
    while let Some(command) = waiting.pop() {
        let args: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
        let help = binary.ok(Path::new("."), "", &args);
        let subcommands = sections(&help, "commands:")
            .filter(|line| indent(line) == 2)
            .filter_map(|line| line.split_whitespace().next());
        waiting.extend(subcommands.filter(|name| *name != "help").map(|name| format!("{command} {name}")));
        lines.extend(flags(&help).into_iter().map(|flag| format!("{command} {flag}")));
        lines.insert(command);
    }
    lines.into_iter().map(|line| line.trim().to_owned()).filter(|line| !line.is_empty()).collect()
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The lines under all headings with this ending.
fn sections<'a>(help: &'a str, ending: &'a str) -> impl Iterator<Item = &'a str> {
    let mut is_inside = false;
    help.lines().filter(move |line| {
        let is_heading = !line.is_empty() && indent(line) == 0;
        if is_heading {
            is_inside = line.to_lowercase().ends_with(ending);
        }
        is_inside && !is_heading
    })
}

/// The flags of one help text and their possible values. Only the layout matters, not the wording of
/// descriptions.
fn flags(help: &str) -> BTreeSet<String> {
    const FLAG_INDENT_MAX: usize = 6;
    let (mut found, mut descriptions) = (BTreeSet::new(), Vec::<(&str, String)>::new());
    for line in sections(help, "options:") {
        let text = line.trim_start();
        if indent(line) <= FLAG_INDENT_MAX && text.starts_with('-') {
            // The description follows after two spaces, or on the next line. The long name comes last.
            let spec = text.split("  ").next().unwrap_or_default();
            let names: Vec<&str> = spec.split(", ").filter_map(|name| name.split(' ').next()).collect();
            found.extend(names.iter().map(ToString::to_string));
            descriptions.push((names[names.len() - 1], String::new()));
        }
        let Some((flag, description)) = descriptions.last_mut() else { continue };
        if let Some(value) = text.strip_prefix("- ").filter(|_| description.contains("Possible values:")) {
            found.insert(format!("{flag} {}", value.split(':').next().unwrap_or_default()));
        }
        description.push(' ');
        description.push_str(text);
    }
    for (flag, description) in &descriptions {
        if let Some((values, _)) =
            description.split_once("[possible values: ").and_then(|(_, rest)| rest.split_once(']'))
        {
            found.extend(values.split(", ").map(|value| format!("{flag} {value}")));
        }
    }
    found
}

/// The metrics served at an address: `NAME TYPE` for each family and `NAME{LABEL}` for each label of a
/// sample.
pub fn metrics(address: &str) -> BTreeSet<String> {
    for path in ["/healthz", "/readyz"] {
        assert_eq!(http::get(address, path).status, 200, "{path}");
    }
    let response = http::get(address, "/metrics");
    assert_eq!(response.status, 200, "/metrics");
    let mut lines = BTreeSet::new();
    for line in response.body.lines() {
        if let Some(family) = line.strip_prefix("# TYPE ") {
            lines.insert(family.to_owned());
        } else if let Some((name, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.split("\",").filter_map(|label| label.split_once('='));
            lines.extend(labels.map(|(label, _)| format!("{name}{{{label}}}")));
        }
    }
    assert!(!lines.is_empty(), "no metrics at {address}");
    lines
}

/// Every field, enum value and method in the `siltstone` protobuf packages.
pub fn messages(pool: &DescriptorPool) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for message in pool.all_messages() {
        for field in message.fields() {
            let kind = match field.kind() {
                Kind::Message(of) => of.full_name().to_owned(),
                Kind::Enum(of) => of.full_name().to_owned(),
                kind => format!("{kind:?}"),
            };
            let union = field.containing_oneof().map(|of| of.name().to_owned()).unwrap_or_default();
            lines.insert(format!(
                "{} = {}: {kind}, {:?} {union}",
                field.full_name(),
                field.number(),
                field.cardinality()
            ));
        }
    }
    for value in pool.all_enums().flat_map(|of| of.values().collect::<Vec<_>>()) {
        lines.insert(format!("{} = {}", value.full_name(), value.number()));
    }
    for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
        let (input, output) = (method.input(), method.output());
        let streams = (method.is_client_streaming(), method.is_server_streaming());
        lines.insert(format!(
            "{}: {} to {}, streams {streams:?}",
            method.full_name(),
            input.full_name(),
            output.full_name()
        ));
    }
    lines.retain(|line| line.starts_with("siltstone."));
    lines
}

#[test]
fn flags_are_parsed_from_the_layout_of_a_help_text() {
    let help = [
        "Options:",
        "  -o, --output <FORMAT>",
        "          Conflicts with",
        "          --wrapped: this is not a flag",
        "          Possible values:",
        "          - json: One object per line",
        "          - raw",
        "      --by <NAME>  Grouping [possible",
        "                   values: pool, team]",
        "",
        "Examples:",
        "  --example",
    ];
    assert_eq!(
        Vec::from_iter(flags(&help.join("\n"))),
        ["--by", "--by pool", "--by team", "--output", "--output json", "--output raw", "-o"]
    );
}
