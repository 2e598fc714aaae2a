//! Evidence as users see it, and the findings from which suspects are ranked.

use super::infrastructure::Lifecycle;
use super::mentions::Mention;
use super::periods::{BASELINE_PARTS, ComparisonPeriods};
use super::shares::{Rise, STRONG};
use super::variants::GroupTemplate;
use super::workload::Workload;
use siltstone_core::pattern::{PatternHash, PatternPiece, pieces};
use siltstone_grouping::{PLACEHOLDER, VaryingWords};
use siltstone_query::Expr;

/// A generated query must fit into a link. It lists up to this many pattern ids, and otherwise uses a limited
/// number of short phrases.
const IDS_MAX: usize = 6;
const PHRASES_MAX: usize = 5;
const PHRASE_BYTES_MAX: usize = 120;

const EXCERPT_BYTES_MAX: usize = 80;

/// Random events are more than this many mean intervals apart in 5% of cases. So a symptom may have begun
/// that long before its first entry.
const INTERVALS_UNSEEN: i64 = 3;

/// Returns a query for the lines of some pattern variants, which are sorted.
pub(crate) fn variants_query(patterns: &[PatternHash], template: &GroupTemplate) -> String {
    let phrases = template
        .phrases(PHRASE_BYTES_MAX)
        .into_iter()
        .take(PHRASES_MAX)
        .map(|phrase| format!("\"{}\"", phrase.replace('"', "\\\"")));
    let words = Some(phrases.collect::<Vec<_>>().join(" "))
        .filter(|words| patterns.len() > IDS_MAX && !words.is_empty());
    words.unwrap_or_else(|| Expr::Patterns(patterns.into()).to_string())
}

/// Returns a short quotation from a pattern. It skips the timestamp and similar fields by starting at the
/// longest constant text.
pub(super) fn excerpt(template: &GroupTemplate) -> String {
    // Patterns have no digits, so a zero can stand for a variable while the line is parsed.
    let bytes = pieces(&template.0)
        .flat_map(|piece| if let PatternPiece::Literal(text) = piece { text } else { b"0" })
        .copied();
    let line = String::from_utf8_lossy(&bytes.collect::<Vec<_>>()).into_owned();
    let text = siltstone_line::message(line.as_bytes()).map(|message| message.text).unwrap_or_else(|| {
        let first = line.lines().next().unwrap_or_default();
        let longest =
            first.rsplit('0').max_by_key(|piece| piece.len()).filter(|_| first.len() > EXCERPT_BYTES_MAX);
        first[longest.and_then(|piece| first.find(piece)).unwrap_or(0)..].to_owned()
    });
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let text = VaryingWords::default().template(&text).replace(PLACEHOLDER, "0");
    let ellipsis = if text.len() > EXCERPT_BYTES_MAX { "…" } else { "" };
    format!("\"{}{ellipsis}\"", text[..text.floor_char_boundary(EXCERPT_BYTES_MAX)].replace('0', PLACEHOLDER))
}

/// Formats a number with about three significant digits.
pub(super) fn number_text(number: f64) -> String {
    let decimals = (2.0 - number.abs().log10().floor()).clamp(0.0, 6.0) as i32;
    ((number * 10_f64.powi(decimals)).round() / 10_f64.powi(decimals)).to_string()
}

pub(super) fn duration_text(duration_ms: f64) -> String {
    if duration_ms < 1_000.0 {
        format!("{} ms", number_text(duration_ms))
    } else {
        format!("{} s", number_text(duration_ms / 1_000.0))
    }
}

/// What was observed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EvidenceKind {
    /// Errors or warnings that are new or much more frequent.
    NewErrors,
    /// A logged duration, or the time between the lines of a request, has grown.
    Slowdown,
    /// A line no longer follows another within a request.
    MissingStep,
    /// A number other than a duration has shifted.
    NumberShift,
    /// A rollout preceded the symptoms.
    Rollout,
    /// The symptoms began before those of other suspects.
    EarliestOnset,
    /// Other suspects depend on this one within requests.
    DeepestCall,
    /// The workload stopped, crashed, started or ran out of a resource.
    Lifecycle,
    /// A caller's symptoms point to the workload.
    Dependency,
}

/// An observation about a deployment.
#[derive(Clone, PartialEq, Debug)]
pub struct Evidence {
    /// What was observed.
    pub kind: EvidenceKind,
    /// The deployment that it is attributed to.
    pub workload: Workload,
    /// A description for people.
    pub message: String,
    /// A query that finds the lines.
    pub query: String,
    /// When it began.
    pub at_ns: i64,
    /// The affected entries or requests.
    pub count: u64,
    /// For a slow call, the calling deployment.
    pub caller: Option<String>,
    /// The typical value in the baseline and during the change, and their unit.
    pub values: Option<(f64, f64, &'static str)>,
    /// A real line, shortened. May be empty.
    pub example: String,
}

/// Returns the last rollout of a workload before a symptom.
pub(super) fn rollout_before<'a>(
    rollouts: &'a [Evidence],
    workload: &Workload,
    onset: Option<Onset>,
) -> Option<&'a Evidence> {
    rollouts.iter().rfind(|rollout| {
        rollout.workload == *workload && onset.is_some_and(|onset| rollout.at_ns <= onset.latest_ns)
    })
}

/// When a symptom began, as a range of possible times, and when it ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct Onset {
    pub(super) earliest_ns: i64,
    pub(super) latest_ns: i64,
    pub(super) end_ns: i64,
}

impl Onset {
    /// For a symptom that never occurred before `first_ns`.
    pub(super) fn exact(first_ns: i64, rise: &Rise, periods: &ComparisonPeriods) -> Self {
        let end_ns = periods.cut_ns(rise.parts.end);
        let interval_ns = (end_ns - first_ns.max(periods.cut_ns(rise.parts.start.max(BASELINE_PARTS))))
            / (rise.during.bad as i64).max(1);
        Self {
            earliest_ns: first_ns.saturating_sub(interval_ns.saturating_mul(INTERVALS_UNSEEN)),
            latest_ns: first_ns,
            end_ns,
        }
    }

    /// For a symptom that is only located by its buckets.
    pub(super) fn approximate(rise: &Rise, periods: &ComparisonPeriods) -> Self {
        let exact = Self::exact(periods.cut_ns(rise.parts.start), rise, periods);
        Self {
            earliest_ns: exact.earliest_ns.min(periods.cut_ns(rise.parts.start - 1)),
            latest_ns: periods.cut_ns(rise.parts.start + 1),
            ..exact
        }
    }

    /// Whether this symptom certainly began first, and still lasted when the other began.
    pub(super) const fn precedes(&self, other: &Self) -> bool {
        self.latest_ns < other.earliest_ns && other.earliest_ns < self.end_ns
    }
}

/// Evidence with what is needed to rank it.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(super) evidence: Evidence,
    /// The message without quotations.
    pub(super) headline: String,
    pub(super) lifecycle: Option<Lifecycle>,
    /// What some of its errors reveal about a callee.
    pub(super) mentions: Vec<Mention>,
    /// A log-likelihood ratio.
    pub(super) strength: f64,
    /// Warnings occur in healthy systems too, so they count only if something else is wrong.
    pub(super) is_warning: bool,
    /// Set for time that is spent between two lines. Unlike a logged duration, it does not include the delays
    /// of other deployments' lines.
    pub(super) is_gap: bool,
    /// The other deployment of a call, which may be at fault instead.
    pub(super) partner: Option<Workload>,
    /// The templates of the most frequent errors, which may name the deployment that caused them.
    pub(super) templates: Vec<String>,
    pub(super) onset: Onset,
    /// The bad lines in the sample.
    pub(super) lines: Vec<usize>,
    /// A query for all bad lines, or more. The evidence's own query may show only examples.
    pub(super) wide_query: String,
}

impl Finding {
    pub(super) fn new(evidence: Evidence, strength: f64, onset: Onset, lines: Vec<usize>) -> Self {
        Self {
            wide_query: evidence.query.clone(),
            headline: evidence.message.clone(),
            lifecycle: None,
            mentions: Vec::new(),
            evidence,
            strength,
            is_warning: false,
            is_gap: false,
            partner: None,
            templates: Vec::new(),
            onset,
            lines,
        }
    }

    /// Whether the workload's own lines report errors or delays.
    pub(super) fn is_own_problem(&self) -> bool {
        self.strength >= STRONG && self.partner.is_none() && self.evidence.kind != EvidenceKind::MissingStep
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_is_the_message_without_its_header() {
        let of = |pattern: &str| excerpt(&GroupTemplate(pattern.replace('#', "\x11").into()));
        assert_eq!(of(r##"{"ts":#,"msg":"stored # items"}"##), "\"stored <*> items\"");
        assert_eq!(of("job #-#-face-#-# ran at #-#-# #:#:#.#"), "\"job <*> ran at <*>\"");
        let header = "#-#-# #:#:# INFO thread-# trace=# span=# node # rack # zone # shard #";
        assert_eq!(
            of(&format!("{header} the order was stored after # tries\n\tat Main")),
            "\"the order was stored after <*> tries\""
        );
    }

    #[test]
    fn numbers_have_three_digits() {
        assert_eq!(
            [0.0, 0.012_34, 2.0, 12.34, 1_234.5].map(number_text),
            ["0", "0.0123", "2", "12.3", "1235"]
        );
    }
}
