//! "What changed?": which periods are compared, and what is to be said of that.

use super::request::limit_of;
use super::{Answer, AnswerError, Answers, Ask};
use crate::changes::{PARTS, Periods};
use crate::query::{self, Changes, Rollouts, RowFilter};
use crate::view::NamespaceView;
use siltstone_core::CallerScope;
use siltstone_query::TimeRange;
use siltstone_runtime::usage::{self, WorkContext};

/// A window of time, to be compared with the baseline before it.
#[derive(Clone, PartialEq, Debug)]
pub struct ChangesAsk {
    /// Which rows. Its start is that of the baseline, its end that of the window.
    pub ask: Ask,
    /// Where the window begins; `None` for an hour before its end.
    pub new_since_ns: Option<i64>,
    /// Changes at most; 0 for 20.
    pub limit: u32,
    /// All patterns of the window by count, changed or not.
    pub all_patterns: bool,
}

/// What a comparison found.
#[derive(Clone, PartialEq, Debug)]
pub struct Comparison {
    /// What was compared.
    pub periods: Periods,
    /// Of patterns.
    pub changes: Changes,
    /// Of deployments.
    pub rollouts: Rollouts,
}

impl Answers {
    /// Patterns that are new, gone or at another rate, and the rollouts of that time.
    pub async fn changes(&self, scope: &CallerScope, ask: ChangesAsk) -> Result<Answer<Comparison>, AnswerError> {
        self.as_query(async {
            let ChangesAsk { ask, new_since_ns, limit, all_patterns } = ask;
            let (baseline_ns, end_ns) = (ask.start_ns, ask.end_ns);
            let asked = self.asked(scope, ask, false)?;
            asked.refuse_near("tell what changed")?;
            asked.refuse_entry_vectors("tell what changed")?;
            if ![baseline_ns, new_since_ns, end_ns].iter().flatten().is_sorted_by(|earlier, later| earlier < later) {
                return Err(AnswerError::NewSince);
            }
            let (limit, now_ns) = (limit_of(limit)?, asked.now_ns);
            WorkContext::current().mark_parallel();
            let compare = move |views: &[NamespaceView], filter: &RowFilter| {
                let logs_ns = query::extent(views.iter(), &TimeRange::ALL).map(|(range, _)| (range.start_ns, range.end_ns - 1));
                let mut periods = Periods::choose(baseline_ns, new_since_ns, end_ns, logs_ns.unwrap_or((now_ns, now_ns)), now_ns);
                let hint = match logs_ns {
                    Some((_, last_ns)) if last_ns < periods.start_ns => Some(format!("the newest entry is older than that: {}", time_text(last_ns))),
                    Some((first_ns, _)) if !periods.has_baseline() && !all_patterns => {
                        periods = periods.with_own_baseline();
                        Some(format!("the logs only begin at {}, so the first fifth of the time is the baseline", time_text(first_ns)))
                    }
                    _ => None,
                };
                let (changes, rollouts) =
                    usage::join(|| query::changes(views, &filter.expr, &periods, all_patterns, limit), || query::rollouts(views, &periods));
                let silent_ns = logs_ns.map(|(_, last_ns)| last_ns).filter(|last_ns| *last_ns < periods.cut_ns(PARTS - 1));
                let hint = hint.or(silent_ns.map(|last_ns| format!("nothing at all was logged here after {}", time_text(last_ns))));
                Ok((Comparison { periods, changes: changes?, rollouts: rollouts? }, hint))
            };
            let (Answer { found: (mut found, hint), mut info }, _) = self.ask(&asked, compare, |(found, _)| found.changes.rows_total == 0).await?;
            info.hints.extend(hint);
            info.hints.extend(found.rollouts.is_partial.then(|| "not all rollouts are shown: ask for fewer namespaces or less time".to_owned()));
            for change in &mut found.changes.changes {
                asked.let_out(std::slice::from_mut(&mut change.example), false)?;
            }
            Ok(Answer { found, info })
        })
        .await
    }
}

fn time_text(time_ns: i64) -> String {
    format!("{:.0}", jiff::Timestamp::from_nanosecond(time_ns.into()).unwrap_or_default())
}
