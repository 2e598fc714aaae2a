//! What holds for every line of an answer. An engine looks for such lines alone, and the evaluator does the rest.

use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL};
use crate::query::{LabelFilter, LabelSource, LabelTest, LineFilter, LineTest, LogQuery, Matcher, Parser, Stage, TextTest};
use crate::regex::{AnyText, NeededText};
use std::collections::BTreeMap;

/// Conditions that all entries meet of which a line is in the answer. Others may meet them too.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Needs<'q> {
    /// What the labels of the stream pass.
    pub matchers: &'q [Matcher],
    /// What the text passes, as it is stored.
    pub lines: Vec<&'q LineFilter>,
    /// What the text has, as it is stored: of each of these sets at least one. It follows from `lines`, for an index of words.
    pub texts: Vec<AnyText>,
    /// What the labels pass that the entry and its text have.
    pub labels: Vec<LabelNeed<'q>>,
    /// What the text means (`near="…"`). Nobody looks at it again.
    pub near: Vec<&'q str>,
    /// The log shards that it is like (`shard_like="…"`). Nobody looks at that again either.
    pub shards_like: Vec<&'q str>,
}

/// A filter that labels pass.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct LabelNeed<'q> {
    /// The filter.
    pub filter: &'q LabelFilter,
    /// Where its labels come from.
    pub origin: LabelOrigin,
    /// Whether it also lets lines through that a parser before it could not read (any of the query), and those with `abc` where a number is wanted:
    /// they stay in an answer, with a label that says so. An engine finds these too, or leaves this filter to the evaluator.
    pub passes_errors: bool,
}

/// Where the labels of a filter come from. A label of the stream, or structured metadata, always goes before a field of the line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LabelOrigin {
    /// From nowhere else.
    #[default]
    Stored,
    /// Also from the fields of the JSON object that the line is, all but lists: `a_b` is the field `b` of `a`, or a field `a.b`.
    Json,
    /// Also from the pairs of `key=value` in the line.
    Logfmt,
    /// From both: JSON goes first.
    JsonThenLogfmt,
    /// From both: pairs go first.
    LogfmtThenJson,
}

impl LabelOrigin {
    const fn then(self, next: Self) -> Self {
        match (self, next) {
            (Self::Stored, _) => next,
            (Self::Json, Self::Logfmt) => Self::JsonThenLogfmt,
            (Self::Logfmt, Self::Json) => Self::LogfmtThenJson,
            _ => self,
        }
    }
}

impl LogQuery {
    /// What every line of the answer has.
    #[must_use]
    pub fn needs(&self) -> Needs<'_> {
        let mut walk = Walk { needs: Needs { matchers: &self.selector.matchers, ..Needs::default() }, ..Walk::default() };
        self.pipeline.stages.iter().for_each(|stage| walk.stage(stage));
        walk.needs
    }
}

/// What is known of a line at a stage.
#[derive(Default)]
struct Walk<'q> {
    needs: Needs<'q>,
    /// Whether a stage made another text of it.
    is_changed: bool,
    /// Whether nothing can be told of labels any more.
    is_unknown: bool,
    /// What all names may come from.
    all: LabelOrigin,
    /// What single names come from; `None` where the query makes the label.
    single: BTreeMap<&'q str, Option<LabelOrigin>>,
    /// From which of the label filters on an error may still be there.
    errors_from: usize,
}

impl<'q> Walk<'q> {
    fn stage(&mut self, stage: &'q Stage) {
        match stage {
            Stage::Line(filter) if !self.is_changed => {
                self.needs.lines.push(filter);
                self.needs.texts.extend(filter.needed());
            }
            Stage::Line(_) => {}
            Stage::ShardLike(uri) => self.needs.shards_like.push(uri),
            Stage::Near(text) => self.needs.near.push(text),
            Stage::Labels(filter) => filter.conjuncts().into_iter().for_each(|filter| self.filter(filter)),
            Stage::LineFormat(_) | Stage::Decolorize => self.is_changed = true,
            Stage::LabelFormat(formats) => {
                for format in formats {
                    self.single.insert(&format.name, None);
                    if let LabelSource::Label(source) = &format.source {
                        self.single.insert(source, None);
                    }
                }
            }
            Stage::Drop(picks) => {
                self.single.extend(picks.iter().map(|pick| (pick.name.as_str(), None)));
                if picks.iter().any(|pick| pick.name == ERROR_LABEL) {
                    self.errors_from = self.needs.labels.len();
                }
            }
            // Which labels are left depends on the line.
            Stage::Keep(_) => self.is_unknown = true,
            // Labels come from a text that is not stored.
            Stage::Parse(_) if self.is_changed => self.is_unknown = true,
            Stage::Parse(parser) => self.parser(parser),
        }
    }

    fn parser(&mut self, parser: &'q Parser) {
        match parser {
            Parser::Json(fields) if fields.is_empty() => self.all = self.all.then(LabelOrigin::Json),
            Parser::Logfmt(options) if options.fields.is_empty() => self.all = self.all.then(LabelOrigin::Logfmt),
            Parser::Json(fields) => {
                fields.iter().for_each(|(name, path)| self.field(name, (path.as_name() == Some(name)).then_some(LabelOrigin::Json)));
            }
            Parser::Logfmt(options) => {
                options.fields.iter().for_each(|(name, key)| self.field(name, (key == name).then_some(LabelOrigin::Logfmt)));
            }
            Parser::Regexp(regex) => regex.names().for_each(|name| self.field(name, None)),
            Parser::Pattern(pattern) => pattern.names().for_each(|name| self.field(name, None)),
            Parser::Unpack => (self.is_changed, self.is_unknown) = (true, true),
        }
    }

    /// A field that is read by its name. Where several stages could give one of this name, it's not told which value counts.
    fn field(&mut self, name: &'q str, origin: Option<LabelOrigin>) {
        let is_first = self.all == LabelOrigin::Stored && !self.single.contains_key(name);
        self.single.insert(name, origin.filter(|_| is_first));
    }

    fn filter(&mut self, filter: &'q LabelFilter) {
        if filter.is_no_error() {
            self.needs.labels[self.errors_from..].iter_mut().for_each(|need| need.passes_errors = false);
            return;
        }
        let tests = filter.tests();
        let mut origins = tests.iter().map(|(name, _)| self.origin(name));
        let Some(Some(origin)) = origins.next() else { return };
        if origins.all(|other| other == Some(origin)) {
            let passes_errors = tests.iter().any(|(_, test)| !matches!(test, LabelTest::Text(_)));
            self.needs.labels.push(LabelNeed { filter, origin, passes_errors });
        }
    }

    fn origin(&self, name: &str) -> Option<LabelOrigin> {
        // Fields whose name was taken, and errors, are of the query's own making.
        if self.is_unknown || name.ends_with("_extracted") || matches!(name, ERROR_LABEL | ERROR_DETAILS_LABEL) {
            return None;
        }
        match self.single.get(name) {
            // A parser behind it reads the field again.
            Some(origin) => origin.filter(|origin| origin.then(self.all) == *origin),
            None => Some(self.all),
        }
    }
}

impl LabelFilter {
    /// Whether it is `__error__=""`.
    pub(super) fn is_no_error(&self) -> bool {
        matches!(self, Self::Test { name, test: LabelTest::Text(TextTest::Is(value)) } if name == ERROR_LABEL && value.is_empty())
    }
}

impl LineFilter {
    /// What each text has that passes: of each of these sets at least one. None where nothing is known.
    #[must_use]
    pub fn needed(&self) -> Vec<AnyText> {
        match self.any.as_slice() {
            _ if self.is_negated => Vec::new(),
            [test] => test.needed(),
            tests => {
                // Of each test, what tells most: its shortest text is the longest.
                let best = |test: &LineTest| test.needed().into_iter().max_by_key(|any| any.iter().map(|needed| needed.text.len()).min());
                let all: Option<Vec<AnyText>> = tests.iter().map(best).collect();
                all.map(|all| all.concat()).into_iter().collect()
            }
        }
    }
}

impl LineTest {
    fn needed(&self) -> Vec<AnyText> {
        let exact = |text: &str| (!text.is_empty()).then(|| vec![NeededText { text: text.to_owned(), ignores_case: false }]);
        match self {
            Self::Contains(text) => exact(text).into_iter().collect(),
            Self::Matches(regex) => regex.needed().to_vec(),
            Self::Pattern(pattern) => pattern.texts().filter_map(exact).collect(),
            Self::Ip(_) => Vec::new(),
        }
    }
}
