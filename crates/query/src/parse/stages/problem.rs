//! Errors in stages, and their fixes.

use crate::parse::error::{ParseProblem, Span};
use crate::pipeline::LIMIT_MAX;

/// The kind of problem in a stage.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StageProblem {
    #[error("expected {what}")]
    Expected { what: &'static str, example: String },
    #[error("unknown stage {name:?}")]
    UnknownStage { name: String, help: String },
    #[error("unknown function {name:?}")]
    UnknownFunction { name: String, help: String },
    #[error("unknown column {name:?}")]
    UnknownColumn { name: String, columns: String },
    #[error("duplicate column {name:?}")]
    DuplicateColumn { name: String },
    #[error("the limit must be a whole number from 1 to {LIMIT_MAX}")]
    BadLimit,
    #[error("the percentile must be a number from 0 to 100")]
    BadPercentile,
    #[error("the time bucket needs a positive duration")]
    BadStep,
    #[error("stats allows only one time bucket")]
    SecondTimeBucket,
    #[error("a query allows only one stats stage")]
    SecondStats,
    #[error("{stage} cannot follow {previous}")]
    Order { stage: &'static str, previous: &'static str },
    #[error("{what} is not supported in {place}")]
    Unsupported { what: &'static str, place: &'static str },
    #[error("invalid pattern: {reason}")]
    BadPattern { reason: &'static str, example: String },
    #[error("wrong number of arguments for {function}")]
    Arguments { function: String },
    #[error("unknown time zone {name:?}")]
    UnknownZone { name: String },
    #[error("a subquery must return one column")]
    SubqueryColumns,
    #[error("{function} cannot be applied to the timestamp")]
    FunctionOfTimestamp { function: String },
    #[error("cannot group by timestamp")]
    GroupByTimestamp,
    #[error("near: cannot be combined with {stage}")]
    WithNear { stage: &'static str },
    #[error("the distance can only be compared with a number, in conditions joined by and")]
    DistanceCondition,
    #[error("after stats, * can only end a text that is compared with = or !=")]
    Wildcard,
    #[error("more than {max} {what}")]
    TooMany { what: &'static str, max: usize },
}

impl StageProblem {
    pub(in crate::parse) fn at(self, span: Span) -> (ParseProblem, Span) {
        (ParseProblem::Stage(self), span)
    }

    pub(in crate::parse) fn help(&self) -> String {
        // These errors also occur when a pasted log line happens to contain a stage keyword.
        let or_quote = "to search for text that contains a |, put it in double quotes";
        match self {
            Self::Expected { example, .. } => format!("write, for example, {example}; {or_quote}"),
            Self::UnknownStage { help, .. } | Self::UnknownFunction { help, .. } => help.clone(),
            Self::UnknownColumn { columns, .. } => format!("the columns are {columns}"),
            Self::DuplicateColumn { .. } => "remove one, or rename it with `as NAME`".to_owned(),
            Self::BadLimit => {
                format!("write, for example, | limit 10; use `siltstone export` for more entries; {or_quote}")
            }
            Self::BadPercentile => "write, for example, percentile(duration_ms, 99.9)".to_owned(),
            Self::BadStep => "write, for example, time(30s), time(5m), time(1d) or time(month)".to_owned(),
            Self::SecondTimeBucket => "remove one of them".to_owned(),
            Self::SecondStats => {
                "list all functions in the first one: | stats count(), avg(duration_ms) by pod".to_owned()
            }
            Self::Order { stage, previous } => format!("move {stage} before {previous}"),
            Self::Unsupported { .. } => "run it as a separate query".to_owned(),
            Self::BadPattern { example, .. } => format!("write, for example, {example}"),
            Self::Arguments { .. } => {
                "write, for example, round(ms, 1) or if(ms > 5, \"slow\", \"fast\")".to_owned()
            }
            Self::UnknownZone { .. } => "write, for example, \"Europe/Berlin\" or \"+08:00\"".to_owned(),
            Self::SubqueryColumns => "end it with | fields NAME".to_owned(),
            Self::FunctionOfTimestamp { .. } => {
                "use min(timestamp) or max(timestamp), or another field".to_owned()
            }
            Self::GroupByTimestamp => "group by a time bucket: by time(5m)".to_owned(),
            Self::WithNear { stage } => format!(
                "near: orders entries by similarity and does not filter them; remove near: or {stage}"
            ),
            Self::DistanceCondition => "write, for example, | where distance < 0.2; match an attribute of \
                                        this name in the filter"
                .to_owned(),
            Self::Wildcard => "use the wildcard in the filter, before stats; in double quotes * is a plain \
                               character"
                .to_owned(),
            Self::TooMany { .. } => "remove some, or split the query".to_owned(),
        }
    }
}
