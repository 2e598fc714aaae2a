//! What a line goes through behind the selector.

use super::filter::LabelFilter;
use super::selector::TextTest;
use crate::line::{IpRange, JsonPath, LinePattern};
use crate::regex::Regex;
use crate::template::Template;

/// The stages of a query, in their order.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Pipeline {
    /// The stages.
    pub stages: Vec<Stage>,
}

/// One step of a pipeline.
#[derive(Clone, PartialEq, Debug)]
pub enum Stage {
    /// `|= "refused"`: lets lines through by their text.
    Line(LineFilter),
    /// `| json`: makes labels of what the line says.
    Parse(Parser),
    /// `| status >= 500`: lets lines through by their labels.
    Labels(LabelFilter),
    /// `| near="the database refuses connections"`: lines of patterns that mean this. Only an engine can tell: the evaluator lets all lines through.
    Near(String),
    /// `| shard_like="s3://logs/web/07.log.zst"`: log shards with vectors near to that of this one. That, too, only an engine can tell.
    ShardLike(String),
    /// `| line_format "{{.message}}"`: makes the line anew.
    LineFormat(Template),
    /// `| label_format host=instance, path="{{.url}}"`: makes labels anew.
    LabelFormat(Vec<LabelFormat>),
    /// Takes colours out of the line.
    Decolorize,
    /// Removes labels.
    Drop(Vec<LabelPick>),
    /// Removes all labels but these.
    Keep(Vec<LabelPick>),
}

/// A filter on the text of a line.
#[derive(Clone, PartialEq, Debug)]
pub struct LineFilter {
    /// Whether lines that pass a test are held back.
    pub is_negated: bool,
    /// Joined by `or`: one of them is enough.
    pub any: Vec<LineTest>,
}

/// What is asked of the text of a line.
#[derive(Clone, PartialEq, Debug)]
pub enum LineTest {
    /// `|=`: it has this in it.
    Contains(String),
    /// `|~`: a regular expression matches somewhere.
    Matches(Regex),
    /// `|>`: it is this pattern, as a whole.
    Pattern(LinePattern),
    /// `|= ip("10.0.0.0/8")`: it has such an address in it.
    Ip(IpRange),
}

/// How a line is read for labels.
#[derive(Clone, PartialEq, Debug)]
pub enum Parser {
    /// A JSON object: all of its fields, or what lies at these places, under these names.
    Json(Vec<(String, JsonPath)>),
    /// Pairs of `key=value`.
    Logfmt(LogfmtOptions),
    /// The named groups of an expression.
    Regexp(Regex),
    /// The named places of a pattern.
    Pattern(LinePattern),
    /// A JSON object that holds a line (`_entry`) with its labels, as some senders pack them.
    Unpack,
}

/// How pairs of `key=value` are read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogfmtOptions {
    /// `--strict`: what is no pair is an error. Else it is passed over.
    pub is_strict: bool,
    /// `--keep-empty`: keys without a value are labels too.
    pub keeps_empty: bool,
    /// Labels and the keys that they are read from; all keys where there are none.
    pub fields: Vec<(String, String)>,
}

/// A label that is made anew.
#[derive(Clone, PartialEq, Debug)]
pub struct LabelFormat {
    /// Its name.
    pub name: String,
    /// What it is made from.
    pub source: LabelSource,
}

/// What a label is made from.
#[derive(Clone, PartialEq, Debug)]
pub enum LabelSource {
    /// Another label, which is gone then.
    Label(String),
    /// A text with values in it.
    Template(Template),
}

/// A label to drop or to keep: always, or only with some values.
#[derive(Clone, PartialEq, Debug)]
pub struct LabelPick {
    /// The label.
    pub name: String,
    /// What its value must be.
    pub test: Option<TextTest>,
}

impl LabelPick {
    /// Whether it means this label.
    #[must_use]
    pub fn picks(&self, name: &str, value: &str) -> bool {
        self.name == name && self.test.as_ref().is_none_or(|test| test.holds(value))
    }
}
