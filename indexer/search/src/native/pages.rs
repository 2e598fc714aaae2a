//! Pagination. A token identifies the start of the next page, and the server retains the query's view for a
//! few minutes.

use super::SearchError;
use crate::query::{FoundRow, ResumePoint};
use parking_lot::Mutex;
use siltstone_core::{Clock, CommitToken, RowAddress};
use siltstone_format::manifest::{DeleteState, Manifest};
use siltstone_segment::RowPosition;
use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// How long a view is retained. Its objects are not deleted in the meantime.
const KEPT_NS: i64 = 10 * 60 * 1_000_000_000;

/// How often expired views are dropped.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// The maximum number of retained views. They share most of their memory.
const KEPT_MAX: usize = 64;

/// The size limit for one part of a response, measured in the transport's encoding.
#[derive(Clone, Copy, Debug)]
pub struct PartSize {
    /// The maximum number of bytes. A single larger row is still returned.
    pub bytes_max: usize,
    /// Returns the encoded size of a row.
    pub bytes_of: fn(&FoundRow) -> usize,
}

impl PartSize {
    /// No limit: everything is one part.
    pub const ALL: Self = Self { bytes_max: usize::MAX, bytes_of: |_| 0 };
}

/// Selects a page.
#[derive(Clone, Copy, Debug)]
pub struct PageParams {
    /// The token returned with the previous page, or `None` for the first page.
    pub after: Option<PageToken>,
    /// The size limit of the page.
    pub size: PartSize,
    /// Whether the row limit applies to each page instead of to all pages together.
    pub is_limit_per_page: bool,
}

/// A page of rows.
#[derive(Clone, PartialEq, Debug)]
pub struct Page {
    /// The rows, in the requested order.
    pub rows: Vec<FoundRow>,
    /// The token for the next page, if there is one.
    pub next: Option<PageToken>,
}

/// The start of the next page. Its text form is opaque to clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PageToken {
    pub(super) view: CommitToken,
    pub(super) now_ns: i64,
    pub(crate) given: ResumePoint,
}

impl fmt::Display for PageToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { view, now_ns, given: ResumePoint { rows, last } } = self;
        write!(f, "{view}.{now_ns}.{rows}.{}.{}", last.timestamp_ns, last.address)
    }
}

impl FromStr for PageToken {
    type Err = SearchError;

    fn from_str(text: &str) -> Result<Self, SearchError> {
        let read = || {
            let mut parts = text.split('.');
            let mut next = || parts.next();
            let view = next()?.parse().ok()?;
            let now_ns = next()?.parse().ok()?;
            let rows = next()?.parse::<u32>().ok()? as usize;
            let timestamp_ns = next()?.parse().ok()?;
            let address = RowAddress::from_u64(u64::from_str_radix(next()?, 16).ok()?);
            let token = Self {
                view,
                now_ns,
                given: ResumePoint { rows, last: RowPosition { timestamp_ns, address } },
            };
            parts.next().is_none().then_some(token)
        };
        read().ok_or(SearchError::Page)
    }
}

/// The views of paginated queries, most recently used last.
#[derive(Default)]
pub(super) struct RetainedViews(Arc<ViewQueue>);

type ViewQueue = Mutex<VecDeque<(i64, Manifest)>>;

impl RetainedViews {
    pub(super) fn keep(
        &self,
        manifest: &Manifest,
        clock: &Arc<dyn Clock>,
        newest: watch::Receiver<Manifest>,
    ) {
        let mut kept = self.0.lock();
        if kept.is_empty() {
            tokio::spawn(sweep(Arc::downgrade(&self.0), clock.clone(), newest));
        }
        kept.retain(|(_, other)| other.token() != manifest.token());
        kept.push_back((clock.now_ns(), manifest.clone()));
        if kept.len() > KEPT_MAX {
            kept.pop_front();
        }
    }

    pub(super) fn get(&self, view: CommitToken) -> Option<Manifest> {
        self.0
            .lock()
            .iter()
            .find(|(_, manifest)| manifest.token() == view)
            .map(|(_, manifest)| manifest.clone())
    }
}

/// Drops expired views until none is left. It runs on a timer, because a retained view delays garbage
/// collection even if no query follows.
async fn sweep(views: Weak<ViewQueue>, clock: Arc<dyn Clock>, newest: watch::Receiver<Manifest>) {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let Some(views) = views.upgrade() else { return };
        let (requests, now_ns) = (newest.borrow().delete_requests.clone(), clock.now_ns());
        // A view from before a purge holds its objects, and must not make it miss its deadline.
        let urgent = requests.values().filter(|request| {
            request.state == DeleteState::Collecting
                && request.deadline_ms.saturating_mul(1_000_000).saturating_sub(now_ns) < KEPT_NS
        });
        let purged_at = urgent.map(|request| request.changed_at).max().unwrap_or_default();
        let mut kept = views.lock();
        kept.retain(|(used_ns, view)| now_ns.saturating_sub(*used_ns) < KEPT_NS && view.version >= purged_at);
        if kept.is_empty() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::ManualClock;

    #[tokio::test(start_paused = true)]
    async fn a_view_expires_without_another_query() {
        let (views, manifest, manual) =
            (RetainedViews::default(), Manifest::default(), Arc::new(ManualClock::at_ns(0)));
        let clock: Arc<dyn Clock> = manual.clone();
        for _ in 0..2 {
            views.keep(&manifest, &clock, watch::channel(manifest.clone()).1);
            for (elapsed_ns, is_retained) in [(KEPT_NS - 1, true), (1, false)] {
                manual.advance_ns(elapsed_ns);
                tokio::time::sleep(2 * SWEEP_INTERVAL).await;
                assert_eq!(views.get(manifest.token()).is_some(), is_retained);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn view_expires_before_it_delays_a_purge_past_its_deadline() {
        let clock: Arc<dyn Clock> = Arc::new(ManualClock::at_ns(0));
        for (deadline_ms, is_retained) in [(3_600_000, true), (60_000, false)] {
            let (views, old, mut newest) =
                (RetainedViews::default(), Manifest::default(), Manifest::default());
            let request = siltstone_format::manifest::DeleteRequest {
                id: 1,
                namespace: siltstone_core::NamespaceId(1),
                name: "shop".to_owned(),
                namespace_created_at_ms: 0,
                is_whole_namespace: false,
                rows: 1,
                requested_at_ms: 0,
                deadline_ms,
                state: DeleteState::Collecting,
                state_since_ms: 0,
                retired_at_ms: Some(0),
                changed_at: siltstone_core::CommitIndex(5),
            };
            newest.delete_requests.insert_mut(1, Arc::new(request));
            views.keep(&old, &clock, watch::channel(newest).1);
            tokio::time::sleep(2 * SWEEP_INTERVAL).await;
            assert_eq!(views.get(old.token()).is_some(), is_retained);
        }
    }

    #[test]
    fn page_token_round_trips_and_invalid_ones_fail() {
        let last = RowPosition { timestamp_ns: -5, address: RowAddress::from_u64(0xabc) };
        let token = PageToken {
            view: "7e09f474ac3c-35".parse().expect("a commit"),
            now_ns: 7,
            given: ResumePoint { rows: 20, last },
        };
        let text = token.to_string();
        assert_eq!(text.parse::<PageToken>().expect("a token"), token);
        for wrong in [
            "",
            "7e09f474ac3c-35",
            &text[1..text.len() - 17],
            &format!("{text}.1"),
            &text.replace("20", "-20"),
            "1-1.1.1.1.x",
        ] {
            assert!(matches!(wrong.parse::<PageToken>(), Err(SearchError::Page)), "{wrong}");
        }
    }
}
