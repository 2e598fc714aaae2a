//! Advice for a `| word` that is not a stage: the stages of Splunk, Elastic, Loki and VictoriaLogs, and
//! typos.

use crate::names::similar_name;
use crate::parse::split::StageKind;

/// Other languages' stages, and how their result is obtained.
const EQUIVALENTS: [(&str, &str); 19] = [
    ("head take first sample", "write | limit 10"),
    ("tail last reverse", "write | sort timestamp | limit 10"),
    ("count wc summarize chart eventstats tstats group", "write | stats count() by FIELD"),
    ("timechart bin bucket histogram", "write | stats count() by time(5m)"),
    ("uniq unique distinct", "write | dedup FIELD, or | stats count() by FIELD"),
    ("field_values facets", "write | top 10 FIELD"),
    ("rare", "write | stats count() as n by FIELD | sort n"),
    ("rex regex grok extract_regexp", r#"write | regexp "(?<ms>\d+) ms""#),
    ("dissect parse pattern", r#"write | extract "took <ms> ms""#),
    (
        "json logfmt spath kv unpack unpack_json unpack_logfmt",
        "remove it, because the keys of JSON and logfmt are fields already",
    ),
    (
        "math extend format line_format label_format copy cp len replace replace_regexp fillnull",
        "write | eval NAME = EXPRESSION",
    ),
    ("table keep select project drop delete del rm", "write | fields with the columns to keep"),
    ("search filter grep", "write | where CONDITION"),
    ("order orderby", "write | sort FIELD desc"),
    ("mv", "write | rename OLD as NEW"),
    ("mvexpand mv_expand unroll", "write | stats count() by each(FIELD)"),
    ("join lookup enrich", "there are no joins, but FIELD:in(QUERY | fields FIELD) filters by another query"),
    ("transaction", "write | stats count(), range(timestamp) by FIELD"),
    ("collapse_nums cluster", "write | top 10 pattern, or run `siltstone patterns`"),
];

pub(super) fn equivalent(word: &str) -> Option<String> {
    let known = EQUIVALENTS
        .into_iter()
        .find(|(names, _)| names.split(' ').any(|name| name.eq_ignore_ascii_case(word)));
    known.map(|(_, advice)| advice.to_owned()).or_else(|| {
        let meant = similar_name(word, StageKind::all().map(StageKind::keyword))?;
        let example = StageKind::all().find(|kind| kind.keyword() == meant)?.example();
        Some(format!("did you mean {meant}? Write, for example, {example}"))
    })
}

pub(super) fn stage_list() -> String {
    format!("the stages are {}", Vec::from_iter(StageKind::all().map(StageKind::keyword)).join(", "))
}
